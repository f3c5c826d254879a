import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { FORM_TYPE, JSON_TYPE, type TestNode, elements, startNode } from './support/test-node.ts';

const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/;
const BODY_BYTES_MAX = 256 * 1024;

let node: TestNode;
let url: string;

beforeAll(async () => {
  node = await startNode({ limits: { bodyBytesMax: BODY_BYTES_MAX }, requireTokens: false });
  url = `${node.url}/000000000000/orders`;
  await node.v1('PUT', '/topics/orders', {});
});

afterAll(() => node[Symbol.asyncDispose]());

const sendJson = (body: string | Buffer, target = 'AmazonSQS.GetQueueUrl', path = '/') =>
  node.send('POST', path, body, { 'Content-Type': JSON_TYPE, 'X-Amz-Target': target });

const sendForm = (body: string | Buffer, path = '/') =>
  node.send('POST', path, body, { 'Content-Type': FORM_TYPE });

describe('the JSON protocol', () => {
  it.each(['/', '/000000000000/other'])(
    'responds at %s with a result and a request ID',
    async (path) => {
      const { status, headers, text } = await sendJson(
        '{"QueueName":"orders","New":1}',
        undefined,
        path,
      );
      expect([status, headers['content-type'], JSON.parse(text)]).toEqual([
        200,
        JSON_TYPE,
        { QueueUrl: url },
      ]);
      expect(headers['x-amzn-requestid']).toMatch(UUID);
    },
  );

  it('gives the shape of an error in the body, and its Query code in a header', async () => {
    const { status, headers, text } = await node.json('GetQueueUrl', { QueueName: 'none' });
    expect([status, JSON.parse(text)]).toEqual([
      400,
      {
        __type: 'com.amazonaws.sqs#QueueDoesNotExist',
        message: 'The specified queue does not exist.',
      },
    ]);
    expect(headers['x-amzn-query-error']).toBe('AWS.SimpleQueueService.NonExistentQueue;Sender');
    expect(headers['x-amzn-requestid']).toMatch(UUID);
    expect(headers).not.toHaveProperty('x-amzn-errortype');
  });

  it.each<[string, string | Buffer, string]>([
    ['an empty body', '', 'MissingParameter'],
    ['a null field', '{"QueueName":null}', 'MissingParameter'],
    ['a field in the prototype', '{"__proto__":{"QueueName":"orders"}}', 'MissingParameter'],
    ['a field of the wrong type', '{"QueueName":["orders"]}', 'MalformedInput'],
    ['a repeated field', '{"QueueName":"other","QueueName":"orders"}', 'MalformedInput'],
    ['a list as the body', '[]', 'MalformedInput'],
    ['truncated JSON', '{"QueueName":"orders"', 'MalformedInput'],
    ['invalid UTF-8', Buffer.from('{"QueueName":"\xff"}', 'latin1'), 'MalformedInput'],
    ['too many values', `{"QueueName":"orders","a":[${'0,'.repeat(40_000)}0]}`, 'MalformedInput'],
    ['too many bytes', `{"QueueName":"${'x'.repeat(BODY_BYTES_MAX)}"}`, 'InvalidParameterValue'],
  ])('rejects %s', async (_, body, code) => {
    expect(await sendJson(body)).toMatchObject({ status: 400, code });
  });

  it('does not count the content of strings as values', async () => {
    const body = JSON.stringify({ a: '"[\\'.repeat(40_000), QueueName: 'orders' });
    expect(await sendJson(body)).toMatchObject({ status: 200 });
  });

  it.each(['AmazonSQS.Dance', 'AmazonSQS.constructor', 'GetQueueUrl', 'DynamoDB.GetQueueUrl'])(
    'rejects the target %s',
    async (target) => {
      expect(await sendJson('{"QueueName":"orders"}', target)).toMatchObject({
        status: 400,
        code: 'InvalidAction',
      });
    },
  );
});

