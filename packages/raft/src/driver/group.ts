// The application's interface to a Raft group: operations, outcomes, gauges and events.
import type { Configuration, Member } from '../core/configuration.ts';
import type { CommandEffect } from '../core/leader.ts';
import type { MembershipChange, MembershipRefusal } from '../core/membership.ts';
import type { Incarnation, LogIndex, LogTime, NodeId, Term } from '../core/numbers.ts';
import type { PeerView } from '../core/peer-status.ts';
import type { DifferingClock } from '../core/ready.ts';
import type { RoleName } from '../core/role.ts';
import type { TransferRefusal } from '../core/transfer.ts';
import type { GroupVersions } from '../core/versions.ts';
import type { Exclusion } from '../founding/exclusion.ts';
import type { MachineSnapshot } from '../ports.ts';
import type { TransportEvent } from '../transport/context.ts';

/** Why a proposal or read was rejected. Nothing was appended, so it is safe to retry on any node. */
export type RefusalReason =
  /** This node is not the leader, or there is no leader. */
  | 'not-leader'
  /** The leader has not heard from a quorum recently, or has not committed the first entry of its term yet. */
  | 'unconfirmed'
  /** A leadership transfer is in progress. */
  | 'transferring'
  /** Too much data is waiting to be committed or flushed, or reads are queuing up faster than they can be served. */
  | 'overloaded'
  /** Too few nodes have enough disk space for commands that grow the state. */
  | 'disk-full'
  /** The command exceeds `COMMAND_BYTES_MAX`. */
  | 'too-large'
  /** The node is shutting down or has failed. */
  | 'stopping';

/** The outcome of a proposal. It is reported exactly once. */
export type Outcome<Result> =
  /** The command is durable on a quorum and has been applied on this node. */
  | {
      readonly kind: 'committed';
      readonly index: LogIndex;
      /** The entry's log time. */
      readonly at: LogTime;
      readonly result: Result;
    }
  | { readonly kind: 'refused'; readonly reason: RefusalReason }
  /**
   * The command was appended, but then this node lost leadership or stopped, so the command may or may not be applied.
   * If `later` is present, call that function synchronously to subscribe to the final outcome. The final outcome
   * usually arrives soon after the next election, but may never arrive.
   */
  | {
      readonly kind: 'unknown';
      readonly later?: (listener: (fate: FinalOutcome<Result>) => void) => void;
    };

/**
 * The final outcome of a proposal that was first reported as `unknown`. `refused` means that the proposal's entry was
 * overwritten and will never be applied.
 */
export type FinalOutcome<Result> = Exclude<Outcome<Result>, { readonly kind: 'unknown' }>;

/** The outcome of a read. `ready` means that the local state machine includes every entry committed before the request. */
export type ReadOutcome =
  | { readonly kind: 'ready' }
  | { readonly kind: 'refused'; readonly reason: RefusalReason };

/** A plain-data copy of one node's status, for status pages and redirects. */
export interface GroupStatus {
  readonly id: NodeId;
  readonly role: RoleName;
  readonly term: Term;
  /** The current leader, which may be this node. */
  readonly leader: Member | undefined;
  readonly members: readonly Member[];
  readonly configuration: Configuration;
  readonly committed: LogIndex;
  readonly applied: LogIndex;
  readonly last: LogIndex;
  readonly durable: LogIndex;
  /**
   * Whether the node can serve requests. A leader must have applied the first entry of its term and be in contact with
   * a quorum. Other nodes must know the leader. A learner must also have committed an entry and
   * have heard from the leader recently.
   */
  readonly ready: boolean;
}

/** The outcome of a membership change. */
export type MembershipOutcome =
  /** The change is committed and joint consensus has ended. `id` is the added member, if any. */
  | {
      readonly kind: 'done';
      readonly id: NodeId | undefined;
      readonly configuration: Configuration;
    }
  | { readonly kind: 'refused'; readonly reason: MembershipRefusal; readonly text: string }
  | { readonly kind: 'unknown' };

/** The outcome of a leadership transfer. */
export type TransferOutcome =
  | { readonly kind: 'done'; readonly leader: NodeId }
  | { readonly kind: 'refused'; readonly reason: TransferRefusal; readonly text: string }
  /** No new leader was seen within an election timeout. This node may or may not still be the leader. */
  | { readonly kind: 'timeout' };

/** A command to which callers can keep adding operations until it is appended to the log. */
export interface GrowingCommand {
  /** Number of operations added so far. */
  readonly parts: number;
  /** Approximate current size in bytes. */
  readonly length: number;
  /** Encodes the command. Called once, after which nothing more may be added. */
  encode(): Uint8Array;
}

export type Command = Uint8Array | GrowingCommand;

