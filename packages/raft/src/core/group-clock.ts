import { type LogTime, logTime } from './numbers.ts';

/** A leader's clock is slewed towards its target by at most this share of the elapsed time. */
const SLEW_MAX = 0.005;

/**
 * The group's time: what entries carry as `at`. It never goes back, also across leaders: a leader's clock runs on its
 * own monotonic clock and is slewed towards what a majority's clocks say (`wall-clocks.ts`); followers track it through
 * heartbeats and go on from there when they lead. The state machine sees no other time.
 */
export class GroupClock {
  #valueMs: number;
  #monotonicMs: number;
  #heard = false;
  /** The newest time that a leader was known to be alive at. */
  #heardMs: number;

  /** `lastAt`: no entry of the log is later. */
  constructor(lastAt: LogTime, monotonicMs: number) {
    this.#valueMs = lastAt;
    this.#heardMs = lastAt;
    this.#monotonicMs = monotonicMs;
  }

  /** Follower: the leader's time is `now`. */
  follow(now: LogTime, monotonicMs: number): void {
    this.#valueMs = now;
    this.#monotonicMs = monotonicMs;
    this.#heard = true;
    this.#heardMs = Math.max(this.#heardMs, now);
  }

  /**
   * A new leader: goes on from the tracked clock, or from `voterWallMs` (the median wall clock of the voters that
   * elected it) when none was heard since the start, and never from before `lastAt`. Returns how long the group was
   * without a leader, in ms; 0 for the first leader ever.
   */
  lead(lastAt: LogTime, voterWallMs: number, monotonicMs: number): number {
    const known = Math.max(this.#heardMs, lastAt);
    const tracked = this.#valueMs + Math.max(0, monotonicMs - this.#monotonicMs);
    this.#valueMs = Math.max(lastAt, this.#heard ? tracked : voterWallMs);
    this.#monotonicMs = monotonicMs;
    this.#heard = true;
    return known === 0 ? 0 : Math.max(0, Math.floor(this.#valueMs - known));
  }

  /** Leader: the group's time now. `slewTargetMs`: what it should be; `undefined` when nobody knows. */
  now(monotonicMs: number, slewTargetMs: number | undefined): LogTime {
    this.#valueMs = this.#slewed(monotonicMs, slewTargetMs);
    this.#monotonicMs = monotonicMs;
    this.#heardMs = this.#valueMs;
    return logTime(Math.floor(this.#valueMs));
  }

  /** Leader: what `now` would say; nothing changes. */
  peek(monotonicMs: number, slewTargetMs: number | undefined): LogTime {
    return logTime(Math.floor(this.#slewed(monotonicMs, slewTargetMs)));
  }

  /** Leader: the time goes forward by so much at once, as a committed entry says. */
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
