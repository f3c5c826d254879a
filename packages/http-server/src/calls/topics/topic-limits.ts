import { isDeepStrictEqual } from 'node:util';
import { type PutTopicBody, type RateBody, defaultBurst } from '@rrmq/contract/internal';
import type { TopicSettings } from '@rrmq/queue';
import {
  type KeySettings,
  type Rate,
  defaultKeySettings,
  newTopicSettings,
} from '@rrmq/queue/internal';

type Names = 'concurrency' | 'rate' | 'keys' | 'holdsKeysDuringCalls' | 'onCopied';

/** Converts the topic-wide and per-key limits to their JSON form. `showRate` formats each rate. */
export function limitsBody<Shown>(settings: TopicSettings, showRate: (rate: Rate) => Shown) {
  const { concurrency = null, rate = null, keys = defaultKeySettings } = settings;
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
    rate: show(rate),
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

/** Omits `burst` if it has the default value, so that a patch that changes `limit` also recomputes the burst size. */
export const withoutDefaultBurst = ({ burst, ...rate }: Rate): RateBody =>
  burst === defaultBurst(rate) ? rate : { ...rate, burst };

/** Reads the limits from a request body. Defaults are omitted, so that equal settings are stored alike. */
export function parseLimits(body: PutTopicBody): Pick<TopicSettings, Names> {
  const { concurrency = null, rate = null, onCopied = 'keep' } = body;
  const keys = parseKeyLimits(body.keys ?? {});
  const { holdDuringCalls = newTopicSettings.holdsKeysDuringCalls } = body.keys ?? {};
  return {
    ...(concurrency !== null && { concurrency }),
    ...(rate !== null && { rate: parseRate(rate) }),
    ...(!isDeepStrictEqual(keys, defaultKeySettings) && { keys }),
    ...(holdDuringCalls === true && { holdsKeysDuringCalls: true }),
    ...(onCopied !== 'keep' && { onCopied }),
  };
}

const parseRate = (rate: RateBody): Rate => ({
  limit: rate.limit,
  periodMs: rate.periodMs,
  burst: rate.burst ?? defaultBurst(rate),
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
