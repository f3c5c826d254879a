// Finds the topics whose jobs do not get in or do not get done, for reasons other than failures.
import { durationText } from '@rrmq/contract/internal';
import { findJobId, getJobId } from '../json/job-ids.ts';
import { nameOf } from '../observations/workers.ts';
import { findCause } from '../reasons/reason-groups.ts';
import { quote } from '../replies/error-text.ts';
import { withStepFailures } from '../selecting/filters.ts';
import { parkedFrom } from '../selecting/parked-jobs.ts';
import { explainPause, retryNowCommand } from './backlog.ts';
import { BRIEF_MS, DEPLOY_MS, type Examined, type Finding } from './finding.ts';
import { findLongWait } from './long-waits.ts';
import { type Fields, listAdvice, raiseThreshold } from './problem-fields.ts';
import { hasConflict } from './step-conflicts.ts';
import { getAlerts } from './topic-alerts.ts';
import { CALL_OUTSIDE_STEPS, mayBlockSender } from './waiting-descendants.ts';
import { formatCount, formatNumber, shellWord } from './wording.ts';

/** How many jobs are read at a time. */
const SAMPLE = { after: 0, limit: 25, bytesMax: 262_144 } as const;

/** A job is stuck after this time without progress, unless its lease or the usual run time is longer. */
const STUCK_MS_MIN = 40_000;
const STUCK_RUNS = 5;

/** How long a worker that does not check its leases may be silent while it runs a job. */
const BUSY_SILENCE_MS = 5 * 60_000;

/** Returns what holds a topic up. */
export function findStalls(examined: Examined): Finding[] {
  // The problem of the unfinished restore explains why the jobs wait. Resuming only this topic
  // would leave its schedules paused.
  const deliveries = examined.topic.paused.byRestore ? [] : findDeliveryStalls(examined);
  return [findFullTopic(examined), findPause(examined, 'publishing'), ...deliveries].flatMap(
    (each) => each ?? [],
  );
}

function findDeliveryStalls(examined: Examined): (Finding | undefined)[] {
  const stall = findPause(examined, 'receiving') ?? findMissingWorker(examined);
  return [
    stall ?? findBlockedKey(examined),
    stall?.fields.kind === 'no-worker' ? undefined : findStuckJob(examined),
    findLongWait(examined),
  ];
}

const readyJobs = ({ topic }: Examined, state: 'ready' | 'all' = 'ready') => ({
  topics: [topic.name],
  fields: { jobs: { topic: topic.name, state } },
});

const oldestReadyAt = ({ node, topic, now }: Examined): number | undefined =>
  node.queue.activity(topic.name, now, true)?.oldestReadyAt;

/**
 * Holds a finding back for as long as its topic may be unattended. Even if that is forever, the
 * finding still explains why keys are blocked.
 */
function allowUnattended(examined: Examined, finding: Omit<Finding, 'graceMs'>): Finding {
  const graceSetting = 'alerts.maxUnattendedMs';
  const limit = getAlerts(examined.topic.settings).maxUnattendedMs;
  if (limit === null) return { ...finding, graceSetting, graceMs: Infinity };
  const advice = [
    ...listAdvice(finding.fields.advice),
    raiseThreshold(`If this may last longer than ${durationText(limit)}, raise ${graceSetting}.`),
  ];
  return { ...finding, fields: { ...finding.fields, advice }, graceSetting, graceMs: limit };
}

/** Finds a topic that would reject a message of its average size. Other overflow settings make room by design. */
function findFullTopic(examined: Examined): Finding | undefined {
  const { topic, stats } = examined;
  const { maxMessages = Infinity, maxBytes = Infinity, overflow } = topic.settings.limits;
  const count = stats.ready + stats.leased + stats.delayed + (stats.waiting ?? 0);
  const bytes = stats.bytes + stats.bytes / Math.max(count, 1);
  if (overflow !== 'reject' || (count < maxMessages && bytes <= maxBytes)) return undefined;
  const limit =
    count < maxMessages ? `${formatNumber(maxBytes)} bytes` : formatCount(maxMessages, 'job');
  return {
    fields: {
      kind: 'topic-full',
      severity: 'critical',
      title: (tense) =>
        `This topic ${tense('has', 'had')} reached its limit of ${limit}, so it ${tense('rejects', 'rejected')} new jobs.`,
      summary: `Topic ${quote(topic.name)} has reached its limit of ${limit}, so it rejects new jobs.`,
      advice: 'Let workers drain the topic, or raise its limit.',
      command: `rrmq topic show ${shellWord(topic.name)}`,
      topic: topic.name,
    },
    details: readyJobs(examined, 'all'),
    graceMs: BRIEF_MS,
  };
}

