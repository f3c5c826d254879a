import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import * as http from 'node:http';
import * as net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Duplex, pipeline } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import * as tls from 'node:tls';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type ConnectOptions, connect } from '@rrmq/client';
import { runModule } from '@rrmq/test-support/run-module';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { generate } from 'selfsigned';

const LOGIN = `Basic ${btoa('user:p@ss')}`;
const adminToken = 'an-admin-token-of-some-length';
const folder = mkdtempSync(join(tmpdir(), 'rrmq-proxy-'));
const servers: net.Server[] = [];
const sockets: net.Socket[] = [];
let cluster: TestCluster;
let identity: { ca: string; cert: string; key: string };
let proxy: string;
/** The port of a gateway that requires a client certificate. */
let gateway: number;
/** A port that resets connections. Requests for it succeed only through the proxy. */
let blocked: number;

async function listen(server: net.Server): Promise<number> {
  servers.push(server.on('connection', (socket) => sockets.push(socket)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as net.AddressInfo).port;
}

const ignore = (): void => undefined;
const relay = (socket: Duplex, port: number): void =>
  void pipeline(socket, net.connect(port, '127.0.0.1'), socket, ignore);

beforeAll(async () => {
  writeFileSync(join(folder, 'admin'), adminToken, { mode: 0o600 });
  cluster = await TestCluster.start(1, ['--admin-token-file', join(folder, 'admin')]);
  const port = Number(new URL(cluster.urls[0] ?? '').port);
  const { cert, private: key } = await generate([{ name: 'commonName', value: 'test' }], {
    keyType: 'ec',
    algorithm: 'sha256',
    extensions: [{ name: 'subjectAltName', altNames: [{ type: 7, ip: '127.0.0.1' }] }],
  });
  identity = { ca: cert, cert, key };
  blocked = await listen(net.createServer((socket) => socket.destroy()));
  gateway = await listen(
    tls.createServer({ ...identity, requestCert: true }, (socket) => relay(socket, port)),
  );
  const server = http.createServer((request, response) => {
    const { method, headers, url = '' } = request;
    if (headers['proxy-authorization'] !== LOGIN) return void response.writeHead(407).end();
    const path = url.slice(`http://127.0.0.1:${blocked}`.length);
    const upstream = http.request({ host: '127.0.0.1', port, path, method, headers }, (reply) =>
      pipeline(reply, response.writeHead(reply.statusCode ?? 502, reply.headers), ignore),
    );
    response.on('close', () => upstream.destroy());
    return void request.pipe(upstream.on('error', ignore));
  });
  server.on('connect', ({ headers }, socket) => {
    socket.on('error', ignore);
    if (headers['proxy-authorization'] !== LOGIN)
      return void socket.end('HTTP/1.1 407 Denied\r\n\r\n');
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    return relay(socket, gateway);
  });
  proxy = `http://user:p%40ss@127.0.0.1:${await listen(server)}`;
});

afterAll(async () => {
  for (const server of servers) server.close();
  for (const socket of sockets) socket.destroy();
  await cluster[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

type Route = () => [url: string, options: ConnectOptions];

describe.each<[string, Route]>([
  ['a proxy', () => [`http://127.0.0.1:${blocked}`, { proxy }]],
  ['a client certificate', () => [`https://127.0.0.1:${gateway}`, identity]],
  [
    'a proxy and a client certificate',
    () => [`https://127.0.0.1:${blocked}`, { ...identity, proxy }],
  ],
])('a client with %s', (_, route) => {
  it('publishes, receives, watches, and transfers backups', async () => {
    const [url, options] = route();
    await using client = connect(url, { ...options, adminToken });
    const topic = client.topic<Buffer>('..');
    await client.topics.ensure(topic);
    const body = Buffer.alloc(100_000, 7);
    await topic.publish(body);
    const [delivery] = await topic.receive();
    expect(delivery?.body.equals(body)).toBe(true);
    await delivery?.ack();
    expect(await client.cluster.reports()).toHaveLength(1);
    const backup = await buffer(client.backup.save());
    // The node refuses the restore because it already has a topic.
    await expect(client.backup.restore([backup])).rejects.toMatchObject({ status: 409 });
  });

  it('keeps a lease while its handler blocks the event loop', async () => {
    const sdk = new URL('../../dist/index.js', import.meta.url);
    const file = join(folder, 'blocked.mjs');
    const [url, options] = route();
    writeFileSync(
      file,
      `import { connect } from '${sdk.href}';
      const client = connect(...${JSON.stringify([url, { ...options, adminToken }])});
      await client.topics.put('blocked', { leaseMs: 2000, retention: { completedMs: 60000 } });
      const topic = client.topic('blocked');
      const handler = ({ attempt }) => {
        if (attempt === 1) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2600);
        return attempt;
      };
      topic.consume(handler);
      const { id } = await topic.publish(1);
      await topic.waitFor(id);
      console.log(JSON.stringify((await topic.message(id)).history));
      await client.close();`,
    );
    expect(await runModule(file)).toEqual({ code: 0, output: '[]\n' });
  });
});

it('a burst of calls opens a bounded number of connections to the proxy', async () => {
  await using client = connect(`http://127.0.0.1:${blocked}`, {
    proxy,
    adminToken,
    timeoutMs: 60_000,
    answerTimeoutMs: 60_000,
  });
  await client.topics.ensure('burst');
  const before = sockets.length;
  await Promise.all(Array.from({ length: 300 }, () => client.topics.get('burst')));
  expect(sockets.length - before).toBeLessThan(280);
});

it.each<[string, () => ConnectOptions]>([
  ['refused the tunnel with status 407', () => ({ proxy: proxy.replace('user', 'other') })],
  ['The connection to the proxy', () => ({ proxy: `127.0.0.1:${blocked}` })],
  ['is not trusted', () => ({ proxy })],
])('a failed tunnel reports "%s" and a definite outcome', async (text, options) => {
  await using client = connect(`https://127.0.0.1:${blocked}`, options());
  expect(await client.status()).toMatchObject([
    { error: { outcome: 'none', message: expect.stringContaining(text) } },
  ]);
});
