/** Which topics get a turn for shared slots, in JavaScript, and in Python with threads and asyncio. */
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
import { type RrmqClient, SharedSlots, type TopicSettings, connect } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { type Exchange, TestProxy } from '@rrmq/test-support/test-proxy';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import {
  BATCH_ENGINES,
  type BatchHost,
  type BatchWorker,
  type SharedOptions,
  createBatchHost,
} from '../support/batch-workers.ts';

interface Seen {
  readonly path: string;
  readonly body: { readonly topics?: { readonly topic: string }[]; readonly waitMs?: number };
  readonly atMs: number;
}

let queue: EmbeddedQueue;
let client: RrmqClient;
let proxy: TestProxy;
let proxied: RrmqClient;
let topicCount = 0;
let seen: Seen[];
/** Replaces the node's responses to `/v1/ready`. */
let fakeReport: ((request: Seen) => [status: number, body: object]) | undefined;
/** The topic whose receive requests get the response that a node sends among the children of a canceled job. */
let canceledTopic: string | undefined;

async function relay({ path, body, response, forward, respond }: Exchange): Promise<void> {
  const request: Seen = {
    path,
    body: JSON.parse(body.toString() || '{}') as Seen['body'],
    atMs: performance.now(),
  };
  seen.push(request);
  let fake = path === '/v1/ready' ? fakeReport?.(request) : undefined;
  if (path === `/v1/topics/${canceledTopic}/receive`)
    fake = [200, { settled: [], nextInMs: 0, messages: [] }];
  if (fake === undefined) return respond(await forward());
  const [status, json] = fake;
  response.writeHead(status, { 'Content-Type': 'application/json' }).end(JSON.stringify(json));
  return undefined;
}

beforeAll(async () => {
  queue = await startEmbedded();
  client = connect(queue.url, { timeoutMs: PATIENCE_MS });
  proxy = await new TestProxy(queue.url).listen();
  proxy.intercept = relay;
  proxied = connect(proxy.url, { timeoutMs: PATIENCE_MS });
});

beforeEach(() => {
  seen = [];
  fakeReport = undefined;
});

afterAll(async () => {
  await proxied.close();
  await client.close();
  proxy[Symbol.dispose]();
  await queue.close();
});

async function createTopic(jobs: number, settings: TopicSettings = {}, key?: string) {
  const name = `jobs-${++topicCount}`;
  await client.topics.create(name, settings);
  const messages = Array.from({ length: jobs }, (_, body) => ({ body, key }));
  if (jobs > 0) await client.topic(name).publishMany(messages);
  return name;
}

const listReceives = (topic: string): Seen[] =>
  seen.filter(({ path }) => path === `/v1/topics/${topic}/receive`);

const isWatchedTogether = (topics: readonly string[]) =>
  until('one request waits for all topics', () =>
    seen.some(
      ({ body }) =>
        body.waitMs !== 0 &&
        topics.every((name) => body.topics?.some(({ topic }) => topic === name)),
    ),
  );

