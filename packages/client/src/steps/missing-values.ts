/** Stands in for the result of a step that has succeeded, but whose result could not be stored. */
import { asSentence } from '../common/error.ts';
import { Reject } from '../handlers/handler-errors.ts';

/** The length at which the reason for a missing value is cut, so that the advice after it is kept. */
const REASON_CHARS_MAX = 1000;

let isInspecting = false;

/** Calls `inspect`, in which touching a placeholder throws an error but does not count as a use. */
export function inspectValue<Result>(inspect: () => Result): Result {
  isInspecting = true;
  try {
    return inspect();
  } finally {
    isInspecting = false;
  }
}

/** Returns what is recorded in place of a result. */
export const dropResult = (reason: string): { readonly reason: string } => ({
  reason: reason.slice(0, REASON_CHARS_MAX),
});

/** Returns an object that passes an error to `onUse` and throws it, whatever is done with it except `await`. */
export function createPlaceholder(
  stepName: string,
  reason: string,
  onUse: (error: Reject) => void,
): unknown {
  const name = JSON.stringify(stepName);
  const use = (): never => {
    if (isInspecting) throw new Error(`It contains the missing result of step ${name}.`);
    const error = new Reject(
      `The handler used the result of step ${name}, which has succeeded but has no stored value. ${asSentence(reason)} Stop using or returning the value, and redrive the job. A redrive with fromStep gets a new value, but repeats the step's effect.`,
    );
    onUse(error);
    throw error;
  };
  const get = (_: object, key: PropertyKey): undefined => (key === 'then' ? undefined : use());
  // The handler is a proxy too, so that every other trap is a use.
  return new Proxy({}, new Proxy({}, { get: (_, trap) => (trap === 'get' ? get : use) }));
}
