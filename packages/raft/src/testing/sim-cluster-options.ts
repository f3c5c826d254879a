import type { NodeId } from '../core/numbers.ts';
import type { Raft } from '../core/raft.ts';
import type { Rpc } from '../core/rpc.ts';
import type { NodeEvent } from '../driver/group.ts';
import type { RaftNodeOptions } from '../driver/options.ts';
import type { RaftNode } from '../driver/raft-node.ts';
import type { StateMachine } from '../ports.ts';
import type { ClocksSet, AppliedCommand, TermStart } from './observed-machine.ts';
import type { SimProcess } from './sim-process.ts';
import type { DiskOperation } from './sim-store.ts';
import type { SimNetworkFaults } from './sim-stream.ts';
import type { ClockFault, SimRandom } from './sim-world.ts';

/** Holds a state machine's simulated storage across process restarts. */
export interface SimMachineHost<Machine> {
  /** Creates the state machine for a new process. */
  boot(process: SimProcess): Machine;
  /** See `RaftNodeOptions.heldVersion`. It is read whenever a process starts. */
  readonly heldVersion?: number | undefined;
  /** Simulates a power failure, which loses all data that the store had not made durable. */
  crash(): void;
  /** Simulates a process crash on a host that keeps running. */
  kill(): void;
}

/** One process of a simulated node, from startup to exit. */
export interface SimBoot<Result, Machine extends StateMachine<Result>> {
  readonly process: SimProcess;
  readonly machine: Machine;
  readonly node: RaftNode<Result>;
  readonly core: Raft;
}

export interface SimClusterOptions<Result, Machine extends StateMachine<Result>> {
  readonly size: number;
  readonly seed: number;
  readonly machines: (random: SimRandom, id: NodeId) => SimMachineHost<Machine>;
  /** Hashes the state of a state machine. All nodes must have the same hash at the same index. */
  readonly hashOf: (machine: Machine) => number;
  readonly network?: Partial<SimNetworkFaults>;
  readonly node?: Pick<
    RaftNodeOptions<Result>,
    | 'timing'
    | 'limits'
    | 'flush'
    | 'keepLogBytes'
    | 'keepLogBytesMax'
    | 'segmentBytes'
    | 'reserveBytes'
    | 'ballastBytes'
    | 'guardsFounding'
  >;
  /** Range of the uniformly distributed latency of a durable write. Defaults to 0.1 to 3 ms. */
  readonly diskMs?: readonly [number, number];
  /** Called before each disk operation. */
  readonly onDisk?: (id: NodeId, operation: DiskOperation) => void;
  /** Returns the clock error for a new node. By default, clocks are accurate. */
  readonly clock?: () => ClockFault;
  readonly onEvent?: (id: NodeId, event: NodeEvent) => void;
  /** Called when a node has opened its log and appears in `running`. */
  readonly onBooted?: (boot: SimBoot<Result, Machine>) => void;
  /** Called whenever a node receives an RPC. */
  readonly onReceived?: (rpc: Rpc) => void;
  /** Called whenever a node applies a command, including during replay after a restart. */
  readonly onExecuted?: (id: NodeId, machine: Machine, entry: AppliedCommand<Result>) => void;
  readonly onTermStarted?: (id: NodeId, machine: Machine, start: TermStart) => void;
  readonly onClocksSet?: (id: NodeId, machine: Machine, set: ClocksSet) => void;
  /**
   * Called when a node fails to start or stops with an error. Return true if the failure is expected. The process is
   * then killed and the node's disk is kept. Otherwise the simulation fails.
   */
  readonly onNodeFailed?: (id: NodeId, error: unknown) => boolean;
  /** Waits until all pending promise callbacks have run. */
  readonly drain: () => Promise<void>;
}
