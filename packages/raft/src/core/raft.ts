// The public interface of the Raft core: its inputs, and the state that a driver can read.
import { onOwnEntriesDurable } from './commit.ts';
import type { Configuration, Member } from './configuration.ts';
import { onRpc } from './dispatch.ts';
import {
  campaignIfSoleVoter,
  onOwnVoteDurable,
  onPeerConnected,
  onPeerGone,
  tickElection,
} from './election.ts';
import type { EntryBatch } from './entries.ts';
import { maybeBeginReadRound } from './heartbeats.ts';
import { advanceMembership } from './joint-consensus.ts';
import { peekLeaderTime } from './leader-time.ts';
import { type CommandEffect, type Proposed, propose, tickLeader } from './leader.ts';
import {
  type MembershipResult,
  type MembershipChange,
  changeMembers,
  isSettled,
} from './membership.ts';
import { type LogIndex, type LogTime, NO_NODE, type NodeId, type Term } from './numbers.ts';
import { type PeerView, isConfirmed, viewPeers } from './peer-status.ts';
import { read } from './reads.ts';
import type { Ready, SnapshotMark, WriteToken } from './ready.ts';
import { onLoaded, onPeerDisconnected } from './replication.ts';
import type { Role } from './role.ts';
import type { Chunk, InstallReply, InstallSnapshot, ReadId, ReadRefusal, Rpc } from './rpc.ts';
import { awaitsSlowElection } from './slow-disks.ts';
import {
  type SnapshotOutcome,
  replyToChunk,
  neededAfter,
  restore,
  sendChunk,
  snapshotEnded,
} from './snapshots.ts';
import { type CoreStart, CoreState, type MachineStatus, type Now } from './state.ts';
import { type TransferResult, transfer } from './transfer.ts';
import { type GroupVersions, type VersionOffer, viewVersions } from './versions.ts';
import { beAhead, takeClockJump, takeDifferingClocks } from './wall-clocks.ts';

/** Election timeouts of silence after which a learner is cut off. A failover takes fewer. */
const CUT_OFF_TIMEOUTS = 4;

/**
 * The Raft algorithm as a pure, deterministic state machine, in the style of etcd/raft. Inputs are method calls, and
 * `ready()` returns the work that the driver must perform. The core uses no promises, clocks, sockets or files.
 *
 * Throughout this package, "§" and "figure" refer to Ongaro and Ousterhout, "In Search of an Understandable Consensus
 * Algorithm" (2014), and "thesis §" refers to Ongaro's dissertation.
 */
export class Raft {
  readonly #core: CoreState;

