import { assert } from '@rrmq/raft/internal';
import { ByteReader } from '../../bytes/byte-reader.ts';
import { RowKind, nameText, slotPrefix, u64Text, u8Text } from '../../store/keys.ts';
import type { RowChange } from '../../store/store-map.ts';
import type { Flushable, Transaction } from '../persistence/flushable.ts';
import { type ListEnds, type ListSpace, PagedList } from '../persistence/paged-list.ts';
import { ROW_BYTES, type Rows } from '../persistence/rows.ts';
import {
  KEYED_ROWS,
  type KeyRecord,
  type KeyedEntry,
  TURN_ROWS,
  type TurnEntry,
  encodeKeyRow,
  readKeyRow,
} from './key-rows.ts';
import { PriorityLists } from './priority-lists.ts';

/** A key in memory, with the queue of its ready messages. */
export interface KeyQueue extends KeyRecord {
  readonly name: string;
  readonly messages: PagedList<KeyedEntry> | PriorityLists;
  /** The store key of the key's row, or `undefined` if the key has never been saved. */
  rowKey: string | undefined;
  /** The key's index in the list of changed keys that it was last added to. */
  position: number;
  /** The memory that `KeyCache` has counted for this key, in bytes. */
  cachedBytes: number;
}

/** Estimated memory use of a cached key, excluding its name and messages, and of one cached message. */
const KEY_BYTES = 480;
const ENTRY_BYTES = 32;
/** Estimated memory use of a `TrackedJob`, with its share of `KeyHolds`. */
const TRACKED_BYTES = 512;
/** Estimated cost of `PriorityLists`, both in memory and in the rows that a flush writes for them. */
const LISTS_BYTES = 768;

const listBytesOf = ({ messages }: KeyQueue): number =>
  messages instanceof PriorityLists ? LISTS_BYTES : 0;

/** Returns the estimated cost of flushing a key. A key that was not cached adds to both the memory use and the journal. */
const weightOf = (key: KeyQueue): number =>
  (key.cachedBytes === 0 ? 4 : 1) * ROW_BYTES + listBytesOf(key);

/** Default size of the key cache, enough for about 30,000 keys with one message or 12,000 keys with deep queues. */
export const KEY_CACHE_BYTES = 16_777_216;

/**
 * Bounds the memory that the keys of all topics use. A key enters memory when it changes, and stays there after it has
 * been flushed. A flush empties the whole cache if it is too large. Keys are served round-robin, so evicting only the
 * least recently used ones would not save any reads.
 */
export class KeyCache implements Flushable {
  readonly rows: Rows;
  readonly mayPack: () => boolean;
  /** Estimated cost of the changes that are not part of a flush yet. */
  dirtyBytes = 0;
  /** Estimated memory use of the keys that have been flushed. */
  cachedBytes = 0;
  /** The tables with unsaved changes. */
  readonly changed = new Set<KeyTable>();
  readonly #filled = new Set<KeyTable>();
  readonly #bytesMax: number;
  #flushing: KeyTable[] = [];

  constructor(rows: Rows, mayPack: () => boolean, bytesMax: number) {
    this.rows = rows;
    this.mayPack = mayPack;
    this.#bytesMax = bytesMax;
  }

