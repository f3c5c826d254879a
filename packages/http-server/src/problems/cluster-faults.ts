// Finds the problems of nodes, tokens and schedules.
import { durationText } from '@rrmq/contract/internal';
import { messageId } from '@rrmq/queue';
import { type Schedule, toLogTime } from '@rrmq/queue/internal';
import { isQuorum } from '@rrmq/raft/internal';
import type { ServingNode } from '../node/serving-node.ts';
import { RENEWAL_ADVICE, findExpiry } from '../observations/certificates.ts';
import { describeDamage } from '../observations/data-reports.ts';
import { DISK_HUNG_MS, DISK_SLOW_MS } from '../observations/disks.ts';
import { quote } from '../replies/error-text.ts';
import type { Scan } from '../selecting/scanning.ts';
import { measureDiskUsage } from './disk-usage.ts';
import { findTokenExpiry } from './expiring-tokens.ts';
import { findBackupFaults } from './failing-backups.ts';
import { BRIEF_MS, DEPLOY_MS, type Finding } from './finding.ts';
import { describeRestoreSetting, findEmptyStart } from './lost-data.ts';
import { findMisplacedBackups } from './misplaced-backups.ts';
import { FIX_FAILURES, type Title, entitle, fix, recover } from './problem-fields.ts';
import { getAlerts } from './topic-alerts.ts';
import { isRestoreUnfinished } from './unfinished-restore.ts';
import { formatBytes, formatElapsed, formatNumber, shellWord, spellElapsed } from './wording.ts';

/** How long the advice for a low disk mentions that history was deleted. */
const PURGE_MS = 86_400_000;

/** Outlasts a short outage of a chat service. */
const WEBHOOK_GRACE_MS = 15 * 60_000;

const SLOW_DISK_ADVICE =
  'Check whether the volume is detached, throttled or shared with a busy program. Do not restart nodes while most of them are slow.';

const INVALID_SECRET_ADVICE =
  'Search the log of the node for "secrets-kept", which names the file and the reason. Correct that file before you restart the node. Under systemd, also run "systemctl reload rrmq".';

