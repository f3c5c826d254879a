/** Reads the outcomes of the children of a `job.callMany`, which its step does not contain. */
import { Reject } from '../handlers/handler-errors.ts';
import type { JobParts } from '../handlers/job.ts';
import { restoreTypes, validateRestored } from '../messages/result-types.ts';
import { listCachedChildren } from './child-pages.ts';
import type { FanOutOperation } from './operations.ts';
import { type StepError, recordChildError, restoreChildError } from './step-errors.ts';
import type { RecordedStep } from './step-journal.ts';

export interface ChildOutcomes {
  /** The `order` of the step when the outcomes were read. A redrive of a child changes it. */
  readonly order: number | undefined;
  readonly all: PromiseSettledResult<unknown>[];
  /** The errors of the dead and removed children, each with its recorded form. */
  readonly failures: Map<Error, StepError>;
  /** Set if the result of a completed child is not stored. */
  droppedReason: string | undefined;
}

/** Returns whether a finished call has yet to read its outcomes. Without `settle`, a failed step says all that is needed. */
export const lacksOutcomes = (step: RecordedStep, outcomes: ChildOutcomes | undefined): boolean =>
  step.kind === 'calls' &&
  step.closed !== true &&
  outcomes?.order !== step.order &&
  (step.phase === 'completed' || step.children?.settle === true);

/** Returns the outcomes, or `undefined` if an operator has redriven a child since the step finished. */
export async function readOutcomes(
  { parts, id }: { readonly parts: JobParts; readonly id: string },
  step: RecordedStep,
  { children, validate }: FanOutOperation,
  createPlaceholder: (reason: string) => unknown,
): Promise<ChildOutcomes | undefined> {
  const outcomes: ChildOutcomes = {
    order: step.order,
    all: [],
    failures: new Map(),
    droppedReason: undefined,
  };
  const { all, failures } = outcomes;
  for await (const page of listCachedChildren(parts, id, step)) {
    for (const listed of page) {
      const {
        index,
        result,
        droppedResult,
        resultDropped,
        reason = '',
        failure,
        ...child
      } = listed;
      if (resultDropped === true && droppedResult === undefined) outcomes.droppedReason ??= reason;
      if (child.state === 'completed') {
        const isMissing = result === undefined && droppedResult !== undefined;
        const value = isMissing ? createPlaceholder(droppedResult.reason) : restoreTypes(listed);
        all[index] =
          validate === undefined || isMissing
            ? { status: 'fulfilled', value }
            : await settleValidation(validateRestored(validate, value, result));
      } else if (child.state === 'dead' || child.state === 'removed') {
        const own = { ...step, child, reason };
        const recorded = recordChildError({ ...own, failure }, index);
        const error = restoreChildError(children.topic, children.getMessage(index), own, recorded);
        failures.set(error, recorded);
        all[index] = { status: 'rejected', reason: error };
      } else return undefined;
    }
  }
  return outcomes;
}

/** An invalid result is a rejection, because a retry would get the same value. */
async function settleValidation(
  validation: ReturnType<NonNullable<FanOutOperation['validate']>>,
): Promise<PromiseSettledResult<unknown>> {
  try {
    const validated = await validation;
    return validated.ok
      ? { status: 'fulfilled', value: validated.body }
      : { status: 'rejected', reason: new Reject(validated.error.reason) };
  } catch (reason) {
    return { status: 'rejected', reason };
  }
}
