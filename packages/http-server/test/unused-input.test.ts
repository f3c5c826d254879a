import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type V1Endpoint, type V1EndpointName, v1Endpoints } from '@rrmq/contract';
import { nodeId } from '@rrmq/raft';
import { type NodeUnderTest, startNode } from './support/node-under-test.ts';
import { sampleRequests } from './support/sample-requests.ts';
import { successTrials } from './support/success-trials.ts';
import { attempt } from './support/trial.ts';
import { TopicCalls, json, refusal } from './support/v1-topic-calls.ts';

const JSON_TYPE = { 'Content-Type': 'application/json' };
const CHUNKED = { 'Transfer-Encoding': 'chunked' };
const ADMIN = { adminToken: 'the-admin-token' };
const FORWARDS = { 'RRMQ-Forward': 'always', Authorization: `Bearer ${ADMIN.adminToken}` };
const ORDERS = '/v1/topics/orders';

const endpoints = (Object.keys(v1Endpoints) as V1EndpointName[]).map((name) => {
  const row: V1Endpoint = v1Endpoints[name];
  const { params, body = {} } = sampleRequests[name] ?? {};
  const path = row.path.replaceAll(/:(\w+)/g, (_, param: string) => params?.[param] ?? 'orders');
  return { name, row, path, sample: body as object };
});
type Endpoint = (typeof endpoints)[number];

describe('every /v1 endpoint', () => {
  let leader: NodeUnderTest;
  let follower: NodeUnderTest;

  beforeAll(async () => {
    [leader, follower] = await Promise.all([startNode({}, ADMIN), startNode({}, ADMIN)]);
    await leader.call('PUT', ORDERS, {}, FORWARDS);
    leader.group.batches.length = 0;
    const address = { ip: '127.0.0.1', port: leader.port, internalPort: leader.port };
    follower.group.overrides = { role: 'follower', leader: { id: nodeId(2), address } };
  });
  afterAll(() => Promise.all([leader, follower].map((node) => node[Symbol.asyncDispose]())));

  /** Sends the request directly and through a follower, whole and in chunks, and expects that nothing is written. */
  async function expectRejected(
    { row, path }: Endpoint,
    input: { query?: string; body?: string; head?: object },
    [code, words]: readonly [string, string],
  ) {
    const { query = '', body, head } = input;
    for (const node of [leader, follower]) {
      for (const framing of body === undefined ? [{}] : [{}, CHUNKED]) {
        const all = { ...JSON_TYPE, ...FORWARDS, ...framing, ...head };
        const { text } = await node.call(row.method, path + query, body, all);
        expect(json(text)).toMatchObject({ code, detail: expect.stringContaining(words) });
      }
    }
    expect(leader.group.batches).toEqual([]);
  }

  it.each(endpoints)('$name rejects input that it would ignore', async (endpoint) => {
    const { row, sample } = endpoint;
    const { method, parameters = [] } = row;
    await expectRejected(endpoint, { query: '?typo=1' }, ['invalid-parameter', '"typo"']);
    if (parameters.includes('timeoutMs')) {
      const query = '?timeoutMs=900&timeoutMs=900';
      await expectRejected(endpoint, { query }, ['invalid-parameter', 'more than once']);
    }
    if (row.body !== 'backup') {
      const body = JSON.stringify({ ...sample, dryRun: true });
      await expectRejected(endpoint, { body }, ['invalid-body', '"dryRun"']);
    }
    if (typeof row.body === 'object') {
      const body = '{"max":1,"max":2}';
      await expectRejected(endpoint, { body }, ['invalid-body', '"max" appears more than once']);
    }
    const unsupported = [
      'If-Unmodified-Since',
      ...(parameters.includes('ifMatch') ? [] : ['If-Match', 'If-None-Match']),
      ...(parameters.includes('producerId') ? [] : ['Producer-Id', 'rrmq-attribute-a']),
    ];
    for (const name of method === 'GET' ? [] : unsupported)
      await expectRejected(endpoint, { head: { [name]: '*' } }, ['invalid-parameter', `"${name}"`]);
  });

  // The trial of `watchCluster` stops the node as soon as the headers arrive, which is before the body is read.
  it.each(endpoints.filter(({ name, row }) => row.body === undefined && name !== 'watchCluster'))(
    '$name accepts {} as its body',
    async ({ name }) => {
      const { status } = await attempt(name, sampleRequests[name] ?? {}, {
        ...successTrials[name]?.[200],
        body: {},
      });
      expect(status).toBe(200);
    },
  );
});

