import { describe, expect, it } from '@jest/globals';
import { TopicCalls } from './support/v1-topic-calls.ts';

const HOUR_MS = 3_600_000;

/** Returns the value of a series of the topic `orders`, or of the series with the given labels. */
async function valueOf({ node }: TopicCalls, name: string, labels = 'topic="orders"') {
  const series = `${name}{${labels}} `;
  const lines = (await node.call('GET', '/metrics')).text.split('\n');
  return Number(lines.find((line) => line.startsWith(series))?.slice(series.length));
}

/** Starts a node whose log time is ahead of the clock, so that only the test advances the time. */
async function start(settings: object = {}) {
  const t = await TopicCalls.start(settings);
  const pass = async (ms: number): Promise<void> => {
    t.node.group.nowMs += ms;
    await t.node.group.run({ kind: 'advance' });
  };
  t.node.group.nowMs = Date.now() + HOUR_MS;
  return Object.assign(t, { pass });
}

describe('the age of the oldest ready message', () => {
  it('ignores a delay, a lease and a backoff', async () => {
    await using t = await start();
    const age = () => valueOf(t, 'rrmq_topic_oldest_ready_age_seconds');
    await t.publish({ body: 'reminder', delayMs: 24 * HOUR_MS });
    await t.pass(23 * HOUR_MS);
    expect(await age()).toBe(0);
    await t.pass(HOUR_MS);
    await t.pass(2000);
    expect(await age()).toBe(2);
    const [delivery] = (await t.receive()).messages;
    expect(await age()).toBe(0);
    await t.settle({ nack: [{ token: delivery?.token, delayMs: 60_000 }] });
    await t.pass(60_000);
    await t.pass(3000);
    expect(await age()).toBe(3);
    expect(await valueOf(t, 'rrmq_topic_oldest_message_age_seconds')).toBe(24 * 3600 + 65);
  });
});

describe('the wait time', () => {
  const totals = async (t: TopicCalls) => [
    await valueOf(t, 'rrmq_topic_wait_seconds_count'),
    await valueOf(t, 'rrmq_topic_wait_seconds_sum'),
  ];

  it.each([
    ['a receive request', (t: TopicCalls) => t.receive({ max: 1 })],
    ['the root API', (t: TopicCalls) => t.node.call('GET', '/message/orders')],
  ])('excludes a delay that ended during a backlog, with %s', async (_, take) => {
    await using t = await start();
    await t.publish({ messages: [{ body: 1 }, { body: 2, delayMs: 60_000 }] });
    await t.pass(60_000);
    await t.pass(1000);
    await take(t);
    expect(await totals(t)).toEqual([1, 61]);
    await take(t);
    expect(await totals(t)).toEqual([2, 62]);
  });

  it('counts a receive request once if it is repeated with its idempotency key', async () => {
    await using t = await start();
    await t.publish({ body: 1 });
    await t.pass(1000);
    const receive = async () => (await t.receive({}, { 'Idempotency-Key': 'k' })).messages.length;
    expect([await receive(), await receive()]).toEqual([1, 1]);
    expect(await totals(t)).toEqual([1, 1]);
  });
});

describe('the metrics that exempt a topic from alerts', () => {
  it('report no available messages while receiving is paused or the rate limit is reached', async () => {
    await using t = await start({ rate: { limit: 1, periodMs: 60_000 } });
    const available = () => valueOf(t, 'rrmq_topic_available_messages');
    await t.publish({ messages: [{ body: 1 }, { body: 2 }] });
    expect([await valueOf(t, 'rrmq_topic_limited'), await available()]).toEqual([1, 1]);
    await t.receive();
    expect(await available()).toBe(0);
    await t.pass(60_000);
    expect(await available()).toBeGreaterThan(0);
    await t.post('pause', { publishing: true, receiving: true });
    expect(await available()).toBe(0);
  });

  it('mark a topic for as long as another topic sends dead letters to it', async () => {
    await using t = await start();
    const isTarget = () => valueOf(t, 'rrmq_topic_dead_letter_target');
    await t.node.call('PUT', '/v1/topics/source', {});
    expect(await isTarget()).toBe(0);
    await t.node.call('PUT', '/v1/topics/source', { deadLetterTo: { topic: 'orders' } });
    expect(await isTarget()).toBe(1);
    await t.node.call('DELETE', '/v1/topics/source');
    expect(await isTarget()).toBe(0);
  });
});
