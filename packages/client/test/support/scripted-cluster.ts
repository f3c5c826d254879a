import { once } from 'node:events';
import * as http from 'node:http';
import type { AddressInfo } from 'node:net';
import { type ErrorCode, type ProblemCode, errorCodes, headers, isErrorCode } from '@rrmq/contract';
import { formatErrorHeader, parseProducerHeaders, problemOf } from '@rrmq/contract/internal';
import { topicBody } from './topic-body.ts';

/** A fault injected into one request to the leader, before or after the request is applied. */
export type Fault =
  | { readonly kind: 'reset' | 'hang' | 'half-reply'; readonly applied: boolean }
  | { readonly kind: 'refuse'; readonly code: ProblemCode; readonly applied: boolean }
  | { readonly kind: 'reply'; readonly status: number; readonly body: string };

/** A request received by a node. */
export interface SeenCall {
  readonly node: number;
  readonly call: string;
  /** The message bodies in a publish request. */
  readonly messages: readonly unknown[];
  readonly producer: string | undefined;
}

interface Reply {
  readonly status: number;
  readonly body: string;
  readonly headers?: Record<string, string>;
}

/**
 * A fake cluster of real HTTP servers that share one state without Raft. Tests inject faults to check how the client
 * reacts.
 */
export class ScriptedCluster implements AsyncDisposable {
  /** Index of the leader, or -1 if there is none. */
  leader = 0;
  term = 1;
  /** A partitioned node that still claims to be the leader of term 1 and rejects every request. */
  staleLeader = -1;
  /** Whether followers send leader hints. */
  hints = true;
  readonly topics = new Map<string, unknown[]>();
  /** Maximum number of messages per topic. */
  readonly limits = new Map<string, number>();
  /** Every topic rejects a message with this body. */
  refused: unknown = Symbol('nothing');
  /** Faults for the next requests to the leader, one per request, in order. */
  readonly faults: Fault[] = [];
  readonly seen: SeenCall[] = [];
  /** The current and peak number of requests in flight to the leader. */
  underWay = 0;
  underWayMax = 0;
  /** The remembered state of each producer, by ID. */
  readonly producers = new Map<string, { epoch: number; sequence: number }>();
  readonly #nodes: http.Server[] = [];
  readonly #ports: number[] = [];

  static async start(size = 3): Promise<ScriptedCluster> {
    const cluster = new ScriptedCluster();
    for (let node = 0; node < size; node++) {
      cluster.#nodes.push(await cluster.#listen(node, 0));
      cluster.#ports.push(portOf(cluster.#nodes[node]));
    }
    return cluster;
  }

  get urls(): string[] {
    return this.#ports.map((port) => `http://127.0.0.1:${port}`);
  }

  /** The requests that the leader has received, in order. */
  get leaderCalls(): SeenCall[] {
    return this.seen.filter(({ call }) => call !== 'GET /status');
  }

  /** Stops a node as SIGKILL would, resetting its connections and closing its port. */
  async kill(node: number): Promise<void> {
    const server = this.#nodes[node];
    if (server?.listening !== true) return;
    server.close();
    server.closeAllConnections();
    await once(server, 'close');
  }

  async revive(node: number): Promise<void> {
    this.#nodes[node] = await this.#listen(node, this.#ports[node] ?? 0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#nodes.map((_server, node) => this.kill(node)));
  }

