// Finds the readable frames of a segment without relying on the frames before them.
import { crc32 } from 'node:zlib';
import {
  recordAt,
  recordIndex,
  recordPayloadBytes,
  recordPayloadCrc,
  recordTerm,
  recordType,
} from '../core/entries.ts';
import { codeOf } from '../log/errors.ts';
import {
  FRAME_HEADER_BYTES,
  type Frame,
  PAGE_BYTES,
  RecordType,
  SECTOR_BYTES,
  claimedBytes,
  parseFrame,
  recordOffset,
  sectorAligned,
} from '../log/frame.ts';
import { type EntryId, type SegmentHeader, decodeSegmentHeader } from '../log/segment-header.ts';
import type { BlockingFile } from '../ports.ts';
import { correctFlippedBit } from './flipped-bit.ts';

/** A record with an intact header. Its payload has not been checked. */
export interface FoundRecord extends EntryId {
  readonly type: number;
  readonly segment: number;
  /** Position of the payload in the segment. */
  readonly offset: number;
  readonly bytes: number;
  readonly checksum: number;
}

export interface FoundFrame {
  readonly salt: number;
  readonly sequence: number;
  readonly records: readonly FoundRecord[];
}

interface ScannedSegment {
  /** The header if it is readable, or the reason why this release does not support it. */
  readonly header: SegmentHeader | string | undefined;
  readonly frames: readonly FoundFrame[];
  /** Offsets of the frames in whose headers a bit was corrected. */
  readonly corrected: readonly number[];
}

export function scanSegment(segment: number, bytes: Buffer): ScannedSegment {
  const frames: FoundFrame[] = [];
  let header: ScannedSegment['header'];
  const corrected: number[] = [];
  let salt: number | undefined;
  for (let offset = 0; offset < bytes.length;) {
    const frame = findFrame(bytes.subarray(offset));
    if (frame === undefined || (salt !== undefined && frame.salt !== salt)) {
      offset += SECTOR_BYTES;
      continue;
    }
    const records = listRecords(frame, segment, offset);
    const [first] = records;
    if (frame.isCorrected) corrected.push(offset);
    if (offset === 0 && first?.type === RecordType.segmentHeader) {
      salt = frame.salt;
      const payload = frame.bytes.subarray(first.offset);
      const actual = crc32(payload);
      if (correctFlippedBit(payload, actual, first.checksum)) header = decodeSegmentHeader(frame);
      if (header !== undefined && actual !== first.checksum) corrected.push(offset);
    } else frames.push({ salt: frame.salt, sequence: frame.sequence, records });
    offset += sectorAligned(frame.bytes.length);
  }
  // In a reused file, the stale frames of its earlier use come after the current ones.
  salt ??= frames[0]?.salt;
  return { header, corrected, frames: frames.filter((frame) => frame.salt === salt) };
}

function findFrame(bytes: Buffer): (Frame & { readonly isCorrected?: true }) | undefined {
  if (claimedBytes(bytes, 0) === 0) return undefined;
  const headersEnd = recordOffset(bytes.readUInt32LE(16));
  if (headersEnd > bytes.length) return undefined;
  const frame = parseFrame(bytes.subarray(0, claimedBytes(bytes, 0)));
  if (frame !== undefined) return frame;
  const checksumAt = FRAME_HEADER_BYTES - 4;
  const covered = Buffer.concat([
    bytes.subarray(0, checksumAt),
    bytes.subarray(FRAME_HEADER_BYTES, headersEnd),
  ]);
  if (!correctFlippedBit(covered, crc32(covered), bytes.readUInt32LE(checksumAt))) return undefined;
  covered.copy(bytes, 0, 0, checksumAt);
  covered.copy(bytes, FRAME_HEADER_BYTES, checksumAt);
  bytes.writeUInt32LE(crc32(covered), checksumAt);
  const corrected = parseFrame(bytes.subarray(0, Math.max(headersEnd, claimedBytes(bytes, 0))));
  return corrected && { ...corrected, isCorrected: true };
}

function listRecords({ bytes, records }: Frame, segment: number, start: number): FoundRecord[] {
  const found: FoundRecord[] = [];
  for (let record = 0, offset = start + recordOffset(records); record < records; record += 1) {
    const header = recordOffset(record);
    found.push({
      type: recordType(bytes, header),
      index: recordIndex(bytes, header),
      term: recordTerm(bytes, header),
      at: recordAt(bytes, header),
      segment,
      offset,
      bytes: recordPayloadBytes(bytes, header),
      checksum: recordPayloadCrc(bytes, header),
    });
    offset += recordPayloadBytes(bytes, header);
  }
  return found;
}

/** Reads a part of a file. Blocks that are unreadable or beyond its end read as zeros. */
export function readAroundErrors(
  file: Pick<BlockingFile, 'readNow'>,
  offset: number,
  length: number,
): Buffer {
  const bytes = Buffer.alloc(length);
  const read = (from: number, to: number): boolean => {
    try {
      file.readNow(bytes.subarray(from, to), offset + from);
      return true;
    } catch (error) {
      if (codeOf(error) !== 'EIO') throw error;
      return false;
    }
  };
  if (read(0, length)) return bytes;
  for (let from = -(offset % PAGE_BYTES); from < length; from += PAGE_BYTES)
    read(Math.max(from, 0), from + PAGE_BYTES);
  return bytes;
}
