import { describe, expect, it } from '@jest/globals';
import { TopicCalls, json } from './support/v1-topic-calls.ts';

const type = { 'Content-Type': 'application/json' };

const patch = (t: TopicCalls, body: unknown, head: object = {}) =>
  t.node.call('PATCH', '/v1/topics/orders/messages/1-1', body, { ...type, ...head });

describe('PATCH /v1/topics/{topic}/messages/{id}', () => {
  it('keeps a new body byte for byte, and leaves omitted fields unchanged', async () => {
    await using t = await TopicCalls.start();
    await t.publish({ body: 1, key: 'k', priority: 7, ttlMs: 5000, attributes: { a: 'b' } });
    const before = await t.message('1-1');
    await patch(t, '{"body":{ "n": 9007199254740993 }}');
    expect((await t.get('messages/1-1')).text).toContain('"body":{ "n": 9007199254740993 }');
    expect({ ...(await t.message('1-1')), body: 1 }).toEqual(before);
  });

  it('accepts bytes, a null body, empty attributes and a null TTL', async () => {
    await using t = await TopicCalls.start();
    await t.publish({ body: 1, ttlMs: 5000, attributes: { a: 'b' } });
    await patch(t, { bodyBase64: 'AAE=', contentType: 'image/png', attributes: {}, ttlMs: null });
    const { bodyBase64, contentType, attributes, expiresAt } = await t.message('1-1');
    expect([bodyBase64, contentType, attributes, expiresAt]).toEqual([
      'AAE=',
      'image/png',
      {},
      undefined,
    ]);
    await patch(t, { body: null });
    expect(await t.message('1-1')).toMatchObject({ body: null, contentType: 'application/json' });
  });

  it('gives a delayed message to a waiting receive, and can be retried with an idempotency key', async () => {
    await using t = await TopicCalls.start();
    await t.publish({ body: 1, delayMs: 3_600_000 });
    const waiting = t.receive({ waitMs: 20_000 });
    const now = () => patch(t, { delayMs: 0 }, { 'Idempotency-Key': 'k' });
    await now();
    expect((await waiting).messages).toMatchObject([{ id: '1-1' }]);
    expect([(await now()).status, (await patch(t, { delayMs: 0 })).status]).toEqual([200, 409]);
  });

  it.each([
    [{}, 'must contain at least one field'],
    [{ key: 'k' }, 'has an unknown field: "key"'],
    [{ contentType: 'text/plain' }, 'body or bodyBase64'],
    [{ delayMs: 1, deliverAt: '2030-01-01T00:00:00Z' }, 'cannot be combined with delayMs'],
    [{ deliverAt: '2999-01-01T00:00:00Z' }, 'deliverAt must be at most'],
    [{ bodyBase64: 'ew==', contentType: 'application/json' }, 'must contain valid UTF-8 JSON'],
  ])('rejects %j', async (body, words) => {
    await using t = await TopicCalls.start();
    await t.publish({ body: 1 });
    expect(json((await patch(t, body)).text)['detail']).toContain(words);
  });
});
