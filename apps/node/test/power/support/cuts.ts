// The moments at which the power fails. The disk recognizes each one by the bytes that it is asked
// to flush. What the next boot finds must then prove that the cut happened there.
import { expect } from '@jest/globals';
import { type CachedWrite, type CutCondition, SECTOR_BYTES } from './cached-disk.ts';
import type { FoundData } from './guest.ts';
import type { Ledger } from './ledger.ts';

/** A log file holds 33 MiB, and ends early if the next frame, of up to 2 MiB, does not fit. */
const FULL_LOG_BYTES_MIN = 31 * 2 ** 20;

const PAGE_BYTES = 4096;

/** LMDB reuses a page two transactions after freeing it, and an overwrite is the risky write. */
const SKIPPED_TRANSACTIONS = 3;

interface PlannedCut {
  readonly condition: CutCondition;
  readonly prove: (after: FoundData) => void;
}

export interface Cut {
  readonly moment: string;
  readonly needsLargeJobs: boolean;
  readonly plan: (before: FoundData, ledger: Ledger) => PlannedCut;
}

export const CUTS: readonly Cut[] = [
  {
    moment: 'while jobs are appended to the log',
    needsLargeJobs: false,
    plan: () => ({
      // A longer write grows the file, and the cut would remove it whole instead of tearing it.
      condition: (unflushed) =>
        unflushed.flatMap(splitIntoPages).length <= 2 && unflushed.some(appendsLongFrame),
      // This also proves that the disk loses a part of its cache.
      prove: ({ tornBytes }) => expect(tornBytes).toBeGreaterThan(0),
    }),
  },
  {
    moment: 'while a transaction writes its pages to the state file',
    needsLargeJobs: false,
    plan: (before) => planStateCut(before, readLeafTransaction, 'previous'),
  },
  {
    moment: "while a transaction writes the state file's header",
    needsLargeJobs: false,
    plan: (before) => planStateCut(before, readHeaderTransaction, 'interrupted'),
  },
  {
    moment: 'while a new log file gets its name',
    needsLargeJobs: true,
    plan(before) {
      const { current, next } = nameLogFiles(before);
      return {
        condition: (unflushed) => unflushed.some(({ data }) => data.includes(next)),
        prove({ files }) {
          expect(files.get(current)).toBeGreaterThan(FULL_LOG_BYTES_MIN);
          expect(files.get('segment.tmp')).toBeGreaterThan(0);
          expect([...files.keys()]).not.toContain(next);
        },
      };
    },
  },
  {
    moment: 'just after the first jobs in a new log file are confirmed',
    needsLargeJobs: true,
    plan(before, ledger) {
      const { current, next } = nameLogFiles(before);
      /** This job is published after the rename, so it and all later jobs are in the new file. */
      let firstJob: number | undefined;
      return {
        condition(unflushed) {
          if (unflushed.some(({ data }) => data.includes(next))) firstJob ??= ledger.nextNumber;
          return firstJob !== undefined && ledger.count('confirmed', firstJob) > 0;
        },
        prove({ files }) {
          expect(files.get(current)).toBeGreaterThan(FULL_LOG_BYTES_MIN);
          // The one publisher of large jobs has had time for only a few.
          expect(files.get(next)).toBeLessThan(FULL_LOG_BYTES_MIN / 4);
        },
      };
    },
  },
];

/** Plans a cut at the first unflushed page in which `read` finds a late enough transaction. */
function planStateCut(
  before: FoundData,
  read: (page: Buffer) => number,
  survivor: 'previous' | 'interrupted',
): PlannedCut {
  let interrupted = 0;
  return {
    condition(unflushed) {
      interrupted = Math.max(0, ...unflushed.flatMap(splitIntoPages).map((page) => read(page)));
      return interrupted > before.transaction + SKIPPED_TRANSACTIONS;
    },
    prove({ transaction }) {
      expect(transaction).toBe(survivor === 'previous' ? interrupted - 1 : interrupted);
    },
  };
}

/**
 * Returns whether a write puts a log frame of at least two sectors into unused space, where the cut
 * leaves a trace of it. The disk keeps only even sectors, and a new page can be beyond the file's end.
 */
function appendsLongFrame({ data, overwritten }: CachedWrite): boolean {
  for (let at = 0; at < data.length; at += SECTOR_BYTES) {
    const isNewFrame = data.toString('latin1', at, at + 4) === 'RRF1' && overwritten[at] === 0;
    const keepsHeader = at % (2 * SECTOR_BYTES) === 0 && at % PAGE_BYTES !== 0;
    if (isNewFrame) return keepsHeader && data.readUInt32LE(at + 20) > SECTOR_BYTES;
  }
  return false;
}

function splitIntoPages({ data }: CachedWrite): Buffer[] {
  return Array.from({ length: Math.floor(data.length / PAGE_BYTES) }, (_, index) =>
    data.subarray(index * PAGE_BYTES, (index + 1) * PAGE_BYTES),
  );
}

/** Returns the transaction that wrote a leaf page of LMDB, or 0 for any other data. */
function readLeafTransaction(page: Buffer): number {
  // A page starts with its number and its transaction, which are both small, and then its kind.
  const isSmall = (at: number): boolean => page.readBigUInt64LE(at) < 65_536n;
  const isLeaf = isSmall(0) && isSmall(8) && page.readUInt32LE(16) === 0x2_00_00;
  return isLeaf ? page.readUInt32LE(8) : 0;
}

/** Returns the transaction that wrote a header page of LMDB, or 0 for any other data. */
function readHeaderTransaction(page: Buffer): number {
  return page.readUInt32LE(24) === 0xbe_ef_c0_de ? page.readUInt32LE(152) : 0;
}

/** Names the log file that the server created at its start, and the one that will follow it. */
function nameLogFiles({ files }: FoundData): { current: string; next: string } {
  const numbers = [...files.keys()].map((name) => Number(/^(\d+)\.log$/.exec(name)?.[1] ?? 0));
  const newest = Math.max(0, ...numbers);
  const name = (number: number): string => `${String(number).padStart(12, '0')}.log`;
  return { current: name(newest + 1), next: name(newest + 2) };
}
