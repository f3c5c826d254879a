import { createWriteStream } from 'node:fs';
import * as fs from 'node:fs/promises';
import { constants } from 'node:os';
import * as path from 'node:path';
import { pipeline } from 'node:stream/promises';
import { getSystemErrorName } from 'node:util';
import { NodeDisk, isDiskFull } from '@rrmq/raft';
import { PRIVATE_FILE_MODE, requireSameDirectory, codeOf } from '@rrmq/raft/internal';
import { type RootDatabase, type Transaction, open } from 'lmdb';
import { StoreFileReader } from './node-file-reader.ts';
import type { StoreFile } from './store-compactor.ts';
import {
  type Change,
  type RangeLimit,
  StoreDamaged,
  type StoreEntry,
  type StoreReader,
  type StoreView,
  type WriteLevels,
  trackedView,
} from './store-map.ts';

const MDB_MAP_FULL = -30_792;
/**
 * The error that LMDB reports after failing to write a meta page at the start of the file. From then on, LMDB rejects
 * all transactions.
 */
const MDB_PANIC = -30_795;
/** MDB_PAGE_NOTFOUND and MDB_CORRUPTED. */
const DAMAGE_CODES = new Set([-30_797, -30_796]);
const { EIO, ENOSPC, EDQUOT } = constants.errno;

/**
 * LMDB reports an incomplete write as EIO. If the write would have left fewer than this many bytes free, the error is
 * treated as a full disk.
 */
const FREE_BYTES_MIN = 4_194_304;
const PIECE = Buffer.alloc(1_048_576);

const disk = new NodeDisk();

/**
 * A store in an LMDB file. LMDB writes and syncs on a separate thread, so `write` blocks the event loop for only about
 * 1 µs per change. Reads use a memory map and block on the disk if the page is not cached.
 */
export class LmdbStore implements StoreFile {
  readonly #file: string;
  readonly #lmdb: Lmdb;
  readonly #views = new Set<StoreView>();
  #writes: Promise<void> = Promise.resolve();
  #closed = false;

  constructor(file: string, lmdb: Lmdb) {
    this.#file = file;
    this.#lmdb = lmdb;
  }

  get reusableBytes(): number {
    return this.#closed ? 0 : reading(() => unusedBytes(this.#lmdb));
  }

