// The core's interface: every input of Raft, and the state that a driver may read.
import { onOwnEntriesDurable } from './commit.ts';
import type { Configuration, Member } from './configuration.ts';
import { onRpc } from './dispatch.ts';
import {
  campaignAtOnceIfAlone,
  onOwnVoteDurable,
  onPeerConnected,
  onPeerGone,
  tickElection,
} from './election.ts';
import type { EntryBatch } from './entries.ts';
import { maybeAskForReads } from './heartbeats.ts';
import { advanceMembership } from './joint-consensus.ts';
import { peekLeaderTime } from './leader-time.ts';
import { type CommandEffect, type Proposed, propose, tickLeader } from './leading.ts';
import {
  type MembershipAnswer,
  type MembershipChange,
  changeMembers,
  isSettled,
} from './membership.ts';
import { type LogIndex, type LogTime, NOBODY, type NodeId, type Term } from './numbers.ts';
import { type PeerView, isConfirmed, viewPeers } from './peer-status.ts';
import { read } from './reads.ts';
import type { Ready, SnapshotMark, WriteToken } from './ready.ts';
import { onLoaded, onPeerDisconnected } from './replication.ts';
import type { Role } from './role.ts';
import type { Chunk, InstallReply, InstallSnapshot, ReadId, ReadRefusal, Rpc } from './rpc.ts';
import {
  type SnapshotOutcome,
  answerChunk,
  neededAfter,
  restore,
  sendChunk,
  snapshotEnded,
} from './snapshots.ts';
import { type CoreStart, CoreState, type MachineStatus, type Now } from './state.ts';
import { type TransferAnswer, transfer } from './transfer.ts';
import { beAhead, takeDifferingClocks } from './wall-clocks.ts';

/**
 * Raft as a pure machine: it decides, and does nothing. Inputs are method calls; what is to be done comes out of
 * `ready()`. It holds no promise, clock, socket or file, and the same calls give the same decisions.
 *
 * Ongaro & Ousterhout, "In Search of an Understandable Consensus Algorithm" (2014): §. Ongaro's dissertation: thesis §.
 */
export class Raft {
  readonly #core: CoreState;

