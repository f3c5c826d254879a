import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type TestNode, startNode } from './support/test-node.ts';
import { TestQueue, bodies, errorOf, text } from './support/test-queue.ts';

let node: TestNode;

beforeAll(async () => {
  node = await startNode();
});

afterAll(() => node[Symbol.asyncDispose]());

const create = (attributes = {}): Promise<TestQueue> => TestQueue.create(node, attributes);

describe('a queue', () => {
  it('has the default attributes of AWS', async () => {
    const queue = await create({ FifoQueue: 'true' });
    const created = String(Math.floor(node.nowMs / 1000));
    expect(await queue.attributes()).toEqual({
      QueueArn: queue.arn,
      ApproximateNumberOfMessages: '0',
      ApproximateNumberOfMessagesNotVisible: '0',
      ApproximateNumberOfMessagesDelayed: '0',
      CreatedTimestamp: created,
      LastModifiedTimestamp: created,
      VisibilityTimeout: '30',
      MaximumMessageSize: '1048576',
      MessageRetentionPeriod: '345600',
      DelaySeconds: '0',
      ReceiveMessageWaitTimeSeconds: '0',
      SqsManagedSseEnabled: 'true',
      FifoQueue: 'true',
      ContentBasedDeduplication: 'false',
      DeduplicationScope: 'queue',
      FifoThroughputLimit: 'perQueue',
    });
  });

  it('can be created again, unless an attribute differs', async () => {
    const input = { QueueName: 'again', Attributes: { DelaySeconds: '1', Policy: '{ "a": 1 }' } };
    const results = await Promise.all([1, 2, 3].map(() => node.sqs('CreateQueue', input)));
    expect(new Set(results.map(({ QueueUrl }) => QueueUrl)).size).toBe(1);
    expect(
      await errorOf(node, 'CreateQueue', { ...input, Attributes: { DelaySeconds: '2' } }),
    ).toBe(
      'QueueAlreadyExists: A queue already exists with the same name and a different value for attribute DelaySeconds',
    );
  });

  it.each([
    ['a b', {}],
    ['x'.repeat(81), {}],
    ['plain.fifo', {}],
    ['plain', { FifoQueue: 'true' }],
  ])('cannot be named %j with %j', async (QueueName, Attributes) => {
    expect(await errorOf(node, 'CreateQueue', { QueueName, Attributes })).toMatch(
      /^InvalidParameterValue/,
    );
  });

  it('keeps every one of several concurrent changes', async () => {
    const queue = await create();
    const wanted = {
      VisibilityTimeout: '0',
      DelaySeconds: '900',
      MessageRetentionPeriod: '60',
      SqsManagedSseEnabled: 'false',
      RedriveAllowPolicy: '{"redrivePermission":"denyAll"}',
    };
    await Promise.all(
      Object.entries(wanted).map(([name, value]) =>
        queue.call('SetQueueAttributes', { Attributes: { [name]: value } }),
      ),
    );
    expect(await queue.attributes()).toMatchObject(wanted);
  });

  it.each([
    [
      { VisibilityTimeout: '43201' },
      'InvalidAttributeValue: Invalid value for the parameter VisibilityTimeout.',
    ],
    [{ Policy: '[]' }, 'InvalidAttributeValue'],
    [{ Policy: `{"a":${'['.repeat(30_000)}${']'.repeat(30_000)}}` }, 'InvalidAttributeValue'],
    [{ FifoQueue: 'false' }, 'InvalidAttributeName: Unknown Attribute FifoQueue.'],
    [{ DeduplicationScope: 'queue' }, 'only when FifoQueue is set to true'],
    [{ constructor: '1' }, 'Unknown Attribute constructor.'],
    [{ KmsMasterKeyId: 'key', SqsManagedSseEnabled: 'true' }, 'does not encrypt messages'],
    [{ RedrivePolicy: '{"maxReceiveCount":1}' }, 'mandatory attribute: deadLetterTargetArn'],
    [{ RedriveAllowPolicy: '{"redrivePermission":"byQueue"}' }, 'sourceQueueArns must list'],
  ])('rejects invalid attributes and changes nothing (%#)', async (given, error) => {
    const queue = await create();
    const before = await queue.attributes();
    const Attributes = { DelaySeconds: '5', ...given };
    expect(await queue.error('SetQueueAttributes', { Attributes })).toContain(error);
    expect(await queue.attributes()).toEqual(before);
  });

  it('keeps its shared rates when its attributes change, and cannot be deleted while it owns them', async () => {
    const [owner, sharer] = [await create(), await create()];
    const rate = [{ limit: 10, periodMs: 1000, burst: 1, unit: 'tokens', defaultCost: 2 }];
    const pairs = [
      [owner, { rate }],
      [sharer, { rateFrom: owner.name }],
    ] as const;
    for (const [queue, settings] of pairs) {
      await node.v1('PATCH', `/topics/${queue.name}`, settings);
      await queue.call('SetQueueAttributes', { Attributes: { VisibilityTimeout: '7' } });
      await queue.call('TagQueue', { Tags: { team: 'shop' } });
      expect(await node.v1('GET', `/topics/${queue.name}`)).toMatchObject({
        settings: { ...settings, leaseMs: 7000 },
      });
    }
    expect(await owner.error('DeleteQueue')).toMatch(/^InvalidParameterValue.*rateFrom/);
  });

  it('is listed in pages by name, without topics whose names SQS forbids', async () => {
    for (const name of ['page-c', 'page-a', 'page-b', 'page-a.b'])
      await node.v1('PUT', `/topics/${name}`, {});
    const urls = (...names: string[]) => names.map((name) => new TestQueue(node, name).url);
    const input = { QueueNamePrefix: 'page-', MaxResults: 2 };
    const { QueueUrls, NextToken } = await node.sqs('ListQueues', input);
    expect(QueueUrls).toEqual(urls('page-a', 'page-b'));
    expect(await node.sqs('ListQueues', { ...input, NextToken })).toEqual({
      QueueUrls: urls('page-c'),
    });
    expect(await new TestQueue(node, 'page-a.b').error('DeleteQueue')).toContain(
      'NonExistentQueue',
    );
  });

  it('can be purged and deleted', async () => {
    const queue = await create();
    for (const DelaySeconds of [0, 0, 9]) await queue.send('x', { DelaySeconds });
    await queue.one();
    expect(await queue.counts()).toEqual([1, 1, 1]);
    await queue.call('PurgeQueue');
    expect(await queue.counts()).toEqual([0, 0, 0]);
    await queue.call('DeleteQueue');
    expect(await queue.error('ReceiveMessage')).toContain('NonExistentQueue');
  });

  it('keeps tags apart from the attributes that are stored in tags', async () => {
    const queue = await create({ ReceiveMessageWaitTimeSeconds: '5' });
    await queue.call('TagQueue', { Tags: { team: 'a', Team: '', old: 'b' } });
    await queue.call('UntagQueue', { TagKeys: ['old', 'absent'] });
    expect(await queue.call('ListQueueTags')).toEqual({ Tags: { team: 'a', Team: '' } });
    expect(await queue.error('TagQueue', { Tags: { 'aws:sqs:Policy': 'x' } })).toContain(
      'reserved',
    );
    const Tags = Object.fromEntries(Array.from({ length: 49 }, (_, i) => [i, '']));
    expect(await queue.error('TagQueue', { Tags })).toContain('Too many tags');
  });

  it('stores permissions as statements of its policy', async () => {
    const queue = await create();
    const input = { Label: 'friend', AWSAccountIds: ['111122223333'], Actions: ['SendMessage'] };
    await queue.call('AddPermission', input);
    expect(JSON.parse((await queue.attributes())['Policy'] ?? '')).toMatchObject({
      Statement: [
        {
          Sid: 'friend',
          Principal: { AWS: 'arn:aws:iam::111122223333:root' },
          Action: 'SQS:SendMessage',
        },
      ],
    });
    expect(await queue.error('AddPermission', input)).toContain('Already exists.');
    await queue.call('RemovePermission', input);
    expect(await queue.attributes('Policy')).toEqual({});
    expect(await queue.error('RemovePermission', input)).toContain("can't find label.");
  });
});

