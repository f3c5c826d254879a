// Tells the dead letters that failed by themselves from those that another job's failure caused.
import type { PeekedMessage } from '../../views/queue-view.ts';
import { type QueueState, topicByNumber } from '../queue-state.ts';
import { isChildOfDeadCall } from './children.ts';
import { type StepRow, isCallStep, isDeadChild } from './flow-rows.ts';
import type { StepId } from './flows.ts';

/** Maximum number of blocked jobs that are followed from one dead letter. It is twice the size of the largest published flow. */
export const BLOCKED_MAX = 2000;

export const awaitsDependency = (
  { flows }: QueueState,
  { message: { job } }: PeekedMessage,
): boolean => job?.step !== undefined && (flows.step(job.step)?.waitingFor ?? 0) > 0;

const isRedrivenChild = (step: StepRow): boolean =>
  isCallStep(step) && step.durable?.phase === 'pending' && step.hasFinished;

/** Implements `ObstaclesView.isConsequence`. If the other job has been removed, the dead letter is a cause itself. */
export function isConsequence({ flows }: QueueState, { message, ownFlow }: PeekedMessage): boolean {
  const id = message.job?.step;
  const step = id && flows.step(id);
  if (id !== undefined && step?.status === 'skipped')
    return step.after
      .toArray()
      .every((position) => flows.step({ flow: id.flow, position })?.status !== 'removed');
  if (ownFlow === undefined || flows.step({ flow: ownFlow, position: 0 })?.status !== 'skipped')
    return false;
  const flow = flows.find(ownFlow);
  if (flow?.job === undefined) return false;
  return (
    flow.job.deadChildren > 0 ||
    (flow.completed + flow.failed < flow.size && flows.steps(ownFlow, flow).some(isRedrivenChild))
  );
}

export function findBlockedTopics(
  state: QueueState,
  { message }: PeekedMessage,
  seen: Set<string>,
): string[] {
  const topics: string[] = [];
  const failed: StepId[] = message.job?.step === undefined ? [] : [message.job.step];
  for (const id of failed) {
    const step = state.flows.step(id);
    if (step === undefined || topics.length >= BLOCKED_MAX) continue;
    const isChild = isDeadChild(step) || isChildOfDeadCall(state.flows, id, step);
    for (const position of isChild ? [0] : step.dependents.toArray()) {
      const name = `${id.flow}-${position}`;
      const blockedId = { flow: id.flow, position };
      const blocked = seen.has(name) ? undefined : state.flows.step(blockedId);
      seen.add(name);
      if (blocked?.status !== 'skipped') continue;
      topics.push(blocked.topic);
      // A durable parent can be a step of another flow.
      const next = isChild
        ? topicByNumber(state, blocked.topicNumber)?.dead.find(blocked.sequence)?.message.job?.step
        : blockedId;
      if (next !== undefined) failed.push(next);
    }
  }
  return topics;
}
