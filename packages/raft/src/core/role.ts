// The state that exists only in one role: a follower's timeouts, a candidate's votes, a leader's rounds and queues.
import { type LogIndex, NOBODY, type NodeId } from './numbers.ts';
import type { Progress } from './progress.ts';
import type { DifferingClock, WriteToken } from './ready.ts';
import type { Envelope, ReadId } from './rpc.ts';
import type { Settings } from './settings.ts';

/** Times named `…At` are on the election clock (`CoreState.electionClockMs`) unless said otherwise. */
export interface Follower {
  readonly kind: 'follower';
  /** Whom this node follows; 0 when it knows no leader. */
  leader: NodeId;
  /** When the leader was last heard. */
  heardAt: number;
  /** When to campaign if nothing is heard. */
  campaignAt: number;
  /** The leader's process is gone, or none was heard since the start: refused pre-votes are repeated soon, until then. */
  hurryUntil: number;
  /** Reads that the leader was asked about, oldest first, and when. */
  readonly reads: Map<ReadId, number>;
}

interface PreCandidate {
  readonly kind: 'pre-candidate';
  readonly votes: Map<NodeId, boolean>;
  /** When to ask again. */
  giveUpAt: number;
  readonly hurryUntil: number;
}

interface Candidate {
  readonly kind: 'candidate';
  readonly votes: Map<NodeId, boolean>;
  /** Wall clocks of the voters that granted, ours included. */
  readonly wallClocks: number[];
  /** When to start again; never while our own vote is not durable. */
  giveUpAt: number;
  /** Until then a refused vote is soon followed by another campaign, as with the `hurryUntil` of a follower. */
  readonly hurryUntil: number;
}

interface Transfer {
  readonly target: NodeId;
  /** When the transfer is given up, on the monotonic clock. */
  readonly giveUpAtMs: number;
  asked: boolean;
}

/** What a leader does about wall clocks, besides what it knows of each peer's (`Progress`): see `wall-clocks.ts`. */
interface ClockWatch {
  /** When peers were asked last, on the monotonic clock. */
  askedAtMs: number;
  /** The state machine must know this entry before there may be another one about clocks. */
  newest: LogIndex;
  /** The step that this entry makes once it is committed. */
  stepMs: number;
  /** The group's time is to be ahead of the wall clocks by so much at least, once; 0: nobody has asked for it. */
  wantedAheadMs: number;
  /** Clocks that differ from the group's, as the driver was told, or is to be told (`changed`). */
  differing: readonly DifferingClock[];
  changed: boolean;
  /** Whose clocks seem to differ, and since when, on the monotonic clock. */
  suspects: { readonly ids: string; readonly sinceMs: number };
}

export interface Leader {
  readonly kind: 'leader';
  /** The first entry of this leader's term, its no-op. */
  readonly termStart: LogIndex;
  /** Every voter and learner except this node. */
  readonly progress: Map<NodeId, Progress>;
  readonly rounds: HeartbeatRounds;
  readonly reads: PendingReads;
  readonly pending: PendingBytes;
  /** When it last appended an entry, on the monotonic clock. */
  appendedAtMs: number;
  /** The oldest write in flight, and since when it is, on the monotonic clock. */
  oldestWrite: { readonly token: WriteToken; readonly sinceMs: number } | undefined;
  /** Since when this leader's disk is full or its store blocked, or when it last tried to hand over for that. */
  unhealthySinceMs: number | undefined;
  /** When to tell peers what is committed, unless an append does; on the monotonic clock. */
  noticeAtMs: number | undefined;
  transfer: Transfer | undefined;
  readonly clocks: ClockWatch;
}

export type Role = Follower | PreCandidate | Candidate | Leader;

/** What a node is to its peers at this moment. */
export type RoleName = Role['kind'];

/** A leader that has appended nothing for so long is idle. */
const IDLE_AFTER_MS = 5_000;

/**
 * How long after a tick the next one is wanted at the latest, and a leader's next heartbeat with it. An idle group is
 * woken half as often, as far as that leaves three heartbeats before anybody campaigns.
 */
export function tickWithinMs(settings: Settings, role: Role, monotonicMs: number): number {
  const { heartbeatMs, electionTimeoutMinMs } = settings;
  if (!isIdle(role, monotonicMs)) return heartbeatMs;
  return Math.max(heartbeatMs, Math.min(2 * heartbeatMs, electionTimeoutMinMs / 3));
}

/** A follower cannot know how often its leader speaks: it only has to notice in time that nothing comes. */
function isIdle(role: Role, monotonicMs: number): boolean {
  if (role.kind === 'follower') return role.leader !== NOBODY;
  return role.kind === 'leader' && monotonicMs - role.appendedAtMs >= IDLE_AFTER_MS;
}

