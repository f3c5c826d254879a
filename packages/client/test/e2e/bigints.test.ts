import { afterAll, afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { type RrmqClient, type Topic, connect } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import * as z from 'zod';
import { problem } from '../support/v1-node.ts';

const VALUE = { id: 1234567890123456789n };

let queue: EmbeddedQueue;
let client: RrmqClient;
let topics = 0;

beforeAll(async () => {
  queue = await startEmbedded();
  client = connect(queue.url);
});
afterEach(() => void jest.restoreAllMocks());
afterAll(async () => {
  await client.close();
  await queue.close();
});

async function createTopic(): Promise<Topic> {
  const name = `topic-${++topics}`;
  await client.topics.ensure(name, { maxFailures: 1, retention: { completedMs: 60_000 } });
  return client.topic(name);
}

async function collect<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}

describe('a 64-bit integer keeps its digits', () => {
  it.each([0, 5000])('in a body with %d more characters, and in its result', async (length) => {
    const topic = await createTopic();
    const body = { ...VALUE, text: 'a'.repeat(length) };
    const receipts = await topic.publishMany([{ body }, { body }, { body }]);
    expect(await client.pop(topic.name)).toEqual(body);
    const [delivery] = await topic.receive();
    await delivery?.ack({ result: delivery.body });
    await using _ = topic.consume((job) => job.body);
    const results = [
      ...receipts.slice(1).map(({ id }) => topic.waitFor(id)),
      ...[1, 2, 3].map(() => topic.publishAndWait(body)),
    ];
    for (const result of await Promise.all(results)) expect(result).toEqual(body);
  });

  it('in a batch that the client must split', async () => {
    const topic = await createTopic();
    let requests = 0;
    using proxy = await new TestProxy(queue.url).listen();
    proxy.intercept = async ({ path, response, forward, respond }) => {
      if (path === '/v1/cluster') return response.writeHead(404).end();
      if (path.includes('/messages') && requests++ === 0)
        return problem(response, 'too-many-copies');
      return respond(await forward());
    };
    await using producer = connect(proxy.url);
    await producer.topic(topic.name).publishMany([{ body: VALUE }, { body: VALUE }]);
    expect(requests).toBe(3);
    expect((await collect(topic.peek())).map(({ body }) => body)).toEqual([VALUE, VALUE]);
  });

  it('in progress, output, follow-ups and changes', async () => {
    const [topic, next] = [await createTopic(), await createTopic()];
    const { id } = await topic.publish(0);
    await topic.change(id, { body: VALUE });
    await using _ = topic.consume(async (job) => {
      await job.update({ body: [job.body] });
      await job.progress(job.body);
      job.emit(job.body);
      job.publish(next, job.body);
      return job.body;
    });
    expect((await collect(topic.watch(id))).at(-1)).toMatchObject({ result: VALUE });
    expect(await collect(topic.output(id))).toMatchObject([{ value: VALUE }]);
    expect(await topic.message(id)).toMatchObject({ body: [VALUE], progress: VALUE });
    expect(await collect(next.peek())).toMatchObject([{ body: VALUE }]);
  });

  it('in schedules and flows', async () => {
    const topic = await createTopic();
    await client.schedules.put('s', { topic, cron: '0 9 1 1 *', message: { body: VALUE } });
    expect((await client.schedules.get('s')).message.body).toEqual(VALUE);
    await client.schedules.run('s');
    expect(await topic.receive()).toMatchObject([{ body: VALUE }]);
    await using _ = topic.consume(async (job) => job.body ?? (await job.results()));
    const { id } = await client.flows.publish([
      { name: 'a', topic, body: VALUE },
      { name: 'b', topic, body: null, after: ['a'] },
    ]);
    await client.flows.wait(id);
    expect(await client.flows.step(id, 'b')).toMatchObject({ result: { a: VALUE } });
  });

  it('in steps, their errors, children and signals, also after a resume in another client', async () => {
    const [topic, child] = [await createTopic(), await createTopic()];
    await using _ = child.consume((job) => job.body);
    const seen: unknown[] = [];
    const fail = (): never => {
      throw Object.assign(new Error('No tea'), VALUE);
    };
    const { id } = await topic.publish(0);
    for (const isLast of [false, true]) {
      await using own = connect(queue.url);
      own.topic(topic.name).consume(
        async (job) => {
          seen.push(await job.step('a', () => VALUE), await job.call('b', child, VALUE));
          seen.push(await job.step('c', fail).catch((error: typeof VALUE) => ({ id: error.id })));
          return job.waitForSignal('go');
        },
        { onError: () => undefined },
      );
      if (isLast) await topic.signal(id, 'go', VALUE);
      await queue.idle({ topics: [topic, child] });
    }
    expect(await topic.waitFor(id)).toEqual(VALUE);
    expect(seen.length).toBeGreaterThanOrEqual(6);
    for (const each of seen) expect(each).toEqual(VALUE);
  });
});

it('bigints: false rounds a 64-bit integer', async () => {
  const { name } = await createTopic();
  await using rounding = connect(queue.url, { bigints: false });
  const topic = rounding.topic(name);
  topic.consume(async (job) =>
    [job.body, await job.step('a', () => VALUE)].map((each) => JSON.stringify(each)),
  );
  expect(await topic.publishAndWait(VALUE)).toEqual(Array(2).fill('{"id":1234567890123456800}'));
});

it('a handler that fails on a bigint is told of the option', async () => {
  const { calls } = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined).mock;
  const [topic, checked] = [await createTopic(), await createTopic()];
  const options = { onError: () => undefined };
  await using _ = topic.consume(({ body }) => new Error(JSON.stringify(body)), options);
  client
    .topic(checked.name, { schema: z.object({ id: z.number() }) })
    .consume(() => undefined, options);
  const readReason = async (target: Topic, body: unknown): Promise<string | undefined> => {
    const { id } = await target.publish(body);
    await target.waitFor(id).catch(() => undefined);
    return (await target.message(id)).history.at(-1)?.reason;
  };
  expect(await readReason(topic, VALUE)).toContain('bigints: false');
  expect(await readReason(checked, VALUE)).toContain('bigints: false');
  expect(await readReason(topic, { id: 1 })).not.toContain('bigints: false');
  expect(calls).toMatchObject([[expect.any(String), { code: 'RRMQ_BIGINT' }]]);
});

it('a subscription refuses a pattern that would match other integers', async () => {
  const match = { body: { id: [VALUE.id] } };
  await expect(client.topics.subscribe('a', 'b', { match })).rejects.toThrow('nearby integers');
});

it.each(['key', 'dedupId'])('a bigint as %s gets the same error as a number', async (name) => {
  const topic = await createTopic();
  for (const value of [7, VALUE.id])
    await expect(topic.publish(1, { [name]: value })).rejects.toMatchObject({
      code: 'invalid-body',
      message: expect.stringContaining(name),
    });
});

it('a bigint is a valid key if the application converts it to JSON as text', async () => {
  const topic = await createTopic();
  const key: unknown = VALUE.id;
  Reflect.set(BigInt.prototype, 'toJSON', function (this: bigint) {
    return String(this);
  });
  try {
    const { id } = await topic.publish(1, { key: key as string });
    expect((await topic.message(id)).key).toBe('1234567890123456789');
  } finally {
    Reflect.deleteProperty(BigInt.prototype, 'toJSON');
  }
});
