// Role-specific state: a follower's timeouts, a candidate's votes, and a leader's heartbeat rounds and queues.
import { type LogIndex, NO_NODE, type NodeId } from './numbers.ts';
import type { Progress } from './progress.ts';
import type { DifferingClock, WriteToken } from './ready.ts';
import type { Envelope, ReadId } from './rpc.ts';
import type { Settings } from './settings.ts';

/** Follower state. In all roles, fields ending in `At` or `Until` use the election clock (`CoreState.electionClockMs`). */
export interface Follower {
  readonly kind: 'follower';
  /** The current leader, or 0 if none is known. */
  leader: NodeId;
  /** When the last RPC from the leader arrived. */
  heardAt: number;
  /** When the election timeout expires. */
  campaignAt: number;
  /**
   * End of the fast failover period, during which rejected pre-votes are retried quickly. The period starts when the
   * leader's process exits, or when a quorum first connects after startup.
   */
  fastRetryUntil: number;
  /** Reads forwarded to the leader, oldest first, with the monotonic time of each request. */
  readonly reads: Map<ReadId, number>;
}

export interface PreCandidate {
  readonly kind: 'pre-candidate';
  readonly votes: Map<NodeId, boolean>;
  /** When to retry the pre-vote. */
  giveUpAt: number;
  readonly fastRetryUntil: number;
  /** This node's timed-out campaign in the current term, if any. Votes that arrive late can still win it. */
  readonly overdue: Candidate | undefined;
}

export interface Candidate {
  readonly kind: 'candidate';
  readonly votes: Map<NodeId, boolean>;
  /** Wall clocks of the voters that granted their vote, including this node. */
  readonly wallClocks: number[];
  /** Monotonic time at which the vote requests were sent, which is about when the voters read their wall clocks. */
  askedAtMs: number;
  /** When to restart the campaign. Infinite until this node's own vote is durable. */
  giveUpAt: number;
  /** End of the fast failover period, during which a split vote is retried quickly. */
  readonly fastRetryUntil: number;
}

interface Transfer {
  readonly target: NodeId;
  /** Monotonic time at which the transfer is abandoned. */
  readonly giveUpAtMs: number;
  timeoutNowSent: boolean;
}

/** The leader's state for monitoring wall clocks (`wall-clocks.ts`). Per-peer readings are stored in `Progress`. */
interface ClockWatch {
  /** Monotonic time of the last clock request to the peers. */
  askedAtMs: number;
  /** Index of the entry that must be applied before another clock entry can be appended. */
  newest: LogIndex;
  /** How far to move log time forward when the entry at `newest` is committed. */
  stepMs: number;
  /** The offset requested through `beAhead`, or 0 if no request is pending. */
  wantedAheadMs: number;
  /** Whether log time has resumed from the last entry after a restart, and has not been compared with wall time yet. */
  hasResumed: boolean;
  /** A jump of the group's wall time that has not been passed to the driver yet. */
  jumpMs: number | undefined;
  /** Wall clocks that are known to differ from the group's wall time. */
  differing: readonly DifferingClock[];
  /** Whether `differing` has changed since it was last passed to the driver. */
  changed: boolean;
  /** IDs of the members whose clocks appear to differ, and the monotonic time when that set was first seen. */
  suspects: { readonly ids: string; readonly sinceMs: number };
}

/** The leader's oldest write in flight, and how fast the group has committed in the meantime. */
interface OldestWrite {
  readonly token: WriteToken;
  /** Monotonic time at which the write became the oldest. */
  readonly sinceMs: number;
  /** The last entry of the log at that time. */
  readonly newest: { readonly index: LogIndex; readonly appendedAtMs: number };
  /** How long that entry took to commit, or `undefined` if it is not committed yet. */
  commitMs: number | undefined;
}

