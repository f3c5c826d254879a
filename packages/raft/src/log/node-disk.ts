import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import * as path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import type { BlockingFile, DirectoryLock, Disk, DiskFile, OpenMode } from '../ports.ts';
import { codeOf, isOutOfDescriptors } from './errors.ts';
import { DirectoryGuard, requireSameDirectory } from './node-directory-guard.ts';
import { lockDirectory } from './node-lock.ts';
import { PRIVATE_DIRECTORY_MODE, PRIVATE_FILE_MODE } from './node-private-files.ts';

/**
 * On Linux, `O_DSYNC` makes each write durable before it returns. That takes one thread pool round trip, whereas a
 * write followed by a sync takes two.
 */
const APPEND_FLAGS =
  process.platform === 'linux' ? fs.constants.O_RDWR | fs.constants.O_DSYNC : fs.constants.O_RDWR;
const SYNC_AFTER_APPEND = process.platform !== 'linux';

const FLAGS: Record<OpenMode, string | number> = {
  read: 'r',
  create: 'wx+',
  append: APPEND_FLAGS,
};

/** How long to wait for a free file descriptor. */
const OPENING_MS_MAX = 5_000;
const REOPEN_MS = 20;

/**
 * Errors that can be ignored when syncing a parent directory. A directory that this process cannot read needs no sync,
 * because the process has not created anything in that directory. Some file systems do not support directory syncs at
 * all.
 */
const UNSYNCABLE: ReadonlySet<unknown> = new Set(['EACCES', 'EPERM', 'EINVAL', 'ENOTSUP', 'EROFS']);

/** A `bsize` up to this value can be trusted as the unit of the file system's block counts. */
const TRUSTED_BLOCK_BYTES = 4_096;

/** The local file system. It refuses to use a directory that has replaced one that it has locked. */
export class NodeDisk implements Disk {
  /** Cached results of `#blockBytesOf`, by directory. */
  readonly #blockBytes = new Map<string, number>();
  readonly #guards = new Set<DirectoryGuard>();

  #check(file: string): void {
    requireSameDirectory(file);
    for (const guard of this.#guards) guard.check(file);
  }

  async makeDirectory(directory: string): Promise<void> {
    this.#check(directory);
    await fs.promises.mkdir(directory, { recursive: true, mode: PRIVATE_DIRECTORY_MODE });
  }

  /**
   * Syncs every directory above `file`. A script or an interrupted startup may have created one of these directories
   * without syncing that directory.
   */
  async syncParents(file: string): Promise<void> {
    let child = path.resolve(file);
    for (let parent = path.dirname(child); parent !== child; parent = path.dirname(child)) {
      try {
        await this.syncDirectory(parent);
      } catch (error) {
        if (!UNSYNCABLE.has(codeOf(error))) throw error;
      }
      child = parent;
    }
  }

  async list(directory: string): Promise<readonly string[]> {
    this.#check(directory);
    const names = await fs.promises.readdir(directory);
    return names.toSorted();
  }

