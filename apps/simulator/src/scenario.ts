import { DueKeeper, StateComparer } from '@rrmq/queue';
import { SimCluster, SimRandom } from '@rrmq/raft/testing';
import { Audit } from './audit/audit.ts';
import { Replay } from './audit/replay.ts';
import { Canceller, hasCanceller } from './clients/canceller.ts';
import { Client } from './clients/client.ts';
import { Consumer } from './clients/consumer.ts';
import { FIFO_TOPICS, FifoClient } from './clients/fifo-client.ts';
import { Producer } from './clients/producer.ts';
import { QueueAdmin } from './clients/queue-admin.ts';
import { Reads } from './clients/reads.ts';
import { type WorkTopic, workTopics } from './clients/work-topics.ts';
import {
  type Boot,
  type Cluster,
  type SimQueueHost,
  beginDraining,
  contentHash,
  eventLoopTurn,
  optionsOf,
} from './cluster.ts';
import { Coverage } from './coverage.ts';
import { Nemesis } from './faults/nemesis.ts';
import { FaultSchedule, chooseFamilies } from './faults/schedule.ts';
import { History } from './linearizability/fifo-history.ts';
import { Calls } from './linearizability/lease-history.ts';
import { type Searched, searchLeases } from './linearizability/lease-monitor.ts';
import {
  CATCH_UP_MS,
  agree,
  converged,
  createTopic,
  drainFifo,
  drainWork,
  elect,
  must,
} from './recovery.ts';
import { AccountWrong, type Report, SeedFailed } from './report.ts';
import { type Log, describeEvent } from './timeline.ts';

/** How much a seed has to do. */
interface Length {
  /** How long things go wrong, in simulated ms. */
  readonly faultsMs: number;
  /** How long the whole lasts at least. */
  readonly totalMsMin: number;
  /** At least so many client calls are made; if too few were possible during the faults, the rest comes after them. */
  readonly callsMin: number;
}

const LENGTHS = {
  full: { faultsMs: 52_000, totalMsMin: 60_000, callsMin: 500 },
  short: { faultsMs: 20_000, totalMsMin: 20_000, callsMin: 100 },
} as const satisfies Record<string, Length>;

export type SeedLength = keyof typeof LENGTHS;

/** Time for the missing calls: twice what all of them take. */
const CALLS_MS = 120_000;

/** Faults that destroy data wait this long, until all nodes know each other's data directories. */
const HANDSHAKES_MS = 3_000;

/** Calls in flight when the clients stop are over by then. */
const SETTLE_MS = 2_000;

const FIFO_CLIENTS = ['client-1', 'client-2', 'client-3', 'client-4'];
const PRODUCERS = ['producer-1', 'producer-2'];
const CONSUMERS = ['consumer-1', 'consumer-2', 'consumer-3'];
/** Most messages are short. Longer ones make frames of several sectors, which a loss of power tears. */
const PADDING_BYTES = [0, 0, 500, 2_000] as const;

export interface RunOptions {
  readonly log?: Log | undefined;
  /** Numbers of faults that are left out; the others come as they would. */
  readonly without?: ReadonlySet<number>;
  /** Default: full. */
  readonly length?: SeedLength | undefined;
  /** Families of faults by name, in the place of those that the seed would have. */
  readonly families?: readonly string[] | undefined;
}

/** Runs one seed: faults, recovery, final checks. Rejects with `SeedFailed` when anything is not as promised. */
export async function runSeed(seed: number, options: RunOptions = {}): Promise<Report> {
  await beginDraining();
  return new Scenario(seed, options).run();
}

class Scenario {
  readonly #seed: number;
  readonly #length: Length;
  readonly #log: Log | undefined;
  readonly #families: readonly string[];
  readonly #workTopics: readonly WorkTopic[];
  readonly #cluster: Cluster;
  readonly #nemesis: Nemesis;
  readonly #faults: FaultSchedule;
  readonly #clients: Client[] = [];
  readonly #fail = (error: unknown): void => this.#cluster.fail(error);
  readonly #coverage = new Coverage();
  readonly #audit = new Audit(this.#fail, this.#coverage);
  readonly #replay = new Replay(this.#fail);
  readonly #history = new History(FIFO_TOPICS);
  readonly #calls = new Calls();
  readonly #reads: Reads;