  get usedBytes(): number {
    if (this.#closed) return 0;
    const stats = reading(() => this.#lmdb.getStats() as FileStats);
    return pagesOf(stats) * stats.pageSize;
  }

  get entryCount(): number {
    return reading(() => this.#lmdb.getStats() as FileStats).entryCount;
  }

  get(key: Buffer, transaction?: Transaction): Buffer | undefined {
    const value = reading(() => this.#lmdb.get(key, transaction && { transaction }));
    return value && ownBuffer(value);
  }

  range(from: Buffer, to: Buffer, limit: RangeLimit, transaction?: Transaction): StoreEntry[] {
    const bounds = { start: from, end: to, limit: limit.entries };
    const options = transaction === undefined ? bounds : { ...bounds, transaction };
    return reading(() => {
      const entries: StoreEntry[] = [];
      let bytes = 0;
      for (const { key, value } of this.#lmdb.getRange(options)) {
        entries.push({ key: ownBuffer(key), value: ownBuffer(value) });
        bytes += value.length;
        if (bytes >= limit.bytes) break;
      }
      return entries;
    });
  }

  /** Writes a transaction. LMDB syncs before it commits, so `committed` and `flushed` resolve together. */
  write(changes: readonly Change[]): WriteLevels {
    const done = this.#write(changes);
    // Drop the results, because each would keep the results of all earlier writes in memory.
    this.#writes = Promise.allSettled([this.#writes, done]).then(() => undefined);
    return { committed: done, flushed: done };
  }

  snapshot(): StoreView {
    const transaction = this.#begin();
    const reader: StoreReader = {
      get: (key) => this.get(key, transaction),
      range: (from, to, limit) => this.range(from, to, limit, transaction),
    };
    return trackedView(this.#views, reader, () => transaction.done());
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#writes;
    // LMDB must not be closed while a transaction is open.
    for (const view of this.#views) view.close();
    await this.#lmdb.close();
  }

  #begin(): Transaction {
    try {
      this.#lmdb.resetReadTxn();
      return this.#lmdb.useReadTransaction();
    } catch (error) {
      throw isPanic(error) ? failure(MDB_PANIC, 'the store', error) : error;
    }
  }

  async #write(changes: readonly Change[]): Promise<void> {
    if (changes.length === 0) return;
    try {
      await this.#lmdb.batch(() => putAll(this.#lmdb, changes));
    } catch (error) {
      throw await this.#translate(error, changes);
    }
  }

  /** Converts a failed write to a system error. LMDB reports the cause asynchronously, as a numeric code. */
  async #translate(error: unknown, changes: readonly Change[]): Promise<Error> {
    const reason = await reasonOf(error);
    const number = Number(codeOf(reason) ?? 0);
    if (this.#hasPanicked()) return failure(EIO, `the header of ${this.#file}`, reason);
    if (DAMAGE_CODES.has(number))
      return new StoreDamaged(`LMDB found a damaged page in ${this.#file}`, { cause: reason });
    const isOutOfSpace =
      [ENOSPC, EDQUOT, MDB_MAP_FULL].includes(number) ||
      (number === EIO && (await this.#isDiskFull(changes)));
    return failure(isOutOfSpace ? ENOSPC : number, this.#file, reason);
  }

  /**
   * Returns whether LMDB has panicked. After a panic, retries cannot succeed, and the process must restart to reopen
   * the file.
   */
  #hasPanicked(): boolean {
    try {
      unusedBytes(this.#lmdb);
      return false;
    } catch (error) {
      return isPanic(error);
    }
  }

  /**
   * Returns whether the disk is too full for the changes. The reported free space does not reflect disk quotas, so this
   * also tries to write a test file.
   */
  async #isDiskFull(changes: readonly Change[]): Promise<boolean> {
    const bytes = changes.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
    const neededBytes = 2 * bytes + FREE_BYTES_MIN;
    if ((await disk.freeBytes(path.dirname(this.#file))) < neededBytes) return true;
    requireSameDirectory(this.#file);
    const trial = `${this.#file}-trial`;
    try {
      const pieces = Array.from({ length: Math.ceil(neededBytes / PIECE.length) }, () => PIECE);
      // Under Yarn's Plug'n'Play, `writeFile` accepts no list.
      await pipeline(pieces, createWriteStream(trial, { flush: true, mode: PRIVATE_FILE_MODE }));
      return false;
    } catch (error) {
      return isDiskFull(error);
    } finally {
      requireSameDirectory(trial);
      await fs.rm(trial, { force: true });
    }
  }
}

/** Creates an error with the system's `errno` and `code`, which the node uses to recognize a disk failure. */
function failure(number: number, file: string, cause: unknown): Error {
  const errno = number > 0 ? number : EIO;
  const code = getSystemErrorName(-errno);
  const why = cause instanceof Error ? ` (${cause.message})` : '';
  const error = new Error(`${code}: ${file} was not written${why}`, { cause });
  return Object.assign(error, { errno: -errno, code });
}

function putAll(lmdb: Lmdb, changes: readonly Change[]): void {
  for (const { key, value } of changes) {
    void (value === undefined ? lmdb.remove(key) : lmdb.put(key, value));
  }
}

/** Returns whether an error is an LMDB panic. LMDB usually reports the code only in the message. */
const isPanic = (error: unknown): boolean =>
  codeOf(error) === MDB_PANIC || String(error).includes('MDB_PANIC');

/**
 * Runs a read and converts LMDB errors to `StoreCorrupt`. LMDB errors have numeric codes and indicate an unreadable
 * page.
 */
function reading<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (typeof codeOf(error) !== 'number') throw error;
    if (isPanic(error)) throw failure(MDB_PANIC, 'the store', error);
    throw new StoreDamaged('the pages of the LMDB file cannot be read', { cause: error });
  }
}

/** Ensures that the result is a `Buffer`. LMDB returns copies, but an empty value may be a plain `Uint8Array`. */
function ownBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes);
}

async function reasonOf(error: unknown): Promise<unknown> {
  if (typeof error !== 'object' || error === null || !('commitError' in error)) return error;
  try {
    return await error.commitError;
  } catch (reason) {
    return reason;
  }
}

const META_PAGES = 2;

type Lmdb = RootDatabase<Buffer, Buffer>;

/**
 * Opens an LMDB file. `overlappingSync`, `noSync` and `useWritemap` stay off, so that a committed transaction is
 * durable. The memory map grows automatically.
 */
export async function openLmdb(file: string, beforeLargeRead?: () => void): Promise<Lmdb> {
  await checkFile(file);
  requireSameDirectory(file);
  // The types of `lmdb` omit this option.
  const permissions = { permissionsMode: PRIVATE_FILE_MODE };
  return open<Buffer, Buffer>({
    ...permissions,
    path: file,
    noSubdir: true,
    encoding: 'binary',
    keyEncoder: KEYS,
    encoder: createValueEncoder(beforeLargeRead),
    maxDbs: 1,
    overlappingSync: false,
    eventTurnBatching: false,
  });
}

/** LMDB's statistics for one B-tree. */
interface TreeStats {
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
}

/** LMDB's statistics for a file. The inherited fields describe the data tree, and `free` describes the free-page tree. */
interface FileStats extends TreeStats {
  readonly entryCount: number;
  readonly pageSize: number;
  readonly lastPageNumber: number;
  readonly free: TreeStats;
}

/** Returns the total size of the free pages. Later transactions reuse a free page once no open view needs that page. */
function unusedBytes(lmdb: Lmdb): number {
  const stats = lmdb.getStats() as FileStats;
  const { pageSize, lastPageNumber, free } = stats;
  const pages = lastPageNumber + 1 - META_PAGES - pagesOf(stats) - pagesOf(free);
  return Math.max(pages, 0) * pageSize;
}

const pagesOf = ({ treeBranchPageCount, treeLeafPageCount, overflowPages }: TreeStats): number =>
  treeBranchPageCount + treeLeafPageCount + overflowPages;

/**
 * Copies bytes out of LMDB's shared read buffer, five times faster than LMDB's own copy. LMDB overwrites the `length`
 * of that buffer, so `Buffer` methods cannot be used on that buffer.
 */
function copyOf(bytes: Uint8Array, start: number, end: number): Buffer {
  const copy = Buffer.allocUnsafe(end - start);
  copy.set(new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start));
  return copy;
}

const KEYS = {
  writeKey: (key: Buffer, target: Buffer, start: number): number => {
    target.set(key, start);
    return start + key.length;
  },
  readKey: copyOf,
};

export const LARGE_READ_BYTES_MIN = 262_144;

interface ValueEncoder {
  encode(value: Buffer): Buffer;
  decode(bytes: Uint8Array): Buffer;
}

function createValueEncoder(beforeLargeRead?: () => void): ValueEncoder {
  return {
    encode: (value) => value,
    decode(bytes) {
      if (bytes.length >= LARGE_READ_BYTES_MIN) beforeLargeRead?.();
      return copyOf(bytes, 0, bytes.length);
    },
  };
}

/** Throws `StoreCorrupt` if the file exists but LMDB could not open it safely. */
async function checkFile(file: string): Promise<void> {
  const bytes = await sizeOf(file);
  if (bytes === undefined) return;
  const reader = new StoreFileReader(file);
  try {
    reader.checkSize();
  } finally {
    reader.close();
  }
  requireSameDirectory(file);
  // Add the free pages at the end, because a mapped page beyond the file would cause a signal.
  if (bytes < reader.declaredBytes) await fs.truncate(file, reader.declaredBytes);
}

async function sizeOf(file: string): Promise<number | undefined> {
  try {
    const { size } = await fs.stat(file);
    return size;
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
}
