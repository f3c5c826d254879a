// Lets a long command yield to the event loop. See `docs/decisions/0034-one-budget-per-entry.md`.
import type { QueueState } from '../state/queue-state.ts';

/**
 * Work that pauses between *slices*. Nothing happens until the caller runs it, with `yield*` or
 * `finishSlices`. At each pause, every message must be in a valid state, because the node can read
 * the queue or finish an earlier flush.
 */
export type Sliced<Result> = Generator<void, Result, void>;

/**
 * A message with a key takes 6 to 25 µs to add, and up to 70 µs to evict after a flush. Pauses
 * do not change the effect of an entry, so changing this number needs no cluster version.
 */
export const MESSAGES_PER_SLICE = 250;

/** Counts a message that the entry has added, moved or removed. Returns whether to pause now. */
export function endsSlice({ budget, reads }: QueueState): boolean {
  budget.slicedMessages = (budget.slicedMessages ?? 0) + 1;
  return reads.endsSlice() || budget.slicedMessages % MESSAGES_PER_SLICE === 0;
}

/** Runs all remaining slices without a pause. */
export function finishSlices<Result>(work: Sliced<Result>): Result {
  let slice = work.next();
  while (slice.done !== true) slice = work.next();
  return slice.value;
}
