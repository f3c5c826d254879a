import { ByteReader } from '../bytes/byte-reader.ts';
import { ByteCounter, type ByteSink, ByteWriter } from '../bytes/byte-writer.ts';
import { checksumOf } from '../bytes/checksum.ts';
import { type Change, type Row, StoreCorrupt, StoreDamaged, type StoreEntry } from './store-map.ts';

/** Every store value has the envelope `| u8 version | fields | u32 crc32 of the key and the preceding bytes |`. */
export const VERSION_BYTES = 1;
export const CHECKSUM_BYTES = 4;

/** Starts a record by writing its key and version. `fields` is the size in bytes of the fields that will follow. */
export function begin(key: Buffer, fields: number, version: number, arena?: Arena): ByteWriter {
  const size = key.length + VERSION_BYTES + fields + CHECKSUM_BYTES;
  return new ByteWriter(arena?.take(size) ?? size).bytes(key).u8(version);
}

/** Builds a complete record. Calls `write` twice: first to count the bytes of the fields, then to write them. */
export function sealed(key: Buffer, version: number, write: (to: ByteSink) => void): StoreEntry {
  const counter = new ByteCounter();
  write(counter);
  const writer = begin(key, counter.size, version);
  write(writer);
  return seal(writer, key.length);
}

/** Appends the checksum and splits the record into its key and value. */
export function seal(writer: ByteWriter, keyBytes: number): StoreEntry {
  const bytes = writer.checksum().finish();
  return { key: bytes.subarray(0, keyBytes), value: bytes.subarray(keyBytes) };
}

/** Thrown for an intact record that another release has written in a format of its own. */
export class RecordUnsupported extends StoreCorrupt {}

interface OpenValue {
  readonly version: number;
  /** Reads the fields of the value. */
  readonly reader: ByteReader;
}

/** Validates a value's checksum and version, and returns a reader for its fields. Throws `StoreCorrupt`. */
export function openValue({ key, value }: StoreEntry, versions: readonly number[]): OpenValue {
  const end = value.length - CHECKSUM_BYTES;
  const isIntact =
    end >= VERSION_BYTES &&
    value.readUInt32LE(end) === checksumOf(value, 0, end, checksumOf(key, 0, key.length));
  if (!isIntact) throw new StoreDamaged(`${describeRecord(key)} has the wrong checksum`);
  const version = value.readUInt8(0);
  if (!versions.includes(version)) {
    const known = versions.join(' and ');
    throw new RecordUnsupported(
      `${describeRecord(key)} has version ${version}, but this release supports only ${known}`,
    );
  }
  return { version, reader: new ByteReader(value, VERSION_BYTES, end) };
}

export function ensureComplete(reader: ByteReader, key: Buffer): void {
  if (!reader.complete) throw new StoreCorrupt(`${describeRecord(key)} is malformed`);
}

const describeRecord = (key: Buffer): string => `the record with key ${key.toString('hex')}`;

/** Rows use the same envelope as other values, with this version. */
const ROW_VERSION = 1;
const ROW_VERSIONS = [ROW_VERSION];

/** Returns the change that writes a row, or that deletes the row if `held` is `undefined`. */
export function sealRow(key: string, held: Buffer, arena?: Arena): StoreEntry;
export function sealRow(key: string, held: Buffer | undefined, arena?: Arena): Change;
export function sealRow(key: string, held: Buffer | undefined, arena?: Arena): Change {
  const keyBytes = arena?.take(key.length) ?? Buffer.allocUnsafe(key.length);
  keyBytes.write(key, 'latin1');
  if (held === undefined) return { key: keyBytes, value: undefined };
  const end = VERSION_BYTES + held.length;
  const size = end + CHECKSUM_BYTES;
  const value = arena?.take(size) ?? Buffer.allocUnsafe(size);
  value.writeUInt8(ROW_VERSION, 0);
  value.set(held, VERSION_BYTES);
  const checksum = checksumOf(value, 0, end, checksumOf(keyBytes, 0, key.length));
  value.writeUInt32LE(checksum, end);
  return { key: keyBytes, value };
}

/** Writes the key and the value that `sealRow` would return, without allocating them. */
export function writeSealedRow(to: ByteWriter, { key, value }: Row): void {
  const start = to.at;
  to.latin1(key).u8(ROW_VERSION).bytes(value).checksum(start);
}

/** Validates a stored row and returns a reader for its payload. Throws `StoreCorrupt`. */
export const openRowReader = (entry: StoreEntry): ByteReader =>
  openValue(entry, ROW_VERSIONS).reader;

/** Validates a stored row and returns a view of its payload. Throws `StoreCorrupt`. */
export function openRow(key: Buffer, value: Buffer): Buffer {
  return openRowReader({ key, value }).rest();
}

/** Slab size. This size is large enough that new slabs are rarely needed, and small enough that a slab is freed quickly. */
const SLAB_BYTES = 65_536;

/** Number of slabs kept for reuse, which is enough for most flushes. */
const SLABS_KEPT = 64;

/**
 * Allocates the memory for the records of one flush, which all have the same lifetime. This is three times faster than
 * allocating a buffer per record.
 */
export class Arena {
  readonly #slabs: Buffer[] = [];
  /** Number of slabs in use. */
  #slabsInUse = 0;
  #slab: Buffer = Buffer.alloc(0);
  #used = 0;

  take(bytes: number): Buffer {
    if (bytes > SLAB_BYTES / 4) return Buffer.allocUnsafeSlow(bytes);
    if (this.#used + bytes > this.#slab.length) {
      this.#slab = this.#slabs[this.#slabsInUse] ??= Buffer.allocUnsafeSlow(SLAB_BYTES);
      this.#slabsInUse += 1;
      this.#used = 0;
    }
    this.#used += bytes;
    return this.#slab.subarray(this.#used - bytes, this.#used);
  }

  /** Makes all memory available again. The caller must have finished using every buffer that `take` returned. */
  reuse(): void {
    this.#slabs.length = Math.min(this.#slabs.length, SLABS_KEPT);
    this.#slabsInUse = 0;
    this.#slab = Buffer.alloc(0);
    this.#used = 0;
  }
}
