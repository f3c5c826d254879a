import { optional } from '../bytes/layout.ts';
import { type QueueResult, refused } from '../results/result.ts';
import type { QueueState } from '../state/queue-state.ts';
import { TOPIC_NAME } from '../state/topic-settings.ts';
import { type Topic, liveCount } from '../state/topic.ts';
import { RowKind, slotPrefix } from '../store/keys.ts';
import { defineCommand, onTopic } from './definition.ts';
import { endRedrivesTo } from './redrive.ts';
import { endSubscriptions } from './subscribe.ts';
import { TOPIC_VERSION, type TopicVersion, isExpected } from './update-topic.ts';

/** Removes a topic and all that is in it. */
export interface DeleteTopic {
  readonly kind: 'delete-topic';
  readonly topic: string;
  /** Refused unless it is this topic, at this version. */
  readonly expected?: TopicVersion;
}

export const DELETE_TOPIC = defineCommand<DeleteTopic>({
  kind: 'delete-topic',
  number: 8,
  effect: 'shrinks',
  fields: { topic: TOPIC_NAME, expected: optional(1, TOPIC_VERSION) },
  apply: onTopic(deleteTopic),
});

/** What the topic had in the store is removed later, in small steps (`Sweeper`): nobody sees it any more. */
function deleteTopic(state: QueueState, topic: Topic, { expected }: DeleteTopic): QueueResult {
  if (!isExpected(topic, expected)) return refused('version-mismatch');
  const { number: topicNumber, slot, dead } = topic;
  const messages = liveCount(topic) + dead.count;
  topic.leases.end();
  state.topics.delete(topic.name);
  state.slots.delete(slot);
  state.numbers.delete(topic);
  state.busy.delete(topic);
  state.refills.note(slot, undefined);
  endRedrivesTo(state, topic);
  endSubscriptions(state, topic);
  state.dirty.forget(topic);
  state.producers.forgetSlot(slot);
  state.deletedTopics.set(slot, state.index);
  state.rows.put(slotPrefix(RowKind.deletedTopic, slot), Buffer.alloc(0));
  return { ok: true, kind: 'topic-deleted', topicNumber, messages };
}
