/*
 * Lets a job hold its key during a call of any width. A key can track only a limited number of descendants, so the children
 * beyond that number wait, and an `admit` task starts them as their siblings finish.
 */
import { patch } from '../../collections/patch.ts';
import { ADMITTED_JOBS_MAX, ADMITTED_JOBS_RESERVE_MAX, CHILD_COST } from '../../limits.ts';
import { isChildPosition } from '../../message/child-positions.ts';
import { jobFieldsIn } from '../../message/message-encoding.ts';
import { limitsOfKey } from '../../settings/limit-settings.ts';
import { hasBudget } from '../../state/entry-budget.ts';
import { type CallRow, countLiveChildren } from '../../state/jobs/child-rows.ts';
import { toCallId, toChildId } from '../../state/jobs/children.ts';
import type { DurableTask, StepRow } from '../../state/jobs/flow-rows.ts';
import type { StepId } from '../../state/jobs/flows.ts';
import { type QueueState, topicByNumber } from '../../state/queue-state.ts';
import { type Topic, mayHaveHolds } from '../../state/topics/topic.ts';
import { readLive } from '../budget.ts';
import { endWait } from '../transitions.ts';
import { listClaimants, trackDescendant } from './held-keys.ts';
import { changeChild } from './wide-calls.ts';

function hasRoom({ budget }: QueueState, topic: Topic, key: string, call: CallRow): boolean {
  const admitted = countLiveChildren(call) - call.awaitingKey;
  // Only a finishing child starts an `admit` task, so a step must always have one.
  if (admitted === 0) return true;
  const concurrency = limitsOfKey(topic.settings.keys, key).concurrency ?? Infinity;
  const limit = admitted < concurrency ? ADMITTED_JOBS_RESERVE_MAX : ADMITTED_JOBS_MAX;
  // Some changes of a key visit all of its tracked jobs, so a lower budget lowers the limit too.
  return (topic.ready.keys.find(key)?.holds?.size ?? 0) < Math.min(limit, budget.limits.steps);
}

/** Returns whether the new message of a step must wait for its key. Children that are waiting already go first. */
export function mustAwaitKey(
  state: QueueState,
  topic: Topic,
  key: string | undefined,
  id: StepId | undefined,
): boolean {
  if (key === undefined || id === undefined || !isChildPosition(id.position)) return false;
  if (listClaimants(state, topic, key, id.flow).length === 0) return false;
  const { call } = state.flows.step(toCallId(id)) ?? {};
  return call !== undefined && (call.awaitingKey > 0 || !hasRoom(state, topic, key, call));
}

/** Records that the new message of a redriven or moved child waits for its key. */
export function markAwaitingKey(state: QueueState, id: StepId): void {
  const before = state.flows.step(id);
  if (before !== undefined)
    changeChild(state, id, { before, after: { ...before, awaitsKey: true } });
}

export function isAwaitingKey({ flows }: QueueState, topic: Topic, sequence: number): boolean {
  const run = mayHaveHolds(topic) ? topic.live.find(sequence) : undefined;
  const id = run && jobFieldsIn(run.head())?.step;
  return id !== undefined && flows.step(id)?.awaitsKey === true;
}

/** Starts the waiting children of a step in order, while their key has room. Returns the remaining work. */
export function admitChildren(state: QueueState, task: DurableTask): DurableTask | undefined {
  const { flows, budget } = state;
  const callId = { flow: task.flow, position: task.next };
  const update = (changes: Partial<CallRow>): undefined => {
    const step = flows.step(callId);
    if (step?.call !== undefined)
      flows.updateStep(callId, patch(step, { call: patch(step.call, changes) }));
  };
  for (;;) {
    const { call } = flows.step(callId) ?? {};
    if (call === undefined || call.awaitingKey === 0) return update({ isAdmitting: false });
    const id = toChildId(callId, call.awaitingFrom);
    const child = flows.step(id);
    const isBlocked = child === undefined || (child.awaitsKey && !admit(state, id, child, call));
    if (isBlocked) return update({ isAdmitting: false });
    update({ awaitingFrom: call.awaitingFrom + 1 });
    budget.left -= child.awaitsKey ? CHILD_COST : 1;
    if (!hasBudget(budget)) return task;
  }
}

/** Starts a waiting child, and returns false if its key has no room. */
function admit(state: QueueState, id: StepId, child: StepRow, call: CallRow): boolean {
  const { sequence } = child;
  const topic = topicByNumber(state, child.topicNumber);
  const meta = topic && readLive(state, topic, sequence).readHead();
  if (topic !== undefined && meta?.key !== undefined && !hasRoom(state, topic, meta.key, call))
    return false;
  changeChild(state, id, { before: child, after: patch(child, { awaitsKey: undefined }) });
  if (topic === undefined || meta === undefined) return true;
  trackDescendant(state, topic, meta, id.flow);
  state.dirty.touched(topic);
  // A redriven child can still wait for its own children.
  const { ownFlow } = state.attempts.find(topic, sequence) ?? {};
  const isSuspended = ownFlow !== undefined && state.flows.find(ownFlow)?.job?.isSuspended === true;
  if (!isSuspended) endWait(state, topic, sequence);
  return true;
}
