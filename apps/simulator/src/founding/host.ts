import type { QueueMachine, QueueResult } from '@rrmq/queue';
import {
  ClusterSuperseded,
  type JoiningNode,
  type NewNode,
  type NodeAddress,
  type NodeEvent,
  RaftNode,
  clusterIdOf,
  newInstanceId,
  nodeId,
} from '@rrmq/raft';
import {
  type Newcomer,
  type PeerProbe,
  type StartupStep,
  hasHadLeader,
  isSameAddress,
  membersOf,
  nextStep,
} from '@rrmq/raft/internal';
import type { SimRandom } from '@rrmq/raft/testing';
import {
  DIRECTORY,
  SimClock,
  SimDisk,
  type SimNetwork,
  SimPeerAuth,
  SimProcess,
  type SimWorld,
} from '@rrmq/raft/testing/internal';
import { SimQueueHost } from '../cluster.ts';
import { InvariantViolated } from '../report.ts';

/** How a node is started. `first` is a number for `--expect`, and a config file skips discovery. */
export interface Launch extends Pick<Newcomer, 'first' | 'bootstrap'> {
  readonly hasConfigFile: boolean;
  readonly secret: string;
  /** Whether the node behaves like a release that records no identity. */
  readonly isOlderRelease: boolean;
}

/** The surroundings of a host. */
export interface Surroundings {
  readonly world: SimWorld;
  readonly network: SimNetwork;
  readonly hosts: readonly Host[];
  canReach(from: Host, to: Host): boolean;
  superseded(host: Host): void;
  note(host: Host, what: string): void;
  fail(error: unknown): void;
}

const POLL_MS = 250;
const RESTART_MS = 500;
const DISK_MS = [0.1, 3] as const;
const CHUNK_BYTES = 200_000;

/** Slower heartbeats than the default, because these clusters are idle most of the time. */
const TIMING = { heartbeatMs: 100, electionTimeoutMinMs: 300, electionTimeoutMaxMs: 600 };

/**
 * A machine whose supervisor runs one node. The node's decisions come from the real `nextStep` and `RaftNode`. This
 * class stands in for the HTTP requests and marker files of `rrmq-node`.
 */
export class Host {
  readonly address: NodeAddress;
  readonly clock: SimClock;
  launch: Launch;
  running: { readonly node: RaftNode<QueueResult>; readonly queue: QueueMachine } | undefined;
  /** Whether the data directory is known to belong to the first cluster. */
  holdsFirstCluster = false;
  readonly #site: Surroundings;
  readonly #random: SimRandom;
  readonly #disk: SimDisk;
  readonly #store: SimQueueHost;
  #process: SimProcess | undefined;
  #proposal: readonly NodeAddress[] | undefined;
  /** How the data directory was initialized, or `undefined` if it is empty. */
  #create: NewNode | JoiningNode | undefined;
  #mark: 'rejected' | 'superseded' | undefined;
  #isSupervised = false;

