import { has } from '@rrmq/contract/features';
import type { PublishFlowBatch } from '../../src/commands/flow-batch.ts';
import type { CancelFlow, NewFlow } from '../../src/commands/flows.ts';
import { CHILD_COST, FORGOTTEN_STEP_COST, OUTPUT_BYTES_PER_STEP } from '../../src/limits.ts';
import { toChildPosition } from '../../src/message/child-positions.ts';
import {
  type FlowResult,
  type QueueResult,
  heldByDeadLetter,
  refused,
} from '../../src/results/result.ts';
import { hasRoom, waitForKey } from './admitted-children.ts';
import { endsRoomWait } from './awaited-room.ts';
import { charge, deadLetter, hasBudget, mustStop, sizeOf } from './budget.ts';
import { examineSuspects } from './deadlocks.ts';
import { hasBegun, setTtl, topicTtlOf } from './expiry.ts';
import {
  NEW_STEP,
  cancelTask,
  countSteps,
  endRetention,
  findTask,
  followChildren,
  giveOutcome,
  hasMessage,
  isCallStep,
  isDeadChild,
  isDurable,
  isHeld,
  isOpen,
  ownStepOf,
  queueRelease,
  queueTask,
  removeStep,
  setStatus,
  stateOf,
  stepAt,
  stepOf,
  trackFailures,
} from './flow-steps.ts';
import { delayIn, statusOf } from './new-messages.ts';
import { addNew, admitSteps } from './publishing.ts';
import { cancel } from './removing.ts';
import { redriveStep } from './reruns.ts';
import { note } from './settling.ts';
import { countUnread } from './signal-queues.ts';
import type { CallStep, ModelFlow, ModelStep, QueuedTask, ReferenceState } from './state.ts';
import { fireTimer, setClosed } from './step-phases.ts';
import type { ReferenceTopic } from './topic.ts';

/** Returns the result of publishing a flow with the dedup ID of `flow`, unless that ID is free. */
function findRepeat(state: ReferenceState, flow: ModelFlow): FlowResult | undefined {
  const open = flow.steps.find(isOpen);
  const isInWindow = state.at < flow.reservedUntil;
  const first = state.topics.find(({ name }) => name === [...flow.topics][0]);
  const hasStopped = stateOf(flow) === 'cancelled' || stateOf(flow) === 'failed';
  if (hasStopped && has(state, 'freedDedupIds') && !first?.settings.dedupStrict) {
    if (open === undefined || stateOf(flow) === 'cancelled') return undefined;
    const own = { topicNumber: open.topic.number, sequence: open.held?.message.sequence ?? 0 };
    if (!isInWindow || has(state, 'deadDuplicates')) return heldByDeadLetter(open.original ?? own);
  }
  return open || isInWindow ? { ok: true, kind: 'flow-repeated', flow: flow.number } : undefined;
}

export function publishFlow(state: ReferenceState, command: NewFlow): FlowResult {
  const { retentionMs, identity } = command;
  const { name: flowName = command.steps.at(-1)?.name ?? '', dedupId } = identity ?? {};
  const known = [...state.flows.values()].findLast(
    (flow) =>
      dedupId !== undefined &&
      flow.job === undefined &&
      flow.identity?.dedupId === dedupId &&
      [...flow.topics][0] === command.steps[0]?.topic,
  );
  const repeated = known && findRepeat(state, known);
  if (repeated) return repeated;
  const steps = admitSteps(state, command.steps);
  if ('code' in steps) return steps;
  state.flowsCreated += 1;
  const { flowsCreated: number, at: createdAt } = state;
  const topics = new Set(steps.map(({ topic }) => topic));
  const reservedUntil =
    dedupId === undefined ? 0 : state.at + (steps[0]?.target.settings.dedupMs ?? 0);
  const flow: ModelFlow = {
    number,
    createdAt,
    retentionMs,
    name: flowName,
    identity,
    reservedUntil,
    topics,
    steps: [],
  };
  state.flows.set(number, flow);
  for (const [position, { message, target: topic, ...step }] of steps.entries()) {
    const { name, after } = step;
    const job = { ...message.job, step: { flow: number, position, name } };
    const awaited = new Set(after);
    const usesTopicTtl = message.ttlMs === undefined && topic.settings.ttlMs !== undefined;
    const startsTtl = usesTopicTtl && after.length > 0 && has(state, 'dueTtls');
    const waiting = {
      state: 'waiting',
      awaited,
      delay: delayIn(topic, message),
      startsTtl,
    } as const;
    const held = addNew(state, topic, { ...message, job }, after.length > 0 ? waiting : undefined);
    if (startsTtl) setTtl(state, held, undefined);
    flow.steps.push({ ...step, ...NEW_STEP, topic, flow, held, awaited });
  }
  const messages = flow.steps.map(({ topic, held }) => ({
    topicNumber: topic.number,
    sequence: held.message.sequence,
  }));
  return { ok: true, kind: 'flow-published', flow: number, messages };
}

