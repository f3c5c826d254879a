/** Refuses handlers such as Bull's `(job, done) => …`, whose jobs would be acked before their work has ended. */
import { type RrmqError, invalidCall } from '../common/error.ts';

type Declared = (...args: never[]) => unknown;

/** `util.promisify` sets this property to its result, which keeps the `length` of the function that takes the callback. */
const PROMISIFIED = Symbol.for('nodejs.util.promisify.custom');

export const hasSecondParameter = (handler: Declared): boolean =>
  handler.length > (Reflect.get(handler, PROMISIFIED) === handler ? 2 : 1);

export const secondParameterError = (subject: string): RrmqError =>
  invalidCall(
    'invalid-parameter',
    `${subject} declares a second parameter, but a handler gets only one argument and ends when its promise settles. If that parameter is a callback such as done, rewrite the handler as an async function, or pass util.promisify(handler). Otherwise, remove the parameter.`,
  );

/** @throws {RrmqError} `invalid-parameter` if the handler declares a second parameter. */
export function checkParameters(handler: Declared): void {
  if (hasSecondParameter(handler)) throw secondParameterError('The handler');
}
