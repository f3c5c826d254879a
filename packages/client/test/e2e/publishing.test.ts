import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RrmqClient, type Topic, connect } from '@rrmq/client';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';

/** Longer than any test, so a blocked publish never ends by itself. */
const TIMEOUT_MS = 600_000;

let cluster: TestCluster;
let client: RrmqClient;
let requests = 0;

beforeAll(async () => {
  cluster = await TestCluster.start(1);
  const onRequest = (): number => requests++;
  client = connect(cluster.urls, { timeoutMs: TIMEOUT_MS, retryDelayMsMax: 50, onRequest });
});

afterAll(async () => {
  await client.close();
  await cluster[Symbol.asyncDispose]();
});

/** Creates a source topic, and a paused subscriber named `source-type` for each type. */
async function sourceWithPaused(source: string, ...types: string[]): Promise<Topic<string>> {
  await client.topics.create(source);
  for (const type of types) {
    await client.topics.create(`${source}-${type}`);
    await client.topics.subscribe(`${source}-${type}`, source, { filter: { type } });
    await client.topics.pause(`${source}-${type}`, { only: 'publishing' });
  }
  return client.topic(source);
}

async function bodiesOf(topic: Topic<string>): Promise<string[]> {
  const bodies: string[] = [];
  for await (const { body } of topic.peek()) bodies.push(body);
  return bodies;
}

const REFUND = { attributes: { type: 'refund' } };

describe('a blocked subscriber', () => {
  it('does not delay the other messages of a batch, however many it blocks', async () => {
    const topic = await sourceWithPaused('mixed', 'refund');
    const publish = (type: string, index: number): Promise<unknown> =>
      topic.publish(type, { attributes: { type, index: String(index) } });
    const before = requests;
    const pairs = Array.from({ length: 400 }, (_, index) => ({
      refund: publish('refund', index),
      order: publish('order', index),
    }));
    await Promise.all(pairs.map(({ order }) => order));
    expect(requests - before).toBeLessThan(100);
    await topic.publish('later');
    expect(await bodiesOf(topic)).toHaveLength(401);
    await client.topics.resume('mixed-refund');
    await Promise.all(pairs.map(({ refund }) => refund));
    expect(await bodiesOf(topic)).toHaveLength(801);
  });

  it('holds back later messages with the same key, and no others', async () => {
    const topic = await sourceWithPaused('keyed', 'refund');
    const held = [
      topic.publish('a1', { ...REFUND, key: 'a' }),
      topic.publishMany([
        { body: 'a2', key: 'a' },
        { body: 'c1', key: 'c' },
      ]),
    ];
    await topic.publish('b1', { key: 'b' });
    held.push(topic.publish('c2', { key: 'c', dedupId: 'c2' }));
    await topic.publish('b2', { key: 'b' });
    await client.topics.resume('keyed-refund');
    await Promise.all(held);
    expect(await bodiesOf(topic)).toEqual(['b1', 'b2', 'a1', 'a2', 'c1', 'c2']);
  });

  it('does not delay a subscriber that has room again', async () => {
    const topic = await sourceWithPaused('two', 'refund', 'mail');
    await client.topics.update('two-mail', { limits: { maxMessages: 1 } });
    await client.topics.resume('two-mail');
    const stop = new AbortController();
    const refund = topic.publish('refund', { ...REFUND, signal: stop.signal }).catch(String);
    const mails = ['m1', 'm2', 'm3'].map((body) =>
      topic.publish(body, { attributes: { type: 'mail' } }),
    );
    await topic.publish('order');
    const consumer = client.topic('two-mail').consume(() => undefined);
    await Promise.all(mails);
    await consumer.stop();
    stop.abort();
    expect(await refund).toContain('aborted');
    expect(await bodiesOf(topic)).toEqual(['order', 'm1', 'm2', 'm3']);
  });

  it('is named by the error of a publish that times out behind another', async () => {
    const topic = await sourceWithPaused('late', 'refund');
    const first = topic.publish('first', REFUND);
    await topic.publish('order');
    await expect(topic.publish('second', { ...REFUND, timeoutMs: 1500 })).rejects.toMatchObject({
      code: 'paused',
      outcome: 'none',
      message: expect.stringContaining('subscriber "late-refund" is paused'),
    });
    await client.topics.resume('late-refund');
    await first;
  });

  it('holds back all later messages of an ordered client', async () => {
    const topic = await sourceWithPaused('ordered', 'refund');
    let retries = 0;
    const options = { ordered: true, timeoutMs: TIMEOUT_MS, onRetry: () => retries++ };
    await using ordered = connect(cluster.urls, options);
    const both = [
      ordered.topic('ordered').publish('refund', REFUND),
      ordered.topic('ordered').publish('order'),
    ];
    await until('a retry', () => retries > 0);
    await client.topics.resume('ordered-refund');
    await Promise.all(both);
    expect(await bodiesOf(topic)).toEqual(['refund', 'order']);
  });
});

it('A nack with a misspelled delay throws and leaves the message leased', async () => {
  await client.topics.create('nacked');
  await client.topic('nacked').publish(1);
  const [delivery] = await client.topic('nacked').receive();
  const options: object = { delay: 60_000 };
  expect(() => delivery?.nack(options)).toThrow('Did you mean "delayMs"');
  expect((await client.topics.get('nacked')).stats.leased).toBe(1);
});

const SCHEDULE = { topic: 'strict', everyMs: 1000, message: { body: 1 } };

it.each<[string, (extra: object) => Promise<unknown>]>([
  ['topic settings', (extra) => client.topics.put('strict', extra)],
  ['a purge', (extra) => client.topics.purge('strict', extra)],
  ['a subscription', (extra) => client.topics.subscribe('strict', 'other', extra)],
  ['a redrive', (extra) => client.topic('strict').deadLetters.redrive(extra)],
  ['a change', (extra) => client.topic('strict').change('1-1', { priority: 1, ...extra })],
  ['a schedule', (extra) => client.schedules.put('s', { ...SCHEDULE, ...extra })],
  [
    'a scheduled message',
    (extra) => client.schedules.put('s', { ...SCHEDULE, message: { body: 1, ...extra } }),
  ],
  ['a token', (extra) => client.tokens.create({ name: 't', scopes: ['admin'], ...extra })],
])('An unknown field in %s is rejected by name', async (_, call) => {
  await expect(call({ delay: 5 })).rejects.toMatchObject({
    code: 'invalid-body',
    message: expect.stringContaining('"delay"'),
  });
});
