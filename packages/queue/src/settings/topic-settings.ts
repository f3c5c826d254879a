import { FEATURES, type Feature, has, newerFeature } from '@rrmq/contract/features';
import type { ByteReader } from '../bytes/byte-reader.ts';
import type { ByteSink } from '../bytes/byte-writer.ts';
import {
  BOOLEAN,
  type Layout,
  TEXT,
  U64,
  U64_OR_NONE,
  listOf,
  maybe,
  struct,
  textWithin,
  u32Within,
  u64Within,
  where,
} from '../bytes/layout.ts';
import {
  COMPLETED_MS_MAX,
  COMPLETED_MS_MIN,
  DEDUP_MS_MAX,
  DELAY_MS_MAX,
  FAILURES_MAX,
  IN_FLIGHT_MAX,
  LEASE_MS_MAX,
  LEASE_MS_MIN,
  TAGS_BYTES_MAX,
  TAGS_MAX,
  TTL_MS_MAX,
} from '../limits.ts';
import { JITTER } from '../message/job-fields.ts';
import { KEY_SETTINGS, type KeySettings, RATE, type Rate } from './limit-settings.ts';

/** The complete settings of a topic. Callers fill in omitted values from `defaultTopicSettings`. */
export interface TopicSettings {
  /** Default lease duration for receive requests, from `LEASE_MS_MIN` to `LEASE_MS_MAX`. */
  readonly leaseMs: number;
  /** Number of failures after which a message is dead-lettered, from 1 to `FAILURES_MAX`, or `Infinity`. */
  readonly maxFailures: number;
  /**
   * The retry delay for a nack that does not specify one. After the nth failure, it is `initialMs * 2 ** (n - 1)`,
   * capped at `maxMs`. Both values range from 0 to `DELAY_MS_MAX`, and `initialMs` must not exceed `maxMs`.
   * `jitter`, from 0 to 1, is the largest fraction by which a delay is shortened at random.
   */
  readonly backoff: {
    readonly initialMs: number;
    readonly maxMs: number;
    readonly jitter?: number;
  };
  /** Default time to live of messages, counted from when they are due, from 1 to `TTL_MS_MAX`. If `undefined`, messages do not expire by default. */
  readonly ttlMs: number | undefined;
  /** What happens to a message when its time to live expires. */
  readonly onExpiry: 'dead-letter' | 'discard';
  /**
   * How long a `dedupId` is remembered after the publish, from 0 to `DEDUP_MS_MAX`. The ID is also remembered for as
   * long as the message with that ID is in the topic.
   */
  readonly dedupMs: number;
  readonly limits: TopicLimits;
  /** Maximum number of messages leased at the same time, from 1 to `IN_FLIGHT_MAX`. Defaults to `limits.maxInFlight`. */
  readonly concurrency?: number;
  /** Rate limit for all deliveries from the topic, including pops. Unlimited by default. */
  readonly rate?: Rate;
  /** Per-key limits. Defaults to `defaultKeySettings`. */
  readonly keys?: KeySettings;
  /**
   * If set, a job holds a key with a concurrency of 1 while it waits for a child, unless `keys.byPriority` is set. This is
   * not a part of `keys`, because most topics have it and must not pay for the state of limits.
   */
  readonly holdsKeysDuringCalls?: true;
  /**
   * If set, a message is removed from this topic as soon as it is copied to a subscriber. By default, the message stays
   * in this topic. `remove-all` also removes the messages that no subscriber takes.
   */
  readonly onCopied?: 'remove' | 'remove-all';
  /** If set, acked messages are kept in the state `completed`. */
  readonly retention?: Retention;
  /** If set, a message that runs out of attempts or is rejected moves to another topic. */
  readonly deadLetterTo?: DeadLetterTarget;
  /** If set, a delivery can be acked or extended after its lease has ended, unless the message was delivered again. */
  readonly lateAcks?: true;
  /** If set, a dedup ID expires after `dedupMs` even if its message is still in the topic, and a full purge forgets it. */
  readonly dedupStrict?: true;
  /** The delay of new messages that set none, from 1 to `DELAY_MS_MAX`. */
  readonly delayMs?: number;
  /** 1 to `TAGS_MAX` tags of at most `TAGS_BYTES_MAX` in total, sorted by name in UTF-16 code unit order. */
  readonly tags?: readonly Tag[];
  /** If set, expired leases are not failures, and this many of them dead-letter a message. From 1 to `FAILURES_MAX`. */
  readonly maxCrashes?: number;
  /** If set, the dead letters that died first are removed when they exceed a bound. */
  readonly deadRetention?: DeadRetention;
  /** If set, each death also adds a copy of the message to another topic. */
  readonly copyDeadTo?: { readonly topic: string };
  /** If set, replaces the default thresholds of the problem list. The queue only stores them. */
  readonly alerts?: Alerts;
}

