/*
 * Chooses the key of the next batch, for a consumer that lets its batches fill up. The messages stay ready meanwhile, so
 * a key's batch fills no matter how many consumers there are. The leader writes its choice to the log, so these rules
 * can change without a new cluster version.
 */
import { readable } from '../observations/write-only.ts';
import { leasableIn } from '../state/limits/delivery-limits.ts';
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
  { max, fillMs, now, taken, isSettling }: BatchSearch,
): DueBatch | undefined {
  // In a topic that takes turns, the leader applies the rates to the batch that this search chooses.
  const takesTurns = findTurnOwner(state, topic) !== undefined;
  if ((takesTurns ? countUnlimited(topic) : availableIn(topic, state)) === 0) return undefined;
  if (taken.length > 0 && taken.length * max >= leasableIn(topic, state)) return undefined;
  const expiresAt = readable(topic.firstExpiry).find(state.due, topic.slot, now + EXPIRY_MARGIN_MS);
  const urgentAt = expiresAt - EXPIRY_MARGIN_MS;
  const next: DueBatch = { choice: { kind: 'next' }, at: now };
  if (topic.ready.keys.counts.waiting - taken.length > FILLING_KEYS_MAX) return next;
  // A batch in flight may have the message that expires.
  if (urgentAt <= now) return taken.length === 0 ? next : undefined;
  // The key of such a batch is not known yet.
  if (taken.some(({ kind }) => kind === 'next')) return undefined;
  const bounds = readable(topic.ready.bounds);
  // The key that a command leases or unblocks may have a further batch with a higher priority.
  if ((isSettling || taken.length > 0) && !bounds.hasOnePriority) return undefined;
  // The outcome of a step may release a job with any priority.
  if (isSettling && topic.jobs?.hasSteps === true && state.flows.record.rows > 0) return undefined;
  const notBefore = bounds.findNotBefore(max, fillMs);
  if (notBefore > now) return { ...next, at: Math.min(notBefore, urgentAt) };
  const takenKeys = new Set(taken.map((each) => (each.kind === 'key' ? each.key : undefined)));
  const findDueAt = ({ first }: ReadyGroup): number => topic.live.get(first).publishedAt + fillMs;
  let oldest: ReadyGroup | undefined;
  let count = 0;
  for (const group of topic.ready.listGroups()) {
    if (takenKeys.has(group.key)) continue;
    if (oldest === undefined && findDueAt(group) <= now) return toBatch(group, now);
    if (group.count >= max)
      return toBatch(oldest !== undefined && findDueAt(oldest) <= now ? oldest : group, now);
    if (oldest === undefined || group.first < oldest.first) oldest = group;
    count = Math.max(count, group.count);
  }
  if (oldest === undefined) return undefined;
  const { publishedAt } = topic.live.get(oldest.first);
  if (taken.length === 0) bounds.reset({ count, first: oldest.first, publishedAt });
  return toBatch(oldest, Math.min(publishedAt + fillMs, urgentAt));
}

const toBatch = ({ key }: ReadyGroup, at: number): DueBatch => ({
  choice: key === undefined ? { kind: 'keyless' } : { kind: 'key', key },
  at,
});
