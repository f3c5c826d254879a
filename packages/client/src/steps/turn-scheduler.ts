import {
  type Timer,
  clearTimeout,
  performance,
  setImmediate,
  setTimeout,
} from '../platform/timers.ts';

/** Schedules the turns of a run. A turn is one call of `onTurn`, which starts only when no promise callback is pending. */
export class TurnScheduler {
  readonly #onTurn: () => void;
  readonly #afterTurn: () => void;
  #isScheduled = false;
  #isClosed = false;
  #alarm: { readonly atMs: number; readonly timer: Timer } | undefined;

  /** `afterTurn` is called when the promise callbacks that a turn has caused have run, and before any timer or I/O. */
  constructor(onTurn: () => void, afterTurn: () => void) {
    this.#onTurn = onTurn;
    this.#afterTurn = afterTurn;
  }

  /** Schedules a turn, unless one is already scheduled. */
  wake(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      this.#onTurn();
    });
    setImmediate(this.#afterTurn);
  }

  /** Sets the alarm, which schedules a turn at `atMs`. An earlier alarm stays, because its turn sets the later one again. */
  wakeAt(atMs: number): void {
    if (this.#isClosed || atMs >= (this.#alarm?.atMs ?? Infinity)) return;
    this.clearAlarm();
    const ring = (): void => {
      this.#alarm = undefined;
      this.wake();
    };
    // Node.js warns about a negative delay.
    const delayMs = Math.max(Math.ceil(atMs - performance.now()), 0);
    this.#alarm = { atMs, timer: setTimeout(ring, delayMs) };
  }

  /** Returns whether the time `atMs` has come. If not, this schedules a turn for that time. */
  isDue(atMs: number): boolean {
    const isDue = performance.now() >= atMs;
    if (!isDue) this.wakeAt(atMs);
    return isDue;
  }

  /** Clears the alarm and ignores later ones, because the run has ended. */
  close(): void {
    this.#isClosed = true;
    this.clearAlarm();
  }

  clearAlarm(): void {
    clearTimeout(this.#alarm?.timer);
    this.#alarm = undefined;
  }
}
