import { optional } from '../bytes/layout.ts';
import { findRateRefusal } from '../lifecycle/rate-owners.ts';
import { type QueueResult, refused } from '../results/result.ts';
import {
  SETTINGS,
  TOPIC_NAME,
  type TopicSettings,
  settingsFeature,
} from '../settings/topic-settings.ts';
import { type QueueState, registerTopic } from '../state/queue-state.ts';
import { newTopicRecord } from '../state/topics/topic-record.ts';
import { topicOf } from '../state/topics/topic.ts';
import { defineCommand } from './definition.ts';
import { applySettings } from './update-topic.ts';

export interface CreateTopic {
  readonly kind: 'create-topic';
  /** The topic name, which must be nonempty, well-formed Unicode. Names are compared by code unit, without normalization. */
  readonly topic: string;
  /** Defaults to `defaultTopicSettings`. */
  readonly settings?: TopicSettings;
}

export const CREATE_TOPIC = defineCommand<CreateTopic>({
  kind: 'create-topic',
  number: 1,
  feature: ({ settings }) => (settings === undefined ? 'base' : settingsFeature(settings)),
  effect: 'grows',
  fields: { topic: TOPIC_NAME, settings: optional(1, SETTINGS) },
  apply: createTopic,
});

function createTopic(state: QueueState, { topic: name, settings }: CreateTopic): QueueResult {
  if (state.topics.has(name)) return refused('topic-exists');
  const refusal = settings && findRateRefusal(state, name, settings);
  if (refusal !== undefined) return refusal;
  state.topicsCreated += 1;
  state.slotsUsed += 1;
  const number = state.topicsCreated;
  const origin = { number, slot: state.slotsUsed, name, createdAt: state.at };
  const topic = topicOf(newTopicRecord(origin, settings), state);
  registerTopic(state, topic);
  applySettings(state, topic, topic.settings);
  return { ok: true, kind: 'topic-created', topicNumber: number };
}
