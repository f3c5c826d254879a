import { expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { TestCluster } from '@rrmq/test-support/test-cluster';

const BATCH = 1000;
const BATCHES = 3;
const SUBSCRIBERS = 10;

it('never shows a reader a part of a publish that the node applies in slices', async () => {
  await using cluster = await TestCluster.start(1);
  await using client = connect(cluster.url(0), { timeoutMs: 60_000 });
  await client.topics.create('orders');
  for (let index = 0; index < SUBSCRIBERS; index++) {
    await client.topics.create(`copies-${index}`);
    await client.topics.subscribe(`copies-${index}`, 'orders');
  }
  const orders = Array.from({ length: BATCH * BATCHES }, (_, body) => ({ body, key: `${body}` }));
  const read = async (): Promise<void> => {
    for (let ready = 0; ready < orders.length;) {
      const counts: number[] = [];
      for await (const { stats } of client.topics.list()) counts.push(stats.ready);
      ready = Math.max(...counts);
      expect(counts).toEqual(counts.map(() => ready));
    }
  };
  await Promise.all([read(), client.topic('orders').publishMany(orders)]);
});
