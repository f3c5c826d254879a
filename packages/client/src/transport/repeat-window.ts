import { RrmqError } from '../common/error.ts';
import { performance } from '../platform/timers.ts';

/** The cluster remembers an idempotency key for five minutes. The last minute leaves time for a retry to arrive. */
const WINDOW_MS = 240_000;

/**
 * The time during which the cluster recognizes a repeated request by its idempotency key. After that, a request that
 * selects its jobs, such as a purge, would run again and include jobs that were published in the meantime.
 */
export class RepeatWindow {
  #endsMs = Infinity;

  get isOver(): boolean {
    return performance.now() >= this.#endsMs;
  }

  /** Records an attempt that may have taken effect. Only the first one starts the window. */
  start(sentMs: number): void {
    this.#endsMs = Math.min(this.#endsMs, sentMs + WINDOW_MS);
  }
}

/** Creates the error of an attempt that was not sent, because its window is over. */
export function tooLateToRepeat(): RrmqError {
  const text = 'It is too late to repeat the request safely.';
  return new RrmqError(text, { code: 'timeout', outcome: 'none', retryable: true });
}
