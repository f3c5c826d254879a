import { REQUEST_MS } from '../../limits.ts';
import type { RequestOrder, RequestRecord } from '../../state/requests.ts';
import { type CheckedRow, checkRow } from '../row-check.ts';
import { RowKind, kindPrefix, nameText, u64Text } from '../row-keys.ts';
import { type StoreReader, ensure } from '../store-map.ts';

/**
 * What the store holds of requests with idempotency keys, as far as a walk has seen it. There are `REQUESTS_MAX` of
 * them at most: each one is compared with the row that belongs to it.
 */
export class WalkedRequests {
  readonly #reader: StoreReader;
  readonly #total: number;
  readonly #count: number;
  #orders = 0;

  /** `total`: requests ever remembered; `count`: those that have an order. */
  constructor(reader: StoreReader, { total, count }: { total: number; count: number }) {
    this.#reader = reader;
    this.#total = total;
    this.#count = count;
  }

  /** What is kept of a request has its place in the order. */
  take(name: string, { order, at }: RequestRecord): void {
    const row = this.#find(RowKind.requestOrder, u64Text(order));
    const fits =
      row?.kind === RowKind.requestOrder && row.request.key === name && row.request.at === at;
    ensure(fits, `the request ${name} has its place in the order`);
  }

  /** The last ones are kept, and of each its answer, unless its key was used again since. */
  takeOrder(order: number, { key, at }: RequestOrder): void {
    this.#orders += 1;
    const wanted = this.#total - this.#count + this.#orders;
    ensure(order === wanted, `request ${wanted} is in the order, before ${order}`);
    const row = this.#find(RowKind.request, nameText(key));
    ensure(row?.kind === RowKind.request, `the answer to the request ${key} is kept`);
    const isLast = row.record.order === order && row.record.at === at;
    const isUsedAgain = row.record.order > order && row.record.at >= at + REQUEST_MS;
    ensure(isLast || isUsedAgain, `the answer to the request ${key} is the one that it had`);
  }

  finish(): void {
    const [counts, holds] = [this.#count, this.#orders];
    ensure(holds === counts, `all of ${counts} requests are there, and not ${holds}`);
  }

  #find(kind: RowKind, suffix: string): CheckedRow | undefined {
    const key = Buffer.from(kindPrefix(kind) + suffix, 'latin1');
    const value = this.#reader.get(key);
    return value && checkRow(kind, { key, value });
  }
}
