// Runs the unmodified AWS SDK for JavaScript and sqs-consumer against a follower. The SDK verifies the body digests.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  CreateQueueCommand,
  DeleteMessageCommand,
  GetQueueUrlCommand,
  type Message,
  QueueDoesNotExist,
  ReceiveMessageCommand,
  SendMessageBatchCommand,
  SendMessageCommand,
  type SQSClient,
} from '@aws-sdk/client-sqs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { Consumer, type ConsumerOptions } from 'sqs-consumer';
import {
  CLIENT_ENV,
  clientFile,
  connectSqs,
  guideCode,
  untilEmpty,
} from '../support/sqs-clients.ts';

let cluster: TestCluster;
let url: string;
let sqs: SQSClient;

beforeAll(async () => {
  cluster = await TestCluster.start(3, STEADY_LEADER);
  url = cluster.url(((await cluster.leader()).index + 1) % cluster.size);
  sqs = connectSqs(url);
});

afterAll(async () => {
  sqs.destroy();
  await cluster[Symbol.asyncDispose]();
});

async function createQueue(QueueName: string, Attributes = {}): Promise<string> {
  return (await sqs.send(new CreateQueueCommand({ QueueName, Attributes }))).QueueUrl ?? '';
}

async function receive(QueueUrl: string): Promise<Message | undefined> {
  const options = { QueueUrl, WaitTimeSeconds: 20, MessageAttributeNames: ['All'] };
  return (await sqs.send(new ReceiveMessageCommand(options))).Messages?.[0];
}

/** Runs sqs-consumer until the queue is empty. */
async function drain(queue: string, options: Partial<ConsumerOptions>): Promise<void> {
  const { QueueUrl = '' } = await sqs.send(new GetQueueUrlCommand({ QueueName: queue }));
  const consumer = Consumer.create({ sqs, queueUrl: QueueUrl, ...options });
  const errors: Error[] = [];
  consumer.on('error', (error) => errors.push(error));
  consumer.start();
  await untilEmpty(url, queue).finally(() => consumer.stop({ abort: true }));
  expect(errors.filter(({ message }) => !message.includes('aborted'))).toEqual([]);
}

describe('the AWS SDK for JavaScript', () => {
  it('sends, receives and deletes a message with typed attributes', async () => {
    const QueueUrl = await createQueue('typed');
    expect(QueueUrl).toMatch(new RegExp(`^${url}/\\d{12}/typed$`));
    const MessageAttributes = {
      amount: { DataType: 'Number', StringValue: '7' },
      scan: { DataType: 'Binary.png', BinaryValue: Uint8Array.of(0, 255) },
    };
    const Body = '"größe" 🚚\r\n';
    const { MessageId, MD5OfMessageAttributes } = await sqs.send(
      new SendMessageCommand({ QueueUrl, MessageBody: Body, MessageAttributes }),
    );
    const message = await receive(QueueUrl);
    expect(message).toMatchObject({ MessageId, Body, MessageAttributes, MD5OfMessageAttributes });
    await sqs.send(new DeleteMessageCommand({ QueueUrl, ReceiptHandle: message?.ReceiptHandle }));
    await untilEmpty(url, 'typed');
  });

  it('throws the typed error for a missing queue', async () => {
    const missing = sqs.send(new GetQueueUrlCommand({ QueueName: 'missing' }));
    await expect(missing).rejects.toBeInstanceOf(QueueDoesNotExist);
    await expect(missing).rejects.toMatchObject({
      Code: 'AWS.SimpleQueueService.NonExistentQueue',
    });
  });

  it('shares a queue with the RRMQ SDK in both directions', async () => {
    const QueueUrl = await createQueue('shared');
    await using client = connect(cluster.urls);
    await sqs.send(new SendMessageCommand({ QueueUrl, MessageBody: '{"from":"SQS"}' }));
    const [delivery] = await client.topic('shared').receive({ max: 1 });
    expect(delivery?.body).toEqual({ from: 'SQS' });
    await delivery?.ack();
    await client.topic('shared').publish({ from: 'RRMQ' });
    expect((await receive(QueueUrl))?.Body).toBe('{"from":"RRMQ"}');
  });
});

describe('sqs-consumer', () => {
  it('receives a message again after its handler fails', async () => {
    const QueueUrl = await createQueue('retried');
    await sqs.send(new SendMessageCommand({ QueueUrl, MessageBody: 'flaky' }));
    const counts: unknown[] = [];
    await drain('retried', {
      terminateVisibilityTimeout: true,
      messageSystemAttributeNames: ['ApproximateReceiveCount'],
      async handleMessage(message) {
        if (counts.push(message.Attributes?.ApproximateReceiveCount) < 3) throw new Error('Failed');
        return message;
      },
    });
    expect(counts).toEqual(['1', '2', '3']);
  });

  it('handles a FIFO group in order and in full batches, without duplicates', async () => {
    const QueueUrl = await createQueue('steps.fifo', {
      FifoQueue: 'true',
      ContentBasedDeduplication: 'true',
    });
    const batches = ['a', 'b'].map((name) => Array.from({ length: 10 }, (_, at) => name + at));
    for (const batch of [...batches, ...batches]) {
      const Entries = batch.map((Id) => ({ Id, MessageBody: Id, MessageGroupId: 'one' }));
      await sqs.send(new SendMessageBatchCommand({ QueueUrl, Entries }));
    }
    const handled: unknown[] = [];
    await drain('steps.fifo', {
      batchSize: 10,
      suppressFifoWarning: true,
      async handleMessageBatch(messages) {
        handled.push(messages.map(({ Body }) => Body));
        return messages;
      },
    });
    expect(handled).toEqual(batches);
  });

  it("runs the guide's program", async () => {
    const args = ['--input-type=module', '--eval', guideCode('js', url)];
    const child = spawn(process.execPath, args, { cwd: clientFile('.'), env: CLIENT_ENV });
    const exited = once(child, 'exit');
    let output = '';
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => (output += text));
    try {
      await until('a message', () => output.includes('Received') || (child.exitCode ?? undefined));
      expect(output).toContain('Received order 42\n');
      await untilEmpty(url, 'orders');
    } finally {
      child.kill('SIGKILL');
      await exited;
    }
  });
});
