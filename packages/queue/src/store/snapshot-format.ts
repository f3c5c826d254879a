import { crc32 } from 'node:zlib';
import { ByteWriter, encode } from '../bytes/byte-writer.ts';
import { CHECKSUM_BYTES, VERSION_BYTES, writeSealedRow } from './sealing.ts';
import type { Row, StoreEntry } from './store-map.ts';

/**
 * A snapshot is a stream of records (store keys and values) followed by an end marker. The stream may be split into
 * chunks at any byte. Backups use the same format. Numbers are little-endian, and records are sorted by key.
 *
 *     record    | u16 key length, at least 1 | u32 value length | key | value |
 *     end       | u16 0 | u32 12 | u64 number of records | u32 crc32 of all bytes before the end marker |
 */
const HEADER_BYTES = 6;
const END_VALUE_BYTES = 12;
/** Maximum length of a record's value. It exceeds any message that fits into a log entry, so a longer value is malformed. */
const VALUE_BYTES_MAX = 67_108_864;

/** An entry that is copied from a store, or a row that was derived from one and has yet to be sealed. */
export type SnapshotRecord = StoreEntry | Row;

export const isDerived = (record: SnapshotRecord): record is Row => typeof record.key === 'string';

const sizeOfValue = (record: SnapshotRecord): number =>
  record.value.length + (isDerived(record) ? VERSION_BYTES + CHECKSUM_BYTES : 0);

export const sizeOfRecord = (record: SnapshotRecord): number =>
  HEADER_BYTES + record.key.length + sizeOfValue(record);

export function writeRecord(to: ByteWriter, record: SnapshotRecord): ByteWriter {
  to.u16(record.key.length).u32(sizeOfValue(record));
  if (isDerived(record)) writeSealedRow(to, record);
  else to.bytes(record.key).bytes(record.value);
  return to;
}

export const encodeRecord = (record: SnapshotRecord): Buffer =>
  writeRecord(new ByteWriter(sizeOfRecord(record)), record).finish();

export const encodeEnd = (records: number, checksum: number): Buffer =>
  encode((to) => to.u16(0).u32(END_VALUE_BYTES).u64(records).u32(checksum));

/** The parser state that carries over from one chunk of a stream to the next. */
export interface RecordStreamState {
  /** Number of records read so far. */
  readonly records: number;
  /** CRC-32 of the records read so far. */
  readonly checksum: number;
  /** Whether a valid end marker has been read. */
  readonly complete: boolean;
  /** The buffered start of an incomplete record. */
  readonly rest: Buffer;
  /** For a record that spans many chunks, a buffer that begins with `rest` and has room for the remaining chunks. */
  readonly reserved?: Buffer;
}

export const STREAM_START: RecordStreamState = {
  records: 0,
  checksum: 0,
  complete: false,
  rest: Buffer.alloc(0),
};

export interface RecordStreamStep {
  readonly state: RecordStreamState;
  /** The records that end in this chunk of the stream. Their buffers may be views of the chunk. */
  readonly entries: readonly StoreEntry[];
}

/**
 * Parses the next chunk of a stream. Returns `undefined` if the chunk is malformed. The returned `state.rest` is a
 * copy. Each state can be continued only once, because it may share its buffer with the next state.
 */
export function readRecords(
  before: RecordStreamState,
  piece: Buffer,
): RecordStreamStep | undefined {
  const bytes = appendPiece(before, piece);
  const entries: StoreEntry[] = [];
  let { checksum, complete } = before;
  let start = 0;
  while (bytes.length - start >= HEADER_BYTES && !complete) {
    const keyEnd = start + HEADER_BYTES + bytes.readUInt16LE(start);
    const valueBytes = bytes.readUInt32LE(start + 2);
    if (valueBytes > VALUE_BYTES_MAX) return undefined;
    const end = keyEnd + valueBytes;
    if (end > bytes.length) break;
    if (keyEnd === start + HEADER_BYTES) {
      const records = before.records + entries.length;
      if (!encodeEnd(records, checksum).equals(bytes.subarray(start, end))) return undefined;
      complete = true;
    } else {
      entries.push({
        key: bytes.subarray(start + HEADER_BYTES, keyEnd),
        value: bytes.subarray(keyEnd, end),
      });
      checksum = crc32(bytes.subarray(start, end), checksum);
    }
    start = end;
  }
  if (complete && start < bytes.length) return undefined;
  const { reserved } = before;
  const isInPlace = start === 0 && bytes.buffer === reserved?.buffer;
  const buffered = isInPlace ? { rest: bytes, reserved } : copyRest(bytes.subarray(start));
  return {
    state: { records: before.records + entries.length, checksum, complete, ...buffered },
    entries,
  };
}

