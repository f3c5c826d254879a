import { describe, expect, it, jest } from '@jest/globals';
import { LARGE_RESULT_BYTES_MAX, RESULT_BYTES_MAX, STEP_ERROR_BYTES_MAX } from '@rrmq/contract';
import { EventClient } from './support/event-client.ts';
import { CALL, JOB, JobCalls, RUN, SIGNAL, SLEEP } from './support/job-calls.ts';
import { until } from './support/node-under-test.ts';
import { SUSPEND, leaseNew, listSteps, signal } from './support/step-calls.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const JSON_HEAD = { 'Content-Type': 'application/json' };

describe('recording steps', () => {
  it('keeps the first result, and publishes a child once', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const first = await t.record(token, [RUN, CALL]);
    expect(first).toMatchObject({
      suspended: false,
      lastOrder: 1,
      steps: [
        { name: 'total', state: 'completed', order: 1 },
        { state: 'pending', child: { topic: 'mails', id: '2-1', state: 'ready' } },
      ],
    });
    expect(await t.record(token, [{ ...RUN, result: 13 }, CALL])).toEqual(first);
    expect(await t.get('topics/mails')).toMatchObject({ stats: { published: 1 } });
    await t.complete('sent', 'mails');
    expect((await listSteps(t)).steps).toMatchObject([
      { result: 12 },
      { result: 'sent', order: 2 },
    ]);
    expect((await listSteps(t, '?afterOrder=1')).steps).toMatchObject([{ name: 'mail' }]);
  });

  it.each(['null', 'false', '""', '[[1],{"result":2}]', '12345678901234567890'])(
    'passes on the JSON value %s unchanged',
    async (value) => {
      await using t = await JobCalls.start();
      const steps = [
        `{"name":"a","kind":"run","result":${value}}`,
        `{"name":"b","kind":"run","error":{"message":"no","data":${value}}}`,
        `{"name":"c","kind":"call","message":{"topic":"mails","body":${value}}}`,
      ];
      await t.ok(
        'POST',
        'topics/orders/steps',
        `{"token":"${await leaseNew(t)}","steps":[${steps.join()}]}`,
        JSON_HEAD,
      );
      await t.ok('POST', `${JOB}/signals`, `{"name":"d","payload":${value}}`, JSON_HEAD);
      const { text } = await t.node.call('GET', `/v1/${JOB}/steps`);
      expect(text.split(`"result":${value}}`)).toHaveLength(3);
      expect(text).toContain(`"data":${value}}`);
      expect((await t.node.call('GET', '/v1/topics/mails/messages/2-1')).text).toContain(
        `"body":${value}}`,
      );
    },
  );

  it('gives a child the usual message options', async () => {
    await using t = await JobCalls.start();
    const fields = {
      bodyBase64: 'AAE=',
      contentType: 'image/png',
      key: 'k',
      priority: 7,
      dedupId: 'd',
      maxFailures: 2,
      attributes: { a: 'b' },
    };
    await t.record(await leaseNew(t), [
      { ...CALL, message: { topic: 'mails', delayMs: 10, ...fields } },
    ]);
    expect(await t.get('topics/mails/messages/dedup:d')).toMatchObject({
      ...fields,
      state: 'delayed',
    });
  });

  it.each([
    [false, { state: 'completed', result: 12 }],
    [true, { state: 'failed', reason: 'no', caught: true, error: { message: 'no' } }],
  ])('after a failure with caught=%s leaves the step as %j', async (caught, step) => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await t.record(token, [{ name: RUN.name, kind: 'run', error: { message: 'no' }, caught }]);
    await t.record(token, [RUN]);
    expect((await listSteps(t)).steps).toMatchObject([step]);
  });

  it('accepts the token of one delivery in a batch', async () => {
    await using t = await JobCalls.start();
    await t.ok('POST', 'topics/orders/messages', {
      messages: [{ body: 1 }, { body: 2 }, { body: 3 }],
    });
    const { messages } = await t.ok(
      'POST',
      'topics/orders/receive',
      { max: 3 },
      { Prefer: 'return=minimal' },
    );
    const [{ token }] = messages as [{ token: string }];
    expect(await t.record(`${token}.0-1`, [SIGNAL])).toMatchObject({ code: 'invalid-body' });
    await t.record(`${token}.1`, [SIGNAL], SUSPEND);
    expect(await t.get('topics/orders/messages?state=all')).toMatchObject({
      messages: [{ state: 'leased' }, { state: 'waiting' }, { state: 'leased' }],
    });
  });

  it('records nothing if one step is invalid', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const run = { name: 'other', kind: 'run' };
    const invalid = [
      RUN,
      { ...run, name: '' },
      { ...run, name: '\ud800' },
      { ...run, result: 'x'.repeat(LARGE_RESULT_BYTES_MAX) },
      { ...run, error: { message: 'x'.repeat(STEP_ERROR_BYTES_MAX) } },
      { ...run, error: [{ message: 'no' }] },
      { ...run, error: { message: 'no' }, result: 1 },
      { ...run, caught: true },
      { ...run, kind: 'sleep' },
      { ...SLEEP, sleepMs: Date.UTC(2026, 0) },
      { ...SIGNAL, result: 1 },
      { ...CALL, message: { topic: 'mails' } },
      { ...CALL, message: { ...CALL.message, deliverAt: '2100-01-01T00:00:00Z' } },
    ];
    const responses = await Promise.all(invalid.map((step) => t.record(token, [RUN, step])));
    expect(responses.map(({ code }) => code)).toEqual(invalid.map(() => 'invalid-body'));
    expect((await listSteps(t)).steps).toEqual([]);
  });

  it('returns large results in pages', async () => {
    await using t = await JobCalls.start();
    const result = 'x'.repeat(RESULT_BYTES_MAX - 2);
    const names = Array.from({ length: 70 }, (_, at) => `page-${at}`);
    await t.record(
      await leaseNew(t),
      names.map((name) => ({ ...RUN, name, result })),
    );
    const first = await listSteps(t);
    const second = await listSteps(t, `?cursor=${first.nextCursor}`);
    expect([...first.steps, ...second.steps].map(({ name }) => name)).toEqual(names);
    expect(second.nextCursor).toBeNull();
  });
});

