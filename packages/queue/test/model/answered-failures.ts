// Decides which dead letters a redrive skips. See `docs/internals/queue-rules.md#answered-failures`.
import { isDeadChild, ownStepOf, stepOf } from './flow-steps.ts';
import type { ModelMessage } from './model-message.ts';
import type { ModelFlow, ModelStep, ReferenceState } from './state.ts';

/** Returns the `call` or `calls` step that has published a message. */
function callOf(state: ReferenceState, held: ModelMessage): ModelStep | undefined {
  const step = stepOf(state, held);
  return step?.parent ?? (step?.durable?.kind === 'call' ? step : undefined);
}

const isMarked = ({ durable }: ModelStep): boolean =>
  durable?.answered === true || ['caught', 'completed'].includes(durable?.phase ?? '');

export function isMarkedChild(state: ReferenceState, held: ModelMessage): boolean {
  const call = callOf(state, held);
  return call !== undefined && isMarked(call);
}

function isAnswered(step: ModelStep): boolean {
  const { durable: failed, flow } = step;
  if (isMarked(step)) return true;
  if (failed === undefined || !['failed', 'exhausted'].includes(failed.phase)) return false;
  const calls =
    flow.job?.calls.filter(({ durable }) => durable.recordedIn === failed.recordedIn) ?? [];
  const hasContinued = calls.some(
    ({ name, durable: { kind, phase, within, after = 0 } }) =>
      within === failed.within &&
      after >= failed.order &&
      !name.startsWith('rrmq:conflict:') &&
      `${kind} ${phase}` !== 'run failed',
  );
  const hasCompleted =
    flow.job?.state === 'completed' &&
    (flow.steps[0]?.durable?.finishedAt ?? 0) > (failed.finishedAt ?? Infinity);
  const passedTo = calls.filter(
    ({ name, durable }) =>
      name === failed.within && durable.kind === 'run' && durable.order > failed.order,
  );
  return hasContinued || hasCompleted || passedTo.some(isAnswered);
}

/** Returns whether a call was made before the handler received a failure that it has answered. */
function isSibling({ durable: call, flow }: ModelStep): boolean {
  const calls =
    flow.job?.calls.filter(({ durable }) => durable.recordedIn === call?.recordedIn) ?? [];
  const enclosing = new Set([call]);
  for (const inner of enclosing)
    for (const { name, durable } of calls)
      if (durable.kind === 'run' && name === inner?.within) enclosing.add(durable);
  return calls.some((other) => {
    const { kind, phase, order, answered } = other.durable;
    const wasIgnored =
      flow.steps[0]?.status === 'dead' &&
      !calls.some(
        ({ name, durable }) =>
          !name.startsWith('rrmq:conflict:') &&
          !(durable.kind === 'run' && durable.phase === 'failed') &&
          (durable.after ?? 0) >= order,
      );
    const isFailure =
      (phase === 'caught' && !wasIgnored) || isDeadChild(other) || (phase === 'failed' && answered);
    return (
      ['call', 'calls'].includes(kind) &&
      isFailure === true &&
      isAnswered(other) &&
      [...enclosing].every((each) => order > (each?.after ?? 0))
    );
  });
}

const isCovered = (step: ModelStep): boolean => isAnswered(step) || isSibling(step);

const hasDiedOfAnswered = ({ steps }: ModelFlow): boolean =>
  steps.filter(isDeadChild).some(isAnswered);

function hasAnsweringAncestor(state: ReferenceState, held: ModelMessage): boolean {
  const call = callOf(state, held);
  const [parent] = call?.flow.steps ?? [];
  if (call === undefined || parent === undefined) return false;
  if (isCovered(call)) return true;
  if (parent.status !== 'dead') return false;
  return hasDiedOfAnswered(call.flow) || hasAnsweringAncestor(state, parent.held);
}

function repeatsAnswered(state: ReferenceState, held: ModelMessage): boolean {
  const { flow } = ownStepOf(state, held) ?? {};
  if (flow === undefined) return false;
  const children = flow.steps.filter(isDeadChild).flatMap((step) => step.call?.children ?? step);
  return (
    flow.steps.filter(isDeadChild).some(isCovered) ||
    children.some(
      (child) =>
        child.status === 'dead' &&
        state.topics.includes(child.topic) &&
        repeatsAnswered(state, child.held),
    )
  );
}

export const undoesAnswer = (state: ReferenceState, held: ModelMessage): boolean =>
  hasAnsweringAncestor(state, held) || repeatsAnswered(state, held);
