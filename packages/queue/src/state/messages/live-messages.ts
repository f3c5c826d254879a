import { assert } from '@rrmq/raft/internal';
import { encode } from '../../bytes/byte-writer.ts';
import { Cache } from '../../collections/cache.ts';
import { incomingOf } from '../../message/incoming-message.ts';
import type { Message } from '../../message/message.ts';
import { SequenceSet } from '../../store/message-block.ts';
import { MessageRun, writePrefix } from '../../store/message-run.ts';
import type { ReadMeter } from '../../store/read-meter.ts';
import { StoreCorrupt } from '../../store/store-map.ts';
import type { MessageRange, Store } from '../../store/store.ts';
import type { Flushable, Transaction } from '../persistence/flushable.ts';
import { ROW_BYTES } from '../persistence/rows.ts';
import { type Added, type Origin, RecentMessages } from './recent-messages.ts';

/** Estimated cost in bytes of adding or removing a message, excluding its body. This includes disk space and memory. */
const MESSAGE_BYTES = 128;

/**
 * Returns the estimated cost of flushing new messages whose bodies total `bodyBytes`. A body stays in the log, so it
 * counts only half, which is enough to bound the memory of unflushed commands.
 */
export const costOfMessages = (count: number, bodyBytes: number): number =>
  count * MESSAGE_BYTES + bodyBytes / 2;

/**
 * The *live* messages of a topic, which are those that are ready, leased or delayed. A message's sequence determines
 * where it is kept:
 *
 *     storedThrough <= flushingThrough <= newest
 *
 *         1 … storedThrough | … flushingThrough           | … newest
 *         in the store      | in memory and being flushed | only in memory
 */
export class LiveMessages implements Flushable {
  readonly #slot: number;
  readonly #stored: StoredMessages;
  readonly #recent = new RecentMessages();
  /** Messages that the next flush must remove from the store. */
  #removed = new SequenceSet();
  /** Messages that the current flush is removing from the store. */
  #removing: SequenceSet | undefined;
  /** Edited messages whose old version may still be in the store, keyed by sequence. */
  readonly #changed = new Map<number, MessageRun>();
  /** The edited messages that the current flush is writing. */
  #changing: readonly MessageRun[] = [];
  #storedThrough: number;
  #flushingThrough: number;
  /** The highest sequence included in a failed flush. The store may contain messages up to this sequence. */
  #triedThrough: number;
  #newest: number;
  /** A lower bound on the sequence of the oldest live message. */
  #oldest = 1;

  constructor(slot: number, storedThrough: number, stored: StoredMessages) {
    this.#slot = slot;
    this.#stored = stored;
    this.#storedThrough = storedThrough;
    this.#flushingThrough = storedThrough;
    this.#triedThrough = storedThrough;
    this.#newest = storedThrough;
  }

  /** Estimated cost of the removals in the next flush, in bytes. */
  get removalBytes(): number {
    // Each affected block of messages needs a row that lists which messages remain on its page.
    return this.#removed.size * MESSAGE_BYTES + this.#removed.blocks.size * ROW_BYTES;
  }

  /** The last sequence handed to a flush. Later messages are only in memory. */
  get takenThrough(): number {
    return this.#flushingThrough;
  }

