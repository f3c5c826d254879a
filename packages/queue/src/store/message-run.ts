import type { ByteSlice } from '../bytes/byte-writer.ts';
import type { Message, MessageMeta } from '../message/message.ts';
import type { Records } from './records.ts';

/** Messages whose sequences follow each other, and which lie together: one at least. */
export class MessageRun {
  /** Sequence of the first message. */
  readonly sequence: number;
  readonly count: number;
  readonly records: Records;
  /** Where the first message lies among the records. */
  readonly first: number;

  constructor(sequence: number, records: Records, first = 0, count = records.count) {
    this.sequence = sequence;
    this.records = records;
    this.first = first;
    this.count = count;
  }

  /** Sequence of the last message. */
  get last(): number {
    return this.sequence + this.count - 1;
  }

  /** See `Records.isPlain`. */
  get isPlain(): boolean {
    return this.records.isPlain;
  }

  /** See `Records.isFree`. */
  get isFree(): boolean {
    return this.records.isFree;
  }

  /** The messages `from … through` of this run, which must have at least one of them. */
  within(from: number, through: number): MessageRun {
    const start = Math.max(from, this.sequence);
    const end = Math.min(through, this.last);
    if (start === this.sequence && end === this.last) return this;
    const first = this.first + start - this.sequence;
    return new MessageRun(start, this.records, first, end - start + 1);
  }

  get publishedAt(): number {
    return this.records.publishedAt;
  }

  /** Total size of all message bodies, in bytes. */
  get bodyBytes(): number {
    return this.sizes().reduce((sum, size) => sum + size, 0);
  }

  /** Size of each message's body, in bytes. */
  sizes(): number[] {
    return this.records.sizesOf(this.first, this.count);
  }

  addBodiesTo(bodies: ByteSlice[]): void {
    this.records.addBodiesTo(bodies, this.first, this.count);
  }

  /** The message with this sequence, which is one of them. */
  read(sequence = this.sequence): Message {
    return this.records.read(this.first + sequence - this.sequence, sequence);
  }

  /** All but the content of the message with this sequence, which is one of them. */
  readHead(sequence = this.sequence): MessageMeta {
    return this.records.readHead(this.first + sequence - this.sequence, sequence);
  }

  /** What the store has of a message when it lies alone on a page. */
  valueOf(sequence: number): Buffer {
    return this.records.valueOf(this.first + sequence - this.sequence);
  }

  /** Whether all messages of both runs are plain, and differ in nothing but their sequences and bodies. */
  isLike({ records: others }: MessageRun): boolean {
    const { records } = this;
    if (records === others) return records.isPlain;
    return records.isPlain && others.isPlain && isSame(records.prefix, others.prefix);
  }
}

function isSame(one: ByteSlice, other: ByteSlice): boolean {
  if (one.end - one.start !== other.end - other.start) return false;
  const offset = other.start - one.start;
  for (let at = one.start; at < one.end; at += 1) {
    if (one.bytes[at] !== other.bytes[at + offset]) return false;
  }
  return true;
}
