import { describe, expect } from '@jest/globals';
import type { NodeId } from '../../src/core/numbers.ts';
import { BackupRefused } from '../../src/driver/options.ts';
import { DIRECTORY } from '../../src/testing/sim-cluster.ts';
import { DROP } from './support/list-machine.ts';
import { scenario } from './support/scenario.ts';
import { COMPACTING, RECOVERY_MS, Stage } from './support/stage.ts';

/** Less than this free on a disk counts as full here. */
const RESERVE_BYTES = 1_000_000;

describe('storage in a simulated cluster', () => {
  scenario(
    'W06 when a quorum is low on space, growing commands are rejected early and shrinking ones accepted',
    async (seed) => {
      const stage = new Stage(seed, { node: { reserveBytes: RESERVE_BYTES } });
      const { core } = await stage.begin();
      await stage.commit(3);
      const full = [core.id, stage.other(core.id)];
      for (const id of full) {
        const disk = stage.cluster.diskOf(id);
        disk.setCapacity(disk.usedBytes + RESERVE_BYTES / 2);
      }
      const load = stage.load(20);
      await stage.until('publishes are refused', () =>
        load.offers.some((offer) => refusal(offer) === 'disk-full'),
      );
      load.stop();
      const grows = stage.offer(stage.text());
      const shrinks = stage.offer(DROP, stage.leader, 'shrinks');
      await stage.until(
        'both are answered',
        () => (grows.outcome && shrinks.outcome) !== undefined,
      );
      expect(refusal(grows)).toBe('disk-full');
      expect(shrinks.outcome?.kind).toBe('committed');
      for (const id of full) stage.cluster.diskOf(id).setCapacity(Infinity);
      await stage.run(700);
      await stage.commit(1);
    },
  );

  scenario(
    'W06 growing commands are accepted again when emptied stores have reusable space',
    async (seed) => {
      const reserveBytes = 60_000;
      const { flush } = COMPACTING;
      const node = { reserveBytes, ballastBytes: 0, keepLogBytes: 0, flush };
      const stage = new Stage(seed, { node });
      await stage.begin();
      // The log has a segment to use again, too.
      const hasSpare = (id: NodeId): boolean =>
        stage.cluster.diskOf(id).image().get(DIRECTORY)?.has('spare') === true;
      while (!stage.ids.every(hasSpare)) await stage.commit(10, 1_000);
      for (const id of stage.ids) {
        const disk = stage.cluster.diskOf(id);
        disk.setCapacity(disk.usedBytes + reserveBytes / 2);
      }
      const isRefused = async (): Promise<boolean> => {
        const offer = stage.offer(stage.text());
        await stage.until('it is answered', () => offer.outcome !== undefined);
        return refusal(offer) === 'disk-full';
      };
      await stage.run(1_100);
      expect(await isRefused()).toBe(true);
      for (const { machine } of stage.cluster.running) machine.reusableBytes = reserveBytes;
      await stage.run(1_100);
      expect(await isRefused()).toBe(false);
    },
  );

  scenario(
    'W10 with 500 ms disk writes, leadership is kept or transferred and memory stays bounded',
    async (seed) => {
      const uncommittedBytesMax = 20_000;
      const stage = new Stage(seed, { node: { limits: { uncommittedBytesMax } } });
      const { core } = await stage.begin();
      stage.cluster.setDiskMs(core.id, [450, 550]);
      const load = stage.load(10, 500);
      for (let nth = 0; nth < 10; nth += 1) {
        await stage.run(150);
        for (const { node } of stage.cluster.running) {
          expect(node.admin.gauges().pendingBytes).toBeLessThan(2 * uncommittedBytesMax);
        }
      }
      load.stop();
      expect(stage.acked.length).toBeGreaterThan(30);
      stage.cluster.setDiskMs(core.id, [0.1, 3]);
      await stage.converge();
    },
  );

  scenario(
    'W13 a leader that commits ahead of its own disk flushes nothing beyond it',
    async (seed) => {
      const stage = new Stage(seed, { node: { flush: { flushEntries: 1, flushAfterMs: 1 } } });
      const { core, machine } = await stage.begin();
      stage.cluster.setDiskMs(core.id, [80, 160]);
      const load = stage.load(5);
      let ahead = 0;
      await stage.cluster.run(stage.nowMs + 400, () => {
        if (core.committed > core.durable) ahead += 1;
        if (machine.flushedIndex > core.durable) throw new Error('the store is ahead of the log');
        return false;
      });
      expect(ahead).toBeGreaterThan(0);
      stage.cluster.crash(core.id);
      stage.cluster.setDiskMs(core.id, [0.1, 3]);
      stage.cluster.start(core.id);
      await stage.elect();
      load.stop();
      await stage.converge();
    },
  );

  scenario('W13 a leader whose disk always lags still flushes under load', async (seed) => {
    const stage = new Stage(seed, { node: { flush: { flushEntries: 20, flushAfterMs: 200 } } });
    const { core, machine } = await stage.begin();
    stage.cluster.setDiskMs(core.id, [20, 30]);
    const load = stage.load(2);
    for (let nth = 0; nth < 5; nth += 1) {
      const before = machine.flushedIndex;
      await stage.until('the leader flushes', () => machine.flushedIndex > before, 500);
    }
    expect(stage.leaderId).toBe(core.id);
    load.stop();
    await stage.converge();
  });

  scenario(
    'W13 a flush waiting for a stalled disk pauses applying only once, and briefly',
    async (seed) => {
      const stage = new Stage(seed, { node: { flush: { flushEntries: 20, flushAfterMs: 200 } } });
      const { core } = await stage.begin();
      stage.cluster.setDiskMs(core.id, [2_500, 2_500]);
      const load = stage.load(5);
      const waitsMs: number[] = [];
      for (let nth = 0; nth < 40; nth += 1) {
        const before = stage.acked.length;
        waitsMs.push(await stage.until('one more', () => stage.acked.length > before, 600));
      }
      expect(waitsMs.filter((ms) => ms > 50)).toHaveLength(1);
      expect(stage.leaderId).toBe(core.id);
      load.stop();
      stage.cluster.setDiskMs(core.id, [0.1, 3]);
      await stage.converge(5_000);
    },
  );

  scenario('W13 a backup times out on a stalled disk', async (seed) => {
    const stage = new Stage(seed);
    const { core, node } = await stage.begin();
    stage.cluster.setDiskMs(core.id, [60_000, 60_000]);
    const load = stage.load(5);
    await stage.until('it is ahead of its disk', () => core.applied > core.durable);
    load.stop();
    let refused: unknown;
    node.admin.openBackup().catch((error: unknown) => (refused = error));
    await stage.until('the backup is refused', () => refused !== undefined, 15_000);
    expect(refused).toBeInstanceOf(BackupRefused);
  });

  scenario(
    'W12 an old copy of a data directory is detected, when two boots have passed since',
    async (seed) => {
      const stage = new Stage(seed);
      const { core } = await stage.begin();
      await stage.commit(2);
      await stage.converge();
      const restored = stage.other(core.id);
      stage.cluster.kill(restored);
      const [disk, stores] = [stage.cluster.diskOf(restored), stage.storesOf(restored)];
      const [files, lists] = [disk.image(), stores.copy()];
      for (let boot = 0; boot < 2; boot += 1) {
        stage.cluster.start(restored);
        await stage.commit(2);
        await stage.converge();
        stage.cluster.kill(restored);
      }
      disk.restore(files);
      stores.restore(lists);
      const { term } = core;
      stage.cluster.start(restored);
      await stage.run(RECOVERY_MS / 2);
      const codes = stage.seen('refused-by-peer', restored).map(({ refusal: { code } }) => code);
      expect(new Set(codes)).toEqual(new Set(['stale-incarnation']));
      expect(stage.node(restored).core.applied).toBeLessThan(stage.ackedIndex);
      expect(core.term).toBe(term);
      const joined = await stage.join('voter', restored);
      await stage.isVoter(joined);
      stage.cluster.retire(restored);
      await stage.converge();
    },
  );
});

const refusal = ({ outcome }: ReturnType<Stage['offer']>): string | undefined =>
  outcome?.kind === 'refused' ? outcome.reason : undefined;
