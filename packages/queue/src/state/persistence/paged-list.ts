import { assert } from '@rrmq/raft/internal';
import { endOf, lastU64Of, u64Text } from '../../store/keys.ts';
import type { Row } from '../../store/store-map.ts';
import type { Rows } from './rows.ts';

/** An entry of a `PagedList`. Entries are sorted by their unique, positive number. */
export interface ListEntry {
  readonly number: number;
}

/** How the entries of a list are stored. A row holds consecutive entries, and its key ends with the last one's number. */
export interface ListFormat<Entry> {
  /** Number of array elements, called *cells*, that hold one entry in memory. */
  readonly width: number;
  /** Appends the cells of an entry. The first cell must be the entry's number. */
  toCells(entry: Entry, cells: unknown[]): void;
  /** Returns the entry whose cells start at index `at`. */
  fromCells(cells: readonly unknown[], at: number): Entry;
  /** Maximum number of entries in one row. */
  readonly pageEntries: number;
  /** Returns whether an entry may share a row with other entries. */
  readonly canPack: (entry: Entry) => boolean;
  /** Encodes a row with one or more entries. */
  encode(entries: readonly Entry[]): Buffer;
  /** Decodes a row whose last entry has the number `last`. */
  decode(last: number, value: Buffer): Entry[];
}

/** The storage that several lists of one format share. */
export interface ListSpace<Entry> {
  readonly rows: Rows;
  readonly format: ListFormat<Entry>;
  /** Returns the key prefix of the rows of one list. */
  prefixOf(id: number): string;
  /** Returns whether rows may hold several entries. Releases before cluster version 7 cannot read such rows. */
  mayPack(): boolean;
}

/** The entries of a list that are in memory. The first `headCount` precede the list's rows, and the others follow them. */
export interface ListEnds<Entry> {
  readonly entries: readonly Entry[];
  readonly headCount: number;
}

/** Describes the list that is opened. */
interface ListState<Entry> extends ListEnds<Entry> {
  /** Number of entries in rows, or `Infinity` if it is unknown. */
  readonly storedCount: number;
  /** A number that is below all entries in rows, and at least that of the last entry in the head. */
  readonly floor: number;
}

/**
 * A sorted list of any length that is mostly used as a queue. Both ends are in memory, so appending an entry and
 * removing the first one touch a row only once per page. A change in the middle rewrites one row.
 *
 *     head, in memory | middle, in rows | tail, in memory
 *
 * The list does not save its ends. Before a flush, its owner must either store `ends` or call `spill`.
 */
export class PagedList<Entry extends ListEntry> {
  readonly #space: ListSpace<Entry>;
  readonly #id: number;
  /**
   * The head followed by the tail. If no entry is in a row, this is the whole list and `#headCount` has no meaning. One
   * flat array is much cheaper to scan and to garbage-collect than an object per entry.
   */
  #cells: unknown[];
  #headCount: number;
  #storedCount: number;
  #floor: number;

  constructor(space: ListSpace<Entry>, id: number, state: ListState<Entry>) {
    this.#space = space;
    this.#id = id;
    this.#cells = this.#cellsOf(state.entries);
    this.#headCount = state.headCount;
    this.#storedCount = state.storedCount;
    this.#floor = state.floor;
  }

