import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { EntryBatch, EntryType, writeRecordHeader } from '../../src/core/entries.ts';
import { logIndex, logTime, term } from '../../src/core/numbers.ts';
import { LogCorrupt } from '../../src/log/errors.ts';
import {
  RecordType,
  SECTOR_BYTES,
  claimedBytes,
  parseFrame,
  recordOffset,
  sealFrame,
} from '../../src/log/frame.ts';
import { verifyDirectory } from '../../src/log/verify.ts';
import type { SimDisk } from '../../src/testing/sim-disk.ts';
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
  segmentNames,
  simDisk,
  writeOf,
} from './support/log-kit.ts';

const ROOMY = { first: 65_536, later: 65_536 };

/** A log that was killed with `n` frames of one entry each behind entry 1, all in one segment. */
async function killedLog(
  n: number,
  bytes = 10,
): Promise<{ disk: SimDisk; file: string; text: string }> {
  const disk = simDisk();
  const log = await openLog(disk, { segmentBytes: ROOMY });
  await appendSingly(log, n, bytes);
  const text = await contentsOf(log);
  disk.kill();
  return { disk, file: `${DIRECTORY}/000000000001.log`, text };
}

/** Where the frame of entry `index` starts: each of these frames is found by its payload. */
function frameOffset(disk: SimDisk, file: string, index: number): number {
  const at = disk.contents(file).indexOf(`${index}:`);
  return Math.floor(at / SECTOR_BYTES) * SECTOR_BYTES;
}

async function refusal(disk: SimDisk): Promise<LogCorrupt> {
  const before = await disk.list(DIRECTORY);
  const error = await caught(openLog(disk, { segmentBytes: ROOMY }));
  expect(error).toBeInstanceOf(LogCorrupt);
  expect(await disk.list(DIRECTORY)).toEqual(before);
  return error as LogCorrupt;
}

describe('a torn last frame (W01)', () => {
  it('is discarded wherever the file ends within it', async () => {
    const whole = await killedLog(5, 3000);
    const start = frameOffset(whole.disk, whole.file, 6);
    for (let cut = start; cut < start + 3072; cut += SECTOR_BYTES) {
      const { disk, file } = await killedLog(5, 3000);
      disk.truncate(file, cut);
      const log = await openLog(disk, { segmentBytes: ROOMY });
      expect(log.durable).toBe(5);
      expect(log.recovered.clean).toBe(false);
      await appendSingly(log, 1);
      expect(log.durable).toBe(6);
    }
  });

  it('is discarded if any of its sectors is missing, and its size is reported', async () => {
    const whole = await killedLog(5, 3000);
    const start = frameOffset(whole.disk, whole.file, 6);
    for (let sector = start; sector < start + 3072; sector += SECTOR_BYTES) {
      const { disk, file } = await killedLog(5, 3000);
      const handle = await disk.open(file, 'append');
      await handle.write(Buffer.alloc(SECTOR_BYTES), sector);
      const log = await openLog(disk, { segmentBytes: ROOMY });
      expect(log.durable).toBe(5);
      expect(log.recovered.tornBytes).toBe(3072);
      await log.close({ clean: true });
    }
  });

  it('is discarded if it is an idle frame that lacks any of its sectors', async () => {
    for (let sector = 3; sector <= 8; sector += 1) {
      const disk = simDisk();
      const log = await openLog(disk, { segmentBytes: ROOMY });
      await appendSingly(log, 1);
      await setImmediate();
      log.markIdle();
      await log.close({ clean: false });
      const file = await disk.open(`${DIRECTORY}/000000000001.log`, 'append');
      await file.write(Buffer.alloc(SECTOR_BYTES, 1), sector * SECTOR_BYTES);
      const report = await verifyDirectory(disk, DIRECTORY);
      expect(report).toMatchObject({ problem: undefined, last: 2, frames: 2 });
    }
  });

  it('is not reported when the last frame is whole', async () => {
    const { disk, text } = await killedLog(5);
    const log = await openLog(disk, { segmentBytes: ROOMY });
    expect(log.recovered.tornBytes).toBe(0);
    expect(await contentsOf(log)).toBe(text);
  });
});

