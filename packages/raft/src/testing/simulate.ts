// Tests a user's state machine on a simulated cluster with faults.
import type { NodeId } from '../core/numbers.ts';
import type { Machine } from '../replica/api.ts';
import { toJson } from '../replica/json.ts';
import { checkMachine } from '../replica/node-options.ts';
import { warn } from '../replica/node-warning.ts';
import { RaftError, messageOf } from '../replica/raft-error.ts';
import { type ApplyErrors, CheckedMachine, History } from './checked-machine.ts';
import { SimReplicas } from './sim-replicas.ts';
import type { SimRandom } from './sim-world.ts';

export interface SimulateOptions<M extends Machine> {
  /** An integer from 0 to 2^32 - 1. The same seed replays the same commands and faults. */
  readonly seed: number;
  /** Creates a machine in its initial state. Called whenever a node starts. */
  readonly machine: () => M;
  /** Generates a command. Use only `random` for choices, and keep the state small, for example by reusing keys. */
  readonly command: (random: SimRandom) => Parameters<M['apply']>[0];
  /**
   * Returns the state that your reads use. Results and snapshots are always compared. Without this function, state that
   * is missing from the snapshot is noticed only when it affects one of them.
   */
  readonly observe?: ((machine: M) => unknown) | undefined;
  /** Simulated time during which faults are injected. Defaults to 30,000. */
  readonly durationMs?: number | undefined;
}

/** What happened in a simulation that passed. */
export interface SimulationReport {
  /** Number of commands that were applied. */
  readonly commands: number;
  readonly reads: number;
  readonly crashes: number;
  readonly partitions: number;
  readonly diskFaults: number;
  readonly compactions: number;
  /** Number of times that a node caught up from the leader's snapshot. */
  readonly snapshotsInstalled: number;
  /** The exceptions that `apply` threw on all nodes alike, grouped by message. Check that each of them is intended. */
  readonly applyErrors: readonly ApplyErrors[];
}

/** Thrown when a simulation finds a problem. */
export class SimulationFailed extends Error {
  override readonly name = 'SimulationFailed';
  readonly seed: number;

  constructor(seed: number, cause: unknown) {
    super(`${messageOf(cause)}\nReplay this failure with seed ${seed}.`, { cause });
    this.seed = seed;
  }
}

/** Simulated time that the cluster gets to recover after the last fault. It normally needs about a second. */
const RECOVERY_MS_MAX = 60_000;

/** A message can include data from its command, so there may be as many messages as commands. */
const WARNING_LINES_MAX = 10;

/**
 * Runs a machine on three simulated nodes, with the same code as `startRaft`, while it injects crashes, power failures,
 * partitions and disk errors. Rejects with `SimulationFailed` if the replicas diverge or the machine breaks its contract.
 * Exceptions from `apply` are listed in the report, and summarized in a process warning.
 */
export async function simulate<M extends Machine>(
  options: SimulateOptions<M>,
): Promise<SimulationReport> {
  const { seed, machine, command, durationMs = 30_000 } = options;
  if (seed !== seed >>> 0) invalid('Option "seed" must be an integer from 0 to 4294967295.');
  if (typeof machine !== 'function')
    invalid('Option "machine" must be a function that creates a machine.');
  if (typeof command !== 'function')
    invalid('Option "command" must be a function that generates a command.');
  if (!Number.isSafeInteger(durationMs) || durationMs < 1)
    invalid('Option "durationMs" must be a positive integer.');
  checkMachine(machine());
  try {
    const report = await new Simulation(options).run(durationMs);
    if (report.applyErrors.length > 0) warnOfApplyErrors(seed, report);
    return report;
  } catch (error) {
    throw new SimulationFailed(seed, error);
  }
}

/** Prints the exceptions, because a test that ignores the report would pass even if every command threw. */
function warnOfApplyErrors(seed: number, { commands, applyErrors }: SimulationReport): void {
  const total = applyErrors.reduce((sum, { count }) => sum + count, 0);
  const text = `machine.apply() threw for ${total} of ${commands} commands with seed ${seed}. See "applyErrors" in the report.`;
  const lines = applyErrors
    .slice(0, WARNING_LINES_MAX)
    .map(({ count, message }) => `  ${count} × ${message}`);
  warn(text, lines.join('\n'));
}

function invalid(message: string): never {
  throw new RaftError('invalid-options', message);
}

