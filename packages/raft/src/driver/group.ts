// A Raft group as its host sees it: calls, outcomes, gauges and events.
import type { Configuration, Member } from '../core/configuration.ts';
import type { CommandEffect } from '../core/leading.ts';
import type { MembershipChange, MembershipRefusal } from '../core/membership.ts';
import type { Incarnation, LogIndex, LogTime, NodeId, Term } from '../core/numbers.ts';
import type { PeerView } from '../core/peer-status.ts';
import type { DifferingClock } from '../core/ready.ts';
import type { RoleName } from '../core/role.ts';
import type { TransferRefusal } from '../core/transfer.ts';
import type { MachineSnapshot } from '../ports.ts';
import type { TransportEvent } from '../transport/context.ts';

/** Why a proposal or a read was refused. Nothing was appended: it is safe to try again, here or elsewhere. */
export type RefusalReason =
  /** Another node leads, or nobody does. */
  | 'not-leader'
  /** This leader has not heard from a quorum lately, or has not yet committed the first entry of its term. */
  | 'unconfirmed'
  /** Leadership is being handed over. */
  | 'transferring'
  /** Too many bytes are appended and not yet committed, or applied and not yet in the store. */
  | 'overloaded'
  /** A quorum lacks room on its disks for what makes the state grow. */
  | 'disk-full'
  /** The command is larger than an entry may be. */
  | 'too-large'
  /** The node is shutting down, or has failed. */
  | 'stopping';

/** How a proposal ends. Exactly one of these is reported, once. */
export type Outcome<Result> =
  /** Durable on a quorum and applied here. */
  | {
      readonly kind: 'committed';
      readonly index: LogIndex;
      /** The entry's time. */
      readonly at: LogTime;
      readonly result: Result;
    }
  | { readonly kind: 'refused'; readonly reason: RefusalReason }
  /**
   * Appended, then leadership was lost or the node stopped: it may or may not be applied. `later` is present when the
   * next leader's log may settle that, usually within moments. Call it at once to subscribe; the answer may never come.
   */
  | { readonly kind: 'unknown'; readonly later?: (tell: (fate: Fate<Result>) => void) => void };

/** What came of a proposal in the end; refused: another entry took its place, so it never will be applied. */
export type Fate<Result> = Exclude<Outcome<Result>, { readonly kind: 'unknown' }>;

/** How a read ends: `ready` when the state machine shows all that was committed when the read was asked for. */
export type ReadOutcome =
  | { readonly kind: 'ready' }
  | { readonly kind: 'refused'; readonly reason: RefusalReason };

/** The status of one node, for status pages and redirects. Plain data, made on request. */
export interface GroupStatus {
  readonly id: NodeId;
  readonly role: RoleName;
  readonly term: Term;
  /** Whom this node follows, or itself. */
  readonly leader: Member | undefined;
  readonly members: readonly Member[];
  readonly configuration: Configuration;
  readonly committed: LogIndex;
  readonly applied: LogIndex;
  readonly last: LogIndex;
  readonly durable: LogIndex;
  /** A leader: its first entry is applied and a quorum answers. Others: a leader is known. */
  readonly ready: boolean;
}

/** How a change of membership ends. */
export type MembershipOutcome =
  /** Committed, and no longer joint. `id`: the member that was added. */
  | {
      readonly kind: 'done';
      readonly id: NodeId | undefined;
      readonly configuration: Configuration;
    }
  | { readonly kind: 'refused'; readonly reason: MembershipRefusal; readonly text: string }
  | { readonly kind: 'unknown' };

/** How a transfer of leadership ends. */
export type TransferOutcome =
  | { readonly kind: 'done'; readonly leader: NodeId }
  | { readonly kind: 'refused'; readonly reason: TransferRefusal; readonly text: string }
  /** The target did not take over within an election timeout: this node leads on, or another took over. */
  | { readonly kind: 'timeout' };

/** A command that may grow until it is offered. */
export interface GrowingCommand {
  /** How many callers have put something into it by now. */
  readonly parts: number;
  /** About how many bytes it has by now. */
  readonly length: number;
  /** Its bytes; called once, and nothing is put into it from then on. */
  encode(): Uint8Array;
}

export type Command = Uint8Array | GrowingCommand;

/** One Raft group as its host sees it. */
export interface Group<Result> {
  /**
   * Offers a command to the group; `done` is called once, later. Proposals that come together become one batch, in the
   * order of the calls. The caller leaves `command` alone until then. Default effect: `grows`.
   */
  propose(command: Command, done: (outcome: Outcome<Result>) => void, effect?: CommandEffect): void;
  /**
   * Asks, through a quorum, for all that was committed by now (ReadIndex, §8); `done` is called once, later, when the
   * state machine here shows it. A follower asks its leader.
   */
  read(done: (outcome: ReadOutcome) => void): void;
  status(): GroupStatus;
  /**
   * The time that an entry proposed now would carry, give or take a millisecond; `undefined` unless this node leads and
   * is `ready`.
   */
  logTime(): LogTime | undefined;
  /**
   * Calls back after entries were applied here, many perhaps at once, and after role, term or `ready` changed; returns a
   * function that ends it. The listener may propose and read.
   */
  watchProgress(listener: () => void): () => void;
}

