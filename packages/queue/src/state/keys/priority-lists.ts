import { PRIORITY_MAX } from '../../limits.ts';
import { endOf, u8Text } from '../../store/keys.ts';
import { type ListEnds, type ListSpace, PagedList } from '../persistence/paged-list.ts';
import type { KeyRecord, KeyedEntry } from './key-rows.ts';

/** Returns the byte by which the `keyed` rows of a key sort, highest priority first. The function is its own inverse. */
export const rankOf = (priority: number): number => PRIORITY_MAX + 1 - priority;

/**
 * The ready messages of a key in a topic with `keys.byPriority`. Each priority has its own list, so the length of one
 * list never affects the work for another. The `key` row holds none of the messages, so every flush must call `spill`.
 */
export class PriorityLists {
  readonly #space: ListSpace<KeyedEntry>;
  readonly #prefix: string;
  readonly #lists: (PagedList<KeyedEntry> | undefined)[] = [];
  /** The key's first message when it was loaded. */
  readonly #loaded: Pick<KeyRecord, 'first' | 'priority'>;
  /** A priority above this one has no rows unless its list is open. */
  #storedThrough: number;
  #count: number;

  constructor(space: ListSpace<KeyedEntry>, { keyNumber, count, first, priority }: KeyRecord) {
    const prefix = space.prefixOf(keyNumber);
    this.#space = { ...space, prefixOf: (each) => prefix + u8Text(rankOf(each)) };
    this.#prefix = prefix;
    this.#loaded = { first, priority };
    this.#storedThrough = count > 0 ? priority : -1;
    this.#count = count;
  }

  ends(): ListEnds<KeyedEntry> {
    return { entries: [], headCount: 0 };
  }

  /** Returns the oldest message of the highest priority. */
  first(): KeyedEntry | undefined {
    for (let priority = PRIORITY_MAX; priority >= 0 && this.#count > 0; priority -= 1) {
      if (priority <= this.#storedThrough && priority < this.#loaded.priority)
        this.#skipEmpty(priority);
      const list = priority === this.#storedThrough ? this.#open(priority) : this.#lists[priority];
      const entry = list?.first();
      if (entry !== undefined) return entry;
    }
    return undefined;
  }

  /** Works like `PagedList.search` for the messages of all priorities. It leaves no list open. */
  search(): (after: number) => number {
    const searches = Array.from({ length: PRIORITY_MAX + 1 }, (_, priority) =>
      (this.#lists[priority] ?? this.#load(priority)).search(),
    );
    return (after) => Math.min(...searches.map((search) => search(after)));
  }

  findUnpacked(sequence: number, priority: number): KeyedEntry | undefined {
    return this.#open(priority).findUnpacked(sequence);
  }

  append(entry: KeyedEntry): void {
    this.#open(entry.priority).append(entry);
    this.#count += 1;
  }

  insert(entry: KeyedEntry): void {
    this.#open(entry.priority).insert(entry);
    this.#count += 1;
  }

  remove(sequence: number, priority: number): void {
    this.#open(priority).remove(sequence);
    this.#count -= 1;
  }

  spill(): void {
    for (const list of this.#lists) list?.spill();
  }

  /** Opens the list of the highest priority up to this one that has rows, with one read instead of one per priority. */
  #skipEmpty(priority: number): void {
    if (this.#lists[priority] !== undefined) return;
    const row = this.#space.rows.next(this.#space.prefixOf(priority), endOf(this.#prefix));
    this.#storedThrough = row === undefined ? -1 : rankOf(row.key.charCodeAt(this.#prefix.length));
    if (row !== undefined) this.#open(this.#storedThrough);
  }

  #open(priority: number): PagedList<KeyedEntry> {
    return (this.#lists[priority] ??= this.#load(priority));
  }

  #load(priority: number): PagedList<KeyedEntry> {
    const loaded = this.#loaded;
    return new PagedList(this.#space, priority, {
      entries: [],
      headCount: 0,
      storedCount: priority <= this.#storedThrough ? Infinity : 0,
      floor: priority === loaded.priority ? Math.max(loaded.first - 1, 0) : 0,
    });
  }
}
