// Reads from the on-disk log: entry batches for replication and replay, and single commands for the state machine.
import { crc32 } from 'node:zlib';
import {
  EntryBatch,
  EntryType,
  RECORD_HEADER_BYTES,
  recordIndex,
  recordPayloadBytes,
  recordPayloadCrc,
  recordType,
} from '../core/entries.ts';
import type { LogIndex } from '../core/numbers.ts';
import type { BlockingFile, CommandPart } from '../ports.ts';
import { type LogDirectory, segmentName } from './directory.ts';
import { LogCorrupt, NotInLog, isOutOfDescriptors } from './errors.ts';
import type { FrameLocation, Run } from './frame-index.ts';
import { FRAME_HEADER_BYTES, claimedBytes, parseFrame, recordOffset } from './frame.ts';
import type { LogImage } from './log-image.ts';

/**
 * Frames up to this size are read in one call. For larger frames, the headers and the requested payload are read
 * separately.
 */
const READ_BYTES = 16_384;

/** Maximum number of segment files kept open. At the default sizes, this usually covers the whole log. */
const FILES_MAX = 16;

/**
 * Size limit of the frame header cache. The cache helps callers that read entries out of order and revisit the same
 * frames.
 */
const HEADERS_BYTES_MAX = 4_194_304;

/** Reads the entries in `runs`, up to `maxBytes` but at least one. Rejects with `LogCorrupt` if they are damaged. */
export async function readRuns(
  directory: LogDirectory,
  runs: readonly Run[],
  maxBytes: number,
): Promise<EntryBatch[]> {
  const batches: EntryBatch[] = [];
  let bytes = 0;
  for (const { segment, start, end, runs: spanned } of toSpans(runs)) {
    const data = Buffer.allocUnsafeSlow(end - start);
    const read = await directory.withFile(segmentName(segment), 'read', async (file) =>
      file.read(data, start),
    );
    for (const run of spanned) {
      const from = run.offset - start;
      const batch = parseRun(data.subarray(from, Math.min(from + run.bytes, read)), run).prefix(
        maxBytes - bytes,
      );
      if (batches.length > 0 && bytes + batch.byteLength > maxBytes) return batches;
      batches.push(batch);
      bytes += batch.byteLength;
      if (batch.last < run.through) return batches;
    }
  }
  return batches;
}

/** Neighboring frames of one segment. Light traffic leaves one entry per frame, and a read per frame would be slow. */
interface Span {
  readonly segment: number;
  readonly start: number;
  end: number;
  readonly runs: Run[];
}

/** Maximum size of a span with several frames. It includes their padding and any other frames between them. */
const SPAN_BYTES_MAX = 4_194_304;

function toSpans(runs: readonly Run[]): Span[] {
  const spans: Span[] = [];
  for (const run of runs) {
    const { segment, offset: start } = run;
    const [span, end] = [spans.at(-1), start + run.bytes];
    if (span?.segment === segment && end - span.start <= SPAN_BYTES_MAX) {
      span.end = end;
      span.runs.push(run);
    } else spans.push({ segment, start, end, runs: [run] });
  }
  return spans;
}

function parseRun(bytes: Buffer, run: Run): EntryBatch {
  const whole = bytes.length === run.bytes && claimedBytes(bytes, 0) === run.bytes;
  const frame = whole ? parseFrame(bytes) : undefined;
  const batch = frame === undefined ? undefined : decodeRun(bytes, frame.records, run);
  if (batch !== undefined) return batch;
  throw new LogCorrupt({
    file: segmentName(run.segment),
    offset: run.offset,
    index: run.from,
    why: 'the entries on disk do not match what was written',
  });
}

