import { assert, codeOf } from '@rrmq/raft/internal';
import {
  type Change,
  type RangeLimit,
  type StoreEntry,
  type StoreMap,
  type StoreView,
  type WriteLevels,
  keyAfter,
  trackedView,
  writeLevels,
} from './store-map.ts';

/** Limits for one read, between yields to the event loop. The limits are low because the pages may not be cached. */
const PORTION: RangeLimit = { entries: 512, bytes: 131_072 };

/** Number of reads per transaction of the copy. This bounds memory, and how long a flush can be delayed. */
const PORTIONS_PER_STEP = 16;

/** The range that contains every key. A key starts with its kind, which is less than 255. */
const KEYS = { first: Buffer.of(0), end: Buffer.of(255) };

/**
 * Number of pauses for which freed space still counts as reusable. They add up to about one second, after which the
 * node has measured the free disk space again.
 */
const MEASURING_PAUSES = 20;

/** A map that is stored in a single file. */
export interface StoreFile extends StoreMap {
  /** Size of the pages that hold entries. */
  readonly usedBytes: number;
  readonly entryCount: number;
}

/** A new file that is meant to replace the original file of a store. A restart deletes it unless it was renamed. */
export interface FileCopy {
  readonly file: StoreFile;
  /** Atomically gives the copy the original's name. A failure has no effect, unless its code is `EIO`. */
  rename(): Promise<void>;
  /** Makes the rename durable. */
  syncDirectory(): Promise<void>;
  /** Closes the original and frees its disk space, calling `pause` between steps. The rename must be durable. */
  freeOriginal(original: StoreFile, pause: () => Promise<void>): Promise<void>;
  /** Closes the copy and deletes the temporary file. */
  discard(): Promise<void>;
}

interface CompactorOptions {
  readonly createCopy: () => Promise<FileCopy>;
  /** Resolves after a short pause that leaves the disk free for other writes. */
  readonly rest: () => Promise<void>;
  /** Yields to the event loop. */
  readonly turn: () => Promise<void>;
  /** Limits for one read. Tests use smaller limits. */
  readonly portion?: RangeLimit;
}

/** A copy in progress. Between writes, the copy and the original have the same entries below `next`. */
interface Progress {
  readonly copy: FileCopy;
  next: Buffer;
  /** The error of a failed write to the copy, which is incomplete from then on. */
  failure: unknown;
}

/**
 * A map that can replace its file with a compact copy while it serves reads and writes (decision 0044).
 *
 * The entries are copied in key order, in small transactions that alternate with regular writes. A regular write goes
 * to the original, and its changes to keys that were already copied go to the copy as well. The files are identical
 * when the copy is renamed, so a node that crashes can restart from either one.
 */
export class StoreCompactor implements StoreMap {
  readonly #options: CompactorOptions;
  #file: StoreFile;
  /** The open views of `#file`. */
  #views = new Set<StoreView>();
  /** Resolves when all queued writes and copy steps have finished. */
  #queue: Promise<unknown> = Promise.resolve();
  #progress: Progress | undefined;
  /** Resolves when the running compaction no longer creates, renames or deletes files. */
  #replacing: Promise<unknown> = Promise.resolve();
  #compacting: Promise<boolean> | undefined;
  /** Size of the replaced file until its space shows up as free disk space. */
  #freeingBytes = 0;
  /** Set if it is unknown which file a restart would find. No write is safe from then on. */
  #failure: Error | undefined;
  #state: 'open' | 'stopped' | 'closed' = 'open';

  constructor(file: StoreFile, options: CompactorOptions) {
    this.#file = file;
    this.#options = options;
  }

  /** Includes the space that a compaction holds temporarily, so that it does not cause a purge of completed messages. */
  get reusableBytes(): number {
    const copiedBytes = this.#progress?.copy.file.usedBytes ?? 0;
    return this.#file.reusableBytes + copiedBytes + this.#freeingBytes;
  }

