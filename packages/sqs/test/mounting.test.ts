import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { describe, expect, it, jest } from '@jest/globals';
import { VERSION_MAX } from '@rrmq/queue';
import { RaftNode } from '@rrmq/raft';
import { awsDialect } from '@rrmq/sqs';
import { FORM_TYPE, type TestNode, startNode, until } from './support/test-node.ts';

const FIELDS = 'Action=GetQueueUrl&QueueName=orders';
const BROWSER = { 'User-Agent': 'Mozilla/5.0', 'Accept-Language': 'en' };

async function withQueue(options?: Parameters<typeof startNode>[0]): Promise<TestNode> {
  const node = await startNode(options);
  await node.v1('PUT', '/topics/orders', {});
  return node;
}

describe('the client port', () => {
  it('loads the package once, on the first AWS request, and leaves other requests alone', async () => {
    let loads = 0;
    const loadAws = async () => {
      loads += 1;
      return awsDialect;
    };
    await using node = await withQueue({ loadAws });
    const form = { 'Content-Type': FORM_TYPE };
    const others = [
      await node.send('GET', '/'),
      await node.send('GET', '/?action=1'),
      await node.send('PUT', '/message', '{"topic":"orders","message":"a"}', form),
      await node.send('GET', '/message/orders?Action=PurgeQueue'),
      await node.send('POST', '/v1/topics/orders/messages', '{"body":1}', {
        'Content-Type': 'application/json',
        'X-Amz-Target': 'a',
      }),
    ];
    expect(others.map(({ status }) => status < 300)).toEqual([true, true, true, true, true]);
    expect(loads).toBe(0);
    await Promise.all([1, 2, 3].map(() => node.sqs('GetQueueUrl', { QueueName: 'orders' })));
    expect(loads).toBe(1);
  });

  it('serves both protocols through fast-http, and counts them in the metrics', async () => {
    await using node = await withQueue();
    const parsers: string[] = [];
    const note = (event: unknown): void =>
      void parsers.push((event as { request: object }).request.constructor.name);
    subscribe('http.server.request.start', note);
    const signature = {
      Authorization:
        'AWS4-HMAC-SHA256 Credential=a/20260101/eu-west-1/sqs/aws4_request, SignedHeaders=host, Signature=00',
    };
    await node.json('GetQueueUrl', { QueueName: 'orders' }, signature);
    await node.json('Dance');
    await node.query('GetQueueUrl', { QueueName: 'orders' });
    unsubscribe('http.server.request.start', note);
    expect(parsers).toEqual(['FastHttpRequest', 'FastHttpRequest', 'FastHttpRequest']);
    const { text } = await node.send('GET', '/metrics');
    expect(text.match(/^rrmq_http_requests_total\{call="aws.*/gm)).toEqual([
      'rrmq_http_requests_total{call="aws.GetQueueUrl",status="200"} 1',
      'rrmq_http_requests_total{call="aws.other",status="400"} 1',
      'rrmq_http_requests_total{call="aws.query",status="200"} 1',
    ]);
  });

  it('accepts AWS requests under the path prefix', async () => {
    await using node = await withQueue({ pathPrefix: '/queue' });
    for (const path of ['/', '/queue', '/queue/', '/queue/000000000000/orders'])
      expect(await node.send('GET', `${path}?${FIELDS}`)).toMatchObject({ status: 200 });
    expect(await node.send('GET', '/queue')).toMatchObject({ status: 308 });
  });

  it('explains that the cluster lacks a feature that an action needs', async () => {
    await using node = await startNode({ heldVersion: 8 });
    await node.propose({ kind: 'create-topic', topic: 'orders' });
    const input = { QueueUrl: 'orders', Tags: { team: 'shop' } };
    const { status, code, text } = await node.json('TagQueue', input);
    expect([status, code]).toEqual([400, 'AWS.SimpleQueueService.UnsupportedOperation']);
    expect(text).toMatch(/needs cluster version 9.*rrmq cluster finalize/);
  });

  it.each([
    ['CreateQueue', { QueueName: 'orders' }, 200],
    ['CreateTopic', { Name: 'orders' }, 200],
    ['CreateQueue', { QueueName: 'orders' }, 403],
  ])(
    'holds %s %j in a new cluster until the version has risen, and responds with %d',
    async (action, fields, status) => {
      await using node = await startNode({ isBelowFloor: true });
      const { appliedIndex } = node.queue;
      // A waiting request watches the group again after each retry.
      const waits = jest.spyOn(RaftNode.prototype, 'watchProgress');
      const response = node.query(action, fields);
      await until(() => waits.mock.calls.length > 1);
      waits.mockRestore();
      expect(node.queue.appliedIndex).toBe(appliedIndex);
      if (status === 403) await node.propose({ kind: 'require-tokens', required: true });
      await node.propose({ kind: 'raise-version', version: VERSION_MAX });
      expect(await response).toMatchObject({ status });
    },
  );

  it('ends a long poll as empty when the cluster starts requiring tokens', async () => {
    await using node = await withQueue();
    const waiting = node.sqs('ReceiveMessage', { QueueUrl: 'orders', WaitTimeSeconds: 20 });
    await until(() => node.server.waitingReceives === 1);
    await node.propose({ kind: 'require-tokens', required: true });
    expect(node.server.waitingReceives).toBe(0);
    expect(await waiting).toEqual({});
  });

  it('leases nothing to a long poll whose client has disconnected', async () => {
    await using node = await withQueue();
    const gone = new AbortController();
    const url = `${node.url}/?Action=ReceiveMessage&QueueUrl=orders&WaitTimeSeconds=20`;
    const waiting = fetch(url, { signal: gone.signal }).catch(() => undefined);
    await until(() => node.server.waitingReceives === 1);
    gone.abort();
    await waiting;
    await until(() => node.server.waitingReceives === 0);
    await node.sqs('SendMessage', { QueueUrl: 'orders', MessageBody: 'a' });
    expect(node.queue.stats('orders')).toMatchObject({ ready: 1, delivered: 0 });
  });

  it('blocks web pages on other sites, unless their origin is allowed', async () => {
    await using node = await withQueue({ allowOrigins: ['https://app.example'] });
    const rebound = `evil.example:${node.port}`;
    const pages = [
      { Origin: 'https://evil.example' },
      { Origin: 'null' },
      { 'Sec-Fetch-Site': 'cross-site' },
      { 'Sec-Fetch-Site': 'same-site' },
      { 'Sec-Fetch-Site': 'none', 'Sec-Purpose': 'prefetch' },
      { Referer: 'http://evil.example/' },
      { Host: rebound, Origin: `http://${rebound}` },
      {},
    ];
    for (const page of pages) {
      const headers = { ...BROWSER, ...page };
      const image = await node.send('GET', `/?${FIELDS}`, undefined, headers);
      const form = await node.send('POST', '/', FIELDS, { ...headers, 'Content-Type': FORM_TYPE });
      const denied = { status: 403, code: 'AccessDenied' };
      expect([page, image, form]).toMatchObject([page, denied, denied]);
    }
    const allowed = { ...BROWSER, Origin: 'https://app.example' };
    expect(await node.send('GET', `/?${FIELDS}`, undefined, allowed)).toMatchObject({
      status: 200,
      headers: { 'access-control-allow-origin': 'https://app.example' },
    });
  });
});
