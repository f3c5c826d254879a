import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { type ClusterView, connect, type RrmqClient } from '@rrmq/client';
import { type Run, writeJson } from '../run.ts';
import { poll } from '../waiting.ts';
import type { Links } from './links.ts';
import { findFreePorts, leaderFirst, ServerProcess } from './server-process.ts';

interface ClusterOptions {
  readonly nodes: number;
  /** Path to a built checkout of another release. Each node runs that release until `upgrade` is called for it. */
  readonly from?: string | undefined;
  /** Parent of the nodes' data directories. Defaults to the directory that holds the nodes' log output. */
  readonly dataParent?: string | undefined;
  /** Routes traffic between the nodes through proxies, so that the network can be partitioned. */
  readonly links?: Links | undefined;
  readonly adminToken?: string;
  readonly env?: Readonly<Record<string, string>> | undefined;
  /** Path to a CommonJS script that every node runs first. */
  readonly preload?: string;
  /** Returns further flags whenever a node starts. */
  readonly flags?: () => readonly string[];
}

const require = createRequire(import.meta.url);
const NODE_MANIFEST = require.resolve('rrmq-node/package.json');
export const NODE_PROGRAM = join(dirname(NODE_MANIFEST), 'bin', 'rrmq-node.js');

/**
 * Environment variables for the nodes and other timed processes. Omits the user's `RRMQ_*` settings. Also omits extra CA certificates, because
 * loading them would dominate startup time.
 */
export const NODE_ENV = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^(?:RRMQ_|NODE_EXTRA_CA_CERTS$)/.test(name)),
);

/** Timeout for status requests. A node that does not respond in time is treated as down. */
const STATUS_MS_MAX = 500;
const LEADER_MS_MAX = 30_000;
/**
 * Timeout for all nodes to flush their state. Idempotency keys expire after 5 minutes, and their removal must be
 * flushed too.
 */
const FLUSH_WAIT_MS_MAX = 600_000;
/** Maximum lag of a follower that counts as caught up. The leader uses the same threshold to promote a learner. */
const LAG_ENTRIES_MAX = 1000;

/** A cluster of `rrmq-node` processes on loopback ports. */
export class Cluster {
  readonly #run: Run;
  readonly #options: ClusterOptions;
  readonly #directory: string;
  readonly #upgraded = new Set<string>();
  #nodes: readonly ServerProcess[] = [];
  #created = 0;
  #lastLeader: ServerProcess | undefined;
  #statusClient: RrmqClient | undefined;

