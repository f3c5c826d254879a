// The state shared by all roles, and the invariants that every update preserves.
import { assert } from './assert.ts';
import {
  type Configuration,
  ConfigurationHistory,
  type IndexedConfiguration,
  type Member,
  decodeConfiguration,
  encodeConfiguration,
  isVoter,
} from './configuration.ts';
import { type EntryBatch, EntryType } from './entries.ts';
import { LogClock } from './log-clock.ts';
import {
  type LogIndex,
  NO_NODE,
  type NodeId,
  type Term,
  incarnation,
  logIndex,
} from './numbers.ts';
import { Outbox } from './outbox.ts';
import type { Progress } from './progress.ts';
import { type LogShape, RaftLog } from './raft-log.ts';
import type { HardState, SnapshotMark } from './ready.ts';
import { type Follower, type ReadRequest, type Role, tickWithinMs } from './role.ts';
import { type Envelope, NOTHING_APPLIED, type ReadRefusal, type AppliedState } from './rpc.ts';
import type { Settings } from './settings.ts';
import type { VersionOffer } from './versions.ts';

/** Source of randomness for timeouts and IDs. Tests use a seeded generator. */
export interface Random {
  /** Returns a uniformly distributed number in [0, 1). */
  next(): number;
}

/** The current time, as supplied by the driver. */
export interface Now {
  /** Monotonic time in milliseconds. It keeps counting while the process is paused. */
  readonly monotonicMs: number;
  /** Unix time in milliseconds. */
  readonly wallMs: number;
}

/** The status of a node's state machine. */
export interface MachineStatus {
  /** Whether the state machine cannot apply more entries until a flush completes. */
  readonly blocked: boolean;
  readonly reached: AppliedState;
  /** How far log time is ahead of the wall clocks, according to the last clock entry. */
  readonly aheadMs: number;
  /** See `StateMachine.version`. */
  readonly version?: number | undefined;
}

export interface CoreStart {
  readonly settings: Settings;
  readonly random: Random;
  readonly hardState: HardState;
  readonly log: LogShape;
  /** Index of the last entry included in the state machine's store. Entries up to it are known to be committed. */
  readonly applied: LogIndex;
  /** The configurations in the log, oldest first. Must not be empty. Index 0 is the configuration received when joining. */
  readonly configurations: readonly IndexedConfiguration[];
  /** Instance IDs of this node and of the peers that this node has connected to. Defaults to an empty map. */
  readonly instances?: ReadonlyMap<NodeId, string>;
  readonly now: Now;
}

/**
 * The complete state of a Raft node. The other files in this folder operate on this state, with roughly one file per
 * section of the paper.
 *
 * The invariant `compacted ≤ applied ≤ committed ≤ last` is asserted wherever an index changes. The exception is
 * snapshot installation, during which `applied` can be below `compacted`.
 */
export class CoreState {
  readonly settings: Settings;
  readonly random: Random;
  readonly log: RaftLog;
  readonly outbox: Outbox;
  readonly clock: LogClock;
  /** Instance IDs of this node and of the peers that this node has connected to. */
  readonly instances: Map<NodeId, string>;
  now: Now;
  /** Monotonic arrival time of the RPC being processed. It can be later than `now`, because RPCs arrive between ticks. */
  receivedAtMs: number;
  /**
   * The clock used for election timeouts. This clock follows the monotonic clock but advances by at most `tickWithinMs`
   * per tick, because a pause of this process is not evidence that the leader has failed.
   */
  electionClockMs = 0;
  /** Whether this node has enough disk space for commands that grow the state. */
  hasDiskSpace = true;
  /** The state machine status that the driver last reported. */
  machine: MachineStatus = { blocked: false, reached: NOTHING_APPLIED, aheadMs: 0 };
  /**
   * On the leader, the wall time that a majority of voters agree on, minus the local monotonic time. It is `undefined`
   * if no majority agrees.
   */
  wallOffsetMs: number | undefined;
  /** The versions that each peer announced when this node last connected to it. */
  readonly offers = new Map<NodeId, VersionOffer>();
  /** Peers with an open stream. */
  readonly connected = new Set<NodeId>();
  /** Whether this node has seen a leader since startup. */
  knewLeader = false;
  /** Duration of the latest durable write, as the driver reported it. */
  lastWriteMs = 0;
  /**
   * When the term or vote last changed and when that change became durable, on the election clock. It is `undefined`
   * before the first change, and once the term's leader is known.
   */
  election: { readonly changedAt: number; durableAt: number | undefined } | undefined;
  #role: Role;
  #hardState: HardState;
  #committed: LogIndex;
  #applied: LogIndex;
  #installing: LogIndex | undefined;
  readonly #configurations: ConfigurationHistory;

