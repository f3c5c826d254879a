import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  jest,
} from '@jest/globals';
import { type PublishFlowOptions, type RrmqClient, connect } from '@rrmq/client';
import { type EmbeddedQueue, readyBodies, startEmbedded } from '@rrmq/test-support/embedded';
import { until } from '@rrmq/test-support/until';
import * as z from 'zod';
import { RecordingProxy } from '../support/recording-proxy.ts';
import { problem } from '../support/v1-node.ts';

let queue: EmbeddedQueue;
let admin: RrmqClient;
let proxy: RecordingProxy;
let client: RrmqClient;
let topic: string;
let tests = 0;

beforeAll(async () => {
  queue = await startEmbedded();
  admin = connect(queue.url);
});
afterAll(async () => {
  await admin.close();
  await queue.close();
});
beforeEach(async () => {
  topic = `topic-${++tests}`;
  await admin.topics.create(topic);
  proxy = await new RecordingProxy(queue.url).listen();
  // Calls share a request only if their deadlines are close, relative to their timeout.
  client = connect(proxy.url, { timeoutMs: 600_000, answerTimeoutMs: 60_000 });
});
afterEach(async () => {
  jest.useRealTimers();
  await client.close();
  proxy[Symbol.dispose]();
});

const publish = (body: number, options?: PublishFlowOptions, to = topic) =>
  client.flows.publish([{ name: 'a', topic: to, body }], options);

const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

/** Returns the number of flows in each request, in the order of arrival. */
const requestSizes = (): number[] =>
  proxy.requests
    .filter(({ path }) => path.startsWith('/v1/flows'))
    .map(({ body }) => (JSON.parse(body) as { flows?: unknown[] }).flows?.length ?? 1);

describe('concurrent flows', () => {
  it('share a request, and keep their order and their options', async () => {
    const options = { name: 'import', key: 'k', attributes: { a: 'b' }, dedupId: 'd' };
    const checked = client.topic(topic, { schema: z.number().refine(async () => true) });
    const receipts = await Promise.all([
      publish(0),
      publish(1, { ...options, retentionMs: 5 }),
      publish(2, { dedupId: 'd' }),
      client.flows.publish([{ name: 'a', topic: checked, body: 3 }]),
    ]);
    expect(requestSizes()).toEqual([4]);
    expect(await readyBodies(admin, topic)).toEqual([0, 1, 3]);
    expect(receipts[2]).toEqual({ ...receipts[1], duplicate: true });
    expect(await admin.flows.get(receipts[1].id)).toMatchObject(options);
  });

  it('are not published twice after a lost response, even beside an invalid flow', async () => {
    proxy.losesResponseTo = '/flows/batch';
    const outcomes = await Promise.allSettled([publish(0), publish(1, { name: '' }), publish(2)]);
    expect(outcomes).toMatchObject([
      { status: 'fulfilled' },
      { reason: { code: 'invalid-body', field: 'name', outcome: 'none' } },
      { status: 'fulfilled' },
    ]);
    expect(requestSizes()).toEqual([3, 3, 1]);
    expect(await readyBodies(admin, topic)).toEqual([0, 2]);
  });

  it('do not wait for a flow whose topic is full, which is retried', async () => {
    await admin.topics.create('full', { limits: { maxMessages: 1 } });
    const [first, blocked, other] = [publish(0, {}, 'full'), publish(1, {}, 'full'), publish(2)];
    await Promise.all([first, other]);
    await until('a retry', () => requestSizes().length > 2);
    await admin.topics.purge('full');
    await blocked;
    expect(await readyBodies(admin, 'full')).toEqual([1]);
  });

  it.each([
    ['a signal', { signal: new AbortController().signal }],
    ['an idempotency key', { idempotencyKey: 'own' }],
    ['another timeout', { timeoutMs: 20_000 }],
  ])('start their requests in call order around a call with %s', async (_, options) => {
    const sent: string[] = [];
    const intercept = proxy.intercept;
    // Open enough connections, so that no request has to wait for a new one.
    await Promise.all(numbers(3).map(() => client.topics.get(topic)));
    proxy.intercept = (exchange) => {
      sent.push(...(exchange.body.toString().match(/"body":\d/g) ?? []));
      return intercept(exchange);
    };
    await Promise.all([publish(0), publish(1), publish(2, options), publish(3), publish(4)]);
    expect(requestSizes()).toEqual([2, 1, 2]);
    expect(sent).toEqual(numbers(5).map((body) => `"body":${body}`));
  });

  it.each([1, 2])('are not overtaken by a later job with their key (%i flows)', async (count) => {
    const sent: string[] = [];
    const intercept = proxy.intercept;
    await Promise.all(numbers(2).map(() => client.topics.get(topic)));
    proxy.intercept = (exchange) => {
      sent.push(exchange.path);
      return intercept(exchange);
    };
    const flows = numbers(count).map((body) => publish(body, { key: 'k' }));
    await Promise.all([...flows, client.topic(topic).publish(count, { key: 'k' })]);
    expect(sent).toEqual([expect.stringMatching('/v1/flows'), `/v1/topics/${topic}/messages`]);
  });

  it('are split into requests that a node accepts', async () => {
    await Promise.all(numbers(250).map((body) => publish(body)));
    expect(requestSizes().toSorted((a, b) => a - b)).toEqual([50, 100, 100]);
    expect(await admin.jobs.count({ topic })).toMatchObject({ count: 250 });
  });

  it('go alone if a proxy refuses batches', async () => {
    const intercept = proxy.intercept;
    let refused = 0;
    proxy.intercept = async (exchange) => {
      if (exchange.path !== '/v1/flows/batch') return intercept(exchange);
      refused += 1;
      return problem(exchange.response, 'forbidden');
    };
    await Promise.all([publish(0), publish(1)]);
    await Promise.all([publish(2), publish(3)]);
    expect([refused, requestSizes()]).toEqual([1, [1, 1, 1, 1]]);
  });

  it('are published while a test uses fake timers', async () => {
    jest.useFakeTimers();
    await Promise.all([publish(0), publish(1)]);
    expect(requestSizes()).toEqual([2]);
  });

  it('are published before the client closes', async () => {
    const published = Promise.all([publish(0), publish(1)]);
    await client.close();
    expect(await readyBodies(admin, topic)).toEqual([0, 1]);
    await published;
  });
});

describe('a lone flow', () => {
  it('uses the endpoint for one flow', async () => {
    await publish(0);
    expect(proxy.bodiesOf('/v1/flows')).toEqual([{ messages: [{ name: 'a', topic, body: 0 }] }]);
  });
});
