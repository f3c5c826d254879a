import * as fs from 'node:fs/promises';
import * as path from 'node:path';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { type LoggedCommands, NodeDisk } from '@rrmq/raft';
import { requireSameDirectory, codeOf } from '@rrmq/raft/internal';
import { checkStoreFile } from './node-file-check.ts';
import { isUnfinishedStore } from './node-file-reader.ts';
import { LARGE_READ_BYTES_MIN, LmdbStore, openLmdb } from './node-lmdb-store.ts';
import { type PagedOptions, PagedStore } from './paged-store.ts';
import { type FileCopy, StoreCompactor, type StoreFile } from './store-compactor.ts';
import { StoreCorrupt } from './store-map.ts';
import type { ReceivingStore, Store, StoreHost } from './store.ts';

/** Matches the file name of a complete store. */
const STATE_FILE = /^state-\d+\.mdb$/;
/** Matches every file that this host creates: complete and incoming stores, LMDB lock files, and disk space probes. */
const HOST_FILE = /^state-\d+(?:\.receiving)?\.mdb(?:-lock|-trial)?$/;

/**
 * Pause between background transactions. The pause is much longer than a transaction, so the disk is free for log
 * writes.
 */
const PAUSE_MS = 50;

/**
 * Amount by which a replaced file is truncated at a time. Freeing a large file at once can delay the log's writes, and
 * unmapping its pages would block the event loop.
 */
const FREE_STEP_BYTES = 33_554_432;

/** Windows can neither delete nor replace a file that LMDB has open. Compaction needs to replace one. */
const canReplaceOpenFile = (): boolean => process.platform !== 'win32';

const disk = new NodeDisk();

const rest = async (): Promise<void> => setTimeout(PAUSE_MS);

const turn = async (): Promise<void> => setImmediate();

/** The limits of a store's memory. */
interface StoreMemory extends Pick<
  PagedOptions,
  'pageCacheBytes' | 'logCacheBytesMax' | 'changesMax'
> {
  /** Called before a large value is read from the file or the log. One query can read many of them without yielding to the event loop. */
  readonly beforeLargeRead?: () => void;
}

/** Manages the LMDB files in a data directory. The directory must exist and be locked by this process. */
export class NodeStoreHost implements StoreHost {
  readonly #directory: string;
  readonly #memory: StoreMemory;
  #compactor: StoreCompactor | undefined;
  #newestFile: string | undefined;
  /** Includes the file of a replaced store until that store is closed. */
  readonly #openFiles = new Set<string>();

  constructor(directory: string, memory: StoreMemory = {}) {
    this.#directory = directory;
    this.#memory = memory;
  }

  get compactor(): StoreCompactor | undefined {
    return canReplaceOpenFile() ? this.#compactor : undefined;
  }

