import { describe, expect, it } from '@jest/globals';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { v1 } from '../support/v1-calls.ts';
import { FollowerLoad, faultsOf } from './support/follower-load.ts';

/** `pnpm test:long forwarding` runs the long version: two minutes, with a kill every five seconds. */
const ROUNDS = Number(process.env['RRMQ_CHAOS_ROUNDS'] ?? '3');
const ROUND_MS = Number(process.env['RRMQ_CHAOS_ROUND_MS'] ?? '0');
const ROUND_MS_MAX = 60_000;

/** Messages published through followers between kills, so that duplicates have a chance to occur. */
const PUBLISHED_PER_ROUND = 50;

/** Kills the leader and restarts it after a new leader is elected. */
async function killLeader(cluster: TestCluster, saw: (index: number) => void): Promise<void> {
  const { index } = await cluster.leader();
  saw(index);
  await cluster.node(index).kill();
  saw((await cluster.leader()).index);
  await cluster.spawn(index).logged('listening');
  await cluster.settledRole(index);
}

describe('publishing through followers while their leader is killed', () => {
  it(
    `Q10 loses and duplicates nothing over ${ROUNDS} kills, with and without idempotency keys`,
    async () => {
      await using cluster = await TestCluster.start(3);
      let leader = (await cluster.leader()).index;
      const lanes = [
        { topic: 'keyed', hasKeys: true },
        { topic: 'plain', hasKeys: false },
      ];
      for (const { topic } of lanes) await v1(cluster.url(leader), 'PUT', `topics/${topic}`, {});
      const loads = lanes.map((lane) => new FollowerLoad(cluster.urls, lane, () => leader));
      for (let round = 0; round < ROUNDS; round += 1) {
        const beganMs = performance.now();
        await Promise.all(loads.map((load) => load.publishedMore(PUBLISHED_PER_ROUND)));
        const isOver = (): boolean => performance.now() - beganMs >= ROUND_MS;
        await until('the round is over', isOver, ROUND_MS_MAX);
        await killLeader(cluster, (index) => (leader = index));
      }
      await Promise.all(loads.map((load) => load.publishedMore(PUBLISHED_PER_ROUND)));
      await Promise.all(loads.map((load) => load.stop()));

      const url = cluster.url((leader + 1) % cluster.size);
      for (const load of loads) {
        const { published, fates, lane } = load;
        const failures = JSON.stringify(Object.fromEntries(load.failures));
        process.stdout.write(
          `through followers, ${ROUNDS} kills, ${lane.topic}: ${published} of ${fates.size} published; answers that were none: ${failures}\n`,
        );
        expect(await faultsOf(load, url)).toEqual([]);
      }
      expect(loads[0]?.published).toBe(loads[0]?.fates.size);
    },
    (ROUNDS + 2) * ROUND_MS_MAX,
  );
});
