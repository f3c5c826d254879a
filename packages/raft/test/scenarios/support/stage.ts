import type { CommandEffect } from '../../../src/core/leader.ts';
import type { MembershipChange } from '../../../src/core/membership.ts';
import { type NodeId, nodeId } from '../../../src/core/numbers.ts';
import type {
  MembershipOutcome,
  NodeEvent,
  Outcome,
  ReadOutcome,
} from '../../../src/driver/group.ts';
import type { SimBoot, SimClusterOptions } from '../../../src/testing/sim-cluster-options.ts';
import { SimCluster } from '../../../src/testing/sim-cluster.ts';
import type { SimProcess } from '../../../src/testing/sim-process.ts';
import type { SimRandom } from '../../../src/testing/sim-world.ts';
import { ListMachine } from './list-machine.ts';
import { ListStores } from './list-store.ts';
import { drain } from './scenario.ts';

export type Boot = SimBoot<number, ListMachine>;
type ClusterOptions = SimClusterOptions<number, ListMachine>;

/** Without faults, a cluster must succeed within three election timeouts. */
export const RECOVERY_MS = 1_800;

/** Delay before retrying an unfinished membership change. */
const TRANSFER_TIMEOUT_MS = 100;

/** Interval for checking conditions, most of which cost more than a simulation step. */
const POLL_MS = 0.2;

/** Maximum number of further items until the growing log must have been compacted. */
const COMPACTION_TRIES = 20;

const PASSING = new Set(['not-leader', 'unconfirmed', 'transferring', 'change-in-progress']);

const isPassing = (outcome: MembershipOutcome): boolean =>
  outcome.kind === 'unknown' || (outcome.kind === 'refused' && PASSING.has(outcome.reason));

export interface StageOptions extends Pick<
  ClusterOptions,
  'network' | 'node' | 'diskMs' | 'onDisk' | 'clock'
> {
  readonly size?: number;
  /** Snapshot chunk size. The default of 400 gives several chunks per snapshot. */
  readonly chunkBytes?: number;
  /** Called with what each store is asked to do, before it happens. */
  readonly onStore?: (id: NodeId, step: string) => void;
  readonly onEvent?: (id: NodeId, event: NodeEvent) => void;
}

/** A proposal and its outcome. */
export interface Offer {
  readonly text: string;
  outcome: Outcome<number> | undefined;
}

/** A read, its outcome, and the writes that were acknowledged before it started. */
export interface Read {
  mustSee: number;
  outcome: ReadOutcome | undefined;
}

/** Compacts each segment as soon as it is full and flushed, so that a node that is offline for long needs a snapshot. */
export const COMPACTING = {
  flush: { flushEntries: 5, flushAfterMs: 50 },
  keepLogBytes: 0,
  segmentBytes: { first: 4_096, later: 4_096 },
} as const;

/** A simulated cluster that replicates a list, with helpers that act as its clients and operators. */
export class Stage {
  readonly cluster: SimCluster<number, ListMachine>;
  readonly random: SimRandom;
  readonly events: { readonly id: NodeId; readonly atMs: number; readonly event: NodeEvent }[] = [];
  /** All acknowledged items, in order of acknowledgment. */
  readonly acked: string[] = [];
  /** The highest index that was acknowledged. */
  ackedIndex = 0;
  /** By order of creation, which is the order of ids. */
  readonly #stores: ListStores[] = [];

  constructor(seed: number, { size = 3, chunkBytes = 400, ...options }: StageOptions = {}) {
    const { onStore, onEvent, ...forCluster } = options;
    this.cluster = new SimCluster<number, ListMachine>({
      ...forCluster,
      size,
      seed,
      machines: (random) => this.#newHost(random, chunkBytes, onStore),
      hashOf: ({ image }) => image.hash,
      onEvent: (id, event) => {
        this.events.push({ id, atMs: this.nowMs, event });
        onEvent?.(id, event);
      },
      drain,
    });
    this.random = this.cluster.random.fork();
    this.cluster.startAll();
  }

