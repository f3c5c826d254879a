// Keeps every `rateFrom` pointing at a topic with rates of its own, so that no topic loses its limit unnoticed.
import type { Refused } from '../results/result.ts';
import { type TopicSettings, hasOwnRates } from '../settings/topic-settings.ts';
import type { QueueState } from '../state/queue-state.ts';

/** Returns why a topic cannot get these settings. Without `settings`, it returns why the topic cannot be deleted. */
export function findRateRefusal(
  { topics, rateSharers }: QueueState,
  name: string,
  settings: TopicSettings | undefined,
): Refused | undefined {
  const { rateFrom } = settings ?? {};
  const keepsRates = settings !== undefined && hasOwnRates(settings);
  // The order of the index depends on when a node has started.
  const [sharer] = keepsRates ? [] : [...rateSharers.of(name)].toSorted();
  if (sharer !== undefined) return { ok: false, code: 'rate-in-use', topic: sharer };
  if (rateFrom === undefined) return undefined;
  const owner = topics.get(rateFrom);
  if (rateFrom !== name && owner === undefined)
    return { ok: false, code: 'unknown-target', topic: rateFrom };
  if (rateFrom === name || owner === undefined || !hasOwnRates(owner.settings))
    return { ok: false, code: 'invalid-rate-owner', topic: rateFrom };
  return undefined;
}
