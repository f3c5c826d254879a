// The on-disk format of frames, records and record payloads.
import { crc32 } from 'node:zlib';
import { assert } from '../core/assert.ts';
import { RECORD_HEADER_BYTES, recordPayloadBytes, recordPayloadCrc } from '../core/entries.ts';
import { logIndex, logTime, readU64, term, writeU64 } from '../core/numbers.ts';
import type { SnapshotMark } from '../core/ready.ts';

/** The unit that a disk writes atomically. Frames start at multiples of this size. */
export const SECTOR_BYTES = 512;

/**
 * Size of a frame header. A frame is the data of one durable write, and is laid out as follows (little-endian):
 *
 *      0        4        8          16        20        24        28         32
 *      | 'RRF1' | salt   | sequence | records | payload | chain   | checksum |
 *      | u32    | u32    | u64      | u32     | bytes   | u32     | u32      |
 *      |        |        |          |         | u32     |         |          |
 *      | record headers, 40 bytes each | payloads, in the same order | zeros to 512 |
 *
 * - `salt` is random per segment, which distinguishes current frames from stale ones in a recycled file.
 * - `sequence` increases by 1 per frame across segments. A segment header repeats the previous frame's number.
 * - `chain` is the checksum of the previous frame, which reveals missing or misplaced frames.
 * - `checksum` is the CRC-32 of bytes 0 to 27 and the record headers. Each record header holds its payload's checksum.
 */
export const FRAME_HEADER_BYTES = 32;
const FRAME_MAGIC = 0x31_46_52_52;
const CHECKSUM_OFFSET = 28;

/** The fields that tie a frame to its position in the log. */
export interface FrameLink {
  readonly salt: number;
  readonly sequence: number;
  readonly chain: number;
}

/** A frame with a valid header checksum. */
export interface Frame extends FrameLink {
  /** A view of the frame header, record headers and payloads, without padding. */
  readonly bytes: Buffer;
  readonly records: number;
  readonly checksum: number;
}

export const recordOffset = (record: number): number =>
  FRAME_HEADER_BYTES + record * RECORD_HEADER_BYTES;

/** Minimum page size of the operating system's page cache. */
export const PAGE_BYTES = 4096;

export const sectorAligned = (bytes: number): number => aligned(bytes, SECTOR_BYTES);

export const pageAligned = (bytes: number): number => aligned(bytes, PAGE_BYTES);

const aligned = (bytes: number, unit: number): number => Math.ceil(bytes / unit) * unit;

/** Returns the padded on-disk size of a frame with the given contents. */
export const frameBytes = (records: number, payloadBytes: number): number =>
  sectorAligned(recordOffset(records) + payloadBytes);

/** Writes the frame header and checksum. `bytes` must already contain the record headers and payloads. */
export function sealFrame(bytes: Buffer, records: number, link: FrameLink): Frame {
  bytes.writeUInt32LE(FRAME_MAGIC, 0);
  bytes.writeUInt32LE(link.salt, 4);
  writeU64(bytes, link.sequence, 8);
  bytes.writeUInt32LE(records, 16);
  bytes.writeUInt32LE(bytes.length - recordOffset(records), 20);
  bytes.writeUInt32LE(link.chain, 24);
  const checksum = checksumOf(bytes, records);
  bytes.writeUInt32LE(checksum, CHECKSUM_OFFSET);
  const { salt, sequence, chain } = link;
  return { salt, sequence, chain, bytes, records, checksum };
}

/**
 * Returns the unpadded size that the frame at `offset` declares, or 0 if no frame starts there. Does not verify the
 * checksum.
 */
export function claimedBytes(bytes: Buffer, offset: number): number {
  if (bytes.length - offset < FRAME_HEADER_BYTES) return 0;
  if (bytes.readUInt32LE(offset) !== FRAME_MAGIC) return 0;
  return recordOffset(bytes.readUInt32LE(offset + 16)) + bytes.readUInt32LE(offset + 20);
}

/** Returns the salt of a frame without verifying its checksum. */
export const claimedSalt = (bytes: Buffer): number => bytes.readUInt32LE(4);

/** Parses a frame and verifies its header checksum. Use `damagedRecord` to verify the payloads. */
export function parseFrame(bytes: Buffer): Frame | undefined {
  const records = bytes.readUInt32LE(16);
  const checksum = bytes.readUInt32LE(CHECKSUM_OFFSET);
  if (records === 0 || checksumOf(bytes, records) !== checksum) return undefined;
  return {
    salt: bytes.readUInt32LE(4),
    sequence: readU64(bytes, 8),
    chain: bytes.readUInt32LE(24),
    bytes,
    records,
    checksum,
  };
}

/** Returns the number of the first record with a corrupt payload, or `undefined` if all are intact. */
export function damagedRecord({ bytes, records }: Frame): number | undefined {
  let start = recordOffset(records);
  for (let record = 0; record < records; record += 1) {
    const header = recordOffset(record);
    const end = start + recordPayloadBytes(bytes, header);
    if (end > bytes.length) return record;
    if (crc32(bytes.subarray(start, end)) !== recordPayloadCrc(bytes, header)) return record;
    start = end;
  }
  return start === bytes.length ? undefined : records - 1;
}

