import { describe, expect, it } from '@jest/globals';
import { NodeStoreHost, QueueMachine } from '@rrmq/queue';
import { logIndex, logTime } from '@rrmq/raft';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { ExitCode } from '../../src/process/node-failure.ts';
import { accountFor } from '../support/accounting.ts';
import { JoinedNode } from '../support/joined-node.ts';
import { Load } from '../support/load.ts';
import { rrmq } from '../support/rrmq.ts';
import { settledWith } from '../support/settled-cluster.ts';

describe('a follower whose state has diverged', () => {
  it('exits with an error while the others keep running, and can be replaced by an empty node', async () => {
    await using cluster = await TestCluster.start(3);
    await using load = await Load.start(cluster.urls, ['a']);
    await load.ackedMore(20);
    const { index: leader } = await cluster.leader();
    const other = (leader + 1) % 3;
    await cluster.node(other).kill();
    await executeOtherwise(cluster.dataDirectory(other));

    const node = cluster.spawn(other);
    expect(await node.exited).toEqual({ code: ExitCode.corruptLog, signal: null });
    expect(node.stderr).toContain('has diverged from the majority: the state hash after entry');
    expect(node.stderr).toContain('replace the node with "rrmq-node --join');

    await using newcomer = new JoinedNode(cluster.folder, 'replacement');
    await newcomer.join(cluster.url(leader), ['--replaces', String(other + 1)]);
    const staying = [1, 2, 3].filter((id) => id !== other + 1);
    await settledWith(load.client, [...staying, 4]);
    await load.ackedMore(20);
    await load.stop();
    const accounts = await accountFor(load.client, load.sent);
    expect(accounts.flatMap(({ faults }) => faults)).toEqual([]);
  });
});

describe('a leader whose state has diverged', () => {
  it('exits, and exits again when restarted as a follower, without losing acked messages', async () => {
    await using cluster = await TestCluster.start(3, STEADY_LEADER);
    await using load = await Load.start(cluster.urls, ['a', 'b']);
    await load.ackedMore(20);
    await Promise.all(cluster.indexes.map((index) => cluster.node(index).kill()));
    await executeOtherwise(cluster.dataDirectory(0));
    // With only two nodes running, neither state has a majority, so the diverged node can become leader.
    await cluster.startAll([0, 1]);
    await cluster.leader();
    const transfer = await rrmq(cluster.urls, ['cluster', 'transfer', '--to', '1']);
    expect(transfer).toMatchObject({ code: 0, stdout: '1\n' });
    await cluster.startAll([2]);

    const leader = cluster.node(0);
    expect(await leader.exited).toEqual({ code: ExitCode.corruptLog, signal: null });
    expect(leader.stderr).toContain('the state of this leader differs from the majority');
    await load.ackedMore(20);
    const follower = cluster.spawn(0);
    expect(await follower.exited).toEqual({ code: ExitCode.corruptLog, signal: null });
    expect(follower.stderr).toContain('has diverged from the majority: the state hash after entry');
    await load.ackedMore(20);
    await load.stop();
    const accounts = await accountFor(load.client, load.sent);
    expect(accounts.flatMap(({ faults }) => faults)).toEqual([]);
  });
});

/** Applies an entry to a stopped node's store that differs from the entry in its log. */
async function executeOtherwise(directory: string): Promise<void> {
  const machine = new QueueMachine({ host: new NodeStoreHost(directory) });
  await machine.open(1);
  expect(machine.flushedIndex).toBe(0);
  machine.termStart(logTime(0), 1, logIndex(2));
  await machine.flush();
  await machine.close();
}