function findPause(examined: Examined, what: 'receiving' | 'publishing'): Finding | undefined {
  const { topic, stats } = examined;
  const { command } = explainPause(examined, what) ?? {};
  if (command === undefined || (what === 'receiving' && stats.ready === 0)) return undefined;
  const effect =
    what === 'receiving'
      ? `Receiving is paused in topic ${quote(topic.name)}, which holds back ${formatCount(stats.ready, 'ready job')}.`
      : `Publishing is paused in topic ${quote(topic.name)}, so it rejects new jobs.`;
  return allowUnattended(examined, {
    fields: {
      kind: 'topic-paused',
      severity: 'warning',
      title: (tense) =>
        what === 'receiving'
          ? `Receiving ${tense('is', 'was')} paused, which ${tense('holds', 'held')} back ${formatCount(stats.ready, 'ready job')}.`
          : `Publishing ${tense('is', 'was')} paused, so this topic ${tense('rejects', 'rejected')} new jobs.`,
      summary: effect,
      advice: `Resume ${what} if the pause is no longer needed.`,
      command,
      action: `resume-${what}`,
      topic: topic.name,
    },
    ...(what === 'receiving' && { details: readyJobs(examined) }),
    variant: what,
  });
}

/** Leases prove nothing, because those of a dead worker last until they expire. */
function findMissingWorker(examined: Examined): Finding | undefined {
  const { node, topic, stats, now, leadsSince } = examined;
  const { queue, workers } = node;
  const activity = stats.ready > 0 && queue.activity(topic.name, now);
  if (!activity || (activity.available === 0 && stats.leased === 0)) return undefined;
  const { at: seenAt, checksLeases = false } = workers.presence(topic.name) ?? {};
  // Only the rates show the consumers of the root API, and those of an earlier leader.
  const { deliveredPerSecond, ackedPerSecond } = activity.rates;
  if (seenAt === undefined && deliveredPerSecond + ackedPerSecond > 0) return undefined;
  const silenceMs = stats.leased === 0 || checksLeases ? BRIEF_MS : BUSY_SILENCE_MS;
  if (now - (seenAt ?? leadsSince) < silenceMs) return undefined;
  // Topics that only fan out, and dead-letter topics, are not expected to have a worker.
  if (stats.delivered === 0 && queue.subscriberCount(topic.name) > 0) return undefined;
  const [first] = queue.peek(topic.name, { ...SAMPLE, state: 'ready', limit: 1 })?.messages ?? [];
  if (first !== undefined && parkedFrom(first, topic.number) !== undefined) return undefined;
  return allowUnattended(examined, {
    fields: {
      kind: 'no-worker',
      // A worker that holds leases may only have blocked its event loop.
      severity: stats.leased === 0 ? 'critical' : 'warning',
      title: (tense) =>
        `${formatCount(stats.ready, 'ready job')} ${stats.ready === 1 ? tense('is', 'was') : tense('are', 'were')} waiting.`,
      summary: `No worker is receiving from topic ${quote(topic.name)}, which has ${formatCount(stats.ready, 'ready job')}.`,
      advice:
        stats.leased === 0
          ? 'Start a worker, or check that your workers use this topic name.'
          : 'Check whether the workers that hold its leases have crashed or are blocked. Their jobs run again when the leases expire.',
      command: `rrmq workers --topic ${shellWord(topic.name)}`,
      topic: topic.name,
    },
    details: readyJobs(examined),
    since: oldestReadyAt(examined) ?? now,
    healthyAt: examined.attendedAt,
  });
}