  private constructor(run: Run, options: ClusterOptions) {
    this.#run = run;
    this.#options = options;
    this.#directory = run.folder('cluster');
    run.defer(() => this.#statusClient?.close());
  }

  /** Starts a cluster on free ports, waits for a leader and creates the given topics. */
  static async start(run: Run, options: ClusterOptions, topics: string[] = []): Promise<Cluster> {
    const cluster = new Cluster(run, options);
    const ports = await findFreePorts(options.nodes);
    const addresses = ports.map(({ port, peerPort }) => ({
      ip: '127.0.0.1',
      port,
      internal_port: peerPort,
    }));
    const configFile = join(cluster.#directory, 'config.json');
    writeJson(configFile, { addresses });
    for (const [index, { port, peerPort }] of ports.entries()) {
      await cluster.#add(port, peerPort, [configFile, String(index)]);
    }
    await cluster.start();
    await cluster.createTopics(topics);
    return cluster;
  }

  get nodes(): readonly ServerProcess[] {
    return this.#nodes;
  }

  get urls(): string[] {
    return this.#nodes.map(({ url }) => url);
  }

  /** Client ports of all nodes, starting with the last known leader. */
  get ports(): number[] {
    const leader = this.#nodes.find((node) => node === this.#lastLeader);
    return (leader ? leaderFirst(this.#nodes, leader) : this.#nodes).map(({ port }) => port);
  }

  /**
   * Returns the process ID of each node.
   * @throws {Error} If a node is not running. The error message includes the end of that node's log.
   */
  pids(): number[] {
    return this.#nodes.map(({ pid }) => pid);
  }

  dataDirectory({ name }: { readonly name: string }): string {
    return join(this.#options.dataParent ?? this.#directory, name);
  }

  async start(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.start(this.#nodes.length)));
    await this.leader();
  }

  async stop(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.stop()));
  }

  async kill(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.kill()));
  }

  /**
   * Switches a node to the current build the next time the node starts. This cannot be undone, because older releases
   * may be unable to read the node's data.
   */
  upgrade({ name }: ServerProcess): void {
    this.#upgraded.add(name);
  }

  /** Starts an additional node with `--join`. With `standbyDelayMs`, the node is a learner behind delayed links. */
  async join(standbyDelayMs?: number): Promise<ServerProcess> {
    const [{ port, peerPort } = { port: 0, peerPort: 0 }] = await findFreePorts(1);
    const { url } = await this.leader();
    const args = `--join ${url} --ip 127.0.0.1 --port ${port} --internal-port ${peerPort}`;
    const role = standbyDelayMs === undefined ? [] : ['--as', 'learner'];
    const node = await this.#add(port, peerPort, [...args.split(' '), ...role]);
    this.#options.links?.delay(node.name, standbyDelayMs ?? 0);
    await node.start();
    return node;
  }

  /** Replaces the list of nodes that this object manages. Nodes that are removed from the list keep running. */
  async setMembers(nodes: readonly ServerProcess[]): Promise<void> {
    this.#nodes = nodes;
    await this.#statusClient?.close();
    this.#statusClient = undefined;
  }

  async createTopics(topics: readonly string[], settings = {}): Promise<void> {
    await using client = connect(this.urls);
    for (const topic of topics) await client.topics.create(topic, settings, { ifNotExists: true });
  }

  /** Returns the leader if all nodes respond, all are in the same term, and exactly one is the leader. */
  async agreedLeader(): Promise<ServerProcess | undefined> {
    const reports = await this.#status.status({ timeoutMs: 2 * STATUS_MS_MAX });
    const responses = reports.filter((report) => report.reachable);
    const [leader, rival] = responses.filter(({ role }) => role === 'Leader');
    const isAgreed =
      responses.length === reports.length && responses.every(({ term }) => term === leader?.term);
    return isAgreed && !rival ? this.#nodes.find(({ url }) => url === leader?.url) : undefined;
  }

  /** Waits until all nodes agree on a leader, and returns it. */
  async leader(): Promise<ServerProcess> {
    const polling = { timeoutMs: LEADER_MS_MAX, everyMs: 2 * this.pids().length };
    this.#lastLeader = await poll(
      'all nodes to agree on a leader',
      () => this.agreedLeader(),
      polling,
    );
    return this.#lastLeader;
  }

  /** Waits until all nodes agree on a leader, and returns the nodes with the leader first. */
  async members(): Promise<[ServerProcess, ...ServerProcess[]]> {
    return leaderFirst(this.#nodes, await this.leader());
  }

  /** Waits for a node to report that it is the leader, and returns its view of the cluster. Other nodes may be down. */
  leaderView(): Promise<ClusterView> {
    const fetchView = (from: string) =>
      this.#status.cluster.status({ from, timeoutMs: STATUS_MS_MAX }).catch(() => undefined);
    return poll('a leader', async () => {
      const views = await Promise.all(
        this.#nodes.filter((node) => node.isRunning).map(({ url }) => fetchView(url)),
      );
      return views.find((view) => view?.role === 'leader');
    });
  }

  async idOf({ url }: ServerProcess): Promise<number> {
    const member = (await this.leaderView()).members.find((each) => each.url === url);
    if (member === undefined) throw new Error(`The node at ${url} is not a member of the cluster.`);
    return member.id;
  }

  /** Waits until the leader reports that every node is a voter with little or no replication lag. */
  async untilCaughtUp(everyMs = 20): Promise<void> {
    let seen: ClusterView | undefined;
    const check = async () => {
      this.pids();
      const view = (seen = await this.leaderView());
      return this.urls.every((url) => isCaughtUp(view, url));
    };
    await poll('all nodes to catch up', check, {
      everyMs,
      explain: () => JSON.stringify(seen?.members),
    });
  }

  /** Waits until all nodes have the same last log index and have flushed every entry to their stores. */
  async untilFlushed(): Promise<void> {
    // A node can be slow to respond on a busy machine.
    await using client = connect(this.urls, { answerTimeoutMs: 20_000, timeoutMs: 40_000 });
    let seen: ClusterView['indexes'][] = [];
    const check = async () => {
      const views = await Promise.all(this.urls.map((from) => client.cluster.status({ from })));
      seen = views.map(({ indexes }) => indexes);
      return seen.every(({ last, flushed }) => last === seen[0]?.last && flushed === last);
    };
    const polling = {
      timeoutMs: FLUSH_WAIT_MS_MAX,
      everyMs: 500,
      explain: () => JSON.stringify(seen),
    };
    await poll('all nodes to flush their state', check, polling);
  }

  get #status(): RrmqClient {
    return (this.#statusClient ??= connect(this.urls, { answerTimeoutMs: STATUS_MS_MAX }));
  }

  async #add(port: number, peerPort: number, args: readonly string[]): Promise<ServerProcess> {
    const { from, links, adminToken, preload, flags } = this.#options;
    const name = `node-${this.#created++}`;
    const proxyArgs = (await links?.add(name, [port, peerPort])) ?? [];
    const runtime = [process.execPath, ...proxyArgs];
    if (preload !== undefined) runtime.push('--require', preload);
    const command = () => {
      const isOld = from !== undefined && !this.#upgraded.has(name);
      const program = isOld ? join(from, 'apps/node/bin/rrmq-node.js') : NODE_PROGRAM;
      const dataArgs = ['--data-dir', this.dataDirectory({ name })];
      return [...runtime, program, ...args, ...dataArgs, ...(flags?.() ?? [])];
    };
    // The nodes listen on loopback, and the load generators send no token. Every release knows the variable.
    const access =
      adminToken === undefined
        ? {}
        : { RRMQ_ADMIN_TOKEN: adminToken, RRMQ_REQUIRE_TOKENS: 'false' };
    const env = { ...NODE_ENV, ...this.#options.env, ...access };
    const settings = { name, command, directory: this.#directory, env, port };
    const node = new ServerProcess(this.#run, settings);
    await this.setMembers([...this.#nodes, node]);
    return node;
  }
}

/** Returns whether the leader's view shows the node at `url` as a voter with little or no replication lag. */
function isCaughtUp(view: ClusterView, url: string): boolean {
  const member = view.members.find((each) => each.url === url);
  if (view.role !== 'leader' || member?.role !== 'voter' || !view.isSettled) return false;
  if (member.isLeader) return true;
  const { state, live = false, lagEntries = Number.POSITIVE_INFINITY } = member;
  return live && state === 'replicate' && lagEntries <= LAG_ENTRIES_MAX;
}

/** A parsed line of a node's JSON log output. */
interface LoggedEvent {
  readonly event: string;
  /** Milliseconds since the Unix epoch. */
  readonly atMs: number;
  readonly role: string | undefined;
  readonly file: string | undefined;
}

/** Parses the events that a node logged at or after `sinceMs`. Skips other lines, such as a truncated last line. */
export function parseEvents(log: string, sinceMs: number): LoggedEvent[] {
  return log.split('\n').flatMap((line) => {
    try {
      const { event, time = '', role, file } = JSON.parse(line) as Partial<Record<string, string>>;
      const atMs = Date.parse(time);
      return event !== undefined && atMs >= sinceMs ? [{ event, atMs, role, file }] : [];
    } catch {
      return [];
    }
  });
}
