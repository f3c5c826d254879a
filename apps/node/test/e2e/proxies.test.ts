import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { Agent, type IncomingMessage, request } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type Retry, type RrmqClient, connect } from '@rrmq/client';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { freePorts } from '@rrmq/test-support/free-ports';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { until } from '@rrmq/test-support/until';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { type Sdk, THIS_SDK } from '../support/load.ts';
import { RunningProxy, installedProxies } from '../support/proxy.ts';
import { RoundTripLoad } from '../support/round-trip-load.ts';
import { rrmq } from '../support/rrmq.ts';

/** With realistic durations and sizes, the tests take four minutes. */
const IS_LONG = process.env['RRMQ_TEST_LONG'] === '1';
const POLL_MS = IS_LONG ? 55_000 : 500;
/** Longer than any proxy's idle timeout or read timeout. */
const IDLE_MS = IS_LONG ? 100_000 : 0;
/** Both sizes exceed the default nginx body limit of 1 MiB. */
const UPLOAD_BYTES = (IS_LONG ? 5 : 1.5) * 2 ** 20;
const UPLOADS = IS_LONG ? 5 : 1;
const SIGNALS: NodeJS.Signals[] = IS_LONG ? ['SIGTERM', 'SIGSTOP', 'SIGKILL'] : ['SIGKILL'];
const ADMIN_TOKEN = 'the-admin-token-of-the-proxy-tests';
const AUTHORIZED = { authorization: `Bearer ${ADMIN_TOKEN}` };

const SDK_WITH_TOKEN: Sdk = {
  ...THIS_SDK,
  connect: (urls, options) => connect(urls, { ...options, token: ADMIN_TOKEN }),
};

/** A write of each shape that a proxy could repeat. A pop and a stream are GET requests that take messages. */
const WRITES: readonly (readonly [method: string, path: string, body?: object])[] = [
  ['PUT', '/v1/topics/TOPIC', {}],
  ['PUT', '/v1/topics/TOPIC'],
  ['PATCH', '/v1/topics/TOPIC', { maxFailures: 3 }],
  ['POST', '/v1/topics/TOPIC/messages', { body: 'tea' }],
  ['PUT', '/message', { topic: 'TOPIC', message: 'tea' }],
  ['GET', '/message/TOPIC'],
  ['GET', '/v1/topics/TOPIC/stream'],
  ['GET', '/?Action=PurgeQueue&QueueUrl=TOPIC'],
  ['POST', '/v1/topics/TOPIC/pause'],
  ['DELETE', '/v1/schedules/TOPIC'],
  ['DELETE', '/v1/topics/TOPIC'],
];

const names = installedProxies();
const browserPath = IS_LONG ? findBrowser() : undefined;
if (!IS_LONG) process.stderr.write('proxies get the short tests: RRMQ_TEST_LONG=1 has all\n');

const folder = new TempFolder();
const flags = ['--admin-token-file', folder.file('admin.token')];
const proxies: RunningProxy[] = [];
let cluster: TestCluster;
let direct: RrmqClient;

afterAll(() => folder[Symbol.dispose]());

/** Runs `attempt` against all proxies concurrently, and names the proxy in each failure. */
async function atEach(attempt: (proxy: RunningProxy) => Promise<void>): Promise<void> {
  const ends = await Promise.allSettled(proxies.map(attempt));
  const failures = ends.flatMap((end, index) =>
    end.status === 'rejected' ? [`${proxies[index]?.name}: ${String(end.reason)}`] : [],
  );
  expect(failures).toEqual([]);
}

/** Creates a topic, and resolves to its URL at the proxy. */
async function topicAt({ url }: RunningProxy, topic: string): Promise<string> {
  await direct.topics.create(topic);
  return `${url}/v1/topics/${encodeURIComponent(topic)}`;
}

function send(url: string, body: object, init: RequestInit = {}): Promise<Response> {
  const headers = { ...AUTHORIZED, 'content-type': 'application/json' };
  return fetch(url, { method: 'POST', headers, body: JSON.stringify(body), ...init });
}

