import { describe, expect } from '@jest/globals';
import { scenario } from './support/scenario.ts';
import { Stage } from './support/stage.ts';

const DIRTY_MAX = 8;

/** Fills the leader's unflushed changes during a flush, and then makes one more proposal. */
async function fillLeader(seed: number) {
  const stage = new Stage(seed, { node: { flush: { flushBytes: 4, dirtyBytesMax: DIRTY_MAX } } });
  const { core, machine } = await stage.begin();
  let finishFlush: (() => void) | undefined;
  machine.beforeFlush = new Promise((resolve) => {
    finishFlush = resolve;
  });
  machine.isFlushComputing = true;
  while (machine.dirtyBytes < DIRTY_MAX) await stage.commit(1);
  const offer = stage.offer(stage.text(10));
  return { stage, core, machine, offer, finishFlush: () => finishFlush?.() };
}

describe('a leader with too many unflushed changes', () => {
  scenario('keeps leading and holds proposals while the flush computes', async (seed) => {
    const { stage, core, machine, offer, finishFlush } = await fillLeader(seed);
    const { term, last } = core;
    await stage.run(3_000);
    machine.isFlushComputing = false;
    await stage.run(500);
    expect([offer.outcome, core.last]).toEqual([undefined, last]);
    finishFlush();
    await stage.until('the proposal commits', () => offer.outcome?.kind === 'committed', 200);
    expect([core.role, core.term]).toEqual(['leader', term]);
  });

  scenario('rejects proposals and hands over if the flush waits for the disk', async (seed) => {
    const { stage, core, machine, offer, finishFlush } = await fillLeader(seed);
    machine.isFlushComputing = false;
    await stage.until('another node leads', () => core.role === 'follower', 1_500);
    expect(offer.outcome).toEqual({ kind: 'refused', reason: 'overloaded' });
    finishFlush();
    await stage.converge();
  });
});
