// Iterates over the frames of one segment during recovery.
import { RECORD_HEADER_BYTES, recordIndex, recordType } from '../core/entries.ts';
import type { DiskFile } from '../ports.ts';
import { segmentName } from './directory.ts';
import { LogCorrupt } from './errors.ts';
import {
  FRAME_HEADER_BYTES,
  type Frame,
  SECTOR_BYTES,
  claimedBytes,
  claimedSalt,
  damagedRecord,
  isEntry,
  parseFrame,
  recordOffset,
  sectorAligned,
} from './frame.ts';
import type { LogImage } from './log-image.ts';
import type { FrameId, SegmentHeader } from './segment-header.ts';

/** A segment that is part of the log, with its decoded header. */
export interface LiveSegment {
  readonly header: SegmentHeader;
  readonly salt: number;
  readonly headerChecksum: number;
  readonly headerBytes: number;
}

/** Statistics about the part of a segment that has been read. */
export interface SegmentSurvey {
  readonly file: string;
  readonly bytes: number;
  frames: number;
  entries: number;
}

/** The current position of recovery within a segment. */
export class SegmentCursor {
  readonly segment: LiveSegment;
  readonly reader: SegmentReader;
  readonly image: LogImage;
  readonly survey: SegmentSurvey;
  offset: number;
  /** The last frame that was applied. */
  lastFrame: FrameId;
  /** The `chain` value expected in the next frame. */
  #chain: number;

  /** Positions the cursor just after the segment header. */
  constructor(segment: LiveSegment, reader: SegmentReader, image: LogImage) {
    const file = segmentName(segment.header.segment);
    this.survey = { file, bytes: reader.bytes, frames: 0, entries: 0 };
    this.reader = reader;
    this.image = image;
    this.segment = segment;
    this.offset = segment.headerBytes;
    this.lastFrame = segment.header.previous;
    this.#chain = segment.headerChecksum;
  }

  isNext({ salt, sequence, chain }: Frame): boolean {
    return (
      salt === this.segment.salt &&
      sequence === this.lastFrame.sequence + 1 &&
      chain === this.#chain
    );
  }

  /** Checks whether a frame belongs to this segment and was written later than the frame expected at the cursor. */
  isLater({ salt, sequence }: Frame): boolean {
    return salt === this.segment.salt && sequence > this.lastFrame.sequence + 1;
  }

  /** Applies the next frame to the image and moves past that frame. */
  apply(frame: Frame): void {
    const { sequence, checksum, bytes } = frame;
    const { segment } = this.segment.header;
    const why = this.image.apply(frame, { segment, offset: this.offset, bytes: bytes.length });
    if (why !== undefined) throw this.damage(why);
    this.offset += sectorAligned(bytes.length);
    this.lastFrame = { segment, sequence, checksum };
    this.#chain = checksum;
    this.survey.frames += 1;
    for (let record = 0; record < frame.records; record += 1) {
      if (isEntry(recordType(bytes, recordOffset(record)))) this.survey.entries += 1;
    }
  }

  requirePayloads(frame: Frame): void {
    const record = damagedRecord(frame);
    if (record === undefined) return;
    const header = recordOffset(record);
    const ofEntry = isEntry(recordType(frame.bytes, header));
    const index = ofEntry ? recordIndex(frame.bytes, header) : undefined;
    throw this.damage('a record payload does not match its checksum', index);
  }

  /** Returns the error for corruption at the cursor. `index` is the first entry that cannot be trusted. */
  damage(why: string, index = this.image.last + 1): LogCorrupt {
    return new LogCorrupt({ file: this.survey.file, offset: this.offset, index, why });
  }
}

const WINDOW_BYTES = 1_048_576;

/** Reads the frames of one segment through a read-ahead buffer, which grows to fit the largest frame. */
export class SegmentReader {
  readonly #file: DiskFile;
  readonly bytes: number;
  #window = Buffer.alloc(0);
  #start = 0;

  constructor(file: DiskFile, bytes: number) {
    this.#file = file;
    this.bytes = bytes;
  }

  /**
   * Returns the frame at `offset` if its header checksum is valid. Payloads are not verified. The frame is a view that
   * is valid until the next call.
   */
  async frame(offset: number): Promise<Frame | undefined> {
    const header = await this.#view(offset, FRAME_HEADER_BYTES);
    const claimed = header === undefined ? 0 : claimedBytes(header, 0);
    if (claimed < FRAME_HEADER_BYTES + RECORD_HEADER_BYTES) return undefined;
    const whole = await this.#view(offset, claimed);
    return whole === undefined ? undefined : parseFrame(whole);
  }

  /**
   * Scans forward from `offset` for a frame that has this salt and satisfies `wanted`, and returns that frame's offset.
   * Frames with other salts are skipped without parsing, because a recycled segment is full of such frames.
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

  /** Returns the end of the last nonzero sector, or `offset` if there are only zeros from `offset` on. */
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
