import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import {
  ADMIN,
  type Credentials,
  SECRETS,
  type SignOptions,
  type Signed,
  type Texts,
  createKey,
  formRequest,
  getRequest,
  jsonRequest,
  sign,
  startSecuredNode,
  transmit,
} from './support/signer.ts';
import { type Answer, type TestNode, startNode, until } from './support/test-node.ts';

const MESSAGE = { QueueUrl: 'jobs', MessageBody: "a b+c/ü*'=&" };
const MISMATCH = 'SignatureDoesNotMatch';
const INCOMPLETE = 'IncompleteSignature';

const minutesAgo = (minutes: number): SignOptions => ({
  signingDate: new Date(Date.now() - minutes * 60_000),
});

async function published(node: TestNode): Promise<number> {
  type Topic = { stats: { published: number } };
  return (await node.v1<Topic>('GET', '/topics/jobs', undefined, ADMIN)).stats.published;
}

const withHeaders = (signed: Signed, headers: Texts): Signed => ({
  ...signed,
  headers: { ...signed.headers, ...headers },
});

async function call(node: TestNode, key: Credentials, action: string, input = {}): Promise<Answer> {
  return transmit(node, await sign(key, jsonRequest(node, action, { QueueUrl: 'jobs', ...input })));
}

describe.each([
  ['JSON', jsonRequest, {}],
  ['form', formRequest, {}],
  ['GET', getRequest, {}],
  ['presigned', getRequest, { expiresIn: 900 }],
])('a signed %s request', (_, build, style: SignOptions) => {
  let node: TestNode;
  let key: Credentials;
  const signed = (options: SignOptions = {}, changes: Partial<Credentials> = {}): Promise<Signed> =>
    sign({ ...key, ...changes }, build(node, 'SendMessage', MESSAGE), { ...style, ...options });

  beforeAll(async () => {
    node = await startSecuredNode('jobs');
    key = await createKey(node, ['publish:jobs']);
  });
  afterAll(() => node[Symbol.asyncDispose]());

  it('is accepted for any region, at a queue URL, and within 15 minutes of clock skew', async () => {
    const atQueue = { ...build(node, 'SendMessage', MESSAGE), path: '/000000000000/jobs' };
    const requests = await Promise.all([
      sign(key, atQueue, style),
      ...[{}, {}, { signingRegion: 'local' }, minutesAgo(14), minutesAgo(-14)].map((each) =>
        signed(each),
      ),
    ]);
    for (const request of requests) expect((await transmit(node, request)).status).toBe(200);
    expect(await published(node)).toBe(requests.length);
  });

  it.each<[string, () => Promise<Signed>, string, string]>([
    ['a wrong secret', () => signed({}, { secretAccessKey: 'x' }), MISMATCH, 'we calculated'],
    [
      'an unknown key',
      () => signed({}, { accessKeyId: 'x' }),
      'InvalidClientTokenId',
      'is invalid',
    ],
    ['an old date', () => signed(minutesAgo(16)), MISMATCH, 'Signature expired'],
    ['a future date', () => signed(minutesAgo(-16)), MISMATCH, 'Signature not yet current'],
    ['another service', () => signed({ signingService: 's3' }), MISMATCH, 'correct service'],
    [
      'an unsigned host',
      () => signed({ unsignableHeaders: new Set(['host']) }),
      INCOMPLETE,
      'Host',
    ],
    [
      'a changed host',
      async () => withHeaders(await signed(), { host: 'proxy' }),
      MISMATCH,
      'proxy',
    ],
    [
      'a changed message',
      async () => {
        const { target, body, ...rest } = await signed();
        const [from, to] = [/(MessageBody(?:=|":"))a/, '$1z'];
        return { ...rest, target: target.replace(from, to), body: body.replace(from, to) };
      },
      MISMATCH,
      'we calculated',
    ],
    [
      'a changed path',
      async () => signed().then((each) => ({ ...each, target: `/0/jobs${each.target.slice(1)}` })),
      MISMATCH,
      '/0/jobs',
    ],
  ])('is rejected with %s', async (_name, request, code, text) => {
    const before = await published(node);
    expect(await transmit(node, await request())).toMatchObject({
      status: code === INCOMPLETE ? 400 : 403,
      code,
      text: expect.stringContaining(text),
    });
    expect(await published(node)).toBe(before);
  });
});

