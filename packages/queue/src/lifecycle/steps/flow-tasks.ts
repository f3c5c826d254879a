// Runs one task of a flow. Each visited step costs one step of the budget. See `docs/internals/queue-rules.md#flows`.
import { has } from '@rrmq/contract/features';
import { isChildPosition } from '../../message/child-positions.ts';
import { withEvent } from '../../message/delivery-history.ts';
import { countDeath } from '../../observations/attempt-outcomes.ts';
import { keepFlow } from '../../observations/watchers.ts';
import { hasBudget } from '../../state/entry-budget.ts';
import { findNextPosition, hasOpenChildren, toChildId } from '../../state/jobs/children.ts';
import { type FlowTask, type StepRow, hasMessage } from '../../state/jobs/flow-rows.ts';
import type { StepId } from '../../state/jobs/flows.ts';
import { type QueueState, topicByNumber } from '../../state/queue-state.ts';
import type { Topic } from '../../state/topics/topic.ts';
import { chargeMessage, readLive, sizeOf } from '../budget.ts';
import { addDeadLetter, republishDeadLetter } from '../dead-letter.ts';
import { pendingTimingOf } from '../reruns.ts';
import { endWait, leaveState } from '../transitions.ts';
import { runDurableTask } from './durable-tasks.ts';
import { holdStep, releaseHeldSteps } from './held-steps.ts';
import { removeStep } from './job-outcomes.ts';
import { endRetention } from './step-changes.ts';
import { isTimerHeld, startTimer } from './step-timers.ts';

type Notify = Extract<FlowTask, { kind: 'notify' }>;

/** Runs a task until the budget is used up, and returns its remaining work. */
export function runTask(state: QueueState, task: FlowTask): FlowTask | undefined {
  switch (task.kind) {
    case 'notify':
      return notifyDependents(state, task);
    case 'release':
      return releaseHeldSteps(state, task);
    case 'delete':
      return deleteFlow(state, task);
    case 'scan':
      return scanSteps(state, task);
    default:
      return runDurableTask(state, task);
  }
}

function notifyDependents(state: QueueState, task: Notify): FlowTask | undefined {
  const { flows, budget } = state;
  const { dependents } = flows.step(task) ?? {};
  if (dependents === undefined) return undefined;
  for (let { next } = task; next < dependents.length; next += 1) {
    if (!hasBudget(budget)) return { ...task, next };
    budget.left -= 1;
    const id = { flow: task.flow, position: dependents.at(next) };
    const step = flows.step(id);
    if (step !== undefined) notify(state, id, step, task);
  }
  return undefined;
}

function notify(state: QueueState, id: StepId, step: StepRow, { failure, isLate }: Notify): void {
  if (step.waitingFor === 0 || (step.runAnyway && isLate)) return;
  const topic = topicByNumber(state, step.topicNumber);
  const { status, sequence } = step;
  if (failure !== undefined && !step.runAnyway) {
    if (topic !== undefined && status === 'live') failWaiting(state, topic, sequence, failure);
    return;
  }
  state.flows.updateStep(id, { ...step, waitingFor: step.waitingFor - 1 });
  if (step.waitingFor > 1 || topic === undefined) return;
  if (status === 'live' && !(step.runAnyway && holdStep(state, id.flow)))
    endWait(state, topic, sequence);
  const letter = status === 'skipped' ? topic.dead.find(sequence) : undefined;
  if (letter === undefined) return;
  // No operator has redriven this step, so it keeps its expiry time. Its topic admitted it when the flow was published.
  const lifetime = { publishedAt: state.at, expiresAt: letter.message.expiresAt };
  // The step has not been due yet, so the topic's time to live starts only now.
  const startsTtl = lifetime.expiresAt === undefined && has(state, 'dueTtls');
  const keepsExpiry = has(state, 'jobIdentity') && !startsTtl;
  republishDeadLetter(state, topic, topic, keepsExpiry ? { ...letter, lifetime } : letter);
  chargeMessage(state, topic, letter.message);
  state.budget.former?.countRead(sizeOf(state, letter.message));
}

function failWaiting(state: QueueState, topic: Topic, sequence: number, reason: string): void {
  if (topic.delayed.find(sequence)?.waits !== true) return;
  const meta = readLive(state, topic, sequence).readHead();
  const timing = pendingTimingOf(state, topic, sequence);
  const before = leaveState(state, topic, meta);
  const history = withEvent(before, { at: state.at, kind: 'rejected', reason }, 0);
  countDeath(state, topic, { sequence, history }, 'rejected');
  addDeadLetter(state, topic, { meta, history, timing }, 'dependency');
}

function deleteFlow(state: QueueState, task: FlowTask): FlowTask | undefined {
  const { flows, budget } = state;
  keepFlow(state, task.flow);
  budget.left -= flows.delete(task.flow);
  for (let position = task.next; ; position += 1) {
    const id = { flow: task.flow, position };
    const step = flows.step(id);
    if (step === undefined) return undefined;
    deleteChildren(state, id, step);
    if (!hasBudget(budget)) return { ...task, next: position };
    budget.left -= 1;
    flows.deleteStep(id, step);
  }
}

/** Deletes the children of a `calls` step until the budget is used up. It starts at the end, so that the step can count the rest. */
function deleteChildren({ flows, budget }: QueueState, callId: StepId, step: StepRow): void {
  if (step.call === undefined) return;
  let { published } = step.call;
  for (; published > 0 && hasBudget(budget); budget.left -= 1) {
    published -= 1;
    const id = toChildId(callId, published);
    const child = flows.step(id);
    if (child !== undefined) flows.deleteStep(id, child);
  }
  flows.updateStep(callId, { ...step, call: { ...step.call, published } });
}

/** Visits every step of every flow that may be open. Topics with steps are rarely deleted or restored, so there is no index. */
function scanSteps(state: QueueState, task: FlowTask): FlowTask | undefined {
  const { flows, budget } = state;
  const flow = flows.before(task.flow + 1);
  if (flow === undefined) return undefined;
  const { number } = flow;
  budget.left -= 1;
  const mayBeOpen = flow.state !== 'completed' || flow.lastOrder !== undefined;
  // The size in `flow` excludes the forgotten steps, which still have positions.
  const end = mayBeOpen ? (flows.find(number)?.size ?? 0) : 0;
  const first = number === task.flow ? task.next : 0;
  for (let next = first; next < end || isChildPosition(next);) {
    const position = next;
    if (position !== first && !hasBudget(budget)) return { ...task, flow: number, next };
    budget.left -= position === first ? 0 : 1;
    const id = { flow: number, position };
    const step = flows.step(id);
    next = findNextPosition(flows, id, step !== undefined && hasOpenChildren(step));
    if (step !== undefined && !isTimerHeld(state, step)) startTimer(state, id, step);
    if (step === undefined || !hasMessage(step) || topicByNumber(state, step.topicNumber)) continue;
    removeStep(state, id, 'topic-deleted');
    if (position === 0) endRetention(state, number);
  }
  return number === 1 ? undefined : { ...task, flow: number - 1, next: 0 };
}
