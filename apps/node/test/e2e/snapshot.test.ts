import { describe, expect, it } from '@jest/globals';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { accountFor } from '../support/accounting.ts';
import { Load } from '../support/load.ts';
import { rrmq } from '../support/rrmq.ts';

/** Large messages fill log segments quickly, so that the first segment is soon deleted. */
const LARGE_BYTES = 2 ** 19;

describe('a follower that has fallen behind the retained log', () => {
  it('S06 catches up from a snapshot while publishing continues, and ends up with the same messages', async () => {
    await using cluster = await TestCluster.start(3, [...STEADY_LEADER, '--keep-log-bytes', '0']);
    const { index: leader } = await cluster.leader();
    const away = (leader + 1) % 3;
    await using load = await Load.start(cluster.urls, ['a', 'b']);
    await load.ackedMore(2);
    await cluster.node(away).kill();
    const { indexes: known } = await load.client.cluster.status();
    await using large = await Load.start(cluster.urls, ['c', 'd'], '.'.repeat(LARGE_BYTES));
    const view = await until('a log without what the follower lacks', async () => {
      const seen = await load.client.cluster.status();
      return seen.indexes.compacted > known.last ? seen : undefined;
    });
    await large.stop();
    const back = cluster.spawn(away);
    const installed = await back.logged('snapshot-installed');
    expect(Number(installed['index'])).toBeGreaterThanOrEqual(view.indexes.compacted);
    await load.ackedMore(20);
    await load.stop();
    await until('the follower has caught up', async () => {
      const { members } = await load.client.cluster.status();
      const lag = members.find(({ id }) => id === away + 1)?.lagEntries ?? Infinity;
      return lag === 0;
    });

    const moved = await rrmq(cluster.urls, ['cluster', 'transfer', '--to', String(away + 1)]);
    expect(moved).toMatchObject({ code: 0, stderr: '' });
    expect((await cluster.leader()).index).toBe(away);
    const accounts = await accountFor(load.client, new Map([...load.sent, ...large.sent]));
    expect(accounts.flatMap(({ faults }) => faults)).toEqual([]);
  });
});
