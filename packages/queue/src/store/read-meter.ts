// A large message shares one record and one checksum with its metadata, so looking up its key or its
// dedup ID reads its body too. A limit on the number of lookups therefore does not bound their time.
import type { RowReader, StoreReader } from './store-map.ts';

/** Copying and checking this much takes a few milliseconds. */
export const READ_BYTES_PER_SLICE = 4_194_304;

/**
 * Tells a loop of lookups when to yield to the event loop. The count depends on what a node has
 * flushed, so it must never affect the replicated state.
 */
export class ReadMeter {
  #bytes = 0;

  add(bytes = 0): void {
    this.#bytes += bytes;
  }

  startSlice(): void {
    this.#bytes = 0;
  }

  /** Returns whether to pause now, and starts the next slice if so. */
  endsSlice(): boolean {
    if (this.#bytes < READ_BYTES_PER_SLICE) return false;
    this.startSlice();
    return true;
  }

  /** Returns a reader whose point reads are counted. */
  watchStore(reader: StoreReader): StoreReader {
    return {
      get: (key) => this.#count(reader.get(key)),
      range: (from, to, limit) => reader.range(from, to, limit),
    };
  }

  /** Returns a reader whose rows are counted. Dead letters are rows, and include their bodies. */
  watchRows(reader: RowReader): RowReader {
    return {
      row: (key) => this.#count(reader.row(key)),
      rows: (from, to, limit) => {
        const rows = reader.rows(from, to, limit);
        for (const { value } of rows) this.add(value.length);
        return rows;
      },
    };
  }

  #count(value: Buffer | undefined): Buffer | undefined {
    this.add(value?.length);
    return value;
  }
}
