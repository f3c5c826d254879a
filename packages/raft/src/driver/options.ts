// A node's options and errors, and the context shared by the node's components.
import type { Configuration, Member } from '../core/configuration.ts';
import type { NodeId } from '../core/numbers.ts';
import type { Raft } from '../core/raft.ts';
import type { Rpc } from '../core/rpc.ts';
import type { Settings } from '../core/settings.ts';
import type { Recovered, SegmentBytes } from '../log/log-options.ts';
import type { DurableLog } from '../log/log.ts';
import type { DirectoryIdentity } from '../log/segment-header.ts';
import type {
  Clock,
  Disk,
  Network,
  PeerAddress,
  PeerAuth,
  Random,
  StateMachine,
  Timers,
} from '../ports.ts';
import type { NodeEvent } from './group.ts';

/** The interfaces through which a node accesses the disk, the network, time and randomness. */
export interface Ports {
  readonly disk: Disk;
  readonly network: Network;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
}

/** The settings that initialize an empty data directory for a founding member of a cluster. */
export interface NewNode {
  readonly nodeId: NodeId;
  /** The result of `clusterIdOf(members)`. */
  readonly clusterId: string;
  /** All founding members, including this node. */
  readonly members: readonly Member[];
  /**
   * Whether to accept an existing log whose member list differs from `members`, provided that this node has the same ID
   * and address in both lists. The list in the log is then used.
   */
  readonly storedWins: boolean;
}

/**
 * The settings that initialize an empty data directory for a node that joins a running cluster. The values come from
 * the join response.
 */
export interface JoiningNode {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  readonly clusterEpoch: number;
  /** The instance ID that this node sent in its join request. */
  readonly instanceId: string;
  /**
   * The configuration at the time of the join, including this node. It determines the node's peers until the log
   * provides a newer one.
   */
  readonly configuration: Configuration;
}

export interface RaftNodeOptions<Result> {
  /** The data directory, which is created if missing. Only one running node may use it. */
  readonly directory: string;
  /**
   * How to initialize an empty data directory. An existing directory must belong to this node and, unless `storedWins`
   * is set, to this cluster. If `undefined`, the directory must already contain a log.
   */
  readonly create: NewNode | JoiningNode | undefined;
  /**
   * The state machine, not opened yet. The node replays all committed entries that are missing from the state machine's
   * store.
   */
  readonly machine: StateMachine<Result>;
  readonly ports: Ports;
  /**
   * The address at which peers can reach this node. The node advertises it in handshakes, for peers whose configuration
   * does not include this node yet.
   */
  readonly address: PeerAddress;
  /** Peer authentication. All nodes must use the same secret. */
  readonly auth: PeerAuth;
  /**
   * Heartbeat interval and election timeout range. The defaults are 50 ms and 300 to 600 ms. Must be the same on all
   * nodes.
   */
  readonly timing?: Partial<
    Pick<
      Settings,
      | 'heartbeatMs'
      | 'electionTimeoutMinMs'
      | 'electionTimeoutMaxMs'
      | 'commitNoticeMs'
      | 'applyDelayMs'
    >
  >;
  /** Flow control and memory limits for replication. */
  readonly limits?: Partial<
    Pick<
      Settings,
      | 'appendBytesMax'
      | 'appendsInFlightMax'
      | 'uncommittedBytesMax'
      | 'windowBytes'
      | 'unappliedBytesMax'
      | 'learnerWindow'
    >
  >;
  /** Sizes of log segment files. Tests use smaller values. */
  readonly segmentBytes?: SegmentBytes;
  /**
   * Bytes of log to retain after the entries are flushed to the store, for peers that are slightly behind. Defaults to
   * 256 MiB. When disk space is low, at most 64 MiB is retained.
   */
  readonly keepLogBytes?: number;
  /**
   * Maximum bytes of log to retain for live but lagging peers and for open snapshots. Defaults to 1 GiB or
   * `keepLogBytes`, whichever is larger.
   */
  readonly keepLogBytesMax?: number;
  /**
   * Size of the ballast file, which is deleted to free space when the disk is full. Defaults to 64 MiB, and 0 disables
   * it.
   */
  readonly ballastBytes?: number;
  /** Thresholds for flushing the state machine to its store. Tests use smaller values. */
  readonly flush?: Partial<FlushLimits>;
  /** Commands that grow the state are rejected when less disk space than this is available. Defaults to 64 MiB. */
  readonly reserveBytes?: number;
  /** Asks the leader not to raise the cluster version above this value, so that an upgrade can be rolled back. */
  readonly heldVersion?: number | undefined;
  /** Ignores `heldVersion` on an initial member that has never had a leader, because there is nothing to roll back to. */
  readonly exemptsNewCluster?: boolean;
  /**
   * Whether a new cluster records a random identity, and stops when an older cluster turns up at its addresses. The
   * node then calls `onFailure` with `ClusterSuperseded`, and its directory no longer opens. Defaults to `false`.
   */
  readonly guardsFounding?: boolean;
  readonly onEvent: (event: NodeEvent) => void;
  /** Called after a fatal log or store error. The node has stopped acknowledging writes, and the process must exit. */
  readonly onFailure: (error: Error) => void;
  /**
   * Called instead of `onFailure` if the entries that a lagging peer needs are damaged. The node
   * keeps running, but only another leader can bring that peer up to date.
   */
  readonly onDamage?: (error: Error) => void;
  /** Hooks that let the simulator observe the node's internals. */
  readonly inspect?: Inspector;
}

