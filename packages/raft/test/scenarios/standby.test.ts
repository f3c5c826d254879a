import { describe, expect } from '@jest/globals';
import type { NodeId } from '../../src/core/numbers.ts';
import { scenario } from './scenario.ts';
import { COMPACTING, Stage, type StageOptions } from './stage.ts';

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

describe('a standby in a simulated cluster', () => {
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
    expect(lagMsOf(stage, standby)).toBeGreaterThanOrEqual(stage.nowMs - firstWriteMs - 1);

    stage.heal();
    await stage.until('the lag is 0', () => lagMsOf(stage, standby) === 0, 5_000);
  });
});
