// Mixes batches with cancels, timeouts, stops and a killed leader, in JavaScript and in Python.
// Set RRMQ_SEED to try another seed.
import { expect, it } from '@jest/globals';
import { RrmqError, connect } from '@rrmq/client';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import {
  BATCH_ENGINES,
  type BatchWorker,
  type BatchedJob,
  type Plan,
  createBatchHost,
} from '../support/batch-workers.ts';
import { Random } from '../support/generated-handlers/random.ts';

const SEED = Number(process.env['RRMQ_SEED'] ?? 1);
const WAVES = 40;
const MAX_SIZE = 12;
const WORKERS = 3;

const RUNS = BATCH_ENGINES.flatMap((engine) => [false, true].map((byKey) => ({ engine, byKey })));

it.each(RUNS)(`batches lose, skip and reorder no job with %j (seed ${SEED})`, async (run) => {
  const { engine, byKey } = run;
  const random = new Random('faults', SEED);
  await using cluster = await TestCluster.start(3);
  await using client = connect(cluster.urls, { timeoutMs: PATIENCE_MS });
  using host = createBatchHost(engine, client, cluster.urls);
  await client.topics.create('jobs', {
    leaseMs: 3000,
    maxFailures: 4,
    backoff: { initialMs: 1, maxMs: 20 },
    retention: { maxMessages: 10_000 },
  });
  const topic = client.topic<number>('jobs');
  /** The jobs that may be acked, may be dead letters, and may be gone. */
  const [finished, blamed, canceled] = [new Set<string>(), new Set<string>(), new Set<string>()];
  const sizes: number[] = [];
  const endings = new Set<string>();
  /** The jobs of each key, in the order in which they last reached a handler. */
  const lastRuns = new Map<string, Map<string, number>>();
  let mixedCount = 0;

  const plan = (jobs: readonly BatchedJob[]): Plan => {
    sizes.push(jobs.length);
    const [first] = jobs as [BatchedJob];
    if (byKey && jobs.some(({ key }) => key !== first.key)) mixedCount++;
    for (const { id, key, body } of jobs) {
      if (typeof key !== 'string') continue;
      const runs = lastRuns.get(key) ?? new Map<string, number>();
      runs.delete(id);
      lastRuns.set(key, runs.set(id, body));
    }
    // A job may only use up its attempts in a batch of its own.
    if (jobs.length === 1) blamed.add(first.id);
    const choice = new Random(SEED, first.body, first.deliveries);
    const settle: Plan['settle'] = {};
    for (const { id } of jobs.filter(() => choice.chance(0.15))) {
      settle[id] = choice.pick(['ack', 'nack', 'release', 'reject'] as const);
      if (settle[id] === 'reject') blamed.add(id);
    }
    const workMs = choice.integer(0, 30);
    const ending = choice.pick(['returns', 'returns', 'returns', 'throws', 'hangs'] as const);
    endings.add(ending);
    for (const { id } of jobs)
      if (id in settle ? settle[id] === 'ack' : ending === 'returns') finished.add(id);
    return { settle, workMs, ending };
  };
  const start = (): Promise<BatchWorker> =>
    host.start(
      'jobs',
      {
        maxSize: random.integer(2, MAX_SIZE),
        maxWaitMs: random.pick([0, 20, 200]),
        concurrency: random.integer(1, 3),
        jobTimeoutMs: 250,
        byKey,
      },
      plan,
    );
  const workers = await Promise.all(Array.from({ length: WORKERS }, start));

  const ids: string[] = [];
  const cancel = async (id: string): Promise<void> => {
    try {
      await topic.cancel(id);
      canceled.add(id);
    } catch (error) {
      // The job may have ended already.
      if (!(error instanceof RrmqError) || error.outcome !== 'none') throw error;
    }
  };
  const killedAt = random.integer(10, WAVES - 10);
  for (let wave = 0; wave < WAVES; wave++) {
    const jobs = Array.from({ length: random.integer(1, 30) }, (_, index) => ({
      body: ids.length + index,
      ...(random.chance(byKey ? 0.8 : 0.2) && { key: `key ${random.integer(1, 5)}` }),
    }));
    const published = (await topic.publishMany(jobs)).map(({ id }) => id);
    ids.push(...published);
    if (wave === killedAt) await cluster.node((await cluster.leader()).index).kill();
    if (random.chance(0.5)) await cancel(random.pick(published));
    const index = random.integer(0, WORKERS - 1);
    const action = random.pick(['none', 'pause', 'stop', 'interrupt']);
    if (action === 'pause') await workers[index]?.pause().then(() => workers[index]?.resume());
    else if (action !== 'none') {
      await workers[index]?.stop(action === 'stop' ? {} : { timeoutMs: 0 });
      workers[index] = await start();
    }
  }
  await until('all jobs have ended', async () => {
    const { ready, leased, delayed } = (await client.topics.get('jobs')).stats;
    return ready + leased + delayed === 0;
  });
  await Promise.all(workers.map((worker) => worker.stop()));

  const states = new Map<string, string>();
  for (const state of ['completed', 'dead'] as const)
    for await (const { id } of topic.peek({ state })) states.set(id, state);
  const list = (state?: string): string[] => ids.filter((id) => states.get(id) === state);
  expect({
    lost: list().filter((id) => !canceled.has(id)),
    ackedEarly: list('completed').filter((id) => !finished.has(id)),
    killedByOthers: list('dead').filter((id) => !blamed.has(id)),
  }).toEqual({ lost: [], ackedEarly: [], killedByOthers: [] });
  for (const runs of lastRuns.values()) {
    const bodies = [...runs].filter(([id]) => states.has(id)).map(([, body]) => body);
    expect(bodies).toEqual(bodies.toSorted((a, b) => a - b));
  }
  expect(mixedCount).toBe(0);
  expect(Math.max(...sizes)).toBeLessThanOrEqual(MAX_SIZE);
  // The run must have met each situation.
  expect(Math.min(Math.max(...sizes) - 1, canceled.size, list('completed').length)).toBeGreaterThan(
    0,
  );
  expect(endings.size).toBe(3);
});
