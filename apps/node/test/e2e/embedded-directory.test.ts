import { writeFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { readyBodies, startConnected, startEmbedded } from '@rrmq/test-support/embedded';
import { freePorts } from '@rrmq/test-support/free-ports';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { ExitCode } from '../../src/process/node-failure.ts';
import { JoinedNode } from '../support/joined-node.ts';

/** Starts an embedded queue on a port that it has not used before, publishes a message, and returns all bodies. */
async function publishOnNewPort(dataDir: string, body: string): Promise<unknown[]> {
  const [port] = await freePorts(1);
  await using embedded = await startConnected({ dataDir, port });
  const { client, queue } = embedded;
  await client.topics.put('orders', {});
  await client.topic('orders').publish(body);
  expect((await client.cluster.status()).members.map(({ url }) => url)).toEqual([queue.url]);
  return await readyBodies(client, 'orders');
}

describe("an embedded queue's directory", () => {
  it('survives changes of the port, and grows into a cluster that outlives the first node', async () => {
    await using cluster = await TestCluster.plan(1);
    const dataDir = cluster.dataDirectory(0);
    await publishOnNewPort(dataDir, 'first');
    expect(await publishOnNewPort(dataDir, 'second')).toEqual(['first', 'second']);

    // The directory can go back and forth until the cluster has a second member.
    await cluster.startAll();
    await cluster.node(0).kill();
    await publishOnNewPort(dataDir, 'third');

    await cluster.startAll();
    await using second = new JoinedNode(cluster.folder, 'second');
    await using third = new JoinedNode(cluster.folder, 'third');
    await second.join(cluster.url(0));
    await third.join(cluster.url(0));
    await using client = connect([second.url, third.url]);
    await until('three voters', async () => {
      const { members } = await client.cluster.status();
      return members.filter(({ role }) => role === 'voter').length === 3;
    });
    await client.topic('orders').publish('fourth');
    await cluster.node(0).kill();
    await client.topic('orders').publish('fifth');
    const all = ['first', 'second', 'third', 'fourth', 'fifth'];
    expect(await readyBodies(client, 'orders')).toEqual(all);

    await expect(startEmbedded({ dataDir })).rejects.toThrow('a cluster with several members');
    await using elsewhere = await TestCluster.plan(1);
    const moved = elsewhere.spawn(0, ['--data-dir', dataDir]);
    expect((await moved.exited).code).toBe(ExitCode.dataDirectory);
    await cluster.startAll();
    await until(
      'the first node is ready',
      async () => (await fetch(`${cluster.url(0)}/readyz`)).ok,
    );
  });

  it('cannot start as one of several initial members', async () => {
    await using cluster = await TestCluster.plan(3);
    await publishOnNewPort(cluster.dataDirectory(0), 'first');
    const node = cluster.spawn(0);
    expect((await node.exited).code).toBe(ExitCode.dataDirectory);
    expect(node.stderr).toContain('lists only this node, and add other nodes with --join');
  });

  it('is refused while it is in use, and the first queue keeps working', async () => {
    using folder = new TempFolder();
    await using first = await startConnected({ dataDir: folder.path });
    await expect(startEmbedded({ dataDir: folder.path })).rejects.toMatchObject({
      code: 'data-directory',
      message: expect.stringContaining('is in use'),
    });
    await first.client.topics.create('orders');
  });

  it('cannot be a file, or a directory that rrmq-node created', async () => {
    await using cluster = await TestCluster.start(1);
    await cluster.node(0).kill();
    const dataDir = cluster.dataDirectory(0);
    await expect(startEmbedded({ dataDir })).rejects.toThrow('was created by rrmq-node');
    writeFileSync(cluster.folder.file('file'), '');
    await expect(startEmbedded({ dataDir: cluster.folder.file('file') })).rejects.toThrow(
      'is not a directory. Choose a different dataDir.',
    );
  });

  it('keeps the remaining delay of a message across a restart', async () => {
    using folder = new TempFolder();
    const options = { dataDir: folder.path, frozenAt: Date.UTC(2030, 0) };
    {
      await using before = await startConnected(options);
      await before.client.topics.create('orders');
      await before.client.topic('orders').publish('later', { delayMs: 60_000 });
    }
    await using after = await startConnected({ ...options, frozenAt: options.frozenAt + 59_999 });
    await after.queue.idle();
    expect(await readyBodies(after.client, 'orders')).toEqual([]);
    await after.queue.advance(1);
    expect(await readyBodies(after.client, 'orders')).toEqual(['later']);
  });
});
