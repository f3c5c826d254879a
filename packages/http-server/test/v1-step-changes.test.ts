import { describe, expect, it, jest } from '@jest/globals';
import { RESULT_BYTES_MAX, v1Endpoints } from '@rrmq/contract';
import type { StepChangesBody } from '@rrmq/contract/internal';
import { CALL, JOB, JobCalls, type Json, RUN, SIGNAL, SLEEP } from './support/job-calls.ts';
import { until } from './support/node-under-test.ts';
import {
  FAILED,
  SUSPEND,
  getChanges,
  leaseNew,
  listSteps,
  resume,
  signal,
} from './support/step-calls.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const FIRST = { jobs: [{ id: '1-1', afterRevision: 0 }] };

async function record(
  t: JobCalls,
  token: string,
  steps: readonly object[],
  afterRevision: number,
): Promise<StepChangesBody> {
  const body = { token, steps, afterRevision, ordered: true };
  const reply = await t.ok('POST', 'topics/orders/steps', body);
  const { changes } = v1Endpoints.recordSteps.replies[200].required().parse(reply);
  return changes;
}

/** Sends a long poll for the first job, and resolves once it is waiting. */
async function poll(t: JobCalls, afterRevision: number, others: object[] = [], head?: object) {
  const jobs = [{ id: '1-1', afterRevision }, ...others];
  const changed = getChanges(t, { jobs, waitMs: 55_000 }, head);
  await until(() => t.node.server.outcomeWaits === 1);
  return { changed };
}

describe('the changes in a response', () => {
  it('are the steps after the revision, without the results that the request sent', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const { revision: initial, history } = await listSteps(t);
    const first = await record(t, token, [RUN, CALL], 0);
    expect([initial, first.history, first.steps?.[0]?.result]).toEqual([0, history, undefined]);
    await t.complete('sent', 'mails');
    const second = await record(t, token, [FAILED], first.revision);
    expect(second).toMatchObject({
      lastOrder: 3,
      steps: [
        { name: 'mail', result: 'sent' },
        { name: 'ship', error: FAILED.error },
      ],
    });
    expect(await listSteps(t, `?afterRevision=${first.revision}`)).toEqual({
      ...second,
      nextCursor: null,
    });
    expect(await record(t, token, [RUN], second.revision)).toEqual({ ...second, steps: [] });
  });

  it('come with a suspension, and with each job of a batch', async () => {
    await using t = await JobCalls.start();
    const jobs = [
      { token: await leaseNew(t), steps: [SIGNAL], afterRevision: 0, ...SUSPEND },
      { token: await leaseNew(t), steps: [RUN] },
    ];
    expect(await t.send('POST', 'topics/orders/steps/batch', { jobs })).toMatchObject({
      jobs: [
        { recorded: { suspended: true, steps: [], changes: { steps: [{ name: 'approved' }] } } },
        { recorded: { steps: [{ name: 'total' }] } },
      ],
    });
  });

  it('omit steps that are too large, and those after a revision of another history', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const result = 'x'.repeat(RESULT_BYTES_MAX - 2);
    const steps = Array.from({ length: 17 }, (_, at) => ({ ...RUN, name: `${at}`, result }));
    const { steps: recorded, ...summary } = await record(t, token, steps, 0);
    expect(recorded).toHaveLength(17);
    expect(await getChanges(t, FIRST)).toEqual({ jobs: [{ id: '1-1', changes: summary }] });
    expect(await record(t, token, [], summary.revision + 1)).toEqual(summary);
  });

  it('share a limit of a few MiB among all jobs', async () => {
    await using t = await JobCalls.start();
    const result = 'x'.repeat(RESULT_BYTES_MAX - 2);
    const steps = Array.from({ length: 15 }, (_, at) => ({ ...RUN, name: `${at}`, result }));
    await t.record(await leaseNew(t), steps);
    const reply = await getChanges(t, { jobs: Array.from({ length: 100 }, () => FIRST.jobs[0]) });
    expect(reply['jobs']).toHaveLength(100);
    expect(JSON.stringify(reply).length).toBeLessThan(5 * 2 ** 20);
  });

  it('cost the same for the first and the thousandth child', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    let { revision } = await record(t, token, [RUN], 0);
    const { machine } = t.node.group;
    const { flows } = machine;
    const [reads, snapshots] = [jest.spyOn(flows, 'step'), jest.spyOn(flows, 'snapshot')];
    Object.defineProperty(machine, 'flows', { value: flows });
    async function callChild(name: string): Promise<[number, number]> {
      reads.mockClear();
      const called = await record(t, token, [{ ...CALL, name }], revision);
      const { changed } = await poll(t, called.revision);
      await t.complete('sent', 'mails');
      const reply = v1Endpoints.getStepChanges.replies[200].parse(await changed);
      revision = reply.jobs[0]?.changes?.revision ?? 0;
      return [reads.mock.calls.length, JSON.stringify([called, reply]).length];
    }
    const [firstReads, firstBytes] = await callChild('a');
    for (let page = 0; page < 4; page += 1) {
      const steps = Array.from({ length: 250 }, (_, at) => ({ ...RUN, name: `${page}.${at}` }));
      ({ revision } = await record(t, token, steps, revision));
    }
    const [lastReads, lastBytes] = await callChild('b');
    expect(firstReads).toBeGreaterThan(0);
    expect([lastReads, snapshots.mock.calls]).toEqual([firstReads, []]);
    expect(lastBytes).toBeLessThan(firstBytes + 30);
  });
});

