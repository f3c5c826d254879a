import { describe, expect, it } from '@jest/globals';
import { CALL, JOB, JobCalls, RUN, SIGNAL, SLEEP } from './support/job-calls.ts';
import {
  FAILED,
  SUSPEND,
  leaseNew,
  listSteps,
  readField,
  resume,
  signal,
} from './support/step-calls.ts';

const ORDERED = { ordered: true };
const SHIP = { name: FAILED.name, kind: 'run' };
const timeIn = (t: JobCalls, ms: number): string => new Date(t.node.group.nowMs + ms).toISOString();

describe('the phase of a function', () => {
  it.each<[string, object[], string, number | undefined]>([
    ['running', [{ ...SHIP, started: true }], 'failed', undefined],
    ['retrying', [{ ...FAILED, attempt: 1, retryInMs: 1000 }], 'failed', undefined],
    ['completed', [{ ...SHIP, started: true }, SHIP], 'completed', 1],
    ['completed', [SHIP, { ...SHIP, started: true }], 'completed', 1],
    ['failed', [FAILED], 'failed', 1],
    ['failed', [FAILED, { ...FAILED, caught: true }, { ...FAILED, caught: false }], 'failed', 1],
    ['exhausted', [{ ...FAILED, attempt: 3, exhausted: true }], 'failed', 1],
    ['caught', [{ ...FAILED, exhausted: true }, { ...FAILED, caught: true }, SHIP], 'failed', 1],
  ])('is %s after %j', async (phase, updates, state, order) => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    for (const update of updates) await t.record(token, [update], ORDERED);
    const { steps } = await listSteps(t);
    expect(steps.map((step) => [step.phase, step.state, step.order, step.caught])).toEqual([
      [phase, state, order, phase === 'caught' || undefined],
    ]);
  });

  it('becomes due after its backoff, which wakes the job, and keeps its attempts after a success', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const update = { ...FAILED, attempt: 1, retryInMs: 1000, runMs: 40 };
    const attempts = [{ startedAt: timeIn(t, -40), finishedAt: timeIn(t, 0), reason: 'no truck' }];
    await t.record(token, [update]);
    expect(await t.record(token, [update], SUSPEND)).toMatchObject({ suspended: true });
    expect((await listSteps(t)).steps).toMatchObject([
      { until: timeIn(t, 1000), failures: 1, failedIn: { id: '1-1', attempt: 1 }, attempts },
    ]);
    await t.advance(1000);
    expect((await listSteps(t)).steps).toMatchObject([{ phase: 'due', order: 1 }]);
    await t.record(await t.lease(), [{ ...SHIP, result: 'sent' }]);
    const { steps } = await listSteps(t);
    expect(steps).toMatchObject([{ phase: 'completed', order: 2, result: 'sent', attempts }]);
    expect(steps[0]).not.toHaveProperty('error');
  });
});

describe('a step', () => {
  it('keeps the first `after` and `within`, and can become optional', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await t.record(token, [RUN, { ...SLEEP, after: 0, within: 'total' }]);
    const optional = [SLEEP, SIGNAL].map(({ name, kind }) => ({ name, kind }));
    await t.record(token, [{ ...SLEEP, after: 1, within: 'other' }], { optional });
    const [total, pause, ...rest] = (await listSteps(t)).steps;
    expect(pause).toMatchObject({ after: 0, within: 'total', optional: true });
    expect([total?.optional, total?.recordedIn, rest]).toEqual([undefined, 'orders', []]);
  });

  it('belongs to the topic that recorded it, unless it is a signal', async () => {
    await using t = await JobCalls.start({ deadLetterTo: { topic: 'failed' } });
    const token = await leaseNew(t);
    await t.record(token, [RUN, SIGNAL]);
    await t.settle('reject', token);
    const steps = [{ ...RUN, result: 13 }, SIGNAL];
    await t.ok('POST', 'topics/failed/steps', { token: await t.lease('failed'), steps });
    expect((await listSteps(t)).steps).toMatchObject([
      { name: 'total', recordedIn: 'orders', result: 12 },
      { name: 'approved' },
      { name: 'total', recordedIn: 'failed', result: 13 },
    ]);
  });

  it.each([
    [[RUN], undefined, 0],
    [[RUN], false, 1],
    [[{ ...SHIP, started: true }], undefined, 1],
    [[FAILED], true, 0],
  ])('%j with resetFailures=%s leaves %d failures', async (steps, resetFailures, failures) => {
    await using t = await JobCalls.start();
    await t.settle('nack', await leaseNew(t), { delayMs: 0 });
    await t.record(await t.lease(), steps, { resetFailures });
    expect(await t.get(JOB)).toMatchObject({ failures });
  });

  it('is rejected if its fields contradict each other', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const invalid = [
      { ...RUN, started: true },
      { ...FAILED, started: true },
      { ...SHIP, started: false },
      { ...SHIP, attempt: 1 },
      { ...SHIP, retryInMs: 1 },
      { ...SHIP, exhausted: true },
      { ...SHIP, after: 2 ** 32 },
      { ...SHIP, within: '' },
      { ...SHIP, invalid: { order: 1, reason: 'no' } },
      { ...FAILED, attempt: 0 },
      { ...FAILED, retryInMs: 1, exhausted: true },
      { ...FAILED, retryInMs: 1, caught: true },
      { ...CALL, started: true },
      { ...SIGNAL, invalid: { order: 1 } },
    ];
    const responses = await Promise.all(invalid.map((step) => t.record(token, [step])));
    expect(responses.map(({ code }) => code)).toEqual(invalid.map(() => 'invalid-body'));
  });

  it('appears in watch events with its phase and attempts, but without its error', async () => {
    await using t = await JobCalls.start();
    await t.record(await leaseNew(t), [{ ...FAILED, after: 0, attempt: 1, retryInMs: 10 }]);
    using stream = await t.watch(JOB);
    const [{ error: _, ...listed } = { error: undefined }] = (await listSteps(t)).steps;
    expect((await stream.next())['steps']).toEqual([listed]);
    await t.advance(10);
    expect(await stream.next()).toMatchObject({ steps: [{ phase: 'due' }] });
  });
});

