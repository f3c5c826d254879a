import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { sqsActions } from '../src/actions/sqs-actions.ts';
import { type TestNode, startNode } from './support/test-node.ts';
import { TestQueue, text } from './support/test-queue.ts';

let node: TestNode;

beforeAll(async () => {
  node = await startNode();
});

afterAll(() => node[Symbol.asyncDispose]());

const AWKWARD: readonly unknown[] = [null, '', '\uD800\0', 'é'.repeat(70_000), -1, 2 ** 40, [], {}];

/** Yields copies of a value in which one part, or one key of a map, is awkward. */
function* variantsOf(value: unknown): Generator {
  yield* AWKWARD;
  if (Array.isArray(value)) for (const item of variantsOf(value[0])) yield [item];
  else if (typeof value === 'object' && value !== null) {
    for (const [name, field] of Object.entries(value))
      for (const variant of variantsOf(field)) yield { ...value, [name]: variant };
    const first: unknown = Object.values(value)[0];
    for (const name of ['', '\uDC00', '__proto__']) yield { ...value, [name]: first };
  }
}

/** Creates queues, and returns a valid request for each action. */
async function validRequests(): Promise<Record<string, object>> {
  const dead = await TestQueue.create(node, { FifoQueue: 'true' });
  const queue = await TestQueue.create(node, { FifoQueue: 'true', ...dead.redriveAfter(9) });
  const ids = { MessageGroupId: 'g', MessageDeduplicationId: 'd' };
  await queue.send('x', ids);
  const { ReceiptHandle } = await queue.one();
  const at = { QueueUrl: queue.url };
  const Attributes = {
    DelaySeconds: '0',
    KmsMasterKeyId: 'k',
    Policy: '{}',
    ...dead.redriveAfter(9),
  };
  const message = {
    MessageBody: 'x',
    DelaySeconds: 0,
    MessageAttributes: { a: text('1', 'Number') },
    MessageSystemAttributes: { AWSTraceHeader: text('t') },
    ...ids,
  };
  const change = { ReceiptHandle, VisibilityTimeout: 5 };
  const page = { MaxResults: 1, NextToken: '' };
  const move = { SourceArn: dead.arn, DestinationArn: queue.arn, MaxNumberOfMessagesPerSecond: 1 };
  return {
    AddPermission: { ...at, Label: 'a', AWSAccountIds: ['111122223333'], Actions: ['*'] },
    CancelMessageMoveTask: await node.sqs('StartMessageMoveTask', move),
    ChangeMessageVisibility: { ...at, ...change },
    ChangeMessageVisibilityBatch: { ...at, Entries: [{ Id: 'a', ...change }] },
    CreateQueue: { QueueName: 'created', Attributes: { DelaySeconds: '1' }, tags: { a: 'b' } },
    DeleteMessage: { ...at, ReceiptHandle },
    DeleteMessageBatch: { ...at, Entries: [{ Id: 'a', ReceiptHandle }] },
    DeleteQueue: at,
    GetQueueAttributes: { ...at, AttributeNames: ['All'] },
    GetQueueUrl: { QueueName: queue.name },
    ListDeadLetterSourceQueues: { QueueUrl: dead.url, ...page },
    ListMessageMoveTasks: { SourceArn: dead.arn, MaxResults: 1 },
    ListQueueTags: at,
    ListQueues: { QueueNamePrefix: 'q', ...page },
    PurgeQueue: at,
    ReceiveMessage: {
      ...at,
      MessageAttributeNames: ['a'],
      MaxNumberOfMessages: 1,
      VisibilityTimeout: 1,
      WaitTimeSeconds: 0,
      ReceiveRequestAttemptId: 'a',
    },
    RemovePermission: { ...at, Label: 'a' },
    SendMessage: { ...at, ...message },
    SendMessageBatch: { ...at, Entries: [{ Id: 'a', ...message }] },
    SetQueueAttributes: { ...at, Attributes },
    StartMessageMoveTask: move,
    TagQueue: { ...at, Tags: { a: 'b' } },
    UntagQueue: { ...at, TagKeys: ['a'] },
  };
}

const stateOf = ({ queue }: TestNode): string =>
  JSON.stringify(queue.topics().map((name) => [queue.topic(name), queue.stats(name)]));

describe('a request with one awkward value', () => {
  it('succeeds, or gets a short AWS error and changes nothing', async () => {
    const requests = await validRequests();
    expect(Object.keys(requests)).toEqual(Object.keys(sqsActions));
    const problems: string[] = [];
    for (const [action, valid] of Object.entries(requests)) {
      for (const input of variantsOf(valid)) {
        const before = stateOf(node);
        const { status, code, text: body } = await node.json(action, input as object);
        const isClean = status < 500 && code !== undefined && body.length < 4096;
        if (status !== 200 && !(isClean && stateOf(node) === before))
          problems.push(`${action} ${JSON.stringify(input).slice(0, 300)}: ${body.slice(0, 200)}`);
      }
    }
    expect(problems).toEqual([]);
  }, 60_000);
});

it('refuses a long poll that would keep a large request in memory', async () => {
  const queue = await TestQueue.create(node);
  const MessageAttributeNames = ['x'.repeat(40_000)];
  await expect(queue.receive({ MessageAttributeNames })).rejects.toThrow(/at most 32768 bytes/);
});