  async #listen(node: number, port: number): Promise<http.Server> {
    const server = http.createServer((request, response) => {
      void this.#serve(node, request, response);
    });
    server.listen(port, '127.0.0.1');
    await once(server, 'listening');
    return server;
  }

  async #serve(
    node: number,
    request: http.IncomingMessage,
    response: http.ServerResponse,
  ): Promise<void> {
    const body = await readBody(request).catch(() => undefined);
    if (body === undefined) return;
    const call = `${request.method} ${request.url}`;
    const producer = describeProducer(request);
    this.seen.push({ node, call, messages: messagesOf(body), producer });
    this.underWayMax = Math.max(this.underWayMax, ++this.underWay);
    response.once('close', () => this.underWay--);
    // Yield to the event loop so that concurrent requests overlap.
    await new Promise((resolve) => setImmediate(resolve));
    this.#answer(node, { request, body, call }, response);
  }

  #answer(
    node: number,
    asked: { request: http.IncomingMessage; body: string; call: string },
    response: http.ServerResponse,
  ): void {
    const { call, request, body } = asked;
    response.setHeader(headers.founding, 'f00d');
    if (call === 'GET /status') return send(response, this.#status(node));
    const refuse = call.includes(' /v1/') ? refuseV1 : refuseSeed;
    if (node === this.staleLeader) return send(response, refuse('unconfirmed'));
    if (node !== this.leader) return send(response, this.#notLeader(refuse));
    const fault = this.faults.shift();
    const isApplied = fault === undefined || (fault.kind !== 'reply' && fault.applied);
    const reply = isApplied ? this.#apply(call, request, body) : { status: 200, body: '' };
    if (fault === undefined) return send(response, reply);
    fail(response, fault, { reply, refuse });
  }

  #status(node: number): Reply {
    if (node === this.staleLeader) return { status: 200, body: '{"role":"Leader","term":1}' };
    const role = node === this.leader ? 'Leader' : 'Follower';
    return { status: 200, body: JSON.stringify({ role, term: this.term }) };
  }

  #notLeader(refuse: Refuse): Reply {
    const leader = this.hints ? this.urls[this.leader] : undefined;
    const reply = refuse(leader === undefined ? 'no-leader' : 'not-leader');
    return leader === undefined
      ? reply
      : { ...reply, headers: { ...reply.headers, [headers.leader]: leader } };
  }

  #apply(call: string, request: http.IncomingMessage, body: string): Reply {
    const popped = /^GET \/message\/(.+)$/.exec(call)?.[1];
    if (popped !== undefined) return this.#pop(decodeURIComponent(popped));
    const [, method = '', segment = '', rest = ''] =
      /^(\w+) \/v1\/topics(?:\/([^/?]+))?(.*)$/.exec(call) ?? [];
    const topic = decodeURIComponent(segment);
    if (method === 'GET' && topic === '') return this.#list();
    if (method === 'PUT') return this.#create(topic);
    if (method === 'POST' && rest === '/messages') return this.#publish(topic, request, body);
    if (!this.topics.has(topic)) return refuseV1('unknown-topic');
    return { status: 200, body: JSON.stringify(topicBody(topic)) };
  }

  #pop(topic: string): Reply {
    const messages = this.topics.get(topic);
    if (messages === undefined) return refuseSeed('unknown-topic');
    if (messages.length === 0) return refuseSeed('no-message');
    return { status: 200, body: JSON.stringify({ success: true, message: messages.shift() }) };
  }

  #list(): Reply {
    const topics = [...this.topics.keys()].map(topicBody);
    return { status: 200, body: JSON.stringify({ topics, nextCursor: null }) };
  }

  #create(topic: string): Reply {
    if (this.topics.has(topic)) return refuseV1('topic-exists');
    this.topics.set(topic, []);
    return { status: 201, body: JSON.stringify(topicBody(topic)) };
  }

  #publish(topic: string, request: http.IncomingMessage, body: string): Reply {
    const queue = this.topics.get(topic);
    if (queue === undefined) return refuseV1('unknown-topic');
    const messages = messagesOf(body);
    const limit = this.limits.get(topic) ?? Infinity;
    const parsed = parseProducerHeaders(request.headers);
    if (parsed.kind !== 'present') return refuseV1('invalid-parameter');
    const { producerId, epoch, sequence } = parsed.producer;
    const known = this.producers.get(producerId);
    if (known !== undefined && epoch < known.epoch) return refuseV1('producer-fenced');
    const last = known?.epoch === epoch ? known.sequence : 0;
    if (sequence <= last) return published(messages.length, { duplicate: true });
    if (sequence !== last + 1) return refuseV1('producer-sequence-gap');
    if (messages.includes(this.refused)) return refuseV1('message-too-large');
    if (queue.length + messages.length > limit) return refuseV1('topic-full');
    this.producers.set(producerId, { epoch, sequence });
    queue.push(...messages);
    return published(messages.length, { duplicate: false });
  }
}

function published(count: number, { duplicate }: { readonly duplicate: boolean }): Reply {
  const messages = Array.from({ length: count }, (_, index) => ({
    id: `1-${index + 1}`,
    sequence: index + 1,
    duplicate,
  }));
  return { status: duplicate ? 200 : 201, body: JSON.stringify({ messages }) };
}

interface PublishBody {
  readonly messages?: readonly { readonly body: unknown }[];
}

type Refuse = (code: ProblemCode) => Reply;

function refuseSeed(code: ProblemCode | ErrorCode): Reply {
  if (!isErrorCode(code)) throw new Error(`The root API has no error code ${code}.`);
  return {
    status: errorCodes[code].status,
    body: '{"success":false}',
    headers: { [headers.error]: formatErrorHeader(code, `scripted ${code}`) },
  };
}

function refuseV1(code: ProblemCode): Reply {
  const problem = problemOf(code, `scripted ${code}`);
  return { status: problem.status, body: JSON.stringify(problem) };
}

/** Returns the message bodies in a request. */
function messagesOf(request: string): unknown[] {
  const { messages = [] } = (request === '' ? {} : JSON.parse(request)) as PublishBody;
  return messages.map(({ body }) => body);
}

function send(response: http.ServerResponse, reply: Reply): void {
  response.writeHead(reply.status, { 'content-type': 'application/json', ...reply.headers });
  response.end(reply.body);
}

function fail(
  response: http.ServerResponse,
  fault: Fault,
  { reply, refuse }: { readonly reply: Reply; readonly refuse: Refuse },
): void {
  switch (fault.kind) {
    case 'hang':
      return;
    case 'reset':
      response.socket?.resetAndDestroy();
      return;
    case 'half-reply':
      response.writeHead(200, { 'content-length': reply.body.length });
      response.write(reply.body.slice(0, 5), () => response.socket?.destroy());
      return;
    case 'refuse':
      return send(response, refuse(fault.code));
    case 'reply':
      return send(response, fault);
    default:
      fault satisfies never;
  }
}

function describeProducer(request: http.IncomingMessage): string | undefined {
  const parsed = parseProducerHeaders(request.headers);
  if (parsed.kind !== 'present') return undefined;
  const { producerId, epoch, sequence } = parsed.producer;
  return `${producerId}/${epoch}/${sequence}`;
}

async function readBody(request: http.IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  for await (const chunk of request) chunks.push(chunk as Buffer);
  return Buffer.concat(chunks).toString();
}

function portOf(server: http.Server | undefined): number {
  return (server?.address() as AddressInfo | null | undefined)?.port ?? 0;
}
