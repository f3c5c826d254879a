import { describe, expect, it } from '@jest/globals';
import { startNode } from './support/node-under-test.ts';
import { TopicCalls, bearerOf, json, refusal } from './support/v1-topic-calls.ts';

/** Starts a node on which `orders` dead-letters into `failed` after one failure. */
async function start(): Promise<TopicCalls & { failed: TopicCalls }> {
  const node = await startNode();
  await node.call('PUT', '/v1/topics/failed', {});
  await node.call('PUT', '/v1/topics/orders', {
    maxFailures: 1,
    deadLetterTo: { topic: 'failed' },
  });
  return Object.assign(new TopicCalls(node, 'orders'), { failed: new TopicCalls(node, 'failed') });
}

async function advance({ node: { group } }: TopicCalls, ms = 0): Promise<void> {
  group.nowMs += ms;
  await group.run({ kind: 'advance' });
}

const movesOf = async (topic: TopicCalls) => json((await topic.get('moves')).text)['moves'];

describe('a dead-letter topic', () => {
  it('shows the origin of a message, which a move task returns without it', async () => {
    await using t = await start();
    const typedAttributes = { total: { type: 'Number', value: '12.5' } };
    const [published] = await t.publish({ body: 1, key: 'k', typedAttributes });
    t.node.group.nowMs += 1000;
    const { messages } = await t.receive();
    await t.settle({ tokens: messages.map(({ token }) => token), reason: 'no stock' }, 'nack');
    const origin = {
      topic: 'orders',
      id: published?.id,
      publishedAt: '2026-01-01T00:00:00.000Z',
      deliveries: 1,
      firstDeliveredAt: '2026-01-01T00:00:01.000Z',
      reason: 'no stock',
    };
    const [delivery] = (await t.failed.receive({}, { Prefer: 'return=minimal' })).messages;
    expect(delivery).toMatchObject({ body: 1, key: 'k', typedAttributes, origin });
    await t.failed.settle({ release: [delivery?.token] });
    expect(json((await t.failed.get('export')).text)).toMatchObject({ typedAttributes, origin });

    const started = await t.failed.post('moves');
    expect([started.status, json(started.text)]).toMatchObject([201, { number: 1, total: 1 }]);
    await advance(t);
    expect(await movesOf(t.failed)).toMatchObject([{ state: 'completed', moved: 1 }]);
    const [returned] = (await t.receive()).messages;
    expect(returned).toMatchObject({ body: 1, typedAttributes, failures: 0 });
    expect(returned).not.toHaveProperty('origin');
  });

  it.each([
    ['PUT', 'orders', { deadLetterTo: { topic: 'orders' } }],
    ['PATCH', 'orders', { deadLetterTo: { topic: 'orders' } }],
    ['POST', 'orders/moves', { to: 'orders' }],
  ])('cannot be the topic itself in %s %s', async (method, path, body) => {
    await using t = await start();
    const answer = t.node.call(method, `/v1/topics/${path}`, body);
    expect(await refusal(answer)).toEqual([400, 'invalid-body']);
  });
});

describe('a move task', () => {
  it('keeps its rate, starts once per idempotency key and can be cancelled', async () => {
    await using t = await start();
    await t.failed.publish({ messages: [1, 2, 3].map((body) => ({ body })) });
    const request = { to: 'orders', ratePerSecond: 1 };
    const post = () => t.failed.post('moves', request, { 'Idempotency-Key': 'k' });
    expect([(await post()).status, (await post()).status]).toEqual([201, 201]);
    expect(json((await t.failed.post('moves')).text)['detail']).toContain('/failed/moves');
    await advance(t);
    const { text } = await t.node.call('DELETE', '/v1/topics/failed/moves');
    expect(json(text)).toMatchObject({ ...request, state: 'cancelled', total: 3, moved: 1 });
    await advance(t, 5000);
    expect(await movesOf(t.failed)).toEqual([json(text)]);
    expect((await t.receive()).messages).toMatchObject([{ body: 1 }]);
  });

  it('reports why it failed and leaves the message in place', async () => {
    await using t = await start();
    await t.failed.publish({ body: 1 });
    await t.failed.post('moves');
    await advance(t);
    expect(await movesOf(t.failed)).toMatchObject([{ state: 'failed', failure: 'no-origin' }]);
    expect((await t.failed.receive()).messages).toMatchObject([{ body: 1 }]);
  });
});

describe('a client token', () => {
  const own = ['manage:failed', 'receive:failed'];
  const setting = { deadLetterTo: { topic: 'orders' } };

  it.each([
    ['PUT', 'failed', setting, 200],
    ['PUT', 'failed?dryRun=true', setting, 200],
    ['PATCH', 'failed', setting, 200],
    ['POST', 'failed/moves', { to: 'orders' }, 201],
  ])('needs to receive and publish for %s %s', async (method, path, body, status) => {
    await using t = await start();
    const statusWith = async (...scopes: string[]) =>
      (await t.node.call(method, `/v1/topics/${path}`, body, await bearerOf(t.node, ...scopes)))
        .status;
    expect(await statusWith(...own, 'manage:orders')).toBe(403);
    expect(await statusWith('manage:failed', 'publish:orders')).toBe(403);
    expect(await statusWith(...own, 'publish:orders')).toBe(status);
  });

  it('needs publish:* to return messages to their origin', async () => {
    await using t = await start();
    const post = async (scope: string) =>
      (await t.failed.post('moves', {}, await bearerOf(t.node, ...own, scope))).status;
    expect([await post('publish:ord*'), await post('publish:*')]).toEqual([403, 201]);
  });

  it('needs only the manage scope to keep an existing dead-letter topic', async () => {
    await using t = await start();
    const head = await bearerOf(t.node, 'manage:orders');
    const { text } = await t.node.call('PATCH', '/v1/topics/orders', { leaseMs: 5000 }, head);
    expect(json(text)['settings']).toMatchObject({ deadLetterTo: { topic: 'failed' } });
  });
});
