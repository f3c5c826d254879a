import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { VERSION_MIN } from '@rrmq/contract/features';
import { VERSION_MAX } from '@rrmq/queue';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { JoinedNode } from '../support/joined-node.ts';
import { settledWith } from '../support/settled-cluster.ts';

const CURRENT = ['--hold-version', 'current'];
const LOWEST = ['--hold-version', String(VERSION_MIN)];

async function restart(cluster: TestCluster, flags: readonly string[]): Promise<void> {
  await cluster.node(0).kill();
  await cluster.spawn(0, flags).logged('listening');
}

/**
 * Returns the members after a write. Their `heldVersion` is at least the cluster version, and a new
 * leader raises the version before it handles any request.
 */
async function membersOf(client: RrmqClient) {
  await client.topic('orders').publish('hello');
  return (await client.cluster.status()).members;
}

async function startAtLowest(): Promise<TestCluster> {
  const cluster = await TestCluster.plan(1);
  await cluster.spawn(0, LOWEST).logged('listening');
  await using client = connect(cluster.urls);
  await client.topics.create('orders');
  return cluster;
}

describe('--hold-version with a number', () => {
  it('below the lowest served version exits with code 2 before it creates any data', async () => {
    await using cluster = await TestCluster.plan(1);
    const node = cluster.spawn(0, ['--hold-version', String(VERSION_MIN - 1)]);
    expect(await node.exited).toMatchObject({ code: 2 });
    expect(node.stderr).toContain('rrmq cluster finalize');
    expect(existsSync(cluster.dataDirectory(0))).toBe(false);
  });

  it('starts a new cluster at that version, without a warning', async () => {
    await using cluster = await TestCluster.start(1, LOWEST);
    await using client = connect(cluster.urls);
    await client.topics.create('orders');
    expect((await client.cluster.status()).clusterVersion?.current).toBe(VERSION_MIN);
    expect(cluster.node(0).stdout).not.toContain('hold-overridden');
  });
});

describe('--hold-version current', () => {
  it('keeps the version across restarts until the upgrade is finalized', async () => {
    await using cluster = await startAtLowest();
    await using client = connect(cluster.urls);
    await restart(cluster, CURRENT);
    expect(await membersOf(client)).toMatchObject([{ heldVersion: VERSION_MIN }]);

    const config = JSON.parse(readFileSync(cluster.configFile, 'utf8')) as object;
    writeFileSync(cluster.configFile, JSON.stringify({ ...config, holdVersion: 'current' }));
    await restart(cluster, []);
    expect(await membersOf(client)).toMatchObject([{ heldVersion: VERSION_MIN }]);
    expect(cluster.node(0).stdout).not.toContain('hold-overridden');
    expect(await client.cluster.finalizeUpgrade()).toMatchObject({ current: VERSION_MAX });
  });

  it('keeps the version from a node that joins with an empty directory', async () => {
    await using cluster = await startAtLowest();
    await using client = connect(cluster.urls);
    await using node = new JoinedNode(cluster.folder, 'new');
    await node.join(cluster.url(0), CURRENT);
    await settledWith(client, [1, 2]);
    await client.cluster.removeMembers([1]);
    await using survivor = connect(node.url);
    await settledWith(survivor, [2]);
    expect(await membersOf(survivor)).toMatchObject([{ heldVersion: VERSION_MIN }]);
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
