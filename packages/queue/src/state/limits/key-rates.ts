import { BOOLEAN, type Layout, fromBytes, toBytes } from '../../bytes/layout.ts';
import { RowKind, endOf, nameText, slotPrefix } from '../../store/keys.ts';
import type { Rows } from '../persistence/rows.ts';
import { BUCKET, type Bucket } from './rate.ts';

/**
 * The rate limit usage of a key. This record is kept until its deliveries no longer count, even if the key has no
 * messages left.
 */
export interface KeyRate {
  readonly bucket: Bucket;
  /** Whether the key has reached its rate limit and delivers only free resumes until `dueAt`. */
  readonly waits: boolean;
  /** Log time at which an `advance` command will next update this record. */
  readonly dueAt: number;
  /** Sequence of the key's most recently delivered message. It identifies this record's timer entry (`DueItem`). */
  readonly sequence: number;
}

/** Encoded as `| bucket | u8 waits | u64 due at | u64 sequence |`. The layout is hand-written for speed. */
export const KEY_RATE: Layout<KeyRate> = {
  write(to, { bucket, waits, dueAt, sequence }) {
    BUCKET.write(to, bucket);
    BOOLEAN.write(to, waits);
    to.u64(dueAt).u64(sequence);
  },
  read: (from) => ({
    bucket: BUCKET.read(from),
    waits: BOOLEAN.read(from),
    dueAt: from.u64(),
    sequence: from.u64(),
  }),
};

/** The rate limit usage of a topic's keys, sorted by key bytes. Each record also has a timer entry (`DueItem`). */
export class KeyRates {
  readonly #rows: Rows;
  readonly #prefix: string;
  #count: number;
  /** The most recently used key and its record. One delivery or recheck looks up the same key several times. */
  #lastKey: string | undefined;
  #last: KeyRate | undefined;

  constructor(rows: Rows, slot: number, count: number) {
    this.#rows = rows;
    this.#prefix = slotPrefix(RowKind.keyRate, slot);
    this.#count = count;
  }

  get count(): number {
    return this.#count;
  }

  find(key: string): KeyRate | undefined {
    if (this.#count === 0) return undefined;
    if (key !== this.#lastKey) {
      const value = this.#rows.get(this.#rowKeyOf(key));
      this.#remember(key, value && fromBytes(KEY_RATE, value));
    }
    return this.#last;
  }

  /** Sets a key's record, or removes the record if `rate` is `undefined`. */
  set(key: string, rate: KeyRate | undefined): void {
    const exists = this.find(key) !== undefined;
    if (rate !== undefined) this.#rows.put(this.#rowKeyOf(key), toBytes(KEY_RATE, rate), !exists);
    else if (exists) this.#rows.delete(this.#rowKeyOf(key));
    this.#count += Number(rate !== undefined) - Number(exists);
    this.#remember(key, rate);
  }

  /** Yields the keys after `key` that have a record. The caller may change only the record of the current key. */
  *above(key: string): Generator<string> {
    const end = endOf(this.#prefix);
    for (let after = this.#rowKeyOf(key); this.#count > 0;) {
      const rows = this.#rows.nextRows(after, end);
      if (rows.length === 0) return;
      for (const row of rows) {
        const next = Buffer.from(row.key.slice(this.#prefix.length), 'latin1').toString();
        this.#remember(next, fromBytes(KEY_RATE, row.value));
        after = row.key;
        yield next;
      }
    }
  }

  #remember(key: string, rate: KeyRate | undefined): void {
    this.#lastKey = key;
    this.#last = rate;
  }

  #rowKeyOf(key: string): string {
    return this.#prefix + nameText(key);
  }
}
