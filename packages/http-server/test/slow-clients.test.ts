import { once } from 'node:events';
import { type ClientRequest, type IncomingMessage, request } from 'node:http';
import { request as requestTls } from 'node:https';
import { type Socket, connect } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { describe, expect, it, jest } from '@jest/globals';
import { headers } from '@rrmq/contract';
import { receivedSchema } from '@rrmq/contract/internal';
import { nodeId } from '@rrmq/raft';
import { testCertificate, testKey } from '@rrmq/test-support/test-certificate';
import { RelayedResponses, relayLine } from '../src/wire/slow-clients/relayed-responses.ts';
import { type NodeUnderTest, startNode, until } from './support/node-under-test.ts';
import { TopicCalls, json } from './support/v1-topic-calls.ts';

const LEASE_MS = 1000;

/** More data than a client's socket buffer holds. Two such bodies also exceed the server's buffer. */
const LONG = 'x'.repeat(3_000_000);

const statsOf = ({ node }: TopicCalls) => node.group.machine.stats('orders');

/** A receive whose client has read only the response headers. */
async function beginReceive(
  port: number,
  ca?: string,
  Connection = 'close',
  { topic, max } = { topic: 'orders', max: 2 },
): Promise<IncomingMessage> {
  const outgoing = (ca === undefined ? request : requestTls)({
    host: '127.0.0.1',
    port,
    ca,
    method: 'POST',
    path: `/v1/topics/${topic}/receive`,
    headers: { 'Content-Type': 'application/json', Prefer: 'return=minimal', Connection },
    agent: false,
  });
  outgoing.end(JSON.stringify({ leaseMs: LEASE_MS, max }));
  const [answer] = (await once(outgoing, 'response')) as [IncomingMessage];
  // Node.js 26 reports a connection that the server resets on the request too.
  outgoing.on('error', () => undefined);
  return answer.pause();
}

/** Waits for a lease renewal after the last check of the batches. */
const wasRenewed = ({ node }: TopicCalls): boolean =>
  node.group.batches
    .splice(0)
    .flat()
    .some((command) => command.kind === 'settle' && command.settle[0]?.action === 'extend');

/** Starts a follower of the node in `calls`. */
async function startFollower({ node }: TopicCalls): Promise<NodeUnderTest> {
  const follower = await startNode();
  const address = { ip: '127.0.0.1', port: node.port, internalPort: node.port };
  follower.group.behaviour = 'not-leader';
  follower.group.overrides = { role: 'follower', leader: { id: nodeId(2), address } };
  return follower;
}

