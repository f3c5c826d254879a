// Records how the messages of flows end. The dependents learn of it later, through the tasks that `flows.ts` runs.
import { has } from '@rrmq/contract/features';
import {
  CHILD_RESULTS_BYTES_MAX,
  JOB_RESULTS_BYTES_MAX,
  JOB_STEPS_MAX,
  OUTPUT_BYTES_MAX,
  RESULT_BYTES_MAX,
} from '../../src/limits.ts';
import {
  isChildPosition,
  toCallPosition,
  toChildIndex,
} from '../../src/message/child-positions.ts';
import { messageId } from '../../src/results/result.ts';
import type { FlowState, StepPhase } from '../../src/views/job-view.ts';
import type { Delay, MessageStatus, ModelMessage } from './model-message.ts';
import type {
  CallStep,
  DurableModelStep,
  FlowTask,
  ModelFlow,
  ModelStep,
  ReferenceState,
} from './state.ts';

export const stepAt = (flow: ModelFlow | undefined, position: number): ModelStep | undefined =>
  isChildPosition(position)
    ? flow?.steps[toCallPosition(position)]?.call?.children[toChildIndex(position)]
    : flow?.steps[position];

/** Returns the steps of a flow, each followed by its children. */
const listWithChildren = ({ steps }: ModelFlow): ModelStep[] =>
  steps.flatMap((step) => [step, ...(step.call?.children ?? [])]);

export const isCallStep = (step: ModelStep): step is CallStep => step.call !== undefined;

export function stepOf({ flows }: ReferenceState, held: ModelMessage): ModelStep | undefined {
  const { step } = held.message.job ?? {};
  const found = step && stepAt(flows.get(step.flow), step.position);
  return found?.isForgotten ? undefined : found;
}

/** Returns whether the message of a step is live or dead. */
export const isOpen = ({ status }: ModelStep): boolean =>
  status !== 'completed' && status !== 'removed';

/** Adds one piece of work behind all tasks that are due at the same time or earlier. */
export function queueTask(state: ReferenceState, ...tasks: FlowTask[]): void {
  const work = { isPostponed: false };
  const added = tasks.map((task) => ({ ...task, work }));
  state.flowTasks = [...state.flowTasks, ...added].toSorted((a, b) => a.at - b.at);
}

/** Returns the step that stands for a durable job in its own flow. */
export const ownStepOf = (
  { flows }: ReferenceState,
  { ownFlow = 0 }: Pick<ModelMessage, 'ownFlow'>,
): ModelStep | undefined => flows.get(ownFlow)?.steps[0];

/** Returns the step that a message is in its parent, followed by those of its ancestors, as long as they are stored. */
export function listLineage(state: ReferenceState, held: ModelMessage): ModelStep[] {
  const step = stepOf(state, held);
  if (step === undefined) return [];
  const [own] = step.flow.job ? step.flow.steps : [];
  const isStored =
    own && state.topics.includes(own.topic) && own.topic.find(own.held.message.sequence);
  return isStored ? [step, ...listLineage(state, own.held)] : [step];
}

/** Returns whether a cancellation that has begun will reach a message. No history is deep enough for `ANCESTOR_READS_MAX`. */
export const awaitsCancellation = (state: ReferenceState, held: ModelMessage): boolean =>
  has(state, 'flowTurns') &&
  listLineage(state, held).some((step) => {
    const { job, steps, cancelsChildren = false } = step.flow;
    const [own] = steps;
    if (job === undefined || own === undefined) return false;
    if (own.status === 'completed') return cancelsChildren;
    if (own.status === 'removed' || !state.topics.includes(own.topic)) return true;
    return job.forgetting?.has(step.parent ?? step) === true;
  });

export const hasMessage = ({ durable }: ModelStep): boolean =>
  ['job', 'call'].includes(durable?.kind ?? 'job');

export const isDurable = (step: ModelStep): step is DurableModelStep => step.durable !== undefined;

