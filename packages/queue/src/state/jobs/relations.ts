import { isChildPosition } from '../../message/child-positions.ts';
import type { RelatedStep, RelationsView } from '../../views/relations-view.ts';
import { type QueueState, topicByNumber } from '../queue-state.ts';
import { AnswerSearch } from './answered-failures.ts';
import { hasStepsElsewhere } from './calling-topics.ts';
import { findNextPosition, hasOpenChildren, isChildOfDeadCall } from './children.ts';
import {
  type StepRow,
  hasMessage,
  isCallStep,
  isDeadChild,
  isOpenStep,
  isUnrelatedCall,
} from './flow-rows.ts';
import type { Read } from './flows-view.ts';
import type { StepId } from './flows.ts';
import { hasRelatedTasks } from './related-tasks.ts';

export const createRelationsView = (state: QueueState, read: Read): RelationsView => ({
  get hasBacklog() {
    return read(() => !state.flows.backlog.isEmpty);
  },
  isSettled: (scope) =>
    read(() => !state.flows.hasDueTask(state.at) && !hasRelatedTasks(state, scope)),
  isCancellingSince: (at) => read(() => isCancellingSince(state, at)),
  hasSteps: (topic) => state.topics.get(topic)?.jobs?.hasSteps === true,
  hasStepsElsewhere: (flow, topic, publishedAt) =>
    read(() => hasStepsElsewhere(state, flow, { topic, publishedAt })),
  searchAnswers: (job, cache, path) =>
    read(() => new AnswerSearch(state, cache).examine(job, path)),
  step: (id) => read(() => describeStep(state, id)),
});

/** New work has had the fewest turns, so it is among the first. If it is missed, a response only comes earlier. */
const RECENT_TURNS_MAX = 32;

function isCancellingSince({ flows, at: now }: QueueState, at: number): boolean {
  if (flows.hasDueTask(now)) return true;
  return flows.backlog.listTurns(RECENT_TURNS_MAX).some(({ flow, since }) => {
    const kind = since >= at ? flows.backlog.findFirst(flow)?.task.kind : undefined;
    return kind === 'close' || kind === 'cancel-children' || kind === 'scan';
  });
}

function needsChildren(step: StepRow): boolean {
  // The handler has already received the failures of these children, and has not thrown them.
  if (isUnrelatedCall(step)) return false;
  const { phase } = step.durable ?? {};
  return isCallStep(step) && (phase === 'pending' || phase === 'running' || phase === 'failed');
}

function hasLostChild(step: StepRow): boolean {
  const { call, status } = step;
  if (call === undefined) return status === 'removed' && needsChildren(step);
  // With `settle`, the failure of a child fails the job only if the handler throws it.
  return call.removed > 0 && (call.settle ? call.thrown === 'child' : needsChildren(step));
}

function describeStep(state: QueueState, id: StepId): RelatedStep | undefined {
  const row = state.flows.step(id);
  if (row === undefined) return undefined;
  const { topic, topicNumber, sequence, status, hasFinished } = row;
  const owner = hasMessage(row) && isOpenStep(row) ? topicByNumber(state, topicNumber) : undefined;
  return {
    flow: id.flow,
    position: id.position,
    // Reading the step of each child would nearly double the cost of a walk.
    nextPosition: isChildPosition(id.position)
      ? id.position + 1
      : findNextPosition(state.flows, id, hasOpenChildren(row)),
    topic,
    topicNumber,
    sequence,
    status,
    hasFinished,
    isStored: owner !== undefined,
    isChild: row.durable?.kind === 'call' || isChildPosition(id.position),
    isDeadChild: hasMessage(row) && (isDeadChild(row) || isChildOfDeadCall(state.flows, id, row)),
    needsChildren: needsChildren(row),
    hasLostChild: hasLostChild(row),
    needsDependency: status === 'live' && row.waitingFor > 0 && !row.runAnyway,
    mayWake:
      (row.runAnyway || row.durable?.kind === 'job') &&
      owner?.delayed.find(sequence)?.waits === true,
    dependents: row.dependents.toArray(),
    ownFlow: owner && state.attempts.find(owner, sequence)?.ownFlow,
  };
}