  constructor(start: CoreStart) {
    this.#core = new CoreState(start);
    campaignIfSoleVoter(this.#core);
  }

  /**
   * Advances the core's time. Call this method before proposing, and again within `dueInMs`.
   *
   * A late tick advances the election timer by only one tick interval, so a process pause does not trigger an election.
   * However, a leader counts the whole pause, because another leader may have been elected in the meantime.
   */
  tick(now: Now): void {
    const core = this.#core;
    const elapsedMs = Math.max(0, now.monotonicMs - core.now.monotonicMs);
    core.now = now;
    core.electionClockMs += Math.min(elapsedMs, core.tickWithinMs);
    if (core.role.kind === 'leader') tickLeader(core, core.role, elapsedMs);
    else tickElection(core);
  }

  /** Milliseconds from the last tick until the next tick is due. */
  get dueInMs(): number {
    const { role, now, electionClockMs, mayCampaign, tickWithinMs: withinMs } = this.#core;
    if (role.kind === 'leader') {
      const heartbeatAtMs = role.rounds.newestSentAtMs + withinMs;
      const nextAtMs = Math.min(heartbeatAtMs, role.noticeAtMs ?? Infinity);
      return Math.min(withinMs, Math.max(0, nextAtMs - now.monotonicMs));
    }
    // A node that may not campaign, such as a learner, has no election timeout.
    if (role.kind === 'follower' && !mayCampaign) return withinMs;
    const campaignAt = role.kind === 'follower' ? role.campaignAt : role.giveUpAt;
    return Math.min(withinMs, Math.max(0, campaignAt - electionClockMs));
  }

  /** Processes an RPC from an authenticated peer. `receivedAtMs` is its arrival time on the monotonic clock. */
  step(rpc: Rpc, receivedAtMs: number): void {
    this.#core.receivedAtMs = receivedAtMs;
    onRpc(this.#core, rpc);
  }

  /**
   * Appends all of the commands in order, or none of them. Commands that grow the state are rejected unless a quorum
   * has enough disk space.
   */
  propose(payloads: readonly Uint8Array[], effect: CommandEffect = 'grows'): Proposed {
    return propose(this.#core, payloads, effect);
  }

  /**
   * Starts a linearizable read, which a follower forwards to its leader. Returns `undefined` if the read was accepted.
   * An accepted read appears exactly once in `Ready.reads` or `Ready.readRefusals`, no later than the next role change
   * or election timeout. On a leader, a passive read waits for the next heartbeat round instead of starting one.
   */
  read(id: ReadId, isPassive = false): ReadRefusal | undefined {
    return read(this.#core, id, isPassive);
  }

  /**
   * Starts a leadership transfer to `target`, which defaults to the reachable voter with the longest log. On success,
   * `leader` changes to the target. If the transfer is abandoned, `transferTarget` returns to 0 while this node is
   * still leader.
   */
  transfer(target?: NodeId): TransferResult {
    return transfer(this.#core, target);
  }

  /** See `GroupAdmin.beAhead`. */
  beAhead(aheadMs: number): void {
    beAhead(this.#core, aheadMs);
  }

  versions(recorded?: number): GroupVersions {
    return viewVersions(this.#core, recorded);
  }

  /** The target of the leadership transfer in progress, or 0 if there is none. */
  get transferTarget(): NodeId {
    const { role } = this.#core;
    return role.kind === 'leader' ? (role.transfer?.target ?? NO_NODE) : NO_NODE;
  }

  /**
   * Starts a membership change. The leader performs the later steps automatically. The change is complete when
   * `isSettled` is true and `configurationIndex` has reached the returned index.
   */
  changeMembers(change: MembershipChange): MembershipResult {
    return changeMembers(this.#core, change);
  }

  /** Returns the work that has accumulated since the last call. */
  ready(): Ready {
    const core = this.#core;
    advanceMembership(core);
    maybeBeginReadRound(core);
    core.releaseMemory();
    const { outbox } = core;
    return {
      write: outbox.takeWrite(),
      messages: outbox.takeMessages(),
      committed: core.committed,
      loads: drain(outbox.loads),
      reopen: drain(outbox.reopen),
      snapshots: drain(outbox.snapshots),
      snapshotRpcs: drain(outbox.snapshotRpcs),
      reads: drain(outbox.reads),
      readRefusals: drain(outbox.readRefusals),
      differingClocks: takeDifferingClocks(core),
      clockJumpMs: takeClockJump(core),
    };
  }

  /** Reports that a write is durable. Writes must be reported in the order in which they were issued. */
  persisted(token: WriteToken): void {
    const { outbox, election, electionClockMs } = this.#core;
    const { ownVote } = outbox.persisted(token);
    if (election !== undefined && outbox.hardStateDurable) election.durableAt ??= electionClockMs;
    if (ownVote !== undefined) onOwnVoteDurable(this.#core, ownVote);
    onOwnEntriesDurable(this.#core);
  }

  /** Reports how long the latest durable write took, whether or not the core issued it. See `slow-disks.ts`. */
  setLastWriteMs(writeMs: number): void {
    this.#core.lastWriteMs = writeMs;
  }

  /** Whether this node takes part in an election that slow disks may still be delaying. */
  get awaitsSlowElection(): boolean {
    return awaitsSlowElection(this.#core);
  }

  /** Reports that entries up to `index` have been applied. */
  appliedThrough(index: LogIndex): void {
    this.#core.appliedThrough(index);
  }

  /** Supplies the entries requested in `Ready.loads`. Pass an empty list if they could not be read. */
  loaded(peer: NodeId, batches: readonly EntryBatch[]): void {
    onLoaded(this.#core, peer, batches);
  }

  /** Reports that the log has been compacted up to `index`. Peers that need those entries now get a snapshot. */
  compactedThrough(index: LogIndex): void {
    this.#core.compactedThrough(index);
  }

  /**
   * Queues a snapshot chunk for a peer listed in `Ready.snapshots`. Returns false if the transfer should stop, because
   * the peer no longer needs the snapshot or this node is not the leader.
   */
  sendChunk(peer: NodeId, chunk: Chunk): boolean {
    return sendChunk(this.#core, peer, chunk);
  }

  /**
   * Reports the outcome of a snapshot transfer. After a failure, the peer reappears in a later `Ready.snapshots` if the
   * peer still needs a snapshot.
   */
  snapshotEnded(peer: NodeId, outcome: SnapshotOutcome): void {
    snapshotEnded(this.#core, peer, outcome);
  }

  /** Replies to a chunk from `Ready.snapshotRpcs`. An `installed` reply is deferred until all earlier writes are durable. */
  replyToChunk(rpc: InstallSnapshot, status: InstallReply['status'], next: number): void {
    replyToChunk(this.#core, rpc, { status, next });
  }

  /**
   * Starts installing a received snapshot, which must already be complete and durable in the store. Issues the log
   * write that records the snapshot. The driver must not apply entries until it has called `restored`.
   *
   * Returns false, and changes nothing, if the snapshot contains nothing new.
   */
  restore(mark: SnapshotMark): boolean {
    return restore(this.#core, mark);
  }

  /** Reports that the state machine has switched to the installed snapshot. */
  restored(): void {
    this.#core.installed();
  }

  /** Whether this node has enough disk space for commands that grow the state. Initially true. */
  get room(): boolean {
    return this.#core.hasDiskSpace;
  }

  setRoom(room: boolean): void {
    this.#core.hasDiskSpace = room;
  }

  /** Reports the state machine's status, which is used for heartbeat replies and stall detection. */
  setMachine(machine: MachineStatus): void {
    this.#core.machine = machine;
  }

  /**
   * The lowest match index among live peers, or `undefined` if this node is not the leader. If the log is compacted
   * past this index, a peer will need a snapshot.
   */
  get neededAfter(): LogIndex | undefined {
    return neededAfter(this.#core);
  }

  /**
   * Records a peer's instance ID. The leader shares the ID with new members, so that those members can tell if the
   * peer's disk has been wiped.
   */
  recordInstanceId(peer: NodeId, instanceId: string): void {
    this.#core.instances.set(peer, instanceId);
  }

  /** Reports that a stream to the peer is open. */
  peerConnected(peer: NodeId, offer: VersionOffer = this.#core.settings.offer): void {
    this.#core.offers.set(peer, offer);
    onPeerConnected(this.#core, peer);
  }

  /** Reports that the stream to the peer broke. The peer itself may still be running. */
  peerDisconnected(peer: NodeId): void {
    onPeerDisconnected(this.#core, peer);
  }

  /** Reports that the peer's process has exited, as shown by a refused connection or a newer incarnation. */
  peerGone(peer: NodeId): void {
    onPeerDisconnected(this.#core, peer);
    onPeerGone(this.#core, peer);
  }

  get id(): NodeId {
    return this.#core.id;
  }

  get role(): Role['kind'] {
    return this.#core.role.kind;
  }

  get term(): Term {
    return this.#core.term;
  }

  get vote(): NodeId {
    return this.#core.vote;
  }

  /** The current leader, which may be this node, or 0 if none is known. */
  get leader(): NodeId {
    return this.#core.leader;
  }

  get committed(): LogIndex {
    return this.#core.committed;
  }

  get applied(): LogIndex {
    return this.#core.applied;
  }

  get last(): LogIndex {
    return this.#core.log.last;
  }

  get durable(): LogIndex {
    return this.#core.outbox.durable;
  }

  /** The latest configuration in the log. It is in effect whether or not it is committed. */
  get configuration(): Configuration {
    return this.#core.configuration;
  }

  /** The nodes to connect to: members of the committed configuration and of all later ones. */
  get members(): readonly Member[] {
    return this.#core.members;
  }

  /** Index of the latest configuration entry, or 0 for the configuration received when joining. */
  get configurationIndex(): LogIndex {
    return this.#core.configurationIndex;
  }

  /** Whether no membership change is in progress: the latest configuration is committed and joint consensus has ended. */
  get isSettled(): boolean {
    return isSettled(this.#core);
  }

  /**
   * Returns the term and the committed configuration for a snapshot at `index`. The index must be between the compacted
   * index and the applied index.
   */
  markAt(index: LogIndex): Pick<SnapshotMark, 'index' | 'term' | 'configuration'> {
    return this.#core.markAt(index);
  }

  /** The last index of the snapshot being installed, if any. No entries may be applied while this value is set. */
  get installing(): LogIndex | undefined {
    return this.#core.installing;
  }

  /** Index of the last compacted entry. */
  get compacted(): LogIndex {
    return this.#core.log.compacted;
  }

  /** Returns the status of each peer, or an empty list if this node is not the leader. */
  peers(): PeerView[] {
    return viewPeers(this.#core);
  }

  /** On the leader, the size of the appended entries that are not yet both committed and locally durable. */
  get pendingBytes(): number {
    const { role } = this.#core;
    return role.kind === 'leader' ? role.pending.total : 0;
  }

  /** Total size of the entries held in memory. */
  get windowBytes(): number {
    return this.#core.log.windowBytes;
  }

  /** Number of reads waiting for a quorum or, on a follower, for the leader's reply. */
  get readsWaiting(): number {
    const { role } = this.#core;
    if (role.kind === 'leader') return role.reads.count;
    return role.kind === 'follower' ? role.reads.size : 0;
  }

  /**
   * Whether this node can serve requests. A leader must have applied the first entry of its term and be in contact with
   * a quorum. Other nodes must know the leader.
   */
  get serving(): boolean {
    const core = this.#core;
    if (core.role.kind !== 'leader') return core.leader !== NO_NODE;
    return core.applied >= core.role.termStart && isConfirmed(core, core.role);
  }

  /**
   * Whether this node cannot campaign and is not being supplied by a leader. Such a node, usually a
   * learner, has no election timeout that would make it forget a silent leader.
   */
  get isCutOff(): boolean {
    const { role, mayCampaign, committed, electionClockMs, settings } = this.#core;
    if (role.kind !== 'follower' || mayCampaign) return false;
    const silenceMsMax = CUT_OFF_TIMEOUTS * settings.electionTimeoutMaxMs;
    return committed === 0 || electionClockMs - role.heardAt >= silenceMsMax;
  }

  /**
   * Returns the log time, accurate to 1 ms, that an entry proposed at `now` would carry. Returns `undefined` unless
   * this node is a `serving` leader.
   */
  logTimeAt(now: Pick<Now, 'monotonicMs'>): LogTime | undefined {
    return this.serving ? peekLeaderTime(this.#core, now) : undefined;
  }

  /** Returns whole in-memory batches, starting with the batch that contains `from`. See `RaftLog.batchesFrom`. */
  entriesFrom(from: LogIndex, maxBytes: number): EntryBatch[] | undefined {
    return this.#core.log.batchesFrom(from, maxBytes);
  }

  termAt(index: LogIndex): Term | undefined {
    return this.#core.log.termAt(index);
  }
}

const NONE: readonly never[] = [];

/** Empties a list and returns its items. Avoids allocating in the common case of an empty list. */
const drain = <T>(list: T[]): readonly T[] => (list.length === 0 ? NONE : list.splice(0));
