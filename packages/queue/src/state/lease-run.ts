import type { MessageMeta } from '../message/message.ts';
import { DELIVERED_ONCE, type DeliveryHistory } from './delivery-history.ts';

/** What the leases that one command grants have in common. */
export interface Grant {
  readonly slot: number;
  /** When the lease ends by `leaseTime`, unless the group was without a leader since: see `leaseEnd`. */
  readonly deadline: number;
  /** What the lease was granted for. */
  readonly lengthMs: number;
  /** `QueueState.gapMs` when the lease was granted. */
  readonly gapMsBefore: number;
}

/** A message that is leased. */
export interface Lease extends Grant {
  readonly sequence: number;
  readonly meta: MessageMeta;
  /** The delivery that is leased is the last one. */
  readonly history: DeliveryHistory;
}

const OVER = -1;

/** A run that holds fewer than one in so many of its leases wastes memory. */
const THIN = 32;

/**
 * The leases of a run, granted by one command: a number each, where a `Lease` takes three objects. Only an ack ends one
 * of them; anything else splits the run into a `Lease` for each. So no other lease with their deadline stands between
 * them, and they can share one position in the order of deadlines.
 */
export class LeaseRun {
  readonly grant: Grant;
  /** Sequence of the first message. */
  readonly sequence: number;
  readonly priority: number;
  /** Size of each message's body, in bytes; `OVER` when its lease is over. */
  readonly #bytes: number[];
  #firstHeld = 0;
  held: number;
  /** Sequences of the rows that the store has of it, or is about to have. */
  rows: readonly number[] = [];

  constructor(grant: Grant, sequence: number, priority: number, sizes: readonly number[]) {
    this.grant = grant;
    this.sequence = sequence;
    this.priority = priority;
    this.#bytes = [...sizes];
    this.held = sizes.length;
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

  /** Whether what is left of the run is better kept one by one. */
  get isThin(): boolean {
    return this.held * THIN < this.#bytes.length;
  }

  /** Adds the leases if they go on where this ends. */
  take(grant: Grant, sequence: number, priority: number, sizes: readonly number[]): boolean {
    if (grant !== this.grant || sequence !== this.last + 1 || priority !== this.priority)
      return false;
    for (const size of sizes) this.#bytes.push(size);
    this.held += sizes.length;
    return true;
  }

  holds(sequence: number): boolean {
    return (this.#bytes[sequence - this.sequence] ?? OVER) !== OVER;
  }

  /** Whether it holds the leases of so many messages from this one on. */
  holdsAll(sequence: number, count: number): boolean {
    for (let i = 0; i < count; i += 1) {
      if (!this.holds(sequence + i)) return false;
    }
    return true;
  }

  /** Ends the leases of so many messages from this one on, which are held. Returns the size of each body, in bytes. */
  end(sequence: number, count: number): number[] {
    const at = sequence - this.sequence;
    const sizes = this.#bytes.slice(at, at + count);
    this.#bytes.fill(OVER, at, at + count);
    this.held -= count;
    return sizes;
  }

  lease(sequence: number): Lease {
    const { priority } = this;
    const { slot, deadline, lengthMs, gapMsBefore } = this.grant;
    const bytes = this.#bytes[sequence - this.sequence] ?? 0;
    const meta = {
      sequence,
      key: undefined,
      priority,
      bytes,
      expiresAt: undefined,
      dedupId: undefined,
    };
    return { slot, sequence, meta, history: DELIVERED_ONCE, deadline, lengthMs, gapMsBefore };
  }

  get firstLease(): Lease {
    while (this.#bytes[this.#firstHeld] === OVER) this.#firstHeld += 1;
    return this.lease(this.sequence + this.#firstHeld);
  }

  /** The leases that are still held. */
  leases(): Lease[] {
    return this.parts().flatMap(({ sequence, count }) =>
      Array.from({ length: count }, (_, i) => this.lease(sequence + i)),
    );
  }

  /** The leases that are still held, in parts whose sequences follow each other. */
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

/** Leases of a run. */
interface LeasePart {
  /** Sequence of the first message. */
  readonly sequence: number;
  count: number;
}
