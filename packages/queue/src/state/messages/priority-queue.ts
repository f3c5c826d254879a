import { assert } from '@rrmq/raft/internal';
import { U64, fromBytes, toBytes } from '../../bytes/layout.ts';
import { type DeliveryHistory, HISTORY, NEVER_DELIVERED } from '../../message/delivery-history.ts';
import { RowKind, lastU64Of, slotPrefix, readU64Text, u64Text, u8Text } from '../../store/keys.ts';
import type { MessageRun } from '../../store/message-run.ts';
import { StoreCorrupt } from '../../store/store-map.ts';
import { OrderedRows, type Rows } from '../persistence/rows.ts';
import type { LiveMessages } from './live-messages.ts';
import { ReadMessage, type ReadyMessage } from './ready-message.ts';

/**
 * An inclusive range of sequences, some of whose messages may have been removed. A range that is stored in a row always
 * starts with a message that still exists.
 */
interface Range {
  from: number;
  to: number;
}

/** The part of a priority queue that is stored in the topic record. */
export interface PriorityQueueRecord {
  readonly priority: number;
  readonly turn: number;
  readonly freshCount: number;
  readonly returnedCount: number;
  /** Number of ranges between the head and the tail. Each is stored in a row. */
  readonly middleCount: number;
  /** The first range. Both of its ends are 0 if there are no ranges. */
  readonly head: Readonly<Range>;
  readonly tail: Readonly<Range>;
}

/** The parts of a topic that its priority queues depend on. */
export interface PriorityQueueOrigin {
  readonly rows: Rows;
  readonly live: LiveMessages;
  readonly slot: number;
}

const NO_RANGE: Readonly<Range> = { from: 0, to: 0 };

export const EMPTY_QUEUE: Omit<PriorityQueueRecord, 'priority'> = {
  turn: 0,
  freshCount: 0,
  returnedCount: 0,
  middleCount: 0,
  head: NO_RANGE,
  tail: NO_RANGE,
};

/**
 * The ready messages of one priority that have no key, in sequence order.
 *
 * *Fresh* messages have been ready since they were published, and are tracked as ranges of sequences. The first and
 * last range are in memory, and the other ranges are in rows. *Returned* messages became ready after a delivery, a
 * delay or an edit, and have one row each. A plain FIFO topic therefore needs one range and no rows, regardless of its
 * backlog.
 */
export class PriorityQueue {
  readonly priority: number;
  readonly #live: LiveMessages;
  readonly #middle: OrderedRows;
  readonly #returned: OrderedRows;
  readonly #head: Range;
  /** The last range. If there is only one range, the tail equals the head. */
  readonly #tail: Range;
  #freshCount: number;
  /** This queue's position in the round-robin order. The queue shares that order with the keys of the same priority. */
  turn: number;

  constructor({ rows, live, slot }: PriorityQueueOrigin, record: PriorityQueueRecord) {
    const { priority, middleCount, freshCount, returnedCount } = record;
    this.priority = priority;
    this.#live = live;
    const suffix = u8Text(priority);
    const fresh = slotPrefix(RowKind.fresh, slot) + suffix;
    const returned = slotPrefix(RowKind.returned, slot) + suffix;
    this.#middle = new OrderedRows(rows, fresh, middleCount);
    this.#returned = new OrderedRows(rows, returned, returnedCount);
    this.#freshCount = freshCount;
    this.#head = { ...record.head };
    this.#tail = { ...record.tail };
    this.turn = record.turn;
  }

  get count(): number {
    return this.#freshCount + this.#returned.count;
  }

