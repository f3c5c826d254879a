import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { JobFailed, type Topic, connect } from '@rrmq/client';
import { SimRandom } from '@rrmq/raft/testing';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import type { Extract } from './support/fan-out-worker.ts';
import { WorkerPool, strike } from './support/flow-workers.ts';

/** `pnpm test:long fan-outs` runs the long version. */
const ROUNDS = Number(process.env['RRMQ_CHAOS_ROUNDS'] ?? '2');
const SEED = Number(process.env['RRMQ_CHAOS_SEED'] ?? '1');
const ROUND_MS_MAX = 90_000;
const TOPICS = ['extracts', 'cells'];

/** Retries never run out, so that only a rejection can fail a job. */
const SETTINGS = {
  leaseMs: 2000,
  maxFailures: null,
  backoff: { initialMs: 50, maxMs: 200 },
  keys: { concurrency: 50 },
  retention: { completedMs: 86_400_000 },
};

const FATES = ['completed', 'settled', 'redriven', 'cancelled'] as const;

interface Plan {
  readonly fate: (typeof FATES)[number];
  readonly body: Extract;
  readonly key: string;
  readonly publishMs: number;
  readonly cancelMs: number;
}

/** Plans one parent for each fate. One of them has more children than a job can have steps. */
function planRound(random: SimRandom, round: number): Plan[] {
  const widest = random.between(0, FATES.length - 1);
  return FATES.map((fate, position) => {
    const width = position === widest ? random.between(2001, 3000) : random.between(1, 1200);
    const pick = (): number => random.between(0, width - 1);
    const failing = fate === 'completed' ? [] : [pick(), pick(), pick()];
    const isCancelled = fate === 'cancelled';
    const body = {
      name: `${fate}-${round}`,
      width,
      settle: isCancelled || fate === 'settled',
      failing,
      ...(isCancelled && { stuck: pick() }),
    };
    const key = `tenant-${random.between(1, 2)}`;
    return { fate, body, key, publishMs: random.between(0, 100), cancelMs: random.between(0, 800) };
  });
}

/** Plays the operator of one parent, and returns the parent's result. */
async function operate(extracts: Topic<Extract>, plan: Plan): Promise<unknown> {
  const { fate, body, key } = plan;
  await sleep(plan.publishMs);
  const { id } = await extracts.publish(body, { key });
  if (fate === 'cancelled') return sleep(plan.cancelMs).then(() => extracts.cancel(id));
  // A child can die after the redrive that the death of its sibling has caused.
  for (let redrivesLeft = fate === 'redriven' ? body.failing.length : 0; ; redrivesLeft--) {
    try {
      return await extracts.waitFor(id);
    } catch (error) {
      if (!(error instanceof JobFailed) || redrivesLeft === 0) throw error;
      await extracts.deadLetters.redrive({ ids: [id] });
    }
  }
}

/** Returns the results that a parent must get, given the ID with which each of its children has run. */
function listResults({ fate, body, key }: Plan, ids: ReadonlyMap<string, string>): string[] {
  return Array.from({ length: body.width }, (_, index) => {
    const label = `${body.name}/${index}`;
    const hasFailed = body.failing.includes(index);
    if (hasFailed && fate === 'settled') return `Cannot answer ${label}.`;
    return `${label} ${ids.get(label)} ${key} ${hasFailed ? 1 : 0}`;
  });
}

describe(`kill -9 of leaders and workers during wide fan-outs (seed ${SEED})`, () => {
  it(
    `publishes each child once and returns each result in its place, over ${ROUNDS} rounds`,
    async () => {
      const random = new SimRandom(SEED);
      await using cluster = await TestCluster.start(3);
      await using client = connect(cluster.urls, { timeoutMs: ROUND_MS_MAX });
      for (const name of TOPICS) await client.topics.create(name, SETTINGS);
      const journal = cluster.folder.file('journal.ndjson');
      await using pool = new WorkerPool(
        2,
        { urls: cluster.urls, topics: TOPICS, receipts: '', journal },
        'fan-out-worker.ts',
      );
      const extracts = client.topic<Extract>('extracts');

      const results = new Map<Plan, unknown>();
      for (let round = 0; round < ROUNDS; round += 1)
        await Promise.all([
          ...planRound(random, round).map(async (plan) =>
            results.set(plan, await operate(extracts, plan)),
          ),
          strike(cluster, pool, random),
        ]);
      await until('the children of the cancelled parents are gone', async () => {
        const { ready, leased, delayed } = (await client.topics.get('cells')).stats;
        return ready + leased + delayed === 0;
      });

      const runs = pool.journal();
      const ids = new Map(runs.map(({ key, attemptId }) => [key, attemptId]));
      expect(runs.filter(({ key, attemptId }) => ids.get(key) !== attemptId)).toEqual([]);
      const finished = [...results].filter(([{ fate }]) => fate !== 'cancelled');
      for (const [plan, result] of finished) expect(result).toEqual(listResults(plan, ids));
      expect(await extracts.peek({ state: 'all' }).next()).toMatchObject({ done: true });
      const settled = [...results.keys()].filter(({ fate }) => fate === 'settled');
      const deadCount = settled.reduce((sum, { body }) => sum + new Set(body.failing).size, 0);
      expect((await client.topics.get('cells')).stats.dead).toBe(deadCount);
    },
    (ROUNDS + 1) * ROUND_MS_MAX,
  );
});
