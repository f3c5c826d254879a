import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { describe, expect, it, jest } from '@jest/globals';
import { type Machine, NodeDisk, NodeRandom, moveSoleMember } from '../../src/index.ts';
import { parseAddress } from '../../src/replica/calls.ts';
import { seal, unseal } from '../../src/replica/snapshot-files.ts';
import { ListMachine, LocalCluster, type LocalNode, until } from '../support/local-cluster.ts';

/** A one-node cluster of a release without outcome hashes. Its snapshot holds "saved", and its log holds "logged". */
const FIXTURE = new URL('fixtures/directory-without-hash.json', import.meta.url);

const warnings = jest.spyOn(process, 'emitWarning').mockReturnValue();

/** Accepts the item that `ListMachine` rejects. */
class Lenient extends ListMachine {
  override apply(item: string): number {
    return this.items.push(item);
  }
}

/** Returns another result for one item. */
class Miscounting extends ListMachine {
  override apply(item: string): number {
    return super.apply(item) + (item === 'odd' ? 1 : 0);
  }
}

/** Changes the behavior of a running node's machine. */
function behaveLike({ machine }: LocalNode, { prototype }: typeof ListMachine): void {
  Object.setPrototypeOf(machine, prototype);
}

const findingsOf = ({ events }: LocalNode) =>
  events.filter((event) => event.kind === 'replicas-diverged');

async function expectStopped(cluster: LocalCluster, odd: number, others: number[]): Promise<void> {
  const { raft, failures } = cluster.node(odd);
  await until(`node ${odd} has failed`, () => failures.length > 0);
  expect(failures).toMatchObject([{ code: 'diverged' }]);
  await expect(raft.read()).rejects.toThrow(`Node ${odd} has diverged`);
  for (const id of others) {
    await until(`node ${id} is told`, () => findingsOf(cluster.node(id)).length > 0);
    await cluster.node(id).raft.propose('next');
    expect(cluster.node(id).failures).toEqual([]);
  }
}

/** Rewrites a stopped node's snapshot as a release without outcome hashes would have saved it. */
function removeHash(directory: string): void {
  const file = join(directory, 'snapshot-1');
  const [metadata = '', state] = String(unseal(readFileSync(file))).split('\n');
  const { index, at, batches } = JSON.parse(metadata) as Record<string, unknown>;
  writeFileSync(file, seal(`${JSON.stringify({ index, at, batches })}\n${state}`));
}

describe('replicas with different outcomes', () => {
  it.each([
    ['leader', 'accepts a command that the others reject', Lenient, 'invalid'],
    ['follower', 'returns another result', Miscounting, 'odd'],
  ])('stop a %s that %s, which recovers with the right machine', async (role, _, kind, item) => {
    await using cluster = await LocalCluster.start(3);
    const ids = await cluster.roles();
    const [odd = 0, ...others] = role === 'leader' ? ids : ids.toReversed();
    behaveLike(cluster.node(odd), kind);
    await cluster.node(odd).raft.propose(item);
    await expectStopped(cluster, odd, others);
    for (const id of ids)
      expect(findingsOf(cluster.node(id)).at(-1)).toMatchObject({
        nodes: [odd],
        hasMajority: true,
      });

    await cluster.start(odd);
    expect(await cluster.itemsOf(odd)).toEqual(await cluster.itemsOf(others[0]));
  });

  it('keep running without a majority, and are still told apart after snapshots and restarts', async () => {
    await using cluster = await LocalCluster.plan(3);
    const { raft } = await cluster.start(1, { machine: new Lenient() });
    await cluster.start(2);
    await raft.propose('invalid');
    await until('both are told', () => [1, 2].every((id) => findingsOf(cluster.node(id))[0]));
    expect(findingsOf(cluster.node(2))[0]).toMatchObject({ nodes: [1, 2], hasMajority: false });
    expect(warnings).toHaveBeenCalledWith(
      expect.stringContaining('No majority can decide between nodes 1, 2'),
      { type: 'RaftWarning' },
    );
    await raft.propose('still running');

    // Both nodes save a snapshot, so neither applies the command again.
    for (const id of [1, 2]) await cluster.node(id).raft.stop();
    for (const id of [1, 2, 3]) await cluster.start(id);
    await expectStopped(cluster, 1, [2, 3]);
  });
});