describe('corruption other than a torn last frame', () => {
  it('in a payload in the middle is reported with file, offset and index, and nothing is deleted (W02)', async () => {
    const { disk, file } = await killedLog(9, 700);
    disk.flipBit(file, frameOffset(disk, file, 5) + 300, 3);
    const { file: name, offset, index } = await refusal(disk);
    expect(name).toBe('000000000001.log');
    expect(offset).toBe(frameOffset(disk, file, 5));
    expect(index).toBe(5);
  });

  it('in the last entry is detected after the single idle record has been written', async () => {
    const disk = simDisk();
    const log = await openLog(disk, { segmentBytes: ROOMY });
    await appendSingly(log, 5, 700);
    for (let time = 1; time <= 3; time += 1) {
      log.markIdle();
      await setImmediate();
    }
    await log.close({ clean: false });
    const { frames, last } = await verifyDirectory(disk, DIRECTORY);
    expect({ frames, last }).toEqual({ frames: 7, last: 6 });
    const file = `${DIRECTORY}/000000000001.log`;
    disk.flipBit(file, frameOffset(disk, file, 6) + 300, 3);
    expect(await refusal(disk)).toMatchObject({ index: 6 });
  });

  it.each(['idle', 'clean', 'restarted'])(
    'in any one block drops no entry of a log that is %s',
    async (state) => {
      for (let count = 7; count <= 15; count += 1) {
        for (const block of [1, 2, 3]) {
          const disk = simDisk();
          for (let boot = 0; boot < (state === 'restarted' ? 2 : 1); boot += 1) {
            const log = await openLog(disk, { segmentBytes: ROOMY });
            if (boot === 0) await appendSingly(log, count);
            await setImmediate();
            if (state !== 'clean') log.markIdle();
            await log.close({ clean: state === 'clean' });
          }
          const file = await disk.open(
            `${DIRECTORY}/${(await segmentNames(disk)).at(-1)}`,
            'append',
          );
          await file.write(Buffer.alloc(4096), block * 4096);
          const { problem, last } = await verifyDirectory(disk, DIRECTORY);
          const isSilent = problem === undefined && last !== count + 1;
          expect({ count, block, isSilent }).toEqual({ count, block, isSilent: false });
        }
      }
    },
  );

  it('in any header bit of a middle frame is reported with file, offset and index (W14)', async () => {
    for (let byte = 0; byte < 72; byte += 1) {
      const { disk, file } = await killedLog(9);
      const start = frameOffset(disk, file, 5);
      disk.flipBit(file, start + byte, byte % 8);
      const { offset, index } = await refusal(disk);
      expect([byte, offset, index]).toEqual([byte, start, 5]);
    }
  });

  it('in a segment header is detected', async () => {
    const { disk, file } = await killedLog(3);
    disk.flipBit(file, 100, 1);
    const { offset } = await refusal(disk);
    expect(offset).toBe(0);
  });

  it('is detected when a frame is missing before later frames', async () => {
    const { disk, file } = await killedLog(9);
    const handle = await disk.open(file, 'append');
    await handle.write(Buffer.alloc(SECTOR_BYTES), frameOffset(disk, file, 5));
    expect((await refusal(disk)).index).toBe(5);
  });

  it('is detected when a frame was moved', async () => {
    const { disk, file } = await killedLog(9);
    const at = frameOffset(disk, file, 5);
    const frame = disk.contents(file).subarray(at, at + SECTOR_BYTES);
    const handle = await disk.open(file, 'append');
    await handle.write(frame, at + SECTOR_BYTES);
    expect((await refusal(disk)).index).toBe(6);
  });

  it.each([
    ['salt', { salt: 99_999 }],
    ['chain', { chain: 5 }],
    ['sequence', { sequence: 8 }],
  ])('is detected when a well-formed frame has the wrong %s', async (_, other) => {
    const { disk, file } = await killedLog(9);
    const at = frameOffset(disk, file, 5);
    const bytes = disk.contents(file).subarray(at, at + SECTOR_BYTES);
    const frame = parseFrame(bytes.subarray(0, claimedBytes(bytes, 0)));
    if (frame === undefined) throw new Error('there is a frame');
    sealFrame(frame.bytes, frame.records, { ...frame, ...other });
    const handle = await disk.open(file, 'append');
    await handle.write(bytes, at);
    expect((await refusal(disk)).index).toBe(5);
  });

  it('found while reading is reported, too', async () => {
    const disk = simDisk();
    const log = await openLog(disk, { segmentBytes: ROOMY });
    await appendSingly(log, 5);
    const file = `${DIRECTORY}/000000000001.log`;
    disk.flipBit(file, disk.contents(file).indexOf('4:') + 2);
    expect(await caught(log.read(logIndex(4), 1))).toBeInstanceOf(LogCorrupt);
  });

  it('is detected while reading when an intact frame has overwritten another', async () => {
    const disk = simDisk();
    const log = await openLog(disk, { segmentBytes: ROOMY });
    await appendSingly(log, 5);
    const file = `${DIRECTORY}/000000000001.log`;
    const at = frameOffset(disk, file, 5);
    const handle = await disk.open(file, 'append');
    await handle.write(disk.contents(file).subarray(at, at + SECTOR_BYTES), at - SECTOR_BYTES);
    expect(await caught(log.read(logIndex(4), 1))).toMatchObject({ name: 'LogCorrupt', index: 4 });
    expect(() => log.readCommand(logIndex(4))).toThrow(LogCorrupt);
  });

  it('in a frame header of an older segment is not mistaken for the end of the log', async () => {
    const disk = simDisk();
    const log = await openLog(disk);
    await appendSingly(log, 20);
    disk.kill();
    const file = `${DIRECTORY}/000000000001.log`;
    expect((await segmentNames(disk)).length).toBeGreaterThan(1);
    disk.flipBit(file, frameOffset(disk, file, 4) + 8);
    expect(await refusal(disk)).toMatchObject({ file: '000000000001.log', index: 4 });
  });

  it('that appears during the start is not copied into the new segment', async () => {
    const { disk, file } = await killedLog(5);
    const inspect = (): void => disk.flipBit(file, disk.contents(file).indexOf('6:xx') + 2);
    const opening = openLog(disk, { segmentBytes: ROOMY, inspect });
    await expect(opening).rejects.toThrow('a frame changed between two reads');
    expect(await segmentNames(disk)).toEqual(['000000000001.log']);
  });
});

