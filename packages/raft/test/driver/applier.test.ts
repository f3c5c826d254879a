import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { EntryBatch, EntryType } from '../../src/core/entries.ts';
import { type LogIndex, type Term, logIndex, logTime, term } from '../../src/core/numbers.ts';
import { Applier } from '../../src/driver/applier.ts';

/** Entries `first` … `last` of a term; the command of each says its term and index. */
function batchOf(first: number, last: number, inTerm: number): EntryBatch {
  const header = {
    groupId: 1,
    first: logIndex(first),
    term: term(inTerm),
    at: logTime(0),
    type: EntryType.command,
  };
  const commands = Array.from({ length: last - first + 1 }, (_, i) =>
    Buffer.from(`${inTerm}:${first + i}`),
  );
  return EntryBatch.encode(header, commands);
}

/** An applier over a log of which `inMemory` is in memory, otherwise nothing. */
function bench(inMemory?: readonly EntryBatch[], slicedCommands: readonly string[] = []) {
  const log: Term[] = [];
  const core = {
    applied: logIndex(0),
    committed: logIndex(0),
    installing: undefined as LogIndex | undefined,
    termAt: (index: LogIndex) => log[index],
    entriesFrom: () => inMemory && [...inMemory],
    appliedThrough: (index: LogIndex) => void (core.applied = index),
  };
  const applied: string[] = [];
  const held = { isHeld: false };
  const turns: (() => void)[] = [];
  const reads: { answer: (batches: EntryBatch[]) => void; fail: (error: Error) => void }[] = [];
  const failures: unknown[] = [];
  function* applyInSlices(command: Buffer): Generator<void, void, void> {
    if (slicedCommands.includes(command.toString())) {
      applied.push(`half of ${command.toString()}`);
      yield;
    }
    applied.push(command.toString());
  }
  const applier = new Applier<void>({
    core,
    machine: {
      apply: (command) => {
        if (command.toString() === '9:2') throw new RangeError('The machine has a bug.');
        applied.push(command.toString());
      },
      ...(slicedCommands.length > 0 && { applyInSlices }),
      termStart: () => undefined,
      clocksSet: () => undefined,
    },
    isPaused: () => held.isHeld,
    clock: { monotonicMs: () => 0, wallMs: () => 0 },
    timers: { after: () => () => undefined, afterIo: (turn) => void turns.push(turn) },
    log: { read: () => new Promise((answer, fail) => void reads.push({ answer, fail })) },
    schedule: () => void applied.push('main loop'),
    isAwaited: () => true,
    onResult: () => undefined,
    onApplied: () => undefined,
    fail: (error) => void failures.push(error),
  });
  return {
    core,
    applied,
    applier,
    failures,
    /** From `first` to `last` the log holds entries of this term. */
    write: (first: number, last: number, inTerm: number) => {
      log.length = first;
      for (let index = first; index <= last; index += 1) log[index] = term(inTerm);
    },
    /** Completes the pending disk read. */
    disk: async (...batches: EntryBatch[]) => {
      reads.shift()?.answer(batches);
      await setImmediate();
    },
    failRead: async () => {
      reads.shift()?.fail(new Error('not in the log'));
      await setImmediate();
    },
    held,
    turn: () => turns.shift()?.(),
  };
}

describe.each(['in memory', 'on disk'])('an entry %s that is applied in slices', (place) => {
  async function startSecondEntry() {
    const batch = batchOf(1, 3, 1);
    const t = bench(place === 'in memory' ? [batch, batchOf(4, 5, 1)] : undefined, ['1:2']);
    t.write(1, 5, 1);
    t.core.committed = logIndex(3);
    t.applier.poke();
    await t.disk(batch);
    expect(t.applied.splice(0)).toEqual(['1:1', 'half of 1:2']);
    return t;
  }

  it('counts as applied after its last slice, and then lets the main loop run', async () => {
    const { core, applied, applier, turn } = await startSecondEntry();
    expect([core.applied, applier.lastApplied.index]).toEqual([1, 1]);
    turn();
    expect([core.applied, applier.lastApplied.index]).toEqual([2, 2]);
    turn();
    expect(applied).toEqual(['1:2', 'main loop', '1:3']);
  });

  it('is finished before the applier pauses for a flush', async () => {
    const { core, held, turn } = await startSecondEntry();
    held.isHeld = true;
    turn();
    turn();
    expect(core.applied).toBe(2);
  });

  it('is abandoned for a snapshot', async () => {
    const { core, applied, applier, disk, turn } = await startSecondEntry();
    core.installing = logIndex(4);
    turn();
    Object.assign(core, { applied: 4, committed: 5, installing: undefined });
    applier.replaced(logIndex(4), logTime(0));
    applier.poke();
    await disk(batchOf(5, 5, 1));
    expect(applied).toEqual(['1:5']);
  });
});

