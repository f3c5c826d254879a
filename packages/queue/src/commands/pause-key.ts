import { BOOLEAN, textWithin } from '../bytes/layout.ts';
import { pauseKey, resumeKey } from '../lifecycle/key-pauses.ts';
import { KEY_BYTES_MAX } from '../limits.ts';
import { refused } from '../results/result.ts';
import { TOPIC_NAME } from '../settings/topic-settings.ts';
import { defineCommand, onTopic } from './definition.ts';

/** Pauses or resumes the delivery of one key's messages. Resuming also ends a pause that a consumer has asked for. */
export interface PauseKey {
  readonly kind: 'pause-key';
  readonly topic: string;
  readonly key: string;
  readonly paused: boolean;
}

export const PAUSE_KEY = defineCommand<PauseKey>({
  kind: 'pause-key',
  number: 50,
  feature: () => 'pausedKeys',
  // Like the pause of a topic, it must work during an incident that has filled the disk.
  effect: 'shrinks',
  fields: { topic: TOPIC_NAME, key: textWithin(1, KEY_BYTES_MAX), paused: BOOLEAN },
  apply: onTopic((state, topic, { key, paused }) => {
    if (!paused) resumeKey(state, topic, key);
    else if (!pauseKey(state, topic, key)) return refused('too-many-paused-keys');
    return { ok: true, kind: 'topic-paused', topicNumber: topic.number };
  }),
});