export interface Leader {
  readonly kind: 'leader';
  /** Index of the no-op entry that starts this leader's term. */
  readonly termStart: LogIndex;
  /** Replication state of every voter and learner except this node. */
  readonly progress: Map<NodeId, Progress>;
  readonly rounds: HeartbeatRounds;
  readonly reads: PendingReads;
  readonly pending: PendingBytes;
  /** Monotonic time of the last append. */
  appendedAtMs: number;
  oldestWrite: OldestWrite | undefined;
  /**
   * When the disk became full or the state machine became blocked. In either case the leader tries to transfer
   * leadership, and resets this time after each attempt.
   */
  unhealthySinceMs: number | undefined;
  /** Monotonic time at which to send a commit notice, unless an append carries the commit index first. */
  noticeAtMs: number | undefined;
  transfer: Transfer | undefined;
  readonly clocks: ClockWatch;
}

export type Role = Follower | PreCandidate | Candidate | Leader;

export type RoleName = Role['kind'];

/** Time without appends after which a leader counts as idle. */
const IDLE_AFTER_MS = 5_000;

/**
 * Returns the maximum interval between ticks, which is also the leader's heartbeat interval. An idle group doubles the
 * interval, provided that three heartbeats still fit in the minimum election timeout.
 */
export function tickWithinMs(settings: Settings, role: Role, monotonicMs: number): number {
  const { heartbeatMs, electionTimeoutMinMs } = settings;
  if (!isIdle(role, monotonicMs)) return heartbeatMs;
  return Math.max(heartbeatMs, Math.min(2 * heartbeatMs, electionTimeoutMinMs / 3));
}

/**
 * Checks whether the node is idle and can tick less often. A follower with a known leader always counts as idle, since
 * it only needs to detect a timeout.
 */
function isIdle(role: Role, monotonicMs: number): boolean {
  if (role.kind === 'follower') return role.leader !== NO_NODE;
  return role.kind === 'leader' && monotonicMs - role.appendedAtMs >= IDLE_AFTER_MS;
}

/** Number of rounds whose send time is kept, which covers about 50 s of heartbeats. Replies to older rounds are ignored. */
const ROUNDS_KEPT = 1024;

/**
 * The heartbeat rounds of one leader's term, numbered from 1, with their monotonic send times. If a quorum acknowledges
 * a round, that proves that no leader of a later term existed when the round was sent.
 */
export class HeartbeatRounds {
  readonly #sentAtMs = new Float64Array(ROUNDS_KEPT);
  #newest = 0;
  #confirmed = 0;
  #confirmedSentAtMs: number;
  /**
   * After a process pause, the leader does not assume that it is still leader until a quorum acknowledges this
   * heartbeat round.
   */
  #required = 0;
  #distrustedSinceMs = 0;

  /** The election itself counts as a confirmed heartbeat round, sent at `electedAtMs`. */
  constructor(electedAtMs: number) {
    this.#confirmedSentAtMs = electedAtMs;
  }

  get newest(): number {
    return this.#newest;
  }

  get confirmed(): number {
    return this.#confirmed;
  }

  get newestSentAtMs(): number {
    return this.#newest === 0 ? Number.NEGATIVE_INFINITY : this.#sentAt(this.#newest);
  }

  /** Starts a round and returns its number. */
  begin(nowMs: number): number {
    this.#newest += 1;
    this.#sentAtMs[this.#newest % ROUNDS_KEPT] = nowMs;
    return this.#newest;
  }

  /** Records that a quorum has acknowledged `round`. */
  confirm(round: number): void {
    if (round <= this.#confirmed || round <= this.#newest - ROUNDS_KEPT) return;
    this.#confirmed = round;
    this.#confirmedSentAtMs = Math.max(this.#confirmedSentAtMs, this.#sentAt(round));
  }

  /**
   * Invalidates earlier confirmations after a process pause. Leadership counts as confirmed again once a quorum
   * acknowledges a new round.
   */
  distrust(nowMs: number): void {
    if (this.trusted) this.#distrustedSinceMs = nowMs;
    this.#required = this.#newest + 1;
  }

  /**
   * The time at which a process pause invalidated the leader's confirmations. Further pauses do not reset this time
   * until leadership has been confirmed again.
   */
  get distrustedSinceMs(): number {
    return this.#distrustedSinceMs;
  }

  get trusted(): boolean {
    return this.#confirmed >= this.#required;
  }

  /** Returns the time elapsed since the latest confirmed round was sent. */
  silenceMs(nowMs: number): number {
    return nowMs - this.#confirmedSentAtMs;
  }

  #sentAt(round: number): number {
    return this.#sentAtMs[round % ROUNDS_KEPT] ?? 0;
  }
}

