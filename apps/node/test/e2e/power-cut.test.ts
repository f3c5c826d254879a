import { describe, expect, it } from '@jest/globals';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { accountFor } from '../support/accounting.ts';
import { Load } from '../support/load.ts';

describe('kill -9 of all nodes at once', () => {
  it('loses no acked message and delivers no unpublished one', async () => {
    await using cluster = await TestCluster.start(3);
    await using load = await Load.start(cluster.urls, ['a', 'b', 'c', 'd']);
    for (let round = 0; round < 2; round++) {
      // Nodes flush to the store every 5 seconds, so wait until there is data in both the store and the log.
      await load.ackedMore(300);
      for (const index of cluster.indexes) cluster.node(index).signal('SIGKILL');
      await Promise.all(cluster.indexes.map((index) => cluster.node(index).exited));
      await cluster.startAll();
      await load.ackedMore(1);
    }
    await load.stop();
    const accounts = await accountFor(load.client, load.sent);
    expect(accounts.flatMap(({ faults }) => faults)).toEqual([]);
  });

  it('a lone survivor of three accepts no writes, and no data is missing when the others return', async () => {
    await using cluster = await TestCluster.start(3);
    const { index: survivor } = await cluster.leader();
    await using load = await Load.start(cluster.urls, ['a']);
    await load.ackedMore(20);
    const others = cluster.indexes.filter((index) => index !== survivor);
    for (const index of others) await cluster.node(index).kill();
    const ackedThen = load.acked;
    await cluster.losesLead(survivor);
    // One publish may have committed before both nodes died and been acknowledged only now.
    expect(load.acked - ackedThen).toBeLessThanOrEqual(1);
    await cluster.startAll(others);
    await load.ackedMore(20);
    await load.stop();
    const accounts = await accountFor(load.client, load.sent);
    expect(accounts.flatMap(({ faults }) => faults)).toEqual([]);
  });
});
