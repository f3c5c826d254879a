import type { Incarnation, LogIndex, NodeId } from '../core/numbers.ts';
import type { LogShape } from '../core/raft-log.ts';
import type { HardState, SnapshotMark } from '../core/ready.ts';
import type { Disk } from '../ports.ts';
import type { ConfigurationRecord, DirectoryIdentity } from './segment-header.ts';

/**
 * Maximum sizes of segment files, in multiples of 512 bytes. A segment exceeds its limit if a single frame is larger
 * than that limit.
 */
export interface SegmentBytes {
  /** Size of the first segment after each startup. */
  readonly first: number;
  /** Size of all later segments. */
  readonly later: number;
}

/** The initial contents of a new data directory. */
export type NewDirectory = {
  readonly identity: DirectoryIdentity;
} & (
  | {
      /**
       * The payload of entry 1. The payload is derived only from the config file, so it is identical on all founding
       * nodes.
       */
      readonly firstConfiguration: Uint8Array;
    }
  | {
      /**
       * The configuration that the node received when it joined. This configuration is stored at index 0, since the log
       * has no entries yet.
       */
      readonly joining: Uint8Array;
    }
);

/** The clock and sleep function used to throttle background work. */
export interface Throttle {
  readonly nowMs: () => number;
  readonly sleep: (ms: number) => Promise<void>;
}

export interface LogOptions {
  readonly disk: Disk;
  readonly directory: string;
  readonly groupId: number;
  /** Initial contents to use if the directory has no log. If `undefined`, the log must already exist. */
  readonly create: NewDirectory | undefined;
  readonly segmentBytes?: SegmentBytes | undefined;
  /**
   * Bytes of log to retain before the latest snapshot mark, for slow followers and for data that the store references.
   * Defaults to 256 MiB. When disk space is low, at most 64 MiB is retained.
   */
  readonly keepBytes?: number | undefined;
  /**
   * Maximum bytes of log to retain for lagging peers and readers (see `keepFrom`). Must be at least `keepBytes`.
   * Defaults to 1 GiB or `keepBytes`, whichever is larger.
   */
  readonly keepBytesMax?: number | undefined;
  /**
   * Returns the index after which a peer or reader still needs entries, if any. The log retains up to `keepBytesMax` of
   * those entries.
   */
  readonly keepFrom?: () => LogIndex | undefined;
  /**
   * Returns the first entry that the state machine's store needs. That entry and all later ones are retained regardless
   * of size limits.
   */
  readonly neededFrom?: () => LogIndex | undefined;
  /** Returns the most recent measurement of free disk space, or `undefined` if there is none. */
  readonly freeBytes?: () => number | undefined;
  /**
   * Returns whether the log is short of disk space. If so, the log starts a new segment early whenever doing so frees
   * space. Called after each snapshot mark. By default, space is assumed to be sufficient.
   */
  readonly lacksRoom?: () => boolean;
  /**
   * Size of the ballast file, which is deleted to free space when the disk is full. Defaults to 64 MiB, and 0 disables
   * it.
   */
  readonly ballastBytes?: number | undefined;
  /** Whether to increment the cluster epoch of an existing log, as when forcing a new cluster or restoring one. */
  readonly raisesEpoch?: boolean;
  /** Inspects an existing log before anything is written. Throw to abort and leave the log unchanged. */
  readonly inspect?: (found: FoundLog) => void;
  /**
   * Throttles background work. If this option is omitted, background work never pauses and write durations are reported
   * as 0.
   */
  readonly pace?: Throttle;
  /** Returns a random u32. */
  readonly newSalt: () => number;
  /** Called when entries up to `index` have been compacted. Not called when installing a snapshot resets the log. */
  readonly onCompacted?: (index: LogIndex) => void;
  /** Called, at most once per second, when a write takes longer than 500 ms. */
  readonly onSlowWrite?: (ms: number) => void;
  /** Called once, on the first failed write or sync. The process must then exit. */
  readonly onFailure: (error: Error) => void;
}

/** The identity and the configurations of an existing log. */
export type FoundLog = Pick<Recovered, 'identity' | 'configurations'>;

export interface LogStats {
  /** Total size of the segments, the spare segment and the ballast file. */
  readonly bytes: number;
  readonly segments: number;
  /** Duration of the latest durable write, or of a longer unfinished one, in milliseconds. */
  readonly syncMs: number;
  /** Duration of the slowest durable write in the last minute, in milliseconds. */
  readonly syncMsMax: number;
  /** See `GroupGauges` for these two. */
  readonly unfinishedSyncMs: number;
  readonly slowSyncMs: number;
}

/** The state recovered when the log was opened. */
export interface Recovered extends LogShape {
  readonly identity: DirectoryIdentity;
  /** The node's new incarnation number, which is already durable. */
  readonly incarnation: Incarnation;
  readonly hardState: HardState;
  /** The latest durable snapshot mark, or `undefined` if there is none and the state machine starts empty. */
  readonly mark: SnapshotMark | undefined;
  /** The log's configurations in ascending order. The last one is in effect. */
  readonly configurations: readonly ConfigurationRecord[];
  /** Instance IDs of the peers that this node has connected to. */
  readonly peers: ReadonlyMap<NodeId, string>;
  /** Whether the node was shut down cleanly the last time it ran. */
  readonly clean: boolean;
  /** Size of the incomplete last frame that recovery discarded, or 0. */
  readonly tornBytes: number;
}
