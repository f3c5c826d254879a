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
  /** Counts the handlers of announced jobs, which can start one after another without a heartbeat. */
  readonly starts: Int32Array;
  readonly parts: Int32Array;
  /** Has 1 for each slot whose lease must stay marked as prefetched. */
  readonly spared: Uint8Array;
  /** Lease tokens, `ThreadData.tokenLength` bytes per slot. */
  readonly tokens: Uint8Array;
}

/** One consumer's lease table and the settings for extending that consumer's leases. */
export interface WatchedLeases extends SharedLeaseMemory {
  /** Percent-encoded path of the topic's extend endpoint. */
  readonly path: string;
  readonly leaseMs: number;
  /** How long the main thread may be blocked before the extensions stop. */
  readonly blockedMsMax: number;
  /** A similar limit, which counts again from the start of each handler. */
  readonly jobTimeoutMs?: number | undefined;
}

/** The `workerData` of the lease thread. */
export interface ThreadData {
  readonly headers: Readonly<Record<string, string>>;
  /** Basic `Authorization` header for each URL that has credentials. */
  readonly logins: ReadonlyMap<string, string>;
  readonly network: Network;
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
