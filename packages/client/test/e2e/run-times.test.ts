/** The run time that the workers of each SDK report for a topic without retention. */
import { expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { startEmbedded } from '@rrmq/test-support/embedded';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import { BATCH_ENGINES, createBatchHost } from '../support/batch-workers.ts';

const BUFFERED_MS = 600;

it.each(BATCH_ENGINES)('a run time in %s excludes a long wait in the buffer', async (engine) => {
  await using queue = await startEmbedded();
  await using client = connect(queue.url, { timeoutMs: PATIENCE_MS });
  using host = createBatchHost(engine, client, [queue.url]);
  await client.topics.ensure('orders');
  const worker = await host.start('orders', { maxSize: 2, maxWaitMs: BUFFERED_MS }, () => ({}));
  const publishedMs = performance.now();
  await client.topic('orders').publish(1, { name: 'ship' });
  const counts = await until(
    'the job has completed',
    async () => (await client.history({ topic: 'orders' })).names?.[0],
  );
  const elapsedMs = performance.now() - publishedMs;
  await worker.stop({ timeoutMs: 0 });
  expect(counts).toMatchObject({ name: 'ship', completed: 1 });
  expect(counts.runMs).toBeLessThan(elapsedMs - BUFFERED_MS / 2);
});