export function publishFlowBatch(state: ReferenceState, { flows }: PublishFlowBatch): QueueResult {
  const results = flows.map((flow) => flow && publishFlow(state, flow));
  return { ok: true, kind: 'flow-batch-published', flows: results };
}

export function cancelFlow(state: ReferenceState, command: CancelFlow): QueueResult {
  const flow = state.flows.get(command.flow);
  if (flow === undefined) return refused('unknown-flow');
  const before = flow.failures?.cancelled ?? 0;
  let cancelled = 0;
  for (const { topic, held } of flow.steps.filter((step) => isOpen(step) && hasMessage(step))) {
    if (mustStop(state) && flow.job?.state === 'cancelled') break;
    if (!state.topics.includes(topic)) continue;
    cancel(state, topic, held);
    cancelled += 1;
  }
  if (flow.failures && cancelled > 0) flow.failures = { faults: 0, cancelled: before + cancelled };
  const [own, step] = flow.steps;
  if (step && own?.status === 'completed' && flow.steps.some(hasOpenChildren)) {
    flow.cancelsChildren = true;
    queueTask(state, { at: state.at, kind: 'cancel-children', step });
  }
  return { ok: true, kind: 'flow-cancelled', cancelled };
}

/** Starts the search for the steps of a deleted topic. */
export function endStepsOf(state: ReferenceState, { hasSteps }: ReferenceTopic): void {
  if (!hasSteps || state.flows.size + state.flowTasks.length === 0) return;
  queueTask(state, { at: state.at, kind: 'scan', flow: state.flowsCreated, position: 0 });
}

/** Starts the search for held timers. Call this before the topics are resumed. */
export function releaseTimers(state: ReferenceState, topics: readonly ReferenceTopic[]): void {
  if (!has(state, 'heldTimers') || state.flows.size + state.flowTasks.length === 0) return;
  if (topics.some(({ hasSteps, paused }) => hasSteps && (paused.byRestore ?? paused.holdsTimers)))
    queueTask(state, { at: 0, kind: 'scan', flow: state.flowsCreated, position: 0 });
}

/** Does the work of one task, which costs about one step of the budget. */
export function runTask(state: ReferenceState, task: QueuedTask): void {
  if (task.kind === 'delete') hideFlow(state, task.flow);
  if (!hasBudget(state)) return;
  state.flowTasks = state.flowTasks.filter((each) => each !== task);
  if (task.kind === 'release') return releaseHeldSteps(state, task);
  if (task.kind === 'notify') notify(state, task);
  else if ('step' in task) runDurableTask(state, task);
  else if (task.kind === 'scan' && !scan(state, task)) return;
  state.spent.steps += 1;
}

/** Deletes everything of a flow except its steps, unless that has been done. */
function hideFlow({ flows, spent }: ReferenceState, flow: ModelFlow): void {
  if (!flows.delete(flow.number)) return;
  spent.steps += countUnread(flow) + Math.floor((flow.output?.bytes ?? 0) / OUTPUT_BYTES_PER_STEP);
}

type TaskOf<Kind> = Extract<QueuedTask, { kind: Kind }>;