/** Shares range from 0 to 1, and durations from 1 to `DELAY_MS_MAX`. `null` turns a rule off. */
interface Alerts {
  readonly maxDeadShare: number | null;
  readonly maxFailedShare: number | null;
  readonly maxWaitMs: number | null;
  readonly maxSkippedMs: number | null;
  /** Absent if the topic has the default. */
  readonly maxUnattendedMs?: number | null;
}

const orNull = (layout: Layout<number>): Layout<number | null> => ({
  write: (to, value) => maybe(layout).write(to, value ?? undefined),
  read: (from) => maybe(layout).read(from) ?? null,
});

const ALERT_DURATION = orNull(u64Within(1, DELAY_MS_MAX));

/** A share has the same range and precision as jitter. */
const ALERTS = struct<Omit<Alerts, 'maxUnattendedMs'>>({
  maxDeadShare: orNull(JITTER),
  maxFailedShare: orNull(JITTER),
  maxWaitMs: ALERT_DURATION,
  maxSkippedMs: ALERT_DURATION,
});

/** Bounds the completed messages that a topic keeps. `undefined` means unlimited, and at least one bound is set. */
export interface Retention {
  /** How long a message is kept after its completion, from `COMPLETED_MS_MIN` to `COMPLETED_MS_MAX`. */
  readonly completedMs?: number | undefined;
  /** At least 1. */
  readonly maxMessages?: number | undefined;
  /** Maximum total size of the bodies and results. At least 1. */
  readonly maxBytes?: number | undefined;
}

const RETENTION = where(
  struct<Retention>({ completedMs: U64_OR_NONE, maxMessages: U64_OR_NONE, maxBytes: U64_OR_NONE }),
  ({ completedMs, maxMessages, maxBytes }) =>
    completedMs === undefined
      ? (maxMessages ?? maxBytes) !== undefined
      : completedMs >= COMPLETED_MS_MIN && completedMs <= COMPLETED_MS_MAX,
);

/** Bounds the dead letters that a topic keeps. `undefined` means unlimited, and at least one bound is set. */
interface DeadRetention {
  /** With 0, dead letters are removed at once. */
  readonly maxMessages?: number | undefined;
  /** How long a dead letter is kept after its death, from `COMPLETED_MS_MIN` to `COMPLETED_MS_MAX`. */
  readonly maxAgeMs?: number | undefined;
}

const DEAD_RETENTION = where(
  struct<DeadRetention>({
    maxMessages: maybe(U64),
    maxAgeMs: maybe(u64Within(COMPLETED_MS_MIN, COMPLETED_MS_MAX)),
  }),
  ({ maxMessages, maxAgeMs }) => (maxMessages ?? maxAgeMs) !== undefined,
);

interface DeadLetterTarget {
  readonly topic: string;
  /** Whether the target's time to live counts from the move, instead of from the first publish. */
  readonly restartTtl: boolean;
}

