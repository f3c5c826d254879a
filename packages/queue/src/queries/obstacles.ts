// Finds what holds the messages of a topic back. Nothing here changes the state.
import { refusalOf } from '../lifecycle/capacity.ts';
import { needsWorker } from '../observations/attempt-outcomes.ts';
import { readable } from '../observations/write-only.ts';
import { limitsOfKey } from '../settings/limit-settings.ts';
import { hasBegun } from '../state/jobs/begun-jobs.ts';
import { findOpenConflict } from '../state/jobs/conflict-steps.ts';
import { awaitsDependency, findBlockedTopics, isConsequence } from '../state/jobs/consequences.ts';
import { type Read, stepOf } from '../state/jobs/flows-view.ts';
import { findRetryingStep, listOpenSteps, waitsFor } from '../state/jobs/open-steps.ts';
import { findRunNowSignals } from '../state/jobs/run-now-signals.ts';
import { awaitsHold } from '../state/keys/key-holds.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { DelayedRow } from '../state/timers.ts';
import { type Topic, hasKeyedReady, liveCount } from '../state/topics/topic.ts';
import type {
  BlockedKey,
  LimitKind,
  LongestWait,
  ObstaclesView,
  RefusingSubscriber,
} from '../views/queue-view.ts';
import { findOldestReady } from './activity.ts';
import { findNextDelivery } from './next-delivery.ts';

/** Number of messages in a sample. Each can cost a read from the disk. */
export const SAMPLE_SIZE = 32;
/** A sample of keys has fewer messages if their bodies would exceed this, because reading a key can copy the body. */
const KEY_SAMPLE_BYTES = 8 * 2 ** 20;
/** Number of leases that are searched for a key. Leases are in memory. */
const LEASES_MAX = 1000;

export function obstaclesViewOf(state: QueueState, read: Read): ObstaclesView {
  const inTopic = <Value>(name: string, find: (topic: Topic) => Value): Value | undefined => {
    const topic = state.topics.get(name);
    return topic && read(() => find(topic));
  };
  return {
    awaitsDependency: (peeked) => read(() => awaitsDependency(state, peeked)),
    hasBegun: ({ ownFlow }) => read(() => hasBegun(state, ownFlow)),
    isConsequence: (letter) => read(() => isConsequence(state, letter)),
    blockedBy: (letter, seen) => read(() => findBlockedTopics(state, letter, seen)),
    openSteps: (peeked) => read(() => listOpenSteps(state, peeked)),
    retryingStep: (peeked) => read(() => findRetryingStep(state, peeked)),
    conflictStep: ({ ownFlow }, topic) =>
      read(() => {
        const open = findOpenConflict(state.flows, ownFlow, topic);
        return open && stepOf(state, open.id);
      }),
    waitsFor: (peeked, name) => read(() => waitsFor(state, peeked, name)),
    runNowSignal: (flow) => read(() => findRunNowSignals(state.flows, flow).next),
    isRepeatedStep: (name, step) =>
      inTopic(name, ({ slot }) => state.producers.check(slot, step).kind === 'duplicate') ?? false,
    nextDeliveryAt: (name) => inTopic(name, (topic) => findNextDelivery(state, topic)),
    isKeyOfLeasePaused(name, sequence) {
      const topic = state.topics.get(name);
      const key = topic?.leases.get(sequence)?.meta.key;
      return key !== undefined && topic?.pausedKeys.find(key) !== undefined;
    },
    heldByKeys: (name) => inTopic(name, ({ ready }) => ready.keys.counts.blockedCount) ?? 0,
    hasKeyedReady: (name) => inTopic(name, hasKeyedReady) ?? false,
    keyPriority: (name, key) => inTopic(name, ({ ready }) => ready.keys.find(key)?.priority),
    recentLimit: (name, now) =>
      inTopic(name, ({ recentLimit, ready }) => readable(recentLimit).read(now, ready.count)),
    blockedKey: (name, key, recent) =>
      inTopic(name, (topic) =>
        describeKey(topic, key ?? findLargestBlockedKey(topic, { recent }), recent),
      ),
    limitedKey: (name) =>
      inTopic(name, (topic) =>
        describeKey(topic, findLargestBlockedKey(topic, { skipsPaused: true }), undefined),
      ),
    retrying: (name) => inTopic(name, (topic) => sampleRetries(topic)[0]),
    failures: (name) => inTopic(name, ({ attemptCounts }) => readable(attemptCounts).read()),
    failedSteps: (name) =>
      inTopic(name, ({ attemptCounts }) => readable(attemptCounts).failedSteps) ?? 0,
    deaths: (name, now) => inTopic(name, ({ deathCounts }) => readable(deathCounts).read(now)),
    deathPeriods: (name) =>
      inTopic(name, ({ deathCounts }) => readable(deathCounts).readPeriods()) ?? [],
    longestWait: (name) => inTopic(name, findLongestWait),
    refusingSubscriber: (name) => inTopic(name, (topic) => findRefusingSubscriber(state, topic)),
  };
}

/** Returns the first sequences that `next` finds, followed by others that are spread over the rest of the topic. */
function sample(
  { lastSequence }: Topic,
  next: (after: number) => number | undefined,
  size = SAMPLE_SIZE,
): number[] {
  const sequences: number[] = [];
  for (let left = size, after = 0; left > 0 && after < lastSequence; left -= 1) {
    const found = next(after);
    if (found === undefined) break;
    sequences.push(found);
    after = left > size / 2 ? found : found + Math.floor((lastSequence - found) / left);
  }
  return sequences;
}

