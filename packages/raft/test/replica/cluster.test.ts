import { readdirSync, rmSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { ListMachine, LocalCluster, type LocalNode, until } from '../support/local-cluster.ts';
import { Authority } from '../transport/support/certificates.ts';

const SECRET = 'a secret for these tests';
const SMALL_LOG = { snapshotAfterBytes: 16_384 };

const saw = ({ events }: LocalNode, kind: string): boolean =>
  events.some((event) => event.kind === kind);

const votersOf = ({ raft }: LocalNode): number[] =>
  raft
    .status()
    .members.filter(({ isVoter }) => isVoter)
    .map(({ id }) => id);

/** Proposes items until the node has deleted the entries that any stopped node would need. */
async function fillLog(node: LocalNode): Promise<void> {
  for (let count = 0; count < 60; count += 1) await node.raft.propose(`${count}`.padEnd(8_000));
  await until('the log is compacted', () => saw(node, 'compacted'));
}

describe('a cluster started with startRaft', () => {
  it('serves any node before a leader exists and during a failover, in call order, over TLS', async () => {
    const tls = await (await Authority.make()).tlsFor('127.0.0.1');
    await using cluster = await LocalCluster.start(3, { tls, secret: SECRET });
    const firsts = await Promise.all([1, 2, 3].map((id) => cluster.node(id).raft.propose('first')));
    expect(firsts.toSorted((a, b) => a - b)).toEqual([1, 2, 3]);

    const [leader, follower, other] = await cluster.roles();
    const { raft } = cluster.node(follower);
    const items = Array.from({ length: 5_000 }, (_, index) => `item ${index}`);
    const results = items.map((item) => raft.propose(item));
    await results[0];
    await cluster.node(leader).raft.stop();
    expect(await Promise.all(results)).toEqual(items.map((_, index) => index + 4));
    expect(await cluster.itemsOf(other)).toEqual(['first', 'first', 'first', ...items]);

    // Quotes double in size when they are embedded in a call.
    const [, remaining] = (await cluster.roles()).filter((id) => id !== leader);
    expect(await cluster.node(remaining).raft.propose('"'.repeat(2_097_151))).toBe(5_004);
  });

  it('compacts its log, sends a snapshot to a node that fell behind, and restarts from snapshots', async () => {
    await using cluster = await LocalCluster.start(3, SMALL_LOG);
    const [leader, behind = 0, third = 0] = await cluster.roles();
    await cluster.node(behind).raft.stop();
    await until('the leader has given up on the stopped node', () =>
      saw(cluster.node(leader), 'stream-lost'),
    );
    while (!saw(cluster.node(leader), 'compacted'))
      await cluster.node(leader).raft.propose('x'.repeat(2_000));
    await fillLog(cluster.node(leader));
    expect(readdirSync(cluster.directoryOf(leader))).not.toContain('000000000001.log');
    const expected = [...(await cluster.itemsOf(leader))];

    const restarted = await cluster.start(behind, SMALL_LOG);
    expect(await cluster.itemsOf(behind)).toEqual(expected);
    await until('the snapshot is installed', () => saw(restarted, 'snapshot-installed'));

    // A stopping node saves a snapshot only if its log is durable. A commit without the third node proves that it is.
    await cluster.node(third).raft.stop();
    await cluster.node(behind).raft.propose('durable');
    for (const id of [behind, leader]) await cluster.node(id).raft.stop();
    const snapshots = readdirSync(cluster.directoryOf(behind)).filter((name) =>
      name.startsWith('snapshot'),
    );
    expect(snapshots).toEqual(['snapshot-2']);
    expect((await cluster.start(behind)).machine.items).toEqual([...expected, 'durable']);
    await cluster.start(leader);
    expect(await cluster.node(behind).raft.propose('last')).toBe(expected.length + 2);
  });

  it('takes snapshots in turn, also after all nodes have saved the same state', async () => {
    await using cluster = await LocalCluster.plan(3);
    /** The length of the list at each snapshot, on any node. */
    const takenAt: number[] = [];
    class Recording extends ListMachine {
      override snapshot(): string[] {
        takenAt.push(this.items.length);
        return this.items;
      }
    }
    for (const count of [25, 75]) {
      const nodes = await Promise.all(
        [1, 2, 3].map((id) => cluster.start(id, { ...SMALL_LOG, machine: new Recording() })),
      );
      takenAt.length = 0;
      for (let sent = 0; sent < count; sent += 1) {
        await cluster.node(1).raft.propose('x'.repeat(1_000));
        await Promise.all(nodes.map(({ raft }) => raft.read()));
      }
      expect(takenAt.length).toBeGreaterThanOrEqual(3);
      expect(takenAt).toEqual([...new Set(takenAt)]);
      for (const { raft } of nodes) await raft.stop();
    }
  });

  it('replaces its only founder with two empty nodes', async () => {
    await using cluster = await LocalCluster.start(1, SMALL_LOG);
    await fillLog(cluster.node(1));
    const expected = await cluster.itemsOf(1);
    const [third, second] = await Promise.all(
      [3, 2].map((id) => cluster.start(id, { join: true })),
    );
    await until('both nodes vote', () => votersOf(cluster.node(1)).length === 3);
    await until('both have a snapshot', () =>
      [second, third].every((node) => node && saw(node, 'snapshot-installed')),
    );

    await cluster.node(1).raft.removeMember(1);
    await until('node 1 is disconnected', () => saw(cluster.node(1), 'refused-by-peer'));
    await expect(cluster.node(1).raft.read()).rejects.toMatchObject({ code: 'removed' });
    await cluster.node(1).raft.stop();
    expect(await cluster.node(3).raft.propose('last')).toBe(expected.length + 1);
    expect(await cluster.itemsOf(2)).toEqual([...expected, 'last']);

    const [leader, follower = 0] = (await cluster.roles()).filter((id) => id !== 1);
    await cluster.node(follower).raft.stop();
    await cluster.start(follower, { join: true });
    await cluster.node(follower).raft.removeMember(follower);
    await until('one voter is left', () => votersOf(cluster.node(leader)).length === 1);
    await expect(cluster.node(leader).raft.removeMember(leader ?? 0)).rejects.toMatchObject({
      code: 'change-rejected',
      message: 'The last voter cannot be removed. The request had no effect.',
    });
  });

  it('rejects a join with a wrong secret or a used ID, and replaces a node that lost its disk', async () => {
    await using cluster = await LocalCluster.start(3, { secret: SECRET });
    const joining = { secret: SECRET, join: true };
    const [leader, lost = 0, other = 0] = await cluster.roles();
    await cluster.node(lost).raft.propose('kept');
    await expect(cluster.start(4, { join: true })).rejects.toThrow('has a different secret');
    await cluster.node(lost).raft.stop();
    rmSync(cluster.directoryOf(lost), { recursive: true });
    await expect(cluster.start(lost, joining)).rejects.toThrow(
      'Remove that member, and then join with ID 4.',
    );
    await cluster.node(other).raft.removeMember(lost);
    await expect(cluster.start(lost, joining)).rejects.toThrow('must join with ID 4');

    // The new node knows only a follower, and takes over the old address.
    await cluster.start(4, {
      ...joining,
      peers: { ...cluster.peersOf(other), 4: cluster.addressOf(lost) },
    });
    expect(await cluster.itemsOf(4)).toEqual(['kept']);
    await until('the new node votes', () => votersOf(cluster.node(leader)).includes(4));
  });
});