/** A label on a topic. The queue does not interpret it. */
export interface Tag {
  readonly name: string;
  readonly value: string;
}

/** The capacity limits of a topic. `undefined` means unlimited. Dead letters do not count toward these limits. */
export interface TopicLimits {
  /** Maximum number of ready, delayed and leased messages. At least 1. */
  readonly maxMessages: number | undefined;
  /** Maximum total body size of ready, delayed and leased messages. At least 1. */
  readonly maxBytes: number | undefined;
  /** Maximum size of a single message body. At least 1. */
  readonly maxMessageBytes: number | undefined;
  /**
   * Maximum number of messages leased at the same time, from 1 to `IN_FLIGHT_MAX`. At this limit, receive requests get
   * no messages.
   */
  readonly maxInFlight: number;
  /** What happens when a publish would exceed `maxMessages` or `maxBytes`. */
  readonly overflow: Overflow;
}

/**
 * The policy for a publish to a full topic:
 *
 * - `reject` rejects the whole publish.
 * - `drop-oldest` discards ready messages, lowest priority first and otherwise in delivery order.
 * - `dead-letter` moves those same messages to the dead-letter queue.
 *
 * If dropping messages cannot free enough capacity, the publish is rejected and nothing is dropped. If one log entry
 * cannot drop enough messages, the publish succeeds and a background task drops the rest.
 */
export type Overflow = 'reject' | 'drop-oldest' | 'dead-letter';

/** The default settings that are valid in every cluster version. See also `newTopicSettings`. */
export const defaultTopicSettings: TopicSettings = {
  leaseMs: 30_000,
  maxFailures: 10,
  backoff: { initialMs: 1000, maxMs: 60_000 },
  ttlMs: undefined,
  onExpiry: 'dead-letter',
  dedupMs: 300_000,
  limits: {
    maxMessages: undefined,
    maxBytes: undefined,
    maxMessageBytes: undefined,
    maxInFlight: 20_000,
    overflow: 'reject',
  },
};

/** The settings that the APIs give a new topic by default. */
export const newTopicSettings: TopicSettings = {
  ...defaultTopicSettings,
  holdsKeysDuringCalls: true,
};

export const TOPIC_NAME = textWithin(1);

interface OptionalSetting {
  /** The bit that marks the setting as present. Bits are stored on disk, so never reuse one. */
  readonly bit: number;
  readonly feature: Feature;
  /** Returns the value of the setting, or `undefined` or `false` if the setting is not stored. */
  readonly get: (settings: TopicSettings) => unknown;
}

type AlwaysStored = 'leaseMs' | 'maxFailures' | 'backoff' | 'onExpiry' | 'dedupMs' | 'limits';

