import { performance } from '../../platform/timers.ts';
import type { Alarm, Clock } from '../clock.ts';

/** The run that a timeout applies to. */
interface TimedRun {
  /** Whether a request for the job's steps is in flight. */
  readonly isSending: boolean;
  timeOut(error: DOMException): void;
}

/** Enforces `jobTimeoutMs` for one run. The time for which the cluster stalls does not count. */
export class JobTimeout {
  readonly #limitMs: number;
  readonly #clock: Clock;
  readonly #run: TimedRun;
  /** The time from which the timeout counts. */
  #sinceMs = performance.now();
  #alarm: Alarm | undefined;
  /** Whether the timeout became due while a request was in flight. */
  #isOverdue = false;

  constructor(limitMs: number, clock: Clock, run: TimedRun) {
    this.#limitMs = limitMs;
    this.#clock = clock;
    this.#run = run;
  }

  /** Returns whether at least `ms` milliseconds of real time have counted toward the timeout. */
  hasCounted(ms: number): boolean {
    return performance.now() - this.#sinceMs >= ms;
  }

  /** Starts the timer for the time that is left. A synchronous handler never needs it. */
  start(): void {
    this.stop();
    this.#isOverdue = false;
    this.#alarm = this.#clock.setAlarm(this.#sinceMs, this.#limitMs, () => this.#expire());
  }

  /** Starts the timer, and counts from now. */
  restart(): void {
    this.#sinceMs = performance.now();
    this.start();
  }

  stop(): void {
    this.#alarm?.cancel();
  }

  /** Postpones the timeout if a request has stalled, and otherwise applies it if it is overdue. */
  noteResponse(stalledMs: number): void {
    if (stalledMs > 0) {
      this.#sinceMs = Math.min(this.#sinceMs + stalledMs, performance.now());
      this.start();
    } else if (this.#isOverdue) this.#expire();
  }

  #expire(): void {
    // Only the end of a request shows whether the cluster has caused the delay.
    this.#isOverdue = this.#run.isSending;
    if (this.#isOverdue) return;
    const text = `The handler did not finish within the job timeout of ${this.#limitMs} ms.`;
    this.#run.timeOut(new DOMException(text, 'TimeoutError'));
  }
}
