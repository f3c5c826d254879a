import type { ByteReader } from '../../bytes/byte-reader.ts';
import type { ByteSink } from '../../bytes/byte-writer.ts';
import {
  BOOLEAN,
  type Layout,
  TEXT,
  listOf,
  struct,
  textWithin,
  u32Within,
  where,
} from '../../bytes/layout.ts';
import {
  DEDUP_MS_MAX,
  DELAY_MS_MAX,
  FAILURES_MAX,
  IN_FLIGHT_MAX,
  LEASE_MS_MAX,
  LEASE_MS_MIN,
  TAGS_BYTES_MAX,
  TAGS_MAX,
  TTL_MS_MAX,
} from '../../limits.ts';
import { VERSION_3, VERSION_5, VERSION_8, VERSION_9 } from '../../versions.ts';
import { JITTER } from '../../message/job-fields.ts';
import { RETENTION, type Retention } from '../jobs/retention.ts';
import { KEY_SETTINGS, type KeySettings } from '../limits/key-settings.ts';
import { RATE, type Rate } from '../limits/rate.ts';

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
  /** Default time to live of messages, from 1 to `TTL_MS_MAX`. If `undefined`, messages do not expire by default. */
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
}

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

/** Returns the cluster version that nodes need to decode these settings. */
export function versionOfSettings(settings: TopicSettings): number {
  if (flagsOf(settings) >= SettingsFlag.deadLetterTo) return VERSION_9;
  if (hasJobSettings(settings)) return VERSION_8;
  return hasWorkflowSettings(settings) ? VERSION_5 : VERSION_3;
}

/** Returns whether nodes need cluster version 5 to decode these settings. */
export const hasWorkflowSettings = (settings: TopicSettings): boolean =>
  flagsOf(settings) % SettingsFlag.retention >= SettingsFlag.concurrency;

/** Returns whether nodes need cluster version 8 or later to decode these settings. */
export const hasJobSettings = (settings: TopicSettings): boolean =>
  flagsOf(settings) >= SettingsFlag.retention;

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
 * If dropping messages cannot free enough capacity, the publish is rejected and nothing is dropped. If more than 1,000
 * messages would have to be dropped, the first 1,000 are dropped and the publish is still rejected.
 */
export type Overflow = 'reject' | 'drop-oldest' | 'dead-letter';

/** The settings that a new topic gets by default. */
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

export const TOPIC_NAME = textWithin(1);

/** The flags of the optional settings. The flags are stored on disk, so never reuse a flag. */
const SettingsFlag = {
  ttlMs: 1,
  maxMessages: 2,
  maxBytes: 4,
  maxMessageBytes: 8,
  concurrency: 16,
  rate: 32,
  keys: 64,
  onCopied: 128,
  retention: 256,
  jitter: 512,
  retriesForever: 1024,
  deadLetterTo: 2048,
  lateAcks: 4096,
  dedupStrict: 8192,
  delayMs: 16_384,
  tags: 32_768,
  removesAll: 65_536,
} as const;
const ALL_FLAGS = 131_071;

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
 * Encodes topic settings. Flag 128 has no field and means that `onCopied` is `remove`. Flag 1024 means that
 * `maxFailures` is `Infinity`, and its field then holds 0. Flags 4096, 8192 and 65536 have no fields either.
 *
 *     | u32 flags | u32 lease ms | u32 max failures | u64 initial backoff ms | u64 max backoff ms |
 *     | u8 on expiry: 0 dead-letter, 1 discard | u64 dedup ms | u32 max in flight |
 *     | u8 overflow: 0 reject, 1 drop-oldest, 2 dead-letter |
 *     | [flag 1: u64 ttl ms] | [2: u64 max messages] | [4: u64 max bytes] | [8: u64 max message bytes] |
 *     | [16: u32 concurrency] | [32: `RATE`] | [64: `KEY_SETTINGS`] | [256: `RETENTION`] | [512: `JITTER`] |
 *     | [2048: `DEAD_LETTER_TARGET`] | [16384: u64 delay ms] | [32768: `TAGS`] |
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
  if ((flags & SettingsFlag.jitter) !== 0) JITTER.write(to, backoff.jitter ?? 0);
  const { deadLetterTo, delayMs, tags = [] } = settings;
  if (deadLetterTo !== undefined) DEAD_LETTER_TARGET.write(to, deadLetterTo);
  if (delayMs) to.u64(delayMs);
  if (tags.length > 0) TAGS.write(to, tags);
}