export const isDeadChild = ({ durable, status }: ModelStep): boolean =>
  status === 'dead' &&
  (durable?.kind === 'call' || durable?.kind === 'calls') &&
  durable.phase !== 'caught';

/** Counts the steps of a job that end without its handler, which are timers, waits and live children. */
export const countAwaited = ({ job }: ModelFlow): number =>
  job?.calls.filter(({ status, durable, call }) =>
    durable.kind === 'run'
      ? durable.phase === 'retrying'
      : status === 'live' && !call?.needsHandler,
  ).length ?? 0;

export const hasDeadChildren = (state: ReferenceState, held: ModelMessage): boolean =>
  ownStepOf(state, held)?.flow.steps.some(isDeadChild) === true;

export const diesOfChild = (state: ReferenceState, held: ModelMessage): boolean =>
  ownStepOf(state, held)?.flow.steps.some((step) => isDeadChild(step) && !step.call?.isExcused) ===
  true;

export const countSteps = ({ steps }: ModelFlow, ...statuses: ModelStep['status'][]): number =>
  steps.filter(({ status }) => statuses.includes(status)).length;

/** Returns the status of the message of a suspended job. */
export const suspensionOf = (
  flow: ModelFlow,
  delay: Delay = {},
  blocks = false,
): MessageStatus => ({
  state: 'waiting',
  blocks,
  delay,
  awaited: {
    get size() {
      return countAwaited(flow) || (flow.job?.room ? 1 : 0);
    },
  },
});

export const NEW_STEP = { status: 'live', hasFailed: false, isSkipped: false } as const;

export function stateOf(flow: ModelFlow): FlowState {
  const { job, steps, failures } = flow;
  if (job !== undefined) return job.state;
  if (countSteps(flow, 'live') > 0) return 'running';
  if (countSteps(flow, 'completed') === steps.length) return 'completed';
  return failures?.faults === 0 && failures.cancelled > 0 ? 'cancelled' : 'failed';
}

export const isLarge = (result: Buffer | undefined): result is Buffer =>
  result !== undefined && result.length > RESULT_BYTES_MAX;

/** Returns whether more results would take a job above its total. */
export const exceedsTotal = (
  flow: ModelFlow | undefined,
  added: readonly Pick<ModelStep, 'result'>[],
): boolean =>
  [...(flow?.job?.calls ?? []), ...added].reduce(
    (sum, { result }) => sum + (isLarge(result) ? result.length : 0),
    0,
  ) > JOB_RESULTS_BYTES_MAX;

export function completeStep(state: ReferenceState, step: ModelStep, result?: Buffer): void {
  const results = [...(step.parent?.call.children ?? []), { result }];
  const bytes = results.reduce((sum, each) => sum + (each.result?.length ?? 0), 0);
  if (step.parent ? bytes > CHILD_RESULTS_BYTES_MAX : exceedsTotal(step.flow, [{ result }])) {
    const excess = step.parent
      ? 'the results of the call would exceed 256 MiB'
      : "the job's results would exceed 64 MiB";
    step.resultDropped = true;
    step.reason = `The child completed, but its result was dropped because ${excess}.`;
    return setStatus(state, step, 'removed');
  }
  [step.result, step.reason] = [result, undefined];
  tellDependents(state, step, undefined);
  setStatus(state, step, 'completed');
}

export function failStep(
  state: ReferenceState,
  step: ModelStep,
  reason: string,
  isSkipped = false,
): void {
  tellDependents(state, step, 'became a dead letter');
  step.reason = reason;
  setStatus(state, step, 'dead', isSkipped ? 'dependency' : undefined);
}

/** Ends a step whose message is gone. `verb` says what happened to the message, such as "was purged". */
export function removeStep(
  state: ReferenceState,
  step: ModelStep,
  verb: string,
  cause?: Cause,
): void {
  tellDependents(state, step, verb);
  step.reason ??= `The message ${verb}.`;
  setStatus(state, step, 'removed', cause);
}

type Status = ModelStep['status'];
type Cause = 'dependency' | 'cancel' | 'dead-letter-topic';

