import { has } from '@rrmq/contract/features';
import { type QueueView, type TopicSettings, defaultTopicSettings } from '@rrmq/queue';
import type { Retention } from '@rrmq/queue/internal';
import type { SimRandom } from '@rrmq/raft/testing';

/** The topics that use job features. The last one subscribes to the one before it. */
export const JOB_TOPICS = ['render', 'upload', 'notify'] as const;

export const JOB_SCHEDULE = 'poll';

export const isJobTopic = (name: string): boolean => JOB_TOPICS.some((each) => each === name);

/** Whether a node has applied the raise of the cluster version. A node that has just joined may not have. */
export const supportsJobs = (view: QueueView): boolean => has(view, 'jobs');

/** Returns random settings. The bounds are small, so that each one takes effect within a few seconds. */
export function jobSettings(random: SimRandom, view: QueueView): TopicSettings {
  const plain: TopicSettings = {
    ...defaultTopicSettings,
    leaseMs: 1_000,
    maxFailures: random.pick([1, 2, 3]),
    backoff: { initialMs: random.pick([0, 100, 100]), maxMs: 400 },
    onExpiry: random.pick(['dead-letter', 'discard']),
    dedupMs: random.pick([1_500, 300_000]),
    limits: {
      ...defaultTopicSettings.limits,
      maxMessages: random.pick([8, 20, 20]),
      overflow: random.pick(['reject', 'reject', 'drop-oldest', 'dead-letter']),
    },
  };
  if (!supportsJobs(view)) return plain;
  return {
    ...plain,
    ...(random.chance(0.2) && { maxFailures: Infinity }),
    ...(random.chance(0.5) && { backoff: { ...plain.backoff, jitter: random.pick([0.25, 1]) } }),
    ...(random.chance(0.85) && { retention: retentionOf(random) }),
  };
}

const retentionOf = (random: SimRandom): Retention =>
  random.pick<Retention>([
    { maxMessages: 2 },
    { maxMessages: 8, completedMs: 60_000 },
    { maxBytes: 100 },
    { completedMs: 1_000 },
    { completedMs: 2_500, maxBytes: 60_000 },
  ]);