  get nowMs(): number {
    return this.cluster.world.now();
  }

  get ids(): readonly NodeId[] {
    return this.cluster.ids;
  }

  /** Events of this kind, of this node or of all. */
  seen<Kind extends NodeEvent['kind']>(
    kind: Kind,
    id?: NodeId,
  ): Extract<NodeEvent, { kind: Kind }>[] {
    return this.events.flatMap(({ id: of, event }) =>
      event.kind === kind && (id === undefined || id === of)
        ? [event as Extract<NodeEvent, { kind: Kind }>]
        : [],
    );
  }

  /** The running node; it must run. */
  node(id: NodeId): Boot {
    const boot = this.cluster.bootOf(id);
    if (boot === undefined) throw new Error(`node ${id} does not run\n${this.picture}`);
    return boot;
  }

  /** The leader with the highest term. Throws if there is none. */
  get leader(): Boot {
    const leader = this.maybeLeader();
    if (leader === undefined) throw new Error(`nobody leads\n${this.picture}`);
    return leader;
  }

  maybeLeader(): Boot | undefined {
    return this.cluster.leader;
  }

  get leaderId(): NodeId {
    return this.leader.core.id;
  }

  /** All nodes but these. */
  others(...ids: readonly NodeId[]): NodeId[] {
    return this.ids.filter((id) => !ids.includes(id));
  }

  /** Returns a random node other than these. */
  other(...ids: readonly NodeId[]): NodeId {
    const [first, ...rest] = this.others(...ids);
    if (first === undefined) throw new RangeError('there is no other node');
    return this.random.pick([first, ...rest]);
  }

  async run(ms: number): Promise<void> {
    await this.cluster.run(this.nowMs + ms);
  }

