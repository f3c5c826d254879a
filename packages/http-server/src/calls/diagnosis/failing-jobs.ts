// Decides whether the failures in a topic are an outage or only occasional retries.
import { SEARCH_BYTES_MAX } from '@rrmq/contract';
import { quote } from '../../replies/error-text.ts';
import { weightAfter } from '../../observations/attempt-rates.ts';
import { DEAD_MS, type FailedJob, lastTimeOf } from './failure-sample.ts';
import { BRIEF_MS, DEPLOY_MS, type Examined, type Finding } from './finding.ts';
import { formatCount, shellWord } from './wording.ts';

/** Number of failed attempts since the last success that make an outage. */
const STREAK_MIN = 3;

/** An outage can also have a few successes, if it has this many failures within seconds. */
const BURST_MIN = 5;

/** In both cases, recent failures must outweigh recent successes by this factor. */
const FAILURE_RATIO_MIN = 2;

/** Maximum number of failing job names that are listed for one topic. */
const NAMES_MAX = 10;

/** Returns one finding if most attempts in a topic fail, or else one for each job name that fails. */
export function findFailingJobs(examined: Examined, sample: readonly FailedJob[]): Finding[] {
  const jobs = sample.filter((job) => isCurrent(examined, job));
  if (jobs.length === 0) return [];
  const whole = findOutage(examined, jobs);
  if (whole !== undefined) return [describeOutage(examined, whole)];
  const outages = [...new Set(jobs.map(({ name }) => name))].flatMap((name) => {
    const named = jobs.filter((job) => job.name === name);
    return findOutage(examined, named, name) ?? findCrashLoop(named, name) ?? [];
  });
  return outages.slice(0, NAMES_MAX).map((outage) => describeOutage(examined, outage));
}

function isCurrent({ topic, now }: Examined, job: FailedJob): boolean {
  const ageMs = now - lastTimeOf(job);
  if (job.state === 'dead') return ageMs < DEAD_MS;
  // A worker that has outlived the lease of its retry has not crashed again.
  return job.state !== 'leased' || job.expiries === 0 || ageMs < 2 * topic.settings.leaseMs;
}

interface Outage {
  readonly jobs: readonly FailedJob[];
  readonly since: number | undefined;
  /** Set if the other jobs of the topic succeed. */
  readonly name: string | undefined;
}

function findOutage(
  { node, topic, now }: Examined,
  jobs: readonly FailedJob[],
  name?: string,
): Outage | undefined {
  const { at = 0, acked = 0, failed = 0, ackedAt = 0 } = node.attempts.of(topic.number, name) ?? {};
  const times = jobs.flatMap((job) => job.times);
  const lastAt = Math.max(...times);
  const end = Math.max(at, lastAt);
  // The leader counts every nack, but only the sample has expired leases and the failures of steps.
  const sampled = times.reduce((sum, time) => sum + weightAfter(end - time), 0);
  const failures = Math.max(sampled, failed * weightAfter(end - at));
  if (failures <= FAILURE_RATIO_MIN * acked * weightAfter(end - at)) return undefined;
  const streak = times.filter((time) => time > ackedAt);
  const isBurst = failures >= BURST_MIN && now - lastAt < DEPLOY_MS;
  if (streak.length < STREAK_MIN && !isBurst) return undefined;
  const latest = jobs.filter((job) => lastTimeOf(job) > ackedAt);
  return {
    jobs: streak.length < STREAK_MIN ? jobs : latest,
    since: streak.length === 0 ? undefined : Math.min(...streak),
    name,
  };
}

/** Finds jobs that keep crashing their workers, which harms the other jobs even if most of those succeed. */
function findCrashLoop(named: readonly FailedJob[], name: string): Outage | undefined {
  const jobs = named.filter(({ state, expiries }) => state !== 'dead' && expiries > 1);
  const starts = jobs.flatMap(({ times, expiries }) => times.at(-expiries) ?? []);
  return jobs.length === 0 ? undefined : { jobs, since: Math.min(...starts), name };
}

