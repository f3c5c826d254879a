import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import {
  CrashDisk,
  DIRECTORY,
  append,
  appendSingly,
  commands,
  contentsOf,
  mark,
  markOf,
  openLog,
  segmentNames,
  simDisk,
  writeOf,
} from './support/log-kit.ts';

const MIB = 1_048_576;
const ROOMY = { first: 16 * MIB, later: 16 * MIB };

async function settled(): Promise<void> {
  for (let turn = 1; turn <= 50; turn += 1) await setImmediate();
}

describe('the file of a segment', () => {
  it('grows exactly for large writes, and preallocates for small ones', async () => {
    const machine = new CrashDisk(1);
    const log = await openLog(machine.disk, { segmentBytes: ROOMY });
    const writtenBy = async (work: () => Promise<void>) => {
      machine.seen.length = 0;
      await work();
      return machine.seen.reduce((sum, { kind, bytes }) => sum + (kind === 'write' ? bytes : 0), 0);
    };
    const large = await writtenBy(() => appendSingly(log, 20, 100_000));
    expect(large / 20 / 100_000).toBeLessThan(1.05);
    const size = () => machine.disk.usedBytes;
    const sizes = new Set<number>();
    for (let nth = 0; nth < 3_000; nth += 1) {
      await appendSingly(log, 1);
      sizes.add(size());
    }
    expect(sizes.size).toBeLessThan(10);
    machine.disk.crash();
    const again = await openLog(machine.disk, { segmentBytes: ROOMY });
    expect(again.durable).toBe(log.durable);
  });

  it('that cannot grow is replaced by a new one, without losing or prematurely acknowledging writes', async () => {
    for (const bytes of [10, 3_000, 200_000]) {
      const disk = simDisk();
      const log = await openLog(disk, { segmentBytes: ROOMY, ballastBytes: 4 * MIB });
      await log.prepareBallast();
      await appendSingly(log, 3, bytes);
      disk.setCapacity(disk.usedBytes);
      while (log.stats().segments === 1) await appendSingly(log, 1, bytes);
      await appendSingly(log, 3, bytes);
      expect(await disk.list(DIRECTORY)).not.toContain('ballast');
      const text = await contentsOf(log);
      disk.crash();
      expect(await contentsOf(await openLog(disk, { segmentBytes: ROOMY }))).toBe(text);
    }
  });

  it.each(['ENOSPC', 'EFBIG'])(
    'may contain part of a failed write, which is ignored (%s)',
    async (code) => {
      const disk = simDisk();
      const log = await openLog(disk, { segmentBytes: ROOMY, ballastBytes: 4 * MIB });
      await log.prepareBallast();
      await appendSingly(log, 3, 100_000);
      // Seen by programs, and never durable.
      disk.failNext('write', code);
      await append(log, writeOf({ batches: [commands(5, ['five', 'six'])] }));
      await appendSingly(log, 3, 100_000);
      const text = await contentsOf(log);
      expect(await segmentNames(disk)).toHaveLength(2);
      disk.kill();
      expect(await contentsOf(await openLog(disk, { segmentBytes: ROOMY }))).toBe(text);
    },
  );
});

describe('the spare segment', () => {
  const SMALL = { first: 4096, later: 16_384 };

  it('is a compacted segment from this run or an earlier one', async () => {
    const disk = simDisk();
    const log = await openLog(disk, { segmentBytes: SMALL });
    const before = log.preparedBytes;
    await appendSingly(log, 40, 1_000);
    await mark(log, markOf(log.durable));
    await settled();
    expect(await disk.list(DIRECTORY)).toContain('spare');
    expect(log.preparedBytes).toBeGreaterThan(before + 8_192);
    await log.close({ clean: true });
    const again = await openLog(disk, { segmentBytes: SMALL });
    expect(again.preparedBytes).toBeGreaterThan(before + 8_192);
    await appendSingly(again, 20, 1_000);
    expect(await disk.list(DIRECTORY)).not.toContain('spare');
  });

  it('counts as preallocated space, along with the unused part of the current segment', async () => {
    const disk = simDisk();
    const log = await openLog(disk, { segmentBytes: SMALL });
    await appendSingly(log, 40, 1_000);
    await mark(log, markOf(log.durable));
    await settled();
    disk.setCapacity(disk.usedBytes);
    for (let left = log.preparedBytes; left > 1_024; left = log.preparedBytes) {
      await appendSingly(log, 1, 400);
      expect(log.preparedBytes).toBeLessThan(left);
    }
  });
});