const OPTIONAL_SETTINGS = {
  ttlMs: { bit: 0, feature: 'base', get: (s) => s.ttlMs },
  maxMessages: { bit: 1, feature: 'base', get: (s) => s.limits.maxMessages },
  maxBytes: { bit: 2, feature: 'base', get: (s) => s.limits.maxBytes },
  maxMessageBytes: { bit: 3, feature: 'base', get: (s) => s.limits.maxMessageBytes },
  concurrency: { bit: 4, feature: 'deliveryLimits', get: (s) => s.concurrency },
  rate: { bit: 5, feature: 'deliveryLimits', get: (s) => s.rate },
  keys: { bit: 6, feature: 'deliveryLimits', get: (s) => s.keys },
  onCopied: { bit: 7, feature: 'subscriptions', get: (s) => s.onCopied === 'remove' },
  retention: { bit: 8, feature: 'jobs', get: (s) => s.retention },
  jitter: {
    bit: 9,
    feature: 'retryControl',
    get: (s) => Math.round((s.backoff.jitter ?? 0) * 1000) !== 0,
  },
  retriesForever: { bit: 10, feature: 'retryControl', get: (s) => s.maxFailures === Infinity },
  deadLetterTo: { bit: 11, feature: 'deadLetterTopics', get: (s) => s.deadLetterTo },
  lateAcks: { bit: 12, feature: 'lateAcks', get: (s) => s.lateAcks },
  dedupStrict: { bit: 13, feature: 'dedupStrict', get: (s) => s.dedupStrict },
  delayMs: { bit: 14, feature: 'defaultDelay', get: (s) => Boolean(s.delayMs) },
  tags: { bit: 15, feature: 'tags', get: (s) => Boolean(s.tags?.length) },
  removesAll: { bit: 16, feature: 'removeUncopied', get: (s) => s.onCopied === 'remove-all' },
  maxCrashes: { bit: 17, feature: 'crashLimits', get: (s) => s.maxCrashes },
  deadRetention: { bit: 18, feature: 'deadRetention', get: (s) => s.deadRetention },
  copyDeadTo: { bit: 19, feature: 'deadCopies', get: (s) => s.copyDeadTo },
  holdsKeys: { bit: 20, feature: 'heldKeys', get: (s) => s.keys?.holdWhileWaiting },
  keysByPriority: { bit: 21, feature: 'keyPriorities', get: (s) => s.keys?.byPriority },
  alerts: { bit: 22, feature: 'alerts', get: (s) => s.alerts },
  maxUnattendedMs: {
    bit: 23,
    feature: 'unattendedAlerts',
    get: (s) => s.alerts?.maxUnattendedMs !== undefined,
  },
  holdsKeysDuringCalls: { bit: 24, feature: 'orderedKeys', get: (s) => s.holdsKeysDuringCalls },
} satisfies Record<Exclude<keyof TopicSettings, AlwaysStored>, OptionalSetting> &
  Record<string, OptionalSetting>;

type OptionalName = keyof typeof OPTIONAL_SETTINGS;

const hasFlag = (flags: number, name: OptionalName): boolean =>
  (flags & (1 << OPTIONAL_SETTINGS[name].bit)) !== 0;

const ALL_OPTIONAL: readonly OptionalSetting[] = Object.values(OPTIONAL_SETTINGS);

const listStored = (settings: TopicSettings): OptionalSetting[] =>
  ALL_OPTIONAL.filter(({ get }) => (get(settings) ?? false) !== false);

const flagsOf = (settings: TopicSettings): number =>
  listStored(settings).reduce((flags, { bit }) => flags + 2 ** bit, 0);

/** Returns the newest feature that these settings need. */
export const settingsFeature = (settings: TopicSettings): Feature =>
  listStored(settings)
    .map(({ feature }) => feature)
    .reduce(newerFeature, 'base');

/** Returns whether a topic with these settings keeps the state of its rate and key limits. */
export const hasWorkflowSettings = (settings: TopicSettings): boolean =>
  listStored(settings).some(
    ({ feature }) => feature === 'deliveryLimits' || feature === 'subscriptions',
  );

/**
 * Returns whether a topic with these settings keeps job counters. Every setting that is as new as
 * jobs turns them on, except for the two that must not slow a plain topic down.
 */
export const hasJobSettings = ({
  alerts: _alerts,
  holdsKeysDuringCalls: _holds,
  ...settings
}: TopicSettings): boolean => has(FEATURES[settingsFeature(settings)], 'jobs');

/**
 * Returns the setting that cannot be combined with `keys.byPriority`, if any. A hold promises that the later jobs of its
 * key wait, and eviction takes the first message of a key, which would be its most urgent one.
 */
export function findPriorityConflict({
  keys,
  limits,
}: TopicSettings): 'keys.holdWhileWaiting' | 'limits.overflow' | undefined {
  if (keys?.byPriority !== true) return undefined;
  if (keys.holdWhileWaiting) return 'keys.holdWhileWaiting';
  return limits.overflow === 'reject' ? undefined : 'limits.overflow';
}