/** Extracts a range of entries from a frame. Avoids a copy if the frame contains nothing else. */
function decodeRun(frame: Buffer, records: number, run: Run): EntryBatch | undefined {
  const count = run.through - run.first + 1;
  if (run.record + count > records) return undefined;
  if (recordIndex(frame, recordOffset(run.record)) !== run.first) return undefined;
  if (count === records)
    return EntryBatch.decode(frame.subarray(recordOffset(0)), count)?.slice(run.from, run.through);
  const start = recordOffset(records) + payloadBytes(frame, 0, run.record);
  const end = start + payloadBytes(frame, run.record, run.record + count);
  const headers = recordOffset(run.record);
  const bytes = Buffer.concat([
    frame.subarray(headers, headers + count * RECORD_HEADER_BYTES),
    frame.subarray(start, end),
  ]);
  return EntryBatch.decode(bytes, count)?.slice(run.from, run.through);
}

function payloadBytes(frame: Buffer, from: number, to: number): number {
  let bytes = 0;
  for (let record = from; record < to; record += 1) {
    bytes += recordPayloadBytes(frame, recordOffset(record));
  }
  return bytes;
}

/** The verified headers of a frame. */
interface FrameHeaders extends Omit<FrameLocation, 'bytes'> {
  /** The frame header and the record headers. */
  readonly bytes: Buffer;
  /** Offset of each payload in the frame, followed by the end offset. */
  readonly starts: Uint32Array;
}

interface RecordLocation extends FrameLocation {
  readonly record: number;
}

/** Reads single commands synchronously, keeping recently used segment files open. */
export class CommandReader {
  readonly #directory: LogDirectory;
  readonly #image: LogImage;
  /** Open files by segment number, least recently used first. */
  readonly #files = new Map<number, BlockingFile>();
  /** The most recently used file, which needs no move within `#files`. */
  #newestFile: BlockingFile | undefined;
  /** Cached headers by the log index that the frame's first record has or would have, oldest first. */
  readonly #frames = new Map<number, FrameHeaders>();
  #headerBytes = 0;
  readonly #scratch = Buffer.allocUnsafeSlow(READ_BYTES);
  /** Number of valid bytes in `#scratch` after the last call to `#readHeaders`. */
  #scratched = 0;
  #closed = false;

  constructor(directory: LogDirectory, image: LogImage) {
    this.#directory = directory;
    this.#image = image;
  }

