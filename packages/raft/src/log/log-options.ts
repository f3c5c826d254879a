import type { Incarnation, LogIndex, NodeId } from '../core/numbers.ts';
import type { LogShape } from '../core/raft-log.ts';
import type { HardState, SnapshotMark } from '../core/ready.ts';
import type { Disk } from '../ports.ts';
import type { ConfigurationRecord, DirectoryIdentity } from './head.ts';

/** How large segment files become, in bytes, multiples of 512. Each is exceeded when one frame needs more. */
export interface SegmentBytes {
  /** The first segment of each boot. */
  readonly first: number;
  /** All later segments. */
  readonly later: number;
}

/** What a directory is made with. */
export type NewDirectory = {
  readonly identity: DirectoryIdentity;
} & (
  | {
      /** Entry 1: a pure function of the config file, equal on every node. */
      readonly firstConfiguration: Uint8Array;
    }
  | {
      /** The configuration that a node was told on joining. It stands at index 0, before all entries: there are none yet. */
      readonly joining: Uint8Array;
    }
);

/** How work in the background knows the time, and waits. */
export interface Pace {
  readonly nowMs: () => number;
  readonly rest: (ms: number) => Promise<void>;
}

export interface LogOptions {
  readonly disk: Disk;
  readonly directory: string;
  readonly groupId: number;
  /** What a new log begins with. Used only when the directory holds no log; `undefined`: there must be one. */
  readonly create: NewDirectory | undefined;
  readonly segmentBytes?: SegmentBytes | undefined;
  /**
   * Bytes of segment files before the newest mark that are kept, for slow followers and for what the machine's store needs
   * of them. Default 256 MiB; 64 MiB where the disk has little room.
   */
  readonly keepBytes?: number | undefined;
  /** The most that is kept before the newest mark while `keepFrom` asks for it. Default 1 GiB; at least `keepBytes`. */
  readonly keepBytesMax?: number | undefined;
  /** Entries after this one are needed by a peer or reader that can restart; `undefined`: none. Asked at each compaction. */
  readonly keepFrom?: () => LogIndex | undefined;
  /** The first entry that the machine's store needs: it stays, whatever that takes. Asked at each compaction. */
  readonly neededFrom?: () => LogIndex | undefined;
  /** Free on the disk when it was last asked; `undefined`: not known. */
  readonly freeBytes?: () => number | undefined;
  /**
   * Room is short, and it is the log that lacks it: the next segment is begun early when it frees some. Asked after
   * each mark. Default: never.
   */
  readonly lacksRoom?: () => boolean;
  /** Size of the file that holds room for a full disk. Default 64 MiB; 0: there is none. */
  readonly ballastBytes?: number | undefined;
  /** A forced new cluster, or a restored one, begins: this boot raises the cluster epoch of an existing log by 1. */
  readonly raisesEpoch?: boolean;
  /** Sees the log that is found before anything is written; throws when it must stay as it is. */
  readonly inspect?: (found: FoundLog) => void;
  /** Paces work in the background, which goes on without rests when this is missing; write times are 0 then. */
  readonly pace?: Pace;
  /** A random u32. */
  readonly newSalt: () => number;
  /** Entries up to this one are no longer in the log. Not called for a mark that resets the log, which was ordered. */
  readonly onCompacted?: (index: LogIndex) => void;
  /** A write took longer than half a second; told once a second at most. */
  readonly onSlowWrite?: (ms: number) => void;
  /** Called once, on the first write or sync that failed: the process must end. */
  readonly onFailure: (error: Error) => void;
}

/** The identity and the configurations of an existing log. */
export type FoundLog = Pick<Recovered, 'identity' | 'configurations'>;

/** Measures of a log at this moment. */
export interface LogStats {
  /** All files: segments, the spare and the ballast, as far as they are there. */
  readonly bytes: number;
  readonly segments: number;
  /** How long the newest durable write took, and the longest one of the last minute. */
  readonly syncMs: number;
  readonly syncMsMax: number;
}

/** What a log held when it was opened. */
export interface Recovered extends LogShape {
  readonly identity: DirectoryIdentity;
  /** This boot's number, already durable. */
  readonly incarnation: Incarnation;
  readonly hardState: HardState;
  /** The newest durable mark; `undefined` before the first: the machine's state is then the empty one. */
  readonly mark: SnapshotMark | undefined;
  /** The log's configurations in rising order; the last one is in force. */
  readonly configurations: readonly ConfigurationRecord[];
  /** The instance ids of peers that this node has exchanged rpcs with. */
  readonly peers: ReadonlyMap<NodeId, string>;
  /** The last stop was a clean one. */
  readonly clean: boolean;
  /** Bytes of a torn last frame that were cut; 0 when none. */
  readonly tornBytes: number;
}