describe.each(BATCH_ENGINES)('in %s', (engine) => {
  let host: BatchHost;
  const workers: BatchWorker[] = [];
  /** The topic of each handler call so far. */
  let started: string[];
  /** When the test began, and when each handler call did. */
  let timesMs: number[];
  let slotsName = 0;

  beforeAll(() => {
    host = createBatchHost(engine, proxied, [proxy.url]);
  });

  beforeEach(() => {
    started = [];
    timesMs = [performance.now()];
    slotsName++;
  });

  afterEach(() => Promise.all(workers.splice(0).map((each) => each.stop({ timeoutMs: 0 }))));

  afterAll(() => host[Symbol.dispose]());

  async function start(
    topic: string,
    pool: { limit: number; order?: string[] },
    { workMs = 0, ...options }: SharedOptions & { workMs?: number } = {},
  ): Promise<void> {
    const calls = started;
    const slots = { name: slotsName, ...pool };
    const all = { isSingle: options.maxSize === undefined, ...options, slots };
    const plan = () => {
      calls.push(topic);
      timesMs.push(performance.now());
      return { workMs };
    };
    workers.push(await host.start(topic, all, plan));
  }

  /** A turn ends after a second without a response, so a stalled machine may change the order. */
  function expectOrder(actual: readonly string[], expected: readonly string[]): void {
    const hasStalled = timesMs.some((ms, index) => ms - (timesMs[index - 1] ?? ms) > 1000);
    const inAnyOrder = expect.arrayContaining([...expected]);
    expect(actual).toEqual(hasStalled ? inAnyOrder : expected);
  }

  const waitForCalls = (count: number) =>
    until(`${count} calls have started`, () => started.length >= count);

  it('gives no turn to a topic that can deliver nothing, and waits for all of them in one request', async () => {
    const [paused, filling] = [await createTopic(1), await createTopic(1, {}, 'k')];
    const [limited, keyed] = [
      await createTopic(2, { concurrency: 1 }),
      await createTopic(2, {}, 'k'),
    ];
    const slow = await createTopic(2, { rate: { limit: 1, periodMs: 3_600_000 } });
    const [empty, busy] = [await createTopic(0), await createTopic(20)];
    await client.topics.pause(paused);
    for (const topic of [limited, keyed, slow])
      await client.topic(topic).receive({ leaseMs: 600_000 });
    const quiet = [paused, limited, keyed, slow, empty];
    for (const topic of [...quiet, busy]) await start(topic, { limit: 2 });
    await start(filling, { limit: 2 }, { maxSize: 2, maxWaitMs: 600_000, byKey: true });
    await waitForCalls(20);
    await isWatchedTogether([...quiet, filling, busy]);
    expect([...quiet, filling].flatMap(listReceives)).toEqual([]);

    await client.topics.resume(paused);
    await client.topic(empty).publish(1);
    await client.topic(filling).publish(1, { key: 'k' });
    await waitForCalls(23);
    expect(new Set(started)).toEqual(new Set([busy, paused, empty, filling]));
  });

  it.each<[string, TopicSettings]>([
    ['the topic', { rate: { limit: 5, periodMs: 1000 } }],
    ['a key', { keys: { rate: { limit: 5, periodMs: 1000 } } }],
  ])('keeps a slot for the next job that the rate of %s allows', async (_, settings) => {
    const [limited, busy] = [await createTopic(1000, settings, 'k'), await createTopic(1000)];
    await start(busy, { limit: 2 }, { workMs: 600 });
    await waitForCalls(3);
    await start(limited, { limit: 2 });
    // Otherwise, the backlog would take the slot after each job, and keep it for several periods.
    await until('the backlog is left with one slot', () => {
      const busyAt = started.flatMap((topic, index) => (topic === busy ? index : []));
      const waits = listReceives(limited).filter(({ body }) => body.waitMs !== 0);
      return waits.length >= 3 && busyAt.some((at, index) => at - (busyAt[index - 1] ?? at) > 2);
    });
    expect(listReceives(busy).filter(({ body }) => body.waitMs !== 0)).toEqual([]);
  });

  it('keeps a slot for a rate of one job per second', async () => {
    const limited = await createTopic(1000, { rate: { limit: 1, periodMs: 1000 } });
    const busy = await createTopic(1000);
    await start(busy, { limit: 2 }, { workMs: 1500 });
    await waitForCalls(2);
    await start(limited, { limit: 2 });
    await until('a request has waited for most of a period', () =>
      listReceives(limited).some(({ body }) => (body.waitMs ?? 0) > 500),
    );
  });

  it('serves the topics in the given order, whichever consumer starts first', async () => {
    const [first, second, last] = [
      await createTopic(8),
      await createTopic(8),
      await createTopic(8),
    ];
    const pool = { limit: 1, order: [first, await createTopic(0), second] };
    for (const topic of [last, ...pool.order.toReversed()]) await start(topic, pool);
    await waitForCalls(24);
    expectOrder(
      started,
      [first, second, last].flatMap((topic) => Array<string>(8).fill(topic)),
    );
  });

  it('returns to an earlier topic when it has jobs again', async () => {
    const [first, second] = [await createTopic(0), await createTopic(1000)];
    const pool = { limit: 1, order: [first, second] };
    for (const topic of pool.order) await start(topic, pool, { workMs: 20 });
    await waitForCalls(1);
    await client.topic(first).publishMany([1, 2, 3, 4].map((body) => ({ body, key: 'k' })));
    await until(
      'all of them have run',
      () => started.filter((each) => each === first).length === 4,
    );
    const calls = started.slice(started.indexOf(first), started.lastIndexOf(first) + 1);
    expectOrder(calls, [first, first, first, first]);
  });

  it('serves the later topics while an earlier one has only canceled jobs', async () => {
    const [first, second] = [await createTopic(1), await createTopic(0)];
    const pool = { limit: 2, order: [first, second] };
    canceledTopic = first;
    for (const topic of pool.order) await start(topic, pool);
    await until('several turns have found nothing', () => listReceives(first).length >= 3);
    await client.topic(second).publish(1);
    await waitForCalls(1);
    canceledTopic = undefined;
    await waitForCalls(2);
    expect(started).toEqual([second, first]);
  });

  it('slows down if the reports keep being wrong', async () => {
    fakeReport = () => [200, { ready: [{ index: 0, available: 1 }] }];
    const topic = await createTopic(0);
    await start(topic, { limit: 1 });
    await until('seven turns have found nothing', () => listReceives(topic).length >= 7);
    const times = listReceives(topic).map(({ atMs }) => atMs);
    expect(Math.max(...times) - Math.min(...times)).toBeGreaterThan(250);
  });

  it('still runs jobs if the request for reports is refused', async () => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    fakeReport = () => [404, {}];
    const topic = await createTopic(0);
    await start(topic, { limit: 1 });
    await until('two turns have found nothing', () => listReceives(topic).length >= 2);
    await client.topic(topic).publish(1);
    await waitForCalls(1);
    const warnings = warn.mock.calls.filter(([text]) => String(text).includes('/v1/ready'));
    warn.mockRestore();
    // Python logs its warning.
    expect(warnings).toHaveLength(engine === 'typescript' ? 1 : 0);
  });
});