describe('the Query protocol', () => {
  const fields = 'Action=GetQueueUrl&QueueName=orders';

  it.each([
    ['a form', () => sendForm(`${fields}&Version=2012-11-05`)],
    ['a form at the path of a queue', () => sendForm(fields, '/000000000000/orders/')],
    ['a GET request', () => node.send('GET', `/?${fields}`)],
    ['a POST request with a query', () => node.send('POST', `/?${fields}`)],
  ])('responds to %s in XML', async (_, send) => {
    const { headers, text } = await send();
    expect(headers).toMatchObject({ 'content-type': 'text/xml', 'cache-control': 'no-store' });
    expect(text).toBe(
      '<?xml version="1.0"?><GetQueueUrlResponse xmlns="http://queue.amazonaws.com/doc/2012-11-05/">' +
        `<GetQueueUrlResult><QueueUrl>${url}</QueueUrl></GetQueueUrlResult>` +
        `<ResponseMetadata><RequestId>${String(headers['x-amzn-requestid'])}</RequestId></ResponseMetadata>` +
        '</GetQueueUrlResponse>',
    );
  });

  it('escapes user text in an error', async () => {
    const { status, headers, text } = await node.query('<a>\0');
    expect([status, text]).toEqual([
      400,
      '<?xml version="1.0"?><ErrorResponse xmlns="http://queue.amazonaws.com/doc/2012-11-05/">' +
        '<Error><Type>Sender</Type><Code>InvalidAction</Code>' +
        '<Message>The action &lt;a&gt;\uFFFD is not valid for this endpoint.</Message><Detail/></Error>' +
        `<RequestId>${String(headers['x-amzn-requestid'])}</RequestId></ErrorResponse>`,
    ]);
  });

  it('has its own message for a missing queue', async () => {
    const { text } = await node.query('GetQueueUrl', { QueueName: 'none' });
    expect(elements(text, 'Message')).toEqual([
      'The specified queue does not exist for this wsdl version.',
    ]);
  });

  it('needs an action for that queue at the path of a queue', async () => {
    const path = '/000000000000/orders';
    expect(await node.query('ListQueues', {}, path)).toMatchObject({ code: 'InvalidAction' });
    expect(await node.send('GET', path)).toMatchObject({
      status: 404,
      text: '<UnknownOperationException/>',
    });
  });

  it('chooses SNS by its version', async () => {
    const { code, text } = await node.query('GetQueueUrl', { Version: '2010-03-31' });
    expect(code).toBe('InvalidAction');
    expect(text).toContain('xmlns="http://sns.amazonaws.com/doc/2010-03-31/"');
  });

  it.each<[string, string | Buffer, string]>([
    ['no action', 'QueueName=orders', 'MissingAction'],
    ['an action from the prototype', 'Action=__proto__', 'InvalidAction'],
    ['a missing parameter', 'Action=GetQueueUrl', 'MissingParameter'],
    ['a structure in place of a string', 'Action=GetQueueUrl&QueueName.1=a', 'MalformedInput'],
    ['two values for a parameter', `${fields}&QueueName=other`, 'MalformedQueryString'],
    ['a broken escape', `${fields}&a=%4`, 'MalformedQueryString'],
    ['escaped bytes that are not UTF-8', `${fields}&a=%ED%A0%80`, 'MalformedQueryString'],
    [
      'raw bytes that are not UTF-8',
      Buffer.from(`${fields}&a=\xff`, 'latin1'),
      'MalformedQueryString',
    ],
    ['deep nesting', `${fields}&${'a.'.repeat(50)}a=1`, 'MalformedQueryString'],
    ['too many parameters', fields + '&a=1'.repeat(2000), 'MalformedQueryString'],
    ['too many bytes', `${fields}&a=${'x'.repeat(BODY_BYTES_MAX)}`, 'InvalidParameterValue'],
  ])('rejects %s', async (_, body, code) => {
    expect(await sendForm(body)).toMatchObject({ status: 400, code });
  });
});

describe('a queue URL', () => {
  it.each([
    [{ Host: 'queue.example:8443' }, 'http://queue.example:8443'],
    [{ Host: '[::1]:7001' }, 'http://[::1]:7001'],
    [{ Host: 'queue.example', 'X-Forwarded-Proto': 'https' }, 'https://queue.example'],
    [{ Host: 'a/b', 'X-Forwarded-Proto': 'javascript' }, 'http://localhost'],
  ])('with the headers %j starts with %s', async (headers, origin) => {
    const { text } = await node.query('GetQueueUrl', { QueueName: 'orders' }, '/', headers);
    expect(elements(text, 'QueueUrl')).toEqual([`${origin}/000000000000/orders`]);
  });
});