describe('deleting a topic', () => {
  const form = { 'Content-Type': 'application/x-www-form-urlencoded' };

  it.each([
    ['{"dryRun":true}', JSON_TYPE, 'Send "dryRun" as a query parameter instead.'],
    ['dryRun=true', form, 'Its options are the query parameters dryRun'],
    ['{}{"dryRun":true}', {}, 'Its options are the query parameters dryRun'],
    ['null', JSON_TYPE, 'Its options are the query parameters dryRun'],
  ])('with the body %s fails and keeps the topic', async (body, head, advice) => {
    await using t = await TopicCalls.start();
    expect(json((await t.node.call('DELETE', ORDERS, body, head)).text)['detail']).toContain(
      advice,
    );
    expect(t.batches()).toEqual([]);
  });

  it.each([
    ['', CHUNKED],
    ['{}', form],
    [' { }\n', CHUNKED],
  ])('with the body %j succeeds', async (body, head) => {
    await using t = await TopicCalls.start();
    expect((await t.node.call('DELETE', ORDERS, body, head)).status).toBe(200);
  });

  it('again with the same idempotency key keeps a new topic of that name', async () => {
    await using t = await TopicCalls.start();
    const remove = async () =>
      (await t.node.call('DELETE', ORDERS, undefined, { 'Idempotency-Key': 'k' })).text;
    const first = await remove();
    expect(await remove()).toBe(first);
    await t.node.call('PUT', ORDERS, {});
    expect(await remove()).toBe(first);
    expect((await t.node.call('GET', ORDERS)).status).toBe(200);
  });
});

describe('a repeated field', () => {
  const token = `${'x'.repeat(37)}A`;
  const padding = ' '.repeat(1024 * 1024);

  it.each([
    ['purge', '{"state":"dead","st\\u0061te":"all"}', 'state'],
    ['purge', `{"state":"dead",${padding}"state":"all"}`, 'state'],
    ['messages', '{"body":1,"body":2}', 'body'],
    ['messages', `{"body":1,${padding}"body":2}`, 'body'],
    ['messages', '{"messages":[{"body":1}],"messages":[{"body":2}]}', 'messages'],
    ['messages', '{"messages":[{"body":1,"attributes":{"a":"\\\\","a":":"}}]}', 'a'],
    ['settle', `{"ack":[{"token":"${token}","result":1,"result":2}]}`, 'result'],
    ['receive', `{"settle":{"ack":["${token}"],"ack":[]}}`, 'ack'],
  ])('is rejected by %s (%#)', async (what, body, field) => {
    await using t = await TopicCalls.start();
    const { detail } = json((await t.post(what, body, JSON_TYPE)).text);
    expect(detail).toContain(`"${field}" appears more than once`);
    expect(t.batches()).toEqual([]);
  });

  it('is rejected in a line of NDJSON', async () => {
    await using t = await TopicCalls.start();
    const head = { 'Content-Type': 'application/x-ndjson' };
    const answer = t.post('messages', '{"body":1,"body":2}\n', head);
    expect(await refusal(answer)).toEqual([400, 'invalid-body']);
  });

  it('is kept in a message body, and accepted by the root API', async () => {
    await using t = await TopicCalls.start();
    await t.post('messages', '{"key":"a:\\"b\\":","body":{"a":1,"a":2}}', JSON_TYPE);
    await t.node.call('PUT', '/message', '{"topic":"orders","message":"a","message":"b"}');
    const pop = async () => (await t.node.call('GET', '/message/orders', '{"a":1}')).text;
    expect([await pop(), await pop()]).toEqual([
      '{"success":true,"message":{"a":1,"a":2}}',
      '{"success":true,"message":"b"}',
    ]);
  });
});

describe('a field', () => {
  it.each([
    ['PATCH', ORDERS, { retension: null }, 'The body has an unknown field: "retension"'],
    ['PATCH', ORDERS, { limits: { max: null } }, 'limits has an unknown field: "max"'],
    [
      'POST',
      '/v1/cluster/members',
      { address: { ip: '127.0.0.1', port: 1, peerPort: 2 } },
      'peerPort',
    ],
  ])('that %s %s does not know is rejected in %j', async (method, path, body, words) => {
    await using t = await TopicCalls.start();
    expect(json((await t.node.call(method, path, body)).text)['detail']).toContain(words);
  });

  it('is read even if much whitespace precedes its colon', async () => {
    await using t = await TopicCalls.start();
    await t.post('messages', `{"body"${' '.repeat(100)}:"tea"}`, JSON_TYPE);
    expect((await t.receive()).messages).toMatchObject([{ body: 'tea' }]);
  });
});
