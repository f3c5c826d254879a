import { inspect } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import { type ConnectOptions, type RrmqClient, RrmqError, connect } from '@rrmq/client';
import { testCertificate, testKey } from '@rrmq/test-support/test-certificate';
import { plainCause, reasonOf } from '../src/common/error.ts';
import { handshakeFailure } from '../src/transport/tls-errors.ts';
import { type Script, V1Node, json } from './support/v1-node.ts';

/** No value containing SECRET may appear in an error, however it is printed. */
const settings: ConnectOptions = {
  token: 'token-SECRET',
  adminToken: 'admin-SECRET',
  timeoutMs: 250,
  answerTimeoutMs: 100,
  retryDelayMs: 50,
};

const bytes = Buffer.from('body-SECRET');
const address = { ip: '127.0.0.1', port: 7009 };

/** One invocation of each method that can fail. */
function callsOf(client: RrmqClient): Record<string, () => Promise<unknown>> {
  const { topics, tokens, cluster, backup } = client;
  const topic = client.topic('t');
  const all = (list: AsyncIterable<unknown>) => async () => {
    for await (const _ of list);
  };
  return {
    create: () => topics.create('t'),
    put: () => topics.put('t'),
    get: () => topics.get('t'),
    list: all(topics.list()),
    update: () => topics.update('t', { leaseMs: 5000 }),
    delete: () => topics.delete('t'),
    pause: () => topics.pause('t'),
    purge: () => topics.purge('t'),
    publish: () => topic.publish('body-SECRET'),
    publishMany: () => topic.publishMany([{ body: bytes }, { body: { a: 'body-SECRET' } }]),
    receive: () => topic.receive({ waitMs: 0 }),
    settle: () => topic.settle({ ack: ['lease-SECRET'] }),
    peek: all(topic.peek()),
    message: () => topic.message('1-1'),
    redrive: () => topic.deadLetters.redrive(),
    cancelRedrive: () => topic.deadLetters.cancel(),
    pop: () => client.pop('t'),
    createToken: () => tokens.create({ name: 'a', scopes: ['admin'] }),
    listTokens: all(tokens.list()),
    deleteToken: () => tokens.delete('a'),
    required: () => tokens.required(),
    access: () => tokens.access(),
    clusterStatus: () => cluster.status(),
    addMember: () => cluster.addMember({ address }),
    removeMembers: () => cluster.removeMembers([1]),
    transferLeadership: () => cluster.transferLeadership(),
    save: all(backup.save()),
    restore: () => backup.restore([bytes]),
  };
}

/** Collects every string reachable from a value, including through hidden properties and buffers. */
function* textsIn(value: unknown, seen = new Set<unknown>()): Generator<string> {
  if (typeof value === 'string') yield value;
  if (typeof value === 'symbol') yield String(value);
  if (typeof value !== 'object' || value === null || seen.has(value)) return;
  seen.add(value);
  if (ArrayBuffer.isView(value)) yield Buffer.from(value.buffer).toString('latin1');
  if (value instanceof Map || value instanceof Set) yield* textsIn([...value], seen);
  for (const name of Reflect.ownKeys(value)) {
    yield* textsIn(name, seen);
    yield* textsIn(Reflect.get(value, name), seen);
  }
}

const rubbish: Script = ({ headers, body }, response) => json(response, 200, { headers, body });