  constructor(start: CoreStart) {
    this.settings = start.settings;
    this.random = start.random;
    this.log = new RaftLog(start.log);
    this.outbox = new Outbox(start.log.last);
    this.clock = new LogClock(start.log.lastAt, start.now.monotonicMs);
    this.instances = new Map(start.instances);
    this.now = start.now;
    this.receivedAtMs = start.now.monotonicMs;
    this.#hardState = start.hardState;
    const { compacted, last } = start.log;
    const fits = compacted <= start.applied && start.applied <= last;
    assert(fits, 'the applied index must be between the compacted index and the last index');
    this.#committed = start.applied;
    this.#applied = start.applied;
    this.#configurations = new ConfigurationHistory(start.configurations);
    this.#role = this.newFollower(NO_NODE);
  }

  get role(): Role {
    return this.#role;
  }

  /** Changes the role and rejects any reads that were pending in the old role. */
  set role(role: Role) {
    const before = this.#role;
    this.#role = role;
    if (this.leader !== NO_NODE) this.election = undefined;
    if (before.kind === 'follower') this.refuseForwarded(before, 'not-leader');
    if (before.kind !== 'leader') return;
    this.outbox.snapshots.length = 0;
    for (const read of before.reads.drain()) this.completeRead(read, 'not-leader');
  }

  get id(): NodeId {
    return this.settings.id;
  }

  get term(): Term {
    return this.#hardState.term;
  }

  get vote(): NodeId {
    return this.#hardState.vote;
  }

  get committed(): LogIndex {
    return this.#committed;
  }

  get applied(): LogIndex {
    return this.#applied;
  }

  /**
   * The last index of the snapshot being installed, if any. The value stays set until the state machine switches to the
   * snapshot.
   */
  get installing(): LogIndex | undefined {
    return this.#installing;
  }

  /** The latest configuration in the log. It takes effect as soon as it is appended, even before it is committed (§6). */
  get configuration(): Configuration {
    return this.#configurations.newest.configuration;
  }

  get configurationIndex(): LogIndex {
    return this.#configurations.newest.index;
  }

  /**
   * The nodes to connect to: members of the committed configuration and of all later ones. A node being removed,
   * especially a leader, is still needed until its removal is committed.
   */
  get members(): readonly Member[] {
    return this.#configurations.membersSince(this.#committed);
  }

  get isVoter(): boolean {
    return isVoter(this.configuration, this.id);
  }