/** Sends messages to a queue that allows one receive, and lets that receive fail. */
async function fail(queue: TestQueue, ...texts: string[]): Promise<void> {
  for (const body of texts) await queue.send(body);
  await queue.receive({ VisibilityTimeout: 0 });
}

describe('a dead-letter queue', () => {
  it('gets a message with its ID, attributes, receive count and source', async () => {
    const dead = await create();
    const queue = await create(dead.redriveAfter('2'));
    const MessageAttributes = { n: text('1', 'Number') };
    const { MessageId } = await queue.send('x', { MessageAttributes });
    const { Attributes } = await queue.one();
    await node.advance(30_000);
    await queue.one();
    await node.advance(30_000);
    expect(await dead.one()).toMatchObject({
      MessageId,
      MessageAttributes,
      Attributes: {
        ...Attributes,
        ApproximateReceiveCount: '3',
        DeadLetterQueueSourceArn: queue.arn,
      },
    });
  });

  it('lists a source until its redrive policy is removed', async () => {
    const dead = await create();
    const queue = await create(dead.redriveAfter('1'));
    expect(await queue.attributes('RedrivePolicy')).toEqual(dead.redriveAfter(1));
    expect(await dead.call('ListDeadLetterSourceQueues')).toEqual({ queueUrls: [queue.url] });
    await queue.call('SetQueueAttributes', { Attributes: { RedrivePolicy: '' } });
    expect(await dead.call('ListDeadLetterSourceQueues')).toEqual({ queueUrls: [] });
    await fail(queue, 'x');
    expect(await queue.counts()).toEqual([1, 0, 0]);
  });

  it('must exist, have the same type and allow the source', async () => {
    const [queue, other] = [await create(), await create()];
    const allowed = { redrivePermission: 'byQueue', sourceQueueArns: [other.arn] };
    const selective = await create({ RedriveAllowPolicy: JSON.stringify(allowed) });
    const set = (dead: TestQueue, count = 1) =>
      queue.error('SetQueueAttributes', { Attributes: dead.redriveAfter(count) });
    expect(await set(new TestQueue(node, 'absent'))).toContain('does not exist');
    expect(await set(await create({ FifoQueue: 'true' }))).toContain('same type');
    expect(await set(other, 1001)).toContain('Invalid value for maxReceiveCount: 1001');
    expect(await set(selective)).toContain('is not allowed');
    await other.call('SetQueueAttributes', { Attributes: selective.redriveAfter(1) });
  });
});

