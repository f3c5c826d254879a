import { describe, expect, it } from '@jest/globals';
import { INITIAL_BUDGET } from '@rrmq/queue/testing';
import { JobCalls } from './support/job-calls.ts';
import { TopicCalls, bearerOf, json, refusal } from './support/v1-topic-calls.ts';

const ORDERS = '/v1/topics/orders';
const KEY = { 'Idempotency-Key': 'k' };
const RETAINED = { retention: { maxMessages: 100 } };

type Request = readonly [method: string, path: string, body?: object | undefined, head?: object];

const oneStepPerEntry = ({ node }: TopicCalls) =>
  node.group.run({ kind: 'set-budget', limits: { ...INITIAL_BUDGET, steps: 1, bytes: 1 } });

async function advance({ node: { group } }: TopicCalls): Promise<void> {
  while ((group.machine.nextDue() ?? Infinity) <= group.nowMs) await group.run({ kind: 'advance' });
}

const bury = async (t: TopicCalls) => t.settle({ tokens: await t.lease(1, 2) }, 'reject');
const complete = async (t: TopicCalls) => t.settle({ ack: await t.lease(1, 2) });

/** Each row prepares the topic and returns a request that succeeds. */
const REQUESTS: Record<string, (t: TopicCalls) => Promise<Request> | Request> = {
  'a publish': () => ['POST', `${ORDERS}/messages`, { messages: [{ body: 1 }, { body: 2 }] }],
  async 'a publish with a duplicate'(t) {
    await t.publish({ body: 1, dedupId: 'd' });
    t.node.group.nowMs += 5;
    return ['POST', `${ORDERS}/messages`, { messages: [{ body: 1, dedupId: 'd' }, { body: 2 }] }];
  },
  async 'a receive'(t) {
    await t.publish({ body: 1 });
    return ['POST', `${ORDERS}/receive`, {}];
  },
  async 'an ack of a named worker'(t) {
    return ['POST', `${ORDERS}/ack`, { tokens: await t.lease(1) }, { 'RRMQ-Worker': 'w' }];
  },
  async 'acks that need several entries'(t) {
    const tokens = await t.lease(1, 2, 3);
    await oneStepPerEntry(t);
    return ['POST', `${ORDERS}/receive`, { settle: { ack: tokens } }];
  },
  async 'an extension of a prefetched message'(t) {
    return ['POST', `${ORDERS}/extend`, { tokens: await t.lease(1) }, { Prefer: 'fetch=ahead' }];
  },
  async 'a change'(t) {
    await t.publish({ body: 1 });
    return ['PATCH', `${ORDERS}/messages/1-1`, { priority: 9 }];
  },
  async 'an appended signal'(t) {
    await t.publish({ body: 1 });
    return ['POST', `${ORDERS}/messages/1-1/signals`, { name: 'chat', append: true }];
  },
  async 'an appended signal with a dedup ID, to a job that is named by its own'(t) {
    await t.publish({ body: 1, dedupId: 'd' });
    return [
      'POST',
      `${ORDERS}/messages/dedup:d/signals`,
      { name: 'chat', append: true, dedupId: 's' },
    ];
  },
  async 'a cancellation'(t) {
    await t.publish({ body: 1 });
    return ['DELETE', `${ORDERS}/messages/1-1`];
  },
  async 'a redrive by ID'(t) {
    await bury(t);
    return ['POST', `${ORDERS}/dead/redrive`, { ids: ['1-1'] }];
  },
  async 'a replay'(t) {
    await complete(t);
    return ['POST', `${ORDERS}/messages/1-1/replay`, {}];
  },
  async 'a bulk deletion'(t) {
    await bury(t);
    return ['POST', `${ORDERS}/bulk`, { action: 'delete', state: 'dead' }];
  },
  async 'a bulk replay'(t) {
    await complete(t);
    return ['POST', `${ORDERS}/bulk`, { action: 'replay', state: 'completed' }];
  },
  'a bulk deletion without matches': () => [
    'POST',
    `${ORDERS}/bulk`,
    { action: 'delete', state: 'ready' },
  ],
  async 'a move'(t) {
    await t.publish({ body: 1 });
    await t.node.call('PUT', '/v1/topics/other', {});
    return ['POST', `${ORDERS}/moves`, { to: 'other' }];
  },
  async 'a schedule run'(t) {
    const schedule = { topic: 'orders', everyMs: 3_600_000, message: { body: 1 } };
    await t.node.call('PUT', '/v1/schedules/hourly', schedule);
    return ['POST', '/v1/schedules/hourly/run'];
  },
  'a flow': () => ['POST', '/v1/flows', { messages: [{ name: 'a', topic: 'orders', body: 1 }] }],
  async 'a conditional deletion of the topic'(t) {
    const { headers } = await t.node.call('GET', ORDERS);
    return ['DELETE', ORDERS, undefined, { 'If-Match': headers.etag }];
  },
};

/** What happens between the attempts, in this order. */
const CHANGES: ((t: TopicCalls) => Promise<unknown>)[] = [
  advance,
  (t) => t.node.call('PATCH', ORDERS, { retention: null, leaseMs: 5000 }),
  (t) => t.post('purge').then(async () => t.post('messages', { body: 'other' })),
  (t) => t.post('moves', { to: 'other', ratePerSecond: 1 }),
  (t) => t.node.call('DELETE', '/v1/schedules/hourly'),
  (t) => t.node.call('DELETE', ORDERS),
  (t) => t.node.call('PUT', ORDERS, {}).then(async () => t.publish({ body: 'new' })),
];

