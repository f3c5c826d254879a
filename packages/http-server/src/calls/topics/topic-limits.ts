import { isDeepStrictEqual } from 'node:util';
import {
  type PutTopicBody,
  type TopicRateBody,
  defaultBurst,
  fieldAt,
  isPlainRate,
  listRates,
} from '@rrmq/contract/internal';
import type { TopicSettings } from '@rrmq/queue';
import {
  type KeySettings,
  type Rate,
  type TopicRate,
  defaultKeySettings,
  newTopicSettings,
} from '@rrmq/queue/internal';

type RateNames = 'rate' | 'rates' | 'rateFrom';
type Names = 'concurrency' | RateNames | 'keys' | 'holdsKeysDuringCalls' | 'onCopied';

/** Converts the topic-wide and per-key limits to their JSON form. `showRate` formats each rate. */
export function limitsBody<Shown>(settings: TopicSettings, showRate: (rate: TopicRate) => Shown) {
  const { concurrency = null, rate = null, rates, rateFrom, keys = defaultKeySettings } = settings;
  const show = (given: Rate | null) => given && showRate(given);
  const exceptions = keys.exceptions.map((each) => {
    const own = {
      ...(each.concurrency !== undefined && { concurrency: each.concurrency }),
      ...(each.rate !== undefined && { rate: show(each.rate) }),
    };
    return [each.key, own] as const;
  });
  return {
    concurrency,
    rate: rates?.map(showRate) ?? show(rate),
    ...(rateFrom !== undefined && { rateFrom }),
    keys: {
      concurrency: keys.concurrency,
      rate: show(keys.rate),
      exceptions: Object.fromEntries(exceptions),
      ...(!settings.holdsKeysDuringCalls && { holdDuringCalls: false }),
      ...(keys.holdWhileWaiting && { holdWhileWaiting: true }),
      ...(keys.byPriority && { byPriority: true }),
    },
    onCopied: settings.onCopied ?? ('keep' as const),
  };
}

/**
 * Removes the rates that a patch replaces instead of merging with them. `rate` and `rateFrom` replace each other, and a
 * rate with a unit does not inherit the burst of one that counted deliveries.
 */
export function withoutReplacedRates(settings: TopicSettings, patch: unknown): TopicSettings {
  const { rate: _rate, rates: _rates, rateFrom: _owner, ...others } = settings;
  const replaces = ['rateFrom', 'rate.unit', ...(settings.rateFrom === undefined ? [] : ['rate'])];
  return replaces.some((path) => fieldAt(patch, path)) ? others : settings;
}

/** Reads the limits from a request body. Defaults are omitted, so that equal settings are stored alike. */
export function parseLimits(body: PutTopicBody): Pick<TopicSettings, Names> {
  const { concurrency = null, onCopied = 'keep' } = body;
  const keys = parseKeyLimits(body.keys ?? {});
  const { holdDuringCalls = newTopicSettings.holdsKeysDuringCalls } = body.keys ?? {};
  return {
    ...(concurrency !== null && { concurrency }),
    ...parseTopicRates(body),
    ...(!isDeepStrictEqual(keys, defaultKeySettings) && { keys }),
    ...(holdDuringCalls === true && { holdsKeysDuringCalls: true }),
    ...(onCopied !== 'keep' && { onCopied }),
  };
}

function parseTopicRates({ rate, rateFrom }: PutTopicBody): Pick<TopicSettings, RateNames> {
  if (typeof rateFrom === 'string') return { rateFrom };
  const rates = listRates(rate).map(parseRate);
  if (rates[0] === undefined) return {};
  return isPlainRate(rates) ? { rate: rates[0] } : { rates };
}

const parseRate = (rate: TopicRateBody): TopicRate => ({
  limit: rate.limit,
  periodMs: rate.periodMs,
  burst: rate.burst ?? defaultBurst(rate),
  ...(rate.unit !== undefined && { unit: rate.unit }),
  ...(rate.defaultCost !== undefined && { defaultCost: rate.defaultCost }),
});

function parseKeyLimits(body: NonNullable<PutTopicBody['keys']>): KeySettings {
  const { concurrency = defaultKeySettings.concurrency, rate = null, exceptions = {} } = body;
  return {
    concurrency,
    rate: rate && parseRate(rate),
    exceptions: Object.entries(exceptions)
      .map(([key, own]) => ({
        key,
        concurrency: own.concurrency,
        rate: own.rate && parseRate(own.rate),
      }))
      .toSorted((a, b) => (a.key < b.key ? -1 : 1)),
    ...(body.holdWhileWaiting === true && { holdWhileWaiting: true }),
    ...(body.byPriority === true && { byPriority: true }),
  };
}
