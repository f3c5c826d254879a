// Moves the steps of a durable job through the phases that `docs/internals/queue-rules.md#step-phases` describes.
import { has } from '@rrmq/contract/features';
import type { StepUpdate } from '../../src/commands/step-update.ts';
import type { StepAttempt, StepPhase } from '../../src/views/job-view.ts';
import {
  cancelTask,
  clearOutcome,
  deriveCall,
  giveOutcome,
  isCallStep,
  queueTask,
  setCallPhase,
  setStatus,
} from './flow-steps.ts';
import { type ModelMessage, shortened } from './model-message.ts';
import type { CallStep, DurableModelStep, ModelStep, ReferenceState } from './state.ts';

type Report = 'success' | 'failure' | 'retry' | 'exhaustion' | 'catch';

const RUN_AGAIN: Partial<Record<Report, StepPhase>> = {
  success: 'completed',
  failure: 'failed',
  retry: 'retrying',
  exhaustion: 'exhausted',
  catch: 'caught',
};

/** The phase that a new run of a function leads to. A function in a phase that is missing here cannot run again. */
const AFTER_RUN: Partial<Record<StepPhase, typeof RUN_AGAIN>> = {
  pending: RUN_AGAIN,
  running: RUN_AGAIN,
  retrying: RUN_AGAIN,
  due: RUN_AGAIN,
  failed: RUN_AGAIN,
  exhausted: RUN_AGAIN,
};

/** The phase that a report about the latest failure leads to, if the function has not run again. */
const WITHOUT_RUN: Partial<Record<StepPhase, typeof RUN_AGAIN>> = {
  failed: { catch: 'caught' },
  exhausted: { catch: 'caught' },
  caught: { catch: 'caught', failure: 'failed' },
};

/** How the flow of a job counts a function, a signal or a sleep. */
const STATUSES: Record<StepPhase, ModelStep['status']> = {
  pending: 'live',
  running: 'live',
  retrying: 'live',
  due: 'live',
  kept: 'completed',
  completed: 'completed',
  'timed-out': 'completed',
  failed: 'removed',
  exhausted: 'removed',
  caught: 'removed',
};

export const canRun = ({ durable }: DurableModelStep): boolean =>
  durable.kind === 'run' && durable.phase in AFTER_RUN;

/** Puts a function, a signal or a sleep into a phase, and starts the timer or gives the outcome that the phase has. */
export function enterPhase(state: ReferenceState, step: DurableModelStep, phase: StepPhase): void {
  const { durable } = step;
  cancelTask(state, 'timer', step);
  if (['pending', 'running', 'retrying'].includes(phase)) {
    clearOutcome(step, phase);
    if (durable.until !== undefined) queueTask(state, { at: durable.until, kind: 'timer', step });
  } else giveOutcome(state, step, phase);
  setStatus(state, step, STATUSES[phase]);
}

export function fireTimer(state: ReferenceState, step: DurableModelStep): void {
  const { kind } = step.durable;
  if (kind === 'run') step.durable.until = undefined;
  const ended = kind === 'signal' ? 'timed-out' : 'completed';
  enterPhase(state, step, kind === 'run' ? 'due' : ended);
}

/** Closes a pending wait that is not on a queue, or reopens a closed one. */
export function setClosed(state: ReferenceState, step: DurableModelStep, isClosed: boolean): void {
  const { durable } = step;
  if (isCallStep(step)) return setCallClosed(state, step, isClosed);
  if (isClosed && durable.phase === 'pending' && step.queue === undefined) {
    durable.closed = true;
    step.closedAfter = new Set(step.flow.job?.calls);
    fireTimer(state, step);
  } else if (!isClosed && durable.closed) {
    delete durable.closed;
    step.closedAfter = undefined;
    if ((durable.until ?? Infinity) < state.at) durable.until = state.at;
    enterPhase(state, step, 'pending');
  }
}

/** Closes a `calls` step that still has children to publish, or reopens a closed one. */
function setCallClosed(state: ReferenceState, step: CallStep, isClosed: boolean): void {
  const { call, durable } = step;
  if (isClosed && step.status === 'live' && call.children.length < call.total) {
    durable.closed = true;
    step.closedAfter = new Set(step.flow.job?.calls);
    call.needsHandler = false;
    setCallPhase(state, step, 'completed', 'completed');
  } else if (!isClosed && durable.closed) {
    delete durable.closed;
    step.closedAfter = undefined;
    setCallPhase(state, step, 'live', 'pending');
    step.hasFailed = false;
    deriveCall(state, step);
  }
  setStatus(state, step, step.status);
}

