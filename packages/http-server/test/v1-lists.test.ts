import { describe, expect, it, jest } from '@jest/globals';
import { v1Endpoints } from '@rrmq/contract';
import { JOB, JobCalls, type Json, SLEEP } from './support/job-calls.ts';
import { TopicCalls, bearerOf } from './support/v1-topic-calls.ts';

const HOUR_MS = 3_600_000;
const BACKOFF = { backoff: { initialMs: HOUR_MS, maxMs: HOUR_MS } };
const RUN_NOW = { action: 'run-now', state: 'retrying' };
const BULK = 'topics/orders/bulk';

const now = (t: JobCalls): string => new Date(t.node.group.nowMs).toISOString();

const peek = (t: JobCalls, query: string) => new TopicCalls(t.node, 'orders').peek(query);

const listIds = async (t: JobCalls, query: string): Promise<string[]> =>
  (await peek(t, query)).messages.map(({ id }) => id);

async function addRetrying(t: JobCalls, reason: string, fields = {}, topic = 'orders') {
  await t.ok('POST', `topics/${topic}/messages`, { body: 1, ...fields });
  await t.settle('nack', await t.lease(topic), { reason, delayMs: HOUR_MS }, topic);
}

/** Starts a node with the retrying jobs 1-1, 1-2 and 2-1, and the scheduled job 1-3. */
async function startOutage(): Promise<JobCalls> {
  const t = await JobCalls.start(BACKOFF);
  await addRetrying(t, 'Order 17 timed out', { attributes: { name: 'charge' } });
  await t.advance(1000);
  await addRetrying(t, 'Order 18 timed out', { key: 'k' });
  await addRetrying(t, 'no route', {}, 'mails');
  await t.publish({ delayMs: HOUR_MS });
  return t;
}

describe('retrying jobs', () => {
  it('are a part of the delayed jobs in counts, lists and searches', async () => {
    await using t = await startOutage();
    expect(await t.get('topics/orders')).toMatchObject({ stats: { delayed: 3, retrying: 2 } });
    const { messages } = await peek(t, 'state=delayed');
    expect(messages.map(({ state, retrying }) => [state, retrying])).toEqual([
      ['delayed', true],
      ['delayed', true],
      ['delayed', undefined],
    ]);
    expect(await listIds(t, 'state=retrying')).toEqual(['1-1', '1-2']);
    expect(await listIds(t, 'state=scheduled')).toEqual(['1-3']);
    expect(await t.get('search?state=retrying&reason=route')).toMatchObject({
      messages: [{ id: '2-1' }],
    });
    await t.ok('POST', BULK, { action: 'delete', state: 'retrying' });
    expect(await listIds(t, 'state=all')).toEqual(['1-3']);
    expect(await t.get('topics/orders')).not.toHaveProperty('stats.retrying');
  });

  it('have their own root causes, which select them', async () => {
    await using t = await startOutage();
    const { causes, retrying } = v1Endpoints.listRootCauses.replies[200].parse(
      await t.get('dead/causes'),
    );
    expect(causes).toEqual([]);
    expect(retrying).toMatchObject({ scanned: 3, complete: true });
    expect(retrying?.causes[0]).toEqual({
      topic: 'orders',
      reason: 'Order * timed out',
      count: 2,
      firstAt: '2026-01-01T00:00:00.000Z',
      lastAt: now(t),
      exampleId: '1-2',
      names: [{ name: 'charge', count: 1 }],
    });
    expect(await t.get('dead/causes', await bearerOf(t.node, 'receive:mails'))).toMatchObject({
      retrying: { causes: [{ reason: 'no route' }], scanned: 1 },
    });
    await t.ok('POST', BULK, { ...RUN_NOW, filter: { cause: 'Order * timed out' } });
    expect(await t.get('dead/causes?topic=orders')).not.toHaveProperty('retrying');
  });
});

