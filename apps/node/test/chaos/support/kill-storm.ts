import type { TestCluster } from '@rrmq/test-support/test-cluster';
import { type Account, accountFor } from '../../support/accounting.ts';
import { Load } from '../../support/load.ts';

const TOPICS = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'] as const;

/** Publishes acknowledged between kills, so that data loss has a chance to occur. */
const ACKS_PER_ROUND = 60;

export interface Storm {
  /** For each round, the time from the kill until a publish started after it was acknowledged. */
  readonly failoversMs: readonly number[];
  readonly accounts: readonly Account[];
}

/** Repeatedly kills the leader under SDK load, restarting it before the next round. */
export async function killLeaders(cluster: TestCluster, rounds: number): Promise<Storm> {
  await using load = await Load.start(cluster.urls, TOPICS);
  const failoversMs: number[] = [];
  for (let round = 0; round < rounds; round++) {
    await load.ackedMore(ACKS_PER_ROUND);
    const { index } = await cluster.leader();
    const killedAtMs = performance.now();
    cluster.node(index).signal('SIGKILL');
    failoversMs.push(await load.firstAckSince(killedAtMs));
    await cluster.node(index).exited;
    await cluster.spawn(index).logged('listening');
    await cluster.settledRole(index);
  }
  await load.ackedMore(ACKS_PER_ROUND);
  await load.stop();
  return { failoversMs, accounts: await accountFor(load.client, load.sent) };
}