/** Returns what the leader knows about the nodes, and whether their disks keep a quorum from writing normally. */
export function* findNodeFaults(
  node: ServingNode,
  now: number,
): Scan<{ findings: Finding[]; isImpaired: boolean }> {
  const { id: self, configuration } = node.group.status();
  const gauges = node.admin.gauges();
  const purgedAgoMs = now - (node.info.historyPurgedAt?.() ?? -Infinity);
  const nodes = [
    { id: self, live: true, room: gauges.hasRoom, ...node.reports.ofSelf() },
    ...gauges.peers.map(({ id, live, room }) => ({ id, live, room, ...node.reports.ofPeer(id) })),
  ];
  const impaired = nodes.filter(
    ({ live, room, slowSyncMs }) => live && (!room || slowSyncMs >= DISK_SLOW_MS),
  );
  const isHealthy = (id: number): boolean =>
    nodes.some((each) => each.id === id && each.live && !impaired.includes(each));
  const isImpaired = impaired.length > 0 && !isQuorum(configuration, isHealthy);
  const findings = findEmptyStart(node, now);
  const hasStartedEmpty = findings.length > 0;
  let usage: Advice | undefined;
  for (const { id, live, room, ...report } of nodes) {
    const { freeBytes, lowBytes, syncMsMax, unfinishedSyncMs, slowSyncMs, certificates } = report;
    const isLearner = configuration.learners.includes(id);
    const severity = isLearner ? 'warning' : 'critical';
    const add = (fields: Finding['fields'], rest?: Partial<Finding>): void =>
      void findings.push({
        fields: { node: id, command: 'rrmq cluster status', ...fields },
        variant: id,
        graceMs: 0,
        ...rest,
      });
    if (!live) {
      const title: Title = (tense) =>
        `${isLearner ? 'Learner' : 'Node'} ${id} ${tense('is', 'was')} not responding to the leader.`;
      const advice =
        'Restart the node or repair its network connection. Do not restart another node until this one is back.';
      add({ kind: 'node-down', severity, ...entitle(title), advice }, { graceMs: BRIEF_MS });
      continue;
    }
    const expiry = findExpiry(id, certificates, Date.now());
    if (expiry !== undefined)
      add({
        kind: 'certificate-expiring',
        ...expiry,
        title: () => expiry.summary,
        advice: RENEWAL_ADVICE,
      });
    if (report.hasInvalidSecret) {
      const title: Title = (tense) =>
        `Node ${id} ${tense('has', 'had')} an invalid secret or TLS file. It ${tense('uses', 'used')} the previous value, which a restart would lose.`;
      add(
        {
          kind: 'secret-invalid',
          severity: 'warning',
          ...entitle(title),
          advice: INVALID_SECRET_ADVICE,
        },
        // A key and its certificate do not match until both have been replaced.
        { graceMs: BRIEF_MS },
      );
    }
    const damage = describeDamage(id, report.data);
    if (damage !== undefined)
      add({
        kind: 'data-damaged',
        severity,
        ...damage,
        title: (tense) =>
          `The ${report.data?.damaged} of node ${id} ${tense('is', 'was')} damaged.`,
      });
    const isIgnored = report.restoreFrom === 'ignored';
    if (isIgnored || (report.restoreFrom === 'used' && !isRestoreUnfinished(node)))
      findings.push(describeRestoreSetting(id, { isIgnored, hasStartedEmpty }));
    const disk = `The disk of node ${id}`;
    if (slowSyncMs >= DISK_SLOW_MS) {
      const isHung = unfinishedSyncMs >= DISK_HUNG_MS;
      const title: Title = (tense) =>
        isHung
          ? `${disk} ${tense('has', 'had')} not finished a write for ${Math.round(unfinishedSyncMs / 1000)} seconds.`
          : `${disk} ${tense('takes', 'took')} up to ${(syncMsMax / 1000).toFixed(1)} seconds per write.`;
      add({
        kind: 'disk-slow',
        severity: isHung || isImpaired ? severity : 'warning',
        ...entitle(title),
        advice: SLOW_DISK_ADVICE,
      });
    }
    if (room && freeBytes >= lowBytes && !(purgedAgoMs < DEPLOY_MS && id === self)) continue;
    const { advice, details } = (usage ??= yield* adviseOnDiskSpace(node, purgedAgoMs < PURGE_MS));
    const title: Title = (tense) =>
      room
        ? `${disk} ${tense('has', 'had')} only ${formatBytes(freeBytes)} left.`
        : `${disk} ${tense('is', 'was')} too full to accept more jobs.`;
    add(
      {
        kind: room ? 'disk-low' : 'disk-full',
        severity: room ? 'warning' : severity,
        ...entitle(title),
        advice,
      },
      details && { details },
    );
  }
  const backups = node.info.backups?.();
  if (backups !== undefined) {
    findings.push(...findBackupFaults(self, backups, Date.now()));
    findings.push(...findMisplacedBackups(self, backups));
  }
  findings.push(...findWebhookFault(node, self));
  const used = new Set(nodes.flatMap(({ usedTokens = [] }) => usedTokens));
  for (const token of node.queue.tokens.list()) {
    const expiry = findTokenExpiry(token, used.has(token.order), now - node.queue.aheadMs);
    if (expiry === undefined) continue;
    findings.push(expiry);
    yield;
  }
  return { findings, isImpaired };
}

function findWebhookFault({ webhook: { failure } }: ServingNode, node: number): Finding[] {
  if (failure === undefined) return [];
  const fields = {
    kind: 'webhook-failing',
    severity: 'critical',
    ...entitle(
      (tense) =>
        `Node ${node} ${tense('cannot', 'could not')} deliver notices to the alert webhook.`,
    ),
    error: failure.error,
    advice:
      'Check that the webhook still exists, and that --alert-url and --alert-format match it. The leader keeps trying, and any delivery ends this problem.',
    command: 'rrmq cluster test-notice',
    node,
  } as const;
  return [{ fields, since: failure.since, graceMs: WEBHOOK_GRACE_MS }];
}

type Advice = Pick<Finding['fields'], 'advice'> & Pick<Finding, 'details'>;

function* adviseOnDiskSpace({ queue, info }: ServingNode, hasPurged: boolean): Scan<Advice> {
  const frame = (text: string): string =>
    `${hasPurged ? 'The leader has deleted the oldest completed jobs to free space. ' : ''}${text} Enlarge the disk or remove other programs' files, but never delete files from the data directory.`;
  if (info.data?.().damaged !== undefined)
    return { advice: frame("The leader's data is damaged, so it has not measured the jobs.") };
  const usage = yield* measureDiskUsage(queue);
  if (usage === undefined) return { advice: frame('Jobs use less than 1 MB.') };
  const { totalBytes, topic, use, bytes, remedy } = usage;
  const share = `Jobs use ${formatBytes(totalBytes)}, of which ${formatBytes(bytes)} are ${use}`;
  const advise = (name: string): string => frame(`${share} in ${name}. ${remedy[0]}.`);
  const command = `rrmq ${remedy[1]} ${shellWord(topic)}`;
  const fields = { advice: advise(`topic ${quote(topic)}`), command };
  return { advice: advise('one topic'), details: { topics: [topic], fields } };
}

