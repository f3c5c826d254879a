import { BOOLEAN, U64, fromBytes, struct, toBytes } from '../bytes/layout.ts';
import { RowKind, nameText, slotPrefix } from '../store/keys.ts';
import { BUCKET, type Bucket } from './rate.ts';
import { OrderedRows, type Rows } from './rows.ts';

/** What a key has used of its rate. It outlives the key's messages, and goes when the whole burst is free again. */
export interface KeyRate {
  readonly bucket: Bucket;
  /** The rate is used up: the key is blocked until `dueAt`. */
  readonly waits: boolean;
  /** When an `advance` looks at it again, by the log's time. */
  readonly dueAt: number;
  /** The message that was delivered last; it names the due item. */
  readonly sequence: number;
}

export const KEY_RATE = struct<KeyRate>({
  bucket: BUCKET,
  waits: BOOLEAN,
  dueAt: U64,
  sequence: U64,
});

/** The rates in use of the keys of a topic, in the order of the keys' bytes. Each has a `DueItem`, too. */
export class KeyRates {
  readonly #rows: OrderedRows;

  constructor(rows: Rows, slot: number, count: number) {
    this.#rows = new OrderedRows(rows, slotPrefix(RowKind.keyRate, slot), count);
  }

  get count(): number {
    return this.#rows.count;
  }

  find(key: string): KeyRate | undefined {
    const value = this.count === 0 ? undefined : this.#rows.get(nameText(key));
    return value && fromBytes(KEY_RATE, value);
  }

  add(key: string, rate: KeyRate): void {
    this.#rows.add(nameText(key), toBytes(KEY_RATE, rate));
  }

  remove(key: string): void {
    this.#rows.delete(nameText(key));
  }

  /** The first key behind this one. */
  after(key: string): string | undefined {
    const row = this.#rows.after(nameText(key));
    return row && Buffer.from(row.key.slice(this.#rows.prefix.length), 'latin1').toString();
  }
}