/** The application's interface to one Raft group. */
export interface Group<Result> {
  /**
   * Proposes a command, and calls `done` exactly once, asynchronously, with the outcome. Concurrent proposals are
   * batched in call order. Do not modify `command` until `done` is called. `effect` defaults to `grows`.
   */
  propose(command: Command, done: (outcome: Outcome<Result>) => void, effect?: CommandEffect): void;
  /**
   * Performs a linearizable read barrier (ReadIndex, §8). `done` is called exactly once, asynchronously. On success,
   * the local state machine includes every entry committed before this call. A follower gets the read index from its
   * leader. If `slackMs` is at least the heartbeat interval, a leader sends no extra messages for the read, and confirms
   * it with its next periodic heartbeats.
   */
  read(done: (outcome: ReadOutcome) => void, slackMs?: number): void;
  status(): GroupStatus;
  /** Approximately how long a proposal currently takes to commit. It is 0 unless this node is the leader. */
  readonly commitMs?: number;
  /**
   * Returns the log time, accurate to 1 ms, that an entry proposed now would carry. Returns `undefined` unless this
   * node is the leader and is `ready`.
   */
  logTime(): LogTime | undefined;
  /**
   * Calls `listener` after one or more entries are applied, and after the role, term or `ready` flag changes. The
   * listener may propose and read. Returns a function that unsubscribes the listener.
   */
  watchProgress(listener: () => void): () => void;
  /** Applies the entries that a follower has deferred because of `applyDelayMs`. Call it before using the local state. */
  catchUp?(): void;
  /** Makes a follower apply entries without `applyDelayMs`, until the returned function is called. */
  keepCurrent?(): () => void;
}

/** Administrative operations on a group. */
export interface GroupAdmin {
  /** Changes the membership, and calls `done` exactly once with the outcome. Only the leader accepts changes. */
  changeMembers(change: MembershipChange, done: (outcome: MembershipOutcome) => void): void;
  /** Transfers leadership to `target`, or to the reachable voter with the longest log. */
  transfer(target: NodeId | undefined): Promise<TransferOutcome>;
  /**
   * Asks the leader to move log time `aheadMs` ahead of the wall clocks. Use it when restoring state from a group whose
   * log time was ahead. The machine's `aheadMs` shows when this has taken effect. Pass 0 to cancel a pending request.
   */
  beAhead(aheadMs: number): void;
  gauges(): GroupGauges;
  /** Calls `listener` for each future event. Returns a function that unsubscribes the listener. */
  watch(listener: (event: NodeEvent) => void): () => void;
  /**
   * Flushes the state and opens a snapshot that includes every entry committed before this call. The caller must close
   * it. Rejects with `BackupRefused` if a backup is not currently possible.
   */
  openBackup(): Promise<MachineSnapshot>;
}

/** A plain-data copy of one node's current metrics. */
export interface GroupGauges {
  readonly committed: LogIndex;
  readonly applied: LogIndex;
  readonly last: LogIndex;
  readonly durable: LogIndex;
  /** Index of the last compacted entry. */
  readonly compacted: LogIndex;
  /** Index of the last entry that is durable in the state machine's store. */
  readonly flushed: LogIndex;
  /** On the leader, the size of the appended entries that are not yet both committed and locally durable. */
  readonly pendingBytes: number;
  /** Size of the applied changes that have not been flushed to the store. */
  readonly dirtyBytes: number;
  /** Size of the entries held in memory. */
  readonly windowBytes: number;
  /** Size of the log's files, including the spare segment and the ballast file. */
  readonly logBytes: number;
  /** Free space on the data directory's disk, or `undefined` before the first measurement. */
  readonly freeBytes: number | undefined;
  /** Whether this node has enough disk space for commands that grow the state. */
  readonly hasRoom: boolean;
  /** Duration of the latest durable log write, or of a longer unfinished one, in milliseconds. */
  readonly syncMs: number;
  /** Duration of the slowest durable log write in the last minute, in milliseconds. */
  readonly syncMsMax: number;
  /** How long the log write in progress has taken so far, in milliseconds. */
  readonly unfinishedSyncMs?: number;
  /** Total duration of the log writes above 500 ms since the disk was last healthy. It is 0 once the disk has recovered. */
  readonly slowSyncMs?: number;
  /** Number of reads waiting for a quorum or for entries to be applied. */
  readonly readsWaiting: number;
  /** Number of proposals whose outcome is not known yet. */
  readonly proposalsWaiting: number;
  /** The status of each other member. Empty unless this node is the leader. */
  readonly peers: readonly PeerGauges[];
  readonly versions: GroupVersions;
  /** The members whose data directory this node knows, from the log or from a connection. */
  readonly startedMembers?: readonly NodeId[];
  /** On the leader, the members whose wall clocks differ from the group's wall time by several seconds. */
  readonly differingClocks: readonly DifferingClock[];
}

