/** The table starts with 2^4 cells. */
const BITS_MIN = 4;

/**
 * A map from 32-bit hashes to positive 32-bit integers, with open addressing in one typed array. A
 * cell takes 8 bytes, and between a quarter and three quarters of the cells are in use. A `Map` with a
 * million entries would need twice the memory, and the garbage collector would have to scan it.
 */
export class HashIndex {
  readonly #seed: number;
  /** Pairs of a hash and its value. The value 0 marks a free cell. */
  #cells = new Uint32Array(2 << BITS_MIN);
  #bits = BITS_MIN;
  #size = 0;

  /** The seed only decides where entries lie, so that nobody can choose hashes that pile up. */
  constructor(seed: number) {
    this.#seed = seed | 0;
  }

  get size(): number {
    return this.#size;
  }

  /** Returns the value of a hash, or 0 if it has none. */
  get(hash: number): number {
    return this.#cells[this.#find(hash) + 1] ?? 0;
  }

  /** Adds a hash. Returns false, and changes nothing, if the hash already has a value. */
  add(hash: number, value: number): boolean {
    if (4 * this.#size >= 3 << this.#bits) this.#resize(this.#bits + 1);
    const at = this.#find(hash);
    if (this.#cells[at + 1] !== 0) return false;
    this.#cells[at] = hash;
    this.#cells[at + 1] = value;
    this.#size += 1;
    return true;
  }

  delete(hash: number): void {
    const cells = this.#cells;
    const mask = cells.length - 1;
    let gap = this.#find(hash);
    if (cells[gap + 1] === 0) return;
    // A search ends at a free cell, so each later entry whose search passes the gap moves into it.
    for (let at = (gap + 2) & mask; cells[at + 1] !== 0; at = (at + 2) & mask) {
      const later = cells[at] ?? 0;
      if (((at - this.#start(later)) & mask) < ((at - gap) & mask)) continue;
      cells[gap] = later;
      cells[gap + 1] = cells[at + 1] ?? 0;
      gap = at;
    }
    cells[gap + 1] = 0;
    this.#size -= 1;
    if (this.#bits > BITS_MIN && 4 * this.#size < 1 << this.#bits) this.#resize(this.#bits - 1);
  }

  /** Returns the position of a hash, or of the free cell that it would take. */
  #find(hash: number): number {
    const cells = this.#cells;
    let at = this.#start(hash);
    while (cells[at + 1] !== 0 && cells[at] !== hash) at = (at + 2) & (cells.length - 1);
    return at;
  }

  /** Uses the highest bits, so that a resize keeps the order of the entries and writes sequentially. */
  #start(hash: number): number {
    const mixed = Math.imul(hash ^ this.#seed, 0x85_eb_ca_6b);
    return (Math.imul(mixed ^ (mixed >>> 15), 0xc2_b2_ae_35) >>> (32 - this.#bits)) << 1;
  }

  #resize(bits: number): void {
    const old = this.#cells;
    const cells = new Uint32Array(2 << bits);
    this.#cells = cells;
    this.#bits = bits;
    for (let from = 0; from < old.length; from += 2) {
      const value = old[from + 1] ?? 0;
      if (value === 0) continue;
      const hash = old[from] ?? 0;
      const at = this.#find(hash);
      cells[at] = hash;
      cells[at + 1] = value;
    }
  }
}