describe('a frame with valid checksums', () => {
  const truncation = (index: number) => ({ type: RecordType.truncation, index });

  it.each([
    ['skips an index', { index: 6 }, 'entry 6 is out of sequence after entry 4'],
    ['repeats an index', { index: 4 }, 'entry 4 is out of sequence after entry 4'],
    ['lowers the term', { term: 1 }, 'the term decreases from 2 to 1'],
    ['lowers the time', { at: 9 }, 'an earlier timestamp than the previous entry'],
    ['belongs to another group', { groupId: 2 }, 'a different Raft group'],
    ['has an unknown type', { type: 99 }, 'a record has unknown type 99'],
    ['truncates after the end of the log', truncation(5), 'is outside the log'],
    ['truncates the entries of a snapshot', truncation(2), 'entries covered by a snapshot'],
  ])('is refused if its record %s', async (_, change, why) => {
    const header = { type: EntryType.command, groupId: 1, term: term(2), at: logTime(10) };
    const payload = Buffer.from('5:last');
    const disk = simDisk();
    const log = await openLog(disk, { segmentBytes: ROOMY });
    const earlier = EntryBatch.encode(
      { ...header, first: logIndex(2) },
      [2, 3, 4].map((index) => Buffer.from(`${index}:`)),
    );
    await append(log, writeOf({ batches: [earlier] }));
    await mark(log, markOf(3, { ofTerm: 2 }));
    const last = EntryBatch.encode({ ...header, first: logIndex(5) }, [payload]);
    await append(log, writeOf({ batches: [last] }));
    disk.kill();

    const file = `${DIRECTORY}/000000000001.log`;
    const at = disk.contents(file).indexOf(payload) - recordOffset(1);
    const bytes = disk.contents(file).subarray(at, at + recordOffset(1) + payload.length);
    const frame = parseFrame(bytes);
    if (frame === undefined) throw new Error('The last entry has no frame of its own.');
    writeRecordHeader(bytes, recordOffset(0), { ...header, index: 5, ...change }, payload);
    sealFrame(bytes, 1, frame);
    await (await disk.open(file, 'append')).write(bytes, at);
    expect((await refusal(disk)).message).toContain(why);
  });
});

describe('a snapshot mark', () => {
  async function markedLog(): Promise<{ disk: SimDisk; file: string; at: number }> {
    const disk = simDisk();
    const log = await openLog(disk, { segmentBytes: ROOMY });
    await appendSingly(log, 5);
    await mark(log, markOf(4));
    await mark(log, markOf(6, { configuration: [1, 'the newest mark'] }));
    disk.kill();
    const file = `${DIRECTORY}/000000000001.log`;
    return { disk, file, at: disk.contents(file).indexOf('the newest mark') };
  }

  it('that is torn is discarded, and the previous mark applies (W01)', async () => {
    const { disk, file, at } = await markedLog();
    disk.truncate(file, at - (at % SECTOR_BYTES));
    const { recovered } = await openLog(disk, { segmentBytes: ROOMY });
    expect(recovered).toMatchObject({ last: 6, mark: { index: 4 } });
  });

  it('keeps a configuration that is larger than a sector', async () => {
    const disk = simDisk();
    const log = await openLog(disk, { segmentBytes: ROOMY });
    await appendSingly(log, 5);
    const large = markOf(4, { configuration: [1, 'member,'.repeat(300)] });
    await mark(log, large);
    disk.crash();
    expect((await openLog(disk, { segmentBytes: ROOMY })).recovered.mark).toEqual(large);
  });

  it('that is damaged in the middle is refused (W02)', async () => {
    const { disk, file, at } = await markedLog();
    disk.flipBit(file, disk.contents(file).indexOf('the first configuration', at - 1024));
    expect(await refusal(disk)).toMatchObject({
      index: 7,
      why: expect.stringContaining('payload'),
    });
  });
});

