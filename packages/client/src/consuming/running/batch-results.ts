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
  if (!Array.isArray(value)) return findReturnedError(value);
  // Settlements are safe without `await`, so their promises are no unfinished work.
  const settlements = new Set<unknown>(records.map(({ settlement }) => settlement));
  const entries = Array.from<unknown>(value).filter((entry) => !settlements.has(entry));
  const unfinished = findReturnedError(entries);
  if (unfinished !== undefined) return unfinished;
  const failure = records.some(awaitsOutcome) ? findFailure(entries) : undefined;
  if (failure === undefined) return undefined;
  const text = `${asSentence(reasonOf(failure.cause))} The batch handler returned an array that contains this failure, so all of its unsettled jobs failed. To fail only some jobs, call job.nack() on them and return nothing.`;
  return new Error(text, failure);
}

/** Finds an error or a rejected result. Nested arrays count too, such as one for each chunk of jobs. */
function findFailure(entries: readonly unknown[]): { readonly cause: unknown } | undefined {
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
    }
  return undefined;
}

/** Tells a result of `Promise.allSettled` from the application's data, such as a rejected order. */
function isRejection(entry: object): boolean {
  if (propertyOf(entry, 'status') !== 'rejected' || !('reason' in entry)) return false;
  return Object.keys(entry).length === 2 || isError(entry.reason);
}
