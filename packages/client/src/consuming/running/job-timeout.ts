import { performance } from '../../platform/timers.ts';
import type { Alarm, Clock } from '../clock.ts';
import type { BlockingPort } from '../leases/lease-thread.ts';

/** The run that a timeout applies to. */
interface TimedRun {
  /** Whether a request for the job's steps is in flight. */
  readonly isSending: boolean;
  timeOut(error: DOMException): void;
}

/**
 * Enforces `jobTimeoutMs` for one run. The time for which the cluster stalls, or another consumer
 * blocks the event loop, does not count.
 */
export class JobTimeout {
  readonly #limitMs: number;
  readonly #clock: Clock;
  readonly #blocking: BlockingPort;
  readonly #run: TimedRun;
  /** The time from which the timeout counts. */
  #sinceMs = performance.now();
  /** Exists once the timer has started. A block before the handler's first `await` is its own. */
  #countExcusedMs: (() => number) | undefined;
  /** The part of the excused time that has been added to `#sinceMs`. */
  #excusedMs = 0;
  #alarm: Alarm | undefined;
  /** Whether the timeout became due while a request was in flight. */
  #isOverdue = false;

  constructor(limitMs: number, clock: Clock, blocking: BlockingPort, run: TimedRun) {
    this.#limitMs = limitMs;
    this.#clock = clock;
    this.#blocking = blocking;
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
    this.#countExcusedMs ??= this.#blocking.startExcusing();
    this.#alarm = this.#clock.setAlarm(this.#sinceMs, this.#limitMs, () => this.#expire());
  }

  /** Starts the timer, and counts from now. */
  restart(): void {
    this.#sinceMs = performance.now();
    this.#countExcusedMs = undefined;
    this.#excusedMs = 0;
    this.start();
  }

  stop(): void {
    this.#alarm?.cancel();
  }

  /** Postpones the timeout if a request has stalled, and otherwise applies it if it is overdue. */
  noteResponse(stalledMs: number): void {
    if (stalledMs > 0) this.#postpone(stalledMs);
    else if (this.#isOverdue) this.#expire();
  }

  #postpone(ms: number): void {
    this.#sinceMs = Math.min(this.#sinceMs + ms, performance.now());
    this.start();
  }

  #expire(): void {
    const blockedMs = (this.#countExcusedMs?.() ?? 0) - this.#excusedMs;
    this.#excusedMs += blockedMs;
    if (blockedMs > 0) return this.#postpone(blockedMs);
    // Only the end of a request shows whether the cluster has caused the delay.
    this.#isOverdue = this.#run.isSending;
    if (this.#isOverdue) return;
    const text = `The handler did not finish within the job timeout of ${this.#limitMs} ms.`;
    this.#run.timeOut(new DOMException(text, 'TimeoutError'));
  }
}
