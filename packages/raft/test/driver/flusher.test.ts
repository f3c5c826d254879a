import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { type LogIndex, logIndex, logTime, term } from '../../src/core/numbers.ts';
import type { SnapshotMark } from '../../src/core/ready.ts';
import { Flusher } from '../../src/driver/flusher.ts';
import { NodeTimers } from '../../src/node-ports.ts';

/** Creates a flusher whose flushes the test completes manually. */
function bench() {
  const core = {
    applied: logIndex(0),
    durable: logIndex(0),
    installing: undefined as LogIndex | undefined,
    markAt: (index: LogIndex) => ({
      index,
      term: term(1),
      configuration: { index: logIndex(1), payload: Buffer.from('who') },
    }),
  };
  const flushes: { isLogged: boolean; resolve: () => void; reject: (error: Error) => void }[] = [];
  const machine = {
    flushedIndex: logIndex(0),
    dirtyBytes: 0,
    isPartlyApplied: false,
    flush: (logged: Promise<void>) => {
      const index = core.applied;
      return new Promise<LogIndex>((resolve, reject) => {
        const flush = {
          isLogged: false,
          resolve: () => {
            machine.flushedIndex = index;
            resolve(index);
          },
          reject,
        };
        flushes.push(flush);
        logged.then(() => (flush.isLogged = true), reject);
      });
    },
  };
  const marks: SnapshotMark[] = [];
  const events: string[] = [];
  const state = {
    generation: 1,
    isStopped: false,
    leavingThrough: undefined as LogIndex | undefined,
  };
  const flusher = new Flusher({
    machine,
    core,
    log: {
      get leavingThrough() {
        return state.leavingThrough;
      },
      needsLess: () => events.push('less needed'),
      mark: (mark, done) => {
        marks.push(mark);
        done();
      },
      releaseBallast: async () => {
        events.push('ballast released');
        return true;
      },
    },
    limits: {
      flushBytes: 1_000,
      flushEntries: 100,
      flushLogBytes: 10_000,
      flushAfterMs: 5_000,
      dirtyBytesMax: 4_000,
    },
    lastApplied: () => ({ index: core.applied, at: logTime(9) }),
    generation: () => state.generation,
    timers: new NodeTimers(),
    isStopped: () => state.isStopped,
    schedule: () => undefined,
    emit: (event) => events.push(event.kind === 'flushed' ? `flushed ${event.index}` : event.kind),
    fail: (error) => events.push(`failed: ${String(error)}`),
  });
  return {
    core,
    machine,
    flusher,
    marks,
    events,
    state,
    flushes,
    /** Entries through `index` were applied, and are durable here through `durable`. */
    apply: (index: number, durable = index) => {
      core.applied = logIndex(index);
      core.durable = logIndex(durable);
    },
    ends: async (how: (flush: { resolve: () => void; reject: (error: Error) => void }) => void) => {
      const flush = flushes.shift();
      if (flush === undefined) throw new Error('nothing is being flushed');
      how(flush);
      await setImmediate();
    },
  };
}

describe('one entry that reaches the limit on unflushed changes', () => {
  it('stalls proposals only if its flush takes a second', () => {
    const { machine, flusher, apply } = bench();
    flusher.poke(5_000);
    apply(1);
    machine.dirtyBytes = 4_000;
    flusher.poke(5_999);
    expect([flusher.isBlocked, flusher.isStalled]).toEqual([true, false]);
    flusher.poke(6_000);
    expect(flusher.isStalled).toBe(true);
  });
});

describe('a partly applied entry', () => {
  function startEntry() {
    const t = bench();
    t.apply(100);
    t.machine.isPartlyApplied = true;
    return t;
  }

  it('delays a flush that is due', () => {
    const { machine, flusher, flushes } = startEntry();
    flusher.poke(0);
    expect(flushes).toHaveLength(0);
    machine.isPartlyApplied = false;
    flusher.poke(0);
    expect(flushes).toHaveLength(1);
  });

  it('delays a requested flush', async () => {
    const { machine, flusher, events, apply, ends } = startEntry();
    const flushed = flusher.flushNow();
    await setImmediate();
    apply(101);
    machine.isPartlyApplied = false;
    await setImmediate();
    await ends(({ resolve }) => resolve());
    await flushed;
    expect(events).toEqual(['flushed 101']);
  });

  it('is not flushed when the node stops', async () => {
    const { flusher, flushes, state } = startEntry();
    const flushed = flusher.flushNow();
    state.isStopped = true;
    await expect(flushed).rejects.toThrow('shutting down');
    await flusher.finish();
    expect(flushes).toHaveLength(0);
  });
});

describe('data that the store references in segments due for compaction', () => {
  it('is requested until it is copied, and then the log is notified', () => {
    const { flusher, machine, state, events, flushes, apply } = bench();
    apply(10);
    machine.flushedIndex = logIndex(10);
    Object.assign(machine, {
      neededFrom: 7,
      release: (through: number) => events.push(`release ${through}`),
    });
    state.leavingThrough = logIndex(6);
    flusher.poke(0);
    expect(events).toEqual([]);
    state.leavingThrough = logIndex(8);
    flusher.poke(1);
    flusher.poke(10_000);
    expect(events).toEqual(['release 8', 'release 8']);
    Object.assign(machine, { neededFrom: 9 });
    flusher.poke(20_000);
    flusher.poke(20_001);
    expect(events.slice(2)).toEqual(['less needed']);
    expect(flushes).toHaveLength(0);
  });
});