/** A read request and its origin. */
export interface ReadRequest {
  readonly id: ReadId;
  /** The ID and incarnation of the follower that forwarded the read. Absent for local reads. */
  readonly origin?: Pick<Envelope, 'from' | 'incarnation'>;
  /** Whether the read waits for the next periodic heartbeat round, instead of starting a round. */
  readonly isPassive?: boolean;
}

interface WaitingRead extends ReadRequest {
  readonly index: LogIndex;
  /** Monotonic time of the request. */
  readonly askedAtMs: number;
}

interface PendingRead extends WaitingRead {
  /** The heartbeat round that a quorum must acknowledge. */
  readonly round: number;
}

const isActive = ({ isPassive }: ReadRequest): boolean => isPassive !== true;

/**
 * Reads waiting for a quorum to confirm leadership (ReadIndex, §8 and thesis §6.4). Reads trigger one heartbeat round
 * at a time, and all reads that arrive while a round is in flight share the next round.
 */
export class PendingReads {
  #inRound: PendingRead[] = [];
  #waiting: WaitingRead[] = [];

  get count(): number {
    return this.#inRound.length + this.#waiting.length;
  }

  add(read: WaitingRead): void {
    this.#waiting.push(read);
  }

  /** Whether a new heartbeat round should be started for the waiting reads. */
  get wantsRound(): boolean {
    return this.#waiting.some(isActive) && !this.#inRound.some(isActive);
  }

  /** Assigns the waiting reads to `round`. That round can confirm the reads because it is sent after they arrived. */
  assignRound(round: number): void {
    for (const read of this.#waiting) this.#inRound.push({ ...read, round });
    this.#waiting = [];
  }

  /** Removes and returns the reads that are confirmed now that a quorum has acknowledged `round`. */
  confirm(round: number): readonly WaitingRead[] {
    const confirmed = this.#inRound.filter((read) => read.round <= round);
    if (confirmed.length > 0) this.#inRound = this.#inRound.filter((read) => read.round > round);
    return confirmed;
  }

  /** Removes and returns the unconfirmed reads that were requested at or before `atMs`. */
  expire(atMs: number): readonly WaitingRead[] {
    const [oldest] = this.#inRound.length > 0 ? this.#inRound : this.#waiting;
    if (oldest === undefined || oldest.askedAtMs > atMs) return [];
    const isExpired = ({ askedAtMs }: WaitingRead): boolean => askedAtMs <= atMs;
    const expired = [...this.#inRound, ...this.#waiting].filter(isExpired);
    this.#inRound = this.#inRound.filter((read) => !isExpired(read));
    this.#waiting = this.#waiting.filter((read) => !isExpired(read));
    return expired;
  }

  /** Removes and returns all unconfirmed reads. Called when leadership is lost. */
  drain(): readonly WaitingRead[] {
    const left = [...this.#inRound, ...this.#waiting];
    this.#inRound = [];
    this.#waiting = [];
    return left;
  }
}

/**
 * Counts the bytes that a leader has appended but that are not yet both committed and locally durable. Limiting this
 * total bounds memory use when the quorum or the local disk stalls.
 */
export class PendingBytes {
  #batches: { last: LogIndex; bytes: number }[] = [];
  #head = 0;
  #total = 0;

  get total(): number {
    return this.#total;
  }

  add(last: LogIndex, bytes: number): void {
    this.#batches.push({ last, bytes });
    this.#total += bytes;
  }

  settledThrough(index: LogIndex): void {
    let oldest = this.#batches[this.#head];
    while (oldest !== undefined && oldest.last <= index) {
      this.#total -= oldest.bytes;
      this.#head += 1;
      oldest = this.#batches[this.#head];
    }
    if (this.#head * 2 > this.#batches.length) {
      this.#batches = this.#batches.slice(this.#head);
      this.#head = 0;
    }
  }
}
