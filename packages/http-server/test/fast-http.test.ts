import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { nodeId } from '@rrmq/raft';
import { assert, asyncProperty, integer, uniqueArray } from 'fast-check';
import { FastHttpRequest } from '../src/wire/fast-http/request.ts';
import { type NodeUnderTest, received, startNode } from './support/node-under-test.ts';

const STARTED = 'http.server.request.start';

let node: NodeUnderTest;
let fast: string[];
let usual: string[];

const note = (event: unknown): void => {
  const { request } = event as { readonly request: FastHttpRequest };
  const seen = request instanceof FastHttpRequest ? fast : usual;
  seen.push(`${request.method} ${request.url}`);
};

beforeEach(async () => {
  node = await startNode();
  await node.call('PUT', '/topic', { topic: 't' });
  [fast, usual] = [[], []];
  subscribe(STARTED, note);
});

afterEach(async () => {
  unsubscribe(STARTED, note);
  await node[Symbol.asyncDispose]();
});

const request = (line: string, body = '', more = ''): string =>
  `${line} HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n${more}Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;
const put = (message: string, more = ''): string =>
  request('PUT /message', JSON.stringify({ topic: 't', message }), more);
const LAST = 'Connection: close\r\n';
/** The same request, in a form that `node:http` serves. */
const unusual = (text: string): string => text.replace('Host: x', 'Host:  x');

/** Sends the parts in order, possibly merged in transit, and returns everything received. */
async function talk(...parts: readonly string[]): Promise<string> {
  const socket = node.connect().setNoDelay(true);
  const answers = received(socket);
  for (const part of parts) {
    socket.write(part);
    await pause(1);
  }
  return answers;
}

/** Removes the parts of responses that vary between requests. */
const lasting = (answers: string): string =>
  answers
    .replaceAll(/^Date: .*$/gm, 'Date')
    .replaceAll(/^RRMQ-Index: \d+$/gm, 'RRMQ-Index')
    .replaceAll(/"(?:id|publishedAt)":"[^"]*"|"sequence":\d+/g, '…');

describe('Fast HTTP', () => {
  it.each([
    ['a topic', request('PUT /topic', '{"topic":"t"}', LAST)],
    ['a topic under /v1', request('PUT /v1/topics/t', '{}', LAST)],
    ['a publish', put('hällo', LAST)],
    ['a publish to nowhere', request('PUT /message', '{"topic":"no","message":""}', LAST)],
    ['no JSON', request('PUT /message', '{', LAST)],
    ['no body', request('PUT /message', '', LAST)],
    [
      'a read by the SDK',
      request('GET /v1/topics/t/messages/1-1', '', `User-Agent: rrmq-client/3\r\n${LAST}`),
    ],
    ['a pop of nothing', request('GET /message/t', '', LAST)],
    ['a malformed path', request('GET /message/%zz', '', LAST)],
    ['a publish under /v1', request('POST /v1/topics/t/messages', '{"body":[1]}', LAST)],
    ['a refusal under /v1', request('POST /v1/topics/t/messages', '{"bdy":[1]}', LAST)],
    ['a receive', request('POST /v1/topics/t/receive', '{"waitMs":1}', LAST)],
    ['a settle', request('POST /v1/topics/t/settle', '{"ack":["x"]}', LAST)],
  ])('responds to %s with exactly the same bytes as node:http', async (_, text) => {
    const here = await talk(text);
    expect([fast.length, usual.length]).toEqual([1, 0]);
    const there = await talk(unusual(text));
    expect([fast.length, usual.length]).toEqual([1, 1]);
    expect(lasting(here)).toBe(lasting(there));
    expect(here).toMatch(/^HTTP\/1\.1 \d{3} [A-Z]/);
  });

  it.each([
    ['a length given twice', put('x', 'Content-Length: 5\r\n')],
    ['a length beside pieces', put('x', 'Transfer-Encoding: chunked\r\n')],
    ['a folded line', put('x', 'X: 1\r\n 2\r\n')],
    ['a space before the colon', put('x', 'X : 1\r\n')],
    ['no host', put('x').replace('Host: x\r\n', '')],
    ['a signed length', put('x').replace('Content-Length: ', 'Content-Length: +')],
    ['an upgrade', put('x', 'Upgrade: h2c\r\n')],
    ['another type', put('x').replace('application/json', 'text/plain')],
    ['HTTP/1.0', put('x').replace('HTTP/1.1', 'HTTP/1.0')],
  ])('leaves %s to node:http', async (_, text) => {
    const socket = node.connect();
    const answers = received(socket);
    socket.end(text);
    await answers;
    expect(fast).toEqual([]);
  });

  it('hands a connection over permanently without losing or duplicating data', async () => {
    const answers = await talk(
      put('1'),
      unusual(put('2')),
      put('3'),
      request('GET /message/t', '', LAST),
    );
    expect(answers.match(/HTTP\/1\.1 200/g)).toHaveLength(4);
    expect(answers).toContain('"message":"1"');
    expect(usual).toContain('GET /message/t');
  });

  it.each([put('one', LAST), unusual(put('one', LAST))])(
    'ignores requests that follow the last request on a connection',
    async (last) => {
      await using other = await startNode();
      await other.call('PUT', '/topic', { topic: 't' });
      const socket = other.connect();
      const answers = received(socket);
      socket.write(last);
      setImmediate(() => socket.write(put('two')));
      expect((await answers).match(/HTTP\/1\.1 200/g)).toHaveLength(1);
      expect(other.group.machine.stats('t')).toMatchObject({ ready: 1 });
    },
  );

  it('responds the same way however the input is split', async () => {
    const text = [put('a'), put('bé'), request('GET /message/t'), put('c', LAST)].join('');
    const cuts = uniqueArray(integer({ min: 1, max: text.length - 1 }), { maxLength: 6 });
    await assert(
      asyncProperty(cuts, async (places) => {
        // The server may check for a message before it has applied the preceding publish.
        await talk(put('there', LAST));
        const edges = [0, ...places.toSorted((a, b) => a - b), text.length];
        const parts = edges.slice(1).map((edge, at) => text.slice(edges[at], edge));
        const answers = await talk(...parts);
        expect(answers.match(/HTTP\/1\.1 200/g)).toHaveLength(4);
        expect(answers.match(/"message":/g)).toHaveLength(1);
      }),
      { numRuns: 40 },
    );
  });

  it('closes idle connections', async () => {
    await using other = await startNode({ idleTimeoutMs: 50 });
    const socket = other.connect();
    const answers = received(socket);
    socket.write(request('GET /message/t'));
    expect(await answers).toMatch(/^HTTP\/1\.1 404/);
  });

  it('waits for a slow client and sends it no more messages than it reads', async () => {
    await using other = await startNode({ idleTimeoutMs: 100 });
    await other.call('PUT', '/topic', { topic: 't' });
    const message = 'm'.repeat(4_000_000);
    for (let count = 0; count < 5; count += 1) {
      await other.call('PUT', '/message', { topic: 't', message });
    }
    const socket = other.connect().pause();
    for (let count = 0; count < 5; count += 1) {
      socket.write(request('GET /message/t'));
      await pause(80);
    }
    expect(other.group.machine.stats('t')?.ready).toBeGreaterThan(1);
    const answers = await received(socket.resume());
    expect(answers.length).toBeGreaterThan(message.length);
  });

  it('serves nothing after the last request', async () => {
    await talk(put('last', LAST) + put('too late'));
    await talk(put('last', LAST), put('too late'));
    expect(node.group.machine.stats('t')?.ready).toBe(2);
  });

  it('relays large responses from the leader', async () => {
    const bytes = 2_000_000;
    const leader = createServer((incoming, response) => {
      incoming.resume();
      response.writeHead(200, { 'Content-Length': bytes }).end(Buffer.alloc(bytes, 'a'));
    });
    await once(leader.listen(0, '127.0.0.1'), 'listening');
    const { port } = leader.address() as AddressInfo;
    const address = { ip: '127.0.0.1', port, internalPort: port };
    node.group.behaviour = 'not-leader';
    node.group.overrides = { role: 'follower', leader: { id: nodeId(2), address } };
    const answer = await talk(request('POST /v1/topics/t/receive', '{}', LAST));
    leader.closeAllConnections();
    leader.close();
    expect(answer.split('\r\n\r\n')[1]).toHaveLength(bytes);
    expect(answer.match(/^Date:/gm)).toHaveLength(1);
  });
});

it('A response that is sent in one write is counted with its status', async () => {
  await talk(put('a', LAST));
  expect(fast).toHaveLength(1);
  const page = await talk(request('GET /metrics', '', LAST));
  expect(page).toContain('rrmq_http_requests_total{call="seed.publish",status="200"} 1\n');
  expect(page).not.toContain('status="gone"');
});
