import { describe, expect, it } from '@jest/globals';
import { historySchema, workerListSchema } from '@rrmq/contract/internal';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { receive, v1 } from '../support/v1-calls.ts';

describe('After a leader change', () => {
  it('the history keeps its counts, and a worker reappears with its next request', async () => {
    await using cluster = await TestCluster.start(3, STEADY_LEADER);
    const { index } = await cluster.leader();
    const url = cluster.url((index + 1) % 3);
    await v1(url, 'PUT', 'topics/t', {});
    await v1(url, 'POST', 'topics/t/messages', { messages: [1, 2, 3].map((body) => ({ body })) });
    const [acked, held] = await receive(url, 't', { max: 2 });
    await v1(url, 'POST', 'topics/t/ack', { tokens: [acked?.token] });

    await cluster.node(index).kill();
    await cluster.leader(undefined, index);
    await until('an extended lease', async () => {
      const { status } = await v1(url, 'POST', 'topics/t/extend', { tokens: [held?.token] });
      return status === 200;
    });
    const { points } = historySchema.parse((await v1(url, 'GET', 'history?topic=t')).body);
    const sum = (count: 'published' | 'acked') =>
      points.reduce((all, each) => all + each[count], 0);
    expect([sum('published'), sum('acked')]).toEqual([3, 1]);
    expect(points.at(-1)).toMatchObject({ ready: 1, leased: 1 });
    expect(workerListSchema.parse((await v1(url, 'GET', 'workers')).body).workers).toMatchObject([
      { address: '127.0.0.1', topics: [{ topic: 't', held: 1, ids: ['1-2'] }] },
    ]);
  });
});
