import { ByteCounter, ByteWriter } from '../bytes/byte-writer.ts';
import { END_BYTES } from '../message/message-encoding.ts';
import type { Lifetime, Said } from '../message/message.ts';
import { writePrefix } from '../store/message-record.ts';
import { Records, beginLogged, loggedBytes } from '../store/records.ts';

/** Records from here on have memory of their own, as runs have. */
const LARGE_BYTES = 4096;
const SLAB_BYTES_MIN = 1024;
/** A record that stays behind keeps at most this much alive; larger ones save no time. */
const SLAB_BYTES_MAX = 16_384;

/** A command that is being executed, as the log has it. */
export interface Origin {
  /** Its index. */
  readonly entry: number;
  readonly command: Buffer;
}

/** What is to be known of new messages: of one, or of a run. */
export interface Added {
  readonly said: Said;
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
export class MessageSlab {
  #slab: Buffer = Buffer.alloc(0);
  #used = 0;

  /** The records of new messages. */
  add({ said, lifetime, body, ends }: Added, { entry, command }: Origin): Records {
    const isOne = ends === undefined;
    const count = isOne ? 1 : ends.length / END_BYTES;
    const offset = offsetIn(command, body);
    const isThere = offset >= 0;
    const counter = new ByteCounter();
    writePrefix(counter, said, lifetime);
    const size = loggedBytes(count) + counter.size;
    const isShared = isOne && size < LARGE_BYTES;
    const bytes = isShared ? this.#room(size) : Buffer.allocUnsafe(size);
    const start = isShared ? this.#used - size : 0;
    const writer = new ByteWriter(bytes, start);
    beginLogged(writer, isThere ? entry : 0, isThere ? offset : 0);
    if (isOne) writer.u32(body.length);
    else writer.bytes(ends);
    writePrefix(writer, said, lifetime);
    const slice = { bytes, start, end: start + size };
    return new Records(slice, count, isThere ? command : body);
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
