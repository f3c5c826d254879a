import { once } from 'node:events';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { startConnected } from '@rrmq/test-support/embedded';
import { until } from '@rrmq/test-support/until';
import { RecordingProxy } from '../support/recording-proxy.ts';

describe('a consumer', () => {
  it('finds one canceled job among thousands, and extends only that lease', async () => {
    await using connected = await startConnected();
    using proxy = await new RecordingProxy(connected.queue.url).listen();
    await using client = connect(proxy.url);
    await client.topics.create('jobs', { leaseMs: 3_600_000 });
    const topic = client.topic('jobs');
    const concurrency = 2500;
    const receipts = await topic.publishMany(
      Array.from({ length: concurrency }, () => ({ body: 1 })),
    );
    const errors: unknown[] = [];
    let started = 0;
    const consumer = topic.consume(
      ({ signal }) => {
        started++;
        return once(signal, 'abort');
      },
      { concurrency, onError: (error, { id }) => errors.push([id, error]) },
    );
    await until('all jobs are running', () => started === concurrency);
    proxy.requests.length = 0;
    const id = receipts[2222]?.id ?? '';
    await topic.cancel(id);
    await until('the job is aborted', () => errors[0]);
    const extended = proxy.requests.flatMap(({ body }) => body.match(/"token":"[^"]+"/g) ?? []);
    await consumer.stop({ timeoutMs: 0 });
    expect(errors).toMatchObject([[id, { code: 'cancelled' }]]);
    expect(new Set(extended).size).toBe(1);
  });

  it('names extendForMs when a job outlasts it', async () => {
    await using connected = await startConnected();
    const { client } = connected;
    await client.topics.create('jobs', { leaseMs: 1000, maxFailures: 1 });
    await client.topic('jobs').publish(1);
    const error = await new Promise((onError) => {
      client
        .topic('jobs')
        .consume(({ signal }) => once(signal, 'abort'), { extendForMs: 1, onError });
    });
    expect(error).toMatchObject({
      code: 'lease-lost',
      message: expect.stringContaining('extendForMs'),
    });
  });

  it('does not ack a job whose handler gives up after a failed extension', async () => {
    await using connected = await startConnected();
    const { client } = connected;
    await client.topics.create('jobs', { leaseMs: 1000, retention: { completedMs: 60_000 } });
    const topic = client.topic('jobs');
    const { id } = await topic.publish(1);
    await using _ = topic.consume(
      async (job) => {
        if (job.deliveries > 1) return 'done';
        await until('the lease expires', async () => (await topic.message(id)).state === 'ready');
        return job.extend().catch(() => 'gave up');
      },
      { extendForMs: 1, concurrency: 1, prefetch: 0, onError: () => undefined },
    );
    await until('the job completes', async () => (await topic.message(id)).state === 'completed');
    expect((await topic.message(id)).result).toBe('done');
  });
});
