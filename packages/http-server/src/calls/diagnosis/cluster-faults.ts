// Finds the problems of nodes and schedules.
import { type Schedule, messageId } from '@rrmq/queue';
import { toLogTime } from '@rrmq/queue/internal';
import { quote } from '../../replies/error-text.ts';
import type { ServingNode } from '../../node/serving-node.ts';
import { BRIEF_MS, type Finding } from './finding.ts';
import { shellWord } from './wording.ts';

/** The same threshold as in the alert `RRMQDiskSpaceLow`. */
const DISK_LOW_BYTES = 1e9;

const DISK_ADVICE =
  'Enlarge the disk, or let workers drain the largest topics. Never delete files from the data directory.';

/** Returns what the leader knows about the nodes. Peers report only whether their disks are full. */
export function findNodeFaults({ group, admin }: ServingNode): Finding[] {
  const { id: self, configuration } = group.status();
  const { peers, hasRoom, freeBytes = Infinity } = admin.gauges();
  return [{ id: self, live: true, room: hasRoom }, ...peers].flatMap(({ id, live, room }) => {
    const isLearner = configuration.learners.includes(id);
    const severity = isLearner ? 'warning' : 'critical';
    const found = (fields: Finding['fields'], graceMs = 0): Finding => ({
      fields: { ...fields, node: id, command: 'rrmq cluster status' },
      variant: id,
      graceMs,
    });
    if (!live) {
      const summary = `${isLearner ? 'Learner' : 'Node'} ${id} is not responding to the leader.`;
      const advice =
        'Restart the node or repair its network connection. Do not restart another node until this one is back.';
      return found({ kind: 'node-down', severity, summary, advice }, BRIEF_MS);
    }
    if (!room) {
      const summary = `The disk of node ${id} is too full to accept more jobs.`;
      return found({ kind: 'disk-full', severity, summary, advice: DISK_ADVICE });
    }
    if (id !== self || freeBytes >= DISK_LOW_BYTES) return [];
    const summary = `The disk of node ${id} has only ${Math.floor(freeBytes / 1e6)} MB left.`;
    return found({ kind: 'disk-low', severity: 'warning', summary, advice: DISK_ADVICE });
  });
}

/** Why a topic rejects the message of a schedule, and what helps. */
const REFUSALS: Readonly<Record<string, readonly [error: string, fix: string]>> = {
  'unknown-topic': ['The topic does not exist.', 'Create the topic'],
  paused: ['Publishing is paused.', 'Resume publishing'],
  'topic-full': ['The topic is full.', 'Drain the topic or raise its limit'],
  'message-too-large': ['The message is too large.', "Raise the topic's size limit"],
};

export function findScheduleFault(node: ServingNode, schedule: Schedule): Finding | undefined {
  const failures = node.scheduledJobs.findFailures(schedule);
  const [latest] = failures;
  if (latest === undefined) return undefined;
  const { name, topic, nextAt } = schedule;
  const { run, job } = latest;
  // A schedule that has no more runs cannot recover, so deleting its dead letter ends the problem.
  if (nextAt === undefined && job !== undefined && node.queue.jobs.find(run) === undefined)
    return undefined;
  const [error, fix] = REFUSALS[run.outcome] ?? [];
  const runs = failures.length === 1 ? 'its last run' : `its last ${failures.length} runs`;
  const id = messageId(run.topicNumber, run.sequence);
  return {
    fields: {
      kind: 'schedule-failing',
      severity: failures.length === 1 ? 'warning' : 'critical',
      summary: `Schedule ${quote(name)} failed ${runs}, because ${job ? 'the job died in' : 'it could not publish to'} topic ${quote(topic)}.`,
      ...(error !== undefined && { error }),
      advice: job
        ? 'Fix the cause of the failure. Then redrive the job, or wait for the next run.'
        : `${fix}. Then run the schedule now, or wait for the next run.`,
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
