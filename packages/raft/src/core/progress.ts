// The leader's per-peer replication state and flow control.
import { assert } from './assert.ts';
import { type LogIndex, type NodeId, logIndex } from './numbers.ts';
import { NOTHING_APPLIED } from './rpc.ts';
import type { InflightLimits } from './settings.ts';

/**
 * The leader's replication state for one peer, as in etcd/raft. The invariant `match < next` always holds.
 * - `probe`: the leader is looking for the point where the logs match, and sends one append at a time.
 * - `replicate`: the logs match up to `match`. Appends are pipelined, and `next` advances optimistically.
 * - `snapshot`: the peer needs compacted entries. Appends pause until the driver reports the snapshot's outcome.
 */
export class Progress {
  readonly id: NodeId;
  state: 'probe' | 'replicate' | 'snapshot' = 'probe';
  /** The highest index known to be durable on the peer and to match the leader's log (`matchIndex` in the paper). */
  match: LogIndex = logIndex(0);
  /** Index of the next entry to send (`nextIndex` in the paper). */
  next: LogIndex;
  readonly inflights: Inflights;
  /** Whether a probe is in flight. Used only in the `probe` state. */
  probing = false;
  /** Whether entries for this peer are being read from disk. */
  loading = false;
  /** The latest heartbeat round that the peer acknowledged. */
  ackedRound = 0;
  /** The heartbeat round that was current when the last append was sent. Any later round was sent after that append. */
  sentInRound = 0;
  /** The latest commit index sent to the peer. */
  sentCommit: LogIndex = logIndex(0);
  /** The leader's commit index at the last heartbeat round. The heartbeat itself carried at most `match`. */
  roundCommit: LogIndex = logIndex(0);
  /** Monotonic time of the peer's last ReadIndex request in this term. */
  readAtMs = Number.NEGATIVE_INFINITY;
  /** Monotonic time of the peer's last reply in this term. */
  heardAtMs = Number.NEGATIVE_INFINITY;
  /** Whether the peer had enough disk space for commands that grow the state, according to the peer's last reply. */
  hasDiskSpace = true;
  /** The applied index and state hash that the peer last reported. */
  reached = NOTHING_APPLIED;
  /** The peer's last reported wall clock time minus this node's monotonic time, in milliseconds. */
  wallOffsetMs: number | undefined = undefined;
  /** Monotonic time at which the peer was asked for its wall clock, or `undefined` if no request is outstanding. */
  clockAskedAtMs: number | undefined = undefined;
  /** Earliest monotonic time at which a failed snapshot transfer may be retried. */
  snapshotAfterMs = Number.NEGATIVE_INFINITY;

  /**
   * The value of `match` when the leader started waiting for an acknowledgment, at `waitingSinceMs`. If `match` does
   * not advance within `timeoutMs`, the stream is reopened.
   */
  waitingFrom: LogIndex | undefined = undefined;
  waitingSinceMs = 0;
  timeoutMs = 0;

  constructor(id: NodeId, next: LogIndex, limits: InflightLimits) {
    this.id = id;
    this.next = next;
    this.inflights = new Inflights(limits);
  }

  /** Records that the peer has all entries up to `match`. Returns false if that was already known. */
  advance(match: LogIndex): boolean {
    this.inflights.freeThrough(match);
    this.next = logIndex(Math.max(this.next, match + 1));
    if (match <= this.match) return false;
    this.match = match;
    return true;
  }

  becomeProbe(next: LogIndex): void {
    assert(next > this.match, 'next must be greater than match');
    this.state = 'probe';
    this.next = next;
    this.probing = false;
    this.inflights.clear();
  }

  becomeReplicate(): void {
    this.state = 'replicate';
    this.probing = false;
    this.next = logIndex(this.match + 1);
    this.inflights.clear();
  }

  becomeSnapshot(): void {
    this.state = 'snapshot';
    this.probing = false;
    this.loading = false;
    this.inflights.clear();
  }

  /** Whether flow control currently blocks further appends to the peer. */
  get paused(): boolean {
    if (this.loading || this.state === 'snapshot') return true;
    return this.state === 'probe' ? this.probing : this.inflights.full;
  }
}

/** The window of in-flight appends to one peer, limited by count and by bytes. */
export class Inflights {
  /** The limits change when a learner is promoted. */
  limits: InflightLimits;
  #appends: { readonly last: LogIndex; readonly bytes: number }[] = [];
  #bytes = 0;

  constructor(limits: InflightLimits) {
    this.limits = limits;
  }

  get count(): number {
    return this.#appends.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get full(): boolean {
    return this.#appends.length >= this.limits.appendsInFlightMax;
  }

  /** Checks whether an append of this size fits in the window. An oversized append fits only if the window is empty. */
  admits(bytes: number): boolean {
    if (this.full) return false;
    return this.#appends.length === 0 || this.#bytes + bytes <= this.limits.inflightBytesMax;
  }

  add(last: LogIndex, bytes: number): void {
    assert(this.admits(bytes), 'an append must fit in the in-flight window');
    this.#appends.push({ last, bytes });
    this.#bytes += bytes;
  }

  /** Removes the appends that an acknowledgment of `match` covers. */
  freeThrough(match: LogIndex): void {
    let oldest = this.#appends[0];
    while (oldest !== undefined && oldest.last <= match) {
      this.#bytes -= oldest.bytes;
      this.#appends.shift();
      oldest = this.#appends[0];
    }
  }

  clear(): void {
    this.#appends = [];
    this.#bytes = 0;
  }
}
