import { type LoggedCommands, logIndex } from '@rrmq/raft';
import { assert } from '@rrmq/raft/internal';
import { ByteReader, TWO_32, u32At } from '../bytes/byte-reader.ts';
import { type ByteSink, type ByteSlice, ByteWriter, viewOf } from '../bytes/byte-writer.ts';
import { checksumOf } from '../bytes/checksum.ts';
import type { HeadFields } from '../message/incoming-message.ts';
import {
  LazyMessage,
  attributeCostIn,
  hasOnlyAttributes,
  headEnd,
  isPlainHead,
  priorityAt,
  publishedAtOf,
  readMeta,
  readStored,
  writeHead,
} from '../message/message-encoding.ts';
import type { Lifetime, Message, MessageMeta } from '../message/message.ts';
import { END_BYTES } from '../message/new-run.ts';
import { MESSAGE_KEY_BYTES, messageKey } from './keys.ts';
import {
  CHECKSUM_BYTES,
  VERSION_BYTES,
  begin,
  ensureComplete,
  openValue,
  seal,
} from './sealing.ts';
import { StoreDamaged, type StoreEntry } from './store-map.ts';

/** Version of a record whose bodies are in the log. */
const LOGGED_VERSION = 4;

/** Like `LOGGED_VERSION`, but with a checksum, so that a single body can be read without the rest of its command. */
const CHECKED_VERSION = 5;

export const isLoggedVersion = (version: number | undefined): boolean =>
  version === LOGGED_VERSION || version === CHECKED_VERSION;

const ENTRY_AT = 1;

const OFFSET_AT = 9;

const ENDS_AT = 13;

/**
 * Offset of the body checksum in a version 5 record. Such a record has only one end offset, and the checksum directly
 * follows that end offset.
 */
const CHECKSUM_AT = ENDS_AT + END_BYTES;

/** Returns the header size of a record whose `count` bodies are in the log. The header is everything before the prefix. */
export const loggedBytes = (count: number): number => ENDS_AT + count * END_BYTES;

/** Writes the fields that precede the end offsets in a record whose bodies are in the log. */
export const beginLogged = (writer: ByteWriter, entry: number, offset: number): ByteWriter =>
  writer.u8(LOGGED_VERSION).u64(entry).u32(offset);

/**
 * The little-endian encoding of a batch, which is the same in memory and on a page. The *prefix* is the part of a
 * message's value that precedes its body, and is shared by all messages in the batch.
 *
 *     one message     | prefix | body |
 *     several         | prefix | count × u32 end | bodies |
 *     in the log      | u8 version = 4 | u64 entry | u32 offset of the first body | count × u32 end | prefix |
 *     one in the log  | u8 version = 5 | u64 entry | u32 offset | u32 end | u32 crc32 of the body | prefix |
 *
 * The body offset is relative to the command, and end offsets are relative to the first body. Entry 0 occurs only in
 * memory and marks bodies that are not in a log entry.
 */
export interface RunBytes extends ByteSlice {
  readonly count: number;
  /**
   * Where to read bodies that are not in the record: from the command's buffer before the flush, and from the log after
   * it.
   */
  readonly command: Buffer | LoggedCommands | undefined;
}

/**
 * A batch of one or more messages that have consecutive sequences and differ only in their bodies. In identifiers, such
 * a batch is called a *run*. The messages in a batch are published, stored, leased and acked together, without
 * allocating an object per message.
 */
export class MessageRun {
  /** Sequence of the first message. */
  readonly sequence: number;
  readonly count: number;
  readonly #all: RunBytes;
  /** Index of the first message within `#all`. The index is nonzero if this batch is a slice of a larger batch. */
  readonly #first: number;
  #knownPrefixEnd = 0;

  constructor(sequence: number, all: RunBytes, first = 0, count = all.count) {
    this.sequence = sequence;
    this.count = count;
    this.#all = all;
    this.#first = first;
  }

