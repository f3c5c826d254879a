import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { type Delivery, type RrmqClient, connect } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import { encodeResult } from '../../src/messages/json-value.ts';

const LARGEST = Buffer.alloc(2 ** 23, 255);
const WAIT = { timeoutMs: PATIENCE_MS };
const RETAINED = { retention: { maxMessages: 10 } };

let queue: EmbeddedQueue;
let client: RrmqClient;

beforeAll(async () => {
  queue = await startEmbedded();
  client = connect(queue.url);
});
afterAll(async () => {
  await client.close();
  await queue.close();
});

it('counts bytes with their own size', () => {
  expect(() => encodeResult(Buffer.alloc(2 ** 23 + 1))).toThrow(
    'The result is 8388609 bytes, but the limit is 8388608.',
  );
});

it('refuses a result whose types do not fit beside it', () => {
  const parts = Array.from({ length: 14_900 }, () => new Uint8Array(1));
  const value = [LARGEST.subarray(30_000), ...parts];
  expect(() => encodeResult(value)).toThrow('The result with its types is');
});

it('passes the largest body through a flow, beside a follow-up message', async () => {
  await client.topics.create('flows', RETAINED);
  await client.topics.create('next');
  await using _ = client.topic('flows').consume(async (job) => {
    if (job.flow?.step === 'b') return (await job.results())['a'];
    job.publish('next', 'follow-up');
    return LARGEST;
  });
  const { id } = await client.flows.publish([
    { name: 'a', topic: 'flows', body: 1 },
    { name: 'b', topic: 'flows', body: 2, after: ['a'] },
  ]);
  await client.flows.wait(id, WAIT);
  expect(LARGEST.equals((await client.flows.step(id, 'b')).result as Buffer)).toBe(true);
  expect(await client.topic('next').receive()).toMatchObject([{ body: 'follow-up' }]);
});

it.each([
  ['returned', (_: Delivery, result: string) => result],
  ['acked', (job: Delivery, result: string) => job.ack({ result })],
])('extends the lease while a large result that was %s is uploaded', async (name, finish) => {
  await client.topics.create(name, { ...RETAINED, leaseMs: 1000 });
  using proxy = await new TestProxy(queue.url).listen();
  let extensions = 0;
  proxy.intercept = async ({ body, forward, respond }) => {
    if (body.includes('"extend":')) extensions += 1;
    if (body.includes('"result":')) {
      const before = extensions;
      await until('the lease is extended', () => extensions >= before + 3);
    }
    await respond(await forward());
  };
  await using proxied = connect(proxy.url);
  const handler = jest.fn((job: Delivery) => finish(job, 'x'.repeat(100_000)));
  await using _ = proxied.topic(name).consume(handler, { onError: () => undefined });
  expect(await client.topic(name).publishAndWait(1, WAIT)).toHaveLength(100_000);
  expect(extensions).toBeGreaterThanOrEqual(3);
});
