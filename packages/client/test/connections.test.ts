import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { describe, expect, it, jest } from '@jest/globals';
import { type ConnectOptions, connect } from '@rrmq/client';
import { testCertificate, testKey } from '@rrmq/test-support/test-certificate';
import { parseOptions } from '../src/common/options.ts';
import { CallScope } from '../src/transport/call-scope.ts';
import { REQUESTS_MAX } from '../src/transport/connection-pool.ts';
import { type RawRequest, Transport } from '../src/transport/transport.ts';
import { timeOutInBackoff } from './support/deadlines.ts';
import { errorOf, until } from './support/fixture.ts';
import { type Script, V1Node, json } from './support/v1-node.ts';

const TLS = { cert: testCertificate, key: testKey };
const PUBLISHED = { messages: [{ id: '1-1', sequence: 1, duplicate: false }] };

/** Starts a node that records its sockets, and a transport that sends hot calls to it. */
async function start(script: Script, options: ConnectOptions = {}, isTls = false) {
  const sockets = new Set<Socket>();
  const recording: Script = (seen, response) => {
    sockets.add(response.req.socket);
    script(seen, response);
  };
  const node = await V1Node.start(recording, isTls ? TLS : undefined);
  const settings = parseOptions({ answerTimeoutMs: 60_000, ...options });
  const transport = new Transport({ ...settings, logins: new Map() });
  const send = async (body: RawRequest['body'], signal?: AbortSignal, url = node.url) => {
    const scope = new CallScope({ timeoutMs: 60_000, signal });
    const request = { name: 'receive', method: 'POST', path: '/..', headers: {}, body } as const;
    return transport.exchange(url, request, scope).finally(() => scope.dispose());
  };
  const dispose = async (): Promise<void> => {
    transport.destroy();
    await node[Symbol.asyncDispose]();
  };
  return { node, transport, sockets, send, [Symbol.asyncDispose]: dispose };
}

const echo: Script = ({ body }, response) => response.end(body, 'latin1');

describe('a hot call', () => {
  it.each([
    ['HTTP', false],
    ['HTTPS', true],
  ])('sends and receives bodies of every size over one %s connection', async (_, isTls) => {
    await using test = await start(echo, { ca: testCertificate }, isTls);
    for (const count of [0, 1, 1000, 200_000]) {
      const text = Array.from({ length: count }, (__, index) => `é${index}`).join('');
      const bytes = Buffer.from(text);
      for (const body of [text, bytes, [bytes.subarray(0, 1), bytes.subarray(1)]]) {
        const reply = await test.send(body);
        expect('body' in reply && reply.body === text).toBe(true);
      }
    }
    expect(test.sockets.size).toBe(1);
  });

  it("keeps the host name, path prefix and credentials of the node's URL", async () => {
    await using node = await V1Node.start((seen, response) =>
      json(response, 200, seen.call.startsWith('GET') ? { role: 'Leader', term: 1 } : PUBLISHED),
    );
    await using client = connect(`http://a:b@localhost:${node.port}/queue`, { token: 't' });
    await client.topic('..').publish(1);
    expect(node.seen.at(-1)).toMatchObject({
      call: 'POST /queue/v1/topics/../messages',
      headers: { host: `localhost:${node.port}`, authorization: 'Basic YTpi' },
    });
  });

  it.each([
    ['untrusted-certificate', true, {}, 'https://127.0.0.1'],
    ['untrusted-certificate', true, { ca: testCertificate }, 'https://localhost'],
    ['wrong-scheme', false, {}, 'https://127.0.0.1'],
  ])('fails with %s before it sends anything (%#)', async (code, isTls, options, host) => {
    await using test = await start(echo, options, isTls);
    const error = await test.send('a', undefined, `${host}:${test.node.port}`);
    expect(error).toMatchObject({ code, outcome: 'none' });
    expect(test.node.seen).toEqual([]);
  });

  it.each<[string, (socket: Socket) => void]>([
    ['closed', (socket) => socket.end()],
    ['answered without a request', (socket) => socket.write('HTTP/1.1 408 Timeout\r\n\r\n')],
  ])('does not reuse an idle connection that the server has %s', async (_, spoil) => {
    await using test = await start(echo);
    await test.send('a');
    for (const socket of test.sockets) {
      spoil(socket);
      await once(socket, 'close');
    }
    expect(await test.send('b')).toMatchObject({ status: 200, body: 'b' });
  });

  it.each<[string, Script]>([
    ['timeout', () => undefined],
    ['connection-lost', (_, response) => response.socket?.write('nonsense\r\n\r\n')],
  ])('fails with %s and an unknown outcome without a valid response', async (code, script) => {
    await using test = await start(script, code === 'timeout' ? { answerTimeoutMs: 50 } : {});
    expect(await test.send('a')).toMatchObject({ code, outcome: 'unknown', retryable: true });
  });

  it('does not time out if the response arrived while the event loop was blocked', async () => {
    const block: Script = (_, response) => {
      response.end('late');
      setImmediate(() => jest.advanceTimersByTime(400));
    };
    await using test = await start(block, { answerTimeoutMs: 300 });
    expect(await test.send('a')).toMatchObject({ body: 'late' });
  });

  it('waits for a free connection, and has no effect if it is aborted meanwhile', async () => {
    const held: ServerResponse[] = [];
    await using test = await start((_, response) => held.push(response));
    const [sent, waiting] = [new AbortController(), new AbortController()];
    const first = test.send('first', sent.signal);
    for (let count = 1; count < REQUESTS_MAX; count++) void test.send('other');
    const aborted = test.send('aborted', waiting.signal);
    void test.send('next');
    await until(() => held.length === REQUESTS_MAX);
    waiting.abort();
    expect(await aborted).toMatchObject({ code: 'aborted', outcome: 'none' });
    sent.abort();
    expect(await first).toMatchObject({ code: 'aborted', outcome: 'unknown' });
    await until(() => held.length > REQUESTS_MAX);
    expect(test.node.seen.at(-1)?.body).toBe('next');
  });

  it('does not wait for long polls', async () => {
    const held: ServerResponse[] = [];
    await using test = await start(({ body }, response) =>
      body === 'poll' ? held.push(response) : response.end(body),
    );
    const scope = new CallScope({ timeoutMs: 60_000 });
    const poll = {
      method: 'POST',
      path: '/',
      headers: {},
      body: 'poll',
      isLongPoll: true,
    } as const;
    // The first call takes the fast path, and the second uses got.
    for (const name of ['receive', 'purgeTopic'] as const) {
      for (let count = 0; count <= REQUESTS_MAX; count++)
        void test.transport.exchange(test.node.url, { ...poll, name }, scope);
      await until(() => held.length > REQUESTS_MAX);
      const request = { ...poll, name, body: 'other', isLongPoll: false };
      const reply = await test.transport.exchange(test.node.url, request, scope);
      expect(reply).toMatchObject({ body: 'other' });
      held.length = 0;
    }
    scope.dispose();
  });

  it('reports a node that has stopped as unreachable', async () => {
    const node = await V1Node.start((_, response) => json(response, 200, PUBLISHED));
    await using client = connect(node.url);
    await client.topic('t').publish(1);
    await node[Symbol.asyncDispose]();
    using _ = timeOutInBackoff();
    expect(await errorOf(client.topic('t').publish(2))).toMatchObject({ code: 'unreachable' });
  });
});
