import type { Clock, Timers } from '../ports.ts';

/**
 * A timer that is cheap to move: it is re-armed only for an earlier deadline. When it fires before the current
 * deadline, it waits for the rest.
 */
export class CoarseTimer {
  readonly #timers: Timers;
  readonly #clock: Clock;
  readonly #fire: () => void;
  #cancel: (() => void) | undefined;
  /** When the timer goes off; infinite: there is none. */
  #timerMs = Number.POSITIVE_INFINITY;
  /** The deadline of the last `set`. */
  #dueMs = Number.POSITIVE_INFINITY;

  constructor({ timers, clock }: { timers: Timers; clock: Clock }, fire: () => void) {
    this.#timers = timers;
    this.#clock = clock;
    this.#fire = fire;
  }

  /** Fires once, in `inMs` or a little later, replacing any earlier deadline. `nowMs` is monotonic. */
  set(nowMs: number, inMs: number): void {
    this.#dueMs = nowMs + Math.max(1, Math.ceil(inMs));
    if (this.#timerMs <= this.#dueMs) return;
    this.#cancel?.();
    this.#wait(nowMs);
  }

  #wait(nowMs: number): void {
    const timerMs = this.#dueMs;
    this.#timerMs = timerMs;
    // Whole ms: a timer that fires a rounding error early would be re-armed in a loop.
    this.#cancel = this.#timers.after(Math.ceil(timerMs - nowMs), () => {
      this.#timerMs = Number.POSITIVE_INFINITY;
      this.#cancel = undefined;
      // Ask the clock: timers fire late after a pause of the process.
      const goneOffMs = this.#clock.monotonicMs();
      if (this.#dueMs > goneOffMs) this.#wait(goneOffMs);
      else this.#fire();
    });
  }

  stop(): void {
    this.#cancel?.();
  }
}
