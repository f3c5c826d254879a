import { describe, expect, it } from '@jest/globals';
import { TopicCalls, bearerOf, json, refusal } from './support/v1-topic-calls.ts';

const PATH = '/v1/topics/a%2Fb/subscriptions/orders';

async function start(body?: object): Promise<[orders: TopicCalls, copies: TopicCalls]> {
  const orders = await TopicCalls.start();
  await orders.node.call('PUT', '/v1/topics/a%2Fb', {});
  if (body !== undefined) await orders.node.call('PUT', PATH, body);
  return [orders, new TopicCalls(orders.node, 'a/b')];
}

describe('subscriptions', () => {
  it('deliver a copy to a waiting receive, and count it', async () => {
    const [orders, copies] = await start({ filter: { country: 'de' } });
    await using _ = orders;
    const waiting = copies.receive({ waitMs: 20_000 });
    await orders.publish({ body: 'other', attributes: { country: 'fr' } });
    await orders.publish({ body: 'mine', attributes: { country: 'de' } });
    expect((await waiting).messages).toMatchObject([{ id: '2-1', body: 'mine' }]);
    expect(json((await copies.get('subscriptions')).text)).toEqual({
      sources: [
        {
          topic: 'a/b',
          source: 'orders',
          filter: { country: ['de'] },
          whenFull: 'refuse',
          etag: expect.any(String),
          copied: 1,
        },
      ],
      subscribers: [],
    });
  });

  it('match patterns, and report only the matching messages as blocked', async () => {
    const match = { body: { total: [{ numeric: ['>', 5] }] } };
    const [orders, copies] = await start({ match });
    await using _ = orders;
    const messages = [{ body: { total: 1 } }, { body: { total: 9 } }];
    await orders.post('messages', { messages });
    expect(json((await copies.get('subscriptions')).text)).toMatchObject({
      sources: [{ filter: {}, match, copied: 1 }],
    });
    await copies.post('pause', { publishing: true, receiving: true });
    expect(json((await orders.post('messages', { messages })).text)).toMatchObject({
      blocked: [1],
    });
    for (const body of [
      { match: {} },
      { match: { body: { a: [] } } },
      { deadLetterTo: 'orders' },
      { deadLetterTo: 'x', whenFull: 'refuse' },
    ])
      expect(json((await orders.node.call('PUT', PATH, body)).text)).toMatchObject({
        code: 'invalid-body',
      });
  });

  it('name the subscriber that blocks a publish', async () => {
    const [orders, copies] = await start({});
    await using _ = orders;
    await copies.post('pause', { publishing: true, receiving: true });
    const detail =
      'Nothing was published to topic "orders" because its subscriber "a/b" is paused. Resume the subscriber.';
    expect(json((await orders.post('messages', { body: 1 })).text)).toMatchObject({
      code: 'paused',
      detail,
    });
  });

  it.each([
    ['paused', 409],
    ['topic-full', 429],
  ])('list the messages that an indirect subscriber blocks with %s', async (code, status) => {
    const [orders] = await start({ filter: { country: 'de' } });
    await using _ = orders;
    await orders.node.call('PUT', '/v1/topics/refunds', { limits: { maxMessages: 1 } });
    const filter = { type: 'refund' };
    await orders.node.call('PUT', '/v1/topics/refunds/subscriptions/a%2Fb', { filter });
    if (code === 'paused')
      await new TopicCalls(orders.node, 'refunds').post('pause', {
        publishing: true,
        receiving: true,
      });
    const messages = ['fr refund', 'de refund', 'de order', 'de refund'].map((body) => ({
      body,
      attributes: { country: body.slice(0, 2), type: body.slice(3) },
    }));
    const reply = await orders.post('messages', { messages });
    expect(reply.status).toBe(status);
    expect(json(reply.text)).toMatchObject({ code, subscriber: 'refunds', blocked: [1, 3] });
  });

  it.each([
    ['text/plain', 'a file'],
    ['application/json', '{"body":"a file"}'],
    ['application/x-ndjson', '{"body":"a file"}\n'],
  ])('match attribute headers in any case, through a chain, for %s', async (type, text) => {
    const [orders] = await start({ filter: { eventType: 'created' } });
    await using _ = orders;
    await orders.node.call('PUT', '/v1/topics/scans', {});
    const filter = { Region: 'EU' };
    await orders.node.call('PUT', '/v1/topics/scans/subscriptions/a%2Fb', { filter });
    await orders.post('messages', Buffer.from(text), {
      'Content-Type': type,
      'RRMQ-Attribute-eventType': 'created',
      'rrmq-attribute-region': 'EU',
    });
    const { messages } = await new TopicCalls(orders.node, 'scans').receive();
    expect(messages.map(({ attributes }) => attributes)).toEqual([
      { eventtype: 'created', eventType: 'created', region: 'EU', Region: 'EU' },
    ]);
  });

  it('get all lines of an upload in order, even if a full batch exceeds the fan-out limit', async () => {
    const [{ node }, copies] = await start({});
    await using _ = node;
    for (let n = 0; n < 10; n += 1) {
      await node.call('PUT', `/v1/topics/t${n}`, {});
      await node.call('PUT', `/v1/topics/t${n}/subscriptions/orders`, {});
    }
    const bodies = Array.from({ length: 1000 }, (_each, n) => n);
    const lines = bodies.map((body) => JSON.stringify({ body })).join('\n');
    const type = { 'Content-Type': 'application/x-ndjson' };
    const { text } = await node.call('POST', '/v1/topics/orders/messages', `${lines}\n`, type);
    expect(json(text)).toEqual({ lines: 1000, published: 1000, duplicates: 0 });
    expect((await copies.receive({ max: 1000 })).messages.map(({ body }) => body)).toEqual(bodies);
  });

  it('require the receive scope for the source, and hide topics outside the scopes of the token', async () => {
    const [{ node }] = await start();
    await using _ = node;
    const own = await bearerOf(node, 'manage:a/b');
    expect(await refusal(node.call('PUT', PATH, {}, own))).toEqual([403, 'forbidden']);
    const both = await bearerOf(node, 'manage:a/b', 'publish:a/b', 'receive:orders');
    expect((await node.call('PUT', PATH, {}, both)).status).toBe(201);
    const list = async (bearer: typeof own) =>
      json((await node.call('GET', '/v1/topics/a%2Fb/subscriptions', undefined, bearer)).text);
    expect(await list(own)).toEqual({ sources: [], subscribers: [], incomplete: true });
    expect(await list(await bearerOf(node, 'publish:a/b'))).toEqual({
      sources: [],
      subscribers: [],
    });
    expect(await list(both)).not.toHaveProperty('incomplete');
  });

  it.each([
    [{ filter: { a: [] } }, 'filter.a must be a string'],
    [{ filter: { a: 'x'.repeat(4096) } }, 'at most 64 values and at most 4096 bytes'],
    [{ whenFull: 'drop' }, 'whenFull must be one of'],
  ])('reject an invalid body (%#)', async (body, words) => {
    const [{ node }] = await start();
    await using _ = node;
    expect(json((await node.call('PUT', PATH, body)).text)['detail']).toContain(words);
  });
});
