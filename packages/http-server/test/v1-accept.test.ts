import { describe, expect, it } from '@jest/globals';
import { v1Endpoints } from '@rrmq/contract';
import type { BulkStep, StepDifferenceReport } from '@rrmq/contract/internal';
import { CALL, JOB, JobCalls, type Json, RUN, SIGNAL } from './support/job-calls.ts';
import { until } from './support/node-under-test.ts';
import { SUSPEND, getChanges, leaseNew, listSteps, readField } from './support/step-calls.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const STEP = 'rrmq:conflict:1';
const DAY_MS = 86_400_000;
const RETRY_MS = 60_000;
const PARKS = { deadLetterTo: { topic: 'failed' } };

const missing = (name: string, position = 1): StepDifferenceReport => ({
  kind: 'missing-calls',
  position,
  total: 2,
  calls: [{ name, kind: 'run' }],
});

const MISSING = missing('total');

const conflict = (data: unknown, fields: object = {}) => ({
  name: STEP,
  kind: 'run',
  error: { name: 'StepConflict', message: 'The steps differ.', data },
  retryInMs: RETRY_MS,
  ...fields,
});

/** Publishes a job, and suspends it with a conflict. */
async function suspend(t: JobCalls, difference: unknown = MISSING, job = {}): Promise<void> {
  const recorded = await t.record(await leaseNew(t, job), [RUN, conflict({ difference })], SUSPEND);
  expect(recorded).toMatchObject({ suspended: true });
}

/** Ends the wait of a leased job as a worker does after a day. */
async function giveUp(t: JobCalls, token: string, data: object = { difference: MISSING }) {
  const since = new Date(t.node.group.nowMs - DAY_MS).toISOString();
  await t.record(token, [RUN, conflict({ ...data, since })]);
  await t.settle('reject', token, { reason: 'The job has waited long enough.' });
}

const kill = async (t: JobCalls, data?: object) => giveUp(t, await leaseNew(t), data);

const ACCEPT = { action: 'accept', state: 'all' };

const send = (t: JobCalls, fields: object = {}, path = 'topics/orders/bulk', head?: object) =>
  t.send('POST', path, { ...ACCEPT, ...fields }, head);

/** Runs all steps of an operation, and checks each response against the contract. */
async function run(t: JobCalls, path: string, fields: object, head?: object): Promise<BulkStep[]> {
  const steps: BulkStep[] = [];
  for (let next = {}; ;) {
    const reply = await send(t, { ...fields, ...next }, path, head);
    const step = v1Endpoints.changeMessages.replies[200].parse(reply);
    steps.push(step);
    if (step.nextCursor === null) return steps;
    next = { cursor: step.nextCursor };
  }
}

const sum = (steps: readonly BulkStep[], field: 'matched' | 'changed' | 'wouldChange'): number =>
  steps.reduce((total, step) => total + (step[field] ?? 0), 0);

const preview = (t: JobCalls, fields: object = {}, head?: object) =>
  send(t, fields, 'topics/orders/bulk?dryRun=true', head);

/** Accepts what a preview shows, and returns the number of changed jobs, which it must have predicted. */
async function accept(
  t: JobCalls,
  fields: object = {},
  path = 'topics/orders/bulk',
  head?: object,
) {
  const previews = await run(t, `${path}?dryRun=true`, fields, head);
  const steps = await run(t, path, { ...fields, cursor: previews[0]?.firstCursor }, head);
  expect([sum(steps, 'matched'), sum(steps, 'changed')]).toEqual([
    sum(previews, 'matched'),
    sum(previews, 'wouldChange'),
  ]);
  return sum(steps, 'changed');
}

async function expectAccepted(t: JobCalls, state = 'ready'): Promise<void> {
  expect(await readField(t, 'result')).toEqual({ total: 12, [STEP]: { accepted: MISSING } });
  expect(await t.get(JOB)).toMatchObject({ state });
}

