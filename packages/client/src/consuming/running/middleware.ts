/** Calls a handler inside its middleware, and keeps a mistake in a middleware from acking the job. */
import { invalidCall } from '../../common/error.ts';
import { findReturnedError } from '../../handlers/returned-values.ts';
import { FollowUps } from '../../publishing/follow-ups.ts';
import { Delivery } from '../jobs/delivery.ts';
import type { Handler } from './handler-consumer.ts';

/**
 * Runs around each job. `next` validates the body, runs the handler, and resolves to its result or rejects with its error.
 * Returning `undefined` keeps that outcome, and any other value replaces it.
 */
export type Middleware = (job: Delivery, next: () => Promise<unknown>) => unknown;

/** Wraps a handler in middleware. The first one is the outermost. */
export function applyMiddleware<Body>(
  handler: Handler<Body>,
  middleware: readonly Middleware[] = [],
): Handler<Body> {
  if (!Array.isArray(middleware) || middleware.some((each) => typeof each !== 'function'))
    throw invalidCall('invalid-parameter', 'middleware must be an array of functions.');
  return middleware.reduceRight<Handler<Body>>(
    (rest, each: Middleware) => (job) => callMiddleware(each, rest, job),
    handler,
  );
}

async function callMiddleware<Body>(
  middleware: Middleware,
  rest: Handler<Body>,
  job: Delivery<Body>,
): Promise<unknown> {
  const name = `The middleware ${middleware.name}`.trim();
  let outcome: Promise<unknown> | undefined;
  let [hasEnded, hasReturned] = [false, false];
  const runRest = async (): Promise<unknown> => {
    const record = Delivery.recordOf(job);
    const stagedBefore = record.staged && new FollowUps(record.parts.publishing, record.staged);
    try {
      // A late call must not start the handler of a job that is already settled.
      return hasReturned ? undefined : unwrap(await rest(job));
    } catch (error) {
      // Failed work publishes nothing, even if the middleware goes on to ack the job.
      record.staged = stagedBefore;
      throw error;
    } finally {
      hasEnded = true;
    }
  };
  const next = (): Promise<unknown> => {
    if (outcome !== undefined)
      throw new Error(`${name} called next() twice. To retry, throw RetryLater.`);
    outcome = runRest();
    outcome.catch(() => undefined);
    return outcome;
  };
  try {
    const value = await middleware(job, next);
    if (outcome !== undefined && !hasEnded)
      throw new TypeError(`${name} returned before next() had finished. Await it.`);
    if (outcome === undefined && value === undefined)
      throw new TypeError(
        `${name} did not call next(). To skip the handler, return a value other than undefined.`,
      );
    return value === undefined ? await outcome : unwrap(value, name);
  } finally {
    hasReturned = true;
  }
}

function unwrap(value: unknown, subject?: string): unknown {
  const error = findReturnedError(value, subject);
  if (error !== undefined) throw error;
  return value;
}