  /** The used and unused space in the current file. */
  get space(): { readonly usedBytes: number; readonly unusedBytes: number } {
    return { usedBytes: this.#file.usedBytes, unusedBytes: this.#file.reusableBytes };
  }

  get(key: Buffer): Buffer | undefined {
    return this.#file.get(key);
  }

  range(from: Buffer, to: Buffer, limit: RangeLimit): StoreEntry[] {
    return this.#file.range(from, to, limit);
  }

  snapshot(): StoreView {
    const view = this.#file.snapshot();
    return trackedView(this.#views, view, () => view.close());
  }

  write(changes: readonly Change[]): WriteLevels {
    const started = this.#queue.then(() => {
      if (this.#failure !== undefined) throw this.#failure;
      return this.#file.write(changes);
    });
    const committed = started.then(async (levels) => levels.committed);
    const flushed = this.#enqueue(async () => this.#repeatOnCopy(await started, changes));
    return writeLevels(committed, flushed);
  }

  /**
   * Replaces the file with a compact copy, and frees the original once its views are closed. Resolves to false if
   * `shouldContinue` or `stop` canceled the copy. Rejects if a file operation fails. The store remains usable after
   * that, unless the outcome of the rename is unknown, in which case all later writes fail.
   */
  async compact(shouldContinue: () => boolean = () => true): Promise<boolean> {
    assert(this.#compacting === undefined, 'only one compaction may run at a time');
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#state !== 'open') return false;
    this.#compacting = this.#compact(shouldContinue);
    try {
      return await this.#compacting;
    } finally {
      this.#compacting = undefined;
    }
  }

  /** Cancels a copy in progress and prevents new ones. Reads and writes keep working. */
  async stop(): Promise<void> {
    if (this.#state === 'open') this.#state = 'stopped';
    await this.#replacing;
  }

  async close(): Promise<void> {
    this.#state = 'closed';
    await this.#compacting?.catch(() => undefined);
    await this.#queue;
    for (const view of this.#views) view.close();
    await this.#file.close();
  }

  async #enqueue<T>(task: () => Promise<T>): Promise<T> {
    const done = this.#queue.then(task);
    this.#queue = done.catch(() => undefined);
    return done;
  }

  /** Waits for a write to the original, and applies its changes to the part of the copy that exists so far. */
  async #repeatOnCopy({ flushed }: WriteLevels, changes: readonly Change[]): Promise<void> {
    await flushed.catch((error: unknown) => {
      // Give up the copy, because the original may need its disk space.
      if (this.#progress !== undefined) this.#progress.failure ??= error;
      throw error;
    });
    const progress = this.#progress;
    if (progress === undefined || progress.failure !== undefined) return;
    const copied = changes.filter(({ key }) => key.compare(progress.next) < 0);
    await progress.copy.file.write(copied).flushed.catch((error: unknown) => {
      progress.failure = error;
    });
  }

  async #compact(shouldContinue: () => boolean): Promise<boolean> {
    const [original, views] = [this.#file, this.#views];
    const replacing = this.#replace(shouldContinue);
    this.#replacing = replacing.catch(() => undefined);
    const copy = await replacing;
    if (copy === undefined) return false;
    const isOpen = (): boolean => this.#state !== 'closed';
    const pause = async (): Promise<void> => (isOpen() ? this.#options.rest() : undefined);
    try {
      // A backup or snapshot transfer keeps reading the original. Each one ends when it completes or times out.
      while (views.size > 0 && isOpen()) await pause();
      for (const view of views) view.close();
      await copy.freeOriginal(original, pause);
      for (let pauses = 0; pauses < MEASURING_PAUSES; pauses += 1) await pause();
    } finally {
      this.#freeingBytes = 0;
    }
    return true;
  }

  /** Copies the file and switches to the copy. Returns the copy, or `undefined` if it was canceled. */
  async #replace(shouldContinue: () => boolean): Promise<FileCopy | undefined> {
    const copy = await this.#options.createCopy();
    const progress: Progress = { copy, next: KEYS.first, failure: undefined };
    this.#progress = progress;
    try {
      while (this.#state === 'open' && shouldContinue()) {
        if (await this.#enqueue(async () => this.#step(progress))) return copy;
        await this.#options.rest();
      }
      return undefined;
    } finally {
      this.#progress = undefined;
      if (this.#file !== copy.file) await copy.discard();
    }
  }

  /** Copies the next entries, and switches to the copy if they were the last ones. Returns whether it has switched. */
  async #step(progress: Progress): Promise<boolean> {
    if (progress.failure !== undefined) throw progress.failure;
    const { portion = PORTION, turn } = this.#options;
    const entries: StoreEntry[] = [];
    let isComplete = false;
    for (let reads = 0; reads < PORTIONS_PER_STEP && !isComplete; reads += 1) {
      const found = this.#file.range(progress.next, KEYS.end, portion);
      entries.push(...found);
      const last = found.at(-1);
      if (last === undefined) isComplete = true;
      else progress.next = keyAfter(last.key);
      await turn();
    }
    await progress.copy.file.write(entries).flushed;
    if (isComplete) await this.#switchTo(progress.copy);
    return isComplete;
  }

  async #switchTo(copy: FileCopy): Promise<void> {
    const { entryCount, usedBytes, reusableBytes } = this.#file;
    assert(copy.file.entryCount === entryCount, 'a copy must have as many entries as the original');
    let isRenamed = false;
    try {
      await copy.rename();
      isRenamed = true;
      await copy.syncDirectory();
    } catch (error) {
      if (isRenamed || codeOf(error) === 'EIO') this.#failure = unknownOutcome(error);
      throw error;
    }
    this.#file = copy.file;
    this.#views = new Set();
    this.#progress = undefined;
    this.#freeingBytes = usedBytes + reusableBytes;
  }
}

/** Creates an error that stops the node. Its code is never `ENOSPC`, which would mean that a write can be retried. */
function unknownOutcome(cause: unknown): Error {
  const text = `EIO: the state file was not durably replaced by its compacted copy (${String(cause)})`;
  return Object.assign(new Error(text, { cause }), { code: 'EIO', errno: -5 });
}