export function setStatus(
  state: ReferenceState,
  step: ModelStep,
  status: Status,
  cause?: Cause,
): void {
  const { flow, status: before } = step;
  if (step.parent !== undefined) return setChildStatus(state, step.parent, step, status);
  if (has(state, 'flowOutcomes')) countFailure(step, status, cause);
  step.status = status;
  step.wasCancelled ||= before === 'live' && cause === 'cancel';
  step.isSkipped = cause === 'dependency';
  if (status !== 'live') {
    cancelTask(state, 'timer', step);
    if (flow.holdsSteps === true) queueRelease(state, flow);
  }
  if (step.durable?.kind === 'job') updateJob(state, step, before, cause);
  else if (isDurable(step) && step.durable.kind === 'call') updateChild(state, step, before);
  flow.finishedAt = stateOf(flow) === 'running' ? undefined : (flow.finishedAt ?? state.at);
  deleteIfDone(state, flow);
}

/** Returns the failures of a flow. All failures from before `flowOutcomes` count as faults. */
export const trackFailures = (flow: ModelFlow): NonNullable<ModelFlow['failures']> =>
  (flow.failures ??= { cancelled: 0, faults: countSteps(flow, 'dead', 'removed') });

function countFailure(
  { flow, status: before, isSkipped }: ModelStep,
  status: Status,
  cause?: Cause,
): void {
  const fails = status === 'dead' || status === 'removed';
  if (!fails && countSteps(flow, 'dead', 'removed') === 0) return;
  const failures = trackFailures(flow);
  if (before === 'dead' && !isSkipped && status === 'live')
    failures.faults = Math.max(failures.faults - 1, 0);
  if (before === 'live' && fails && cause !== 'dependency')
    failures[cause === 'cancel' ? 'cancelled' : 'faults'] += 1;
}

export function queueRelease(state: ReferenceState, flow: ModelFlow): void {
  if (!state.flowTasks.some((task) => task.kind === 'release' && task.flow === flow))
    queueTask(state, { at: state.at, kind: 'release', flow });
}

/** Returns whether a paused restore keeps the sleep or the timeout of a step from ending. */
export const isHeld = (state: ReferenceState, { status, topic }: ModelStep): boolean =>
  has(state, 'heldTimers') &&
  status === 'live' &&
  state.topics.includes(topic) &&
  (topic.paused.byRestore ?? topic.paused.holdsTimers) === true;

export const findTask = ({ flowTasks }: ReferenceState, kind: 'timer' | 'wake', step: ModelStep) =>
  flowTasks.find((task) => task.kind === kind && task.step === step);

export function cancelTask(state: ReferenceState, kind: 'timer' | 'wake', step: ModelStep): void {
  const task = findTask(state, kind, step);
  state.flowTasks = state.flowTasks.filter((each) => each !== task);
}

/** Applies a change of a durable job's message to its flow. */
function updateJob(state: ReferenceState, own: ModelStep, before: Status, cause?: Cause): void {
  const [{ at }, { durable, status }, { job, steps }] = [state, own, own.flow];
  if (job === undefined || durable === undefined) return;
  cancelTask(state, 'wake', own);
  durable.finishedAt = status === 'live' ? undefined : (durable.finishedAt ?? at);
  durable.phase = PHASES_OF_MESSAGES[status];
  if (!isOpen(own)) job.forgetting = undefined;
  const redrivesChildren = before === 'dead' && steps.some(isDeadChild);
  job.room = undefined;
  job.isSuspended = status === 'live' && (redrivesChildren || job.forgetting !== undefined);
  if (status === 'live') job.state = cause === 'dead-letter-topic' ? 'failed' : 'running';
  else if (status !== 'completed') job.state = cause === 'cancel' ? 'cancelled' : 'failed';
  else if (job.state === 'running') job.state = 'completed';
  const [, step] = steps;
  if (step === undefined) return;
  if (job.isSuspended && !job.forgetting) queueTask(state, { at, kind: 'redrive-children', step });
  if (isOpen(own) || !listWithChildren(own.flow).some(isOpen)) return;
  const cancelsChildren = status === 'completed' && awaitsCancellation(state, own.held);
  if (cancelsChildren) own.flow.cancelsChildren = true;
  queueTask(state, { at, kind: cancelsChildren ? 'cancel-children' : 'close', step });
}

