// Holds disk space in reserve for the moment when the disk is full.
import type { DiskFile } from '../ports.ts';
import { BALLAST, BALLAST_TEMP, type LogDirectory } from './directory.ts';
import { isFull } from './errors.ts';
import type { Pace } from './log-options.ts';

/** The ballast is made only when this many times its size is free, so that making it does not fill the disk. */
const FREE_TIMES_MIN = 2;

/** After an attempt that the file system refused, the next one comes so much later: each writes what there is room for. */
const RETRY_MS = 5_000;

/** Zeros are written in pieces of this size. */
const FILL_BYTES = 262_144;

const ZEROS = Buffer.alloc(FILL_BYTES);

/** After a piece of work in the background, so many times as long is left to others, up to `REST_MS_MAX`. */
const RESTS = 3;

const REST_MS_MAX = 250;

interface BallastOptions {
  /** 0: there is none. */
  readonly bytes: number;
  readonly pace: Pace | undefined;
}

/**
 * A file of zeros that holds room on the disk until something that must be written needs it. It is made slowly, in the
 * background; that there is no room for it is no error.
 */
export class Ballast {
  readonly #directory: LogDirectory;
  readonly #options: BallastOptions;
  #making: Promise<void> | undefined;
  #wanted = false;
  #bytes = 0;
  /** A write has failed for lack of space since the ballast was made. */
  #isRefused = false;
  #triedAtMs = -Infinity;

  constructor(directory: LogDirectory, options: BallastOptions) {
    this.#directory = directory;
    this.#options = options;
  }

  /** The size of the ballast. One from an earlier boot counts after `prepare`. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Free bytes for this process. The file system's figure ignores quotas, so after a refused write nothing counts as
   * free until the ballast can be made again.
   */
  async freeBytes(): Promise<number> {
    const { disk, path } = this.#directory;
    const freeBytes = await disk.freeBytes(path);
    if (freeBytes < FREE_TIMES_MIN * this.#options.bytes) this.#isRefused = false;
    if (!this.#isRefused) return freeBytes;
    if (this.#nowMs() - this.#triedAtMs >= RETRY_MS) void this.prepare();
    return 0;
  }

  /** Makes the ballast, or finds that of an earlier boot. Resolves to whether it exists. */
  async prepare(): Promise<boolean> {
    if (this.#options.bytes === 0) return false;
    this.#wanted = true;
    if (this.#bytes === 0) {
      this.#making ??= this.#make();
      await this.#making;
    }
    return this.#bytes > 0;
  }

  /** Deletes the ballast, also an earlier boot's. Resolves to whether there was one; `prepare` makes it again. */
  async release(): Promise<boolean> {
    this.#wanted = false;
    await this.#making;
    this.#isRefused = this.#options.bytes > 0;
    this.#bytes = 0;
    return this.#directory.discard(BALLAST);
  }

  /** Ends the work in the background, early. */
  async stop(): Promise<void> {
    this.#wanted = false;
    await this.#making;
  }

  async #make(): Promise<void> {
    try {
      this.#bytes = (await this.#find()) || (await this.#fill());
      if (this.#bytes > 0) this.#isRefused = false;
    } catch (error) {
      if (isFull(error)) this.#isRefused = true;
      // The space that the partial file took is needed elsewhere.
      await this.#directory.discard(BALLAST_TEMP).catch(() => false);
    } finally {
      this.#triedAtMs = this.#nowMs();
      this.#making = undefined;
    }
  }

  #nowMs(): number {
    return this.#options.pace?.nowMs() ?? 0;
  }

  async #find(): Promise<number> {
    const { ballast } = await this.#directory.contents();
    if (!ballast) return 0;
    return this.#directory.withFile(BALLAST, 'read', (file) => file.size());
  }

  /** Returns the size of the new file; 0 when there is no room or it is not wanted any more. Its name is not synced. */
  async #fill(): Promise<number> {
    const { bytes } = this.#options;
    const directory = this.#directory;
    if ((await directory.disk.freeBytes(directory.path)) < FREE_TIMES_MIN * bytes) return 0;
    await directory.discard(BALLAST_TEMP);
    const made = await directory.withFile(BALLAST_TEMP, 'create', (file) => this.#writeZeros(file));
    if (made) await directory.rename(BALLAST_TEMP, BALLAST);
    else await directory.discard(BALLAST_TEMP);
    return made ? bytes : 0;
  }

  /** Syncs piece by piece and rests in between, so that appends on a slow disk do not wait behind it. */
  async #writeZeros(file: DiskFile): Promise<boolean> {
    const { bytes, pace } = this.#options;
    for (let at = 0; at < bytes; at += FILL_BYTES) {
      const sinceMs = this.#nowMs();
      await file.write(ZEROS.subarray(0, Math.min(FILL_BYTES, bytes - at)), at);
      await file.sync();
      if (this.#wanted) await pace?.rest(Math.min(RESTS * (this.#nowMs() - sinceMs), REST_MS_MAX));
      if (!this.#wanted) return false;
    }
    return true;
  }
}
