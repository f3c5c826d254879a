import { RECORD_HEADER_BYTES } from '../core/entries.ts';
import type { DiskFile } from '../ports.ts';
import { BALLAST, type LogDirectory, SPARE, segmentName } from './directory.ts';
import { LogCorrupt } from './errors.ts';
import {
  FRAME_HEADER_BYTES,
  type Frame,
  SECTOR_BYTES,
  claimedBytes,
  claimedSalt,
  damagedRecord,
  parseFrame,
  sectorAligned,
} from './frame.ts';
import { type FrameName, type Head, type LogSummary, decodeHead } from './head.ts';
import type { CarriedFrames } from './torn-tail.ts';

/** A segment that the log consists of, with what its head says. */
export interface LiveSegment {
  readonly head: Head;
  readonly salt: number;
  readonly headChecksum: number;
  readonly headBytes: number;
}

/**
 * The segments that the log consists of, oldest first: the newest one, the one that its head continues, and so on down
 * to the oldest that the newest needs. Others are left over from earlier boots. Empty when there is no log.
 */
export async function liveSegments(directory: LogDirectory): Promise<LiveSegment[]> {
  const { segments, spare, ballast } = await directory.contents();
  const newest = segments.at(-1);
  if (newest === undefined) {
    if (spare) throw damaged(SPARE, 'a spare segment is here, but no segment');
    if (ballast) throw damaged(BALLAST, 'the ballast is here, but no segment');
    return [];
  }
  const last = await readHead(directory, newest);
  const live = [last];
  for (let oldest = last; oldest.head.segment !== last.head.firstSegment;) {
    const { segment } = oldest.head.previous;
    if (!segments.includes(segment)) {
      throw damaged(
        segmentName(segment),
        `missing, but ${segmentName(oldest.head.segment)} continues it`,
      );
    }
    if (segment < last.head.firstSegment || segment >= oldest.head.segment) {
      throw damaged(segmentName(oldest.head.segment), 'the head continues an impossible segment');
    }
    oldest = await readHead(directory, segment);
    live.unshift(oldest);
  }
  return live;
}

async function readHead(directory: LogDirectory, segment: number): Promise<LiveSegment> {
  const name = segmentName(segment);
  return directory.withFile(name, 'read', async (file) => {
    const reader = await SegmentReader.over(file);
    const frame = await reader.frame(0);
    if (frame === undefined || damagedRecord(frame) !== undefined) {
      throw damaged(name, 'the head is damaged');
    }
    const head = decodeHead(frame);
    if (typeof head === 'string') throw damaged(name, head);
    if (head.segment !== segment)
      throw damaged(name, `the head is that of segment ${head.segment}`);
    const headBytes = sectorAligned(frame.bytes.length);
    return { head, salt: frame.salt, headChecksum: frame.checksum, headBytes };
  });
}

function damaged(file: string, why: string): LogCorrupt {
  return new LogCorrupt({ file, offset: 0, index: undefined, why });
}

/** Where recovery stands in a segment: `name` is the last frame of the log that it passed. */
export class SegmentCursor {
  readonly segment: LiveSegment;
  offset: number;
  name: FrameName;
  /** What the next frame repeats. */
  #chain: number;

  /** Starts behind the head. */
  constructor(segment: LiveSegment) {
    this.segment = segment;
    this.offset = segment.headBytes;
    this.name = segment.head.previous;
    this.#chain = segment.headChecksum;
  }

  isNext({ salt, sequence, chain }: Frame): boolean {
    return (
      salt === this.segment.salt && sequence === this.name.sequence + 1 && chain === this.#chain
    );
  }

  /** A frame of this segment that was written after the one that belongs here. */
  isLater({ salt, sequence }: Frame): boolean {
    return salt === this.segment.salt && sequence > this.name.sequence + 1;
  }

  pass(frame: Frame): void {
    const { sequence, checksum } = frame;
    this.offset += sectorAligned(frame.bytes.length);
    this.name = { segment: this.segment.head.segment, sequence, checksum };
    this.#chain = checksum;
  }

  /** The next `bytes` bytes, to be carried over behind what was passed. */
  carrying(bytes: number, summary: LogSummary): CarriedFrames {
    const { segment } = this.segment.head;
    const { offset, name } = this;
    return { segment, from: offset, to: offset + bytes, previous: name, summary };
  }
}

const WINDOW_BYTES = 1_048_576;

/** Reads the frames of one segment, mostly from front to back, through a window that grows to the largest frame. */
export class SegmentReader {
  readonly #file: DiskFile;
  readonly bytes: number;
  #window = Buffer.alloc(0);
  #start = 0;

  private constructor(file: DiskFile, bytes: number) {
    this.#file = file;
    this.bytes = bytes;
  }

  static async over(file: DiskFile): Promise<SegmentReader> {
    return new SegmentReader(file, await file.size());
  }

  /**
   * The frame at `offset`, when one is there whose checksum is right; payloads are not checked. It is a view that is
   * valid until the next call.
   */
  async frame(offset: number): Promise<Frame | undefined> {
    const header = await this.#view(offset, FRAME_HEADER_BYTES);
    const claimed = header === undefined ? 0 : claimedBytes(header, 0);
    if (claimed < FRAME_HEADER_BYTES + RECORD_HEADER_BYTES) return undefined;
    const whole = await this.#view(offset, claimed);
    return whole === undefined ? undefined : parseFrame(whole);
  }

  /**
   * The first offset at or after `offset` with a frame of this salt for which `wanted` holds. Others are not looked into:
   * a segment that was used before is full of them.
   */
  async find(
    offset: number,
    salt: number,
    wanted: (frame: Frame) => boolean,
  ): Promise<number | undefined> {
    for (let at = offset; at < this.bytes; at += SECTOR_BYTES) {
      const sector = this.#held(at, SECTOR_BYTES) ?? (await this.#view(at, SECTOR_BYTES));
      if (sector === undefined || claimedBytes(sector, 0) === 0) continue;
      if (claimedSalt(sector) !== salt) continue;
      const frame = await this.frame(at);
      if (frame !== undefined && wanted(frame)) return at;
    }
    return undefined;
  }

  /** The end of the last sector from `offset` on that does not hold zeros only; `offset` when all do. */
  async endOfContent(offset: number): Promise<number> {
    let end = offset;
    for (let at = offset; at < this.bytes; at += SECTOR_BYTES) {
      const sector = this.#held(at, SECTOR_BYTES) ?? (await this.#view(at, SECTOR_BYTES));
      if (sector !== undefined && !sector.equals(ZERO_SECTOR)) end = at + SECTOR_BYTES;
    }
    return end;
  }

  #held(offset: number, bytes: number): Buffer | undefined {
    const from = offset - this.#start;
    if (from < 0 || from + bytes > this.#window.length) return undefined;
    return this.#window.subarray(from, from + bytes);
  }

  async #view(offset: number, bytes: number): Promise<Buffer | undefined> {
    if (offset + bytes > this.bytes) return undefined;
    const held = this.#held(offset, bytes);
    if (held !== undefined) return held;
    const window = Buffer.allocUnsafeSlow(
      Math.max(bytes, Math.min(WINDOW_BYTES, this.bytes - offset)),
    );
    const read = await this.#file.read(window, offset);
    this.#window = window.subarray(0, read);
    this.#start = offset;
    return this.#held(offset, bytes);
  }
}

const ZERO_SECTOR = Buffer.alloc(SECTOR_BYTES);
