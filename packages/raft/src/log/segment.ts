// The segment that is being appended to: how its file is created and how it grows.
import type { DiskFile } from '../ports.ts';
import { type LogDirectory, SEGMENT_TEMP, segmentName } from './directory.ts';
import { type Frame, pageAligned, sectorAligned } from './frame.ts';
import { type FrameName, type Head, encodeHead } from './head.ts';

/** The segment that frames are appended to. */
export interface OpenSegment {
  readonly head: Head;
  readonly salt: number;
  /** Size of the segment's file, which grows. */
  readonly bytes: number;
  /** How large the file may become. */
  readonly bytesMax: number;
  readonly file: DiskFile;
  /** Where the next frame goes. */
  readonly offset: number;
  /** What the next frame repeats: the checksum of the frame before it, be it the head. */
  readonly chain: number;
  /** The last frame of the log that is no head. */
  readonly end: FrameName;
}

const nextOffset = (segment: OpenSegment, bytes: number): number =>
  segment.offset + sectorAligned(bytes);

/** The segment after `frame` was written at its `offset`, in a file that has `bytes` since. */
export function advanced(segment: OpenSegment, frame: Frame, bytes = segment.bytes): OpenSegment {
  const { sequence, checksum } = frame;
  const { file, head, bytesMax, salt } = segment;
  return {
    file,
    head,
    bytes,
    bytesMax,
    salt,
    offset: nextOffset(segment, frame.bytes.length),
    chain: checksum,
    end: { segment: segment.head.segment, sequence, checksum },
  };
}

/** The size of the file after a frame of `bytes`, without padding, was appended. */
export function sizeAfter(segment: OpenSegment, bytes: number, growth: Growth): number {
  const end = nextOffset(segment, bytes);
  if (end <= segment.bytes) return segment.bytes;
  return Math.max(end, Math.min(growth.sizeAfter(bytes, end), segment.bytesMax));
}

/** Bytes that a segment needs to hold its head and a frame of `bytes`. */
export const bytesToHold = (head: Head, bytes: number): number =>
  encodeHead(head, 0).padded.length + sectorAligned(bytes);

/** What a new segment begins with. */
interface Beginning {
  readonly head: Head;
  readonly salt: number;
  /** Frames behind the head, padded, with salts and chains in place. */
  readonly frames: Buffer;
  /** The last of them; `undefined` when there are none. */
  readonly lastFrame: Frame | undefined;
}

/**
 * Makes a new file with head and frames, and gives it its name when all of it is durable: a crash leaves either the log as
 * it was or the whole beginning.
 */
export async function makeSegment(
  directory: LogDirectory,
  beginning: Beginning,
  bytesMax: number,
): Promise<OpenSegment> {
  const { head, salt, frames } = beginning;
  const { padded } = encodeHead(head, salt);
  const content = Buffer.concat([padded, frames]);
  await directory.discard(SEGMENT_TEMP);
  await directory.withFile(SEGMENT_TEMP, 'create', async (file) => {
    await file.write(content, 0);
    await file.sync();
  });
  await directory.name(SEGMENT_TEMP, head.segment);
  const sizes = { bytes: content.length, bytesMax: Math.max(bytesMax, content.length) };
  return openBehind(directory, beginning, sizes);
}

/** Turns a prepared file into a segment: the head is durable in it before it gets its name. */
export async function usePrepared(
  directory: LogDirectory,
  beginning: Beginning,
  { bytes, bytesMax }: Sizes,
): Promise<OpenSegment> {
  const { padded } = encodeHead(beginning.head, beginning.salt);
  await directory.withFile(SEGMENT_TEMP, 'append', (file) => file.write(padded, 0));
  await directory.name(SEGMENT_TEMP, beginning.head.segment);
  return openBehind(directory, beginning, { bytes: Math.max(bytes, padded.length), bytesMax });
}

type Sizes = Pick<OpenSegment, 'bytes' | 'bytesMax'>;

async function openBehind(
  directory: LogDirectory,
  { head, salt, frames, lastFrame }: Beginning,
  sizes: Sizes,
): Promise<OpenSegment> {
  const { frame, padded } = encodeHead(head, salt);
  const file = await directory.disk.open(directory.file(segmentName(head.segment)), 'append');
  const offset = padded.length;
  const segment = { head, salt, ...sizes, file, offset, chain: frame.checksum, end: head.previous };
  if (lastFrame === undefined) return segment;
  const behind = offset + frames.length - sectorAligned(lastFrame.bytes.length);
  return advanced({ ...segment, offset: behind }, lastFrame);
}

/** Tells whether a frame of `bytes`, without padding, can be appended to the segment. */
export const hasRoom = (segment: OpenSegment, bytes: number): boolean =>
  nextOffset(segment, bytes) <= segment.bytesMax;

/**
 * A write of this size extends the file only by itself. Allocating blocks costs the file system a flush and some 20 KiB
 * (decision 0028).
 */
const LARGE_BYTES = 65_536;

/** A smaller write preallocates zeros for the next ones, twice as many each time until a large write comes. */
const STEP_BYTES_MIN = 65_536;
export const STEP_BYTES_MAX = 262_144;

/** Decides how far the file of a segment reaches after a write that passes its end. */
export class Growth {
  #stepBytes = STEP_BYTES_MIN;

  /** The new size of a file after a write of `bytes` that ends at `end`. */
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
