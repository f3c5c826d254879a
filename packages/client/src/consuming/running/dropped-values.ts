/**
 * Finds the jobs that must not complete, because their batch handler has returned something about them
 * that an ack would drop. Entries are never matched to jobs, because the handler may have sorted its
 * jobs, and a list of jobs may hold either the successful or the failed ones. Python has the same rules
 * in `dropped_values.py`.
 */
import { propertyOf } from '../../handlers/failure-text.ts';
import { Reject } from '../../handlers/handler-errors.ts';
import type { JobRecord } from '../jobs/job-record.ts';

/** Reaches a job in `[{ status, value: [{ job }] }]`. Getters could make a deeper search endless. */
const DEPTH_MAX = 4;

const RESULTS_TEXT =
  'The batch handler returned a value for each job, but a parent or a flow does not get such values. Call job.ack({ result }) on each job, and return nothing. The handler has finished its work, which a redrive would repeat.';

const describeSubset = (relation: string): string =>
  `The batch handler returned only some of its jobs, ${relation} this one. That does not say which jobs have failed. Call job.nack() on the failed jobs, and return nothing.`;

/**
 * Returns the jobs to reject, with their errors. The handler has received the `given` jobs, and its
 * return would complete the `unsettled` ones.
 */
export function explainDroppedValue<Each extends JobRecord>(
  value: unknown,
  given: readonly Each[],
  unsettled: readonly Each[],
): (readonly [Each, Reject])[] {
  const jobs = new Set<unknown>(given.map(({ job }) => job));
  const listed = findJobs(value, jobs);
  if (listed.size > 0 && unsettled.some(({ job }) => !listed.has(job))) {
    const included = new Reject(describeSubset('including'));
    const leftOut = new Reject(describeSubset('without'));
    return unsettled.map((record) => [record, listed.has(record.job) ? included : leftOut]);
  }
  const steps = unsettled.filter(({ job }) => job.flow !== undefined);
  const blanks = new Set([undefined, null, ...jobs, ...given.map(({ settlement }) => settlement)]);
  const isResult = (entry: unknown): boolean => !blanks.has(entry);
  if (steps.length === 0 || !listValues(value, given, unsettled.length).some(isResult)) return [];
  const error = new Reject(RESULTS_TEXT);
  return steps.map((record) => [record, error]);
}

function findJobs(value: unknown, jobs: ReadonlySet<unknown>): Set<unknown> {
  const seen = new Set([value]);
  let level = [value];
  for (let depth = 0; depth < DEPTH_MAX; depth++) {
    const next: unknown[] = [];
    for (const parent of level)
      for (const member of jobs.has(parent) ? [] : listMembers(parent))
        if (typeof member === 'object' && !seen.has(member)) {
          seen.add(member);
          next.push(member);
        }
    level = next;
  }
  return new Set([...jobs].filter((job) => seen.has(job)));
}

/** Does not look into instances of other classes, because a library's object can refer to anything. */
function listMembers(value: unknown): Iterable<unknown> {
  if (typeof value !== 'object' || value === null) return [];
  if (Array.isArray(value) || isInstanceOf('Set', value)) return value as Iterable<unknown>;
  if (isInstanceOf('Map', value)) return [...(value as Map<unknown, unknown>)].flat();
  const isPlain = Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value) === null;
  return isPlain ? Object.keys(value).map((name) => propertyOf(value, name)) : [];
}

/** Returns the values of a list with one entry for each job, or of a map from jobs or their IDs. */
function listValues(
  value: unknown,
  given: readonly JobRecord[],
  unsettledCount: number,
): unknown[] {
  if (isInstanceOf('Map', value)) {
    const map = value as Map<unknown, unknown>;
    return given.map(({ job }) => map.get(job.id) ?? map.get(job));
  }
  const isList = (each: unknown): each is Iterable<unknown> =>
    Array.isArray(each) || isInstanceOf('Set', each) || isNumberList(each, given.length);
  if (!isList(value))
    return given.map(({ job: { id } }) =>
      Object.hasOwn(Object(value) as object, id) ? propertyOf(value, id) : undefined,
    );
  const entries = Array.from(value, unwrap);
  // The handler may have left out any of the jobs that will not complete with its return.
  const fits = ({ length }: readonly unknown[]): boolean =>
    length >= unsettledCount && length <= given.length;
  // The handler may have returned one list for each chunk of jobs.
  const joined = entries.every(isList) ? entries.flatMap((chunk) => Array.from(chunk)) : [];
  if (fits(joined)) return joined.map(unwrap);
  return fits(entries) ? entries : [];
}

/** A typed array is a list of numbers, unless it is a `Buffer` or has more entries than the batch, as an image does. */
const isNumberList = (value: unknown, countMax: number): boolean =>
  ArrayBuffer.isView(value) &&
  !isInstanceOf('Uint8Array', value) &&
  Number(propertyOf(value, 'length')) <= countMax;

/** Returns the value inside a result of `Promise.allSettled`. */
const unwrap = (entry: unknown): unknown =>
  propertyOf(entry, 'status') === 'fulfilled' && 'value' in (entry as object)
    ? propertyOf(entry, 'value')
    : entry;

/** Unlike `instanceof`, this also recognizes the objects of other realms. */
const isInstanceOf = (name: string, value: unknown): boolean =>
  propertyOf(value, Symbol.toStringTag) === name;
