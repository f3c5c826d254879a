import { SNS } from '@aws-sdk/client-sns';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { defaultTopicSettings } from '@rrmq/queue';
import { type TestNode, startNode } from './support/test-node.ts';
import { TestQueue, bodies, text } from './support/test-queue.ts';

process.env['AWS_EC2_METADATA_DISABLED'] = 'true';

const DUMMY = { accessKeyId: 'test', secretAccessKey: 'test' };
const RAW = { RawMessageDelivery: 'true' };

const onBody = (FilterPolicy: string) => ({ FilterPolicyScope: 'MessageBody', FilterPolicy });

const clientOf = ({ url }: TestNode, credentials = DUMMY): SNS =>
  new SNS({ endpoint: url, region: 'us-east-1', credentials, maxAttempts: 1 });

/** Returns `code: message` for a call that must fail. */
const failureOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'no error',
    (error: { Error?: { Code: string }; message: string }) =>
      `${error.Error?.Code}: ${error.message}`,
  );

let node: TestNode;
let sns: SNS;
let created = 0;

beforeAll(async () => {
  node = await startNode();
  sns = clientOf(node);
});
afterAll(async () => {
  sns.destroy();
  await node[Symbol.asyncDispose]();
});

async function createTopic(Attributes: Record<string, string> = {}): Promise<string> {
  created += 1;
  const Name = `topic-${created}${Attributes['FifoTopic'] === 'true' ? '.fifo' : ''}`;
  return (await sns.createTopic({ Name, Attributes })).TopicArn ?? '';
}

async function subscribe(TopicArn: string, Attributes = {}, queueAttributes = {}) {
  const queue = await TestQueue.create(node, queueAttributes);
  const given = { TopicArn, Protocol: 'sqs', Endpoint: queue.arn, Attributes };
  return { queue, SubscriptionArn: (await sns.subscribe(given)).SubscriptionArn ?? '' };
}