const PHASES_OF_MESSAGES: Record<Status, StepPhase> = {
  live: 'pending',
  completed: 'completed',
  dead: 'failed',
  removed: 'failed',
};

/** Applies a change of a child's message to its step. The handler never sees another outcome of a caught child. */
function updateChild(state: ReferenceState, step: DurableModelStep, before: Status): void {
  const { durable, status, flow } = step;
  const [phase, [own]] = [PHASES_OF_MESSAGES[status], flow.steps];
  if (durable.phase === 'caught') {
    if (before === 'live' && status !== 'live') wakeFor(state, step);
  } else if (phase === 'pending') clearOutcome(step, phase);
  else if (durable.phase === 'pending') {
    giveOutcome(state, step, phase);
    if (own && phase === 'completed' && step.hasFailed && !flow.steps.some(isDeadChild))
      queueTask(state, { at: state.at, kind: 'redrive-parent', step: own });
  }
}

/** Applies a change of a child's message to its `calls` step. */
function setChildStatus(
  state: ReferenceState,
  step: CallStep,
  child: ModelStep,
  status: Status,
): void {
  const { call } = step;
  const hasEnded = child.status === 'live' && status !== 'live';
  const settledReason = child.status === 'dead' ? call.settled.get(child) : undefined;
  if (settledReason !== undefined) call.keptReasons.set(child, settledReason);
  if (child.status === 'dead' && status === 'live') call.redrivenAt = state.at;
  child.status = status;
  if (hasEnded) child.awaitsKey = false;
  call.dead = [
    ...call.dead.filter((each) => each !== child),
    ...(status === 'dead' ? [child] : []),
  ];
  if (status === 'removed') call.firstRemoved ??= child;
  followChildren(state, step, hasEnded);
}

/** Updates a `calls` step after a change of its children. */
export function followChildren(state: ReferenceState, step: CallStep, hasEnded = false): void {
  const { call, durable } = step;
  const live = call.children.filter(({ status }) => status === 'live');
  const waiting = live.filter(({ awaitsKey }) => awaitsKey);
  if (waiting.length > 0 && (hasEnded || waiting.length === live.length) && !call.isAdmitting) {
    call.isAdmitting = true;
    queueTask(state, { at: state.at, kind: 'admit', step });
  }
  if (durable.phase !== 'completed' && durable.phase !== 'caught') deriveCall(state, step);
  setStatus(state, step, step.status);
}

/** Gives a `calls` step the status that follows from its children. */
export function deriveCall(state: ReferenceState, step: CallStep): void {
  const { call } = step;
  const hasAny = (wanted: Status): boolean => call.children.some(({ status }) => status === wanted);
  const neededHandler = call.needsHandler;
  const isComplete = call.children.length === call.total;
  call.needsHandler = !isComplete && step.status === 'live' && !hasAny('live');
  if (call.needsHandler && !neededHandler) wakeFor(state, step);
  if (!isComplete) return;
  const settling: Status[] = call.hasEscaped ? ['live', 'dead'] : ['live'];
  const deciding: Status[] = call.settle ? settling : ['dead', 'removed', 'live'];
  const status = deciding.find(hasAny) ?? 'completed';
  if (call.settle && step.status === 'live' && status !== 'live')
    call.settled = new Map(call.dead.map((child) => [child, child.reason ?? '']));
  setCallPhase(state, step, status, PHASES_OF_MESSAGES[status]);
}

export function setCallPhase(
  state: ReferenceState,
  step: CallStep,
  status: Status,
  phase: StepPhase,
): void {
  const { durable, flow, hasFailed: hasFinished } = step;
  const [own] = flow.steps;
  step.status = status;
  step.hasFailed ||= status !== 'live';
  if (status === 'live') clearOutcome(step, phase);
  else if (durable.order > 0) durable.phase = phase;
  else {
    giveOutcome(state, step, phase);
    if (own && status === 'completed' && hasFinished && !flow.steps.some(isDeadChild))
      queueTask(state, { at: state.at, kind: 'redrive-parent', step: own });
  }
}