/** Thresholds for flushing the state machine to its store. */
export interface FlushLimits {
  /** Start a flush when unflushed changes reach this size. */
  readonly flushBytes: number;
  /** Start a flush when this many entries are unflushed. This limits the replay after a restart. */
  readonly flushEntries: number;
  /** Start a flush when the log has grown by this many bytes since the last flush. */
  readonly flushLogBytes: number;
  /** Start a flush when a change has been unflushed for this long, so that an idle group ends up fully flushed. */
  readonly flushAfterMs: number;
  /** Stop applying entries while unflushed changes are at least this large. */
  readonly dirtyBytesMax: number;
}

/**
 * The default flush thresholds:
 * - `flushBytes`: flushing 8 MiB costs a few milliseconds of event loop time and one sync.
 * - `flushEntries`: a restarted node cannot serve requests until it has replayed the unflushed entries. Replaying 4,096
 *   small entries takes a second or two, because the JIT compiler has not warmed up yet.
 * - `flushAfterMs`: replaying 5 s of traffic usually takes less time than that.
 * - `dirtyBytesMax`: this leaves headroom for changes that arrive while a slow disk is flushing.
 */
export const DEFAULT_FLUSH_LIMITS: FlushLimits = {
  flushBytes: 8_388_608,
  flushEntries: 4_096,
  flushLogBytes: 33_554_432,
  flushAfterMs: 5_000,
  dirtyBytesMax: 16_777_216,
};

/** Hooks for observing a node's core and RPCs. */
interface Inspector {
  /** Called at startup with the core and the recovered log state. */
  core(core: Raft, recovered: Recovered): void;
  /** Called for each outgoing RPC. */
  sent(rpc: Rpc): void;
  /** Called for each incoming RPC before the core processes it. */
  received(rpc: Rpc): void;
}

/** The context shared by the components of a running node: its core, log, state machine, ports and scheduling functions. */
export interface NodeContext extends Omit<Ports, 'disk'> {
  readonly core: Raft;
  readonly log: DurableLog;
  readonly machine: StateMachine<unknown>;
  readonly settings: Settings;
  readonly isStopped: () => boolean;
  /** Schedules an iteration of the node's main loop. */
  readonly schedule: () => void;
  /**
   * Runs `act`, which may modify the core outside the main loop, and then schedules a loop iteration. Does nothing
   * after the node has stopped.
   */
  readonly step: (act: () => void) => void;
  readonly emit: (event: NodeEvent) => void;
  /** Stops the node after a fatal error. */
  readonly fail: (error: unknown) => void;
}

/** Thrown when the data directory belongs to a different node or cluster. */
export class WrongDirectory extends Error {
  override readonly name = 'WrongDirectory';
  readonly directory: string;
  readonly found: DirectoryIdentity;

  constructor(directory: string, found: DirectoryIdentity) {
    const { nodeId, clusterId } = found;
    super(`Data directory ${directory} belongs to node ${nodeId} of cluster ${clusterId}.`);
    this.directory = directory;
    this.found = found;
  }
}

/** Thrown when the state machine's store does not match the log. The store is either too old or ahead of the log. */
export class StoreMismatch extends Error {
  override readonly name = 'StoreMismatch';
  readonly directory: string;

  constructor(directory: string, message: string) {
    super(`The store in ${directory} does not match the log: ${message}.`);
    this.directory = directory;
  }
}

/** Thrown when this node cannot create a backup right now. The backup can safely be retried on any node. */
export class BackupRefused extends Error {
  override readonly name = 'BackupRefused';

  constructor(why: string, cause?: unknown) {
    super(
      `Cannot create a backup right now: ${why}. Try again, or use another node.`,
      cause === undefined ? undefined : { cause },
    );
  }
}

/** Thrown when the data directory belongs to a node that was removed, or that is still catching up after joining. */
export class NotMember extends Error {
  override readonly name = 'NotMember';
  readonly directory: string;

  constructor(directory: string, id: NodeId, isJoining = false) {
    const why = isJoining ? 'has not caught up since it joined' : 'was removed from';
    super(`Data directory ${directory} belongs to node ${id}, which ${why} its cluster.`);
    this.directory = directory;
  }
}