describe('topics', () => {
  it('can share a name with a queue, and can be created and deleted repeatedly', async () => {
    const queue = await TestQueue.create(node);
    const given = { Name: queue.name, Attributes: { DisplayName: 'Orders' } };
    const { TopicArn } = await sns.createTopic(given);
    expect(TopicArn).toBe(`arn:aws:sns:us-east-1:000000000000:${queue.name}`);
    expect(await sns.createTopic(given)).toMatchObject({ TopicArn });
    expect(
      await failureOf(sns.createTopic({ ...given, Attributes: { DisplayName: 'B' } })),
    ).toMatch(/^InvalidParameter: .*already exists/);
    expect((await sns.listTopics()).Topics).toContainEqual({ TopicArn });
    await sns.deleteTopic({ TopicArn });
    await sns.deleteTopic({ TopicArn });
    expect(await failureOf(sns.publish({ TopicArn, Message: 'x' }))).toBe(
      'NotFound: Topic does not exist',
    );
    expect(await queue.counts()).toEqual([0, 0, 0]);
  });

  it('store attributes and tags', async () => {
    const TopicArn = await createTopic();
    const ResourceArn = TopicArn;
    await sns.setTopicAttributes({
      TopicArn,
      AttributeName: 'Policy',
      AttributeValue: '{"a":"<&>"}',
    });
    const Tags = ['a', 'b'].map((Key) => ({ Key, Value: Key.toUpperCase() }));
    await sns.tagResource({ ResourceArn, Tags });
    await sns.untagResource({ ResourceArn, TagKeys: ['a', 'aws:sns:attribute:Policy'] });
    expect((await sns.listTagsForResource({ ResourceArn })).Tags).toEqual(Tags.slice(1));
    expect((await sns.getTopicAttributes({ TopicArn })).Attributes).toMatchObject({
      TopicArn,
      Policy: '{"a":"<&>"}',
      SubscriptionsConfirmed: '0',
    });
  });

  it('refuse tags and attributes that would be lost, with the error codes of SNS', async () => {
    const [Name, tag] = ['tagged', { Key: 'a', Value: '1' }];
    const { TopicArn: ResourceArn } = await sns.createTopic({ Name, Tags: [tag] });
    const many = Array.from({ length: 50 }, (_, n) => ({ Key: `k${n}`, Value: '' }));
    const missing = { ResourceArn: `${ResourceArn}-missing` };
    const calls: [() => Promise<unknown>, string][] = [
      [() => sns.createTopic({ Name, Tags: [tag] }), 'no error'],
      [() => sns.createTopic({ Name }), 'no error'],
      [() => sns.createTopic({ Name, Tags: [{ ...tag, Value: '2' }] }), 'InvalidParameter:'],
      [() => sns.tagResource({ ResourceArn, Tags: [tag, tag] }), 'InvalidParameter:'],
      [() => sns.tagResource({ ResourceArn, Tags: many }), 'TagLimitExceeded:'],
      [() => sns.tagResource({ ...missing, Tags: [tag] }), 'ResourceNotFound:'],
      [() => sns.untagResource({ ...missing, TagKeys: ['a'] }), 'ResourceNotFound:'],
      [() => sns.listTagsForResource(missing), 'ResourceNotFound:'],
      [() => createTopic({ ContentBasedDeduplication: 'true' }), 'Only a FIFO topic'],
      [() => createTopic({ ContentBasedDeduplication: 'false' }), 'no error'],
    ];
    for (const [call, outcome] of calls) expect(await failureOf(call())).toContain(outcome);
  });

  it('are listed in pages of 100', async () => {
    await Promise.all(Array.from({ length: 101 }, () => createTopic()));
    const first = await sns.listTopics();
    const second = await sns.listTopics({ NextToken: first.NextToken });
    const all = new Set(
      [first, second].flatMap(({ Topics = [] }) => Topics).map(({ TopicArn }) => TopicArn),
    );
    expect([first.Topics?.length, second.NextToken]).toEqual([100, undefined]);
    expect(all.size).toBe(node.queue.topics().filter((name) => name.startsWith('sns:')).length);
  });
});

