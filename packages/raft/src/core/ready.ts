// The core's output: the RPCs to send, the log writes to perform and the entries to apply.
import type { EntryBatch } from './entries.ts';
import type { LogIndex, LogTime, NodeId, Term } from './numbers.ts';
import type { InstallReply, InstallSnapshot, ReadId, ReadRefusal, Rpc } from './rpc.ts';

/** The term and vote, which must be durable before a node responds to RPCs (figure 2, "Persistent state"). */
export interface HardState {
  readonly term: Term;
  /** The candidate that this node voted for in `term`, or 0 if it has not voted. */
  readonly vote: NodeId;
}

/**
 * A log record stating that the state machine's store includes all entries up to `index`. This record serves as the
 * snapshot metadata of §7. Recovery starts from the latest snapshot mark.
 */
export interface SnapshotMark {
  readonly index: LogIndex;
  /** Term of the entry at `index`. */
  readonly term: Term;
  readonly at: LogTime;
  /** The encoded configuration in effect at `index`, and the index of its entry. */
  readonly configuration: { readonly index: LogIndex; readonly payload: Buffer };
  /** Identifies which copy of the store is current. Starts at 1 and increases by 1 with every installed snapshot. */
  readonly generation: number;
}

/** The part of a log write that replaces the start of the log with a received snapshot. */
export interface Install {
  readonly mark: SnapshotMark;
  /**
   * True if the log has a matching entry at `mark.index`, so that later entries are kept. Otherwise the whole log is
   * discarded (figure 13).
   */
  readonly keepsSuffix: boolean;
}

/**
 * One durable write to the log. The parts of the write take effect in the order listed. After a crash, recovery finds
 * either the whole write or a prefix of it.
 */
export interface LogWrite {
  readonly hardState: HardState | undefined;
  readonly install: Install | undefined;
  /** If set, entries after this index are deleted. */
  readonly truncateAfter: LogIndex | undefined;
  /** Consecutive entries to append after the last remaining entry. */
  readonly batches: readonly EntryBatch[];
}

export const EMPTY_WRITE: LogWrite = {
  hardState: undefined,
  install: undefined,
  truncateAfter: undefined,
  batches: [],
};

/** Identifies a write in `Raft.persisted`. */
export type WriteToken = number;

/** A write issued by the core. The driver must perform writes in the order in which they were issued. */
export interface ReadyWrite extends LogWrite {
  readonly token: WriteToken;
}

/** A request to read entries from disk for a lagging peer. The driver passes the entries to `Raft.loaded`. */
export interface Load {
  readonly peer: NodeId;
  readonly from: LogIndex;
  readonly maxBytes: number;
}

/** A read that can be served when entries up to `index` have been applied. */
export interface ConfirmedRead {
  readonly id: ReadId;
  readonly index: LogIndex;
}

export interface RefusedRead {
  readonly id: ReadId;
  readonly reason: ReadRefusal;
}

/**
 * The work that the core needs done. The driver must:
 * 1. Send `messages` immediately. They do not depend on any pending write.
 * 2. Persist `write` and then call `persisted(token)`. Replies that were waiting for the write appear in the next
 *    `Ready`.
 * 3. Apply entries up to `committed`, in order and at its own pace, and call `appliedThrough(index)`. The driver must
 *    not apply any entries while `Raft.installing` is set.
 */
export interface Ready {
  readonly messages: readonly Rpc[];
  readonly write: ReadyWrite | undefined;
  readonly committed: LogIndex;
  readonly loads: readonly Load[];
  /** Peers whose bulk stream (the connection that carries entries and snapshots) should be reopened. */
  readonly reopen: readonly NodeId[];
  /** Peers that need a snapshot. The driver sends one and reports the outcome with `Raft.snapshotEnded`. */
  readonly snapshots: readonly NodeId[];
  /** Snapshot chunks from the current leader, and replies to chunks that this node sent. The driver handles both. */
  readonly snapshotRpcs: readonly (InstallSnapshot | InstallReply)[];
  /** Reads that a quorum has confirmed. */
  readonly reads: readonly ConfirmedRead[];
  /** Reads that were accepted earlier and have now failed. */
  readonly readRefusals: readonly RefusedRead[];
  /**
   * Members whose wall clocks differ from the group's wall time by several seconds, or `undefined` if the list has not
   * changed since the last `Ready`.
   */
  readonly differingClocks: readonly DifferingClock[] | undefined;
  /** How far the group's wall time has just jumped, if it has. The value is negative if the clocks were set back. */
  readonly clockJumpMs?: number | undefined;
}

/** A member whose wall clock differs from the group's wall time. `aheadMs` is negative if the clock is behind. */
export interface DifferingClock {
  readonly id: NodeId;
  readonly aheadMs: number;
}
