import { expect, it } from '@jest/globals';
import { defaultTopicSettings } from '@rrmq/queue';
import { startNode } from './support/test-node.ts';
import { TestQueue, errorOf } from './support/test-queue.ts';

const DENY = { Effect: 'Deny', Principal: '*', Action: 'sqs:*' };
const Policy = JSON.stringify({ Statement: [{ Effect: 'Allow' }, DENY] });
const TopicArn = 'arn:aws:sns:us-east-1:000000000000:events';

it.each([
  ['Policy', Policy],
  ['Policy', JSON.stringify({ Statement: DENY })],
  ['KmsMasterKeyId', 'alias/key'],
])('refuses the %s %s for queues and topics', async (name, value) => {
  await using node = await startNode();
  const queue = await TestQueue.create(node);
  const Attributes = { [name]: value };
  const refusal = /^InvalidAttributeValue: .* RRMQ does not/;
  expect(await errorOf(node, 'CreateQueue', { QueueName: 'new', Attributes })).toMatch(refusal);
  expect(await queue.error('SetQueueAttributes', { Attributes })).toMatch(refusal);
  const entry = { 'Attributes.entry.1.key': name, 'Attributes.entry.1.value': value };
  expect((await node.query('CreateTopic', { Name: 'events', ...entry })).code).toBe(
    'InvalidParameter',
  );
  await node.query('CreateTopic', { Name: 'events' });
  const change = { TopicArn, AttributeName: name, AttributeValue: value };
  expect((await node.query('SetTopicAttributes', change)).code).toBe('InvalidParameter');
});

it('refuses a data protection policy', async () => {
  await using node = await startNode();
  const create = () => node.query('CreateTopic', { Name: 'events', DataProtectionPolicy: '{}' });
  expect((await create()).code).toBe('InvalidParameter');
  await node.query('CreateTopic', { Name: 'events' });
  expect((await create()).code).toBe('InvalidParameter');
});

it('keeps a queue usable that already has such attributes', async () => {
  await using node = await startNode();
  const stored = { KmsMasterKeyId: 'alias/key', Policy };
  const tags = Object.entries(stored).map(([name, value]) => ({ name: `aws:sqs:${name}`, value }));
  await node.propose({
    kind: 'create-topic',
    topic: 'old',
    settings: { ...defaultTopicSettings, tags },
  });
  const queue = new TestQueue(node, 'old');
  await node.sqs('CreateQueue', { QueueName: 'old', Attributes: stored });
  await queue.call('SetQueueAttributes', { Attributes: { ...stored, DelaySeconds: '5' } });
  await queue.call('AddPermission', {
    Label: 'a',
    AWSAccountIds: ['000000000000'],
    Actions: ['*'],
  });
  await queue.call('SetQueueAttributes', { Attributes: { KmsMasterKeyId: '', Policy: '' } });
  expect(await queue.attributes('DelaySeconds', 'Policy', 'KmsMasterKeyId')).toEqual({
    DelaySeconds: '5',
  });
});