describe('delivery', () => {
  const MessageAttributes = {
    kind: { DataType: 'String', StringValue: 'paid' },
    cents: { DataType: 'Number', StringValue: '12' },
    digest: { DataType: 'Binary', BinaryValue: Uint8Array.of(0, 255) },
  };

  it('gives each subscriber the format that it had at the time of the publish', async () => {
    const TopicArn = await createTopic();
    const [raw, wrapped] = [await subscribe(TopicArn, RAW), await subscribe(TopicArn)];
    const Message = '{"id": 9007199254740993, "note": "é <b>"}';
    const { MessageId } = await sns.publish({
      TopicArn,
      Message,
      Subject: 'Hi',
      MessageAttributes,
    });
    await sns.deleteTopic({ TopicArn });

    expect(await raw.queue.one()).toMatchObject({
      Body: Message,
      MessageAttributes: { kind: text('paid'), digest: { BinaryValue: 'AP8=' } },
    });
    const received = await wrapped.queue.one();
    expect(received.MessageAttributes).toBeUndefined();
    expect(JSON.parse(received.Body)).toEqual({
      Type: 'Notification',
      MessageId,
      TopicArn,
      Subject: 'Hi',
      Message,
      Timestamp: expect.stringMatching(/^\d{4}-.*Z$/),
      MessageAttributes: {
        kind: { Type: 'String', Value: 'paid' },
        cents: { Type: 'Number', Value: '12' },
        digest: { Type: 'Binary', Value: 'AP8=' },
      },
    });
  });

  it('keeps the format of a message in its dead-letter queue', async () => {
    const [TopicArn, dead] = [await createTopic(), await TestQueue.create(node)];
    const { queue } = await subscribe(TopicArn, RAW, dead.redriveAfter(1));
    await subscribe(TopicArn);
    await sns.publish({ TopicArn, Message: 'plain' });
    await queue.one({ VisibilityTimeout: 1 });
    await node.advance(2000);
    expect(bodies(await dead.receive())).toEqual(['plain']);
  });

  it('applies filter policies, and discards messages that match none', async () => {
    const TopicArn = await createTopic();
    const FilterPolicy = '{"kind":["paid","shipped"]}';
    const { queue, SubscriptionArn } = await subscribe(TopicArn, { ...RAW, FilterPolicy });
    await sns.publish({ TopicArn, Message: 'match', MessageAttributes });
    await sns.publish({ TopicArn, Message: 'no match' });
    expect(bodies(await queue.receive())).toEqual(['match']);
    expect(node.queue.stats(`sns:topic-${created}`)).toMatchObject({ ready: 0, bytes: 0 });
    expect((await sns.getSubscriptionAttributes({ SubscriptionArn })).Attributes).toMatchObject({
      ...RAW,
      FilterPolicy,
      Endpoint: queue.arn,
    });

    const change = { AttributeName: 'FilterPolicy', AttributeValue: '{}' };
    await sns.setSubscriptionAttributes({ SubscriptionArn, ...change });
    await sns.publish({ TopicArn, Message: 'unfiltered' });
    await sns.unsubscribe({ SubscriptionArn });
    await sns.unsubscribe({ SubscriptionArn });
    await sns.publish({ TopicArn, Message: 'unsubscribed' });
    expect(bodies(await queue.receive())).toEqual(['unfiltered']);
    expect((await sns.listSubscriptionsByTopic({ TopicArn })).Subscriptions).toEqual([]);
  });

  it('returns the same subscription for a repeated request', async () => {
    const TopicArn = await createTopic();
    const { queue, SubscriptionArn } = await subscribe(TopicArn, RAW);
    const given = { TopicArn, Protocol: 'sqs', Endpoint: queue.arn };
    expect(await sns.subscribe(given)).toMatchObject({ SubscriptionArn });
    expect(
      await failureOf(sns.subscribe({ ...given, Attributes: { RawMessageDelivery: 'false' } })),
    ).toMatch(/already exists with different attributes/);
    expect((await sns.listSubscriptionsByTopic({ TopicArn })).Subscriptions).toEqual([
      { ...given, SubscriptionArn, Owner: '000000000000' },
    ]);
  });

  it('applies the delay of the queue, and the text for SQS of a JSON structure', async () => {
    const TopicArn = await createTopic();
    const { queue } = await subscribe(TopicArn, RAW, { DelaySeconds: '5' });
    const Message = JSON.stringify({ default: 'any', sqs: 'queue' });
    await sns.publish({ TopicArn, Message, MessageStructure: 'json' });
    expect(await queue.receive()).toEqual([]);
    await node.advance(5000);
    expect(bodies(await queue.receive())).toEqual(['queue']);
  });

  it('orders and deduplicates a batch for a FIFO topic', async () => {
    const TopicArn = await createTopic({ FifoTopic: 'true', ContentBasedDeduplication: 'true' });
    const { queue } = await subscribe(TopicArn, RAW, { FifoQueue: 'true' });
    const entries = ['a', 'b', 'a'].map((Message, i) => ({
      Id: `n${i}`,
      Message,
      MessageGroupId: 'g',
    }));
    const result = await sns.publishBatch({ TopicArn, PublishBatchRequestEntries: entries });
    const [first = '', second = '', repeated] =
      result.Successful?.map((each) => each.SequenceNumber) ?? [];
    expect([first < second, repeated]).toEqual([true, first]);
    expect(result.Failed).toEqual([]);
    const received = await queue.receive();
    expect(bodies(received)).toEqual(['a', 'b']);
    expect(received[0]?.Attributes).toMatchObject({ MessageGroupId: 'g' });
  });

  it('carries text and attribute names that only SQS forbids in an envelope', async () => {
    const TopicArn = await createTopic();
    const { queue } = await subscribe(TopicArn);
    const [Message, name] = ['\u001B[31m\uFFFF', 'AWS.SNS.SMS.MaxPrice'];
    await sns.publish({
      TopicArn,
      Message,
      MessageAttributes: { [name]: MessageAttributes.cents },
    });
    await sns.publish({ TopicArn, Message: '{"default":""}', MessageStructure: 'json' });
    const envelopes = bodies(await queue.receive());
    expect(envelopes.join()).toMatch(/^[ -~]+$/);
    expect(envelopes.map((each): unknown => JSON.parse(each))).toMatchObject([
      { Message, MessageAttributes: { [name]: { Value: '12' } } },
      { Message: '' },
    ]);
    await subscribe(TopicArn, RAW);
    expect(await failureOf(sns.publish({ TopicArn, Message }))).toMatch(/raw delivery/);
  });

  it('delivers nothing if one subscriber cannot accept the message', async () => {
    const TopicArn = await createTopic();
    const { queue } = await subscribe(TopicArn);
    const small = await subscribe(TopicArn, {}, { MaximumMessageSize: '1024' });
    const failure = await failureOf(sns.publish({ TopicArn, Message: 'x'.repeat(2000) }));
    expect(failure).toContain(small.queue.name);
    expect(await queue.receive()).toEqual([]);
  });
});

