import { describe, expect, it } from '@jest/globals';
import { planIdSkip } from '@rrmq/queue/internal';
import { elements, startNode } from './support/test-node.ts';
import { TestQueue } from './support/test-queue.ts';

const ID = { 'amz-sdk-invocation-id': '5b0f4c1e-7d52-4c0a-9a53-0c6f3a1d2e47' };
const TopicArn = 'arn:aws:sns:us-east-1:000000000000:events';

describe('a retry with the same invocation ID', () => {
  it.each<[string, object]>([
    ['PurgeQueue', {}],
    ['DeleteQueue', {}],
    ['SetQueueAttributes', { Attributes: { VisibilityTimeout: '5' } }],
    ['TagQueue', { Tags: { team: 'old' } }],
    ['UntagQueue', { TagKeys: ['team'] }],
    ['AddPermission', { Label: 'a', AWSAccountIds: ['000000000000'], Actions: ['*'] }],
  ])('spares a newer queue: %s', async (action, input) => {
    await using node = await startNode();
    const queue = await TestQueue.create(node);
    const send = async () =>
      (await node.json(action, { QueueUrl: queue.url, ...input }, ID)).status;
    expect(await send()).toBe(200);
    await node.json('DeleteQueue', { QueueUrl: queue.url });
    expect(await send()).toBe(200);
    await node.sqs('CreateQueue', { QueueName: queue.name, tags: { team: 'new' } });
    await queue.send('new');
    const before = [await queue.attributes(), await queue.call('ListQueueTags')];
    expect(await send()).toBe(200);
    expect([await queue.attributes(), await queue.call('ListQueueTags')]).toEqual(before);
  });

  it.each([
    ['amz-sdk-invocation-id', 'amz-sdk-request', 'attempt=1; max=3', 'attempt=2; max=3'],
    ['amz-sdk-invocation-id', 'amz-sdk-retry', '0/0/500', '1/37/495'],
    ['aws-sdk-invocation-id', 'aws-sdk-retry', '0/0', '1/100'],
  ])(
    'in %s and %s purges once, and is refused if a restore may have lost the first attempt',
    async (idHeader, attemptHeader, first, retry) => {
      await using node = await startNode();
      const queue = await TestQueue.create(node);
      const purge = async (id: string, attempt: string) => {
        const head = { [idHeader]: id, [attemptHeader]: attempt };
        return (await node.json('PurgeQueue', { QueueUrl: queue.url }, head)).status;
      };
      expect(await purge('never-arrived', retry)).toBe(200);
      await node.propose({ kind: 'skip-ids', skip: planIdSkip(node.queue.time, 0) });
      await queue.send('new');
      expect(await purge('before-the-restore', retry)).toBe(503);
      expect(await queue.attributes()).toMatchObject({ ApproximateNumberOfMessages: '1' });
      expect(await purge('new', first)).toBe(200);
      await queue.send('newer');
      expect(await purge('new', retry)).toBe(200);
      expect(await queue.attributes()).toMatchObject({ ApproximateNumberOfMessages: '1' });
    },
  );

  it('does not bring back a queue, a topic or a subscription that was deleted since', async () => {
    await using node = await startNode();
    const Endpoint = 'arn:aws:sqs:us-east-1:000000000000:orders';
    const create = async () => [
      (await node.json('CreateQueue', { QueueName: 'orders' }, ID)).text,
      (await node.query('CreateTopic', { Name: 'events' }, '/', ID)).text,
      (await node.query('Subscribe', { TopicArn, Protocol: 'sqs', Endpoint }, '/', ID)).text,
    ];
    const first = await create();
    expect(node.queue.subscriptions('sns:events')?.subscribers).toHaveLength(1);
    for (const topic of node.queue.topics()) await node.propose({ kind: 'delete-topic', topic });
    expect([await create(), node.queue.topics()]).toEqual([first, []]);
  });

  it('costs no log entry if it declares a queue that exists', async () => {
    await using node = await startNode();
    const { name } = await TestQueue.create(node);
    const { appliedIndex } = node.queue;
    expect((await node.json('CreateQueue', { QueueName: name }, ID)).status).toBe(200);
    expect(node.queue.appliedIndex).toBe(appliedIndex);
  });

  it('gets the handle of its own move task', async () => {
    await using node = await startNode();
    const dead = await TestQueue.create(node);
    await TestQueue.create(node, dead.redriveAfter(1));
    const start = async () =>
      (await node.json('StartMessageMoveTask', { SourceArn: dead.arn }, ID)).text;
    const first = await start();
    expect([await start(), node.queue.moves(dead.name)?.length]).toEqual([first, 1]);
  });

  it('spares an SNS topic that did not exist at the first attempt', async () => {
    await using node = await startNode();
    await node.query('DeleteTopic', { TopicArn }, '/', ID);
    await node.query('CreateTopic', { Name: 'events' });
    const { status } = await node.query('DeleteTopic', { TopicArn }, '/', ID);
    expect([status, node.queue.has('sns:events')]).toEqual([200, true]);
  });

  it('spares a newer subscription', async () => {
    await using node = await startNode();
    const { arn: Endpoint } = await TestQueue.create(node);
    await node.query('CreateTopic', { Name: 'events' });
    const subscribe = () => node.query('Subscribe', { TopicArn, Protocol: 'sqs', Endpoint });
    const [SubscriptionArn = ''] = elements((await subscribe()).text, 'SubscriptionArn');
    await node.query('Unsubscribe', { SubscriptionArn }, '/', ID);
    expect(node.queue.subscriptions('sns:events')?.subscribers).toHaveLength(0);
    await subscribe();
    await node.query('Unsubscribe', { SubscriptionArn }, '/', ID);
    expect(node.queue.subscriptions('sns:events')?.subscribers).toHaveLength(1);
  });
});
