import { endOf } from '../store/keys.ts';
import type { Row } from '../store/store-map.ts';
import type { Rows } from './rows.ts';

/**
 * The rows of one prefix, whose first one is wanted again and again. Keys are the prefix and something behind it.
 */
export class OrderedRows {
  readonly prefix: string;
  readonly #rows: Rows;
  readonly #end: string;
  /** The first row; `undefined` when it must be looked for. */
  #head: Row | undefined;
  #count: number;
  #isEmpty: boolean;

  /** `count`: how many there are; `Infinity`: nobody counts them, and they may be deleted more than once. */
  constructor(rows: Rows, prefix: string, count: number) {
    this.prefix = prefix;
    this.#rows = rows;
    this.#end = endOf(prefix);
    this.#count = count;
    this.#isEmpty = count === 0;
  }

  get count(): number {
    return this.#count;
  }

  get first(): Row | undefined {
    if (this.#head === undefined && !this.#isEmpty) this.#find(this.prefix);
    return this.#head;
  }

  /** The first row behind this suffix. */
  after(suffix: string): Row | undefined {
    return this.#isEmpty ? undefined : this.#rows.next(this.prefix + suffix, this.#end);
  }

  get(suffix: string): Buffer | undefined {
    return this.#isEmpty ? undefined : this.#rows.get(this.prefix + suffix);
  }

  /** Adds a row that is not there. */
  add(suffix: string, value: Buffer): void {
    const key = this.prefix + suffix;
    this.#rows.put(key, value, true);
    this.#count += 1;
    if (this.#isEmpty || (this.#head !== undefined && key <= this.#head.key)) {
      this.#head = { key, value };
      this.#isEmpty = false;
    }
  }

  delete(suffix: string): void {
    const key = this.prefix + suffix;
    this.#rows.delete(key);
    this.#count -= 1;
    this.#isEmpty ||= this.#count === 0;
    if (key !== this.#head?.key) return;
    this.#head = undefined;
    if (!this.#isEmpty) this.#find(key);
  }

  /** Looks for the first row behind a key; there is none before it. */
  #find(after: string): void {
    const written = this.#rows.nextWritten(after, this.#end);
    this.#head = this.#nextStored(after, written?.key ?? this.#end) ?? written;
    this.#isEmpty = this.#head === undefined;
  }

  #nextStored(after: string, end: string): Row | undefined {
    for (let from = after; ;) {
      const ahead = this.#rows.readAhead(this.prefix, from);
      for (; ahead.next < ahead.rows.length; ahead.next += 1) {
        const row = ahead.rows[ahead.next];
        if (row === undefined || row.key >= end) return undefined;
        if (row.key > after && this.#rows.isAsStored(row.key)) return row;
      }
      const last = ahead.rows.at(-1);
      if (last === undefined) return undefined;
      from = last.key;
    }
  }
}