  /** See `LoggedCommands.read`. */
  read(index: LogIndex, part?: CommandPart): Buffer {
    const { compacted, last, index: frames } = this.#image;
    if (this.#closed || index <= compacted.index || index > last) throw new NotInLog(index);
    const location = frames.locationOf(index);
    const command = this.#command(index, location, part);
    if (command !== undefined) return command;
    // Clear the cache, in case the cached headers are the corrupt part.
    this.#forget();
    const why = 'the command on disk does not match what was written';
    throw new LogCorrupt({
      file: segmentName(location.segment),
      offset: location.offset,
      index,
      why,
    });
  }

  /**
   * Handles a rotation to `segment`. Closes the files of the `removed` segments, which are about to be deleted or
   * recycled.
   */
  handleRotation(segment: number, removed: readonly number[]): void {
    for (const each of removed) this.#close(each);
    this.#forget(removed);
    // Open the new segment now. If the process later runs out of file descriptors, the reader can close this file to
    // free a descriptor.
    if (this.#closed) return;
    try {
      this.#file(segment);
    } catch {
      // Ignore the error. The next read will try to open the file again.
    }
  }

  /** Closes all files. Later reads throw `NotInLog`. */
  close(): void {
    this.#closed = true;
    for (const segment of this.#files.keys()) this.#close(segment);
    this.#forget();
  }

  #command(index: LogIndex, location: RecordLocation, part?: CommandPart): Buffer | undefined {
    this.#scratched = 0;
    const headers = this.#headers(index - location.record, location);
    const { record } = location;
    if (headers === undefined || record + 1 >= headers.starts.length) return undefined;
    const { bytes, starts } = headers;
    const header = recordOffset(record);
    if (recordIndex(bytes, header) !== index || recordType(bytes, header) !== EntryType.command) {
      return undefined;
    }
    const length = recordPayloadBytes(bytes, header);
    const { from, to, aheadBytes = 0 } = part ?? { from: 0, to: length };
    if (to > length) return undefined;
    const start = (starts[record] ?? 0) + from;
    const read = Buffer.allocUnsafe(Math.min(to + aheadBytes, length) - from);
    if (start + read.length <= this.#scratched) this.#scratch.copy(read, 0, start);
    else if (!this.#fill(read, location, start)) return undefined;
    const isSound = part !== undefined || crc32(read) === recordPayloadCrc(bytes, header);
    return isSound ? read : undefined;
  }

  #headers(key: number, location: FrameLocation): FrameHeaders | undefined {
    const { segment, offset } = location;
    const known = this.#frames.get(key);
    if (known?.segment === segment && known.offset === offset) return known;
    const bytes = this.#readHeaders(location);
    const frame = bytes === undefined ? undefined : parseFrame(bytes);
    if (frame === undefined) return undefined;
    const starts = new Uint32Array(frame.records + 1);
    let start = recordOffset(frame.records);
    for (let record = 0; record < frame.records; record += 1) {
      starts[record] = start;
      start += recordPayloadBytes(frame.bytes, recordOffset(record));
    }
    starts[frame.records] = start;
    const headers = { segment, offset, bytes: frame.bytes, starts };
    // Two frames can have the same key if one of them starts with metadata records.
    this.#frames.delete(key);
    this.#frames.set(key, headers);
    this.#headerBytes += headers.bytes.length - (known?.bytes.length ?? 0);
    for (const [oldest, { bytes: kept }] of this.#frames) {
      if (this.#headerBytes <= HEADERS_BYTES_MAX || oldest === key) break;
      this.#frames.delete(oldest);
      this.#headerBytes -= kept.length;
    }
    return headers;
  }

  /** Evicts the cached headers of the given segments, or of all segments by default. */
  #forget(segments?: readonly number[]): void {
    for (const [key, { segment, bytes }] of this.#frames) {
      if (segments?.includes(segment) === false) continue;
      this.#frames.delete(key);
      this.#headerBytes -= bytes.length;
    }
  }

  /** Reads the frame header and all record headers, which share one checksum. */
  #readHeaders(location: FrameLocation): Buffer | undefined {
    const first = this.#scratch.subarray(0, Math.min(location.bytes, READ_BYTES));
    if (!this.#fill(first, location, 0) || claimedBytes(first, 0) !== location.bytes)
      return undefined;
    this.#scratched = first.length;
    const headers = Buffer.allocUnsafeSlow(recordOffset(first.readUInt32LE(16)));
    if (headers.length > location.bytes) return undefined;
    const copied = first.copy(headers);
    const isWhole =
      copied === headers.length || this.#fill(headers.subarray(copied), location, copied);
    return isWhole && headers.length > FRAME_HEADER_BYTES ? headers : undefined;
  }

  /** Fills `target` with bytes starting at offset `from` within the frame. */
  #fill(target: Buffer, { segment, offset }: FrameLocation, from: number): boolean {
    return this.#file(segment).readNow(target, offset + from) === target.length;
  }

  #file(segment: number): BlockingFile {
    const file = this.#files.get(segment) ?? this.#open(segment);
    if (file === this.#newestFile) return file;
    this.#newestFile = file;
    this.#files.delete(segment);
    this.#files.set(segment, file);
    if (this.#files.size > FILES_MAX) this.#closeOldest();
    return file;
  }

  #open(segment: number): BlockingFile {
    const { disk } = this.#directory;
    if (disk.openNow === undefined)
      throw new TypeError('Reading commands from the log requires a Disk that implements openNow.');
    const path = this.#directory.file(segmentName(segment));
    for (;;) {
      try {
        return disk.openNow(path);
      } catch (error) {
        if (!isOutOfDescriptors(error) || this.#files.size === 0) throw error;
        this.#closeOldest();
      }
    }
  }

  #closeOldest(): void {
    const [oldest] = this.#files.keys();
    if (oldest !== undefined) this.#close(oldest);
  }

  #close(segment: number): void {
    this.#files.get(segment)?.closeNow();
    this.#files.delete(segment);
  }
}
