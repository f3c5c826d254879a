// Derives the sizes of a node's caches and buffers from `--memory-bytes`. None of them affects the
// replicated state, so the members of a cluster can have different budgets.
import { totalmem } from 'node:os';
import type { HttpLimits } from '@rrmq/http-server';
import type { NodeStoreHost, QueueMachineOptions } from '@rrmq/queue';
import type { RaftNodeOptions } from '@rrmq/raft';

const MIB = 2 ** 20;

/** The range of the setting. Node.js and the compiled code alone need half of the minimum. */
export const MEMORY_BYTES = { min: 128 * MIB, max: 2 ** 49 } as const;

/** Smaller buffers could not hold a few bodies of the largest size. */
export const SMALL_BUDGET_BYTES = 256 * MIB;

/** Larger caches than those of this budget do not make a node faster. */
const FULL_CACHES_BYTES = 1024 * MIB;
const FULL_BUFFERS_BYTES = 2048 * MIB;

/** The memory of one change in the store's journal. */
const JOURNAL_CHANGE_BYTES = 256;

export interface MemoryShares {
  readonly store: ConstructorParameters<typeof NodeStoreHost>[1];
  readonly flush: NonNullable<RaftNodeOptions<unknown>['flush']>;
  readonly queue: Pick<QueueMachineOptions, 'keyCacheBytes'>;
  readonly raft: NonNullable<RaftNodeOptions<unknown>['limits']>;
  readonly http: Partial<HttpLimits>;
}

/** Returns the limit of this process's container, or else the machine's memory. */
export function detectMemoryBytes(): number {
  // Without a limit, Node.js reports 0, `undefined` or 2 ** 64, depending on its version.
  return Math.min(process.constrainedMemory() || Infinity, totalmem());
}

export function divideMemory(memoryBytes: number): MemoryShares {
  const budget = Math.max(memoryBytes, SMALL_BUDGET_BYTES);
  const scale = (fullMib: number, fullBudget: number): number =>
    Math.round(fullMib * MIB * Math.min(budget / fullBudget, 1));
  const cache = (fullMib: number): number => scale(fullMib, FULL_CACHES_BYTES);
  const buffer = (fullMib: number): number => scale(fullMib, FULL_BUFFERS_BYTES);
  return {
    store: {
      pageCacheBytes: cache(8),
      logCacheBytesMax: cache(4),
      changesMax: Math.round(cache(16) / JOURNAL_CHANGE_BYTES),
    },
    // LMDB keeps every page that a flush changes in memory, which is many times the size of the rows.
    flush: { flushBytes: cache(8), dirtyBytesMax: cache(16) },
    // The cache of recent outcomes keeps its size, because it decides what a late waiter gets.
    queue: { keyCacheBytes: cache(16) },
    raft: {
      windowBytes: cache(16),
      // One or two large bodies must not make the leader refuse all other commands.
      uncommittedBytesMax: Math.max(buffer(64), 32 * MIB),
      unappliedBytesMax: cache(32),
    },
    http: {
      arrivingBytesMax: buffer(256),
      unsentBytesMax: buffer(512),
      heldBytesMax: buffer(64),
      transferBytesMax: budget < FULL_BUFFERS_BYTES ? buffer(96) : Infinity,
    },
  };
}
