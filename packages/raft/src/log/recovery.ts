// Log recovery: finds the live segments, replays their frames and detects corruption. `torn-tail.ts` determines where
// the last segment ends.
import { recordIndex } from '../core/entries.ts';
import { type LogIndex, logIndex } from '../core/numbers.ts';
import { type HeldSegment, heldSegment } from './compaction.ts';
import { BALLAST, type LogDirectory, SPARE, segmentName } from './directory.ts';
import { LogCorrupt, codeOf } from './errors.ts';
import { damagedRecord, recordOffset, sectorAligned } from './frame.ts';
import { LogImage } from './log-image.ts';
import {
  type FrameId,
  type SegmentHeader,
  decodeSegmentHeader,
  summaryMatches,
} from './segment-header.ts';
import {
  type LiveSegment,
  SegmentCursor,
  SegmentReader,
  type SegmentSurvey,
} from './segment-reader.ts';
import { type CarriedFrames, replayTail } from './torn-tail.ts';

export interface RecoveredLog {
  readonly image: LogImage;
  /** The log's segments, oldest first. */
  readonly held: readonly HeldSegment[];
  /** The header of the last segment. */
  readonly header: SegmentHeader;
  readonly carried: CarriedFrames;
  readonly clean: boolean;
  readonly tornBytes: number;
}

/** Replays a log from its first frame to its last, without modifying anything on disk. */
export class Recovery {
  readonly #directory: LogDirectory;
  readonly #carriedBytesMax: number;
  #image: LogImage | undefined;
  /** Per-segment statistics. They are updated during recovery, so they are available even if recovery fails. */
  readonly survey: SegmentSurvey[] = [];

  /** See `replayTail` for the meaning of `carriedBytesMax`. */
  constructor(directory: LogDirectory, carriedBytesMax: number) {
    this.#directory = directory;
    this.#carriedBytesMax = carriedBytesMax;
  }

  /** The state recovered so far. */
  get image(): LogImage | undefined {
    return this.#image;
  }

  /** Recovers the log. Resolves to `undefined` if there is no log, and rejects with `LogCorrupt` if the log is damaged. */
  async run(): Promise<RecoveredLog | undefined> {
    const segments = await liveSegments(this.#directory);
    const first = segments[0];
    const last = segments.at(-1);
    if (first === undefined || last === undefined) return undefined;
    const image = imageFrom(first);
    this.#image = image;
    let end = first.header.previous;
    for (const [i, segment] of segments.entries()) {
      requireValidHeader(segment, end, image);
      const next = segments[i + 1];
      if (next === undefined) break;
      end = await this.#reading(segment, image, (cursor) => replay(cursor, next.header.previous));
    }
    const { carried, tornBytes } = await this.#reading(last, image, (cursor) =>
      replayTail(cursor, this.#carriedBytesMax),
    );
    requireAllEntries(image, last.header);
    const clean = image.endsClean && tornBytes === 0;
    const held = segments.map((segment, i) =>
      heldSegment(segment.header, this.survey[i]?.bytes ?? 0),
    );
    return { image, held, header: last.header, carried, clean, tornBytes };
  }

  async #reading<T>(
    segment: LiveSegment,
    image: LogImage,
    use: (cursor: SegmentCursor) => Promise<T>,
  ): Promise<T> {
    return readSegment(this.#directory, segmentName(segment.header.segment), async (reader) => {
      const cursor = new SegmentCursor(segment, reader, image);
      this.survey.push(cursor.survey);
      return use(cursor);
    });
  }
}

/**
 * Returns the log's segments, oldest first, or an empty list if there is no log. The segments are found by following
 * their headers back from the newest segment. Files outside that chain are obsolete.
 */
async function liveSegments(directory: LogDirectory): Promise<LiveSegment[]> {
  const { segments, spare, ballast } = await directory.contents();
  const newest = segments.at(-1);
  if (newest === undefined) {
    if (spare)
      throw damaged(
        SPARE,
        'the directory contains a spare segment, but all log segments are missing',
      );
    if (ballast)
      throw damaged(
        BALLAST,
        'the directory contains a ballast file, but all log segments are missing',
      );
    return [];
  }
  const last = await readSegmentHeader(directory, newest);
  const live = [last];
  for (let oldest = last; oldest.header.segment !== last.header.firstSegment;) {
    const { segment } = oldest.header.previous;
    if (!segments.includes(segment)) {
      const isOldest = segments.every((each) => each > segment);
      // If a missing segment has become the spare, a newer header must have compacted it.
      if (isOldest && spare && (await isSpareAmong(directory, last.header.firstSegment, segment)))
        throw damaged(segmentName(newest + 1), 'the newest log file is missing');
      const other = isOldest
        ? `. Either it was deleted, or so was a file after ${segmentName(newest)} that made it obsolete`
        : '';
      throw damaged(
        segmentName(segment),
        `the file is missing, but ${segmentName(oldest.header.segment)} depends on it${other}`,
      );
    }
    if (segment < last.header.firstSegment || segment >= oldest.header.segment) {
      throw damaged(
        segmentName(oldest.header.segment),
        'the segment header refers to an invalid previous segment',
      );
    }
    oldest = await readSegmentHeader(directory, segment);
    live.unshift(oldest);
  }
  return live;
}

