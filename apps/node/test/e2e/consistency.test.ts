import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { v1 } from '../support/v1-calls.ts';

const readyOf = ({ body }: Awaited<ReturnType<typeof v1>>): unknown =>
  (body['stats'] as { readonly ready: number } | undefined)?.ready;

/** All tests in this file share one cluster. The last test kills its majority. */
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start(3, STEADY_LEADER);
});

afterAll(() => cluster[Symbol.asyncDispose]());

describe('a read at any node', () => {
  it('L04 sees earlier writes, using either a quorum read or the index of the write', async () => {
    const { index } = await cluster.leader();
    await v1(cluster.url(index), 'PUT', 'topics/t', {});
    for (let count = 1; count <= 50; count += 1) {
      const writer = cluster.url(count % 3);
      const reader = cluster.url((count + 1) % 3);
      const write = await v1(writer, 'POST', 'topics/t/messages', { body: count });
      expect(write.status).toBe(201);
      const least = write.headers.get('rrmq-index') ?? '';
      expect(least).toMatch(/^\d+$/);
      const byIndex = await v1(reader, 'GET', `topics/t?consistency=local&minIndex=${least}`);
      expect([readyOf(byIndex), readyOf(await v1(reader, 'GET', 'topics/t'))]).toEqual([
        count,
        count,
      ]);
    }
  });
});

describe("a node's event stream", () => {
  it('reports the new leader after a failover', async () => {
    const { index } = await cluster.leader();
    const response = await fetch(`${cluster.url((index + 1) % 3)}/v1/cluster/events`);
    let text = '';
    const reading = (async () => {
      const decoder = new TextDecoder();
      const parts = (response.body ?? []) as AsyncIterable<Uint8Array>;
      for await (const part of parts) text += decoder.decode(part);
    })().catch(() => 'cut off');
    await cluster.node(index).kill();
    const next = (await cluster.leader()).index + 1;
    await until('the new leader is told', () =>
      new RegExp(`^event: role-changed\\ndata: .*"leader":${next}\\}`, 'm').test(text),
    );
    await cluster.node((index + 1) % 3).kill();
    await reading;
    await cluster.startAll([index, (index + 1) % 3]);
    await cluster.leader();
  });
});

describe('a read without a majority', () => {
  it('succeeds only with local consistency', async () => {
    const url = cluster.url(0);
    // The previous test has restarted two nodes, so the first write can still get a retryable error.
    const least = await until(
      'the topic is created',
      async () => (await v1(url, 'PUT', 'topics/alone', {})).headers.get('rrmq-index') ?? undefined,
    );
    expect((await v1(url, 'GET', `topics/alone?consistency=local&minIndex=${least}`)).status).toBe(
      200,
    );
    await Promise.all([1, 2].map((index) => cluster.node(index).kill()));
    expect((await v1(url, 'GET', 'topics/alone?consistency=local')).status).toBe(200);
    const confirmed = await v1(url, 'GET', 'topics/alone?timeoutMs=500');
    expect(confirmed.status).toBeGreaterThanOrEqual(503);
  });
});
