import type { NodeId } from './numbers.ts';
import { DEFAULT_VERSION, type VersionOffer } from './versions.ts';

/** The core's settings, with all defaults filled in. */
export interface Settings {
  readonly id: NodeId;
  readonly groupId: number;
  /** Interval between heartbeat rounds. An idle leader may use up to twice this interval. */
  readonly heartbeatMs: number;
  /** The election timeout is chosen at random between this minimum and `electionTimeoutMaxMs`. */
  readonly electionTimeoutMinMs: number;
  readonly electionTimeoutMaxMs: number;
  /**
   * Delay before the leader sends a new commit index in a separate heartbeat. If an append carries the index first, no
   * heartbeat is needed. 0 disables the delay.
   */
  readonly commitNoticeMs: number;
  /**
   * How long a follower that serves no reads collects committed entries before it applies them. Such a follower also gets
   * no commit notices, and learns the commit index from the next append or heartbeat. The default of 0 disables both.
   */
  readonly applyDelayMs?: number;
  /** Maximum size of the entries in one append. A single entry may exceed it. */
  readonly appendBytesMax: number;
  /** Maximum number of appends in flight to one peer. A low limit makes waiting entries coalesce into larger appends. */
  readonly appendsInFlightMax: number;
  /** Maximum size of the entries in flight to one peer. A larger entry is sent alone. */
  readonly inflightBytesMax: number;
  /**
   * Replaces the two limits above for learners, and sets the size of the snapshot chunks in flight to a learner. A
   * learner at another site needs a large window, because it receives at most one window per round trip.
   */
  readonly learnerWindow?: InflightLimits | undefined;
  /**
   * The leader rejects proposals when its pending entries reach this size. An entry is pending until it is both
   * committed and locally durable. See `PendingBytes`.
   */
  readonly uncommittedBytesMax: number;
  /** Bytes of applied, durable entries to keep in memory for peers that are slightly behind. */
  readonly windowBytes: number;
  /** Additional bytes of committed, durable entries to keep in memory when the state machine lags behind the log. */
  readonly unappliedBytesMax: number;
  /** Whether the state machine supports clock entries. */
  readonly knowsClockSteps: boolean;
  /** The versions that this node announces. */
  readonly offer: VersionOffer;
  /** The identity that this node gives the cluster if it becomes the first leader. Without one, none is recorded. */
  readonly foundingId?: string | undefined;
}

export type InflightLimits = Pick<Settings, 'appendsInFlightMax' | 'inflightBytesMax'>;

/**
 * Replaces `appendsInFlightMax` for a peer that is slow to acknowledge entries. Such a peer gets more entries once per
 * heartbeat, so this number covers about 12 s.
 */
export const SLOW_PEER_APPENDS_MAX = 256;

/** With `applyDelayMs`, a follower gets commit notices for this long after each of its reads. */
export const NOTICES_AFTER_READ_MS = 500;

/** Default timing and limits. */
export const DEFAULT_SETTINGS = {
  heartbeatMs: 50,
  electionTimeoutMinMs: 300,
  electionTimeoutMaxMs: 600,
  commitNoticeMs: 5,
  appendBytesMax: 1_048_576,
  appendsInFlightMax: 2,
  inflightBytesMax: 4_194_304,
  uncommittedBytesMax: 67_108_864,
  windowBytes: 16_777_216,
  unappliedBytesMax: 33_554_432,
  knowsClockSteps: true,
  offer: { supported: DEFAULT_VERSION },
} as const satisfies Omit<Settings, 'id' | 'groupId'>;
