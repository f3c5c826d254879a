import type { PendingPublish } from './pending-publish.ts';
import { ProducerSession } from './producer-session.ts';
import type { PublishBatch } from './publish-batch.ts';

/**
 * After a pipelined request fails, the window shrinks to one request and grows by this much with each published batch.
 * Behind a proxy that removes the `Prefer` header, nodes reject every request that arrives early. The slow growth
 * limits the wasted requests to about one in ten.
 */
const WINDOW_GROWTH = 1 / 8;

/**
 * The requests of one producer session. Only the current batch is retried. Further batches can be pipelined behind it,
 * and each of those gets one early attempt. See docs/decisions/0004-producer-identity-per-publish.md.
 */
export class Sender {
  readonly session: ProducerSession;
  /** The current batch. */
  batch: PublishBatch | undefined;
  /** The remaining halves of a split batch, which are sent after the current batch. */
  readonly later: (readonly PendingPublish[])[] = [];
  /** The batches that were sent before their turn, oldest first. */
  readonly pipelined: PublishBatch[] = [];
  isBusy = false;
  /** Maximum number of requests in flight. */
  #window = Infinity;

  constructor(producerId: string) {
    this.session = new ProducerSession(producerId);
  }

  /** Number of requests in flight, including those that wait for a retry or for their turn. */
  get requests(): number {
    return this.isBusy ? 1 + this.pipelined.length : 0;
  }

  /** The current batch and the pipelined batches, oldest first. */
  get batches(): PublishBatch[] {
    return this.batch === undefined ? [...this.pipelined] : [this.batch, ...this.pipelined];
  }

  /** The batch behind which another batch can be pipelined, or `undefined` if the sender must catch up first. */
  get tail(): PublishBatch | undefined {
    if (this.batch === undefined || this.later.length > 0 || this.requests + 1 > this.#window)
      return undefined;
    const { batches } = this;
    const tail = batches.at(-1);
    const isLatest = tail?.step !== undefined && this.session.isLatest(tail.step);
    return isLatest && batches.every(({ canBeFollowed }) => canBeFollowed) ? tail : undefined;
  }

  /** Adapts the window to a batch that has ended. */
  record(batch: PublishBatch): void {
    this.#window = batch.hasFailedEarly ? 1 : this.#window + WINDOW_GROWTH;
  }

  /**
   * Aborts the requests whose publishes have all timed out or been aborted. A request continues while a later one is
   * still wanted, because the cluster applies the later request only after it.
   */
  abortUnwanted(): void {
    for (const batch of this.batches.toReversed()) {
      if (!batch.publishes.every(({ isSettled }) => isSettled)) return;
      batch.abort();
    }
  }
}