describe('filter policies', () => {
  it.each([
    ['["eu"]', 'String.Array', '["us","eu"]', '["us"]'],
    ['[{"anything-but":"us"}]', 'String.Array', '["us","eu"]', '["us"]'],
    ['["eu"]', 'String.Region', 'eu', 'us'],
    ['[{"prefix":"e"}]', 'String', 'e'.repeat(20_000), 'us'],
    ['[100]', 'Number', '1e2', '10'],
    ['[{"numeric":[">",5]}]', 'Number.float', '5.5', '5'],
  ])('match %s against a %s', async (values, DataType, matching, other) => {
    const TopicArn = await createTopic();
    const { queue } = await subscribe(TopicArn, { ...RAW, FilterPolicy: `{"a":${values}}` });
    for (const [Message, StringValue] of Object.entries({ matching, other }))
      await sns.publish({ TopicArn, Message, MessageAttributes: { a: { DataType, StringValue } } });
    expect(bodies(await queue.receive())).toEqual(['matching']);
  });

  it('read a dotted name as a path, and keep its spelling', async () => {
    const [TopicArn, wanted] = [await createTopic(), { ...RAW, ...onBody('{"a.b":[1]}') }];
    const { queue, SubscriptionArn } = await subscribe(TopicArn, wanted);
    const matching = ['{"a":{"b":1}}', '{"a.b":1}'];
    for (const Message of ['{"a":{"b":2}}', ...matching]) await sns.publish({ TopicArn, Message });
    expect(bodies(await queue.receive())).toEqual(matching);
    expect((await sns.getSubscriptionAttributes({ SubscriptionArn })).Attributes).toMatchObject(
      wanted,
    );
  });

  it('match the body if the scope is set first, and survive concurrent changes', async () => {
    const TopicArn = await createTopic();
    const { queue, SubscriptionArn } = await subscribe(TopicArn, {
      FilterPolicyScope: 'MessageBody',
    });
    const wanted = { ...RAW, FilterPolicy: '{"a":{"b":[{"suffix":"z"}]}}' };
    await Promise.all(
      Object.entries(wanted).map(([AttributeName, AttributeValue]) =>
        sns.setSubscriptionAttributes({ SubscriptionArn, AttributeName, AttributeValue }),
      ),
    );
    for (const Message of ['z', '{"a":{"b":"yz"}}', '{"a":"z"}'])
      await sns.publish({ TopicArn, Message });
    expect(bodies(await queue.receive())).toEqual(['{"a":{"b":"yz"}}']);
    expect((await sns.getSubscriptionAttributes({ SubscriptionArn })).Attributes).toMatchObject(
      wanted,
    );
  });
});

