// Tells a topic's `RecentLimit` which limit holds the backlog.
import { hasOwnRates } from '../settings/topic-settings.ts';
import type { QueueState } from '../state/queue-state.ts';
import { type Topic, countWithinRates } from '../state/topics/topic.ts';

/** Records the limit that keeps all ready messages from starting, if one does. Call this when that may change. */
export function noteLimit(state: QueueState, topic: Topic): void {
  const { ready, leases, settings, recentLimit } = topic;
  const { count } = ready;
  if (count === 0) return;
  if (ready.available(1) === 0) recentLimit.note('keys', state.at, count);
  else if (leases.size >= Math.min(settings.concurrency ?? Infinity, settings.limits.maxInFlight))
    recentLimit.note('concurrency', state.at, count);
  else if (hasOwnRates(topic.findRateOwner().settings) && countWithinRates(topic, state) <= 0)
    recentLimit.note('rate', state.at, count);
}

/** Call this before a key's token bucket is refilled. */
export function noteKeyRefill(state: QueueState, topic: Topic, key: string): void {
  if (topic.ready.keys.counts.blockedCount === 0 || !topic.keyRates.find(key)?.waits) return;
  topic.recentLimit.noteKeyRate(state.at);
  noteLimit(state, topic);
}
