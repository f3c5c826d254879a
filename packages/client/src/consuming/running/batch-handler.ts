/** Calls the application's handler with the valid jobs of a batch, and traces each job. */
import { asSentence, reasonOf } from '../../common/error.ts';
import type { Validated, Validator } from '../../common/schema.ts';
import { MessagingSpan, type ServerAttributes, isTracing } from '../../common/tracing.ts';
import { Reject, UnfinishedWork, classNameOf, isSnooze } from '../../handlers/handler-errors.ts';
import type { Delivery } from '../jobs/delivery.ts';
import { type JobRecord, awaitsOutcome, isLeased } from '../jobs/job-record.ts';
import { findBatchError } from './batch-results.ts';
import { explainDroppedValue } from './dropped-values.ts';
import type { Work } from './handler-run.ts';

/**
 * Processes one or more jobs, and may be async. It may settle single jobs. The others complete if it
 * returns. They fail if it throws, or if it returns an error or an array that contains an error or a
 * rejected result. A returned value is never a result, so use `job.ack({ result })`. Jobs become dead
 * letters if the handler returns only some of them, or values for children or flow steps.
 */
export type BatchHandler<Body, Result = unknown> = (jobs: Delivery<Body, Result>[]) => unknown;

type Run<Body> = Parameters<Work<Body>['handler']>[0];

interface BatchParts<Body> {
  readonly topic: string;
  readonly server: ServerAttributes;
  readonly schema: Validator<Body> | undefined;
  readonly reportInvalid: (error: unknown, job: Delivery<Body>) => unknown;
}

/** Returns a function that runs a batch, and rejects if its unsettled jobs have failed. */
export function createBatchRunner<Body>(
  handler: BatchHandler<Body>,
  parts: BatchParts<Body>,
): Work<Body>['handler'] {
  return async (run) => {
    const { records } = run;
    const spans = isTracing()
      ? new Map(records.map((record) => [record, startSpan(record, parts)]))
      : undefined;
    const validating = validateAll(run, parts);
    if (validating.length > 0) await Promise.all(validating);
    // An invalid job has lost its lease by now, as has one that was canceled or has timed out.
    const held = run.order?.listStartable() ?? records.filter(isLeased);
    // The handler does not get the others, so they must not be acked late.
    for (const record of records) record.hasExpired = false;
    const [first] = held;
    if (first === undefined) return;
    const call = (): unknown => handler(held.map(({ job }) => job));
    // Several jobs belong to several traces, so none of their spans can be the active one.
    const span = held.length === 1 ? spans?.get(first) : undefined;
    try {
      const value = await (span === undefined ? call() : span.run(call));
      const returned = findBatchError(value, held);
      if (returned !== undefined) throw returned;
      if (value !== undefined) rejectDropped(run, value, held);
    } catch (thrown) {
      const error = held.length === 1 ? thrown : toSharedFailure(thrown);
      if (!isSnooze(error)) for (const each of spans?.values() ?? []) each.fail(error);
      throw error;
    }
  };
}

/** Rejects the jobs whose acks would drop what the handler has returned. A retry would repeat the mistake. */
function rejectDropped<Body>(
  run: Run<Body>,
  value: unknown,
  given: readonly JobRecord<Body>[],
): void {
  const completing = new Set(run.order?.listBeforeBreak() ?? given);
  // After a timeout, a job can still have its lease while its failure waits for its turn.
  const unsettled = given
    .filter((record) => completing.has(record) && awaitsOutcome(record) && !record.isSettled)
    .filter((record) => record.hasExpired || !record.wasAborted);
  for (const [record, error] of explainDroppedValue(value, given, unsettled))
    run.reject(error, record);
}

/**
 * Turns a `Reject` into an ordinary failure, because it does not say which job is at fault. Unfinished
 * work stays final, because it is the handler's mistake and a retry would repeat the work that ran.
 */
function toSharedFailure(thrown: unknown): unknown {
  if (classNameOf(thrown) !== 'Reject' || thrown instanceof UnfinishedWork) return thrown;
  const text = `${asSentence(reasonOf(thrown))} The handler threw Reject for a batch of several jobs, which counts as an ordinary failure. To reject one job, call job.reject().`;
  return new Error(text, { cause: thrown });
}

/** Validates each body, and fails the jobs that must not reach the handler. Returns the pending checks. */
function validateAll<Body>(
  run: Run<Body>,
  { schema, reportInvalid }: BatchParts<Body>,
): Promise<void>[] {
  if (schema === undefined) return [];
  const apply = (validated: Validated<Body>, record: JobRecord<Body>): void => {
    if (validated.ok) return void Object.assign(record.job, { body: validated.body });
    reportInvalid(validated.error, record.job);
    return run.fail(new Reject(validated.error.reason), record);
  };
  const fail = (error: unknown, record: JobRecord<Body>): void => {
    const send = (): void => run.fail(error, record);
    return run.order === undefined ? send() : run.order.hold(record, { send });
  };
  const pending: Promise<void>[] = [];
  for (const record of run.records) {
    try {
      const validated = schema.validate(record.job.body, 'body', record.job.name);
      if (validated instanceof Promise)
        pending.push(
          validated.then(
            (awaited) => apply(awaited, record),
            (error: unknown) => fail(error, record),
          ),
        );
      else apply(validated, record);
    } catch (error) {
      fail(error, record);
    }
  }
  return pending;
}

/** Starts a job's `process` span, which ends with that job's own outcome. */
function startSpan<Body>(
  record: JobRecord<Body>,
  { topic, server }: BatchParts<Body>,
): MessagingSpan {
  const span = MessagingSpan.process(topic, record.job, server);
  const { signal } = record.controller;
  signal.addEventListener('abort', () => span.fail(signal.reason), { once: true });
  record.onSettle = ({ kind, item }) =>
    kind === 'nack' || kind === 'reject'
      ? span.fail(item.reason ?? `The handler called ${kind}().`)
      : span.end();
  return span;
}
