// One fault often breaks several rules, and the API lists a problem for each. This file finds the problems that a
// person should read together, and merges their advice and their job filters.
import type { ClusterProblem } from '@rrmq/contract/internal';

/** A current problem, or one that has ended. */
export type Problem = ClusterProblem & { readonly endedAt?: string };

export type JobFilter = NonNullable<ClusterProblem['jobs']>;

/** Problems in the order of the API's list. The first is the worst, or the latest if they have ended. */
export type Group = [Problem, ...Problem[]];

/** Adds each problem to the first group in which it `fits`. */
function gather(
  problems: readonly Problem[],
  fits: (problem: Problem, group: Group) => boolean,
): Group[] {
  const groups: Group[] = [];
  for (const problem of problems) {
    const group = groups.find((each) => fits(problem, each));
    if (group === undefined) groups.push([problem]);
    else group.push(problem);
  }
  return groups;
}

/** Groups the problems that a topic had at the same time. Each problem of the cluster stands alone. */
export const groupByOutage = (problems: readonly Problem[]): Group[] =>
  gather(
    problems,
    (problem, group) =>
      problem.topic !== undefined &&
      problem.topic === group[0].topic &&
      group.some((each) => overlap(toPeriod(each), toPeriod(problem))),
  );

/** Splits the problems of one outage by their cause. */
export const groupByCause = (outage: Group): Group[] =>
  gather(
    outage,
    (problem, group) =>
      group.some((each) => shareCause(each, problem)) &&
      !group.some((each) => contradict(each, problem)),
  );

function shareCause(a: Problem, b: Problem): boolean {
  if (a.error === b.error) return true;
  const haveOneAction = a.action !== undefined && a.action === b.action;
  if (!haveOneAction || a.jobs === undefined || b.jobs === undefined) return false;
  return (
    haveOneScope(a.jobs, b.jobs) && a.jobs.since === b.jobs.since && a.jobs.until === b.jobs.until
  );
}

function contradict(a: Problem, b: Problem): boolean {
  const differs = (field: 'name' | 'key' | 'schedule'): boolean =>
    a[field] !== undefined && b[field] !== undefined && a[field] !== b[field];
  if (differs('name') || differs('key') || differs('schedule')) return true;
  return a.jobs !== undefined && b.jobs !== undefined && !overlap(a.jobs, b.jobs);
}

interface Period {
  readonly since?: string | undefined;
  readonly until?: string | undefined;
}

/** A problem that returns has a new start, but its redrive still reaches back to that of the outage. */
const toPeriod = ({ since, endedAt, jobs }: Problem): Period => ({
  since: jobs?.since ?? since,
  until: endedAt,
});

const findStart = ({ since }: Period = {}): number => (since ? Date.parse(since) : -Infinity);
const findEnd = ({ until }: Period): number => (until ? Date.parse(until) : Infinity);

const overlap = (a: Period, b: Period): boolean =>
  findStart(a) <= findEnd(b) && findStart(b) <= findEnd(a);

/** Returns whether two filters differ at most in their times. */
function haveOneScope(a: JobFilter, b: JobFilter): boolean {
  const fields = Object.keys({ ...a, ...b }) as (keyof JobFilter)[];
  return fields.every((field) => field === 'since' || field === 'until' || a[field] === b[field]);
}

/**
 * Returns filters that together select exactly the jobs of `problems`. Two filters become one only if their periods
 * overlap and they agree in everything else, so the result never selects a job that neither of them did.
 */
export function mergeFilters(problems: readonly Problem[]): JobFilter[] {
  const merged: JobFilter[] = [];
  for (const { jobs } of problems) {
    if (jobs === undefined) continue;
    const known = merged.find((each) => haveOneScope(each, jobs) && overlap(each, jobs));
    if (known === undefined) merged.push(jobs);
    else merged[merged.indexOf(known)] = joinPeriods(known, jobs);
  }
  return merged;
}

function joinPeriods(a: JobFilter, b: JobFilter): JobFilter {
  const { since: _since, until: _until, ...scope } = a;
  const { since } = findStart(a) <= findStart(b) ? a : b;
  const { until } = findEnd(a) >= findEnd(b) ? a : b;
  return { ...scope, ...(since && { since }), ...(until && { until }) };
}

/**
 * Returns the ended problems whose filters select only their own jobs. Other actions select by the present state of
 * jobs, and a leader of an earlier release sets no end, so its redrive would also select later outages.
 */
export const selectEndedRedrives = (problems: readonly Problem[]): Problem[] =>
  problems.filter(({ action, jobs }) => action === 'redrive' && jobs?.until !== undefined);

/** Returns each piece of advice once. Of those that differ only in the start of a redrive, the earliest is kept. */
export function mergeAdvice(problems: readonly Problem[]): string[] {
  const omitStart = ({ advice, jobs }: Problem): string =>
    jobs?.since === undefined ? advice : advice.replace(jobs.since, '');
  const earliest = new Map<string, Problem>();
  for (const problem of problems) {
    const known = earliest.get(omitStart(problem));
    if (known === undefined || findStart(problem.jobs) < findStart(known.jobs))
      earliest.set(omitStart(problem), problem);
  }
  const texts = [...earliest.values()].map(({ advice }) => advice);
  return texts.filter((text) => !texts.some((other) => other !== text && other.startsWith(text)));
}

/** Keeps the first of the items that have the same key. */
export function dropRepeats<Item>(items: readonly Item[], toKey: (item: Item) => unknown): Item[] {
  const firsts = new Map<unknown, Item>();
  for (const item of items) if (!firsts.has(toKey(item))) firsts.set(toKey(item), item);
  return [...firsts.values()];
}