describe('the latest attempt', () => {
  it('keeps its start through extensions, failures and a rejection, even without retention', async () => {
    await using t = await JobCalls.start({ retention: null });
    await t.publish();
    expect(await t.get(JOB)).not.toHaveProperty('startedAt');
    const endings = [
      (token: string) => t.settle('nack', token, { delayMs: 1000 }),
      () => t.ok('POST', BULK, { action: 'reject', state: 'leased' }),
    ];
    for (const end of endings) {
      await t.advance(1000);
      const [startedAt, token] = [now(t), await t.lease()];
      await t.advance(5000);
      await t.settle('extend', token);
      await t.advance(5000);
      expect(await t.get(JOB)).toMatchObject({ state: 'leased', startedAt });
      await end(token);
      expect(await t.get(JOB)).toMatchObject({ startedAt });
    }
  });

  it('counts from the delivery of a prefetched job, which its worker reports late', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    const token = await t.lease('orders', { Prefer: 'fetch=ahead' });
    const startedAt = now(t);
    expect(await t.get(JOB)).toMatchObject({ startedAt });
    await t.advance(18_000);
    await t.settle('extend', token);
    expect(await t.get(JOB)).toMatchObject({ startedAt });
  });

  it('names the worker only while it holds the job', async () => {
    await using t = await JobCalls.start();
    await t.ok('POST', 'topics/orders/messages', { messages: [{ body: 1 }, { body: 2 }] });
    const head = { 'RRMQ-Worker': 'web-1', Prefer: 'return=minimal' };
    await t.ok('POST', 'topics/orders/receive', { max: 2, leaseMs: 1000 }, head);
    const { messages } = await peek(t, 'state=leased');
    expect(messages.map(({ worker }) => worker)).toEqual(['web-1', 'web-1']);
    await t.advance(2000);
    expect(await t.get(JOB)).not.toHaveProperty('worker');
    await t.lease('orders', { 'RRMQ-Worker': 'web-2' });
    expect(await t.get(JOB)).toMatchObject({ worker: 'web-2' });
    expect(await t.get('search?state=leased')).toMatchObject({ messages: [{ worker: 'web-2' }] });
  });
});

describe('an ordered list', () => {
  it.each([
    ['state=ready&order=newest', ['1-6', '1-5', '1-4']],
    ['state=ready&order=newest&search=order', ['1-6', '1-5', '1-4']],
    ['state=completed&order=newest', ['1-3', '1-2', '1-1']],
    ['state=completed&order=oldest', ['1-1', '1-2', '1-3']],
  ])('continues from the cursor of a page or a message, for %s', async (query, ids) => {
    await using t = await JobCalls.start();
    for (let count = 0; count < 6; count += 1) await t.publish();
    for (let count = 0; count < 3; count += 1) await t.complete(count);
    const { messages, nextCursor } = await peek(t, `${query}&limit=2`);
    expect(messages.map(({ id }) => id)).toEqual(ids.slice(0, 2));
    expect(await listIds(t, `${query}&cursor=${nextCursor}`)).toEqual(ids.slice(2));
    expect(await listIds(t, `${query}&cursor=${messages[0]?.cursor}`)).toEqual(ids.slice(1));
  });
});

describe('a count', () => {
  it('agrees with a search, and covers only the topics of the token', async () => {
    await using t = await startOutage();
    for (let count = 0; count < 3; count += 1) await t.publish();
    await t.complete(1);
    await t.fail();
    const expected = {
      '': 7,
      'state=all': 6,
      'state=retrying': 3,
      'state=scheduled': 1,
      'state=completed': 1,
      'topic=orders&state=delayed': 3,
      'attribute=name=charge': 1,
      'search=order&in=body': 4,
      'state=dead&reason=declined': 1,
    };
    for (const [query, count] of Object.entries(expected)) {
      expect([query, await t.get(`count?${query}`)]).toEqual([query, { count, complete: true }]);
      expect((await t.get(`search?${query}`))['messages']).toHaveLength(count);
    }
    const head = await bearerOf(t.node, 'receive:mails', 'manage:orders');
    expect(await t.get('count', head)).toEqual({ count: 1, complete: true });
    expect(await t.get('count?topic=orders', head)).toMatchObject({ code: 'forbidden' });
  });

  it('includes the jobs of a cause that are in a dead-letter topic', async () => {
    await using t = await JobCalls.start({ deadLetterTo: { topic: 'failed' } });
    await t.publish();
    await t.fail();
    expect(await t.get('count?state=dead&cause=card+declined')).toMatchObject({ count: 1 });
  });

  it('says that it is incomplete if the scan stops early', async () => {
    await using t = await JobCalls.start();
    const messages = Array.from({ length: 1000 }, () => ({ contentType: '', body: 'x' }));
    for (let count = 0; count < 201; count += 1) await t.node.group.publish('mails', messages);
    expect(await t.get('count')).toEqual({ count: 201_000, complete: true });
    const { count, complete } = await t.get('count?search=x&in=body');
    expect(complete).toBe(false);
    expect(count).toBeLessThanOrEqual(200_000);
  });
});

