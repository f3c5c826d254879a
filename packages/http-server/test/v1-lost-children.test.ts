import { describe, expect, it } from '@jest/globals';
import { type Cascading, v1Endpoints } from '@rrmq/contract';
import { type BulkStep, runBulkSteps } from '@rrmq/contract/internal';
import { INITIAL_BUDGET } from '@rrmq/queue/testing';
import { CALL, JOB, JobCalls } from './support/job-calls.ts';
import { settle } from './support/job-families.ts';
import { SUSPEND, leaseNew, listSteps } from './support/step-calls.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const CALLS = { name: 'all', kind: 'calls' };
const CHILD = 'topics/mails/messages/2-1';
const PURGE = 'topics/mails/purge';
const ORDERS = { topic: 'orders', deleted: 0, failed: 0, redriven: 0 };

/** Leases a new job that publishes three children and waits for them. */
async function callMany(t: JobCalls, fields: object = {}): Promise<void> {
  const token = await leaseNew(t);
  await t.record(token, [{ ...CALLS, children: { topic: 'mails', total: 3, ...fields } }]);
  const messages = [1, 2, 3].map((body) => ({ body }));
  const page = { token, name: 'all', topic: 'mails', from: 0, messages };
  await t.ok('POST', 'topics/orders/steps/children', page);
  await t.record(token, [CALLS], SUSPEND);
}

/** Completes the first two children, and fails the third. */
async function finishChildren(t: JobCalls): Promise<void> {
  for (const result of [1, 2]) await t.complete(result, 'mails');
  await t.fail('mails');
  await t.advance(1000);
}

const preview = async (t: JobCalls, method: string, path: string, body?: object) =>
  (await t.ok(method, `${path}?dryRun=true`, body))['cascade'];

async function runBulk(t: JobCalls, body: object, isDryRun: boolean): Promise<Cascading[]> {
  const send = async (fields: object) => {
    const path = `topics/mails/bulk?dryRun=${isDryRun}`;
    const step = await t.ok('POST', path, { ...body, ...fields });
    await settle(t);
    return step as BulkStep;
  };
  const totals = [];
  for await (const step of runBulkSteps({ topic: 'mails', isDryRun, send }))
    totals.push(step.totals);
  return totals;
}

describe.each([
  ['DELETE', CHILD, undefined],
  ['DELETE', 'topics/mails', undefined],
  ['POST', PURGE, {}],
  ['POST', 'topics/mails/bulk', { action: 'delete', state: 'all', ids: ['2-1', '2-2'] }],
  ['POST', 'topics/mails/bulk', { action: 'reject', state: 'ready' }],
])('%s %s with %j', (method, path, body) => {
  it('counts the waiting parent once, and wakes it with a failed step', async () => {
    await using t = await JobCalls.start();
    await callMany(t);
    const cascade = [{ ...ORDERS, failingParents: 1 }];
    expect(await preview(t, method, path, body)).toEqual(cascade);
    expect(await t.ok(method, path, body)).toMatchObject({ cascade });
    await settle(t);
    expect([await t.state(JOB), (await listSteps(t)).steps[0]?.phase]).toEqual(['ready', 'failed']);
  });

  it('does not name the topic of a hidden parent', async () => {
    await using t = await JobCalls.start();
    await callMany(t);
    const head = await bearerOf(t.node, 'manage:mails');
    expect((await t.ok(method, `${path}?dryRun=true`, body, head))['cascade']).toEqual([
      { ...ORDERS, topic: null, failingParents: 1 },
    ]);
  });
});

describe('a parent', () => {
  it.each(['delete', 'reject'])('is counted once by a %s in many steps', async (action) => {
    await using t = await JobCalls.start();
    await callMany(t);
    await t.node.group.run({ kind: 'set-budget', limits: { ...INITIAL_BUDGET, bytes: 1 } });
    for (const isDryRun of [true, true, false]) {
      const totals = await runBulk(t, { action, state: 'ready' }, isDryRun);
      expect(totals.length).toBeGreaterThan(2);
      expect(totals.at(-1)?.cascade).toEqual([{ ...ORDERS, failingParents: 1 }]);
    }
  });

  it('is counted with its ancestors, but not if the operation deletes one of them', async () => {
    await using t = await JobCalls.start();
    await t.record(await leaseNew(t), [CALL], SUSPEND);
    const steps = [{ ...CALL, message: { topic: 'failed', body: 1 } }];
    await t.ok('POST', 'topics/mails/steps', { token: await t.lease('mails'), steps, ...SUSPEND });
    expect(await preview(t, 'POST', 'topics/failed/purge', {})).toEqual([
      { ...ORDERS, topic: 'mails', failingParents: 1 },
      { ...ORDERS, failingParents: 1 },
    ]);
    expect(await preview(t, 'POST', 'bulk', { action: 'delete', state: 'all' })).toBeUndefined();
  });

  it('is counted when the flow of its child is cancelled', async () => {
    await using t = await JobCalls.start();
    await t.record(await leaseNew(t), [CALL], SUSPEND);
    const steps = [{ name: 'approved', kind: 'signal' }];
    await t.ok('POST', 'topics/mails/steps', { token: await t.lease('mails'), steps, ...SUSPEND });
    const { ownFlow } = await t.get(CHILD);
    expect(await preview(t, 'DELETE', `flows/${String(ownFlow)}`)).toEqual([
      { ...ORDERS, failingParents: 1 },
    ]);
  });

  it('is not counted once it has received the outcome of its children, or has completed', async () => {
    await using t = await JobCalls.start();
    await callMany(t, { settle: true });
    await finishChildren(t);
    expect(await preview(t, 'POST', PURGE, {})).toBeUndefined();
    await t.complete('done');
    const token = await leaseNew(t);
    await t.record(token, [CALL]);
    await t.settle('ack', token);
    expect(await preview(t, 'POST', PURGE, {})).toBeUndefined();
  });
});

