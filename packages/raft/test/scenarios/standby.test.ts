import { describe, expect } from '@jest/globals';
import type { NodeId } from '../../src/core/numbers.ts';
import { forceNewCluster } from '../../src/driver/force-new-cluster.ts';
import { scenario } from './support/scenario.ts';
import { COMPACTING, Stage, type StageOptions } from './support/stage.ts';

async function withLearner(seed: number, options: StageOptions): Promise<[Stage, NodeId]> {
  const stage = new Stage(seed, options);
  await stage.begin();
  const learner = await stage.join('learner');
  await stage.converge();
  return [stage, learner];
}

function lagMsOf(stage: Stage, id: NodeId): number | undefined {
  return stage.leader.node.admin.gauges().peers.find((peer) => peer.id === id)?.lagMs;
}

/** Small appends and chunks, so that the default window of two would need dozens of round trips. */
const WIDE = {
  appendBytesMax: 1_100,
  windowBytes: 2_000,
  learnerWindow: { appendsInFlightMax: 64, inflightBytesMax: 40_000 },
};

/** Ends an outage over links with a round-trip time of 100 ms. */
function healSlowly(stage: Stage): void {
  Object.assign(stage.cluster.network.faults, { minMs: 50, maxMs: 50 });
  stage.heal();
}

describe('a standby in a simulated cluster', () => {
  scenario(
    'cannot take over before it has caught up, and keeps following afterward',
    async (seed) => {
      const stage = new Stage(seed, { size: 1, node: { limits: { appendBytesMax: 100 } } });
      await stage.begin();
      await stage.commit(40, 100);
      const standby = await stage.join('learner');
      await stage.until(
        'it has some entries',
        () => (stage.cluster.bootOf(standby)?.core.durable ?? 0) > 2,
      );
      stage.cluster.kill(standby);
      const disk = stage.cluster.diskOf(standby).mount();
      const forcing = forceNewCluster({ disk, random: stage.random, directory: '/data' });
      expect(await stage.settled('the command ends', forcing.catch(String))).toContain(
        'has not caught up',
      );
      stage.cluster.start(standby);
      await stage.converge();
    },
  );

  scenario('never lags by more than the age of the cluster while it joins', async (seed) => {
    const stage = new Stage(seed, { size: 1, node: { limits: { appendBytesMax: 100 } } });
    const startedMs = stage.nowMs;
    await stage.begin();
    await stage.commit(40, 100);
    const standby = await stage.join('learner');
    await stage.until('it has caught up', () => {
      const lagMs = lagMsOf(stage, standby);
      expect(lagMs ?? 0).toBeLessThanOrEqual(stage.nowMs - startedMs + 2);
      return lagMs === 0;
    });
  });

  scenario('lags by the age of the oldest entry that it lacks', async (seed) => {
    const [stage, standby] = await withLearner(seed, { node: COMPACTING });
    await stage.run(1_000);
    expect(lagMsOf(stage, standby)).toBe(0);
    stage.cutOff(standby);
    await stage.run(1_000);
    expect(lagMsOf(stage, standby)).toBe(0);

    const firstWriteMs = stage.nowMs;
    await stage.compactBeyond(stage.node(standby).core.last);
    await stage.run(1_000);
    expect(lagMsOf(stage, standby)).toBeGreaterThanOrEqual(stage.nowMs - firstWriteMs - 1);
    expect(lagMsOf(stage, standby)).toBeLessThan(stage.nowMs - firstWriteMs + 20);

    const old = stage.leaderId;
    await stage.settled('the transfer', stage.leader.node.handOver());
    await stage.elect(stage.others(old));
    expect(lagMsOf(stage, standby)).toBeUndefined();

    stage.heal();
    await stage.until('the lag is 0', () => lagMsOf(stage, standby) === 0, 5_000);
  });

  scenario(
    'catches up from the disk in a few round trips, and can then be promoted',
    async (seed) => {
      const [stage, standby] = await withLearner(seed, { size: 1, node: { limits: WIDE } });
      stage.cutOff(standby);
      await stage.commit(100, 1_000);
      healSlowly(stage);
      await stage.until('the lag is 0', () => lagMsOf(stage, standby) === 0, 2_500);
      const load = stage.load(2);
      await stage.run(300);
      expect(await stage.change({ kind: 'promote', ids: [standby] })).toMatchObject({
        kind: 'done',
      });
      load.stop();
      await stage.converge();
    },
  );

  scenario(
    'receives a snapshot in a few round trips, and repeated snapshots are counted',
    async (seed) => {
      const node = { ...COMPACTING, limits: WIDE };
      const [stage, standby] = await withLearner(seed, { size: 1, node });
      await stage.commit(50, 1_000);
      for (const attempt of [1, 2]) {
        stage.cutOff(standby);
        await stage.run(350);
        await stage.compactBeyond(stage.node(standby).core.last);
        healSlowly(stage);
        await stage.until('the lag is 0', () => lagMsOf(stage, standby) === 0, 2_500);
        expect(stage.seen('snapshot-sending').at(-1)).toMatchObject({ peer: standby, attempt });
      }
      await stage.converge();
    },
  );
});
