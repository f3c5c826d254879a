import { describe, expect, it } from '@jest/globals';
import { logIndex } from '../../src/core/numbers.ts';
import { StoreMismatch } from '../../src/driver/options.ts';
import { SimCluster } from '../../src/testing/sim-cluster.ts';
import { DROP, ListMachine } from './support/list-machine.ts';
import { ListStores } from './support/list-store.ts';
import { drain, scenario } from './support/scenario.ts';
import { COMPACTING, RECOVERY_MS, Stage } from './support/stage.ts';

/** The safety checks verify after every step that no entry needed by a store is compacted. */
describe('a store that references its log', () => {
  scenario('R01 copies the data it needs before compaction, despite crashes', async (seed) => {
    const stage = new Stage(seed, { node: { ...COMPACTING, keepLogBytes: 8_192 } });
    await stage.elect();
    const load = stage.load(4, 300);
    for (let round = 0; round < 5; round += 1) {
      await stage.run(50 + 100 * stage.random.next());
      const id = stage.other();
      if (stage.random.chance(0.5)) stage.cluster.crash(id);
      else stage.cluster.kill(id);
      await stage.run(30 * stage.random.next());
      stage.cluster.start(id);
      await stage.elect();
    }
    load.stop();
    // The log retains more for a lagging peer.
    await stage.converge();
    await stage.compactBeyond(stage.leader.core.last);
    await stage.converge();
    const { core, machine } = stage.leader;
    expect(machine.image.items.length).toBeGreaterThan(core.last - core.compacted);
    expect(machine.neededFrom).toBeGreaterThan(core.compacted);
    for (const id of stage.ids) stage.cluster.crash(id);
    stage.cluster.startAll();
    await stage.converge();
  });

  scenario('R02 makes the log grow if it never copies, and loses nothing', async (seed) => {
    const reserveBytes = 200_000;
    const stage = new Stage(seed, { node: { ...COMPACTING, reserveBytes } });
    await stage.begin();
    for (const { machine } of stage.cluster.running) machine.copiesNothing = true;
    await stage.commit(30, 1_000);
    await stage.run(100);
    const first = stage.leader.machine.neededFrom ?? 0;
    for (const { core, machine } of stage.cluster.running) {
      expect([machine.neededFrom, core.compacted < first]).toEqual([first, true]);
      const disk = stage.cluster.diskOf(core.id);
      disk.setCapacity(disk.usedBytes + reserveBytes / 2);
    }
    await stage.run(1_100);
    const offers = [stage.offer(stage.text()), stage.offer(DROP, stage.leader, 'shrinks')];
    await stage.until('both are answered', () => offers.every(({ outcome }) => outcome));
    expect(offers.map(({ outcome }) => outcome?.kind)).toEqual(['refused', 'committed']);
    await stage.run(100);
    for (const { machine } of stage.cluster.running) machine.copiesNothing = false;
    // Nothing more is applied.
    await stage.until('all logs shrink', () =>
      stage.cluster.running.every(({ core }) => core.compacted > first + 10),
    );
    await stage.converge();
  });

  scenario('R03 an open view retains the entries it needs, up to a limit', async (seed) => {
    const stage = new Stage(seed, { node: { ...COMPACTING, keepLogBytesMax: 40_000 } });
    const { core, node } = await stage.begin();
    await stage.commit(2, 1_000);
    const view = await stage.settled('the backup begins', node.admin.openBackup());
    const from = view.neededFrom ?? 0;
    await stage.commit(15, 1_000);
    expect([from > 0, core.compacted < from]).toEqual([true, true]);
    await stage.commit(60, 1_000);
    expect(core.compacted).toBeGreaterThanOrEqual(from);
    const [chunks] = [view.chunks()[Symbol.asyncIterator]()];
    await expect(chunks.next()).rejects.toThrow('not in the log');
    view.close();
    await stage.converge();
  });

  it('is rejected if the log lacks a referenced entry', async () => {
    const stores = new ListStores(() => undefined);
    const failures: unknown[] = [];
    let needs: number | undefined;
    const cluster = new SimCluster<number, ListMachine>({
      size: 1,
      seed: 1,
      node: COMPACTING,
      machines: () => ({
        boot: () => {
          const machine = new ListMachine(stores.mount(), 400);
          if (needs !== undefined) {
            Object.defineProperty(machine, 'neededFrom', { value: logIndex(needs) });
          }
          return machine;
        },
        crash: () => stores.crash(),
        kill: () => stores.kill(),
      }),
      hashOf: ({ image }) => image.hash,
      onNodeFailed: (_, error) => failures.push(error) > 0,
      drain,
    });
    cluster.startAll();
    await cluster.run(RECOVERY_MS, () => cluster.leader?.core.serving === true);
    const { leader } = cluster;
    for (let nth = 0; nth < 20; nth += 1) {
      leader?.node.propose(Buffer.from(`${nth}`.padEnd(1_000)), () => undefined);
      await cluster.run(cluster.world.now() + 50);
    }
    const compacted = leader?.core.compacted ?? 0;
    expect(compacted).toBeGreaterThan(5);
    for (const [from, isRefused] of [
      [compacted, true],
      [compacted + 1, false],
    ] as const) {
      needs = from;
      for (const id of cluster.ids) cluster.kill(id);
      cluster.startAll();
      await cluster.run(cluster.world.now() + 100);
      expect(cluster.running).toHaveLength(isRefused ? 0 : 1);
    }
    const words = `the store needs entry ${compacted}, but the log starts at entry ${compacted + 1}`;
    expect(failures).toHaveLength(1);
    expect(failures[0]).toBeInstanceOf(StoreMismatch);
    expect(String(failures[0])).toContain(words);
  });
});
