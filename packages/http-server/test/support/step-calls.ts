// Reads and writes the durable steps of the first job in `orders`, and checks each response against the contract.
import {
  JOB_RESULTS_BYTES_MAX,
  LARGE_RESULT_BYTES_MAX,
  type V1ReplyOf,
  v1Endpoints,
} from '@rrmq/contract';
import type { JobStepBody } from '@rrmq/contract/internal';
import { JOB, type JobCalls, type Json, SIGNAL } from './job-calls.ts';

export const SUSPEND = { suspend: true };

/** A run of the function `ship` that has failed. */
export const FAILED = { name: 'ship', kind: 'run', error: { message: 'no truck' } };

/** Publishes a job and returns its lease token. */
export async function leaseNew(t: JobCalls, fields: object = {}): Promise<string> {
  await t.publish(fields);
  return t.lease();
}

export const listSteps = async (
  t: JobCalls,
  query = '',
  head?: object,
): Promise<V1ReplyOf<'listSteps'>> =>
  v1Endpoints.listSteps.replies[200].parse(await t.get(`${JOB}/steps${query}`, head));

/** Returns one field of every step, by the name of the step. */
export async function readField(t: JobCalls, field: keyof JobStepBody): Promise<Json> {
  const { steps } = await listSteps(t);
  return Object.fromEntries(steps.map((step) => [step.name, step[field]]));
}

export const signal = (t: JobCalls, payload?: unknown, head?: object): Promise<Json> =>
  t.send('POST', `${JOB}/signals`, { name: SIGNAL.name, payload }, head);

export const getChanges = (t: JobCalls, body: object, head?: object): Promise<Json> =>
  t.send('POST', 'topics/orders/steps/changes', body, head);

export const resume = (t: JobCalls, body: object, head?: object): Promise<Json> =>
  t.send('POST', 'topics/orders/steps/resume', body, head);

export const LARGEST_RESULT = 'x'.repeat(LARGE_RESULT_BYTES_MAX - 2);

/** Records results until a job has reached their total limit. */
export async function fillResults(t: JobCalls, token: string): Promise<void> {
  for (let at = 0; at < JOB_RESULTS_BYTES_MAX / LARGE_RESULT_BYTES_MAX; at += 1)
    await t.record(token, [{ name: `large-${at}`, kind: 'run', result: LARGEST_RESULT }]);
}
