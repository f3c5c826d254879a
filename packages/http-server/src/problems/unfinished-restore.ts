// A restore is finished only when the work runs again. This file finds one that is not.
import type { ServingNode } from '../node/serving-node.ts';
import { DEPLOY_MS, type Finding, forAdministrators } from './finding.ts';
import { type Title, entitle } from './problem-fields.ts';
import { formatCount } from './wording.ts';

const KIND = { kind: 'restore-unfinished', severity: 'warning' } as const;

/** A notice shows only 300 characters of this. */
const RESUME_ADVICE =
  'Review the jobs and tokens, and send lost signals again. Then run "rrmq backup resume". An explicit pause, with "rrmq schedule pause NAME" or "rrmq topic pause TOPIC", keeps something paused and ends this problem for it.';

/** Returns whether a restore is still loading its backup, or anything that it paused is still paused. */
export const isRestoreUnfinished = (node: ServingNode): boolean =>
  isLoading(node) ||
  node.queue.topicsPausedByRestore().size + node.queue.schedules.pausedByRestore.size > 0;

/** Both stages are one problem, so that no notice of recovery is sent between them. */
export const findUnfinishedRestore = (node: ServingNode): Finding | undefined =>
  isLoading(node) ? describeLoading(node) : findPauses(node);

const isLoading = ({ queue, info }: ServingNode): boolean =>
  queue.restoring() !== undefined || info.isRestoring?.() === true;

function describeLoading({ info }: ServingNode): Finding {
  const advice = info.isRestoring?.()
    ? 'Wait for the restore to finish. If it is interrupted, the server logs the reason and tries again.'
    : 'Wait for the restore to finish. If it was interrupted, run "rrmq backup restore FILE" again with the same backup.';
  const title: Title = (tense) =>
    `A restore ${tense('has', 'had')} not finished loading its backup, so all other writes ${tense('are', 'were')} refused.`;
  return { fields: { ...KIND, ...entitle(title), advice }, graceMs: DEPLOY_MS };
}

function findPauses({ queue }: ServingNode): Finding | undefined {
  const topics = queue.topicsPausedByRestore();
  const schedulesByTopic = queue.schedules.pausedByRestore;
  if (topics.size + schedulesByTopic.size === 0) return undefined;
  let schedules = 0;
  for (const count of schedulesByTopic.values()) schedules += count;
  const paused = [
    topics.size > 0 && `the deliveries and sleeping jobs of ${formatCount(topics.size, 'topic')}`,
    schedules > 0 && formatCount(schedules, 'schedule'),
  ].filter((text) => text !== false);
  const title: Title = (tense) =>
    `A restore ${tense('is', 'was')} unfinished, and still ${tense('pauses', 'paused')} ${paused.join(', as well as ')}.`;
  return {
    fields: {
      ...KIND,
      ...entitle(
        (tense) =>
          `A restore ${tense('is', 'was')} unfinished, so the topics and schedules that it paused ${tense('do', 'did')} not run.`,
      ),
      advice: RESUME_ADVICE,
      command: 'rrmq backup resume',
    },
    // The counts include topics that a limited token may not know about.
    details: forAdministrators(entitle(title)),
    affectedTopics: [...topics, ...schedulesByTopic.keys()],
    graceMs: 0,
  };
}
