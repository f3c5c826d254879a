import { byCodeUnits } from '../collections/sorted-list.ts';
import type { Change, RangeLimit, StoreEntry, StoreReader } from './store-map.ts';

/** The contents of an in-memory store. They are immutable, so views and simulated crashes need no copying. */
export class MemoryImage implements StoreReader {
  static readonly empty = new MemoryImage([], []);

  /** The keys in ascending order, as Latin-1 strings that sort like their bytes. */
  readonly #keys: readonly string[];
  readonly #values: readonly Buffer[];

  private constructor(keys: readonly string[], values: readonly Buffer[]) {
    this.#keys = keys;
    this.#values = values;
  }

  get entryCount(): number {
    return this.#keys.length;
  }

  get(key: Buffer): Buffer | undefined {
    const name = nameOf(key);
    const index = this.#indexOf(name);
    const value = this.#values[index];
    return value !== undefined && this.#keys[index] === name ? Buffer.from(value) : undefined;
  }

  range(from: Buffer, to: Buffer, limit: RangeLimit): StoreEntry[] {
    const entries: StoreEntry[] = [];
    const end = this.#indexOf(nameOf(to));
    let bytes = 0;
    for (let index = this.#indexOf(nameOf(from)); index < end; index += 1) {
      const value = this.#values[index] ?? Buffer.alloc(0);
      entries.push({
        key: Buffer.from(this.#keys[index] ?? '', 'latin1'),
        value: Buffer.from(value),
      });
      bytes += value.length;
      if (entries.length >= limit.entries || bytes >= limit.bytes) break;
    }
    return entries;
  }

  /** Returns a new image with the changes applied. */
  with(changes: readonly Change[]): MemoryImage {
    const changed = new Map(
      changes.map(({ key, value }) => [nameOf(key), value && Buffer.from(value)]),
    );
    const keys: string[] = [];
    const values: Buffer[] = [];
    const add = (key: string, value: Buffer | undefined) => {
      if (value === undefined) return;
      keys.push(key);
      values.push(value);
    };
    let index = 0;
    for (const key of [...changed.keys()].toSorted(byCodeUnits)) {
      for (; (this.#keys[index] ?? key) < key; index += 1) {
        add(this.#keys[index] ?? '', this.#values[index]);
      }
      if (this.#keys[index] === key) index += 1;
      add(key, changed.get(key));
    }
    for (; index < this.#keys.length; index += 1) add(this.#keys[index] ?? '', this.#values[index]);
    return new MemoryImage(keys, values);
  }

  /** Returns the index of the first key that is at least `name`. */
  #indexOf(name: string): number {
    let [low, high] = [0, this.#keys.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#keys[middle] ?? '') < name) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

const nameOf = (key: Buffer): string => key.toString('latin1');
