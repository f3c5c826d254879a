import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { JobFailed, type RrmqClient, type Topic, connect, defineTopic } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { PATIENCE_MS } from '@rrmq/test-support/until';
import * as z from 'zod';
import { encodeTyped, restoreTypes } from '../../src/messages/result-types.ts';

const AT = new Date('2030-01-02T03:04:05.006Z');
const WAIT = { timeoutMs: PATIENCE_MS };
const RICH = { at: AT, prices: new Map([[7, new Set([AT])]]), file: new Uint8Array([0, 255]) };

let queue: EmbeddedQueue;
let client: RrmqClient;
let topics = 0;

async function newTopic(): Promise<Topic> {
  const settings = { retention: { maxMessages: 10 }, maxFailures: 1 };
  return client.topic((await client.topics.create(`t${++topics}`, settings)).name);
}

beforeAll(async () => {
  queue = await startEmbedded();
});
beforeEach(() => {
  client = connect(queue.url);
});
afterEach(() => client.close());
afterAll(() => queue.close());

function roundTrip(value: unknown): unknown {
  const { json, resultTypes } = encodeTyped(value);
  return restoreTypes({ result: JSON.parse(json), resultTypes });
}

describe('the types of a result', () => {
  it.each([
    ['a date beside its text', [AT.toISOString(), AT, { skipped: undefined, 2: AT, 1: 'a' }]],
    [
      'a map with any keys',
      new Map<unknown, unknown>([
        [AT, 1n],
        [2n, undefined],
        [{ a: AT }, null],
      ]),
    ],
    ['nested sets', new Set([new Set([AT]), undefined, 5n])],
    ['a part of a buffer', new Uint8Array([1, 2, 3]).subarray(1)],
    ['a Buffer', { file: Buffer.from('abc') }],
    ['other binary data', [new Float32Array([1.5]), new ArrayBuffer(2)]],
  ])('restore %s', (_, value) => {
    expect(roundTrip(value)).toEqual(value);
  });

  it('leave the JSON as it is, and take no space if it is plain', () => {
    expect(encodeTyped({ a: [1, 'b'], c: undefined })).toEqual({ json: '{"a":[1,"b"]}' });
    expect(encodeTyped([undefined, AT, AT])).toEqual({
      json: JSON.stringify([null, AT, AT]),
      resultTypes: { js: { Date: [2, 1] } },
    });
  });

  it('neither pollute a prototype nor name a class', () => {
    const result: unknown = JSON.parse('{"__proto__":{"at":"2030-01-01"},"code":"1"}');
    const restored = restoreTypes({ result, resultTypes: { js: { Date: [2], Function: [3] } } });
    expect(Object.getPrototypeOf(restored)).toBe(Object.prototype);
    expect(Object.values(restored as object)).toEqual([{ at: new Date('2030-01-01') }, '1']);
  });

  it('reach every reader of a job', async () => {
    const [topic, child, last] = [await newTopic(), await newTopic(), await newTopic()];
    child.consume((job) => job.ack({ result: RICH }));
    topic.consume(async (job) => {
      const own: typeof RICH = await job.step('own', () => RICH);
      return [own, await job.call('one', child, 1), ...(await job.callMany('many', child, [1]))];
    });
    last.consume((job) => job.results());
    const all = [RICH, RICH, RICH];
    expect(await topic.publishAndWait(1, WAIT)).toEqual(all);
    const { id } = await topic.publish(2);
    expect(await topic.waitFor(id, WAIT)).toEqual(all);
    const message = await topic.message(id);
    expect([message.result, message.droppedResult]).toEqual([all, undefined]);
    for await (const status of topic.watch(id)) expect(status.result).toEqual(all);
    const flow = await client.flows.publish([
      { name: 'a', topic: child, body: 1 },
      { name: 'b', topic: last, body: 2, after: ['a'] },
    ]);
    await client.flows.wait(flow.id, WAIT);
    expect((await client.flows.step(flow.id, 'b')).result).toEqual({ a: RICH });
  });

  it('do not count toward the limit on its size', async () => {
    const topic = await newTopic();
    // The JSON has exactly 8 MiB.
    const dates = ['x'.repeat(2 ** 23 - 31), AT];
    topic.consume((job) => job.step('dates', () => dates));
    expect(((await topic.publishAndWait(1, WAIT)) as Date[]).at(-1)).toEqual(AT);
  });

  it.each([
    ['the value', z.date()],
    ['its JSON', z.iso.datetime().transform((text) => new Date(text))],
  ])('satisfy a schema for %s', async (_, result: z.ZodType<Date>) => {
    const child = client.topic(defineTopic((await newTopic()).name, { result }));
    const topic = await newTopic();
    child.consume(() => AT);
    topic.consume((job) => job.call('child', child, 1));
    expect(await child.publishAndWait(1, WAIT)).toEqual(AT);
    expect(await topic.publishAndWait(1, WAIT)).toEqual(AT);
  });
});

describe('a step without a value', () => {
  it('makes its job a dead letter after a use, even if a catch block acks the job', async () => {
    const topic = await newTopic();
    topic.consume(
      async (job) => {
        const response = await job.step('charge', () => new Response('paid'));
        try {
          return (response as Response).ok;
        } catch {
          return job.ack({ result: false });
        }
      },
      { onError: () => undefined },
    );
    const failure = topic.publishAndWait(1, WAIT);
    await expect(failure).rejects.toThrow(JobFailed);
    await expect(failure).rejects.toThrow('step "charge", which has succeeded');
  });

  it('is recorded if the results of the job have reached their total', async () => {
    const topic = await newTopic();
    let runs = 0;
    topic.consume(async (job) => {
      for (let at = 0; at < 66; at++)
        await job.step(`${at}`, () => `${++runs}`.padEnd(2 ** 20 - 2));
    });
    await topic.publishAndWait(1, WAIT);
    expect(runs).toBe(66);
  });
});