const sampleDelayed = (topic: Topic, isWanted: (row: DelayedRow) => boolean): number[] =>
  sample(topic, (after) => topic.delayed.after(after)).filter((sequence) => {
    const row = topic.delayed.find(sequence);
    return row !== undefined && isWanted(row);
  });

const sampleRetries = (topic: Topic): number[] =>
  sampleDelayed(topic, (row) => row.waits !== true && (row.blocks || row.history.failures > 0));

const keyAt = ({ live }: Topic, sequence: number): string | undefined =>
  live.find(sequence)?.readHead().key;

function findLongestWait(topic: Topic): LongestWait | undefined {
  const oldest = findOldestReady(topic);
  if (oldest === undefined) return undefined;
  const { sequence } = oldest;
  return { ...oldest, key: keyAt(topic, sequence), needsWorker: needsWorker(topic, sequence) };
}

const isPerKey = (limit: LimitKind | undefined): boolean =>
  limit === 'key-concurrency' || limit === 'key-rate';

function findLargestBlockedKey(
  topic: Topic,
  { recent, skipsPaused }: { readonly recent?: LimitKind | undefined; readonly skipsPaused?: true },
): string | undefined {
  const { live, leases, ready, lastSequence } = topic;
  const averageBytes = ready.bytes / Math.max(ready.count, 1);
  const size = Math.min(Math.ceil(KEY_SAMPLE_BYTES / averageBytes), SAMPLE_SIZE);
  const sequences = [
    ...sample(
      topic,
      (after) => (live.find(after + 1) ?? live.first(after + 1, lastSequence))?.sequence,
      size,
    ),
    ...leases.above(0, size),
    ...sampleRetries(topic).slice(0, size),
  ];
  let largest: { readonly key?: string; readonly count: number } = { count: 0 };
  const keys = sequences.flatMap((sequence) => keyAt(topic, sequence) ?? []);
  const paused = topic.pausedKeys.list?.slice(0, SAMPLE_SIZE).map(({ key }) => key) ?? [];
  for (const key of new Set([...keys, ...paused])) {
    if (skipsPaused && topic.pausedKeys.find(key) !== undefined) continue;
    const { blocked = false, count = 0 } = ready.keys.find(key) ?? {};
    if ((blocked || isPerKey(recent)) && count > largest.count) largest = { key, count };
  }
  return largest.key;
}

function describeKey(
  topic: Topic,
  key: string | undefined,
  recent: LimitKind | undefined,
): BlockedKey | undefined {
  const { ready, leases, settings } = topic;
  const record = key === undefined ? undefined : ready.keys.find(key);
  if (key === undefined || record === undefined) return undefined;
  const limits = limitsOfKey(settings.keys, key);
  const hasException = settings.keys?.exceptions.some((each) => each.key === key) ?? false;
  const usage = topic.keyRates.find(key);
  const refillAt = usage?.waits === true ? usage.dueAt : undefined;
  const fields = { key, ready: record.count, limits, hasException, refillAt };
  if (topic.pausedKeys.find(key) !== undefined)
    return { ...fields, by: 'pause', holder: undefined };
  if (!record.blocked) {
    const isByRate = recent === 'key-rate' && limits.rate !== null;
    const by = isByRate || limits.concurrency === null ? 'rate' : 'concurrency';
    // A key whose messages can all start now is not held back.
    const isHeld =
      record.count >
      (by === 'rate'
        ? (limits.rate?.burst ?? Infinity)
        : (limits.concurrency ?? 0) - record.holders);
    return isPerKey(recent) && isHeld ? { ...fields, by, holder: undefined } : undefined;
  }
  if (awaitsHold(record)) {
    const oldest = record.holds?.jobs.find(({ holdsAs }) => holdsAs !== undefined);
    return { ...fields, by: 'hold', holder: oldest?.sequence };
  }
  if (record.holders < (limits.concurrency ?? Infinity))
    return { ...fields, by: 'rate', holder: undefined };
  const leased = leases.above(0, LEASES_MAX).find((each) => leases.get(each)?.meta.key === key);
  if (leased !== undefined)
    return {
      ...fields,
      by: refillAt === undefined ? 'concurrency' : 'rate',
      holder: leased,
    };
  const holder = sampleDelayed(topic, ({ blocks }) => blocks).find(
    (each) => keyAt(topic, each) === key,
  );
  return {
    ...fields,
    by: holder !== undefined || leases.size <= LEASES_MAX ? 'retry' : 'concurrency',
    holder,
  };
}

/** Checks each subscriber with a message of its average size. `SUBSCRIPTIONS_MAX` bounds their number. */
function findRefusingSubscriber(state: QueueState, source: Topic): RefusingSubscriber | undefined {
  const reached = new Set([source]);
  for (const { subscribers } of reached) {
    for (const { topic: name, whenFull } of subscribers) {
      const topic = state.topics.get(name);
      if (topic === undefined) continue;
      reached.add(topic);
      const bytes = Math.ceil(topic.bytes / Math.max(liveCount(topic), 1));
      if (whenFull === 'refuse' && refusalOf(topic, { count: 1, bytes, largest: 0 }) !== undefined)
        return { topic: name, isPaused: topic.paused.publishing };
    }
  }
  return undefined;
}