  constructor(site: Surroundings, random: SimRandom, address: NodeAddress, launch: Launch) {
    this.#site = site;
    this.#random = random;
    this.address = address;
    this.launch = launch;
    this.clock = new SimClock(site.world, { skewMs: 0, rate: 1 });
    this.#store = new SimQueueHost(random.fork(), DISK_MS, { chunkPayloadBytes: CHUNK_BYTES });
    this.#disk = new SimDisk({
      random: random.fork(),
      delay: ({ kind }) =>
        kind === 'write' || kind === 'sync' ? this.#process?.delay(3 * random.next()) : undefined,
    });
  }

  get peerAddress(): { readonly ip: string; readonly port: number } {
    return { ip: this.address.ip, port: this.address.internalPort };
  }

  start(): void {
    this.#isSupervised = true;
    if (this.#process !== undefined) return;
    this.#site.network.restart(this.peerAddress);
    const process = new SimProcess(this.#site.world, this.clock);
    this.#process = process;
    this.#boot(process).catch((error: unknown) => this.#failed(process, error));
  }

  /** Kills the node, and keeps it down until `start` is called. */
  stop(): void {
    this.#isSupervised = false;
    this.#kill();
  }

  /** Kills the node and replaces its disk with an empty one. */
  wipe(): void {
    this.stop();
    this.#emptyDirectory();
    this.#site.note(this, 'lost its disk');
  }

  /** Runs `act` inside the node's process. */
  run(act: () => void): void {
    this.#process?.run(act);
  }

  /** Asks the leader that `via` follows to add this node. Resolves to whether the leader did. */
  async join(via: Host, replaces: number | undefined, instanceId: string): Promise<boolean> {
    const address = via.running?.node.status().leader?.address;
    const leader = this.#site.hosts.find((each) => address && isSameAddress(each.address, address));
    const node = leader?.running?.node;
    if (leader === undefined || node === undefined || !this.#site.canReach(this, leader))
      return false;
    const change = {
      kind: 'add',
      address: this.address,
      instanceId,
      as: 'voter',
      replaces: replaces === undefined ? undefined : nodeId(replaces),
    } as const;
    return new Promise((resolve) => {
      node.admin.changeMembers(change, (outcome) => {
        if (outcome.kind !== 'done' || outcome.id === undefined) return resolve(false);
        const { configuration: full, id } = outcome;
        // The join response does not include the cluster's identity.
        const configuration = { ...full, founding: undefined };
        this.#create = { ...node.identity, nodeId: id, instanceId, configuration };
        return resolve(true);
      });
    });
  }

  async #boot(process: SimProcess): Promise<void> {
    const { first, hasConfigFile } = this.launch;
    if (hasConfigFile && typeof first !== 'number') this.#create ??= this.#asFounder(first);
    else if (this.#create === undefined || this.#mark === 'rejected') await this.#discover(process);
    if (!process.alive) return;
    const queue = this.#store.boot(process);
    const node = await RaftNode.open<QueueResult>({
      directory: DIRECTORY,
      create: this.#create,
      machine: queue,
      address: this.peerAddress,
      auth: new SimPeerAuth(this.#random.fork(), this.launch.secret),
      ports: {
        disk: this.#disk.mount(),
        network: process.gate(this.#site.network.endpoint(this.peerAddress)),
        clock: process.clock,
        timers: process.timers,
        random: this.#random.fork(),
      },
      timing: TIMING,
      segmentBytes: { first: 16_384, later: 65_536 },
      ballastBytes: 0,
      guardsFounding: !this.launch.isOlderRelease,
      onEvent: (event) => this.#observe(process, event),
      onFailure: (error) => this.#failed(process, error),
    });
    if (this.#mark === 'superseded')
      throw new InvariantViolated(`${this.address.ip} restarted in a superseded cluster`);
    if (process.alive) this.running = { node, queue };
  }

  async #discover(process: SimProcess): Promise<void> {
    const instanceId = newInstanceId(this.#random);
    const node = {
      ...this.launch,
      address: this.address,
      wasRejected: this.#mark === 'rejected',
      hasRequestedJoin: false,
      hasMetCluster: false,
    };
    while (process.alive) {
      const probes = this.#probeTargets().map((target) => this.#probe(target));
      node.hasMetCluster ||= probes.some(hasHadLeader);
      const step: StartupStep = nextStep({ ...node, proposal: this.#proposal }, probes);
      if (step.kind === 'found') {
        this.#create = this.#asFounder(step.first);
        return;
      }
      if (step.kind === 'propose') this.#proposal = step.first;
      const via = this.#site.hosts.find(({ address }) => 'url' in step && address.ip === step.url);
      if (step.kind === 'join' && via !== undefined) {
        if (this.#mark === 'rejected') this.#emptyDirectory();
        node.hasRequestedJoin = true;
        if (await this.join(via, step.replaces, instanceId)) return;
      }
      if (step.kind !== 'propose') await process.delay(POLL_MS);
    }
  }

  /** Returns the listed hosts. A DNS name resolves to as many hosts as the cluster was started with. */
  #probeTargets(): readonly Host[] {
    const { first } = this.launch;
    return this.#site.hosts.slice(0, typeof first === 'number' ? first : first.length);
  }

  #probe(target: Host): PeerProbe {
    const url = target.address.ip;
    if (target.#process === undefined || !this.#site.canReach(this, target))
      return { kind: 'silent', url, why: 'timeout' };
    if (target.running !== undefined) {
      const { node } = target.running;
      const { id, ready, last, members, configuration } = node.status();
      const { startedMembers } = node.admin.gauges();
      const view = {
        clusterId: node.identity.clusterId,
        node: id,
        ready,
        indexes: { last },
        members: members.map((each) => ({
          ...each,
          hasRun: target.launch.isOlderRelease ? undefined : startedMembers?.includes(each.id),
          role: configuration.learners.includes(each.id) ? 'learner' : 'voter',
        })),
      };
      return { kind: 'member', url, view };
    }
    if (target.#create !== undefined && target.#mark !== 'rejected')
      return { kind: 'silent', url, why: 'starting' };
    return { kind: 'waiting', url, address: target.address, proposal: target.#proposal };
  }

  #asFounder(first: readonly NodeAddress[]): NewNode {
    const members = membersOf(first);
    const id = nodeId(first.findIndex((each) => isSameAddress(each, this.address)) + 1);
    return { nodeId: id, clusterId: clusterIdOf(members), members, storedWins: true };
  }

  /** Restarts a wiped `--peers` node as a replacement once a peer has rejected its data directory. */
  #observe(process: SimProcess, event: NodeEvent): void {
    if (event.kind === 'role-changed' && event.role === 'leader')
      this.#site.note(this, 'became leader');
    if (event.kind !== 'refused-by-peer' || event.refusal.code !== 'instance') return;
    if (this.launch.hasConfigFile || this.running?.node.status().last !== 1) return;
    this.#mark ??= 'rejected';
    this.#exit(process);
  }

  #failed(process: SimProcess, error: unknown): void {
    if (!process.alive) return;
    if (!(error instanceof ClusterSuperseded)) return this.#site.fail(error);
    if (this.#mark !== 'superseded') this.#site.superseded(this);
    this.#mark = 'superseded';
    return this.#exit(process);
  }

  #exit(process: SimProcess): void {
    const { world } = this.#site;
    world.after(0, () => process.alive && this.#kill());
    world.after(RESTART_MS, () => this.#isSupervised && this.start());
  }

  #kill(): void {
    if (this.#process === undefined) return;
    this.#process.die();
    this.#disk.kill();
    this.#store.kill();
    this.#site.network.crash(this.peerAddress);
    this.#process = undefined;
    this.running = undefined;
    this.#proposal = undefined;
  }

  #emptyDirectory(): void {
    this.#disk.restore(new Map());
    this.#store.wipe();
    this.#create = undefined;
    this.#mark = undefined;
    this.holdsFirstCluster = false;
  }
}