/** Checks whether the spare used to be one of the segments from `first` to `last`. */
async function isSpareAmong(
  directory: LogDirectory,
  first: number,
  last: number,
): Promise<boolean> {
  const frame = await readSegment(directory, SPARE, async (reader) => reader.frame(0));
  const segment = frame === undefined ? 0 : recordIndex(frame.bytes, recordOffset(0));
  return first <= segment && segment <= last;
}

/** Passes a reader for a file to `use`. Adds the file's name to a read error, which has none. */
async function readSegment<T>(
  directory: LogDirectory,
  name: string,
  use: (reader: SegmentReader) => Promise<T>,
): Promise<T> {
  try {
    return await directory.withFile(name, 'read', async (file) =>
      use(new SegmentReader(file, await file.size())),
    );
  } catch (error) {
    if (codeOf(error) === 'EIO') Object.assign(error as Error, { path: directory.file(name) });
    throw error;
  }
}

async function readSegmentHeader(directory: LogDirectory, segment: number): Promise<LiveSegment> {
  const name = segmentName(segment);
  return readSegment(directory, name, async (reader) => {
    const frame = await reader.frame(0);
    if (frame === undefined || damagedRecord(frame) !== undefined) {
      throw damaged(name, 'the segment header is damaged');
    }
    const header = decodeSegmentHeader(frame);
    if (typeof header === 'string')
      throw new LogCorrupt(damaged(name, header), { isUnsupported: true });
    if (header.segment !== segment)
      throw damaged(name, `the segment header belongs to segment ${header.segment}`);
    const headerBytes = sectorAligned(frame.bytes.length);
    return { header, salt: frame.salt, headerChecksum: frame.checksum, headerBytes };
  });
}

function damaged(file: string, why: string): LogCorrupt {
  return new LogCorrupt({ file, offset: 0, index: undefined, why });
}

/** Applies a segment's frames up to and including `end`, and ignores any data after that frame. */
async function replay(cursor: SegmentCursor, end: FrameId): Promise<FrameId> {
  while (cursor.lastFrame.sequence < end.sequence) {
    const frame = await cursor.reader.frame(cursor.offset);
    if (frame === undefined || !cursor.isNext(frame)) {
      throw cursor.damage('a frame is missing or has damaged headers');
    }
    cursor.requirePayloads(frame);
    cursor.apply(frame);
  }
  return cursor.lastFrame;
}

function imageFrom({ header }: LiveSegment): LogImage {
  if (header.summary.tail !== undefined) return new LogImage(header.groupId, header.summary);
  throw headerDamage(
    header,
    'the first segment depends on an earlier segment that is missing',
    header.summary.last,
  );
}

/** Throws unless a segment header links to the previous frame and matches the state replayed so far. */
function requireValidHeader({ header }: LiveSegment, end: FrameId, image: LogImage): void {
  const { previous, groupId, summary } = header;
  const follows = previous.sequence === end.sequence && previous.checksum === end.checksum;
  const same =
    summaryMatches(summary, image.summary(), image.compacted.index) && groupId === image.groupId;
  if (follows && same) return;
  const why = follows
    ? 'the segment header does not match the contents of the earlier segments'
    : 'the segment header does not link to the previous frame';
  throw headerDamage(header, why, image.last);
}

/** Checks that a snapshot mark covers all compacted entries, and that no later entry is missing. Throws otherwise. */
function requireAllEntries(image: LogImage, header: SegmentHeader): void {
  const { index: compacted } = image.compacted;
  const first = image.index.first ?? image.last + 1;
  if (first > compacted + 1)
    throw headerDamage(header, `the entries before entry ${first} are missing`, compacted);
  if ((image.mark?.index ?? 0) >= compacted) return;
  throw headerDamage(
    header,
    `entries up to ${compacted} were compacted, but no snapshot covers them`,
    compacted,
  );
}

/** Returns the error for an invalid segment header. Entries after `last` cannot be trusted. */
function headerDamage({ segment }: SegmentHeader, why: string, last: LogIndex): LogCorrupt {
  const index = logIndex(last + 1);
  return new LogCorrupt({ file: segmentName(segment), offset: 0, index, why });
}