const listKinds = ({ conflicts }: Json): unknown[] =>
  (conflicts as BulkStep['conflicts'])?.map(({ kind, jobs }) => [kind, jobs]) ?? [];

describe('the problem of a conflict', () => {
  const countWaiting = async (t: JobCalls, query = 'state=all&') =>
    (await t.get(`count?topic=orders&${query}waitsFor=rrmq:conflict`))['count'];

  it('has a filter that selects the waiting, ready and leased jobs with a conflict', async () => {
    await using t = await JobCalls.start();
    await kill(t);
    await t.record(await leaseNew(t), [RUN, SIGNAL], SUSPEND);
    await suspend(t);
    expect([await countWaiting(t), await countWaiting(t, '')]).toEqual([1, 1]);
    await t.advance(RETRY_MS);
    expect([await countWaiting(t), await countWaiting(t, '')]).toEqual([1, 0]);
    await t.lease();
    expect(await countWaiting(t)).toBe(1);
    await accept(t);
    expect(await countWaiting(t)).toBe(0);
  });

  it('has a sibling filter that selects a failing step until its retry has succeeded', async () => {
    await using t = await JobCalls.start();
    const count = async () => (await t.get('count?state=all&waitsFor=rrmq:retry'))['count'];
    const ship = { name: 'ship', kind: 'run' };
    const first = await leaseNew(t);
    await t.record(first, [{ ...ship, started: true }]);
    const counts = [await count()];
    await t.record(first, [{ ...ship, error: { message: 'Jam' }, retryInMs: RETRY_MS }], SUSPEND);
    counts.push(await count());
    await t.advance(RETRY_MS);
    counts.push(await count());
    const second = await t.lease();
    await t.record(second, [{ ...ship, started: true }]);
    counts.push(await count());
    await t.record(second, [{ ...ship, result: 1 }]);
    expect([...counts, await count()]).toEqual([0, 1, 1, 1, 0]);
  });

  it('has a sibling filter that selects a failing step before hundreds of parallel ones', async () => {
    await using t = await JobCalls.start();
    const failing = { name: 'ship', kind: 'run', error: { message: 'Jam' }, retryInMs: RETRY_MS };
    const others = Array.from({ length: 240 }, (_, i) => ({
      name: `s${i}`,
      kind: 'run',
      result: i,
    }));
    await t.record(await leaseNew(t), [failing, ...others], SUSPEND);
    expect(await t.get('count?state=all&waitsFor=rrmq:retry')).toMatchObject({ count: 1 });
  });

  it('is the only one while its job blocks a key, and while it is leased', async () => {
    await using t = await JobCalls.start({ alerts: { maxUnattendedMs: null } });
    await suspend(t, MISSING, { key: 'a' });
    await t.publish({ key: 'a' });
    const kinds = new Set<string>();
    async function observe(act?: () => Promise<unknown>): Promise<void> {
      for (let left = 12; left > 0; left -= 1) {
        await act?.();
        await t.advance(5000);
        const { problems } = v1Endpoints.listProblems.replies[200].parse(await t.get('problems'));
        for (const { kind, action } of problems) kinds.add(`${kind} ${action}`);
      }
    }
    await observe();
    const token = await t.lease();
    await observe(() => t.settle('extend', token));
    expect([...kinds]).toEqual(['jobs-failing accept']);
  });
});

