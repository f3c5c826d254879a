import { optional } from '../bytes/layout.ts';
import { queueCancellation } from '../compat/closed-topics.ts';
import { findRateRefusal } from '../lifecycle/rate-owners.ts';
import { type QueueResult, refused } from '../results/result.ts';
import { TOPIC_NAME } from '../settings/topic-settings.ts';
import { type QueueState, abandonSlot } from '../state/queue-state.ts';
import { type Topic, liveCount } from '../state/topics/topic.ts';
import { defineCommand, onTopic } from './definition.ts';
import { endRedrivesTo } from './redrive.ts';
import { endSubscriptions } from './subscribe.ts';
import { TOPIC_VERSION, type TopicVersion, matchesVersion } from './update-topic.ts';

/** Deletes a topic and all its messages. */
export interface DeleteTopic {
  readonly kind: 'delete-topic';
  readonly topic: string;
  /** If set, the command is rejected unless the topic has this number and version. */
  readonly expected?: TopicVersion;
}

export const DELETE_TOPIC = defineCommand<DeleteTopic>({
  kind: 'delete-topic',
  number: 8,
  feature: () => 'base',
  effect: 'shrinks',
  fields: { topic: TOPIC_NAME, expected: optional(1, TOPIC_VERSION) },
  apply: onTopic(deleteTopic),
});

/**
 * Deletes a topic. Its stored data becomes unreachable immediately, and the `Sweeper` removes the data later in small
 * steps.
 */
function deleteTopic(state: QueueState, topic: Topic, { expected }: DeleteTopic): QueueResult {
  if (!matchesVersion(topic, expected)) return refused('version-mismatch');
  const refusal = findRateRefusal(state, topic.name, undefined);
  if (refusal !== undefined) return refusal;
  const { number: topicNumber, slot, dead } = topic;
  const messages = liveCount(topic) + dead.count;
  topic.leases.end();
  state.topics.delete(topic.name);
  state.slots.delete(slot);
  state.numbers.delete(topic);
  state.busy.delete(topic);
  state.refills.note(slot, undefined);
  const { rateFrom } = topic.settings;
  if (rateFrom !== undefined) state.rateSharers.delete(rateFrom, topic.name);
  endRedrivesTo(state, topic);
  endSubscriptions(state, topic);
  state.dirty.forget(topic);
  state.producers.forgetSlot(slot);
  state.dedup.paged.forgetSlot(slot);
  state.retentionTimers.delete(slot);
  state.deadTimers.delete(slot);
  abandonSlot(state, slot);
  const { flows } = state;
  if (topic.jobs?.hasSteps === true && flows.record.rows > 0)
    queueCancellation(state, { kind: 'scan', flow: flows.record.created, next: 0 });
  state.outcomes?.all();
  return { ok: true, kind: 'topic-deleted', topicNumber, messages };
}