function notify(state: ReferenceState, { dependent, position, failure }: TaskOf<'notify'>): void {
  const { topic, held, awaited, runAnyway, status: stepStatus } = dependent;
  const { status } = held;
  const exists = state.topics.includes(topic);
  const isWaiting = exists && stepStatus === 'live' && status.state === 'waiting';
  if (failure !== undefined && !runAnyway) {
    if (!isWaiting) return;
    note(held, { at: state.at, kind: 'rejected', reason: failure });
    deadLetter(state, topic, held, 'dependency');
    return;
  }
  if (!awaited.delete(position) || awaited.size > 0) return;
  const { flow } = dependent;
  const hasHadFailure = flow.failures !== undefined || countSteps(flow, 'dead', 'removed') > 0;
  if (isWaiting && runAnyway && hasHadFailure && has(state, 'flowOutcomes')) {
    trackFailures(flow);
    queueRelease(state, flow);
  } else if (isWaiting) endWait(state, dependent);
  else if (exists && dependent.isSkipped) {
    const added = redriveStep(state, dependent);
    const isNew =
      has(state, 'dueTtls') && (held.message.expiresAt === undefined || hasBegun(state, held));
    if (has(state, 'jobIdentity') && !isNew)
      added.message = { ...added.message, expiresAt: held.message.expiresAt };
    state.spent.bytes += sizeOf(state, held);
  }
}

function endWait(state: ReferenceState, { topic, held }: ModelStep): void {
  if (held.status.state !== 'waiting' || !state.topics.includes(topic)) return;
  const { delay, blocks = false, startsTtl } = held.status;
  const next = statusOf(state, delay);
  const ttlMs = startsTtl ? topicTtlOf(state, topic, delay) : undefined;
  if (ttlMs !== undefined) setTtl(state, held, ttlMs);
  if (next.state === 'ready' || ttlMs !== undefined) charge(state, topic, held);
  topic.move(held, next.state === 'delayed' ? { ...next, blocks } : next);
}

/** Starts each `runAnyway` step that has no earlier step which is live or about to be redriven. */
function releaseHeldSteps(state: ReferenceState, task: TaskOf<'release'>): void {
  const { flow } = task;
  if (!state.flows.has(flow.number)) return;
  state.spent.steps += flow.steps.length;
  flow.holdsSteps = false;
  for (const step of flow.steps) {
    const { status, held, awaited, topic } = step;
    if (status !== 'live' || held.status.state !== 'waiting' || awaited.size > 0) continue;
    if (!state.topics.includes(topic) || ownStepOf(state, held)?.flow.job?.isSuspended) continue;
    const earlier = new Set(dependenciesOf(step));
    for (const each of earlier) for (const other of dependenciesOf(each)) earlier.add(other);
    if ([...earlier].some(isActive)) flow.holdsSteps = true;
    else if (mustStop(state)) {
      state.flowTasks.unshift(task);
      return;
    } else endWait(state, step);
  }
}

const dependenciesOf = ({ flow, after }: ModelStep): ModelStep[] =>
  after.flatMap((position) => flow.steps[position] ?? []);

const isActive = (step: ModelStep): boolean =>
  step.status === 'live' ||
  (step.isSkipped && dependenciesOf(step).every(({ status }) => status === 'completed'));