function flagsOf(settings: TopicSettings): number {
  const { ttlMs, limits, concurrency, rate, keys, onCopied, retention, backoff } = settings;
  return (
    (ttlMs === undefined ? 0 : SettingsFlag.ttlMs) |
    (limits.maxMessages === undefined ? 0 : SettingsFlag.maxMessages) |
    (limits.maxBytes === undefined ? 0 : SettingsFlag.maxBytes) |
    (limits.maxMessageBytes === undefined ? 0 : SettingsFlag.maxMessageBytes) |
    (concurrency === undefined ? 0 : SettingsFlag.concurrency) |
    (rate === undefined ? 0 : SettingsFlag.rate) |
    (keys === undefined ? 0 : SettingsFlag.keys) |
    (onCopied === 'remove' ? SettingsFlag.onCopied : 0) |
    (retention === undefined ? 0 : SettingsFlag.retention) |
    (Math.round((backoff.jitter ?? 0) * 1000) === 0 ? 0 : SettingsFlag.jitter) |
    (settings.maxFailures === Infinity ? SettingsFlag.retriesForever : 0) |
    (settings.deadLetterTo ? SettingsFlag.deadLetterTo : 0) |
    (settings.lateAcks ? SettingsFlag.lateAcks : 0) |
    (settings.dedupStrict ? SettingsFlag.dedupStrict : 0) |
    (settings.delayMs ? SettingsFlag.delayMs : 0) |
    (settings.tags?.length ? SettingsFlag.tags : 0) |
    (onCopied === 'remove-all' ? SettingsFlag.removesAll : 0)
  );
}

/** Decodes topic settings. Marks the reader as failed if a value is out of range. */
function readSettings(reader: ByteReader): TopicSettings {
  const flags = reader.u32Within(0, ALL_FLAGS);
  const leaseMs = reader.u32Within(LEASE_MS_MIN, LEASE_MS_MAX);
  const has = (flag: number) => (flags & flag) !== 0;
  const maxFailures = has(SettingsFlag.retriesForever)
    ? reader.u32Within(0, 0) + Infinity
    : reader.u32Within(1, FAILURES_MAX);
  const initialMs = reader.u64Within(0, DELAY_MS_MAX);
  const maxMs = reader.u64Within(initialMs, DELAY_MS_MAX);
  const onExpiry = reader.oneOf(EXPIRIES);
  const dedupMs = reader.u64Within(0, DEDUP_MS_MAX);
  const maxInFlight = reader.u32Within(1, IN_FLIGHT_MAX);
  const overflow = reader.oneOf(OVERFLOWS);
  const ttlMs = (flags & SettingsFlag.ttlMs) !== 0 ? reader.u64Within(1, TTL_MS_MAX) : undefined;
  const bound = (flag: number) => ((flags & flag) === 0 ? undefined : reader.u64From(1));
  const maxMessages = bound(SettingsFlag.maxMessages);
  const maxBytes = bound(SettingsFlag.maxBytes);
  const maxMessageBytes = bound(SettingsFlag.maxMessageBytes);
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
    ...(has(SettingsFlag.concurrency) && { concurrency: reader.u32Within(1, IN_FLIGHT_MAX) }),
    ...(has(SettingsFlag.rate) && { rate: RATE.read(reader) }),
    ...(has(SettingsFlag.keys) && { keys: KEY_SETTINGS.read(reader) }),
    ...(has(SettingsFlag.onCopied) && { onCopied: 'remove' }),
    ...(has(SettingsFlag.retention) && { retention: RETENTION.read(reader) }),
  };
  if (flags < SettingsFlag.jitter) return settings;
  const all: TopicSettings = {
    ...settings,
    ...(has(SettingsFlag.jitter) && { backoff: { ...backoff, jitter: JITTER.read(reader) } }),
    ...(has(SettingsFlag.deadLetterTo) && { deadLetterTo: DEAD_LETTER_TARGET.read(reader) }),
    ...(has(SettingsFlag.lateAcks) && { lateAcks: true }),
    ...(has(SettingsFlag.dedupStrict) && { dedupStrict: true }),
    ...(has(SettingsFlag.delayMs) && { delayMs: reader.u64Within(1, DELAY_MS_MAX) }),
    ...(has(SettingsFlag.tags) && { tags: TAGS.read(reader) }),
    ...(has(SettingsFlag.removesAll) && { onCopied: 'remove-all' }),
  };
  if (flagsOf(all) !== flags) reader.fail();
  return all;
}
