// Appends frames durably, rotates segments, and measures write latency.
import { AssertionFailed, assert } from '../core/assert.ts';
import type { BallastFile } from './ballast-file.ts';
import { type Compaction, type CompactionPlan, heldSegment } from './compaction.ts';
import type { LogDirectory, SpareSegment } from './directory.ts';
import { codeOf, isDiskFull } from './errors.ts';
import {
  FrameBuilder,
  type Pending,
  extendIntoNextBlock,
  measure,
  measureAll,
} from './frame-builder.ts';
import { type Frame, pageAligned, recordOffset } from './frame.ts';
import type { LogImage } from './log-image.ts';
import type { LogOptions } from './log-options.ts';
import type { SegmentHeader } from './segment-header.ts';
import {
  Growth,
  type OpenSegment,
  advanced,
  bytesToHold,
  frameFits,
  sizeAfter,
  usePrepared,
} from './segment.ts';

/**
 * Maximum frame size, unless a single item is larger. At this size, writes are limited by disk throughput rather than
 * latency, and reading a whole frame to get one entry is still cheap.
 */
const FRAME_BYTES_MAX = 1_048_576;

interface WriterOptions extends Pick<LogOptions, 'lacksRoom' | 'newSalt' | 'onFailure'> {
  readonly directory: LogDirectory;
  readonly image: LogImage;
  readonly segment: OpenSegment;
  readonly spare: SpareSegment;
  readonly ballast: BallastFile;
  readonly compaction: Compaction;
  readonly times: WriteTimes;
  /** Maximum segment size, unless a single frame is larger. */
  readonly segmentBytes: number;
  /** Disk space that a new segment uses initially. */
  readonly smallBytes: number;
}

/** A durable frame, and the size of the segment file after the frame was written. */
interface Written {
  readonly frame: Frame;
  readonly size: number;
}

/**
 * Writes submitted items in order, one frame at a time. Items that arrive during a write form the next frame (group
 * commit).
 *
 * After the first error, the writer stops writing and reports nothing more as durable. A failed sync leaves the disk in
 * an unknown state, and a retry could falsely report success.
 */
export class LogWriter {
  readonly #options: WriterOptions;
  readonly #image: LogImage;
  readonly #builder: FrameBuilder;
  readonly #growth = new Growth();
  #segment: OpenSegment;
  /** An idle frame that startup has copied no longer has its own block, so it does not count. */
  #hasWritten = false;
  #queue: Pending[] = [];
  #writing: Promise<void> | undefined;
  #state: 'open' | 'closing' | 'failed' = 'open';

  constructor(options: WriterOptions) {
    this.#options = options;
    this.#image = options.image;
    this.#segment = options.segment;
    this.#builder = new FrameBuilder(options.image.groupId);
  }

  /** Bytes that fit in the current segment file without growing it. */
  get remainingBytes(): number {
    return this.#segment.bytes - this.#segment.offset;
  }

  /** Sequence number of the last durable frame. */
  get lastSequence(): number {
    return this.#segment.end.sequence;
  }