/** Gives a step a phase and the next order, and wakes its job. */
export function giveOutcome(state: ReferenceState, step: DurableModelStep, phase: StepPhase): void {
  const { job } = step.flow;
  if (job === undefined) return;
  job.lastOrder += 1;
  Object.assign(step.durable, { phase, order: job.lastOrder, finishedAt: state.at });
  const percent = has(state, 'jobUsage') ? Math.floor(Math.max(...listPercentages(step.flow))) : 0;
  if (percent > 0) step.durable.usagePercent = Math.min(percent, 100);
  else delete step.durable.usagePercent;
  if (step.durable.rank) step.durable.rank = { call: step.durable.rank.call };
  wakeFor(state, step);
}

/** Gives a step a phase that has no order. */
export function clearOutcome({ durable }: DurableModelStep, phase: StepPhase): void {
  Object.assign(durable, { phase, order: 0, finishedAt: undefined });
  delete durable.usagePercent;
  if (durable.rank) durable.rank = { call: durable.rank.call };
}

function listPercentages({ job, output }: ModelFlow): number[] {
  const { calls = [], queues = [] } = job ?? {};
  const results = calls.map(({ result }) => result).filter(isLarge);
  return [
    (100 * [...calls, ...queues.flatMap(({ unread }) => unread)].length) / JOB_STEPS_MAX,
    output?.isFull ? 100 : (100 * (output?.bytes ?? 0)) / OUTPUT_BYTES_MAX,
    (100 * results.reduce((sum, { length }) => sum + length, 0)) / JOB_RESULTS_BYTES_MAX,
  ];
}

function wakeFor(state: ReferenceState, { durable, status, flow }: DurableModelStep): void {
  const [own] = flow.steps;
  const isCompletedChild = ['call', 'calls'].includes(durable.kind) && status === 'completed';
  const at = state.at + (isCompletedChild ? 20 * countAwaited(flow) : 0);
  if (!own || !flow.job?.isSuspended || at >= (findTask(state, 'wake', own)?.at ?? Infinity))
    return;
  cancelTask(state, 'wake', own);
  queueTask(state, { at, kind: 'wake', step: own });
}

/** Records that a completed durable job has left the history of its topic. */
export function endRetention(state: ReferenceState, flow: ModelFlow | undefined): void {
  if (flow?.job?.isRetained !== true) return;
  flow.job.isRetained = false;
  deleteIfDone(state, flow);
}

function deleteIfDone(state: ReferenceState, flow: ModelFlow): void {
  const all = listWithChildren(flow);
  if (all.some(isOpen) || flow.job?.isRetained === true) return;
  const task = {
    at: Math.max(state.at + flow.retentionMs, flow.reservedUntil),
    kind: 'delete',
    flow,
  } as const;
  queueTask(state, ...all.map(() => task));
}

/** Reports the completion or the first failure of a step. A dependent never waits again, so later failures do not matter. */
function tellDependents(state: ReferenceState, step: ModelStep, verb: string | undefined): void {
  const { flow, name, topic, held, hasFailed } = step;
  if (hasFailed && verb !== undefined) return;
  step.hasFailed ||= verb !== undefined;
  const shown = has(state, 'stableIds') ? step.original : undefined;
  const id = messageId(
    shown?.topicNumber ?? topic.number,
    shown?.sequence ?? held.message.sequence,
  );
  const failure = verb && `Dependency "${name}" (message ${id}) ${verb}.`;
  const position = flow.steps.indexOf(step);
  const dependents = flow.steps.filter(({ after }) => after.includes(position));
  const notice = { at: state.at, kind: 'notify', position, failure } as const;
  queueTask(state, ...dependents.map((dependent) => ({ ...notice, dependent })));
}
