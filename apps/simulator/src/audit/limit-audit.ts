import { isDeepStrictEqual } from 'node:util';
import type { TopicSettings } from '@rrmq/queue';
import type { KeyLimits, Rate } from '@rrmq/queue/internal';
import type { Coverage } from '../coverage.ts';
import type { Step } from './rules.ts';

/** Returns the limits for a key. See `docs/reference/semantics/delivery.md#rate-and-concurrency-limits`. */
export function limitsOf({ keys }: TopicSettings, key: string): KeyLimits {
  if (keys === undefined) return { concurrency: 1, rate: null };
  const own = keys.exceptions.find((each) => each.key === key);
  return {
    concurrency: own?.concurrency === undefined ? keys.concurrency : own.concurrency,
    rate: own?.rate === undefined ? keys.rate : own.rate,
  };
}

/** Returns the rate limit for a key, or for the whole topic if `key` is `undefined`. */
const rateOf = (settings: TopicSettings, key: string | undefined): Rate | undefined =>
  key === undefined ? settings.rate : (limitsOf(settings, key).rate ?? undefined);

/** Returns whether a rate's burst is at most the default, in which case no period may exceed the limit. */
const isStrict = ({ limit, periodMs, burst }: Rate): boolean =>
  burst <= Math.min(limit, Math.ceil((limit * 100) / periodMs));

/**
 * Checks a topic's deliveries against its rate limits. Instead of modeling a token bucket, this class checks the number
 * of deliveries in the interval between every pair of deliveries.
 */
export class RateAudit {
  /**
   * The delivery times for each message key since its rate limit was set. Those for the whole topic are stored under
   * `undefined`.
   */
  readonly #times = new Map<string | undefined, number[]>();
  readonly #coverage: Coverage;

  constructor(coverage: Coverage) {
    this.#coverage = coverage;
  }

  /** Clears the history of every rate limit that changed, so that no checked interval spans two different limits. */
  updated(before: TopicSettings, after: TopicSettings): void {
    for (const key of this.#times.keys()) {
      if (isDeepStrictEqual(rateOf(before, key), rateOf(after, key))) continue;
      this.#times.delete(key);
      this.#coverage.add('rate-changed-in-use');
    }
  }

  /** Records a delivery. If the delivery exceeds a rate limit, returns a description of the violation. */
  delivered(settings: TopicSettings, key: string | undefined, now: Step): string | undefined {
    const ofKey = key === undefined ? undefined : this.#record(settings, key, now);
    return ofKey ?? this.#record(settings, undefined, now);
  }

  #record(settings: TopicSettings, key: string | undefined, { at }: Step): string | undefined {
    const rate = rateOf(settings, key);
    if (rate === undefined) return undefined;
    const { limit, periodMs, burst } = rate;
    const times = [...(this.#times.get(key) ?? []), at];
    this.#times.set(key, times);
    let isAtLimit = false;
    for (const [index, since] of times.entries()) {
      const count = times.length - index;
      const tokens = burst + Math.floor((limit * (at - since)) / periodMs);
      const isCapped = isStrict(rate) && at - since < periodMs;
      const allowed = isCapped ? Math.min(tokens, limit) : tokens;
      isAtLimit ||= count === allowed;
      if (count <= allowed) continue;
      const whose = key === undefined ? 'the topic' : `key ${key}`;
      return `${whose} had ${count} deliveries in ${at - since} ms, but its rate limit allows ${allowed}`;
    }
    if (isAtLimit)
      this.#coverage.add(key === undefined ? 'topic-rate-used-up' : 'key-rate-used-up');
    return undefined;
  }
}
