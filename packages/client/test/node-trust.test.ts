import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { until } from '@rrmq/test-support/until';
import { RrmqError } from '../src/common/error.ts';
import { NodeTrust } from '../src/transport/node-trust.ts';
import { type RawReply, failed } from '../src/transport/reply.ts';
import { V1Node, json, problem, viewOf } from './support/v1-node.ts';

const REFUSAL = { code: 'unauthorized', outcome: 'none', retryable: false, status: 401 } as const;

const createProbeReply = (url: string, founding: string | undefined): RawReply => ({
  url,
  status: 200,
  headers: { 'rrmq-founding': founding },
  body: '',
});

it('sends no token to an address that leads to another cluster', async () => {
  await using given = await V1Node.start();
  await using learned = await V1Node.start();
  learned.founding = 'other';
  await using client = connect(given.url, { token: 'a'.repeat(32) });
  given.script = (_, response) =>
    json(response, 200, { ...viewOf([given.url], 1, 1), foundingId: given.founding });
  const asked = client.cluster.status({ from: learned.url, sameCluster: true });
  await expect(asked).rejects.toMatchObject({ code: 'unreachable' });
  expect(learned.credentials).toEqual([undefined]);
});

it.each([
  ['a', 'a', true],
  ['a', 'b', false],
  ['a', undefined, false],
  [undefined, 'a', false],
  [undefined, undefined, true],
])('compares the foundings %s and %s', async (own, its, isSame) => {
  const trust = new NodeTrust(['http://given'], () => Promise.resolve());
  trust.observe(createProbeReply('http://learned', its ?? 'none'), true);
  const asked: string[] = [];
  const verified = trust.verify('http://learned', (url) => {
    asked.push(url);
    const body = { ...viewOf([url], 1, 1), ...(own !== undefined && { foundingId: own }) };
    return Promise.resolve({ kind: 'success', value: { status: 200, text: '', url, body } });
  });
  expect(
    await verified.then(
      () => true,
      () => false,
    ),
  ).toBe(isSame);
  expect([trust.has('http://learned'), asked]).toEqual([isSame, ['http://given']]);
});

it('follows a gateway that removes the header to another cluster', async () => {
  const trust = new NodeTrust(['http://given'], () => Promise.resolve());
  trust.observeView('http://given', { foundingId: 'before', ready: true });
  trust.observe(createProbeReply('http://learned', 'after'), true);
  await trust.verify('http://learned', (url) => {
    const body = { ...viewOf([url], 1, 1), foundingId: 'after' };
    return Promise.resolve({ kind: 'success', value: { status: 200, text: '', url, body } });
  });
  expect(trust.has('http://learned')).toBe(true);
});

it('stops trusting a learned address whose status lacks the founding', () => {
  const urls = ['http://given', 'http://learned'];
  const trust = new NodeTrust(['http://given'], () => Promise.resolve());
  for (const url of urls) trust.observe(createProbeReply(url, 'f00d'), true);
  expect(urls.map((url) => trust.has(url))).toEqual([true, true]);
  for (const url of urls) trust.observe(createProbeReply(url, undefined), true);
  expect(urls.map((url) => trust.has(url))).toEqual([true, false]);
});

/** Starts the node that a client is given and a second member, both before their first election. */
async function startNewCluster() {
  const [given, learned] = await Promise.all([V1Node.start(), V1Node.start()]);
  const urls = [given.url, learned.url];
  const state = { isReady: false, isGivenUp: true };
  for (const [index, node] of [given, learned].entries()) {
    node.founding = 'none';
    node.role = 'Follower';
    node.script = ({ call }, response) => {
      // The consumer gets no response, as on an empty topic.
      if (call.includes('/orders')) return;
      if (call !== 'GET /v1/cluster') return problem(response, 'forbidden');
      const founding = node.founding !== 'none' && { foundingId: node.founding };
      json(response, 200, { ...viewOf(urls, index + 1, 1), ready: state.isReady, ...founding });
    };
  }
  let viewsReceived = 0;
  const client = connect(given.url, {
    onRequest: ({ call }) => void (viewsReceived += Number(call === 'getCluster')),
  });
  return {
    given,
    learned,
    client,
    /** Waits until the client has received a view that the given node sends after this call. */
    async waitForView(withinMs?: number): Promise<void> {
      const sent = given.seen.filter(({ call }) => call === 'GET /v1/cluster').length;
      await until('a view', () => viewsReceived > sent, withinMs);
    },
    elect(own: string, its: string): void {
      given.founding = own;
      learned.founding = its;
      given.role = 'Leader';
      state.isReady = true;
    },
    async failOver(): Promise<void> {
      learned.role = 'Leader';
      state.isGivenUp = false;
      await given[Symbol.asyncDispose]();
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await client.close();
      if (state.isGivenUp) await given[Symbol.asyncDispose]();
      await learned[Symbol.asyncDispose]();
    },
  };
}

