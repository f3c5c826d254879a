/** Adapts methods that may return an Observable to the SDK, which expects promises. */
import type { Handler } from '@rrmq/client';
import { type Observable, fromEvent, isObservable, lastValueFrom, takeUntil } from 'rxjs';

/** Subscribes to a returned Observable until it completes or the job is aborted. Its last value is the job's result. */
export function subscribing(handler: Handler<unknown>): Handler<unknown> {
  return async (job) => {
    const returned: unknown = await handler(job);
    if (!isObservable(returned)) return returned;
    job.signal.throwIfAborted();
    const values = returned.pipe(takeUntil(fromEvent(job.signal, 'abort')));
    const last = await lastValueFrom(values, { defaultValue: undefined });
    // An abort also completes `values`, but the work is not done.
    job.signal.throwIfAborted();
    return last;
  };
}

/**
 * Returns a hook that runs all of `hooks`, even if one fails, and then throws their errors. It subscribes to a returned
 * Observable until that completes or `limit` fails.
 */
export function combineHooks<Args extends unknown[]>(
  hooks: readonly (((...args: Args) => unknown) | undefined)[],
  limit: Observable<never>,
): ((...args: Args) => Promise<void>) | undefined {
  const given = hooks.filter((hook) => hook !== undefined);
  if (given.length === 0) return undefined;
  return async (...args) => {
    const outcomes = await Promise.allSettled(
      given.map(async (hook) => {
        const returned = await hook(...args);
        if (isObservable(returned))
          await lastValueFrom(returned.pipe(takeUntil(limit)), { defaultValue: undefined });
      }),
    );
    const errors = outcomes.flatMap((each): unknown[] =>
      each.status === 'rejected' ? [each.reason] : [],
    );
    if (errors.length > 1) throw new AggregateError(errors, errors.map(String).join('; '));
    if (errors.length === 1) throw errors[0];
  };
}
