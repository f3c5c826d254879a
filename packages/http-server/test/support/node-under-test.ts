import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { type IncomingHttpHeaders, type RequestOptions, request } from 'node:http';
import { type Socket, connect } from 'node:net';
import {
  type HttpLimits,
  type HttpServer,
  type HttpServerOptions,
  createHttpServer,
} from '@rrmq/http-server';
import { createServingGroup } from '@rrmq/queue/internal';
import { NodeTimers } from '@rrmq/raft';
import { pino } from 'pino';
import { TestGroup } from './test-group.ts';

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/** A node's HTTP server on a free port, backed by a scripted Raft group. */
export interface NodeUnderTest extends AsyncDisposable {
  readonly group: TestGroup;
  readonly server: HttpServer;
  readonly port: number;
  /** Number of requests received since startup, including unfinished ones. */
  readonly arrived: number;
  call(method: string, path: string, body?: unknown, headers?: object): Promise<Answer>;
  connect(): Socket;
}

/** With the default limits, a stall of the machine would end a page early or make a root API request time out. */
const PATIENT: Partial<HttpLimits> = {
  scanMsMax: Infinity,
  searchResultsMsMax: Infinity,
  commitTimeoutMs: 20_000,
};

/** Strings and buffers are sent as they are, other bodies as JSON. */
export async function startNode(
  limits: Partial<HttpLimits> = {},
  options: Partial<HttpServerOptions> = {},
  clusterVersion?: number,
): Promise<NodeUnderTest> {
  const group = await TestGroup.start(clusterVersion);
  const log = pino({ level: 'silent' });
  const queue = group.machine;
  const node = { version: 'test', clusterId: 'c0ffee', clusterEpoch: 1 };
  // A serving group remembers that it has reached its version, but `replayOldLog` lowers the version again.
  const timers = new NodeTimers();
  const create = () => createServingGroup(group, queue, timers);
  const serving = new Proxy(create(), { get: (_, name): unknown => Reflect.get(create(), name) });
  const server = createHttpServer({
    group: serving,
    admin: group,
    queue,
    node,
    limits: { ...PATIENT, ...limits },
    log,
    ...options,
  });
  const { port } = await server.external.listen(0, '127.0.0.1');
  let arrived = 0;
  const count = (event: unknown): void => {
    if ((event as { readonly socket: Socket }).socket.localPort === port) arrived += 1;
  };
  subscribe('http.server.request.start', count);
  return {
    group,
    server,
    port,
    get arrived() {
      return arrived;
    },
    call: (method, path, body, headers = {}) =>
      send(
        {
          port,
          method,
          path,
          headers: { ...alone, ...typeOf(path, body), ...headers },
          agent: false,
        },
        body,
      ),
    connect: () => connect(port, '127.0.0.1'),
    [Symbol.asyncDispose]: async () => {
      unsubscribe('http.server.request.start', count);
      await server.stop();
    },
  };
}

/** Turns off forwarding, because the other nodes of the group do not exist. */
const alone = { 'RRMQ-Forward': 'never' };

/** The root API accepts JSON with any content type, but `/v1` requires the header. */
function typeOf(path: string, body: unknown): object {
  const isJson = typeof body === 'object' && !Buffer.isBuffer(body) && path.startsWith('/v1/');
  return isJson ? { 'Content-Type': 'application/json' } : {};
}

export function send(options: RequestOptions, body: unknown): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const outgoing = request({ host: '127.0.0.1', ...options }, (incoming) => {
      const chunks: Buffer[] = [];
      incoming.on('error', reject);
      incoming.on('data', (chunk: Buffer) => chunks.push(chunk));
      incoming.on('end', () => {
        const { statusCode: status = 0, headers } = incoming;
        resolve({ status, headers, text: Buffer.concat(chunks).toString() });
      });
    });
    outgoing.on('error', reject);
    const raw = typeof body === 'string' || Buffer.isBuffer(body);
    if (body === undefined) return void outgoing.end();
    const sent = raw ? body : JSON.stringify(body);
    // Node.js does not announce the body of a GET or DELETE request by itself.
    const isFramed =
      outgoing.hasHeader('Content-Length') || outgoing.hasHeader('Transfer-Encoding');
    if (!isFramed && !outgoing.useChunkedEncodingByDefault)
      outgoing.setHeader('Content-Length', Buffer.byteLength(sent));
    return void outgoing.end(sent);
  });
}

/** Waits until a condition holds, checking once per event loop iteration. */
export async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setImmediate(resolve));
}

/** Collects everything that a socket receives until it closes. */
export async function received(socket: Socket): Promise<string> {
  const chunks: Buffer[] = [];
  socket.on('data', (chunk) => chunks.push(Buffer.from(chunk)));
  await new Promise((resolve) => {
    socket.once('close', resolve);
  });
  return Buffer.concat(chunks).toString();
}
