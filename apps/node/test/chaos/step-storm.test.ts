import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { SimRandom } from '@rrmq/raft/testing';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { WorkerPool, strike } from './support/flow-workers.ts';

/** `pnpm test:long steps` runs the long version, with 500 jobs. */
const ROUNDS = Number(process.env['RRMQ_CHAOS_ROUNDS'] ?? '2');
const SEED = Number(process.env['RRMQ_CHAOS_SEED'] ?? '1');
const JOBS = Math.ceil((ROUNDS * 500) / 30);
const ROUND_MS_MAX = 30_000;
const TOPICS = ['documents', 'ocr'];

/** Retries never run out, so that only a bug can fail a job. */
const SETTINGS = {
  leaseMs: 1000,
  maxFailures: null,
  backoff: { initialMs: 50, maxMs: 200 },
  retention: { completedMs: 86_400_000 },
};

describe(`kill -9 of leaders and workers during ${JOBS} durable jobs (seed ${SEED})`, () => {
  it(
    `records each step once, publishes each child once and loses no signal, over ${ROUNDS} rounds`,
    async () => {
      const random = new SimRandom(SEED);
      const jobs = Array.from({ length: JOBS }, (_, n) => ({
        dedupId: `doc-${n}`,
        publishMs: random.between(0, 500),
        signalMs: random.between(0, 500),
      }));
      await using cluster = await TestCluster.start(3);
      await using client = connect(cluster.urls, { timeoutMs: ROUND_MS_MAX });
      for (const name of [...TOPICS, 'receipts']) await client.topics.create(name, SETTINGS);
      const journal = cluster.folder.file('journal.ndjson');
      await using pool = new WorkerPool(
        3,
        { urls: cluster.urls, topics: TOPICS, receipts: 'receipts', journal },
        'step-worker.ts',
      );
      const documents = client.topic('documents');

      const submit = async ({
        dedupId,
        publishMs,
        signalMs,
      }: (typeof jobs)[number]): Promise<void> => {
        // The delays let the kills interrupt requests, and let signals arrive both before and after their waits.
        await sleep(publishMs);
        await documents.publish(dedupId, { dedupId, key: `customer-${publishMs % 7}` });
        await sleep(signalMs);
        await documents.signal({ dedupId }, 'approved', dedupId);
      };
      for (let round = 0; round < ROUNDS; round += 1)
        await Promise.all([
          strike(cluster, pool, random),
          ...jobs.filter((_, n) => n % ROUNDS === round).map(submit),
        ]);

      const recorded = new Map<string, unknown>();
      for (const { dedupId } of jobs) {
        expect(await documents.waitFor({ dedupId })).toBe(dedupId);
        const steps = await documents.steps({ dedupId });
        // An early signal gets a new order when its wait begins, so the orders can have a gap.
        const orders = steps.map(({ order = 0 }) => order);
        expect([orders.length, new Set(orders).size, orders.includes(0)]).toEqual([7, 7, false]);
        for (const { name, result } of steps) recorded.set(name, result);
      }
      const seen = pool.journal().filter(({ event }) => event === 'end');
      expect(new Set(seen.map(({ key }) => key)).size).toBe(5 * JOBS);
      expect(seen.filter(({ key, attemptId }) => recorded.get(key) !== attemptId)).toEqual([]);
      expect((await client.topics.get('ocr')).stats).toMatchObject({
        published: 3 * JOBS,
        acked: 3 * JOBS,
      });
      expect((await client.topics.get('receipts')).stats.published).toBe(JOBS);
    },
    (ROUNDS + 2) * ROUND_MS_MAX,
  );
});
