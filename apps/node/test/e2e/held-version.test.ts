import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { VERSION_MAX } from '@rrmq/queue';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { JoinedNode } from '../support/joined-node.ts';
import { settledWith } from '../support/settled-cluster.ts';

const CURRENT = ['--hold-version', 'current'];

/** Returns the version after a write. A new leader raises the version before it handles any request. */
async function versionOf(client: RrmqClient) {
  await client.topic('orders').publish('hello');
  return (await client.cluster.status()).clusterVersion;
}

async function restart(cluster: TestCluster, flags: readonly string[]): Promise<void> {
  await cluster.node(0).kill();
  await cluster.spawn(0, flags).logged('listening');
}

async function startAt(version: number): Promise<TestCluster> {
  const cluster = await TestCluster.plan(1);
  await cluster.spawn(0, ['--hold-version', String(version)]).logged('listening');
  await using client = connect(cluster.urls);
  await client.topics.create('orders');
  return cluster;
}

describe('--hold-version current', () => {
  it.each([3, 5, VERSION_MAX - 1])(
    'keeps version %i across restarts until the upgrade is finalized',
    async (version) => {
      await using cluster = await startAt(version);
      await using client = connect(cluster.urls);
      // The release of version 3 does not record its settings.
      if (version === 3) rmSync(join(cluster.dataDirectory(0), 'told.json'));
      await restart(cluster, CURRENT);
      expect(await versionOf(client)).toMatchObject({ current: version, state: 'held' });

      const config = JSON.parse(readFileSync(cluster.configFile, 'utf8')) as object;
      writeFileSync(cluster.configFile, JSON.stringify({ ...config, holdVersion: 'current' }));
      await restart(cluster, []);
      expect(await versionOf(client)).toMatchObject({ current: version, state: 'held' });
      expect(await client.cluster.finalizeUpgrade()).toMatchObject({ current: VERSION_MAX });
    },
  );

  it('keeps the version from a node that joins with an empty directory', async () => {
    const version = VERSION_MAX - 1;
    await using cluster = await startAt(version);
    await using client = connect(cluster.urls);
    await using node = new JoinedNode(cluster.folder, 'new');
    await node.join(cluster.url(0), CURRENT);
    await settledWith(client, [1, 2]);
    await client.cluster.removeMembers([1]);
    await using survivor = connect(node.url);
    const { members } = await settledWith(survivor, [2]);
    expect(members).toMatchObject([{ heldVersion: version }]);
    expect(await versionOf(survivor)).toMatchObject({ current: version, state: 'held' });
  });

  it('lets a new cluster start at the newest version, even if a founder restarts first', async () => {
    await using cluster = await TestCluster.plan(2, CURRENT);
    await cluster.startAll([0]);
    await restart(cluster, []);
    await cluster.startAll([1]);
    await using client = connect(cluster.urls);
    await until('the version is the newest', async () => {
      const { clusterVersion } = await client.cluster.status();
      return clusterVersion?.current === VERSION_MAX;
    });
    const { members } = await client.cluster.status();
    expect(members.map(({ heldVersion }) => heldVersion)).toEqual([undefined, undefined]);
  });
});