describe('a request that is repeated with its idempotency key', () => {
  it.each(Object.entries(REQUESTS))(
    'gets the original response and has no effect: %s',
    async (_, prepare) => {
      await using t = await TopicCalls.start(RETAINED);
      const { group } = t.node;
      const [method, path, body, head] = await prepare(t);
      const send = async () => {
        const { status, text } = await t.node.call(method, path, body, { ...head, ...KEY });
        return { status, body: json(text) };
      };
      const first = await send();
      expect(first.status).toBeLessThan(300);
      await group.run({ kind: 'set-budget', limits: INITIAL_BUDGET });
      for (const change of CHANGES) {
        group.nowMs += 10;
        await change(t);
        const stats = group.machine.stats('orders');
        expect(await send()).toEqual(first);
        expect(group.machine.stats('orders')).toEqual(stats);
      }
    },
  );

  it('waits for its purge, and then keeps the total', async () => {
    await using t = await TopicCalls.start();
    await t.publish({ messages: [{ body: 1 }, { body: 2 }, { body: 3 }] });
    await oneStepPerEntry(t);
    const purge = async (query = '') => json((await t.post(`purge${query}`, {}, KEY)).text);
    expect(await purge('?timeoutMs=200')).toEqual({ purged: 1, goesOn: true });
    await advance(t);
    expect(await purge()).toEqual({ purged: 3, goesOn: false });
    await t.publish({ messages: [{ body: 4 }, { body: 5 }] });
    await t.node.group.run({ kind: 'purge', topic: 'orders', state: 'all' });
    expect(await purge()).toEqual({ purged: 3, goesOn: false });
  });

  it('does not cancel a redrive that started after its purge', async () => {
    await using t = await TopicCalls.start();
    await t.post('purge', {}, KEY);
    await bury(t);
    await t.post('dead/redrive', { ratePerSecond: 1 });
    await t.post('purge', {}, KEY);
    expect(t.node.group.machine.ongoing('orders')?.redrive).toMatchObject({ remaining: 1 });
  });

  it('skips no message if the first attempt of a bulk step got no response', async () => {
    await using t = await TopicCalls.start();
    await bury(t);
    await oneStepPerEntry(t);
    const step = async (more: object, head = {}) =>
      json((await t.post('bulk', { action: 'delete', state: 'dead', ...more }, head)).text);
    t.node.group.behaviour = 'lose-track';
    expect(await step({}, KEY)).toMatchObject({ outcome: 'unknown' });
    t.node.group.behaviour = 'commit';
    const { changed, nextCursor: cursor } = await step({}, KEY);
    expect([changed, await step({ cursor })]).toMatchObject([1, { changed: 1, nextCursor: null }]);
  });

  it.each<[string, string, object, object]>([
    ['body', 'messages', { body: 2 }, {}],
    ['option header', 'messages', { body: 1 }, { 'RRMQ-Priority': '9' }],
    ['attribute header', 'messages', { body: 1 }, { 'RRMQ-Attribute-Region': 'eu' }],
    ['endpoint', 'bulk', { action: 'delete', state: 'dead' }, {}],
  ])('is rejected if it has another %s', async (_, path, body, head) => {
    await using t = await TopicCalls.start();
    await t.publish({ body: 1 }, KEY);
    expect(await refusal(t.post(path, body, { ...head, ...KEY }))).toEqual([422, 'key-reused']);
  });
});

describe('two tokens that use the same idempotency key', () => {
  it('each redrive their own topic', async () => {
    await using t = await JobCalls.start();
    for (const topic of ['orders', 'mails']) {
      await t.ok('POST', `topics/${topic}/messages`, { body: 1 });
      await t.fail(topic);
      const head = { ...KEY, ...(await bearerOf(t.node, `manage:${topic}`)) };
      const step = await t.ok('POST', 'bulk', { action: 'redrive', state: 'dead' }, head);
      expect(step['topics']).toEqual([{ topic, matched: 1, changed: 1 }]);
    }
  });

  it('publish one message', async () => {
    await using t = await JobCalls.start();
    for (const scope of ['publish:*', 'publish:orders'])
      await t.ok(
        'POST',
        'topics/orders/messages',
        { body: 1 },
        { ...KEY, ...(await bearerOf(t.node, scope)) },
      );
    expect(await t.get('topics/orders')).toMatchObject({ stats: { published: 1 } });
  });

  it('share a received message only if they have the same scopes', async () => {
    await using t = await JobCalls.start();
    const ids = [];
    for (const scope of ['receive:*', 'receive:orders', undefined, 'receive:*']) {
      await t.publish();
      const bearer = scope === undefined ? {} : await bearerOf(t.node, scope);
      ids.push((await t.receive('orders', { ...KEY, ...bearer }))?.id);
    }
    expect(ids).toEqual(['1-1', '1-2', '1-3', '1-1']);
  });
});

it('recognizes a retry whose result was stored before each token had its own keys', async () => {
  await using t = await JobCalls.start();
  await t.publish();
  const command = { kind: 'purge', topic: 'orders', state: 'all' } as const;
  await t.node.group.run({ kind: 'once', key: KEY['Idempotency-Key'], command });
  await t.publish();
  expect(await t.ok('POST', 'topics/orders/purge', { state: 'all' }, KEY)).toMatchObject({
    purged: 1,
  });
  expect(await t.state('topics/orders/messages/1-2')).toBe('ready');
});