  constructor(start: CoreStart) {
    this.#core = new CoreState(start);
    campaignAtOnceIfAlone(this.#core);
  }

  /**
   * The time is now `now`. To be called before proposals and when `dueInMs` says. One call that comes late counts
   * towards an election as if it came in time, and in full against a leader.
   */
  tick(now: Now): void {
    const core = this.#core;
    const elapsedMs = Math.max(0, now.monotonicMs - core.now.monotonicMs);
    core.now = now;
    core.electionClockMs += Math.min(elapsedMs, core.tickWithinMs);
    if (core.role.kind === 'leader') tickLeader(core, core.role, elapsedMs);
    else tickElection(core);
  }

  /** When `tick` has something to do at the latest, in ms from the last one. */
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

  /** An rpc for this node came at `receivedAtMs` of the monotonic clock, from a peer that was authenticated. */
  step(rpc: Rpc, receivedAtMs: number): void {
    this.#core.receivedAtMs = receivedAtMs;
    onRpc(this.#core, rpc);
  }

  /**
   * Appends commands that go together, in order, all or none. What lets the state grow is refused while a quorum
   * lacks room on its disks.
   */
  propose(payloads: readonly Uint8Array[], effect: CommandEffect = 'grows'): Proposed {
    return propose(this.#core, payloads, effect);
  }

  /**
   * Starts a linearizable read; a follower forwards it to its leader. `undefined`: accepted. It then comes out of
   * `Ready.reads` or `Ready.readRefusals` once, at the latest after a change of role or an election timeout.
   */
  read(id: ReadId): ReadRefusal | undefined {
    return read(this.#core, id);
  }

  /**
   * Hands leadership to `target`, or to the reachable voter with the longest log. It is done when `leader` is the
   * target, and given up when `transferTarget` is nobody again while this node still leads.
   */
  transfer(target?: NodeId): TransferAnswer {
    return transfer(this.#core, target);
  }

  /** See `GroupAdmin.beAhead`. */
  beAhead(aheadMs: number): void {
    beAhead(this.#core, aheadMs);
  }

  /** Whom leadership is being handed to, or nobody. */
  get transferTarget(): NodeId {
    const { role } = this.#core;
    return role.kind === 'leader' ? (role.transfer?.target ?? NOBODY) : NOBODY;
  }

  /**
   * Starts a change of membership; the leader itself takes the steps after the first. It is done when `isSettled` and
   * `configurationIndex` is the answer's index or later.
   */
  changeMembers(change: MembershipChange): MembershipAnswer {
    return changeMembers(this.#core, change);
  }

  /** What is to be done since the last call. */
  ready(): Ready {
    const core = this.#core;
    advanceMembership(core);
    maybeAskForReads(core);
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
    };
  }

  /** The write with this token is durable. Writes are reported in their order. */
  persisted(token: WriteToken): void {
    const { ownVote } = this.#core.outbox.persisted(token);
    if (ownVote !== undefined) onOwnVoteDurable(this.#core, ownVote);
    onOwnEntriesDurable(this.#core);
  }

  /** Entries through `index` were applied. */
  appliedThrough(index: LogIndex): void {
    this.#core.appliedThrough(index);
  }

  /** Entries that `Ready.loads` asked for; empty when they could not be read. */
  loaded(peer: NodeId, batches: readonly EntryBatch[]): void {
    onLoaded(this.#core, peer, batches);
  }

  /** The log dropped entries through `index`; peers that lack them get a snapshot from now on. */
  compactedThrough(index: LogIndex): void {
    this.#core.compactedThrough(index);
  }

  /**
   * Queues one chunk for a peer that `Ready.snapshots` named; false when it needs no snapshot any more, or this node
   * does not lead: the transfer is over.
   */
  sendChunk(peer: NodeId, chunk: Chunk): boolean {
    return sendChunk(this.#core, peer, chunk);
  }

  /** A peer that `Ready.snapshots` named has installed one, or has not: then it is named again later, if need be. */
  snapshotEnded(peer: NodeId, outcome: SnapshotOutcome): void {
    snapshotEnded(this.#core, peer, outcome);
  }

  /** Answers a chunk of `Ready.snapshotRpcs`. `installed` leaves when all that was ordered by now is durable. */
  answerChunk(rpc: InstallSnapshot, status: InstallReply['status'], next: number): void {
    answerChunk(this.#core, rpc, { status, next });
  }

  /**
   * A snapshot is complete and durable in the state machine's store: orders the write that puts it in the place of the
   * log's beginning. From now on, until `restored`, nothing may be applied (`installing`). False: it brings nothing
   * new; nothing was changed.
   */
  restore(mark: SnapshotMark): boolean {
    return restore(this.#core, mark);
  }

  /** The state machine goes on from the snapshot. */
  restored(): void {
    this.#core.installed();
  }

  /** Whether this node's disk has room for commands that grow the state; true at the start. */
  get room(): boolean {
    return this.#core.room;
  }

  setRoom(room: boolean): void {
    this.#core.room = room;
  }

  /** Reports the state machine's status, for heartbeat replies and hang detection. */
  setMachine(machine: MachineStatus): void {
    this.#core.machine = machine;
  }

  /** A leader's peers that live and lag need the entries after this one, or a snapshot instead. */
  get neededAfter(): LogIndex | undefined {
    return neededAfter(this.#core);
  }

  /** Records a peer's instance id. A leader passes it on to new members, which could not tell a wiped disk otherwise. */
  met(peer: NodeId, instanceId: string): void {
    this.#core.instances.set(peer, instanceId);
  }

  /** Rpcs can be sent to this peer. */
  peerConnected(peer: NodeId): void {
    onPeerConnected(this.#core, peer);
  }

  /** The stream to this peer broke; the peer may be well. */
  peerDisconnected(peer: NodeId): void {
    onPeerDisconnected(this.#core, peer);
  }

  /** The process of this peer is gone (nobody listens there), or a newer boot took its place. */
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

  /** The leader that this node follows, itself when it leads, or nobody. */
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

  /** The newest configuration in the log, which is in force, committed or not. */
  get configuration(): Configuration {
    return this.#core.configuration;
  }

  /** The members of the committed configuration, and of those that may follow it: whom to talk to. */
  get members(): readonly Member[] {
    return this.#core.members;
  }

  /** Index of the entry that holds the configuration; 0 for the one given on joining. */
  get configurationIndex(): LogIndex {
    return this.#core.configurationIndex;
  }

  /** No change of membership is under way: the newest configuration is committed and not joint. */
  get isSettled(): boolean {
    return isSettled(this.#core);
  }

  /**
   * What a mark or a snapshot of the state at `index` says besides the time: the entry's term and the configuration in
   * force there. `index` is applied and not before the compacted one, so that the configuration is a committed one.
   */
  markAt(index: LogIndex): Pick<SnapshotMark, 'index' | 'term' | 'configuration'> {
    return this.#core.markAt(index);
  }

  /** The last entry of a snapshot that is being installed; `undefined` when none is. Then nothing may be applied. */
  get installing(): LogIndex | undefined {
    return this.#core.installing;
  }

  /** Entries through here are in a snapshot, and no longer in the log. */
  get compacted(): LogIndex {
    return this.#core.log.compacted;
  }

  /** At the leader: what it knows of each peer. Empty elsewhere. */
  peers(): PeerView[] {
    return viewPeers(this.#core);
  }

  /** At the leader: bytes that are appended and not both committed and on its own disk. */
  get pendingBytes(): number {
    const { role } = this.#core;
    return role.kind === 'leader' ? role.pending.total : 0;
  }

  /** Bytes of entries kept in memory. */
  get windowBytes(): number {
    return this.#core.log.windowBytes;
  }

  /** Reads that wait for a quorum, or for the leader's answer. */
  get readsWaiting(): number {
    const { role } = this.#core;
    if (role.kind === 'leader') return role.reads.count;
    return role.kind === 'follower' ? role.reads.size : 0;
  }

  /** A leader whose first entry is applied and whom a quorum answers; for others, whether they know a leader. */
  get serving(): boolean {
    const core = this.#core;
    if (core.role.kind !== 'leader') return core.leader !== NOBODY;
    return core.applied >= core.role.termStart && isConfirmed(core, core.role);
  }

  /** The time that an entry proposed at `now` would carry, give or take a ms; `undefined` unless a leader is `serving`. */
  logTimeAt(now: Now): LogTime | undefined {
    return this.serving ? peekLeaderTime(this.#core, now) : undefined;
  }

  /** The batches in memory that hold `from` and what follows, whole: see `RaftLog.batchesFrom`. */
  entriesFrom(from: LogIndex, maxBytes: number): EntryBatch[] | undefined {
    return this.#core.log.batchesFrom(from, maxBytes);
  }

  termAt(index: LogIndex): Term | undefined {
    return this.#core.log.termAt(index);
  }
}

const NONE: readonly never[] = [];

/** Empties a list and returns what it held. Most are empty in most turns, which costs no allocation. */
const drain = <T>(list: T[]): readonly T[] => (list.length === 0 ? NONE : list.splice(0));