  beginFlush(transaction: Transaction): void {
    this.#flushing = [...this.changed];
    this.changed.clear();
    this.dirtyBytes = 0;
    for (const table of this.#flushing) table.beginFlush(transaction);
  }

  commitFlush(): void {
    for (const table of this.#flushing.splice(0)) {
      table.commitFlush();
      if (table.isEmpty) this.#filled.delete(table);
      else this.#filled.add(table);
    }
    if (this.cachedBytes <= this.#bytesMax) return;
    for (const table of this.#filled) table.evict();
    this.#filled.clear();
    this.cachedBytes = 0;
  }

  rollBackFlush(): void {
    for (const table of this.#flushing.splice(0)) table.rollBackFlush();
  }
}

/**
 * Stores the keys of one topic and their round-robin order. Encoding thousands of keys at once would block the event
 * loop, so a flush encodes each key when the store asks for it, or just before a later entry changes the key.
 */
export class KeyTable implements Flushable {
  readonly #cache: KeyCache;
  readonly #isByPriority: () => boolean;
  readonly #keyPrefix: string;
  readonly #queueSpace: ListSpace<KeyedEntry>;
  readonly #ringSpace: ListSpace<TurnEntry>;
  #keys = new Map<string, KeyQueue>();
  #changed: KeyQueue[] = [];
  readonly #withHistory = new Set<KeyQueue>();
  /** The keys in the current flush, and the rows of those that have been encoded. */
  #flushing: KeyQueue[] = [];
  #encoded: (RowChange | undefined)[] = [];
  /** The round-robin order of each priority. */
  readonly #rings: (PagedList<TurnEntry> | undefined)[] = [];
  /** Whether any ring had entries when the topic was loaded. */
  readonly #hadTurns: boolean;
  #isChanged = false;
  /** Whether every key is known to be in memory, so that a new key needs no lookup in the store. */
  #isComplete = false;

  constructor(cache: KeyCache, slot: number, hasTurns: boolean, isByPriority: () => boolean) {
    const { rows, mayPack } = cache;
    const [keyed, turn] = [slotPrefix(RowKind.keyed, slot), slotPrefix(RowKind.turn, slot)];
    this.#cache = cache;
    this.#isByPriority = isByPriority;
    this.#hadTurns = hasTurns;
    this.#keyPrefix = slotPrefix(RowKind.key, slot);
    this.#queueSpace = { rows, mayPack, format: KEYED_ROWS, prefixOf: (id) => keyed + u64Text(id) };
    this.#ringSpace = { rows, mayPack, format: TURN_ROWS, prefixOf: (id) => turn + u8Text(id) };
  }

  /** Whether no key is in memory. */
  get isEmpty(): boolean {
    return this.#keys.size === 0;
  }

  /** Records that the topic has no keys. Every later key stays in memory until `evict`. */
  noteNoKeys(): void {
    this.#isComplete = true;
  }

  /** Returns a key for reading. The key is not cached, so reads alone never use up memory. */
  find(name: string): KeyQueue | undefined {
    return this.#keys.get(name) ?? this.#load(name);
  }

  /** Returns a key that the caller may change. The next flush saves it. */
  edit(name: string): KeyQueue | undefined {
    let key = this.#keys.get(name);
    if (key === undefined) {
      key = this.#load(name);
      if (key === undefined) return undefined;
      this.#keys.set(name, key);
    }
    this.#markChanged(key);
    return key;
  }

  /** Adds a key that does not exist yet. Any ready messages that `record` counts must be in `keyed` rows. */
  add(name: string, record: KeyRecord): KeyQueue {
    const key = this.#open(name, record, { entries: [], headCount: 0 });
    this.#keys.set(name, key);
    this.#markChanged(key);
    return key;
  }

  /** Deletes a key that was returned by `edit` or `add`. */
  delete(key: KeyQueue): void {
    const cache = this.#cache;
    this.#keys.delete(key.name);
    if (this.#withHistory.size > 0) this.#withHistory.delete(key);
    const last = this.#changed.pop();
    if (last !== undefined && last !== key) {
      this.#changed[key.position] = last;
      last.position = key.position;
    }
    cache.dirtyBytes -= weightOf(key);
    cache.cachedBytes -= key.cachedBytes;
    if (key.rowKey !== undefined) cache.rows.delete(key.rowKey);
  }

  /** Returns the round-robin order of a priority. Even reading its first turn can change its rows. */
  ring(priority: number): PagedList<TurnEntry> {
    this.#touch();
    return (this.#rings[priority] ??= this.#openRing(priority));
  }

  /** Lists the round-robin order of a priority without changing it. */
  listTurns(priority: number): Iterable<TurnEntry> {
    return (this.#rings[priority] ?? this.#openRing(priority)).list();
  }

  #openRing(priority: number): PagedList<TurnEntry> {
    return new PagedList(this.#ringSpace, priority, {
      entries: [],
      headCount: 0,
      storedCount: this.#hadTurns ? Infinity : 0,
      floor: 0,
    });
  }

  /** Records that a changed key has a delivery history in memory. The next flush moves the history into its own row. */
  noteHistory(key: KeyQueue): void {
    this.#withHistory.add(key);
  }

  beginFlush({ rows }: Transaction): void {
    const keepsEnds = this.#cache.mayPack() && !this.#isByPriority();
    for (const { messages } of keepsEnds ? this.#withHistory : this.#changed) messages.spill();
    this.#withHistory.clear();
    for (const ring of this.#rings) ring?.spill();
    this.#flushing = this.#changed;
    this.#encoded = Array.from(this.#changed, () => undefined);
    this.#changed = [];
    this.#isChanged = false;
    rows.push(this.#flushedRows());
  }

  commitFlush(): void {
    this.#flushing = [];
    this.#encoded = [];
  }

  rollBackFlush(): void {
    const keys = this.#flushing;
    this.commitFlush();
    for (const key of keys) if (this.#keys.get(key.name) === key) this.#markChanged(key);
  }

  /** Removes all unchanged keys from memory. No flush may be running. */
  evict(): void {
    this.#isComplete = false;
    this.#keys = new Map(this.#changed.map((key) => [key.name, key]));
    for (const key of this.#changed) {
      this.#cache.dirtyBytes -= weightOf(key);
      key.cachedBytes = 0;
      this.#cache.dirtyBytes += weightOf(key);
    }
  }

  *#flushedRows(): Generator<RowChange> {
    for (const [at, key] of this.#flushing.entries())
      yield (this.#encoded[at] ??= this.#encode(key));
  }

  #encode(key: KeyQueue): RowChange {
    const { name, messages } = key;
    const ends = messages.ends();
    assert(ends.entries.every(KEYED_ROWS.canPack), 'a history must be in its own row');
    const extraBytes = (key.holds?.size ?? 0) * TRACKED_BYTES + listBytesOf(key);
    const bytes = KEY_BYTES + extraBytes + 2 * name.length + ends.entries.length * ENTRY_BYTES;
    this.#cache.cachedBytes += bytes - key.cachedBytes;
    key.cachedBytes = bytes;
    key.rowKey ??= this.#rowKeyOf(name);
    return { key: key.rowKey, held: encodeKeyRow(key, ends) };
  }

  #markChanged(key: KeyQueue): void {
    const at = key.position;
    if (this.#changed[at] === key) return;
    if (this.#flushing[at] === key) this.#encoded[at] ??= this.#encode(key);
    key.position = this.#changed.push(key) - 1;
    this.#cache.dirtyBytes += weightOf(key) + (key.holds?.size ?? 0) * TRACKED_BYTES;
    this.#touch();
  }

  #touch(): void {
    if (this.#isChanged) return;
    this.#isChanged = true;
    this.#cache.changed.add(this);
  }

  #load(name: string): KeyQueue | undefined {
    if (this.#isComplete) return undefined;
    const rowKey = this.#rowKeyOf(name);
    const value = this.#cache.rows.get(rowKey);
    if (value === undefined) return undefined;
    const row = readKeyRow(new ByteReader(value));
    const key = this.#open(name, row, row.ends);
    key.rowKey = rowKey;
    return key;
  }

  #open(name: string, record: KeyRecord, { entries, headCount }: ListEnds<KeyedEntry>): KeyQueue {
    const { keyNumber, count, bytes, holders, batch, blocked, turn, first, priority } = record;
    const storedCount = count - entries.length;
    const floor = headCount === 0 ? Math.max(first - 1, 0) : (entries[headCount - 1]?.number ?? 0);
    const state = { entries, headCount, storedCount, floor };
    const messages = this.#isByPriority()
      ? new PriorityLists(this.#queueSpace, record)
      : new PagedList(this.#queueSpace, keyNumber, state);
    // Listing the fields is several times faster than spreading the record.
    return {
      keyNumber,
      count,
      bytes,
      holders,
      batch,
      holds: record.holds,
      blocked,
      turn,
      first,
      priority,
      name,
      messages,
      rowKey: undefined,
      position: 0,
      cachedBytes: 0,
    };
  }

  #rowKeyOf(name: string): string {
    return this.#keyPrefix + nameText(name);
  }
}