  /** Returns a copy of the entries that are in memory. */
  ends(): ListEnds<Entry> {
    const entries = this.#entriesOf(this.#cells);
    return { entries, headCount: this.#storedCount === 0 ? entries.length : this.#headCount };
  }

  /** Returns the first entry. This may move entries from rows into the head. */
  first(): Entry | undefined {
    if (this.#storedCount > 0 && this.#headCount === 0) this.#refill();
    return this.#cells.length === 0 ? undefined : this.#space.format.fromCells(this.#cells, 0);
  }

  /** Lists all entries. Unlike `first`, this changes no row. */
  *list(): Generator<Entry> {
    const { entries, headCount } = this.ends();
    yield* entries.slice(0, headCount);
    let row = this.#storedCount > 0 ? this.#rowAfter(this.#floor) : undefined;
    for (; row !== undefined; row = this.#rowAfter(lastU64Of(row.key)))
      yield* this.#space.format.decode(lastU64Of(row.key), row.value);
    yield* entries.slice(headCount);
  }

  /**
   * Returns a function that finds the first number above its argument, or `Infinity`. The function changes no row and
   * remembers the last one that it read, so it is valid only until the list changes.
   */
  search(): (after: number) => number {
    // The row that answers every search from `start` up to, but not including, `end`.
    let page = { start: 0, end: this.#storedCount === 0 ? Infinity : 0, numbers: [] as number[] };
    return (after) => {
      if (after < page.start || after >= page.end) {
        const row = this.#rowAfter(after);
        const end = row === undefined ? Infinity : lastU64Of(row.key);
        const entries = row === undefined ? [] : this.#space.format.decode(end, row.value);
        const numbers = entries.map(({ number }) => number);
        page = { start: Math.min(after, numbers[0] ?? after), end, numbers };
      }
      const stored = page.numbers.find((number) => number > after) ?? Infinity;
      return Math.min(stored, this.#numberAt(this.#positionOf(after + 1)));
    };
  }

  /** Returns an entry if it is in memory or is the last one in its row, as every entry that cannot be packed is. */
  findUnpacked(number: number): Entry | undefined {
    const { rows, format } = this.#space;
    const position = this.#positionOf(number);
    if (this.#numberAt(position) === number)
      return format.fromCells(this.#cells, position * format.width);
    const value = this.#storedCount === 0 ? undefined : rows.get(this.#prefix + u64Text(number));
    return value && format.decode(number, value).at(-1);
  }

  /** Adds an entry whose number is above all others. */
  append(entry: Entry): void {
    this.#space.format.toCells(entry, this.#cells);
    this.#trimTail();
  }

  /** Adds an entry at any position. */
  insert(entry: Entry): void {
    const { number } = entry;
    const { width, pageEntries } = this.#space.format;
    const hasRows = this.#storedCount > 0;
    const isInHead = hasRows && number <= this.#floor;
    const isInTail = !hasRows || number > this.#numberAt(this.#headCount);
    const row = isInHead || isInTail ? undefined : this.#rowAfter(number - 1);
    if (row !== undefined)
      return this.#write([...this.#take(row), entry].toSorted((a, b) => a.number - b.number));
    this.#cells.splice(this.#positionOf(number) * width, 0, ...this.#cellsOf([entry]));
    if (!isInHead) return this.#trimTail();
    this.#headCount += 1;
    if (this.#headCount >= 2 * pageEntries) this.#spillHead(pageEntries);
    return undefined;
  }

  /** Removes an entry, which must exist. */
  remove(number: number): void {
    const position = this.#positionOf(number);
    if (this.#numberAt(position) !== number) {
      const row = this.#rowAfter(number - 1);
      assert(row !== undefined, 'a removed entry must be in its list');
      this.#write(this.#take(row).filter((entry) => entry.number !== number));
      return;
    }
    const { width } = this.#space.format;
    this.#cells.splice(position * width, width);
    if (position < this.#headCount) this.#headCount -= 1;
  }

  /** Moves all entries into rows. */
  spill(): void {
    if (this.#storedCount === 0) this.#headCount = this.#count;
    const tail = this.#cut(this.#headCount, this.#count);
    this.#spillHead(0);
    this.#write(tail);
    // Release the array's spare capacity, because an idle list can stay in memory for a long time.
    this.#cells = [];
  }

  get #prefix(): string {
    return this.#space.prefixOf(this.#id);
  }

  /** Number of entries in memory. */
  get #count(): number {
    return this.#cells.length / this.#space.format.width;
  }

  /** Returns the number of the entry at a position in memory, or `Infinity` after the last one. */
  #numberAt(position: number): number {
    const at = position * this.#space.format.width;
    return at < this.#cells.length ? (this.#cells[at] as number) : Infinity;
  }

  /** Returns the position of the first entry in memory whose number is at least `number`. */
  #positionOf(number: number): number {
    let position = 0;
    while (this.#numberAt(position) < number) position += 1;
    return position;
  }

  #cellsOf(entries: readonly Entry[]): unknown[] {
    const cells: unknown[] = [];
    for (const entry of entries) this.#space.format.toCells(entry, cells);
    return cells;
  }

  #entriesOf(cells: readonly unknown[]): Entry[] {
    const { format } = this.#space;
    const entries: Entry[] = [];
    for (let at = 0; at < cells.length; at += format.width)
      entries.push(format.fromCells(cells, at));
    return entries;
  }

  /** Removes and returns the entries in memory from position `start` up to, but not including, position `end`. */
  #cut(start: number, end: number): Entry[] {
    const { width } = this.#space.format;
    return this.#entriesOf(this.#cells.splice(start * width, (end - start) * width));
  }

  #trimTail(): void {
    const { pageEntries } = this.#space.format;
    const count = this.#count;
    if (this.#storedCount > 0) {
      if (count - this.#headCount >= pageEntries) this.#write(this.#cut(this.#headCount, count));
    } else if (count >= 2 * pageEntries) {
      this.#headCount = count;
      this.#spillHead(pageEntries);
    }
  }

  /** Moves the head into rows, except for its first `kept` entries. */
  #spillHead(kept: number): void {
    const moved = this.#cut(kept, this.#headCount);
    this.#headCount = kept;
    if (moved[0] !== undefined) this.#floor = moved[0].number - 1;
    this.#write(moved);
  }

  /** Moves the first row into the empty head. Rows with one entry are read several at a time. */
  #refill(): void {
    const { rows, format } = this.#space;
    const row = this.#rowAfter(this.#floor);
    if (row === undefined) {
      this.#storedCount = 0;
      return;
    }
    const head = this.#take(row);
    const readsOn = head.length === 1 && this.#storedCount > 0 && this.#space.mayPack();
    for (const next of readsOn ? rows.nextRows(row.key, endOf(this.#prefix)) : []) {
      const [entry, other] = format.decode(lastU64Of(next.key), next.value);
      if (entry === undefined || other !== undefined || !format.canPack(entry)) break;
      head.push(...this.#take(next));
    }
    this.#floor = head.at(-1)?.number ?? this.#floor;
    this.#headCount = head.length;
    this.#cells = this.#cellsOf(head).concat(this.#cells);
  }

  /** Returns the first row that has an entry above `number`. */
  #rowAfter(number: number): Row | undefined {
    const prefix = this.#prefix;
    return this.#space.rows.next(prefix + u64Text(number), endOf(prefix));
  }

  /** Deletes a row and returns its entries. */
  #take({ key, value }: Row): Entry[] {
    const entries = this.#space.format.decode(lastU64Of(key), value);
    this.#space.rows.delete(key);
    this.#storedCount -= entries.length;
    return entries;
  }

  /** Stores consecutive entries in as few rows as possible. */
  #write(entries: readonly Entry[]): void {
    const { rows, format } = this.#space;
    const pageEntries = this.#space.mayPack() ? format.pageEntries : 1;
    let page: Entry[] = [];
    for (const [at, entry] of entries.entries()) {
      const next = entries[at + 1];
      const hasRoom = page.push(entry) < pageEntries;
      if (hasRoom && next !== undefined && format.canPack(entry) && format.canPack(next)) continue;
      rows.put(this.#prefix + u64Text(entry.number), format.encode(page), true);
      page = [];
    }
    this.#storedCount += entries.length;
  }
}
