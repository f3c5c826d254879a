import type { KeyLimits } from '../state/key-settings.ts';
import type { Rate } from '../state/rate.ts';
import type { TopicSettings } from '../state/topic-settings.ts';

/** What was used of a rate at a time: so many deliveries, as a fraction. */
export interface Used {
  readonly at: number;
  readonly numerator: number;
  readonly denominator: number;
}

/** What is still used now, and so many deliveries more. Under another period parts of a delivery count as a whole one. */
export function usedNow(used: Used | undefined, rate: Rate, now: number, more = 0): Used {
  const { limit, periodMs, burst } = rate;
  const { at = now, numerator = 0, denominator = periodMs } = used ?? {};
  const same = denominator === periodMs ? numerator : Math.ceil(numerator / denominator) * periodMs;
  const left = Math.max(0, Math.min(same, burst * periodMs) - (now - at) * limit);
  return { at: now, numerator: left + more * periodMs, denominator: periodMs };
}

export const freeOf = ({ numerator, denominator }: Used, { burst }: Rate): number =>
  Math.floor((burst * denominator - numerator) / denominator);

/** When so many deliveries are free. */
export const freeAt = (used: Used, { limit, burst }: Rate, deliveries: number): number =>
  used.at + Math.ceil((used.numerator + (deliveries - burst) * used.denominator) / limit);

export function limitsOf({ keys }: TopicSettings, key: string): KeyLimits {
  const exception = keys?.exceptions.find((each) => each.key === key);
  const { concurrency: usual = 1, rate: usualRate = null } = keys ?? {};
  const { concurrency = usual, rate = usualRate } = exception ?? {};
  return { concurrency, rate };
}

/** A key that has used some of its rate. An `advance` looks at it at `dueAt`. */
export interface KeyUse {
  readonly used: Used;
  readonly waits: boolean;
  readonly dueAt: number;
  /** Its last delivery. */
  readonly sequence: number;
}

/** The use of a key now; `undefined`: nothing is used. `delivered`: the sequence of a message that is delivered now. */
export function keyUseNow(
  before: KeyUse | undefined,
  rate: Rate | null,
  now: number,
  delivered?: number,
): KeyUse | undefined {
  if (rate === null) return undefined;
  const used = usedNow(before?.used, rate, now, delivered === undefined ? 0 : 1);
  if (used.numerator === 0) return undefined;
  const waits = freeOf(used, rate) < 1;
  const sequence = delivered ?? before?.sequence ?? 0;
  return { used, waits, dueAt: freeAt(used, rate, waits ? 1 : rate.burst), sequence };
}

export const byBytes = (a: string, b: string): number => Buffer.from(a).compare(Buffer.from(b));
