import { afterAll, afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { type RrmqClient, type StandardSchema, type Topic, connect } from '@rrmq/client';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import * as v from 'valibot';
import * as z from 'zod';

let cluster: TestCluster;
let client: RrmqClient;
let topics = 0;

beforeAll(async () => {
  cluster = await TestCluster.start(1);
  client = connect(cluster.urls);
});

afterEach(() => void jest.restoreAllMocks());

afterAll(async () => {
  await client.close();
  await cluster[Symbol.asyncDispose]();
});

async function newTopic(): Promise<string> {
  const name = `topic-${++topics}`;
  await client.topics.create(name, { backoff: { initialMs: 1, maxMs: 1 } });
  return name;
}

async function stored(name: string, state: 'all' | 'dead' = 'all') {
  const messages = [];
  for await (const message of client.topic(name).peek({ state })) messages.push(message);
  return messages;
}

type Orders = Topic<{ counts: number[] }, unknown, { counts: string[] }>;
type OrderSchema = StandardSchema<{ counts: string[] }, { counts: number[] }>;

const asyncCount = v.pipeAsync(
  v.string(),
  v.transformAsync(async (text) => Number(text)),
);

const schemas: [string, OrderSchema][] = [
  ['Zod', z.object({ counts: z.array(z.string().transform(Number)) })],
  ['Valibot', v.object({ counts: v.array(v.pipe(v.string(), v.transform(Number))) })],
  ['asynchronous Valibot', v.objectAsync({ counts: v.arrayAsync(asyncCount) })],
];

const INVALID = { counts: ['1', 2] } as { counts: string[] };

/** Each way of consuming returns the first body that it gets. */
const ways: [string, (topic: Orders) => Promise<unknown>][] = [
  [
    'a handler',
    async (topic) => {
      const bodies: unknown[] = [];
      await using _ = topic.consume(({ body }) => bodies.push(body));
      return await until('a body', () => bodies[0]);
    },
  ],
  [
    'a loop',
    async (topic) => {
      for await (const { body } of topic.consume()) return body;
      return undefined;
    },
  ],
  ['receive', async (topic) => (await topic.receive({ max: 2 }))[0]?.body],
];

describe.each(schemas)('a topic with a schema from %s', (_, schema) => {
  it('publishes nothing if a body is invalid, and names the field', async () => {
    const topic = client.topic(await newTopic(), { schema });
    const { id } = await topic.publish({ counts: ['1'] });
    const failure = (path: string) => ({
      code: 'invalid-body',
      outcome: 'none',
      message: expect.stringContaining(`schema of topic "${topic.name}". ${path}: Invalid`),
    });
    await expect(topic.publish(INVALID)).rejects.toMatchObject(failure('body.counts[1]'));
    await expect(
      topic.publishMany([{ body: { counts: [] } }, { body: INVALID }]),
    ).rejects.toMatchObject(failure('messages[1].body.counts[1]'));
    await expect(topic.change(id, { body: INVALID })).rejects.toMatchObject(
      failure('body.counts[1]'),
    );
    expect(await stored(topic.name)).toMatchObject([{ body: { counts: ['1'] } }]);
  });

  it.each(ways)('gives %s the output and dead-letters an invalid message', async (_way, first) => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const topic = client.topic(await newTopic(), { schema });
    await client.topic(topic.name).publish(INVALID);
    await topic.publishMany([{ body: { counts: ['7'] } }]);
    expect(await first(topic)).toEqual({ counts: [7] });
    const dead = await until('a dead letter', async () => (await stored(topic.name, 'dead'))[0]);
    expect(dead.body).toEqual(INVALID);
    expect(JSON.stringify(dead)).toContain('body.counts[1]: Invalid');
    expect(warn.mock.calls).toMatchObject([[expect.any(String), { code: 'RRMQ_INVALID_MESSAGE' }]]);
  });
});

describe('a topic with a schema', () => {
  it('infers the types of published and received bodies', async () => {
    const topic = client.topic(await newTopic(), { schema: z.string().transform(Number) });
    // @ts-expect-error The input is a string.
    await expect(topic.publish(7)).rejects.toThrow('expected string');
    await topic.publish('7');
    const [delivery] = await topic.receive();
    expect(delivery?.body satisfies number | undefined).toBe(7);
  });

  it('validates a body as consumers will see it', async () => {
    const name = await newTopic();
    const at = new Date(0);
    const strict = client.topic(name, { schema: z.object({ at: z.date() }) });
    await expect(strict.publish({ at })).rejects.toThrow('expected date, received string');
    const coercing = client.topic(name, { schema: z.object({ at: z.coerce.date() }) });
    await coercing.publish({ at });
    expect((await coercing.receive())[0]?.body).toEqual({ at });
  });

  it('keeps the order and content of publishes while validators wait, even past close', async () => {
    const name = await newTopic();
    const gates = new Map<number, () => void>();
    const schema = v.pipeAsync(
      v.object({ n: v.number() }),
      v.checkAsync(({ n }) => new Promise((resolve) => gates.set(n, () => resolve(n !== 2)))),
    );
    const producer = connect(cluster.urls);
    const body = { n: 0 };
    const results = Promise.allSettled(
      [1, 2, 3].map((n) =>
        producer.topic(name, { schema }).publish(Object.assign(body, { n }), { key: 'k' }),
      ),
    );
    const closed = producer.close();
    await until('all validations', () => gates.size === 3);
    for (const n of [3, 2, 1]) {
      gates.get(n)?.();
      await new Promise((resolve) => setImmediate(resolve));
    }
    await closed;
    const statuses = (await results).map(({ status }) => status);
    expect(statuses).toEqual(['fulfilled', 'rejected', 'fulfilled']);
    expect(await stored(name)).toMatchObject([{ body: { n: 1 } }, { body: { n: 3 } }]);
  });

  it('times out a publish whose validator hangs', async () => {
    const schema = v.pipeAsync(
      v.string(),
      v.checkAsync(() => new Promise(() => undefined)),
    );
    const publish = client.topic(await newTopic(), { schema }).publish('a', { timeoutMs: 20 });
    await expect(publish).rejects.toMatchObject({ code: 'timeout', outcome: 'none' });
  });

  it.each(ways)('retries a message for %s if the validator throws', async (_, first) => {
    jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    let calls = 0;
    const counts = v.transform<string[], number[]>((texts) => {
      if (++calls === 1) throw new Error('The database is down.');
      return texts.map(Number);
    });
    const schema = v.object({ counts: v.pipe(v.array(v.string()), counts) });
    const topic = client.topic(await newTopic(), { schema });
    await client.topic(topic.name).publish({ counts: ['7'] });
    expect(await until('a body', () => first(topic))).toEqual({ counts: [7] });
    expect(await stored(topic.name, 'dead')).toEqual([]);
  });
});