describe('a signal', () => {
  it('is kept until an ordered wait claims it with a new order', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await signal(t, 'yes');
    await t.record(token, [RUN], ORDERED);
    expect(await readField(t, 'phase')).toEqual({ approved: 'kept', total: 'completed' });
    await t.record(token, [{ ...SIGNAL, after: 2 }], ORDERED);
    expect((await listSteps(t)).steps[0]).toMatchObject({
      phase: 'completed',
      order: 3,
      after: 2,
      result: 'yes',
    });
  });

  it('that is invalid makes way for a spare payload, and then for the wait', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const wait = { ...SIGNAL, timeoutMs: 100 };
    const refuse = (order: number) =>
      t.record(token, [{ ...wait, invalid: { order, reason: `bad ${order}` } }], ORDERED);
    await t.record(token, [wait], ORDERED);
    await signal(t, 'first');
    expect(await signal(t, 'second')).toEqual({ duplicate: true });
    await refuse(1);
    await refuse(1);
    expect((await listSteps(t)).steps).toMatchObject([{ order: 2, result: 'second' }]);
    await refuse(2);
    expect((await listSteps(t)).steps).toMatchObject([
      { phase: 'pending', attempts: [{ reason: 'bad 1' }, { reason: 'bad 2' }] },
    ]);
    await t.advance(100);
    const { steps } = await listSteps(t);
    expect(steps).toMatchObject([{ phase: 'timed-out', state: 'completed', timedOut: true }]);
    expect(steps[0]).not.toHaveProperty('result');
  });
});

describe('a job with steps', () => {
  it('is marked in its delivery, like a job with signals', async () => {
    await using t = await JobCalls.start();
    for (let count = 0; count < 3; count += 1) await t.publish();
    const token = await t.lease();
    await t.record(token, [RUN]);
    await t.settle('release', token);
    await t.ok('POST', 'topics/orders/messages/1-2/signals', { name: 'go' });
    const head = { Prefer: 'return=minimal' };
    const { messages } = await t.ok('POST', 'topics/orders/receive', { max: 3 }, head);
    expect(messages).toMatchObject([
      { id: '1-1', hasSteps: true },
      { id: '1-2', hasSteps: true },
      expect.not.objectContaining({ hasSteps: true }),
    ]);
  });

  it('can be finished by a worker that sends no revisions or attempts', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    await signal(t, 'yes');
    const first = await t.lease();
    await t.record(first, [RUN, FAILED]);
    await t.settle('nack', first, { delayMs: 0 });
    const second = await t.lease();
    expect(await readField(t, 'state')).toEqual({
      approved: 'completed',
      total: 'completed',
      ship: 'failed',
    });
    await t.record(second, [FAILED]);
    await t.record(second, [{ ...FAILED, caught: true }]);
    const { lastOrder } = await listSteps(t);
    expect(await t.record(second, [CALL, SLEEP], { ...SUSPEND, lastOrder })).toEqual({
      suspended: true,
      lastOrder,
      steps: [],
    });
    await t.complete('sent', 'mails');
    expect((await listSteps(t, `?afterOrder=${lastOrder}`)).steps).toMatchObject([
      { name: 'mail', result: 'sent' },
    ]);
    await t.advance(1000);
    expect(await t.record(await t.lease(), [SLEEP], SUSPEND)).toMatchObject({ suspended: true });
    await t.advance(SLEEP.sleepMs);
    await t.complete('done');
    expect((await listSteps(t)).steps).toMatchObject([
      { phase: 'completed', order: 1, result: 'yes' },
      { phase: 'completed', order: 2, result: 12 },
      { phase: 'caught', order: 4, caught: true, error: FAILED.error },
      { phase: 'completed', order: 5 },
      { phase: 'completed', order: 6 },
    ]);
  });
});

it('a cluster that is held at version 13 refuses every command with a newer field', async () => {
  await using t = await JobCalls.start({}, {}, 13);
  const members = [{ id: t.node.group.status().id, offer: { supported: 14, held: 13 } }];
  t.node.group.gaugeOverrides = { versions: { current: 13, members } };
  const token = await leaseNew(t);
  const steps = [
    { ...RUN, after: 0 },
    { ...RUN, within: 'other' },
    { ...SHIP, started: true },
    { ...FAILED, attempt: 1 },
    { ...FAILED, retryInMs: 0 },
    { ...FAILED, exhausted: true },
    { ...SIGNAL, invalid: { order: 1, reason: 'no' } },
  ];
  const fields = [ORDERED, { resetFailures: false }, { optional: [SHIP] }];
  const jobs = [
    ...steps.map((step) => ({ token, steps: [step] })),
    ...fields.map((each) => ({ token, steps: [RUN], ...each })),
  ];
  const responses = await Promise.all([
    ...jobs.map((job) => t.send('POST', 'topics/orders/steps', job)),
    ...jobs.map((job) =>
      t.send('POST', 'topics/orders/steps/batch', { jobs: [{ token, steps: [RUN] }, job] }),
    ),
    resume(t, { token }),
  ]);
  expect(responses.map(({ code }) => code)).toEqual(responses.map(() => 'member-outdated'));
  expect(responses[0]?.['detail']).toContain('rrmq cluster finalize');
  expect(await listSteps(t)).toMatchObject({ steps: [], lastOrder: 0, nextCursor: null });
});
