import { DELAY_MS_MAX } from '@rrmq/contract';
import { isInstance } from '../common/error.ts';
import { describeFailure, propertyOf, withCauses } from './failure-text.ts';
import { type SettlementOf, checkScope, releaseOf } from './settlements.ts';

/**
 * Identifies the errors in this file. A registered symbol also works if the handler loaded
 * another copy of the SDK, such as the CommonJS build or a copy in a `node:vm` context.
 */
const KIND = Symbol.for('rrmq.handler-error');

/**
 * Throw this from a handler to retry the message after `delayMs` instead of using the topic's backoff. The attempt
 * counts as a failure.
 */
export class RetryLater extends Error {
  override readonly name = 'RetryLater';
  /** Delay before the retry, in milliseconds. */
  readonly delayMs: number;

  /** @throws {RangeError} if `delayMs` is a point in time instead of a delay. */
  constructor(delayMs: number, reason = 'retry later', options?: { readonly cause?: unknown }) {
    super(reason, options);
    refuseTimestamp('RetryLater', delayMs);
    this.delayMs = delayMs;
  }

  get [KIND](): string {
    return 'retry-later';
  }

  static override [Symbol.hasInstance](value: unknown): boolean {
    return isInstance(value, this.prototype, KIND);
  }
}

/** Throw this from a handler to move the message to the dead-letter queue without retrying it. */
export class Reject extends Error {
  override readonly name = 'Reject';

  get [KIND](): string {
    return 'reject';
  }

  static override [Symbol.hasInstance](value: unknown): boolean {
    return isInstance(value, this.prototype, KIND);
  }
}

/** Rejects a job whose handler returned lazy work. A retry would repeat the work that did run, and end in the same way. */
export class UnfinishedWork extends Reject {}

/**
 * Throw this from a handler to run the message again after `delayMs`, without counting a failure. With
 * `{ scope: 'key' }`, no job with the message's key starts in that time, on any worker of the topic. With
 * `{ scope: 'topic' }`, no job starts in the topic, or in any topic that shares its rates.
 */
export class Snooze extends Error {
  override readonly name = 'Snooze';
  /** Delay before the message can be received again, in milliseconds. */
  readonly delayMs: number;
  readonly scope: 'job' | 'key' | 'topic';

  /** @throws {RangeError} if `delayMs` is not a number, or is a point in time instead of a delay. */
  constructor(delayMs: number, options?: { readonly scope?: Snooze['scope'] | undefined }) {
    super(`The handler postponed the job by ${delayMs} ms.`);
    checkScope('Snooze', options?.scope);
    this.scope = options?.scope ?? 'job';
    refuseTimestamp('Snooze', delayMs);
    if (delayOf(delayMs).delayMs === undefined)
      throw new RangeError(`Snooze expects a delay in milliseconds, but it is ${delayMs}.`);
    this.delayMs = delayMs;
  }

  get [KIND](): string {
    return 'snooze';
  }

  static override [Symbol.hasInstance](value: unknown): boolean {
    return isInstance(value, this.prototype, KIND);
  }
}

/** Returns whether a handler threw `RetryLater`, `Reject` or `Snooze`. They are decisions, so they are not reported. */
export const isExpected = (thrown: unknown): boolean =>
  typeof propertyOf(thrown, KIND) === 'string' && !(thrown instanceof UnfinishedWork);

export const isSnooze = (thrown: unknown): boolean => propertyOf(thrown, KIND) === 'snooze';

/** How long a job is postponed if it needs a higher cluster version. */
export const OUTDATED_DELAY_MS = 5000;

/**
 * Returns whether an error is or wraps `member-outdated`, which is not the job's fault and never
 * counts as a failure. A handler that throws `Reject`, `RetryLater` or `Snooze` decides for itself.
 */
export const isOutdated = (thrown: unknown): boolean =>
  propertyOf(thrown, KIND) === undefined &&
  withCauses(thrown).some(
    (each) =>
      propertyOf(each, 'name') === 'RrmqError' && propertyOf(each, 'code') === 'member-outdated',
  );

/** Returns which of the two failures above a value is or extends, whatever its `name` says. */
export function classNameOf(thrown: unknown): 'Reject' | 'RetryLater' | undefined {
  const kind = propertyOf(thrown, KIND);
  if (kind === 'reject') return 'Reject';
  return kind === 'retry-later' ? 'RetryLater' : undefined;
}

/** Returns the delay that a `RetryLater` asks for. */
export const retryDelayOf = (thrown: unknown): number | undefined =>
  classNameOf(thrown) === 'RetryLater' ? delayOf(propertyOf(thrown, 'delayMs')).delayMs : undefined;

/** Returns the settlement for a handler that threw. A `note` is appended to the reason. */
export function settlementOf(thrown: unknown, token: string, note?: string): SettlementOf<never> {
  const kind = propertyOf(thrown, KIND);
  if (kind === 'snooze')
    return releaseOf(
      token,
      delayOf(propertyOf(thrown, 'delayMs')).delayMs,
      propertyOf(thrown, 'scope'),
    );
  if (isOutdated(thrown)) return releaseOf(token, OUTDATED_DELAY_MS);
  const reason = describeFailure(thrown, typeof kind === 'string', note);
  if (kind === 'reject') return { kind: 'reject', item: { token, reason } };
  const delayMs = retryDelayOf(thrown);
  return { kind: 'nack', item: { token, reason, ...(delayMs !== undefined && { delayMs }) } };
}

/** Throws for a timestamp, because clamping it would hide the message for a year. */
function refuseTimestamp(name: string, delayMs: unknown): void {
  const ms = Number(delayMs);
  if (!Number.isFinite(ms) || ms <= DELAY_MS_MAX) return;
  throw new RangeError(
    `${name} expects a delay of at most ${DELAY_MS_MAX} ms (one year), but it is ${ms}. To wait until a point in time, subtract Date.now() from it.`,
  );
}

/** Clamps the delay to the range that nodes accept. A non-numeric delay is omitted, so the topic's backoff applies. */
function delayOf(delayMs: unknown): { readonly delayMs?: number } {
  if (typeof delayMs !== 'number' || Number.isNaN(delayMs)) return {};
  return { delayMs: Math.ceil(Math.min(Math.max(delayMs, 0), DELAY_MS_MAX)) };
}
