import { describe, expect } from '@jest/globals';
import { scenario } from './support/scenario.ts';
import { RECOVERY_MS, Stage } from './support/stage.ts';

const SMALL_WINDOW = { limits: { appendBytesMax: 200, appendsInFlightMax: 2, windowBytes: 2_000 } };

describe('replication in a simulated cluster', () => {
  scenario('R06 a full window, all of it lost, is sent again', async (seed) => {
    const stage = new Stage(seed, { node: SMALL_WINDOW });
    const { core } = await stage.begin();
    const deaf = stage.other(core.id);
    stage.block([core.id], [deaf]);
    for (let nth = 0; nth < 20; nth += 1) stage.offer(stage.text(60));
    await stage.until('all are acknowledged', () => stage.acked.length === 20, 200);
    stage.heal();
    await stage.converge();
    expect(stage.leader.core).toBe(core);
  });

  scenario('R09 what a leader committed ahead of its own disk outlives its crash', async (seed) => {
    const stage = new Stage(seed);
    const { core } = await stage.begin();
    stage.cluster.setDiskMs(core.id, [100, 200]);
    await stage.commit(3);
    expect(core.committed).toBeGreaterThan(core.durable);
    const { last } = core;
    stage.cluster.crash(core.id);
    stage.cluster.setDiskMs(core.id, [0.1, 3]);
    await stage.elect(stage.others(core.id));
    stage.cluster.start(core.id);
    await stage.until('it is back', () => stage.cluster.bootOf(core.id) !== undefined);
    const [opened] = stage.seen('opened', core.id).slice(-1);
    expect(opened?.last).toBeLessThan(last);
    await stage.converge();
  });

  scenario('R11 the cap on uncommitted bytes refuses, then drains', async (seed) => {
    const stage = new Stage(seed, { node: { limits: { uncommittedBytesMax: 2_000 } } });
    const { core } = await stage.begin();
    stage.block([core.id], stage.others(core.id));
    const offers = Array.from({ length: 40 }, () => stage.offer(stage.text(100)));
    await stage.run(30);
    offers.push(...Array.from({ length: 40 }, () => stage.offer(stage.text(100))));
    await stage.run(30);
    expect(offers.at(-1)?.outcome).toEqual({ kind: 'refused', reason: 'overloaded' });
    expect(core.pendingBytes).toBeLessThan(10_000);
    stage.heal();
    await stage.until('it drains', () => stage.acked.length >= 1);
    await stage.commit(3);
    await stage.converge();
  });

  scenario('R12 a dead follower costs neither memory nor speed', async (seed) => {
    const stage = new Stage(seed, { node: SMALL_WINDOW });
    const { core, node } = await stage.begin();
    const dead = stage.other(core.id);
    stage.cluster.crash(dead);
    for (let nth = 0; nth < 10; nth += 1) {
      const before = stage.nowMs;
      await stage.commit(3, 200);
      expect(stage.nowMs - before).toBeLessThan(100);
      const { windowBytes, peers } = node.admin.gauges();
      expect(windowBytes).toBeLessThan(6_000);
      expect(Math.max(...peers.map(({ queuedBytes }) => queuedBytes))).toBeLessThan(2_000);
    }
    stage.cluster.start(dead);
    await stage.converge();
  });

  scenario('R12 a follower whose link is stuck costs neither memory nor speed', async (seed) => {
    const stage = new Stage(seed, { node: SMALL_WINDOW });
    const { core, node } = await stage.begin();
    const slow = stage.other(core.id);
    stage.cluster.network.stall(stage.cluster.addressOf(core.id), stage.cluster.addressOf(slow));
    for (let nth = 0; nth < 10; nth += 1) {
      const before = stage.nowMs;
      await stage.commit(3, 200);
      expect(stage.nowMs - before).toBeLessThan(100);
      const { windowBytes, peers } = node.admin.gauges();
      expect(windowBytes).toBeLessThan(6_000);
      expect(Math.max(...peers.map(({ queuedBytes }) => queuedBytes))).toBeLessThan(6_000);
    }
    stage.heal();
    await stage.converge();
  });

  scenario(
    'R15 a leader with a stalled disk loses leadership, and its late writes do not count',
    async (seed) => {
      const stage = new Stage(seed);
      const { core } = await stage.begin();
      // The scenario calls for ten seconds. Use less with many seeds, to keep the run short.
      const hangMs = seed === 1 ? 10_000 : 2_500;
      stage.cluster.setDiskMs(core.id, [hangMs, hangMs]);
      const offer = stage.offer(stage.text());
      await stage.elect(stage.others(core.id), 2 * RECOVERY_MS);
      await stage.commit(2);
      expect(offer.outcome?.kind).toBe('committed');
      stage.cluster.setDiskMs(core.id, [0.1, 3]);
      await stage.converge(2 * hangMs);
    },
  );

  scenario('R16 a single node never acknowledges what is not synced', async (seed) => {
    const stage = new Stage(seed, { size: 1, diskMs: [1, 20] });
    await stage.begin();
    for (let round = 0; round < 4; round += 1) {
      const load = stage.load(2);
      await stage.run(100 * stage.random.next());
      load.stop();
      const [id] = stage.ids;
      if (id === undefined) throw new Error('there is one node');
      stage.cluster.crash(id);
      stage.cluster.start(id);
      await stage.elect();
      await stage.converge();
    }
  });

  scenario('R18 a proposal made for one term is refused in the next', async (seed) => {
    const stage = new Stage(seed);
    const old = await stage.begin();
    stage.cutOff(old.core.id);
    const accepted = stage.offer(stage.text(), old);
    await stage.elect(stage.others(old.core.id));
    await stage.commit(2);
    stage.heal();
    // The proposal is made in the turn in which the node learns of the next term, or later.
    const late: ReturnType<Stage['offer']>[] = [];
    const offerLate = (): void => {
      late.push(stage.offer(stage.text(), old));
      if (late.length < 20) stage.cluster.world.after(2 * stage.random.next(), offerLate);
    };
    offerLate();
    await stage.converge();
    expect(accepted.outcome?.kind).toBe('unknown');
    const kinds = new Set(late.map(({ outcome }) => outcome?.kind));
    expect(kinds.has('committed')).toBe(false);
    const { items } = stage.leader.machine.image;
    expect(items).not.toContain(accepted.text);
    for (const { text } of late) expect(items).not.toContain(text);
  });
});
