// Describes the recent activity of a topic and its jobs.
import { startOf } from '../lifecycle/extend-lease.ts';
import { readable } from '../observations/write-only.ts';
import { type Moment, countFreeLeases } from '../state/limits/delivery-limits.ts';
import type { QueueState } from '../state/queue-state.ts';
import { type Topic, availableIn, countWithinRates } from '../state/topics/topic.ts';
import type { TopicActivity } from '../views/queue-view.ts';

/**
 * Returns a topic's recent activity. `applied` describes the last applied entry, and is used to count the
 * messages that are held back.
 */
export function activityOf(
  topic: Topic,
  at: number,
  applied: Moment,
  withOldestReady: boolean,
): TopicActivity {
  const { live, rates, counters, ready } = topic;
  const now = Math.max(at, applied.at);
  // No entry advances log time when `rates` allow a job again.
  const ratesAt = topic.findRateOwner().meters === undefined ? applied.at : now;
  const isOpen =
    countFreeLeases(topic) > 0 &&
    countWithinRates(topic, { at: ratesAt, version: applied.version }) > 0;
  return {
    heldBack: isOpen ? ready.keys.counts.blockedCount : ready.count,
    available: availableIn(topic, { at: now, version: applied.version }),
    copiesMade: readable(topic.localCounts).copiesMade,
    oldestCompletedAt: topic.jobs?.oldestAt || undefined,
    oldestPublishedAt: live.oldest()?.publishedAt,
    oldestReadyAt: withOldestReady ? findOldestReady(topic)?.readyAt : undefined,
    rates: readable(rates).at(now, counters),
  };
}

/** Returns the message that has been ready longest. See `TopicActivity.oldestReadyAt`. */
export function findOldestReady(topic: Topic): { sequence: number; readyAt: number } | undefined {
  const { ready, live } = topic;
  const times = readable(ready.times);
  const { fresh, returned } = ready.findFirstKeyless();
  // The queue of a key does not record which of its messages have returned.
  const keyed = ready.keys.counts.count > 0 ? times.search(topic) : undefined;
  const candidates = [...fresh, ...returned, keyed, times.firstReturned()]
    .filter((sequence) => sequence !== undefined)
    .map((sequence) => {
      const since = fresh.includes(sequence) ? 0 : times.sinceReturn(sequence);
      return { sequence, readyAt: Math.max(live.get(sequence).publishedAt, since) };
    });
  return candidates.toSorted((a, b) => a.readyAt - b.readyAt)[0];
}

/** See `QueueView.attemptStart`. */
export function findAttemptStart(
  state: QueueState,
  topic: Topic,
  sequence: number,
  orPrefetch: boolean,
): number | undefined {
  const noted = readable(state.attemptStarts).find(topic.slot, sequence);
  const lease = topic.leases.get(sequence);
  if (lease === undefined) return noted?.at;
  if (lease.prefetched && !orPrefetch) return undefined;
  const at = startOf(state, topic, lease);
  return noted?.delivery === lease.history.deliveries ? Math.min(noted.at, at) : at;
}
