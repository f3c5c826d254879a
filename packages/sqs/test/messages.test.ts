import { createHash } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type TestNode, elements, startNode, until } from './support/test-node.ts';
import { TestQueue, bodies, text } from './support/test-queue.ts';

let node: TestNode;

beforeAll(async () => {
  node = await startNode();
});

afterAll(() => node[Symbol.asyncDispose]());

const create = (attributes = {}): Promise<TestQueue> => TestQueue.create(node, attributes);
const createFifo = (attributes = {}): Promise<TestQueue> =>
  create({ FifoQueue: 'true', ContentBasedDeduplication: 'true', ...attributes });
const digest = (kind: string, data: string): string => createHash(kind).update(data).digest('hex');
const attribute = (name: string, value: object): object => ({
  MessageAttributes: { [name]: value },
});

describe('a message', () => {
  it.each([
    ' a\r\n<b>&amp; é 😀',
    '{ "n": 1.0, "n": 12345678901234567890 }',
    '\uFEFF{}',
    '{broken',
  ])('keeps the body %j and its ID', async (body) => {
    const queue = await create();
    const { MessageId, MD5OfMessageBody } = await queue.send(body);
    expect(MessageId).toMatch(/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/);
    expect(MD5OfMessageBody).toBe(digest('md5', body));
    expect(await queue.one()).toMatchObject({ MessageId, Body: body, MD5OfBody: MD5OfMessageBody });
  });

  // AWS returns these digests for the same attributes.
  it.each([
    [['All'], '4c360f3fdafd970e05fae2f149d997f5'],
    [['Hel.*'], '83fee93c1bcd8b9a5a923ffacdc636c7'],
    [['Hello', 'Absent'], 'a311262e065454b75da111d535b8dacd'],
    [[], undefined],
  ])('has the digest of the attributes that %j selects', async (MessageAttributeNames, md5) => {
    const queue = await create();
    const MessageAttributes = {
      'Help.Me': text('Me'),
      Hello: text('There'),
      General: text('Kenobi'),
    };
    await queue.send('x', { MessageAttributes });
    expect((await queue.one({ MessageAttributeNames })).MD5OfMessageAttributes).toBe(md5);
  });

  it('keeps typed and large attributes, and a trace header', async () => {
    const queue = await create();
    const MessageAttributes = {
      large: text('x'.repeat(20_000)),
      count: text('1.5', 'Number.java.lang.Double'),
      gif: { DataType: 'Binary.gif', BinaryValue: 'AP8=' },
    };
    const MessageSystemAttributes = { AWSTraceHeader: text('Root=1') };
    const sent = await queue.send('x', { MessageAttributes, MessageSystemAttributes });
    const message = await queue.one();
    expect(message.MessageAttributes).toEqual(MessageAttributes);
    expect(message.MD5OfMessageAttributes).toBe(sent['MD5OfMessageAttributes']);
    expect(message.Attributes['AWSTraceHeader']).toBe('Root=1');
  });

  it('takes its trace header from the request by default', async () => {
    const queue = await create();
    const input = { QueueUrl: queue.url, MessageBody: 'x' };
    await node.json('SendMessage', input, { 'X-Amzn-Trace-Id': 'Root=2' });
    expect((await queue.one()).Attributes['AWSTraceHeader']).toBe('Root=2');
  });

  it.each<[string, object, string]>([
    ['an empty body', { MessageBody: '' }, 'MissingParameter'],
    [
      'a control character',
      { MessageBody: 'a\u0008' },
      "InvalidMessageContents: Invalid binary character '#x8'",
    ],
    ['a lone surrogate', { MessageBody: '\uD800' }, 'InvalidMessageContents'],
    ['too many bytes', { MessageBody: 'é'.repeat(513) }, 'shorter than 1024 bytes'],
    [
      'too many bytes of attributes',
      attribute('a', text('x'.repeat(1017))),
      'shorter than 1024 bytes',
    ],
    ['a reserved name', attribute('aWs.TraceHeader', text('x')), 'reserved for internal use'],
    ['a malformed name', attribute('a..b', text('x')), "name 'a..b' is invalid"],
    ['an unknown type', attribute('a', text('x', 'Strings')), 'invalid message attribute type'],
    ['an empty value', attribute('a', text('x', 'Binary')), "non-empty value of type 'Binary'"],
    ['a malformed number', attribute('a', text('1x', 'Number')), 'to a number'],
    [
      'a system attribute',
      { MessageSystemAttributes: { SenderId: text('x') } },
      "'SenderId' is invalid",
    ],
    ['a long delay', { DelaySeconds: 901 }, 'Value 901 for parameter DelaySeconds'],
    ['a malformed group', { MessageGroupId: 'a b' }, 'alphanumeric and punctuation'],
    ['a deduplication ID', { MessageDeduplicationId: 'a' }, 'not valid for this queue type'],
  ])('is rejected with %s', async (_, input, error) => {
    const queue = await create({ MaximumMessageSize: '1024' });
    expect(await queue.error('SendMessage', { MessageBody: 'x', ...input })).toContain(error);
    expect(await queue.counts()).toEqual([0, 0, 0]);
  });

  it('uses the delay of the queue unless it has its own', async () => {
    const queue = await create({ DelaySeconds: '5' });
    await queue.send('default');
    await queue.send('now', { DelaySeconds: 0 });
    expect(bodies(await queue.receive())).toEqual(['now']);
    await node.advance(5000);
    expect(bodies(await queue.receive())).toEqual(['default']);
  });

  it.each([
    [{ DelaySeconds: '90' }, {}],
    [{}, { DelaySeconds: 90 }],
  ])(
    'is retained from when it was sent, even with a delay (%j, %j)',
    async (attributes, fields) => {
      const queue = await create({ MessageRetentionPeriod: '60', ...attributes });
      await queue.send('late', fields);
      await node.advance(90_000);
      expect(bodies(await queue.receive())).toEqual([]);
    },
  );

  it('ends a long poll that uses the wait time of the queue', async () => {
    const queue = await create({ ReceiveMessageWaitTimeSeconds: '20' });
    const received = queue.receive();
    await until(() => node.server.waitingReceives === 1);
    await queue.send('x');
    expect(bodies(await received)).toEqual(['x']);
  });
});

