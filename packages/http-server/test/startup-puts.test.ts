import { describe, expect, it } from '@jest/globals';
import { TopicCalls, bearerOf, json, refusal } from './support/v1-topic-calls.ts';

const ORDERS = '/v1/topics/orders';
const HOURLY = '/v1/schedules/hourly';
const hourly = { topic: 'orders', everyMs: 3_600_000 };

describe('a put', () => {
  const stored = {
    maxFailures: 3,
    retention: { completedMs: 60_000, maxMessages: 9 },
    limits: { maxMessages: 50, maxBytes: 5000 },
    tags: { team: 'shop' },
  };

  it('keeps the omitted settings of a topic, and treats null as a value', async () => {
    await using t = await TopicCalls.start(stored);
    const body = { maxFailures: null, limits: { maxBytes: null }, retention: { maxMessages: 5 } };
    expect(json((await t.node.call('PUT', ORDERS, body)).text)['settings']).toMatchObject({
      maxFailures: null,
      retention: { completedMs: 60_000, maxMessages: 5 },
      limits: { maxMessages: 50, maxBytes: null },
      tags: { team: 'shop' },
    });
  });

  it('resets the omitted settings if it has If-Match', async () => {
    await using t = await TopicCalls.start(stored);
    const { settings } = json((await t.node.call('PUT', ORDERS, {}, { 'If-Match': '*' })).text);
    expect(settings).toMatchObject({ maxFailures: 10, limits: { maxMessages: null } });
    expect(settings).not.toHaveProperty('retention');
  });

  it('keeps the settings of a concurrent put', async () => {
    await using t = await TopicCalls.start();
    const bodies = [{ leaseMs: 7000 }, { maxFailures: 2 }, { concurrency: 4 }];
    await Promise.all(bodies.map(async (body) => t.node.call('PUT', '/v1/topics/new', body)));
    expect(t.node.group.machine.topic('new')?.settings).toMatchObject({
      leaseMs: 7000,
      maxFailures: 2,
      concurrency: 4,
    });
  });

  it('moves a schedule to another topic only if it has If-Match', async () => {
    await using t = await TopicCalls.start();
    await t.node.call('PUT', '/v1/topics/other', {});
    const put = (topic: string, head = {}) =>
      t.node.call('PUT', HOURLY, { ...hourly, topic }, head);
    const rivals = await Promise.all([put('orders'), put('other')]);
    expect(new Set(rivals.map(({ status }) => status))).toEqual(new Set([201, 412]));
    expect((await put('orders', { 'If-Match': '*' })).status).toBe(200);
    expect(await refusal(put('other'))).toEqual([412, 'schedule-exists']);
    const denied = await put('other', await bearerOf(t.node, 'manage:other', 'publish:other'));
    expect([denied.status, denied.text.includes('orders')]).toEqual([403, false]);
  });
});
