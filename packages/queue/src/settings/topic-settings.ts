import { type Feature, newerFeature } from '@rrmq/contract/features';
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
  u64From,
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
import {
  KEY_SETTINGS,
  type KeySettings,
  RATE,
  RATES,
  type Rate,
  type TopicRate,
} from './limit-settings.ts';
import { type SettingLayout, field, flag, inside } from './setting-layout.ts';

/** The complete settings of a topic. Callers fill in omitted values from `defaultTopicSettings`. */
export interface TopicSettings {
  /** Default lease duration for receive requests, from `LEASE_MS_MIN` to `LEASE_MS_MAX`. */
  readonly leaseMs: number;
  /** Number of failures after which a message is dead-lettered, from 1 to `FAILURES_MAX`, or `Infinity`. */
  readonly maxFailures: number;
  /**
   * Says whether a request has chosen `maxFailures`, if that has its default value. Topics from before `taskDefaults` lack
   * it, and count as chosen.
   */
  readonly maxFailuresSource?: 'default' | 'request';
  /** Set once a worker of tasks has received from the topic. See `retryLimitsOf`. */
  readonly runsTasks?: true;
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
  /** Replaces `rate` with 1 to `RATES_MAX` limits that can count the costs of jobs. */
  readonly rates?: readonly TopicRate[];
  /** Replaces `rate` with the limits of another topic, the owner, which counts the jobs of both. */
  readonly rateFrom?: string;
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

const DEAD_LETTER_TARGET = struct<DeadLetterTarget>({ topic: TOPIC_NAME, restartTtl: BOOLEAN });

const TAGS = where(
  listOf(u32Within(1, TAGS_MAX), struct<Tag>({ name: textWithin(1), value: TEXT })),
  (tags) =>
    tags.every(({ name }, i) => name > (tags[i - 1]?.name ?? '')) &&
    tags.reduce((sum, { name, value }) => sum + Buffer.byteLength(name + value), 0) <=
      TAGS_BYTES_MAX,
);

const TTL = u64Within(1, TTL_MS_MAX);
const BOUND = u64From(1);

/** Jitter is stored in thousandths. */
const roundsToZero = (jitter: number): boolean => Math.round(jitter * 1000) === 0;

/** Committed log entries depend on every field of a row, so never change one after its release. */
interface OptionalSetting {
  /** The bit that marks the setting as present. Bits are stored on disk, so never reuse one. */
  readonly bit: number;
  readonly feature: Feature;
  /** Whether the setting makes its topic keep job counters, which slow a plain topic down. */
  readonly usesJobCounters: boolean;
  readonly layout: SettingLayout<TopicSettings>;
}

type AlwaysStored = 'leaseMs' | 'maxFailures' | 'backoff' | 'onExpiry' | 'dedupMs' | 'limits';

/** The settings are encoded in the order of these rows, so add a new row at the end. */
const OPTIONAL_SETTINGS: Record<Exclude<keyof TopicSettings, AlwaysStored>, OptionalSetting> &
  Record<'retriesForever', OptionalSetting> &
  Record<string, OptionalSetting> = {
  ttlMs: { bit: 0, feature: 'base', usesJobCounters: false, layout: field('ttlMs', TTL) },
  maxMessages: {
    bit: 1,
    feature: 'base',
    usesJobCounters: false,
    layout: inside('limits', field('maxMessages', BOUND)),
  },
  maxBytes: {
    bit: 2,
    feature: 'base',
    usesJobCounters: false,
    layout: inside('limits', field('maxBytes', BOUND)),
  },
  maxMessageBytes: {
    bit: 3,
    feature: 'base',
    usesJobCounters: false,
    layout: inside('limits', field('maxMessageBytes', BOUND)),
  },
  concurrency: {
    bit: 4,
    feature: 'deliveryLimits',
    usesJobCounters: false,
    layout: field('concurrency', u32Within(1, IN_FLIGHT_MAX)),
  },
  rate: { bit: 5, feature: 'deliveryLimits', usesJobCounters: false, layout: field('rate', RATE) },
  keys: {
    bit: 6,
    feature: 'deliveryLimits',
    usesJobCounters: false,
    layout: field('keys', KEY_SETTINGS),
  },
  onCopied: {
    bit: 7,
    feature: 'subscriptions',
    usesJobCounters: false,
    layout: flag('onCopied', 'remove'),
  },
  retention: {
    bit: 8,
    feature: 'jobs',
    usesJobCounters: true,
    layout: field('retention', RETENTION),
  },
  jitter: {
    bit: 9,
    feature: 'retryControl',
    usesJobCounters: true,
    layout: inside('backoff', field('jitter', JITTER, roundsToZero)),
  },
  retriesForever: {
    bit: 10,
    feature: 'retryControl',
    usesJobCounters: true,
    layout: flag('maxFailures', Infinity),
  },
  deadLetterTo: {
    bit: 11,
    feature: 'deadLetterTopics',
    usesJobCounters: true,
    layout: field('deadLetterTo', DEAD_LETTER_TARGET),
  },
  lateAcks: { bit: 12, feature: 'lateAcks', usesJobCounters: true, layout: flag('lateAcks', true) },
  dedupStrict: {
    bit: 13,
    feature: 'dedupStrict',
    usesJobCounters: true,
    layout: flag('dedupStrict', true),
  },
  delayMs: {
    bit: 14,
    feature: 'defaultDelay',
    usesJobCounters: true,
    layout: field('delayMs', u64Within(1, DELAY_MS_MAX), (ms) => ms === 0),
  },
  tags: {
    bit: 15,
    feature: 'tags',
    usesJobCounters: true,
    layout: field('tags', TAGS, (tags) => tags.length === 0),
  },
  removesAll: {
    bit: 16,
    feature: 'removeUncopied',
    usesJobCounters: true,
    layout: flag('onCopied', 'remove-all'),
  },
  maxCrashes: {
    bit: 17,
    feature: 'crashLimits',
    usesJobCounters: true,
    layout: field('maxCrashes', u32Within(1, FAILURES_MAX)),
  },
  deadRetention: {
    bit: 18,
    feature: 'deadRetention',
    usesJobCounters: true,
    layout: field('deadRetention', DEAD_RETENTION),
  },
  copyDeadTo: {
    bit: 19,
    feature: 'deadCopies',
    usesJobCounters: true,
    layout: field('copyDeadTo', struct({ topic: TOPIC_NAME })),
  },
  holdsKeys: {
    bit: 20,
    feature: 'heldKeys',
    usesJobCounters: true,
    layout: inside('keys', flag('holdWhileWaiting', true)),
  },
  keysByPriority: {
    bit: 21,
    feature: 'keyPriorities',
    usesJobCounters: true,
    layout: inside('keys', flag('byPriority', true)),
  },
  alerts: { bit: 22, feature: 'alerts', usesJobCounters: false, layout: field('alerts', ALERTS) },
  maxUnattendedMs: {
    bit: 23,
    feature: 'unattendedAlerts',
    usesJobCounters: false,
    layout: inside('alerts', field('maxUnattendedMs', ALERT_DURATION)),
  },
  holdsKeysDuringCalls: {
    bit: 24,
    feature: 'orderedKeys',
    usesJobCounters: false,
    layout: flag('holdsKeysDuringCalls', true),
  },
  maxFailuresSource: {
    bit: 25,
    feature: 'taskDefaults',
    usesJobCounters: false,
    layout: flag('maxFailuresSource', 'default'),
  },
  requestedMaxFailures: {
    bit: 26,
    feature: 'taskDefaults',
    usesJobCounters: false,
    layout: flag('maxFailuresSource', 'request'),
  },
  runsTasks: {
    bit: 27,
    feature: 'taskDefaults',
    usesJobCounters: true,
    layout: flag('runsTasks', true),
  },
  rates: { bit: 28, feature: 'sharedRates', usesJobCounters: false, layout: field('rates', RATES) },
  rateFrom: {
    bit: 29,
    feature: 'sharedRates',
    usesJobCounters: false,
    layout: field('rateFrom', TOPIC_NAME),
  },
};

const ALL_OPTIONAL: readonly OptionalSetting[] = Object.values(OPTIONAL_SETTINGS);

const hasBit = (flags: number, { bit }: OptionalSetting): boolean => (flags & (1 << bit)) !== 0;

const listStored = (settings: TopicSettings): OptionalSetting[] =>
  ALL_OPTIONAL.filter(({ layout }) => layout.isStored(settings));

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
    ({ feature }) =>
      feature === 'deliveryLimits' || feature === 'subscriptions' || feature === 'sharedRates',
  );

