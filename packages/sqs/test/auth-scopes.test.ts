import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import {
  ADMIN,
  type Texts,
  createKey,
  formRequest,
  jsonRequest,
  sign,
  startSecuredNode,
  transmit,
} from './support/signer.ts';
import { type Answer, type TestNode, elements } from './support/test-node.ts';

const arn = (name: string): string => `arn:aws:sqs:eu-west-1:000000000000:${name}`;
const redriveTo = (name: string): object => ({
  RedrivePolicy: JSON.stringify({ deadLetterTargetArn: arn(name), maxReceiveCount: 1 }),
});

let node: TestNode;

async function call(scopes: string[], action: string, input: object): Promise<Answer> {
  const request = jsonRequest(node, action, { QueueUrl: 'a', ...input });
  return transmit(node, await sign(await createKey(node, scopes), request));
}

beforeAll(async () => {
  node = await startSecuredNode('a', 'b', 'dead', 'doomed');
  for (const QueueName of ['source', 'hidden'])
    await node.json('CreateQueue', { QueueName, Attributes: redriveTo('dead') }, ADMIN);
});
afterAll(() => node[Symbol.asyncDispose]());

describe('token scopes', () => {
  const ENTRY = { Id: '1', MessageBody: 'x', ReceiptHandle: 'x', VisibilityTimeout: 1 };
  const PERMISSION = { Label: 'x', AWSAccountIds: ['111111111111'], Actions: ['SendMessage'] };

  it.each<[string, object, string[]]>([
    ['SendMessage', ENTRY, ['publish:a']],
    ['SendMessageBatch', { Entries: [ENTRY] }, ['publish:a']],
    ['ReceiveMessage', {}, ['receive:a']],
    ['DeleteMessage', ENTRY, ['receive:a']],
    ['DeleteMessageBatch', { Entries: [ENTRY] }, ['receive:a']],
    ['ChangeMessageVisibility', ENTRY, ['receive:a']],
    ['ChangeMessageVisibilityBatch', { Entries: [ENTRY] }, ['receive:a']],
    ['CreateQueue', { QueueName: 'new' }, ['manage:new']],
    ['DeleteQueue', { QueueUrl: 'doomed' }, ['manage:doomed']],
    ['PurgeQueue', {}, ['manage:a']],
    ['TagQueue', { Tags: { a: 'b' } }, ['manage:a']],
    ['UntagQueue', { TagKeys: ['a'] }, ['manage:a']],
    ['AddPermission', PERMISSION, ['manage:a']],
    ['RemovePermission', PERMISSION, ['manage:a']],
    ['SetQueueAttributes', { Attributes: { DelaySeconds: '1' } }, ['manage:a']],
    ['SetQueueAttributes', { Attributes: redriveTo('b') }, ['manage:a', 'receive:a', 'publish:b']],
    [
      'CreateQueue',
      { QueueName: 'c', Attributes: redriveTo('b') },
      ['manage:c', 'receive:c', 'publish:b'],
    ],
    [
      'StartMessageMoveTask',
      { SourceArn: arn('dead'), DestinationArn: arn('b') },
      ['manage:dead', 'receive:dead', 'publish:b'],
    ],
    [
      'StartMessageMoveTask',
      { SourceArn: arn('dead') },
      ['manage:dead', 'receive:dead', 'publish:*'],
    ],
  ])('%s with %j needs each of %j', async (action, input, needed) => {
    const all = ['a', 'b', 'c', 'new', 'dead', 'doomed', 'source', 'hidden'].flatMap((name) =>
      ['publish', 'read', 'receive', 'control', 'manage'].map((kind) => `${kind}:${name}`),
    );
    for (const missing of needed) {
      const scopes = [...new Set([...all, ...needed])].filter((each) => each !== missing);
      const { code } = await call(scopes, action, input);
      expect([missing, code]).toEqual([missing, 'AccessDenied']);
    }
    expect((await call(needed, action, input)).code).not.toBe('AccessDenied');
  });

  it.each([
    'GetQueueUrl',
    'GetQueueAttributes',
    'ListQueueTags',
    'ListDeadLetterSourceQueues',
    'ListMessageMoveTasks',
  ])('%s does not reveal whether a queue outside the scopes exists', async (action) => {
    const input = (name: string): object => ({
      QueueName: name,
      QueueUrl: name,
      SourceArn: arn(name),
    });
    for (const name of ['b', 'missing'])
      expect((await call(['manage:a'], action, input(name))).code).toBe('AccessDenied');
    expect((await call(['publish:b'], action, input('b'))).status).toBe(200);
  });

  it('lists only the queues within the scopes', async () => {
    const names = async (action: string): Promise<unknown> => {
      const { text } = await call(['receive:dead', 'publish:s*'], action, { QueueUrl: 'dead' });
      return text.match(/(?<=\/0{12}\/)\w+/g);
    };
    expect(await names('ListQueues')).toEqual(['dead', 'source']);
    expect(await names('ListDeadLetterSourceQueues')).toEqual(['source']);
  });
});

describe('token scopes in SNS', () => {
  const TopicArn = 'arn:aws:sns:eu-west-1:000000000000:events';

  async function callSns(scopes: string[], action: string, fields: Texts): Promise<Answer> {
    const request = formRequest(node, action, { Version: '2010-03-31', TopicArn, ...fields });
    const key = await createKey(node, scopes);
    return transmit(node, await sign(key, request, { signingService: 'sns' }));
  }

  /** Checks that an action needs each of the scopes, and returns the response that all of them get. */
  async function needs(needed: string[], action: string, fields: Texts = {}): Promise<string> {
    const all = ['a', 'events', 'sns:events'].flatMap((name) =>
      ['publish', 'read', 'receive', 'control', 'manage'].map((kind) => `${kind}:${name}`),
    );
    for (const missing of needed) {
      const { status, code } = await callSns(
        all.filter((each) => each !== missing),
        action,
        fields,
      );
      expect([action, missing, status, code]).toEqual([action, missing, 403, 'AuthorizationError']);
    }
    const { status, text } = await callSns([...needed, 'publish:sns:*'], action, fields);
    expect([action, status]).toEqual([action, 200]);
    return text;
  }

  it('keep a token from reading or changing topics and queues through a subscription', async () => {
    const subscriber = ['receive:sns:events', 'manage:a', 'publish:a'];
    await needs(['manage:sns:events'], 'CreateTopic', { Name: 'events' });
    const subscribed = await needs(subscriber, 'Subscribe', {
      Protocol: 'sqs',
      Endpoint: arn('a'),
    });
    const [SubscriptionArn = ''] = elements(subscribed, 'SubscriptionArn');
    const filter = { SubscriptionArn, AttributeName: 'FilterPolicy', AttributeValue: '{}' };
    await needs(subscriber, 'SetSubscriptionAttributes', filter);
    await needs(['publish:sns:events'], 'Publish', { Message: 'x' });
    for (const action of ['ListTopics', 'ListSubscriptions']) {
      expect((await callSns(subscriber, action, {})).text).toContain(TopicArn);
      expect((await callSns(['manage:a'], action, {})).text).not.toContain(TopicArn);
    }
    const listed = await callSns(['manage:sns:events'], 'ListSubscriptionsByTopic', {});
    expect([listed.status, elements(listed.text, 'Endpoint')]).toEqual([200, []]);
    await needs(['manage:a'], 'Unsubscribe', { SubscriptionArn });
    await needs(['manage:sns:events'], 'DeleteTopic');
  });
});
