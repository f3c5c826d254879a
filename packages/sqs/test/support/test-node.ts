import { mkdtemp, rm } from 'node:fs/promises';
import { Agent, type IncomingHttpHeaders, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { type HttpServer, type HttpServerOptions, createHttpServer } from '@rrmq/http-server';
import {
  type Command,
  MemoryStoreHost,
  QueueMachine,
  type QueueResult,
  encodeCommand,
} from '@rrmq/queue';
import { DueWorkRunner, VersionRaiser, createServingGroup } from '@rrmq/queue/internal';
import {
  NodeDisk,
  NodeNetwork,
  NodePeerAuth,
  NodeRandom,
  NodeTimers,
  RaftNode,
  newInstanceId,
  nodeId,
} from '@rrmq/raft';
import { awsDialect } from '@rrmq/sqs';
import { pino } from 'pino';

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
  /** The AWS error code in either protocol, or `undefined` after a success. */
  readonly code: string | undefined;
}

type Headers = Readonly<Record<string, string>>;

export const JSON_TYPE = 'application/x-amz-json-1.0';
export const FORM_TYPE = 'application/x-www-form-urlencoded';

/** Waits until a condition holds, checking once per event loop iteration. */
export async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await setImmediate();
}

/** A clock that stands still until a test moves it. */
class TestClock {
  readonly #startMs = Date.now();
  readonly #alarms = new Set<() => void>();
  #elapsedMs = 0;

  monotonicMs = (): number => this.#elapsedMs;
  wallMs = (): number => this.#startMs + this.#elapsedMs;

  /** Sets a timer that `move` fires early. */
  after(delayMs: number, callback: () => void): () => void {
    const cancel = (): void => {
      clearTimeout(timer);
      this.#alarms.delete(fire);
    };
    const fire = (): void => {
      cancel();
      callback();
    };
    const timer = setTimeout(fire, delayMs);
    this.#alarms.add(fire);
    return cancel;
  }

