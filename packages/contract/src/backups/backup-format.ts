import * as z from 'zod';
import { crc32 } from '../crc32/index.ts';
import { anyString } from '../schemas/fields.ts';

/**
 * Version of the backup format. A backup is a byte stream with big-endian integers:
 *
 *     start    magic "RRMQBKUP" | u32 header length | header, JSON in UTF-8 | u32 crc32 of the header
 *     chunk    u32 length, not 0 | u32 crc32 of the bytes | bytes              repeated as needed
 *     trailer  u32 0 | u32 crc32 of the fields below | u32 chunk count | u64 total chunk bytes | SHA-256
 *
 * The SHA-256 covers everything before the trailer. A truncated stream has no trailer, and nothing may follow the
 * trailer. Callers compute the SHA-256, because this module does no I/O or cryptography. The queue package defines the
 * contents of the chunks.
 */
export const BACKUP_FORMAT = 1;

export const BACKUP_MEDIA_TYPE = 'application/vnd.rrmq.backup';

/**
 * Maximum chunk size. The limit is four times the size of the chunks that nodes write, and a chunk this large is still
 * cheap to buffer.
 */
export const BACKUP_CHUNK_BYTES_MAX = 1024 * 1024;

/** Maximum header size, about a hundred times the size of a typical header. */
const BACKUP_HEADER_BYTES_MAX = 64 * 1024;

const BACKUP_MAGIC = new TextEncoder().encode('RRMQBKUP');

/** Size of the magic bytes and the header length. */
const START_FIXED_BYTES = 12;

/** Size of a chunk's length and checksum fields. */
const CHUNK_HEAD_BYTES = 8;

const TRAILER_BYTES = 52;

/** The JSON header at the start of a backup. */
const backupHeaderSchema = z.object({
  format: z.literal(BACKUP_FORMAT),
  /** ID of the cluster that the backup was taken from. */
  clusterId: anyString,
  /**
   * Index of the last log entry in the backup. `at` is the time of that entry, in milliseconds since the Unix epoch.
   */
  index: z.number().int().min(0),
  at: z.number().int().min(0),
  /** RFC 3339 timestamp from the clock of the node that wrote the backup. */
  createdAt: anyString,
  /** RRMQ version that wrote the backup. */
  version: anyString,
});

export type BackupHeader = z.infer<typeof backupHeaderSchema>;

/** The totals and checksum at the end of a backup. */
export interface BackupTrailer {
  readonly chunks: number;
  /** Total size of all chunks, excluding their length and checksum fields. */
  readonly bytes: number;
  /** Checksum as 64 hex digits. */
  readonly sha256: string;
}

/** Encodes the magic bytes and header that start a backup. */
export function encodeBackupStart(header: BackupHeader): Uint8Array {
  const json = new TextEncoder().encode(JSON.stringify(header));
  const start = new Uint8Array(START_FIXED_BYTES + json.length + 4);
  const view = viewOf(start);
  start.set(BACKUP_MAGIC);
  view.setUint32(BACKUP_MAGIC.length, json.length);
  start.set(json, START_FIXED_BYTES);
  view.setUint32(START_FIXED_BYTES + json.length, crc32(json));
  return start;
}

/** Encodes the length and checksum that precede a chunk. The chunk must be 1 to `BACKUP_CHUNK_BYTES_MAX` bytes. */
export function encodeBackupChunkHead(chunk: Uint8Array): Uint8Array {
  return encodeChunkHead(chunk, crc32(chunk));
}

/** Works like `encodeBackupChunkHead`, for a caller that has zlib's faster `crc32`. */
export function encodeChunkHead(chunk: Uint8Array, checksum: number): Uint8Array {
  if (chunk.length === 0 || chunk.length > BACKUP_CHUNK_BYTES_MAX) {
    throw new RangeError(
      `A backup chunk must be 1 to ${BACKUP_CHUNK_BYTES_MAX} bytes, but this one is ${chunk.length}.`,
    );
  }
  const head = new Uint8Array(CHUNK_HEAD_BYTES);
  const view = viewOf(head);
  view.setUint32(0, chunk.length);
  view.setUint32(4, checksum);
  return head;
}

