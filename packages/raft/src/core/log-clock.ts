import { type LogTime, logTime } from './numbers.ts';

/** Maximum slew rate: the fraction of elapsed time by which the leader may speed up or slow down its clock. */
const SLEW_MAX = 0.005;

/**
 * Tracks log time, the replicated clock that entries carry in `at`. It is the only clock that the state machine sees,
 * and it never goes backward, even across leader changes.
 *
 * The leader advances log time with its monotonic clock and gradually adjusts (slews) it toward the wall time that a
 * majority of voters agree on (`wall-clocks.ts`). Followers track log time through heartbeats and continue from that
 * value if they become leader.
 */
export class LogClock {
  #valueMs: number;
  #monotonicMs: number;
  #heard = false;
  /** The latest log time at which a leader was known to be alive. */
  #heardMs: number;

  /** `lastAt` is an upper bound on the timestamps in the log. */
  constructor(lastAt: LogTime, monotonicMs: number) {
    this.#valueMs = lastAt;
    this.#heardMs = lastAt;
    this.#monotonicMs = monotonicMs;
  }

  /** Whether this node has seen a leader since startup. */
  get isRunning(): boolean {
    return this.#heard;
  }

  /** Sets a follower's clock to the time that the leader reported. */
  follow(now: LogTime, monotonicMs: number): void {
    this.#valueMs = now;
    this.#monotonicMs = monotonicMs;
    this.#heard = true;
    this.#heardMs = Math.max(this.#heardMs, now);
  }

  /**
   * Starts the clock of a new leader. If this node has seen a leader since startup, the clock continues from that
   * leader's time. Otherwise the clock starts at `voterWallMs`, the median of the voters' wall clocks. The clock never
   * starts before `lastAt`.
   *
   * Returns how long the group had no leader, in milliseconds, or 0 for the group's first leader.
   */
  lead(lastAt: LogTime, voterWallMs: number, monotonicMs: number): number {
    const known = Math.max(this.#heardMs, lastAt);
    const tracked = this.#valueMs + Math.max(0, monotonicMs - this.#monotonicMs);
    this.#valueMs = Math.max(lastAt, this.#heard ? tracked : voterWallMs);
    this.#monotonicMs = monotonicMs;
    this.#heard = true;
    return known === 0 ? 0 : Math.max(0, Math.floor(this.#valueMs - known));
  }

  /** Advances the leader's clock and returns the current log time. The clock slews toward `slewTargetMs`, if given. */
  now(monotonicMs: number, slewTargetMs: number | undefined): LogTime {
    this.#valueMs = this.#slewed(monotonicMs, slewTargetMs);
    this.#monotonicMs = monotonicMs;
    this.#heardMs = this.#valueMs;
    return logTime(Math.floor(this.#valueMs));
  }

  /** Returns the same value as `now` without advancing the clock. */
  peek(monotonicMs: number, slewTargetMs: number | undefined): LogTime {
    return logTime(Math.floor(this.#slewed(monotonicMs, slewTargetMs)));
  }

  /** Steps the leader's clock forward after a clock entry has been committed. */
  step(ms: number): void {
    this.#valueMs += ms;
  }

  #slewed(monotonicMs: number, slewTargetMs: number | undefined): number {
    const passed = Math.max(0, monotonicMs - this.#monotonicMs);
    if (slewTargetMs === undefined) return this.#valueMs + passed;
    const behind = slewTargetMs - (this.#valueMs + passed);
    const slew = Math.max(-passed * SLEW_MAX, Math.min(passed * SLEW_MAX, behind));
    return this.#valueMs + passed + slew;
  }
}
