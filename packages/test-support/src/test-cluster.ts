import { writeFileSync } from 'node:fs';
import { freePorts } from './free-ports.ts';
import { Program, THIS_RELEASE } from './program.ts';
import { getStatus } from './root-api-calls.ts';
import { TempFolder } from './temp-folder.ts';
import { PATIENCE_MS, until } from './until.ts';

/**
 * Flags for tests that assume that the leader does not change. With a config file's election timeout, a stall of 300 ms can
 * cause an election or make a leadership transfer fail. The first election and the failover after a kill do not wait for
 * this timeout, unless the kill closely follows a restart. The failover from a paused leader does wait for it.
 */
export const STEADY_LEADER: readonly string[] = ['--election-timeout-ms', '2000'];

/** Most installations are small, so tests must not depend on this machine's memory. A flag overrides the budget. */
export const SMALL_BUDGET = { RRMQ_MEMORY_BYTES: String(256 * 2 ** 20) };

/** The status that one node reported. */
export interface SeenStatus {
  readonly index: number;
  readonly role: string;
  readonly term: number;
}

/**
 * A cluster of child processes on random ports, with data in a temporary directory. Disposing of it kills the nodes and
 * deletes the directory.
 */
export class TestCluster {
  readonly size: number;
  readonly folder = new TempFolder();
  readonly configFile = this.folder.file('config.json');
  readonly ports: readonly number[];
  /** Additional environment variables for the nodes that start from now on. */
  env: Readonly<Record<string, string>> = {};
  readonly #flags: readonly string[];
  readonly #nodes: (Program | undefined)[] = [];
  /** Includes the processes that a later start has replaced in `#nodes`. */
  readonly #started: Program[] = [];

  private constructor(ports: readonly number[], flags: readonly string[]) {
    this.size = ports.length / 2;
    this.ports = ports;
    this.#flags = flags;
    this.#writeConfig((index) => ({ internal_port: ports[2 * index + 1] }));
  }

  /** Prepares a cluster without starting any nodes. */
  static async plan(size: number, flags: readonly string[] = []): Promise<TestCluster> {
    return new TestCluster(await freePorts(2 * size), flags);
  }

  /** Starts a cluster, and resolves once all nodes are listening and a leader is elected. */
  static async start(size: number, flags: readonly string[] = []): Promise<TestCluster> {
    const cluster = await TestCluster.plan(size, flags);
    try {
      await cluster.startAll();
      await cluster.leader();
      return cluster;
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Makes peers use the client ports. Call this before starting any nodes. */
  useOnePort(): void {
    this.#writeConfig(() => ({}));
  }

  get urls(): string[] {
    return Array.from({ length: this.size }, (_, index) => this.url(index));
  }

  get indexes(): number[] {
    return Array.from({ length: this.size }, (_, index) => index);
  }

  url(index: number): string {
    return `http://127.0.0.1:${this.ports[2 * index]}`;
  }

  node(index: number): Program {
    const node = this.#nodes[index];
    if (node === undefined) throw new Error(`node ${index} was never started`);
    return node;
  }

  dataDirectory(index: number): string {
    return this.folder.file(`data-${index}`);
  }

  /** Starts or restarts a node without waiting for it to listen. `clusterFlags` replaces the flags of the cluster. */
  spawn(index: number, flags: readonly string[] = [], clusterFlags = this.#flags): Program {
    const all = ['--log-format', 'json', ...clusterFlags, ...flags];
    if (!all.includes('--data-dir')) all.push('--data-dir', this.dataDirectory(index));
    return this.spawnWith(index, [this.configFile, String(index), ...all]);
  }

  /** Starts or restarts a node with exactly these arguments. `release` is the directory of a built checkout. */
  spawnWith(index: number, args: readonly string[], release = THIS_RELEASE): Program {
    const env = { ...(release === THIS_RELEASE && SMALL_BUDGET), ...this.env };
    const node = new Program(args, { cwd: this.folder.path, release, env });
    this.#nodes[index] = node;
    this.#started.push(node);
    return node;
  }

  /** Starts nodes concurrently, and resolves once they are listening. */
  async startAll(indexes: readonly number[] = this.indexes): Promise<void> {
    const nodes = indexes.map((index) => this.spawn(index));
    await Promise.all(nodes.map((node) => node.logged('listening')));
  }

  /** Returns the status of every node that responds. */
  async statuses(): Promise<SeenStatus[]> {
    const running = this.indexes.filter((index) => this.#nodes[index]?.isRunning);
    const all = await Promise.all(
      running.map(async (index) => {
        const { status, body } = await getStatus(this.url(index));
        return { status, index, role: String(body['role']), term: Number(body['term']) };
      }),
    );
    return all.filter(({ status }) => status === 200);
  }

  /** Waits for a leader in the highest term seen, ignoring the node with index `other`. */
  async leader(withinMs = PATIENCE_MS, other = -1): Promise<SeenStatus> {
    let seen: SeenStatus[] = [];
    try {
      return await until(
        'a leader',
        () => this.#findLeader(other, (all) => (seen = all)),
        withinMs,
      );
    } catch (error) {
      throw new Error(`${String(error)}; seen: ${JSON.stringify(seen)}`, { cause: error });
    }
  }

  /** Resolves once the node has stepped down as leader. */
  async losesLead(index: number): Promise<void> {
    await until(`node ${index} leads no longer`, async () => {
      const own = (await this.statuses()).find((status) => status.index === index);
      return own !== undefined && own.role !== 'Leader';
    });
  }

  /** Waits until the node is in the leader's term, and returns its role. */
  async settledRole(index: number): Promise<string> {
    return until(`node ${index} is in the term of the leader`, async () => {
      const all = await this.statuses();
      const own = all.find((status) => status.index === index);
      const term = Math.max(...all.map((status) => status.term));
      const isLed = all.some((status) => status.role === 'Leader' && status.term === term);
      return isLed && own?.term === term ? own.role : undefined;
    });
  }

  #writeConfig(more: (index: number) => object): void {
    const addresses = this.indexes.map((index) => ({
      ip: 'http://127.0.0.1',
      port: this.ports[2 * index],
      ...more(index),
    }));
    writeFileSync(this.configFile, JSON.stringify({ addresses }));
  }

  async #findLeader(
    other: number,
    saw: (statuses: SeenStatus[]) => void,
  ): Promise<SeenStatus | undefined> {
    const statuses = (await this.statuses()).filter(({ index }) => index !== other);
    saw(statuses);
    const term = Math.max(...statuses.map((status) => status.term));
    return statuses.find((status) => status.role === 'Leader' && status.term === term);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.#started) node.signal('SIGCONT');
    await Promise.all(this.#started.map((node) => node.kill()));
    this.folder[Symbol.dispose]();
  }
}
