import { type TopicSettings, defaultTopicSettings } from '@rrmq/queue';
import { type Rate, defaultKeySettings } from '@rrmq/queue/internal';
import type { SimRandom } from '@rrmq/raft/testing';

/** Subscriptions usually copy messages from earlier topics in this list to later ones. */
export const WORKFLOW_TOPICS = ['orders', 'billing', 'mails', 'archive'] as const;

/** Message keys. There are only a few, so that each key reaches its rate and concurrency limits. */
export const KEYS = ['ann', 'bob', 'cy'] as const;

/** Values of the `color` attribute, which subscription filters match on. */
export const COLORS = ['red', 'green', 'blue'] as const;

/**
 * Size range for large message bodies. The queue stores bodies over 1 KB separately, and packs smaller ones into shared
 * pages.
 */
const LARGE_BYTES = [1_100, 1_600] as const;

/** Creates a message body that starts with `name`. With probability `largeShare`, the body is padded to a large size. */
export function bodyOf(random: SimRandom, name: string, largeShare: number): Buffer {
  const bytes = random.chance(largeShare) ? random.between(...LARGE_BYTES) : 0;
  return Buffer.from(name.padEnd(bytes, '.'));
}

/** Returns random topic settings with limits that clients can reach within a few seconds. */
export function workflowSettings(random: SimRandom): TopicSettings {
  return {
    ...defaultTopicSettings,
    leaseMs: random.pick([1_000, 3_000]),
    maxFailures: random.pick([2, 5]),
    backoff: { initialMs: random.pick([0, 300]), maxMs: 800 },
    ttlMs: random.pick([undefined, undefined, undefined, 3_000]),
    limits: {
      ...defaultTopicSettings.limits,
      maxMessages: random.pick([undefined, undefined, 8, 20]),
      maxBytes: random.pick([undefined, undefined, undefined, 4_000]),
      maxMessageBytes: random.chance(0.1) ? 1_300 : undefined,
      overflow: random.pick(['reject', 'reject', 'drop-oldest', 'dead-letter']),
    },
    ...(random.chance(0.15) && { onCopied: 'remove' }),
    ...deliveryLimits(random),
  };
}

/** Turns on `keys.byPriority`, which excludes eviction. */
export const withKeyPriorities = (settings: TopicSettings): TopicSettings => ({
  ...settings,
  limits: { ...settings.limits, overflow: 'reject' },
  keys: { ...(settings.keys ?? defaultKeySettings), byPriority: true },
});

type DeliveryLimits = Pick<TopicSettings, 'concurrency' | 'rate' | 'keys'>;

export function deliveryLimits(random: SimRandom): DeliveryLimits {
  const concurrency = () => random.pick([1, 2, 2, 3, null]);
  const rate = () => (random.chance(0.4) ? rateOf(random, 2) : null);
  const exceptions = KEYS.filter(() => random.chance(0.25)).map((key) => ({
    key,
    concurrency: random.chance(0.7) ? concurrency() : undefined,
    rate: random.chance(0.5) ? rate() : undefined,
  }));
  return {
    ...(random.chance(0.3) && { concurrency: random.between(1, 5) }),
    ...(random.chance(0.3) && { rate: rateOf(random, 4) }),
    ...(random.chance(0.85) && { keys: { concurrency: concurrency(), rate: rate(), exceptions } }),
  };
}

function rateOf(random: SimRandom, max: number): Rate {
  // With such a short period, a burst of 2 is the default, so the limit applies to every period.
  if (random.chance(0.3)) return { limit: 2, periodMs: 190, burst: 2 };
  const [limit, periodMs] = [random.between(1, max), random.pick([700, 1_000, 3_000])];
  return { limit, periodMs, burst: random.between(1, max) };
}