describe('an upgrade from a release without outcome hashes', () => {
  it('opens the old directory, and compares it with nodes that join from its snapshot', async () => {
    await using cluster = await LocalCluster.plan(1);
    const directory = cluster.directoryOf(1);
    const { files } = JSON.parse(readFileSync(FIXTURE, 'utf8')) as { files: object };
    mkdirSync(directory);
    for (const [name, content] of Object.entries(files))
      writeFileSync(join(directory, name), gunzipSync(Buffer.from(String(content), 'base64')));
    const address = parseAddress(cluster.addressOf(1));
    if (address !== undefined)
      await moveSoleMember({ disk: new NodeDisk(), random: new NodeRandom(), directory }, address);

    const { raft } = await cluster.start(1);
    for (const id of [2, 3]) await cluster.start(id, { join: true });
    await until('all nodes vote', () => raft.status().members.every(({ isVoter }) => isVoter));
    expect(await cluster.itemsOf(3)).toEqual(['saved', 'logged']);
    behaveLike(cluster.node(3), Lenient);
    await cluster.node(3).raft.propose('invalid');
    await expectStopped(cluster, 3, [1, 2]);
  });

  it('raises no alarm when the nodes resume from old snapshots of different entries', async () => {
    await using cluster = await LocalCluster.start(3);
    const nodes: LocalNode[] = [];
    for (const id of [1, 2, 3]) {
      await cluster.node(id).raft.propose('before');
      await cluster.node(id).raft.stop();
      removeHash(cluster.directoryOf(id));
      await cluster.node((id % 3) + 1).raft.propose('during');
      nodes.push(await cluster.start(id));
      await expect(cluster.node(id).raft.propose('invalid')).rejects.toThrow('invalid');
    }
    await cluster.node(3).raft.propose('after');
    expect(nodes.flatMap(findingsOf)).toEqual([]);

    // A false alarm would stop another node, or leave no majority to stop this one.
    behaveLike(cluster.node(3), Miscounting);
    await cluster.node(1).raft.propose('odd');
    await expectStopped(cluster, 3, [1, 2]);
  });
});

describe("the manual's rolling upgrade of a machine", () => {
  function versionOne(): Machine<string, string, { names: string[] }> {
    let state = { names: [] as string[] };
    return {
      apply(command) {
        const [type, name = ''] = command.split(' ');
        if (type !== 'add') throw new Error(`Unknown command ${type}.`);
        state.names.push(name);
        return state.names.join();
      },
      snapshot: () => state,
      restore: (saved) => void (state = saved),
    };
  }

  /** Adds a command and a field, which is absent until that command is used. */
  function versionTwo(): Machine<string, string, { names: string[]; archived?: string[] }> {
    let state: { names: string[]; archived?: string[] } = { names: [] };
    return {
      apply(command) {
        const [type, name = ''] = command.split(' ');
        if (type === 'archive') return (state.archived ??= state.names.splice(0, 2)).join();
        if (type !== 'add') throw new Error(`Unknown command ${type}.`);
        state.names.push(name);
        return state.names.join();
      },
      snapshot: () => state,
      restore: (saved) => void (state = saved),
    };
  }

  it('keeps all nodes equal if the new command is proposed after the last restart', async () => {
    await using cluster = await LocalCluster.plan(3);
    const machines = new Map<number, Machine>();
    const nodes: LocalNode[] = [];
    const start = async (id: number, machine: Machine): Promise<void> => {
      machines.set(id, machine);
      nodes.push(await cluster.start(id, { machine }));
    };
    for (const id of [1, 2, 3]) await start(id, versionOne());
    for (const id of [1, 2, 3]) {
      await cluster.node(id).raft.propose(`add a${id}`);
      await cluster.node(id).raft.stop();
      await cluster.node((id % 3) + 1).raft.propose(`add b${id}`);
      await start(id, versionTwo());
      await cluster.node(id).raft.read();
    }
    expect(await cluster.node(1).raft.propose('archive')).toBe('a1,b1');

    // A new node replays the commands of both versions.
    machines.set(4, versionTwo());
    nodes.push(await cluster.start(4, { join: true, machine: machines.get(4) as Machine }));
    for (const [id, machine] of machines) {
      expect(await cluster.node(id).raft.read(() => machine.snapshot())).toEqual({
        names: ['a2', 'b2', 'a3', 'b3'],
        archived: ['a1', 'b1'],
      });
    }
    expect(nodes.flatMap((node) => [...findingsOf(node), ...node.failures])).toEqual([]);
  });
});
