import { expect, it } from '@jest/globals';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { receive, v1 } from '../support/v1-calls.ts';

const LEASE = { max: 1, leaseMs: 600_000, waitMs: 10_000 };

it('a new leader reports all runs of a job, and counts no earlier outcome again', async () => {
  await using cluster = await TestCluster.start(3, STEADY_LEADER);
  const first = await cluster.leader();
  let url = cluster.url(first.index);
  const post = (path: string, body: object) => v1(url, 'POST', `topics/orders/${path}`, body);
  await v1(url, 'PUT', 'topics/orders', { retention: { maxMessages: 10 } });
  await post('messages', { body: 1, attributes: { name: 'ship' } });
  const [failing] = await receive(url, 'orders', LEASE);
  const startedMs = performance.now();
  await until('the job has run', () => performance.now() - startedMs > 300);
  await post('nack', { tokens: [failing?.token], delayMs: 0 });
  const [retried] = await receive(url, 'orders', LEASE);

  await cluster.node(first.index).kill();
  url = cluster.url((await cluster.leader(undefined, first.index)).index);
  await until('the new leader has accepted the ack', async () => {
    const { status } = await post('ack', { tokens: [retried?.token], runMs: 5000 });
    return status === 200;
  });

  const { body: job } = await v1(url, 'GET', `topics/orders/messages/${retried?.id}`);
  expect(job).toMatchObject({ state: 'completed', deliveries: 2 });
  expect(job['runMs']).toBeGreaterThan(5250);
  const { body: history } = await v1(url, 'GET', 'history?topic=orders');
  expect(history['names']).toMatchObject([
    { name: 'ship', completed: 1, failed: 0, totalRunMs: job['runMs'] },
  ]);
});