describe.each(['the leader', 'a follower'])('a response from %s in transit', (asked) => {
  const isFollower = asked === 'a follower';

  it('has leases that start when the client receives it', async () => {
    await using calls = await TopicCalls.start();
    await using follower = await startFollower(calls);
    await calls.publish({ body: LONG });
    const answer = await beginReceive(isFollower ? follower.port : calls.node.port);
    for (let times = 0; times < 3; times += 1) {
      calls.node.group.nowMs += LEASE_MS - 100;
      await until(() => wasRenewed(calls));
    }
    let text = '';
    for await (const part of answer.setEncoding('latin1')) text += String(part);
    const [message] = receivedSchema.parse(json(text)).messages;
    expect(message?.body).toHaveLength(LONG.length);
    expect(await calls.settle({ ack: [message?.token] })).toMatchObject([{ ok: true }]);
  });

  it('also has its leases renewed when it is a stream', async () => {
    await using calls = await TopicCalls.start();
    await using follower = await startFollower(calls);
    const port = isFollower ? follower.port : calls.node.port;
    const path = `/v1/topics/orders/stream?leaseMs=${LEASE_MS}`;
    const outgoing = request({ host: '127.0.0.1', port, path, agent: false }).end();
    const [answer] = (await once(outgoing, 'response')) as [IncomingMessage];
    answer.pause();
    await calls.publish({ body: LONG });
    await until(() => statsOf(calls)?.leased === 1);
    calls.node.group.nowMs += LEASE_MS - 100;
    await until(() => wasRenewed(calls));
    // Once the buffers are full, the node cannot send the last message.
    await calls.publish({ body: LONG });
    await until(() => statsOf(calls)?.leased === 2);
    answer.socket.destroy();
    await until(() => statsOf(calls)?.ready !== 0);
    expect(statsOf(calls)).toMatchObject({ failed: 0 });
  });

  // HAProxy resets its connection to the node when its own client leaves.
  describe.each([
    ['POST /v1/topics/orders/receive', ']}'],
    ['GET /v1/topics/orders/stream', '\n\n\r\n'],
  ])('for %s', (target, end) => {
    it.each([20_000, 600_000, LONG.length])(
      'keeps a message of %i bytes leased if a reset follows it',
      async (bytes) => {
        await using calls = await TopicCalls.start();
        await using follower = await startFollower(calls);
        await calls.publish({ body: 'x'.repeat(bytes) });
        const { server, port } = isFollower ? follower : calls.node;
        const accepted = once(server.external.server, 'connection');
        const client = connect(port, '127.0.0.1').setEncoding('latin1');
        const [socket] = (await accepted) as [Socket];
        let text = '';
        client.on('data', (part: string) => (text += part));
        client.write(`${target} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
        await until(() => text.length > bytes && text.endsWith(end));
        using reports = jest.spyOn(RelayedResponses.prototype, 'handleReport');
        client.resetAndDestroy();
        await until(() => socket.closed);
        const isCutOff = ([lines]: [string]): boolean => lines.includes('cut');
        if (isFollower) await until(() => reports.mock.calls.some(isCutOff));
        // This write commits after any release that the reset has caused.
        await calls.node.group.run({ kind: 'create-topic', topic: 'other' });
        expect(statsOf(calls)).toMatchObject({ leased: 1, ready: 0 });
      },
    );
  });

  it.each(['leaves', 'is cut off'])(
    'releases all messages without a failure when the client %s, even those no longer in the log',
    async (how) => {
      await using calls = await TopicCalls.start();
      await using follower = await startFollower(calls);
      for (let count = 0; count < 2; count += 1) await calls.publish({ body: LONG });
      await calls.node.group.machine.flush();
      const { socket } = await beginReceive(isFollower ? follower.port : calls.node.port);
      calls.node.group.log.clear();
      if (how === 'leaves') socket.destroy();
      else socket.resetAndDestroy();
      await until(() => statsOf(calls)?.ready === 2);
      expect(statsOf(calls)).toMatchObject({ leased: 0, failed: 0 });
    },
  );
});

it('leases nothing to the abandoned long poll of a client that has just received a large response', async () => {
  await using calls = await TopicCalls.start();
  const { server, port } = calls.node;
  await calls.publish({ body: 'x'.repeat(20_000) });
  const accepted = once(server.external.server, 'connection');
  const client = connect(port, '127.0.0.1');
  const [socket] = (await accepted) as [Socket];
  const receive = 'POST /v1/topics/orders/receive HTTP/1.1\r\nHost: localhost\r\n\r\n';
  client.write(receive);
  await once(client, 'data');
  client.write(receive);
  await until(() => server.waitingReceives === 1);
  client.destroy();
  await once(socket, 'end');
  await calls.publish({ body: 2 });
  await until(() => server.waitingReceives === 0);
  expect(statsOf(calls)).toMatchObject({ ready: 1, leased: 1 });
});

describe('the leases of a response in transit', () => {
  it.each([undefined, testCertificate])(
    'are released without a failure when the client stalls',
    async (cert) => {
      const tls = cert === undefined ? undefined : { key: testKey, cert };
      await using node = await startNode({ streamIdleMs: 500 }, { tls });
      const { group } = node;
      await group.run({ kind: 'create-topic', topic: 'orders' });
      await group.publish('orders', [{ contentType: 'application/json', body: `"${LONG}"` }]);
      const answer = await beginReceive(node.port, cert, 'keep-alive');
      answer.on('error', () => undefined);
      await until(() => group.machine.stats('orders')?.ready === 1);
      expect(group.machine.stats('orders')).toMatchObject({ leased: 0, failed: 0 });
      answer.resume();
      await until(() => answer.socket.destroyed);
      expect(answer.complete).toBe(false);
    },
  );

  it('are kept when a relaying node falls silent', () => {
    const id = 'a'.repeat(32);
    const listener = { slowMs: 0, inTransit: jest.fn(), cutOff: jest.fn() };
    const relayed = new RelayedResponses();
    relayed.sent(id, 20_000, listener);
    relayed.handleReport(relayLine(id, 19_999, false));
    jest.advanceTimersByTime(60_000);
    expect([listener.inTransit.mock.calls, listener.cutOff.mock.calls]).toEqual([[[1]], []]);
  });

  it('are kept when the response can be fetched again', async () => {
    await using calls = await TopicCalls.start();
    await calls.publish({ body: LONG });
    const outgoing = request({
      port: calls.node.port,
      method: 'POST',
      path: '/v1/topics/orders/receive',
      headers: { [headers.idempotencyKey]: 'k' },
      agent: false,
    }).end();
    const [answer] = (await once(outgoing, 'response')) as [IncomingMessage];
    answer.socket.resetAndDestroy();
    const { messages } = await calls.receive({ max: 1 }, { [headers.idempotencyKey]: 'k' });
    expect(messages).toMatchObject([{ deliveries: 1 }]);
    expect(statsOf(calls)).toMatchObject({ leased: 1, failed: 0 });
  });
});

describe.each([
  ['HTTP', undefined],
  ['HTTPS', testCertificate],
])('a receive over %s while the send budget is full', (_protocol, cert) => {
  const HUGE_BYTES = 8_000_000;

  it.each([
    ['releases a job that is cut off', HUGE_BYTES, { leased: 0, ready: 101 }],
    ['keeps a job leased if its response is complete', 20_000, { leased: 1, ready: 100 }],
  ])('%s', async (_name, bytes, expected) => {
    const tls = cert === undefined ? undefined : { key: testKey, cert };
    await using node = await startNode({ unsentBytesMax: HUGE_BYTES }, { tls });
    const { group } = node;
    const job = (size: number) => ({ contentType: 'text/plain', body: 'x'.repeat(size) });
    await group.run({ kind: 'create-topic', topic: 'mails' });
    await group.run({ kind: 'create-topic', topic: 'orders' });
    await group.publish('mails', [job(HUGE_BYTES)]);
    // The small jobs lower the average size, from which the leader estimates the response.
    await group.publish('orders', [job(bytes), ...Array.from({ length: 100 }, () => job(1))]);
    const slow = await beginReceive(node.port, cert, 'keep-alive', { topic: 'mails', max: 1 });
    const answer = await beginReceive(node.port, cert, 'keep-alive', { topic: 'orders', max: 1 });
    const { socket } = answer.on('error', () => undefined).resume();
    await until(() => socket.destroyed);
    expect(answer.complete).toBe(bytes < HUGE_BYTES);
    // This write commits after any release that the end of the connection has caused.
    await group.run({ kind: 'create-topic', topic: 'other' });
    expect(group.machine.stats('orders')).toMatchObject({ ...expected, failed: 0 });
    slow.destroy();
  });
});

/** Returns the headers of a root API publish with a body of the given size. */
function beginPublish(port: number, bytes: number, head: object = {}): ClientRequest {
  const length = { 'Content-Length': bytes };
  const outgoing = request({
    port,
    method: 'PUT',
    path: '/message',
    headers: { ...length, ...head },
  });
  outgoing.flushHeaders();
  return outgoing;
}

/**
 * After a stall of this process, timers run before sockets are read. This drops an idle timeout if the client has sent
 * data that the server has not read yet.
 */
function ignoreStalls(socket: Socket): void {
  const emit = socket.emit.bind(socket) as (...event: unknown[]) => boolean;
  socket.emit = (...event: unknown[]): boolean => {
    if (event[0] !== 'timeout') return emit(...event);
    const { bytesRead } = socket;
    setImmediate(() => socket.bytesRead === bytesRead && emit(...event));
    return true;
  };
}

describe('an upload in progress', () => {
  const idleMs = 400;
  const body = JSON.stringify({ topic: 'nowhere', message: 'm' });

  it('may take longer than the idle timeout', async () => {
    await using node = await startNode({ streamIdleMs: idleMs });
    node.server.external.server.on('connection', ignoreStalls);
    const outgoing = beginPublish(node.port, body.length);
    const answered = once(outgoing, 'response');
    for (const letter of body) {
      outgoing.write(letter);
      // This delay simulates a slow connection.
      await pause((2 * idleMs) / body.length);
    }
    const [{ statusCode }] = (await answered) as [IncomingMessage];
    expect(statusCode).toBe(404);
  });

  it('is aborted when no more data arrives', async () => {
    await using node = await startNode({ streamIdleMs: idleMs });
    const outgoing = beginPublish(node.port, body.length);
    outgoing.write(body.slice(1));
    const [{ statusCode }] = (await once(outgoing, 'response')) as [IncomingMessage];
    expect(statusCode).toBe(408);
  });

  it('gets progress responses while data arrives, if the client asks for them', async () => {
    await using node = await startNode();
    const outgoing = beginPublish(node.port, 1000, { [headers.progress]: 'yes' });
    let signs = 0;
    outgoing.on('information', ({ statusCode }) => {
      if (statusCode === 102) signs += 1;
    });
    const [socket] = (await once(outgoing, 'socket')) as [Socket];
    const writing = setInterval(() => outgoing.write(' '), 50);
    await until(() => signs === 2);
    clearInterval(writing);
    socket.destroy();
    outgoing.on('error', () => undefined);
  });
});
