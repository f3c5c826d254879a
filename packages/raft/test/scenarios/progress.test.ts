import { describe, expect } from '@jest/globals';
import { NO_NODE } from '../../src/core/numbers.ts';
import { scenario } from './support/scenario.ts';
import { Stage } from './support/stage.ts';

describe('progress in a simulated cluster', () => {
  scenario('only a serving leader reports log time', async (seed) => {
    const stage = new Stage(seed);
    const { core } = await stage.begin();
    await stage.commit(1);
    const leader = stage.node(core.id);
    expect(leader.node.status().ready).toBe(true);
    expect(leader.node.logTime()).toBeGreaterThan(0);
    expect(stage.node(stage.other(core.id)).node.logTime()).toBeUndefined();
    stage.cutOff(core.id);
    await stage.until('it stops to trust itself', () => leader.node.logTime() === undefined);
  });

  scenario('log time advances between entries and matches their timestamps', async (seed) => {
    const stage = new Stage(seed);
    const { node } = await stage.begin();
    await stage.commit(1);
    const before = node.logTime() ?? 0;
    await stage.run(200);
    const expected = node.logTime() ?? 0;
    expect(expected - before).toBeGreaterThan(150);
    const at = await new Promise<number>((resolve) => {
      node.propose(Buffer.from('x'), (outcome) => {
        resolve(outcome.kind === 'committed' ? outcome.at : Number.NaN);
      });
      void stage.run(100);
    });
    expect(Math.abs(at - expected)).toBeLessThanOrEqual(2);
  });

  scenario('proposals are written soon even when disks are slow', async (seed) => {
    const stage = new Stage(seed);
    const { core } = await stage.begin();
    for (const id of stage.ids) stage.cluster.setDiskMs(id, [200, 200]);
    stage.offer(stage.text());
    await stage.until('it is being written', () => core.durable < core.last);
    const { last } = core;
    stage.offer(stage.text());
    const tookMs = await stage.until('it is in the log', () => core.last > last);
    expect(tookMs).toBeGreaterThan(2);
    expect(tookMs).toBeLessThan(15);
  });

  scenario('a listener is called after entries are applied, and then no more', async (seed) => {
    const stage = new Stage(seed);
    const { core, node } = await stage.begin();
    const seen: number[] = [];
    const end = node.watchProgress(() => seen.push(core.applied));
    await stage.commit(3);
    expect(seen.at(-1)).toBe(core.applied);
    end();
    const { length } = seen;
    await stage.commit(1);
    expect(seen).toHaveLength(length);
  });

  scenario(
    'a follower’s listener is called for a new leader before that leader commits',
    async (seed) => {
      const stage = new Stage(seed);
      const { core: former } = await stage.begin();
      await stage.converge();
      const others = stage.others(former.id);
      const seen = others.map((id) => {
        const { core } = stage.node(id);
        const { applied } = core;
        const told: boolean[] = [];
        stage.node(id).node.watchProgress(() => {
          if (core.leader !== former.id && core.leader !== NO_NODE)
            told.push(core.applied === applied);
        });
        return told;
      });
      stage.cutOff(former.id);
      await stage.until('both know who leads', () => seen.every(({ length }) => length > 0));
      expect(seen.map(([first]) => first)).toEqual([true, true]);
    },
  );

  scenario('an idle leader’s listener is not called', async (seed) => {
    const stage = new Stage(seed);
    const { node } = await stage.begin();
    await stage.commit(1);
    await stage.run(100);
    let calls = 0;
    node.watchProgress(() => {
      calls += 1;
    });
    await stage.run(1_000);
    expect(calls).toBe(0);
  });
});