function runDurableTask(
  state: ReferenceState,
  task: Extract<QueuedTask, { step: ModelStep }>,
): void {
  const { kind, step } = task;
  const { number, steps, job } = step.flow;
  const [own] = steps;
  if (kind === 'search') return examineSuspects(state);
  if (!state.flows.has(number) || own === undefined || job === undefined) return;
  if (kind === 'redrive-children' && own.status !== 'live') return;
  if (kind === 'forget' && job.forgetting === undefined) return;
  if (kind === 'room') return endsRoomWait(state, step.flow) ? wake(state, own) : undefined;
  if (kind === 'admit') return admitChildren(state, task);
  if (kind === 'forget' && job.forgetting?.has(step) && isCallStep(step) && step.call.children[0]) {
    state.flowTasks.unshift(task);
    return forgetLastChild(state, step);
  }
  const closes = kind === 'close' || kind === 'cancel-children';
  const cancels = closes && (kind === 'cancel-children' || own.status !== 'completed');
  const redrives =
    kind === 'redrive-children' && (step.parent ? step.status === 'dead' : isDeadChild(step));
  const next = findNext(step, redrives || (cancels && hasOpenChildren(step)));
  if (next && (closes || kind === 'redrive-children' || kind === 'forget'))
    state.flowTasks.unshift({ ...task, step: next });
  const exists = state.topics.includes(step.topic);
  if (kind === 'timer' && isDurable(step) && !isHeld(state, step)) fireTimer(state, step);
  if (kind === 'forget' && job.forgetting?.has(step)) forget(state, step);
  else if (kind === 'forget') reopenIfUndone(state, step);
  if (closes && isOpen(step)) closeStep(state, step, exists && cancels);
  const hasAnswered = closes && job.state === 'completed' && has(state, 'answeredFailures');
  if (hasAnswered && isDurable(step) && isDeadChild(step)) step.durable.answered = true;
  if (kind === 'redrive-parent' && exists && own.isSkipped) redriveStep(state, own);
  if (redrives && step.parent) state.spent.steps += CHILD_COST - 1;
  if (redrives && exists && hasMessage(step)) redriveStep(state, step);
  if (kind === 'wake' || (kind === 'redrive-children' && !next)) wake(state, own);
  if (kind !== 'forget' || next) return;
  job.forgetting = undefined;
  if (steps[1] && steps.some(isDeadChild))
    state.flowTasks.unshift({ ...task, kind: 'redrive-children', step: steps[1] });
  else wake(state, own);
}

const hasOpenChildren = ({ call }: ModelStep): boolean => call?.children.some(isOpen) === true;

/** Returns the step after `step`, which is its first child if `entersChildren` is set. */
function findNext(step: ModelStep, entersChildren: boolean): ModelStep | undefined {
  const { flow, parent, call } = step;
  const siblings = parent?.call.children ?? [];
  const child = parent ? siblings[siblings.indexOf(step) + 1] : call?.children[0];
  return (
    ((parent ?? entersChildren) && child) || flow.steps[flow.steps.indexOf(parent ?? step) + 1]
  );
}

function findPosition(step: ModelStep): number {
  const { flow, parent } = step;
  const position = flow.steps.indexOf(parent ?? step);
  return parent ? toChildPosition(position, parent.call.children.indexOf(step)) : position;
}

/** Starts the children that wait for their key, in order. */
function admitChildren(
  state: ReferenceState,
  task: Extract<QueuedTask, { step: ModelStep }>,
): void {
  const { step } = task;
  if (!isCallStep(step)) return;
  const { call } = step;
  // The caller adds the cost of the task itself afterward.
  state.spent.steps += 1;
  let isOver = true;
  while (isOver && call.children.some(({ awaitsKey }) => awaitsKey)) {
    const child = call.children[call.awaitingFrom];
    if (child === undefined || (child.awaitsKey && !admitChild(state, step, child))) break;
    call.awaitingFrom += 1;
    state.spent.steps += 1;
    isOver = hasBudget(state);
  }
  state.spent.steps -= 1;
  if (isOver) call.isAdmitting = false;
  else state.flowTasks.unshift(task);
}

function admitChild(state: ReferenceState, step: CallStep, child: ModelStep): boolean {
  const { topic, held } = child;
  const exists = state.topics.includes(topic);
  if (exists) charge(state, topic, held);
  if (exists && !hasRoom(state, step, topic, held.message.key)) return false;
  child.awaitsKey = false;
  state.spent.steps += CHILD_COST - 1;
  if (exists) topic.heldKeys.track(state, held);
  if (ownStepOf(state, held)?.flow.job?.isSuspended !== true) endWait(state, child);
  return true;
}

function forgetLastChild(state: ReferenceState, step: CallStep): void {
  const { call } = step;
  const child = call.children.at(-1);
  state.spent.steps += FORGOTTEN_STEP_COST - 1;
  if (child && isOpen(child)) {
    if (state.topics.includes(child.topic)) cancel(state, child.topic, child.held);
    else removeStep(state, child, 'was deleted with its topic');
  }
  call.children.pop();
  if (call.firstRemoved === child) call.firstRemoved = undefined;
  followChildren(state, step);
}