  /** Queues an item. After a failure or `close`, the item is dropped and its `done` callback is never called. */
  submit(pending: Pending): void {
    if (this.#state !== 'open') return;
    this.#queue.push(pending);
    this.#writing ??= this.#writeAll();
  }

  /**
   * Appends an idle record, so that the final frame holds no data. Recovery can then discard a damaged final frame
   * without losing anything. After that, compacts the log if a peer or reader has stopped needing old segments.
   */
  markIdle(): void {
    if (this.#writing !== undefined) return;
    if (!this.#image.endsIdle || !this.#hasWritten)
      this.submit({ kind: 'idle', done: () => undefined });
    else if (this.#options.compaction.wantsEarlyRotation)
      this.submit({ kind: 'less-needed', done: () => undefined });
  }

  /**
   * Waits for the write in flight and closes the segment. A clean close first writes all queued items, and then a
   * clean-shutdown record in a separate frame.
   */
  async close(clean: boolean): Promise<void> {
    if (clean) this.submit({ kind: 'clean-shutdown', done: () => undefined });
    else this.#queue = [];
    if (this.#state === 'open') this.#state = 'closing';
    await this.#writing;
    await this.#segment.file.close();
  }

  /**
   * Drains the queue. An exception from a `done` callback is deliberately not caught, so that the exception crashes the
   * process.
   */
  async #writeAll(): Promise<void> {
    while (this.#queue.length > 0 && this.#state !== 'failed') {
      const items = this.#take();
      const written = await this.#persist(items);
      if (!written) return;
      for (const { done } of items) done();
      if (items.some(mayFreeSegments))
        await this.#compactSoon().catch((error: unknown) => this.#fail(error));
    }
    this.#writing = undefined;
  }

  /** Takes the items for the next frame, always at least one. A clean-shutdown record gets a separate frame. */
  #take(): Pending[] {
    let bytes = 0;
    let count = 0;
    for (const item of this.#queue) {
      const { records, payloadBytes } = measure(item);
      bytes += recordOffset(records) + payloadBytes;
      const alone = item.kind === 'clean-shutdown';
      if (count > 0 && (alone || bytes > FRAME_BYTES_MAX)) break;
      count += 1;
    }
    if (count < this.#queue.length) return this.#queue.splice(0, count);
    const all = this.#queue;
    this.#queue = [];
    return all;
  }

  /** Writes the items as one frame. Returns false if the write failed. */
  async #persist(items: readonly Pending[]): Promise<boolean> {
    const { records, payloadBytes } = measureAll(items);
    if (records === 0) return true;
    const finished = this.#options.times.start();
    let written: Written;
    try {
      written = await this.#append(items, recordOffset(records) + payloadBytes);
    } catch (error) {
      this.#fail(error);
      return false;
    }
    finished();
    this.#note(written);
    return true;
  }

  /**
   * Starts a new segment early if that frees enough space. A disk-full error is ignored, because the current segment is
   * still usable.
   */
  async #compactSoon(): Promise<void> {
    if (!this.#options.compaction.wantsEarlyRotation && !this.#rotationFreesSpace()) return;
    await this.#rotate(0, async (begin) => begin().catch(ignoreDiskFull));
  }

  /** Checks whether the log is short of disk space and starting a new segment would increase the free space. */
  #rotationFreesSpace(): boolean {
    const { compaction, lacksRoom, smallBytes } = this.#options;
    const costBytes = this.remainingBytes + smallBytes;
    return lacksRoom?.() === true && compaction.freedBytes(this.#plan().plan) > costBytes;
  }

  async #append(items: readonly Pending[], bytes: number): Promise<Written> {
    if (!frameFits(this.#segment, bytes)) await this.#rotateUsingBallast(bytes);
    try {
      // The extension may exceed the segment's size limit, by one block at most.
      const extended = extendIntoNextBlock(items, this.#segment.offset);
      const extraBytes = extended === items ? 0 : measureAll(extended).payloadBytes;
      return await this.#write(extended, bytes + extraBytes);
    } catch (error) {
      if (!(await this.#canRetryInNewSegment(error, bytes))) throw error;
      // Rewrite the frame in a new segment. The new segment's header invalidates the failed write, which was never
      // acknowledged.
      await this.#rotateUsingBallast(bytes);
      return this.#write(items, bytes);
    }
  }

  /**
   * Checks whether a failed write can be retried in a new segment. That is possible only if the write failed because
   * the segment file could not grow. This method may delete the ballast file to free space.
   */
  async #canRetryInNewSegment(error: unknown, bytes: number): Promise<boolean> {
    const { spare, ballast } = this.#options;
    if (codeOf(error) === 'EFBIG') return true;
    if (!isDiskFull(error)) return false;
    return spare.bytes >= bytesToHold(this.#plan().header, bytes) || ballast.release();
  }

  async #write(items: readonly Pending[], bytes: number): Promise<Written> {
    const { salt, chain, end, file, offset, bytes: before } = this.#segment;
    const link = { salt, sequence: end.sequence + 1, chain };
    const size = sizeAfter(this.#segment, bytes, this.#growth);
    // Write whole pages. A partial write to an uncached page makes the kernel read that page from disk first.
    const reaches = size > before ? size : Math.min(pageAligned(offset + bytes), size);
    const { frame, padded } = this.#builder.build(items, link, reaches - offset);
    await file.write(padded, offset);
    return { frame, size };
  }

  #note({ frame, size }: Written): void {
    const { header, offset, bytes } = this.#segment;
    const location = { segment: header.segment, offset, bytes: frame.bytes.length };
    const why = this.#image.apply(frame, location);
    assert(why === undefined, `a written frame must be consistent with the log: ${why}`);
    this.#hasWritten = true;
    this.#segment = advanced(this.#segment, frame, size);
    if (size > bytes) this.#options.compaction.grew(size);
  }

  /**
   * Switches to a new segment that can hold a frame of `bytes`, and compacts segments that are no longer needed. Does
   * nothing if `attempt` returns `undefined`.
   */
  async #rotate(
    bytes: number,
    attempt: (begin: () => Promise<OpenSegment>) => Promise<OpenSegment | undefined>,
  ): Promise<void> {
    const { file } = this.#segment;
    const { header, plan } = this.#plan();
    const next = await attempt(async () => this.#begin(header, bytes));
    if (next === undefined) return;
    this.#segment = next;
    await file.close();
    this.#options.compaction.execute(plan, next.bytes);
  }

  async #begin(header: SegmentHeader, bytes: number): Promise<OpenSegment> {
    const { directory, spare, newSalt, segmentBytes } = this.#options;
    const prepared = await spare.take();
    const beginning = {
      header: { ...header, zeroFilled: prepared.zeroFilled },
      salt: newSalt(),
      frames: Buffer.alloc(0),
      lastFrame: undefined,
    };
    const bytesMax = Math.max(segmentBytes, prepared.bytes, bytesToHold(header, bytes));
    return usePrepared(directory, beginning, { bytes: prepared.bytes, bytesMax });
  }

  /** Returns the header of the next segment and the compaction plan that goes with it. */
  #plan(): { readonly header: SegmentHeader; readonly plan: CompactionPlan } {
    const { image, compaction } = this.#options;
    const { header: oldHeader, end } = this.#segment;
    const next = {
      ...oldHeader,
      segment: oldHeader.segment + 1,
      previous: end,
      summary: image.summary(),
    };
    const newest = end.segment === oldHeader.segment ? 'written' : 'empty';
    const plan = compaction.plan(heldSegment(next, 0), newest);
    return { plan, header: { ...next, firstSegment: plan.remaining[0]?.segment ?? next.segment } };
  }

  /** Starts a new segment. If the disk is too full for the segment header, deletes the ballast file and retries. */
  async #rotateUsingBallast(bytes: number): Promise<void> {
    await this.#rotate(bytes, async (begin) => {
      try {
        return await begin();
      } catch (error) {
        if (!isDiskFull(error) || !(await this.#options.ballast.release())) throw error;
        return begin();
      }
    });
  }

  /** Stops the writer after a disk error. Assertion failures are rethrown. */
  #fail(error: unknown): void {
    if (error instanceof AssertionFailed) throw error;
    this.#state = 'failed';
    this.#queue = [];
    this.#options.onFailure(
      error instanceof Error ? error : new Error(String(error), { cause: error }),
    );
  }
}

const mayFreeSegments = (item: Pending): boolean =>
  item.kind === 'mark' ||
  item.kind === 'less-needed' ||
  (item.kind === 'write' && item.write.install !== undefined);

function ignoreDiskFull(error: unknown): undefined {
  if (!isDiskFull(error)) throw error;
}

/** The maximum write latency is tracked in six 10-second buckets, which cover the last 50 to 60 seconds. */
const BUCKETS = 6;
const BUCKET_MS = 10_000;

/** Writes slower than this are reported. A healthy disk takes 1 to 30 ms, and the heartbeat interval is 50 ms. */
const SLOW_MS = 500;
/** Minimum interval between reports of slow writes, since a failing disk produces many. */
const REPORT_INTERVAL_MS = 1_000;

/** A slow period ends this long after its last slow write, if a fast write has followed and if none has. */
const RECOVERY_MS = 5000;
const FORGOTTEN_MS = 60_000;

/** Tracks the latency of durable writes. */
export class WriteTimes {
  readonly #nowMs: () => number;
  readonly #onSlow: (ms: number) => void;
  readonly #buckets: { bucket: number; maxMs: number }[] = [];
  #lastMs = 0;
  #reportedMs = -Infinity;
  #startedMs: number | undefined;
  #slow = { totalMs: 0, endedMs: -Infinity };

