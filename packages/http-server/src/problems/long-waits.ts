// Applies the rule for jobs that have been ready for too long. See `docs/internals/problems.md`.
import { type Diagnosis, durationText } from '@rrmq/contract/internal';
import { toWallTime } from '@rrmq/queue/internal';
import { findJobId } from '../json/job-ids.ts';
import { quote } from '../replies/error-text.ts';
import { type ReadyJob, explainObstacle } from './backlog.ts';
import type { Examined, Finding } from './finding.ts';
import { type Tense, fix, raiseThreshold } from './problem-fields.ts';
import { getAlerts } from './topic-alerts.ts';
import { formatCount, formatElapsed, shellWord, spellElapsed } from './wording.ts';

export function findLongWait(examined: Examined): Finding | undefined {
  const { node, topic, stats, now } = examined;
  const { queue } = node;
  const limit = getAlerts(topic.settings).maxWaitMs;
  if (limit === null || stats.ready === 0) return undefined;
  const oldest = queue.obstacles.longestWait(topic.name);
  if (oldest === undefined) return undefined;
  if (!oldest.needsWorker && !node.workers.hasWorker(topic.name)) return undefined;
  // Log time keeps the jump of a clock that has been corrected since.
  const waitMs = now - queue.aheadMs - toWallTime(queue, oldest.readyAt);
  if (waitMs <= limit) return undefined;
  const describe = (mayRead: boolean) => {
    const { summary, advice, command, key } = explainWait(examined, oldest, mayRead);
    return {
      title: (tense: Tense) =>
        `A job ${tense('has', 'had')} been ready for ${spellElapsed(waitMs)}.${tense(` ${summary}`, '')}`,
      summary: `A job has been ready for ${formatElapsed(waitMs)} in topic ${quote(topic.name)}; the limit is ${durationText(limit)}. ${summary}`,
      advice: [
        ...(advice === undefined ? [] : [fix(advice)]),
        raiseThreshold('If the wait is intended, raise alerts.maxWaitMs.'),
      ],
      ...(command !== undefined && { command }),
      ...(key !== undefined && { key }),
    };
  };
  return {
    fields: {
      kind: 'backlog-growing',
      severity: 'warning',
      ...describe(false),
      topic: topic.name,
      threshold: { setting: 'alerts.maxWaitMs', limit, value: waitMs },
    },
    details: {
      topics: [topic.name],
      fields: {
        ...describe(true),
        messageId: findJobId(queue, topic.number, oldest.sequence),
        jobs: { topic: topic.name, state: 'ready' },
      },
    },
    since: now - (waitMs - limit),
    graceMs: 0,
  };
}

/** Names the pause, key or limit that holds a job. Without `mayRead`, it reveals no key. It names no other topic. */
function explainWait(
  { node, topic, stats }: Examined,
  job: ReadyJob,
  mayRead: boolean,
): Omit<Diagnosis, 'cause'> {
  const may = (_access: unknown, name: string | undefined): boolean =>
    mayRead && name === topic.name;
  const backlog = { call: { node, grant: { may } }, topic, stats };
  return (
    explainObstacle(backlog, job) ?? {
      summary: `The topic has ${formatCount(stats.ready, 'ready job')} and ${formatCount(stats.leased, 'job')} in flight.`,
      advice: 'Start more workers, or raise their concurrency.',
      command: `rrmq workers --topic ${shellWord(topic.name)}`,
    }
  );
}