/** Why a topic rejects the message of a schedule, and what helps. */
const REFUSALS: Readonly<Record<string, readonly [error: string, cure: string]>> = {
  'unknown-topic': ['The topic does not exist.', 'Create the topic'],
  paused: ['Publishing is paused.', 'Resume publishing'],
  'topic-full': ['The topic is full.', 'Drain the topic or raise its limit'],
  'message-too-large': ['The job is too large.', "Raise the topic's size limit"],
};

export const findScheduleFault = (node: ServingNode, schedule: Schedule): Finding | undefined =>
  findFailedRuns(node, schedule) ?? findSkippedRuns(node, schedule);

/** A job that sometimes outlasts its interval skips a run or two. */
const SKIPPED_RUNS_MIN = 3;

function findSkippedRuns({ queue }: ServingNode, schedule: Schedule): Finding | undefined {
  const { name, topic, paused } = schedule;
  const skipped = queue.schedules.skippedRuns(name);
  if (paused || skipped === undefined || skipped.count < SKIPPED_RUNS_MIN) return undefined;
  const { count, firstAt, last } = skipped;
  const limit = getAlerts(queue.topic(topic)?.settings).maxSkippedMs;
  const skippedMs = last.at - firstAt;
  if (limit === null || skippedMs <= limit) return undefined;
  const holder = queue.jobs.find(last)?.topic;
  const id = messageId(last.topicNumber, last.sequence);
  const describe = (format: (ms: number) => string): string =>
    `Schedule ${quote(name)} skipped its last ${formatNumber(count)} runs over ${format(skippedMs)}, because an earlier job was unfinished`;
  return {
    fields: {
      kind: 'schedule-failing',
      severity: 'warning',
      title: () => `${describe(spellElapsed)}.`,
      summary: `${describe(formatElapsed)}; the limit is ${durationText(limit)}.`,
      advice:
        'Check what that job is waiting for. The schedule runs again after the job has ended.',
      command: `rrmq schedule show ${shellWord(name, 'name')}`,
      topic,
      schedule: name,
      threshold: { setting: 'alerts.maxSkippedMs', limit, value: skippedMs },
    },
    ...(holder !== undefined && {
      details: {
        topics: [topic, holder],
        fields: {
          command: `rrmq show ${shellWord(holder)} ${id}`,
          ...(holder === topic && { messageId: id }),
        },
      },
    }),
    variant: name,
    since: toLogTime(queue, last.at),
    graceMs: 0,
  };
}

function findFailedRuns(node: ServingNode, schedule: Schedule): Finding | undefined {
  const failures = node.scheduledJobs.findFailures(schedule);
  const [latest] = failures;
  if (latest === undefined) return undefined;
  const { name, topic, nextAt } = schedule;
  const { run, job } = latest;
  // A schedule that has no more runs cannot recover, so deleting its dead letter ends the problem.
  if (nextAt === undefined && job !== undefined && node.queue.jobs.find(run) === undefined)
    return undefined;
  const [error, cure] = REFUSALS[run.outcome] ?? [];
  const runs = failures.length === 1 ? 'its last run' : `its last ${failures.length} runs`;
  const id = messageId(run.topicNumber, run.sequence);
  const cause = `Schedule ${quote(name)} failed ${runs}, because ${job ? 'the job died in' : 'it could not publish to'}`;
  return {
    fields: {
      kind: 'schedule-failing',
      severity: failures.length === 1 ? 'warning' : 'critical',
      title: () => `${cause} this topic.`,
      summary: `${cause} topic ${quote(topic)}.`,
      ...(error !== undefined && { error }),
      advice: job
        ? [FIX_FAILURES, recover('Then redrive the job, or wait for the next run.')]
        : [fix(`${cure}.`), recover('Then run the schedule now, or wait for the next run.')],
      command: `rrmq schedule show ${shellWord(name, 'name')}`,
      topic,
      schedule: name,
    },
    ...(job?.failure && {
      details: {
        topics: [topic, job.failure.topic],
        fields: { error: job.failure.error, messageId: id },
      },
    }),
    variant: name,
    since: toLogTime(node.queue, (failures.at(-1) ?? latest).run.at),
    graceMs: 0,
  };
}
