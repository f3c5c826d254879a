/*
 * The concurrency and rate rules of topics and keys. See `docs/internals/queue-rules.md#rates-and-held-keys`.
 *
 * This folder never calls the key queues. The key queues call `isKeyAtLimit`, and `lifecycle/key-review.ts` repeats
 * that check when a key's limits or rate usage change.
 */
import { has } from '@rrmq/contract/features';
import { IN_FLIGHT_MAX } from '../../limits.ts';
import type { MessageMeta } from '../../message/message.ts';
import {
  type KeySettings,
  type Rate,
  defaultKeySettings,
  limitsOfKey,
} from '../../settings/limit-settings.ts';
import type { Attempts } from '../jobs/attempts.ts';
import type { JobsOwner } from '../jobs/topic-jobs.ts';
import { type DueItem, type DueItems, DueKind } from '../timers.ts';
import type { KeyPauses } from './key-pauses.ts';
import type { KeyRate, KeyRates } from './key-rates.ts';
import {
  type Bucket,
  type Refills,
  allowanceOf,
  allowsAt,
  drained,
  idleAt,
  spent,
} from './rate.ts';

/** The part of a topic that the rules use. */
interface LimitedTopic extends JobsOwner {
  readonly settings: {
    readonly limits: { readonly maxInFlight: number };
    readonly concurrency?: number | undefined;
    readonly rate?: Rate | undefined;
    readonly keys?: KeySettings | undefined;
  };
  limiting: Limiting | undefined;
  readonly keyRates: KeyRates;
  readonly pausedKeys: KeyPauses;
  readonly leases: { readonly size: number };
  readonly ratePausedUntil: number | undefined;
  findRateOwner(): LimitedTopic;
}

/** A log time, and the cluster version whose rules apply. */
export interface Moment {
  readonly at: number;
  readonly version: number;
}

/** The part of the queue's state that the rules use. */
interface LimitContext extends Moment {
  readonly attempts: Attempts;
  readonly due: DueItems;
  readonly refills: Refills;
}

/** The state of a topic's rate limit and per-key limits, excluding the state of individual keys. Immutable. */
export interface Limiting {
  /** The usage of the topic's rate limit. */
  readonly bucket: Bucket | undefined;
  readonly review: ReviewTask | undefined;
}

/** A background task that rechecks keys after their limits have changed. */
export interface ReviewTask {
  /** Sequence of the last leased message whose key was checked. */
  readonly afterSequence: number;
  /** The last key whose rate limit usage was checked, or an empty string while the task checks leases. */
  readonly afterKey: string;
  /** Log time at which the task started or last progressed. The next step is due immediately. */
  readonly nextAt: number;
}

/** Returns whether the topic's keys are being rechecked under the rules that allow deliveries in the meantime. */
export const deliversDuringReview = ({ version }: Moment, { limiting }: LimitedTopic): boolean =>
  limiting?.review !== undefined && has(version, 'deliveryDuringKeyReview');

/**
 * Returns how many deliveries the single `rate` and the pause of the topic's owner allow. `rates` depend on each job's
 * cost, so `CostGate` applies them. Without `deliveryDuringKeyReview`, a recheck of the keys allows no delivery.
 */
export function deliverableIn(topic: LimitedTopic, { at, version }: Moment): number {
  if (topic.limiting?.review !== undefined && !has(version, 'deliveryDuringKeyReview')) return 0;
  const { settings, limiting, ratePausedUntil = 0 } = topic.findRateOwner();
  if (ratePausedUntil > at) return 0;
  const { rate } = settings;
  return rate === undefined ? Infinity : allowanceOf(drained(limiting?.bucket, rate, at), rate);
}

/** Returns how many more leases the topic's concurrency allows. The result can be negative. */
export function countFreeLeases({ settings, leases }: LimitedTopic): number {
  const { limits, concurrency = Infinity } = settings;
  return Math.min(limits.maxInFlight, concurrency) - leases.size;
}

/** Returns how many more leases the topic-wide limits allow now, except for `rates`. The result can be negative. */
export const leasableIn = (topic: LimitedTopic, now: Moment): number =>
  Math.min(countFreeLeases(topic), deliverableIn(topic, now));

/** Counts deliveries toward the topic's rate limit, if it has one. */
export function spendTopicRate(state: LimitContext, topic: LimitedTopic, deliveries: number): void {
  const { settings, limiting } = topic;
  if (limiting === undefined) return;
  const { rate } = settings;
  const bucket =
    rate && spent(drained(limiting.bucket, rate, state.at), rate, deliveries, state.version);
  if (rate !== undefined && deliveries > 0) state.refills.noteDelivery(rate, state.at);
  topic.limiting = { ...limiting, bucket };
  noteRefill(state, topic);
}