describe('a move task', () => {
  it('returns each message to its own source', async () => {
    const dead = await create();
    const [one, two] = [await create(dead.redriveAfter(1)), await create(dead.redriveAfter(1))];
    await fail(one, 'one');
    await fail(two, 'two');
    await node.sqs('StartMessageMoveTask', { SourceArn: dead.arn });
    await node.advance(1);
    expect(await one.receive()).toMatchObject([
      { Body: 'one', Attributes: { ApproximateReceiveCount: '1' } },
    ]);
    expect(bodies(await two.receive())).toEqual(['two']);
    expect(await node.sqs('ListMessageMoveTasks', { SourceArn: dead.arn })).toMatchObject({
      Results: [{ Status: 'COMPLETED', ApproximateNumberOfMessagesMoved: 2 }],
    });
  });

  it('keeps the ID of each message', async () => {
    const dead = await create();
    const source = await create(dead.redriveAfter(1));
    await fail(source, 'a');
    const { MessageId } = await dead.one({ VisibilityTimeout: 0 });
    await node.advance(1);
    await node.sqs('StartMessageMoveTask', { SourceArn: dead.arn });
    await node.advance(1);
    expect(await source.one()).toMatchObject({ MessageId, Body: 'a' });
  });

  it('keeps to its rate, runs alone and can be cancelled', async () => {
    const [dead, target] = [await create(), await create()];
    const input = {
      SourceArn: dead.arn,
      DestinationArn: target.arn,
      MaxNumberOfMessagesPerSecond: 1,
    };
    expect(await errorOf(node, 'StartMessageMoveTask', input)).toContain('as a Dead Letter Queue');
    await fail(await create(dead.redriveAfter(1)), 'a', 'b', 'c');
    const handle = await node.sqs('StartMessageMoveTask', input);
    await node.advance(1);
    expect(await errorOf(node, 'StartMessageMoveTask', input)).toContain('already a task running');
    expect(await node.sqs('ListMessageMoveTasks', input)).toMatchObject({
      Results: [{ ...input, ...handle, Status: 'RUNNING', ApproximateNumberOfMessagesToMove: 3 }],
    });
    expect(await node.sqs('CancelMessageMoveTask', handle)).toEqual({
      ApproximateNumberOfMessagesMoved: 1,
    });
    await node.advance(5000);
    expect(bodies(await target.receive())).toEqual(['a']);
    expect(await errorOf(node, 'CancelMessageMoveTask', handle)).toContain('Only active tasks');
    expect(await errorOf(node, 'CancelMessageMoveTask', { TaskHandle: 'x' })).toContain(
      'TaskHandle is invalid',
    );
  });
});
