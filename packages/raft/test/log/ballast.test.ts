import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { SimDisk } from '../../src/testing/sim-disk.ts';
import {
  DIRECTORY,
  append,
  appendSingly,
  caught,
  commands,
  contentsOf,
  mark,
  markOf,
  openLog,
  seeded,
  simDisk,
  writeOf,
} from './support/log-kit.ts';

const BALLAST = { ballastBytes: 65_536, segmentBytes: { first: 4096, later: 16_384 } };

async function settled(): Promise<void> {
  for (let turn = 0; turn < 50; turn += 1) await setImmediate();
}

describe('the ballast file (W06)', () => {
  it('can be created, released and recreated', async () => {
    const disk = simDisk();
    const log = await openLog(disk, BALLAST);
    const withoutBytes = log.stats().bytes;
    expect(await log.prepareBallast()).toBe(true);
    expect(log.stats().bytes).toBe(withoutBytes + 65_536);
    expect(disk.contents(`${DIRECTORY}/ballast`)).toHaveLength(65_536);
    expect(await log.releaseBallast()).toBe(true);
    expect(await disk.list(DIRECTORY)).not.toContain('ballast');
    expect([await log.releaseBallast(), log.stats().bytes]).toEqual([false, withoutBytes]);
    expect(await log.prepareBallast()).toBe(true);
  });

  it('from an earlier run is adopted, and can be released before that', async () => {
    const disk = simDisk();
    const log = await openLog(disk, BALLAST);
    await log.prepareBallast();
    await log.close({ clean: true });
    const again = await openLog(disk, BALLAST);
    expect(await again.prepareBallast()).toBe(true);
    expect(again.stats().bytes).toBeGreaterThan(65_536);
    await again.close({ clean: true });
    const third = await openLog(disk, BALLAST);
    expect(await third.releaseBallast()).toBe(true);
    expect(await disk.list(DIRECTORY)).not.toContain('ballast');
  });

  it('is not created when space is short, and failing to create it is not an error', async () => {
    const disk = simDisk();
    const log = await openLog(disk, BALLAST);
    disk.setCapacity(disk.usedBytes + 2 * 65_536 - 1);
    expect(await log.prepareBallast()).toBe(false);
    disk.setCapacity(Infinity);
    disk.failNext('sync');
    expect(await log.prepareBallast()).toBe(false);
    expect(await disk.list(DIRECTORY)).not.toContain('ballast.tmp');
    await appendSingly(log, 3);
    expect(await log.prepareBallast()).toBe(true);
  });

  it('can be released while half created, and is not created after the log is closed', async () => {
    const disk = simDisk();
    const log = await openLog(disk, BALLAST);
    const preparing = log.prepareBallast();
    await log.releaseBallast();
    expect(await preparing).toBe(false);
    expect(await disk.list(DIRECTORY)).toEqual(['000000000001.log']);
    await log.close({ clean: true });
    expect([await log.prepareBallast(), await log.releaseBallast()]).toEqual([false, false]);
  });

  it('is released when there is no space for the next segment', async () => {
    const disk = simDisk();
    const log = await openLog(disk, BALLAST);
    await log.prepareBallast();
    await appendSingly(log, 1, 1000);
    disk.setCapacity(disk.usedBytes);
    await appendSingly(log, 30, 1000);
    expect(await disk.list(DIRECTORY)).not.toContain('ballast');
    const text = await contentsOf(log);
    disk.crash();
    expect(await contentsOf(await openLog(disk))).toBe(text);
  });

  it('W06 detects a disk quota that the free space figure does not show', async () => {
    let isUsedUp = false;
    let nowMs = 0;
    const disk = new SimDisk({
      random: seeded(1),
      delay: ({ kind, path }) => {
        if (!isUsedUp || kind !== 'write' || !path.endsWith('ballast.tmp')) return;
        throw Object.assign(new Error('disk quota exceeded'), { code: 'EDQUOT' });
      },
    });
    const pace = { nowMs: () => nowMs, sleep: async () => undefined };
    const log = await openLog(disk, { ...BALLAST, pace });
    await log.prepareBallast();
    expect(await log.freeBytes()).toBe(Infinity);
    isUsedUp = true;
    await log.releaseBallast();
    for (let tries = 0; tries < 3; tries += 1) {
      nowMs += 5_000;
      expect(await log.freeBytes()).toBe(0);
      await settled();
    }
    isUsedUp = false;
    nowMs += 5_000;
    await log.freeBytes();
    await log.prepareBallast();
    expect(await log.freeBytes()).toBe(Infinity);
  });

  it('lets a node start on a full disk', async () => {
    for (const name of ['ballast', 'spare']) {
      const disk = simDisk();
      const first = await openLog(disk, BALLAST);
      if (name === 'ballast') await first.prepareBallast();
      await appendSingly(first, 40, 1000);
      if (name === 'spare') await mark(first, markOf(first.durable));
      await first.close({ clean: true });
      const log = await openLog(disk, BALLAST);
      const text = await contentsOf(log);
      expect(await disk.list(DIRECTORY)).toContain(name);
      await log.close({ clean: false });
      disk.setCapacity(disk.usedBytes);
      const again = await openLog(disk, BALLAST);
      expect(await contentsOf(again)).toBe(text);
      expect(await disk.list(DIRECTORY)).not.toContain(name);
      disk.setCapacity(disk.usedBytes);
      await again.close({ clean: false });
      expect(await caught(openLog(disk, BALLAST))).toMatchObject({ code: 'ENOSPC' });
      disk.setCapacity(Infinity);
      expect(await contentsOf(await openLog(disk, BALLAST))).toBe(text);
    }
  });

  it('lets a node lock its directory on a full disk', async () => {
    const disk = simDisk();
    const log = await openLog(disk, BALLAST);
    await log.prepareBallast();
    await log.close({ clean: false });
    const lock = disk.lock.bind(disk);
    disk.lock = async (directory) => {
      const isFull = (await disk.list(directory)).includes('ballast');
      if (isFull) throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
      return lock(directory);
    };
    expect((await openLog(disk, BALLAST)).recovered.clean).toBe(false);
  });

  it('is not needed while compacted segments are recycled', async () => {
    const disk = simDisk();
    const log = await openLog(disk, BALLAST);
    await log.prepareBallast();
    const round = async () => {
      await appendSingly(log, 5, 1000);
      await mark(log, markOf(log.durable));
    };
    for (let n = 0; n < 20; n += 1) await round();
    await settled();
    disk.setCapacity(disk.usedBytes + 16_384);
    for (let n = 0; n < 100; n += 1) await round();
    expect(await disk.list(DIRECTORY)).toContain('ballast');
  });
});

