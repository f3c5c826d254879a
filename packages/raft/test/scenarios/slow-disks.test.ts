import { describe, expect } from '@jest/globals';
import type { NodeId } from '../../src/core/numbers.ts';
import { scenario } from './support/scenario.ts';
import { RECOVERY_MS, Stage } from './support/stage.ts';

type Range = readonly [number, number];

const HEALTHY: Range = [0.1, 3];
const FOREVER: Range = [1e9, 1e9];

/** With pre-allocated segments, each frame takes one write. */
const NODE = { segmentBytes: { first: 262_144, later: 262_144 } };

function setDisks(stage: Stage, ids: readonly NodeId[], diskMs: Range): void {
  for (const id of ids) stage.cluster.setDiskMs(id, diskMs);
}

/** Commits two items. Each may wait for a write in progress, and then needs its own. */
async function commitSlowly(stage: Stage, writeMs: number): Promise<void> {
  for (const text of [stage.text(), stage.text()]) {
    const offer = stage.offer(text);
    await stage.until('an item is acknowledged', () => offer.outcome !== undefined, 3 * writeMs);
    expect(offer.outcome?.kind).toBe('committed');
  }
}

/** Two votes and the first entry are written in a row, and each may wait for a write in progress. */
const electionMs = (writeMs: number): number => 6 * writeMs + RECOVERY_MS;

/** Groups in which every quorum includes a slow disk. The first leader is slow, and `down` followers do not run. */
const GROUPS: readonly { size: number; slow: number; down: number; diskMs: Range }[] = [
  { size: 3, slow: 3, down: 0, diskMs: [400, 400] },
  { size: 3, slow: 3, down: 0, diskMs: [1_500, 1_500] },
  { size: 3, slow: 3, down: 0, diskMs: [3_000, 6_000] },
  { size: 3, slow: 3, down: 1, diskMs: [1_500, 2_000] },
  { size: 3, slow: 2, down: 0, diskMs: [1_500, 2_000] },
  { size: 5, slow: 5, down: 0, diskMs: [1_500, 3_000] },
  { size: 5, slow: 3, down: 0, diskMs: [1_500, 2_000] },
  { size: 1, slow: 1, down: 0, diskMs: [3_000, 3_000] },
];

describe.each(GROUPS)(
  '$slow of $size disks take $diskMs ms per write, and $down nodes are down:',
  ({ size, slow, down, diskMs }) => {
    const [, writeMs] = diskMs;

    scenario('E24 the group keeps its leader, and elects another when it must', async (seed) => {
      const stage = new Stage(seed, { size, node: NODE });
      const { id, term } = (await stage.begin()).core;
      const ids = [id, ...stage.others(id)];
      for (const each of ids.slice(size - down)) stage.cluster.kill(each);
      setDisks(stage, ids.slice(0, slow), diskMs);
      const load = stage.load(writeMs / 3);
      await stage.run(3 * writeMs);
      load.stop();
      const isDone = () => load.offers.every(({ outcome }) => outcome !== undefined);
      await stage.until('all items are acknowledged', isDone, 4 * writeMs);
      expect(stage.acked).toHaveLength(load.offers.length);
      expect(stage.leader.core).toMatchObject({ id, term });

      if (seed % 2 === 0) stage.cluster.crash(id);
      else stage.cluster.kill(id);
      // Without the old leader, these groups have no quorum.
      const restarts = size - down < 3;
      if (restarts) stage.cluster.start(id);
      await stage.elect(stage.ids, electionMs(writeMs) + (restarts ? 10 * writeMs : 0));
      await commitSlowly(stage, writeMs);
      expect(stage.leader.core.term).toBe(term + 1);
    });

    scenario('E24 a new group elects its first leader', async (seed) => {
      const stage = new Stage(seed, { size, node: NODE, diskMs });
      setDisks(stage, stage.ids.slice(slow), HEALTHY);
      for (const each of stage.ids.slice(size - down)) stage.cluster.kill(each);
      stage.load(writeMs);
      // Creating the log and recording the peers take several more writes.
      const withinMs = 2 * electionMs(writeMs) + 10 * writeMs;
      await stage.until('items are acknowledged', () => stage.acked.length >= 2, withinMs);
      expect(stage.seen('clock-jumped')).toEqual([]);
    });
  },
);