  async open(generation: number, log?: LoggedCommands): Promise<Store> {
    // The previous generation's files will be deleted, so its compactor must stop creating and renaming them.
    await this.#compactor?.stop();
    requireSameDirectory(this.#directory);
    const file = stateFile(this.#directory, generation);
    if (generation === 1 && log?.needsNoStore && isUnfinishedStore(file)) await remove(file);
    const isNew = generation === 1 && !(await this.#hasState());
    if (!isNew && !(await exists(file))) throw new StoreCorrupt(`${file} is missing`);
    const { beforeLargeRead, ...sizes } = this.#memory;
    const lmdb = await openLmdb(file, beforeLargeRead);
    this.#newestFile = file;
    this.#openFiles.add(file);
    await this.#removeUnused();
    // A killed process may have left data that is visible but not yet on disk.
    await disk.syncFile(file);
    await disk.syncDirectory(this.#directory);
    const files = { createCopy: async () => createCopy(file, beforeLargeRead), rest, turn };
    this.#compactor = new StoreCompactor(new LmdbStore(file, lmdb), files);
    const onClosed = async (): Promise<void> => this.#handleClosed(file);
    return new PagedStore(this.#compactor, {
      ...sizes,
      log: log && announceLargeReads(log, beforeLargeRead),
      rest,
      turn,
      onClosed,
    });
  }

  /** Checks the open store's file, if it still has a name. See `checkStoreFile`. */
  async checkFile(pause: () => Promise<void>, scope: 'all' | 'state'): Promise<void> {
    try {
      await checkStoreFile({ file: () => this.#newestFile ?? '', pause, scope });
    } catch (error) {
      // A deleted file stays readable while it is open, and a backup is the way to rescue it.
      if (codeOf(error) !== 'ENOENT') throw error;
    }
  }

  /** Rejects with `StoreCorrupt` if the open store's file has been deleted. */
  async requireFile(): Promise<void> {
    const file = this.#newestFile;
    if (file === undefined || (await exists(file))) return;
    if (file === this.#newestFile) throw new StoreCorrupt(`${file} is missing`);
  }

  /** Deletes a store that a snapshot has replaced. If that fails, the next call of `open` deletes it. */
  async #handleClosed(file: string): Promise<void> {
    this.#openFiles.delete(file);
    if (file !== this.#newestFile) await remove(file).catch(() => undefined);
  }

  async receive(generation: number): Promise<ReceivingStore> {
    const kept = stateFile(this.#directory, generation);
    const file = temporaryFile(kept);
    await remove(kept);
    await remove(file);
    const map = new LmdbStore(file, await openLmdb(file, this.#memory.beforeLargeRead));
    const store = new PagedStore(map, { log: undefined, rest, turn });
    return {
      store,
      keep: async () => {
        await store.close();
        await disk.syncFile(file);
        await disk.rename(file, kept);
        await remove(file);
        await disk.syncDirectory(this.#directory);
      },
      discard: async () => {
        await store.close();
        await remove(file);
      },
    };
  }

  async turn(): Promise<void> {
    await turn();
  }

  async rest(): Promise<void> {
    await rest();
  }

  async #hasState(): Promise<boolean> {
    return (await fs.readdir(this.#directory)).some((name) => STATE_FILE.test(name));
  }

  async #removeUnused(): Promise<void> {
    for (const name of await fs.readdir(this.#directory)) {
      const file = path.join(this.#directory, name);
      if (HOST_FILE.test(name) && !this.#openFiles.has(file.replace(/-lock$/, '')))
        await disk.unlink(file);
    }
  }
}

function announceLargeReads(log: LoggedCommands, beforeLargeRead?: () => void): LoggedCommands {
  return {
    read(index, part) {
      // The size of a whole command is not known in advance.
      if (part === undefined || part.to - part.from >= LARGE_READ_BYTES_MIN) beforeLargeRead?.();
      return log.read(index, part);
    },
  };
}

function stateFile(directory: string, generation: number): string {
  return path.join(directory, `state-${generation}.mdb`);
}

/**
 * Returns the name of an unfinished store. Snapshots are received into the next generation, so they never share a name
 * with a compacted copy of the current one. Every release deletes these files at startup.
 */
function temporaryFile(file: string): string {
  return file.replace(/\.mdb$/, '.receiving.mdb');
}

async function createCopy(file: string, beforeLargeRead?: () => void): Promise<FileCopy> {
  const temporary = temporaryFile(file);
  requireSameDirectory(file);
  // After the rename, this handle is the only way to truncate the original file.
  const original = await fs.open(file, 'r+');
  const cleanUp = async (): Promise<void> => {
    await original.close();
    await remove(temporary);
  };
  try {
    await remove(temporary);
    const copy = new LmdbStore(file, await openLmdb(temporary, beforeLargeRead));
    return {
      file: copy,
      rename: async () => {
        await disk.syncFile(temporary);
        // A lock file holds no data. LMDB resets it when a process opens the store.
        await disk.rename(`${temporary}-lock`, `${file}-lock`);
        await disk.rename(temporary, file);
      },
      syncDirectory: async () => disk.syncDirectory(path.dirname(file)),
      freeOriginal: async (replaced, pause) => free(original, replaced, pause),
      discard: async () => {
        await copy.close();
        await cleanUp();
      },
    };
  } catch (error) {
    await cleanUp();
    throw error;
  }
}

/** Closes a replaced store, and returns its disk space in steps. */
async function free(
  handle: fs.FileHandle,
  store: StoreFile,
  pause: () => Promise<void>,
): Promise<void> {
  try {
    const { size, nlink } = await handle.stat();
    // A file that still has a name, such as an operator's hard link, must keep its contents.
    const steps = nlink === 0 ? Math.floor(size / FREE_STEP_BYTES) : 0;
    for (let step = steps; step > 0; step -= 1) {
      await handle.truncate(step * FREE_STEP_BYTES);
      await pause();
    }
  } finally {
    // The last descriptor to close frees the remaining blocks, and only `handle` closes outside the event loop.
    await store.close();
    await handle.close();
  }
}

async function remove(file: string): Promise<void> {
  for (const each of [file, `${file}-lock`]) {
    requireSameDirectory(each);
    await fs.rm(each, { force: true });
  }
}

async function exists(file: string): Promise<boolean> {
  try {
    await fs.access(file);
    return true;
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return false;
    throw error;
  }
}
