// Rereads the log of a running node, so that damage is found before a restart needs the files.
import type { HeldSegment } from './compaction.ts';
import { type LogDirectory, segmentName } from './directory.ts';
import { LogCorrupt, codeOf } from './errors.ts';
import { type Frame, damagedRecord, sectorAligned } from './frame.ts';
import type { Parts } from './open-log.ts';
import { SegmentReader } from './segment-reader.ts';

/** Amount of log to check between pauses. Small frames make this about a millisecond of work. */
const SLICE_BYTES = 262_144;

type OpenLog = Pick<Parts, 'directory' | 'compaction' | 'writer'>;

const damaged = (segment: number, offset: number, why: string): LogCorrupt =>
  new LogCorrupt({ file: segmentName(segment), offset, index: undefined, why });

const isHeld = ({ compaction }: OpenLog, segment: number): boolean =>
  compaction.held.some((each) => each.segment === segment);

/** Rejects with `LogCorrupt` if a segment's file is missing. */
export async function requireSegments(log: OpenLog): Promise<void> {
  const { held } = log.compaction;
  const { segments } = await log.directory.contents();
  const missing = held.find(({ segment }) => !segments.includes(segment) && isHeld(log, segment));
  if (missing !== undefined) throw damaged(missing.segment, 0, 'the file is missing');
}

/** Checks every frame that was durable at the time of the call, and rejects with `LogCorrupt`. */
export async function checkSegments(log: OpenLog, pause: () => Promise<void>): Promise<void> {
  const { held } = log.compaction;
  const { lastSequence } = log.writer;
  for (const [position, each] of held.entries()) {
    try {
      await checkSegment(log.directory, each, held[position + 1]?.sequence ?? lastSequence, pause);
    } catch (error) {
      // Compaction may have deleted or recycled the file in the meantime.
      if (!isHeld(log, each.segment)) continue;
      if (codeOf(error) === 'ENOENT') throw damaged(each.segment, 0, 'the file is missing');
      if (codeOf(error) === 'EIO') throw damaged(each.segment, 0, 'the file cannot be read (EIO)');
      throw error;
    }
  }
}

async function checkSegment(
  directory: LogDirectory,
  { segment, sequence: before }: HeldSegment,
  lastSequence: number,
  pause: () => Promise<void>,
): Promise<void> {
  await directory.withFile(segmentName(segment), 'read', async (file) => {
    const reader = new SegmentReader(file, await file.size());
    const read = async (offset: number): Promise<Frame> => {
      const frame = await reader.frame(offset);
      if (frame !== undefined && damagedRecord(frame) === undefined) return frame;
      throw damaged(segment, offset, 'a frame is missing or does not match its checksum');
    };
    let previous = await read(0);
    let offset = 0;
    let pausedAt = 0;
    for (let sequence = before + 1; sequence <= lastSequence; sequence += 1) {
      offset += sectorAligned(previous.bytes.length);
      const frame = await read(offset);
      const isLinked = frame.salt === previous.salt && frame.chain === previous.checksum;
      if (!isLinked || frame.sequence !== sequence)
        throw damaged(segment, offset, 'a frame does not follow the previous one');
      previous = frame;
      if (offset - pausedAt < SLICE_BYTES) continue;
      pausedAt = offset;
      await pause();
    }
  });
}
