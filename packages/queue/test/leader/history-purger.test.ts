import { describe, expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { VERSION_MAX, defaultTopicSettings } from '@rrmq/queue';
import { HistoryPurger } from '@rrmq/queue/internal';
import { type PeerGauges, logIndex, nodeId } from '@rrmq/raft';
import { MARGIN_BYTES } from '../../src/leader/history-purger.ts';
import { MachineWorld, ack } from '../support/machine-world.ts';

const MIB = 2 ** 20;
const RESERVE_BYTES = 64 * MIB;
const UNCOUNTED = FEATURES.countedJobData - 1;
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
  static async with(
    counts: Readonly<Record<string, number>>,
    version = VERSION_MAX,
  ): Promise<Disk> {
    const world = await MachineWorld.start({ version });
    const disk = new Disk(world);
    for (const [topic, count] of Object.entries(counts)) disk.completeJobs(topic, count, MIB);
    return disk;
  }

  /** Creates a topic with a history. With `dataBytes`, each job has a step result and output of that size. */
  completeJobs(topic: string, count: number, bodyBytes: number, dataBytes = 0): void {
    const { world } = this;
    const messages = [{ contentType: 'text/plain', body: Buffer.alloc(bodyBytes) }];
    const value = Buffer.alloc(dataBytes, '1');
    world.run({ kind: 'create-topic', topic, settings: { ...defaultTopicSettings, retention } });
    for (let i = 0; i < count; i += 1) {
      world.run({ kind: 'publish', topic, producer: undefined, messages });
      const secret = Buffer.alloc(16);
      const result = world.run({ kind: 'receive', topic, max: 1, settle: [], secret });
      const deliveries = result.ok && result.kind === 'received' ? result.deliveries : [];
      for (const { token } of dataBytes > 0 ? deliveries : []) {
        const steps = [{ kind: 'run', name: 'tool', result: value }] as const;
        world.run({ kind: 'record-steps', topic, token, steps });
        const jobs = [{ token, offset: 0, items: [{ kind: 'value', value }] }] as const;
        world.run({ kind: 'append-output', topic, jobs });
      }
      world.run({ kind: 'settle', topic, settle: deliveries.map(({ token }) => ack(token)) });
      world.pass(1000);
    }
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

  it.each([
    ['is far less than the missing space', 100 * MIB, 10],
    ['would leave the node below its reserve', MARGIN_BYTES + 30 * MIB, 25],
  ])('keeps a history that %s', async (_, missingBytes, count) => {
    const disk = await Disk.with({ jobs: count });
    disk.missingBytes = missingBytes;
    disk.check();
    expect([disk.purges, disk.completed('jobs')]).toEqual([[], count]);
  });

  it('purges many small histories that are useful together', async () => {
    const disk = await Disk.with({});
    for (let at = 0; at < 20; at += 1) disk.completeJobs(`tenant-${at}`, 1, MIB / 4);
    disk.missingBytes = MIB;
    disk.check();
    expect(disk.purges.flat()).toHaveLength(17);
  });

  describe.each([
    ['the newest version', VERSION_MAX],
    ['an upgraded cluster', UNCOUNTED],
  ])('with steps and output in %s', (_, written) => {
    async function fill(unrelatedBytes: number): Promise<Disk> {
      const disk = await Disk.with({}, written);
      disk.completeJobs('unrelated', 1, unrelatedBytes);
      disk.completeJobs('agents', 30, 10, MIB / 2);
      disk.world.run({ kind: 'raise-version', version: VERSION_MAX });
      disk.check();
      return disk;
    }

    it('purges the topic that holds them, and then waits until the output is deleted', async () => {
      const disk = await fill(2 * MIB);
      disk.missingBytes = 4 * MIB;
      for (let i = 0; i < 10; i += 1) disk.check();
      expect(disk.purges).toEqual([['agents']]);
      expect(disk.completed('agents')).toBeGreaterThanOrEqual(9);
      expect(disk.completed('agents')).toBeLessThanOrEqual(11);
    });

    it('keeps an unrelated history of 50 KB, however long the space stays low', async () => {
      const disk = await fill(50_000);
      disk.missingBytes = 100 * MIB;
      for (let i = 0; i < 5; i += 1) {
        disk.check();
        disk.world.pass(60_000);
      }
      expect([disk.completed('agents'), disk.completed('unrelated')]).toEqual([0, 1]);
    });
  });

  it('purges for full followers only if the other nodes are not a majority', async () => {
    const disk = await Disk.with({ jobs: 5 });
    disk.fullPeers = [2];
    disk.check();
    expect(disk.completed('jobs')).toBe(5);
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
