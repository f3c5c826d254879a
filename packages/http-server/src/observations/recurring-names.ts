/** Number of slots, which take 590 KB. A name stays until about this many others have come. */
const SLOTS = 2 ** 16;

const COUNT_MAX = 255;

/**
 * Counts the jobs of names that have no statistics of their own, to tell a name that recurs from
 * one that contains an ID. It keeps only hashes, and a name replaces any other in its slot.
 */
export class RecurringNames {
  readonly #hashes = new Int32Array(SLOTS);
  readonly #sequences = new Int32Array(SLOTS);
  readonly #counts = new Uint8Array(SLOTS);

  /** Notes an outcome. Returns how many jobs have had the name, or 0 if this job is a repeat. */
  add(topicNumber: number, name: string, sequence: number): number {
    const hash = hashName(topicNumber, name);
    const slot = (hash ^ (hash >>> 16)) & (SLOTS - 1);
    const known = this.#hashes[slot] === hash ? (this.#counts[slot] ?? 0) : 0;
    // The retries of one job do not make its name recur.
    if (known > 0 && this.#sequences[slot] === (sequence | 0)) return 0;
    const count = Math.min(known + 1, COUNT_MAX);
    this.#hashes[slot] = hash;
    this.#sequences[slot] = sequence;
    this.#counts[slot] = count;
    return count;
  }

  /** Divides all counts by a power of two, but remembers that each name has occurred. */
  age(halvings: number): void {
    const counts = this.#counts;
    for (let slot = 0; slot < SLOTS; slot += 1)
      counts[slot] = Math.ceil((counts[slot] ?? 0) / 2 ** Math.min(halvings, 8));
  }
}

/** Returns a 32-bit FNV-1a hash. */
function hashName(topicNumber: number, name: string): number {
  let hash = Math.imul(0x81_1c_9d_c5 ^ topicNumber, 0x01_00_01_93);
  for (let at = 0; at < name.length; at += 1)
    hash = Math.imul(hash ^ name.charCodeAt(at), 0x01_00_01_93);
  return hash;
}
