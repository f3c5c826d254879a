import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { logIndex } from '../../src/core/numbers.ts';
import type { StateMachine } from '../../src/ports.ts';
import { SimCluster } from '../../src/testing/sim-cluster.ts';
import { appendSingly, openLog, simDisk } from '../log/support/log-kit.ts';

/** Counts commands, with none of the optional members of a state machine. */
function counter(gaps: number[]): StateMachine<number> {
  let count = 0;
  const reached = { index: logIndex(0), hash: 0 };
  const noStore = (): never => {
    throw new Error('there is no store');
  };
  return {
    reached,
    flushedIndex: logIndex(0),
    dirtyBytes: 0,
    reusableBytes: 0,
    open: async () => undefined,
    apply: () => (count += 1),
    termStart: (_at, gapMs, index) => {
      reached.index = index;
      gaps.push(gapMs);
    },
    flush: async () => logIndex(0),
    openSnapshot: noStore,
    receive: noStore,
    adopt: noStore,
    close: async () => undefined,
  };
}

type Versions = Pick<StateMachine<number>, 'version' | 'supportedVersion' | 'servedVersionMin'>;

describe('state machines with versions', () => {
  const old = { version: 3, supportedVersion: 6 };
  const current = { version: 3, supportedVersion: 7 };

  it.each<[string, Versions, Versions, number]>([
    ['the lowest version', { version: 3, supportedVersion: 3 }, {}, 3],
    ['different supported versions', current, old, 3],
    ['a recorded version that one lacks', { ...current, version: 7 }, old, 2],
    ['a served version that one lacks', { ...current, servedVersionMin: 7 }, old, 2],
  ])('replicate among the compatible nodes, given %s', async (_, majority, third, count) => {
    const cluster = new SimCluster<number, StateMachine<number>>({
      size: 3,
      seed: 1,
      machines: (_random, id) => ({
        boot: () => ({ ...counter([]), ...(id === 3 ? third : majority) }),
        crash: () => undefined,
        kill: () => undefined,
      }),
      hashOf: () => 0,
      drain: () => setImmediate(),
    });
    cluster.startAll();
    await cluster.run(3_000);
    const reached = cluster.ids.filter(
      (id) => (cluster.bootOf(id)?.machine.reached.index ?? 0) > 0,
    );
    expect(reached).toEqual([1, 2, 3].slice(0, count));
  });
});

describe('ports without their optional members', () => {
  it('a state machine without clocksSet receives commands, and clock steps as gaps', async () => {
    const gaps: number[] = [];
    const cluster = new SimCluster<number, StateMachine<number>>({
      size: 3,
      seed: 1,
      machines: () => ({
        boot: () => counter(gaps),
        crash: () => undefined,
        kill: () => undefined,
      }),
      hashOf: () => 0,
      drain: () => setImmediate(),
    });
    cluster.startAll();
    // Long enough for the leader to have compared clocks.
    await cluster.run(3_000);
    const outcomes: unknown[] = [];
    cluster.leader?.node.propose(Buffer.from('x'), (outcome) => outcomes.push(outcome));
    await cluster.run(3_200);
    expect(outcomes).toMatchObject([{ kind: 'committed', result: 1 }]);
    for (const id of cluster.ids) cluster.clockOf(id).jump(60_000);
    await cluster.run(8_000);
    expect(gaps.filter((gapMs) => gapMs > 59_000)).toHaveLength(3);
  });

  it('a disk without blocking reads and syncParents holds a log', async () => {
    const disk = simDisk().mount();
    Object.assign(disk, { openNow: undefined, syncParents: undefined });
    const log = await openLog(disk);
    await appendSingly(log, 2);
    expect(await log.read(logIndex(3), 1)).toHaveLength(1);
    expect(() => log.readCommand(logIndex(3))).toThrow('requires a Disk that implements openNow');
  });
});
