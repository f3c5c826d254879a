import { type LoggedCommands, assert, logIndex } from '@rrmq/raft';
import { ByteReader, TWO_32, u32At } from '../bytes/byte-reader.ts';
import { type ByteSlice, ByteWriter } from '../bytes/byte-writer.ts';
import { checksumOf } from '../bytes/checksum.ts';
import {
  END_BYTES,
  headEnd,
  isFreeHead,
  isPlainHead,
  publishedAtOf,
  readMeta,
  readStored,
} from '../message/message-encoding.ts';
import type { Message, MessageMeta } from '../message/message.ts';
import { PAGED_VERSION } from './message-record.ts';
import { CHECKSUM_BYTES, VERSION_BYTES } from './sealing.ts';
import { StoreCorrupt } from './store-map.ts';

/** The version of records whose bodies lie in the log; and of one whose body can be read without the rest of its command. */
const LOGGED_VERSION = 4;
const CHECKED_VERSION = 5;

export const isLoggedVersion = (version: number | undefined): boolean =>
  version === LOGGED_VERSION || version === CHECKED_VERSION;

const ENTRY_AT = 1;
const OFFSET_AT = 9;
const ENDS_AT = 13;
/** Where the checksum of a single body lies: behind the only end. */
const CHECKSUM_AT = ENDS_AT + END_BYTES;

/** Size of records whose bodies lie in the log, up to the prefix, in bytes. */
export const loggedBytes = (count: number): number => ENDS_AT + count * END_BYTES;

/** Writes the start of records whose bodies lie in the log, up to the place that says where the first body ends. */
export const beginLogged = (writer: ByteWriter, entry: number, offset: number): ByteWriter =>
  writer.u8(LOGGED_VERSION).u64(entry).u32(offset);

/**
 * The bytes of messages where they lie, in memory or on a page, little-endian: of one, or of several plain ones that differ
 * in nothing but their bodies. Their *prefix* is what the value of each has before the body: `message-record.ts`.
 *
 *     one            | prefix | body |
 *     several        | prefix | count × u32 end | bodies |
 *     in the log     | u8 version = 4 | u64 entry | u32 where the first body begins in its command | count × u32 end | prefix |
 *     one of those   | u8 version = 5 | u64 entry | u32 the same | u32 end | u32 crc32 of the body | prefix |
 *
 * Ends count from where the first body begins. Bodies in the log lie in one command, one behind the other; that is in
 * memory, too, as long as the store does not know of them. There entry 0 stands for bytes that are no part of an entry:
 * nothing can refer to them.
 */
export class Records {
  readonly count: number;
  readonly #bytes: Buffer;
  readonly #start: number;
  readonly #end: number;
  /** For bodies that lie in the log: their command, or the log that has it. */
  readonly #command: Buffer | LoggedCommands | undefined;
  /** Where the table of ends begins; 0: there is none. */
  readonly #ends: number;
  /** Where the prefix ends if bodies follow it, once that was asked for. */
  #bodiesAt: number | undefined;

  constructor({ bytes, start, end }: ByteSlice, count: number, command?: Buffer | LoggedCommands) {
    this.count = count;
    this.#bytes = bytes;
    this.#start = start;
    this.#end = end;
    this.#command = command;
    if (command !== undefined) this.#ends = start + ENDS_AT;
    else this.#ends = count === 1 ? 0 : this.#prefixEnd;
  }

  /** The record of one message, by its value. */
  static of(value: Buffer): Records {
    return new Records({ bytes: value, start: 0, end: value.length }, 1);
  }

  /** Whether the bodies lie in a command. */
  get isLogged(): boolean {
    return this.#command !== undefined;
  }

  /** Where the last body ends. */
  get end(): number {
    return this.#firstBody + this.#endOf(this.count - 1);
  }

