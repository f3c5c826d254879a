/** The rules for batch handlers, which hold in JavaScript, and in Python with threads and asyncio. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { type RrmqClient, type Topic, type TopicSettings, connect } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import {
  BATCH_ENGINES,
  type BatchHost,
  type BatchWorker,
  type Ending,
  type Plan,
  type Planner,
  type SharedOptions,
  createBatchHost,
} from '../support/batch-workers.ts';

const HOUR_MS = 3_600_000;
const NO_RETRIES = { backoff: { initialMs: HOUR_MS, maxMs: HOUR_MS } };
const QUICK_RETRIES = { backoff: { initialMs: 0, maxMs: 0 } };
const FOREVER = { maxSize: 3, maxWaitMs: HOUR_MS };

describe.each(BATCH_ENGINES)('in %s', (engine) => {
  let queue: EmbeddedQueue;
  let client: RrmqClient;
  let host: BatchHost;
  let topic: Topic<number>;
  let topicCount = 0;
  const workers: BatchWorker[] = [];

  beforeAll(async () => {
    queue = await startEmbedded();
    client = connect(queue.url, { timeoutMs: PATIENCE_MS });
    host = createBatchHost(engine, client, [queue.url]);
  });

  afterEach(() => {
    // A Python worker takes up to a second to stop, which the next test need not wait for.
    for (const worker of workers.splice(0)) worker.stop({ timeoutMs: 0 }).catch(() => undefined);
  });

  afterAll(async () => {
    host[Symbol.dispose]();
    await client.close();
    await queue.close();
  });

  const publish = async (...bodies: number[]): Promise<string[]> =>
    (await topic.publishMany(bodies.map((body) => ({ body })))).map(({ id }) => id);

  const publishKeys = async (...keys: (string | undefined)[]): Promise<string[]> =>
    (await topic.publishMany(keys.map((key, body) => ({ body, key })))).map(({ id }) => id);

  async function createTopic(count: number, settings: TopicSettings = {}): Promise<string[]> {
    topic = client.topic<number>(`jobs-${++topicCount}`);
    await client.topics.create(topic.name, { retention: { maxMessages: 1000 }, ...settings });
    return count === 0 ? [] : publish(...Array.from({ length: count }, (_, at) => at));
  }

  async function start(options: SharedOptions, planner: Planner = () => ({})) {
    const batches: number[][] = [];
    const worker = await host.start(topic.name, options, (jobs) => {
      batches.push(jobs.map(({ body }) => body));
      return planner(jobs);
    });
    workers.push(worker);
    const started = (count: number) =>
      until(`${count} batches have started`, () => batches.length >= count);
    return { batches, worker, started };
  }

  const waitFor = (state: 'leased' | 'ready' | 'completed' | 'dead', count: number) =>
    until(
      `${count} jobs are ${state}`,
      async () => (await client.topics.get(topic.name)).stats[state] === count,
    );

  /** Returns the state and the number of failures of each job. */
  const describeJobs = (ids: readonly string[]): Promise<string[]> =>
    Promise.all(
      ids.map(async (id) => {
        const { state, failures } = await topic.message(id);
        return `${state} ${failures}`;
      }),
    );

  const listReasons = (ids: readonly string[]): Promise<(string | undefined)[]> =>
    Promise.all(ids.map(async (id) => (await topic.message(id)).history.at(-1)?.reason));

  describe('a batch', () => {
    it('has up to 100 jobs in their order, and does not wait by default', async () => {
      await createTopic(230);
      const { batches } = await start({});
      await waitFor('completed', 230);
      expect(batches.map(({ length }) => length)).toEqual([100, 100, 30]);
      expect(batches.flat()).toEqual(Array.from({ length: 230 }, (_, at) => at));
    });

    it('starts when it is full', async () => {
      await createTopic(2);
      const { batches, started } = await start(FOREVER);
      await waitFor('leased', 2);
      await publish(2, 3);
      await started(1);
      expect(batches).toEqual([[0, 1, 2]]);
    });

    it('keeps its leases until its wait ends, and only then starts its timeout', async () => {
      const ids = await createTopic(2, { leaseMs: 2000 });
      const startedMs = performance.now();
      const { batches } = await start({ maxWaitMs: 3000, jobTimeoutMs: 2000 });
      await waitFor('completed', 2);
      expect(performance.now() - startedMs).toBeGreaterThanOrEqual(3000);
      expect(batches).toEqual([[0, 1]]);
      expect(await topic.message(ids[0] ?? '')).toMatchObject({ deliveries: 1, failures: 0 });
    });

    it('counts as one toward the concurrency', async () => {
      await createTopic(9);
      const { batches, started } = await start({ ...FOREVER, concurrency: 2 }, () => ({
        ending: 'hangs',
      }));
      await started(2);
      await sleep(200);
      expect(batches.flat().toSorted((a, b) => a - b)).toEqual([0, 1, 2, 3, 4, 5]);
    });

    it.each([{}, { concurrency: 5 }])('starts before a job expires, with %o', async (limits) => {
      await createTopic(1, limits);
      const { batches } = await start(FOREVER);
      await waitFor('leased', 1);
      await topic.publish(1, { ttlMs: 3500 });
      await waitFor('completed', 2);
      expect(batches).toEqual([[0, 1]]);
    });
  });

  describe('the unsettled jobs of a batch', () => {
    it.each<[Ending, string]>([
      ['returns', 'completed 0'],
      ['returns-data', 'completed 0'],
      ['throws', 'delayed 1'],
      ['throws-reject', 'delayed 1'],
      ['throws-retry', 'delayed 1'],
      ['throws-snooze', 'delayed 0'],
      ['returns-error', 'delayed 1'],
      ['returns-failures', 'delayed 1'],
      ['returns-nested-failures', 'delayed 1'],
      ['lists-last-item', 'delayed 1'],
      ['lists-unknown-item', 'delayed 1'],
      ['lists-last-as-failed', 'delayed 1'],
      ['lists-last-as-dead', 'delayed 1'],
      ['lists-second-in-both-forms', 'completed 0'],
      ['returns-unfinished', 'dead 0'],
      ['returns-vectors', 'completed 0'],
      ['returns-all-jobs', 'completed 0'],
      ['omits-first-job', 'completed 0'],
      ['returns-no-entries', 'completed 0'],
      ['returns-first-job', 'dead 0'],
      ['omits-last-job', 'dead 0'],
      ['blanks-last-job', 'dead 0'],
      ['omits-last-job-in-a-set', 'dead 0'],
      ['omits-last-job-in-a-report', 'dead 0'],
      ['hangs', 'delayed 1'],
    ])('after the ending "%s" are "%s"', async (ending, outcome) => {
      const ids = await createTopic(5, NO_RETRIES);
      const [acked = '', nacked = '', rejected = ''] = ids;
      const timeout = ending === 'hangs' && { jobTimeoutMs: 1000 };
      const { started } = await start({ ...timeout }, () => ({
        settle: { [acked]: 'ack', [nacked]: 'nack', [rejected]: 'reject' },
        ending,
      }));
      await started(1);
      await waitFor('leased', 0);
      expect(await describeJobs(ids)).toEqual([
        'completed 0',
        'delayed 1',
        'dead 0',
        outcome,
        outcome,
      ]);
      expect(await topic.waitFor(acked)).toBe('result');
    });

    it('say whether a handler that returns only some of them has included them', async () => {
      const ids = await createTopic(2);
      await start({}, () => ({ ending: 'omits-last-job' }));
      await waitFor('dead', 2);
      expect(await listReasons(ids)).toEqual([
        expect.stringMatching(/including this one.*job\.nack\(\)/),
        expect.stringMatching(/without this one.*job\.nack\(\)/),
      ]);
    });

    it('are not acked late if their handler returns only some after an expiry', async () => {
      const ids = await createTopic(2, { leaseMs: HOUR_MS, maxCrashes: 2 });
      let calls = 0;
      const { batches } = await start({ prefetch: 0 }, async () => {
        if (++calls > 1) return {};
        await queue.advance(HOUR_MS + 1, { waitForConsumers: false });
        return { ending: 'omits-last-job' };
      });
      await waitFor('completed', ids.length);
      expect(batches.flat()).toEqual([0, 1, 0, 1]);
    });

    it('complete although another job is canceled while they run', async () => {
      const [canceled = '', ...others] = await createTopic(3);
      await start(FOREVER, async () => {
        await topic.cancel(canceled);
        return { workMs: 1500 };
      });
      await waitFor('completed', 2);
      expect(await describeJobs(others)).toEqual(['completed 0', 'completed 0']);
    });

    it('are released at the timeout of a stop', async () => {
      const ids = await createTopic(3);
      const { worker, started } = await start(FOREVER, () => ({ ending: 'hangs' }));
      await started(1);
      await worker.stop({ timeoutMs: 0 });
      expect(await describeJobs(ids)).toEqual(['ready 0', 'ready 0', 'ready 0']);
    });
  });

  describe('the flow steps in a batch', () => {
    /** Runs a batch of three steps and a plain job. The handler acks the first step itself. */
    async function run(ending: Ending, key?: string, nacked = -1): Promise<string[]> {
      await createTopic(0, NO_RETRIES);
      await client.flows.publish(
        ['a', 'b', 'c'].map((name, body) => ({ name, topic: topic.name, body, key })),
      );
      await topic.publish(3, { key });
      let ids: string[] = [];
      const { started } = await start({ byKey: key !== undefined }, (jobs) => {
        ids = jobs.map(({ id }) => id);
        return { settle: { [ids[0] ?? '']: 'ack', [ids[nacked] ?? '']: 'nack' }, ending };
      });
      await started(1);
      await waitFor('leased', 0);
      return ids;
    }

    it.each<[Ending, string?]>([
      ['returns-vectors'],
      ['returns-vectors', 'one key'],
      ['returns-zeros'],
      ['returns-one-value'],
      ['returns-values-but-one'],
      ['returns-settled-values'],
      ['returns-values-in-chunks'],
      ['returns-values-in-many-chunks'],
      ['returns-typed-array'],
      ['returns-typed-chunks'],
      ['returns-large-arrays'],
      ['returns-values-by-id'],
      ['returns-values-by-job'],
      ['returns-jobs-with-values'],
    ])('become dead letters if they are unsettled after the ending "%s"', async (...args) => {
      const ids = await run(...args);
      expect(await describeJobs(ids)).toEqual(['completed 0', 'dead 0', 'dead 0', 'completed 0']);
      expect(await listReasons(ids.slice(1, 2))).toEqual([expect.stringContaining('job.ack(')]);
    });

    it.each([
      [undefined, 'completed 0'],
      ['one key', 'ready 0'],
    ])(
      'become dead letters if the values omit a failed job, with the key %s',
      async (key, last) => {
        const ids = await run('returns-values-but-one', key, 2);
        expect(await describeJobs(ids)).toEqual(['completed 0', 'dead 0', 'delayed 1', last]);
      },
    );

    it.each<Ending>([
      'returns-blanks',
      'returns-settled-blanks',
      'returns-blanks-in-chunks',
      'returns-an-ack',
      'returns-all-jobs',
      'returns-no-entries',
      'returns-summary',
    ])('complete after the ending "%s"', async (ending) => {
      expect(await describeJobs(await run(ending))).toEqual(Array(4).fill('completed 0'));
    });
  });

  it('fails a parent whose children have run in a batch that returns their results', async () => {
    await createTopic(0);
    await client.topics.create(`${topic.name}-parents`, { retention: { maxMessages: 1 } });
    const parents = client.topic(`${topic.name}-parents`);
    const { name } = topic;
    workers.push(
      parents.consume((job) => job.callMany('embed', name, [0, 1, 2]), {
        onError: () => undefined,
      }),
    );
    await start({}, () => ({ ending: 'returns-vectors' }));
    await expect(parents.publishAndWait(null)).rejects.toThrow('job.ack(');
  });

  describe('a bad job', () => {
    it.each(['throws', 'throws-reject'] as const)(
      'is the only dead letter if its handler %s',
      async (ending) => {
        const ids = await createTopic(3, { maxFailures: 2, ...QUICK_RETRIES });
        const { batches } = await start(FOREVER, (jobs) =>
          jobs.some(({ body }) => body === 1) ? { ending } : {},
        );
        await waitFor('completed', 2);
        await waitFor('dead', 1);
        expect(batches.map(({ length }) => length)).toEqual([3, 1, 1, 1]);
        expect(await describeJobs(ids)).toEqual([
          'completed 1',
          ending === 'throws' ? 'dead 2' : 'dead 1',
          'completed 1',
        ]);
      },
    );

    it('is rejected at once if its batch has no other job', async () => {
      const ids = await createTopic(1);
      await start({}, () => ({ ending: 'throws-reject' }));
      await waitFor('dead', 1);
      expect(await describeJobs(ids)).toEqual(['dead 0']);
    });
  });

  describe('a batch by key', () => {
    const BY_KEY = { byKey: true, maxSize: 4 };

    it('has the jobs of one key in their order, and keys take turns', async () => {
      await createTopic(0);
      await publishKeys('a', 'b', 'a', undefined, 'a', 'b', undefined, 'a', 'a');
      const { batches } = await start(BY_KEY);
      await waitFor('completed', 9);
      expect(batches.slice(0, 3).toSorted(([a = 0], [b = 0]) => a - b)).toEqual([
        [0, 2, 4, 7],
        [1, 5],
        [3, 6],
      ]);
      expect(batches.slice(3)).toEqual([[8]]);
    });

    it('is filled by a backlog although there are several workers', async () => {
      await createTopic(0);
      await publishKeys(...Array.from({ length: 2412 }, (_, at) => `tenant ${at % 3}`));
      const all = await Promise.all([1, 2, 3].map(() => start({ byKey: true, maxSize: 100 })));
      await until(
        'all jobs have run',
        () => all.flatMap(({ batches }) => batches.flat()).length >= 2412,
      );
      const batches = all.flatMap((each) => each.batches);
      expect(batches.filter((bodies) => new Set(bodies.map((at) => at % 3)).size > 1)).toEqual([]);
      expect(batches).toHaveLength(27);
    });

    it('waits until it is full', async () => {
      await createTopic(0);
      const { batches, started } = await start({ ...BY_KEY, maxWaitMs: HOUR_MS });
      await publishKeys('a', 'b', 'a');
      await sleep(200);
      await publishKeys('a', 'a');
      await started(1);
      expect(batches).toEqual([[0, 2, 0, 1]]);
    });

    it.each<[Plan['settle'], Ending, string]>([
      [{ 1: 'nack' }, 'returns', 'completed 0, delayed 1, ready 0, ready 0'],
      [{ 1: 'nack', 2: 'ack', 3: 'reject' }, 'returns', 'completed 0, delayed 1, ready 0, ready 0'],
      [{ 1: 'reject' }, 'returns', 'completed 0, dead 0, completed 0, completed 0'],
      [{ 0: 'ack', 2: 'ack' }, 'throws', 'completed 0, delayed 1, ready 0, ready 0'],
      [{ 0: 'ack', 2: 'ack' }, 'hangs', 'completed 0, delayed 1, ready 0, ready 0'],
      [{ 0: 'nack' }, 'throws', 'delayed 1, ready 0, ready 0, ready 0'],
      [{}, 'throws-snooze', 'delayed 0, ready 0, ready 0, ready 0'],
      [{}, 'returns-unfinished', 'dead 0, dead 0, dead 0, dead 0'],
      [{ 1: 'ack' }, 'omits-last-job', 'dead 0, completed 0, dead 0, dead 0'],
      [{ 3: 'ack' }, 'omits-last-job', 'completed 0, completed 0, completed 0, completed 0'],
      [{ 1: 'nack' }, 'returns-first-job', 'completed 0, delayed 1, ready 0, ready 0'],
      [{ 2: 'nack' }, 'returns-first-job', 'dead 0, dead 0, delayed 1, ready 0'],
    ])('after %j and the ending "%s" leaves %s', async (methods = {}, ending, outcomes) => {
      await createTopic(0, NO_RETRIES);
      const ids = await publishKeys('a', 'a', 'a', 'a');
      const settle = Object.fromEntries(
        Object.entries(methods).map(([at, method]) => [ids[Number(at)] ?? '', method]),
      );
      const timeout = ending === 'hangs' && { jobTimeoutMs: 1000 };
      const { started } = await start({ ...BY_KEY, ...timeout }, () => ({ settle, ending }));
      await started(1);
      await waitFor('leased', 0);
      expect((await describeJobs(ids)).join(', ')).toBe(outcomes);
    });

    it('runs a last retry alone, and the later jobs after it', async () => {
      await createTopic(0, { maxFailures: 2, ...QUICK_RETRIES });
      await publishKeys('a', 'a', 'a');
      const { batches } = await start(BY_KEY, ([first]) =>
        first?.body === 0 ? { ending: 'throws' } : {},
      );
      await waitFor('completed', 2);
      expect(batches).toEqual([[0, 1, 2], [0], [1, 2]]);
    });

    const publishToKey = (count: number) => publishKeys(...Array<string>(count).fill('a'));
    const failOn =
      (bad: number): Planner =>
      (jobs) =>
        jobs.some(({ body }) => body === bad) ? { ending: 'throws' } : {};

    it.each<[number | null, number, number[]]>([
      [10, 24, [24, 12, 6, 3, 2, 1, 1, 1, 1, 1, 23]],
      [4, 100, [100, 22, 5, 1, 99]],
      [null, 24, [24, 12, 6, 3, 2, 1, 1, 1, 1, 1, 1, 1, 23]],
    ])('shrinks during an outage, with %s attempts and %i jobs', async (limit, count, sizes) => {
      await createTopic(0, { maxFailures: limit, ...QUICK_RETRIES });
      const [, ...others] = await publishToKey(count);
      let calls = 0;
      const { batches, started } = await start({ byKey: true, maxSize: 1000 }, () =>
        ++calls <= (limit ?? 11) ? { ending: 'throws' } : {},
      );
      await started(sizes.length);
      await waitFor('leased', 0);
      expect(batches.map(({ length }) => length)).toEqual(sizes);
      expect(new Set(await describeJobs(others))).toEqual(new Set(['completed 0']));
    });

    it.each([
      [10, 50, 11],
      [10, 98, 17],
      [4, 98, 13],
    ])('with %i attempts isolates bad job %i of 100 in %i failures', async (limit, bad, count) => {
      await createTopic(0, { maxFailures: limit, ...QUICK_RETRIES });
      await publishToKey(100);
      const { batches } = await start({ byKey: true }, failOn(bad));
      await waitFor('completed', 99);
      const good = batches.filter((bodies) => !bodies.includes(bad));
      expect(good.flat()).toEqual([...Array(100).keys()].filter((body) => body !== bad));
      expect(batches.length - good.length).toBe(count);
    });

    it('halves the jobs that have failed together, although more have arrived since', async () => {
      await createTopic(0, QUICK_RETRIES);
      await publishToKey(4);
      let calls = 0;
      const { batches } = await start({ byKey: true }, async () => {
        if (++calls === 1) await publishToKey(60);
        return calls <= 2 ? { ending: 'throws' } : {};
      });
      await waitFor('completed', 64);
      expect(batches.map(({ length }) => length)).toEqual([4, 2, 1, 63]);
    });

    it('keeps its size if its key has no order, because all of its jobs pay alike', async () => {
      await createTopic(0, { maxFailures: 3, keys: { concurrency: null }, ...QUICK_RETRIES });
      await publishToKey(4);
      let calls = 0;
      const { batches } = await start(BY_KEY, () => (++calls === 1 ? { ending: 'throws' } : {}));
      await waitFor('completed', 4);
      expect(batches.map(({ length }) => length)).toEqual([4, 4]);
    });

    it('completes no job behind a rejection that an expired lease has voided', async () => {
      // With `maxCrashes: 2`, the cluster knows that the jobs have started, so it accepts late acks.
      await createTopic(0, { leaseMs: HOUR_MS, maxCrashes: 2 });
      const [, rejected = ''] = await publishKeys('a', 'a', 'a', 'a');
      let calls = 0;
      const { batches } = await start(BY_KEY, async () => {
        if (++calls > 1) return {};
        await queue.advance(HOUR_MS + 1, { waitForConsumers: false });
        return { settle: { [rejected]: 'reject' } };
      });
      await waitFor('completed', 4);
      expect(batches.flat().slice(-3)).toEqual([1, 2, 3]);
    });

    it('fails like any batch if its jobs have no key', async () => {
      const ids = await createTopic(2, NO_RETRIES);
      const { started } = await start(BY_KEY, () => ({ ending: 'throws' }));
      await started(1);
      await waitFor('leased', 0);
      expect(await describeJobs(ids)).toEqual(['delayed 1', 'delayed 1']);
    });
  });

  describe('a job that waits for its batch', () => {
    it('leaves it when it is canceled, and another job takes its place', async () => {
      const [first = ''] = await createTopic(2);
      const { batches, started } = await start(FOREVER);
      await waitFor('leased', 2);
      await topic.cancel(first);
      await publish(2, 3);
      await started(1);
      expect(batches).toEqual([[1, 2, 3]]);
    });

    it('starts on time although newer jobs keep replacing it', async () => {
      await createTopic(0);
      const { batches } = await start({ maxWaitMs: 1000 });
      const debounce = { dedupId: 'one', dedupUntil: 'started', onDuplicate: 'replace' } as const;
      await until('a batch has started', async () => {
        await topic.publish(0, debounce);
        await sleep(300);
        return batches.length > 0;
      });
      expect(batches[0]).toEqual([0]);
    });

    it.each(['stop', 'pause'] as const)('is released by %s', async (method) => {
      const ids = await createTopic(2);
      const { batches, worker } = await start(FOREVER);
      await waitFor('leased', 2);
      await worker[method]();
      await waitFor('ready', 2);
      expect([batches, await describeJobs(ids)]).toEqual([[], ['ready 0', 'ready 0']]);
    });

    it('runs on stop if it has counted toward a limit', async () => {
      const ids = await createTopic(2, { concurrency: 5 });
      const { worker } = await start(FOREVER);
      await waitFor('leased', 2);
      await worker.stop();
      expect(await describeJobs(ids)).toEqual(['completed 0', 'completed 0']);
    });

    it('does not start after the worker has paused its key', async () => {
      await createTopic(0, { keys: { concurrency: null } });
      await publishKeys(...Array.from({ length: 200 }, () => 'a'));
      const { batches, started } = await start({ maxSize: 2, prefetch: 200 }, () => ({
        ending: 'throws-key-snooze',
      }));
      await started(1);
      await waitFor('leased', 0);
      // Each response that was already on its way starts one more batch.
      expect(batches.length).toBeLessThan(5);
    });

    it('keeps its turn under a rate when another key is paused', async () => {
      await createTopic(0, { keys: { rate: { limit: 1, periodMs: 24 * HOUR_MS } } });
      await publishKeys('a', 'b', 'c');
      const { batches } = await start({ maxSize: 10, maxWaitMs: 2000 });
      await waitFor('leased', 3);
      await client.topics.pause(topic.name, { key: 'b' });
      await waitFor('leased', 0);
      expect(batches).toEqual([[0, 2]]);
    });

    it('is released when its topic is paused, and runs after the pause', async () => {
      await createTopic(2);
      const { batches, started } = await start(FOREVER);
      await waitFor('leased', 2);
      await client.topics.pause(topic.name, { only: 'receiving' });
      await waitFor('ready', 2);
      expect(batches).toEqual([]);
      await publish(2);
      await client.topics.resume(topic.name);
      await started(1);
      expect(batches).toEqual([[0, 1, 2]]);
    });
  });
});