describe('subscriptions', () => {
  it('use their dead-letter queue while their queue is deleted, and then resume', async () => {
    const [TopicArn, dead] = [await createTopic(), await TestQueue.create(node)];
    const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: dead.arn });
    const { queue, SubscriptionArn } = await subscribe(TopicArn, { ...RAW, RedrivePolicy });
    await queue.call('DeleteQueue', {});
    await sns.publish({ TopicArn, Message: 'a' });
    expect((await sns.getSubscriptionAttributes({ SubscriptionArn })).Attributes).toMatchObject({
      RedrivePolicy,
    });
    await queue.call('CreateQueue', { QueueName: queue.name });
    await sns.publish({ TopicArn, Message: 'b' });
    expect([bodies(await dead.receive()), bodies(await queue.receive())]).toEqual([['a'], ['b']]);
  });

  it('of a FIFO topic put the same message into their dead-letter queue as into their queue', async () => {
    const TopicArn = await createTopic({ FifoTopic: 'true' });
    const fifo = { FifoQueue: 'true' };
    const dead = await TestQueue.create(node, fifo);
    const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: dead.arn });
    const healthy = await subscribe(TopicArn, {}, fifo);
    const { queue } = await subscribe(TopicArn, { RedrivePolicy }, fifo);
    await queue.call('DeleteQueue', {});
    const ids = { MessageGroupId: 'ada', MessageDeduplicationId: 'payment-1' };
    const MessageAttributes = { kind: { DataType: 'String', StringValue: 'card' } };
    await sns.publish({ TopicArn, Message: 'a', Subject: 'Paid', MessageAttributes, ...ids });
    const { Body } = await healthy.queue.one();
    expect(await dead.one({ AttributeNames: ['All'] })).toMatchObject({
      Body,
      Attributes: { ...ids, ApproximateReceiveCount: '1' },
    });
  });

  it('keep the format of a message that is published through /v1 and then moved', async () => {
    const [TopicArn, dead] = [await createTopic(), await TestQueue.create(node)];
    const [raw, wrapped] = [
      await subscribe(TopicArn, RAW),
      await subscribe(TopicArn, {}, dead.redriveAfter(1)),
    ];
    await node.v1('POST', `/topics/sns:topic-${created}/messages`, { body: { a: 1 } });
    const { Body } = await wrapped.queue.one({ VisibilityTimeout: 0 });
    expect(JSON.parse(Body)).toMatchObject({ TopicArn, Message: '{"a":1}' });
    expect(bodies(await raw.queue.receive())).toEqual(['{"a":1}']);
    await dead.call('StartMessageMoveTask', { SourceArn: dead.arn, DestinationArn: raw.queue.arn });
    await node.advance(1000);
    expect(await raw.queue.one({ WaitTimeSeconds: 20 })).toMatchObject({ Body });
  });

  it('stay managed by their configuration file if an attribute changes', async () => {
    const { queue, SubscriptionArn } = await subscribe(await createTopic());
    const path = `/topics/${queue.name}/subscriptions`;
    await node.v1('PUT', `${path}/sns:topic-${created}`, { managed: true });
    const attribute = { AttributeName: 'RawMessageDelivery', AttributeValue: 'true' };
    await sns.setSubscriptionAttributes({ SubscriptionArn, ...attribute });
    expect(await node.v1('GET', path)).toMatchObject({ sources: [{ managed: true }] });
  });

  it('of an earlier release keep their format and match arrays', async () => {
    const [TopicArn, raw, wrapped] = [
      await createTopic(),
      await TestQueue.create(node),
      await TestQueue.create(node),
    ];
    const source = `sns:topic-${created}`;
    const settings = {
      ...defaultTopicSettings,
      tags: [{ name: `aws:raw-from:${source}`, value: 'true' }],
    };
    await node.propose({ kind: 'update-topic', topic: raw.name, settings });
    for (const { name } of [raw, wrapped])
      await node.v1('PUT', `/topics/${name}/subscriptions/${source}`, { filter: { a: 'eu' } });
    const MessageAttributes = { a: { DataType: 'String.Array', StringValue: '["eu"]' } };
    const { MessageId } = await sns.publish({ TopicArn, Message: 'x', MessageAttributes });
    expect(bodies(await raw.receive())).toEqual(['x']);
    expect(JSON.parse((await wrapped.one()).Body)).toMatchObject({ MessageId });
  });

  it('deliver a message that an earlier release stored with its envelope', async () => {
    const [raw, wrapped] = [await TestQueue.create(node), await TestQueue.create(node)];
    const header = {
      MessageId: '0b9c2c6e-5a0f-4c53-9d0b-3f6f0d5a1e77',
      TopicArn: 'arn:aws:sns:us-east-1:000000000000:old',
      Subject: 'Order',
      Timestamp: '2026-01-01T00:00:00.000Z',
    };
    const stored = JSON.stringify({ ...header, rawFor: [node.queue.topic(raw.name)?.number] });
    const typedAttributes = [
      { name: 'AWS.Notification', type: 'Metadata', value: Buffer.from(stored) },
    ];
    const messages = [
      {
        contentType: 'text/plain; charset=utf-8',
        body: Buffer.from('x'),
        job: { typedAttributes },
      },
    ];
    for (const { name: topic } of [raw, wrapped])
      await node.propose({ kind: 'publish', topic, producer: undefined, messages });
    expect(bodies(await raw.receive())).toEqual(['x']);
    expect(JSON.parse((await wrapped.one()).Body)).toEqual({
      Type: 'Notification',
      Message: 'x',
      ...header,
    });
  });

  it('of a FIFO topic get one envelope per group and ID, with the IDs of the first publish', async () => {
    const TopicArn = await createTopic({ FifoTopic: 'true', FifoThroughputScope: 'MessageGroup' });
    const { queue } = await subscribe(TopicArn);
    const MessageAttributes = Object.fromEntries(
      Array.from({ length: 60 }, (_, n) => [`a${n}`, { DataType: 'Number', StringValue: '1' }]),
    );
    const ids = [];
    for (const MessageGroupId of ['a', 'b', 'a']) {
      const given = {
        TopicArn,
        Message: 'x',
        Subject: 's',
        MessageGroupId,
        MessageDeduplicationId: '1',
        MessageAttributes,
      };
      const { MessageId, SequenceNumber } = await sns.publish(given);
      ids.push({ MessageId, SequenceNumber });
    }
    const received = await queue.receive();
    expect(ids[2]).toEqual(ids[0]);
    expect(received.map(({ Body }): unknown => JSON.parse(Body))).toMatchObject(ids.slice(0, 2));
    expect(received[0]?.Attributes).not.toHaveProperty('MessageGroupId');
  });
});

