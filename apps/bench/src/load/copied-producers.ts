// Multiplies the producer in a backup, because filling the table would take 6.4 million requests.
// The formats are in the contract's `backup-format.ts` and the queue's `snapshot-format.ts`.
import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { sum, times } from '../figures.ts';

interface BackupRecord {
  readonly key: Buffer;
  readonly value: Buffer;
}

const META = { kind: 1, publishesAt: 51 };
const PRODUCER = { kind: 4, idAt: 9, orderAt: 17 };
/** This many producers almost fill a chunk. */
const CHUNK = { version: 2, headerBytes: 16, records: 280 };

/** Replaces the only producer of a backup with copies that were active in the order of `ids`. */
export function copyProducer(backup: Buffer, ids: readonly string[]): Buffer {
  const startBytes = 16 + backup.readUInt32BE(8);
  const records = readRecords(backup.subarray(startBytes)).flatMap(({ key, value }) => {
    if (key[0] === META.kind) return setCounter({ key, value }, META.publishesAt, ids.length);
    if (key[0] !== PRODUCER.kind) return { key, value };
    return ids.map((id, at) => {
      const renamed = Buffer.concat([key.subarray(0, PRODUCER.idAt), Buffer.from(id)]);
      return setCounter({ key: renamed, value }, PRODUCER.orderAt, at + 1);
    });
  });
  const chunks = encodeChunks(records.toSorted((a, b) => a.key.compare(b.key)));
  const framed = chunks.flatMap((chunk) => [bigEndian(chunk.length, crc32(chunk)), chunk]);
  const content = Buffer.concat([backup.subarray(0, startBytes), ...framed]);
  const totals = bigEndian(chunks.length, 0, sum(chunks.map(({ length }) => length)));
  const trailer = Buffer.concat([totals, createHash('sha256').update(content).digest()]);
  return Buffer.concat([content, bigEndian(0, crc32(trailer)), trailer]);
}

function readRecords(chunks: Buffer): BackupRecord[] {
  const payloads: Buffer[] = [];
  for (let at = 0; chunks.readUInt32BE(at) > 0;) {
    const end = at + 8 + chunks.readUInt32BE(at);
    payloads.push(chunks.subarray(at + 8 + CHUNK.headerBytes, end));
    at = end;
  }
  const stream = Buffer.concat(payloads);
  const records: BackupRecord[] = [];
  for (let at = 0; stream.readUInt16LE(at) > 0;) {
    const keyEnd = at + 6 + stream.readUInt16LE(at);
    const end = keyEnd + stream.readUInt32LE(at + 2);
    records.push({ key: stream.subarray(at + 6, keyEnd), value: stream.subarray(keyEnd, end) });
    at = end;
  }
  return records;
}

/** Returns a copy of a record with another counter and a matching checksum. */
function setCounter({ key, value }: BackupRecord, offset: number, counter: number): BackupRecord {
  const copy = Buffer.from(value);
  copy.writeBigUInt64LE(BigInt(counter), offset);
  copy.writeUInt32LE(crc32(copy.subarray(0, -4), crc32(key)), copy.length - 4);
  return { key, value: copy };
}

function encodeChunks(records: readonly BackupRecord[]): Buffer[] {
  const stream = records.map(encodeRecord);
  const checksum = stream.reduce((before, record) => crc32(record, before), 0);
  stream.push(
    encodeRecord({ key: Buffer.alloc(0), value: littleEndian(records.length, 0, checksum) }),
  );
  const count = Math.ceil(stream.length / CHUNK.records);
  return times(count, (number) => {
    const payload = Buffer.concat(stream.splice(0, CHUNK.records));
    const flags = Buffer.of(CHUNK.version, number === count - 1 ? 1 : 0, 0, 0);
    const header = Buffer.concat([flags, littleEndian(number, payload.length)]);
    return Buffer.concat([header, littleEndian(crc32(payload, crc32(header))), payload]);
  });
}

const encodeRecord = ({ key, value }: BackupRecord): Buffer =>
  Buffer.concat([littleEndian(key.length).subarray(0, 2), littleEndian(value.length), key, value]);

/** Encodes each number in 32 bits. */
function littleEndian(...numbers: number[]): Buffer {
  const bytes = Buffer.allocUnsafe(4 * numbers.length);
  for (const [at, number] of numbers.entries()) bytes.writeUInt32LE(number, 4 * at);
  return bytes;
}

const bigEndian = (...numbers: number[]): Buffer => littleEndian(...numbers).swap32();