describe('missing segments', () => {
  async function threeSegments(): Promise<SimDisk> {
    const disk = simDisk();
    const log = await openLog(disk);
    await appendSingly(log, 12, 1500);
    expect((await segmentNames(disk)).length).toBeGreaterThanOrEqual(3);
    disk.kill();
    return disk;
  }

  it('are detected in the middle of the log (W09)', async () => {
    const disk = await threeSegments();
    disk.lose(`${DIRECTORY}/000000000002.log`);
    const { file, why } = await refusal(disk);
    expect([file, why]).toEqual(['000000000002.log', expect.stringContaining('missing')]);
  });

  it('are detected at the start of the log', async () => {
    const disk = await threeSegments();
    disk.lose(`${DIRECTORY}/000000000001.log`);
    expect((await refusal(disk)).file).toBe('000000000001.log');
  });

  it('are detected at the start and in the middle of a compacted log (W09)', async () => {
    for (const position of [0, 1]) {
      const disk = simDisk();
      const log = await openLog(disk, { keepBytes: 3 * 4096 });
      await appendSingly(log, 12, 1500);
      await mark(log, markOf(13));
      await appendSingly(log, 12, 1500);
      expect(log.compacted).toBeGreaterThan(1);
      await log.close({ clean: true });
      const lost = (await segmentNames(disk))[position] ?? '';
      disk.lose(`${DIRECTORY}/${lost}`);
      expect((await refusal(disk)).file).toBe(lost);
    }
  });

  it.each(['spare', 'ballast'])('are detected when only a %s is left', async (left) => {
    const disk = await threeSegments();
    if (!(await disk.list(DIRECTORY)).includes(left))
      await disk.open(`${DIRECTORY}/${left}`, 'create');
    for (const name of await disk.list(DIRECTORY)) {
      if (name !== left) disk.lose(`${DIRECTORY}/${name}`);
    }
    expect((await refusal(disk)).file).toBe(left);
  });

  it('are detected when an older segment replaced a newer one', async () => {
    const disk = await threeSegments();
    await disk.unlink(`${DIRECTORY}/000000000003.log`);
    await disk.rename(`${DIRECTORY}/000000000002.log`, `${DIRECTORY}/000000000003.log`);
    expect((await refusal(disk)).offset).toBe(0);
  });
});

describe('a recycled segment (W07)', () => {
  it('may contain frames with another salt after its end', async () => {
    const disk = simDisk();
    const log = await openLog(disk, { segmentBytes: { first: 4096, later: 8192 } });
    await appendSingly(log, 9, 600);
    const old = disk.contents(`${DIRECTORY}/000000000001.log`);
    const older = disk.contents(`${DIRECTORY}/000000000002.log`);
    await log.close({ clean: true });
    const spare = await disk.open(`${DIRECTORY}/spare`, 'create');
    await spare.write(older.subarray(0, 8192), 0);
    await spare.write(old.subarray(0, 4096), 4096);
    await spare.sync();
    const again = await openLog(disk);
    await appendSingly(again, 9, 600);
    expect(await disk.list(DIRECTORY)).not.toContain('spare');
    const text = await contentsOf(again);
    disk.kill();
    const found = await openLog(disk);
    expect(found.recovered.tornBytes).toBe(0);
    expect(await contentsOf(found)).toBe(text);
  });

  it('is not needed for the last vote, which every segment header repeats', async () => {
    const disk = simDisk();
    const log = await openLog(disk);
    await append(log, writeOf({ hardState: [7, 3] }));
    await appendSingly(log, 20, 1500);
    expect((await segmentNames(disk)).length).toBeGreaterThan(3);
    disk.crash();
    const found = await openLog(disk);
    expect(found.recovered.hardState).toEqual({ term: 7, vote: 3 });
    await append(found, writeOf({ batches: [commands(found.durable + 1, ['x'], 7)] }));
  });
});
