import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { SimRandom } from '@rrmq/raft/testing';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { violationsOf } from './support/flow-audit.ts';
import { type Attempt, RECEIPTS, STEP_TOPICS, planFlow } from './support/flow-plans.ts';
import { WorkerPool, strike } from './support/flow-workers.ts';

/** `pnpm test:long flows` runs the long version, with 200 flows. */
const ROUNDS = Number(process.env['RRMQ_CHAOS_ROUNDS'] ?? '2');
const SEED = Number(process.env['RRMQ_CHAOS_SEED'] ?? '1');
const FLOWS = Math.ceil((ROUNDS * 200) / 30);
const WORKERS = 3;
const ROUND_MS_MAX = 30_000;

/** Retries never run out, so that only a bug can fail a flow. */
const SETTINGS = {
  leaseMs: 1000,
  maxFailures: null,
  backoff: { initialMs: 50, maxMs: 200 },
  retention: { completedMs: 86_400_000 },
};

/** Returns the results of the completed steps and the bodies of the receipts. */
async function readOutputs(
  client: RrmqClient,
): Promise<{ results: Attempt[]; receipts: Attempt[] }> {
  const [results, receipts]: [Attempt[], Attempt[]] = [[], []];
  for (const name of STEP_TOPICS) {
    const completed = client.topic(name).peek({ state: 'completed' });
    for await (const { result } of completed) results.push(result as Attempt);
  }
  for await (const { body } of client.topic(RECEIPTS).peek()) receipts.push(body as Attempt);
  return { results, receipts };
}

async function countAcks(client: RrmqClient): Promise<number> {
  const topics = await Promise.all(STEP_TOPICS.map(async (name) => client.topics.get(name)));
  return topics.reduce((sum, { stats }) => sum + stats.acked, 0);
}

describe(`kill -9 of leaders and workers during ${FLOWS} flows (seed ${SEED})`, () => {
  it(
    `completes every step exactly once and after its dependencies, over ${ROUNDS} rounds`,
    async () => {
      const random = new SimRandom(SEED);
      const flows = Array.from({ length: FLOWS }, (_, number) => planFlow(random, number));
      await using cluster = await TestCluster.start(3);
      await using client = connect(cluster.urls, { timeoutMs: ROUND_MS_MAX });
      for (const name of STEP_TOPICS) await client.topics.create(name, SETTINGS);
      await client.topics.create(RECEIPTS);
      await using pool = new WorkerPool(WORKERS, {
        urls: cluster.urls,
        topics: STEP_TOPICS,
        receipts: RECEIPTS,
        journal: cluster.folder.file('journal.ndjson'),
      });

      const ids: string[] = [];
      const publish = async (round: number): Promise<void> => {
        for (const steps of flows.filter((_, number) => number % ROUNDS === round)) {
          ids.push((await client.flows.publish(steps)).id);
          // Spread the flows out, so that kills also interrupt publish requests.
          await sleep(30);
        }
      };
      for (let round = 0; round < ROUNDS; round += 1)
        await Promise.all([publish(round), strike(cluster, pool, random)]);
      for (const id of ids) {
        const isFinished = async () => (await client.flows.get(id)).state !== 'running';
        await until(`${id} to finish`, isFinished);
      }

      const states: string[] = [];
      for await (const { state } of client.flows.list()) states.push(state);
      const [journal, outputs] = [pool.journal(), await readOutputs(client)];
      const steps = flows.flat().length;
      const starts = journal.filter(({ event }) => event === 'start').length;
      process.stdout.write(
        `${FLOWS} flows, ${ROUNDS} kills each of the leader and of a worker: ${steps} steps, ${starts} handler calls, ${outputs.results.length} completions, ${outputs.receipts.length} follow-ups\n`,
      );
      expect(violationsOf(flows, { journal, ...outputs })).toEqual([]);
      expect(states).toEqual(flows.map(() => 'completed'));
      expect(await countAcks(client)).toBe(steps);
    },
    (ROUNDS + 2) * ROUND_MS_MAX,
  );
});