  /** The entry of the log in which the bodies lie; 0: in none. */
  get entry(): number {
    if (!this.isLogged) return 0;
    const at = this.#start + ENTRY_AT;
    return u32At(this.#bytes, at) + u32At(this.#bytes, at + 4) * TWO_32;
  }

  /**
   * Whether a message came to its page as an entry of its own, with a checksum: of its value nothing but `valueOf` makes
   * sense.
   */
  get isSealed(): boolean {
    return !this.isLogged && this.#bytes[this.#start] !== PAGED_VERSION;
  }

  /** Whether the messages have nothing but their content: no key, attributes, dedup id, or time to live. */
  get isPlain(): boolean {
    return !this.isSealed && isPlainHead(this.#bytes, this.#headStart);
  }

  /** Whether the messages are plain but for attributes, which they may have. */
  get isFree(): boolean {
    return !this.isSealed && isFreeHead(this.#bytes, this.#headStart);
  }

  get publishedAt(): number {
    return publishedAtOf(this.#bytes, this.#headStart);
  }

  /** What the value of each message has before the body. */
  get prefix(): ByteSlice {
    return { bytes: this.#bytes, start: this.#prefixStart, end: this.#prefixEnd };
  }

  /** Size of a body, in bytes. */
  sizeOf(place: number): number {
    return this.#endOf(place) - this.#endOf(place - 1);
  }

  /** Size of each of some bodies, in bytes. */
  sizesOf(first: number, count: number): number[] {
    const sizes: number[] = [];
    let start = this.#endOf(first - 1);
    for (let place = first; place < first + count; place += 1) {
      const end = this.#endOf(place);
      sizes.push(end - start);
      start = end;
    }
    return sizes;
  }

  /** Adds the bodies of some messages. Those that lie in the log are read for it. */
  addBodiesTo(bodies: ByteSlice[], first: number, count: number): void {
    const { bytes, start: offset } = this.#bodies();
    let start = offset + this.#endOf(first - 1);
    for (let place = first; place < first + count; place += 1) {
      const end = offset + this.#endOf(place);
      bodies.push({ bytes, start, end });
      start = end;
    }
  }

  /** The value of one message, as it is when it lies alone on a page. */
  valueOf(place: number): Buffer {
    return this.#isValue ? this.#view() : this.whole(place, 1).#view();
  }

  /** Size of what `valueOf` returns, in bytes. */
  valueBytesOf(place: number): number {
    return this.#isValue ? this.#end - this.#start : this.#prefixBytes + this.sizeOf(place);
  }

  read(place: number, sequence: number): Message {
    const { bytes, start } = this.#bodies();
    const from = start + this.#endOf(place - 1);
    const body = bytes.subarray(from, from + this.sizeOf(place));
    return readStored(this.#headReader(), sequence, body);
  }

  /** Reads what the queue goes by when it handles a message, without the content. */
  readHead(place: number, sequence: number): MessageMeta {
    return readMeta(this.#headReader(), sequence, this.sizeOf(place));
  }

  /** Number of bytes that `write` writes. */
  bytesOf(first: number, count: number): number {
    if (count === this.count)
      return this.#end - this.#start + (this.#lacksChecksum ? CHECKSUM_BYTES : 0);
    return this.isLogged ? loggedBytes(count) + this.#prefixBytes : this.#wholeBytes(first, count);
  }

  /** Writes some of the messages as they lie on a page. */
  write(writer: ByteWriter, first: number, count: number): void {
    if (this.#lacksChecksum) this.#writeChecked(writer);
    else if (count === this.count) writer.copy(this.#bytes, this.#start, this.#end);
    else if (this.isLogged) {
      beginLogged(writer, this.entry, this.#firstBody + this.#endOf(first - 1));
      this.#writeEnds(writer, first, count);
      this.#writePrefix(writer);
    } else this.#writeWhole(writer, first, count);
  }

  /** Copies some of the messages, and their bodies with them. */
  whole(first: number, count: number): Records {
    const writer = new ByteWriter(this.#wholeBytes(first, count));
    this.#writeWhole(writer, first, count);
    const bytes = writer.finish();
    return new Records({ bytes, start: 0, end: bytes.length }, count);
  }

  #wholeBytes(first: number, count: number): number {
    const bodies = this.#endOf(first + count - 1) - this.#endOf(first - 1);
    return this.#prefixBytes + (count === 1 ? 0 : count * END_BYTES) + bodies;
  }

  #writeWhole(writer: ByteWriter, first: number, count: number): void {
    this.#writePrefix(writer);
    if (count > 1) this.#writeEnds(writer, first, count);
    const { bytes, start } = this.#bodies();
    writer.copy(bytes, start + this.#endOf(first - 1), start + this.#endOf(first + count - 1));
  }

  /** Whether this is one message whose body lies in a command that is in memory. */
  get #lacksChecksum(): boolean {
    return this.count === 1 && this.#command instanceof Uint8Array;
  }

  #writeChecked(writer: ByteWriter): void {
    const { bytes, start } = this.#bodies();
    writer.u8(CHECKED_VERSION).copy(this.#bytes, this.#start + ENTRY_AT, this.#start + CHECKSUM_AT);
    writer.u32(checksumOf(bytes, start, start + this.sizeOf(0)));
    this.#writePrefix(writer);
  }

  #writePrefix(writer: ByteWriter): void {
    writer.copy(this.#bytes, this.#prefixStart, this.#prefixEnd);
  }

  #writeEnds(writer: ByteWriter, first: number, count: number): void {
    const before = this.#endOf(first - 1);
    for (let place = first; place < first + count; place += 1) {
      writer.u32(this.#endOf(place) - before);
    }
  }

  /** Whether this is one message with its body. */
  get #isValue(): boolean {
    return this.#ends === 0;
  }

  get #prefixStart(): number {
    if (!this.isLogged) return this.#start;
    return this.#start + loggedBytes(this.count) + (this.#isChecked ? CHECKSUM_BYTES : 0);
  }

  get #headStart(): number {
    return this.#prefixStart + VERSION_BYTES;
  }

  get #prefixEnd(): number {
    if (this.isLogged) return this.#end;
    return (this.#bodiesAt ??= headEnd(this.#bytes, this.#start + VERSION_BYTES));
  }

  get #prefixBytes(): number {
    return this.#prefixEnd - this.#prefixStart;
  }

  get #isChecked(): boolean {
    return this.isLogged && this.#bytes[this.#start] === CHECKED_VERSION;
  }

  /** Where the first body begins: in its command, or in these bytes. */
  get #firstBody(): number {
    if (this.isLogged) return u32At(this.#bytes, this.#start + OFFSET_AT);
    return this.#prefixEnd + (this.count === 1 ? 0 : this.count * END_BYTES);
  }

  /** Where a body ends, counted from where the first one begins. */
  #endOf(place: number): number {
    if (place < 0) return 0;
    if (this.#ends === 0) return this.#end - this.#prefixEnd;
    return u32At(this.#bytes, this.#ends + place * END_BYTES);
  }

  /** What holds the bodies, and where in it the first one begins. */
  #bodies(): Pick<ByteSlice, 'bytes' | 'start'> {
    const [command, start] = [this.#command, this.#firstBody];
    if (command === undefined) return { bytes: this.#bytes, start };
    if (command instanceof Uint8Array) return { bytes: command, start };
    const { entry } = this;
    assert(entry > 0, 'a page refers to entries of the log');
    if (!this.#isChecked) return { bytes: command.read(logIndex(entry)), start };
    const bytes = command.read(logIndex(entry), { from: start, to: start + this.sizeOf(0) });
    if (checksumOf(bytes, 0, bytes.length) !== u32At(this.#bytes, this.#start + CHECKSUM_AT)) {
      throw new StoreCorrupt(`a message in entry ${entry} of the log is not what was written`);
    }
    return { bytes, start: 0 };
  }

  #headReader(): ByteReader {
    return new ByteReader(this.#bytes, this.#headStart, this.#prefixEnd);
  }

  #view(): Buffer {
    return this.#bytes.subarray(this.#start, this.#end);
  }
}