/** Returns whether other topics can name a topic with these settings in their `rateFrom`. */
export const hasOwnRates = ({ rate, rates }: TopicSettings): boolean =>
  (rate ?? rates) !== undefined;

/** Returns whether a topic with these settings keeps job counters. */
export const hasJobSettings = (settings: TopicSettings): boolean =>
  listStored(settings).some(({ usesJobCounters }) => usesJobCounters);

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

export const SETTINGS: Layout<TopicSettings> = { write: writeSettings, read: readSettings };

/**
 * Encodes topic settings. The flags have the bits of the optional settings that follow. With
 * `retriesForever`, the field for `maxFailures` holds 0.
 *
 *     | u32 flags | u32 lease ms | u32 max failures | u64 initial backoff ms | u64 max backoff ms |
 *     | u8 on expiry: 0 dead-letter, 1 discard | u64 dedup ms | u32 max in flight |
 *     | u8 overflow: 0 reject, 1 drop-oldest, 2 dead-letter | `OPTIONAL_SETTINGS` |
 */
function writeSettings(to: ByteSink, settings: TopicSettings): void {
  const { leaseMs, maxFailures, backoff, onExpiry, dedupMs, limits } = settings;
  to.u32(flagsOf(settings)).u32(leaseMs);
  to.u32(maxFailures === Infinity ? 0 : maxFailures);
  to.u64(backoff.initialMs).u64(backoff.maxMs);
  to.u8(EXPIRIES.indexOf(onExpiry)).u64(dedupMs).u32(limits.maxInFlight);
  to.u8(OVERFLOWS.indexOf(limits.overflow));
  for (const { layout } of listStored(settings)) layout.write(to, settings);
}