(names.length > 0 ? describe : describe.skip)('behind the proxies of deploy/proxies', () => {
  beforeAll(async () => {
    writeFileSync(folder.file('admin.token'), ADMIN_TOKEN);
    cluster = await TestCluster.start(3, [...STEADY_LEADER, ...flags]);
    direct = connect(cluster.urls, { token: ADMIN_TOKEN, timeoutMs: 30_000 });
    for (const name of names) proxies.push(await RunningProxy.start(name, cluster.urls));
  });

  afterAll(async () => {
    for (const proxy of proxies) await proxy[Symbol.asyncDispose]();
    await direct.close();
    await cluster[Symbol.asyncDispose]();
  });

  it('topic names arrive unchanged, with and without the prefix', () =>
    atEach(async ({ name, url, origin }) => {
      for (const base of [`${url}/`, origin]) {
        await using client = connect(base, { token: ADMIN_TOKEN, timeoutMs: 30_000 });
        const topic = `${name}/queue//ü %2F?${base.length}`;
        await client.topics.create(topic);
        await client.topic(topic).publish('tea');
        expect((await direct.topics.get(topic)).stats.ready).toBe(1);
        expect(await client.pop(topic)).toBe('tea');
      }
    }));

  it('a long poll waits for the requested time, and ends when its client disconnects', () =>
    atEach(async (proxy) => {
      const topic = `poll-${proxy.name}`;
      const url = `${await topicAt(proxy, topic)}/receive`;
      const leaving = send(url, { waitMs: 55_000 }, { signal: AbortSignal.timeout(300) });
      await expect(leaving).rejects.toThrow(/timeout/);
      const startedMs = performance.now();
      expect(await (await send(url, { waitMs: POLL_MS })).json()).toMatchObject({ messages: [] });
      expect(performance.now() - startedMs).toBeGreaterThan(POLL_MS * 0.9);
      await direct.topic(topic).publish('tea');
      const { messages } = (await (await send(url, { waitMs: 0 })).json()) as { messages: unknown };
      expect(messages).toMatchObject([{ body: 'tea', deliveries: 1 }]);
    }));

  it('large messages stay leased after their client has closed its connection', () =>
    atEach(async (proxy) => {
      const topic = `closing-${proxy.name}`;
      const url = await topicAt(proxy, topic);
      const body = 'x'.repeat(20_000);
      const sqs = {
        'content-type': 'application/x-amz-json-1.0',
        'x-amz-target': 'AmazonSQS.ReceiveMessage',
      };
      // The proxy picks a random node, so some responses come from the leader and others from a follower.
      for (let round = 0; round < 4; round += 1)
        for (const [target, method, headers, input] of [
          [`${url}/receive`, 'POST', { 'content-type': 'application/json' }, {}],
          [`${url}/stream?credit=1`, 'GET', {}, undefined],
          [`${proxy.origin}/`, 'POST', sqs, { QueueUrl: `${proxy.origin}/000000000000/${topic}` }],
        ] as const) {
          await direct.topic(topic).publish(body);
          const agent = new Agent({ keepAlive: true });
          const outgoing = request(target, {
            method,
            agent,
            headers: { ...AUTHORIZED, ...headers },
          });
          const [response] = (await once(outgoing.end(JSON.stringify(input)), 'response')) as [
            IncomingMessage,
          ];
          let text = '';
          response
            .on('data', (part: Buffer) => (text += String(part)))
            .on('error', () => undefined);
          await until(
            `the message of ${target}`,
            () => text.includes(body) && (response.complete || text.endsWith('\n\n')),
          );
          agent.destroy();
        }
      // This write commits after the releases that the first rounds would have caused.
      await direct.topic(topic).publish('last', { delayMs: 60_000 });
      expect((await direct.topics.get(topic)).stats).toMatchObject({ leased: 12, delivered: 12 });
    }));

  it('a stream delivers each message without buffering, and idle connections survive', () =>
    atEach(async (proxy) => {
      const topic = `stream-${proxy.name}`;
      const retries: Retry[] = [];
      const onRetry = (retry: Retry): void => void retries.push(retry);
      await using client = connect(proxy.url, {
        token: ADMIN_TOKEN,
        onRetry,
        answerTimeoutMs: 10_000,
      });
      const leave = new AbortController();
      const { body } = await fetch(`${await topicAt(proxy, topic)}/stream`, {
        headers: AUTHORIZED,
        signal: leave.signal,
      });
      let text = '';
      const write = (part: Uint8Array): void => void (text += Buffer.from(part).toString());
      body?.pipeTo(new WritableStream({ write })).catch(() => undefined);
      for (const word of ['first', 'second']) {
        await client.topic(topic).publish(word);
        await until(`${word} in the stream`, () => text.includes(`"${word}"`));
        if (word === 'first') await delay(IDLE_MS);
      }
      leave.abort();
      expect(retries.filter(({ error }) => error.code === 'unexpected-reply')).toEqual([]);
    }));

  // Run sequentially, because this much concurrent traffic triggers elections on a small machine.
  it.each(names)('large messages, backups and restores pass through %s', async (name) => {
    const proxy = proxies[names.indexOf(name)];
    assert(proxy !== undefined);
    const [topic, bytes] = [`large-${name}`, randomBytes(UPLOAD_BYTES)];
    const options = { token: ADMIN_TOKEN, timeoutMs: 60_000 };
    await using client = connect(proxy.url, options);
    await client.topics.create(topic);
    for (let count = 0; count < UPLOADS; count += 1) await client.topic(topic).publish(bytes);
    const parts: Buffer[] = [];
    for await (const part of client.backup.save()) parts.push(part);

    await using empty = await TestCluster.start(IS_LONG ? 3 : 1, flags);
    const nodes = [0, 1, 2].map((index) => empty.url(index % empty.size));
    await using other = await RunningProxy.start(name, nodes);
    await using restored = connect(other.url, options);
    await restored.backup.restore(parts);
    await restored.backup.resume();
    expect((await restored.topics.get(topic)).stats.ready).toBe(UPLOADS);
    const [delivery] = await restored.topic<Uint8Array>(topic).receive();
    expect(bytes.equals(delivery?.body ?? Buffer.alloc(0))).toBe(true);
  });

  it.each(names)('%s never repeats a write whose response was lost', async (name) => {
    const topic = `lost-${name}`;
    let arrivals = 0;
    using line = await lineThatLoses(
      topic,
      cluster.url((await cluster.leader()).index),
      () => (arrivals += 1),
    );
    await using proxy = await RunningProxy.start(name, [line.url, line.url, line.url]);
    const faults: string[] = [];
    for (const [method, path, body] of WRITES) {
      // Go's HTTP client considers a request with an idempotency key safe to repeat.
      for (const hasKey of [false, true]) {
        await warmUp(proxy);
        arrivals = 0;
        const status = await fetch(proxy.url + path.replace('TOPIC', topic), {
          method,
          headers: {
            ...AUTHORIZED,
            'content-type': 'application/json',
            ...(hasKey && { 'idempotency-key': randomUUID() }),
          },
          body: body === undefined ? null : JSON.stringify(body).replace('TOPIC', topic),
        }).then(
          (response) => response.status,
          // HAProxy closes the client's connection if the node has closed a reused one.
          () => 502,
        );
        if (status !== 502 || arrivals !== 1)
          faults.push(`${method} ${path} (key: ${hasKey}): status ${status}, ${arrivals} arrivals`);
      }
    }
    expect(faults).toEqual([]);
  });

  it('root API requests fail over from nodes that refuse connections', () =>
    atEach(async ({ name }) => {
      const [topic, leader] = [`refused-${name}`, cluster.url((await cluster.leader()).index)];
      await direct.topics.create(topic);
      const stopped = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
      await using proxy = await RunningProxy.start(name, [...stopped, leader]);
      // The large message does not fit in the proxy's memory buffer.
      const messages = ['tea'.repeat(100_000), ...Array.from('abcdefghi')];
      for (const message of messages) {
        const put = await send(`${proxy.url}/message`, { topic, message }, { method: 'PUT' });
        expect(await put.json()).toEqual({ success: true });
        const popped = await fetch(`${proxy.url}/message/${topic}`, { headers: AUTHORIZED });
        expect(await popped.json()).toEqual({ success: true, message });
      }
      expect((await direct.topics.get(topic)).stats).toMatchObject({ published: 10, ready: 0 });
    }));

  it('PUT and DELETE requests under /v1 fail over from nodes that refuse connections', () =>
    atEach(async ({ name }) => {
      const stopped = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
      await using proxy = await RunningProxy.start(name, [...stopped, cluster.url(0)]);
      const url = `${proxy.url}/v1/topics/unsent-${name}`;
      for (let count = 0; count < 10; count += 1) {
        const created = await send(url, { maxFailures: 7 }, { method: 'PUT' });
        expect(await created.json()).toMatchObject({ settings: { maxFailures: 7 } });
        expect((await fetch(url, { method: 'DELETE', headers: AUTHORIZED })).ok).toBe(true);
      }
    }));

  it('a node without an admin token serves only clients with a token through a local proxy', async () => {
    await using local = await TestCluster.start(1);
    await using client = connect(local.urls);
    const { token } = await client.tokens.create({ name: 'app', scopes: ['read:*'] });
    await atEach(async ({ name }) => {
      await using proxy = await RunningProxy.start(name, [
        local.url(0),
        local.url(0),
        local.url(0),
      ]);
      for (const path of ['/v1/topics', '/topic', '/metrics']) {
        expect((await fetch(proxy.url + path)).status).toBe(401);
        const headers = { authorization: `Bearer ${token}` };
        expect((await fetch(proxy.url + path, { headers })).status).toBe(200);
      }
    });
  });

  it('rrmq finds a leader', () =>
    atEach(async ({ url }) => {
      const { code, stdout } = await rrmq([url], ['status', '-o', 'json'], {
        RRMQ_TOKEN: ADMIN_TOKEN,
      });
      expect([code, stdout]).toEqual([0, expect.stringContaining('"Leader"')]);
    }));

  (IS_LONG ? describe : describe.skip)('in the long test run', () => {
    it('a slow upload succeeds when it requests progress reports, as the SDK does', () =>
      atEach(async (proxy) => {
        const url = `${await topicAt(proxy, `slow-${proxy.name}`)}/messages`;
        const headers = { ...AUTHORIZED, 'content-type': 'text/plain', 'RRMQ-Progress': 'yes' };
        const upload = request(url, { method: 'POST', headers });
        const answered = once(upload, 'response') as Promise<[IncomingMessage]>;
        for (let part = 0; part < 25; part += 1) {
          upload.write('tea');
          await Promise.race([delay(200), answered]);
        }
        upload.end();
        const [answer] = await answered;
        expect(answer.resume().statusCode).toBe(201);
      }));

    it('a handler that blocks the event loop for longer than leaseMs keeps its lease', async () => {
      await using client = connect(proxies[0]?.url ?? '', { token: ADMIN_TOKEN });
      await client.topics.create('computing', { leaseMs: 3000 });
      await client.topic('computing').publish('tea');
      const block = () => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5000);
      client.topic('computing').consume(block);
      const stats = await until('the ack', async () => {
        const { stats: seen } = await direct.topics.get('computing');
        return seen.acked + seen.failed > 0 ? seen : undefined;
      });
      expect(stats).toMatchObject({ delivered: 1, acked: 1, failed: 0 });
    });
  });

  (browserPath === undefined ? describe.skip : describe)('in a browser', () => {
    it('the dashboard works under the prefix', async () => {
      await using browser = await startBrowser(browserPath ?? '');
      await atEach(async ({ name, url, origin }) => {
        await direct.topics.create(`page-${name}`);
        await using tab = await DashboardTab.open(browser, `${url}/ui`, ADMIN_TOKEN);
        await tab.follow('Cluster');
        await tab.sees(/leader/i);
        await tab.follow('Topics');
        await tab.follow(`page-${name}`);
        await tab.press('Publish');
        await tab.enter({ Body: '"tea"' });
        await tab.confirm('Publish');
        await until('the message', async () => (await direct.pop(`page-${name}`)) ?? undefined);
        expect([...tab.origins]).toEqual([origin]);
      });
    });
  });

  it('no SDK request fails when the leader crashes, shuts down or stalls', async () => {
    const loads = await Promise.all(
      proxies.map(({ name, url }) => RoundTripLoad.start([url], `load-${name}`, SDK_WITH_TOKEN)),
    );
    const goOn = () => Promise.all(loads.map((load) => load.goesOn()));
    try {
      for (const signal of SIGNALS) {
        await goOn();
        const { index } = await cluster.leader();
        cluster.node(index).signal(signal);
        if (signal !== 'SIGSTOP') await cluster.node(index).exited;
        await goOn();
        await atEach(publishesWithoutRetries(signal, cluster.url(index)));
        await cluster.node(index).kill();
        if (signal !== 'SIGKILL') await cluster.startAll([index]);
      }
      expect((await Promise.all(loads.map((load) => load.faults()))).flat()).toEqual([]);
    } finally {
      await Promise.all(loads.map((load) => load[Symbol.asyncDispose]()));
    }
  });
});

