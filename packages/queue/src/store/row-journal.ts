import { SortedList, byCodeUnits } from '../collections/sorted-list.ts';
import { SLOT_KEY_BYTES, RowKind, slotKey, readU64 } from './keys.ts';
import { PAGE_REMAINDER_KIND } from './message-page.ts';
import { Arena, begin, ensureComplete, openRow, openValue, seal, sealRow } from './sealing.ts';
import {
  type Change,
  type RangeLimit,
  type Row,
  type RowChange,
  type RowReader,
  type StoreEntry,
  type StoreMap,
  type StoreReader,
  type WriteLevels,
  entriesIn,
  writeLevels,
} from './store-map.ts';

/**
 * The format of journal entries. The keys of these entries sort after all state keys, and readers of the state do not
 * see the entries.
 *
 *     key       | u8 241 | u64 entry number, consecutive |
 *     value     | u8 version = 1 | changes | u32 crc32 |
 *     change    | u16 key length | u32 value length + 1, or 0 for a deletion | key | value |
 */
const KEY_KIND = 241;
const VERSION = 1;
const CHANGE_HEADER_BYTES = 6;

/** Size at which a journal entry is full. A full entry holds a few hundred changes. */
const ENTRY_BYTES = 32_768;

/** The journaled row kinds. These rows are small, and are either short-lived or scattered across the key space. */
const JOURNALED = new Set<number | undefined>([
  RowKind.fresh,
  RowKind.returned,
  RowKind.delayed,
  RowKind.lease,
  RowKind.key,
  RowKind.keyed,
  RowKind.turn,
  RowKind.dedup,
  RowKind.due,
  RowKind.requestOrder,
  RowKind.dueByClock,
  RowKind.keyRate,
  PAGE_REMAINDER_KIND,
]);

/**
 * Rows start moving out of the journal once the journal holds this many changes. The journal can grow to twice this
 * size. Such a journal uses about 15 MiB of memory and takes 250 ms to load.
 */
const CHANGES_MAX = 65_536;

/** Number of rows to move in one transaction. Each row can change a page, and LMDB keeps changed pages in memory. */
const MOVED_MAX = { usual: 4096, smallJournal: 1024 };

/** Number of changes between yields to the event loop, which include encoding their keys. */
const CHANGES_PER_YIELD = 256;

/**
 * Buffers changes to small, scattered rows. Writing a row directly would dirty one or two LMDB pages, which is about 30
 * times the size of a typical message. Instead, changes are kept in memory and appended to a journal as part of the
 * same transaction.
 *
 * When the journal is large, each write also moves some rows from the journal to their own keys. The rows are moved in
 * key order, so that several rows share a page write. A full pass over all keys is called a *round*. After each round,
 * the journal entries that existed when the round started are deleted.
 */
export class RowJournal {
  /** The store with the journaled changes applied. */
  readonly overlay: Overlay;
  readonly #map: StoreMap;
  readonly #yield: () => Promise<void>;
  readonly #changesMax: number;
  readonly #movedMax: number;
  /** The journal entries, oldest first. */
  #entries: EntrySize[] = [];
  #next = 1;
  /** Total number of changes in all journal entries. */
  #changes = 0;
  #round: Round | undefined;
  /** The changes that the current write is adding to the journal. */
  #append: JournalAppend | undefined;
  #steps = 0;

  constructor(map: StoreMap, turn: () => Promise<void>, changesMax = CHANGES_MAX) {
    this.#map = map;
    this.#yield = turn;
    this.#changesMax = changesMax;
    this.#movedMax = changesMax <= CHANGES_MAX / 2 ? MOVED_MAX.smallJournal : MOVED_MAX.usual;
    this.overlay = new Overlay(map);
    for (const entry of listEntries(map)) {
      const rows = readEntry(entry);
      for (const row of rows) this.overlay.set(row);
      this.#added({ number: readU64(entry.key, 1), count: rows.length });
    }
  }

