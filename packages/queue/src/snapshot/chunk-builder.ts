import { ByteWriter } from '../bytes/byte-writer.ts';
import { checksumOf } from '../bytes/checksum.ts';
import {
  RECORDS_PER_CHUNK_MAX,
  type SnapshotRecord,
  encodeChunk,
  encodeEnd,
  encodeRecord,
  sizeOfRecord,
  writeRecord,
} from '../store/snapshot-format.ts';

/**
 * Encodes a record stream as chunks with a bounded size and record count. Most records are tiny, so
 * they are written into one reused buffer, and the stream's checksum is updated once per chunk.
 */
export class ChunkBuilder {
  readonly #payload: Buffer;
  #writer: ByteWriter;
  #chunks = 0;
  #records = 0;
  #recordsInChunk = 0;
  /** CRC-32 of the payloads of the earlier chunks. */
  #checksum = 0;

  constructor(payloadBytes: number) {
    this.#payload = Buffer.allocUnsafe(payloadBytes);
    this.#writer = new ByteWriter(this.#payload);
  }

  /** Appends a record if it fits into the current chunk, which is much faster than `add`. */
  tryAdd(record: SnapshotRecord): boolean {
    if (this.#recordsInChunk === RECORDS_PER_CHUNK_MAX) return false;
    if (sizeOfRecord(record) > this.#freeBytes) return false;
    writeRecord(this.#writer, record);
    this.#records += 1;
    this.#recordsInChunk += 1;
    return true;
  }

  /** Appends a record, and yields each chunk that fills up along the way. */
  *add(record: SnapshotRecord): Generator<Buffer> {
    this.#records += 1;
    yield* this.#append(encodeRecord(record));
  }

  /** Counts work that produced no record, so that building one chunk never blocks the event loop for long. */
  skip(): Generator<Buffer> {
    return this.#append(Buffer.alloc(0));
  }

  cutEarly(): Buffer {
    return this.#cut(false);
  }

  /** Appends the end marker, and yields the remaining chunks. */
  *end(): Generator<Buffer> {
    yield* this.#append(encodeEnd(this.#records, this.#computeChecksum()));
    yield this.#cut(true);
  }

  get #freeBytes(): number {
    return this.#payload.length - this.#writer.at;
  }

  *#append(bytes: Buffer): Generator<Buffer> {
    if (this.#recordsInChunk === RECORDS_PER_CHUNK_MAX) yield this.#cut(false);
    let start = 0;
    while (bytes.length - start > this.#freeBytes) {
      const end = start + this.#freeBytes;
      this.#writer.copy(bytes, start, end);
      start = end;
      yield this.#cut(false);
    }
    this.#writer.copy(bytes, start, bytes.length);
    this.#recordsInChunk += 1;
  }

  #computeChecksum(): number {
    return checksumOf(this.#payload, 0, this.#writer.at, this.#checksum);
  }

  #cut(last: boolean): Buffer {
    const chunk = encodeChunk(this.#chunks, [this.#payload.subarray(0, this.#writer.at)], last);
    this.#checksum = this.#computeChecksum();
    this.#writer = new ByteWriter(this.#payload);
    this.#recordsInChunk = 0;
    this.#chunks += 1;
    return chunk;
  }
}
