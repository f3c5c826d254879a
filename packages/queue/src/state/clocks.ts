import type { ClockStep } from '@rrmq/raft';
import type { QueueState } from './queue-state.ts';

/*
 * The log's time never goes back, and so it cannot follow wall clocks that were set. What that means is told by entries
 * about clocks: see `raft/src/core/wall-clocks.ts`.
 */

/** The time by which leases run: the log's, without what it was stepped by while they were held. */
export const leaseTime = ({ at, steppedMs }: Pick<QueueState, 'at' | 'steppedMs'>): number =>
  at - steppedMs;

/** The time by the clocks on the wall: what was promised for a time of the day is kept by it. */
export const wallTime = ({ at, aheadMs }: Pick<QueueState, 'at' | 'aheadMs'>): number =>
  at - aheadMs;

/** What an entry about clocks does to the state, whose time is the entry's. */
export function setClocks(state: QueueState, step: ClockStep): void {
  state.steppedMs += step.steppedMs;
  state.aheadMs = step.aheadMs;
  state.tokens.clocksSet();
}
