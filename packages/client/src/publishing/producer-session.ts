import { formatProducerHeaders } from '@rrmq/contract/internal';

interface Epoch {
  readonly number: number;
  /** The sequence number of the epoch's latest step. */
  sequence: number;
  /** Whether a step has been given up without being applied. The cluster rejects all later steps as gaps. */
  hasGap: boolean;
}

/** The position of one request among a producer's requests. A step is never used for different messages. */
export interface Step {
  readonly epoch: Readonly<Epoch>;
  readonly sequence: number;
}

/**
 * Numbers a producer's requests to one topic. The cluster applies each step at most once, and only after the step before
 * it. After a failure, the session starts a new epoch. Once the cluster has seen that epoch, it rejects the abandoned
 * request if it arrives late.
 */
export class ProducerSession {
  readonly #producerId: string;
  #epoch: Epoch = { number: 0, sequence: 0, hasGap: false };

  constructor(producerId: string) {
    this.#producerId = producerId;
  }

  next(): Step {
    return { epoch: this.#epoch, sequence: ++this.#epoch.sequence };
  }

  /** Returns whether the next step would directly follow `step`. */
  isLatest({ epoch, sequence }: Step): boolean {
    return epoch === this.#epoch && sequence === epoch.sequence;
  }

  headersOf({ epoch, sequence }: Step): Record<string, string> {
    return formatProducerHeaders({ producerId: this.#producerId, epoch: epoch.number, sequence });
  }

  /**
   * Gives up a step and ends its epoch. All earlier steps must have finished, because the new epoch fences them.
   * `isUnapplied` means that no attempt of the step has taken effect or ever can.
   */
  abandon(step: Step, isUnapplied: boolean): void {
    const epoch: Epoch = step.epoch;
    epoch.hasGap ||= isUnapplied;
    if (epoch === this.#epoch)
      this.#epoch = { number: epoch.number + 1, sequence: 0, hasGap: false };
  }
}
