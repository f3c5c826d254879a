/** Decides whether the value that a batch handler returned means that its unsettled jobs are done. */
import { asSentence, reasonOf } from '../../common/error.ts';
import { isError } from '../../common/option-check.ts';
import { propertyOf } from '../../handlers/failure-text.ts';
import { findReturnedError } from '../../handlers/returned-values.ts';
import { type JobRecord, awaitsOutcome } from '../jobs/job-record.ts';

/**
 * Returns the error that the return value of a batch handler stands for, if any. The entries of an
 * array are not matched to jobs, because the handler may have sorted or grouped its jobs.
 */
export function findBatchError(value: unknown, records: readonly JobRecord[]): unknown {
  if (!Array.isArray(value)) {
    const report = describeFailedJob(value, records);
    const hasFailed = report !== undefined && records.some(awaitsOutcome);
    return findReturnedError(value) ?? (hasFailed ? toBatchError({ cause: report }) : undefined);
  }
  // Settlements are safe without `await`, so their promises are no unfinished work.
  const settlements = new Set<unknown>(records.map(({ settlement }) => settlement));
  const entries = Array.from<unknown>(value).filter((entry) => !settlements.has(entry));
  const unfinished = findReturnedError(entries);
  if (unfinished !== undefined) return unfinished;
  const failure = records.some(awaitsOutcome) ? findFailure(entries, records) : undefined;
  return failure && toBatchError(failure);
}

function toBatchError(failure: { readonly cause: unknown }): Error {
  const text = `${asSentence(reasonOf(failure.cause))} The batch handler returned a value that contains this failure, so all of its unsettled jobs failed. To fail only some jobs, call job.nack() on them and return nothing.`;
  return new Error(text, failure);
}

/** Finds an error, a rejected result or a report of a failed job. Nested arrays count too, such as one for each chunk of jobs. */
function findFailure(
  entries: readonly unknown[],
  records: readonly JobRecord[],
): { readonly cause: unknown } | undefined {
  // A set visits each array once, even if it contains itself.
  const arrays = new Set([entries]);
  for (const array of arrays)
    for (const entry of array) {
      if (typeof entry !== 'object' || entry === null) continue;
      if (isRejection(entry)) return { cause: propertyOf(entry, 'reason') };
      const isFulfilled = propertyOf(entry, 'status') === 'fulfilled';
      const value = isFulfilled ? propertyOf(entry, 'value') : entry;
      if (isError(value)) return { cause: value };
      if (Array.isArray(value)) arrays.add(value);
      const report = describeFailedJob(value, records);
      if (report !== undefined) return { cause: report };
    }
  return undefined;
}

/**
 * Describes a failure that is reported in the form of AWS Lambda or pg-boss, unless the handler has also settled that
 * job. The application's own rows can have a status too, so a status counts only beside the ID of a job.
 */
function describeFailedJob(value: unknown, records: readonly JobRecord[]): string | undefined {
  const findRecord = (id: unknown): JobRecord | undefined =>
    records.find(({ job }) => job.id === id);
  const items = propertyOf(value, 'batchItemFailures');
  if (Array.isArray(items)) {
    const listed = items.map((item: unknown) => findRecord(propertyOf(item, 'itemIdentifier')));
    if (listed.some((record) => record === undefined || awaitsOutcome(record)))
      return 'A job is listed in batchItemFailures.';
  }
  const status = propertyOf(value, 'status');
  if (status !== 'failed' && status !== 'deadletter') return undefined;
  const record = findRecord(propertyOf(value, 'id'));
  if (record === undefined || !awaitsOutcome(record)) return undefined;
  return `Job ${record.job.id} has the status "${status}".`;
}

/** Tells a result of `Promise.allSettled` from the application's data, such as a rejected order. */
function isRejection(entry: object): boolean {
  if (propertyOf(entry, 'status') !== 'rejected' || !('reason' in entry)) return false;
  return Object.keys(entry).length === 2 || isError(entry.reason);
}
