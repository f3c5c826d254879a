/** Items per chunk: an insertion moves half as many references on average, and a million items need 4,000 chunks. */
const CHUNK_ITEMS_MAX = 512;

/** Negative, 0 or positive, as for `Array.sort`. */
type Compare<Item> = (a: Item, b: Item) => number;

/**
 * Items in ascending order, no two equal; `Key` is what of them tells their order, and is enough to look for one. Adding
 * at the end, and taking the first, cost constant time, all else the logarithm of the size and a move within a chunk.
 */
export class SortedList<Item extends Key, Key = Item> {
  readonly #compare: Compare<Key>;
  /** Ascending; none is empty but perhaps the only one. */
  #chunks: Item[][] = [[]];
  #size = 0;

  constructor(compare: Compare<Key>) {
    this.#compare = compare;
  }

  /** A list of its own with the same items. */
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

  /** Does nothing when an equal item is there. */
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
    // Appending leaves full chunks behind.
    const cut = index === CHUNK_ITEMS_MAX ? CHUNK_ITEMS_MAX : CHUNK_ITEMS_MAX / 2;
    this.#chunks.splice(at + 1, 0, chunk.splice(cut));
  }

  /** Whether an equal item was there. */
  delete(item: Key): boolean {
    const { first } = this;
    // Most often it is, and need not be looked for.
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

  /** The first item above this one, which need not be there. */
  after(item: Key): Item | undefined {
    const at = this.#chunkOf(item);
    const chunk = this.#chunks[at] ?? [];
    let index = this.#indexIn(chunk, item);
    const there = chunk[index];
    if (there !== undefined && this.#compare(there, item) === 0) index += 1;
    return index < chunk.length ? chunk[index] : this.#chunks[at + 1]?.[0];
  }

  /** The items above this one, in order; the list must not change meanwhile. */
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

  /** The first chunk that does not end below the item; else the last one. */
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

  /** Where the first item of the chunk stands that is not below this one. */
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

/** Compares texts by their code units; for keys of the store that is the order of their bytes. */
export function byCodeUnits(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}
