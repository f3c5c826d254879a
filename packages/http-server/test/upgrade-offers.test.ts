import { once } from 'node:events';
import { connect } from 'node:net';
import { describe, expect, it } from '@jest/globals';
import { createHttpServer } from '@rrmq/http-server';
import { NodeNetwork } from '@rrmq/raft';
import { PEER_PROTOCOL } from '@rrmq/raft/internal';
import { pino } from 'pino';
import { received } from './support/node-under-test.ts';
import { TestGroup } from './support/test-group.ts';

/** Starts a port shared by clients and peers. */
async function startPort({ hasPeers = true } = {}) {
  const group = await TestGroup.start();
  const node = { version: 'test', clusterId: 'c0ffee', clusterEpoch: 1 };
  const log = pino({ level: 'silent' });
  const server = createHttpServer({ group, admin: group, queue: group.machine, node, log });
  if (hasPeers) new NodeNetwork().attach(server.external.server);
  const { port } = await server.external.listen(0, '127.0.0.1');
  return { port, machine: group.machine, [Symbol.asyncDispose]: () => server.stop() };
}

async function talk(port: number, ...parts: string[]): Promise<string> {
  const socket = connect(port, '127.0.0.1');
  const answers = received(socket);
  for (const part of parts) socket.write(part);
  return answers;
}

const OFFER = 'Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABk\r\n';
const request = (line: string, more: string, body = ''): string =>
  `${line} HTTP/1.1\r\nHost: localhost\r\n${more}Content-Length: ${body.length}\r\n\r\n${body}`;
const LAST = request('GET /topic', 'Connection: close\r\n');

/** Sends an offer, and then another request. As a real client does, it first waits to learn the protocol. */
async function offerAndContinue(port: number, ...parts: string[]): Promise<string> {
  const socket = connect(port, '127.0.0.1');
  const answers = received(socket);
  for (const part of parts) socket.write(part);
  await once(socket, 'data');
  socket.write(LAST);
  return answers;
}

describe('A port for clients and peers', () => {
  it('ignores an HTTP/2 upgrade offer and keeps serving the connection', async () => {
    await using node = await startPort();
    const put = request('PUT /topic', OFFER, '{"topic":"jobs"}');
    const answers = await offerAndContinue(node.port, put);
    expect(answers.match(/HTTP\/1\.1 200 OK/g)).toHaveLength(2);
    expect(node.machine.has('jobs')).toBe(true);
  });

  it('accepts a body that extends beyond the chunk with the upgrade offer', async () => {
    await using node = await startPort();
    await talk(node.port, request('PUT /topic', 'Connection: close\r\n', '{"topic":"jobs"}'));
    const message = 'x'.repeat(300_000);
    const body = JSON.stringify({ topic: 'jobs', message });
    const whole = request('PUT /message', OFFER, body);
    expect(await offerAndContinue(node.port, whole.slice(0, 400), whole.slice(400))).toMatch(
      /^HTTP\/1\.1 200/,
    );
    expect(node.machine.stats('jobs')).toMatchObject({ ready: 1 });
  });

  const isBeforeNode26 = Number.parseInt(process.versions.node, 10) < 26;

  (isBeforeNode26 ? describe : describe.skip)('before Node.js 26', () => {
    it('serves a request that is pipelined behind an offer', async () => {
      await using node = await startPort();
      const answers = await talk(
        node.port,
        request('PUT /topic', OFFER, '{"topic":"jobs"}') + LAST,
      );
      expect(answers.match(/HTTP\/1\.1 200 OK/g)).toHaveLength(2);
    });
  });

  it('upgrades peer connections', async () => {
    await using node = await startPort();
    const offer = `Connection: Upgrade\r\nUpgrade: ${PEER_PROTOCOL}\r\n`;
    expect(await talk(node.port, request('GET /', offer))).toMatch(/^HTTP\/1\.1 503/);
  });
});

it('A port without peers ignores an offer of the peer protocol', async () => {
  await using node = await startPort({ hasPeers: false });
  const offer = `Connection: Upgrade, close\r\nUpgrade: ${PEER_PROTOCOL}\r\n`;
  expect(await talk(node.port, request('GET /topic', offer))).toMatch(/^HTTP\/1\.1 200/);
});