describe('a suspension', () => {
  async function waitingReceive(t: JobCalls, topic = 'orders') {
    const received = t.send('POST', `topics/${topic}/receive`, { waitMs: 55_000 });
    await until(() => t.node.server.waitingReceives === 1);
    return { received };
  }

  it.each<[string, object, (t: JobCalls) => Promise<unknown>, object]>([
    ['a signal', SIGNAL, (t) => signal(t, 'yes'), { result: 'yes' }],
    ['a timeout', { ...SIGNAL, timeoutMs: 100 }, (t) => t.advance(100), { timedOut: true }],
    ['the end of a sleep', SLEEP, (t) => t.advance(5000), { state: 'completed' }],
    ['a result', CALL, (t) => t.complete('sent', 'mails'), { result: 'sent' }],
    ['a failed child', CALL, (t) => t.fail('mails'), { state: 'failed', reason: 'card declined' }],
    [
      'a cancelled child',
      CALL,
      (t) => t.ok('DELETE', 'topics/mails/messages/2-1'),
      { state: 'failed' },
    ],
    [
      "the deletion of a child's topic",
      CALL,
      (t) => t.ok('DELETE', 'topics/mails'),
      { state: 'failed' },
    ],
  ])('ends with %s, which wakes a waiting receive', async (_, step, finish, finished) => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const suspended = { suspended: true, lastOrder: 0, steps: [] };
    expect(await t.record(token, [step], SUSPEND)).toEqual(suspended);
    expect(await t.record(token, [step], SUSPEND)).toEqual(suspended);
    expect(await t.get(JOB)).toMatchObject({ state: 'waiting', waitingFor: 1, ownFlow: 'flow-1' });
    const { received } = await waitingReceive(t);
    await finish(t);
    expect(await received).toMatchObject({ messages: [{ id: '1-1', failures: 0 }] });
    expect((await listSteps(t)).steps).toMatchObject([finished]);
    expect(await t.record(token, [RUN])).toMatchObject({ code: 'lease-lost' });
  });

  it.each([
    ['the next job of the key', {}, { key: 'k' }, { topic: 'orders', id: '1-2' }],
    ['the free concurrency slot', { concurrency: 1 }, {}, { topic: 'orders', id: '1-2' }],
    ['the child', {}, {}, { topic: 'mails', id: '2-1' }],
  ])('wakes a receive that waits for %s', async (_, settings, fields, { topic, id }) => {
    await using t = await JobCalls.start(settings);
    const token = await leaseNew(t, fields);
    await t.publish(fields);
    const { received } = await waitingReceive(t, topic);
    await t.record(token, [CALL], SUSPEND);
    expect(await received).toMatchObject({ messages: [{ id }] });
  });

  it("returns a stream's credit, and does not count as an expired lease", async () => {
    await using t = await JobCalls.start();
    for (let count = 0; count < 3; count += 1) await t.publish();
    using stream = await EventClient.open(t.node.port, '/v1/topics/orders/stream?credit=1');
    for (const id of ['1-1', '1-2', '1-3']) {
      const delivery = await stream.next();
      expect(delivery).toMatchObject({ id });
      await t.record(String(delivery['token']), [SIGNAL], SUSPEND);
    }
  });

  it('is refused if a step has finished that the worker has not seen', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await signal(t);
    expect(await t.record(token, [SLEEP], { ...SUSPEND, lastOrder: 0 })).toMatchObject({
      suspended: false,
      lastOrder: 1,
    });
    expect(await t.state(JOB)).toBe('leased');
  });

  it('counts as activity of the worker, but not as an ack or a failure', async () => {
    await using t = await JobCalls.start();
    const head = { 'RRMQ-Worker': 'billing' };
    await t.publish();
    const token = await t.lease('orders', head);
    await t.record(token, [RUN], {}, head);
    expect(await t.get('workers')).toMatchObject({ workers: [{ topics: [{ ids: ['1-1'] }] }] });
    await t.advance(2000);
    await t.record(token, [SIGNAL], SUSPEND, head);
    const lastSeenAt = new Date(t.node.group.nowMs).toISOString();
    expect(await t.get('workers')).toMatchObject({
      workers: [{ name: 'billing', lastSeenAt, acked: 0, failed: 0, topics: [{ held: 0 }] }],
    });
    expect(await t.get('topics/orders')).toMatchObject({
      stats: { leased: 0, delayed: 0, waitingMessages: 1, acked: 0 },
    });
    expect((await t.node.call('GET', '/metrics')).text).toContain(
      'rrmq_http_requests_total{call="recordSteps",status="200"} 2\n',
    );
  });
});

