import { describe, expect, it, jest } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { JOB, JobCalls, type Json, RETENTION, RUN } from './support/job-calls.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const dedupId = 'order/7 ü?%:';
const BY_DEDUP_ID = `topics/orders/messages/${encodeURIComponent(`dedup:${dedupId}`)}`;
const PARKING = { deadLetterTo: { topic: 'failed' } };
const KEY = { 'Idempotency-Key': 'k' };

const CHANGES: [string, string, object | undefined][] = [
  ['PATCH', '', { priority: 7 }],
  ['POST', '/signals', { name: 'approved' }],
  ['DELETE', '', undefined],
];

/** Starts a node whose only job has been redriven twice, and is now the message `2-1` of `mails`. */
async function startRedriven(): Promise<JobCalls> {
  const t = await JobCalls.start();
  await t.publish({ dedupId });
  for (const to of ['orders', 'mails']) {
    await t.fail();
    await t.redrive({ to });
  }
  return t;
}

describe.each([
  ['the original ID', JOB],
  ['the dedup ID', BY_DEDUP_ID],
])('%s of a redriven job', (_, path) => {
  it('reads, changes, signals, awaits and replays the job', async () => {
    await using t = await startRedriven();
    await t.ok('PATCH', 'topics/mails', RETENTION);
    await t.ok('PATCH', path, { priority: 7 });
    await t.ok('POST', `${path}/signals`, { name: 'approved' });
    expect(await t.get(path)).toMatchObject({
      id: '1-1',
      originalId: '1-1',
      redrives: 2,
      topic: 'mails',
      dedupId,
      priority: 7,
    });
    expect(await t.get(`${path}/steps`)).toMatchObject({ steps: [{ name: 'approved' }] });
    const { outcome } = await t.wait(path);
    await t.complete(7, 'mails');
    expect(await outcome).toMatchObject({ state: 'completed', result: 7 });
    expect(await t.ok('POST', `${path}/replay`, {})).toEqual({ id: '2-2' });
  });

  it('gets the result from a topic without retention', async () => {
    await using t = await startRedriven();
    await t.complete(7, 'mails');
    expect(await t.get(`${path}?waitMs=0`)).toMatchObject({ result: 7, removed: true });
  });

  it('gives no access to a topic outside the scopes of the token', async () => {
    await using t = await startRedriven();
    const head = await bearerOf(t.node, 'receive:orders', 'publish:orders', 'manage:orders');
    for (const read of ['', '?waitMs=0', '/steps', '/dependencies', '/watch'])
      expect(await t.state(path + read, head)).toBe('forbidden');
    for (const [method, suffix, body] of [
      ...CHANGES,
      ['POST', '/replay', { to: 'orders' }] as const,
    ])
      expect(await t.send(method, path + suffix, body, head)).toMatchObject({ code: 'forbidden' });
    await t.complete('secret', 'mails');
    expect(await t.state(`${path}?waitMs=0`, head)).toBe('forbidden');
  });

  it.each(CHANGES)(
    'repeats the response to %s %s without touching a newer job',
    async (method, suffix, body) => {
      await using t = await startRedriven();
      const first = await t.ok(method, path + suffix, body, KEY);
      await t.ok('POST', 'topics/mails/purge', {});
      await t.ok('DELETE', 'topics/orders');
      expect(await t.send(method, path + suffix, body, KEY)).toEqual(first);
      await t.ok('PUT', 'topics/orders', {});
      await t.publish({ dedupId });
      const newer = await t.get(BY_DEDUP_ID);
      expect(await t.send(method, path + suffix, body, KEY)).toEqual(first);
      expect(await t.get(BY_DEDUP_ID)).toEqual(newer);
    },
  );
});

