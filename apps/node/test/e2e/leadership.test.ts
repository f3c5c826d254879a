import { describe, expect, it } from '@jest/globals';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { accountFor } from '../support/accounting.ts';
import { JoinedNode } from '../support/joined-node.ts';
import { Load } from '../support/load.ts';
import { rrmq } from '../support/rrmq.ts';

describe('leadership', () => {
  it('E23 a rolling restart with SIGTERM causes no failed requests', async () => {
    await using cluster = await TestCluster.start(3);
    await using load = await Load.start(cluster.urls, ['a', 'b', 'c', 'd']);
    for (const index of cluster.indexes) {
      cluster.node(index).signal('SIGTERM');
      expect(await cluster.node(index).exited).toEqual({ code: 0, signal: null });
      await cluster.startAll([index]);
      await cluster.settledRole(index);
      await load.ackedMore(20);
    }
    await load.stop();
    const accounts = await accountFor(load.client, load.sent);
    expect(accounts.flatMap(({ faults }) => faults)).toEqual([]);
    const failed = [...load.sent.values()]
      .flat()
      .filter(({ ackedAtMs }) => ackedAtMs === undefined);
    expect(failed).toEqual([]);
  });

  it('E17 transfers to the chosen voter under load, and explains why other targets are rejected', async () => {
    await using cluster = await TestCluster.start(3, STEADY_LEADER);
    await using load = await Load.start(cluster.urls, ['a']);
    await load.ackedMore(20);
    const { index } = await cluster.leader();
    const target = ((index + 1) % 3) + 1;
    const transfer = (id: number, timeout = '30s') =>
      rrmq(cluster.urls, ['cluster', 'transfer', '--to', String(id), '--timeout', timeout]);
    expect(await transfer(target)).toMatchObject({ code: 0, stdout: `${target}\n`, stderr: '' });
    expect((await cluster.leader()).index).toBe(target - 1);

    await using learner = new JoinedNode(cluster.folder, 'learner');
    await learner.join(cluster.url(0), ['--as', 'learner']);
    const toLearner = await transfer(learner.id);
    expect(toLearner.code).toBe(1);
    expect(toLearner.stderr).toContain('is not a voter');
    const toNobody = await transfer(9);
    expect(toNobody.code).toBe(1);
    expect(toNobody.stderr).toContain('node 9');
    expect(toNobody.stderr).toContain('is not a member');

    await cluster.node(index).kill();
    await until('the leader misses the dead node', async () => {
      const { members } = await load.client.cluster.status();
      return members.find(({ id }) => id === index + 1)?.live === false;
    });
    const toDead = await until('a transfer to the dead node is answered', async () => {
      // The CLI retries this refusal until its timeout.
      const answer = await transfer(index + 1, '3s');
      // On a busy machine, the leader may change during the request, which makes the outcome unknown.
      return answer.code === 5 ? undefined : answer;
    });
    expect(toDead.code).toBe(1);
    expect(toDead.stderr).toContain('is not responding');
    await load.ackedMore(20);
  });
});
