/** Runs handlers that have a second parameter, such as Bull's `(job, done) => …`. */
import { delay } from '../platform/delay.ts';
import { takesCallback } from './callback-parameter.ts';
import { describeFailure, propertyOf } from './failure-text.ts';
import { isExpected } from './handler-errors.ts';

type Done = (error?: unknown, value?: unknown) => void;

/** Calls the application's handler. */
type Invoke<Job> = (job: Job, done?: Done) => unknown;

export interface Adaptation {
  readonly jobTimeoutMs: number | undefined;
  /** Reports a problem. The text is a sentence that lacks the handler as its subject. */
  readonly warn: (text: string) => void;
}

/** Long enough for a typical callback, and short enough for an application's tests. */
const CALLBACK_WAIT_MS = 1000;

const isPromise = (value: unknown): boolean => typeof propertyOf(value, 'then') === 'function';

/** Returns a function that ends with the work of `declared`, which `invoke` calls. */
export function adaptHandler<Job>(
  declared: (...args: never[]) => unknown,
  invoke: Invoke<Job>,
  adaptation: Adaptation,
): (job: Job) => unknown {
  if (declared.length < 2) return invoke;
  return takesCallback(declared)
    ? passCallback(invoke, adaptation)
    : delayFirstAcks(invoke, adaptation);
}

function passCallback<Job>(invoke: Invoke<Job>, { warn }: Adaptation): (job: Job) => unknown {
  let hasWarned = false;
  const warnOfLateCall = (error: unknown): void => {
    if (hasWarned && !error) return;
    hasWarned = true;
    const ignored = error ? ` This error was ignored: ${describeFailure(error)}` : '';
    warn(
      `called its callback after its promise had resolved, which had already completed the job. Await the work, or return no promise.${ignored}`,
    );
  };
  return async (job) => {
    let outcome: { readonly error: unknown; readonly value: unknown } | undefined;
    let hasEnded = false;
    let onDone: (() => void) | undefined;
    let returned = invoke(job, (error, value) => {
      if (outcome !== undefined) return;
      outcome = { error, value };
      if (hasEnded) warnOfLateCall(error);
      onDone?.();
    });
    // Returning an error has the same effect as throwing it.
    if (returned instanceof Error || isExpected(returned)) return returned;
    if (isPromise(returned)) returned = await returned;
    else if (outcome === undefined) await new Promise<void>((resolve) => void (onDone = resolve));
    hasEnded = true;
    if (outcome?.error) throw outcome.error;
    return outcome?.value === undefined ? returned : outcome.value;
  };
}

/**
 * Warns of a handler that may expect a callback. Its first acks wait, so that a call of the missing
 * callback crashes the worker before the worker has acked a backlog.
 */
function delayFirstAcks<Job>(
  invoke: Invoke<Job>,
  { warn, jobTimeoutMs = Infinity }: Adaptation,
): (job: Job) => unknown {
  let waited: Promise<void> | undefined;
  return (job) => {
    const result = invoke(job);
    if (isPromise(result)) return result;
    if (waited === undefined)
      warn(
        'has a second parameter and returned no promise. It gets no callback, and its job is acked when it returns. If it starts asynchronous work, return a promise.',
      );
    waited ??= delay(Math.min(CALLBACK_WAIT_MS, jobTimeoutMs / 2));
    return waited.then(() => result);
  };
}