export function encodeBackupTrailer({ chunks, bytes, sha256 }: BackupTrailer): Uint8Array {
  const trailer = new Uint8Array(TRAILER_BYTES);
  const view = viewOf(trailer);
  view.setUint32(8, chunks);
  view.setUint32(12, Math.floor(bytes / 2 ** 32));
  view.setUint32(16, bytes >>> 0);
  for (let i = 0; i < 32; i++)
    trailer[20 + i] = Number.parseInt(sha256.slice(2 * i, 2 * i + 2), 16);
  view.setUint32(4, crc32(trailer.subarray(8)));
  return trailer;
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/**
 * Thrown when a backup is corrupt or incomplete. The error message gives the problem and the byte offset where it was
 * found.
 */
export class BackupMalformed extends Error {
  override readonly name = 'BackupMalformed';
}

/** A decoded part of a backup. `raw` holds the part's original bytes, which the caller adds to the SHA-256. */
export type BackupPart =
  | { readonly kind: 'header'; readonly header: BackupHeader; readonly raw: Uint8Array }
  | { readonly kind: 'chunk'; readonly bytes: Uint8Array; readonly raw: Uint8Array }
  | { readonly kind: 'trailer'; readonly trailer: BackupTrailer };

/** Either a decoded part and the part's length, or the number of bytes needed before decoding can continue. */
type Step = { readonly part: BackupPart; readonly length: number } | { readonly need: number };

/**
 * Decodes a backup incrementally from input split at any boundary. It verifies the order of the parts, every CRC and
 * the totals in the trailer. The caller must verify the SHA-256. At most one chunk is buffered.
 */
export class BackupDecoder {
  #pieces: Uint8Array[] = [];
  #bufferedBytes = 0;
  #neededBytes = START_FIXED_BYTES;
  #expected: 'start' | 'frame' | 'nothing' = 'start';
  /** Stream offset of the next part. */
  #position = 0;
  #chunks = 0;
  #bytes = 0;

  /**
   * Yields each part that `bytes` completes. The caller must not modify `bytes` until that buffer has been fully
   * decoded.
   * @throws {BackupMalformed}
   */
  *push(bytes: Uint8Array): Generator<BackupPart, void, undefined> {
    if (bytes.length === 0) return;
    if (this.#expected === 'nothing')
      throw this.#malformed('there is extra data after the trailer');
    this.#pieces.push(bytes);
    this.#bufferedBytes += bytes.length;
    while (this.#bufferedBytes >= this.#neededBytes) {
      const buffered = joined(this.#pieces, this.#bufferedBytes);
      const step = this.#step(buffered);
      this.#pieces = [buffered];
      if ('need' in step) {
        this.#neededBytes = step.need;
      } else {
        this.#advance(buffered, step.length);
        yield step.part;
      }
    }
  }

  /**
   * Signals the end of the stream.
   * @throws {BackupMalformed} if the trailer is missing.
   */
  end(): void {
    if (this.#expected === 'nothing') return;
    const received = this.#position + this.#bufferedBytes;
    const buffered = joined(this.#pieces, this.#bufferedBytes);
    const matchesMagic = buffered.every(
      (byte, at) => at >= BACKUP_MAGIC.length || byte === BACKUP_MAGIC[at],
    );
    if (this.#expected === 'start' && !matchesMagic)
      throw this.#malformed('it is not an RRMQ backup, or it is still compressed');
    throw new BackupMalformed(`it is truncated after ${received} bytes and has no trailer`);
  }

  #advance(buffered: Uint8Array, length: number): void {
    const rest = buffered.subarray(length);
    this.#position += length;
    this.#pieces = rest.length === 0 ? [] : [rest];
    this.#bufferedBytes = rest.length;
    this.#neededBytes = CHUNK_HEAD_BYTES;
    if (this.#expected !== 'nothing') return;
    this.#neededBytes = Number.POSITIVE_INFINITY;
    if (rest.length > 0) throw this.#malformed('there is extra data after the trailer');
  }

  #step(buffered: Uint8Array): Step {
    if (this.#expected === 'start') return this.#start(buffered);
    return viewOf(buffered).getUint32(0) === 0 ? this.#trailer(buffered) : this.#chunk(buffered);
  }

  #start(buffered: Uint8Array): Step {
    if (BACKUP_MAGIC.some((byte, i) => buffered[i] !== byte))
      throw this.#malformed('it is not an RRMQ backup, or it is still compressed');
    const view = viewOf(buffered);
    const jsonLength = view.getUint32(BACKUP_MAGIC.length);
    if (jsonLength > BACKUP_HEADER_BYTES_MAX) throw this.#malformed('the header is too long');
    const end = START_FIXED_BYTES + jsonLength;
    if (buffered.length < end + 4) return { need: end + 4 };
    const json = buffered.subarray(START_FIXED_BYTES, end);
    if (crc32(json) !== view.getUint32(end))
      throw this.#malformed('the header checksum does not match');
    const header = parseHeader(json);
    if (header === undefined)
      throw this.#malformed('the header format is not supported by this version');
    this.#expected = 'frame';
    return {
      part: { kind: 'header', header, raw: buffered.subarray(0, end + 4) },
      length: end + 4,
    };
  }

  #chunk(buffered: Uint8Array): Step {
    const view = viewOf(buffered);
    const end = CHUNK_HEAD_BYTES + view.getUint32(0);
    if (end > CHUNK_HEAD_BYTES + BACKUP_CHUNK_BYTES_MAX)
      throw this.#malformed('a chunk is too long');
    if (buffered.length < end) return { need: end };
    const bytes = buffered.subarray(CHUNK_HEAD_BYTES, end);
    if (crc32(bytes) !== view.getUint32(4))
      throw this.#malformed('a chunk checksum does not match');
    this.#chunks++;
    this.#bytes += bytes.length;
    return { part: { kind: 'chunk', bytes, raw: buffered.subarray(0, end) }, length: end };
  }

  #trailer(buffered: Uint8Array): Step {
    if (buffered.length < TRAILER_BYTES) return { need: TRAILER_BYTES };
    const view = viewOf(buffered);
    const checked = buffered.subarray(8, TRAILER_BYTES);
    if (crc32(checked) !== view.getUint32(4))
      throw this.#malformed('the trailer checksum does not match');
    const chunks = view.getUint32(8);
    const bytes = view.getUint32(12) * 2 ** 32 + view.getUint32(16);
    if (chunks !== this.#chunks || bytes !== this.#bytes) {
      throw this.#malformed('chunks are missing or belong to a different backup');
    }
    this.#expected = 'nothing';
    const sha256 = hexOf(buffered.subarray(20, TRAILER_BYTES));
    return {
      part: { kind: 'trailer', trailer: { chunks, bytes, sha256 } },
      length: TRAILER_BYTES,
    };
  }

  #malformed(what: string): BackupMalformed {
    return new BackupMalformed(`${what} (at byte ${this.#position})`);
  }
}

function parseHeader(json: Uint8Array): BackupHeader | undefined {
  try {
    const text = new TextDecoder('utf-8', { fatal: true }).decode(json);
    return backupHeaderSchema.safeParse(JSON.parse(text)).data;
  } catch {
    return undefined;
  }
}

function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

function joined(pieces: readonly Uint8Array[], length: number): Uint8Array {
  const [first] = pieces;
  if (pieces.length === 1 && first !== undefined) return first;
  const all = new Uint8Array(length);
  let end = 0;
  for (const piece of pieces) {
    all.set(piece, end);
    end += piece.length;
  }
  return all;
}
