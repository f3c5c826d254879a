/*
 * Chooses the key of the next batch, for a consumer that lets its batches fill up. The messages stay ready meanwhile, so
 * a key's batch fills no matter how many consumers there are. The leader writes its choice to the log, so these rules
 * can change without a new cluster version.
 */
import { readable } from '../observations/write-only.ts';
import type { ReadyGroup } from '../state/messages/ready.ts';
import type { QueueState } from '../state/queue-state.ts';
import { type Topic, availableIn, countUnlimited } from '../state/topics/topic.ts';
import type { BatchSearch, DueBatch } from '../views/queue-view.ts';
import { findTurnOwner } from './rates.ts';

/** How long before a message's expiry the batches of its topic stop waiting. That leaves time for a failover. */
const EXPIRY_MARGIN_MS = 2000;

/** With more waiting keys, batches do not wait, because a search could no longer find the full ones. */
export const FILLING_KEYS_MAX = 1000;

/** See `QueueView.findDueBatch`. */
export function findDueBatch(
  state: QueueState,
  topic: Topic,
  { max, fillMs, now }: BatchSearch,
): DueBatch | undefined {
  // In a topic that takes turns, the leader applies the rates to the batch that this search chooses.
  const takesTurns = findTurnOwner(state, topic) !== undefined;
  if ((takesTurns ? countUnlimited(topic) : availableIn(topic, state)) === 0) return undefined;
  const expiresAt = readable(topic.firstExpiry).find(state.due, topic.slot, now + EXPIRY_MARGIN_MS);
  const urgentAt = expiresAt - EXPIRY_MARGIN_MS;
  if (urgentAt <= now || topic.ready.keys.counts.waiting > FILLING_KEYS_MAX)
    return { choice: { kind: 'next' }, at: now };
  const findDueAt = ({ first }: ReadyGroup): number => topic.live.get(first).publishedAt + fillMs;
  let oldest: ReadyGroup | undefined;
  for (const group of topic.ready.listGroups()) {
    if (oldest === undefined && findDueAt(group) <= now) return toBatch(group, now);
    if (group.count >= max)
      return toBatch(oldest !== undefined && findDueAt(oldest) <= now ? oldest : group, now);
    if (oldest === undefined || group.first < oldest.first) oldest = group;
  }
  return oldest && toBatch(oldest, Math.min(findDueAt(oldest), urgentAt));
}

const toBatch = ({ key }: ReadyGroup, at: number): DueBatch => ({
  choice: key === undefined ? { kind: 'keyless' } : { kind: 'key', key },
  at,
});
