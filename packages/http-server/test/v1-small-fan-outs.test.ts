// Tests the children and results that travel with the requests for steps.
import { describe, expect, it } from '@jest/globals';
import { v1Endpoints } from '@rrmq/contract';
import { JOB, JobCalls, type Json } from './support/job-calls.ts';
import { getChanges, leaseNew, listSteps } from './support/step-calls.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

/** Returns the fields that record a step and publish its children. */
const fanOut = (total: number, plan: object = {}, page: object = {}) => ({
  steps: [{ name: 'all', kind: 'calls', children: { topic: 'mails', total, ...plan } }],
  addChildren: {
    name: 'all',
    topic: 'mails',
    from: 0,
    messages: Array.from({ length: total }, (_, body) => ({ body })),
    ...page,
  },
  afterRevision: 0,
});

const record = (t: JobCalls, token: string, fields: object, head?: object): Promise<Json> =>
  t.send('POST', 'topics/orders/steps', { token, ...fields }, head);

const published = (count: number) => ({ changes: { steps: [{ children: { published: count } }] } });

const expectReady = async (t: JobCalls, ready: number): Promise<void> =>
  expect(await t.get('topics/mails')).toMatchObject({ stats: { ready } });

describe('addChildren in a request that records steps', () => {
  it('publishes each child once, however often the request is repeated', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    expect(await record(t, token, fanOut(3))).toMatchObject(published(3));
    expect(await record(t, token, fanOut(3))).toMatchObject(published(3));
    await expectReady(t, 3);
    expect(await t.receive('mails')).toMatchObject({ body: 0 });
  });

  it('gives no children to a step that was recorded with other bodies', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const digests = (text: string) => ({
      digests: { each: text.repeat(12), ordered: text, unordered: text },
    });
    await t.record(token, fanOut(1, digests('a')).steps);
    expect(await record(t, token, fanOut(1, digests('b')))).toMatchObject({
      code: 'step-conflict',
    });
    await expectReady(t, 0);
  });

  it('records the step and counts the children that their topic has room for', async () => {
    await using t = await JobCalls.start();
    await t.ok('PATCH', 'topics/mails', { limits: { maxMessages: 2 } });
    expect(await record(t, await leaseNew(t), fanOut(3))).toMatchObject(published(2));
    expect(await record(t, await leaseNew(t), fanOut(3))).toMatchObject(published(0));
  });

  it('needs the publish scope on the topic of the children', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const head = await bearerOf(t.node, 'receive:orders', 'publish:mails');
    expect(await record(t, token, fanOut(1, {}, { topic: 'failed' }), head)).toMatchObject({
      code: 'forbidden',
    });
    expect((await listSteps(t)).steps).toEqual([]);
  });

  it('succeeds or fails for each job of a batch', async () => {
    await using t = await JobCalls.start();
    const [lost, invalid, held] = [await leaseNew(t), await leaseNew(t), await leaseNew(t)];
    await t.settle('ack', lost);
    const notJson = { messages: [{ bodyBase64: 'ew==', contentType: 'application/json' }] };
    const jobs = [
      { token: lost, ...fanOut(1) },
      { token: invalid, ...fanOut(1, {}, notJson) },
      { token: held, ...fanOut(2) },
    ];
    expect(await t.send('POST', 'topics/orders/steps/batch', { jobs })).toMatchObject({
      jobs: [
        { error: { code: 'lease-lost' } },
        { recorded: published(0) },
        { recorded: published(2) },
      ],
    });
    await expectReady(t, 2);
  });

  it('is limited for a whole batch', async () => {
    await using t = await JobCalls.start();
    const job = { token: await leaseNew(t), ...fanOut(501) };
    expect(await t.send('POST', 'topics/orders/steps/batch', { jobs: [job, job] })).toMatchObject({
      code: 'invalid-body',
    });
  });
});

describe('withChildren in a request for changes', () => {
  async function readLists(t: JobCalls, withChildren = true, head?: object) {
    const jobs = [{ id: JOB.split('/').at(-1), afterRevision: 0 }];
    const reply = await getChanges(t, { jobs, withChildren }, head);
    const { changes } = v1Endpoints.getStepChanges.replies[200].parse(reply).jobs[0] ?? {};
    expect(changes?.steps).toBeDefined();
    return changes?.childLists;
  }

  it('adds the list of children once their step has completed', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await t.record(token, [{ name: 'first', kind: 'run', result: 1 }]);
    await record(t, token, fanOut(2, { settle: true }));
    await t.complete('"é"', 'mails');
    expect(await readLists(t)).toBeUndefined();
    await t.fail('mails');
    const { text } = await t.node.call('GET', `/v1/${JOB}/children?step=all`);
    expect(await readLists(t)).toEqual([{ index: 1, json: text }]);
    expect(await readLists(t, false)).toBeUndefined();
  });

  it('leaves out large results', async () => {
    await using t = await JobCalls.start();
    await record(t, await leaseNew(t), fanOut(2));
    for (const letter of 'ab') await t.complete(letter.repeat(20_000), 'mails');
    expect(await readLists(t)).toBeUndefined();
  });

  it('leaves out a result from a topic that the token may not read', async () => {
    await using t = await JobCalls.start();
    await record(t, await leaseNew(t), fanOut(1));
    await t.fail('mails');
    await t.redrive({ to: 'failed' }, 'mails');
    await t.complete('secret', 'failed');
    expect(JSON.stringify(await readLists(t))).toContain('secret');
    expect(await readLists(t, true, await bearerOf(t.node, 'receive:orders'))).toBeUndefined();
  });
});