/** Decodes topic settings. Marks the reader as failed if a value is out of range. */
function readSettings(reader: ByteReader): TopicSettings {
  const flags = reader.u32();
  const leaseMs = reader.u32Within(LEASE_MS_MIN, LEASE_MS_MAX);
  const maxFailures = hasBit(flags, OPTIONAL_SETTINGS.retriesForever)
    ? reader.u32Within(0, 0)
    : reader.u32Within(1, FAILURES_MAX);
  const initialMs = reader.u64Within(0, DELAY_MS_MAX);
  const backoff = { initialMs, maxMs: reader.u64Within(initialMs, DELAY_MS_MAX) };
  const onExpiry = reader.oneOf(EXPIRIES);
  const dedupMs = reader.u64Within(0, DEDUP_MS_MAX);
  const maxInFlight = reader.u32Within(1, IN_FLIGHT_MAX);
  const overflow = reader.oneOf(OVERFLOWS);
  const unlimited = { maxMessages: undefined, maxBytes: undefined, maxMessageBytes: undefined };
  const limits = { ...unlimited, maxInFlight, overflow };
  let settings: TopicSettings = {
    leaseMs,
    maxFailures,
    backoff,
    ttlMs: undefined,
    onExpiry,
    dedupMs,
    limits,
  };
  for (const optional of ALL_OPTIONAL)
    if (hasBit(flags, optional)) settings = optional.layout.read(reader, settings);
  if (flagsOf(settings) !== flags || findPriorityConflict(settings) !== undefined) reader.fail();
  if (settings.maxFailuresSource && maxFailures !== defaultTopicSettings.maxFailures) reader.fail();
  if ([settings.rate, settings.rates, settings.rateFrom].filter(Boolean).length > 1) reader.fail();
  return settings;
}
