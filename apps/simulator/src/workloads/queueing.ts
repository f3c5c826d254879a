import type { QueueMachine } from '@rrmq/queue';
import { Canceller, hasCanceller } from '../clients/canceller.ts';
import type { Client } from '../clients/client.ts';
import { Consumer } from '../clients/consumer.ts';
import { FIFO_TOPICS, FifoClient } from '../clients/fifo-client.ts';
import { Producer } from '../clients/producer.ts';
import { QueueAdmin, churnsTopics } from '../clients/queue-admin.ts';
import { Reads } from '../clients/reads.ts';
import { type WorkTopic, workTopics } from '../clients/work-topics.ts';
import { History } from '../linearizability/fifo-history.ts';
import { Calls } from '../linearizability/lease-history.ts';
import { searchLeases } from '../linearizability/lease-monitor.ts';
import { pick } from '../random.ts';
import { createTopic, drainFifo, drainWork, waitFor } from '../recovery.ts';
import { InvariantViolated } from '../report.ts';
import { hasLongPolls } from '../seeds.ts';
import type { Workload, WorkloadCounts, WorkloadWorld } from './workload.ts';

const FIFO_CLIENTS = ['client-1', 'client-2', 'client-3', 'client-4'];
const PRODUCERS = ['producer-1', 'producer-2'];
const CONSUMERS = ['consumer-1', 'consumer-2', 'consumer-3'];
/** Further consumers for seeds with long polls. They rarely pause, so that several requests wait for the same topic. */
const POLLERS = ['poller-1', 'poller-2'];
const POLLER_THINK_MS = 100;
/** Maximum delay between the long polls that probe a deposed leader. It steps down within about 200 ms. */
const PROBE_MS = 30;
/**
 * Padding sizes to choose from. Half of the seeds use short messages. Longer messages produce log frames that span
 * several disk sectors, so a power loss can leave a frame partly written.
 */
const PADDING_BYTES = [0, 0, 500, 2_000] as const;

/** A workload in which clients publish, pop, lease and read. The history that they observe must be linearizable. */
export class Queueing implements Workload {
  readonly settleMs = 2_000;
  readonly calls = new Calls();
  readonly #world: WorkloadWorld;
  readonly #topics: readonly WorkTopic[];
  readonly #history = new History(FIFO_TOPICS);
  readonly #reads: Reads;

  constructor(world: WorkloadWorld) {
    this.#world = world;
    this.#topics = workTopics(world.seed);
    this.#reads = new Reads(world.cluster, world.coverage, world.seed);
  }

  async start(): Promise<void> {
    const { seed, cluster, addClient } = this.#world;
    const [topics, calls] = [this.#topics, this.calls];
    const paddingBytesMax = cluster.random.pick(PADDING_BYTES);
    const fifo = { cluster, history: this.#history, reads: this.#reads, paddingBytesMax };
    const pollers = hasLongPolls(seed) ? POLLERS : [];
    const clients = [
      ...FIFO_CLIENTS.map((name) => new FifoClient(addClient(name), fifo)),
      ...PRODUCERS.map((name) => new Producer(addClient(name, calls), topics)),
      ...CONSUMERS.map((name) => new Consumer(addClient(name, calls), topics)),
      ...pollers.map((name) => new Consumer(addClient(name, calls), topics, POLLER_THINK_MS)),
      new QueueAdmin(addClient('admin', calls), topics, churnsTopics(seed)),
      ...(hasCanceller(seed) ? [new Canceller(addClient('canceller', calls), topics)] : []),
    ];
    const reader = addClient('reader');
    cluster.startAll();
    for (const topic of FIFO_TOPICS) await createTopic(cluster, { kind: 'create-topic', topic });
    for (const { name: topic, settings } of topics) {
      await createTopic(cluster, { kind: 'create-topic', topic, settings });
    }
    for (const client of clients) client.start();
    this.#reads.probe(reader.random, () => reader.isStopped);
    if (hasLongPolls(seed)) this.#probeLeaders(addClient('prober', calls));
  }

  /**
   * Sends long polls without a wait while two nodes both consider themselves the leader. The consumers rarely do,
   * because they are still waiting for their earlier requests.
   */
  #probeLeaders(client: Client): void {
    if (client.isStopped) return;
    const leaders = this.#world.cluster.running.filter(({ core }) => core.role === 'leader');
    if (leaders.length > 1) {
      const topic = pick(client.random, this.#topics).name;
      client.poll({ topic, max: 1, settle: [], waitMs: 0 }, Infinity, () => undefined);
    }
    client.later(() => this.#probeLeaders(client), PROBE_MS);
  }

  async waitUntilServing(): Promise<void> {
    const history = this.#history;
    const ackedMin = history.acked + FIFO_CLIENTS.length;
    await waitFor(
      this.#world.cluster,
      'new publishes to be acknowledged',
      () => history.acked >= ackedMin,
    );
  }

  async drain(): Promise<void> {
    const { cluster } = this.#world;
    for (const topic of FIFO_TOPICS) await drainFifo(cluster, topic, this.#history);
    for (const { name } of this.#topics) await drainWork(cluster, name, this.calls);
  }

  finish(machine: QueueMachine): WorkloadCounts {
    this.#history.finish(machine);
    const topics = new Map(this.#topics.map(({ name, settings }) => [name, settings]));
    const { steppedMs } = this.#world.audit;
    const { searched, violation } = searchLeases(this.calls.requests(), topics, { steppedMs });
    if (violation !== undefined) throw new InvariantViolated(violation);
    const { acked, popped, empty } = this.#history;
    return { acked, popped, empty, reads: this.#reads.served, searched };
  }
}
