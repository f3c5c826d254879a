import { type Window, addToWindow, ageWindow, sumWindow } from '../state/limits/meter.ts';

/**
 * Counts the deliveries of the last period for a single `rate`, whose stored bucket cannot show them. The count has only
 * the deliveries that this process has applied.
 */
export class RecentStarts {
  #window: Window = [];

  add(periodMs: number, now: number, count: number): void {
    this.#window = addToWindow(ageWindow(this.#window, periodMs, now), periodMs, now, count);
  }

  count(periodMs: number, now: number): number {
    return sumWindow(ageWindow(this.#window, periodMs, now));
  }
}
