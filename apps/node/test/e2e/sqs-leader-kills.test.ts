// Kills leaders while Celery and FIFO consumers work through HAProxy. See docs/internals/testing.md.
import { setTimeout as delay } from 'node:timers/promises';
import {
  CreateQueueCommand,
  DeleteMessageBatchCommand,
  ReceiveMessageCommand,
  SendMessageCommand,
  type SQSClient,
} from '@aws-sdk/client-sqs';
import { describe, expect, it } from '@jest/globals';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { installedProxies, RunningProxy } from '../support/proxy.ts';
import { CeleryApp, connectSqs, hasCelery, untilEmpty } from '../support/sqs-clients.ts';

const KILLS = Number(process.env['RRMQ_SQS_KILLS'] ?? 20);
const GROUPS = 4;
const CONSUMERS = 2;
/** Pause between a producer's requests and after an error, which bounds the load. */
const PAUSE_MS = 40;

/** The progress of one message group. Its messages are numbered from 0. */
interface Group {
  acknowledged: number;
  /** The ID of each message, in the order of the first deliveries. */
  readonly ids: (string | undefined)[];
  /** Messages below this number have been deleted. */
  deleted: number;
}

/** Producers and consumers of a FIFO queue that record every violation of order. */
class FifoLoad implements AsyncDisposable {
  readonly groups = Array.from({ length: GROUPS }, (): Group => ({
    acknowledged: 0,
    ids: [],
    deleted: 0,
  }));
  readonly violations: string[] = [];
  readonly #sqs: SQSClient;
  readonly #queue: { readonly QueueUrl: string | undefined };
  readonly #loops: Promise<void>[];
  readonly #unconfirmed = new Set<Group>();
  #isSending = true;
  #isRunning = true;

  constructor(sqs: SQSClient, QueueUrl: string | undefined) {
    this.#sqs = sqs;
    this.#queue = { QueueUrl };
    this.#loops = [
      ...this.groups.map(async (group, index) =>
        this.#repeat(async () => this.#send(group, index)),
      ),
      ...Array.from({ length: CONSUMERS }, async () => this.#repeat(async () => this.#consume())),
    ];
  }

  get delivered(): number {
    return this.groups.reduce((sum, { ids }) => sum + ids.length, 0);
  }

  /** Stops the producers once their last messages are acknowledged. */
  async stopSending(): Promise<void> {
    this.#isSending = false;
    await until('all sends are acknowledged', () => this.#unconfirmed.size === 0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#loops);
    this.#sqs.destroy();
  }

  async #repeat(step: () => Promise<void>): Promise<void> {
    while (this.#isRunning) await step().catch(async () => delay(PAUSE_MS));
  }

  /** Sends a group's next message. After an error, the next call repeats it with the same deduplication ID. */
  async #send(group: Group, index: number): Promise<void> {
    await delay(PAUSE_MS);
    if (this.#isSending) this.#unconfirmed.add(group);
    if (!this.#unconfirmed.has(group)) return;
    const MessageBody = JSON.stringify([index, group.acknowledged]);
    const ids = { MessageGroupId: String(index), MessageDeduplicationId: MessageBody };
    await this.#sqs.send(new SendMessageCommand({ ...this.#queue, ...ids, MessageBody }));
    group.acknowledged += 1;
    this.#unconfirmed.delete(group);
  }

  async #consume(): Promise<void> {
    const deletedBefore = this.groups.map(({ deleted }) => deleted);
    const { Messages = [] } = await this.#sqs.send(
      new ReceiveMessageCommand({ ...this.#queue, MaxNumberOfMessages: 10, WaitTimeSeconds: 1 }),
    );
    const positions = Messages.map(({ Body = '', MessageId }) => {
      const [index, number] = JSON.parse(Body) as [number, number];
      const group = this.groups[index] as Group;
      if (number === group.ids.length) group.ids.push(MessageId);
      if (number >= group.ids.length) this.violations.push(`${Body} overtook an earlier message`);
      else if (group.ids[number] !== MessageId) this.violations.push(`${Body} was stored twice`);
      if (number < (deletedBefore[index] ?? 0))
        this.violations.push(`${Body} was delivered after it or a later message was deleted`);
      return { group, number };
    });
    if (Messages.length === 0) return;
    const Entries = Messages.map(({ ReceiptHandle }, at) => ({ Id: String(at), ReceiptHandle }));
    const { Failed = [] } = await this.#sqs.send(
      new DeleteMessageBatchCommand({ ...this.#queue, Entries }),
    );
    if (Failed.length > 0) return;
    for (const { group, number } of positions) group.deleted = Math.max(group.deleted, number + 1);
  }
}

const canRun = hasCelery() && installedProxies().includes('haproxy');

(canRun ? describe : describe.skip)('Celery and FIFO consumers', () => {
  it(`lose no message and keep order through ${KILLS} leader kills`, async () => {
    await using cluster = await TestCluster.start(3, ['--no-require-tokens']);
    await using proxy = await RunningProxy.start('haproxy', cluster.urls);
    const sqs = connectSqs(proxy.origin);
    const Attributes = { FifoQueue: 'true', VisibilityTimeout: '2' };
    const { QueueUrl } = await sqs.send(
      new CreateQueueCommand({ QueueName: 'steps.fifo', Attributes }),
    );
    await using celery = new CeleryApp(proxy.origin);
    await using fifo = new FifoLoad(sqs, QueueUrl);
    const makeProgress = async () => {
      const wanted = fifo.delivered + 20;
      await celery.finishMore(5);
      await until('FIFO deliveries', () => fifo.delivered >= wanted || fifo.violations[0]);
    };

    for (let kill = 0; kill < KILLS; kill++) {
      await makeProgress();
      const { index } = await cluster.leader();
      await cluster.node(index).kill();
      await cluster.startAll([index]);
      await cluster.settledRole(index);
    }
    await makeProgress();

    await Promise.all([celery.finishAll(), fifo.stopSending()]);
    await untilEmpty(proxy.origin, 'steps.fifo');
    expect(fifo.violations).toEqual([]);
    expect(fifo.groups.map(({ ids }) => ids.length)).toEqual(
      fifo.groups.map(({ acknowledged }) => acknowledged),
    );
    const tasks = celery.tasks('acknowledged').size;
    console.log(`${KILLS} kills, ${tasks} Celery tasks, ${fifo.delivered} FIFO messages`);
  });
});