  record(): PriorityQueueRecord {
    return {
      priority: this.priority,
      turn: this.turn,
      freshCount: this.#freshCount,
      returnedCount: this.#returned.count,
      middleCount: this.#middle.count,
      head: { ...this.#head },
      tail: { ...this.#tail },
    };
  }

  /** Appends the newly published messages with sequences from `first` to `last`. */
  append(first: number, last: number): void {
    const isFirstRange = this.#freshCount === 0 && this.#middle.count === 0;
    this.#freshCount += last - first + 1;
    if (isFirstRange) {
      set(this.#head, { from: first, to: last });
      set(this.#tail, this.#head);
      return;
    }
    if (this.#tail.to + 1 === first) {
      this.#tail.to = last;
      if (this.#isOneRange()) this.#head.to = last;
      return;
    }
    if (!this.#isOneRange()) this.#addMiddle(this.#tail);
    set(this.#tail, { from: first, to: last });
  }

  putBack(sequence: number, history: DeliveryHistory): void {
    this.#returned.add(u64Text(sequence), toBytes(HISTORY, history));
  }

  /** Returns the message with the lowest sequence. */
  first(): ReadyMessage | undefined {
    const fresh = this.#freshCount > 0 ? this.#firstFresh() : undefined;
    const row = this.#returned.first;
    const sequence = row === undefined ? Infinity : lastU64Of(row.key);
    if (fresh !== undefined && fresh.sequence < sequence) {
      return new ReadMessage(fresh.within(fresh.sequence), NEVER_DELIVERED);
    }
    return row && new ReadMessage(this.#live.get(sequence), fromBytes(HISTORY, row.value));
  }

  firstReturnedSequence(): number | undefined {
    const returned = this.#returned.first;
    return returned && lastU64Of(returned.key);
  }

  /** Returns the sequence of the first fresh message. Unlike `first`, this changes no range. */
  firstFreshSequence(): number | undefined {
    if (this.#freshCount === 0) return undefined;
    const firstIn = ({ from, to }: Range) => this.#live.first(from, to)?.sequence;
    const middle = this.#middle.first;
    return firstIn(this.#head) ?? (middle ? lastU64Of(middle.key) : firstIn(this.#tail));
  }

  /** Returns a lower bound for the next sequence in this queue. `sequence` must be a live message that is not ready. */
  boundAfter(sequence: number): number {
    const rows = [this.#middle, this.#returned].map((each) => each.after(u64Text(sequence)));
    const ranges = [this.#head, this.#tail].filter(({ to }) => to > sequence);
    return Math.min(
      ...rows.map((row) => (row === undefined ? Infinity : lastU64Of(row.key))),
      ...ranges.map(({ from }) => Math.max(from, sequence + 1)),
    );
  }

  /**
   * Removes and returns the first batch, if its messages have never been delivered and can share a lease. The batch has
   * at most `countMax` messages, and ends as soon as its total body size reaches `bytesMax`. The batch may be shorter
   * even if more messages are ready.
   */
  takeRun(countMax: number, bytesMax: number): MessageRun | undefined {
    if (this.#freshCount === 0) return undefined;
    const run = this.#firstFresh();
    const returned = this.#returned.first;
    if (!run.canShareLease || (returned && lastU64Of(returned.key) < run.sequence))
      return undefined;
    let taken = run.within(run.sequence, run.sequence + countMax - 1);
    while (taken.count > 1 && taken.bodyBytes - taken.within(taken.last).bodyBytes >= bytesMax) {
      taken = taken.within(taken.sequence, taken.last - 1);
    }
    this.#freshCount -= taken.count;
    this.#startAfter(taken.last);
    return taken;
  }

  /** Returns the delivery history of a message in this queue. */
  historyOf(sequence: number): DeliveryHistory {
    const value = this.#returned.get(u64Text(sequence));
    return value === undefined ? NEVER_DELIVERED : fromBytes(HISTORY, value);
  }

  /** Removes a message from any position in this queue. */
  remove(sequence: number): void {
    const suffix = u64Text(sequence);
    if (this.#returned.get(suffix) !== undefined) return this.#returned.delete(suffix);
    this.#freshCount -= 1;
    return sequence === this.#head.from ? this.#startAfter(sequence) : this.#shorten(sequence);
  }

  /**
   * Moves a message from its range into its own row. The range is split, because it would otherwise still cover the
   * message.
   */
  moveToOwnRow(sequence: number): void {
    if (this.#returned.get(u64Text(sequence)) !== undefined) return;
    this.putBack(sequence, NEVER_DELIVERED);
    this.#freshCount -= 1;
    if (sequence === this.#head.from) return this.#startAfter(sequence);
    const isHead = sequence <= this.#head.to;
    const isTail = sequence >= this.#tail.from;
    const end = isHead ? this.#head : this.#tail;
    const { from, to } = isHead || isTail ? end : this.#takeMiddle(sequence);
    const before = { from, to: sequence - 1 };
    const following = { from: sequence + 1, to };
    if (isHead) set(this.#head, before);
    else this.#addMiddle(before);
    if (!isTail) return this.#addMiddle(following);
    if (sequence < to) return set(this.#tail, following);
    return set(this.#tail, this.#middle.count === 0 ? this.#head : this.#takeMiddle(sequence));
  }

  /**
   * Removes and returns the last stored range that starts at or before `sequence`. Rows can only be scanned forward, so
   * this uses a binary search.
   */
  #takeMiddle(sequence: number): Range {
    let found = this.#middle.first;
    assert(
      found !== undefined,
      'a message between the head and the tail must be in a stored range',
    );
    for (let [low, high] = [lastU64Of(found.key), sequence]; low < high;) {
      const half = Math.floor((low + high) / 2);
      const row = this.#middle.after(u64Text(half));
      if (row === undefined || lastU64Of(row.key) > high) high = half;
      else [found, low] = [row, lastU64Of(row.key)];
    }
    this.#middle.delete(found.key.slice(-8));
    return { from: lastU64Of(found.key), to: fromBytes(U64, found.value) };
  }

  /** Stores a middle range, trimmed to start at its first live message. Does nothing if the range has no live messages. */
  #addMiddle({ from, to }: Readonly<Range>): void {
    const first = this.#live.first(from, to);
    if (first === undefined) return;
    this.#middle.add(u64Text(first.sequence), toBytes(U64, to));
  }

  /**
   * Trims the stored range that starts with the removed message, if there is one. This way, readers never have to skip
   * empty ranges.
   */
  #shorten(sequence: number): void {
    const suffix = u64Text(sequence);
    const value = this.#middle.get(suffix);
    if (value === undefined) return;
    this.#middle.delete(suffix);
    this.#addMiddle({ from: sequence + 1, to: fromBytes(U64, value) });
  }

  #isOneRange(): boolean {
    return this.#head.from === this.#tail.from;
  }

  /** Advances the start of the head range to `sequence`. All earlier messages in that range must have been removed. */
  #startAt(sequence: number): void {
    if (this.#isOneRange()) this.#tail.from = sequence;
    this.#head.from = sequence;
  }

  /** Advances the start of the head range past `sequence`, and moves to the next range if the head is then empty. */
  #startAfter(sequence: number): void {
    this.#startAt(sequence + 1);
    if (this.#head.from > this.#head.to) this.#nextRange();
  }

  #firstFresh(): MessageRun {
    for (;;) {
      const { from, to } = this.#head;
      const run = from === 0 ? undefined : this.#live.first(from, to);
      if (run !== undefined) {
        this.#startAt(run.sequence);
        return run;
      }
      if (from === 0 || !this.#nextRange()) {
        throw new StoreCorrupt(`${this.#freshCount} ready messages are missing from the store`);
      }
    }
  }

  /** Replaces the exhausted head with the next range. Returns false if there is none. */
  #nextRange(): boolean {
    const row = this.#middle.first;
    if (row !== undefined) {
      const suffix = row.key.slice(-8);
      set(this.#head, { from: readU64Text(suffix, 0), to: fromBytes(U64, row.value) });
      this.#middle.delete(suffix);
      return true;
    }
    const isExhausted = this.#tail.from <= this.#head.from;
    set(this.#head, isExhausted ? NO_RANGE : this.#tail);
    if (isExhausted) set(this.#tail, NO_RANGE);
    return !isExhausted;
  }
}

function set(range: Range, { from, to }: Readonly<Range>): void {
  range.from = from;
  range.to = to;
}
