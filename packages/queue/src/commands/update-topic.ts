import { optional, struct, toBytes, u64From } from '../bytes/layout.ts';
import { applyDeadRetention } from '../lifecycle/dead-retention.ts';
import { startReview } from '../lifecycle/key-review.ts';
import { findRateRefusal } from '../lifecycle/rate-owners.ts';
import { refused } from '../results/result.ts';
import { KEY_SETTINGS, defaultKeySettings } from '../settings/limit-settings.ts';
import {
  SETTINGS,
  TOPIC_NAME,
  type TopicSettings,
  hasJobSettings,
  hasWorkflowSettings,
  settingsFeature,
} from '../settings/topic-settings.ts';
import { NO_JOB_DATA } from '../state/jobs/job-data.ts';
import { ensureJobCounters } from '../state/jobs/topic-jobs.ts';
import { spendTopicRate } from '../state/limits/delivery-limits.ts';
import { carryMeters, readMeters } from '../state/limits/metered-rates.ts';
import type { QueueState } from '../state/queue-state.ts';
import { type Topic, hasKeyedReady } from '../state/topics/topic.ts';
import { recordUse } from '../versions.ts';
import { defineCommand, onTopic } from './definition.ts';

/** Replaces all settings of a topic. */
export interface UpdateTopic {
  readonly kind: 'update-topic';
  readonly topic: string;
  readonly settings: TopicSettings;
  /** If set, the command is rejected unless the topic has this number and version. */
  readonly expected?: TopicVersion;
}

/** Identifies one version of a topic's settings. The topic number distinguishes a recreated topic from its predecessor. */
export interface TopicVersion {
  /** Unique topic number, assigned in creation order starting at 1. */
  readonly number: number;
  /** Version of the settings, starting at 1. */
  readonly version: number;
}

export const TOPIC_VERSION = struct<TopicVersion>({ number: u64From(1), version: u64From(1) });

export const UPDATE_TOPIC = defineCommand<UpdateTopic>({
  kind: 'update-topic',
  number: 7,
  feature: ({ settings }) => settingsFeature(settings),
  // Lowering a retention, a limit or a time to live frees space, and new settings only replace the old ones.
  effect: 'shrinks',
  fields: { topic: TOPIC_NAME, settings: SETTINGS, expected: optional(1, TOPIC_VERSION) },
  apply: onTopic((state, topic, { settings, expected }) => {
    if (!matchesVersion(topic, expected)) return refused('version-mismatch');
    // Sorting the queues of all keys again would take unbounded time.
    if (settings.keys?.byPriority !== topic.settings.keys?.byPriority && hasKeyedReady(topic))
      return refused('keyed-backlog');
    const refusal = findRateRefusal(state, topic.name, settings);
    if (refusal !== undefined) return refusal;
    if (!toBytes(SETTINGS, settings).equals(toBytes(SETTINGS, topic.settings))) {
      topic.version += 1;
      applySettings(state, topic, settings);
    }
    return { ok: true, kind: 'topic-updated', topicNumber: topic.number, version: topic.version };
  }),
});

/**
 * Applies new settings. If the per-key limits have changed, this starts a background task that rechecks which keys are
 * blocked, and performs the task's first step.
 */
export function applySettings(state: QueueState, topic: Topic, settings: TopicSettings): void {
  const keysOf = ({ keys = defaultKeySettings }: TopicSettings) => toBytes(KEY_SETTINGS, keys);
  const haveKeysChanged = !keysOf(settings).equals(keysOf(topic.settings));
  // Refill the token bucket at the old rate before switching to the new rate.
  spendTopicRate(state, topic, 0);
  // Requests cannot keep waiting for messages that will not be retained.
  if (topic.settings.retention && !settings.retention) state.outcomes?.all();
  const maxBytesOf = ({ retention }: TopicSettings) => retention?.maxBytes ?? Infinity;
  if (state.counting && topic.jobs?.hasSteps && maxBytesOf(settings) < maxBytesOf(topic.settings))
    topic.jobData = { ...(topic.jobData ?? NO_JOB_DATA), limitsEarlier: true };
  switchRates(state, topic, settings);
  topic.settings = settings;
  topic.recentLimit.forget();
  state.dirty.touched(topic);
  if (hasJobSettings(settings)) ensureJobCounters(topic);
  state.retentionTimers.update(topic);
  applyDeadRetention(state, topic);
  // A late ack can briefly exceed the concurrency of a key.
  if (hasWorkflowSettings(settings) || settings.lateAcks) {
    recordUse(state, 'deliveryLimits');
    topic.limiting ??= { bucket: undefined, review: undefined };
  }
  spendTopicRate(state, topic, 0);
  if (haveKeysChanged) startReview(state, topic);
}

/** Moves a topic to its new owner, and carries the usage of its own `rates` over to the new ones. */
function switchRates(state: QueueState, topic: Topic, { rates, rateFrom }: TopicSettings): void {
  const { at, rateSharers } = state;
  const { name, version, settings } = topic;
  topic.meters = carryMeters(readMeters(topic, at), rates, { at, version });
  if (settings.rateFrom !== undefined) rateSharers.delete(settings.rateFrom, name);
  if (rateFrom !== undefined) rateSharers.add(rateFrom, name);
}

export const matchesVersion = (topic: Topic, expected: TopicVersion = topic): boolean =>
  expected.number === topic.number && expected.version === topic.version;
