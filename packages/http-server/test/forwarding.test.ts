import { once } from 'node:events';
import { type IncomingMessage, type ServerResponse, createServer } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { describe, expect, it } from '@jest/globals';
import { BACKUP_MEDIA_TYPE } from '@rrmq/contract';
import { problemOf } from '@rrmq/contract/internal';
import { nodeId } from '@rrmq/raft';
import { type Answer, type NodeUnderTest, startNode, until } from './support/node-under-test.ts';
import { json, refusal } from './support/v1-topic-calls.ts';

/** A request that the leader received. */
interface Asked {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly socket: Socket;
}

/** A fake leader. The test decides how it responds to each request. */
class Leader implements AsyncDisposable {
  readonly #server = createServer({ keepAliveTimeout: 60_000 });
  readonly #asked: Asked[] = [];
  readonly sockets = new Set<Socket>();
  /** Requests so far. */
  count = 0;

  static async start(port = 0): Promise<Leader> {
    const leader = new Leader();
    leader.#server.on('connection', (socket) => leader.sockets.add(socket));
    leader.#server.on('request', (request, response) => {
      leader.count += 1;
      leader.#asked.push({ request, response, socket: request.socket });
    });
    leader.#server.listen(port, '127.0.0.1');
    await once(leader.#server, 'listening');
    return leader;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** The leader's identity as other nodes see it. */
  get member() {
    const address = { ip: '127.0.0.1', port: this.port, internalPort: this.port };
    return { id: nodeId(2), address };
  }

  /** Waits for the next request. */
  async asked(): Promise<Asked> {
    await until(() => this.#asked.length > 0);
    const [first] = this.#asked.splice(0, 1);
    if (first === undefined) throw new Error('somebody asked');
    return first;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    this.#server.close();
    await Promise.resolve();
  }
}

const say = ({ response }: Asked, status: number, body: object, head = {}): void => {
  response.writeHead(status, { 'Content-Type': 'application/json', ...head });
  response.end(JSON.stringify(body));
};

const refuse = (asked: Asked, code: Parameters<typeof problemOf>[0]): void => {
  const problem = problemOf(code, 'so it is');
  const body = JSON.stringify(problem);
  const head = { 'Content-Type': 'application/problem+json', 'Content-Length': body.length };
  asked.response.writeHead(problem.status, head).end(body);
};

const FORWARDS = { 'RRMQ-Forward': 'always' };

/** A node that follows `leader`. */
async function follower(leader: Leader): Promise<NodeUnderTest> {
  const node = await startNode();
  node.group.behaviour = 'not-leader';
  follow(node, leader);
  return node;
}

function follow({ group }: NodeUnderTest, leader: Leader | undefined): void {
  group.overrides = { role: 'follower', leader: leader?.member };
}

const publish = (node: NodeUnderTest, head: object = {}): Promise<Answer> =>
  node.call('POST', '/v1/topics/%74/messages', { body: 1 }, { ...FORWARDS, ...head });

const read = (node: NodeUnderTest, head: object = {}): Promise<Answer> =>
  node.call('GET', '/v1/topics/t', undefined, { ...FORWARDS, ...head });

async function textOf(request: IncomingMessage): Promise<string> {
  const parts: Buffer[] = [];
  for await (const part of request as AsyncIterable<Buffer>) parts.push(part);
  return Buffer.concat(parts).toString();
}

/** Data between two sockets of this process moves in every event loop iteration, unless a buffer is full. */
const TURNS_AT_REST = 100;

/** Waits until `count` stops changing. */
async function atRest(count: () => number): Promise<void> {
  let [before, turns] = [count(), 0];
  await until(() => {
    turns = count() === before ? turns + 1 : 0;
    before = count();
    return turns === TURNS_AT_REST;
  });
}

describe('a request to a follower', () => {
  it('reaches the leader unchanged, and so does the response on its way back', async () => {
    await using leader = await Leader.start();
    await using node = await follower(leader);
    const own = { 'Idempotency-Key': 'k', Authorization: 'Bearer t', Connection: 'close, x-mine' };
    const answer = publish(node, { ...own, 'X-Mine': 'gone', 'X-Other': 'kept' });
    const asked = await leader.asked();
    const { method, url, headers } = asked.request;
    expect([method, url, await textOf(asked.request)]).toEqual([
      'POST',
      '/v1/topics/%74/messages',
      '{"body":1}',
    ]);
    expect(headers).toMatchObject({
      host: `127.0.0.1:${leader.port}`,
      'idempotency-key': 'k',
      authorization: 'Bearer t',
      'x-other': 'kept',
      'rrmq-hops': '1',
      'content-length': '10',
      connection: 'keep-alive',
    });
    expect(headers['x-mine']).toBeUndefined();
    say(
      asked,
      418,
      { a: 'ü' },
      { ETag: '"1-1"', 'Keep-Alive': 'timeout=9', 'Set-Cookie': ['a', 'b'] },
    );
    const { status, text, headers: back } = await answer;
    expect([status, text]).toEqual([418, '{"a":"ü"}']);
    expect(back).toMatchObject({ etag: '"1-1"', 'set-cookie': ['a', 'b'] });
    expect(back['keep-alive']).toBeUndefined();
  });

  it('is redirected if the client turns off forwarding', async () => {
    await using leader = await Leader.start();
    await using node = await follower(leader);
    const { status, headers } = await publish(node, { 'RRMQ-Forward': 'never' });
    expect([status, headers['rrmq-leader']]).toEqual([307, `http://127.0.0.1:${leader.port}`]);
    expect(leader.count).toBe(0);
  });

  it('reuses connections, except those to a former leader', async () => {
    await using first = await Leader.start();
    await using second = await Leader.start();
    await using node = await follower(first);
    for (let call = 0; call < 3; call += 1) {
      const answer = publish(node);
      say(await first.asked(), 200, {});
      expect((await answer).status).toBe(200);
    }
    expect(first.sockets.size).toBe(1);
    const [socket] = first.sockets;
    follow(node, second);
    const answer = publish(node);
    say(await second.asked(), 201, {});
    expect((await answer).status).toBe(201);
    await until(() => socket?.destroyed === true);
  });

  it('ends when it is forwarded in a loop', async () => {
    await using leader = await Leader.start();
    await using node = await follower(leader);
    expect(await refusal(publish(node, { 'RRMQ-Hops': '2' }))).toEqual([503, 'no-leader']);
    expect(leader.count).toBe(0);
    // Only the node that the client contacted retries.
    const answer = refusal(publish(node, { 'RRMQ-Hops': '1' }));
    const asked = await leader.asked();
    expect(asked.request.headers['rrmq-hops']).toBe('2');
    refuse(asked, 'no-leader');
    expect(await answer).toEqual([503, 'no-leader']);
    expect(leader.count).toBe(1);
  });
});

describe('a write to a follower', () => {
  it.each(['not-leader', 'no-leader', 'unconfirmed', 'transferring', 'shutting-down'] as const)(
    'is retried with the current leader after %s',
    async (code) => {
      await using first = await Leader.start();
      await using second = await Leader.start();
      await using node = await follower(first);
      const answer = publish(node);
      const asked = await first.asked();
      follow(node, second);
      refuse(asked, code);
      const again = await second.asked();
      expect(await textOf(again.request)).toBe('{"body":1}');
      say(again, 201, {});
      expect((await answer).status).toBe(201);
    },
  );

  it('is sent once a leader exists and is reachable', async () => {
    await using leader = await Leader.start();
    await using node = await follower(leader);
    const gone = await Leader.start();
    const { port } = gone;
    follow(node, gone);
    await gone[Symbol.asyncDispose]();
    const toNobody = publish(node);
    const { reads } = node.group;
    follow(node, undefined);
    const early = publish(node);
    await until(() => node.arrived === 2);
    follow(node, leader);
    for (let call = 0; call < 2; call += 1) say(await leader.asked(), 201, { port, reads });
    expect([(await toNobody).status, (await early).status]).toEqual([201, 201]);
  });

  it('is not retried if it got no response, because its outcome is unknown', async () => {
    await using leader = await Leader.start();
    await using node = await follower(leader);
    for (const [method, path, body] of [
      ['POST', '/settle', {}],
      ['PUT', '', {}],
      ['DELETE', '', undefined],
    ] as const) {
      const answer = node.call(method, `/v1/topics/t${path}`, body, FORWARDS);
      (await leader.asked()).socket.destroy();
      expect(await refusal(answer)).toEqual([504, 'not-committed-in-time']);
    }
    const half = publish(node);
    const { response } = await leader.asked();
    response.writeHead(201, { 'Content-Length': 10 });
    response.write('{"mess');
    response.socket?.end();
    expect(await refusal(half)).toEqual([504, 'not-committed-in-time']);
    expect(leader.count).toBe(4);
  });

  it.each(['overloaded', 'restoring', 'topic-full', 'not-committed-in-time'] as const)(
    'gets the %s response of the leader',
    async (code) => {
      await using leader = await Leader.start();
      await using node = await follower(leader);
      const answer = refusal(publish(node));
      refuse(await leader.asked(), code);
      expect((await answer)[1]).toBe(code);
      expect(leader.count).toBe(1);
    },
  );

  it('fails in time, with no effect, if no leader exists or is reachable', async () => {
    await using leader = await Leader.start();
    await using node = await follower(leader);
    const hurried = { 'RRMQ-Timeout-Ms': '100' };
    follow(node, undefined);
    expect(await refusal(publish(node, hurried))).toEqual([503, 'no-leader']);
    follow(node, leader);
    await leader[Symbol.asyncDispose]();
    expect(await refusal(publish(node, hurried))).toEqual([503, 'leader-unreachable']);
  });

  it('is served locally if this node has become the leader', async () => {
    await using node = await startNode();
    await node.call('PUT', '/v1/topics/t', {});
    follow(node, undefined);
    const post = (path: string, type: string) =>
      node.call('POST', path, '1', { ...FORWARDS, 'Content-Type': type });
    const calls = [
      publish(node),
      read(node),
      post('/v1/topics/t/messages', 'application/x-ndjson'),
      post('/v1/backup', BACKUP_MEDIA_TYPE),
    ];
    await until(() => node.arrived === 5);
    node.group.overrides = {};
    const answers = await Promise.all(calls);
    expect(answers.map(({ status }) => status)).toEqual([201, 200, 400, 400]);
    // Handlers that stream their bodies received them.
    expect(answers.slice(2).map(({ text }) => json(text)['code'])).toEqual([
      'invalid-body',
      'backup-malformed',
    ]);
  });

  it('is served locally from the body already read, including NDJSON', async () => {
    await using node = await startNode();
    await node.call('PUT', '/v1/topics/t', {});
    follow(node, undefined);
    const head = { ...FORWARDS, 'Content-Type': 'application/x-ndjson' };
    const call = node.call('POST', '/v1/topics/t/messages', '{"body":1}\n{"body":2}\n', head);
    await until(() => node.arrived === 2);
    node.group.overrides = {};
    const { status, text } = await call;
    expect([status, json(text)]).toEqual([201, { lines: 2, published: 2, duplicates: 0 }]);
  });

  it('is forwarded if this node lost leadership before it had any effect', async () => {
    await using leader = await Leader.start();
    await using node = await startNode();
    await node.call('PUT', '/v1/topics/t', {});
    node.group.behaviour = 'unconfirmed';
    const calls = [publish(node), read(node)];
    await until(() => node.arrived === 3);
    node.group.behaviour = 'not-leader';
    follow(node, leader);
    const bodies: string[] = [];
    for (let call = 0; call < 2; call += 1) {
      const asked = await leader.asked();
      bodies.push(await textOf(asked.request));
      say(asked, 201, {});
    }
    expect(bodies.toSorted()).toEqual(['', '{"body":1}']);
    expect((await Promise.all(calls)).map(({ status }) => status)).toEqual([201, 201]);
  });
});

describe('a read from a follower', () => {
  it('is retried if it got no response', async () => {
    await using leader = await Leader.start();
    await using node = await follower(leader);
    const answer = read(node);
    (await leader.asked()).socket.destroy();
    say(await leader.asked(), 200, {});
    expect((await answer).status).toBe(200);
  });

  it('is streamed if it is large, and cut off if the leader disconnects', async () => {
    await using leader = await Leader.start();
    await using node = await follower(leader);
    const whole = read(node);
    const text = 'x'.repeat(3_000_000);
    (await leader.asked()).response.end(text);
    expect((await whole).text).toBe(text);
    const broken = read(node);
    const { response } = await leader.asked();
    response.write(text);
    await until(() => response.writableLength === 0);
    response.destroy();
    await expect(broken).rejects.toThrow('aborted');
  });
});

describe('an upload that waits for its turn while the leader changes', () => {
  it.each([
    ['buffered', 400_000],
    ['streamed', 2_000_000],
  ])('reaches the new leader as a %s body', async (_, length) => {
    await using leader = await Leader.start();
    await using node = await startNode({ transferBytesMax: 1 });
    const text = JSON.stringify({ body: 'x'.repeat(length) });
    const head = `POST /v1/topics/t/messages HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: ${text.length}\r\nExpect: 100-continue\r\n\r\n`;
    const [stalled, waiting] = [node.connect(), node.connect()];
    for (const socket of [stalled, waiting]) {
      socket.write(head);
      await once(socket, 'data');
    }
    waiting.write(text);
    follow(node, leader);
    stalled.destroy();
    const asked = await leader.asked();
    expect((await textOf(asked.request)) === text).toBe(true);
    say(asked, 201, {});
    expect(String(await once(waiting, 'data'))).toMatch(/^HTTP\/1\.1 201 /);
    waiting.destroy();
  });
});

describe('a client of a follower', () => {
  it('aborts its request to the leader by disconnecting', async () => {
    await using leader = await Leader.start();
    await using node = await follower(leader);
    const socket = node.connect();
    socket.write(
      'POST /v1/topics/t/receive HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n',
    );
    const { response } = await leader.asked();
    socket.destroy();
    await once(response, 'close');
    expect(response.writableFinished).toBe(false);
  });

  it('can send more than fits in memory, because the leader applies backpressure', async () => {
    await using leader = await Leader.start();
    await using node = await follower(leader);
    const accepted = once(node.server.external.server, 'connection');
    const socket = node.connect();
    const [taken] = (await accepted) as [Socket];
    const head = `POST /v1/backup HTTP/1.1\r\nHost: localhost\r\nContent-Type: ${BACKUP_MEDIA_TYPE}\r\nTransfer-Encoding: chunked\r\n\r\n`;
    socket.write(head);
    const { request, response } = await leader.asked();
    const chunk = Buffer.from(`100000\r\n${'x'.repeat(1024 * 1024)}\r\n`);
    for (let sent = 0; sent < 64; sent += 1) socket.write(chunk);
    await atRest(() => taken.bytesRead);
    // Socket buffers hold far less than 64 MiB, so the rest waits at the client.
    expect(taken.bytesRead).toBeLessThan(32 * 1024 * 1024);
    expect(taken.bytesRead).toBeGreaterThan(1024 * 1024);
    socket.write('0\r\n\r\n');
    let bytes = 0;
    for await (const part of request as AsyncIterable<Buffer>) bytes += part.length;
    expect(bytes).toBe(64 * 1024 * 1024);
    response.end('{}');
    const [answer] = (await once(socket, 'data')) as [Buffer];
    expect(answer.toString()).toContain('200 OK');
    socket.destroy();
  });
});

describe('an admin request to a follower without an admin token', () => {
  const remove = (node: NodeUnderTest, head = {}): Promise<Answer> =>
    node.call('DELETE', '/v1/cluster/members/2', undefined, { ...FORWARDS, ...head });

  it('is forwarded only for clients on the same machine', async () => {
    await using leader = await Leader.start();
    await using node = await follower(leader);
    const local = remove(node);
    say(await leader.asked(), 200, {});
    expect((await local).status).toBe(200);
    const proxied = remove(node, { 'X-Forwarded-For': '10.0.0.9' });
    expect(await refusal(proxied)).toEqual([403, 'admin-token-required']);
    node.server.external.server.on('connection', (socket) => {
      Object.defineProperty(socket, 'remoteAddress', { value: '10.0.0.9' });
    });
    expect(await refusal(remove(node))).toEqual([403, 'admin-token-required']);
    expect(leader.count).toBe(1);
  });
});

describe('a follower that stops', () => {
  it('lets short requests finish, and sends an error to waiting ones', async () => {
    await using leader = await Leader.start();
    await using node = await follower(leader);
    const short = publish(node);
    const asked = await leader.asked();
    const long = publish(node);
    await leader.asked();
    const stopped = node.server.stop();
    say(asked, 201, {});
    expect((await short).status).toBe(201);
    expect(await refusal(long)).toEqual([504, 'not-committed-in-time']);
    await stopped;
    expect(json((await short).text)).toEqual({});
  });
});