/** The index of each choice is stored on disk, so never reorder these lists. */
const EXPIRIES = ['dead-letter', 'discard'] as const;
const OVERFLOWS = ['reject', 'drop-oldest', 'dead-letter'] as const;

const DEAD_LETTER_TARGET = struct<DeadLetterTarget>({ topic: TOPIC_NAME, restartTtl: BOOLEAN });

const TAGS = where(
  listOf(u32Within(1, TAGS_MAX), struct<Tag>({ name: textWithin(1), value: TEXT })),
  (tags) =>
    tags.every(({ name }, i) => name > (tags[i - 1]?.name ?? '')) &&
    tags.reduce((sum, { name, value }) => sum + Buffer.byteLength(name + value), 0) <=
      TAGS_BYTES_MAX,
);

export const SETTINGS: Layout<TopicSettings> = { write: writeSettings, read: readSettings };

/**
 * Encodes topic settings. A field in brackets is present only if its bit in `OPTIONAL_SETTINGS` is set. The other
 * optional settings consist of their bit alone. With `retriesForever`, the field for `maxFailures` holds 0.
 *
 *     | u32 flags | u32 lease ms | u32 max failures | u64 initial backoff ms | u64 max backoff ms |
 *     | u8 on expiry: 0 dead-letter, 1 discard | u64 dedup ms | u32 max in flight |
 *     | u8 overflow: 0 reject, 1 drop-oldest, 2 dead-letter |
 *     | [u64 ttl ms] | [u64 max messages] | [u64 max bytes] | [u64 max message bytes] |
 *     | [u32 concurrency] | [`RATE`] | [`KEY_SETTINGS`] | [`RETENTION`] | [`JITTER`] |
 *     | [`DEAD_LETTER_TARGET`] | [u64 delay ms] | [`TAGS`] | [u32 max crashes] | [`DEAD_RETENTION`] |
 *     | [field topic for copies of dead letters] | [`ALERTS`] | [`ALERT_DURATION` max unattended] |
 */
function writeSettings(to: ByteSink, settings: TopicSettings): void {
  const { leaseMs, maxFailures, backoff, ttlMs, onExpiry, dedupMs, limits } = settings;
  const { maxMessages, maxBytes, maxMessageBytes, maxInFlight, overflow } = limits;
  const flags = flagsOf(settings);
  to.u32(flags)
    .u32(leaseMs)
    .u32(maxFailures === Infinity ? 0 : maxFailures);
  to.u64(backoff.initialMs).u64(backoff.maxMs);
  to.u8(EXPIRIES.indexOf(onExpiry)).u64(dedupMs).u32(maxInFlight);
  to.u8(OVERFLOWS.indexOf(overflow));
  for (const value of [ttlMs, maxMessages, maxBytes, maxMessageBytes]) {
    if (value !== undefined) to.u64(value);
  }
  const { concurrency, rate, keys } = settings;
  if (concurrency !== undefined) to.u32(concurrency);
  if (rate !== undefined) RATE.write(to, rate);
  if (keys !== undefined) KEY_SETTINGS.write(to, keys);
  if (settings.retention !== undefined) RETENTION.write(to, settings.retention);
  if (hasFlag(flags, 'jitter')) JITTER.write(to, backoff.jitter ?? 0);
  const { deadLetterTo, delayMs, tags = [] } = settings;
  if (deadLetterTo !== undefined) DEAD_LETTER_TARGET.write(to, deadLetterTo);
  if (delayMs) to.u64(delayMs);
  if (tags.length > 0) TAGS.write(to, tags);
  if (settings.maxCrashes !== undefined) to.u32(settings.maxCrashes);
  if (settings.deadRetention !== undefined) DEAD_RETENTION.write(to, settings.deadRetention);
  if (settings.copyDeadTo !== undefined) TOPIC_NAME.write(to, settings.copyDeadTo.topic);
  if (settings.alerts !== undefined) ALERTS.write(to, settings.alerts);
  const maxUnattendedMs = settings.alerts?.maxUnattendedMs;
  if (maxUnattendedMs !== undefined) ALERT_DURATION.write(to, maxUnattendedMs);
}

