import { assert } from '../core/assert.ts';
import { logIndex, logTime, readU64, term, writeU64 } from '../core/numbers.ts';
import type { SnapshotMark } from '../core/ready.ts';

/**
 * The log's own records. They use the record header of entries (`core/entry-batch.ts`) and say with its fields:
 *
 *      type             index             term       payload
 *      hard state       the vote          the term   –
 *      truncation       last index left   –          –
 *      snapshot mark    the mark's        its term   see snapshot-mark.ts; `at` is the mark's, too
 *      head             segment number    –          see head.ts
 *      peer             the peer's id     –          its instance id, UTF-8
 *      clean shutdown   –                 –          –
 *      idle             –                 –          –              nothing was written for a while
 *
 * The numbers are on disk: never reuse one. Types below 16 are entries.
 */
export const RecordType = {
  hardState: 16,
  truncation: 17,
  snapshotMark: 18,
  head: 19,
  peer: 20,
  cleanShutdown: 21,
  idle: 22,
} as const;

const FIRST_OWN_TYPE = 16;

export const isEntry = (type: number): boolean => type < FIRST_OWN_TYPE;

/** A snapshot mark as a record of the log says it. */
export interface MarkRecord {
  readonly mark: SnapshotMark;
  /** All entries before the record are void; the next one is `mark.index + 1`. */
  readonly resets: boolean;
}

/** The part of a record's header that a mark fills. */
type MarkHeader = Pick<SnapshotMark, 'index' | 'term' | 'at'>;

/** What the record header does not hold. */
export function encodeMarkPayload({ mark, resets }: MarkRecord): Buffer {
  const { generation, configuration } = mark;
  return new FieldWriter()
    .number(resets ? 1 : 0)
    .number(generation)
    .number(configuration.index)
    .bytes(configuration.payload)
    .finish();
}

/** Puts header and payload of a record together again; the mark holds a copy of what it needs. */
export function decodeMarkRecord(header: MarkHeader, payload: Buffer): MarkRecord {
  const { index, term: ofTerm, at } = header;
  const fields = new FieldReader(payload);
  const resets = fields.number() === 1;
  const generation = fields.number();
  const configuration = { index: logIndex(fields.number()), payload: fields.bytes() };
  return { mark: { index, term: ofTerm, at, configuration, generation }, resets };
}

/** Inside a head: 0, or 1 and the mark. */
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

/** Lays fields one after the other; `FieldReader` reads them in the same order. */
export class FieldWriter {
  #bytes = Buffer.allocUnsafe(512);
  #length = 0;

  number(value: number): this {
    this.#reserve(8);
    writeU64(this.#bytes, value, this.#length);
    this.#length += 8;
    return this;
  }

  /** Up to 4 GiB, preceded by their length. */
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

  /** A view of what was laid down. */
  finish(): Buffer {
    return this.#bytes.subarray(0, this.#length);
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#bytes.length) return;
    this.#bytes = Buffer.concat([this.#bytes], Math.max(needed, this.#bytes.length * 2));
  }
}

/** Reads what a `FieldWriter` laid down. The bytes passed a checksum, so a field that is missing is a false claim. */
export class FieldReader {
  readonly #source: Buffer;
  #offset = 0;

  constructor(source: Buffer) {
    this.#source = source;
  }

  number(): number {
    return readU64(this.#source, this.#take(8));
  }

  /** A copy. */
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
    assert(start + bytes <= this.#source.length, 'a field lies inside what was written');
    this.#offset = start + bytes;
    return start;
  }
}
