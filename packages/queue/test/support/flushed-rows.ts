import type { Transaction } from '../../src/state/persistence/flushable.ts';
import type { Rows } from '../../src/state/persistence/rows.ts';
import type { RowChange } from '../../src/store/store-map.ts';

/** Begins a flush of the rows, and returns the changes that the flush must write. */
export function beginFlush(rows: Rows): RowChange[] {
  const transaction: Transaction = { changes: [], rows: [] };
  rows.beginFlush(transaction);
  return transaction.rows.flatMap((list) => [...list]);
}
