import { has } from '@rrmq/contract/features';
import type { JobIdentity } from '../../src/message/job-fields.ts';
import { type ModelMessage, originalOf } from './model-message.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

/** Returns whether the removal of a job frees its dedup ID in the topic that the job was published to. */
export const isFreedByRemoval = (
  state: ReferenceState,
  home: ReferenceTopic,
  id: string,
): boolean =>
  has(state, 'freedDedupIds') && !home.settings.dedupStrict && !id.startsWith('rrmq-outbox-');

export function freeIdOfDiscarded(
  state: ReferenceState,
  topic: ReferenceTopic,
  { message }: ModelMessage,
): void {
  const identity = originalOf(topic.number, message);
  const home = state.topics.find(({ number }) => number === identity.topicNumber);
  if (home === undefined || identity.dedupId === undefined || message.job?.dedupUntil) return;
  if (isFreedByRemoval(state, home, identity.dedupId)) freeDedupId(state, identity);
}

export function freeDedupId(
  { topics }: ReferenceState,
  { topicNumber, sequence, dedupId }: JobIdentity,
): void {
  const topic = topics.find(({ number }) => number === topicNumber);
  if (topic === undefined) return;
  topic.usesJobs = true;
  for (const each of topic.remembered)
    if (each.sequence === sequence && each.id === dedupId) each.isDropped = true;
}
