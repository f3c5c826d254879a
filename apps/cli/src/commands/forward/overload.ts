import type { Delivery } from '@rrmq/client';
import { type WebhookResponse, retryAfterMs } from './responses.ts';

/** Longest pause of all requests. After it, other messages find out whether the endpoint has recovered. */
const PAUSE_MS_MAX = 60_000;

/** Pause after an overload status without `Retry-After`. */
const PAUSE_MS_DEFAULT = 1000;

/** Returns whether a status can mean that the endpoint is overloaded or down. Cloudflare uses 520 to 530 for 502 to 504. */
const isOverloadStatus = (status: number): boolean =>
  status === 429 || (status >= 502 && status <= 504) || (status >= 520 && status <= 530);

/** The errors that occur before a request is sent, so that its message cannot be the cause. */
const UNREACHABLE: ReadonlySet<string | undefined> = new Set([
  'ECONNREFUSED',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'ENOTFOUND',
  'EAI_AGAIN',
]);

/** Number of new messages in a row that must get an overload status or no response before the endpoint is assumed to be the cause. */
const STREAK_MIN = 5;

/** Tells an overloaded endpoint from single messages that always fail, which must not slow down the others. */
export class OverloadDetector {
  /** Number of first attempts that got an overload status or no response since the last response with another status. */
  #streak = 0;
  /** The message that was last told to slow down since that response. */
  #throttledId: string | undefined;

  /** Whether the endpoint fails for all messages. Each request then costs a message an attempt. */
  get isDown(): boolean {
    return this.#streak >= STREAK_MIN;
  }

  /** Records a request that got no response, and returns how many milliseconds to hold back all requests. */
  recordError(code: string | undefined, { attempt }: Pick<Delivery, 'attempt'>): number {
    if (attempt === 1 || UNREACHABLE.has(code)) this.#streak += 1;
    return this.isDown ? PAUSE_MS_DEFAULT : 0;
  }

  /** Records a response, and returns how many milliseconds to hold back all requests. */
  record(
    { status, headers }: Pick<WebhookResponse, 'status' | 'headers'>,
    { id, attempt }: Pick<Delivery, 'id' | 'attempt'>,
  ): number {
    if (!isOverloadStatus(status)) {
      this.#streak = 0;
      this.#throttledId = undefined;
      return 0;
    }
    const askedMs = retryAfterMs(headers, Date.now());
    if (attempt === 1) this.#streak += 1;
    let isOverloaded = this.isDown;
    if (status === 429 || (status === 503 && askedMs !== undefined)) {
      isOverloaded ||= attempt === 1 || (this.#throttledId ?? id) !== id;
      this.#throttledId = id;
    }
    return isOverloaded ? Math.min(askedMs ?? PAUSE_MS_DEFAULT, PAUSE_MS_MAX) : 0;
  }
}
