import { has } from '@rrmq/contract/features';
import type { KeyLimits, Rate } from '../../src/settings/limit-settings.ts';
import type { TopicSettings } from '../../src/settings/topic-settings.ts';

/** The usage of a rate limit at time `at`, as a fractional number of deliveries. */
export interface Used {
  readonly at: number;
  readonly numerator: number;
  readonly denominator: number;
  /** Whether the limit applies to every period. */
  readonly isStrict: boolean;
  /** For a strict limit with a short period, one time for each delivery that still counts, oldest first. */
  readonly times: readonly number[];
}

const hasDefaultBurst = ({ limit, periodMs, burst }: Rate): boolean =>
  burst > 1 && burst <= limit && (burst - 1) * periodMs < limit * 100;

const hasShortPeriod = ({ periodMs }: Rate): boolean => periodMs <= 5000;

const speedOf = (isStrict: boolean, rate: Rate): number =>
  rate.limit - (isStrict && !hasShortPeriod(rate) ? rate.burst - 1 : 0);

/** Returns the usage at time `now`. If the period has changed, the usage is rounded up to whole deliveries. */
export function usedNow(used: Used | undefined, rate: Rate, now: number): Used {
  const { periodMs, burst } = rate;
  const { at = now, numerator = 0, denominator = periodMs, times = [] } = used ?? {};
  const isStrict = used?.isStrict === true && hasDefaultBurst(rate);
  const same = denominator === periodMs ? numerator : Math.ceil(numerator / denominator) * periodMs;
  const left = Math.max(0, Math.min(same, burst * periodMs) - (now - at) * speedOf(isStrict, rate));
  const counted = times.filter((time) => isStrict && hasShortPeriod(rate) && time + periodMs > now);
  return { at: now, numerator: left, denominator: periodMs, isStrict, times: counted };
}

/** Adds one delivery to an up-to-date usage. Earlier deliveries in the same 32nd of the period move to its time. */
export function usedOnce(used: Used, rate: Rate, version: number): Used {
  const { at, numerator, denominator, times } = used;
  const isStrict = has(version, 'strictRates') && hasDefaultBurst(rate);
  const sliceOf = (time: number): number => Math.floor(time / Math.ceil(rate.periodMs / 32));
  const last = times.at(-1) ?? at;
  const movesLast = sliceOf(last) === sliceOf(at) || new Set(times).size === 33;
  const moved = times.map((time) => (movesLast && time === last ? at : time));
  const counted = isStrict && hasShortPeriod(rate) ? [...moved, at] : [];
  return { at, numerator: numerator + denominator, denominator, isStrict, times: counted };
}

export function freeOf({ numerator, denominator, times }: Used, { limit, burst }: Rate): number {
  const tokens = Math.floor((burst * denominator - numerator) / denominator);
  return times.length === 0 ? tokens : Math.min(tokens, Math.max(limit - times.length, 0));
}

/** Returns when the rate limit allows the given number of deliveries. */
export function freeAt(used: Used, rate: Rate, deliveries: number): number {
  const missing = used.numerator + (deliveries - rate.burst) * used.denominator;
  const blocking = used.times.at(deliveries - rate.limit - 1) ?? -Infinity;
  const refilledAt = used.at + Math.ceil(missing / speedOf(used.isStrict, rate));
  return Math.max(refilledAt, blocking + rate.periodMs);
}

export function limitsOf({ keys }: TopicSettings, key: string): KeyLimits {
  const exception = keys?.exceptions.find((each) => each.key === key);
  const { concurrency: defaultConcurrency = 1, rate: defaultRate = null } = keys ?? {};
  const { concurrency = defaultConcurrency, rate = defaultRate } = exception ?? {};
  return { concurrency, rate };
}

/** The rate limit usage of a key. An `advance` command updates the usage at `dueAt`. */
export interface KeyUse {
  readonly used: Used;
  readonly waits: boolean;
  readonly dueAt: number;
  /** Sequence of the key's most recently delivered message. */
  readonly sequence: number;
}

/**
 * Returns a key's rate limit usage at time `now`, or `undefined` if the key has no usage. `delivered` describes the
 * delivery that is being made, if any.
 */
export function keyUseNow(
  before: KeyUse | undefined,
  rate: Rate | null,
  now: number,
  delivered?: { readonly sequence: number; readonly version: number },
): KeyUse | undefined {
  if (rate === null) return undefined;
  const earlier = usedNow(before?.used, rate, now);
  const used = delivered === undefined ? earlier : usedOnce(earlier, rate, delivered.version);
  if (used.numerator === 0 && used.times.length === 0) return undefined;
  const waits = freeOf(used, rate) < 1;
  const sequence = (delivered ?? before)?.sequence ?? 0;
  const unusedAt = Math.max(
    freeAt(used, rate, rate.burst),
    ...used.times.map((time) => time + rate.periodMs),
  );
  return { used, waits, dueAt: waits ? freeAt(used, rate, 1) : unusedAt, sequence };
}

export const byBytes = (a: string, b: string): number => Buffer.from(a).compare(Buffer.from(b));
