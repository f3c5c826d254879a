import { describe, expect, it } from '@jest/globals';
import { getStatus } from '@rrmq/test-support/root-api-calls';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';

describe('start', () => {
  it('a single node is the leader by the time it first responds', async () => {
    await using cluster = await TestCluster.plan(1);
    cluster.spawn(0);
    const first = await until('an answer', async () => {
      const answer = await getStatus(cluster.url(0));
      return answer.status === 0 ? undefined : answer;
    });
    expect(first.body).toEqual({ role: 'Leader', term: expect.any(Number) });
  });

  // Most other tests start three nodes.
  it.each([5, 9])('%i nodes agree on one leader', async (size) => {
    await using cluster = await TestCluster.start(size);
    await expectOneLeader(cluster);
  });
});

async function expectOneLeader(cluster: TestCluster): Promise<void> {
  const statuses = await until('all follow one leader', async () => {
    const all = await cluster.statuses();
    const leaders = all.filter(({ role }) => role === 'Leader');
    const followers = all.filter(({ role }) => role === 'Follower');
    const agreed = leaders.length === 1 && followers.length === cluster.size - 1;
    return agreed && new Set(all.map(({ term }) => term)).size === 1 ? all : undefined;
  });
  expect(statuses).toHaveLength(cluster.size);
}
