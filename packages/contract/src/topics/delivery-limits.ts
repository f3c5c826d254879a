import { BURST_MAX, MAX_IN_FLIGHT_DEFAULT } from '../schemas/limits.ts';

interface Limits {
  readonly concurrency?: number | null | undefined;
  readonly rate?: object | null | undefined;
}

/** The topic settings that limit deliveries, in the format of either the HTTP API or the queue. */
interface DeliveryLimits extends Limits {
  readonly rateFrom?: unknown;
  readonly limits: { readonly maxInFlight: number };
  readonly keys?: Limits & {
    readonly exceptions: Readonly<Record<string, Limits>> | readonly Limits[];
  };
}

/**
 * Returns whether a topic has a rate or concurrency limit. Consumers must not prefetch from such a topic, because a
 * lease counts toward the limit even if no handler is running.
 *
 * A per-key concurrency of 1 is the default and does not count. It only keeps a key's messages in order, so a
 * prefetched message is always the one that would run next for its key.
 */
export function hasDeliveryLimits(settings: DeliveryLimits): boolean {
  const { concurrency, rate, rateFrom, limits, keys } = settings;
  if (isSet(concurrency) || isSet(rate) || isSet(rateFrom)) return true;
  if (limits.maxInFlight < MAX_IN_FLIGHT_DEFAULT) return true;
  return keys !== undefined && (limitsKey(keys) || Object.values(keys.exceptions).some(limitsKey));
}

const limitsKey = ({ concurrency, rate }: Limits): boolean => isSet(rate) || (concurrency ?? 1) > 1;

const isSet = (limit: unknown): boolean => limit !== undefined && limit !== null;

/**
 * Returns the default burst size, which is the number of deliveries that the rate allows in 100 ms, or in one
 * period if that is shorter. This spreads deliveries evenly without needing a very fast timer. With a unit, it is a
 * tenth of the limit.
 */
export function defaultBurst(rate: {
  readonly limit: number;
  readonly periodMs: number;
  readonly unit?: string | undefined;
}): number {
  const { limit, periodMs, unit } = rate;
  if (unit !== undefined) return Math.ceil(limit / 10);
  return Math.min(Math.ceil((limit * 100) / periodMs), limit, BURST_MAX);
}