  move(ms: number): void {
    this.#elapsedMs += ms;
    for (const fire of Array.from(this.#alarms)) if (this.#alarms.has(fire)) fire();
  }
}

interface Parts {
  readonly node: RaftNode<QueueResult>;
  readonly queue: QueueMachine;
  readonly server: HttpServer;
  readonly clock: TestClock;
  readonly port: number;
  readonly stop: () => Promise<void>;
}

/** A one-node cluster with real Raft, the real state machine and the real HTTP server. Its clock is frozen. */
export class TestNode implements AsyncDisposable {
  readonly queue: QueueMachine;
  readonly server: HttpServer;
  readonly port: number;
  /** The endpoint, such as `http://127.0.0.1:41234`. */
  readonly url: string;
  readonly #parts: Parts;
  readonly #agent = new Agent({ keepAlive: true });

  constructor(parts: Parts) {
    this.#parts = parts;
    ({ queue: this.queue, server: this.server, port: this.port } = parts);
    this.url = `http://127.0.0.1:${parts.port}`;
  }

  /** The queue's current time, in ms since the Unix epoch. */
  get nowMs(): number {
    return this.#parts.clock.wallMs();
  }

  /** Moves the queue's clock, and waits until leases, delays and retention have caught up. Long polls use real time. */
  async advance(ms: number): Promise<void> {
    const { clock, node, queue } = this.#parts;
    clock.move(ms);
    await until(() => {
      clock.move(0);
      return (queue.nextDue() ?? Infinity) > (node.logTime() ?? 0);
    });
  }

  /** Applies a command directly, to create a state that only an earlier release could write. */
  async propose(command: Command): Promise<void> {
    await new Promise((resolve) => {
      this.#parts.node.propose(encodeCommand(command), resolve);
    });
  }

  /** Calls an SQS action with the JSON protocol, and returns its result. Throws if the action fails. */
  async sqs<Result = Record<string, unknown>>(action: string, input: object = {}): Promise<Result> {
    const { status, text } = await this.json(action, input);
    if (status !== 200) throw new Error(`${action} failed with ${status}: ${text}`);
    return JSON.parse(text) as Result;
  }

  json(action: string, input: object = {}, headers: Headers = {}): Promise<Answer> {
    const head = { 'Content-Type': JSON_TYPE, 'X-Amz-Target': `AmazonSQS.${action}`, ...headers };
    return this.send('POST', '/', JSON.stringify(input), head);
  }

  /** Calls an action with the Query protocol. SNS actions that share a name with SQS need `Version` in `fields`. */
  query(action: string, fields: Headers = {}, path = '/', headers: Headers = {}): Promise<Answer> {
    const body = new URLSearchParams({ Action: action, ...fields }).toString();
    return this.send('POST', path, body, { 'Content-Type': FORM_TYPE, ...headers });
  }

  /** Sends a request to `/v1`, and returns the response body. Throws if the request fails. */
  async v1<Result = Record<string, unknown>>(
    method: string,
    path: string,
    body?: object,
    headers: Headers = {},
  ): Promise<Result> {
    const type = body === undefined ? {} : { 'Content-Type': 'application/json' };
    const head = { ...type, ...headers };
    const { status, text } = await this.send(method, `/v1${path}`, JSON.stringify(body), head);
    if (status >= 300) throw new Error(`${method} ${path} failed with ${status}: ${text}`);
    return JSON.parse(text === '' ? '{}' : text) as Result;
  }

  send(method: string, path: string, body?: string | Buffer, headers?: Headers): Promise<Answer> {
    const options = { host: '127.0.0.1', port: this.port, method, path, agent: this.#agent };
    return new Promise((resolve, reject) => {
      const outgoing = request({ ...options, headers: { ...headers } }, (incoming) => {
        const chunks: Buffer[] = [];
        incoming.on('error', reject).on('data', (chunk: Buffer) => chunks.push(chunk));
        incoming.on('end', () => {
          const text = Buffer.concat(chunks).toString();
          const status = incoming.statusCode ?? 0;
          const inHeader = incoming.headers['x-amzn-query-error']?.toString().split(';')[0];
          const code = status === 200 ? undefined : (inHeader ?? elements(text, 'Code')[0]);
          resolve({ status, headers: incoming.headers, text, code });
        });
      });
      outgoing.on('error', reject).end(body);
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#agent.destroy();
    await this.#parts.stop();
  }
}

const ENTITIES: Headers = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

/** Returns the unescaped text of each XML element that has this name and contains only text. */
export function elements(xml: string, name: string): string[] {
  return Array.from(xml.matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, 'g')), ([, text = '']) =>
    text.replaceAll(
      /&#?(\w+);/g,
      (_, entity: string) => ENTITIES[entity] ?? String.fromCodePoint(Number(`0${entity}`)),
    ),
  );
}

interface VersionOptions {
  /** Serves at an older version, which stands in for a cluster that lacks the newest features. */
  readonly heldVersion?: number;
  /** Leaves the new cluster below the version floor, until the test raises the version. */
  readonly isBelowFloor?: boolean;
}

/** Starts a node, and waits until it has reached its version. */
export async function startNode(
  options: Partial<HttpServerOptions> & VersionOptions = {},
): Promise<TestNode> {
  const directory = await mkdtemp(join(tmpdir(), 'rrmq-sqs-'));
  const [clock, timers, random] = [new TestClock(), new NodeTimers(), new NodeRandom()];
  const [id, network] = [nodeId(1), new NodeNetwork()];
  const { heldVersion, isBelowFloor = false } = options;
  const queue = new QueueMachine({
    host: new MemoryStoreHost(),
    ...(heldVersion !== undefined && { servedVersionMin: heldVersion }),
  });
  const address = { ip: '127.0.0.1', port: 1, internalPort: 1 };
  const node = await RaftNode.open({
    directory,
    create: {
      nodeId: id,
      clusterId: newInstanceId(random),
      members: [{ id, address }],
      storedWins: true,
    },
    address,
    machine: queue,
    auth: new NodePeerAuth(undefined),
    ports: { disk: new NodeDisk(), network, clock, timers, random },
    ballastBytes: 0,
    segmentBytes: { first: 4_194_304, later: 4_194_304 },
    heldVersion,
    onEvent: () => undefined,
    onFailure: (error) => {
      throw error;
    },
  });
  const group = createServingGroup(node, queue, timers);
  const tasks = [
    ...(isBelowFloor ? [] : [new VersionRaiser({ group: node, admin: node.admin, queue, timers })]),
    new DueWorkRunner({ group, queue, timers: clock }),
  ];
  for (const task of tasks) task.start();
  const server = createHttpServer({
    group,
    admin: node.admin,
    queue,
    node: { version: 'test', ...node.identity },
    log: pino({ level: 'error' }),
    loadAws: async () => awsDialect,
    ...options,
    limits: { farewellMs: 0, ...options.limits },
  });
  const { port } = await server.external.listen(0, '127.0.0.1');
  await until(() =>
    isBelowFloor ? node.status().ready : queue.version >= (heldVersion ?? queue.supportedVersion),
  );
  const stop = async (): Promise<void> => {
    await server.stop();
    for (const task of tasks) task.stop();
    await node.stop();
    network.close();
    await rm(directory, { recursive: true, force: true });
  };
  return new TestNode({ node, queue, server, clock, port, stop });
}
