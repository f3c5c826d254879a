/** The memory and the messages that the main thread and the lease thread share. */
import type { Network } from '../../platform/network.ts';

/**
 * Special values in `SharedLeaseMemory.parts`. `free` marks an unused slot, and `alone` marks a delivery that has its
 * own lease token. Any other value is the delivery's index in a batch that shares a token.
 */
export const LeaseSlot = { free: -2, alone: -1 } as const;

/** The shared memory of a `SharedLeaseTable`, which the lease thread reads. */
export interface SharedLeaseMemory {
  /** Heartbeat counter, which keeps changing unless the main thread is blocked. */
  readonly beats: Int32Array;
  readonly parts: Int32Array;
  /** Has 1 for each slot whose lease must stay marked as prefetched. */
  readonly spared: Uint8Array;
  /** Has 1 for each slot whose lease the thread has stopped extending because of a job timeout. */
  readonly timedOut: Uint8Array;
  /** Lease tokens, `ThreadData.tokenLength` bytes per slot. */
  readonly tokens: Uint8Array;
}

/** What all consumers of the process share about their handlers. See `blocking.ts`. */
export interface BlockingMemory {
  /** Counts the calls of handlers, which can follow one another without a heartbeat. */
  readonly calls: Int32Array;
  /** The longest time for which a handler that may be running now is allowed to block. */
  readonly allowedMs: Float64Array;
}

/** One consumer's lease table and the settings for extending that consumer's leases. */
export interface WatchedLeases extends SharedLeaseMemory {
  readonly topic: string;
  /** Percent-encoded path of the topic's extend endpoint. */
  readonly path: string;
  readonly leaseMs: number;
  readonly extendForMs: number;
  /** How long one of the consumer's handlers may block the main thread. */
  readonly blockedMsMax: number;
  readonly jobTimeoutMs?: number | undefined;
}

/** Explains why the thread has let the leases of a consumer with a job timeout expire. */
export const describeBlockTimeout = (jobTimeoutMs: number): string =>
  `The event loop was blocked for longer than the job timeout (jobTimeoutMs: ${jobTimeoutMs}), so the consumer stopped extending its leases. Increase jobTimeoutMs, or move the blocking work to a worker thread.`;

/** The `workerData` of the lease thread. */
export interface ThreadData {
  readonly headers: Readonly<Record<string, string>>;
  /** Basic `Authorization` header for each URL that has credentials. */
  readonly logins: ReadonlyMap<string, string>;
  readonly network: Network;
  readonly blocking: BlockingMemory;
  /** The contract's `TOKEN_LENGTH`. Importing the contract would add Zod to the thread's program. */
  readonly tokenLength: number;
}

/** A message from the main thread to the lease thread. */
export type ThreadMessage =
  | { readonly kind: 'nodes'; readonly nodes: readonly string[] }
  | { readonly kind: 'trust'; readonly certificates: readonly string[] }
  | { readonly kind: 'watch'; readonly id: number; readonly leases: WatchedLeases }
  | { readonly kind: 'forget'; readonly id: number };

/** The lease thread's message that its extensions have failed for so long that a lease may have expired. */
export interface ThreadFailure {
  readonly reason: string;
}
