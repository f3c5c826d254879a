// Log compaction: decides which old segments to delete and which to retain.
import { assert } from '../core/assert.ts';
import type { LogIndex } from '../core/numbers.ts';
import { type LogDirectory, type SpareSegment, segmentName } from './directory.ts';
import type { LogImage, SegmentStart } from './log-image.ts';
import type { LogOptions } from './log-options.ts';
import type { CommandReader } from './log-reader.ts';
import type { EntryId, SegmentHeader } from './segment-header.ts';

/**
 * The log starts a new segment before the current one is full if that allows at least this many old segments to be
 * deleted.
 */
const EARLY_ROTATION_SEGMENTS = 2;

/** A segment that is currently part of the log. */
export interface HeldSegment extends SegmentStart {
  readonly segment: number;
  readonly bytes: number;
}

interface CompactionOptions extends Pick<LogOptions, 'onCompacted'> {
  readonly directory: LogDirectory;
  readonly image: LogImage;
  readonly spare: SpareSegment;
  readonly commands: CommandReader;
  readonly retention: Retention;
  /** Size of every segment except the one created at startup. */
  readonly segmentBytes: number;
}

/** The compaction to perform at the next segment rotation. */
export interface CompactionPlan {
  /** The segments that remain, ending with the new one. */
  readonly remaining: readonly HeldSegment[];
  /** The last entry that will be compacted, or `undefined` if the start of the log does not move. */
  readonly base: EntryId | undefined;
}

/**
 * Deletes whole segments, oldest first, once a snapshot mark covers all of their entries and those entries are no
 * longer needed. Each new segment's header records which segment the log starts with. Older files are deleted only
 * after that header is durable, so a crash can leave extra files behind but never loses files that the log needs.
 */
export class Compaction {
  readonly #options: CompactionOptions;
  #held: readonly HeldSegment[];
  #removing: Promise<void> = Promise.resolve();
  #stopped = false;

  /** `held` lists the segments oldest first. */
  constructor(options: CompactionOptions, held: readonly HeldSegment[]) {
    this.#options = options;
    this.#held = held;
  }

  get held(): readonly HeldSegment[] {
    return this.#held;
  }

