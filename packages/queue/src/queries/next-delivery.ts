import { deliverablePerKey } from '../state/limits/delivery-limits.ts';
import type { QueueState } from '../state/queue-state.ts';
import { DueKind } from '../state/timers.ts';
import { type Topic, availableIn } from '../state/topics/topic.ts';
import { findNextHold } from './rates.ts';

/** Number of timers that a search for a key's refill reads. All topics share one list, and a receive request waits for it. */
const TIMER_READS_MAX = 200;

/** See `ObstaclesView.nextDeliveryAt`. */
export function findNextDelivery(state: QueueState, topic: Topic): number | undefined {
  if (availableIn(topic, state) > 0) return state.at;
  const { paused, ready } = topic;
  if (paused.receiving || ready.count === 0) return undefined;
  const hasFreeKey = ready.available(deliverablePerKey(topic)) > 0;
  const keyAt = (hasFreeKey ? undefined : findKeyRefill(state, topic)) ?? state.at;
  const topicAt = findNextHold(topic, state.at)?.startsAt ?? state.at;
  const at = Math.max(keyAt, topicAt);
  // If the rates allow a message already, its key or a concurrency limit holds it back.
  return at > state.at ? at : undefined;
}

function findKeyRefill({ due }: QueueState, { settings, ready, slot }: Topic): number | undefined {
  const { keys } = settings;
  if (keys === undefined || ready.keys.counts.blockedCount === 0) return undefined;
  if (![keys, ...keys.exceptions].some(({ rate }) => rate)) return undefined;
  const timers = due.listFrom(0, TIMER_READS_MAX);
  return timers.find((each) => each.slot === slot && each.kind === DueKind.keyRate)?.at;
}
