import { assert } from '@rrmq/raft/internal';
import { type Layout, fromBytes, toBytes } from '../../bytes/layout.ts';
import { Cache } from '../../collections/cache.ts';
import { SortedList, byCodeUnits } from '../../collections/sorted-list.ts';
import { endOf, isOrderedKey } from '../../store/keys.ts';
import type { Row, RowChange, RowReader } from '../../store/store-map.ts';
import type { Flushable, Transaction } from './flushable.ts';

/** Estimated overhead of one store change, in bytes. See `docs/internals/storage.md#flushes`. */
export const CHANGE_BYTES = 2048;

/**
 * Estimated overhead of a changed row, which is roughly its memory use. Most rows are created and deleted between two
 * flushes, so they add nothing to the flush itself.
 */
export const ROW_BYTES = 256;

/** Number of rows to read ahead. A range read costs little more than a single read. */
const READ_AHEAD_ENTRIES = 64;

const NEXT_ROWS_MAX = 8;

/**
 * Maximum number of key prefixes whose read-ahead results are cached. Each prefix uses at most 64 KiB, so the cache
 * stays within 16 MiB regardless of the number of topics.
 */
export const READ_AHEAD_LISTS_MAX = 256;

/** Fits the rows that a few thousand running jobs read for each step, but rarely change. */
const DECODED_BYTES_MAX = 1_048_576;

/** The rows that were read ahead for one key prefix. */
interface ReadAhead {
  /** The key after which the read started. `rows` is empty if the store has no later rows with the prefix. */
  readonly after: string;
  readonly rows: readonly Row[];
  /** Index of the first row that has not been consumed. */
  next: number;
}

/** The value of a row that is encoded only if a flush writes it. */
export class Decoded<Value = unknown> {
  readonly layout: Layout<Value>;
  readonly value: Value;
  /** Estimated size of the encoding. */
  readonly length: number;

  /**
   * The value must never change, and must equal its own decoded encoding. Otherwise, a node that has flushed the row
   * would behave differently from one that has not. `findViolations` checks the second rule.
   */
  constructor(layout: Layout<Value>, value: Value, length: number) {
    this.layout = layout;
    this.value = value;
    this.length = length;
  }
}

const encodeRow = (value: Written['value']): Buffer | undefined =>
  value instanceof Decoded ? toBytes(value.layout, value.value) : value;

interface Written {
  /** The new value, or `undefined` if the row was deleted. */
  readonly value: Buffer | Decoded | undefined;
  /** Whether the key is absent from both the store and the current flush. */
  isNew: boolean;
}

/** The changes that belong to one flush. */
class Layer {
  readonly written = new Map<string, Written>();
  /** The sorted keys of the rows that can be scanned in order. Deleted rows are left out, so scans need not skip them. */
  readonly order = new SortedList<string>(byCodeUnits);

  set(key: string, written: Written): void {
    this.written.set(key, written);
    if (written.value === undefined) this.hide(key);
    else if (isOrderedKey(key)) this.order.add(key);
  }

  /** Hides a row from ordered scans, because the row was deleted or is overridden by a newer layer. */
  hide(key: string): void {
    if (isOrderedKey(key)) this.order.delete(key);
  }

  forget(key: string): void {
    this.written.delete(key);
    this.hide(key);
  }
}

function* changesOf(written: ReadonlyMap<string, Written>): Generator<RowChange> {
  for (const [key, { value }] of written) yield { key, held: encodeRow(value) };
}

/**
 * A write-back cache for the store's rows. Changes stay in memory until the next flush, so a row that is created and
 * deleted between two flushes never reaches the store. Values exclude the version and checksum.
 */
