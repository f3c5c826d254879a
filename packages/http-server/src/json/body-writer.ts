import type { DeliveryRun } from '@rrmq/queue/internal';
import { BodyPieces } from '../replies/reply.ts';

/** Ranges of this size or more are sent from their own buffer, because a copy costs more than a separate write. */
const REFERENCED_BYTES_MIN = 4096;

/** Size of the first chunk. It holds a typical single message, and it comes from Node's buffer pool. */
const CHUNK_BYTES_MIN = 2048;

/** Maximum size of a chunk. The allocator reuses blocks of this size, whereas larger blocks cause page faults. */
const CHUNK_BYTES_MAX = 65_536;

/** A UTF-16 code unit takes at most this many bytes in UTF-8. */
const UTF8_BYTES_MAX = 3;

/** The buffers that a response in transit keeps in memory may be at most this many times the size of the response. */
const RETAINED_FACTOR_MAX = 2;

const EMPTY = Buffer.alloc(0);

/** Builds a response body as a list of buffers. Small parts are copied into shared chunks, and large parts are not copied. */
export class BodyWriter {
  readonly #pieces: Buffer[] = [];
  #chunk: Buffer = EMPTY;
  /** The bytes of `#chunk` from `#start` to `#end` are written, but they are not in `#pieces` yet. */
  #start = 0;
  #end = 0;

  byte(byte: number): this {
    this.#reserve(1);
    this.#chunk[this.#end] = byte;
    this.#end += 1;
    return this;
  }

  /** Appends text as UTF-8. */
  text(text: string): this {
    const bytesMax = text.length * UTF8_BYTES_MAX;
    if (bytesMax > CHUNK_BYTES_MAX) return this.#refer(Buffer.from(text));
    // Measuring the text is slow, so it is measured only if it might not fit.
    if (this.#end + bytesMax > this.#chunk.length) this.#reserve(Buffer.byteLength(text));
    this.#end += this.#chunk.write(text, this.#end);
    return this;
  }

  /** Appends the base64 encoding of `bytes`. */
  base64(bytes: Buffer): this {
    const text = bytes.toString('base64');
    if (text.length > CHUNK_BYTES_MAX) return this.#refer(Buffer.from(text, 'latin1'));
    this.#reserve(text.length);
    this.#end += this.#chunk.write(text, this.#end, 'latin1');
    return this;
  }

  /** Appends the bytes from `start` (inclusive) to `end` (exclusive). They must not change until the response is sent. */
  bytes(bytes: Buffer, start: number, end: number): this {
    if (end - start >= REFERENCED_BYTES_MIN) return this.#refer(bytes.subarray(start, end));
    this.#reserve(end - start);
    this.#end += bytes.copy(this.#chunk, this.#end, start, end);
    return this;
  }

  /** Appends several ranges. Ranges that are adjacent in one buffer are appended as one. */
  slices(slices: DeliveryRun['bodies']): this {
    let from: number | undefined;
    for (let index = 0; index < slices.length; index += 1) {
      const slice = slices[index];
      const next = slices[index + 1];
      if (slice === undefined) break;
      from ??= slice.start;
      if (next?.bytes === slice.bytes && next.start === slice.end) continue;
      this.bytes(slice.bytes, from, slice.end);
      from = undefined;
    }
    return this;
  }

  finish(): readonly Buffer[] {
    this.#cut();
    return this.#pieces;
  }

  #refer(piece: Buffer): this {
    this.#cut();
    this.#pieces.push(piece);
    return this;
  }

  #reserve(bytes: number): void {
    if (this.#end + bytes <= this.#chunk.length) return;
    this.#cut();
    const doubled = Math.min(2 * this.#chunk.length, CHUNK_BYTES_MAX);
    this.#chunk = Buffer.allocUnsafe(Math.max(doubled, bytes, CHUNK_BYTES_MIN));
    this.#start = 0;
    this.#end = 0;
  }

  #cut(): void {
    if (this.#end > this.#start) this.#pieces.push(this.#chunk.subarray(this.#start, this.#end));
    this.#start = this.#end;
  }
}

/**
 * Combines buffers into a response body, without copying if possible. Buffers that are small slices of much larger
 * buffers are copied, so that a slow client does not keep the larger buffers in memory.
 */
export function combinePieces(pieces: readonly Buffer[]): Buffer | BodyPieces {
  const retained = new Set<ArrayBufferLike>();
  let [length, retainedBytes] = [0, 0];
  for (const piece of pieces) {
    length += piece.length;
    if (!retained.has(piece.buffer)) retainedBytes += piece.buffer.byteLength;
    retained.add(piece.buffer);
  }
  return retainedBytes <= length * RETAINED_FACTOR_MAX + CHUNK_BYTES_MAX
    ? new BodyPieces(pieces, length)
    : Buffer.concat(pieces, length);
}
