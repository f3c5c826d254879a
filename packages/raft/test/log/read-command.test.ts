import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { logIndex } from '../../src/core/numbers.ts';
import { LogCorrupt, NotInLog } from '../../src/log/errors.ts';
import type { DurableLog } from '../../src/log/log.ts';
import {
  DIRECTORY,
  append,
  appendSingly,
  commands,
  mark,
  markOf,
  openLog,
  segmentNames,
  simDisk,
  writeOf,
} from './support/log-kit.ts';

const SEGMENTS = { first: 4096, later: 4096 };
const BIG = 1200;

const textOf = (log: DurableLog, index: number): string =>
  log.readCommand(logIndex(index)).toString();

const thrownBy = (read: () => unknown): unknown => {
  try {
    read();
  } catch (error) {
    return error;
  }
  throw new Error('it was expected to throw');
};

/** Returns the command text or the error name for each entry from `first` on. */
function toldOf(log: DurableLog, first: number): string[] {
  const told: string[] = [];
  for (let index = first; index <= log.durable; index += 1) told.push(textOf(log, index));
  return told;
}

describe('a single command', () => {
  it('is read from a frame with one entry, with many, and with records of another kind', async () => {
    const log = await openLog(simDisk());
    await appendSingly(log, 1);
    const many = Array.from({ length: 50 }, (_, position) => `many ${position}`);
    const batches = [commands(3, many.slice(0, 20)), commands(23, many.slice(20))];
    await append(log, writeOf({ hardState: [1, 2], batches }));
    await append(log, writeOf({ batches: [commands(53, ['', 'after an empty one'])] }));
    expect(textOf(log, 2)).toBe('2:xxxxxxxx');
    expect(toldOf(log, 3)).toEqual([...many, '', 'after an empty one']);
  });

  it('is read from a large frame into a buffer that the caller owns', async () => {
    const log = await openLog(simDisk(), { segmentBytes: { first: 4096, later: 1_048_576 } });
    const texts = ['a', 'b', 'c', 'd'].map((letter) => letter.repeat(70_000));
    const small = Array.from({ length: 3_000 }, (_, position) => `small ${position}`);
    await append(log, writeOf({ batches: [commands(2, [...texts, ...small])] }));
    expect(toldOf(log, 2)).toEqual([...texts, ...small]);
    log.readCommand(logIndex(3)).fill(0);
    expect(textOf(log, 3)).toBe(texts[1]);
  });

  it('can be read in part, but not past its end', async () => {
    const log = await openLog(simDisk(), { segmentBytes: { first: 4096, later: 1_048_576 } });
    const texts = ['a small one', `${'x'.repeat(70_000)} end`, 'another'];
    await append(log, writeOf({ batches: [commands(2, texts)] }));
    const partOf = (index: number, from: number, to: number): string =>
      log.readCommand(logIndex(index), { from, to }).toString();
    expect(partOf(2, 2, 7)).toBe('small');
    expect(partOf(3, 70_001, 70_004)).toBe('end');
    expect(partOf(4, 0, 7)).toBe('another');
    const withMore = (aheadBytes: number): string =>
      log.readCommand(logIndex(2), { from: 2, to: 7, aheadBytes }).toString();
    expect([withMore(2), withMore(100)]).toEqual(['small o', 'small one']);
    expect(thrownBy(() => partOf(3, 70_001, 70_005))).toBeInstanceOf(LogCorrupt);
  });

  it('is found after restarts that copy its frame to another segment', async () => {
    const disk = simDisk();
    const log = await openLog(disk, { segmentBytes: SEGMENTS });
    await appendSingly(log, 6, BIG);
    await appendSingly(log, 3);
    const told = toldOf(log, 2);
    for (let boot = 0; boot < 3; boot += 1) {
      disk.crash();
      const found = await openLog(disk, { segmentBytes: SEGMENTS });
      expect(toldOf(found, 2)).toEqual(told);
      await appendSingly(found, 1);
      told.push(textOf(found, found.durable));
    }
  });

  it('is the one that took the place of a truncated one', async () => {
    const log = await openLog(simDisk());
    await append(log, writeOf({ batches: [commands(2, ['two', 'three', 'four'])] }));
    await append(log, writeOf({ truncateAfter: 2, batches: [commands(3, ['other'], 2)] }));
    expect(toldOf(log, 2)).toEqual(['two', 'other']);
    expect(thrownBy(() => textOf(log, 4))).toBeInstanceOf(NotInLog);
  });

  it('that is compacted, or not there yet, is not in the log', async () => {
    const log = await openLog(simDisk(), { segmentBytes: SEGMENTS });
    await appendSingly(log, 20, BIG);
    await mark(log, markOf(15));
    await setImmediate();
    expect(log.compacted).toBeGreaterThan(10);
    expect(thrownBy(() => textOf(log, log.compacted))).toBeInstanceOf(NotInLog);
    expect(toldOf(log, log.compacted + 1)).toHaveLength(21 - log.compacted);
    expect(thrownBy(() => textOf(log, 22))).toBeInstanceOf(NotInLog);
    await log.close({ clean: true });
    expect(thrownBy(() => textOf(log, 20))).toBeInstanceOf(NotInLog);
  });

  it('is not returned if it is corrupt', async () => {
    const disk = simDisk();
    const log = await openLog(disk, { segmentBytes: { first: 4096, later: 262_144 } });
    const texts = ['small', 'x'.repeat(100_000), 'last'];
    await append(log, writeOf({ batches: [commands(2, texts)] }));
    const file = `${DIRECTORY}/${(await segmentNames(disk)).at(-1)}`;
    const at = disk.contents(file).indexOf('small');
    for (const offset of [at, at + 50_000]) {
      const index = offset === at ? 2 : 3;
      disk.flipBit(file, offset);
      expect(thrownBy(() => textOf(log, index))).toMatchObject({ name: 'LogCorrupt', index });
      expect(textOf(log, 4)).toBe('last');
      disk.flipBit(file, offset);
      expect(toldOf(log, 2)).toEqual(texts);
    }
    disk.truncate(file, at + 60_000);
    expect(thrownBy(() => textOf(log, 4))).toBeInstanceOf(LogCorrupt);
  });

  it('is never read from a recycled file', async () => {
    const disk = simDisk();
    const log = await openLog(disk, { segmentBytes: { first: 4096, later: 16_384 } });
    for (let round = 0; round < 60; round += 1) {
      await appendSingly(log, 10, BIG);
      await mark(log, markOf(log.durable - 3));
      // Entry 1 is not a command.
      for (let index = Math.max(log.compacted + 1, 2); index <= log.durable; index += 1) {
        expect(textOf(log, index)).toBe(`${index}:`.padEnd(BIG, 'x'));
      }
    }
    expect(log.compacted).toBeGreaterThan(500);
  });
});

describe('files that are open for reading', () => {
  it('are limited in number, released when descriptors run out, and closed with the log', async () => {
    const disk = simDisk();
    let [open, openMax, most] = [0, 0, Infinity];
    disk.openNow = (path) => {
      if (open >= most) throw Object.assign(new Error('too many open files'), { code: 'EMFILE' });
      open += 1;
      openMax = Math.max(openMax, open);
      const file = disk.mount().openNow(path);
      return { readNow: (...which) => file.readNow(...which), closeNow: () => (open -= 1) };
    };
    const log = await openLog(disk, { segmentBytes: SEGMENTS });
    await appendSingly(log, 60, BIG);
    const told = toldOf(log, 2);
    expect(told).toHaveLength(60);
    expect(openMax).toBeLessThan(20);
    most = 1;
    expect(toldOf(log, 2)).toEqual(told);
    await log.close({ clean: true });
    expect(open).toBe(0);
  });
});
