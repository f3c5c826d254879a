import { describe, expect } from '@jest/globals';
import { NOTICES_AFTER_READ_MS } from '../../src/core/settings.ts';
import { DEFERRED_BYTES_MAX, DEFERRED_ENTRIES_MAX } from '../../src/driver/apply-pacer.ts';
import { scenario } from './support/scenario.ts';
import { Stage } from './support/stage.ts';

const DELAY_MS = 10_000;
const HEARTBEAT_MS = 1_000;
/** A few round trips and writes, which is far less than the heartbeat interval. */
const AT_ONCE_MS = 50;

/** Starts a cluster whose followers have deferred some entries. */
async function startDeferring(seed: number) {
  const timing = {
    applyDelayMs: DELAY_MS,
    heartbeatMs: HEARTBEAT_MS,
    electionTimeoutMinMs: 3_000,
    electionTimeoutMaxMs: 6_000,
  };
  const stage = new Stage(seed, { node: { timing } });
  // A run ends with the first event after its time limit, which would otherwise be the next heartbeat.
  const tick = (): void => void stage.cluster.world.after(10, tick);
  tick();
  await stage.elect(stage.ids, 20_000);
  await stage.converge(2 * DELAY_MS);
  const follower = stage.node(stage.other(stage.leaderId));
  const { applied } = follower.core;
  await stage.commit(3);
  await stage.run(HEARTBEAT_MS + AT_ONCE_MS);
  expect([follower.core.applied, follower.core.committed]).toEqual([applied, stage.ackedIndex]);
  const isCurrent = () => follower.core.applied === stage.ackedIndex;
  return { stage, follower, isCurrent };
}

describe('a follower with an apply delay', () => {
  scenario('applies its entries once the delay has passed', async (seed) => {
    const { stage, isCurrent } = await startDeferring(seed);
    const tookMs = await stage.until('the entries are applied', isCurrent, DELAY_MS + HEARTBEAT_MS);
    expect(tookMs).toBeGreaterThan(DELAY_MS / 2);
  });

  scenario('defers a bounded number of entries', async (seed) => {
    const { stage, follower } = await startDeferring(seed);
    await stage.commit(DEFERRED_ENTRIES_MAX);
    await stage.run(AT_ONCE_MS);
    expect(follower.core.committed - follower.core.applied).toBeLessThan(DEFERRED_ENTRIES_MAX);
  });

  scenario('defers a bounded number of bytes', async (seed) => {
    const { stage, follower } = await startDeferring(seed);
    await stage.commit(1, DEFERRED_BYTES_MAX);
    await stage.run(AT_ONCE_MS);
    expect(follower.core.applied).toBeGreaterThanOrEqual(stage.ackedIndex - 1);
  });

  scenario('catches up synchronously on request', async (seed) => {
    const { follower, isCurrent } = await startDeferring(seed);
    follower.node.catchUp();
    expect(isCurrent()).toBe(true);
  });

  scenario('serves a read at once, even of an entry that has just committed', async (seed) => {
    const { stage, follower } = await startDeferring(seed);
    await stage.commit(1);
    const read = stage.read(follower);
    await stage.until('the read is served', () => read.outcome !== undefined, AT_ONCE_MS);
    expect(read.outcome).toEqual({ kind: 'ready' });
  });

  scenario('stays current during a long wait, and gets no notices after it', async (seed) => {
    const { stage, follower, isCurrent } = await startDeferring(seed);
    await stage.commit(1);
    const [release, releaseOther] = [follower.node.keepCurrent(), follower.node.keepCurrent()];
    releaseOther();
    releaseOther();
    for (let round = 0; round < 20; round += 1) {
      await stage.until('the follower is current', isCurrent, AT_ONCE_MS);
      await stage.run(stage.random.next() * 2 * NOTICES_AFTER_READ_MS);
      await stage.commit(1);
    }
    release();
    await stage.run(NOTICES_AFTER_READ_MS + AT_ONCE_MS);
    let announced = 0;
    for (let round = 0; round < 5; round += 1) {
      await stage.commit(1);
      await stage.run(AT_ONCE_MS);
      if (follower.core.committed === stage.ackedIndex) announced += 1;
    }
    // One regular heartbeat can fall into this period.
    expect(announced).toBeLessThanOrEqual(1);
    expect(isCurrent()).toBe(false);
  });

  scenario('serves at once after it becomes the leader', async (seed) => {
    const { stage } = await startDeferring(seed);
    stage.cluster.kill(stage.leaderId);
    await stage.until('a follower is elected', () => stage.maybeLeader() !== undefined, 7_000);
    const { machine } = await stage.elect(stage.ids, AT_ONCE_MS);
    expect(machine.image.items).toEqual(stage.acked);
  });

  scenario('saves its deferred entries when it stops', async (seed) => {
    const { stage, follower } = await startDeferring(seed);
    await stage.stop(follower.core.id);
    expect(follower.machine.flushedIndex).toBe(stage.ackedIndex);
  });
});
