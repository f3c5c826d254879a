import type { LogIndex, LogTime } from '../core/numbers.ts';

/**
 * The members of a `StateMachine` whose commands can take long enough to delay heartbeats.
 * Implement both members, or neither.
 */
export interface SlicedMachine<Result> {
  /**
   * Has the same effect as `apply`, but does one *slice* of the work for each call of `next`. The
   * node can run its event loop between slices. Until the last one, it applies no other entry and
   * starts no flush, and `reached` must describe the previous entry.
   *
   * The node abandons the remaining slices if it stops or installs a snapshot.
   */
  applyInSlices?(
    command: Buffer,
    at: LogTime,
    index: LogIndex,
    isAwaited: boolean,
  ): Iterator<void, Result, void>;
  /** Whether the state has some, but not all, of the effects of an entry. */
  readonly isPartlyApplied?: boolean;
}