describe('a wait for changes', () => {
  const RETRY = { ...FAILED, attempt: 1, retryInMs: 100 };

  it.each<[string, object, (t: JobCalls) => Promise<unknown>, object]>([
    ['a result', CALL, (t) => t.complete('sent', 'mails'), { result: 'sent' }],
    ['a failed child', CALL, (t) => t.fail('mails'), { phase: 'failed', reason: 'card declined' }],
    ['a deleted child', CALL, (t) => t.ok('DELETE', 'topics/mails'), { phase: 'failed' }],
    ['a signal', SIGNAL, (t) => signal(t, 'yes'), { result: 'yes' }],
    ['an early signal', RUN, (t) => signal(t, 'yes'), { phase: 'kept' }],
    ['a timeout', { ...SIGNAL, timeoutMs: 100 }, (t) => t.advance(100), { phase: 'timed-out' }],
    ['the end of a sleep', SLEEP, (t) => t.advance(5000), { phase: 'completed' }],
    ['the end of a backoff', RETRY, (t) => t.advance(100), { phase: 'due' }],
  ])('ends with %s, and lists only that job', async (_, step, finish, finished) => {
    await using t = await JobCalls.start();
    const { revision } = await record(t, await leaseNew(t), [step], 0);
    await t.publish();
    const { changed } = await poll(t, revision, [{ id: '1-2', afterRevision: 0 }]);
    await finish(t);
    expect(await changed).toMatchObject({ jobs: [{ id: '1-1', changes: { steps: [finished] } }] });
  });

  it('ends with the first signal of a job without steps', async () => {
    await using t = await JobCalls.start({ retention: null });
    await t.publish();
    const { changed } = await poll(t, 0);
    await signal(t, 'yes');
    expect(await changed).toMatchObject({ jobs: [{ changes: { steps: [{ result: 'yes' }] } }] });
  });

  it.each<[string, (t: JobCalls, token: string) => Promise<unknown>]>([
    ['cancelled', (t) => t.ok('DELETE', JOB)],
    ['acked', (t, token) => t.settle('ack', token)],
  ])('ends when the job is %s', async (_, remove) => {
    await using t = await JobCalls.start({ retention: null });
    const token = await leaseNew(t);
    const { changed } = await poll(t, (await record(t, token, [SIGNAL], 0)).revision);
    await remove(t, token);
    expect(await changed).toEqual({ jobs: [{ id: '1-1' }] });
  });

  it('ends with no jobs after `waitMs`', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    expect(await getChanges(t, { ...FIRST, waitMs: 5 })).toEqual({ jobs: [] });
    expect(t.node.server.outcomeWaits).toBe(0);
  });

  it.each([{ outcomeWaitsMax: 0 }, { waitTargetsMax: 0 }])('is limited by %j', async (limits) => {
    await using t = await JobCalls.start({}, limits);
    await t.publish();
    expect(await getChanges(t, { ...FIRST, waitMs: 55_000 })).toMatchObject({ code: 'overloaded' });
  });

  it('needs a read barrier only on a follower', async () => {
    await using t = await JobCalls.start();
    const { group } = t.node;
    const { reads } = group;
    await getChanges(t, FIRST);
    expect(group.reads).toBe(reads);
    group.overrides = { role: 'follower' };
    await getChanges(t, FIRST);
    expect(group.reads).toBe(reads + 1);
  });
});