/** Rounds whose sending time is remembered; older ones count as never answered. 1,024 rounds are 50 s of heartbeats. */
const REMEMBERED = 1024;

/**
 * The heartbeat rounds of one leader's term, numbered from 1, and when each was sent (ms on the monotonic clock). A
 * round that a quorum answered proves that no other node led a later term when it was sent.
 */
export class HeartbeatRounds {
  readonly #sentAtMs = new Float64Array(REMEMBERED);
  #newest = 0;
  #confirmed = 0;
  #confirmedSentAtMs: number;
  /** Nothing is confirmed before this round is: set when the process was paused. */
  #required = 0;
  #distrustedSinceMs = 0;

  /** The votes that elected the leader count as answers to a round sent at `electedAtMs`. */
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
    this.#sentAtMs[this.#newest % REMEMBERED] = nowMs;
    return this.#newest;
  }

  /** A quorum has answered `round`. */
  confirm(round: number): void {
    if (round <= this.#confirmed || round <= this.#newest - REMEMBERED) return;
    this.#confirmed = round;
    this.#confirmedSentAtMs = Math.max(this.#confirmedSentAtMs, this.#sentAt(round));
  }

  /** The process was paused: what was confirmed before means nothing until a round yet to be sent is answered. */
  distrust(nowMs: number): void {
    if (this.trusted) this.#distrustedSinceMs = nowMs;
    this.#required = this.#newest + 1;
  }

  /** Since when nothing is confirmed, however often the process was paused since. */
  get distrustedSinceMs(): number {
    return this.#distrustedSinceMs;
  }

  get trusted(): boolean {
    return this.#confirmed >= this.#required;
  }

  /** How long ago the newest round was sent that a quorum answered. */
  silenceMs(nowMs: number): number {
    return nowMs - this.#confirmedSentAtMs;
  }

  #sentAt(round: number): number {
    return this.#sentAtMs[round % REMEMBERED] ?? 0;
  }
}

/** A read, and who waits for its answer. */
export interface ReadRequest {
  readonly id: ReadId;
  /** The follower that forwarded it, with its boot; missing for this node's own read. */
  readonly asker?: Pick<Envelope, 'from' | 'incarnation'>;
}

interface WaitingRead extends ReadRequest {
  readonly index: LogIndex;
  /** When it was asked for, on the monotonic clock. */
  readonly askedAtMs: number;
}

interface PendingRead extends WaitingRead {
  /** The heartbeat round that must be answered. */
  readonly round: number;
}

/**
 * Reads of one leader's term that wait for a quorum (ReadIndex, §8 and thesis §6.4). One round is on its way at a time:
 * all reads that come meanwhile share the next.
 */
export class PendingReads {
  #asked: PendingRead[] = [];
  #waiting: WaitingRead[] = [];

  get count(): number {
    return this.#asked.length + this.#waiting.length;
  }

  add(read: WaitingRead): void {
    this.#waiting.push(read);
  }

  /** Whether a round should be started for the reads that wait. */
  get wantsRound(): boolean {
    return this.#waiting.length > 0 && this.#asked.length === 0;
  }

  /** Reads that wait by now are confirmed by an answer to `round`, which was sent after they came. */
  ask(round: number): void {
    for (const read of this.#waiting) this.#asked.push({ ...read, round });
    this.#waiting = [];
  }

  /** A quorum answered `round`: the reads that this confirms. */
  confirm(round: number): readonly WaitingRead[] {
    const confirmed = this.#asked.filter((read) => read.round <= round);
    if (confirmed.length > 0) this.#asked = this.#asked.filter((read) => read.round > round);
    return confirmed;
  }

  /** Removes and returns the unconfirmed reads that were asked for at `atMs` or earlier: nobody waits for them any more. */
  expire(atMs: number): readonly WaitingRead[] {
    const [oldest] = this.#asked.length > 0 ? this.#asked : this.#waiting;
    if (oldest === undefined || oldest.askedAtMs > atMs) return [];
    const isOver = ({ askedAtMs }: WaitingRead): boolean => askedAtMs <= atMs;
    const expired = [...this.#asked, ...this.#waiting].filter(isOver);
    this.#asked = this.#asked.filter((read) => !isOver(read));
    this.#waiting = this.#waiting.filter((read) => !isOver(read));
    return expired;
  }

  /** Leadership is lost: removes and returns all reads that are not confirmed. */
  drain(): readonly WaitingRead[] {
    const left = [...this.#asked, ...this.#waiting];
    this.#asked = [];
    this.#waiting = [];
    return left;
  }
}

/**
 * Counts the bytes that a leader has appended and that are not yet both committed and durable here: the bound on what a
 * stalled quorum, or a disk of its own that hangs, can pile up.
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
