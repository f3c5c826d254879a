/** The recorded form of the winner of a race, which both SDKs share. */
import { propertyOf } from '../handlers/failure-text.ts';
import { type StepError, recordError, restoreError } from './step-errors.ts';
import type { RecordedStep } from './step-journal.ts';

/**
 * A `late` winner was recorded while calls were missing, so the job may have passed the race while
 * it was a native one. Its step does not wait for its turn, because other results could then win an
 * enclosing race. The result of any other successful race is only the key.
 */
export interface Winner {
  readonly key: string;
  readonly late: boolean;
}

/** The field of an error's `data` that holds a failed winner. */
const WINNER = '$winner';

const findFailedWinner = ({ error }: RecordedStep): Winner | undefined =>
  propertyOf(error?.data, WINNER) as Winner | undefined;

export function readWinner(step: RecordedStep): Winner | undefined {
  if (step.phase === 'caught') return findFailedWinner(step);
  if (step.json === undefined) return undefined;
  const result = JSON.parse(step.json) as string | Winner | null;
  return typeof result === 'object' && result?.late
    ? result
    : { key: result as string, late: false };
}

/** Returns whether a step belongs to a race whose failure has escaped, and so decided nothing. */
export const isUndoneRace = (step: RecordedStep): boolean =>
  step.phase === 'failed' && findFailedWinner(step) !== undefined;

/** Returns the error of a race's step. It omits the stack trace to leave room for the key. */
export function recordRaceError(thrown: unknown, winner: Winner): StepError {
  const { stack: _stack, data, ...error } = recordError(thrown);
  return { ...error, data: Object.assign({}, data, { [WINNER]: winner }) };
}

export function restoreRaceError(recorded: StepError): Error {
  const error = restoreError(recorded);
  Reflect.deleteProperty(error, WINNER);
  return error;
}
