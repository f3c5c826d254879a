// Runs the replicas of `startRaft` on a `SimCluster`. Only the ports and the delivery of calls are simulated.
import type { NodeAddress } from '../core/configuration.ts';
import type { NodeId } from '../core/numbers.ts';
import { codeOf } from '../log/errors.ts';
import type { Machine, Replica, ReplicaEvent } from '../replica/api.ts';
import type { Call, Reply } from '../replica/calls.ts';
import { MachineAdapter } from '../replica/machine-adapter.ts';
import { RunningReplica, driverOptions } from '../replica/running-replica.ts';
import { SnapshotFiles } from '../replica/snapshot-files.ts';
import { newDrain } from './node-drain.ts';
import type { SimBoot } from './sim-cluster-options.ts';
import { DIRECTORY, SimCluster } from './sim-cluster.ts';

/** Small enough for a node to need a snapshot after it has been down for a second or two. */
const SNAPSHOT_AFTER_BYTES = 4_096;
const TIMEOUT_MS = 2_000;
const CALL_TIMEOUT_MS = 300;

/** Probability that a call or its reply is lost. Each loss makes a replica submit a batch again. */
const CALL_LOSS = 0.02;

interface SimReplicasOptions<M extends Machine> {
  readonly seed: number;
  readonly size: number;
  readonly machine: (id: NodeId) => M;
  readonly onEvent: (event: ReplicaEvent) => void;
}

export class SimReplicas<M extends Machine> {
  readonly cluster: SimCluster<void, MachineAdapter>;
  readonly #options: SimReplicasOptions<M>;
  readonly #machines = new WeakMap<MachineAdapter, M>();
  readonly #replicas = new WeakMap<MachineAdapter, RunningReplica<unknown, unknown>>();
  readonly #boots = new Map<NodeId, number>();
  #isolated: readonly NodeId[] = [];

  constructor(options: SimReplicasOptions<M>) {
    this.#options = options;
    this.cluster = new SimCluster<void, MachineAdapter>({
      seed: options.seed,
      size: options.size,
      node: driverOptions(SNAPSHOT_AFTER_BYTES),
      machines: (_, id) => ({ boot: () => this.#newAdapter(id), crash() {}, kill() {} }),
      // The caller compares the machines, because it can describe the difference.
      hashOf: () => 0,
      onBooted: (boot) => this.#booted(boot),
      onEvent: (id, event) => {
        if (event.kind === 'opened') this.#boots.set(id, event.incarnation);
        options.onEvent(event);
      },
      onNodeFailed: (_, error) => codeOf(error) === 'EIO' || codeOf(error) === 'ENOSPC',
      drain: newDrain(),
    });
  }

  /** Returns a node's replica and machine, if the node is running. */
  get(id: NodeId): { replica: Replica; machine: M } | undefined {
    const adapter = this.cluster.bootOf(id)?.machine;
    const [replica, machine] = adapter
      ? [this.#replicas.get(adapter), this.#machines.get(adapter)]
      : [];
    return replica && machine && { replica, machine };
  }

  /** Cuts the given nodes off from the others, and heals any earlier partition. */
  isolate(ids: readonly NodeId[]): void {
    const { cluster } = this;
    const others = cluster.ids.filter((id) => !ids.includes(id));
    const addresses = (some: readonly NodeId[]) => some.map((id) => cluster.addressOf(id));
    this.#isolated = ids;
    cluster.network.heal();
    cluster.network.partition(addresses(ids), addresses(others));
  }

  #newAdapter(id: NodeId): MachineAdapter {
    const machine = this.#options.machine(id);
    const files = new SnapshotFiles(this.cluster.diskOf(id).mount(), DIRECTORY);
    const adapter = new MachineAdapter({
      machine,
      files,
      snapshotAfterBytes: SNAPSHOT_AFTER_BYTES,
      onEvent: this.#options.onEvent,
      onFailure: (error) => this.cluster.fail(error),
    });
    this.#machines.set(adapter, machine);
    return adapter;
  }

  #booted(from: SimBoot<void, MachineAdapter>): void {
    const { node, machine: adapter, process, core } = from;
    const replica = new RunningReplica({
      node,
      adapter,
      boot: this.#boots.get(core.id) ?? 0,
      timers: process.timers,
      timeoutMs: TIMEOUT_MS,
      send: (to, call) => this.#send(from, to, call),
      onEvent: this.#options.onEvent,
      close: async () => undefined,
    });
    this.#replicas.set(adapter, replica);
  }

  #send(from: SimBoot<void, MachineAdapter>, to: NodeAddress, call: Call): Promise<Reply> {
    const { cluster } = this;
    const { world, random } = cluster;
    const target = cluster.running.find(({ core }) => cluster.addressOf(core.id).ip === to.ip);
    return new Promise((resolve) => {
      from.process.timers.after(CALL_TIMEOUT_MS, () => {
        resolve({ kind: 'unknown', text: 'The request timed out.' });
      });
      if (target === undefined) return;
      const deliver = ({ process }: SimBoot<void, MachineAdapter>, receive: () => void): void => {
        const isCut =
          this.#isolated.includes(from.core.id) !== this.#isolated.includes(target.core.id);
        // A few messages arrive after their retry, or even after later batches.
        const delayMs = random.chance(CALL_LOSS) ? 2 * CALL_TIMEOUT_MS : random.next();
        if (!isCut && !random.chance(CALL_LOSS)) world.after(delayMs, () => process.run(receive));
      };
      deliver(target, () => {
        void this.#replicas
          .get(target.machine)
          ?.serve(call)
          .then((reply) => deliver(from, () => resolve(reply)));
      });
    });
  }
}
