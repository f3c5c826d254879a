// Creates and grows the active segment file.
import type { DiskFile } from '../ports.ts';
import { type LogDirectory, SEGMENT_TEMP, segmentName } from './directory.ts';
import { type Frame, pageAligned, sectorAligned } from './frame.ts';
import { type FrameId, type SegmentHeader, encodeSegmentHeader } from './segment-header.ts';

/** The active segment, to which frames are appended. */
export interface OpenSegment {
  readonly header: SegmentHeader;
  readonly salt: number;
  /** Current size of the file. */
  readonly bytes: number;
  /** Maximum size of the file. */
  readonly bytesMax: number;
  readonly file: DiskFile;
  /** Byte offset of the next frame. */
  readonly offset: number;
  /** Checksum of the previous frame, which may be the segment header. The next frame stores it in its `chain` field. */
  readonly chain: number;
  /** The last frame of the log, not counting segment headers. */
  readonly end: FrameId;
}

const nextOffset = (segment: OpenSegment, bytes: number): number =>
  segment.offset + sectorAligned(bytes);

/** Returns the segment's state after appending `frame`. `bytes` is the new file size. */
export function advanced(segment: OpenSegment, frame: Frame, bytes = segment.bytes): OpenSegment {
  const { sequence, checksum } = frame;
  const { file, header, bytesMax, salt } = segment;
  return {
    file,
    header,
    bytes,
    bytesMax,
    salt,
    offset: nextOffset(segment, frame.bytes.length),
    chain: checksum,
    end: { segment: segment.header.segment, sequence, checksum },
  };
}

/** Returns the file size after appending a frame whose unpadded size is `bytes`. */
export function sizeAfter(segment: OpenSegment, bytes: number, growth: Growth): number {
  const end = nextOffset(segment, bytes);
  if (end <= segment.bytes) return segment.bytes;
  return Math.max(end, Math.min(growth.sizeAfter(bytes, end), segment.bytesMax));
}

/** Returns the size that a segment needs for its header and one frame of `bytes`. */
export const bytesToHold = (header: SegmentHeader, bytes: number): number =>
  encodeSegmentHeader(header, 0).padded.length + sectorAligned(bytes);

/** The initial contents of a new segment. */
interface InitialContents {
  readonly header: SegmentHeader;
  readonly salt: number;
  /** Padded frames to write after the header. Their `salt` and `chain` fields are already set. */
  readonly frames: Buffer;
  /** The last frame in `frames`, if any. */
  readonly lastFrame: Frame | undefined;
}

/**
 * Creates a segment file with its header and initial frames, and renames the file into place once the contents are
 * durable. A crash therefore leaves either the old log or the complete new segment.
 */
export async function makeSegment(
  directory: LogDirectory,
  beginning: InitialContents,
  bytesMax: number,
): Promise<OpenSegment> {
  const { header, salt, frames } = beginning;
  const { padded } = encodeSegmentHeader(header, salt);
  const content = Buffer.concat([padded, frames]);
  await directory.discard(SEGMENT_TEMP);
  await directory.withFile(SEGMENT_TEMP, 'create', async (file) => {
    await file.write(content, 0);
    await file.sync();
  });
  await directory.name(SEGMENT_TEMP, header.segment);
  const sizes = { bytes: content.length, bytesMax: Math.max(bytesMax, content.length) };
  return openForAppend(directory, beginning, sizes);
}

/** Turns the prepared temporary file into a segment. The header is made durable before the rename. */
export async function usePrepared(
  directory: LogDirectory,
  beginning: InitialContents,
  { bytes, bytesMax }: Sizes,
): Promise<OpenSegment> {
  const { padded } = encodeSegmentHeader(beginning.header, beginning.salt);
  await directory.withFile(SEGMENT_TEMP, 'append', (file) => file.write(padded, 0));
  await directory.name(SEGMENT_TEMP, beginning.header.segment);
  return openForAppend(directory, beginning, { bytes: Math.max(bytes, padded.length), bytesMax });
}

type Sizes = Pick<OpenSegment, 'bytes' | 'bytesMax'>;

async function openForAppend(
  directory: LogDirectory,
  { header, salt, frames, lastFrame }: InitialContents,
  sizes: Sizes,
): Promise<OpenSegment> {
  const { frame, padded } = encodeSegmentHeader(header, salt);
  const file = await directory.disk.open(directory.file(segmentName(header.segment)), 'append');
  const offset = padded.length;
  const segment = {
    header,
    salt,
    ...sizes,
    file,
    offset,
    chain: frame.checksum,
    end: header.previous,
  };
  if (lastFrame === undefined) return segment;
  const lastOffset = offset + frames.length - sectorAligned(lastFrame.bytes.length);
  return advanced({ ...segment, offset: lastOffset }, lastFrame);
}

/** Checks whether a frame whose unpadded size is `bytes` fits in the segment. */
export const frameFits = (segment: OpenSegment, bytes: number): boolean =>
  nextOffset(segment, bytes) <= segment.bytesMax;

/**
 * Writes of at least this size extend the file without preallocating space. Smaller writes preallocate, because each
 * time the file grows, the file system performs an extra flush and about 20 KiB of writes (decision 0002).
 */
const LARGE_BYTES = 65_536;

/**
 * Initial amount of zero-filled space that a small write preallocates for later writes. The amount doubles with each
 * preallocation, and a large write resets it.
 */
const STEP_BYTES_MIN = 65_536;
export const STEP_BYTES_MAX = 262_144;

/** Decides how much to preallocate when a write extends a segment file. */
export class Growth {
  #stepBytes = STEP_BYTES_MIN;

  /** Returns the new file size after a write of `bytes` that ends at offset `end`. */
  sizeAfter(bytes: number, end: number): number {
    if (bytes >= LARGE_BYTES) {
      this.#stepBytes = STEP_BYTES_MIN;
      return pageAligned(end);
    }
    const size = pageAligned(end + this.#stepBytes);
    this.#stepBytes = Math.min(2 * this.#stepBytes, STEP_BYTES_MAX);
    return size;
  }
}
