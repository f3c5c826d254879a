// Counts the jobs behind the entries. A count can scan a million dead letters, so it is repeated
// only after they have changed. The statistics of a topic show that without a scan.
import type { TopicBody } from '@rrmq/contract/internal';
import { useEffect, useRef, useState } from 'preact/hooks';
import { call, freshnessOf, hasCode, read, topicPath } from '../api.ts';
import { changes, isVisible, pauseBetweenPolls } from '../polling.ts';
import { may } from '../session.ts';
import { useAsyncEffect, useStore } from '../store.ts';
import { fetchDeadLetterTopics } from '../topics/dead-letter-topics.ts';
import type { JobFilter } from './problem-groups.ts';

/** Statistics are read this often, or less often if there are many topics. */
const CHECK_MS_MIN = 4000;
const CHECK_MS_PER_TOPIC = 1000;

/** An idle tab waits this many times as long. */
const IDLE_FACTOR = 4;

/** A quick count is repeated after every change. The time of a slower one is followed by a pause this many times as long. */
const QUICK_MS = 250;
const RECOUNT_FACTOR = 20;

/** A count that has failed is repeated after this time. */
const RETRY_MS = 15_000;

/** A node examines at most this many jobs for one count. */
const SCANNED_MAX = 200_000;

/** Returns the pauses of an active and an idle tab after a count that no statistics can replace. */
export function chooseCountPause(tookMs: number): [activeMs: number, idleMs: number] {
  const activeMs = Math.max(CHECK_MS_MIN, RECOUNT_FACTOR * (tookMs - QUICK_MS));
  return [activeMs, IDLE_FACTOR * activeMs];
}

export interface Count {
  readonly count: number;
  /** False if `count` is only a lower bound. */
  readonly isComplete: boolean;
}

const NONE: Count = { count: 0, isComplete: true };
const UNKNOWN: Count = { count: 0, isComplete: false };

export interface TopicWork {
  readonly stats?: TopicBody['stats'] | undefined;
  readonly isDeleted?: boolean;
  /** All dead letters, including those that `deadLetterTo` has moved. */
  readonly total: Count;
  /** The dead letters that each filter selects, by the filter's JSON. */
  readonly selected: ReadonlyMap<string, Count>;
}

interface Counted extends TopicWork {
  /** The state of the dead letters at the count, or `undefined` if it is worth another try. */
  readonly version?: string | undefined;
  readonly change: number;
  readonly reuseUntilMs: number;
}

/** Returns the sum of some filters that select no job twice, or `undefined` until they are counted. */
export function sumSelected(
  work: TopicWork | undefined,
  filters: readonly JobFilter[],
): Count | undefined {
  let sum = NONE;
  for (const filter of filters) {
    const part = work?.selected.get(JSON.stringify(filter));
    if (part === undefined) return undefined;
    sum = { count: sum.count + part.count, isComplete: sum.isComplete && part.isComplete };
  }
  return sum;
}

export const isNone = (count: Count | undefined): boolean => count?.count === 0 && count.isComplete;

/**
 * Keeps the work of some topics up to date, each with the dead letters that its filters select.
 * A change of `trigger` starts the next check early.
 */
export function useAffectedWork(
  wanted: ReadonlyMap<string, readonly JobFilter[]>,
  trigger = '',
): ReadonlyMap<string, TopicWork> {
  const [known] = useState(new Map<string, Counted>());
  const [, render] = useState({});
  const visible = useStore(isVisible);
  // Restarting the effect instead would abort a slow count with every poll.
  const waker = useRef(new AbortController());
  useEffect(() => waker.current.abort(), [trigger]);
  useAsyncEffect(
    async (signal) => {
      for (const topic of known.keys()) if (!wanted.has(topic)) known.delete(topic);
      if (!visible) return;
      while (!signal.aborted) {
        waker.current = new AbortController();
        // One topic at a time, so that a page never starts many scans at once.
        for (const [topic, filters] of wanted) {
          const work = await refresh(topic, filters, known.get(topic), signal);
          if (signal.aborted) return;
          known.set(topic, work);
          render({});
        }
        const checkMs = Math.max(CHECK_MS_MIN, wanted.size * CHECK_MS_PER_TOPIC);
        const woken = AbortSignal.any([signal, waker.current.signal]);
        if (!woken.aborted) await pauseBetweenPolls(checkMs, IDLE_FACTOR * checkMs, woken);
      }
    },
    [JSON.stringify([...wanted]), visible, useStore(changes)],
  );
  return known;
}