describe.each([
  [
    'a calls step',
    'all',
    async (t: JobCalls) => {
      await callMany(t);
      await finishChildren(t);
    },
  ],
  [
    'a call',
    'mail',
    async (t: JobCalls) => {
      await t.record(await leaseNew(t), [CALL], SUSPEND);
      await t.fail('mails');
    },
  ],
])('a parent that has died of %s', (_, fromStep, start) => {
  const REDRIVES = [
    ['topics/orders/dead/redrive', {}],
    ['topics/orders/bulk', { action: 'redrive', state: 'dead' }],
  ] as const;

  async function startDead(): Promise<JobCalls> {
    const t = await JobCalls.start();
    await start(t);
    await t.fail();
    return t;
  }

  it('is stranded by a purge of its dead children', async () => {
    await using t = await startDead();
    expect(await preview(t, 'POST', PURGE, { state: 'dead' })).toEqual([
      { ...ORDERS, strandedParents: 1 },
    ]);
  });

  it.each(REDRIVES)('is reported as failing again by %s once they are gone', async (path, body) => {
    await using t = await startDead();
    expect(await preview(t, 'POST', path, body)).toEqual([
      { ...ORDERS, topic: 'mails', redriven: 1 },
    ]);
    await t.ok('POST', PURGE, {});
    const cascade = [{ ...ORDERS, failingAgain: 1 }];
    expect(await preview(t, 'POST', path, body)).toEqual(cascade);
    expect(await t.ok('POST', path, body)).toMatchObject({ cascade });
    expect((await listSteps(t)).steps[0]?.phase).toBe('failed');
  });

  it('is advised to rerun that step, which needs no warning', async () => {
    await using t = await startDead();
    await t.ok('POST', PURGE, {});
    expect(await t.get(`${JOB}/diagnosis`)).toMatchObject({
      advice: expect.stringContaining('If the handler deals with that failure, redrive the job.'),
      command: `rrmq dead redrive orders 1-1 --from-step ${fromStep} --dry-run`,
    });
    const rerun = { ids: ['1-1'], fromStep };
    expect(await preview(t, 'POST', 'topics/orders/dead/redrive', rerun)).toBeUndefined();
  });
});

it('does not strand a parent that has died of an unrelated error after a step with settle', async () => {
  await using t = await JobCalls.start();
  await callMany(t, { settle: true });
  await finishChildren(t);
  const token = await t.lease('orders');
  await t.record(token, [{ ...CALLS, error: { name: 'Error', message: 'Down' }, unrelated: true }]);
  await t.settle('reject', token);
  expect((await listSteps(t)).steps[0]?.phase).toBe('failed');
  expect(await preview(t, 'POST', PURGE, { state: 'dead' })).toBeUndefined();
});

it('advises a rerun for a parent that has lost a child and is in a dead-letter topic', async () => {
  await using t = await JobCalls.start({ deadLetterTo: { topic: 'failed' } });
  await callMany(t);
  await t.ok('POST', PURGE, {});
  await settle(t);
  await t.fail();
  await settle(t);
  expect(await t.get(`${JOB}/diagnosis`)).toMatchObject({
    summary: expect.stringContaining('dead-letter topic "failed", and a child of its step "all"'),
    command: 'rrmq dead redrive orders 1-1 --from-step all --dry-run',
  });
});

it('counts all children that a rerun repeats', async () => {
  await using t = await JobCalls.start();
  await callMany(t);
  await finishChildren(t);
  await t.fail();
  const body = { ids: ['1-1'], fromStep: 'all' };
  expect(await t.ok('POST', 'topics/orders/dead/redrive?dryRun=true', body)).toMatchObject({
    forgottenSteps: [{ steps: [{ children: { total: 3, completed: 2, failed: 1 } }] }],
  });
});

it('tells a child that was redriven too late from what its parent has received', async () => {
  await using t = await JobCalls.start();
  await callMany(t, { settle: true });
  await finishChildren(t);
  await t.complete('done');
  expect((await listSteps(t)).steps[0]?.children).not.toHaveProperty('redrivenLater');
  await t.redrive({ includeAnswered: true }, 'mails');
  await t.complete(3, 'mails');
  expect((await listSteps(t)).steps[0]?.children).toMatchObject({
    completed: 3,
    redrivenLater: true,
  });
  const page = await t.get(`${JOB}/children?step=all&failed=true`);
  expect(v1Endpoints.listChildren.replies[200].parse(page).children).toMatchObject([
    { index: 2, state: 'dead', currentState: 'completed' },
  ]);
});

it('lists the flow of a durable job with the ID and the children of that job', async () => {
  await using t = await JobCalls.start();
  await callMany(t);
  await finishChildren(t);
  const { flows } = v1Endpoints.listFlows.replies[200].parse(await t.get('flows?includeJobs=true'));
  expect(flows.map(({ job }) => job)).toEqual([
    { topic: 'orders', id: '1-1', children: { total: 3, completed: 2, failed: 1 } },
  ]);
});
