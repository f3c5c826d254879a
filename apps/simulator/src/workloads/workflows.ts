import { has } from '@rrmq/contract/features';
import { SimRandom } from '@rrmq/raft/testing';
import { BACKLOG_TOPIC, BacklogProducer, backlogSettings } from '../clients/backlog-producer.ts';
import { BudgetTuner } from '../clients/budget-tuner.ts';
import { Canceller } from '../clients/canceller.ts';
import { Consumer } from '../clients/consumer.ts';
import { MessageEditor } from '../clients/message-editor.ts';
import { WorkflowAdmin } from '../clients/workflow-admin.ts';
import {
  WORKFLOW_TOPICS,
  withKeyPriorities,
  workflowSettings,
} from '../clients/workflow-topics.ts';
import { createTopic, waitFor } from '../recovery.ts';
import type { Workload, WorkloadCounts, WorkloadWorld } from './workload.ts';

const CONSUMERS = ['consumer-1', 'consumer-2'];
/** Maximum delay between a consumer's requests. It is short enough for consumers to hit the rate and concurrency limits. */
const CONSUMER_THINK_MS = 300;

const PREFETCH_CHANCE = 0.4;

/** Fraction of seeds that include a client that cancels messages. */
const CANCELLER_CHANCE = 0.2;

/** Fraction of seeds that run with a small budget per entry. */
const SMALL_BUDGET_CHANCE = 0.4;

/** Fraction of seeds that build up a backlog of keyed messages in an additional topic. */
const BACKLOG_CHANCE = 0.3;
const BACKLOG_RECEIVED_MAX = 70;

/**
 * Minimum number of entries to commit after the faults stop. These entries expose any node that restarted with an
 * incorrect state.
 */
const ENTRIES_AFTER_MIN = 10;

/**
 * A workload in which clients change messages, consume under rate and concurrency limits, and manage schedules and
 * subscriptions. The log is audited, but linearizability is not checked.
 */
export class Workflows implements Workload {
  readonly settleMs = 0;
  readonly #world: WorkloadWorld;

  constructor(world: WorkloadWorld) {
    this.#world = world;
  }

  async start(): Promise<void> {
    const { cluster, addClient } = this.#world;
    const random = cluster.random.fork();
    const topics = WORKFLOW_TOPICS.map((name) => ({ name }));
    cluster.startAll();
    for (const topic of WORKFLOW_TOPICS) {
      const settings = workflowSettings(random);
      await createTopic(cluster, { kind: 'create-topic', topic, settings });
    }
    await waitFor(
      cluster,
      'a leader that has applied the new topics',
      () => cluster.leader?.machine.topicCount !== 0,
    );
    const view = cluster.leader?.machine;
    if (view !== undefined) new WorkflowAdmin(addClient('admin')).start(view);
    new MessageEditor(addClient('author')).start();
    for (const name of CONSUMERS) {
      const consumer = new Consumer(addClient(name), topics, CONSUMER_THINK_MS);
      consumer.prefetchChance = PREFETCH_CHANCE;
      consumer.start();
    }
    if (random.chance(CANCELLER_CHANCE)) new Canceller(addClient('canceller'), topics).start();
    if (random.chance(SMALL_BUDGET_CHANCE)) new BudgetTuner(addClient('tuner')).start();
    await this.#startBacklog();
  }

  async #startBacklog(): Promise<void> {
    const { seed, cluster, addClient } = this.#world;
    const random = new SimRandom(seed ^ 0xbacd44);
    if (!random.chance(BACKLOG_CHANCE)) return;
    const topics = [{ name: BACKLOG_TOPIC }];
    const settings = backlogSettings(random);
    const isByPriority = seed % 2 === 0 && has(cluster.leader?.machine ?? 0, 'keyPriorities');
    await createTopic(cluster, {
      kind: 'create-topic',
      topic: BACKLOG_TOPIC,
      settings: isByPriority ? withKeyPriorities(settings) : settings,
    });
    new BacklogProducer(addClient('bulk')).start();
    const consumer = new Consumer(addClient('bulk-consumer'), topics, CONSUMER_THINK_MS);
    consumer.receivedMax = BACKLOG_RECEIVED_MAX;
    consumer.start();
    if (random.chance(0.5)) new Canceller(addClient('bulk-canceller'), topics).start();
  }

  async waitUntilServing(): Promise<void> {
    const { cluster } = this.#world;
    const committedMin = cluster.safety.committed + ENTRIES_AFTER_MIN;
    await waitFor(
      cluster,
      'new entries to be committed',
      () => cluster.safety.committed >= committedMin,
    );
  }

  /** Waits for overdue schedules to run. Messages are left in place so that they can be compared across nodes. */
  async drain(): Promise<void> {
    const { cluster } = this.#world;
    await waitFor(cluster, 'overdue schedules to run', () => {
      const view = cluster.leader?.machine;
      return view !== undefined && (view.schedules.nextAt ?? Infinity) > view.time - view.aheadMs;
    });
  }

  finish(): WorkloadCounts {
    const searched = { windows: 0, ok: 0, unknown: 0 };
    return { acked: 0, popped: 0, empty: 0, reads: 0, searched };
  }
}