  /** Runs until `done`; fails when that takes too long. Returns how long it took. */
  async until(what: string, done: () => boolean, withinMs = RECOVERY_MS): Promise<number> {
    const before = this.nowMs;
    let lookedAtMs = Number.NEGATIVE_INFINITY;
    const looks = (): boolean => {
      if (this.nowMs - lookedAtMs < POLL_MS) return false;
      lookedAtMs = this.nowMs;
      return done();
    };
    const reached = await this.cluster.run(before + withinMs, looks);
    if (this.#stale !== undefined) throw new Error(this.#stale);
    if (reached) return this.nowMs - before;
    throw new Error(`not within ${withinMs} ms: ${what}\n${this.picture}`);
  }

  /** Runs until the promise resolves. */
  async settled<T>(what: string, promise: Promise<T>): Promise<T> {
    let settled = false;
    void promise.then(() => (settled = true));
    await this.until(what, () => settled);
    return promise;
  }

  /** Waits until a leader is serving. If nodes are given, it must be one of them. */
  async elect(among: readonly NodeId[] = this.ids, withinMs = RECOVERY_MS): Promise<Boot> {
    const found = (): Boot | undefined =>
      this.cluster.running.find(
        ({ core }) => core.role === 'leader' && core.serving && among.includes(core.id),
      );
    await this.until('a leader is elected', () => found() !== undefined, withinMs);
    return found() ?? this.leader;
  }

  /** Waits until all nodes follow a serving leader and have the same state. */
  async begin(): Promise<Boot> {
    await this.elect();
    await this.converge();
    return this.leader;
  }

  /** Proposes an item on a node without waiting for the outcome. */
  offer(text: string, at: Boot = this.leader, effect?: CommandEffect): Offer {
    const offer: Offer = { text, outcome: undefined };
    at.process.run(() =>
      at.node.propose(
        Buffer.from(text),
        (outcome) => {
          offer.outcome = outcome;
          if (outcome.kind !== 'committed') return;
          this.acked.push(text);
          this.ackedIndex = Math.max(this.ackedIndex, outcome.index);
        },
        effect,
      ),
    );
    return offer;
  }

  /** Puts items on the list, one after the other; all must be acknowledged. */
  async commit(count: number, bytes = 10): Promise<void> {
    for (let nth = 0; nth < count; nth += 1) {
      const offer = this.offer(this.text(bytes));
      await this.until('an item is acknowledged', () => offer.outcome !== undefined);
      if (offer.outcome?.kind !== 'committed') {
        throw new Error(`an item ended ${JSON.stringify(offer.outcome)}\n${this.picture}`);
      }
    }
  }

  /** Puts large items on the list until the leader's log no longer holds what follows this entry. */
  async compactBeyond(index: number): Promise<void> {
    await this.commit(10, 1_000);
    for (let tries = 0; this.leader.core.compacted <= index; tries += 1) {
      if (tries > COMPACTION_TRIES) throw new Error(`nothing is compacted\n${this.picture}`);
      await this.commit(1, 1_000);
    }
  }

  /** A text that was never used before. */
  text(bytes = 10): string {
    this.#texts += 1;
    return `item ${this.#texts}`.padEnd(bytes, '.');
  }

  #texts = 0;
  /** A stale read. */
  #stale: string | undefined;

  /** Proposes an item to the current leader every few milliseconds, until the returned function is called. */
  load(everyMs = 10, bytes = 10): { readonly offers: readonly Offer[]; stop(): void } {
    const offers: Offer[] = [];
    let stopped = false;
    const next = (): void => {
      if (stopped) return;
      const leader = this.maybeLeader();
      if (leader !== undefined) offers.push(this.offer(this.text(bytes), leader));
      this.cluster.world.after(everyMs * (0.5 + this.random.next()), next);
    };
    next();
    return { offers, stop: () => void (stopped = true) };
  }

  /** Starts a linearizable read. */
  read(at: Boot = this.leader): Read {
    const read: Read = { mustSee: this.ackedIndex, outcome: undefined };
    at.process.run(() => {
      read.mustSee = this.ackedIndex;
      at.node.read((outcome) => {
        read.outcome = outcome;
        const { index } = at.machine.image;
        if (outcome.kind === 'ready' && index < read.mustSee) {
          this.#stale = `a read shows entry ${index}, and ${read.mustSee} was acknowledged`;
        }
      });
    });
    return read;
  }

  /** Retries a membership change until it succeeds or is permanently rejected. */
  async change(change: MembershipChange): Promise<MembershipOutcome> {
    let outcome: MembershipOutcome | undefined;
    const ask = (): void => {
      const leader = this.maybeLeader();
      if (outcome !== undefined) return;
      // The node may die or lose leadership without replying.
      this.cluster.world.after(TRANSFER_TIMEOUT_MS, ask);
      leader?.node.admin.changeMembers(change, (answer) => {
        if (answer.kind === 'done' || !isPassing(answer)) outcome = answer;
      });
    };
    ask();
    await this.until('the change ends', () => outcome !== undefined, 2 * RECOVERY_MS);
    if (outcome === undefined) throw new Error('unreachable');
    return outcome;
  }

  /** Adds a node, starts it and returns its ID. */
  async join(as: 'voter' | 'learner' = 'voter', replaces?: NodeId): Promise<NodeId> {
    const address = this.cluster.newAddress();
    const instanceId = Array.from({ length: 32 }, () => this.random.between(0, 9)).join('');
    const outcome = await this.change({ kind: 'add', address, instanceId, as, replaces });
    if (outcome.kind !== 'done' || outcome.id === undefined) {
      throw new Error(`nobody could join: ${JSON.stringify(outcome)}`);
    }
    const [anybody = this.leader] = this.cluster.running;
    const { clusterId, clusterEpoch } = anybody.node.identity;
    const { id, configuration } = outcome;
    this.cluster.join({ nodeId: id, clusterId, clusterEpoch, instanceId, configuration }, address);
    return id;
  }

  async isVoter(id: NodeId): Promise<void> {
    await this.until(`node ${id} is a voter`, () => {
      const core = this.maybeLeader()?.core;
      return core?.isSettled === true && core.configuration.voters.includes(id);
    });
  }

  /** Partitions these nodes from all others until the network is healed. */
  cutOff(...ids: readonly NodeId[]): void {
    const addresses = (of: readonly NodeId[]) => of.map((id) => this.cluster.addressOf(id));
    this.cluster.network.partition(addresses(ids), addresses(this.others(...ids)));
  }

  heal(): void {
    this.cluster.network.heal();
  }

  /** Blocks traffic from one node to the others. */
  block(from: readonly NodeId[], to: readonly NodeId[]): void {
    for (const one of from) {
      for (const other of to) {
        if (one === other) continue;
        this.cluster.network.block(this.cluster.addressOf(one), this.cluster.addressOf(other));
      }
    }
  }

  /** Simulates SIGTERM: transfers leadership, completes accepted proposals and exits. */
  async stop(id: NodeId): Promise<void> {
    const { node } = this.node(id);
    const stopped = node.handOver().then(async () => node.stop());
    await this.settled(`node ${id} stops`, stopped);
    this.cluster.kill(id);
  }

  storesOf(id: NodeId): ListStores {
    const stores = this.#stores[id - 1];
    if (stores === undefined) throw new RangeError(`there is no node ${id}`);
    return stores;
  }

  /** Asserts that all nodes run, follow one leader, have the same state, and include every acknowledged item. */
  async converge(withinMs = 2 * RECOVERY_MS): Promise<void> {
    await this.until('all nodes hold the same', () => this.#isConverged(), withinMs);
    const { items } = this.leader.machine.image;
    const there = new Set(items);
    const lost = this.acked.filter((text) => !there.has(text));
    if (lost.length > 0 && !this.acked.includes('-')) throw new Error(`lost: ${lost.join(', ')}`);
    if (there.size !== items.length) throw new Error('an item is there twice');
  }

  #isConverged(): boolean {
    const { running } = this.cluster;
    const leader = this.maybeLeader();
    if (leader === undefined || !leader.core.serving || running.length !== this.ids.length) {
      return false;
    }
    const { id, term, last } = leader.core;
    return running.every(
      ({ core, machine }) =>
        core.leader === id &&
        core.term === term &&
        core.applied === last &&
        machine.image.hash === leader.machine.image.hash,
    );
  }

  /** Describes each node in one line, for failure messages. */
  get picture(): string {
    const lines = this.ids.map((id) => {
      const core = this.cluster.bootOf(id)?.core;
      if (core === undefined) return `node ${id}: does not run`;
      const { role, term, leader, compacted, applied, committed, durable, last } = core;
      const { voters, outgoing, learners } = core.configuration;
      return `node ${id}: ${role} of term ${term}, leader ${leader}, ${compacted} compacted, ${applied} applied, ${committed} committed, ${durable} durable, ${last} last; voters ${voters.join(' ')} (${outgoing.join(' ')}), learners ${learners.join(' ')}`;
    });
    return [`at ${this.nowMs.toFixed(1)} ms`, ...lines].join('\n');
  }

  #newHost(random: SimRandom, chunkBytes: number, onStore?: StageOptions['onStore']) {
    const id = nodeId(this.#stores.length + 1);
    let process: SimProcess | undefined;
    const stores = new ListStores((step) => {
      onStore?.(id, step);
      return process?.delay(0.1 + random.next());
    });
    this.#stores.push(stores);
    return {
      boot: (started: SimProcess) => {
        process = started;
        return new ListMachine(stores.mount(), chunkBytes);
      },
      crash: () => stores.crash(),
      kill: () => stores.kill(),
    };
  }
}
