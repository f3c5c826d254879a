import { once } from 'node:events';
import { request, type ClientRequest, type IncomingMessage } from 'node:http';
import { describe, expect, it } from '@jest/globals';
import { call, createTopic, publish } from '@rrmq/test-support/root-api-calls';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { takeOne } from '../support/take-one.ts';

/** Usage patterns of existing root API clients. */
describe('root API clients', () => {
  it('start nodes one at a time, polling GET / until each responds', async () => {
    await using cluster = await TestCluster.plan(3);
    for (const index of cluster.indexes) {
      cluster.spawn(index);
      await until(`GET / of node ${index}`, async () => {
        const { status } = await call(`${cluster.url(index)}/`, 'GET');
        return status === 200;
      });
    }
    await cluster.leader();
  });

  it('stop nodes with SIGTERM while connections are open, and reuse their ports immediately', async () => {
    await using cluster = await TestCluster.start(3);
    const { index: leader } = await cluster.leader();
    await createTopic(cluster.url(leader), 'kept');
    await publish(cluster.url(leader), 'kept', 'm');
    const open = await Promise.all(cluster.urls.map((url) => keepOpen(url)));

    const stoppedAtMs = performance.now();
    for (const index of cluster.indexes) cluster.node(index).signal('SIGTERM');
    const exits = await Promise.all(cluster.indexes.map((index) => cluster.node(index).exited));
    expect(exits).toEqual(exits.map(() => ({ code: 0, signal: null })));
    expect(performance.now() - stoppedAtMs).toBeLessThan(5_000);
    for (const each of open) each.destroy();

    await cluster.startAll();
    const { index } = await cluster.leader();
    expect(await takeOne(cluster.url(index), 'kept')).toBe('m');
  });

  it('a cluster with one port per node works', async () => {
    await using cluster = await TestCluster.plan(3);
    cluster.useOnePort();
    await cluster.startAll();
    // On a busy machine, the leader may change before the request. Root API clients retry in that case.
    await until('the topic is created', async () => {
      const { index } = await cluster.leader();
      const { status } = await createTopic(cluster.url(index), 't');
      return status === 200;
    });
  });
});

/** Makes a request and leaves its keep-alive connection open. */
async function keepOpen(url: string): Promise<ClientRequest> {
  const outgoing = request(`${url}/status`, { headers: { connection: 'keep-alive' } });
  outgoing.on('error', () => undefined);
  outgoing.end();
  const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
  response.resume();
  await once(response, 'end');
  return outgoing;
}