describe('the applier', () => {
  it('names the entry and its command if the machine throws, and applies nothing after it', () => {
    const { core, applied, applier } = bench([batchOf(1, 3, 9)]);
    core.committed = logIndex(3);
    expect(() => applier.poke()).toThrow(
      expect.objectContaining({
        message: 'Cannot apply log entry 2: The machine has a bug.',
        index: 2,
        command: Buffer.from('9:2'),
        cause: expect.any(RangeError),
      }),
    );
    expect(applied).toEqual(['9:1']);
  });

  it('applies each entry once when it starts in the middle of a batch and takes several turns', () => {
    const { core, applied, applier, turn } = bench([batchOf(1, 600, 1), batchOf(601, 650, 1)]);
    core.applied = logIndex(10);
    core.committed = logIndex(620);
    applier.poke();
    expect(core.applied).toBe(266);
    turn();
    turn();
    expect(applied).toEqual(Array.from({ length: 610 }, (_, i) => `1:${i + 11}`));
    expect(core.applied).toBe(620);
  });

  it('does not apply what was truncated between two of its turns', async () => {
    const { core, applied, applier, failures, write, disk, turn } = bench();
    write(1, 600, 1);
    core.committed = logIndex(300);
    applier.poke();
    await disk(batchOf(1, 600, 1));
    expect(applied).toHaveLength(256);
    // Another leader replaces what is not committed, and commits its own.
    write(301, 400, 2);
    core.committed = logIndex(400);
    turn();
    expect(applied.at(-1)).toBe('1:300');
    await disk(batchOf(301, 400, 2));
    expect(applied.slice(299, 302)).toEqual(['1:300', '2:301', '2:302']);
    expect(core.applied).toBe(400);
    expect(failures).toEqual([]);
  });

  it('does not apply entries on disk whose truncation is still being written', async () => {
    const { core, applied, applier, write, disk } = bench();
    write(1, 10, 1);
    write(6, 10, 2);
    core.committed = logIndex(10);
    applier.poke();
    await disk(batchOf(1, 10, 1));
    expect(applied.at(-1)).toBe('1:5');
    await disk(batchOf(6, 10, 2));
    expect(applied.slice(4)).toEqual(['1:5', '2:6', '2:7', '2:8', '2:9', '2:10']);
  });

  it('stops applying when stopped, and runs one disk read at a time', async () => {
    const { core, applied, applier, write, disk } = bench();
    write(1, 10, 1);
    core.committed = logIndex(10);
    applier.poke();
    applier.poke();
    applier.stop();
    await disk(batchOf(1, 10, 1));
    await disk(batchOf(1, 10, 1));
    expect(applied).toEqual([]);
  });

  it('pauses while a flush is required, and then resumes where it stopped', async () => {
    const { core, applied, applier, held, write, disk } = bench();
    write(1, 10, 1);
    core.committed = logIndex(10);
    applier.poke();
    held.isHeld = true;
    await disk(batchOf(1, 10, 1));
    applier.poke();
    expect(applied).toEqual([]);
    held.isHeld = false;
    applier.poke();
    expect(applied).toHaveLength(10);
    expect(applier.lastApplied).toEqual({ index: 10, at: 0 });
  });

  it('resumes after a snapshot and discards earlier reads', async () => {
    const { core, applied, applier, failures, write, disk, failRead } = bench();
    write(1, 300, 1);
    core.committed = logIndex(300);
    applier.poke();
    // The log is replaced during the read. The resulting error must be ignored.
    core.installing = logIndex(500);
    await failRead();
    applier.poke();
    write(501, 510, 1);
    core.applied = logIndex(500);
    core.committed = logIndex(510);
    core.installing = undefined;
    applier.replaced(logIndex(500), logTime(7));
    expect(applier.lastApplied).toEqual({ index: 500, at: 7 });
    applier.poke();
    await disk(batchOf(501, 510, 1));
    expect(applied).toEqual(Array.from({ length: 10 }, (_, i) => `1:${501 + i}`));
    expect(failures).toEqual([]);
  });
});
