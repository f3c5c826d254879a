/** Maximum number of items per chunk. An insertion moves half of a chunk, and V8 runs a write barrier for each item that moves. */
const CHUNK_ITEMS_MAX = 64;

/** A comparator, as for `Array.sort`. */
type Compare<Item> = (a: Item, b: Item) => number;

/**
 * A sorted set. `Key` is the part of an item that determines its order, so lookups need only a key. Appending an item
 * and removing the first item both take constant time. Other operations take logarithmic time, plus the time to shift
 * the items of one chunk.
 */
export class SortedList<Item extends Key, Key = Item> {
  readonly #compare: Compare<Key>;
  /** The items in ascending order. A chunk is empty only if it is the only chunk. */
  #chunks: Item[][] = [[]];
  #size = 0;

  constructor(compare: Compare<Key>) {
    this.#compare = compare;
  }

  /** Returns a shallow copy. */
  copy(): SortedList<Item, Key> {
    const copy = new SortedList<Item, Key>(this.#compare);
    copy.#chunks = this.#chunks.map((chunk) => chunk.slice());
    copy.#size = this.#size;
    return copy;
  }

  get size(): number {
    return this.#size;
  }

  get first(): Item | undefined {
    return this.#chunks[0]?.[0];
  }

  /** Adds an item unless an equal item is already present. */
  add(item: Item): void {
    const at = this.#chunkOf(item);
    const chunk = this.#chunks[at];
    if (chunk === undefined) return;
    const index = this.#indexIn(chunk, item);
    const there = chunk[index];
    if (there !== undefined && this.#compare(there, item) === 0) return;
    if (index === chunk.length) chunk.push(item);
    else chunk.splice(index, 0, item);
    this.#size += 1;
    if (chunk.length <= CHUNK_ITEMS_MAX) return;
    // When appending, split at the end so that earlier chunks stay full.
    const cut = index === CHUNK_ITEMS_MAX ? CHUNK_ITEMS_MAX : CHUNK_ITEMS_MAX / 2;
    this.#chunks.splice(at + 1, 0, chunk.splice(cut));
  }

  /** Removes an item and returns whether it was present. */
  delete(item: Key): boolean {
    const { first } = this;
    // Most deletions remove the first item, which needs no search.
    const isFirst = first !== undefined && this.#compare(first, item) === 0;
    const at = isFirst ? 0 : this.#chunkOf(item);
    const chunk = this.#chunks[at];
    if (chunk === undefined) return false;
    const index = isFirst ? 0 : this.#indexIn(chunk, item);
    const there = chunk[index];
    if (there === undefined || this.#compare(there, item) !== 0) return false;
    if (index === 0) chunk.shift();
    else chunk.splice(index, 1);
    this.#size -= 1;
    if (chunk.length === 0 && this.#chunks.length > 1) this.#chunks.splice(at, 1);
    return true;
  }

  /** Returns the first item greater than `item`, which does not have to be in the list. */
  after(item: Key): Item | undefined {
    const at = this.#chunkOf(item);
    const chunk = this.#chunks[at] ?? [];
    let index = this.#indexIn(chunk, item);
    const there = chunk[index];
    if (there !== undefined && this.#compare(there, item) === 0) index += 1;
    return index < chunk.length ? chunk[index] : this.#chunks[at + 1]?.[0];
  }

  /** Returns the last item less than `item`, which does not have to be in the list. */
  before(item: Key): Item | undefined {
    const at = this.#chunkOf(item);
    const chunk = this.#chunks[at] ?? [];
    return chunk[this.#indexIn(chunk, item) - 1] ?? this.#chunks[at - 1]?.at(-1);
  }

  /** Yields the items greater than `item` in ascending order. The list must not change during iteration. */
  *above(item: Key): Generator<Item, undefined> {
    const first = this.#chunkOf(item);
    let index = this.#indexIn(this.#chunks[first] ?? [], item);
    for (let at = first; at < this.#chunks.length; at += 1) {
      const chunk = this.#chunks[at] ?? [];
      for (; index < chunk.length; index += 1) {
        const each = chunk[index];
        if (each !== undefined && (at > first || this.#compare(each, item) !== 0)) yield each;
      }
      index = 0;
    }
  }

  *[Symbol.iterator](): Generator<Item> {
    for (const chunk of this.#chunks) yield* chunk;
  }

  /** Returns the index of the first chunk whose last item is at least `item`, or of the last chunk if there is none. */
  #chunkOf(item: Key): number {
    const chunks = this.#chunks;
    let [low, high] = [0, chunks.length - 1];
    if (high === 0 || this.#endsBelow(chunks[high - 1], item)) return high;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#endsBelow(chunks[middle], item)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #endsBelow(chunk: readonly Item[] | undefined, item: Key): boolean {
    const last = chunk?.[chunk.length - 1];
    return last !== undefined && this.#compare(last, item) < 0;
  }

  /** Returns the index of the first item in `chunk` that is at least `item`. */
  #indexIn(chunk: readonly Item[], item: Key): number {
    let [low, high] = [0, chunk.length];
    const last = chunk[high - 1];
    if (last === undefined || this.#compare(last, item) < 0) return high;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const there = chunk[middle];
      if (there !== undefined && this.#compare(there, item) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Compares strings by UTF-16 code units. For Latin-1 store keys, this equals byte order. */
export function byCodeUnits(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}