  constructor(nowMs: () => number, onSlow: (ms: number) => void) {
    this.#nowMs = nowMs;
    this.#onSlow = onSlow;
  }

  get lastMs(): number {
    return this.#lastMs;
  }

  /** How long the write in progress has taken so far, or 0 if there is none. */
  get unfinishedMs(): number {
    return this.#startedMs === undefined ? 0 : this.#nowMs() - this.#startedMs;
  }

  /** Total duration of the slow writes since the disk was last healthy, including an unfinished one. */
  get slowMs(): number {
    const { unfinishedMs } = this;
    return this.#findEarlierSlowMs(unfinishedMs) + (unfinishedMs > SLOW_MS ? unfinishedMs : 0);
  }

  /** Returns the length of the slow period that was still open `agoMs` before now. */
  #findEarlierSlowMs(agoMs: number): number {
    const { totalMs, endedMs } = this.#slow;
    const limitMs = this.#lastMs > SLOW_MS ? FORGOTTEN_MS : RECOVERY_MS;
    return this.#nowMs() - agoMs - endedMs < limitMs ? totalMs : 0;
  }

  /** Duration of the slowest write in the last minute, including an unfinished one, or 0 if there was none. */
  get maxMs(): number {
    const oldest = this.#currentBucket() - BUCKETS;
    return this.#buckets.reduce(
      (max, { bucket, maxMs }) => (bucket > oldest ? Math.max(max, maxMs) : max),
      this.unfinishedMs,
    );
  }

  /** Starts timing a write. Returns a function to call when the write is durable. */
  start(): () => void {
    const startedMs = this.#nowMs();
    this.#startedMs = startedMs;
    return () => this.#note(this.#nowMs() - startedMs);
  }

  #note(ms: number): void {
    if (ms > SLOW_MS)
      this.#slow = { totalMs: this.#findEarlierSlowMs(ms) + ms, endedMs: this.#nowMs() };
    this.#startedMs = undefined;
    this.#lastMs = ms;
    const bucket = this.#currentBucket();
    const newest = this.#buckets.at(-1);
    if (newest?.bucket === bucket) newest.maxMs = Math.max(newest.maxMs, ms);
    else this.#buckets.push({ bucket, maxMs: ms });
    if (this.#buckets.length > BUCKETS) this.#buckets.shift();
    const nowMs = this.#nowMs();
    if (ms <= SLOW_MS || nowMs - this.#reportedMs < REPORT_INTERVAL_MS) return;
    this.#reportedMs = nowMs;
    this.#onSlow(ms);
  }

  #currentBucket(): number {
    return Math.floor(this.#nowMs() / BUCKET_MS);
  }
}