describe('accepting other bodies', () => {
  const calls = [{ name: 'pages', kind: 'calls' }];
  const other = (given: string) => ({ kind: 'other-bodies', calls, recorded: 'old', given });

  it('takes its own option, and groups the jobs by their call', async () => {
    await using t = await JobCalls.start();
    await suspend(t, other('a'));
    await kill(t, { difference: other('b') });
    expect(listKinds(await preview(t))).toEqual([['other-bodies', 2]]);
    expect(await accept(t)).toBe(0);
    expect(await preview(t, { matchByPosition: true })).toMatchObject({
      conflicts: [{ kind: 'other-bodies', jobs: 2, calls }],
      wouldRedrive: 1,
    });
    expect(await accept(t, { matchByPosition: true })).toBe(2);
    expect(await readField(t, 'result')).toEqual({ total: 12, [STEP]: { accepted: other('a') } });
  });

  it('is refused for another action', async () => {
    await using t = await JobCalls.start();
    const reply = await send(t, { action: 'delete', matchByPosition: true });
    expect(reply).toMatchObject({ code: 'invalid-body' });
  });
});

describe('accepting a change', () => {
  it('completes only the conflict step of a suspended job, and wakes the job', async () => {
    await using t = await JobCalls.start();
    await t.record(await leaseNew(t), [RUN, SIGNAL, conflict({ difference: MISSING })], SUSPEND);
    const before = await listSteps(t);
    expect(await preview(t)).toMatchObject({
      matched: 1,
      changed: 0,
      wouldChange: 1,
      wouldRedrive: 0,
      conflicts: [
        {
          kind: 'missing-calls',
          jobs: 1,
          topic: 'orders',
          messageId: '1-1',
          total: 2,
          calls: [{ name: 'total', kind: 'run' }],
        },
      ],
    });
    expect(await listSteps(t)).toEqual(before);
    expect(await send(t)).toEqual({ matched: 1, changed: 1, progress: 1, nextCursor: null });
    const { steps } = await listSteps(t);
    expect(steps.slice(0, 2)).toEqual(before.steps.slice(0, 2));
    expect(steps[2]).toMatchObject({ phase: 'completed' });
    expect(JSON.stringify(steps[2]?.result)).toBe(JSON.stringify({ accepted: MISSING }));
    expect(await t.state(JOB)).toBe('ready');
    expect(await send(t)).toMatchObject({ matched: 0, changed: 0 });
  });

  it('reaches a job whose retry is due', async () => {
    await using t = await JobCalls.start();
    await suspend(t);
    await t.advance(RETRY_MS);
    expect(await accept(t)).toBe(1);
    await expectAccepted(t);
  });

  it('leaves a job its lease, and wakes the poll of its worker', async () => {
    await using t = await JobCalls.start();
    await suspend(t);
    await t.advance(RETRY_MS);
    const token = await t.lease();
    const jobs = [{ id: '1-1', afterRevision: (await listSteps(t)).revision }];
    const poll = getChanges(t, { jobs, waitMs: 55_000 });
    await until(() => t.node.server.outcomeWaits > 0);
    expect(await accept(t)).toBe(1);
    expect(await poll).toMatchObject({
      jobs: [{ changes: { steps: [{ name: STEP, result: { accepted: MISSING } }] } }],
    });
    await expectAccepted(t, 'leased');
    await t.settle('ack', token);
  });

  it('survives a report on the completed step, and applies to a later conflict only on request', async () => {
    await using t = await JobCalls.start();
    await suspend(t);
    await t.advance(RETRY_MS);
    const token = await t.lease();
    await accept(t);
    const again = conflict({ difference: missing('ship') }, { attempt: 2 });
    expect(await t.record(token, [again], SUSPEND)).toMatchObject({ suspended: false });
    await expectAccepted(t, 'leased');
    await t.record(token, [{ ...again, name: 'rrmq:conflict:2', attempt: 1 }], SUSPEND);
    expect(await t.state(JOB)).toBe('waiting');
    expect(await accept(t)).toBe(1);
    expect(await readField(t, 'result')).toMatchObject({
      [STEP]: { accepted: MISSING },
      'rrmq:conflict:2': { accepted: missing('ship') },
    });
  });

  it('keeps the order of a key that the job holds', async () => {
    await using t = await JobCalls.start({ keys: { concurrency: 1 } });
    await suspend(t, MISSING, { key: 'ann' });
    await t.publish({ key: 'ann' });
    expect(await t.receive()).toBeUndefined();
    await accept(t);
    const first = await t.receive();
    expect([first?.id, await t.receive()]).toEqual(['1-1', undefined]);
    await t.settle('ack', first?.token ?? '');
    expect(await t.receive()).toMatchObject({ id: '1-2' });
  });

  it('ends the problem, whose advice names the command, as the diagnosis does', async () => {
    await using t = await JobCalls.start();
    await suspend(t);
    const list = async (): Promise<unknown> => {
      for (let left = 8; left > 0; left -= 1) await t.advance(5000).then(() => t.get('problems'));
      const { problems } = v1Endpoints.listProblems.replies[200].parse(await t.get('problems'));
      return problems.filter(({ kind }) => kind === 'jobs-failing').map(({ advice }) => advice);
    };
    expect(await list()).toEqual([expect.stringContaining('rrmq jobs accept')]);
    const diagnosis = { cause: 'waiting-for-steps', command: 'rrmq jobs accept orders 1-1' };
    expect(await t.get(`${JOB}/diagnosis`)).toMatchObject(diagnosis);
    await t.advance(RETRY_MS);
    await t.lease();
    expect(await t.get(`${JOB}/diagnosis`)).toMatchObject(diagnosis);
    await accept(t);
    expect(await t.get(`${JOB}/diagnosis`)).toMatchObject({ cause: 'none' });
    expect(await list()).toEqual([]);
  });
});