describe('visibility', () => {
  it('counts every receive and keeps the first timestamps', async () => {
    const queue = await create({ VisibilityTimeout: '0' });
    await queue.send('x');
    const sentAt = node.nowMs;
    await node.advance(1000);
    await queue.one();
    await node.advance(1000);
    const { ReceiptHandle, Attributes } = await queue.one();
    expect(Attributes).toMatchObject({
      ApproximateReceiveCount: '2',
      SentTimestamp: String(sentAt),
      ApproximateFirstReceiveTimestamp: String(sentAt + 1000),
    });
    await queue.call('DeleteMessage', { ReceiptHandle });
    expect(await queue.counts()).toEqual([0, 0, 0]);
  });

  it('can be changed after the timeout, but not after a delete', async () => {
    const queue = await create();
    await queue.send('x');
    const { ReceiptHandle } = await queue.one();
    await node.advance(30_000);
    const change = { ReceiptHandle, VisibilityTimeout: 60 };
    await queue.call('ChangeMessageVisibility', change);
    expect(await queue.counts()).toEqual([0, 1, 0]);
    await queue.call('DeleteMessage', { ReceiptHandle });
    await queue.call('DeleteMessage', { ReceiptHandle });
    expect(await queue.error('ChangeMessageVisibility', change)).toContain(
      'Message does not exist',
    );
  });

  it('is deleted but not returned by an outdated handle, and rejects a handle from another queue', async () => {
    const [queue, other] = [await create(), await create()];
    await queue.send('x');
    const { ReceiptHandle } = await queue.one({ VisibilityTimeout: 0 });
    await queue.one();
    await queue.call('ChangeMessageVisibility', { ReceiptHandle, VisibilityTimeout: 0 });
    expect(await queue.counts()).toEqual([0, 1, 0]);
    await queue.call('DeleteMessage', { ReceiptHandle });
    expect(await queue.counts()).toEqual([0, 0, 0]);
    expect(await other.error('DeleteMessage', { ReceiptHandle })).toMatch(
      /^ReceiptHandleIsInvalid/,
    );
  });

  it('fails to be deleted once its last delivery has sent it to the dead-letter queue', async () => {
    const dead = await create();
    const queue = await create(dead.redriveAfter(1));
    await queue.send('x');
    const { ReceiptHandle } = await queue.one({ VisibilityTimeout: 0 });
    expect(await queue.error('DeleteMessage', { ReceiptHandle })).toMatch(/has expired/);
    expect(await dead.counts()).toEqual([1, 0, 0]);
  });
});