describe('slow disks', () => {
  scenario('E24 under load, a commit takes at most two writes', async (seed) => {
    const stage = new Stage(seed, { node: NODE });
    await stage.begin();
    setDisks(stage, stage.ids, [2_000, 2_000]);
    stage.load(200);
    // The leader has to measure its disk first.
    await stage.run(6_000 + 2_000 * stage.random.next());
    const offer = stage.offer(stage.text());
    await stage.until('the item is acknowledged', () => offer.outcome?.kind === 'committed', 4_100);
    expect(stage.leader.node.commitMs).toBeGreaterThan(1_500);
    setDisks(stage, stage.ids, HEALTHY);
    await stage.until('commits are fast', () => stage.leader.node.commitMs < 50, 2_500);
  });

  scenario('E24 failover is fast again as soon as the disks have recovered', async (seed) => {
    const stage = new Stage(seed, { node: NODE });
    const first = (await stage.begin()).core.id;
    setDisks(stage, stage.ids, [2_000, 2_000]);
    stage.cluster.kill(first);
    await stage.elect(stage.ids, electionMs(2_000));
    setDisks(stage, stage.ids, HEALTHY);
    stage.cluster.start(first);
    // The writes that have already started are still slow.
    await stage.run(2_000);
    await stage.converge();
    stage.cluster.kill(stage.leaderId);
    await stage.elect(stage.ids, 150);
  });

  scenario('E24 a long stall does not delay the election after a failed one', async (seed) => {
    const stage = new Stage(seed, { size: 5, node: NODE });
    const first = (await stage.begin()).core.id;
    await stage.run(1_500);
    setDisks(stage, stage.ids, [8_000, 8_000]);
    stage.cluster.kill(first);
    await stage.run(1_000);
    setDisks(stage, stage.ids, HEALTHY);
    // The candidates' vote requests are lost.
    for (const id of stage.ids) stage.cutOff(id);
    await stage.run(7_500);
    stage.heal();
    await stage.elect(stage.ids, 2 * RECOVERY_MS);
  });

  scenario('E24 a candidate whose disk hangs forever does not block an election', async (seed) => {
    const stage = new Stage(seed, { size: 5, node: NODE });
    const first = (await stage.begin()).core.id;
    // The follower with the lowest ID campaigns first.
    setDisks(stage, stage.others(first).slice(0, 1), FOREVER);
    stage.cluster.kill(first);
    await stage.elect();
    await stage.commit(2);
  });

  scenario('E24 a transfer that an operator requests ends with a leader', async (seed) => {
    const stage = new Stage(seed, { node: NODE });
    const { node, core } = await stage.begin();
    const { term } = core;
    setDisks(stage, stage.ids, [1_500, 2_000]);
    void node.admin.transfer(undefined);
    const load = stage.load(300);
    await stage.until('the term ends', () => core.term > term, electionMs(2_000));
    load.stop();
    await stage.elect(stage.ids, 2 * electionMs(2_000));
    await commitSlowly(stage, 2_000);
  });

  scenario('R15 a slow leader hands over to healthy followers, and only once', async (seed) => {
    const stage = new Stage(seed, { node: NODE });
    const { id, term } = (await stage.begin()).core;
    setDisks(stage, [id], [1_500, 1_500]);
    stage.load(100);
    await stage.elect(stage.others(id));
    await stage.run(4_000);
    expect(stage.leader.core.term).toBe(term + 1);
  });

  scenario('R15 a leader whose disk hangs forever hands over to slow followers', async (seed) => {
    const stage = new Stage(seed, { node: NODE });
    const { id } = (await stage.begin()).core;
    setDisks(stage, stage.others(id), [1_500, 1_500]);
    setDisks(stage, [id], FOREVER);
    const load = stage.load(300);
    await stage.elect(stage.others(id), 3 * electionMs(1_500));
    load.stop();
    await commitSlowly(stage, 1_500);
  });
});
