import {
  type Layout,
  U8,
  flagged,
  listOf,
  maybe,
  optional,
  struct,
  textWithin,
  u32Within,
  u64Within,
  where,
} from '../bytes/layout.ts';
import {
  BURST_MAX,
  COST_MAX,
  IN_FLIGHT_MAX,
  KEY_BYTES_MAX,
  KEY_EXCEPTIONS_MAX,
  RATES_MAX,
  RATE_LIMIT_MAX,
  RATE_PERIOD_MS_MAX,
} from '../limits.ts';
import { AMOUNT, CALLS, UNIT } from '../message/cost.ts';

/**
 * A token bucket rate limit. The bucket holds up to `burst` tokens and gains `limit` tokens every `periodMs`
 * milliseconds. Each delivery uses one token. Unless `burst` is above its default, no period has more than `limit`
 * deliveries.
 */
export interface Rate {
  /** Number of deliveries per period, from 1 to `RATE_LIMIT_MAX`. */
  readonly limit: number;
  /** Length of the period, from 1 to `RATE_PERIOD_MS_MAX` milliseconds. */
  readonly periodMs: number;
  /** Maximum number of deliveries in a burst, from 1 to `BURST_MAX`. */
  readonly burst: number;
}

export const PERIOD = u64Within(1, RATE_PERIOD_MS_MAX);

export const RATE = struct<Rate>({
  limit: u32Within(1, RATE_LIMIT_MAX),
  periodMs: PERIOD,
  burst: u32Within(1, BURST_MAX),
});

/** One of a topic's `rates`. Its `limit` and `burst` range up to `COST_MAX`, and the limit holds whatever the burst is. */
export interface TopicRate extends Rate {
  /** The unit of a job's cost that this rate counts. Without a unit, the rate counts deliveries. */
  readonly unit?: string;
  /** The amount of a job whose cost lacks the unit. Every unit except `calls` has one, which is the same in all its rates. */
  readonly defaultCost?: number;
}

const TOPIC_RATE = flagged<TopicRate>({
  limit: u64Within(1, COST_MAX),
  periodMs: PERIOD,
  burst: u64Within(1, COST_MAX),
  unit: optional(1, UNIT),
  defaultCost: optional(2, AMOUNT),
});

function areRatesValid(rates: readonly TopicRate[]): boolean {
  const isValid = ({ unit, defaultCost }: TopicRate): boolean =>
    (defaultCost === undefined) === (unit === undefined || unit === CALLS) &&
    rates.every((other) => other.unit !== unit || other.defaultCost === defaultCost);
  return rates.length >= 1 && rates.length <= RATES_MAX && rates.every(isValid);
}

export const RATES = where(listOf(U8, TOPIC_RATE), areRatesValid);

/** The delivery limits of a key. `null` means unlimited. */
export interface KeyLimits {
  /**
   * Maximum number of the key's messages that can be leased at the same time, up to `IN_FLIGHT_MAX`. The messages stay
   * in order only if this is 1.
   */
  readonly concurrency: number | null;
  readonly rate: Rate | null;
}

/** Overrides the limits for a specific key. If a field is `undefined`, the topic's default per-key limit applies. */
export interface KeyException {
  readonly key: string;
  readonly concurrency: KeyLimits['concurrency'] | undefined;
  readonly rate: KeyLimits['rate'] | undefined;
}

/** A topic's per-key limits, with overrides for specific keys. */
export interface KeySettings extends KeyLimits {
  /** At most `KEY_EXCEPTIONS_MAX` overrides, sorted by key in UTF-16 code unit order. */
  readonly exceptions: readonly KeyException[];
  /** If set, a durable job counts toward the concurrency of its key until the job ends. */
  readonly holdWhileWaiting?: true;
  /** If set, the ready messages of a key are delivered by priority, and in publish order within one priority. */
  readonly byPriority?: true;
}

export const defaultKeySettings: KeySettings = { concurrency: 1, rate: null, exceptions: [] };

/** Encodes `null` as `| u8 0 |` and any other value as `| u8 1 | value |`. */
function nullable<Value>(layout: Layout<Value>): Layout<Value | null> {
  const inner = maybe(layout);
  return {
    write: (to, value) => inner.write(to, value ?? undefined),
    read: (from) => inner.read(from) ?? null,
  };
}

const CONCURRENCY = nullable(u32Within(1, IN_FLIGHT_MAX));

const EXCEPTION = struct<KeyException>({
  key: textWithin(1, KEY_BYTES_MAX),
  concurrency: maybe(CONCURRENCY),
  rate: maybe(nullable(RATE)),
});

export const KEY_SETTINGS = struct<Omit<KeySettings, 'holdWhileWaiting' | 'byPriority'>>({
  concurrency: CONCURRENCY,
  rate: nullable(RATE),
  exceptions: where(listOf(u32Within(0, KEY_EXCEPTIONS_MAX), EXCEPTION), (all) =>
    all.every(({ key }, i) => key > (all[i - 1]?.key ?? '')),
  ),
});

/** Caches an index of the overrides for each settings object. Settings objects are immutable. */
const indexes = new WeakMap<KeySettings, Map<string, KeyLimits>>();

export function limitsOfKey(settings: KeySettings | undefined, key: string): KeyLimits {
  if (settings === undefined || settings.exceptions.length === 0) {
    return settings ?? defaultKeySettings;
  }
  let index = indexes.get(settings);
  if (index === undefined) {
    index = new Map();
    for (const each of settings.exceptions) {
      const { concurrency = settings.concurrency, rate = settings.rate } = each;
      index.set(each.key, { concurrency, rate });
    }
    indexes.set(settings, index);
  }
  return index.get(key) ?? settings;
}
