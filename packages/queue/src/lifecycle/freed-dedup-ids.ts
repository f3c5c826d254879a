// Frees the dedup ID of a job that will never run, so that the job cannot suppress a later publish.
import { has } from '@rrmq/contract/features';
import type { JobIdentity } from '../message/job-fields.ts';
import { headFieldsIn } from '../message/message-encoding.ts';
import type { MessageMeta } from '../message/message.ts';
import { identityOf } from '../state/jobs/job-index.ts';
import { ensureJobCounters } from '../state/jobs/topic-jobs.ts';
import { type QueueState, topicByNumber } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';

/**
 * The outbox generates an ID with this prefix for each row. A second publish of such an ID can only be the relay's retry,
 * which must not bring back a canceled job.
 */
const OUTBOX_ID_PREFIX = 'rrmq-outbox-';

/** Returns whether a dedup ID stays reserved for its whole window, even if its job is removed. */
export const keepsWindow = ({ settings }: Topic, dedupId: string): boolean =>
  settings.dedupStrict === true || dedupId.startsWith(OUTBOX_ID_PREFIX);

/** Frees the dedup ID of a live message or a dead letter. Call this just before the job is removed without completing. */
export function freeIdOfRemoved(state: QueueState, topic: Topic, meta: MessageMeta): void {
  if (!has(state, 'freedDedupIds')) return;
  const { sequence, dedupId, hasUnreadId = false } = meta;
  // A redriven or moved job has its dedup ID only in its links.
  if (dedupId === undefined && !hasUnreadId && !state.jobIndex.isLinked(topic, sequence)) return;
  const head = topic.live.find(sequence)?.head();
  const fields = head ? headFieldsIn(head, sequence) : topic.dead.find(sequence)?.message;
  if (fields === undefined || fields.job?.dedupUntil !== undefined) return;
  const identity = identityOf(topic.number, fields);
  const home = topicByNumber(state, identity.topicNumber);
  if (home !== undefined && identity.dedupId !== undefined && !keepsWindow(home, identity.dedupId))
    freeDedupId(state, identity);
}

/** Frees a job's dedup ID in the topic that the job was published to, unless a newer job has the ID. */
export function freeDedupId(state: QueueState, identity: JobIdentity): void {
  const home = topicByNumber(state, identity.topicNumber);
  if (home === undefined) return;
  allowLeftoverTimers(state, home);
  state.dedup.free(home.slot, identity);
}

/** Creates a topic's job counters. Store verification accepts a dedup timer without an ID only if they exist. */
export function allowLeftoverTimers(state: QueueState, topic: Topic): void {
  ensureJobCounters(topic);
  state.dirty.touched(topic);
}