describe('a client that arrives before the first election', () => {
  it.each([
    ['fails over to another member', 'f00d', true],
    ['does not fail over to another cluster', 'other', false],
    ['does not fail over to a cluster without a founding', 'none', false],
  ])('%s while its consumer is idle', async (_, founding, isSame) => {
    await using cluster = await startNewCluster();
    const { client, given, learned } = cluster;
    const consumer = client
      .topic('orders')
      .consume(() => undefined, { onReceiveError: () => undefined });
    consumer.done.catch(() => undefined);
    await until('a receive', () => given.seen.find(({ call }) => call.includes('/orders')));
    await until('a probe of the member', () => learned.credentials.length > 0 || undefined);
    cluster.elect('f00d', founding);
    await cluster.waitForView();

    await cluster.failOver();
    const deleted = client.topics.delete('emails', { timeoutMs: isSame ? 60_000 : 500 });
    expect(await deleted.catch(({ status }: RrmqError) => status)).toBe(isSame ? 403 : undefined);
    expect(learned.seen.length > 0).toBe(isSame);
  });

  it('verifies the other member after the election, without any call', async () => {
    await using cluster = await startNewCluster();
    const { client, learned } = cluster;
    const consumer = client.topic('orders').consume(() => undefined);
    await until('a probe of the member', () => learned.credentials.length > 0 || undefined);
    await consumer.stop();
    await cluster.waitForView();
    await cluster.waitForView();
    const probes = learned.credentials.length;
    cluster.elect('f00d', 'f00d');
    await until('another probe', () => learned.credentials.length > probes || undefined);
    expect(learned.seen).toEqual([]);
  });

  it('fails over although a request for the founding was lost', async () => {
    await using cluster = await startNewCluster();
    const { client, given, learned } = cluster;
    const consumer = client
      .topic('orders')
      .consume(() => undefined, { onReceiveError: () => undefined });
    consumer.done.catch(() => undefined);
    await until('a receive', () => given.seen.find(({ call }) => call.includes('/orders')));
    await until('a probe of the member', () => learned.credentials.length > 0);
    const { script } = given;
    given.script = (seen, response) => {
      if (seen.call !== 'GET /v1/cluster') return script(seen, response);
      given.script = script;
      response.writeHead(200, { 'content-length': 100 });
      return response.write('{', () => response.destroy());
    };
    await until('a lost request', () => given.script === script);
    cluster.elect('f00d', 'f00d');
    // The unanswered receive leads to a probe after a while, which would hide the end of the wait.
    await cluster.waitForView(3000);

    await cluster.failOver();
    await expect(client.topics.delete('emails')).rejects.toMatchObject({ status: 403 });
  });

  it('accepts the status of another member right after the election', async () => {
    await using cluster = await startNewCluster();
    await cluster.client.status();
    cluster.elect('f00d', 'f00d');
    const asked = cluster.client.cluster.status({ from: cluster.learned.url, sameCluster: true });
    await expect(asked).resolves.toMatchObject({ node: 2 });
  });
});

it('discovers the members once a node that was still looking for its peers responds', async () => {
  await using learned = await V1Node.start((_, response) => problem(response, 'forbidden'));
  learned.role = 'Follower';
  let views = 0;
  await using given = await V1Node.start(({ call }, response) => {
    if (call !== 'GET /v1/cluster' || views++ === 0)
      return json(response, 503, { ready: false, reason: 'looking for peers' });
    json(response, 200, { ...viewOf([given.url, learned.url], 1, 1), foundingId: 'f00d' });
  });
  await using client = connect(given.url);
  const consumer = client
    .topic('orders')
    .consume(() => undefined, { onReceiveError: () => undefined });
  consumer.done.catch(() => undefined);
  await until('a probe of the member', () => learned.credentials.length > 0 || undefined);
  expect(views).toBe(2);
});

describe('the wait for a founding', () => {
  const url = 'http://given';
  const view = viewOf([url], 1, 1);
  const succeed = (body: typeof view) =>
    ({ kind: 'success', value: { status: 200, text: '', url, body } }) as const;
  const fail = (details: object) => failed(new RrmqError('It failed.', { ...REFUSAL, ...details }));
  const lost = failed(
    new RrmqError('It failed.', { code: 'unreachable', outcome: 'none', retryable: true }),
  );

  it.each([
    ['a founding', succeed({ ...view, ready: false, foundingId: 'f00d' })],
    ['a ready cluster that predates foundings', succeed(view)],
    ['a refusal', fail({})],
    ['a failure that would repeat', fail({ code: 'unreachable', status: undefined })],
  ])('ends with %s', async (_, last) => {
    const busy = fail({ code: 'no-leader', status: 503, retryable: true });
    const results = [succeed({ ...view, ready: false }), busy, lost, last, lost];
    const trust = new NodeTrust([url], () => Promise.resolve());
    trust.observeView(url, { ready: false });
    const askView = () => Promise.resolve(results.shift() ?? lost);
    await trust.awaitFounding(url, askView, new AbortController().signal);
    expect(results).toEqual([lost]);
  });

  it('runs only once at a time for each node', () => {
    const waits: string[] = [];
    const trust = new NodeTrust([url], (each) => Promise.resolve(void waits.push(each)));
    trust.observeView(url, { ready: false });
    trust.observeView(url, { ready: false });
    expect(waits).toEqual([url]);
  });

  it('sends no request after the client has closed', async () => {
    const results = [lost];
    const trust = new NodeTrust([url], () => Promise.resolve());
    trust.observeView(url, { ready: false });
    const askView = () => Promise.resolve(results.shift() ?? lost);
    await trust.awaitFounding(url, askView, AbortSignal.abort());
    expect(results).toEqual([lost]);
  });
});