/** What operators do with a group. */
export interface GroupAdmin {
  /** `done` is called once. Refused unless this node leads. */
  changeMembers(change: MembershipChange, done: (outcome: MembershipOutcome) => void): void;
  /** Hands leadership to `target`, or to the voter with the longest log. */
  transfer(target: NodeId | undefined): Promise<TransferOutcome>;
  /**
   * Asks a leader to put the group's time so far ahead of the wall clocks, for a state restored from a group that was
   * ahead. The machine's `aheadMs` shows when it has happened; 0 cancels a pending request.
   */
  beAhead(aheadMs: number): void;
  gauges(): GroupGauges;
  /** Calls back for each event from now on; returns a function that ends it. */
  watch(listener: (event: NodeEvent) => void): () => void;
  /**
   * A view of the state that includes all that was committed when this was called, durable in this node's store. Rejects
   * with `BackupRefused`. The caller closes it.
   */
  openBackup(): Promise<MachineSnapshot>;
}

/** Measures of one node at this moment; plain data, made on request. */
export interface GroupGauges {
  readonly committed: LogIndex;
  readonly applied: LogIndex;
  readonly last: LogIndex;
  readonly durable: LogIndex;
  /** Entries up to here are no longer in the log. */
  readonly compacted: LogIndex;
  /** Entries through here are durable in the machine's store. */
  readonly flushed: LogIndex;
  /** Appended by this leader and not both committed and on its own disk. */
  readonly pendingBytes: number;
  /** Applied and not yet in the store. */
  readonly dirtyBytes: number;
  /** Entries kept in memory. */
  readonly windowBytes: number;
  /** Files of the log, the spare segment included. */
  readonly logBytes: number;
  /** Free on the disk of the data directory; `undefined` before it was first asked. */
  readonly freeBytes: number | undefined;
  /** Whether this node has room for commands that grow the state. */
  readonly hasRoom: boolean;
  /** How long the newest durable write of the log took, and the longest one of the last minute. */
  readonly syncMs: number;
  readonly syncMsMax: number;
  /** Reads that wait for a quorum or for entries to be applied. */
  readonly readsWaiting: number;
  /** Proposals whose outcome is not known yet. */
  readonly proposalsWaiting: number;
  /** At the leader: what it knows of each other member. Empty elsewhere. */
  readonly peers: readonly PeerGauges[];
  /** At the leader: members whose wall clocks differ from the group's by some seconds. */
  readonly differingClocks: readonly DifferingClock[];
}

/** What a leader knows of one peer and of the streams to it. */
export interface PeerGauges extends Omit<PeerView, 'answeredRound'> {
  readonly connected: boolean;
  /** Bytes that wait for the operating system, on both streams. */
  readonly queuedBytes: number;
  /** The latest protocol that it spoke when it last answered; unknown when it has not since this node started. */
  readonly protocol?: number | undefined;
}

/** What a node tells its host, for logs and gauges. Plain data. */
export type NodeEvent =
  | {
      readonly kind: 'opened';
      readonly id: NodeId;
      readonly incarnation: Incarnation;
      readonly last: LogIndex;
      readonly term: Term;
      /** What the machine's store held: entries after this one are applied again. */
      readonly flushed: LogIndex;
      /** The last stop was a clean one. */
      readonly clean: boolean;
      /** Bytes of a torn last frame that were cut off the log. */
      readonly tornBytes: number;
    }
  | {
      readonly kind: 'role-changed';
      readonly role: RoleName;
      readonly term: Term;
      /** 0 when none is known. */
      readonly leader: NodeId;
    }
  /** This node gave its vote in `term`; it is durable before it is reported. */
  | { readonly kind: 'voted'; readonly term: Term; readonly candidate: NodeId }
  /** A configuration is in force from now on, committed or not (§6). */
  | {
      readonly kind: 'configuration-changed';
      readonly index: LogIndex;
      readonly configuration: Configuration;
    }
  /** The process was paused, or the machine was starved, for so long that a leader stops to trust itself. */
  | { readonly kind: 'stalled'; readonly gapMs: number }
  /** At the leader: the nodes whose wall clocks are seconds off the group's. Empty when all agree again. */
  | { readonly kind: 'clocks-differ'; readonly clocks: readonly DifferingClock[] }
  | { readonly kind: 'peer-gone'; readonly peer: NodeId }
  | SnapshotEvent
  | DiskEvent
  | TransportEvent;

/** How far the state is in its store, and states on their way between nodes. */
export type SnapshotEvent =
  /** Entries through `index` are durable in the machine's store, and the log knows. */
  | { readonly kind: 'flushed'; readonly index: LogIndex }
  /** Entries through `index` are no longer in the log. */
  | { readonly kind: 'compacted'; readonly index: LogIndex }
  | { readonly kind: 'snapshot-sending'; readonly peer: NodeId; readonly index: LogIndex }
  | {
      readonly kind: 'snapshot-sent';
      readonly peer: NodeId;
      readonly index: LogIndex;
      readonly installed: boolean;
      readonly why: string;
    }
  | { readonly kind: 'snapshot-receiving'; readonly peer: NodeId; readonly index: LogIndex }
  /** What came is no snapshot, or could not be written; nothing of the state in force was touched. */
  | {
      readonly kind: 'snapshot-refused';
      readonly peer: NodeId;
      readonly index: LogIndex;
      readonly reason: string;
    }
  /** The state that was received is in force. */
  | { readonly kind: 'snapshot-installed'; readonly index: LogIndex };

type DiskEvent =
  /** A durable write of the log took long. */
  | { readonly kind: 'slow-disk'; readonly writeMs: number }
  /** There is no longer, or again, room for commands that grow the state. */
  | ({ readonly kind: 'room-changed' } & DiskSpaceFound)
  /** The machine's store has no room for what it should hold: the ballast is given up for it, and it is tried again. */
  | { readonly kind: 'store-full' };

/** The result of a check for disk space. */
export interface DiskSpaceFound {
  readonly room: boolean;
  /** Free bytes on the disk. */
  readonly freeBytes: number;
  /** What the log and the store could each take in: at least `freeBytes`. */
  readonly roomBytes: number;
}
