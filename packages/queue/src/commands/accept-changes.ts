import { flagged, listOf, oneOf, optional, u32Within, u64From } from '../bytes/layout.ts';
import { runFlowTasks } from '../lifecycle/steps/flow-turns.ts';
import { recordRun } from '../lifecycle/steps/step-runs.ts';
import { ACCEPTED_JOBS_MAX } from '../limits.ts';
import { STEP_NAME } from '../message/job-fields.ts';
import { type QueueResult, refused } from '../results/result.ts';
import { TOPIC_NAME } from '../settings/topic-settings.ts';
import { RESULT } from '../state/jobs/attempts.ts';
import { findOpenConflict } from '../state/jobs/conflict-steps.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';
import { defineCommand, onTopic } from './definition.ts';
import { moveChosen, moveParked, redriven } from './redrive.ts';

export interface AcceptedJob {
  readonly sequence: number;
  /** The name of the job's open conflict step. */
  readonly step: string;
  /** The result of that step, as JSON text of 1 to `RESULT_BYTES_MAX` bytes. */
  readonly result: Buffer;
  /** Whether the job has died of its conflict. Without this flag, a dead letter is skipped. */
  readonly isDead?: true;
}

/**
 * Completes the open conflict step of each job, and redrives the jobs that have died of it. A job
 * that cannot be redriven stays unchanged. The result's `moved` counts all jobs that have changed.
 */
export interface AcceptChanges {
  readonly kind: 'accept-changes';
  readonly topic: string;
  /** The expected topic number. In a recreated topic, the sequences would refer to other jobs. */
  readonly topicNumber: number;
  /** 1 to `ACCEPTED_JOBS_MAX` jobs with distinct sequences. */
  readonly jobs: readonly AcceptedJob[];
  /** The topic that the jobs have died in, if `topic` holds them as its dead-letter topic. */
  readonly parkedFrom?: string;
  /** See `Redrive.skipAnswered`. */
  readonly skipAnswered?: true;
}

export const ACCEPT_CHANGES = defineCommand<AcceptChanges>({
  kind: 'accept-changes',
  number: 52,
  feature: () => 'acceptedChanges',
  effect: 'grows',
  selectsByState: ({ topic, jobs }) => ({
    kind: 'jobs',
    topic,
    sequences: jobs.map(({ sequence }) => sequence),
  }),
  fields: {
    topic: TOPIC_NAME,
    topicNumber: u64From(1),
    jobs: listOf(
      u32Within(1, ACCEPTED_JOBS_MAX),
      flagged<AcceptedJob>({
        sequence: u64From(1),
        step: STEP_NAME,
        result: RESULT,
        isDead: optional(1, oneOf([true])),
      }),
    ),
    parkedFrom: optional(1, TOPIC_NAME),
    skipAnswered: optional(2, oneOf([true])),
  },
  isValid: ({ topic, jobs, parkedFrom }) =>
    new Set(jobs.map(({ sequence }) => sequence)).size === jobs.length &&
    (parkedFrom === undefined || (parkedFrom !== topic && jobs.every(({ isDead }) => isDead))),
  apply: onTopic(acceptChanges),
});

function acceptChanges(state: QueueState, topic: Topic, command: AcceptChanges): QueueResult {
  const { topicNumber, parkedFrom, skipAnswered } = command;
  if (topic.number !== topicNumber) return refused('unknown-topic');
  const target = state.topics.get(parkedFrom ?? topic.name);
  if (target === undefined) return refused('unknown-target');
  const dead = new Map<number, () => void>();
  let accepted = 0;
  for (const { sequence, step, result, isDead } of command.jobs) {
    const { ownFlow } = state.attempts.find(topic, sequence) ?? {};
    const open = findOpenConflict(state.flows, ownFlow, target.name);
    if (open?.step.name !== step) continue;
    // The attempt is stored only with a failure.
    const complete = (): void =>
      recordRun(state, { topicNumber, sequence, attempt: 0 }, open, { result });
    if (isDead) dead.set(sequence, complete);
    else if (topic.dead.find(sequence) === undefined) {
      complete();
      accepted += 1;
    }
  }
  const move = parkedFrom === undefined ? moveChosen : moveParked;
  const chosen = {
    topic,
    target,
    sequences: [...dead.keys()],
    ...(skipAnswered && { skipAnswered }),
  };
  accepted += move(state, chosen, (sequence) => dead.get(sequence)?.());
  runFlowTasks(state);
  return redriven(topic, accepted, 0);
}