export class Rows implements Flushable {
  readonly #store: RowReader;
  /** The read-ahead cache, keyed by key prefix. */
  readonly #ahead = new Cache<string, ReadAhead>(READ_AHEAD_LISTS_MAX);
  /** The stored rows that `read` has decoded since the last flush. */
  readonly #decoded = new Cache<string, Decoded>(
    DECODED_BYTES_MAX,
    ({ length }) => ROW_BYTES + length,
  );
  #recent = new Layer();
  /** The changes in the current flush. */
  #flushing: Layer | undefined;
  #bytes = 0;
  #flushingBytes = 0;

  constructor(store: RowReader) {
    this.#store = store;
  }

  /** Estimated cost of the changes that are not part of a flush yet. */
  get dirtyBytes(): number {
    return this.#bytes;
  }

  get(key: string): Buffer | undefined {
    const written = this.#writtenOf(key);
    return written === undefined ? this.#store.row(key) : encodeRow(written.value);
  }

  has(key: string): boolean {
    const written = this.#writtenOf(key);
    return (written === undefined ? this.#store.row(key) : written.value) !== undefined;
  }

  /** Returns the decoded value of a row, which the caller must not change. With `isHot`, a stored row is cached. */
  read<Value>(key: string, layout: Layout<Value>, isHot = false): Value | undefined {
    const written = this.#writtenOf(key);
    const readStored = () => (isHot ? this.#readCached(key, layout) : this.#store.row(key));
    const value = written === undefined ? readStored() : written.value;
    // All rows of one kind have the same layout.
    return value instanceof Decoded ? (value.value as Value) : value && fromBytes(layout, value);
  }

  /** Yields the unflushed rows that have not been encoded. */
  *listDecoded(): Generator<Decoded> {
    for (const { value } of this.#recent.written.values())
      if (value instanceof Decoded) yield value;
  }

  /**
   * Sets a row. Pass `isNew` if the row is known not to exist, so that deleting it before the flush needs no store
   * write.
   */
  put(key: string, value: Buffer | Decoded, isNew = false): void {
    const before = this.#recent.written.get(key);
    this.#count(before, -1);
    const isUnknown = before === undefined && this.#flushing?.written.get(key) === undefined;
    const written = { value, isNew: before?.isNew ?? (isNew && isUnknown) };
    if (!isUnknown) this.#flushing?.hide(key);
    this.#recent.set(key, written);
    this.#count(written, 1);
  }

  delete(key: string): void {
    const before = this.#recent.written.get(key);
    this.#count(before, -1);
    if (before?.isNew === true) {
      this.#recent.forget(key);
      return;
    }
    const written = { value: undefined, isNew: false };
    this.#flushing?.hide(key);
    this.#recent.set(key, written);
    this.#count(written, 1);
  }

  /** Returns the first unflushed row with `after < key < end`. Both bounds must be keys of an ordered row kind. */
  nextWritten(after: string, end: string): Row | undefined {
    let found = end;
    for (const layer of [this.#recent, this.#flushing]) {
      const key = layer?.order.after(after) ?? end;
      if (key < found) found = key;
    }
    const value = found === end ? undefined : encodeRow(this.#writtenOf(found)?.value);
    return value && { key: found, value };
  }

  /**
   * Returns the first stored rows that start with `prefix` and sort after the key `after`. The result may include rows
   * whose deletion has not been flushed yet.
   */
  readAhead(prefix: string, after: string): ReadAhead {
    const known = this.#ahead.get(prefix);
    if (known !== undefined && known.after <= after) {
      if (known.rows.length === 0 || known.next < known.rows.length) return known;
    }
    const ahead = {
      after,
      rows: this.#nextStored(after, endOf(prefix), READ_AHEAD_ENTRIES),
      next: 0,
    };
    return this.#ahead.set(prefix, ahead);
  }

  #nextStored(after: string, end: string, entries: number): Row[] {
    return this.#store.rows(`${after}\0`, end, { entries, bytes: 65_536 });
  }

  /** Returns whether a row has no unflushed changes. */
  isClean(key: string): boolean {
    return this.#writtenOf(key) === undefined;
  }

  /** Returns the first row with `after < key < end`. */
  next(after: string, end: string): Row | undefined {
    const written = this.nextWritten(after, end);
    // Start by reading one row, because the first stored row is usually still current.
    for (let [from, entries] = [after, 1]; ; entries = Math.min(4 * entries, 64)) {
      const stored = this.#nextStored(from, written?.key ?? end, entries);
      for (const row of stored) if (this.isClean(row.key)) return row;
      const last = stored.at(-1);
      if (last === undefined) return written;
      from = last.key;
    }
  }

  /** Returns the first row with `after < key < end`, and possibly following rows, up to `countMax` in total. */
  nextRows(after: string, end: string, countMax = NEXT_ROWS_MAX): Row[] {
    const stored = this.#nextStored(after, end, countMax);
    const last = stored.at(-1);
    const through = last === undefined ? end : `${last.key}\0`;
    const found: Row[] = [];
    let written = this.nextWritten(after, through);
    const addWritten = (before: string): void => {
      while (written !== undefined && written.key < before && found.length < countMax) {
        found.push(written);
        written = this.nextWritten(written.key, through);
      }
    };
    for (const row of stored) {
      addWritten(row.key);
      if (found.length === countMax) return found;
      if (this.isClean(row.key)) found.push(row);
    }
    addWritten(through);
    if (found.length > 0 || last === undefined) return found;
    const next = this.next(last.key, end);
    return next === undefined ? [] : [next];
  }

  beginFlush(transaction: Transaction): void {
    assert(this.#flushing === undefined, 'only one flush may run at a time');
    this.#flushing = this.#recent;
    this.#recent = new Layer();
    this.#flushingBytes = this.#bytes;
    this.#bytes = 0;
    // These changes go first, because they may delete a row that another part has since created again.
    transaction.rows.unshift(changesOf(this.#flushing.written));
  }

  commitFlush(): void {
    this.#flushing = undefined;
    this.#ahead.clear();
    this.#decoded.clear();
  }

  rollBackFlush(): void {
    const [flushing, recent] = [this.#flushing, this.#recent];
    if (flushing === undefined) return;
    this.#flushing = undefined;
    this.#ahead.clear();
    this.#decoded.clear();
    for (const written of flushing.written.values()) written.isNew = false;
    this.#recent = flushing;
    this.#bytes = this.#flushingBytes;
    // Merge the newer layer into the older layer. The older layer can be very large if the disk has been full for a
    // while.
    for (const [key, written] of recent.written) {
      this.#count(flushing.written.get(key), -1);
      flushing.set(key, written);
      this.#count(written, 1);
    }
  }

  #readCached<Value>(key: string, layout: Layout<Value>): Decoded | undefined {
    const known = this.#decoded.get(key);
    if (known !== undefined) return known;
    const bytes = this.#store.row(key);
    return (
      bytes && this.#decoded.set(key, new Decoded(layout, fromBytes(layout, bytes), bytes.length))
    );
  }

  #writtenOf(key: string): Written | undefined {
    return this.#recent.written.get(key) ?? this.#flushing?.written.get(key);
  }

  #count(written: Written | undefined, sign: number): void {
    if (written !== undefined) this.#bytes += sign * (ROW_BYTES + (written.value?.length ?? 0));
  }
}

/** The rows that share a key prefix, with fast access to the first row. Methods take keys without the prefix. */
export class OrderedRows {
  readonly prefix: string;
  readonly #rows: Rows;
  readonly #end: string;
  /** The cached first row, or `undefined` if it has to be looked up. */
  #head: Row | undefined;
  #count: number;
  #isEmpty: boolean;

  /**
   * Creates a list that currently has `count` rows. Pass `Infinity` if the number of rows is not tracked. In that case,
   * deleting a row twice is also safe.
   */
  constructor(rows: Rows, prefix: string, count: number) {
    this.prefix = prefix;
    this.#rows = rows;
    this.#end = endOf(prefix);
    this.#count = count;
    this.#isEmpty = count === 0;
  }

  get count(): number {
    return this.#count;
  }

  get first(): Row | undefined {
    if (this.#head === undefined && !this.#isEmpty) this.#find(this.prefix);
    return this.#head;
  }

  /** Returns the first row whose suffix sorts after `suffix`. */
  after(suffix: string): Row | undefined {
    return this.#isEmpty ? undefined : this.#rows.next(this.prefix + suffix, this.#end);
  }

  /** Works like `after`, but returns up to `countMax` rows, which is much cheaper per row. Only an empty page is the last. */
  listAfter(suffix: string, countMax: number): Row[] {
    return this.#isEmpty ? [] : this.#rows.nextRows(this.prefix + suffix, this.#end, countMax);
  }

  get(suffix: string): Buffer | undefined {
    return this.#isEmpty ? undefined : this.#rows.get(this.prefix + suffix);
  }

  /** Adds a row, which must not exist yet. */
  add(suffix: string, value: Buffer): void {
    const key = this.prefix + suffix;
    this.#rows.put(key, value, true);
    this.#count += 1;
    if (this.#isEmpty || (this.#head !== undefined && key <= this.#head.key)) {
      this.#head = { key, value };
      this.#isEmpty = false;
    }
  }

  delete(suffix: string): void {
    const key = this.prefix + suffix;
    this.#rows.delete(key);
    this.#count -= 1;
    this.#isEmpty ||= this.#count === 0;
    if (key !== this.#head?.key) return;
    this.#head = undefined;
    if (!this.#isEmpty) this.#find(key);
  }

  /** Finds and caches the first row. The caller guarantees that all rows sort after the key `after`. */
  #find(after: string): void {
    const written = this.#rows.nextWritten(after, this.#end);
    this.#head = this.#nextStored(after, written?.key ?? this.#end) ?? written;
    this.#isEmpty = this.#head === undefined;
  }

  #nextStored(after: string, end: string): Row | undefined {
    for (let from = after; ;) {
      const ahead = this.#rows.readAhead(this.prefix, from);
      for (; ahead.next < ahead.rows.length; ahead.next += 1) {
        const row = ahead.rows[ahead.next];
        if (row === undefined || row.key >= end) return undefined;
        if (row.key > after && this.#rows.isClean(row.key)) return row;
      }
      const last = ahead.rows.at(-1);
      if (last === undefined) return undefined;
      from = last.key;
    }
  }
}
