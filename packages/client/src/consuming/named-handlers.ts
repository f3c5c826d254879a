import { isObject, wrongCall } from '../common/call-shapes.ts';
import { invalidCall } from '../common/error.ts';
import { describeUnknownName } from '../common/named-jobs.ts';
import { OPTIONS } from '../common/option-names.ts';
import { emitWarning } from '../platform/runtime.ts';
import type { ConsumeOptions } from './consuming.ts';
import type { Handler } from './running/handler-consumer.ts';

/** One handler for each job name. */
export type Handlers<Body = unknown, Result = unknown> = Readonly<
  Record<string, Handler<Body, Result>>
>;

/**
 * Matches a function whose second parameter is a completion callback. The number of parameters cannot tell, because
 * BullMQ's `(job, token) => …` works. A minified handler is not recognized, and fails when it calls the callback.
 */
const TAKES_CALLBACK = /^[^(]*\([^()]*,\s*(?:done|cb|callback)\s*,?\s*\)/;

/** Matches pg-boss's `([job]) => …`, which always fails because a job is not iterable. */
const TAKES_BATCH = /^[^(=]*\(\s*\[/;

/** Refuses the arguments of Bull's `process`, BullMQ's `Worker` and pg-boss's `work`, with which no job would complete. */
export function checkConsumeCall(args: readonly unknown[]): void {
  const [first = {}, second, extra] = args;
  const isFunction = typeof first === 'function';
  const isLoop = isObject(first) && !areHandlers(first as Handlers, second as object | undefined);
  if (
    !(isFunction || isObject(first)) ||
    (isLoop && second !== undefined) ||
    (typeof second === 'number' && !Array.isArray(extra)) ||
    [second, extra].some((each) => typeof each === 'function')
  )
    throw wrongCall(
      'consume',
      'the handler first',
      'handler, { concurrency: 5 }) or consume({ welcome: handler }',
    );
  const handlers: unknown[] = isFunction ? [first] : Object.values(first as object);
  for (const handler of isLoop ? [] : handlers) {
    if (typeof handler !== 'function') continue;
    const source = Function.prototype.toString.call(handler);
    if ((handler.length > 1 && TAKES_CALLBACK.test(source)) || TAKES_BATCH.test(source))
      throw wrongCall(
        'consume',
        'a handler that takes one job, and returns or throws instead of calling a callback',
        'async (job) => result',
      );
  }
  // This can be a missing handler, but also the absent options of a loop.
  if (args.length > 0 && args[0] === undefined)
    emitWarning(
      'consume() received undefined instead of a handler, so jobs run only if you iterate over its result. Omit the argument if you intend this.',
      'RRMQ_NO_HANDLER',
    );
}

/** Tells handlers from the options of a `for await` loop. A job can have the name of an option only if `options` follows. */
export function areHandlers<Body>(
  first: Handlers<Body> | ConsumeOptions<Body>,
  options: object | undefined,
): first is Handlers<Body> {
  const entries = Object.entries(first);
  return (
    (options !== undefined ||
      entries.every(([name]) => !Object.hasOwn(OPTIONS.loop.known, name))) &&
    entries.some(([, value]) => typeof value === 'function')
  );
}

/**
 * Returns a handler that calls the wrapped handler for the job's name. An unknown name is an ordinary failure, because a
 * newer worker may know the name when the job is retried.
 */
export function dispatchByName<Body>(
  topic: string,
  handlers: Handlers<Body>,
  wrap: (handler: Handler<Body>) => Handler<Body>,
): Handler<Body> {
  const entries = Object.entries(handlers);
  if (entries.length === 0 || entries.some(([, handler]) => typeof handler !== 'function'))
    throw invalidCall(
      'invalid-parameter',
      'consume() expects a function for each job name. Pass options as the second argument.',
    );
  const wrapped = new Map<string | undefined, Handler<Body>>(
    entries.map(([name, handler]) => [name, wrap(handler.bind(handlers))]),
  );
  return (job) => {
    const handler = wrapped.get(job.name);
    if (handler !== undefined) return handler(job);
    throw new Error(describeUnknownName(topic, job.name, Object.keys(handlers)));
  };
}