  /** Creates a batch from bytes that include the bodies. */
  static of(sequence: number, bytes: Buffer, count = 1): MessageRun {
    return new MessageRun(sequence, {
      bytes,
      start: 0,
      end: bytes.length,
      count,
      command: undefined,
    });
  }

  get last(): number {
    return this.sequence + this.count - 1;
  }

  /** Whether the bodies are stored in a log entry instead of in the record itself. */
  get isLogged(): boolean {
    return this.#all.command !== undefined;
  }

  /** Index of the log entry that contains the bodies, or 0 if there is none. */
  get entry(): number {
    const { bytes, start } = this.#all;
    if (!this.isLogged) return 0;
    return u32At(bytes, start + ENTRY_AT) + u32At(bytes, start + ENTRY_AT + 4) * TWO_32;
  }

  /**
   * Whether the message has its own checksum even though it is on a page. If so, the message can only be read through
   * `value`.
   */
  get isSealed(): boolean {
    return !this.isLogged && this.#all.bytes[this.#all.start] !== PAGED_VERSION;
  }

  /** Whether the messages have no key, dedup ID, time to live or attributes. */
  get isPlain(): boolean {
    return !this.isSealed && isPlainHead(this.#all.bytes, this.#headStart);
  }

  /** Whether the messages have no key, dedup ID or time to live, which lets them share one lease record. */
  get canShareLease(): boolean {
    return !this.isSealed && hasOnlyAttributes(this.#all.bytes, this.#headStart);
  }

  get publishedAt(): number {
    return publishedAtOf(this.#all.bytes, this.#headStart);
  }

  get priority(): number {
    return this.#all.bytes[priorityAt(this.#all.bytes, this.#headStart)] ?? 0;
  }

  get bodyBytes(): number {
    return this.#endOf(this.count - 1) - this.#endOf(-1);
  }

  /** See `attributeCostOf`. A message with attributes is always alone in its batch. */
  get attributeCost(): number {
    return attributeCostIn(this.#all.bytes, this.#headStart, this.#prefixEnd);
  }

  /** The length of `value()`. */
  get valueBytes(): number {
    if (this.#isValue) return this.#all.end - this.#all.start;
    return this.#prefixBytes + (this.count === 1 ? 0 : this.count * END_BYTES) + this.bodyBytes;
  }

  /** The number of bytes that `write` writes. */
  get storedBytes(): number {
    const { start, end, count } = this.#all;
    if (count === this.count) return end - start + (this.#lacksChecksum ? CHECKSUM_BYTES : 0);
    return this.isLogged ? loggedBytes(this.count) + this.#prefixBytes : this.valueBytes;
  }

  /** Returns the part of the batch from sequence `from` to `through`. The range must overlap the batch. */
  within(from: number, through = from): MessageRun {
    const start = Math.max(from, this.sequence);
    const count = Math.min(through, this.last) - start + 1;
    if (count === this.count) return this;
    return new MessageRun(start, this.#all, this.#first + start - this.sequence, count);
  }

  /** Splits the batch into single messages. */
  split(): MessageRun[] {
    const runs: MessageRun[] = [];
    for (let next = this.sequence; next <= this.last; next += 1) runs.push(this.within(next));
    return runs;
  }

  /** Returns the size of each body, in bytes. */
  sizes(): number[] {
    const sizes: number[] = [];
    for (let index = 0, start = this.#endOf(-1); index < this.count; index += 1) {
      const end = this.#endOf(index);
      sizes.push(end - start);
      start = end;
    }
    return sizes;
  }

  /** Appends each body to `bodies`. Like `read` and `value`, this may read from the log. */
  addBodiesTo(bodies: ByteSlice[]): void {
    const { bytes, offset } = this.#bodies();
    for (let index = 0, start = offset + this.#endOf(-1); index < this.count; index += 1) {
      const end = offset + this.#endOf(index);
      bodies.push({ bytes, start, end });
      start = end;
    }
  }

  /** Decodes the first message. */
  read(): Message {
    return readStored(this.#headReader(), this.sequence, this.body());
  }

  /** Like `read`, but leaves the attributes encoded until they are needed. */
  readLazily(): LazyMessage {
    return new LazyMessage(this.#headReader(), this.sequence, this.body());
  }

  /** Returns the encoded head that all messages of the batch share. */
  head(): Buffer {
    return this.#all.bytes.subarray(this.#headStart, this.#prefixEnd);
  }

  /** Returns the body of the first message. */
  body(): Buffer {
    const { bytes, offset } = this.#bodies();
    return bytes.subarray(offset + this.#endOf(-1), offset + this.#endOf(0));
  }

  /** Decodes the metadata of the first message without reading its body. */
  readHead(): MessageMeta {
    return readMeta(this.#headReader(), this.sequence, this.#endOf(0) - this.#endOf(-1));
  }

  /** Returns the encoded batch including its bodies. For a single message, this is its value in the store. */
  value(): Buffer {
    if (this.#isValue) return viewOf(this.#all);
    return this.#writeWithBodies(new ByteWriter(this.valueBytes)).finish();
  }

  /** Writes the batch in the format used on a page. */
  write(writer: ByteWriter): ByteWriter {
    const { bytes, start, end, count } = this.#all;
    if (this.#lacksChecksum) {
      const { bytes: command, offset } = this.#bodies();
      writer.u8(CHECKED_VERSION).copy(bytes, start + ENTRY_AT, start + CHECKSUM_AT);
      return this.#writePrefix(writer.u32(checksumOf(command, offset, offset + this.bodyBytes)));
    }
    if (count === this.count) return writer.copy(bytes, start, end);
    if (!this.isLogged) return this.#writeWithBodies(writer);
    this.#writeEnds(beginLogged(writer, this.entry, this.#firstBody + this.#endOf(-1)));
    return this.#writePrefix(writer);
  }

  /** Returns whether both batches have no optional fields and differ only in their sequences and bodies. */
  isLike(other: MessageRun): boolean {
    if (this.#all === other.#all) return this.isPlain;
    if (!this.isPlain || this.#prefixBytes !== other.#prefixBytes) return false;
    const shift = other.#prefixStart - this.#prefixStart;
    for (let at = this.#prefixStart, end = this.#prefixEnd; at < end; at += 1) {
      if (this.#all.bytes[at] !== other.#all.bytes[at + shift]) return false;
    }
    return true;
  }

  #writeWithBodies(writer: ByteWriter): ByteWriter {
    this.#writePrefix(writer);
    if (this.count > 1) this.#writeEnds(writer);
    const { bytes, offset } = this.#bodies();
    return writer.copy(bytes, offset + this.#endOf(-1), offset + this.#endOf(this.count - 1));
  }

  #writePrefix(writer: ByteWriter): ByteWriter {
    return writer.copy(this.#all.bytes, this.#prefixStart, this.#prefixEnd);
  }

  #writeEnds(writer: ByteWriter): void {
    const start = this.#endOf(-1);
    for (let index = 0; index < this.count; index += 1) writer.u32(this.#endOf(index) - start);
  }

  get #isValue(): boolean {
    return this.#all.count === 1 && !this.isLogged;
  }

  get #lacksChecksum(): boolean {
    return this.#all.count === 1 && this.#all.command instanceof Uint8Array;
  }

  get #hasChecksum(): boolean {
    return this.#all.bytes[this.#all.start] === CHECKED_VERSION;
  }

  get #prefixStart(): number {
    const { start, count } = this.#all;
    if (!this.isLogged) return start;
    return start + loggedBytes(count) + (this.#hasChecksum ? CHECKSUM_BYTES : 0);
  }

  get #headStart(): number {
    return this.#prefixStart + VERSION_BYTES;
  }

  get #prefixEnd(): number {
    if (this.isLogged) return this.#all.end;
    return (this.#knownPrefixEnd ||= headEnd(this.#all.bytes, this.#headStart));
  }

  get #prefixBytes(): number {
    return this.#prefixEnd - this.#prefixStart;
  }

  /** Offset of the first body, either in the command or in the batch's own bytes. */
  get #firstBody(): number {
    const { bytes, start, count } = this.#all;
    if (this.isLogged) return u32At(bytes, start + OFFSET_AT);
    return this.#prefixEnd + (count === 1 ? 0 : count * END_BYTES);
  }

  #endOf(index: number): number {
    const { bytes, start, end, count, command } = this.#all;
    const at = (this.#first + index) * END_BYTES;
    if (at < 0) return 0;
    if (command !== undefined) return u32At(bytes, start + ENDS_AT + at);
    return count === 1 ? end - this.#prefixEnd : u32At(bytes, this.#prefixEnd + at);
  }

  /** Returns the buffer that contains the bodies, and the offset that the end offsets are relative to. */
  #bodies(): { readonly bytes: Buffer; readonly offset: number } {
    const { bytes, start, command = bytes } = this.#all;
    const offset = this.#firstBody;
    if (command instanceof Uint8Array) return { bytes: command, offset };
    const { entry } = this;
    assert(entry > 0, 'a body that is read from the log must have a log index');
    if (!this.#hasChecksum) return { bytes: command.read(logIndex(entry)), offset };
    const body = command.read(logIndex(entry), { from: offset, to: offset + this.bodyBytes });
    if (checksumOf(body, 0, body.length) !== u32At(bytes, start + CHECKSUM_AT)) {
      throw new StoreDamaged(`a message body in log entry ${entry} has the wrong checksum`);
    }
    return { bytes: body, offset: 0 };
  }

  #headReader(): ByteReader {
    return new ByteReader(this.#all.bytes, this.#headStart, this.#prefixEnd);
  }
}

/**
 * The stored value of a message. See `message/message-encoding.ts` for the format of the head.
 *
 *     | u8 version = 2 | head | body | u32 crc32 |    stored individually
 *     | u8 version = 3 | head | body |                on a page, which has its own checksum (`message-page.ts`)
 */
const VERSION = 2;
const PAGED_VERSION = 3;

/** Decodes a stored message. The body is a view of the entry's value. */
export function decodeMessage(sequence: number, entry: StoreEntry): Message {
  // Each access to the value of a `PagedEntry` reads the body again.
  const { key, value } = entry;
  const reader =
    value[0] === PAGED_VERSION
      ? new ByteReader(value, VERSION_BYTES)
      : openValue({ key, value }, [VERSION]).reader;
  const message = readStored(reader, sequence);
  ensureComplete(reader, key);
  return message;
}

/** Writes the part of a paged message that precedes its body. */
export const writePrefix = (to: ByteSink, fields: HeadFields, lifetime: Lifetime): void =>
  writeHead(to.u8(PAGED_VERSION), fields, lifetime);

/** Converts an individually stored message to the format used on a page. Throws `StoreCorrupt`. */
export function pagedValueIn(entry: StoreEntry): Buffer {
  const { value } = entry;
  if (value[0] === PAGED_VERSION) return value;
  openValue(entry, [VERSION]);
  // The store returns copies, so the value can be modified in place.
  value[0] = PAGED_VERSION;
  return value.subarray(0, -CHECKSUM_BYTES);
}

/** Returns whether a message is in the format used on a page, which has no checksum of its own. */
export const isUnsealed = (value: Buffer): boolean => value[0] === PAGED_VERSION;

/** Converts a message from the format used on a page to an individual store entry. */
export function sealAlone(slot: number, sequence: number, paged: Buffer): StoreEntry {
  const writer = begin(messageKey(slot, sequence), paged.length - VERSION_BYTES, VERSION);
  return seal(writer.copy(paged, VERSION_BYTES, paged.length), MESSAGE_KEY_BYTES);
}

/** Works like `sealAlone` for a batch of one message, and copies its body only once. */
export function sealRun(slot: number, run: MessageRun): StoreEntry {
  const writer = begin(messageKey(slot, run.sequence), run.valueBytes - VERSION_BYTES, VERSION);
  return seal(writer.bytes(run.head()).bytes(run.body()), MESSAGE_KEY_BYTES);
}