describe('running jobs now', () => {
  it.each([
    ['retrying', ['1-1', '1-2']],
    ['scheduled', ['1-3']],
    ['delayed', ['1-1', '1-2', '1-3']],
  ])('makes the %s jobs ready, as its preview says', async (state, ids) => {
    await using t = await startOutage();
    const body = { ...RUN_NOW, state };
    const preview = await t.ok('POST', `${BULK}?dryRun=true`, body);
    expect(preview).toMatchObject({ wouldChange: ids.length, changed: 0 });
    expect(await listIds(t, 'state=ready')).toEqual([]);
    expect(await t.ok('POST', BULK, body)).toMatchObject({ changed: ids.length, nextCursor: null });
    expect(await listIds(t, 'state=ready')).toEqual(ids);
    expect(await t.get(JOB)).toMatchObject({ failures: 1 });
  });

  it('keeps the order of a key, a pause and a rate limit', async () => {
    await using t = await JobCalls.start({
      ...BACKOFF,
      rate: { limit: 2, periodMs: 60_000, burst: 2 },
    });
    await addRetrying(t, 'down', { key: 'k' });
    await addRetrying(t, 'down');
    await t.publish({ key: 'k' });
    await t.ok('POST', 'topics/orders/pause', { receiving: true });
    expect(await t.ok('POST', BULK, RUN_NOW)).toMatchObject({ changed: 2 });
    expect(await t.send('POST', 'topics/orders/receive', {})).toMatchObject({ code: 'paused' });
    await t.ok('POST', 'topics/orders/resume', {});
    expect(await t.receive()).toBeUndefined();
    await t.advance(60_000);
    const { messages } = await new TopicCalls(t.node, 'orders').receive();
    expect(messages.map(({ id }) => id).toSorted()).toEqual(['1-1', '1-2']);
  });

  it('leaves a sleeping durable job alone', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    await t.settle('nack', await t.lease(), { delayMs: 0 });
    await t.record(await t.lease(), [SLEEP], { suspend: true });
    expect(await t.ok('POST', BULK, { ...RUN_NOW, state: 'delayed' })).toMatchObject({
      matched: 0,
    });
    expect(await t.send('POST', BULK, { ...RUN_NOW, state: 'waiting' })).toMatchObject({
      code: 'invalid-body',
    });
    expect(await t.state(JOB)).toBe('waiting');
  });

  it('leaves out the jobs that failed after the preview', async () => {
    await using t = await startOutage();
    await t.publish();
    const { firstCursor: cursor } = await t.ok('POST', `${BULK}?dryRun=true`, RUN_NOW);
    await t.advance(1);
    await t.settle('nack', await t.lease());
    expect(await t.ok('POST', BULK, { ...RUN_NOW, cursor })).toMatchObject({ changed: 2 });
    expect(await listIds(t, 'state=retrying')).toEqual(['1-4']);
  });

  it('covers the topics that a token can manage, in steps', async () => {
    await using t = await startOutage();
    const messages = Array.from({ length: 250 }, () => ({ body: 1, delayMs: HOUR_MS }));
    await t.ok('POST', 'topics/mails/messages', { messages });
    const head = await bearerOf(t.node, 'manage:mails', 'receive:orders');
    const changed: unknown[] = [];
    for (let step: Json = {}; step['nextCursor'] !== null; changed.push(step['changed']))
      step = await t.ok(
        'POST',
        'bulk',
        { ...RUN_NOW, state: 'delayed', cursor: step['nextCursor'] },
        head,
      );
    expect(changed.filter(Boolean)).toEqual([100, 100, 51]);
    expect(await listIds(t, 'state=ready')).toEqual([]);
  });

  it('changes nothing while the disk is full', async () => {
    await using t = await startOutage();
    t.node.group.behaviour = 'disk-full';
    expect(await t.send('POST', BULK, RUN_NOW)).toMatchObject({ code: 'disk-full' });
    expect(await listIds(t, 'state=ready')).toEqual([]);
  });

  it('skips a job that is removed before its command is applied', async () => {
    await using t = await startOutage();
    const { group } = t.node;
    jest.spyOn(group, 'propose').mockImplementationOnce((...args) => {
      void group.run({
        kind: 'remove',
        topic: 'orders',
        topicNumber: 1,
        sequences: [2],
        state: 'all',
      });
      group.propose(...args);
    });
    expect(await t.send('POST', BULK, RUN_NOW)).toMatchObject({ matched: 2, changed: 1 });
  });

  it('does not run a job twice if the request is repeated after a lost response', async () => {
    await using t = await startOutage();
    const head = { 'Idempotency-Key': 'once' };
    t.node.group.behaviour = 'lose-track';
    expect(await t.send('POST', BULK, RUN_NOW, head)).toMatchObject({ outcome: 'unknown' });
    t.node.group.behaviour = 'commit';
    await t.advance(1);
    await t.settle('nack', await t.lease());
    const repeated = await t.ok('POST', BULK, RUN_NOW, head);
    const rest = await t.ok('POST', BULK, { ...RUN_NOW, cursor: repeated['nextCursor'] });
    expect([repeated['changed'], rest['changed']]).toEqual([1, 1]);
    expect(await t.ok('POST', BULK, RUN_NOW, head)).toEqual(repeated);
    expect(await listIds(t, 'state=retrying')).toEqual(['1-1']);
  });
});