/**
 * Recomputes when the topic's rate limit next allows a delivery. Call this after the rate limit, the token bucket or
 * the pause changes.
 */
export function noteRefill({ refills }: LimitContext, topic: LimitedTopic): void {
  const { slot, settings, limiting, ratePausedUntil } = topic;
  const { rate } = settings;
  const refillAt = rate && limiting?.bucket && allowsAt(limiting.bucket, rate);
  refills.note(slot, ratePausedUntil ? Math.max(refillAt ?? 0, ratePausedUntil) : refillAt);
}

/**
 * Returns whether a key is paused or has reached its concurrency limit. `holders` is the number of messages that count
 * toward the key's concurrency.
 */
export function isKeyAtLimit(topic: LimitedTopic, key: string, holders: number): boolean {
  const { concurrency } = limitsOfKey(topic.settings.keys, key);
  return holders >= (concurrency ?? Infinity) || topic.pausedKeys.find(key) !== undefined;
}

/** Returns how many messages an idle key with the default limits can deliver at once. */
export function deliverablePerKey({ settings }: LimitedTopic): number {
  const { concurrency, rate } = settings.keys ?? defaultKeySettings;
  return Math.min(concurrency ?? IN_FLIGHT_MAX, rate?.burst ?? Infinity);
}

/**
 * Returns whether a message that waits for a retry blocks its key. This keeps the key's messages in order, which only
 * a concurrency of 1 guarantees.
 */
export const retryBlocksKey = ({ settings }: LimitedTopic, key: string): boolean =>
  limitsOfKey(settings.keys, key).concurrency === 1;

/**
 * Counts a delivery toward its key's rate limit, if the key has one and the delivery is not a free resume. Call this
 * before `Ready.serve`, which may block the key.
 */
export function spendKeyRate(state: LimitContext, topic: LimitedTopic, meta: MessageMeta): void {
  const { key, sequence } = meta;
  if (topic.limiting && topic.jobs?.hasSteps && state.attempts.find(topic, sequence)?.resumesFree)
    return state.attempts.update(topic, sequence, { resumesFree: undefined });
  if (key === undefined) return;
  const { rate } = limitsOfKey(topic.settings.keys, key);
  if (rate === null) return;
  const before = topic.keyRates.find(key);
  const bucket = spent(drained(before?.bucket, rate, state.at), rate, 1, state.version);
  state.refills.noteDelivery(rate, state.at);
  saveKeyRate(state, topic, key, { timed: before, now: keyRateOf(bucket, rate, sequence) });
}

/**
 * Brings a key's token bucket up to date with the current time and limits. `hasFired` is true if the caller has
 * already removed the key's timer entry.
 */
export function refillKeyRate(
  state: LimitContext,
  topic: LimitedTopic,
  key: string,
  hasFired: boolean,
): void {
  const before = topic.keyRates.find(key);
  if (before === undefined) return;
  const { rate } = limitsOfKey(topic.settings.keys, key);
  const now =
    rate === null
      ? undefined
      : keyRateOf(drained(before.bucket, rate, state.at), rate, before.sequence);
  saveKeyRate(state, topic, key, { timed: hasFired ? undefined : before, now });
}

/** Returns the record for an up-to-date bucket, or `undefined` if the bucket no longer limits anything. */
function keyRateOf(bucket: Bucket, rate: Rate, sequence: number): KeyRate | undefined {
  if (bucket.debt === 0 && bucket.window.length === 0) return undefined;
  const waits = allowanceOf(bucket, rate) <= 0;
  return { bucket, waits, dueAt: (waits ? allowsAt : idleAt)(bucket, rate), sequence };
}

/** Stores a key's new record, and moves the key's timer entry if necessary. `timed` is the record that has an entry. */
function saveKeyRate(
  { due }: LimitContext,
  { slot, keyRates }: LimitedTopic,
  key: string,
  { timed, now }: Record<'timed' | 'now', KeyRate | undefined>,
): void {
  keyRates.set(key, now);
  if (timed?.dueAt === now?.dueAt && timed?.sequence === now?.sequence) return;
  if (timed !== undefined) due.delete(timerOf(slot, timed));
  if (now !== undefined) due.add(timerOf(slot, now), key);
}

const timerOf = (slot: number, { dueAt, sequence }: KeyRate): DueItem => ({
  at: dueAt,
  slot,
  sequence,
  kind: DueKind.keyRate,
});
