import { optional, struct, toBytes, u64From } from '../bytes/layout.ts';
import { refused } from '../results/result.ts';
import { SETTINGS, TOPIC_NAME, type TopicSettings } from '../state/topic-settings.ts';
import type { Topic } from '../state/topic.ts';
import { defineCommand, onTopic } from './definition.ts';

/** Replaces the settings. */
export interface UpdateTopic {
  readonly kind: 'update-topic';
  readonly topic: string;
  readonly settings: TopicSettings;
  /** Refused unless it is this topic, at this version. */
  readonly expected?: TopicVersion;
}

/** One of the topics that ever had a name, and the settings that it had. */
export interface TopicVersion {
  /** Counts the topics ever created, from 1. */
  readonly number: number;
  /** Counts its settings, from 1. */
  readonly version: number;
}

export const TOPIC_VERSION = struct<TopicVersion>({ number: u64From(1), version: u64From(1) });

export const UPDATE_TOPIC = defineCommand<UpdateTopic>({
  kind: 'update-topic',
  number: 7,
  effect: 'grows',
  fields: { topic: TOPIC_NAME, settings: SETTINGS, expected: optional(1, TOPIC_VERSION) },
  apply: onTopic((state, topic, { settings, expected }) => {
    if (!isExpected(topic, expected)) return refused('version-mismatch');
    if (!toBytes(SETTINGS, settings).equals(toBytes(SETTINGS, topic.settings))) {
      topic.settings = settings;
      topic.version += 1;
      state.dirty.touched(topic);
    }
    return { ok: true, kind: 'topic-updated', topicNumber: topic.number, version: topic.version };
  }),
});

export const isExpected = (topic: Topic, expected: TopicVersion = topic): boolean =>
  expected.number === topic.number && expected.version === topic.version;