describe.each([
  ['in its topic', {}],
  ['in a dead-letter topic', PARKS],
])('a job that has died of its conflict %s', (_, settings) => {
  it.each(['topics/orders/bulk', 'bulk'])('is accepted and redriven by %s', async (path) => {
    await using t = await JobCalls.start(settings);
    await kill(t);
    expect(await t.get(`${JOB}/diagnosis`)).toMatchObject({
      cause: 'failed',
      command: 'rrmq jobs accept orders 1-1',
    });
    expect(await preview(t)).toMatchObject({ wouldRedrive: 1, conflicts: [{ messageId: '1-1' }] });
    expect(await accept(t, {}, path)).toBe(1);
    await expectAccepted(t);
    expect(await t.receive()).toMatchObject({ id: '1-1' });
  });

  it('is the only one that the state dead or its ID selects', async () => {
    await using t = await JobCalls.start(settings);
    await kill(t);
    await suspend(t);
    expect(await preview(t, { ids: ['1-1'] })).toMatchObject({ wouldChange: 1, wouldRedrive: 1 });
    expect(await accept(t, { state: 'dead' })).toBe(1);
    expect(await t.state('topics/orders/messages/1-2')).toBe('waiting');
  });

  it.each([
    ['paused', 'POST', 'topics/orders/pause', { publishing: true, receiving: true }],
    ['topic-full', 'PATCH', 'topics/orders', { limits: { maxMessages: 1 } }],
  ])('stays unchanged while its topic is %s', async (refusal, method, path, body) => {
    await using t = await JobCalls.start(settings);
    await kill(t);
    await suspend(t);
    await t.ok(method, path, body);
    const previews = await run(t, 'topics/orders/bulk?dryRun=true', {});
    expect(previews.at(-1)).toMatchObject({ refusal });
    expect(await accept(t)).toBe(1);
    expect(await t.state('topics/orders/messages/1-2')).toBe('ready');
    await t.ok('POST', 'topics/orders/resume', { publishing: true, receiving: true });
    await t.complete(1);
    expect(await accept(t)).toBe(1);
    await expectAccepted(t);
  });

  it.each([
    ['unreported', {}],
    ['step-kind', { difference: { kind: 'step-kind' } }],
  ])('is not redriven if its difference is %s', async (kind, data) => {
    await using t = await JobCalls.start(settings);
    await kill(t, data);
    expect(listKinds(await preview(t))).toEqual([[kind, 1]]);
    expect(await accept(t)).toBe(0);
    expect(await t.receive()).toBeUndefined();
  });

  it.each([
    ['was rejected during its wait', (t: JobCalls) => suspend(t)],
    [
      'was redriven and then rejected',
      async (t: JobCalls) => {
        await kill(t);
        await t.ok('POST', 'topics/orders/bulk', { action: 'redrive', state: 'dead' });
      },
    ],
  ])('is not confused with one that %s', async (_title, prepare) => {
    await using t = await JobCalls.start(settings);
    await prepare(t);
    await t.advance(2 * DAY_MS);
    await t.fail();
    expect(await send(t)).toMatchObject({ matched: 0 });
    expect(listKinds(await preview(t, { ids: ['1-1'] }))).toEqual([['other-failure', 1]]);
    expect(await accept(t, { ids: ['1-1'] })).toBe(0);
    expect(await t.get(`${JOB}/diagnosis`)).toMatchObject({
      command: 'rrmq dead redrive orders 1-1',
    });
  });
});

