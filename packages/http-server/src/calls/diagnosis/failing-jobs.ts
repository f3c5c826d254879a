// Decides whether the failures that the node has counted in a topic are an outage or only occasional retries.
import { SEARCH_BYTES_MAX } from '@rrmq/contract';
import { type FoundJob, isParked, messageId } from '@rrmq/queue';
import type { FailureStreak } from '@rrmq/queue/internal';
import { findCause, summarizeCause } from '../../reasons/reason-groups.ts';
import { quote } from '../../replies/error-text.ts';
import { withStepFailures } from '../selecting/filters.ts';
import { asParked } from '../selecting/parked-jobs.ts';
import { BRIEF_MS, type Examined, type Finding } from './finding.ts';
import { formatCount, shellWord } from './wording.ts';

/** No outage has fewer failed attempts. */
const ATTEMPTS_MIN = 3;

/** A streak of new jobs is an outage if the usual share of failures makes it less likely than this. */
const CHANCE_MAX = 1e-6;

/** That share starts at 1 in 20, until enough jobs have run. Its limit keeps the required streak below 12. */
const ASSUMED_JOBS = 20;
const USUAL_SHARE_MAX = 0.3;

/** Older failures show that jobs are still failing only if one of those jobs waits for a retry. */
const RECENT_MS = 15 * 60_000;

/** Maximum number of findings per topic, and of stored jobs that are read for each. */
const FINDINGS_MAX = 10;
const EXAMPLES_MAX = 5;

/** Returns one finding if most attempts in a topic fail, or else one for each job name that fails. */
export function findFailingJobs(examined: Examined): Finding[] {
  const { node, topic, stats } = examined;
  const { streaks = [], succeededAt = 0 } = node.queue.obstacles.failures(topic.name) ?? {};
  const outages = streaks
    // When a batch starts, its quick failures arrive before its successes.
    .filter(
      ({ since, jobs, last }) => succeededAt > since || 3 * jobs >= stats.leased || last.leaseMs,
    )
    .filter(isOutage)
    .toSorted((a, b) => SCOPES.indexOf(a.scope) - SCOPES.indexOf(b.scope) || b.last.at - a.last.at)
    .slice(0, 2 * FINDINGS_MAX);
  const findings = new Map<string | undefined, Finding>();
  const steps = new Set<string | undefined>();
  for (const streak of outages) {
    const variant = streak.scope === 'topic' || streak.last.leaseMs ? undefined : streak.name;
    const isKnown = findings.has(variant) || (streak.step !== undefined && steps.has(streak.step));
    if (isKnown || findings.size === FINDINGS_MAX) continue;
    const stored = findStored(examined, streak);
    if (!isCurrent(examined, streak, stored)) continue;
    findings.set(variant, { ...describeOutage(examined, streak, stored), variant });
    if (streak.scope === 'step') steps.add(streak.step);
    if (streak.scope === 'topic') break;
  }
  return [...findings.values()];
}

/** The same failures can be in several streaks. The first of these scopes describes them. */
const SCOPES = ['topic', 'expiries', 'repeated-expiries', 'name', 'step', 'position', 'resumed'];

function isOutage({
  scope,
  since,
  last,
  attempts,
  jobs,
  newJobs,
  ...streak
}: FailureStreak): boolean {
  // A job that keeps crashing its workers harms the other jobs, even if most of those succeed.
  if (scope === 'repeated-expiries') return true;
  // One crash ends many leases, but none that began after the first of them had expired.
  if (scope === 'expiries') return attempts > 1 && last.startedAt >= since;
  if (attempts < ATTEMPTS_MIN) return false;
  const { failed, succeeded } = streak.usual;
  const share = Math.min((failed + 1) / (failed + succeeded + ASSUMED_JOBS), USUAL_SHARE_MAX);
  if (newJobs >= ATTEMPTS_MIN && share ** newJobs < CHANCE_MAX) return true;
  // A step whose name contains an ID has no successes to compare with.
  return streak.isProlonged && (scope !== 'step' || jobs > 1);
}

/** A failed job that has not completed. The state is the filter that selects the job. */
interface Stored extends FoundJob {
  readonly id: string;
  readonly state: 'retrying' | 'step-retrying' | 'dead' | 'all';
}

function findStored({ node: { queue }, topic }: Examined, { examples }: FailureStreak): Stored[] {
  return examples.slice(0, EXAMPLES_MAX).flatMap((sequence): Stored | [] => {
    const job = queue.jobs.find({ topicNumber: topic.number, sequence });
    if (job === undefined || job.peeked.state === 'completed') return [];
    const found = { ...job, id: messageId(topic.number, sequence) };
    const peeked = withStepFailures(queue, found.peeked);
    const hasMoved = found.topic !== topic.name && isParked(found.topicNumber, peeked.message.job);
    if (hasMoved)
      return peeked.state === 'ready' ? { ...found, peeked: asParked(peeked), state: 'dead' } : [];
    if (peeked.state === 'dead') return { ...found, state: 'dead' };
    if (peeked.state === 'waiting')
      return peeked === found.peeked ? [] : { ...found, peeked, state: 'step-retrying' };
    return { ...found, state: peeked.state === 'delayed' ? 'retrying' : 'all' };
  });
}