describe('flushing', () => {
  it('flushNow rejects while a snapshot is being installed', async () => {
    const { flusher, core, machine, apply } = bench();
    apply(10);
    machine.flushedIndex = logIndex(10);
    await expect(flusher.flushNow()).resolves.toBeUndefined();
    core.installing = logIndex(20);
    await expect(flusher.flushNow()).rejects.toThrow('while a snapshot is being installed');
  });

  it('a flush starts at the threshold for bytes, entries, log growth or time', () => {
    for (const cause of ['bytes', 'entries', 'log', 'time'] as const) {
      const { flusher, machine, flushes, apply } = bench();
      apply(10);
      flusher.poke(0);
      expect(flushes).toHaveLength(0);
      if (cause === 'bytes') machine.dirtyBytes = 1_000;
      if (cause === 'entries') apply(100);
      if (cause === 'log') flusher.wrote(10_000);
      flusher.poke(cause === 'time' ? 5_000 : 4_999);
      expect([cause, flushes.length]).toEqual([cause, 1]);
      flusher.poke(6_000);
      expect(flushes).toHaveLength(1);
    }
  });

  it('W13 leader commits ahead of its own disk, flushes nothing beyond it', async () => {
    const { flusher, machine, marks, events, flushes, apply, ends } = bench();
    machine.dirtyBytes = 2_000;
    apply(10, 9);
    flusher.poke(0);
    apply(20, 9);
    flusher.poke(1);
    await setImmediate();
    expect(flushes).toMatchObject([{ isLogged: false }]);
    apply(20, 10);
    flusher.poke(2);
    await setImmediate();
    expect(flushes).toMatchObject([{ isLogged: true }]);
    await ends(({ resolve }) => resolve());
    expect(marks).toMatchObject([{ index: 10, term: 1, at: 9, generation: 1 }]);
    expect(events).toEqual(['flushed 10']);
  });

  it('a flush waiting for the local log is aborted when the node stops', async () => {
    const { flusher, machine, events, flushes, apply } = bench();
    machine.dirtyBytes = 2_000;
    apply(10, 9);
    flusher.poke(0);
    flusher.halt();
    await flusher.finish();
    expect([events, flushes.length]).toEqual([['failed: Error: The node is shutting down.'], 1]);
  });

  it('no flush starts if nothing was applied', () => {
    const { flusher, flushes } = bench();
    flusher.poke(0);
    flusher.poke(1_000_000);
    expect(flushes).toHaveLength(0);
  });

  it('applying pauses while too much is unflushed', () => {
    const { flusher, machine } = bench();
    machine.dirtyBytes = 3_999;
    expect(flusher.isFull).toBe(false);
    machine.dirtyBytes = 4_000;
    expect(flusher.isFull).toBe(true);
  });

  it('a flush that runs out of space releases the ballast file and is retried after a second', async () => {
    const { flusher, machine, marks, events, flushes, apply, ends } = bench();
    machine.dirtyBytes = 2_000;
    apply(10);
    flusher.poke(0);
    await ends(({ reject }) => reject(Object.assign(new Error('no room'), { code: 'ENOSPC' })));
    expect(events).toEqual(['store-full', 'ballast released']);
    flusher.poke(999);
    expect(flushes).toHaveLength(0);
    flusher.poke(1_000);
    await ends(({ resolve }) => resolve());
    expect(marks).toHaveLength(1);
  });

  it('any other store error stops the node', async () => {
    const { flusher, machine, marks, events, apply, ends } = bench();
    machine.dirtyBytes = 2_000;
    apply(10);
    flusher.poke(0);
    await ends(({ reject }) => reject(new Error('the disk is gone')));
    expect(events).toEqual(['failed: Error: the disk is gone']);
    expect(marks).toEqual([]);
  });

  it('a flush that a snapshot overtook leaves no mark', async () => {
    const { core, flusher, machine, marks, state, apply, ends } = bench();
    machine.dirtyBytes = 2_000;
    apply(10);
    flusher.poke(0);
    core.installing = logIndex(50);
    await ends(({ resolve }) => resolve());
    core.installing = undefined;
    apply(60);
    flusher.poke(1);
    state.generation = 2;
    await ends(({ resolve }) => resolve());
    expect(marks).toEqual([]);
  });

  it('a machine without a store is flushed only once', async () => {
    const { flusher, machine, events, flushes, apply } = bench();
    const asked: number[] = [];
    machine.flush = async () => {
      asked.push(1);
      return logIndex(0);
    };
    apply(100);
    flusher.poke(0);
    await setImmediate();
    apply(200);
    flusher.poke(10_000);
    expect([asked.length, flushes.length, events]).toEqual([1, 0, []]);
  });

  it('stopping performs a final flush if possible', async () => {
    const { flusher, marks, apply, flushes } = bench();
    apply(10);
    const finished = flusher.finish();
    await setImmediate();
    flushes.shift()?.resolve();
    await finished;
    expect(marks).toMatchObject([{ index: 10 }]);
    apply(200);
    flusher.poke(0);
    expect(flushes).toHaveLength(0);
  });
});
