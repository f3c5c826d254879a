import { rmSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { Program } from '@rrmq/test-support/program';
import { getStatus } from '@rrmq/test-support/root-api-calls';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { ExitCode } from '../../src/process/node-failure.ts';
import { accountFor } from '../support/accounting.ts';
import { JoinedNode } from '../support/joined-node.ts';
import { Load } from '../support/load.ts';
import { settledWith } from '../support/settled-cluster.ts';

describe('a node that lost its disk', () => {
  it('M13 is rejected under its old ID, and restores the cluster by joining as its own replacement', async () => {
    await using cluster = await TestCluster.start(3);
    await using load = await Load.start(cluster.urls, ['a']);
    await load.ackedMore(20);
    const { index: leader } = await cluster.leader();
    const lost = (leader + 1) % 3;
    await cluster.node(lost).kill();
    rmSync(cluster.dataDirectory(lost), { recursive: true });

    const wiped = cluster.spawn(lost);
    const refused = await wiped.logged('refused-by-peer');
    expect(refused).toMatchObject({ level: 'error', refusal: { code: 'instance' } });
    expect(refused.msg).toContain('a different data directory');
    expect((await getStatus(cluster.url(lost))).body['role']).not.toBe('Leader');
    expect((await fetch(`${cluster.url(lost)}/readyz`)).status).toBe(503);
    await wiped.kill();

    await using node = new JoinedNode(cluster.folder, 'replacement');
    const [port, internal] = cluster.ports.slice(2 * lost);
    const place = ['--port', String(port), '--internal-port', String(internal)];
    const join = ['--join', cluster.url(leader), '--replaces', String(lost + 1)];
    await node.start([...join, ...place]);
    expect(node.id).toBe(4);
    const staying = [1, 2, 3].filter((id) => id !== lost + 1);
    await settledWith(load.client, [...staying, 4]);
    // The cluster can now tolerate losing another node.
    await cluster.node(leader).kill();
    await load.ackedMore(20);
    await load.stop();
    const accounts = await accountFor(load.client, load.sent);
    expect(accounts.flatMap(({ faults }) => faults)).toEqual([]);
  });
});

describe('--replaces', () => {
  it('is refused for a responding leader or follower, and accepted once the member hangs', async () => {
    await using cluster = await TestCluster.start(3);
    await using client = connect(cluster.urls);
    const { node: leader } = await settledWith(client, [1, 2, 3]);
    const follower = (leader % 3) + 1;
    await using node = new JoinedNode(cluster.folder, 'replacement');
    for (const id of [leader, follower]) {
      await expect(node.join(cluster.url(0), ['--replaces', String(id)])).rejects.toThrow(
        `"rrmq cluster remove ${id}"`,
      );
      expect(node.program.exit?.code).toBe(ExitCode.notJoined);
    }
    // A new leader has not heard from every member yet.
    await client.cluster.transferLeadership({ to: follower });
    const address = { ip: '127.0.0.1', port: 1 };
    await expect(client.cluster.addMember({ address, replaces: leader })).rejects.toMatchObject({
      code: 'invalid-change',
    });
    await settledWith(client, [1, 2, 3]);

    cluster.node(leader - 1).signal('SIGSTOP');
    await until('the member is silent', async () => {
      // This request has a single, short attempt, which a stall can make fail.
      const from = cluster.url(follower - 1);
      const view = await client.cluster.status({ from }).catch(() => undefined);
      return view?.members.find(({ id, live }) => id === leader && live === false);
    });
    await node.join(cluster.url(follower - 1), ['--replaces', String(leader)]);
    await settledWith(
      client,
      [1, 2, 3, 4].filter((id) => id !== leader),
    );
  });
});

describe('a cluster that lost its majority', () => {
  it('M14 recovers from one node as a new cluster that fences the old nodes and admits empty ones', async () => {
    await using cluster = await TestCluster.start(3);
    await using load = await Load.start(cluster.urls, ['a']);
    await load.ackedMore(20);
    await load.stop();
    const acked = load.acked;
    const { index: survivor } = await cluster.leader();
    const lost = cluster.indexes.filter((index) => index !== survivor);
    await Promise.all(cluster.indexes.map((index) => cluster.node(index).kill()));

    const directory = cluster.dataDirectory(survivor);
    await using unsure = new Program(['force-new-cluster', directory], { cwd: '.' });
    expect((await unsure.exited).code).toBe(ExitCode.usage);
    const words = /--confirm "(.*)"/.exec(unsure.stderr)?.[1] ?? '';
    expect(words).toBe('I accept that acknowledged messages may be lost');
    await using forced = new Program(['force-new-cluster', directory, '--confirm', words], {
      cwd: '.',
    });
    expect(await forced.exited).toEqual({ code: ExitCode.done, signal: null });
    expect(forced.stdout).toContain(`node        ${survivor + 1} is now the only member`);
    expect(forced.stdout).toContain('epoch       2');

    await cluster.startAll([survivor]);
    await until('the survivor leads alone', async () => {
      const { body } = await getStatus(cluster.url(survivor));
      return body['role'] === 'Leader';
    });
    const old = lost.map((index) => cluster.spawn(index));
    for (const program of old) {
      const refused = await program.logged('refused-by-peer');
      expect(refused).toMatchObject({ refusal: { code: 'epoch' } });
      await program.kill();
    }

    await using first = new JoinedNode(cluster.folder, 'first');
    await using second = new JoinedNode(cluster.folder, 'second');
    await first.join(cluster.url(survivor));
    await second.join(first.url);
    const view = await settledWith(load.client, [survivor + 1, 4, 5]);
    expect(view.clusterEpoch).toBe(2);
    await cluster.node(survivor).kill();
    await using late = await Load.start([first.url, second.url], ['b']);
    await late.ackedMore(20);
    await late.stop();
    const accounts = await accountFor(late.client, new Map([...load.sent, ...late.sent]));
    expect(accounts.flatMap(({ faults }) => faults)).toEqual([]);
    expect(accounts[0]).toMatchObject({ topic: 'a', acked });
  });
});
