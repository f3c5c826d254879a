// Loads the data of the overview page. The number of requests does not depend on the number of topics.
import type { V1ReplyOf } from '@rrmq/contract';
import { call, freshnessOf, read } from '../api.ts';
import { attempt, fetchHistory, fetchProblemsWithEnded } from '../observations.ts';
import { changes } from '../polling.ts';
import { ENDED_POLLED } from '../problems/ended-problems.tsx';
import { may } from '../session.ts';

type RootCauses = V1ReplyOf<'listRootCauses'>;

/** Number of items in each panel. Every panel links to its full list. */
export const PANEL_ITEMS = 6;

/** Grouping reads every dead letter and retrying job, so more than this many are regrouped only every `REGROUP_MS`. */
const REGROUP_JOBS_MAX = 200;
const REGROUP_MS = 15_000;

/** The dead letters or retrying jobs of one topic that share a reason. `reason` is missing if the reasons could not be read. */
export interface CauseGroup extends Partial<RootCauses['causes'][number]> {
  readonly topic: string;
  readonly count: number;
  /** Whether some jobs were not grouped, so that `count` may be too low. */
  readonly isPartial: boolean;
}

export interface Causes {
  /** Number of topics that have dead letters. */
  readonly topics: number;
  readonly groups: readonly CauseGroup[];
  /** Number of dead letters that failed because of another job. */
  readonly consequences: number;
  /** The groups of retrying jobs, or `undefined` if their reasons could not be read. */
  readonly retrying: readonly CauseGroup[] | undefined;
  readonly stepRetrying: readonly CauseGroup[];
}

/** The root causes from the previous poll. */
export interface CauseCache {
  latest?: RootCauses & { readonly change: number; readonly atMs: number };
}

export type Overview = Awaited<ReturnType<typeof fetchOverview>>;

/** Loads everything on the page. A part that fails, for example because the cluster has no leader, is left out. */
export async function fetchOverview(cache: CauseCache, signal: AbortSignal) {
  const [problems, busiest, history, causes] = await Promise.all([
    fetchProblemsWithEnded(undefined, ENDED_POLLED, signal),
    fetchTopics({ sort: 'published' }, signal),
    attempt(fetchHistory(undefined, signal)),
    attempt(groupFailures(cache, signal)),
  ]);
  const error = history.error ?? causes.error;
  return { problems, busiest, history: history.value, causes: causes.value, error };
}

const fetchTopics = (query: { sort: string; filter?: string }, signal: AbortSignal) =>
  read<'listTopics'>('topics', { query: { ...query, limit: PANEL_ITEMS }, signal });

/** Groups the dead letters and retrying jobs by root cause. A topic whose reasons cannot be read is listed with only its count. */
async function groupFailures(cache: CauseCache, signal: AbortSignal): Promise<Causes> {
  const page = await fetchTopics({ sort: 'dead', filter: 'dead' }, signal);
  // The choice of topics may be a few seconds older than their counts.
  const topics = page.topics.filter(({ stats }) => stats.dead > 0);
  // Jobs in a dead-letter topic have causes too, although no topic counts them as dead.
  const { value: found } = may('read')
    ? await attempt(fetchCauses(cache, page, signal))
    : { value: undefined };
  const causes = found?.causes.map((cause) => ({ ...cause, isPartial: !found.complete })) ?? [];
  const unexplained = topics
    .filter(({ name }) => found === undefined || !may('read', name))
    .map(({ name, stats }) => ({ topic: name, count: stats.dead, isPartial: false }));
  return {
    topics: page.total ?? topics.length,
    groups: [...causes, ...unexplained],
    consequences: found?.consequences ?? 0,
    retrying: found && toGroups(found.retrying),
    stepRetrying: toGroups(found?.stepRetrying),
  };
}

const toGroups = (found: RootCauses['retrying']): CauseGroup[] =>
  found?.causes.map((cause) => ({ ...cause, isPartial: !found.complete })) ?? [];

/** Reads from the connected node, which spares the leader the scan if that node is a follower. */
async function fetchCauses(
  cache: CauseCache,
  node: { readonly isStale: boolean },
  signal: AbortSignal,
): Promise<RootCauses> {
  const [{ latest }, change] = [cache, changes.value];
  if (
    latest?.change === change &&
    latest.scanned + (latest.retrying?.scanned ?? 0) + (latest.stepRetrying?.scanned ?? 0) >
      REGROUP_JOBS_MAX &&
    performance.now() - latest.atMs < REGROUP_MS
  )
    return latest;
  const found = await call<'listRootCauses'>('dead/causes', { query: freshnessOf(node), signal });
  cache.latest = { ...found, change, atMs: performance.now() };
  return found;
}
