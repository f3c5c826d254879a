import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { freePorts } from '@rrmq/test-support/free-ports';
import {
  type Machine,
  type RaftError,
  type Replica,
  type ReplicaEvent,
  type StartRaftOptions,
  startRaft,
} from '../../src/index.ts';

/** Appends strings to a list, and returns the new length. */
export class ListMachine implements Machine<string, number, string[]> {
  items: string[] = [];

  apply(item: string): number {
    if (item === 'invalid') throw new RangeError('The item is invalid.');
    return this.items.push(item);
  }

  snapshot(): string[] {
    return this.items;
  }

  restore(items: string[]): void {
    this.items = items;
  }
}

export interface LocalNode {
  readonly raft: Replica<string, number>;
  readonly machine: ListMachine;
  readonly events: ReplicaEvent[];
  readonly failures: RaftError[];
}

export async function until(what: string, isDone: () => boolean): Promise<void> {
  for (const giveUpAtMs = performance.now() + 60_000; !isDone(); await setTimeout(10)) {
    if (performance.now() > giveUpAtMs) throw new Error(`Timed out waiting until ${what}.`);
  }
}

/** Real nodes in this process, with real sockets and directories. */
export class LocalCluster {
  readonly #root = mkdtempSync(join(tmpdir(), 'rrmq-test-'));
  readonly #ports: readonly number[];
  readonly #size: number;
  readonly #nodes = new Map<number, LocalNode>();
  readonly #started: Replica<string, number>[] = [];

  private constructor(size: number, ports: readonly number[]) {
    this.#size = size;
    this.#ports = ports;
  }

  /** Reserves addresses for `size` founding nodes and two more. */
  static async plan(size: number): Promise<LocalCluster> {
    return new LocalCluster(size, await freePorts(size + 2));
  }

  static async start(size: number, options: Partial<StartRaftOptions> = {}): Promise<LocalCluster> {
    const cluster = await LocalCluster.plan(size);
    for (let id = 1; id <= size; id += 1) await cluster.start(id, options);
    return cluster;
  }

  addressOf(id: number): string {
    return `127.0.0.1:${this.#ports[id - 1]}`;
  }

  directoryOf(id: number): string {
    return join(this.#root, String(id));
  }

  peersOf(...ids: number[]): Record<number, string> {
    return Object.fromEntries(ids.map((id) => [id, this.addressOf(id)]));
  }

  async start(id: number, options: Partial<StartRaftOptions> = {}): Promise<LocalNode> {
    const parts = { machine: new ListMachine(), events: [], failures: [] } as Omit<
      LocalNode,
      'raft'
    >;
    const founders = Array.from({ length: this.#size }, (_, index) => index + 1);
    const raft = (await startRaft({
      id,
      peers: this.peersOf(...founders, id),
      directory: this.directoryOf(id),
      machine: parts.machine,
      timeoutMs: 60_000,
      onEvent: (event) => parts.events.push(event),
      onFailure: (error) => parts.failures.push(error),
      ...options,
    })) as Replica<string, number>;
    this.#started.push(raft);
    this.#nodes.set(id, { ...parts, raft });
    return this.node(id);
  }

  node(id: number | undefined): LocalNode {
    const node = this.#nodes.get(id ?? 0);
    if (node === undefined) throw new Error(`Node ${id} was never started.`);
    return node;
  }

  /** Waits for a leader, and returns its ID followed by the IDs of the other running nodes. */
  async roles(): Promise<[leader: number, ...followers: number[]]> {
    const ids = [...this.#nodes.keys()];
    const find = () => ids.find((id) => this.node(id).raft.status().leader === id);
    await until('a leader is elected', () => find() !== undefined);
    const leader = find() ?? 0;
    return [leader, ...ids.filter((id) => id !== leader)];
  }

  async itemsOf(id: number | undefined): Promise<string[]> {
    const { raft, machine } = this.node(id);
    return raft.read(() => [...machine.items]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const raft of this.#started) await raft.stop();
    rmSync(this.#root, { recursive: true, force: true });
  }
}