describe('a job', () => {
  it('is not found by an intermediate ID, or through an unrelated topic', async () => {
    await using t = await startRedriven();
    for (const path of [
      'orders/messages/1-2',
      'failed/messages/1-1',
      'failed/messages/2-1',
      'orders/messages/dedup:',
      `orders/messages/dedup:${'x'.repeat(2000)}`,
    ])
      expect(await t.state(`topics/${path}`)).toBe('unknown-message');
  });

  it.each(CHANGES)('gets a %s %s that a redrive overtakes', async (method, suffix, body) => {
    await using t = await JobCalls.start();
    await t.publish();
    await t.fail();
    const { group } = t.node;
    jest.spyOn(group, 'propose').mockImplementationOnce((...proposal) => {
      void group.run({ kind: 'redrive', topic: 'orders', to: 'mails' });
      group.propose(...proposal);
    });
    await t.ok(method, JOB + suffix, body, KEY);
    const expected: Record<string, Json> = {
      PATCH: { priority: 7 },
      POST: { ownFlow: 'flow-1' },
      DELETE: { code: 'unknown-message' },
    };
    expect(await t.get('topics/mails/messages/2-1')).toMatchObject({ ...expected[method] });
  });

  it('reserves its dedup ID after a redrive', async () => {
    await using t = await JobCalls.start({ dedupMs: 0 });
    await t.publish({ dedupId });
    await t.fail();
    await t.redrive();
    expect(await t.publish({ dedupId })).toMatchObject({
      messages: [{ id: '1-1', duplicate: true }],
    });
    await t.complete(7);
    await t.publish({ dedupId });
    expect(await t.get(BY_DEDUP_ID)).toMatchObject({ id: '1-3', state: 'ready' });
  });

  it('is found by its dedup ID in every state after the dedup window', async () => {
    await using t = await JobCalls.start({ dedupMs: 1000 });
    await t.publish({ dedupId });
    const states = [];
    for (const change of [
      () => t.advance(0),
      () => t.fail(),
      () => t.redrive(),
      () => t.complete(7),
    ]) {
      await change();
      await t.advance(120_000);
      states.push(await t.state(BY_DEDUP_ID));
    }
    expect(states).toEqual(['ready', 'dead', 'ready', 'completed']);
  });
});

describe('a waiter', () => {
  it.each([{ maxMessages: 1 }, { maxBytes: 1 }, { completedMs: 1000 }])(
    'gets a result for one minute with the retention %j',
    async (retention) => {
      await using t = await JobCalls.start({ retention });
      for (const fields of [{ dedupId }, {}]) {
        await t.publish(fields);
        await t.complete(7);
      }
      await t.advance(30_000);
      expect(await t.state(JOB)).toBe('unknown-message');
      for (const path of [JOB, BY_DEDUP_ID])
        expect(await t.get(`${path}?waitMs=0`)).toMatchObject({
          state: 'completed',
          result: 7,
          removed: true,
        });
      await t.advance(61_000);
      expect(await t.state(`${JOB}?waitMs=0`)).toBe('unknown-message');
    },
  );

  it('stays with its job when the dedup ID is used again', async () => {
    await using t = await JobCalls.start({ dedupMs: 1000, dedupStrict: true });
    await t.publish({ dedupId });
    const { outcome } = await t.wait(BY_DEDUP_ID);
    await t.advance(2000);
    await t.publish({ dedupId });
    await t.complete(7);
    expect(await outcome).toMatchObject({ id: '1-1', result: 7 });
  });

  it('learns only the failure from a dead-letter topic that its token cannot read', async () => {
    await using t = await JobCalls.start(PARKING);
    const head = await bearerOf(t.node, 'receive:orders');
    await t.publish();
    await t.fail();
    await t.ok('PATCH', JOB, { body: 'secret', attributes: { note: 'secret' } });
    const token = await t.lease('failed');
    await t.settle('progress', token, { progress: 'secret' }, 'failed');
    await t.ok('POST', 'topics/failed/steps', { token, steps: [{ ...RUN, name: 'secret' }] });
    expect(await t.state(JOB, head)).toBe('forbidden');
    for (const change of [
      () => t.advance(0),
      () => t.settle('ack', token, { result: 'secret' }, 'failed'),
    ]) {
      await change();
      for (const read of ['?waitMs=0', '/watch']) {
        const { text } = await t.node.call('GET', `/v1/${JOB}${read}`, undefined, head);
        expect(text).toMatch(/"state":"dead".*card declined/);
        expect(text).not.toContain('secret');
      }
    }
  });

  it('gets the new outcome after a job returns from its dead-letter topic', async () => {
    await using t = await JobCalls.start(PARKING);
    await t.publish();
    await t.fail();
    expect([await t.state(JOB), await t.state('topics/failed/messages/3-1')]).toEqual([
      'dead',
      'ready',
    ]);
    await t.ok('POST', 'topics/failed/moves', {});
    const { outcome } = await t.wait(JOB);
    await t.complete(7);
    expect(await outcome).toMatchObject({ originalId: '1-1', result: 7 });
  });
});