/**
 * Checks that a client without retries is served while a node is down. Skipped for a stalled node, which nginx does not
 * detect.
 */
const publishesWithoutRetries =
  (signal: string, nodeUrl: string) => async (proxy: RunningProxy) => {
    if (signal === 'SIGSTOP') return;
    await proxy.avoids(nodeUrl);
    const url = await topicAt(proxy, `plain-${signal}-${proxy.name}`);
    for (let count = 0; count < 10; count += 1) {
      expect((await send(`${url}/messages`, { body: count })).status).toBe(201);
    }
  };

/** Leaves idle connections to the nodes, because proxies are more likely to retry failures on a reused one. */
async function warmUp(proxy: RunningProxy): Promise<void> {
  await until('the proxy serves', async () => {
    const response = await send(`${proxy.url}/v1/none`, {});
    await response.arrayBuffer();
    return response.status === 404;
  });
}

/** Starts a proxy that drops the connection instead of relaying the response to a request that contains `word`. */
function lineThatLoses(word: string, nodeUrl: string, onLoss: () => unknown): Promise<TestProxy> {
  const line = new TestProxy(nodeUrl);
  line.intercept = async ({ path, body, response, forward, respond }) => {
    const reply = await forward();
    if (!path.includes(word) && !body.includes(word)) return respond(reply);
    onLoss();
    return response.destroy();
  };
  return line.listen();
}