  /** Appends a new message, or a batch of messages starting at `sequence`. The bodies are referenced, not copied. */
  add(sequence: number, added: Added, origin: Origin): void {
    assert(sequence > this.#newest, 'messages must be added in sequence order');
    this.#newest = this.#recent.add(sequence, added, origin).last;
  }

  /** Replaces an existing message. */
  replace(message: Message): void {
    const value = encode((to) => {
      writePrefix(to, incomingOf(message), message);
      to.bytes(message.body);
    });
    this.#changed.set(message.sequence, MessageRun.of(message.sequence, value));
  }

  /** Returns a message that must exist. Throws `StoreCorrupt` if it does not. */
  get(sequence: number): MessageRun {
    const message = this.find(sequence);
    if (message === undefined)
      throw new StoreCorrupt(`message ${sequence} is missing from the store`);
    return message;
  }

  /** Returns a single message, or `undefined` if it does not exist. */
  find(sequence: number): MessageRun | undefined {
    const recent = this.#changedOne(sequence) ?? this.#recent.find(sequence);
    if (recent !== undefined) return recent;
    if (sequence > this.#storedThrough || this.#isRemoved(sequence)) return undefined;
    return this.#stored.find(this.#slot, sequence);
  }

  /** Returns the first batch of messages between `start` and `through`. Optimized for calls in ascending order. */
  first(start: number, through: number): MessageRun | undefined {
    // Skip read-ahead if the range has only one message, which is common when priorities alternate.
    if (start === through) return this.find(start);
    const from = Math.max(start, this.#oldest);
    const run = this.#firstRun(from, through);
    if (from === this.#oldest && run !== undefined) this.#oldest = run.sequence;
    return run === undefined || this.#changed.size === 0 ? run : this.#asChanged(run);
  }

  /**
   * Returns the oldest live message. Tries a point lookup first to avoid read-ahead, because callers may query many
   * topics in a row.
   */
  oldest(): MessageRun | undefined {
    this.#oldest = this.#skipRemoved(this.#oldest);
    return this.find(this.#oldest) ?? this.first(this.#oldest, this.#newest);
  }

  /**
   * Removes `count` existing messages starting at `first`. Returns the increase in `removalBytes`, which is 0 for
   * messages that never reached the store.
   */
  remove(first: number, count: number): number {
    const before = this.removalBytes;
    const last = first + count - 1;
    for (let each = first; each <= last && this.#changed.size > 0; each += 1) {
      this.#changed.delete(each);
    }
    const maybeStoredThrough = Math.max(this.#flushingThrough, this.#triedThrough);
    if (last > this.#storedThrough) {
      this.#recent.delete(Math.max(first, this.#storedThrough + 1), last);
    }
    this.#removed.addAll(first, Math.min(last, maybeStoredThrough));
    return this.removalBytes - before;
  }

  beginFlush({ changes }: Transaction): void {
    const slot = this.#slot;
    for (const run of this.#recent.after(this.#flushingThrough)) {
      changes.push({ kind: 'put', place: slot, run });
    }
    for (const [start, positions] of this.#removed.blocks) {
      changes.push({ kind: 'remove', place: slot, start, positions });
    }
    this.#changing = [...this.#changed.values()];
    for (const run of this.#changing) changes.push({ kind: 'replace', place: slot, run });
    this.#removing = this.#removed;
    this.#removed = new SequenceSet();
    this.#flushingThrough = this.#newest;
  }

  commitFlush(): void {
    if ((this.#removing?.size ?? 0) + this.#changing.length > 0) this.#stored.forget(this.#slot);
    for (const run of this.#changing) {
      if (this.#changed.get(run.sequence) === run) this.#changed.delete(run.sequence);
    }
    this.#changing = [];
    this.#removing = undefined;
    this.#storedThrough = this.#flushingThrough;
    this.#recent.deleteThrough(this.#storedThrough);
  }

  rollBackFlush(): void {
    this.#removing?.each((sequence) => this.#removed.add(sequence));
    this.#removing = undefined;
    this.#changing = [];
    this.#triedThrough = Math.max(this.#triedThrough, this.#flushingThrough);
    this.#flushingThrough = this.#storedThrough;
    this.#stored.forget(this.#slot);
  }

  /** Returns the count and total body size of the messages that are only in memory. */
  unsaved(): { readonly messages: number; readonly bytes: number } {
    let [messages, bytes] = [0, 0];
    for (const run of [...this.#recent.after(this.#flushingThrough), ...this.#changed.values()]) {
      messages += run.count;
      bytes += run.bodyBytes;
    }
    return { messages, bytes };
  }

  #changedOne(sequence: number): MessageRun | undefined {
    return this.#changed.size === 0 ? undefined : this.#changed.get(sequence);
  }

  /**
   * Returns the start of a batch, taking edits into account. If the first message was edited, the result is its new
   * version. Otherwise, the result is the messages before the first edited one.
   */
  #asChanged(run: MessageRun): MessageRun {
    let next = run.sequence;
    while (next <= run.last && !this.#changed.has(next)) next += 1;
    return this.#changed.get(run.sequence) ?? run.within(run.sequence, next - 1);
  }

  #firstRun(start: number, through: number): MessageRun | undefined {
    const from = this.#skipRemoved(start);
    const storedThrough = Math.min(through, this.#storedThrough);
    if (from <= storedThrough) {
      const isGone = (sequence: number) => this.#isRemoved(sequence);
      const range = { place: this.#slot, from, through: storedThrough };
      const run = this.#stored.first(range, isGone);
      if (run !== undefined) return run;
    }
    return this.#recent.first(Math.max(from, this.#storedThrough + 1), through);
  }

  /** Skips removed messages without reading the store. Most messages are removed in sequence order. */
  #skipRemoved(start: number): number {
    let from = start;
    while (this.#isRemoved(from)) from += 1;
    return from;
  }

  #isRemoved(sequence: number): boolean {
    return this.#removed.has(sequence) || this.#removing?.has(sequence) === true;
  }
}

/** Read-ahead results are not cached if their last batch exceeds this size. A single message can be 8 MiB. */
const READ_AHEAD_BYTES_MAX = 131_072;

/** Maximum number of topics with cached read-ahead results. Together, the cached results use at most 8 MiB. */
const READ_AHEAD_TOPICS_MAX = 64;

/** The messages that were read ahead for one slot, from sequence `from` to `last`. */
interface ReadAhead {
  readonly from: number;
  readonly last: number;
  readonly runs: readonly MessageRun[];
  /** Index of the most recently accessed batch. */
  at: number;
}

/** Reads messages from the store, with read-ahead. */
export class StoredMessages {
  readonly #store: Store;
  readonly #reads: ReadMeter;
  /** The read-ahead cache, keyed by slot. */
  readonly #ahead = new Cache<number, ReadAhead>(READ_AHEAD_TOPICS_MAX);
  #moves = 0;

  constructor(store: Store, reads: ReadMeter) {
    this.#store = store;
    this.#reads = reads;
  }

  /** Returns a single message, or `undefined` if it does not exist. */
  find(slot: number, sequence: number): MessageRun | undefined {
    const run = this.#store.message(slot, sequence);
    this.#reads.add(run?.valueBytes);
    return run;
  }

  /**
   * Returns the first batch of consecutive messages in the range, skipping removed messages. Optimized for calls in
   * ascending order.
   */
  first(range: MessageRange, isGone: (sequence: number) => boolean): MessageRun | undefined {
    const { place: slot, through } = range;
    for (let { from } = range; from <= through;) {
      const run = this.#runAt({ place: slot, from, through });
      if (run === undefined || run.sequence > through) return undefined;
      const end = Math.min(run.last, through);
      let first = Math.max(from, run.sequence);
      while (first <= end && isGone(first)) first += 1;
      let last = first;
      while (last < end && !isGone(last + 1)) last += 1;
      if (first <= end) return run.within(first, last);
      from = end + 1;
    }
    return undefined;
  }

  /** Invalidates the read-ahead cache of a topic whose stored messages have changed. */
  forget(slot: number): void {
    this.#ahead.delete(slot);
  }

  /**
   * Clears the cache after bodies have moved from the log to the store, because cached batches may still point to log
   * entries that will be compacted.
   */
  #forgetMoved(): void {
    if (this.#moves === this.#store.moves) return;
    this.#moves = this.#store.moves;
    this.#ahead.clear();
  }

  /** Returns the first batch that ends at or after the start of the range. */
  #runAt(range: MessageRange): MessageRun | undefined {
    const ahead = this.#aheadOf(range);
    if (ahead === undefined) return undefined;
    const { runs } = ahead;
    if ((runs[ahead.at - 1]?.last ?? 0) >= range.from) ahead.at = 0;
    while ((runs[ahead.at]?.last ?? Infinity) < range.from) ahead.at += 1;
    return runs[ahead.at];
  }

  #aheadOf(range: MessageRange): ReadAhead | undefined {
    const { place: slot, from } = range;
    this.#forgetMoved();
    const known = this.#ahead.get(slot);
    if (known !== undefined && known.from <= from && from <= known.last) return known;
    const runs = this.#store.runs(range);
    this.#ahead.delete(slot);
    const last = runs.at(-1);
    if (last === undefined) return undefined;
    // A read ends at its first large message.
    this.#reads.add(last.storedBytes);
    const ahead = { from, last: last.last, runs, at: 0 };
    return last.storedBytes <= READ_AHEAD_BYTES_MAX ? this.#ahead.set(slot, ahead) : ahead;
  }
}