function reportOf({ failure, retry }: StepUpdate): Report {
  if (failure === undefined) return 'success';
  if (failure.isCaught) return 'catch';
  if (retry?.exhausted) return 'exhaustion';
  return retry?.inMs === undefined ? 'failure' : 'retry';
}

/** Applies an update to a function. `job` is the job's current message. */
export function reportRun(
  state: ReferenceState,
  step: DurableModelStep,
  job: ModelMessage & { readonly topicNumber: number },
  update: StepUpdate,
): void {
  const [{ durable }, { failure, retry, result, durationMs = 0 }] = [step, update];
  const [report, id] = [
    reportOf(update),
    { topicNumber: job.topicNumber, sequence: job.message.sequence },
  ];
  const { topicNumber, sequence, failures: stored = 0 } = durable.failedIn ?? {};
  const counted = topicNumber === id.topicNumber && sequence === id.sequence ? stored : 0;
  if (retry?.reopen && durable.phase !== 'pending') {
    if (durable.phase === 'exhausted' && retry.attempt === counted)
      [durable.phase, durable.error] = ['failed', failure?.error];
    return;
  }
  const isOnlyCatch = report === 'catch' && WITHOUT_RUN[durable.phase] !== undefined;
  const failures = retry?.attempt ?? (isOnlyCatch ? counted : counted + 1);
  const givesUp = retry?.exhausted && failures === counted && durable.phase !== 'exhausted';
  const hasOutcome = report === 'success' || failures > counted || (givesUp && retry.attempt);
  const phase = hasOutcome ? AFTER_RUN[durable.phase]?.[report] : undefined;
  if (phase === undefined) {
    const next = WITHOUT_RUN[durable.phase]?.[report];
    if (next !== undefined && !(durable.phase === 'caught' && retry?.exhausted))
      [durable.phase, durable.error] = [next, failure?.error];
    return;
  }
  step.flow.output?.endRun(step);
  durable.startedAt = Math.max(state.at - durationMs, 0);
  durable.until = retry?.inMs === undefined ? undefined : state.at + retry.inMs;
  [step.result, step.reason, durable.error] = [result, failure?.reason, failure?.error];
  if (failure && failures > counted && has(state, 'stepProtocol')) {
    durable.failedIn = { ...id, attempt: job.failures + 1, failures };
    noteAttempt(step, {
      startedAt: durable.startedAt,
      finishedAt: state.at,
      reason: failure.reason,
    });
  }
  step.status = 'live';
  enterPhase(state, step, phase);
}

/** Applies a handler's report that it has caught the failure of a child, or that the failure has escaped after all. */
export function reportChild(
  state: ReferenceState,
  step: DurableModelStep,
  { error, isCaught, isUnrelated }: NonNullable<StepUpdate['failure']>,
): void {
  const { durable, status } = step;
  if (step.call && (!step.hasFailed || durable.closed)) return;
  durable.error = isCaught ? error : undefined;
  if (isCallStep(step)) {
    const { call } = step;
    call.hasEscaped = call.settle && !isCaught;
    call.isExcused = call.settle && isUnrelated === true;
    if (isCaught) setCallPhase(state, step, call.settle ? 'completed' : 'removed', 'caught');
    else deriveCall(state, step);
  } else if (isCaught && durable.phase === 'pending') giveOutcome(state, step, 'caught');
  else if (isCaught) durable.phase = 'caught';
  else if (status === 'live') clearOutcome(step, 'pending');
  else durable.phase = status === 'completed' ? 'completed' : 'failed';
}

/** Replaces the payload of a signal with the next spare one, or continues the wait. */
export function rejectPayload(state: ReferenceState, step: DurableModelStep, reason: string): void {
  noteAttempt(step, { startedAt: step.durable.finishedAt ?? 0, finishedAt: state.at, reason });
  step.result = step.spares?.shift();
  enterPhase(state, step, step.result === undefined ? 'pending' : 'completed');
}

function noteAttempt({ durable }: DurableModelStep, attempt: StepAttempt): void {
  const noted = { ...attempt, reason: shortened(attempt.reason, 256) };
  durable.attempts = [...(durable.attempts ?? []), noted].slice(-10);
}