describe('shared slots', () => {
  it('end only the consumer of a deleted topic, and serve several clients', async () => {
    const [deleted, kept, other] = [
      await createTopic(0),
      await createTopic(0),
      await createTopic(0),
    ];
    const slots = new SharedSlots(1);
    const ending = proxied.topic(deleted).consume(() => undefined, { slots });
    const done: string[] = [];
    const consumers = [
      proxied.topic(kept).consume(() => void done.push(kept), { slots }),
      client.topic(other).consume(() => void done.push(other), { slots }),
    ];
    await isWatchedTogether([deleted, kept]);
    const ended = ending.done.catch((error: unknown) => error);
    await client.topics.delete(deleted);
    expect(await ended).toMatchObject({ code: 'unknown-topic' });
    for (const topic of [kept, other]) await client.topic(topic).publish(1);
    await until('both jobs have run', () => done.length === 2);
    await Promise.all(consumers.map((each) => each.stop()));
    expect(JSON.stringify(seen)).not.toContain(`"${other}"`);
  });

  it('do not wait forever for a topic in the order that has no consumer', async () => {
    const [absent, topic] = [await createTopic(1), await createTopic(1)];
    const slots = new SharedSlots(1, { order: [absent, topic] });
    const handle = jest.fn(() => undefined);
    const consumer = client.topic(topic).consume(() => handle(), { slots });
    await until('the job has run', () => handle.mock.calls.length > 0);
    await consumer.stop();
    expect(handle).toHaveBeenCalledTimes(1);
  });

  it.each([{ order: 'a' }, { order: ['a', 'a'] }, { order: [1] }])('refuse %j', (options) => {
    expect(() => new SharedSlots(1, options as object)).toThrow('different topic names');
  });
});
