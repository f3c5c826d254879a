import type { Group, Ports } from '@rrmq/raft';
import type { QueueResult } from '../results/result.ts';

export interface DueTimersOptions {
  readonly group: Pick<Group<QueueResult>, 'logTime'>;
  readonly timers: Pick<Ports['timers'], 'after'>;
}

/** Has one timer for each topic that waits for a log time. A timer can fire early, so `onDue` must check the time. */
export class DueTimers {
  readonly #options: DueTimersOptions;
  readonly #onDue: (topic: string) => void;
  readonly #timers = new Map<string, { readonly at: number; readonly cancel: () => void }>();

  constructor(options: DueTimersOptions, onDue: (topic: string) => void) {
    this.#options = options;
    this.#onDue = onDue;
  }

  /** Sets a topic's timer for the log time `at`, unless it has an earlier one. The timer fires after `delayMs`. */
  set(topic: string, at: number, delayMs: number): void {
    if ((this.#timers.get(topic)?.at ?? Infinity) <= at) return;
    this.cancel(topic);
    const cancel = this.#options.timers.after(delayMs, () => this.#fire(topic));
    this.#timers.set(topic, { at, cancel });
  }

  cancel(topic: string): void {
    this.#timers.get(topic)?.cancel();
    this.#timers.delete(topic);
  }

  /** Fires the timers that a jump of the clock has passed, and returns the earliest log time of all timers, fired or not. */
  catchUp(): number {
    const now = this.#options.group.logTime() ?? 0;
    let firstAt = Infinity;
    // Firing a timer can set another one.
    for (const [topic, { at }] of Array.from(this.#timers)) {
      firstAt = Math.min(firstAt, at);
      if (at <= now) this.#fire(topic);
    }
    return firstAt;
  }

  stop(): void {
    for (const { cancel } of this.#timers.values()) cancel();
    this.#timers.clear();
  }

  #fire(topic: string): void {
    this.cancel(topic);
    this.#onDue(topic);
  }
}