/** A success ends a streak. This function decides about the streaks after which nothing has succeeded. */
function isCurrent(
  { stats, now }: Examined,
  { scope, last }: FailureStreak,
  stored: readonly Stored[],
): boolean {
  const ageMs = now - last.at;
  const isUnfinished = stored.some(({ state }) => state !== 'dead');
  if (last.leaseMs !== undefined && (isUnfinished || scope === 'repeated-expiries'))
    // A worker that has outlived the lease of its retry has not crashed again.
    return isUnfinished && ageMs < 2 * last.leaseMs + BRIEF_MS;
  // A topic need not keep its dead letters. Other jobs are gone because they were fixed or deleted.
  const isLost = last.isFinal === true || stats.deadLettered > last.totals.deadLettered;
  const isKnown = stored.length > 0 || (isLost && stats.discarded.purged === last.totals.purged);
  return isUnfinished || (isKnown && ageMs < RECENT_MS);
}

/** Returns the most frequent cause among the stored jobs, or else the cause of the last failure. */
function findError({ node }: Examined, { last }: FailureStreak, stored: readonly Stored[]): string {
  if (last.leaseMs !== undefined) return 'The lease expired before the worker reported an outcome.';
  const causes = stored.map(({ peeked }) => findCause(peeked, node.queue));
  const countOf = (pattern: string): number =>
    causes.filter((each) => each.pattern === pattern).length;
  const main = causes.find(({ pattern }) => pattern !== '' && 2 * countOf(pattern) > causes.length);
  return (main ?? summarizeCause(last.reason || 'nack')).line;
}

function describeOutage(
  examined: Examined,
  streak: FailureStreak,
  stored: readonly Stored[],
): Finding {
  const { node, topic, stats } = examined;
  const { scope, since, last, step } = streak;
  // A longer name could not be used as a filter.
  const name = Buffer.byteLength(`name=${streak.name}`) <= SEARCH_BYTES_MAX && streak.name;
  const kind = last.leaseMs
    ? 'workers-crashing'
    : last.copiedFrom
      ? 'dead-hook-failing'
      : 'jobs-failing';
  const [retrying = 0, dead] = [node.queue.countRetrying(topic.name), stats.dead];
  const counts = [
    ...(retrying > 0 ? [formatCount(retrying, 'retrying job')] : []),
    ...(dead > 0 ? [formatCount(dead, 'dead letter')] : []),
  ];
  const isWhole = scope === 'topic' || scope === 'expiries';
  const where = `in topic ${quote(topic.name)}${isWhole && counts.length > 0 ? `, which has ${counts.join(' and ')}` : ''}`;
  const summarize = (subject: string, source: string, place = ''): string =>
    ({
      'workers-crashing': `${subject} keep losing their workers ${where}.`,
      'dead-hook-failing': `The onDead hook of ${source} is failing ${where}.`,
      'jobs-failing': `${subject} are failing${place} ${where}.`,
    })[kind];
  const subject = isWhole ? 'Jobs' : 'Some jobs';
  const { state, ...remedy } = findRemedy(examined, stored, last.leaseMs !== undefined);
  const attribute = name ? `name=${name}` : undefined;
  const waitsFor = state === 'step-retrying' ? step : undefined;
  const options = [
    waitsFor === undefined ? '' : ` --waits-for ${shellWord(waitsFor, 'step')}`,
    attribute === undefined || state === 'all' ? '' : ` -a ${shellWord(attribute, 'name')}`,
  ];
  return {
    fields: {
      kind,
      severity: streak.jobs > 1 ? 'critical' : 'warning',
      summary: summarize(subject, 'another topic'),
      topic: topic.name,
      advice: remedy.advice,
    },
    details: {
      topics: [topic.name, ...new Set(stored.map((job) => job.topic))],
      fields: {
        ...remedy,
        command: remedy.command + options.join(''),
        summary: summarize(
          name ? `Jobs named ${quote(name)}` : step === undefined ? subject : 'Jobs',
          `topic ${quote(last.copiedFrom ?? '')}`,
          step === undefined ? '' : ` at step ${quote(step)}`,
        ),
        error: findError(examined, streak, stored),
        ...(name && { name }),
        ...(stored[0] && { messageId: stored[0].id }),
        jobs: {
          topic: topic.name,
          state,
          ...(attribute && { attribute }),
          ...(waitsFor && { waitsFor }),
        },
      },
    },
    since,
    lastAt: last.at,
    graceMs: BRIEF_MS,
  };
}

/** Chooses the jobs to show and the action that helps. No advice runs a job before its cause is fixed. */
function findRemedy({ topic }: Examined, stored: readonly Stored[], isCrash: boolean) {
  const word = shellWord(topic.name);
  const state = (['step-retrying', 'retrying', 'dead'] as const).find((each) =>
    stored.some((job) => job.state === each),
  );
  if (isCrash) {
    const advice = 'Check the workers for crashes, out-of-memory errors and a blocked event loop.';
    return { state: 'all', advice, command: `rrmq workers --topic ${word}` } as const;
  }
  if (state === 'dead') {
    const advice = 'Fix the cause of the failures, and then redrive the dead letters.';
    return { state, advice, action: 'redrive', command: `rrmq dead causes ${word}` } as const;
  }
  if (state !== undefined) {
    const advice =
      'Fix the cause of the failures. Then run the retrying jobs now, or let them wait.';
    const command = `rrmq jobs run-now ${word} --state ${state}`;
    return { state, advice, action: 'run-now', command } as const;
  }
  const outlook =
    stored.length > 0
      ? 'The jobs are retried automatically.'
      : 'The topic has no failed jobs left to retry or redrive.';
  const advice = `Fix the cause of the failures. ${outlook}`;
  return { state: 'all', advice, command: `rrmq topic show ${word}` } as const;
}
