import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RrmqClient, type Topic, connect } from '@rrmq/client';
import { TestCluster } from '@rrmq/test-support/test-cluster';

const MIB = 1024 * 1024;
const [FULL, LARGE] = [Buffer.alloc(8 * MIB, 0xfe), Buffer.alloc(7 * MIB, 0xfd)];

let cluster: TestCluster;
let client: RrmqClient;
let topics = 0;

beforeAll(async () => {
  cluster = await TestCluster.start(1);
  client = connect(cluster.urls, { timeoutMs: 120_000 });
});

afterAll(async () => {
  await client.close();
  await cluster[Symbol.asyncDispose]();
});

async function createTopic(): Promise<Topic> {
  const { name } = await client.topics.create(`t${++topics}`, { retention: { maxMessages: 5 } });
  return client.topic(name);
}

async function receiveFrom(topic: Topic) {
  const [job] = await topic.receive({ waitMs: 50_000 });
  if (job === undefined) throw new Error('The topic has no message.');
  return job;
}

describe('a large binary body', () => {
  it.each<[string, Buffer, (topic: Topic, body: Buffer) => Promise<unknown>]>([
    ['the first publish of a client', FULL, (topic, body) => topic.publish(body, { key: 'k' })],
    ['publishMany', FULL, (topic, body) => topic.publishMany([{ body }, { body: 1 }])],
    ['a flow', FULL, (topic, body) => client.flows.publish([{ name: 'a', topic, body }])],
    ['an update', FULL, async (topic, body) => topic.change((await topic.publish(1)).id, { body })],
    [
      'an update under a lease',
      FULL,
      async (topic, body) => {
        await topic.publish(1);
        const job = await receiveFrom(topic);
        await job.update({ body });
        await job.release();
      },
    ],
    [
      'a follow-up message',
      LARGE,
      async (topic, body) => {
        await topic.publish(1);
        await (await receiveFrom(topic)).ack({ publish: [{ topic, body }] });
      },
    ],
  ])('arrives unchanged through %s', async (_, body, send) => {
    const topic = await createTopic();
    await send(topic, body);
    const job = await receiveFrom(topic);
    expect(body.equals(job.body as Buffer)).toBe(true);
    expect(body.equals((await topic.message(job.id)).body as Buffer)).toBe(true);
  });

  it('reaches a child through publishAndWait', async () => {
    const [parent, child] = [await createTopic(), await createTopic()];
    const children = child.consume(({ body }) => FULL.equals(body as Buffer));
    await using _ = parent.consume((job) => job.call('check', child, job.body));
    expect(await parent.publishAndWait(FULL)).toBe(true);
    await children.stop();
  });

  it.each(
    [
      [Buffer.alloc(8 * MIB + 1), 'The body is 8388609 bytes, but the limit is 8388608.'],
      ['"'.repeat(4 * MIB), 'The body is 8388610 bytes as JSON, but the limit is 8388608.'],
    ].map(([body, text]) => ({ body, text })),
  )('is refused with "$text"', async ({ body, text }) => {
    const topic = await createTopic();
    await expect(topic.publish(body)).rejects.toThrow(String(text));
    await expect(topic.publishMany([{ body: 1 }, { body }])).rejects.toThrow(String(text));
    expect((await client.topics.get(topic.name)).stats.published).toBe(0);
  });
});