describe('a signal', () => {
  it('is kept until the job waits, even by a dead letter, and the first one wins', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    await t.fail();
    expect([await signal(t, 1), await signal(t, 2)]).toEqual([
      { duplicate: false },
      { duplicate: true },
    ]);
    await t.redrive();
    expect(await t.record(await t.lease(), [SIGNAL], SUSPEND)).toMatchObject({ suspended: false });
    expect((await listSteps(t)).steps).toMatchObject([{ state: 'completed', result: 1 }]);
  });

  it('is refused at the deadline, even before the timer has run', async () => {
    await using t = await JobCalls.start();
    await t.record(await leaseNew(t), [{ ...SIGNAL, timeoutMs: 100 }], SUSPEND);
    t.node.group.nowMs += 100;
    expect(await signal(t)).toMatchObject({ code: 'signal-too-late' });
  });

  it('can be repeated after the job has completed', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    await signal(t);
    await t.complete(1);
    expect(await signal(t)).toEqual({ duplicate: true });
  });
});

describe('recording the steps of several jobs', () => {
  const recordAll = (t: JobCalls, jobs: readonly object[], head?: object) =>
    t.send('POST', 'topics/orders/steps/batch', { jobs }, head);

  it('gives each job its own outcome, and can be repeated', async () => {
    await using t = await JobCalls.start();
    const jobs = [
      { token: await leaseNew(t), steps: [RUN, CALL] },
      { token: await leaseNew(t), steps: [RUN] },
      { token: await leaseNew(t), steps: [SIGNAL], ...SUSPEND },
    ];
    await t.ok('DELETE', 'topics/orders/messages/1-2');
    const first = await recordAll(t, jobs);
    expect(first['jobs']).toMatchObject([
      { recorded: { suspended: false, steps: [{ order: 1 }, { state: 'pending' }] } },
      { error: { code: 'cancelled' } },
      { recorded: { suspended: true } },
    ]);
    expect(await recordAll(t, jobs)).toEqual(first);
    expect((await listSteps(t)).steps[0]?.result).toBe(12);
    expect(await t.get('topics/mails')).toMatchObject({ stats: { published: 1 } });
  });

  it.each(['transferring', 'unconfirmed'] as const)(
    'waits while the leader is %s',
    async (reason) => {
      await using t = await JobCalls.start();
      const jobs = [{ token: await leaseNew(t), steps: [RUN] }];
      jest
        .spyOn(t.node.group, 'propose')
        .mockImplementationOnce((_, done) => done({ kind: 'refused', reason }));
      expect(await recordAll(t, jobs)).toMatchObject({ jobs: [{ recorded: { lastOrder: 1 } }] });
    },
  );

  it('does not claim that nothing was recorded if the log takes only some of the jobs', async () => {
    await using t = await JobCalls.start();
    const jobs = [await leaseNew(t), await leaseNew(t)].map((token) => ({ token, steps: [RUN] }));
    jest
      .spyOn(t.node.group, 'propose')
      .mockImplementationOnce((_, done) => done({ kind: 'refused', reason: 'overloaded' }));
    expect(await recordAll(t, jobs)).toMatchObject({
      jobs: [{ error: { code: 'overloaded', outcome: 'none' } }, { recorded: { lastOrder: 1 } }],
    });
  });

  it.each([
    [CALL, 'forbidden', 'mails'],
    [
      { ...RUN, result: 'x'.repeat(LARGE_RESULT_BYTES_MAX) },
      'invalid-body',
      'jobs.1.steps.0.result',
    ],
  ])('records nothing if one item is not allowed (%#)', async (step, code, named) => {
    await using t = await JobCalls.start();
    const jobs = [
      { token: await leaseNew(t), steps: [RUN] },
      { token: await leaseNew(t), steps: [step] },
    ];
    const reply = await recordAll(t, jobs, await bearerOf(t.node, 'receive:orders'));
    expect(reply).toMatchObject({ code, detail: expect.stringContaining(named) });
    expect((await listSteps(t)).steps).toEqual([]);
  });
});

