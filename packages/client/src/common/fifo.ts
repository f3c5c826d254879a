/**
 * The array is compacted once at least this many entries have been dequeued and those entries make up more than half of
 * the array.
 */
const COMPACT_MIN = 1024;

/** A FIFO queue whose `shift` does not move the remaining entries. */
export class Fifo<Entry> {
  #entries: (Entry | undefined)[] = [];
  #head = 0;

  get size(): number {
    return this.#entries.length - this.#head;
  }

  push(entry: Entry): void {
    this.#entries.push(entry);
  }

  first(): Entry | undefined {
    return this.#entries[this.#head];
  }

  shift(): Entry | undefined {
    if (this.size === 0) return undefined;
    const entry = this.#entries[this.#head];
    this.#entries[this.#head++] = undefined;
    if (this.#head === this.#entries.length) {
      this.#entries = [];
      this.#head = 0;
    } else if (this.#head >= COMPACT_MIN && this.#head * 2 > this.#entries.length) {
      this.#entries = this.#entries.slice(this.#head);
      this.#head = 0;
    }
    return entry;
  }

  /** Removes the last `count` entries and returns them in order. */
  cut(count: number): Entry[] {
    if (count === 0) return [];
    const kept = [...this];
    const cut = kept.splice(kept.length - count, count);
    [this.#entries, this.#head] = [kept, 0];
    return cut;
  }

  *[Symbol.iterator](): Generator<Entry, void, undefined> {
    for (let index = this.#head; index < this.#entries.length; index++) {
      const entry = this.#entries[index];
      if (entry !== undefined) yield entry;
    }
  }
}
