import { readable } from '../observations/write-only.ts';
import { CHANGE_BYTES, ROW_BYTES } from '../state/persistence/rows.ts';
import type { QueueState } from '../state/queue-state.ts';

/**
 * Returns the estimated cost of the next flush, in bytes. Changed keys have their own allowance. A key is written once
 * per flush, however many of its messages change, so early flushes would only write the same keys more often.
 */
export function dirtyBytesOf(state: QueueState): number {
  const { dirty, rows, keyCache, dedup, completed, producers, allLeases } = state;
  const changes = producers.dirtyCount * CHANGE_BYTES + allLeases.changes * ROW_BYTES;
  const topics = readable(dirty.cost).bytes;
  const others = topics + rows.dirtyBytes + dedup.dirtyBytes + completed.dirtyBytes + changes;
  return Math.ceil(Math.max(others, keyCache.dirtyBytes));
}
