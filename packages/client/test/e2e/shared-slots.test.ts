/** The rules for shared slots, which hold in JavaScript, and in Python with threads and asyncio. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { type RrmqClient, SharedSlots, type TopicSettings, connect } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import {
  BATCH_ENGINES,
  type BatchHost,
  type BatchWorker,
  type SharedOptions,
  createBatchHost,
} from '../support/batch-workers.ts';

let queue: EmbeddedQueue;
let client: RrmqClient;
let topicCount = 0;

beforeAll(async () => {
  queue = await startEmbedded();
  client = connect(queue.url, { timeoutMs: PATIENCE_MS });
});

afterAll(async () => {
  await client.close();
  await queue.close();
});

async function createTopic(jobs: number, settings: TopicSettings = {}): Promise<string> {
  const name = `jobs-${++topicCount}`;
  await client.topics.create(name, { retention: { maxMessages: 1000 }, ...settings });
  if (jobs > 0)
    await client.topic(name).publishMany(Array.from({ length: jobs }, (_, body) => ({ body })));
  return name;
}

const waitFor = (topic: string, state: 'leased' | 'ready' | 'completed', count: number) =>
  until(
    `${count} jobs of ${topic} are ${state}`,
    async () => (await client.topics.get(topic)).stats[state] === count,
  );

describe.each(BATCH_ENGINES)('in %s', (engine) => {
  let host: BatchHost;
  const workers: BatchWorker[] = [];
  /** The topic of each handler call so far. */
  let started: string[];
  /** The calls that wait for the test, oldest first. */
  let running: { readonly topic: string; readonly finish: () => void }[];
  let slotsName = 0;

  beforeAll(() => {
    host = createBatchHost(engine, client, [queue.url]);
  });

  beforeEach(() => {
    started = [];
    running = [];
    slotsName++;
  });

  afterEach(() => {
    for (const worker of workers.splice(0)) worker.stop({ timeoutMs: 0 }).catch(() => undefined);
  });

  afterAll(() => host[Symbol.dispose]());

  async function start(limit: number, topic: string, options: SharedOptions = {}) {
    const [calls, open] = [started, running];
    const slots = { name: slotsName, limit };
    const all = { isSingle: options.maxSize === undefined, ...options, slots };
    const worker = await host.start(topic, all, async () => {
      calls.push(topic);
      await new Promise<void>((finish) => open.push({ topic, finish }));
      return {};
    });
    workers.push(worker);
    return worker;
  }

  const fill = (count: number) => until(`${count} calls run`, () => running.length >= count);

  /** Finishes the oldest call, and waits until another has taken its slot. */
  async function replaceOldest(limit: number): Promise<void> {
    expect(running).toHaveLength(limit);
    running.shift()?.finish();
    await fill(limit);
  }

  async function replaceUntilStarted(topic: string, limit: number): Promise<void> {
    await until(`a job of ${topic} has started`, async () => {
      await replaceOldest(limit);
      return started.includes(topic);
    });
  }

  it('runs no more calls than the limit, and lets every topic take turns', async () => {
    const topics = [await createTopic(100), await createTopic(100), await createTopic(100)];
    const batches = await createTopic(500);
    for (const topic of topics) {
      await start(2, topic);
      // The later consumers find all slots taken.
      await fill(2);
    }
    await start(2, batches, { maxSize: 5 });
    for (const topic of [...topics, batches]) await replaceUntilStarted(topic, 2);
    started.length = 0;
    for (let call = 0; call < 24; call++) await replaceOldest(2);
    for (const topic of [...topics, batches])
      expect(started.filter((each) => each === topic).length).toBeGreaterThanOrEqual(3);
  });

  it('gives all slots to one topic while the others are empty or paused', async () => {
    const paused = await createTopic(5);
    await client.topics.pause(paused);
    await start(3, paused);
    for (let count = 0; count < 4; count++) await start(3, await createTopic(0));
    const busy = await createTopic(20);
    await start(3, busy);
    await fill(3);
    for (let call = 0; call < 10; call++) await replaceOldest(3);
    expect(new Set(started)).toEqual(new Set([busy]));
  });

  it("also obeys each consumer's own concurrency", async () => {
    const [narrow, wide] = [await createTopic(20), await createTopic(20)];
    await start(4, narrow, { concurrency: 1 });
    await start(4, wide);
    await fill(4);
    for (let call = 0; call < 8; call++) {
      await replaceOldest(4);
      expect(running.filter(({ topic }) => topic === narrow).length).toBeLessThanOrEqual(1);
    }
  });

  it.each([
    ['single jobs', {}],
    ['batches', { maxSize: 10 }],
    ['batches by key', { maxSize: 10, byKey: true }],
  ])('leaves %s to other workers while it has no free slot', async (_, options) => {
    const [quiet, busy] = [await createTopic(0), await createTopic(0)];
    await start(1, quiet, options);
    await start(1, busy);
    // Both consumers are then waiting for a job for the same slot.
    await sleep(200);
    await client.topic(busy).publishMany([{ body: 1 }, { body: 2 }]);
    await fill(1);
    const { id } = await client.topic(quiet).publish(3);
    const others = [quiet, busy].map((topic) => client.topic(topic).consume(() => undefined));
    await waitFor(quiet, 'completed', 1);
    await waitFor(busy, 'completed', 1);
    await Promise.all(others.map((each) => each.stop()));
    expect(started).toEqual([busy]);
    expect((await client.topic(quiet).message(id)).failures).toBe(0);
  });

  it.each<[string, TopicSettings, SharedOptions]>([
    ['an ordinary topic', {}, {}],
    ['a topic with a rate limit', { rate: { limit: 1, periodMs: 300 } }, {}],
    ['a partial batch', {}, { maxSize: 10, maxWaitMs: 300 }],
    ['a partial batch by key', {}, { maxSize: 10, maxWaitMs: 300, byKey: true }],
  ])('starts a late job of %s beside a backlog of slow jobs', async (_, settings, options) => {
    const [late, busy] = [await createTopic(0, settings), await createTopic(200)];
    await start(1, late, options);
    await start(1, busy);
    await fill(1);
    await client.topic(late).publish(1);
    for (let call = 0; call < 6 && !started.includes(late); call++) {
      // The running job outlasts the time for which another may wait for its slot.
      await sleep(400);
      await replaceOldest(1);
    }
    expect(started).toContain(late);
  });

  it('passes on the slots of a consumer that pauses or stops', async () => {
    const [first, second, third] = [
      await createTopic(9),
      await createTopic(9),
      await createTopic(9),
    ];
    const stopping = await start(1, first);
    await fill(1);
    await (await start(1, second)).pause();
    await start(1, third);
    await stopping.stop({ timeoutMs: 0 });
    running.shift()?.finish();
    await fill(1);
    await replaceOldest(1);
    expect(started).toEqual([first, third, third]);
  });
});

describe('shared slots', () => {
  it('let a child run in the slot of its waiting parent', async () => {
    const [parents, children] = [await createTopic(3), await createTopic(0)];
    const slots = new SharedSlots(1);
    const child = client.topic(children).consume(() => sleep(5), { slots });
    const parent = client
      .topic(parents)
      .consume((job) => job.call('child', children, 1), { slots });
    await waitFor(parents, 'completed', 3);
    await Promise.all([parent.stop(), child.stop()]);
    expect((await client.topics.get(children)).stats.completed).toBe(3);
  });

  it('refuse invalid options', () => {
    const consume = (options: object) => () => client.topic('a').consume(() => undefined, options);
    expect(() => new SharedSlots(0)).toThrow(RangeError);
    expect(consume({ slots: 4 })).toThrow('new SharedSlots(limit)');
    expect(consume({ slots: new SharedSlots(4), prefetch: 8 })).toThrow('does not prefetch');
  });
});