describe('a full disk', () => {
  it('does not stop the log during an optional early rotation', async () => {
    const disk = new SimDisk({
      random: seeded(1),
      delay: ({ kind, path }) => {
        if (kind === 'write' && path.endsWith('spare.tmp'))
          throw new Error('no spare in this test');
      },
    });
    const log = await openLog(disk, { segmentBytes: { first: 4096, later: 4096 } });
    await appendSingly(log, 10, 1000);
    disk.setCapacity(disk.usedBytes);
    await mark(log, markOf(11));
    await settled();
    expect(log.compacted).toBe(0);
    disk.setCapacity(Infinity);
    await mark(log, markOf(11));
    await settled();
    expect(log.compacted).toBeGreaterThan(5);
  });

  it('stops the log when even the ballast is gone (W05)', async () => {
    const disk = simDisk();
    const failures: string[] = [];
    const log = await openLog(disk, {
      ...BALLAST,
      onFailure: ({ message }) => failures.push(message),
    });
    await appendSingly(log, 1, 1000);
    disk.setCapacity(disk.usedBytes);
    let done = 0;
    for (let index = 3; index < 20; index += 1) {
      const write = writeOf({ batches: [commands(index, ['x'.repeat(1000)])] });
      log.append(write, () => {
        done = index;
      });
    }
    await log.close({ clean: true });
    expect(failures).toEqual([expect.stringContaining('ENOSPC')]);
    disk.setCapacity(Infinity);
    const found = await openLog(disk);
    expect(found.durable).toBeGreaterThanOrEqual(done);
    await append(found, writeOf({ batches: [commands(found.durable + 1, ['there is room'])] }));
  });
});
