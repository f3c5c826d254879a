import { describe, expect, it } from '@jest/globals';
import { INITIAL_BUDGET } from '@rrmq/queue/testing';
import { CALL, JOB, JobCalls } from './support/job-calls.ts';
import { settle } from './support/job-families.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const REDRIVE = { action: 'redrive', state: 'dead' };
const NONE = { deleted: 0, failed: 0, redriven: 0 };

/** Creates a dead job with the key `ann`, whose child in `mails` is dead and has no key. */
async function startWithDeadFamily(): Promise<JobCalls> {
  const t = await JobCalls.start();
  await t.publish({ key: 'ann' });
  const token = await t.lease();
  await t.record(token, [CALL]);
  await t.fail('mails');
  await t.settle('reject', token, { reason: 'The mail failed' });
  return t;
}

describe.each([
  ['DELETE', JOB, undefined, 'deleted'],
  ['DELETE', 'topics/orders', undefined, 'deleted'],
  ['POST', 'topics/orders/purge', {}, 'deleted'],
  ['POST', 'topics/orders/dead/redrive', {}, 'redriven'],
  ['POST', 'bulk', REDRIVE, 'redriven'],
])('%s %s', (method, path, body, effect) => {
  it('counts a hidden child without naming its topic, also in a repeated response', async () => {
    await using t = await startWithDeadFamily();
    const head = { 'Idempotency-Key': 'k', ...(await bearerOf(t.node, 'manage:orders')) };
    for (const query of ['?dryRun=true', '', ''])
      expect((await t.ok(method, path + query, body, head))['cascade']).toEqual([
        { ...NONE, topic: null, [effect]: 1 },
      ]);
  });

  it('rejects a misspelled or misplaced dryRun', async () => {
    await using t = await startWithDeadFamily();
    for (const query of ['dry_run=true', 'dryRun', 'dryRun=1'])
      expect(await t.send(method, `${path}?${query}`, body)).toMatchObject({ status: 400 });
    expect(await t.send(method, path, { ...body, dryRun: true })).toMatchObject({ status: 400 });
    expect(await t.send(method, path, body, { 'Dry-Run': 'true' })).toMatchObject({ status: 400 });
    expect(await t.state(JOB)).toBe('dead');
  });
});

describe('a filtered redrive', () => {
  it.each([{ key: 'ann' }, { reason: 'mail failed' }])(
    'resumes a job whose dead child does not match %j',
    async (filter) => {
      await using t = await startWithDeadFamily();
      expect(await t.ok('POST', 'bulk', { ...REDRIVE, filter })).toMatchObject({
        changed: 1,
        cascade: [{ topic: 'mails', redriven: 1 }],
      });
      await t.complete('sent', 'mails');
      await t.complete('done');
      expect(await t.state(JOB)).toBe('completed');
    },
  );

  it('says that a step stays dead if its dependency does not match', async () => {
    await using t = await JobCalls.start();
    const first = { name: 'a', topic: 'orders', body: 1 };
    await t.ok('POST', 'flows', {
      messages: [first, { ...first, name: 'b', key: 'ann', after: ['a'] }],
    });
    await t.fail();
    expect(await t.ok('POST', 'bulk', { ...REDRIVE, filter: { key: 'ann' } })).toMatchObject({
      blocked: 1,
      stranded: 1,
    });
    expect((await t.ok('POST', 'bulk', REDRIVE))['topics']).toEqual([
      { topic: 'orders', matched: 2, changed: 1, blocked: 1 },
    ]);
  });
});