  constructor(seed: number, options: RunOptions) {
    const { log, without = new Set(), length = 'full' } = options;
    const random = new SimRandom(seed ^ 0xfa117);
    const families = chooseFamilies(seed, random, options.families);
    const stores = new Map<number, SimQueueHost>();
    this.#seed = seed;
    this.#length = LENGTHS[length];
    this.#log = log;
    this.#families = families.map(({ name }) => name);
    this.#workTopics = workTopics(seed);
    this.#cluster = this.#createCluster(stores);
    this.#nemesis = new Nemesis(this.#cluster, stores, this.#coverage);
    this.#faults = new FaultSchedule(this.#nemesis, {
      families,
      random: random.fork(),
      without,
      log,
    });
    this.#reads = new Reads(this.#cluster, this.#coverage);
  }

  async run(): Promise<Report> {
    const cluster = this.#cluster;
    // An error that nobody catches, such as a failed assertion in the driver, would end a real node.
    process.on('uncaughtException', this.#fail);
    try {
      await this.#start();
      await this.#injectFaults();
      await this.#recover();
      await this.#drain();
      const searched = this.#check();
      await eventLoopTurn();
      await cluster.run(cluster.world.now() + 1);
      return this.#report(searched);
    } catch (error) {
      throw new SeedFailed(cluster.world.now(), this.#faults.drawn, error);
    } finally {
      process.off('uncaughtException', this.#fail);
    }
  }

  #createCluster(stores: Map<number, SimQueueHost>): Cluster {
    const oracles = [this.#audit, this.#replay];
    const now = (): number => this.#cluster.world.now();
    return new SimCluster({
      ...optionsOf(this.#seed, this.#families, stores),
      onBooted: (boot) => startBackgroundTasks(boot, this.#fail),
      onExecuted: (_id, machine, entry) => {
        this.#audit.applied(machine, entry);
        this.#replay.applied(entry);
      },
      onTermStarted: (_id, _machine, start) => oracles.forEach((each) => each.termStarted(start)),
      onClocksSet: (_id, _machine, set) => oracles.forEach((each) => each.clocksSet(set)),
      onEvent: (id, event) => {
        this.#log?.({ atMs: now(), who: `node ${id}`, what: describeEvent(event) });
        this.#coverage.event(id, event);
        this.#nemesis.event(id, event);
      },
      onNodeFailed: (id, error) => {
        this.#log?.({ atMs: now(), who: `node ${id}`, what: `fails: ${String(error)}` });
        return this.#nemesis.supervisor.isExpected(id, error);
      },
    });
  }

  /** Starts the nodes, creates the topics and starts the clients. */
  async #start(): Promise<void> {
    const cluster = this.#cluster;
    const topics = this.#workTopics;
    const paddingBytesMax = cluster.random.pick(PADDING_BYTES);
    const fifo = { cluster, history: this.#history, reads: this.#reads, paddingBytesMax };
    const workloads = [
      ...FIFO_CLIENTS.map((name) => new FifoClient(this.#addClient(name), fifo)),
      ...PRODUCERS.map((name) => new Producer(this.#addClient(name, this.#calls), topics)),
      ...CONSUMERS.map((name) => new Consumer(this.#addClient(name, this.#calls), topics)),
      new QueueAdmin(this.#addClient('admin', this.#calls), topics),
      ...(hasCanceller(this.#seed)
        ? [new Canceller(this.#addClient('canceller', this.#calls), topics)]
        : []),
    ];
    const reader = this.#addClient('reader');
    cluster.startAll();
    for (const topic of FIFO_TOPICS) await createTopic(cluster, { kind: 'create-topic', topic });
    for (const { name: topic, settings } of topics) {
      await createTopic(cluster, { kind: 'create-topic', topic, settings });
    }
    for (const workload of workloads) workload.start();
    this.#reads.probe(reader.random, () => reader.isStopped);
  }

  #addClient(name: string, calls?: Calls): Client {
    const world = { cluster: this.#cluster, audit: this.#audit, log: this.#log, calls };
    const client = new Client(name, world);
    this.#clients.push(client);
    return client;
  }

  get #callCount(): number {
    return this.#clients.reduce((sum, { calls }) => sum + calls, 0);
  }

  async #injectFaults(): Promise<void> {
    const cluster = this.#cluster;
    if (this.#faults.areDestructive) await cluster.run(cluster.world.now() + HANDSHAKES_MS);
    this.#faults.start();
    await cluster.run(cluster.world.now() + this.#length.faultsMs, () => {
      this.#coverage.sample(cluster);
      return false;
    });
    this.#nemesis.stop();
    this.#nemesis.members.stop();
    this.#log?.({ atMs: cluster.world.now(), who: 'cluster', what: 'all faults end' });
  }

  /** Liveness: without faults, the cluster must elect a leader and serve its clients again. */
  async #recover(): Promise<void> {
    const cluster = this.#cluster;
    const { members, hangsUntilMs } = this.#nemesis;
    const { callsMin, totalMsMin } = this.#length;
    await elect(cluster, hangsUntilMs);
    await must(cluster, 'changes of membership come to an end', () => members.isQuiet, CATCH_UP_MS);
    await must(cluster, 'all follow one leader', () => agree(cluster, members), CATCH_UP_MS);
    const ackedMin = this.#history.acked + FIFO_CLIENTS.length;
    await must(cluster, 'new messages are acked', () => this.#history.acked >= ackedMin);
    await must(cluster, `${callsMin} calls are made`, () => this.#callCount >= callsMin, CALLS_MS);
    await cluster.run(totalMsMin - SETTLE_MS);
  }

  /** Stops the clients, and empties the topics. */
  async #drain(): Promise<void> {
    const cluster = this.#cluster;
    const { members } = this.#nemesis;
    for (const client of this.#clients) client.isStopped = true;
    await cluster.run(cluster.world.now() + SETTLE_MS);
    await must(cluster, 'all still follow one leader', () => agree(cluster, members));
    for (const topic of FIFO_TOPICS) await drainFifo(cluster, topic, this.#history);
    for (const { name } of this.#workTopics) await drainWork(cluster, name, this.#calls);
    await must(cluster, 'all nodes hold the same', () => converged(cluster, members));
  }

  /** Checks the final state, and all that clients saw. */
  #check(): Searched {
    const machines = this.#cluster.running.map(({ machine }) => machine);
    const [machine] = machines;
    if (machine === undefined || new Set(machines.map(contentHash)).size > 1) {
      throw new AccountWrong('nodes with the same entries differ in state');
    }
    const violations = machines.flatMap((each) => each.violations());
    if (violations.length > 0) throw new AccountWrong(violations.join('; '));
    for (const oracle of [this.#history, this.#audit, this.#replay]) oracle.finish(machine);
    const topics = new Map(this.#workTopics.map(({ name, settings }) => [name, settings]));
    const { steppedMs } = this.#audit;
    const { searched, violation } = searchLeases(this.#calls.requests(), topics, { steppedMs });
    if (violation !== undefined) throw new AccountWrong(violation);
    return searched;
  }

  #report(searched: Searched): Report {
    const { ids, world, safety } = this.#cluster;
    return {
      seed: this.#seed,
      families: this.#families,
      injections: this.#faults.drawn.length,
      nodes: ids.length,
      simulatedMs: world.now(),
      events: world.events,
      calls: this.#callCount,
      acked: this.#history.acked,
      popped: this.#history.popped,
      empty: this.#history.empty,
      reads: this.#reads.served,
      committed: safety.committed,
      faults: Object.fromEntries(this.#faults.counts),
      changes: Object.fromEntries(this.#nemesis.members.counts),
      seen: Object.fromEntries(this.#coverage.counts),
      searched,
      traceHash: world.traceHash,
    };
  }
}

/** Starts what runs beside Raft in a real node, too: the leader proposes what is due, and compares states. */
function startBackgroundTasks({ node, machine, process }: Boot, fail: Cluster['fail']): void {
  new DueKeeper({ group: node, queue: machine, timers: process.timers }).start();
  new StateComparer({
    group: node,
    admin: node.admin,
    queue: machine,
    onOdd: fail,
    onDoubt: (others) => fail(new AccountWrong(`nodes ${others.join()} have other states`)),
  }).start();
}