  /** Whether enough space can be freed to justify rotating before the current segment is full. */
  get wantsEarlyRotation(): boolean {
    const { position } = this.#firstNeeded(this.#held);
    return (
      sumOf(this.#held.slice(0, position)) >= EARLY_ROTATION_SEGMENTS * this.#options.segmentBytes
    );
  }

  /**
   * The last entry that the next segment rotation would compact if the store no longer needed any entries. The value is
   * `undefined` if nothing would be compacted.
   */
  get leavingThrough(): LogIndex | undefined {
    return this.#firstNeeded(this.#held, 'soon').base?.index;
  }

  /** Size of the segments that end at or before `leavingThrough`. */
  get leavingBytes(): number {
    return sumOf(this.#held.slice(0, this.#firstNeeded(this.#held, 'soon').position));
  }

  /** Records the new size of the newest segment. */
  grew(bytes: number): void {
    this.#held = this.#held.map((segment, i) =>
      i === this.#held.length - 1 ? { ...segment, bytes } : segment,
    );
  }

  /**
   * Plans a rotation to the segment `next`. If the current segment is empty, `next` replaces it. Otherwise `next`
   * follows it.
   */
  plan(next: HeldSegment, newest: 'written' | 'empty'): CompactionPlan {
    const before = newest === 'empty' ? this.#held.slice(0, -1) : this.#held;
    const segments = [...before, next];
    const { position, base } = this.#firstNeeded(segments);
    return { remaining: segments.slice(position), base };
  }

  /** Returns the number of bytes that a plan would free or recycle as the spare segment. */
  freedBytes({ remaining }: CompactionPlan): number {
    return sumOf(this.#held.filter((segment) => !remaining.includes(segment)));
  }

  /** Executes a plan after the new segment's header is durable. `bytes` is the size of the new segment file. */
  execute({ remaining, base }: CompactionPlan, bytes: number): void {
    const { image, commands, onCompacted } = this.#options;
    const removed = this.#held.filter((segment) => !remaining.includes(segment));
    this.#held = remaining;
    this.grew(bytes);
    const { index: before } = image.compacted;
    if (base !== undefined) image.compact(base, remaining[0]?.sequence ?? 0);
    if (image.compacted.index > before) onCompacted?.(image.compacted.index);
    const numbers = removed.map(({ segment }) => segment);
    commands.handleRotation(remaining.at(-1)?.segment ?? 0, numbers);
    this.#removing = this.#removing.then(async () => this.#remove(removed));
  }

  /** Stops deleting files. The next startup deletes any that remain. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#removing;
  }

  /**
   * Finds the position of the oldest segment to keep, and the last entry before that segment. If `when` is `soon`,
   * assumes that the log has grown by one more segment and that the store no longer needs any log entries.
   */
  #firstNeeded(
    segments: readonly HeldSegment[],
    when: 'now' | 'soon' = 'now',
  ): { position: number; base: EntryId | undefined } {
    const { image, retention, segmentBytes } = this.#options;
    const marked = image.mark?.index ?? 0;
    const unneeded = when === 'now' ? retention.unneededThrough : Infinity;
    const aheadBytes = when === 'now' ? 0 : segmentBytes;
    const heldBytes = sumOf(segments);
    let keptBytes = 0;
    for (let position = segments.length - 1; position > 0; position -= 1) {
      const segment = segments[position];
      if (segment === undefined) break;
      const following = segments[position + 1];
      if (following !== undefined && following.last <= marked) keptBytes += segment.bytes;
      const base = image.bases.of(segment);
      if (base === undefined || base.index > Math.min(marked, unneeded)) continue;
      const kept = { keptBytes, base: base.index };
      const isEnough = retention.isEnough(kept, heldBytes, aheadBytes);
      if (isEnough || image.bases.isResetAfter(segment.sequence)) return { position, base };
    }
    return { position: 0, base: undefined };
  }

  /** Deletes or recycles segment files. Errors are ignored, because the next startup deletes leftovers. */
  async #remove(removed: readonly HeldSegment[]): Promise<void> {
    const { directory, spare } = this.#options;
    for (const { segment, bytes } of removed) {
      if (this.#stopped) return;
      const name = segmentName(segment);
      if (await spare.offer(name, bytes)) continue;
      await directory.discard(name).catch(() => undefined);
    }
  }
}

/** Describes a segment, given its header and file size. */
export function heldSegment(
  { segment, previous, summary }: SegmentHeader,
  bytes: number,
): HeldSegment {
  const { last, tail } = summary;
  return { segment, bytes, sequence: previous.sequence, last, tail };
}

function sumOf(segments: readonly HeldSegment[]): number {
  return segments.reduce((sum, { bytes }) => sum + bytes, 0);
}

/**
 * Default amount of log to retain before the latest snapshot mark, disk space permitting. This is about 30 s of writes
 * at 10 MB/s, so a briefly disconnected follower can catch up without a snapshot. Also, a message that is consumed
 * while still in the log never has to be copied into the store.
 */
const KEEP_BYTES = 268_435_456;

/**
 * Default maximum amount of log to retain for a snapshot transfer, a backup or a lagging peer: 20 s at 50 MB/s. A
 * slower reader has to start over, which is better than filling the disk.
 */
const KEEP_BYTES_MAX = 1_073_741_824;

/** Amount of log to retain even when disk space is low. */
const KEEP_BYTES_MIN = 67_108_864;

/**
 * Free disk space required to retain more than `KEEP_BYTES_MIN` of log. It leaves enough for the low-space threshold
 * (`reserveBytes`), a spare segment, the ballast file and a few seconds of store growth.
 */
const FREE_BYTES = 536_870_912;

export type RetentionOptions = Pick<
  LogOptions,
  'keepBytes' | 'keepBytesMax' | 'keepFrom' | 'neededFrom' | 'freeBytes'
>;

/** Decides how much of the log to retain before the latest snapshot mark. */
export class Retention {
  readonly #options: RetentionOptions;
  readonly #keepBytes: number;
  readonly #keepBytesMax: number;

  constructor(options: RetentionOptions) {
    this.#options = options;
    this.#keepBytes = options.keepBytes ?? KEEP_BYTES;
    this.#keepBytesMax = options.keepBytesMax ?? Math.max(this.#keepBytes, KEEP_BYTES_MAX);
    assert(this.#keepBytes <= this.#keepBytesMax, 'keepBytes must not exceed keepBytesMax');
  }

  /** The last entry that can be compacted without affecting the store. */
  get unneededThrough(): number {
    return (this.#options.neededFrom?.() ?? Infinity) - 1;
  }

  /**
   * Checks whether enough of the log would remain after compacting up to `base`.
   * - `keptBytes` is the amount of log that would remain before the snapshot mark.
   * - `heldBytes` is the log's current size.
   * - `aheadBytes` is the log's expected growth, which is added to `keptBytes`.
   */
  isEnough(
    { keptBytes, base }: { readonly keptBytes: number; readonly base: LogIndex },
    heldBytes: number,
    aheadBytes = 0,
  ): boolean {
    const { keepFrom, freeBytes } = this.#options;
    const bytes = keptBytes + aheadBytes;
    const affordableBytes = heldBytes + (freeBytes?.() ?? Infinity) - FREE_BYTES;
    if (bytes < Math.min(this.#keepBytes, Math.max(KEEP_BYTES_MIN, affordableBytes))) return false;
    return base <= (keepFrom?.() ?? Infinity) || bytes >= this.#keepBytesMax;
  }
}
