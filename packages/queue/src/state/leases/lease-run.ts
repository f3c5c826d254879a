import { DELIVERED_ONCE, type DeliveryHistory } from '../../message/delivery-history.ts';
import type { MessageMeta } from '../../message/message.ts';
import type { BatchChoice, LanePosition } from '../../views/queue-view.ts';

/** The fields that are shared by all leases granted by the same command. */
export interface Grant {
  readonly slot: number;
  /** Expiry time on the `leaseTime` clock, before any extension for time without a leader. See `leaseEnd`. */
  readonly deadline: number;
  /** The granted lease duration. */
  readonly lengthMs: number;
  /** The value of `QueueState.gapMs` when the lease was granted. */
  readonly gapMsBefore: number;
  /** Whether the consumer has only prefetched the message, so that an expiry is not a failure. */
  readonly prefetched: boolean;
  /** The request whose response carries the lease token. */
  readonly lane?: LanePosition | undefined;
}

/** The kind of lease that a command asks for. */
export interface LeaseTerms {
  /** Defaults to the topic's setting. */
  readonly leaseMs?: number | undefined;
  readonly prefetch?: true | undefined;
  /** See `Receive.sameKey`. */
  readonly sameKey?: true | undefined;
  readonly retryInBatch?: true | undefined;
  readonly byKey?: BatchChoice | undefined;
  readonly lane?: LanePosition | undefined;
}

/** The lease on one message. */
export interface Lease extends Grant {
  readonly sequence: number;
  readonly meta: MessageMeta;
  /** The message's history, including the current delivery. */
  readonly history: DeliveryHistory;
}

const ENDED = -1;

/**
 * A batch is split into individual leases when fewer than 1 in 32 of its leases remain. Such a sparse batch wastes
 * memory.
 */
const SPARSE_RATIO = 32;

/**
 * A compact representation of the leases that one command granted on a batch of messages. It needs one number per
 * lease, whereas a `Lease` needs three objects. Acks update the batch in place, and any other action cuts the batch in
 * two around the affected lease. As a result, no other lease can sort between the leases of a batch, and the batch needs only one
 * entry in the list of deadlines.
 */
export class LeaseRun {
  readonly grant: Grant;
  /** Sequence of the first message. */
  readonly sequence: number;
  readonly priority: number;
  /** The body size of each message in bytes, or `ENDED` if its lease has ended. */
  readonly #bytes: number[];
  #firstHeld = 0;
  held: number;
  /** The first sequence of each lease row that has been written, or is being written, for this batch. */
  rows: readonly number[] = [];

  constructor(grant: Grant, sequence: number, priority: number, sizes: readonly number[]) {
    this.grant = grant;
    this.sequence = sequence;
    this.priority = priority;
    this.#bytes = sizes.slice();
    this.held = sizes.length;
    for (const size of sizes) if (size === ENDED) this.held -= 1;
  }

  get slot(): number {
    return this.grant.slot;
  }

  get deadline(): number {
    return this.grant.deadline;
  }

  get last(): number {
    return this.sequence + this.#bytes.length - 1;
  }

  /** Whether so few leases remain that they should be stored individually. */
  get isSparse(): boolean {
    return this.held * SPARSE_RATIO < this.#bytes.length;
  }

  /**
   * Appends leases to this batch if they directly follow the batch and share its grant and priority. Returns whether
   * the leases were appended.
   */
  tryAppend(grant: Grant, sequence: number, priority: number, sizes: readonly number[]): boolean {
    if (grant !== this.grant || sequence !== this.last + 1 || priority !== this.priority)
      return false;
    for (const size of sizes) this.#bytes.push(size);
    this.held += sizes.length;
    return true;
  }

  holds(sequence: number): boolean {
    return (this.#bytes[sequence - this.sequence] ?? ENDED) !== ENDED;
  }

  /** Returns whether all `count` leases starting at `sequence` are still held. */
  holdsAll(sequence: number, count: number): boolean {
    for (let i = 0; i < count; i += 1) {
      if (!this.holds(sequence + i)) return false;
    }
    return true;
  }

  /** Ends `count` leases starting at `sequence`, all of which must be held. Returns the body size of each message. */
  end(sequence: number, count: number): number[] {
    const at = sequence - this.sequence;
    const sizes = this.#bytes.slice(at, at + count);
    this.#bytes.fill(ENDED, at, at + count);
    this.held -= count;
    return sizes;
  }

  /** Returns new batches for the leases before and after `sequence`. A side without leases is omitted. */
  around(sequence: number): LeaseRun[] {
    const { grant, priority } = this;
    const at = sequence - this.sequence;
    const before = new LeaseRun(grant, this.sequence, priority, this.#bytes.slice(0, at));
    const after = new LeaseRun(grant, sequence + 1, priority, this.#bytes.slice(at + 1));
    return [before, after].filter(({ held }) => held > 0);
  }

  lease(sequence: number): Lease {
    const { priority } = this;
    const { slot, deadline, lengthMs, gapMsBefore, prefetched, lane } = this.grant;
    const bytes = this.#bytes[sequence - this.sequence] ?? 0;
    const meta = {
      sequence,
      key: undefined,
      priority,
      bytes,
      expiresAt: undefined,
      dedupId: undefined,
    };
    const history = DELIVERED_ONCE;
    return { slot, sequence, meta, history, deadline, lengthMs, gapMsBefore, prefetched, lane };
  }

  get firstLease(): Lease {
    while (this.#bytes[this.#firstHeld] === ENDED) this.#firstHeld += 1;
    return this.lease(this.sequence + this.#firstHeld);
  }

  /** Returns the leases that are still held. */
  leases(): Lease[] {
    return this.parts().flatMap(({ sequence, count }) =>
      Array.from({ length: count }, (_, i) => this.lease(sequence + i)),
    );
  }

  /** Returns the leases that are still held, grouped into ranges of consecutive sequences. */
  parts(): LeasePart[] {
    const parts: LeasePart[] = [];
    for (let { sequence } = this; sequence <= this.last; sequence += 1) {
      if (!this.holds(sequence)) continue;
      const part = parts.at(-1);
      if (part !== undefined && part.sequence + part.count === sequence) part.count += 1;
      else parts.push({ sequence, count: 1 });
    }
    return parts;
  }
}

/** A range of leases with consecutive sequences. */
interface LeasePart {
  /** Sequence of the first message. */
  readonly sequence: number;
  count: number;
}