/** Finds a key whose jobs wait behind one that has failed. Waiting behind a healthy job is what keys are for. */
function findBlockedKey(examined: Examined): Finding | undefined {
  const { node, topic, stats } = examined;
  const { queue } = node;
  const mayRetry = stats.failed > 0 || (stats.waiting ?? 0) > 0;
  if (!mayRetry || queue.obstacles.heldByKeys(topic.name) === 0) return undefined;
  const blocked = queue.obstacles.limitedKey(topic.name);
  if (blocked?.holder === undefined || blocked.by === 'rate' || blocked.by === 'hold')
    return undefined;
  const stored = queue.message(topic.name, blocked.holder);
  const holder = stored && withStepFailures(queue, stored);
  const [firstFailure] = holder?.history ?? [];
  if (holder === undefined || firstFailure === undefined) return undefined;
  if (hasConflict(examined, holder)) return undefined;
  // A retry that has been running for a while may well succeed.
  if (holder.state === 'leased' && examined.now - (holder.history.at(-1)?.at ?? 0) > 3 * DEPLOY_MS)
    return undefined;
  const { key } = blocked;
  const isStep = holder.state === 'waiting';
  const id = getJobId(topic.number, holder.message);
  const describe = (subject: string): Pick<Fields, 'title' | 'summary'> => ({
    title: (tense) =>
      `${subject} ${tense('is', 'was')} blocked by a failing job, which ${tense('holds', 'held')} back ${formatCount(blocked.ready, 'ready job')}.`,
    summary: `${subject} of topic ${quote(topic.name)} is blocked by a failing job, which holds back ${formatCount(blocked.ready, 'ready job')}.`,
  });
  return {
    fields: {
      kind: 'key-blocked',
      severity: 'warning',
      ...describe('A key'),
      advice: 'Fix the cause of the failure, and then run the failed job now.',
      topic: topic.name,
    },
    details: {
      topics: [topic.name],
      fields: {
        ...describe(`Key ${quote(key)}`),
        error: findCause(holder, queue).line,
        command: retryNowCommand(examined, isStep, id),
        action: 'run-now',
        key,
        messageId: id,
        jobs: { topic: topic.name, state: isStep ? 'step-retrying' : 'retrying', key },
      },
    },
    variant: id,
    since: firstFailure.at,
    graceMs: DEPLOY_MS,
  };
}

/** Finds a job that has shown no progress for much longer than the jobs with its name usually take. */
function findStuckJob(examined: Examined): Finding | undefined {
  const { node, topic, stats, now } = examined;
  if (stats.leased === 0) return undefined;
  const quietMs = Math.max(STUCK_MS_MIN, topic.settings.leaseMs);
  const stuck = node.workers.findQuiet(topic.name, quietMs, SAMPLE.limit).filter((lease) => {
    const job = node.queue.message(topic.name, lease.sequence);
    if (job === undefined || hasConflict(examined, job)) return false;
    return now - lease.activeAt > STUCK_RUNS * longestRunMs(examined, nameOf(job.message));
  });
  const [oldest] = stuck.toSorted((a, b) => a.activeAt - b.activeAt);
  if (oldest === undefined) return undefined;
  const id = findJobId(node.queue, topic.number, oldest.sequence);
  const subject =
    stuck.length === 1
      ? 'A job'
      : `${stuck.length === SAMPLE.limit ? 'At least ' : ''}${stuck.length} jobs`;
  const [is, was] = stuck.length === 1 ? ['is', 'was'] : ['are', 'were'];
  const backlog = stats.ready > 0 ? `, which has ${formatCount(stats.ready, 'ready job')}` : '';
  return {
    fields: {
      kind: 'job-stuck',
      severity: 'warning',
      title: (tense) => `${subject} ${tense(is, was)} running unusually long without progress.`,
      summary: `${subject} ${is} running unusually long without progress in topic ${quote(topic.name)}${backlog}.`,
      advice: mayBlockSender(node.queue, topic.name, oldest.sequence)
        ? `A descendant of the job waits for a signal. ${CALL_OUTSIDE_STEPS}`
        : 'Check whether the handler hangs, and give the worker a job timeout that covers the normal run time. If the handler blocks its process, follow "Stop a handler that hangs" in the manual.',
      topic: topic.name,
      ...(oldest.worker !== undefined && { worker: oldest.worker }),
    },
    details: {
      topics: [topic.name],
      fields: {
        command: `rrmq show ${shellWord(topic.name)} ${id}`,
        messageId: id,
        jobs: { topic: topic.name, state: 'leased' },
      },
    },
    since: oldest.activeAt,
    graceMs: 0,
  };
}

/** Returns the longest recent run time of a job name, or 0 if it is unknown. A new leader has only the retained jobs. */
function longestRunMs({ node, topic }: Examined, name: string): number {
  const observed = node.runTimes.longestMs(topic.number, name);
  if (observed > 0) return observed;
  const { messages = [] } = node.queue.peek(topic.name, { ...SAMPLE, state: 'completed' }) ?? {};
  const runs = messages.map(({ message, completion }) =>
    completion && nameOf(message) === name ? completion.at - completion.startedAt : 0,
  );
  return Math.max(0, ...runs);
}
