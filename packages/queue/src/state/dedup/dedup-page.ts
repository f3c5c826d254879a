import { ByteReader, u32At } from '../../bytes/byte-reader.ts';
import { ByteWriter, encode } from '../../bytes/byte-writer.ts';
import { KEY_BYTES_MAX } from '../../limits.ts';
import { DedupKind, nameText, rowKey } from '../../store/keys.ts';
import { ensure } from '../../store/store-map.ts';

/*
 * A page holds the dedup IDs of up to `PAGE_SEQUENCES` consecutive messages of a topic, in sequence
 * order. It is a nonempty list of these entries:
 *
 *     | u32 hash of the ID | u64 sequence | u64 until | field ID |
 *
 * A second row repeats only the hashes, so that a starting node can index the IDs without reading them.
 * A *name* is an ID in the form of `nameText`.
 */

const PAGE_SEQUENCES = 64;

/** A full page of UUIDs has this size or less, and fits in one LMDB page. */
export const PAGE_BYTES_MAX = 4000;

const HASH_BYTES = 4;
const SEQUENCE_AT = 4;
const LENGTH_AT = 20;
const NAME_AT = 24;

/** The part of an ID's state that a page stores. */
export interface PagedRecord {
  readonly sequence: number;
  readonly until: number;
  readonly hasMessage: undefined;
}

export interface PageEntry {
  readonly id: string;
  readonly record: PagedRecord;
  /** Offset of the entry in its page. */
  readonly at: number;
}

export const toPageNumber = (sequence: number): number => Math.floor(sequence / PAGE_SEQUENCES);

export const toPageKey = (slot: number, number: number): string =>
  rowKey(DedupKind.dedupPage, slot, number);

export const toHashesKey = (slot: number, number: number): string =>
  rowKey(DedupKind.dedupHashes, slot, number);

/** Computes FNV-1a. The hashes are stored, so this function must never change. */
export function hashName(name: string): number {
  let hash = 0x81_1c_9d_c5;
  for (let at = 0; at < name.length; at += 1)
    hash = Math.imul(hash ^ name.charCodeAt(at), 0x01_00_01_93);
  return hash >>> 0;
}

/** The bytes of a page. Entries are found and changed in place, because decoding 64 IDs costs more than a job. */
export class DedupPage {
  readonly #bytes: Buffer;
  #length: number;

  /** Wraps a page without copying it. */
  constructor(bytes: Buffer, length = bytes.length) {
    this.#bytes = bytes;
    this.#length = length;
  }

  /** Returns a page that may be changed, with a copy of the stored entries. */
  static open(stored: Buffer | undefined): DedupPage {
    const bytes = Buffer.allocUnsafe(PAGE_BYTES_MAX);
    return new DedupPage(bytes, stored?.copy(bytes) ?? 0);
  }

  get isEmpty(): boolean {
    return this.#length === 0;
  }

  /** Returns a view of the entries, so the page must not change afterward. */
  finish(): Buffer {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Encodes `| u32 hash |` for each entry. */
  encodeHashes(): Buffer {
    const hashes: number[] = [];
    for (let at = 0; at < this.#length; at = this.#after(at)) hashes.push(u32At(this.#bytes, at));
    return encode((to) => to.u32s(hashes));
  }

  /** Returns the offset of the entry with a hash, or -1. */
  find(hash: number): number {
    for (let at = 0; at < this.#length; at = this.#after(at))
      if (u32At(this.#bytes, at) === hash) return at;
    return -1;
  }

  /** Returns the record of the entry at an offset, unless the entry has another name. */
  read(at: number, name: string): PagedRecord | undefined {
    const bytes = this.#bytes;
    if (this.#after(at) !== at + NAME_AT + name.length) return undefined;
    for (let i = 0; i < name.length; i += 1)
      if (bytes[at + NAME_AT + i] !== name.charCodeAt(i)) return undefined;
    return readPagedRecord(new ByteReader(bytes, at + SEQUENCE_AT));
  }

  hasRoomFor(name: string): boolean {
    return this.#length + NAME_AT + name.length <= PAGE_BYTES_MAX;
  }

  append(hash: number, name: string, { sequence, until }: PagedRecord): void {
    const to = new ByteWriter(this.#bytes, this.#length);
    this.#length = to.u32(hash).u64(sequence).u64(until).u32(name.length).latin1(name).at;
  }

  remove(at: number): void {
    const end = this.#after(at);
    this.#bytes.copyWithin(at, end, this.#length);
    this.#length -= end - at;
  }

  #after(at: number): number {
    const end = at + NAME_AT + u32At(this.#bytes, at + LENGTH_AT);
    ensure(end <= this.#length, 'a page of dedup IDs is malformed');
    return end;
  }
}

export function readHashes(reader: ByteReader): number[] {
  const hashes = [reader.u32()];
  while (reader.left >= HASH_BYTES && !reader.failed) hashes.push(reader.u32());
  return hashes;
}

function readPagedRecord(reader: ByteReader): PagedRecord {
  return { sequence: reader.u64(), until: reader.u64(), hasMessage: undefined };
}

/** Decodes one entry. `start` is the reader's offset at the start of the page. */
export function readPageEntry(reader: ByteReader, start: number): PageEntry {
  const at = reader.at - start;
  const hash = reader.u32();
  const record = readPagedRecord(reader);
  const id = reader.textWithin(1, KEY_BYTES_MAX);
  if (hash !== hashName(nameText(id))) reader.fail();
  return { id, record, at };
}

/** Decodes a page. Marks the reader as failed if the page is malformed or has the wrong sequences. */
export function readDedupPage(reader: ByteReader, number: number): PageEntry[] {
  const start = reader.at;
  const entries: PageEntry[] = [];
  if (reader.left > PAGE_BYTES_MAX) reader.fail();
  do {
    const entry = readPageEntry(reader, start);
    const { sequence } = entry.record;
    const isInOrder = sequence > (entries.at(-1)?.record.sequence ?? 0);
    if (!isInOrder || toPageNumber(sequence) !== number) reader.fail();
    entries.push(entry);
  } while (reader.left > 0 && !reader.failed);
  return entries;
}