  /**
   * Whether this node may start an election. Voters may campaign unless they are installing a snapshot. A node whose
   * removal is not committed yet may also campaign. If that node is the only one with the removal entry, no other node
   * can win (thesis §4.2.2).
   */
  get mayCampaign(): boolean {
    if (this.#installing !== undefined) return false;
    return this.isVoter || this.#configurations.wasVoterSince(this.#committed, this.id);
  }

  /** Maximum interval until the next tick. */
  get tickWithinMs(): number {
    return tickWithinMs(this.settings, this.role, this.now.monotonicMs);
  }

  /** The value of the election clock when the current RPC arrived. */
  get heardClockMs(): number {
    const sinceTickMs = Math.max(0, this.receivedAtMs - this.now.monotonicMs);
    return this.electionClockMs + Math.min(sinceTickMs, this.tickWithinMs);
  }

  get leader(): NodeId {
    if (this.role.kind === 'leader') return this.id;
    return this.role.kind === 'follower' ? this.role.leader : NO_NODE;
  }

  /** Returns a peer's replication state, or `undefined` if this node is not the leader or the peer is not a member. */
  progressOf(peer: NodeId): Progress | undefined {
    return this.#role.kind === 'leader' ? this.#role.progress.get(peer) : undefined;
  }

  /** Updates the term and vote, and queues a write for them. A vote cannot be changed within a term. */
  setHardState(term: Term, vote: NodeId): void {
    const { term: oldTerm, vote: oldVote } = this.#hardState;
    assert(term >= oldTerm, 'the term must not decrease');
    assert(term > oldTerm || oldVote === NO_NODE || oldVote === vote, 'must vote once per term');
    if (term === oldTerm && vote === oldVote) return;
    this.#hardState = { term, vote };
    this.election = { changedAt: this.electionClockMs, durableAt: undefined };
    this.outbox.writeHardState(this.#hardState);
  }

  /** Becomes a follower in `term`, which must not be older than the current term. `leader` is 0 if unknown. */
  becomeFollower(term: Term, leader: NodeId): void {
    if (term > this.term) this.setHardState(term, NO_NODE);
    this.role = this.newFollower(leader);
  }

  newFollower(leader: NodeId): Follower {
    if (leader !== NO_NODE) this.knewLeader = true;
    return {
      kind: 'follower',
      leader,
      heardAt: this.electionClockMs,
      campaignAt: this.electionClockMs + this.electionTimeoutMs(),
      fastRetryUntil: 0,
      reads: new Map(),
    };
  }

  /** Returns a randomized election timeout, which resolves split votes (§5.2). */
  electionTimeoutMs(): number {
    const { electionTimeoutMinMs: min, electionTimeoutMaxMs: max } = this.settings;
    return min + this.random.next() * (max - min);
  }

  append(batch: EntryBatch): void {
    // Decode first, so that an invalid configuration throws before any state has changed.
    const indexed = configurationsIn(batch);
    if (this.role.kind === 'leader') this.role.appendedAtMs = this.now.monotonicMs;
    this.log.append(batch);
    this.outbox.writeEntries(batch);
    for (const each of indexed) this.#configurations.add(each);
  }

  truncateAfter(index: LogIndex): void {
    assert(index >= this.#committed, 'a committed entry must not be truncated');
    this.log.truncateAfter(index);
    this.outbox.writeTruncation(index);
    this.#configurations.truncateAfter(index);
  }

  commitThrough(index: LogIndex): void {
    if (index <= this.#committed) return;
    assert(index <= this.log.last, 'the commit index must not exceed the last index');
    this.#committed = index;
  }

  appliedThrough(index: LogIndex): void {
    assert(index >= this.#applied, 'the applied index must not decrease');
    assert(index <= this.#committed, 'only committed entries can be applied');
    assert(this.#installing === undefined, 'cannot apply while a snapshot is being installed');
    this.#applied = index;
  }

  /**
   * Evicts durable entries from memory. Applied entries are evicted first. Committed but unapplied entries are evicted
   * only if the state machine has fallen far behind the log.
   */
  releaseMemory(): void {
    const { windowBytes, unappliedBytesMax } = this.settings;
    if (this.log.windowBytes <= windowBytes) return;
    const { durable } = this.outbox;
    this.log.release(logIndex(Math.min(this.#applied, durable)), windowBytes);
    this.log.release(logIndex(Math.min(this.#committed, durable)), windowBytes + unappliedBytesMax);
  }

  /** Records that the log has been compacted up to `index`. The state machine's store includes those entries. */
  compactedThrough(index: LogIndex): void {
    if (index <= this.log.compacted) return;
    assert(index <= this.#applied, 'only applied entries can be compacted');
    this.log.compactThrough(index);
    this.#configurations.compactThrough(index);
  }

  /**
   * Replaces the start of the log with a received snapshot (§7, figure 13). No entries are applied until `installed` is
   * called.
   */
  install(mark: SnapshotMark): void {
    assert(mark.index > this.#committed, 'a snapshot must be ahead of the commit index');
    assert(this.#installing === undefined, 'only one snapshot can be installed at a time');
    const { index, payload } = mark.configuration;
    const indexed = { index, configuration: decodeConfiguration(payload) };
    const keepsSuffix = this.log.termAt(mark.index) === mark.term;
    if (keepsSuffix) this.log.compactThrough(mark.index);
    else this.log.reset(mark);
    this.outbox.writeInstall({ mark, keepsSuffix }, this.#committed);
    this.#configurations.replace(indexed, mark.index, keepsSuffix);
    this.#committed = mark.index;
    this.#installing = mark.index;
  }

  /** Completes the installation after the state machine has switched to the snapshot. */
  installed(): void {
    assert(this.#installing !== undefined, 'a snapshot installation must be in progress');
    this.#applied = this.#installing;
    this.#installing = undefined;
  }

  /** Returns the term and configuration for a snapshot mark at an applied index. */
  markAt(index: LogIndex): Pick<SnapshotMark, 'index' | 'term' | 'configuration'> {
    assert(index <= this.#applied, 'a snapshot mark must refer to an applied entry');
    const ofTerm = this.log.termAt(index);
    assert(ofTerm !== undefined, 'a snapshot mark must refer to an entry that is not compacted');
    const { index: configurationIndex, configuration } = this.#configurations.at(index);
    const payload = encodeConfiguration(configuration);
    return { index, term: ofTerm, configuration: { index: configurationIndex, payload } };
  }

  /** Rejects all reads that a follower has forwarded to its leader. */
  refuseForwarded(follower: Follower, reason: ReadRefusal): void {
    for (const id of follower.reads.keys()) this.completeRead({ id }, reason);
    follower.reads.clear();
  }

  /**
   * Completes a read with its read index or a rejection. The result goes to the driver, or to the follower that
   * forwarded the read.
   */
  completeRead({ id, origin }: ReadRequest, result: LogIndex | ReadRefusal): void {
    const refused = typeof result === 'string';
    if (origin === undefined) {
      if (refused) this.outbox.readRefusals.push({ id, reason: result });
      else this.outbox.reads.push({ id, index: result });
      return;
    }
    this.outbox.sendWhenTermDurable({
      ...this.envelope(origin.from),
      kind: 'read-reply',
      incarnation: origin.incarnation,
      read: id,
      refusal: refused ? result : undefined,
      index: refused ? logIndex(0) : result,
    });
  }

  /** Returns the envelope for an RPC from this node. */
  envelope(to: NodeId): Envelope {
    return { from: this.id, to, term: this.term, incarnation: incarnation(0) };
  }
}

/** Decodes the configuration entries in a batch. Throws if one is invalid. */
function configurationsIn(batch: EntryBatch): IndexedConfiguration[] {
  const indexed: IndexedConfiguration[] = [];
  for (let index = batch.first; index <= batch.last; index = logIndex(index + 1)) {
    if (batch.typeAt(index) !== EntryType.configuration) continue;
    indexed.push({ index, configuration: decodeConfiguration(batch.entry(index).payload) });
  }
  return indexed;
}