async function refresh(
  name: string,
  filters: readonly JobFilter[],
  before: Counted | undefined,
  signal: AbortSignal,
): Promise<Counted> {
  const change = changes.value;
  const startedMs = performance.now();
  const reusable = before && sumSelected(before, filters) ? before : undefined;
  const isRecent = reusable?.change === change && startedMs < reusable.reuseUntilMs;
  try {
    const source = await fetchSource(name, signal);
    const { stats, version } = source;
    if (reusable && (isRecent || reusable.version === version)) return { ...reusable, stats };
    const countedFromMs = performance.now();
    const total = await countDead(source, undefined, signal);
    const selected = new Map<string, Count>();
    for (const filter of filters)
      selected.set(JSON.stringify(filter), await countDead(source, filter, signal));
    // A busy node can cut even a small count short.
    const isFinal =
      total.count >= SCANNED_MAX || [total, ...selected.values()].every((each) => each.isComplete);
    const reuseUntilMs =
      startedMs + RECOUNT_FACTOR * (performance.now() - countedFromMs - QUICK_MS);
    const counted = { stats, total, selected, change, reuseUntilMs };
    return isFinal ? { ...counted, version } : counted;
  } catch (error) {
    if (reusable && isRecent) return reusable;
    const isDeleted = hasCode(error, 'unknown-topic');
    const total = isDeleted ? NONE : UNKNOWN;
    const selected = new Map(filters.map((filter) => [JSON.stringify(filter), total]));
    return { isDeleted, total, selected, change, reuseUntilMs: performance.now() + RETRY_MS };
  }
}

type Source = Awaited<ReturnType<typeof fetchSource>>;

/** Reads what is known about a topic's dead letters without a scan. */
async function fetchSource(name: string, signal: AbortSignal) {
  const topic = await read<'getTopic'>(topicPath(name), { signal });
  const holders = await fetchDeadLetterTopics(topic, signal);
  const readable = holders.filter((holder) => may('read', holder) && may('read', name));
  const held = await Promise.all(readable.map((holder) => fetchStats(holder, signal)));
  const { stats } = topic;
  const removed = [stats.redriven, stats.discarded.purged, stats.deadRemoved];
  return {
    name,
    stats,
    freshness: freshnessOf(topic),
    mayHaveMoved: held.some((each) => each !== undefined && each.ready > 0),
    isFullyVisible: readable.length === holders.length && !topic.isStale,
    version: JSON.stringify([
      [topic.isStale, stats.dead, removed],
      held.map((each) => [each?.ready, each?.published]),
    ]),
  };
}

async function fetchStats(topic: string, signal: AbortSignal) {
  try {
    return (await read<'getTopic'>(topicPath(topic), { signal })).stats;
  } catch (error) {
    if (!hasCode(error, 'unknown-topic')) throw error;
    return undefined;
  }
}

/** Counts the dead letters that a redrive with `filter` selects, or else all of them. */
async function countDead(
  { name: topic, stats, freshness, mayHaveMoved, isFullyVisible }: Source,
  filter: JobFilter | undefined,
  signal: AbortSignal,
): Promise<Count> {
  const { since, until, attribute, key, cause } = filter ?? {};
  const query = { topic, since, until, attribute, key, cause, ...freshness };
  // Only the root causes include moved jobs, and start with the newest ones.
  if (mayHaveMoved || (filter !== undefined && stats.dead > SCANNED_MAX)) {
    const found = await call<'listRootCauses'>('dead/causes', { query, signal });
    const own = found.causes.filter((group) => group.topic === topic);
    const count = own.reduce((sum, group) => sum + group.count, found.consequences);
    return { count, isComplete: found.complete && isFullyVisible };
  }
  if (filter === undefined || stats.dead === 0)
    return { count: stats.dead, isComplete: isFullyVisible };
  const options = { query: { ...query, state: 'dead' }, signal };
  const { count, complete } = await call<'countMessages'>('count', options);
  return { count, isComplete: complete && isFullyVisible };
}