/** Makes a job ready if it is suspended. `own` is its step in its own flow. */
export function wake(state: ReferenceState, own: ModelStep): void {
  const { job } = own.flow;
  if (job?.isSuspended !== true) return;
  job.isSuspended = false;
  job.room = undefined;
  cancelTask(state, 'wake', own);
  const { keys } = own.topic.settings;
  const hasRates =
    Boolean(keys?.rate ?? own.topic.owner.settings.rates) ||
    keys?.exceptions.some(({ rate }) => rate) === true;
  const mayRetry = job.calls.some(({ durable }) =>
    ['retrying', 'due', 'running'].includes(durable.phase),
  );
  const hasRun = own.held.status.state === 'waiting' && own.held.deliveries > 0;
  if (has(state, 'freeResumes') && hasRates && hasRun && !mayRetry)
    own.topic.freeResumes.add(own.held);
  const { topic, held } = own;
  if (!stepOf(state, held)?.awaitsKey) endWait(state, own);
  else if (held.status.state === 'waiting') topic.move(held, waitForKey(held.status.delay));
}

function forget(state: ReferenceState, step: ModelStep): void {
  const { flow, topic, held, wasCancelled } = step;
  const hasChild = hasMessage(step) && isOpen(step) && state.topics.includes(topic);
  if (flow.job) flow.job.calls = flow.job.calls.filter((each) => each !== step);
  if (flow.failures && wasCancelled) flow.failures.cancelled -= 1;
  state.spent.steps += FORGOTTEN_STEP_COST - 1;
  cancelTask(state, 'timer', step);
  flow.output?.supersede(step);
  [step.isForgotten, step.status, step.result] = [true, 'removed', undefined];
  step.call = undefined;
  if (hasChild) cancel(state, topic, held);
}

/** Reopens a wait that was closed after one of the forgotten steps had been recorded. */
function reopenIfUndone(state: ReferenceState, step: ModelStep): void {
  const isUndone = [...(step.closedAfter ?? [])].some((each) =>
    step.flow.job?.forgetting?.has(each),
  );
  if (!isUndone || step.isForgotten || !isDurable(step)) return;
  state.spent.steps += FORGOTTEN_STEP_COST - 1;
  setClosed(state, step, false);
}

function closeStep(state: ReferenceState, step: ModelStep, cancelsChild: boolean): void {
  if (step.call && step.call.children.length === step.call.total) return;
  if (step.parent && cancelsChild) state.spent.steps += CHILD_COST - 1;
  if (isDurable(step) && !hasMessage(step)) {
    step.reason = 'The job ended first.';
    if (step.durable.order > 0) step.durable.phase = 'failed';
    else giveOutcome(state, step, 'failed');
    setStatus(state, step, 'removed', 'cancel');
  } else if (cancelsChild) cancel(state, step.topic, step.held);
}

/**
 * Checks whether the topic of one step still exists, newest flow first. A completed flow is skipped as a whole. Returns
 * false if no flow was left to check.
 */
function scan(state: ReferenceState, task: TaskOf<'scan'>): boolean {
  const flow = [...state.flows.values()].findLast(({ number }) => number <= task.flow);
  if (flow === undefined) return false;
  const { number } = flow;
  const position = number === task.flow ? task.position : 0;
  const step = stepAt(flow, position);
  const next = step && findNext(step, hasOpenChildren(step));
  if (next && (flow.job || stateOf(flow) !== 'completed'))
    state.flowTasks.unshift({ ...task, flow: number, position: findPosition(next) });
  else if (number > 1) state.flowTasks.unshift({ ...task, flow: number - 1, position: 0 });
  const at = step?.durable?.until;
  if (
    at !== undefined &&
    step?.status === 'live' &&
    !isHeld(state, step) &&
    !findTask(state, 'timer', step)
  )
    queueTask(state, { at, kind: 'timer', step });
  if (step === undefined || !hasMessage(step) || state.topics.includes(step.topic)) return true;
  if (isOpen(step)) removeStep(state, step, 'was deleted with its topic');
  if (position === 0) endRetention(state, flow);
  return true;
}