describe('unsupported and malformed requests', () => {
  it.each<[object, string]>([
    [{ Message: '' }, 'InvalidParameter'],
    [{ Subject: '' }, 'InvalidParameter'],
    [{ MessageGroupId: undefined }, 'InvalidParameter'],
    [{ MessageDeduplicationId: undefined }, 'InvalidParameter'],
    [{ MessageStructure: 'json', Message: '{}' }, 'InvalidParameter'],
    [{ MessageAttributes: { a: text('') } }, 'ParameterValueInvalid'],
    [{ MessageAttributes: { 'a..b': text('x') } }, 'ParameterValueInvalid'],
    [
      { MessageAttributes: { a: { DataType: 'String.', StringValue: 'x' } } },
      'ParameterValueInvalid',
    ],
    [{ MessageAttributes: { a: { StringValue: 'x' } } }, 'ValidationError'],
  ])('PublishBatch publishes nothing in case %#', async (change, code) => {
    const TopicArn = await createTopic({ FifoTopic: 'true' });
    const { queue } = await subscribe(TopicArn);
    const PublishBatchRequestEntries = ['a', 'b', 'c'].map((Id) => ({
      Id,
      Message: Id,
      MessageGroupId: 'g',
      MessageDeduplicationId: Id,
      ...(Id === 'b' && change),
    }));
    const failure = await failureOf(sns.publishBatch({ TopicArn, PublishBatchRequestEntries }));
    expect(failure).toMatch(new RegExp(`^${code}: .*entry b`));
    expect(await queue.receive()).toEqual([]);
  });

  it('Subscribe fails above the limit on subscribers', async () => {
    const TopicArn = await createTopic();
    await Promise.all(Array.from({ length: 100 }, () => subscribe(TopicArn)));
    expect(await failureOf(subscribe(TopicArn))).toMatch(/^SubscriptionLimitExceeded: /);
  });

  it.each<[object, RegExp]>([
    [{ Protocol: 'https', Endpoint: 'https://example.invalid' }, /only the protocol "sqs"/],
    [{ Endpoint: 'queue' }, /SQS endpoint ARN/],
    [{ Attributes: { FilterPolicy: '{"a":[{"cidr":"x"}]}' } }, /unsupported condition/],
    [{ Attributes: { FilterPolicy: '{"a":{"b":["c"]}}' } }, /only a body pattern can be nested/],
    [{ Attributes: { FilterPolicy: '{"a":[]}' } }, /Empty arrays/],
    [{ Attributes: { FilterPolicy: '{' } }, /failed to parse/],
    [{ Attributes: { FilterPolicy: `{"a":["${'x'.repeat(9000)}"]}` } }, /limited to/],
    [{ Attributes: { FilterPolicyScope: 'Body' } }, /does not support/],
    [{ Attributes: { RedrivePolicy: '{"deadLetterTargetArn":1}' } }, /ARN of a queue/],
    [{ Attributes: onBody('{"a":{"prefix":"x"}}') }, /must be in the array/],
    [
      { Attributes: onBody('{"a":{"$or":[{"numeric":[">",1]},{"b":[1]}]}}') },
      /must be in the array/,
    ],
    [{ Attributes: onBody(`{"${'a.'.repeat(32)}a":[1]}`) }, /at most 32 parts/],
  ])('Subscribe fails in case %#', async (change, message) => {
    const [TopicArn, queue] = [await createTopic(), await TestQueue.create(node)];
    const given = { TopicArn, Protocol: 'sqs', Endpoint: queue.arn, ...change };
    const failure = await failureOf(sns.subscribe(given));
    expect(failure).toMatch(/^InvalidParameter: /);
    expect(failure).toMatch(message);
    expect((await sns.listSubscriptionsByTopic({ TopicArn })).Subscriptions).toEqual([]);
  });

  it.each<[object, RegExp]>([
    [{ Message: '' }, /^InvalidParameter: .*Empty message/],
    [{ Message: 'x'.repeat(262_145) }, /^InvalidParameter: .*too long/],
    [{ Subject: 'two\nlines' }, /^InvalidParameter: .*Subject/],
    [{ MessageStructure: 'json', Message: 'null' }, /No default entry/],
    [{ MessageDeduplicationId: 'a' }, /not valid for this topic type/],
    [{ MessageAttributes: { 'AWS.Notification': text('x') } }, /^ParameterValueInvalid: /],
    [{ TopicArn: undefined, PhoneNumber: '+15555550100' }, /only to a topic/],
    [{ TopicArn: 'topic' }, /^InvalidParameter: .*TopicArn/],
    [{ PhoneNumber: '+15555550100' }, /only to a topic/],
    [{ TargetArn: 'other' }, /either TopicArn or TargetArn/],
  ])('Publish fails in case %#', async (change, message) => {
    const TopicArn = await createTopic();
    const { queue } = await subscribe(TopicArn);
    expect(await failureOf(sns.publish({ TopicArn, Message: 'x', ...change }))).toMatch(message);
    expect(await queue.receive()).toEqual([]);
  });
});
