import { writeFileSync } from 'node:fs';
import type { Program } from '@rrmq/test-support/program';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import type { History } from './history.ts';

export const ADMIN_TOKEN = 'admin-token-of-the-mixed-workload';

/** A short log bounds the disk use. */
const KEEP_LOG_BYTES = 4 * 1024 * 1024;

/** The three nodes under test. A node that exits without having been killed fails the run. */
export class Nodes {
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
    await this.#dispose();
    this.#cluster = await TestCluster.plan(3, [
      `--admin-token-file=${this.#folder.file('admin.token')}`,
      `--keep-log-bytes=${KEEP_LOG_BYTES}`,
      '--election-timeout-ms=1000',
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
        const node = this.cluster.spawn(index);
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
    await this.#dispose();
    this.#folder[Symbol.dispose]();
  }

  async #dispose(): Promise<void> {
    if (this.#cluster === undefined) return;
    await this.kill(this.#cluster.indexes);
    await this.#cluster[Symbol.asyncDispose]();
    this.#cluster = undefined;
  }

  async #watch(node: Program, index: number): Promise<void> {
    const { code, signal } = await node.exited;
    if (signal === 'SIGKILL' && this.#killed.has(node)) return;
    const output = `${node.stdout.slice(-3_000)}${node.stderr.slice(-3_000)}`;
    this.#history.fail('no node exits', `Node ${index} exited with ${code ?? signal}.\n${output}`);
  }
}