const first = { name: 'a', topic: 'orders', body: 1 };
const second = { name: 'b', topic: 'mails', body: 2, after: ['a'] };
const PAIR = { messages: [first, second] };

describe('a flow', () => {
  it('has a name, a key, attributes and a dedup ID', async () => {
    await using t = await JobCalls.start();
    const identity = {
      name: 'checkout',
      key: 'k',
      attributes: { shop: 'eu', tier: '1' },
      dedupId: 'd',
    };
    await t.ok('POST', 'flows', {
      ...identity,
      messages: [first, { ...second, key: 'own', attributes: { tier: '2' } }],
    });
    await t.ok('POST', 'flows', PAIR);
    await t.ok('POST', 'flows', { ...PAIR, key: 'k' });
    expect(await t.get('flows/dedup:d')).toMatchObject({ id: 'flow-1', ...identity });
    expect(await t.get(JOB)).toMatchObject({ key: 'k', attributes: identity.attributes });
    expect(await t.get('topics/mails/messages/2-1')).toMatchObject({
      key: 'own',
      attributes: { shop: 'eu', tier: '2' },
    });
    expect(await t.get('flows?key=k&limit=1')).toMatchObject({
      flows: [{ id: 'flow-3' }],
      nextCursor: '3',
    });
    expect(await t.get('flows?key=k&cursor=3')).toMatchObject({
      flows: [identity],
      nextCursor: null,
    });
    expect(await t.get('flows?key=k&cursor=0')).toMatchObject({ flows: [] });
  });

  it('is published once per dedup ID, and a repeated request gets its first response', async () => {
    await using t = await JobCalls.start({ dedupMs: 1000 });
    const body = { ...PAIR, dedupId: 'd', retentionMs: 0 };
    const duplicate = { ...(await t.ok('POST', 'flows', body)), duplicate: true };
    await t.fail();
    await t.redrive();
    expect(await t.ok('POST', 'flows', body, KEY)).toEqual(duplicate);
    await t.complete(1);
    await t.complete(2, 'mails');
    expect(await t.ok('POST', 'flows', body)).toEqual(duplicate);
    await t.advance(2000);
    expect(await t.state('flows/flow-1')).toBe('unknown-flow');
    expect(await t.ok('POST', 'flows', body, KEY)).toEqual(duplicate);
    expect(await t.state('flows/flow-1?waitMs=0')).toBe('completed');
  });

  it('shares no dedup ID with the flows of another topic', async () => {
    await using t = await JobCalls.start();
    for (const topic of ['orders', 'mails'])
      await t.ok('POST', 'flows', { messages: [{ ...first, topic }], dedupId: 'd' });
    const head = await bearerOf(t.node, 'manage:orders');
    expect(await t.ok('DELETE', 'flows/dedup:d', undefined, head)).toEqual({
      id: 'flow-1',
      cancelled: 1,
    });
    expect(await t.get('flows/flow-1')).toMatchObject({
      state: 'cancelled',
      failed: 0,
      cancelled: 1,
    });
    expect(await t.get('flows/dedup:d')).toMatchObject({ id: 'flow-2', state: 'running' });
  });
});

describe('a cluster that has not been upgraded', () => {
  const startOlder = () => JobCalls.start({}, {}, FEATURES.jobIdentity - 1);

  it('refuses steps, signals and the identity of a flow', async () => {
    await using t = await startOlder();
    await t.publish();
    const responses = [
      await t.record(await t.lease(), [RUN]),
      await t.send('POST', `${JOB}/signals`, { name: 'approved' }),
      await t.send('POST', 'flows', { ...PAIR, name: 'checkout' }),
    ];
    expect(responses.map(({ code }) => code)).toEqual(responses.map(() => 'member-outdated'));
  });
});