  async open(file: string, mode: OpenMode): Promise<DiskFile> {
    const descriptor = await openWithRetry(file, FLAGS[mode], () => this.#check(file));
    return new NodeFile(descriptor, mode === 'append' && SYNC_AFTER_APPEND);
  }

  openNow(file: string): BlockingFile {
    this.#check(file);
    return new BlockingNodeFile(fs.openSync(file, 'r'));
  }

  async rename(from: string, to: string): Promise<void> {
    this.#check(to);
    return fs.promises.rename(from, to);
  }

  async unlink(file: string): Promise<void> {
    this.#check(file);
    return fs.promises.unlink(file);
  }

  async syncDirectory(directory: string): Promise<void> {
    // Windows cannot open a directory to sync it, and journals directory entries anyway.
    if (process.platform === 'win32') return;
    await openAndSync(directory, 'r');
  }

  /** Makes a file that other code has written durable. */
  async syncFile(file: string): Promise<void> {
    // Windows syncs only a descriptor with write access.
    await openAndSync(file, 'r+');
  }

  async freeBytes(directory: string): Promise<number> {
    // `bavail` excludes the blocks that the file system reserves for privileged users.
    return this.#measure(directory, 'bavail');
  }

  /** Returns the size of the volume that holds a directory. */
  async totalBytes(directory: string): Promise<number> {
    return this.#measure(directory, 'blocks');
  }

  async #measure(directory: string, blocks: 'bavail' | 'blocks'): Promise<number> {
    const stats: fs.StatsFs & { readonly frsize?: number } = await fs.promises.statfs(directory);
    return stats[blocks] * (stats.frsize ?? (await this.#blockBytesOf(directory, stats.bsize)));
  }

  /**
   * Returns the unit of the file system's block counts (`f_frsize`), which older Node.js versions do not expose. On
   * FUSE and virtiofs, `bsize` can be 256 times larger than that unit. Runs the `stat` command, and falls back to
   * `bsize` if the command is unavailable.
   */
  async #blockBytesOf(directory: string, bsize: number): Promise<number> {
    if (bsize <= TRUSTED_BLOCK_BYTES || process.platform !== 'linux') return bsize;
    const known = this.#blockBytes.get(directory);
    if (known !== undefined) return known;
    const reported = await new Promise<number>((resolve) => {
      execFile('stat', ['-f', '-c', '%S', directory], (_, output) => resolve(Number(output)));
    });
    const bytes = reported > 0 ? reported : bsize;
    this.#blockBytes.set(directory, bytes);
    return bytes;
  }

  async lock(directory: string): Promise<DirectoryLock | undefined> {
    const guard = new DirectoryGuard(directory);
    this.#guards.add(guard);
    const forget = (): void => {
      this.#guards.delete(guard);
      guard.close();
    };
    let lock: DirectoryLock | undefined;
    try {
      lock = await lockDirectory(directory, () => this.#check(directory));
    } finally {
      if (lock === undefined) forget();
    }
    return lock && { release: async () => lock.release().finally(forget) };
  }
}

/** Syncs through a descriptor, because Yarn's Plug'n'Play has a `FileHandle` that cannot sync. */
async function openAndSync(file: string, flags: string): Promise<void> {
  const descriptor = await openWithRetry(file, flags);
  try {
    await promisified<void>((callback) => fs.fsync(descriptor, callback));
  } finally {
    await promisified<void>((callback) => fs.close(descriptor, callback));
  }
}

class NodeFile implements DiskFile {
  readonly #descriptor: number;
  readonly #syncAfterWrite: boolean;

  constructor(descriptor: number, syncAfterWrite: boolean) {
    this.#descriptor = descriptor;
    this.#syncAfterWrite = syncAfterWrite;
  }

  async size(): Promise<number> {
    const { size } = await promisified<fs.Stats>((callback) =>
      fs.fstat(this.#descriptor, callback),
    );
    return size;
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    let done = 0;
    while (done < target.length) {
      const read = await this.#readOnce(target.subarray(done), position + done);
      if (read === 0) break;
      done += read;
    }
    return done;
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    let done = await this.#writeOnce(bytes, position);
    while (done < bytes.length)
      done += await this.#writeOnce(bytes.subarray(done), position + done);
    if (this.#syncAfterWrite) await this.sync();
  }

  async sync(): Promise<void> {
    return promisified<void>((callback) => fs.fdatasync(this.#descriptor, callback));
  }

  async close(): Promise<void> {
    return promisified<void>((callback) => fs.close(this.#descriptor, callback));
  }

  async #readOnce(target: Uint8Array, position: number): Promise<number> {
    return promisified<number>((callback) =>
      fs.read(this.#descriptor, target, 0, target.length, position, callback),
    );
  }

  #writeOnce(bytes: Uint8Array, position: number): Promise<number> {
    return promisified<number>((callback) =>
      fs.write(this.#descriptor, bytes, 0, bytes.length, position, callback),
    );
  }
}

class BlockingNodeFile implements BlockingFile {
  readonly #descriptor: number;

  constructor(descriptor: number) {
    this.#descriptor = descriptor;
  }

  readNow(target: Uint8Array, position: number): number {
    let done = 0;
    while (done < target.length) {
      const left = target.length - done;
      const read = fs.readSync(this.#descriptor, target, done, left, position + done);
      if (read === 0) break;
      done += read;
    }
    return done;
  }

  closeNow(): void {
    fs.closeSync(this.#descriptor);
  }
}

/** Opens a file, retrying while no file descriptors are available. Unlike a failed write, a failed open is safe to retry. */
async function openWithRetry(
  file: string,
  flags: string | number,
  check?: () => void,
): Promise<number> {
  for (const giveUpAtMs = performance.now() + OPENING_MS_MAX; ;) {
    check?.();
    try {
      return await promisified<number>((callback) =>
        fs.open(file, flags, PRIVATE_FILE_MODE, callback),
      );
    } catch (error) {
      if (!isOutOfDescriptors(error) || performance.now() >= giveUpAtMs) throw error;
      await setTimeout(REOPEN_MS);
    }
  }
}

type Callback<T> = (error: NodeJS.ErrnoException | null, value: T) => void;

/** Wraps a callback-style call in a promise. This is cheaper than `fs.promises` and its `FileHandle`. */
function promisified<T>(start: (callback: Callback<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    start((error, value) => {
      if (error) reject(error);
      else resolve(value);
    });
  });
}