/** Decodes topic settings. Marks the reader as failed if a value is out of range. */
function readSettings(reader: ByteReader): TopicSettings {
  const flags = reader.u32();
  const leaseMs = reader.u32Within(LEASE_MS_MIN, LEASE_MS_MAX);
  const isSet = (name: OptionalName) => hasFlag(flags, name);
  const maxFailures = isSet('retriesForever')
    ? reader.u32Within(0, 0) + Infinity
    : reader.u32Within(1, FAILURES_MAX);
  const initialMs = reader.u64Within(0, DELAY_MS_MAX);
  const maxMs = reader.u64Within(initialMs, DELAY_MS_MAX);
  const onExpiry = reader.oneOf(EXPIRIES);
  const dedupMs = reader.u64Within(0, DEDUP_MS_MAX);
  const maxInFlight = reader.u32Within(1, IN_FLIGHT_MAX);
  const overflow = reader.oneOf(OVERFLOWS);
  const ttlMs = isSet('ttlMs') ? reader.u64Within(1, TTL_MS_MAX) : undefined;
  const bound = (name: OptionalName) => (isSet(name) ? reader.u64From(1) : undefined);
  const maxMessages = bound('maxMessages');
  const maxBytes = bound('maxBytes');
  const maxMessageBytes = bound('maxMessageBytes');
  const limits = { maxMessages, maxBytes, maxMessageBytes, maxInFlight, overflow };
  const backoff = { initialMs, maxMs };
  const settings: TopicSettings = {
    leaseMs,
    maxFailures,
    backoff,
    ttlMs,
    onExpiry,
    dedupMs,
    limits,
    ...(isSet('concurrency') && { concurrency: reader.u32Within(1, IN_FLIGHT_MAX) }),
    ...(isSet('rate') && { rate: RATE.read(reader) }),
    ...(isSet('keys') && {
      keys: {
        ...KEY_SETTINGS.read(reader),
        ...(isSet('holdsKeys') && { holdWhileWaiting: true }),
        ...(isSet('keysByPriority') && { byPriority: true }),
      },
    }),
    ...(isSet('holdsKeysDuringCalls') && { holdsKeysDuringCalls: true }),
    ...(isSet('onCopied') && { onCopied: 'remove' }),
    ...(isSet('retention') && { retention: RETENTION.read(reader) }),
    ...(isSet('jitter') && { backoff: { ...backoff, jitter: JITTER.read(reader) } }),
    ...(isSet('deadLetterTo') && { deadLetterTo: DEAD_LETTER_TARGET.read(reader) }),
    ...(isSet('lateAcks') && { lateAcks: true }),
    ...(isSet('dedupStrict') && { dedupStrict: true }),
    ...(isSet('delayMs') && { delayMs: reader.u64Within(1, DELAY_MS_MAX) }),
    ...(isSet('tags') && { tags: TAGS.read(reader) }),
    ...(isSet('removesAll') && { onCopied: 'remove-all' }),
    ...(isSet('maxCrashes') && { maxCrashes: reader.u32Within(1, FAILURES_MAX) }),
    ...(isSet('deadRetention') && { deadRetention: DEAD_RETENTION.read(reader) }),
    ...(isSet('copyDeadTo') && { copyDeadTo: { topic: TOPIC_NAME.read(reader) } }),
    ...(isSet('alerts') && {
      alerts: {
        ...ALERTS.read(reader),
        ...(isSet('maxUnattendedMs') && { maxUnattendedMs: ALERT_DURATION.read(reader) }),
      },
    }),
  };
  if (flagsOf(settings) !== flags || findPriorityConflict(settings) !== undefined) reader.fail();
  return settings;
}