function appendPiece({ rest, reserved }: RecordStreamState, piece: Buffer): Buffer {
  if (rest.length === 0) return piece;
  const length = rest.length + piece.length;
  if (reserved === undefined || length > reserved.length) return Buffer.concat([rest, piece]);
  piece.copy(reserved, rest.length);
  return reserved.subarray(0, length);
}

/** Copies the start of a record. A large record gets its whole buffer now, so that later chunks do not copy it again. */
function copyRest(rest: Buffer): Pick<RecordStreamState, 'rest' | 'reserved'> {
  const recordBytes =
    rest.length < HEADER_BYTES ? 0 : HEADER_BYTES + rest.readUInt16LE(0) + rest.readUInt32LE(2);
  if (recordBytes <= CHUNK_BYTES_MAX) return { rest: Buffer.from(rest) };
  const reserved = Buffer.allocUnsafeSlow(recordBytes + CHUNK_BYTES_MAX);
  rest.copy(reserved);
  return { rest: reserved.subarray(0, rest.length), reserved };
}

/**
 * The format of a snapshot or backup chunk, little-endian. The concatenated payloads form the record stream.
 *
 *     chunk     | u8 version = 2 | u8 last: 0 or 1 | u16 zero | u32 number, from 0 | u32 payload length
 *               | u32 crc32 of the preceding 12 bytes and the payload | payload |
 */
const CHUNK_VERSION = 2;

const CHUNK_HEADER_BYTES = 16;
const CHECKED_HEADER_BYTES = 12;

/** Maximum size of a chunk. This size is small enough that a chunk never delays heartbeats and several can be in flight. */
export const CHUNK_BYTES_MAX = 262_144;

/** Maximum number of records that may end in one chunk. This bounds the work of a `restore-chunk` command. */
export const RECORDS_PER_CHUNK_MAX = 1000;

export const CHUNK_PAYLOAD_BYTES_MAX = CHUNK_BYTES_MAX - CHUNK_HEADER_BYTES;

interface Chunk {
  readonly number: number;
  readonly last: boolean;
  readonly payload: Buffer;
}

/** Builds a chunk whose payload is the concatenation of `pieces`. The payload must not exceed `CHUNK_PAYLOAD_BYTES_MAX`. */
export function encodeChunk(number: number, pieces: readonly Buffer[], last: boolean): Buffer {
  const chunk = Buffer.concat([Buffer.alloc(CHUNK_HEADER_BYTES), ...pieces]);
  chunk.writeUInt8(CHUNK_VERSION, 0);
  chunk.writeUInt8(last ? 1 : 0, 1);
  chunk.writeUInt32LE(number, 4);
  chunk.writeUInt32LE(chunk.length - CHUNK_HEADER_BYTES, 8);
  chunk.writeUInt32LE(chunkChecksum(chunk), CHECKED_HEADER_BYTES);
  return chunk;
}

/** Decodes a chunk, or returns `undefined` if it is malformed. `payload` is a view of the input. */
export function decodeChunk(chunk: Buffer): Chunk | undefined {
  if (chunk.length < CHUNK_HEADER_BYTES || chunk.length > CHUNK_BYTES_MAX) return undefined;
  const payload = chunk.subarray(CHUNK_HEADER_BYTES);
  const wellFormed =
    chunk.readUInt8(0) === CHUNK_VERSION &&
    chunk.readUInt8(1) <= 1 &&
    chunk.readUInt16LE(2) === 0 &&
    chunk.readUInt32LE(8) === payload.length &&
    chunk.readUInt32LE(CHECKED_HEADER_BYTES) === chunkChecksum(chunk);
  if (!wellFormed) return undefined;
  return { number: chunk.readUInt32LE(4), last: chunk.readUInt8(1) === 1, payload };
}

function chunkChecksum(chunk: Buffer): number {
  const header = crc32(chunk.subarray(0, CHECKED_HEADER_BYTES));
  return crc32(chunk.subarray(CHUNK_HEADER_BYTES), header);
}