describe('Errors contain no secrets and print in a few lines, for a node that', () => {
  const secured = { cert: testCertificate, key: testKey };
  const nodes: Record<string, { script: Script; tls?: object; scheme?: string }> = {
    'never responds': { script: () => undefined },
    'hangs up': { script: (_, response) => response.socket?.destroy() },
    'sends half a response': {
      script: (_, response) => {
        response.writeHead(200, { 'content-length': '100' });
        response.write('{', () => response.socket?.destroy());
      },
    },
    'responds with garbage': { script: rubbish },
    'returns an error with a garbage body': {
      script: ({ headers, body }, response) => json(response, 400, { headers, body }),
    },
    'has an untrusted certificate': { script: rubbish, tls: secured },
    'does not use TLS': { script: rubbish, scheme: 'https' },
    'uses TLS': { script: rubbish, tls: secured, scheme: 'http' },
  };

  it.each(Object.entries(nodes))('%s', async (_name, { script, tls, scheme }) => {
    await using node = await V1Node.start(script, tls);
    const url = new URL(node.url);
    const reported: unknown[] = [];
    const report = (about: unknown): void => void reported.push(about);
    const client = connect(`${scheme ?? url.protocol.slice(0, -1)}://me:login-SECRET@${url.host}`, {
      ...settings,
      onRetry: report,
      onRequest: report,
    });
    // A consumer keeps retrying transient errors.
    client
      .topic('t')
      .consume(() => undefined)
      .done.catch(report);
    const errors = await Promise.all(
      Object.entries(callsOf(client)).map(async ([name, call]) => {
        const error: unknown = await call().then(
          () => 'nothing',
          (reason: unknown) => reason,
        );
        return [name, error] as const;
      }),
    );
    reported.push(await client.status());
    await client.close();
    for (const [name, error] of errors) {
      expect([name, error]).toEqual([name, expect.any(RrmqError)]);
      const printed = inspect(error, { depth: Infinity });
      const lines = printed.split('\n').filter((line) => !/^\s+at /.test(line));
      expect(lines.length).toBeLessThan(12);
      reported.push(error, printed, JSON.stringify(error), structuredClone(error));
    }
    expect(reported.length).toBeGreaterThan(errors.length);
    const told = [...textsIn(reported)].filter((text) => /SECRET/.test(text));
    expect(told).toEqual([]);
  });
});

describe('connect rejects invalid arguments without revealing secrets', () => {
  it.each<[string, ConnectOptions]>([
    ['htp://me:login-SECRET@127.0.0.1', {}],
    ['me:login-SECRET@127.0.0.1:7001', {}],
    ['http://me:login-SECRET@127.0.0.1/v1', {}],
    ['http://127.0.0.1/?token=token-SECRET', {}],
    ['rrmq_0123456789ab_SECRET', {}],
    ['http://me:100%SECRET@127.0.0.1', {}],
    ['http://127.0.0.1', { token: 'token SECRET' }],
    ['http://127.0.0.1', { adminToken: 'SECRET\nSECRET' }],
    ['http://127.0.0.1', { ca: 'SECRET' }],
  ])('%s %p', (urls, options) => {
    let error: unknown;
    try {
      connect(urls, options);
    } catch (thrown) {
      error = thrown;
    }
    expect(error).toBeInstanceOf(Error);
    expect([...textsIn(error), inspect(error)].join('\n')).not.toContain('SECRET');
  });
});

it('Credentials in a URL are sent to the nodes and exposed nowhere else', async () => {
  await using node = await V1Node.start(({ headers }, response) => {
    if (headers.authorization === `Basic ${btoa('me:p@ss')}`)
      json(response, 200, { tokensRequired: true });
    else json(response, 401, {});
  });
  await using client = connect(node.url.replace('//', '//me:p%40ss@'));
  expect(await client.tokens.required()).toBe(true);
  expect(await client.status()).toMatchObject([{ url: node.url, reachable: true }]);
});

it('The error for a host with several unreachable addresses lists the reason for each', () => {
  // As in Node.js, both the AggregateError and its wrapper have an empty message.
  const errors = ['::1', '127.0.0.1'].map((ip) => new Error(`connect ECONNREFUSED ${ip}:1`));
  const code = 'ECONNREFUSED';
  const all = Object.assign(new AggregateError(errors, ''), { code });
  const cause = plainCause(Object.assign(new Error('', { cause: all }), { code }));
  const message = 'connect ECONNREFUSED ::1:1, connect ECONNREFUSED 127.0.0.1:1';
  expect(cause).toMatchObject({ message, code });
  expect(reasonOf(all)).toBe(message);
});

it.each([
  ['DEPTH_ZERO_SELF_SIGNED_CERT', 'Pass the certificate of the issuing CA to connect() as ca.'],
  ['CERT_HAS_EXPIRED', 'Renew the certificate, or check the system clock.'],
  ['ERR_TLS_CERT_ALTNAME_INVALID', 'Connect using a host name that the certificate lists.'],
])('The hint for the certificate error %s fits its cause', (code, hint) => {
  const error = handshakeFailure(Object.assign(new Error('bad'), { code }), 'https://a');
  expect(error?.message).toBe(`The TLS certificate of https://a is not trusted: bad. ${hint}`);
});
