import { crc32 } from 'node:zlib';
import { describe, expect, it } from '@jest/globals';
import { allVoters, encodeConfiguration } from '../../src/core/configuration.ts';
import { logIndex, nodeId } from '../../src/core/numbers.ts';
import { NotInLog } from '../../src/log/errors.ts';
import { verifyDirectory } from '../../src/log/verify.ts';
import { DamagedLog } from '../../src/salvage/damaged-log.ts';
import { correctFlippedBit } from '../../src/salvage/flipped-bit.ts';
import { readAroundErrors } from '../../src/salvage/segment-scan.ts';
import {
  CREATE,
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

const FILE = `${DIRECTORY}/000000000001.log`;

/** Writes the log of a follower whose entry 2 is replaced by a later leader. */
async function createLog() {
  const disk = simDisk();
  const members = [1, 2, 3].map((id) => ({
    id: nodeId(id),
    address: { ip: 'host', port: id, internalPort: id },
  }));
  const log = await openLog(disk, {
    create: { ...CREATE, firstConfiguration: encodeConfiguration(allVoters(members)) },
  });
  await append(log, writeOf({ batches: [commands(2, ['stale'])] }));
  await append(log, writeOf({ truncateAfter: 1, batches: [commands(2, ['second'], 2)] }));
  await append(log, writeOf({ batches: [commands(3, ['third'], 2)] }));
  await log.close({ clean: true });
  return { disk, offset: Math.floor(disk.contents(FILE).indexOf('second') / 512) * 512 };
}

describe('a damaged log', () => {
  it('returns the entry that replaced another, despite a flipped bit in its frame', async () => {
    for (const byte of [4, 8, 20, 23, 24, 28, 33, 80, 113]) {
      const { disk, offset } = await createLog();
      disk.flipBit(FILE, offset + byte, 1);
      const log = await DamagedLog.scan(disk, DIRECTORY);
      expect(log.read(logIndex(2)).toString()).toBe('second');
      expect(log).toMatchObject({ last: 3, isEndKnown: true });
    }
  });

  it('does not return an entry that a missing frame may have replaced', async () => {
    const { disk, offset } = await createLog();
    await (await disk.open(FILE, 'append')).write(Buffer.alloc(512), offset);
    const log = await DamagedLog.scan(disk, DIRECTORY);
    expect(() => log.read(logIndex(2))).toThrow(NotInLog);
    expect(log.read(logIndex(3)).toString()).toBe('third');
  });

  it('is read around an unreadable block', () => {
    const readNow = (target: Uint8Array, at: number): number => {
      if (at < 8192 && at + target.length > 4096)
        throw Object.assign(new Error('bad block'), { code: 'EIO' });
      return target.fill(1).length;
    };
    expect(readAroundErrors({ readNow }, 4000, 5000)).toEqual(
      Buffer.alloc(5000, 1).fill(0, 96, 4192),
    );
  });

  it('names its newest segment if that is missing after a compaction', async () => {
    const disk = simDisk();
    const log = await openLog(disk);
    await appendSingly(log, 20, 1500);
    await mark(log, markOf(15));
    await log.close({ clean: true });
    const newest = (await segmentNames(disk)).at(-1);
    await disk.unlink(`${DIRECTORY}/${newest}`);
    expect((await verifyDirectory(disk, DIRECTORY)).problem).toMatchObject({ file: newest });
  });
});

it('corrects any one flipped bit, but not two', () => {
  const original = Buffer.from('the body of a job');
  for (let bit = 0; bit < original.length * 8; bit += 1) {
    const flip = (mask: number) =>
      Buffer.from(original.map((byte, at) => (at === bit >> 3 ? byte ^ mask : byte)));
    const one = flip(1 << (bit % 8));
    expect(correctFlippedBit(one, crc32(one), crc32(original))).toBe(true);
    expect(one).toEqual(original);
    const two = flip(3 << (bit % 7));
    expect(correctFlippedBit(two, crc32(two), crc32(original))).toBe(false);
  }
});
