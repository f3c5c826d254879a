import type { ByteReader } from '../bytes/byte-reader.ts';
import type { ByteSink } from '../bytes/byte-writer.ts';
import { type Layout, textWithin } from '../bytes/layout.ts';
import {
  DEDUP_MS_MAX,
  DELAY_MS_MAX,
  FAILURES_MAX,
  IN_FLIGHT_MAX,
  LEASE_MS_MAX,
  LEASE_MS_MIN,
  TTL_MS_MAX,
} from '../limits.ts';
import { KEY_SETTINGS, type KeySettings } from './key-settings.ts';
import { RATE, type Rate } from './rate.ts';

/** What a topic does with its messages. Complete: what a caller left out has its default (`defaultTopicSettings`). */
export interface TopicSettings {
  /** How long a delivery is leased unless the receiver says otherwise; `LEASE_MS_MIN … LEASE_MS_MAX`. */
  readonly leaseMs: number;
  /** A message that has failed so often becomes a dead letter; 1 … `FAILURES_MAX`. */
  readonly maxFailures: number;
  /**
   * How long a message rests after its n-th nack, unless the nack says otherwise: `initialMs * 2 ** (n - 1)`, `maxMs`
   * at most. 0 … `DELAY_MS_MAX` each, the initial one not above the other.
   */
  readonly backoff: { readonly initialMs: number; readonly maxMs: number };
  /** How long messages live that do not say so themselves; 1 … `TTL_MS_MAX`. `undefined`: for ever. */
  readonly ttlMs: number | undefined;
  /** What becomes of a message whose time to live is over. */
  readonly onExpiry: 'dead-letter' | 'discard';
  /** How long a `dedupId` is remembered, beside the time that its message is in the topic; 0 … `DEDUP_MS_MAX`. */
  readonly dedupMs: number;
  readonly limits: TopicLimits;
  /** Messages leased at once; 1 … `IN_FLIGHT_MAX`. Default: as many as `limits.maxInFlight` allows. */
  readonly concurrency?: number;
  /** Deliveries of the whole topic, pops included. Default: no limit. */
  readonly rate?: Rate;
  /** Default `defaultKeySettings`. */
  readonly keys?: KeySettings;
  /** A message leaves this topic as soon as a subscriber has a copy. Default: it stays. */
  readonly onCopied?: 'remove';
}

/** Whether nodes need `PROTOCOL_OF_WORKFLOWS` to read these settings. */
export const hasWorkflowSettings = (settings: TopicSettings): boolean =>
  flagsOf(settings) >= SettingsFlag.concurrency;

/** Bounds of a topic; `undefined`: none. Dead letters do not count. */
export interface TopicLimits {
  /** Messages that are ready, delayed or leased; from 1. */
  readonly maxMessages: number | undefined;
  /** Bytes of their bodies; from 1. */
  readonly maxBytes: number | undefined;
  /** Bytes of one body; from 1. */
  readonly maxMessageBytes: number | undefined;
  /** Messages leased at once; 1 … `IN_FLIGHT_MAX`. A receive gets none beyond it. */
  readonly maxInFlight: number;
  /** What a publish does that goes beyond `maxMessages` or `maxBytes`. */
  readonly overflow: Overflow;
}

/**
 * - `reject`: refuses the publish, as a whole;
 * - `drop-oldest`: discards messages that are ready, those of the lowest priority first, and of these the one that would
 *   be received next;
 * - `dead-letter`: makes dead letters of the same ones.
 * When it is known that this cannot make enough room the publish is refused and nothing is dropped; when 1,000 are not
 * enough it is refused with these gone.
 */
export type Overflow = 'reject' | 'drop-oldest' | 'dead-letter';

/** The settings of a topic for which none were given. */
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

/** Flags of the settings that may be absent. On disk: never reuse one. */
const SettingsFlag = {
  ttlMs: 1,
  maxMessages: 2,
  maxBytes: 4,
  maxMessageBytes: 8,
  concurrency: 16,
  rate: 32,
  keys: 64,
  onCopied: 128,
} as const;
const ALL_FLAGS = 255;

/** A choice's number is its index. */
const EXPIRIES = ['dead-letter', 'discard'] as const;
const OVERFLOWS = ['reject', 'drop-oldest', 'dead-letter'] as const;

export const SETTINGS: Layout<TopicSettings> = { write: writeSettings, read: readSettings };

/**
 *     | u32 flags | u32 lease ms | u32 max failures | u64 initial backoff ms | u64 max backoff ms |
 *     | u8 on expiry: 0 dead-letter, 1 discard | u64 dedup ms | u32 max in flight |
 *     | u8 overflow: 0 reject, 1 drop-oldest, 2 dead-letter |
 *     | [flag 1: u64 ttl ms] | [2: u64 max messages] | [4: u64 max bytes] | [8: u64 max message bytes] |
 *     | [16: u32 concurrency] | [32: `RATE`] | [64: `KEY_SETTINGS`] |                  flag 128: on copied, remove
 */
function writeSettings(to: ByteSink, settings: TopicSettings): void {
  const { leaseMs, maxFailures, backoff, ttlMs, onExpiry, dedupMs, limits } = settings;
  const { maxMessages, maxBytes, maxMessageBytes, maxInFlight, overflow } = limits;
  to.u32(flagsOf(settings)).u32(leaseMs).u32(maxFailures);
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
}

function flagsOf({ ttlMs, limits, concurrency, rate, keys, onCopied }: TopicSettings): number {
  return (
    (ttlMs === undefined ? 0 : SettingsFlag.ttlMs) |
    (limits.maxMessages === undefined ? 0 : SettingsFlag.maxMessages) |
    (limits.maxBytes === undefined ? 0 : SettingsFlag.maxBytes) |
    (limits.maxMessageBytes === undefined ? 0 : SettingsFlag.maxMessageBytes) |
    (concurrency === undefined ? 0 : SettingsFlag.concurrency) |
    (rate === undefined ? 0 : SettingsFlag.rate) |
    (keys === undefined ? 0 : SettingsFlag.keys) |
    (onCopied === undefined ? 0 : SettingsFlag.onCopied)
  );
}

/** Fails the reader for settings that are out of bounds. */
function readSettings(reader: ByteReader): TopicSettings {
  const flags = reader.u32Within(0, ALL_FLAGS);
  const leaseMs = reader.u32Within(LEASE_MS_MIN, LEASE_MS_MAX);
  const maxFailures = reader.u32Within(1, FAILURES_MAX);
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
  const has = (flag: number) => (flags & flag) !== 0;
  return {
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
  };
}