  /** Writes a transaction, allocating from `arena`. The caller must wait for `flushed` before starting the next write. */
  async write(
    changes: readonly Change[],
    rows: Iterable<RowChange>,
    arena: Arena,
  ): Promise<WriteLevels> {
    const all: Change[] = [];
    const append = new JournalAppend(this.#next, all);
    this.#steps = 0;
    for (const change of changes) {
      const { key, value } = change;
      // The journal may still hold an older change to this row, which would override a direct write after a restart.
      if (this.#changes === 0 || !JOURNALED.has(key[0])) all.push(change);
      else append.add({ key: key.toString('latin1'), held: value && openRow(key, value) });
    }
    for (const row of rows) {
      if (JOURNALED.has(row.key.charCodeAt(0))) append.add(row);
      else all.push(sealRow(row.key, row.held, arena));
      if (this.#mustYield()) await this.#yield();
    }
    append.endEntry();
    let owed = append.rows.length;
    // Moving rows does not change the state, so these transactions can precede the one that does.
    for (; owed > this.#movedMax && this.#isMoving; owed -= this.#movedMax) {
      const none = new JournalAppend(this.#next, []);
      await (
        await this.#commit(none, this.#movedMax, new Arena())
      ).flushed;
    }
    return this.#commit(append, owed, arena);
  }

  /** Writes the transaction of `append`, and moves enough rows out of the journal to make up for `added` changes. */
  async #commit(append: JournalAppend, added: number, arena: Arena): Promise<WriteLevels> {
    const all = append.transaction;
    const move = this.#nextMove(added);
    for (const key of move?.keys ?? []) {
      all.push(sealRow(key, this.overlay.row(key), arena));
      if (this.#mustYield()) await this.#yield();
    }
    for (const { number } of move?.dropped ?? [])
      all.push({ key: slotKey(KEY_KIND, number), value: undefined });
    this.#append = append;
    const { committed, flushed } = this.#map.write(all);
    return writeLevels(committed, this.#finish(flushed, append, move));
  }

  /**
   * Returns an overlay that applies the journal to `view`. The view must have been opened in the current event loop
   * tick.
   */
  overlayOn(view: StoreReader): Overlay {
    const overlay = this.overlay.copyOn(view);
    // The transaction may be committed before this thread is notified.
    if (this.#append !== undefined && view.get(slotKey(KEY_KIND, this.#next)) !== undefined) {
      for (const row of this.#append.rows) overlay.set(row);
    }
    return overlay;
  }

  async #finish(
    flushed: Promise<void>,
    append: JournalAppend,
    move: Move | undefined,
  ): Promise<void> {
    try {
      await flushed;
      this.#steps = 0;
      for (const key of move?.keys ?? []) {
        this.overlay.forget(key);
        if (this.#mustYield()) await this.#yield();
      }
      for (const row of append.rows) {
        this.overlay.set(row);
        if (this.#mustYield()) await this.#yield();
      }
    } finally {
      this.#append = undefined;
    }
    for (const entry of append.entries) this.#added(entry);
    if (move === undefined) return;
    this.#round = move.round;
    for (const { count } of this.#entries.splice(0, move.dropped.length)) this.#changes -= count;
  }

  /**
   * Picks the rows to move out of the journal. Each write moves slightly more rows than it adds, so that a full pass
   * over the keys finishes before the journal doubles in size.
   */
  #nextMove(added: number): Move | undefined {
    if (!this.#isMoving) return undefined;
    // A process that exited in the middle of a round can leave an oversized journal. Shrink it within a few writes.
    const isTooLarge = this.#changes > 2 * this.#changesMax;
    const count = added + Math.ceil(isTooLarge ? this.#changes / 8 : this.#changesMax / 1024);
    const { after, entries } = this.#round ?? { after: '', entries: this.#entries.length };
    const keys = this.overlay.keysAfter(after, count);
    if (keys.length < count) return { keys, dropped: this.#entries.slice(0, entries) };
    return { keys, dropped: [], round: { after: keys.at(-1) ?? after, entries } };
  }

  get #isMoving(): boolean {
    return this.#round !== undefined || this.#changes >= this.#changesMax;
  }

  #added(entry: EntrySize): void {
    this.#entries.push(entry);
    this.#changes += entry.count;
    this.#next = entry.number + 1;
  }

  #mustYield(): boolean {
    this.#steps += 1;
    return this.#steps % CHANGES_PER_YIELD === 0;
  }
}

/** A journal entry's number and how many changes it contains. */
interface EntrySize {
  readonly number: number;
  readonly count: number;
}

/**
 * The progress of a pass over all keys. `after` is the last key moved, and `entries` is the number of journal entries
 * that existed when the pass started.
 */
interface Round {
  readonly after: string;
  readonly entries: number;
}

/**
 * The rows that one write moves out of the journal. If the write completes a pass over all keys, `round` is omitted and
 * `dropped` lists the journal entries to delete.
 */
interface Move {
  readonly keys: readonly string[];
  readonly dropped: readonly EntrySize[];
  readonly round?: Round;
}

/** A `RowChange` whose value is a Latin-1 string, which uses half the memory of a `Buffer`. */
interface TextChange {
  readonly key: string;
  readonly held: string | undefined;
}

/** Builds the journal entries of one write. */
class JournalAppend {
  readonly rows: TextChange[] = [];
  readonly entries: EntrySize[] = [];
  readonly transaction: Change[];
  readonly #first: number;
  #pending: RowChange[] = [];
  #bytes = 0;

  constructor(first: number, transaction: Change[]) {
    this.#first = first;
    this.transaction = transaction;
  }

  add(row: RowChange): void {
    this.rows.push({ key: row.key, held: row.held?.toString('latin1') });
    this.#pending.push(row);
    this.#bytes += CHANGE_HEADER_BYTES + row.key.length + (row.held?.length ?? 0);
    if (this.#bytes >= ENTRY_BYTES) this.endEntry();
  }

  endEntry(): void {
    if (this.#pending.length === 0) return;
    const number = this.#first + this.entries.length;
    const writer = begin(slotKey(KEY_KIND, number), this.#bytes, VERSION);
    for (const { key, held } of this.#pending) {
      const length = held === undefined ? 0 : held.length + 1;
      writer.u16(key.length).u32(length).latin1(key);
      if (held !== undefined) writer.bytes(held);
    }
    this.transaction.push(seal(writer, SLOT_KEY_BYTES));
    this.entries.push({ number, count: this.#pending.length });
    this.#pending = [];
    this.#bytes = 0;
  }
}

/** Applies the journal of a store that is only read. */
export function readWithJournal(store: StoreReader): StoreReader {
  const overlay = new Overlay(store);
  for (const entry of listEntries(store)) for (const row of readEntry(entry)) overlay.set(row);
  return overlay;
}

const listEntries = (store: StoreReader): Iterable<StoreEntry> =>
  entriesIn(store, slotKey(KEY_KIND, 0), Buffer.of(KEY_KIND + 1));

function readEntry(entry: StoreEntry): TextChange[] {
  const { reader } = openValue(entry, [VERSION]);
  const rows: TextChange[] = [];
  while (reader.left > 0 && !reader.failed) {
    const [keyBytes, heldBytes] = [reader.u16(), reader.u32()];
    const key = reader.view(keyBytes).toString('latin1');
    const held = heldBytes === 0 ? undefined : reader.view(heldBytes - 1).toString('latin1');
    rows.push({ key, held });
  }
  ensureComplete(reader, entry.key);
  return rows;
}

/**
 * Minimum number of entries to fetch in every read except the first. If the journal overrides one entry, the journal
 * probably overrides other entries too.
 */
const ENTRIES_MIN = 64;

/** Reads a store with the latest journaled change to each row applied on top. */
export class Overlay implements StoreReader, RowReader {
  readonly #store: StoreReader;
  #payloads = new Map<string, string | undefined>();
  #order = new SortedList<string>(byCodeUnits);

  constructor(store: StoreReader) {
    this.#store = store;
  }

  copyOn(store: StoreReader): Overlay {
    const copy = new Overlay(store);
    copy.#payloads = new Map(this.#payloads);
    copy.#order = this.#order.copy();
    return copy;
  }

  set({ key, held }: TextChange): void {
    if (!this.#payloads.has(key)) this.#order.add(key);
    this.#payloads.set(key, held);
  }

  forget(key: string): void {
    if (this.#payloads.delete(key)) this.#order.delete(key);
  }

  keysAfter(key: string, count: number): string[] {
    const keys: string[] = [];
    for (const next of this.#order.above(key)) if (keys.push(next) === count) break;
    return keys;
  }

  get(key: Buffer): Buffer | undefined {
    const name = key.toString('latin1');
    return this.#payloads.has(name) ? sealRow(name, this.row(name)).value : this.#store.get(key);
  }

  row(name: string): Buffer | undefined {
    const held = this.#payloads.get(name);
    if (held !== undefined) return Buffer.from(held, 'latin1');
    if (this.#payloads.has(name)) return undefined;
    const key = Buffer.from(name, 'latin1');
    const value = this.#store.get(key);
    return value && openRow(key, value);
  }

  range(from: Buffer, to: Buffer, limit: RangeLimit): StoreEntry[] {
    return this.#merge(from, to, limit).map(({ key, value }) =>
      typeof key === 'string' ? sealRow(key, value) : { key, value },
    );
  }

  rows(from: string, to: string, limit: RangeLimit): Row[] {
    const found = this.#merge(Buffer.from(from, 'latin1'), Buffer.from(to, 'latin1'), limit);
    return found.map(({ key, value }) =>
      typeof key === 'string'
        ? { key, value }
        : { key: key.toString('latin1'), value: openRow(key, value) },
    );
  }

  #merge(from: Buffer, to: Buffer, limit: RangeLimit): (StoreEntry | Row)[] {
    const [first, end] = [from.toString('latin1'), to.toString('latin1')];
    const following = this.#order.above(first);
    let changed = this.#payloads.has(first) ? first : (following.next().value ?? end);
    if (changed >= end) return this.#store.range(from, to, limit);
    const found: (StoreEntry | Row)[] = [];
    let bytes = 0;
    const fills = (item: StoreEntry | Row): boolean => {
      bytes += item.value.length;
      return found.push(item) >= limit.entries || bytes >= limit.bytes;
    };
    const portion = { ...limit };
    const stored = entriesIn(this.#store, from, to, portion);
    for (;;) {
      const entry = stored.next().value;
      portion.entries = Math.max(limit.entries, ENTRIES_MIN);
      const name = entry?.key.toString('latin1') ?? end;
      for (; changed < name; changed = following.next().value ?? end) {
        const value = this.row(changed);
        if (value !== undefined && fills({ key: changed, value })) return found;
      }
      if (entry === undefined || (changed !== name && fills(entry))) return found;
    }
  }
}
