import * as fs from 'node:fs/promises';
import { constants } from 'node:os';
import * as path from 'node:path';
import { getSystemErrorName } from 'node:util';
import { NodeDisk, isFull } from '@rrmq/raft';
import type { Transaction } from 'lmdb';
import { type Lmdb, unusedBytes } from './node-lmdb-file.ts';
import {
  type Change,
  type RangeLimit,
  StoreCorrupt,
  type StoreEntry,
  type StoreMap,
  type StoreView,
  type WriteLevels,
  codeOf,
} from './store-map.ts';

const MDB_MAP_FULL = -30_792;
/** One of the pages that a file begins with could not be written: LMDB takes no transaction any more. */
const MDB_PANIC = -30_795;
export const { EIO, ENOSPC, EDQUOT } = constants.errno;

/** LMDB calls a write that was cut short EIO; without this much room beside the transaction it was a full disk. */
const ROOM_BYTES_MIN = 4_194_304;
const PIECE = Buffer.alloc(1_048_576);

const disk = new NodeDisk();

/**
 * A store in an LMDB file. LMDB writes and syncs in a thread of its own; `write` takes about 1 µs per change of the
 * event loop. Reads are reads of mapped memory: one that is not in memory waits for the disk.
 */
export class LmdbStore implements StoreMap {
  readonly #file: string;
  readonly #lmdb: Lmdb;
  readonly #views = new Set<LmdbView>();
  #writes: Promise<unknown> = Promise.resolve();
  #closed = false;

  constructor(file: string, lmdb: Lmdb) {
    this.#file = file;
    this.#lmdb = lmdb;
  }

  get reusableBytes(): number {
    return this.#closed ? 0 : reading(() => unusedBytes(this.#lmdb));
  }

  get(key: Buffer): Buffer | undefined {
    return readValue(this.#lmdb, key, undefined);
  }

  range(from: Buffer, to: Buffer, limit: RangeLimit): StoreEntry[] {
    return readRange(this.#lmdb, { from, to, limit }, undefined);
  }

  /** Committed and flushed are one moment here: LMDB syncs before it commits. */
  write(changes: readonly Change[]): WriteLevels {
    const done = this.#write(changes);
    this.#writes = Promise.allSettled([this.#writes, done]);
    return { committed: done, flushed: done };
  }

  snapshot(): StoreView {
    const transaction = this.#begin();
    const view = new LmdbView(this.#lmdb, transaction, (closed) => this.#views.delete(closed));
    this.#views.add(view);
    return view;
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#writes;
    // LMDB must not be closed under an open transaction.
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

  /** LMDB tells its reason late, and as a number. */
  async #translate(error: unknown, changes: readonly Change[]): Promise<Error> {
    const reason = await reasonOf(error);
    const number = Number(codeOf(reason) ?? 0);
    if (this.#hasPanicked()) return failure(EIO, `the beginning of ${this.#file}`, reason);
    const hasNoRoom =
      [ENOSPC, EDQUOT, MDB_MAP_FULL].includes(number) ||
      (number === EIO && (await this.#lacksRoom(changes)));
    return failure(hasNoRoom ? ENOSPC : number, this.#file, reason);
  }

  /** Nothing can be tried again then: only a start opens the file anew, as it was before. */
  #hasPanicked(): boolean {
    try {
      unusedBytes(this.#lmdb);
      return false;
    } catch (error) {
      return isPanic(error);
    }
  }

  /** A file system may tell of room that a quota does not give: so a file of that size is tried, too. */
  async #lacksRoom(changes: readonly Change[]): Promise<boolean> {
    const bytes = changes.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
    const neededBytes = 2 * bytes + ROOM_BYTES_MIN;
    if ((await disk.freeBytes(path.dirname(this.#file))) < neededBytes) return true;
    const trial = `${this.#file}-trial`;
    try {
      const pieces = Array.from({ length: Math.ceil(neededBytes / PIECE.length) }, () => PIECE);
      await fs.writeFile(trial, pieces, { flush: true });
      return false;
    } catch (error) {
      return isFull(error);
    } finally {
      await fs.rm(trial, { force: true });
    }
  }
}

/** With the number and the name of an error of the system, by which whoever reports it knows a disk that failed. */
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

class LmdbView implements StoreView {
  readonly #lmdb: Lmdb;
  readonly #onClosed: (view: LmdbView) => void;
  #transaction: Transaction | undefined;

  constructor(lmdb: Lmdb, transaction: Transaction, onClosed: (view: LmdbView) => void) {
    this.#lmdb = lmdb;
    this.#transaction = transaction;
    this.#onClosed = onClosed;
  }

  get(key: Buffer): Buffer | undefined {
    return readValue(this.#lmdb, key, this.#open());
  }

  range(from: Buffer, to: Buffer, limit: RangeLimit): StoreEntry[] {
    return readRange(this.#lmdb, { from, to, limit }, this.#open());
  }

  close(): void {
    this.#transaction?.done();
    this.#transaction = undefined;
    this.#onClosed(this);
  }

  #open(): Transaction {
    if (this.#transaction === undefined) throw new Error('the view of the store was closed');
    return this.#transaction;
  }
}

interface Range {
  readonly from: Buffer;
  readonly to: Buffer;
  readonly limit: RangeLimit;
}

function readValue(
  lmdb: Lmdb,
  key: Buffer,
  transaction: Transaction | undefined,
): Buffer | undefined {
  return reading(() => {
    const value = lmdb.get(key, transaction && { transaction });
    return value && ownBuffer(value);
  });
}

function readRange(
  lmdb: Lmdb,
  { from, to, limit }: Range,
  transaction: Transaction | undefined,
): StoreEntry[] {
  const bounds = { start: from, end: to, limit: limit.entries };
  return reading(() => {
    const entries: StoreEntry[] = [];
    let bytes = 0;
    for (const { key, value } of lmdb.getRange(
      transaction === undefined ? bounds : { ...bounds, transaction },
    )) {
      entries.push({ key: ownBuffer(key), value: ownBuffer(value) });
      bytes += value.length;
      if (bytes >= limit.bytes) break;
    }
    return entries;
  });
}

/** Mostly the number comes as words. */
const isPanic = (error: unknown): boolean =>
  codeOf(error) === MDB_PANIC || String(error).includes('MDB_PANIC');

/** LMDB's own complaints have numbers: a page is not what it should be, or cannot be read. */
function reading<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (typeof codeOf(error) !== 'number') throw error;
    if (isPanic(error)) throw failure(MDB_PANIC, 'the store', error);
    throw new StoreCorrupt('the pages of the store cannot be read', { cause: error });
  }
}

/** LMDB hands out copies, as it says; the empty one may be any kind of array. */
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
