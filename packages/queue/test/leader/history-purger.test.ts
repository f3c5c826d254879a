import { describe, expect, it } from '@jest/globals';
import { HistoryPurger, defaultTopicSettings } from '@rrmq/queue';
import { type PeerGauges, logIndex, nodeId } from '@rrmq/raft';
import { MARGIN_BYTES } from '../../src/leader/history-purger.ts';
import { MachineWorld, ack } from '../support/machine-world.ts';

const MIB = 2 ** 20;
const RESERVE_BYTES = 64 * MIB;
const retention = { completedMs: 86_400_000, maxMessages: undefined, maxBytes: undefined };

/** A leader of three nodes whose disk measurements the test controls. */
class Disk {
  readonly world: MachineWorld;
  readonly purges: (readonly string[])[] = [];
  /** How much space is missing for the reserve and the margin. */
  missingBytes = 0;
  flushed = Infinity;
  fullPeers: readonly number[] = [];

  private constructor(world: MachineWorld) {
    this.world = world;
    const voters = [1, 2, 3].map((id) => nodeId(id));
    const configuration = {
      members: [],
      voters,
      outgoing: [],
      learners: [],
      promoting: [],
      nextId: nodeId(4),
    };
    const group = {
      propose: world.propose.bind(world),
      logTime: () => world.logTime(),
      status: () => ({ configuration }),
    };
    const gauges = () => ({
      freeBytes: RESERVE_BYTES + MARGIN_BYTES - this.missingBytes,
      flushed: logIndex(Math.min(this.flushed, world.machine.appliedIndex)),
      peers: [2, 3].map(
        (id) => ({ id, live: true, room: !this.fullPeers.includes(id) }) as PeerGauges,
      ),
    });
    const { machine: queue, timers } = world;
    const onPurge = (topics: readonly string[]) => void this.purges.push(topics);
    const admin = { gauges };
    new HistoryPurger({
      group,
      admin,
      queue,
      timers,
      reserveBytes: RESERVE_BYTES,
      onPurge,
    }).start();
  }

  /** Creates topics that each retain the given number of 1 MiB messages, completed one second apart. */
  static async with(counts: Readonly<Record<string, number>>): Promise<Disk> {
    const world = await MachineWorld.start();
    world.run({ kind: 'raise-version', version: world.machine.supportedVersion });
    const messages = [{ contentType: 'text/plain', body: Buffer.alloc(MIB) }];
    for (const [topic, count] of Object.entries(counts)) {
      world.run({ kind: 'create-topic', topic, settings: { ...defaultTopicSettings, retention } });
      for (let i = 0; i < count; i += 1) {
        world.run({ kind: 'publish', topic, producer: undefined, messages });
        const secret = Buffer.alloc(16);
        const result = world.run({ kind: 'receive', topic, max: 1, settle: [], secret });
        const deliveries = result.ok && result.kind === 'received' ? result.deliveries : [];
        world.run({ kind: 'settle', topic, settle: deliveries.map(({ token }) => ack(token)) });
        world.pass(1000);
      }
    }
    return new Disk(world);
  }

  /** Runs one check, and applies any purges that it proposes. */
  check(): void {
    const { world } = this;
    world.pass(250);
    world.settle();
    while ((world.machine.nextDue() ?? Infinity) <= world.nowMs) world.run({ kind: 'advance' });
  }

  completed(topic: string): number | undefined {
    return this.world.machine.stats(topic)?.completed;
  }
}

describe('HistoryPurger', () => {
  it('purges the oldest part of the largest history, and waits for the flush before it purges more', async () => {
    const disk = await Disk.with({ small: 10, large: 40 });
    disk.check();
    expect(disk.purges).toEqual([]);
    [disk.missingBytes, disk.flushed] = [4 * MIB, 0];
    for (let i = 0; i < 10; i += 1) disk.check();
    expect([disk.completed('small'), disk.completed('large')]).toEqual([10, 20]);
    const { machine } = disk.world;
    expect(machine.message('large', 20)).toBeUndefined();
    expect(machine.message('large', 21)?.state).toBe('completed');
    disk.flushed = Infinity;
    disk.check();
    expect(disk.purges).toEqual([['large'], ['large']]);
  });

  it('continues with smaller histories, and writes nothing once no history is left', async () => {
    const disk = await Disk.with({ small: 1, large: 2 });
    disk.world.publish(['live'], {}, 'large');
    disk.missingBytes = MIB;
    for (let i = 0; i < 10; i += 1) disk.check();
    expect(disk.world.entries).toEqual(['publish', 'purge', 'purge']);
    expect(disk.purges).toEqual([['large', 'small']]);
    expect(disk.world.machine.stats('large')).toMatchObject({ ready: 1, completed: 0 });
  });

  it('purges for full followers only if the other nodes are not a majority', async () => {
    const disk = await Disk.with({ jobs: 1 });
    disk.fullPeers = [2];
    disk.check();
    expect(disk.completed('jobs')).toBe(1);
    disk.fullPeers = [2, 3];
    disk.check();
    expect(disk.completed('jobs')).toBe(0);
  });

  it('does nothing on a follower, and tries again after a rejected proposal', async () => {
    const disk = await Disk.with({ jobs: 1 });
    [disk.missingBytes, disk.world.leads] = [MIB, false];
    disk.check();
    expect(disk.purges).toEqual([]);
    disk.world.leads = true;
    disk.world.pass(250);
    disk.world.offered[0]?.refuse('overloaded');
    disk.check();
    expect([disk.purges.length, disk.completed('jobs')]).toEqual([2, 0]);
  });
});
