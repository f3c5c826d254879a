import { encodeCommand } from '@rrmq/queue';
import type { NodeAddress } from '@rrmq/raft';
import type { SimRandom } from '@rrmq/raft/testing';
import { SimNetwork, SimWorld } from '@rrmq/raft/testing/internal';
import { drain } from '../cluster.ts';
import { InvariantViolated } from '../report.ts';
import type { Log } from '../timeline.ts';
import { Host, type Launch, type Surroundings } from './host.ts';

/** Only the first cluster creates this topic, so the simulator can tell the clusters apart without trusting the nodes. */
const FIRST_TOPIC = 'first-cluster';

/** Interval between the writes that a client sends to every leader. */
const WRITE_MS = 200;

/** Time limit for anything that must happen eventually. A step normally takes less than three seconds. */
const PATIENCE_MS = 30_000;

export const addressOf = (index: number): NodeAddress => ({
  ip: `host-${index + 1}`,
  port: 1,
  internalPort: 2,
});

/** A set of addresses, the hosts at those addresses, and a client that writes to every node that claims to lead. */
export class Site implements Surroundings {
  readonly world = new SimWorld();
  readonly network: SimNetwork;
  readonly hosts: Host[] = [];
  readonly seen: Record<string, number> = {};
  /** Number of acknowledged writes, by cluster. */
  readonly writes = { first: 0, second: 0 };
  /** Whether disks have been wiped. Until then, every cluster is the first one. */
  isAfterLoss = false;
  /** If set, the reason why a second cluster must not accept writes now. */
  forbidden: string | undefined;
  /** If set, the reason why no node may stop at all. */
  protectedBy: string | undefined = 'no disk was lost';
  readonly #random: SimRandom;
  readonly #log: Log | undefined;
  #isolated: ReadonlySet<Host> = new Set();
  #failure: unknown;

  constructor(random: SimRandom, log: Log | undefined) {
    this.#random = random;
    this.#log = log;
    this.network = new SimNetwork(this.world, random.fork(), { maxMs: random.pick([1, 5, 20]) });
    this.#writeLater();
  }

  addHost(launch: Launch): Host {
    const host = new Host(this, this.#random.fork(), addressOf(this.hosts.length), launch);
    this.hosts.push(host);
    this.isolate([...this.#isolated]);
    return host;
  }

  /** Cuts the given hosts off from all others, and ends any earlier partition. */
  isolate(hosts: readonly Host[]): void {
    this.#isolated = new Set(hosts);
    const others = this.hosts.filter((host) => !this.#isolated.has(host));
    this.network.heal();
    this.network.partition(
      hosts.map(({ peerAddress }) => peerAddress),
      others.map(({ peerAddress }) => peerAddress),
    );
  }

  canReach(from: Host, to: Host): boolean {
    return this.#isolated.has(from) === this.#isolated.has(to);
  }

  /** Returns the leader among the given hosts. */
  leaderOf(hosts: readonly Host[]): Host | undefined {
    return hosts.find(({ running }) => {
      const status = running?.node.status();
      return status?.role === 'leader' && status.ready;
    });
  }

  superseded(host: Host): void {
    this.note(host, 'stopped for an older cluster');
    this.count('second-cluster-node-stopped');
    const reason = isOfFirstCluster(host) ? 'it belongs to the older cluster' : this.protectedBy;
    if (reason !== undefined)
      this.fail(new InvariantViolated(`${host.address.ip} stopped, although ${reason}`));
  }

  count(path: string): void {
    this.seen[path] = (this.seen[path] ?? 0) + 1;
  }

  note(host: Host | undefined, what: string): void {
    this.#log?.({ atMs: this.world.now(), who: host?.address.ip ?? 'founding', what });
  }

  fail(error: unknown): void {
    this.#failure ??= error;
  }

  /** Runs the simulation for `ms`, or until `done` returns true. Resolves to whether `done` returned true. */
  async run(ms: number, done: () => boolean = () => false): Promise<boolean> {
    const untilMs = this.world.now() + ms;
    await drain();
    while (!done()) {
      if (this.world.now() >= untilMs || !this.world.step()) return false;
      await drain();
      if (this.#failure !== undefined) throw this.#failure;
    }
    return true;
  }

  async waitFor(what: string, done: () => boolean): Promise<void> {
    if (!(await this.run(PATIENCE_MS, done)))
      throw new InvariantViolated(`timed out waiting for ${what}`);
  }

  #writeLater(): void {
    this.world.after(WRITE_MS, () => {
      for (const host of this.hosts) this.#write(host);
      this.#writeLater();
    });
  }

  #write(host: Host): void {
    const { running } = host;
    if (running?.node.status().role !== 'leader') return;
    const topic = this.isAfterLoss ? 'later' : FIRST_TOPIC;
    const command = encodeCommand({ kind: 'create-topic', topic });
    host.run(() =>
      running.node.propose(command, ({ kind }) => {
        if (kind !== 'committed') return;
        const isFirst = running.queue.topics().includes(FIRST_TOPIC);
        this.writes[isFirst ? 'first' : 'second'] += 1;
        if (isFirst || this.forbidden === undefined) return;
        const text = `a second cluster accepted a write at ${host.address.ip}, although ${this.forbidden}`;
        this.fail(new InvariantViolated(text));
      }),
    );
  }
}

/** Checks whether the host's data directory has the first cluster's data. */
export const isOfFirstCluster = ({ holdsFirstCluster, running }: Host): boolean =>
  holdsFirstCluster || running?.queue.topics().includes(FIRST_TOPIC) === true;
