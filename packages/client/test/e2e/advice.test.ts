/** Each test makes a mistake, checks the advice that the SDK gives, and then follows that advice. */
import { afterAll, afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import {
  type HandleOptions,
  type PublishOptions,
  type RrmqClient,
  type Topic,
  type TopicSettings,
  connect,
} from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';

let queue: EmbeddedQueue;
let client: RrmqClient;
let topics = 0;

beforeAll(async () => {
  queue = await startEmbedded({ frozenAt: Date.now() });
  client = connect(queue.url);
});
afterEach(() => void jest.restoreAllMocks());
afterAll(async () => {
  await client.close();
  await queue.close();
});

async function createTopic(settings: TopicSettings = {}): Promise<Topic> {
  const topic = client.topic(`topic-${++topics}`);
  await client.topics.ensure(topic, settings);
  return topic;
}

/** Returns the error or the warning that a call causes. */
async function adviceOf(call: () => unknown): Promise<string> {
  const spy = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  try {
    await call();
  } catch (error) {
    return String(error);
  }
  return String(spy.mock.calls.at(-1)?.[0]);
}

/** Runs a topic's jobs for a minute of the queue's time, and returns the body of each attempt. */
async function work(topic: Topic, fails = false, options: HandleOptions = {}): Promise<unknown[]> {
  const bodies: unknown[] = [];
  await using _ = topic.consume(
    ({ body }) => {
      bodies.push(body);
      if (fails) throw new Error('The job failed.');
    },
    { onError: () => undefined, ...options },
  );
  await queue.advance(60_000, { timeoutMs: 30_000 });
  return bodies;
}

describe('the advice for an option of another queue', () => {
  const FINISHED = "dedupId with dedupUntil: 'finished'";
  const DEBOUNCE = "dedupId with dedupUntil: 'started' and onDuplicate: 'replace'";
  const latest = { dedupId: 'a', dedupUntil: 'started', onDuplicate: 'replace' } as const;

  it.each<[string, string, PublishOptions, number[]]>([
    ['jobId', FINISHED, { dedupId: 'a', dedupUntil: 'finished' }, [1]],
    ['deduplication', FINISHED, { dedupId: 'a', dedupUntil: 'finished' }, [1]],
    ['uniqueKey', FINISHED, { dedupId: 'a', dedupUntil: 'finished' }, [1]],
    ['debounce', DEBOUNCE, { ...latest, delayMs: 500 }, [2]],
    ['jobKey', DEBOUNCE, latest, [2]],
    ['singletonKey', 'one job at a time, use key', { key: 'a' }, [1, 2]],
    ['singletonKey', "dedupUntil: 'started'", { dedupId: 'a', dedupUntil: 'started' }, [1]],
  ])('%s (%s) drops no job after the first has ended', async (name, advice, options, expected) => {
    const topic = await createTopic({ maxFailures: 1 });
    expect(await adviceOf(() => topic.publish(0, { [name]: 'a' }))).toContain(advice);
    for (const fails of [false, true, false]) {
      for (const body of [1, 2]) await topic.publish(body, options);
      expect(await work(topic, fails)).toEqual(expected);
    }
  });

  it.each<[object, string, PublishOptions, number]>([
    [{ attempts: 3 }, '"maxFailures"', { maxFailures: 3 }, 3],
    [{ retries: 2 }, 'maxFailures and add 1', { maxFailures: 3 }, 3],
    [{ maxRetries: 2 }, 'maxFailures and add 1', { maxFailures: 3 }, 3],
    [{ retryLimit: 2 }, 'maxFailures and add 1', { maxFailures: 3 }, 3],
    [{ retryDelay: 25 }, 'backoff: {', { backoff: { initialMs: 25_000, maxMs: 25_000 } }, 3],
    [{ retryBackoff: true }, 'backoff: {', { backoff: { initialMs: 25_000, maxMs: 99_000 } }, 2],
  ])('%j gives the same number of attempts', async (given, advice, options, attempts) => {
    const topic = await createTopic();
    expect(await adviceOf(() => topic.publish(0, given))).toContain(advice);
    await topic.publish(1, options);
    expect(await work(topic, true)).toHaveLength(attempts);
  });

  it.each(['timeout', 'expireInSeconds'])('%s limits the attempt, not the wait', async (name) => {
    const [mistaken, topic] = [await createTopic(), await createTopic({ maxFailures: 1 })];
    const advice = await adviceOf(() => mistaken.publish(0, { [name]: 5 }));
    expect(advice).toContain('To limit an attempt, pass jobTimeoutMs to consume()');
    await topic.publish(1);
    await queue.advance(60_000);
    const failed = new Promise((resolve) => {
      topic.consume(() => new Promise(() => undefined), { jobTimeoutMs: 5, onError: resolve });
    });
    await queue.advance(1000, { timeoutMs: 30_000, hangMs: 0 });
    expect(await failed).toMatchObject({ name: 'TimeoutError' });
  });

  it.each([
    ['lifo', 'above the default of 4'],
    ['prio', 'Higher numbers run first'],
  ])('%s makes a job run earlier', async (name, advice) => {
    const topic = await createTopic();
    expect(await adviceOf(() => topic.publish(0, { [name]: 1 }))).toContain(advice);
    await topic.publishMany([{ body: 1 }, { body: 2, priority: 5 }]);
    expect(await work(topic)).toEqual([2, 1]);
  });

  it('retention keeps a completed job', async () => {
    const topic = await createTopic({ retention: { completedMs: 120_000 } });
    const advice = await adviceOf(() => topic.publish(0, { retentionSeconds: 120 } as object));
    expect(advice).toContain("To keep completed jobs, set the topic's retention");
    const { id } = await topic.publish(1);
    await work(topic);
    expect((await topic.message(id)).state).toBe('completed');
  });

  it.each(['maxCrashes', 'maxStalledCount'])(
    '%s allows one more run after a crash',
    async (name) => {
      const topic = await createTopic({ maxFailures: 1, maxCrashes: 2, leaseMs: 1000 });
      const advice = await adviceOf(() => topic.consume(() => undefined, { [name]: 1 }).stop());
      expect(advice).toContain('on the topic or on each message. It equals maxStalledCount plus 1');
      const { id } = await topic.publish(1);
      for (const _ of [1, 2]) {
        expect(await topic.receive()).toHaveLength(1);
        await queue.advance(60_000, { waitForConsumers: false });
      }
      expect((await topic.message(id)).state).toBe('dead');
    },
  );

  it('requeue does not dead-letter a job that should be retried', async () => {
    const topic = await createTopic();
    await topic.publish(1);
    const [job] = await topic.receive();
    const advice = await adviceOf(() => job?.nack({ requeue: true } as object));
    expect(advice).toContain('nack() retries the message');
    await job?.nack();
    expect(await work(topic)).toEqual([1]);
  });

  it('names only options that the method accepts', async () => {
    const steps = [{ name: 'a', topic: await createTopic(), body: 1 }];
    const advice = await adviceOf(() => client.flows.publish(steps, { jobId: 'a' } as object));
    expect(advice).toContain('dedupId, but it also drops duplicates after the first job has ended');
    expect(advice).not.toContain('dedupUntil');
  });
});

describe('the advice about a topic', () => {
  it('creates a missing topic, and works at the next start', async () => {
    const topic = client.topic('missing');
    expect(await adviceOf(() => topic.publish(1))).toContain('use client.topics.ensure(name)');
    for (const body of [1, 2]) {
      await client.topics.ensure('missing');
      await topic.publish(body);
    }
    expect(await work(topic)).toEqual([1, 2]);
  });

  it.each<[string, (topic: Topic) => unknown, (topic: Topic) => Promise<unknown>]>([
    [
      'client.topics.ensure(name, settings) to keep',
      (topic) => client.topics.create(topic, { leaseMs: 5000 }),
      (topic) => client.topics.ensure(topic, { leaseMs: 5000 }),
    ],
    [
      'client.topics.update(name, changes) to change',
      (topic) => client.topics.create(topic, { leaseMs: 5000 }),
      (topic) => client.topics.update(topic, { leaseMs: 5000 }),
    ],
    [
      'client.topics.ensure(name, settings)',
      (topic) => client.topic(topic.name, { leaseMs: 5000 } as object),
      (topic) => client.topics.ensure(topic, { leaseMs: 5000 }),
    ],
    [
      'topics.update(name, settings)',
      (topic) => client.topics.ensure(topic, { leaseMs: 5000 }),
      (topic) => client.topics.update(topic, { leaseMs: 5000 }),
    ],
    [
      'client.topics.update(name, { limits })',
      (topic) => topic.publishMany([{ body: 2 }, { body: 3 }, { body: 4 }], { timeoutMs: 500 }),
      (topic) => client.topics.update(topic, { limits: { maxMessages: 9 } }),
    ],
  ])('keeps its history and its other settings: %s', async (advice, mistake, follow) => {
    const kept = { retention: { completedMs: 3_600_000 }, limits: { maxBytes: 100_000 } };
    const topic = await createTopic({ ...kept, limits: { ...kept.limits, maxMessages: 2 } });
    const { id } = await topic.publish(1);
    await work(topic);
    expect(await adviceOf(() => mistake(topic))).toContain(advice);
    await follow(topic);
    expect((await client.topics.get(topic)).settings).toMatchObject(kept);
    expect((await topic.message(id)).state).toBe('completed');
  });
});
