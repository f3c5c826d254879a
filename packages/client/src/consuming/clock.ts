/**
 * The clock of job timeouts and batch waits. A test can advance the clock of an embedded queue, and
 * that must end them as real time would. Times are readings of `performance.now()`.
 */
import { clearTimeout, performance, setTimeout } from '../platform/timers.ts';

export interface Alarm {
  cancel(): void;
}

export interface Clock {
  /** Returns how far a test has advanced the clock since `sinceMs`. */
  countSkippedMs(sinceMs: number): number;
  /**
   * Calls `onDue` when `ms` milliseconds have passed since `sinceMs`, or have been skipped. The two
   * are not added up, so that a test's result does not depend on its speed.
   */
  setAlarm(sinceMs: number, ms: number, onDue: () => void): Alarm;
}

export const REAL_CLOCK: Clock = {
  countSkippedMs: () => 0,
  setAlarm(sinceMs, ms, onDue) {
    const timer = setTimeout(onDue, Math.max(0, Math.ceil(sinceMs + ms - performance.now())));
    return { cancel: () => clearTimeout(timer) };
  },
};

interface PendingAlarm extends Alarm {
  countMsLeft(): number;
  ring(): void;
}

/** Follows real time and the jumps of an embedded queue's clock. */
export class EmbeddedClock implements Clock {
  /** The jumps so far, oldest first. */
  readonly #jumps: { readonly startedMs: number; readonly ms: number }[] = [];
  readonly #alarms = new Set<PendingAlarm>();

  /** How far the clock can jump before an alarm is due. */
  get nextAlarmInMs(): number {
    return Math.min(...Array.from(this.#alarms, (alarm) => alarm.countMsLeft()));
  }

  countSkippedMs(sinceMs: number): number {
    const earlier = this.#jumps.findLastIndex(({ startedMs }) => startedMs < sinceMs);
    return this.#jumps.slice(earlier + 1).reduce((sum, { ms }) => sum + ms, 0);
  }

  setAlarm(sinceMs: number, ms: number, onDue: () => void): Alarm {
    const alarm: PendingAlarm = {
      countMsLeft: () => ms - this.countSkippedMs(sinceMs),
      cancel: () => {
        real.cancel();
        this.#alarms.delete(alarm);
      },
      ring: () => {
        alarm.cancel();
        onDue();
      },
    };
    const real = REAL_CLOCK.setAlarm(sinceMs, ms, () => alarm.ring());
    this.#alarms.add(alarm);
    return alarm;
  }

  /**
   * Returns the function to call once the queue's clock has jumped. The jump does not count for
   * anything that begins in between, such as a job that the jump has made ready.
   */
  startJump(): (ms: number) => void {
    const startedMs = performance.now();
    return (ms) => {
      this.#jumps.push({ startedMs, ms });
      for (const alarm of this.#alarms) if (alarm.countMsLeft() <= 0) alarm.ring();
    };
  }
}
