// The command that accepts the changed steps of jobs.
import type { AcceptChanges } from '../../src/commands/accept-changes.ts';
import { type QueueResult, refused } from '../../src/results/result.ts';
import { redrive } from './background-tasks.ts';
import { findStep } from './durable-steps.ts';
import { ownStepOf } from './flow-steps.ts';
import { runFlowTasks } from './flow-turns.ts';
import type { ModelMessage } from './model-message.ts';
import { redriveParked } from './moving.ts';
import type { DurableModelStep, ReferenceState } from './state.ts';
import { reportRun } from './step-phases.ts';
import type { ReferenceTopic } from './topic.ts';

export function acceptChanges(
  state: ReferenceState,
  topic: ReferenceTopic,
  { topicNumber, jobs, parkedFrom: to = topic.name, skipAnswered }: AcceptChanges,
): QueueResult {
  if (topic.number !== topicNumber) return refused('unknown-topic');
  const home = state.topics.find(({ name }) => name === to);
  if (home === undefined) return refused('unknown-target');
  const listed = jobs.flatMap((job) => {
    const held = topic.find(job.sequence);
    const step = held && findConflict(state, held, home);
    return held && step?.name === job.step ? { ...job, held, step } : [];
  });
  const complete = (held: ModelMessage): void => {
    for (const { step, result } of listed.filter((each) => each.held === held))
      reportRun(state, step, { ...held, topicNumber }, { kind: 'run', name: step.name, result });
  };
  const live = listed.filter(({ held, isDead }) => !isDead && held.status.state !== 'dead');
  for (const { held } of live) complete(held);
  const sequences = listed.filter(({ isDead }) => isDead).map(({ sequence }) => sequence);
  const skip = skipAnswered && { skipAnswered };
  const command = { kind: 'redrive', topic: topic.name, sequences, to, ...skip } as const;
  const result = (home === topic ? redrive : redriveParked)(state, topic, command, complete);
  runFlowTasks(state);
  return result.ok && result.kind === 'redriven'
    ? { ...result, moved: result.moved + live.length }
    : result;
}

/** Returns the first of a job's consecutively numbered conflicts that waits for a retry or is due. */
function findConflict(
  state: ReferenceState,
  held: ModelMessage,
  topic: ReferenceTopic,
): DurableModelStep | undefined {
  const handler = { topic, flow: ownStepOf(state, held)?.flow };
  const conflicts: DurableModelStep[] = [];
  for (;;) {
    const next = findStep(handler, { kind: 'run', name: `rrmq:conflict:${conflicts.length + 1}` });
    if (next === undefined) break;
    conflicts.push(next);
  }
  return conflicts.find(({ durable }) => ['retrying', 'due'].includes(durable.phase));
}