/** The leader's view of one peer and of the connections to that peer. */
export interface PeerGauges extends Omit<PeerView, 'answeredRound'> {
  readonly connected: boolean;
  /**
   * Age of the oldest entry that the peer has not acknowledged, in milliseconds, or 0 if the peer has every entry. The
   * value is never too low. It is omitted if the peer has not acknowledged an entry to this leader yet, or if the leader
   * restarted after that entry was written.
   */
  readonly lagMs?: number;
  /** Bytes queued on both streams to the peer that the operating system has not accepted yet. */
  readonly queuedBytes: number;
  /**
   * The highest protocol version that the peer offered in its last handshake, or `undefined` if there has been no
   * handshake since this node started.
   */
  readonly protocol?: number | undefined;
}

/** A plain-data event that a node reports to the application, for logs and metrics. */
export type NodeEvent =
  | {
      readonly kind: 'opened';
      readonly id: NodeId;
      readonly incarnation: Incarnation;
      readonly last: LogIndex;
      readonly term: Term;
      /** Index of the last entry in the state machine's store. Later entries are replayed. */
      readonly flushed: LogIndex;
      /** Whether the node was shut down cleanly the last time it ran. */
      readonly clean: boolean;
      /** Size of the incomplete last write that recovery discarded after a crash, or 0. */
      readonly tornBytes: number;
    }
  | {
      readonly kind: 'role-changed';
      readonly role: RoleName;
      readonly term: Term;
      /** The leader's ID, or 0 if none is known. */
      readonly leader: NodeId;
    }
  /** This node voted for `candidate` in `term`. The vote becomes durable before any peer learns of it. */
  | { readonly kind: 'voted'; readonly term: Term; readonly candidate: NodeId }
  /** A new configuration has taken effect. It may not be committed yet (§6). */
  | {
      readonly kind: 'configuration-changed';
      readonly index: LogIndex;
      readonly configuration: Configuration;
    }
  /**
   * The process was paused or starved of CPU for at least the minimum election timeout. A leader must then reconfirm
   * its leadership.
   */
  | { readonly kind: 'stalled'; readonly gapMs: number }
  /**
   * The leader found members whose wall clocks differ from the group's wall time by several seconds. An empty list
   * means that all clocks agree again.
   */
  | { readonly kind: 'clocks-differ'; readonly clocks: readonly DifferingClock[] }
  /** The leader found that the wall clocks of a majority have jumped. `jumpMs` is negative if they were set back. */
  | { readonly kind: 'clock-jumped'; readonly jumpMs: number }
  | { readonly kind: 'peer-gone'; readonly peer: NodeId }
  /** The cluster no longer accepts this data directory. Reported only with `guardsFounding`. */
  | ({ readonly kind: 'excluded' } & Exclusion)
  | SnapshotEvent
  | DiskEvent
  | TransportEvent;

/** Events about flushes, compaction and snapshot transfers. */
export type SnapshotEvent =
  /** Entries up to `index` are durable in the state machine's store, and the flush has been recorded in the log. */
  | { readonly kind: 'flushed'; readonly index: LogIndex }
  /** Entries up to `index` have been compacted. */
  | { readonly kind: 'compacted'; readonly index: LogIndex }
  | {
      readonly kind: 'snapshot-sending';
      readonly peer: NodeId;
      readonly index: LogIndex;
      /** Counts the transfers to this peer that followed each other within minutes, starting at 1. */
      readonly attempt?: number;
    }
  | {
      readonly kind: 'snapshot-sent';
      readonly peer: NodeId;
      readonly index: LogIndex;
      readonly installed: boolean;
      readonly why: string;
    }
  | { readonly kind: 'snapshot-receiving'; readonly peer: NodeId; readonly index: LogIndex }
  /** An incoming snapshot was invalid or could not be written. The current state is unchanged. */
  | {
      readonly kind: 'snapshot-refused';
      readonly peer: NodeId;
      readonly index: LogIndex;
      readonly reason: string;
    }
  /** The state machine has switched to a received snapshot. */
  | { readonly kind: 'snapshot-installed'; readonly index: LogIndex };

type DiskEvent =
  /** A durable log write was slow. */
  | { readonly kind: 'slow-disk'; readonly writeMs: number }
  /** Disk space has run low or recovered. While it is low, commands that grow the state may be rejected. */
  | ({ readonly kind: 'room-changed' } & DiskSpaceStatus)
  /** A flush failed because the disk is full. The node deletes its ballast file and retries. */
  | { readonly kind: 'store-full' };

/** The result of a disk space check. */
export interface DiskSpaceStatus {
  /** Whether there is enough disk space for commands that grow the state. */
  readonly room: boolean;
  /** Free bytes on the disk. */
  readonly freeBytes: number;
  /**
   * `freeBytes` plus reusable space. That is the free space inside the log's files or inside the store, whichever is
   * smaller.
   */
  readonly roomBytes: number;
}