function checksumOf(bytes: Buffer, records: number): number {
  const ofHeader = crc32(bytes.subarray(0, CHECKSUM_OFFSET));
  return crc32(bytes.subarray(FRAME_HEADER_BYTES, recordOffset(records)), ofHeader);
}

/**
 * Types of the log's metadata records. They share the record header of entries (`core/entries.ts`) and use its fields
 * as follows:
 *
 *      type             index             term          payload
 *      hard state       vote              current term  –
 *      truncation       last index kept   –             –
 *      snapshot mark    snapshot index    its term      see `encodeMarkPayload`; `at` is the snapshot's time
 *      segment header   segment number    –             see `segment-header.ts`
 *      peer             peer ID           –             its instance ID, UTF-8
 *      clean shutdown   –                 –             ignored; see `extendIntoNextBlock`
 *      idle             –                 –             ignored; see `extendIntoNextBlock`
 *
 * The numbers are stored on disk, so never reuse one. Types below 16 are entries.
 */
export const RecordType = {
  hardState: 16,
  truncation: 17,
  snapshotMark: 18,
  segmentHeader: 19,
  peer: 20,
  cleanShutdown: 21,
  idle: 22,
} as const;

const FIRST_METADATA_TYPE = 16;

export const isEntry = (type: number): boolean => type < FIRST_METADATA_TYPE;

/** A snapshot mark as stored in a log record. */
export interface MarkRecord {
  readonly mark: SnapshotMark;
  /** Whether the record discards all earlier entries, so that the log continues at `mark.index + 1`. */
  readonly resets: boolean;
}

/** The fields of a snapshot mark that are stored in the record header. */
type MarkHeader = Pick<SnapshotMark, 'index' | 'term' | 'at'>;

/** Encodes the fields of a snapshot mark that do not fit in the record header. */
export function encodeMarkPayload({ mark, resets }: MarkRecord): Buffer {
  const { generation, configuration } = mark;
  return new FieldWriter()
    .number(resets ? 1 : 0)
    .number(generation)
    .number(configuration.index)
    .bytes(configuration.payload)
    .finish();
}

/** Decodes a snapshot mark from its record header and payload. The result does not reference `payload`. */
export function decodeMarkRecord(header: MarkHeader, payload: Buffer): MarkRecord {
  const { index, term: ofTerm, at } = header;
  const fields = new FieldReader(payload);
  const resets = fields.number() === 1;
  const generation = fields.number();
  const configuration = { index: logIndex(fields.number()), payload: fields.bytes() };
  return { mark: { index, term: ofTerm, at, configuration, generation }, resets };
}

/** Encodes an optional snapshot mark for a segment header: a presence flag, followed by the mark. */
export function encodeMark(fields: FieldWriter, mark: SnapshotMark | undefined): void {
  fields.number(mark === undefined ? 0 : 1);
  if (mark === undefined) return;
  fields.number(mark.index).number(mark.term).number(mark.at);
  fields.bytes(encodeMarkPayload({ mark, resets: false }));
}

export function decodeMark(fields: FieldReader): SnapshotMark | undefined {
  if (fields.number() === 0) return undefined;
  const header = {
    index: logIndex(fields.number()),
    term: term(fields.number()),
    at: logTime(fields.number()),
  };
  return decodeMarkRecord(header, fields.bytes()).mark;
}

/** Writes a sequence of fields, which `FieldReader` reads back in the same order. */
export class FieldWriter {
  #bytes = Buffer.allocUnsafe(512);
  #length = 0;

  number(value: number): this {
    this.#reserve(8);
    writeU64(this.#bytes, value, this.#length);
    this.#length += 8;
    return this;
  }

  /** Writes a length-prefixed byte string of up to 4 GiB. */
  bytes(value: Uint8Array): this {
    this.#reserve(4 + value.length);
    this.#bytes.writeUInt32LE(value.length, this.#length);
    this.#bytes.set(value, this.#length + 4);
    this.#length += 4 + value.length;
    return this;
  }

  text(value: string): this {
    return this.bytes(Buffer.from(value));
  }

  /** Returns a view of the bytes written. */
  finish(): Buffer {
    return this.#bytes.subarray(0, this.#length);
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#bytes.length) return;
    this.#bytes = Buffer.concat([this.#bytes], Math.max(needed, this.#bytes.length * 2));
  }
}

/** Reads the output of `FieldWriter`. The input has passed a checksum, so a missing field is an assertion failure. */
export class FieldReader {
  readonly #source: Buffer;
  #offset = 0;

  constructor(source: Buffer) {
    this.#source = source;
  }

  number(): number {
    return readU64(this.#source, this.#take(8));
  }

  /** Reads a length-prefixed byte string and returns a copy. */
  bytes(): Buffer {
    const length = this.#source.readUInt32LE(this.#take(4));
    const start = this.#take(length);
    return Buffer.from(this.#source.subarray(start, start + length));
  }

  text(): string {
    return this.bytes().toString();
  }

  #take(bytes: number): number {
    const start = this.#offset;
    assert(
      start + bytes <= this.#source.length,
      'a field must not extend past the end of the payload',
    );
    this.#offset = start + bytes;
    return start;
  }
}