describe('a client token', () => {
  it('needs the publish scope for a signal and for a child', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const [worker, sender] = [
      await bearerOf(t.node, 'receive:orders'),
      await bearerOf(t.node, 'publish:orders'),
    ];
    const denied = [
      await signal(t, 1, worker),
      await t.record(token, [RUN, CALL], {}, worker),
      await t.record(token, [RUN], {}, sender),
      await t.get(`${JOB}/steps`, sender),
    ];
    expect(denied.map(({ code }) => code)).toEqual(denied.map(() => 'forbidden'));
    expect((await listSteps(t, '', worker)).steps).toEqual([]);
    expect(await signal(t, 1, sender)).toEqual({ duplicate: false });
  });

  it('reads the result of its own child, but not of a job with the same dedup ID', async () => {
    await using t = await JobCalls.start();
    const head = await bearerOf(t.node, 'receive:orders', 'publish:mails');
    await t.ok('POST', 'topics/mails/messages', { body: 1, dedupId: 'd' });
    const namesake = { ...CALL, name: 'other', message: { ...CALL.message, dedupId: 'd' } };
    await t.record(await leaseNew(t), [namesake, CALL], {}, head);
    await t.complete('secret', 'mails');
    await t.complete('sent', 'mails');
    expect((await listSteps(t, '', head)).steps.map(({ result }) => result)).toEqual([
      undefined,
      'sent',
    ]);
  });

  it('reads no outcome of a child that was moved out of its scopes', async () => {
    await using t = await JobCalls.start();
    const head = await bearerOf(t.node, 'receive:orders', 'publish:mails');
    await t.record(await leaseNew(t), [CALL], {}, head);
    await t.ok('POST', 'topics/mails/moves', { to: 'failed' });
    await t.fail('failed');
    expect(
      (await listSteps(t, '', head)).steps.map(({ state, reason }) => [state, reason]),
    ).toEqual([['failed', undefined]]);
    await t.redrive({}, 'failed');
    await t.complete('secret', 'failed');
    expect(await t.state(`${JOB}/steps`, head)).toBe('forbidden');
    expect(await t.state('flows/flow-1/steps/mail', head)).toBe('forbidden');
  });
});