describe('the family of a dead job', () => {
  /** Suspends a parent in `orders` until its child in the same topic has died of a conflict. */
  async function killChild(t: JobCalls): Promise<string> {
    const call = { ...CALL, message: { topic: 'orders', body: 'child' } };
    await t.record(await leaseNew(t), [call], SUSPEND);
    await giveUp(t, await t.lease());
    return t.lease();
  }

  it('continues a parent that has died of the job', async () => {
    await using t = await JobCalls.start();
    await t.settle('reject', await killChild(t));
    expect(await accept(t)).toBe(1);
    await t.complete('done');
    expect(await t.state(JOB)).toBe('ready');
  });

  it.each([
    [undefined, 2, undefined],
    [1, 1, [{ topic: 'orders', deleted: 0, failed: 0, redriven: 1 }]],
  ])('counts a dead child once, with the limit %s', async (limit, changed, cascade) => {
    await using t = await JobCalls.start();
    await giveUp(t, await killChild(t));
    await t.advance(1);
    expect((await preview(t, { limit }))['cascade']).toEqual(cascade);
    t.node.group.nowMs += 1;
    expect(await accept(t, { limit })).toBe(changed);
    await t.advance(0);
    expect(await t.get('count?state=dead')).toMatchObject({ count: 0 });
  });
});

describe('the preview', () => {
  it('groups equal differences, and those that cannot be accepted', async () => {
    await using t = await JobCalls.start();
    await t.record(await leaseNew(t), [SIGNAL], SUSPEND);
    await t.record(await leaseNew(t), [conflict(undefined)], SUSPEND);
    await t.record(await leaseNew(t), [conflict(null)], SUSPEND);
    const final = ['step-kind', 'race-winner', 'children'].map((kind) => ({ kind }));
    const malformed = [
      null,
      'text',
      { kind: 'newer' },
      { ...MISSING, calls: [] },
      { ...MISSING, position: 0.5 },
      { ...MISSING, newer: true },
    ];
    for (const each of [MISSING, missing('total', 7), missing('ship'), ...final, ...malformed])
      await suspend(t, each);
    expect(listKinds(await preview(t))).toEqual([
      ['unreported', 2],
      ['missing-calls', 2],
      ['missing-calls', 1],
      ['step-kind', 1],
      ['race-winner', 1],
      ['children', 1],
      ['unknown', 6],
    ]);
    expect(await t.get('topics/orders/messages/1-2/diagnosis')).toMatchObject({
      command: 'rrmq jobs accept orders 1-2 --dry-run',
    });
    expect(await accept(t)).toBe(3);
    expect(await t.get('count?state=ready')).toMatchObject({ count: 3 });
  });

  it('lists at most 100 differences, while a step changes at most 100 jobs', async () => {
    await using t = await JobCalls.start();
    for (let at = 0; at < 102; at += 1) await suspend(t, missing(`step-${at}`));
    await suspend(t, { kind: 'children' });
    const all = await send(t, {}, 'bulk?dryRun=true');
    expect(all).toMatchObject({ matched: 103, wouldChange: 102 });
    expect(listKinds(all).slice(99)).toEqual([
      ['missing-calls', 1],
      ['children', 1],
    ]);
    const steps = await run(t, 'topics/orders/bulk', {});
    expect(steps.map(({ changed }) => changed)).toEqual([100, 2]);
  });

  it('binds the operation to the jobs and the differences that it has shown', async () => {
    await using t = await JobCalls.start({ leaseMs: 600_000 });
    await suspend(t);
    await suspend(t);
    await t.advance(RETRY_MS);
    const [changing, dying, late] = [await t.lease(), await t.lease(), await leaseNew(t)];
    await suspend(t);
    const [shown] = await run(t, 'topics/orders/bulk?dryRun=true', {});
    expect(shown).toMatchObject({ wouldChange: 3, wouldRedrive: 0 });
    await t.advance(1);
    await t.record(changing, [conflict({ difference: missing('ship') })], SUSPEND);
    await giveUp(t, dying);
    await t.record(late, [conflict({ difference: MISSING })], SUSPEND);
    const differences = shown?.conflicts?.map(({ id }) => id);
    expect(await send(t, { cursor: shown?.firstCursor, differences })).toMatchObject({
      changed: 1,
    });
    expect(await t.receive()).toMatchObject({ id: '1-4' });
  });
});

