/** A seeded random generator (mulberry32). Equal seeds give equal sequences. */
export class Random {
  #state = 0x81_1c_9d_c5;

  constructor(...seed: readonly (string | number)[]) {
    for (const char of seed.join('/'))
      this.#state = Math.imul(this.#state ^ char.charCodeAt(0), 0x01_00_01_93);
  }

  /** Returns a number that is at least 0 and less than 1. */
  fraction(): number {
    this.#state = (this.#state + 0x6d_2b_79_f5) | 0;
    let bits = Math.imul(this.#state ^ (this.#state >>> 15), this.#state | 1);
    bits ^= bits + Math.imul(bits ^ (bits >>> 7), bits | 61);
    return ((bits ^ (bits >>> 14)) >>> 0) / 2 ** 32;
  }

  /** Returns an integer from `min` to `max`, inclusive. */
  integer(min: number, max: number): number {
    return min + Math.floor(this.fraction() * (max - min + 1));
  }

  chance(probability: number): boolean {
    return this.fraction() < probability;
  }

  pick<Item>(items: readonly Item[]): Item {
    const item = items[this.integer(0, items.length - 1)];
    if (item === undefined) throw new RangeError('Cannot pick an item from an empty list.');
    return item;
  }
}