describe('resuming a job', () => {
  async function suspendNew(t: JobCalls, fields: object = {}): Promise<string> {
    const token = await leaseNew(t, fields);
    await t.record(token, [SIGNAL], SUSPEND);
    return token;
  }

  it.each([
    ['suspended', () => undefined],
    ['ready', signal],
  ])('leases a %s job again, and can be repeated', async (_, prepare) => {
    await using t = await JobCalls.start();
    const token = await suspendNew(t);
    await prepare(t);
    const reply = await resume(t, { token, leaseMs: 5000 });
    expect(reply).toEqual({ resumed: true, token: expect.any(String) });
    expect(await resume(t, { token, leaseMs: 5000 })).toEqual(reply);
    const endsAt = new Date(t.node.group.nowMs + 5000).toISOString();
    expect(await t.get(JOB)).toMatchObject({ state: 'leased', until: endsAt, failures: 0 });
    expect(await t.record(token, [RUN])).toMatchObject({ code: 'lease-lost' });
    await t.settle('ack', String(reply['token']));
    expect(await t.state(JOB)).toBe('completed');
  });

  it.each<[string, (t: JobCalls) => Promise<unknown>, string]>([
    ['was delivered again', (t) => signal(t).then(() => t.lease()), 'leased'],
    ['was cancelled', (t) => t.ok('DELETE', JOB), 'unknown-message'],
    ['has a busy key', (t) => leaseNew(t, { key: 'k' }), 'ready'],
    [
      'is in a paused topic',
      (t) => t.ok('POST', 'topics/orders/pause', { publishing: true, receiving: true }),
      'ready',
    ],
  ])('fails if the job %s', async (_, change, state) => {
    await using t = await JobCalls.start();
    const token = await suspendNew(t, { key: 'k' });
    await change(t);
    expect(await resume(t, { token })).toEqual({ resumed: false });
    expect(await t.state(JOB)).toBe(state);
  });

  it('accepts the token of one delivery in a batch', async () => {
    await using t = await JobCalls.start();
    await t.ok('POST', 'topics/orders/messages', { messages: [{ body: 1 }, { body: 2 }] });
    const head = { Prefer: 'return=minimal' };
    const { messages } = await t.ok('POST', 'topics/orders/receive', { max: 2 }, head);
    const token = `${(messages as [{ token: string }])[0].token}.1`;
    await t.record(token, [SIGNAL], SUSPEND);
    await t.settle('ack', String((await resume(t, { token }))['token']));
    expect(await t.state('topics/orders/messages/1-2')).toBe('completed');
  });

  it('counts as a delivery to the worker, whose run starts again', async () => {
    await using t = await JobCalls.start();
    const head = { 'RRMQ-Worker': 'billing' };
    const suspended = await suspendNew(t);
    await t.advance(7000);
    const { token } = await resume(t, { token: suspended }, head);
    await t.advance(2000);
    await resume(t, { token: suspended }, head);
    const billing = async () =>
      ((await t.get('workers'))['workers'] as Json[]).find(({ name }) => name === 'billing');
    expect(await billing()).toMatchObject({ topics: [{ held: 1, ids: ['1-1'] }] });
    await t.ok('POST', 'topics/orders/ack', { tokens: [token] }, head);
    expect(await billing()).toMatchObject({ acked: 1, topics: [{ held: 0 }] });
    expect(await t.get('topics/orders')).toMatchObject({ stats: { delivered: 2, leased: 0 } });
    const { text } = await t.node.call('GET', '/metrics');
    expect(text).toContain('rrmq_topic_run_seconds_sum{topic="orders"} 2\n');
    expect(text).toContain('rrmq_topic_wait_seconds_count{topic="orders"} 1\n');
  });
});

describe('a client token', () => {
  it('needs only the receive scope to read changes, resume a job and get the cluster version', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await t.record(token, [SIGNAL], SUSPEND);
    const send = async (scope: string) => {
      const head = await bearerOf(t.node, scope);
      return Promise.all([getChanges(t, FIRST, head), resume(t, { token }, head)]);
    };
    for (const scope of ['publish:orders', 'receive:mails'])
      expect(await send(scope)).toMatchObject([{ code: 'forbidden' }, { code: 'forbidden' }]);
    expect(await send('receive:orders')).toMatchObject([
      { jobs: [{ changes: { steps: [{}] } }] },
      { resumed: true },
    ]);
    expect(await t.get('cluster', await bearerOf(t.node, 'receive:orders'))).toMatchObject({
      clusterVersion: { current: t.node.group.machine.version },
    });
  });

  it('gets no changes of a job outside its scopes, even through another topic', async () => {
    await using t = await JobCalls.start();
    const head = await bearerOf(t.node, 'receive:orders');
    await t.publish();
    await t.ok('POST', 'topics/orders/moves', { to: 'mails' });
    await signal(t, 'secret');
    const ids = [{ id: '1-1' }, { id: '2-1' }];
    const jobs = ids.map(({ id }) => ({ id, afterRevision: 0 }));
    expect(await getChanges(t, { jobs }, head)).toEqual({ jobs: ids });
  });

  it('gets the result of its own child, but no outcome of one that was moved away', async () => {
    await using t = await JobCalls.start();
    const head = await bearerOf(t.node, 'receive:orders', 'publish:mails');
    const token = await leaseNew(t);
    const read = async () =>
      JSON.stringify([
        await getChanges(t, FIRST, head),
        await t.record(token, [], { afterRevision: 0 }, head),
      ]);
    await t.record(token, [CALL, { ...CALL, name: 'moved' }], {}, head);
    await t.complete('sent', 'mails');
    await t.ok('POST', 'topics/mails/moves', { to: 'failed' });
    await t.fail('failed');
    expect((await read()).match(/sent|card declined/g)).toEqual(['sent', 'sent']);
    await t.redrive({}, 'failed');
    await t.complete('secret', 'failed');
    expect(await read()).not.toContain('secret');
  });
});