class Simulation<M extends Machine> {
  readonly #options: SimulateOptions<M>;
  readonly #replicas: SimReplicas<CheckedMachine>;
  readonly #history = new History((error) => this.#replicas.cluster.fail(error));
  readonly #random: SimRandom;
  readonly #commandRandom: SimRandom;
  readonly #counts = {
    reads: 0,
    crashes: 0,
    partitions: 0,
    diskFaults: 0,
    compactions: 0,
    snapshotsInstalled: 0,
  };
  /** Numbers of the commands that failed with the outcome `none`. */
  readonly #refused: number[] = [];
  #proposed = 0;
  /** The highest position that a proposal or read has revealed to a client. */
  #acknowledged = 0;

  constructor(options: SimulateOptions<M>) {
    const { seed, observe } = options;
    this.#options = options;
    this.#replicas = new SimReplicas({
      seed,
      size: 3,
      machine: (id) => {
        const machine = options.machine();
        const history = this.#history;
        return new CheckedMachine({
          id,
          machine,
          history,
          observe: observe && (() => observe(machine)),
        });
      },
      onEvent: ({ kind }) => {
        if (kind === 'compacted') this.#counts.compactions += 1;
        if (kind === 'snapshot-installed') this.#counts.snapshotsInstalled += 1;
      },
    });
    this.#random = this.#replicas.cluster.random.fork();
    this.#commandRandom = this.#replicas.cluster.random.fork();
  }

  async run(durationMs: number): Promise<SimulationReport> {
    const { cluster } = this.#replicas;
    const { world } = cluster;
    cluster.startAll();
    await this.#load(1_000);
    while (world.now() < durationMs) {
      this.#injectFault();
      await this.#load(this.#random.between(200, 3_000));
      this.#heal();
      await this.#load(this.#random.between(100, 1_000));
    }
    // Every node must pass through `restore` at least once, whatever the seed.
    for (const id of cluster.ids) cluster.crash(id);
    cluster.startAll();
    const recovered = new Set<NodeId>();
    for (const id of cluster.ids) this.#readUntilDone(id, recovered);
    if (
      !(await cluster.run(
        world.now() + RECOVERY_MS_MAX,
        () => recovered.size === cluster.ids.length,
      ))
    )
      throw new Error('The cluster did not recover after the last fault.');
    const { positions, applyErrors } = this.#history;
    const applied = this.#refused.find((number) => positions.has(number));
    if (applied !== undefined)
      throw new Error(`Command ${applied} was applied despite the outcome "none".`);
    return { commands: positions.size, ...this.#counts, applyErrors: [...applyErrors.values()] };
  }

  /** Sends proposals and reads to random nodes for `ms`. */
  async #load(ms: number): Promise<void> {
    const { cluster } = this.#replicas;
    const { world } = cluster;
    for (const endMs = world.now() + ms; world.now() < endMs;) {
      const id = this.#anyNode();
      if (this.#random.chance(0.2)) void this.#read(id);
      else for (let count = this.#random.between(1, 3); count > 0; count -= 1) this.#propose(id);
      let isDue = false;
      world.after(this.#random.between(1, 60), () => (isDue = true));
      await cluster.run(Infinity, () => isDue);
    }
  }

  #propose(id: NodeId): void {
    const command = this.#options.command(this.#commandRandom);
    toJson(command, 'The generated command');
    const number = (this.#proposed += 1);
    const acknowledge = (): void => {
      this.#acknowledged = Math.max(
        this.#acknowledged,
        this.#history.positions.get(number) ?? Infinity,
      );
    };
    this.#replicas
      .get(id)
      ?.replica.propose({ number, command })
      .then(acknowledge, (error: RaftError) => {
        if (error.code === 'invalid-command') this.#replicas.cluster.fail(error);
        else if (error.outcome === 'none') this.#refused.push(number);
      });
  }

  /** Checks that a read includes everything acknowledged before it. Resolves to whether the read succeeded. */
  async #read(id: NodeId): Promise<boolean> {
    const [node, expected] = [this.#replicas.get(id), this.#acknowledged];
    const count = await node?.replica.read(() => node.machine.count).catch(() => undefined);
    if (count === undefined) return false;
    if (count < expected) {
      const message = `Node ${id} read the state after ${count} commands, but ${expected} were acknowledged.`;
      this.#replicas.cluster.fail(new Error(message));
    }
    this.#acknowledged = Math.max(this.#acknowledged, count);
    this.#counts.reads += 1;
    return true;
  }

  #readUntilDone(id: NodeId, recovered: Set<NodeId>): void {
    this.#replicas.cluster.world.after(100, () => {
      void this.#read(id).then((isDone) =>
        isDone ? recovered.add(id) : this.#readUntilDone(id, recovered),
      );
    });
  }

  #injectFault(): void {
    const { cluster } = this.#replicas;
    const random = this.#random;
    const id = (random.chance(0.4) ? cluster.leader?.core.id : undefined) ?? this.#anyNode();
    const fault = random.pick([
      'kill',
      'crash',
      'blackout',
      'partition',
      'partition',
      'disk',
      'disk',
    ] as const);
    if (fault === 'partition') {
      this.#counts.partitions += 1;
      this.#replicas.isolate([id]);
    } else if (fault === 'disk') {
      this.#counts.diskFaults += 1;
      const operation = random.pick(['write', 'sync', 'rename', 'syncDirectory'] as const);
      cluster.diskOf(id).failNext(operation, random.pick(['EIO', 'ENOSPC']));
    } else {
      this.#counts.crashes += 1;
      if (fault === 'kill') cluster.kill(id);
      else for (const each of fault === 'crash' ? [id] : cluster.ids) cluster.crash(each);
    }
  }

  #heal(): void {
    const { cluster } = this.#replicas;
    this.#replicas.isolate([]);
    for (const id of cluster.ids) cluster.diskOf(id).failNever();
    cluster.startAll();
  }

  #anyNode(): NodeId {
    return this.#random.pick(this.#replicas.cluster.ids as [NodeId, ...NodeId[]]);
  }
}
