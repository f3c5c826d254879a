// The types that users of `startRaft` work with.
import type { NodeEvent } from '../driver/group.ts';
import type { PeerTls } from '../transport/node-network.ts';
import type { RaftError } from './raft-error.ts';

/** Rejects promises at compile time. */
type Synchronous<Value> = Value & (Value extends PromiseLike<unknown> ? never : unknown);

/**
 * A state machine that keeps its state in memory. Commands and snapshots are JSON values. All three methods must be
 * synchronous and deterministic, so they must not use the system clock, random numbers or I/O.
 */
export interface Machine<Command = unknown, Result = unknown, Snapshot = unknown> {
  /**
   * Applies a committed command. Every node applies the same commands in the same order, and a restarted node applies
   * the commands after its last snapshot again.
   *
   * `propose` resolves to the return value, which is not copied. If this method throws, `propose` rejects with
   * `apply-failed`, every node emits an `apply-failed` event, and the cluster continues. Changes made before the throw
   * are kept, so validate the command first.
   *
   * The nodes compare their results, and whether they threw. A node that differs from a majority stops with `diverged`.
   */
  apply(command: Command, context: ApplyContext): Synchronous<Result>;
  /**
   * Returns the whole state as a JSON value of less than 512 MiB. The value is serialized at once, so it need not be a
   * copy.
   */
  snapshot(): Synchronous<Snapshot>;
  /** Replaces the whole state. Called at startup, and whenever the node catches up from the leader's snapshot. */
  restore(snapshot: Snapshot): void;
}

export interface ApplyContext {
  /** The leader's time when it accepted the command, in milliseconds since the Unix epoch. It never decreases. */
  readonly timeMs: number;
}

/** An event that `startRaft` passes to `onEvent`. */
export type ReplicaEvent = NodeEvent | ApplyFailedEvent | DivergedEvent;

/** `apply` threw on this node. A restarted node reports the commands that it replays again. */
export interface ApplyFailedEvent {
  readonly kind: 'apply-failed';
  /** The index of the log entry that holds the command. An entry can hold several commands. */
  readonly index: number;
  readonly error: unknown;
  /** Whether a `propose` call on this node rejects with the same error as its `cause`. */
  readonly isAwaited: boolean;
}

/** `apply` has thrown on some nodes only, or has returned different results. The node also prints a process warning. */
export interface DivergedEvent {
  readonly kind: 'replicas-diverged';
  /** The outcomes differed at or before the log entry with this index. */
  readonly index: number;
  /** The IDs of the nodes that differ from a majority. Without a majority, the IDs of the nodes that disagree. */
  readonly nodes: readonly number[];
  /** If true, `nodes` stop with the error `diverged`. If false, all nodes keep running. */
  readonly hasMajority: boolean;
}

/** A method's parameter is bivariant, so a listener that is declared for `NodeEvent` is accepted too. */
type EventListener = { listen(event: ReplicaEvent): void }['listen'];

export interface StartRaftOptions<Command = unknown, Result = unknown, Snapshot = unknown> {
  /** This node's ID, which is a key of `peers`. */
  readonly id: number;
  /**
   * The `host:port` of every node by ID, including this node. All founding nodes must use the same list. After the
   * first start, the membership comes from the data directory, and only this node's own address is used.
   */
  readonly peers: Readonly<Record<number, string>>;
  /** The directory for this node's log and snapshots. It is created if it is missing. */
  readonly directory: string;
  readonly machine: Machine<Command, Result, Snapshot>;
  /**
   * Whether a node with an empty directory joins the running cluster in `peers` instead of founding a cluster. `id`
   * must be one higher than the highest ID that the cluster has ever used. Defaults to `false`.
   */
  readonly join?: boolean | undefined;
  /** A secret that all nodes share, with at least 16 characters. Required unless all addresses are loopback addresses. */
  readonly secret?: string | undefined;
  /** Encrypts the traffic between nodes. Each certificate must be valid for its node's host in `peers`. */
  readonly tls?: PeerTls | undefined;
  /** The host to listen on, such as `0.0.0.0` in a container. Defaults to this node's host in `peers`. */
  readonly listenHost?: string | undefined;
  /** Timeout for proposals, reads and membership changes, including the wait for a leader. Defaults to 10,000. */
  readonly timeoutMs?: number | undefined;
  /**
   * The node takes a snapshot when the commands since its last snapshot exceed that snapshot's size by about this many
   * bytes. Nodes with the same value take turns. The node also keeps this much older log for slow followers. Defaults to
   * 4 MiB, and must be at least 16 KiB.
   */
  readonly snapshotAfterBytes?: number | undefined;
  /**
   * Receives events for logs and metrics, such as `role-changed` and `apply-failed`. Without this listener, an exception
   * from `apply` that no `propose` call on this node receives is printed as a process warning.
   */
  readonly onEvent?: EventListener | undefined;
  /**
   * Called after the node has stopped because of a fatal error. Restart the process to recover. By default, the error
   * is thrown as an uncaught exception.
   */
  readonly onFailure?: ((error: RaftError) => void) | undefined;
}

/** A running node. Its methods work on leaders and followers alike, wait out elections, and reject with `RaftError`. */
export interface Replica<Command = unknown, Result = unknown> {
  /**
   * Replicates a command, and resolves to the result of `apply` on this node. By then, the command is on disk on a
   * majority of nodes. A command is applied at most once, and the commands of one node are applied in call order.
   */
  propose(command: Command): Promise<Result>;
  /** Waits until this node has applied every command that was committed before the call. */
  read(): Promise<void>;
  /** Performs a linearizable read: waits like `read()`, and then resolves to the result of `query`. */
  read<Value>(query: () => Value): Promise<Value>;
  /** Removes a node, which may be this node or the leader. Stop the removed node afterward. */
  removeMember(id: number): Promise<void>;
  /** Returns this node's view of the cluster, which may be out of date. */
  status(): ReplicaStatus;
  /** Finishes pending proposals, hands over leadership, saves a snapshot, and releases the port and the directory. */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

export interface ReplicaStatus {
  readonly id: number;
  /** The leader's ID, if this node knows of a leader. */
  readonly leader: number | undefined;
  readonly term: number;
  /** A joining member becomes a voter when it has caught up. */
  readonly members: readonly {
    readonly id: number;
    readonly address: string;
    readonly isVoter: boolean;
  }[];
}
