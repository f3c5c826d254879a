import { writeFileSync } from 'node:fs';
import type { Program } from '@rrmq/test-support/program';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import type { History } from './history.ts';

export const ADMIN_TOKEN = 'admin-token-of-the-mixed-workload';

/** A short log bounds the disk use. */
const KEEP_LOG_BYTES = 4 * 1024 * 1024;

/** The choices for the nodes' memory budgets, in MiB. */
const BUDGETS = [
  [256, 256, 256],
  [256, 256, 256],
  [256, 512, 2048],
  [2048, 2048, 2048],
] as const;

/** The three nodes under test. A node that reports damage, or exits without having been killed, fails the run. */
export class Nodes {
  /** Selects the budgets of the nodes that start from now on. */
  budgetChoice = 0;
  /** How often the processes that have ended logged each event. */
  readonly events = new Map<string, number>();
  readonly #history: History;
  readonly #folder = new TempFolder();
  readonly #killed = new WeakSet<Program>();
  #cluster: TestCluster | undefined;

  constructor(history: History) {
    this.#history = history;
    writeFileSync(this.#folder.file('admin.token'), ADMIN_TOKEN, { mode: 0o600 });
  }

  get cluster(): TestCluster {
    if (this.#cluster === undefined) throw new Error('The cluster has not been started.');
    return this.#cluster;
  }

  /** Starts a new, empty cluster, and deletes the previous one. */
  async replace(): Promise<void> {
    await this.stop();
    this.#cluster = await TestCluster.plan(3, [
      `--admin-token-file=${this.#folder.file('admin.token')}`,
      // The SQS pollers do not sign their requests.
      '--no-require-tokens',
      `--keep-log-bytes=${KEEP_LOG_BYTES}`,
      '--election-timeout-ms=1000',
      // A check is then almost always running, also during compaction and snapshot installs.
      '--check-interval-ms=200',
      '--reclaim-after-ms=300',
    ]);
    this.#history.add('CLUSTER is replaced with an empty one');
    await this.start(this.cluster.indexes);
    await this.cluster.leader();
  }

  async start(indexes: readonly number[]): Promise<void> {
    this.#history.signal.throwIfAborted();
    this.#history.add(`START nodes ${indexes.join(', ')}`);
    await Promise.all(
      indexes.map(async (index) => {
        const mib = BUDGETS[this.budgetChoice % BUDGETS.length]?.[index] ?? 0;
        const node = this.cluster.spawn(index, [`--memory-bytes=${mib * 2 ** 20}`]);
        void this.#watch(node, index);
        await node.logged('listening');
      }),
    );
  }

  async kill(indexes: readonly number[]): Promise<void> {
    this.#history.add(`KILL nodes ${indexes.join(', ')}`);
    const nodes = indexes.map((index) => this.cluster.node(index));
    for (const node of nodes) this.#killed.add(node);
    await Promise.all(nodes.map((node) => node.kill()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    this.#folder[Symbol.dispose]();
  }

  /** Kills the nodes, checks their logs and deletes their data. */
  async stop(): Promise<void> {
    if (this.#cluster === undefined) return;
    await this.kill(this.#cluster.indexes);
    await this.#cluster[Symbol.asyncDispose]();
    this.#cluster = undefined;
  }

  async #watch(node: Program, index: number): Promise<void> {
    const { code, signal } = await node.exited;
    for (const { event = '', msg } of node.log) {
      this.events.set(event, (this.events.get(event) ?? 0) + 1);
      // A finding that does not repeat is only logged as a failed check.
      if (event === 'data-damaged' || event === 'data-check-failed')
        this.#history.violate('intact data is not reported as damaged', `Node ${index}: ${msg}`);
    }
    if (signal === 'SIGKILL' && this.#killed.has(node)) return;
    const output = `${node.stdout.slice(-3_000)}${node.stderr.slice(-3_000)}`;
    this.#history.fail('no node exits', `Node ${index} exited with ${code ?? signal}.\n${output}`);
  }
}
