import { ByteCounter, ByteWriter } from '../bytes/byte-writer.ts';
import { END_BYTES } from '../message/message-encoding.ts';
import type { Lifetime, MessageFields } from '../message/message.ts';
import { BLOCK_MESSAGES, MessageBlock, blockOf } from '../store/message-block.ts';
import {
  MessageRun,
  type RunBytes,
  beginLogged,
  loggedBytes,
  writePrefix,
} from '../store/message-run.ts';

/**
 * Messages that are in memory, by sequence. They are grouped in the same blocks as in the store: a block is one
 * entry of a map, which is most of what an entry for each message would cost.
 */
export class RecentMessages {
  readonly #slab = new MessageSlab();
  /** By their first sequences, ascending. None is empty. */
  readonly #blocks = new Map<number, MessageBlock>();

  /** Adds the newest messages, the first of which has this sequence: see `MessageSlab.add`. */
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

  /** Removes messages `first … last`, as far as they are there. */
  delete(first: number, last: number): void {
    for (let start = blockOf(first); start <= last; start += BLOCK_MESSAGES) {
      const block = this.#blocks.get(start);
      block?.delete(first, last);
      if (block?.isEmpty === true) this.#drop(start);
    }
  }

  /** Removes all messages up to this one. */
  deleteThrough(sequence: number): void {
    for (const [start, block] of this.#blocks) {
      if (start > sequence) return;
      block.delete(start, sequence);
      if (block.isEmpty) this.#drop(start);
    }
  }

  /** The first of the messages `from … through` that lie together. */
  first(from: number, through: number): MessageRun | undefined {
    if (from > through) return undefined;
    let start = blockOf(from);
    // Looks for blocks one by one, as many as there are, and then at the blocks themselves.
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

  /** The messages behind this one, in ascending order; a run for each block at least. */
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

/** Records from here on have memory of their own, as runs have. */
const LARGE_BYTES = 4096;
const SLAB_BYTES_MIN = 1024;
/** A record that stays behind keeps at most this much alive; larger ones save no time. */
const SLAB_BYTES_MAX = 16_384;

/** A command that is being applied, as the log has it. */
export interface Origin {
  readonly index: number;
  readonly command: Buffer;
}

/** One new message, or a run. */
export interface Added {
  readonly fields: MessageFields;
  readonly lifetime: Lifetime;
  /** The body, or all bodies of a run. */
  readonly body: Buffer;
  /** Where each body of a run ends: see `NewRun`. */
  readonly ends?: Buffer;
}

/**
 * Makes the records of new messages, as their page in the store will have them: so they are encoded once, and a flush
 * copies many at a time. Bodies stay in the command. Small records share slabs, which is five times as fast as a buffer each;
 * slabs are shared with nothing else (as those of Node's pool are), so that a first-in first-out topic frees them one by one.
 */
class MessageSlab {
  #slab: Buffer = Buffer.alloc(0);
  #used = 0;

  add({ fields, lifetime, body, ends }: Added, { index, command }: Origin): RunBytes {
    const isOne = ends === undefined;
    const count = isOne ? 1 : ends.length / END_BYTES;
    const offset = offsetIn(command, body);
    const isThere = offset >= 0;
    const counter = new ByteCounter();
    writePrefix(counter, fields, lifetime);
    const size = loggedBytes(count) + counter.size;
    const isShared = isOne && size < LARGE_BYTES;
    const bytes = isShared ? this.#room(size) : Buffer.allocUnsafe(size);
    const start = isShared ? this.#used - size : 0;
    const writer = new ByteWriter(bytes, start);
    beginLogged(writer, isThere ? index : 0, isThere ? offset : 0);
    if (isOne) writer.u32(body.length);
    else writer.bytes(ends);
    writePrefix(writer, fields, lifetime);
    return { bytes, start, end: start + size, count, command: isThere ? command : body };
  }

  /** Begins with a small slab again. */
  reset(): void {
    this.#slab = Buffer.alloc(0);
    this.#used = 0;
  }

  /** The slab with so many bytes more in use. */
  #room(size: number): Buffer {
    if (this.#used + size > this.#slab.length) {
      const doubled = Math.max(this.#slab.length * 2, SLAB_BYTES_MIN, size);
      this.#slab = Buffer.allocUnsafeSlow(Math.min(doubled, SLAB_BYTES_MAX));
      this.#used = 0;
    }
    this.#used += size;
    return this.#slab;
  }
}

/** Where bytes lie in a command that are a view into it; -1: they lie elsewhere. */
function offsetIn(command: Buffer, bytes: Buffer): number {
  if (bytes.buffer !== command.buffer) return -1;
  const offset = bytes.byteOffset - command.byteOffset;
  return offset <= command.length ? offset : -1;
}