describe('the jobs in a dead-letter topic', () => {
  async function startWithParkedJob(): Promise<JobCalls> {
    const t = await JobCalls.start({ deadLetterTo: { topic: 'failed' } });
    await t.ok('POST', 'topics/failed/messages', { body: 'not a failed job' });
    await t.publish();
    await t.fail();
    return t;
  }

  it.each([
    ['bulk', {}],
    ['topics/orders/bulk', { ids: ['1-1'] }],
    ['topics/orders/bulk', { ids: ['3-2'] }],
  ])('return through %s with %j', async (path, fields) => {
    await using t = await startWithParkedJob();
    expect(await t.ok('POST', path, { ...REDRIVE, ...fields })).toMatchObject({
      matched: 1,
      changed: 1,
    });
    expect(await t.receive()).toMatchObject({ originalId: '1-1' });
  });

  it('do not change the response to a repeated redrive that found them', async () => {
    await using t = await startWithParkedJob();
    const redrive = () =>
      t.ok('POST', 'topics/orders/dead/redrive', { ids: ['1-1'] }, { 'Idempotency-Key': 'k' });
    const first = await redrive();
    expect(first).toMatchObject({ moved: 0, parkedCursor: expect.any(String) });
    await t.publish();
    await t.fail();
    expect(await redrive()).toEqual(first);
  });

  it('do not change the response to a repeated redrive that preceded them', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    await t.fail();
    await t.ok('PATCH', 'topics/orders', { deadLetterTo: { topic: 'failed' } });
    await t.ok('PATCH', 'topics/mails', { retention: { completedMs: 60_000 } });
    const [body, head] = [{ ids: ['1-1'], to: 'mails' }, { 'Idempotency-Key': 'k' }];
    const redrive = () => t.ok('POST', 'topics/orders/dead/redrive', body, head);
    expect(await redrive()).toEqual({ moved: 1, remaining: 0 });
    await t.publish();
    await t.fail();
    expect(await redrive()).toEqual({ moved: 1, remaining: 0 });
  });

  it('stay if the token cannot manage that topic, or if the dead letters are deleted', async () => {
    await using t = await startWithParkedJob();
    const head = await bearerOf(t.node, 'manage:orders');
    expect(await t.ok('POST', 'bulk', REDRIVE, head)).toMatchObject({ matched: 0 });
    const { parkedCursor: cursor } = await t.redrive();
    expect(await t.ok('POST', 'topics/orders/bulk', { ...REDRIVE, cursor }, head)).toMatchObject({
      matched: 0,
    });
    expect(await t.ok('POST', 'bulk', { action: 'delete', state: 'dead' })).toMatchObject({
      matched: 0,
    });
    expect(await t.ok('POST', 'topics/orders/bulk', { ...REDRIVE, cursor })).toMatchObject({
      changed: 1,
    });
  });
});

it('does not redrive a job that has failed since the first attempt of the request', async () => {
  await using t = await JobCalls.start();
  const [body, head] = [{ ids: ['dedup:once'] }, { 'Idempotency-Key': 'k' }];
  const redrive = () => t.ok('POST', 'topics/orders/dead/redrive', body, head);
  expect(await redrive()).toEqual({ moved: 0, remaining: 0 });
  await t.publish({ dedupId: 'once' });
  await t.fail();
  expect(await redrive()).toEqual({ moved: 0, remaining: 0 });
});

it('does not delete a job that has failed since the preview', async () => {
  await using t = await JobCalls.start();
  await t.publish();
  const body = { action: 'delete', state: 'dead' };
  const { firstCursor: cursor } = await t.ok('POST', 'topics/orders/bulk?dryRun=true', body);
  await t.advance(1);
  await t.fail();
  expect(await t.ok('POST', 'topics/orders/bulk', { ...body, cursor })).toMatchObject({
    changed: 0,
  });
});

it.each([
  ['ready', undefined],
  ['dead', { cause: 'card declined' }],
])('keeps a parent that matches only because its %s child was deleted', async (state, filter) => {
  await using t = await JobCalls.start();
  await t.ok('POST', 'topics/mails/messages', { body: 1 });
  const [token, suspend] = [await t.lease('mails'), state === 'ready'];
  const steps = [{ ...CALL, message: { topic: 'orders', body: 1 } }];
  await t.ok('POST', 'topics/mails/steps', { token, steps, suspend });
  if (!suspend) {
    await t.fail();
    await t.settle('reject', token, { reason: 'card declined' }, 'mails');
  }
  const body = { action: 'delete', state, filter };
  const { changed, nextCursor: cursor } = await t.ok('POST', 'bulk', body);
  await t.ok('POST', 'bulk', { ...body, cursor });
  expect([changed, await t.state('topics/mails/messages/2-1')]).toEqual([1, state]);
});

it('reports the cascade of a purge that outlasts its first request, and counts no child twice', async () => {
  await using t = await JobCalls.start();
  await t.publish();
  await t.record(await t.lease(), [{ ...CALL, message: { topic: 'orders', body: 1 } }]);
  await t.node.group.run({ kind: 'set-budget', limits: { ...INITIAL_BUDGET, steps: 1 } });
  const purge = () =>
    t.send(
      'POST',
      'topics/orders/purge?timeoutMs=1000',
      { state: 'leased' },
      { 'Idempotency-Key': 'k' },
    );
  await purge();
  await settle(t);
  expect(await purge()).toEqual({
    purged: 1,
    goesOn: false,
    cascade: [{ ...NONE, topic: 'orders', deleted: 1 }],
  });
});