describe('a request to accept changes', () => {
  it('selects by IDs and filters', async () => {
    await using t = await JobCalls.start();
    for (const key of ['ann', 'bob', 'eve']) await suspend(t, MISSING, { key, dedupId: key });
    expect(await accept(t, { filter: { key: 'bob' } })).toBe(1);
    expect(await accept(t, { ids: ['dedup:eve', '1-2', '1-9'] })).toBe(1);
    expect(await t.state(JOB)).toBe('waiting');
  });

  it.each([
    [{ state: 'waiting' }, 'state'],
    [{ to: 'mails' }, 'to'],
    [{ differences: [] }, 'differences'],
    [{ action: 'delete', differences: ['a'] }, 'differences'],
  ])('is refused with %j', async (fields, field) => {
    await using t = await JobCalls.start();
    expect(await send(t, fields)).toMatchObject({
      code: 'invalid-body',
      detail: expect.stringContaining(field),
    });
  });

  it('needs the scopes to manage and to read each topic', async () => {
    await using t = await JobCalls.start(PARKS);
    await kill(t);
    await suspend(t);
    for (const scope of ['manage:orders', 'read:orders']) {
      const head = await bearerOf(t.node, scope);
      expect(await preview(t, {}, head)).toMatchObject({ code: 'forbidden' });
    }
    const manager = await bearerOf(t.node, 'manage:orders', 'manage:failed');
    expect(await send(t, {}, 'bulk', manager)).toMatchObject({ matched: 0 });
    const own = ['manage:orders', 'read:orders'];
    expect(await accept(t, {}, 'bulk', await bearerOf(t.node, ...own))).toBe(1);
    const both = await bearerOf(t.node, ...own, 'manage:failed', 'read:failed');
    expect(await accept(t, {}, 'topics/orders/bulk', both)).toBe(1);
  });

  it('does not accept a later conflict when it is repeated', async () => {
    await using t = await JobCalls.start();
    await kill(t);
    const repeat = () => send(t, {}, 'topics/orders/bulk', { 'Idempotency-Key': 'once' });
    const first = await repeat();
    expect(first).toMatchObject({ changed: 1 });
    const next = conflict({ difference: missing('ship') }, { name: 'rrmq:conflict:2' });
    await t.record(await t.lease(), [next], SUSPEND);
    expect(await repeat()).toEqual(first);
    expect(await t.state(JOB)).toBe('waiting');
  });
});