describe('a batch', () => {
  it('reports each entry by its ID', async () => {
    const queue = await create();
    const Entries = ['a', '\u0001', 'c'].map((MessageBody, i) => ({ Id: `e${i}`, MessageBody }));
    const sent = await queue.call('SendMessageBatch', { Entries });
    const messages = await queue.receive();
    expect(sent).toMatchObject({
      Successful: messages.map(({ MessageId }, i) => ({ Id: `e${2 * i}`, MessageId })),
      Failed: [{ Id: 'e1', Code: 'InvalidMessageContents', SenderFault: true }],
    });
    const handles = ['00'.repeat(28), messages[0]?.ReceiptHandle, 'nonsense'];
    const deletions = handles.map((ReceiptHandle, i) => ({ Id: `e${i}`, ReceiptHandle }));
    expect(await queue.call('DeleteMessageBatch', { Entries: deletions })).toMatchObject({
      Successful: [{ Id: 'e1' }],
      Failed: ['e2', 'e0'].map((Id) => ({ Id, Code: 'ReceiptHandleIsInvalid' })),
    });
    const { text: xml } = await node.query('ChangeMessageVisibilityBatch', {
      QueueUrl: queue.url,
      'ChangeMessageVisibilityBatchRequestEntry.1.Id': 'back',
      'ChangeMessageVisibilityBatchRequestEntry.1.ReceiptHandle': messages[1]?.ReceiptHandle ?? '',
      'ChangeMessageVisibilityBatchRequestEntry.1.VisibilityTimeout': '0',
    });
    expect(elements(xml, 'Id')).toEqual(['back']);
    expect(bodies(await queue.receive())).toEqual(['c']);
  });

  it.each([
    ['EmptyBatchRequest', '', 1],
    ['TooManyEntriesInBatchRequest', 'abcdefghijk', 1],
    ['BatchEntryIdsNotDistinct', 'aa', 1],
    ['InvalidBatchEntryId', 'a.', 1],
    ['BatchRequestTooLong', 'ab', 524_289],
  ])('fails as a whole with %s', async (code, ids, length) => {
    const queue = await create();
    const Entries = Array.from(ids, (Id) => ({ Id, MessageBody: 'x'.repeat(length) }));
    expect(await queue.error('SendMessageBatch', { Entries })).toContain(
      `AWS.SimpleQueueService.${code}`,
    );
    expect(await queue.counts()).toEqual([0, 0, 0]);
  });
});

