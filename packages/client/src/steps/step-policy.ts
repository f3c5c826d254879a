import { DELAY_MS_MAX, FAILURES_MAX } from '@rrmq/contract';
import { inheritBackoffCap } from '@rrmq/contract/internal';
import { invalidCall } from '../common/error.ts';
import { checkOptions } from '../common/option-check.ts';
import { OPTIONS } from '../common/option-names.ts';
import { TIMER_MS_MAX, wholeNumber } from '../common/options.ts';
import { propertyOf } from '../handlers/failure-text.ts';
import { classNameOf, retryDelayOf } from '../handlers/handler-errors.ts';
import type { StepPolicy } from './step-types.ts';

/** The attempts and the backoff of a step. */
export interface Retries {
  readonly maxFailures: number;
  readonly initialMs: number;
  readonly maxMs: number | undefined;
  readonly jitter: number;
}

/** A validated `StepPolicy`. */
export interface Policy {
  /** Not set if the step takes the attempts and the backoff of its job. */
  readonly retries: Retries | undefined;
  /** Whether `retries.maxFailures` was given, instead of being a default. */
  readonly setsAttempts: boolean;
  readonly retryOn: StepPolicy['retryOn'];
  readonly timeoutMs: number | undefined;
}

const DEFAULTS: Retries = { maxFailures: 3, initialMs: 1000, maxMs: undefined, jitter: 0 };

/** The topic of a task allows one attempt, with which `retryOn` would retry nothing. */
const RETRY_ON_FAILURES_MIN = 4;

/** The default for `maxMs`, which is the same as a topic's. */
const MAX_MS = 60_000;

/** After this many doublings, any nonzero delay exceeds `DELAY_MS_MAX`. */
const DOUBLINGS_MAX = 64;

/**
 * Validates the policy that was passed to `method`, and takes its missing fields from `base`.
 * @throws {RangeError} if a value is out of range.
 */
export function parsePolicy(method: string, given: StepPolicy, base?: Policy): Policy {
  checkOptions(method, given, OPTIONS.stepPolicy);
  const { maxFailures, backoff = {}, retryOn = base?.retryOn, timeoutMs = base?.timeoutMs } = given;
  checkOptions(`The backoff of ${method}`, backoff, OPTIONS.stepBackoff);
  if (timeoutMs !== undefined) wholeNumber('timeoutMs', timeoutMs, TIMER_MS_MAX);
  if (retryOn !== undefined && typeof retryOn !== 'function')
    throw invalidCall('invalid-parameter', 'The option "retryOn" must be a function.');
  const setsRetries = [maxFailures, ...Object.values(backoff)].some((each) => each !== undefined);
  const retries = setsRetries ? parseRetries(given, base?.retries) : base?.retries;
  const setsAttempts = maxFailures !== undefined || base?.setsAttempts === true;
  return { retries, setsAttempts, retryOn, timeoutMs };
}

function parseRetries({ maxFailures, backoff = {} }: StepPolicy, base = DEFAULTS): Retries {
  const { initialMs = base.initialMs, maxMs = base.maxMs, jitter = base.jitter } = backoff;
  const limit = maxFailures === null ? Infinity : (maxFailures ?? base.maxFailures);
  if (limit !== Infinity) wholeNumber('maxFailures', limit, FAILURES_MAX);
  wholeNumber('backoff.initialMs', initialMs, DELAY_MS_MAX, 0);
  if (maxMs !== undefined) wholeNumber('backoff.maxMs', maxMs, DELAY_MS_MAX, 0);
  if (typeof jitter !== 'number' || !(jitter >= 0 && jitter <= 1))
    throw new RangeError(`backoff.jitter must be a number from 0 to 1, but it is ${jitter}.`);
  return { maxFailures: limit, initialMs, maxMs, jitter };
}

/** The retry settings of a topic, or those that a message overrides. */
interface RetrySettings {
  readonly maxFailures?: number | null | undefined;
  readonly backoff?: StepPolicy['backoff'];
}

/** The default `maxFailures` of a topic. */
const JOB_FAILURES = 10;

/** Returns the limits with which the cluster would retry the job. */
export function inheritRetries(own: RetrySettings, topic: RetrySettings): Retries {
  const { maxFailures: topicLimit = JOB_FAILURES } = topic;
  const { maxFailures = topicLimit } = own;
  const { initialMs: usualMs = DEFAULTS.initialMs, maxMs: capMs = MAX_MS } = topic.backoff ?? {};
  const { initialMs = usualMs, jitter = topic.backoff?.jitter ?? 0 } = own.backoff ?? {};
  const liftsCap = (own.backoff?.initialMs ?? -1) >= capMs;
  const maxMs = own.backoff?.maxMs ?? (liftsCap ? DELAY_MS_MAX : capMs);
  return { maxFailures: maxFailures ?? Infinity, initialMs, maxMs, jitter };
}

/** Returns the limits of a step, which come from its policy or else from its job. */
export function resolveRetries(
  policy: Policy | undefined,
  job: { findJobRetries(): Retries },
): Retries {
  const retries = policy?.retries ?? job.findJobRetries();
  if (policy?.retryOn === undefined || policy.setsAttempts) return retries;
  return { ...retries, maxFailures: Math.max(retries.maxFailures, RETRY_ON_FAILURES_MIN) };
}

/** Asks `retryOn` about an error. If it fails, the error is retried as it would be without the option. */
export function isWorthRetrying(
  { retryOn }: Partial<Policy> = {},
  thrown: unknown,
  report: (error: unknown) => void,
): boolean {
  if (retryOn === undefined || classNameOf(thrown) !== undefined) return true;
  try {
    const verdict: unknown = retryOn(thrown);
    if (!(verdict instanceof Promise)) return Boolean(verdict);
    verdict.catch(report);
    throw new TypeError('retryOn must return a boolean, but it returned a promise.');
  } catch (error) {
    report(error);
    return true;
  }
}

/** Returns the error to record. With `retryOn`, a `RetryLater` only adds a delay to the error that is its cause. */
export function findOriginalError(policy: Policy | undefined, thrown: unknown): unknown {
  const isDelay = policy?.retryOn !== undefined && classNameOf(thrown) === 'RetryLater';
  return isDelay ? (propertyOf(thrown, 'cause') ?? thrown) : thrown;
}

/** Returns the delay before the next attempt, or `undefined` if the failure of attempt number `attempt` is final. */
export function planRetry(retries: Retries, attempt: number, thrown: unknown): number | undefined {
  const { maxFailures, initialMs, jitter } = retries;
  const { maxMs = inheritBackoffCap(initialMs, MAX_MS) } = retries;
  if (attempt >= maxFailures || classNameOf(thrown) === 'Reject') return undefined;
  const delayMs = Math.min(initialMs * 2 ** Math.min(attempt - 1, DOUBLINGS_MAX), maxMs);
  return retryDelayOf(thrown) ?? Math.round(delayMs * (1 - jitter * Math.random()));
}
