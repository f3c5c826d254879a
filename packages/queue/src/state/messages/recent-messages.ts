import { type BytePiece, ByteWriter, viewOf } from '../../bytes/byte-writer.ts';
import type { IncomingMessage } from '../../message/incoming-message.ts';
import { headBytesMax } from '../../message/message-encoding.ts';
import type { Lifetime } from '../../message/message.ts';
import { END_BYTES } from '../../message/new-run.ts';
import { BLOCK_MESSAGES, MessageBlock, blockOf } from '../../store/message-block.ts';
import {
  MessageRun,
  type RunBytes,
  beginLogged,
  loggedBytes,
  writePrefix,
} from '../../store/message-run.ts';
import { VERSION_BYTES } from '../../store/sealing.ts';

/**
 * The messages that are in memory, grouped into the same blocks as in the store. One map entry per block is much
 * cheaper than one entry per message.
 */
export class RecentMessages {
  readonly #slab = new MessageSlab();
  /** The nonempty blocks, keyed by their first sequence in ascending order. */
  readonly #blocks = new Map<number, MessageBlock>();

  /** Appends new messages starting at `sequence`, and returns them as a batch. */
  add(sequence: number, added: Added, origin: Origin): MessageRun {
    const run = new MessageRun(sequence, this.#slab.add(added, origin));
    for (let from = sequence; from <= run.last;) {
      const start = blockOf(from);
      const end = start + BLOCK_MESSAGES;
      this.#blockAt(start).put(run.within(from, end - 1));
      from = end;
    }
    return run;
  }

  find(sequence: number): MessageRun | undefined {
    return this.#blocks.get(blockOf(sequence))?.find(sequence)?.within(sequence);
  }

  /** Removes any messages with sequences from `first` to `last`, inclusive. */
  delete(first: number, last: number): void {
    for (let start = blockOf(first); start <= last; start += BLOCK_MESSAGES) {
      const block = this.#blocks.get(start);
      block?.delete(first, last);
      if (block?.isEmpty === true) this.#drop(start);
    }
  }

  /** Removes all messages up to and including `sequence`. */
  deleteThrough(sequence: number): void {
    for (const [start, block] of this.#blocks) {
      if (start > sequence) return;
      block.delete(start, sequence);
      if (block.isEmpty) this.#drop(start);
    }
  }

  /** Returns the first batch of messages between `from` and `through`. */
  first(from: number, through: number): MessageRun | undefined {
    if (from > through) return undefined;
    let start = blockOf(from);
    // Look up consecutive blocks first. Once the number of lookups exceeds the size of the map, a full scan is cheaper.
    for (let left = this.#blocks.size; left >= 0; left -= 1, start += BLOCK_MESSAGES) {
      if (start > through) return undefined;
      const run = this.#blocks.get(start)?.after(from);
      if (run !== undefined) return run.sequence > through ? undefined : run.within(from, through);
    }
    for (const [next, block] of this.#blocks) {
      if (next > through) return undefined;
      const run = next >= start ? block.after(from) : undefined;
      if (run !== undefined) return run.sequence > through ? undefined : run.within(from, through);
    }
    return undefined;
  }

  /** Yields the messages after `sequence` in ascending order, as batches that never span two blocks. */
  *after(sequence: number): Generator<MessageRun> {
    for (const block of this.#blocks.values()) {
      for (const run of block.runs) {
        if (run.last > sequence) yield run.within(sequence + 1, run.last);
      }
    }
  }

  #blockAt(start: number): MessageBlock {
    const known = this.#blocks.get(start);
    if (known !== undefined) return known;
    const block = new MessageBlock();
    this.#blocks.set(start, block);
    return block;
  }

  #drop(start: number): void {
    this.#blocks.delete(start);
    if (this.#blocks.size === 0) this.#slab.reset();
  }
}

/** A record of at least this size gets its own buffer instead of sharing a slab. Batches always get their own buffer. */
const LARGE_BYTES = 4096;
const SLAB_BYTES_MIN = 1024;
/**
 * Maximum slab size. This size limits the memory that one long-lived record can retain, and larger slabs are not
 * faster.
 */
const SLAB_BYTES_MAX = 16_384;

/** The log index and bytes of the command that is being applied. */
export interface Origin {
  readonly index: number;
  readonly command: Buffer;
}

/** A new message or batch of messages. */
export interface Added {
  /** For a batch, the body of this message is the concatenation of all bodies. */
  readonly message: IncomingMessage;
  readonly lifetime: Lifetime;
  /** For a batch, the end offset of each body. See `NewRun`. */
  readonly ends?: Buffer;
}

/**
 * Encodes new messages in the format used on a page, so that they are encoded only once and a flush can copy them in
 * bulk. Bodies stay in the command's buffer. Small records share larger buffers called *slabs*, which is five times
 * faster than allocating a buffer per record. Unlike Node's buffer pool, the slabs hold no unrelated data, so a FIFO
 * topic frees its slabs in order.
 */
class MessageSlab {
  #slab: Buffer = Buffer.alloc(0);
  #used = 0;

  add({ message, lifetime, ends }: Added, { index, command }: Origin): RunBytes {
    const { body } = message;
    const isOne = ends === undefined;
    const count = isOne ? 1 : ends.length / END_BYTES;
    const offset = offsetIn(command, body);
    const isInCommand = offset >= 0;
    const sizeMax = loggedBytes(count) + VERSION_BYTES + headBytesMax(message);
    const isShared = isOne && sizeMax < LARGE_BYTES;
    const bytes = isShared ? this.#slabWithSpace(sizeMax) : Buffer.allocUnsafe(sizeMax);
    const start = isShared ? this.#used : 0;
    const writer = new ByteWriter(bytes, start);
    beginLogged(writer, isInCommand ? index : 0, isInCommand ? offset : 0);
    if (isOne) writer.u32(body.length);
    else writer.bytes(ends);
    writePrefix(writer, message, lifetime);
    const end = writer.at;
    if (isShared) this.#used = end;
    return { bytes, start, end, count, command: isInCommand ? command : viewOf(body) };
  }

  /** Drops the current slab, so that the next slab is small again. */
  reset(): void {
    this.#slab = Buffer.alloc(0);
    this.#used = 0;
  }

  /** Returns a slab that has at least `size` unused bytes. */
  #slabWithSpace(size: number): Buffer {
    if (this.#used + size > this.#slab.length) {
      const doubled = Math.max(this.#slab.length * 2, SLAB_BYTES_MIN, size);
      this.#slab = Buffer.allocUnsafeSlow(Math.min(doubled, SLAB_BYTES_MAX));
      this.#used = 0;
    }
    return this.#slab;
  }
}

/**
 * Returns the offset of a body within `command`, or -1 if the body is not part of that command. A copied body can be
 * the command's neighbor in Node's buffer pool.
 */
function offsetIn(command: Buffer, { bytes, start, length }: BytePiece): number {
  if (bytes === command) return start;
  if (bytes.buffer !== command.buffer) return -1;
  const offset = bytes.byteOffset + start - command.byteOffset;
  return offset >= 0 && offset + length <= command.length ? offset : -1;
}
