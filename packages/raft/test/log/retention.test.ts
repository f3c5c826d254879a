import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { logIndex } from '../../src/core/numbers.ts';
import { Retention, type RetentionOptions } from '../../src/log/compaction.ts';
import { appendSingly, mark, markOf, openLog, simDisk } from './support/log-kit.ts';

const SEGMENTS = { first: 4096, later: 4096 };
const BIG = 1200;
const MIB = 1_048_576;

async function settled(): Promise<void> {
  for (let turn = 0; turn < 50; turn += 1) await setImmediate();
}

describe('entries that the store needs', () => {
  it('are retained despite a mark, and compacted after they are copied', async () => {
    const disk = simDisk();
    let needed = 8;
    const log = await openLog(disk, {
      segmentBytes: SEGMENTS,
      keepBytesMax: 4096,
      neededFrom: () => logIndex(needed),
    });
    for (let round = 0; round < 4; round += 1) {
      await appendSingly(log, 10, BIG);
      await mark(log, markOf(log.durable));
      await settled();
      expect(log.compacted).toBeLessThan(needed);
      expect(log.compacted).toBeGreaterThan(needed - 4);
      expect(log.readCommand(logIndex(needed)).toString()).toMatch(/^8:/);
    }
    expect(log.leavingThrough).toBeGreaterThan(log.durable - 4);
    needed = 30;
    log.needsLess();
    await settled();
    expect([log.compacted > 25, log.compacted < 30]).toEqual([true, true]);
    disk.crash();
    expect((await openLog(disk)).compacted).toBe(log.compacted);
  });

  it('are announced one segment before they are due for compaction', async () => {
    const log = await openLog(simDisk(), { segmentBytes: SEGMENTS, keepBytes: 5 * 4096 });
    expect(log.leavingThrough).toBeUndefined();
    for (let round = 0; round < 40; round += 1) {
      await appendSingly(log, 1, BIG);
      await mark(log, markOf(log.durable));
      const { leavingThrough = 0 } = log;
      await appendSingly(log, 1, BIG);
      expect(log.compacted).toBeLessThanOrEqual(leavingThrough);
    }
    expect(log.compacted).toBeGreaterThan(50);
  });
});

describe('retention behind the snapshot mark', () => {
  const keepBytes = 256 * MIB;
  const kept = (mib: number) => ({ keptBytes: mib * MIB, base: logIndex(5) });
  const retention = (options: Partial<RetentionOptions>) =>
    new Retention({
      keepBytes,
      keepBytesMax: 1024 * MIB,
      keepFrom: () => undefined,
      neededFrom: () => undefined,
      freeBytes: () => undefined,
      ...options,
    });

  it.each([
    ['nobody knows the room', undefined, 256],
    ['there is much room', 4096, 256],
    ['there is some room', 400, 188],
    ['a disk is small or full', 50, 64],
  ])('when %s', (_, freeMib, enoughMib) => {
    const freeBytes = () => (freeMib === undefined ? undefined : freeMib * MIB);
    const held = 300 * MIB;
    expect(retention({ freeBytes }).isEnough(kept(enoughMib), held)).toBe(true);
    expect(retention({ freeBytes }).isEnough(kept(enoughMib - 1), held)).toBe(false);
    expect(retention({ freeBytes }).isEnough(kept(enoughMib - 64), held, 64 * MIB)).toBe(true);
  });

  it('grows for a lagging reader, up to a limit', () => {
    const asks = retention({ keepFrom: () => logIndex(4) });
    expect(asks.isEnough(kept(1023), 0)).toBe(false);
    expect(asks.isEnough(kept(1024), 0)).toBe(true);
  });
});