describe('a FIFO queue', () => {
  it('fills a receive from one group, and blocks the group until all are deleted', async () => {
    const queue = await createFifo();
    for (const body of ['a1', 'b1', 'a2', 'a3'])
      await queue.send(body, { MessageGroupId: body[0] });
    const first = await queue.receive({ MaxNumberOfMessages: 2 });
    expect(bodies(first)).toEqual(['a1', 'a2']);
    await queue.call('DeleteMessage', { ReceiptHandle: first[0]?.ReceiptHandle });
    expect(bodies(await queue.receive())).toEqual(['b1']);
    await queue.call('DeleteMessage', { ReceiptHandle: first[1]?.ReceiptHandle });
    expect(bodies(await queue.receive())).toEqual(['a3']);
  });

  it('deduplicates for five minutes, and answers a duplicate with the original ID', async () => {
    const queue = await createFifo();
    const original = await queue.send('x', { MessageGroupId: 'a' });
    const Entries = ['y', 'x', 'z'].map((Id) => ({ Id, MessageBody: Id, MessageGroupId: 'a' }));
    expect(await queue.call('SendMessageBatch', { Entries })).toMatchObject({
      Successful: [{}, original, { SequenceNumber: '10000000000000000003' }],
    });
    await node.advance(300_000);
    await queue.send('x', { MessageGroupId: 'a' });
    const messages = await queue.receive();
    expect(bodies(messages)).toEqual(['x', 'y', 'z', 'x']);
    expect(messages[0]?.Attributes['MessageDeduplicationId']).toBe(digest('sha256', 'x'));
  });

  it('can deduplicate within each group', async () => {
    const queue = await createFifo({ DeduplicationScope: 'messageGroup' });
    const MessageDeduplicationId = 'd'.repeat(128);
    for (const body of 'aba')
      await queue.send(body, { MessageGroupId: body.repeat(128), MessageDeduplicationId });
    expect(await queue.receive()).toMatchObject(
      ['a', 'b'].map((Body) => ({ Body, Attributes: { MessageDeduplicationId } })),
    );
  });

  it('requires IDs, and rejects a delay and a late delete', async () => {
    const queue = await createFifo({ ContentBasedDeduplication: 'false' });
    const [body, group, id] = [
      { MessageBody: 'x' },
      { MessageGroupId: 'g' },
      { MessageDeduplicationId: 'd' },
    ];
    expect(await queue.error('SendMessage', { ...body, ...id })).toMatch(/^MissingParameter/);
    const Entries = [
      { Id: 'a', ...body, ...group, ...id },
      { Id: 'b', ...body, ...group },
    ];
    expect(await queue.error('SendMessageBatch', { Entries })).toContain(
      'ContentBasedDeduplication',
    );
    expect(await queue.error('SendMessage', { ...Entries[0], DelaySeconds: 2 })).toContain(
      'queue type',
    );
    await queue.send('x', { ...group, ...id });
    const { ReceiptHandle } = await queue.one();
    await node.advance(30_000);
    const again = await queue.one();
    expect(await queue.error('DeleteMessage', { ReceiptHandle })).toContain('has expired');
    await node.advance(30_000);
    await queue.call('DeleteMessage', { ReceiptHandle: again.ReceiptHandle });
    expect(await queue.receive()).toEqual([]);
  });

  it('repeats a receive attempt and restarts its timeout, until a message is deleted', async () => {
    const queue = await createFifo();
    for (const body of 'ab') await queue.send(body, { MessageGroupId: body });
    const attempt = { ReceiveRequestAttemptId: 'try-1' };
    const first = await queue.one(attempt);
    await node.advance(20_000);
    expect(await queue.one(attempt)).toEqual(first);
    await node.advance(20_000);
    await queue.call('DeleteMessage', { ReceiptHandle: first.ReceiptHandle });
    expect((await queue.one(attempt)).Body).toBe('b');
  });
});

describe('the native API', () => {
  it('receives JSON as JSON, other bodies as text, and groups as keys', async () => {
    const queue = await create();
    const MessageAttributes = { region: text('eu') };
    await queue.send('{"order": 1}', { MessageAttributes, MessageGroupId: 'tenant' });
    const receive = () => node.v1('POST', `/topics/${queue.name}/receive`, { waitMs: 0 });
    expect(await receive()).toMatchObject({
      messages: [{ body: { order: 1 }, key: 'tenant', attributes: { region: 'eu' } }],
    });
    await queue.send('12345678901234567890');
    expect(await receive()).toMatchObject({
      messages: [
        { contentType: 'text/plain; charset=utf-8', bodyBase64: btoa('12345678901234567890') },
      ],
    });
  });

  it('publishes binary bodies, long keys and any attributes that SQS can receive', async () => {
    await node.v1('PUT', '/topics/native', {});
    const key = 'ü '.repeat(80);
    const messages = [
      { bodyBase64: 'AP8=', key, attributes: { bell: '\u0007' } },
      { body: { n: 1 } },
    ];
    await node.v1('POST', '/topics/native/messages', { messages });
    const received = await new TestQueue(node, 'native').receive({
      MessageAttributeNames: ['bell'],
    });
    expect(bodies(received).toSorted()).toEqual(['AP8=', '{"n":1}']);
    expect(received.find(({ Body }) => Body === 'AP8=')).toMatchObject({
      MD5OfBody: digest('md5', 'AP8='),
      Attributes: { MessageGroupId: key },
      MessageAttributes: {
        'rrmq.bodyEncoding': text('base64'),
        bell: { DataType: 'Binary', BinaryValue: 'Bw==' },
      },
    });
  });
});
