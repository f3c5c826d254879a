import { ByteReader } from '../bytes/byte-reader.ts';
import { ByteWriter } from '../bytes/byte-writer.ts';

/** Keeps the chains short up to about 100,000 keys. */
const BUCKETS = 32_768;

/** The size of a key's entry without its text: `| u32 previous | u32 hash | u32 value | field key |`. */
const ENTRY_BYTES = 16;

/** UTF-8 needs at most this many bytes for each unit of a string's length. */
export const BYTES_PER_UNIT = 3;

/** Computes FNV-1a. Adding a key never walks its chain, so collisions slow down only lookups. */
function hashKey(key: string): number {
  let hash = 0x81_1c_9d_c5;
  for (let at = 0; at < key.length; at += 1)
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x01_00_01_93);
  return (hash ^ (hash >>> 15)) >>> 0;
}

/**
 * An append-only map from strings to bytes in one buffer. Unlike a `Map` with many short-lived
 * entries, it gives the garbage collector no work and does not grow the heap.
 */
export class PackedMap {
  #bytes = Buffer.alloc(0);
  #length = 0;
  /** The offset of each chain's newest entry. An entry follows its value, so 0 means none. */
  #buckets: Uint32Array | undefined;

  /** Stores one value under several keys. `write` must write from 1 to `bytesMax` bytes. */
  add(keys: readonly string[], bytesMax: number, write: (to: ByteWriter) => void): void {
    const buckets = (this.#buckets ??= new Uint32Array(BUCKETS));
    const valueAt = this.#length;
    let endMax = valueAt + bytesMax;
    for (const key of keys) endMax += ENTRY_BYTES + BYTES_PER_UNIT * key.length;
    if (endMax > this.#bytes.length) this.#grow(endMax);
    const to = new ByteWriter(this.#bytes, valueAt);
    write(to);
    for (const key of keys) {
      const hash = hashKey(key);
      const bucket = hash & (BUCKETS - 1);
      const previous = buckets[bucket] ?? 0;
      buckets[bucket] = to.at;
      to.u32(previous).u32(hash).u32(valueAt).field(key);
    }
    this.#length = to.at;
  }

  /** Returns a reader at the newest value of a key. Its bytes are valid only until `clear`. */
  find(key: string): ByteReader | undefined {
    const hash = hashKey(key);
    const bytes = this.#bytes;
    for (
      let at = this.#buckets?.[hash & (BUCKETS - 1)] ?? 0;
      at !== 0;
      at = bytes.readUInt32LE(at)
    ) {
      if (bytes.readUInt32LE(at + 4) !== hash) continue;
      const entry = new ByteReader(bytes, at + 8);
      const valueAt = entry.u32();
      if (entry.text() === key) return new ByteReader(bytes, valueAt, at);
    }
    return undefined;
  }

  /** Removes all entries. The buffer is kept for reuse, unless most of it was empty. */
  clear(): void {
    if (this.#length < this.#bytes.length / 4) this.#bytes = Buffer.alloc(0);
    this.#length = 0;
    this.#buckets?.fill(0);
  }

  #grow(bytesMin: number): void {
    const larger = Buffer.allocUnsafeSlow(Math.ceil(1.5 * bytesMin));
    this.#bytes.copy(larger, 0, 0, this.#length);
    this.#bytes = larger;
  }
}
