// Decides what a changed step means for its durable job. See `docs/reference/semantics.md#durable-steps`.
import {
  type FlowJob,
  type FlowRow,
  type StepRow,
  type TaskId,
  isDeadChild,
  isOpenStep,
  pendingStepsOf,
} from '../state/jobs/flow-rows.ts';
import type { StepId } from '../state/jobs/flows.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { FlowState } from '../views/job-view.ts';

export interface StepChange {
  readonly before: StepRow;
  readonly after: StepRow;
  readonly isCancelled?: boolean;
  /** Whether the step is a completed message that its topic retains. */
  readonly isRetained?: boolean;
  /** Whether the step has moved into a dead-letter topic. */
  readonly isParked?: boolean;
  /** The flow that `Flows.reserve` returned, if the step has not been stored yet. */
  readonly reservedIn?: FlowRow | undefined;
}

/**
 * After a child completes, its parent waits this long for each step that is still unfinished. Resuming takes time in
 * proportion to the number of steps, so resuming once per child would make a wide fan-out quadratic.
 */
const WAKE_MS_PER_STEP = 20;

/** Returns the flow and the step to store. The counters of `row` already include the change. */
export function followDurableStep(
  state: QueueState,
  id: StepId,
  row: FlowRow,
  change: StepChange,
): { readonly row: FlowRow; readonly step: StepRow } {
  const { before, after } = change;
  if (row.job === undefined || after.durable === undefined) return { row, step: after };
  const deadChildren =
    row.job.deadChildren + Number(isDeadChild(after)) - Number(isDeadChild(before));
  let job: FlowJob = { ...row.job, deadChildren };
  let { durable } = after;
  const hasFinished = before.status === 'live' && after.status !== 'live';
  if (durable.kind === 'job') {
    job = followJob(state, id.flow, { ...row, job }, change);
    durable = {
      ...durable,
      finishedAt: after.status === 'live' ? undefined : (durable.finishedAt ?? state.at),
    };
  } else if (durable.isCaught ? durable.order === 0 : hasFinished) {
    job = { ...job, lastOrder: job.lastOrder + 1 };
    durable = { ...durable, order: job.lastOrder, finishedAt: state.at };
    job = { ...job, wake: wakeAfter(state, id.flow, { ...row, job }, after) };
    if (
      durable.kind === 'call' &&
      after.status === 'completed' &&
      before.hasFinished &&
      deadChildren === 0
    )
      state.flows.queue(state.at, { kind: 'redrive-parent', flow: id.flow, next: 0 });
  } else if (after.status === 'live' && !durable.isCaught) {
    durable = { ...durable, order: 0, finishedAt: undefined };
  } else if (hasFinished) {
    // A caught child that was redriven counts as unfinished, so the job may be waiting for nothing else.
    job = { ...job, wake: wakeAfter(state, id.flow, { ...row, job }, after) };
  }
  const open = row.open + Number(job.isRetained) - Number(row.job.isRetained);
  return { row: { ...row, job, open }, step: { ...after, durable } };
}

type JobFlow = FlowRow & { readonly job: FlowJob };

/** Handles a change to the job's own message. */
function followJob(
  { flows, at }: QueueState,
  flow: number,
  { job, open }: JobFlow,
  change: StepChange,
): FlowJob {
  const { before, after, isRetained = false } = change;
  if (job.wake !== undefined) flows.cancelTask(job.wake);
  if (!isOpenStep(after) && open > 0) {
    const close = { kind: 'close', flow, next: 1 } as const;
    if (after.status === 'completed') flows.queue(at, close);
    else flows.queueCancellation(at, close);
  }
  // A redriven job waits until its children are live again, so that it does not see their old failures.
  const isSuspended = before.status !== 'live' && after.status === 'live' && job.deadChildren > 0;
  if (isSuspended) flows.queue(at, { kind: 'redrive-children', flow, next: 1 });
  return { ...job, state: jobStateAfter(job, change), isSuspended, isRetained, wake: undefined };
}

function jobStateAfter(
  { state }: FlowJob,
  { after: { status }, isParked, isCancelled }: StepChange,
): FlowState {
  if (status === 'live') return isParked === true ? 'failed' : 'running';
  // An ack in a dead-letter topic does not turn the failure into a success.
  if (status === 'completed') return state === 'running' ? 'completed' : state;
  return isCancelled === true ? 'cancelled' : 'failed';
}

/** Returns the task that resumes a suspended job, now that one of its steps has finished. */
function wakeAfter(
  { flows, at }: QueueState,
  flow: number,
  row: JobFlow,
  step: StepRow,
): TaskId | undefined {
  const { isSuspended, wake } = row.job;
  const mayWait = step.durable?.kind === 'call' && step.status === 'completed';
  const wakeAt = at + (mayWait ? pendingStepsOf(row) * WAKE_MS_PER_STEP : 0);
  if (!isSuspended || (wake !== undefined && wake.at <= wakeAt)) return wake;
  if (wake !== undefined) flows.cancelTask(wake);
  return flows.queue(wakeAt, { kind: 'wake', flow, next: 0 });
}