describe('a cluster that requires tokens', () => {
  let node: TestNode;
  let key: Credentials;

  beforeAll(async () => {
    node = await startSecuredNode('jobs');
    key = await createKey(node, ['admin']);
  });
  afterAll(() => node[Symbol.asyncDispose]());

  it('rejects unsigned requests, and accepts bearer tokens', async () => {
    const missing = { status: 403, code: 'MissingAuthenticationToken' };
    expect(await node.json('ListQueues')).toMatchObject(missing);
    expect(await node.query('ListTopics')).toMatchObject(missing);
    expect((await node.json('ListQueues', {}, ADMIN)).status).toBe(200);
    for (const Authorization of ['Bearer wrong', 'Bearer a b', `Bearer ${key.secretAccessKey}`])
      expect((await node.json('ListQueues', {}, { Authorization })).code).toBe(
        'InvalidClientTokenId',
      );
  });

  it('does not accept a signature under /v1', async () => {
    const request = { ...getRequest(node, '', {}), path: '/v1/topics', query: {} };
    expect((await transmit(node, await sign(key, request))).status).toBe(401);
  });

  it('rejects a signature that does not cover the body or the action', async () => {
    const request = jsonRequest(node, 'SendMessage', MESSAGE);
    const headers = { ...request.headers, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
    expect((await transmit(node, await sign(key, { ...request, headers }))).code).toBe(MISMATCH);
    const form = { ...formRequest(node, 'GetQueueAttributes', {}), path: '/0/jobs' };
    const purge = withHeaders(await sign(key, form), { 'x-amz-target': 'AmazonSQS.PurgeQueue' });
    expect((await transmit(node, purge)).code).toBe(INCOMPLETE);
  });

  it('accepts a presigned URL for exactly its lifetime', async () => {
    const presign = (expiresIn: number): Promise<Signed> =>
      sign(key, getRequest(node, 'ListQueues', {}), { ...minutesAgo(60), expiresIn });
    expect((await transmit(node, await presign(3700))).status).toBe(200);
    const expired = await presign(3500);
    expect((await transmit(node, expired)).text).toContain('Signature expired');
    const target = expired.target.replace('Expires=3500', 'Expires=3700');
    expect((await transmit(node, { ...expired, target })).text).toContain('we calculated');
  });

  it('blocks a valid presigned URL in an image or a form on another site', async () => {
    const page = { 'Sec-Fetch-Site': 'cross-site' };
    for (const build of [getRequest, formRequest]) {
      const request = await sign(key, build(node, 'SendMessage', MESSAGE), { expiresIn: 60 });
      const before = await published(node);
      expect((await transmit(node, withHeaders(request, page))).code).toBe('AccessDenied');
      expect(await published(node)).toBe(before);
      expect((await transmit(node, request)).status).toBe(200);
    }
  });

  it('puts the signed region into ARNs', async () => {
    const { text } = await call(node, key, 'GetQueueAttributes', { AttributeNames: ['QueueArn'] });
    expect(text).toContain('arn:aws:sqs:eu-west-1:');
  });
});

describe('an access key', () => {
  it.each<[string, (node: TestNode, key: Credentials) => unknown, string]>([
    [
      'its token is deleted',
      (node, key) => node.v1('DELETE', `/tokens/${key.accessKeyId}`, undefined, ADMIN),
      'InvalidClientTokenId',
    ],
    ['its token expires', (node) => node.advance(60_000), 'ExpiredToken'],
    [
      'the cluster secret changes',
      (node) => node.server.renew({ ...SECRETS, clusterSecret: 'another' }),
      MISMATCH,
    ],
  ])('stops working, also in a long poll, when %s', async (_, revoke, code) => {
    await using node = await startSecuredNode('jobs');
    const key = await createKey(node, ['receive:jobs'], 60_000);
    const poll = call(node, key, 'ReceiveMessage', { WaitTimeSeconds: 20 });
    await until(() => node.server.waitingReceives === 1);
    await createKey(node, ['admin']);
    expect(node.server.waitingReceives).toBe(1);
    await revoke(node, key);
    await node.json('SendMessage', MESSAGE, ADMIN);
    expect(await poll).toMatchObject({ status: 200, text: '{}' });
    expect(await call(node, key, 'ReceiveMessage')).toMatchObject({ status: 403, code });
  });

  it('is not checked by an open node', async () => {
    await using node = await startNode({ ...SECRETS, requireTokens: false });
    const key = await createKey(node, ['publish:other']);
    const others = [{ accessKeyId: 'test' }, { secretAccessKey: 'test' }];
    for (const each of [key, ...others.map((changes) => ({ ...key, ...changes }))])
      expect((await call(node, each, 'CreateQueue', { QueueName: 'jobs' })).status).toBe(200);
  });

  it('is checked by a node with an admin token', async () => {
    await using node = await startNode(SECRETS);
    const key = await createKey(node, ['manage:jobs']);
    const create = async (changes: Partial<Credentials>) =>
      (await call(node, { ...key, ...changes }, 'CreateQueue', { QueueName: 'jobs' })).code;
    expect(await create({ accessKeyId: 'test' })).toBe('InvalidClientTokenId');
    expect(await create({ secretAccessKey: 'test' })).toBe(MISMATCH);
    expect(await create({})).toBeUndefined();
    expect((await node.json('ListQueues', {})).status).toBe(403);
    expect((await node.send('GET', '/?Action=ListTopics&Version=2010-03-31')).status).toBe(403);
  });

  it('is needed through a proxy, even without an admin token', async () => {
    await using node = await startNode();
    for (const action of ['ListQueues', 'ListTopics'])
      expect((await node.query(action)).status).toBe(200);
    expect(await node.json('ListQueues', {}, { 'X-Forwarded-For': '192.0.2.1' })).toMatchObject({
      code: 'MissingAuthenticationToken',
      text: expect.stringMatching(/^(?!.*require-tokens).*rrmq token create --access-key/),
    });
  });

  it('is returned only on request, and needs a cluster secret', async () => {
    await using node = await startNode(SECRETS);
    const plain = await node.v1('POST', '/tokens', { name: 'app', scopes: ['admin'] }, ADMIN);
    expect(plain).not.toHaveProperty('secretAccessKey');
    node.server.renew({ adminToken: SECRETS.adminToken });
    await expect(createKey(node, ['admin'])).rejects.toThrow('--cluster-secret-file');
    expect(node.queue.tokens.list()).toHaveLength(1);
  });
});
