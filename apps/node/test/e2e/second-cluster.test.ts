import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import type { ClusterView } from '@rrmq/contract';
import type { Program } from '@rrmq/test-support/program';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { ExitCode } from '../../src/process/node-failure.ts';

const statusOf = async (url: string, method = 'GET') =>
  (await fetch(url, { method }).catch(() => undefined))?.status;

const createTopic = (url: string, topic: string) =>
  until(`topic ${topic} at ${url}`, async () => {
    const status = await statusOf(`${url}/v1/topics/${topic}`, 'PUT');
    return status === 200 || status === 201;
  });

const hasTopic = (url: string, topic: string) =>
  until(
    `topic ${topic} at ${url}`,
    async () => (await statusOf(`${url}/v1/topics/${topic}`)) === 200,
  );

const viewWithVoters = (url: string, ids: readonly number[]) =>
  until(`the voters ${ids.join()} at ${url}`, async () => {
    const response = await fetch(`${url}/v1/cluster`).catch(() => undefined);
    if (response?.status !== 200) return undefined;
    const view = (await response.json()) as ClusterView;
    const seen = view.members.map(({ id, role }) => (role === 'voter' ? id : role));
    return view.ready && view.isSettled && seen.join() === ids.join() ? view : undefined;
  });

async function expectStopped(node: Program): Promise<void> {
  expect(await node.exited).toMatchObject({ code: ExitCode.notJoined });
  expect(node.stderr).toContain('an older cluster exists at the same addresses');
}

/** Returns a function that starts a node of a planned cluster with `--peers`, which lists the first `listed` nodes. */
const withPeers =
  (cluster: TestCluster, listed: number) =>
  (index: number, ...flags: string[]): Program => {
    const { ports, indexes } = cluster;
    const addressOf = (each: number) => `127.0.0.1:${ports[2 * each]}:${ports[2 * each + 1]}`;
    const peers = indexes.slice(0, listed).map(addressOf).join();
    const place = ['--advertise', addressOf(index)];
    if (!flags.includes('--data-dir')) place.push('--data-dir', cluster.dataDirectory(index));
    return cluster.spawnWith(index, ['--peers', peers, ...place, ...flags]);
  };

describe('a node with an empty disk', () => {
  it('stops the cluster of one that it founded, keeps its writes, and joins the older cluster', async () => {
    await using cluster = await TestCluster.plan(3);
    const start = withPeers(cluster, 1);
    const [url = '', other = ''] = cluster.urls;
    const [founder, ...later] = cluster.indexes.map((index) => start(index));
    const { foundingId } = await viewWithVoters(other, [1, 2, 3]);
    expect(foundingId).toMatch(/^[0-9a-f]{32}$/);
    await createTopic(url, 'first');
    await founder?.kill();
    const directory = cluster.dataDirectory(0);
    rmSync(directory, { recursive: true });

    for (const node of later) node.signal('SIGSTOP');
    const wiped = start(0);
    await createTopic(url, 'second');
    expect((await viewWithVoters(url, [1])).foundingId).not.toBe(foundingId);
    for (const node of later) node.signal('SIGCONT');
    await expectStopped(wiped);

    const rejoined = start(0);
    expect(await viewWithVoters(url, [2, 3, 4])).toMatchObject({ foundingId });
    await hasTopic(url, 'first');
    expect(await statusOf(`${url}/v1/topics/second`)).toBe(404);
    expect(later.map(({ isRunning }) => isRunning)).toEqual([true, true]);

    // Follow the documented steps to read the second cluster's writes.
    await Promise.all([rejoined, ...later].map((node) => node.kill()));
    const former = join(directory, 'former');
    rmSync(join(former, 'superseded.json'));
    start(0, '--data-dir', former);
    await hasTopic(url, 'second');
  });

  it('waits for a silent member unless it is forced, and never founds with --join-only', async () => {
    await using cluster = await TestCluster.plan(3);
    const start = withPeers(cluster, 3);
    const [url = '', , third = ''] = cluster.urls;
    const waiting = [0, 1].map((index) => start(index));
    for (const node of waiting) {
      expect((await node.logged('waiting')).msg).toContain('--force-bootstrap');
      const only = `No confirmation has come from 127.0.0.1:${cluster.ports[4]}:`;
      await until('only the third is missing', () => node.stdout.includes(only));
    }
    expect(await statusOf(`${url}/v1/topics/first`, 'PUT')).toBe(503);
    await Promise.all(waiting.map((node) => node.kill()));

    const joining = start(2, '--join-only');
    expect((await joining.logged('waiting')).msg).toContain('--join-only');
    for (const index of [0, 1]) start(index, '--force-bootstrap');
    await createTopic(url, 'first');
    await viewWithVoters(third, [1, 2, 4]);
  });
});

describe('a majority of empty disks with a config file', () => {
  it.each([3, 5])('of %i nodes stops for the older cluster, also after a restart', async (size) => {
    await using cluster = await TestCluster.start(size);
    for (const url of cluster.urls) await createTopic(url, 'first');
    const wiped = cluster.indexes.filter((index) => index < size / 2);
    const survivor = size - 1;
    await until('the survivor has stored the topic', async () => {
      const views = await Promise.all(
        cluster.urls.map((url) =>
          viewWithVoters(
            url,
            cluster.indexes.map((index) => index + 1),
          ),
        ),
      );
      return new Set(views.map(({ indexes }) => indexes.durable)).size === 1;
    });
    await Promise.all(cluster.indexes.map((index) => cluster.node(index).kill()));
    for (const index of wiped) rmSync(cluster.dataDirectory(index), { recursive: true });
    await cluster.startAll(wiped);
    await createTopic(cluster.url(0), 'second');

    await cluster.startAll([survivor]);
    for (const index of wiped) await expectStopped(cluster.node(index));
    expect(cluster.node(survivor).isRunning).toBe(true);
    expect(existsSync(join(cluster.dataDirectory(survivor), 'superseded.json'))).toBe(false);

    await cluster.node(survivor).kill();
    await expectStopped(cluster.spawn(0));
    expect(readdirSync(cluster.dataDirectory(0))).toContain('state-1.mdb');
  });
});
