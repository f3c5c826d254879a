import { has } from '@rrmq/contract/features';
import { byBytes } from './rate-limits.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

export function reviewKey(topic: ReferenceTopic, key: string, at: number): void {
  topic.useKey(key, at);
  topic.updateBlocked(key);
}

/** Rechecks up to `limit` keys after their limits have changed, and returns the number of keys checked. */
export function stepOfReview(topic: ReferenceTopic, at: number, limit: number): number {
  const { reviewing } = topic;
  if (reviewing === undefined) return 0;
  reviewing.nextAt = at;
  const leased = topic
    .leased()
    .filter(({ message }) => reviewing.key === '' && message.sequence > reviewing.sequence);
  const keys = [...topic.keyUses.keys()].filter((key) => byBytes(key, reviewing.key) > 0);
  for (const { message } of leased.slice(0, limit)) {
    topic.updateBlocked(message.key);
    reviewing.sequence = message.sequence;
  }
  for (const key of keys.toSorted(byBytes).slice(0, Math.max(limit - leased.length, 0))) {
    reviewKey(topic, key, at);
    reviewing.key = key;
  }
  if (leased.length + keys.length < limit) topic.reviewing = undefined;
  return Math.min(leased.length + keys.length, limit);
}

/** Rechecks a key that is in use while the topic's keys are being rechecked. */
export function reviewInUse(
  state: ReferenceState,
  topic: ReferenceTopic,
  key: string | undefined,
): void {
  if (key === undefined || topic.reviewing === undefined || !has(state, 'deliveryDuringKeyReview'))
    return;
  reviewKey(topic, key, state.at);
}