/** Returns the jobs with the most frequent cause, with the latest failure first. */
function findMainCause(jobs: readonly FailedJob[]): FailedJob[] {
  const groups = new Map<string, FailedJob[]>();
  for (const job of jobs.toSorted((a, b) => lastTimeOf(b) - lastTimeOf(a)))
    groups.set(job.cause.pattern, [...(groups.get(job.cause.pattern) ?? []), job]);
  return [...groups.values()].reduce((a, b) => (b.length > a.length ? b : a), []);
}

function describeOutage(examined: Examined, { jobs, since, name: onlyName }: Outage): Finding {
  const { node, topic, stats } = examined;
  const [example] = findMainCause(jobs);
  const { id = '', cause, expiries = 0, copiedFrom } = example ?? {};
  const shared = jobs.every((job) => job.name === example?.name) ? example?.name : undefined;
  // A longer name could not be used as a filter.
  const name = shared && Buffer.byteLength(`name=${shared}`) <= SEARCH_BYTES_MAX && shared;
  const kind =
    expiries > 0 ? 'workers-crashing' : copiedFrom ? 'dead-hook-failing' : 'jobs-failing';
  const [retrying = 0, dead] = [node.queue.countRetrying(topic.name), stats.dead];
  const counts = [
    ...(retrying > 0 ? [formatCount(retrying, 'retrying job')] : []),
    ...(dead > 0 ? [formatCount(dead, 'dead letter')] : []),
  ];
  const isWhole = onlyName === undefined;
  const where = `in topic ${quote(topic.name)}${isWhole && counts.length > 0 ? `, which has ${counts.join(' and ')}` : ''}`;
  const summarize = (subject: string, source: string): string =>
    ({
      'workers-crashing': `${subject} keep losing their workers ${where}.`,
      'dead-hook-failing': `The onDead hook of ${source} is failing ${where}.`,
      'jobs-failing': `${subject} are failing ${where}.`,
    })[kind];
  const subject = isWhole ? 'Jobs' : 'Some jobs';
  const filter = name ? { attribute: `name=${name}` } : undefined;
  const { state, ...remedy } = findRemedy(examined, jobs, kind === 'workers-crashing');
  const option = filter && state !== 'all' ? ` -a ${shellWord(filter.attribute, 'name')}` : '';
  return {
    fields: {
      kind,
      severity: jobs.length > 1 ? 'critical' : 'warning',
      summary: summarize(subject, 'another topic'),
      topic: topic.name,
      advice: remedy.advice,
    },
    details: {
      topics: [topic.name, ...new Set(jobs.map(({ holder }) => holder))],
      fields: {
        ...remedy,
        command: remedy.command + option,
        summary: summarize(
          name ? `Jobs named ${quote(name)}` : subject,
          `topic ${quote(copiedFrom ?? '')}`,
        ),
        error: expiries > 0 ? LEASE_EXPIRED : (cause?.line ?? ''),
        ...(name && { name }),
        messageId: id,
        jobs: { topic: topic.name, state, ...filter },
      },
    },
    variant: onlyName,
    since,
    graceMs: BRIEF_MS,
  };
}

const LEASE_EXPIRED = 'The lease expired before the worker reported an outcome.';

/** Chooses the jobs to show and the action that helps. No advice runs a job before its cause is fixed. */
function findRemedy({ topic }: Examined, jobs: readonly FailedJob[], isCrash: boolean) {
  const word = shellWord(topic.name);
  const has = (state: FailedJob['state']): boolean => jobs.some((job) => job.state === state);
  if (isCrash) {
    const advice = 'Check the workers for crashes, out-of-memory errors and a blocked event loop.';
    return { state: 'all', advice, command: `rrmq workers --topic ${word}` } as const;
  }
  if (has('delayed')) {
    return {
      state: 'retrying',
      advice: 'Fix the cause of the failures. Then run the retrying jobs now, or let them wait.',
      action: 'run-now',
      command: `rrmq jobs run-now ${word} --state retrying`,
    } as const;
  }
  if (has('dead')) {
    return {
      state: 'dead',
      advice: 'Fix the cause of the failures, and then redrive the dead letters.',
      action: 'redrive',
      command: `rrmq dead causes ${word}`,
    } as const;
  }
  const advice = 'Fix the cause of the failures. The jobs are retried automatically.';
  return { state: 'all', advice, command: `rrmq show ${word} ${jobs[0]?.id}` } as const;
}
