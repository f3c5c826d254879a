import { describe, expect, it } from '@jest/globals';
import { type V1Endpoint, type V1EndpointName, v1Endpoints } from '@rrmq/contract';
import { JOB, JobCalls, RUN } from './support/job-calls.ts';
import type { NodeUnderTest } from './support/node-under-test.ts';
import { sampleRequests } from './support/sample-requests.ts';
import { attempt } from './support/trial.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const SECRET = 'private-data';

/** These `POST` requests only wait for jobs. */
const WAITS = new Set(['getResults', 'waitForMany']);

const WRITES = Object.entries<V1Endpoint>(v1Endpoints)
  .filter(
    ([name, { method }]) => (method !== 'GET' && !WAITS.has(name)) || name === 'streamMessages',
  )
  .map(([name]) => name as V1EndpointName);

/** The requests that show the data of the jobs of `startWithJobs`. */
const READS = [
  JOB,
  `${JOB}/steps`,
  `${JOB}/output?follow=false`,
  'topics/orders/messages?state=leased',
  'topics/orders/export?state=leased',
  'topics/orders/dead/reasons',
  'export?state=dead',
  'search?search=private',
  'dead/causes',
];

/** Starts a node with a running job that has a step and output, and with a dead letter. */
async function startWithJobs(): Promise<[JobCalls, string]> {
  const t = await JobCalls.start();
  await t.publish({ body: SECRET });
  await t.publish({ body: SECRET });
  const token = await t.lease();
  await t.record(token, [{ ...RUN, result: SECRET }]);
  await t.emit(token, [SECRET]);
  await t.settle('reject', await t.lease(), { reason: SECRET });
  return [t, token];
}

describe('a token with the read scope', () => {
  it.each(WRITES)('writes nothing with %s', async (name) => {
    const headers = {};
    let written: unknown[] = [];
    const prepare = async (node: NodeUnderTest) => {
      Object.assign(headers, await bearerOf(node, 'read:*'));
      written = node.group.batches;
      written.length = 0;
    };
    // The sample for `finalizeUpgrade` has a cluster version without the scope.
    const sample = name === 'finalizeUpgrade' ? undefined : sampleRequests[name];
    const { status } = await attempt(name, sample ?? {}, { prepare, headers });
    // A request for all topics skips those that the token cannot change, and a wait reports them.
    const isAllowed = name === 'changeAllTopics' || name === 'waitForTopics';
    expect([status, written]).toEqual([isAllowed ? 200 : 403, []]);
  });

  it.each(READS)('sees only its own topic, and no lease token, in %s', async (path) => {
    const [started, leaseToken] = await startWithJobs();
    await using t = started;
    const readAs = async (scope: string) =>
      (await t.node.call('GET', `/v1/${path}`, undefined, await bearerOf(t.node, scope))).text;
    const text = await readAs('read:orders');
    expect(text).toContain(SECRET);
    expect(text).not.toContain(leaseToken);
    expect(text).not.toContain('"token"');
    expect(await readAs('read:mails')).not.toContain(SECRET);
  });

  it("cannot replay a worker's receive request to get its lease", async () => {
    await using t = await JobCalls.start();
    await t.publish();
    const key = { 'Idempotency-Key': 'k' };
    await t.lease('orders', key);
    const head = { ...key, ...(await bearerOf(t.node, 'read:*')) };
    const repeated = await t.send('POST', 'topics/orders/receive', { max: 1, waitMs: 0 }, head);
    expect(repeated).toMatchObject({ code: 'forbidden' });
  });

  it('follows a job into a dead-letter topic only with a scope on both', async () => {
    await using t = await JobCalls.start({ deadLetterTo: { topic: 'failed' } });
    await t.publish();
    await t.fail();
    expect(await t.state(JOB, await bearerOf(t.node, 'read:orders'))).toBe('forbidden');
    const both = await bearerOf(t.node, 'read:orders', 'read:failed');
    expect(await t.get(JOB, both)).toMatchObject({ body: 'order' });
  });

  it('sees a flow only with a scope on all of its topics', async () => {
    await using t = await JobCalls.start();
    const messages = ['orders', 'mails'].map((topic) => ({ name: topic, topic, body: 1 }));
    const path = `flows/${String((await t.ok('POST', 'flows', { messages }))['id'])}`;
    expect(await t.state(path, await bearerOf(t.node, 'read:orders'))).toBe('forbidden');
    expect(await t.state(path, await bearerOf(t.node, 'read:*'))).toBe('running');
  });
});
