import { type RrmqError, asSentence, hasCode, reasonOf } from '../../common/error.ts';
import { describeFailure } from '../../handlers/failure-text.ts';
import { captureContext, emitWarning } from '../../platform/runtime.ts';
import { warnOfSkipped } from '../../publishing/dead-duplicates.ts';
import type { Delivery } from './delivery.ts';

type OnError<Body> = (error: unknown, delivery: Delivery<Body>) => unknown;

/** The application's error callbacks. */
interface ErrorCallbacks<Body> {
  readonly onError?: OnError<Body> | undefined;
  readonly onReceiveError?: ((error: RrmqError) => unknown) | undefined;
}

/** Reports a consumer's errors. None of these functions throws. */
export interface ErrorReporter<Body> {
  readonly handlerFailed: OnError<Body>;
  /** Reports a failed settlement or a lost lease. */
  readonly settleFailed: OnError<Body>;
  /** Reports a result, a progress value, output or a follow-up message that could not be stored. */
  readonly valueLost: OnError<Body>;
  readonly receiveFailed: (error: RrmqError) => void;
}

/** Creates a reporter that calls the application's callbacks, and emits a process warning where there is none. */
export function createReporter<Body>(
  topic: string,
  { onError, onReceiveError }: ErrorCallbacks<Body>,
): ErrorReporter<Body> {
  const name = JSON.stringify(topic);
  const warnOfHandler: OnError<Body> = (error, { id, attempt }) => {
    const text = `The handler for job ${id} in topic ${name} failed on attempt ${attempt}. Pass onError to consume() to handle these errors.`;
    emitWarning(text, 'RRMQ_HANDLER_FAILED', describeFailure(error));
  };
  let hasWarned = false;
  // An outage can make thousands of settlements fail for the same reason, so only the first one is reported.
  const warnOfSettlement: OnError<Body> = (error, { id }) => {
    if (hasWarned) return;
    hasWarned = true;
    const text = `Job ${id} in topic ${name} could not be settled. ${asSentence(reasonOf(error))} This warning is shown once per consumer. Pass onError to consume() to handle these errors.`;
    emitWarning(text, 'RRMQ_IN_VAIN');
  };
  let hasWarnedOfValue = false;
  const warnOfValue: OnError<Body> = (error, delivery) => {
    if (hasCode(error, 'duplicate-of-dead-letter'))
      return warnOfSkipped(`The ack of job ${delivery.id} in topic ${name}`, error as RrmqError);
    if (!hasWarnedOfValue) warnOfLostValue(topic, error, delivery);
    hasWarnedOfValue = true;
  };
  const warnOfReceive = (error: RrmqError): void => {
    const text = `The consumer of topic ${name} cannot receive jobs and will keep retrying. ${asSentence(error.message)} Pass onReceiveError to consume() to handle these errors.`;
    emitWarning(text, 'RRMQ_RECEIVE_FAILED');
  };
  return {
    handlerFailed: guarded('onError', onError ?? warnOfHandler),
    settleFailed: guarded('onError', onError ?? warnOfSettlement),
    valueLost: guarded('onError', onError ?? warnOfValue),
    receiveFailed: guarded('onReceiveError', onReceiveError ?? warnOfReceive),
  };
}

/** Wraps a default warning, so that the jobs of a batch that fail together cause only one. */
export function warnOncePerError<Body>(warn: OnError<Body>): OnError<Body> {
  const current = new Set<unknown>();
  return (thrown, delivery) => {
    if (current.has(thrown)) return;
    current.add(thrown);
    void Promise.resolve().then(() => current.delete(thrown));
    warn(thrown, delivery);
  };
}

/** Emits the warning for a result, a progress value or output that could not be stored. */
export function warnOfLostValue(topic: string, error: unknown, { id }: Delivery): void {
  const text = `The result, progress, cost or output of job ${id} in topic ${JSON.stringify(topic)} was not stored. ${asSentence(reasonOf(error))}`;
  emitWarning(text, 'RRMQ_VALUE_NOT_STORED');
}

/** Binds a callback to the caller's async context, and turns its errors into warnings so that they cannot break the consumer. */
function guarded<Args extends unknown[]>(
  name: string,
  callback: (...args: Args) => unknown,
): (...args: Args) => void {
  const warn = (error: unknown): void => {
    const text = `The ${name} callback of a consumer threw an error. The consumer continues.`;
    emitWarning(text, 'RRMQ_CALLBACK_FAILED', describeFailure(error));
  };
  const run = captureContext();
  return (...args) => void new Promise((resolve) => resolve(run(callback, ...args))).catch(warn);
}
