import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { type RrmqClient, connect } from '@rrmq/client';
import { ReleaseNode } from '@rrmq/test-support/release';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { STEADY_LEADER } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';

export const IDS = [1, 2, 3];

/** A three-node cluster of mixed releases, upgraded and rolled back as described in docs/operate/scale-and-upgrade.md. */
export class MixedCluster {
  readonly urls: readonly string[];
  readonly client: RrmqClient;
  readonly #folder = new TempFolder();
  readonly #ports: readonly number[];
  readonly #nodes = new Map<number, ReleaseNode>();

  constructor(ports: readonly number[]) {
    this.#ports = ports;
    const addresses = IDS.map((id) => ({ ip: '127.0.0.1', ...this.#portsOf(id) }));
    writeFileSync(this.#folder.file('config.json'), JSON.stringify({ addresses }));
    this.urls = addresses.map(({ port }) => `http://127.0.0.1:${port}`);
    this.client = connect(this.urls, { timeoutMs: 30_000 });
  }

  /** Starts a node with the same working directory and arguments for every release. */
  start(id: number, release: string, flags: readonly string[] = []): ReleaseNode {
    return this.#run(id, release, ['config.json', String(id - 1), ...flags]);
  }

  /** Starts a new node at the address of a stopped one. */
  replace(id: number, release: string): ReleaseNode {
    const { port, internal_port: internal } = this.#portsOf(id);
    const args = `--join ${this.urls[id % 3]} --replaces ${id} --data-dir instead-of-${id}`;
    return this.#run(id, release, `${args} --port ${port} --internal-port ${internal}`.split(' '));
  }

  async stop(id: number): Promise<void> {
    assert.equal(await this.#nodes.get(id)?.end('SIGTERM'), 0, `node ${id} stops as asked`);
  }

  async kill(id: number): Promise<void> {
    await this.#nodes.get(id)?.end('SIGKILL');
  }

  /** Waits until the leader reports this cluster version and upgrade state. */
  async reaches(current: number, state: string): Promise<void> {
    await until(`cluster version ${current} is ${state}`, async () => {
      const { clusterVersion } = await this.client.cluster.status();
      return clusterVersion?.current === current && clusterVersion.state === state
        ? true
        : undefined;
    });
  }

  /** Waits until there are three voters that have applied everything committed so far, and returns their IDs. */
  async caughtUp(): Promise<number[]> {
    const { committed } = (await this.client.cluster.status()).indexes;
    return until('all have caught up', async () => {
      const ended = [...this.#nodes.values()].find(({ isRunning }) => !isRunning);
      if (ended !== undefined) throw new Error(`a node has ended: ${ended.output}`);
      const views = await Promise.all(
        this.urls.map((from) => this.client.cluster.status({ from }).catch(() => undefined)),
      );
      const isReady = views.every(
        (view) =>
          view?.ready === true &&
          view.isSettled &&
          view.members.length === 3 &&
          view.indexes.applied >= committed,
      );
      return isReady ? views[0]?.members.map(({ id }) => id) : undefined;
    });
  }

  #portsOf(id: number) {
    return { port: this.#ports[id - 1], internal_port: this.#ports[id + 2] };
  }

  #run(id: number, release: string, args: readonly string[]): ReleaseNode {
    const node = new ReleaseNode(release, [...args, ...STEADY_LEADER], this.#folder.path);
    this.#nodes.set(id, node);
    return node;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close();
    await Promise.all([...this.#nodes.values()].map((node) => node.end('SIGKILL')));
    this.#folder[Symbol.dispose]();
  }
}
