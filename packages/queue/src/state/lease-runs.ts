import type { MessageMeta } from '../message/message.ts';
import { DELIVERED_ONCE, type DeliveryHistory } from './delivery-history.ts';
import { SortedList } from './sorted-list.ts';

/** What the leases have in common that one command grants. */
export interface Grant {
  readonly place: number;
  /** When the leases end; this and what follows is as in `Lease`. */
  readonly deadline: number;
  readonly lengthMs: number;
  readonly gapMsBefore: number;
}

/**
 * Messages without key, dedup id and time to live, which are delivered for the first time; their sequences follow each
 * other.
 */
export interface PlainRun {
  /** Sequence of the first message. */
  readonly sequence: number;
  readonly priority: number;
  /** Bytes of each body. */
  readonly sizes: readonly number[];
}

const OVER = -1;

/** A run that holds fewer than one in so many of its leases wastes memory. */
const THIN = 32;

/**
 * Leases of plain messages with consecutive sequences, granted by one command: a number each, where a `Lease` is three
 * objects. Only acks end one of them; whatever else happens to one makes a `Lease` of all. So no other lease with their
 * deadline ever stands between them, which their common place in the order of deadlines relies on.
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

  constructor(grant: Grant, { sequence, priority, sizes }: PlainRun) {
    this.grant = grant;
    this.sequence = sequence;
    this.priority = priority;
    this.#bytes = [...sizes];
    this.held = sizes.length;
  }

  get place(): number {
    return this.grant.place;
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
  take(grant: Grant, { sequence, priority, sizes }: PlainRun): boolean {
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
    const { place, deadline, lengthMs, gapMsBefore } = this.grant;
    const bytes = this.#bytes[sequence - this.sequence] ?? 0;
    const meta = {
      sequence,
      key: undefined,
      priority,
      bytes,
      expiresAt: undefined,
      dedupId: undefined,
    };
    return { place, sequence, meta, history: DELIVERED_ONCE, deadline, lengthMs, gapMsBefore };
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

/** The runs of a topic. */
export class LeaseRuns {
  /** In the order of their sequences: none begins before another one ends. */
  readonly #order = new SortedList<LeaseRun, Pick<LeaseRun, 'last'>>((a, b) => a.last - b.last);
  /** The run that was found last: most often the next message is in the same. */
  #found: LeaseRun | undefined;
  #newest: LeaseRun | undefined;
  /** Number of leases in all runs. */
  size = 0;

  /** The run that holds the lease of a message. */
  find(sequence: number): LeaseRun | undefined {
    if (this.size === 0) return undefined;
    if (this.#found?.holds(sequence) === true) return this.#found;
    const next = this.#order.after({ last: sequence - 1 });
    this.#found = next?.holds(sequence) === true ? next : undefined;
    return this.#found;
  }

  /** Adds leases. Returns the run that begins with them, if one does. */
  add(grant: Grant, run: PlainRun): LeaseRun | undefined {
    this.size += run.sizes.length;
    if (this.#newest?.take(grant, run) === true) return undefined;
    this.#newest = new LeaseRun(grant, run);
    this.#order.add(this.#newest);
    return this.#newest;
  }

  /** Adds a run that the store holds. */
  load(run: LeaseRun): void {
    this.size += run.held;
    this.#order.add(run);
  }

  /** Ends leases of this run: see `LeaseRun.end`. */
  end(run: LeaseRun, sequence: number, count: number): number[] {
    this.size -= count;
    return run.end(sequence, count);
  }

  /** Forgets a run, with all that it holds. */
  remove(run: LeaseRun): void {
    this.size -= run.held;
    this.#order.delete(run);
    if (this.#newest === run) this.#newest = undefined;
    if (this.#found === run) this.#found = undefined;
  }

  /** All runs there are now: they may be removed meanwhile. */
  list(): LeaseRun[] {
    return [...this.#order];
  }
}

/** A message that is leased. */
export interface Lease {
  readonly place: number;
  readonly sequence: number;
  readonly meta: MessageMeta;
  /** The delivery that is leased is the last one. */
  readonly history: DeliveryHistory;
  /** When the lease ends, unless the group was without a leader since (`leaseEnd`), by the time of leases (`clocks.ts`). */
  readonly deadline: number;
  /** What the lease was granted for, in ms. */
  readonly lengthMs: number;
  /** Time without a leader before the lease was granted: see `QueueState.gapMs`. */
  readonly gapMsBefore: number;
}
