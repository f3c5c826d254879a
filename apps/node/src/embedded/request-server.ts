// Runs in the worker thread, and serves the requests of `NodeThread`.
import { type MessagePort, parentPort } from 'node:worker_threads';
import { assert } from '@rrmq/raft/internal';
import type { RunningNode } from '../compose.ts';
import { standardOutput } from '../process/output.ts';
import { problemOf, startEmbeddedNode } from './embedded-node.ts';
import type {
  Activity,
  Assignment,
  ClientQuery,
  FromNode,
  NodeOptions,
  Request,
  ToNode,
} from './protocol.ts';
import { QueueClock } from './queue-clock.ts';
import { TimeTravel } from './time-travel.ts';

/** How long a thread waits for another queue. Tests that are further apart gain little from it. */
const SPARE_MS = 5_000;

/** Serves one queue after another. */
export function serveRequests(saveCodeCache: () => Promise<void>): void {
  const parent = parentPort;
  assert(parent !== null, 'an embedded node must run in a worker thread');
  let current: MessagePort | undefined;
  let saving: Promise<void> | undefined;
  // The caller ends the thread, because only the caller knows whether a queue is on its way.
  const expiry = setTimeout(() => {
    if (current === undefined) parent.postMessage('unused', []);
  }, SPARE_MS);
  parent.on('message', ({ port, environment }: Assignment) => {
    current = port;
    for (const name of Object.keys(process.env)) Reflect.deleteProperty(process.env, name);
    Object.assign(process.env, environment);
    port.on('close', () => {
      if (current === port) current = undefined;
      expiry.refresh();
    });
    new RequestServer(port, () => (saving ??= saveCodeCache())).listen();
  });
}

interface Started {
  readonly running: RunningNode;
  readonly clock: QueueClock;
  readonly travel: TimeTravel;
}

class RequestServer {
  readonly #port: MessagePort;
  readonly #saveCodeCache: () => Promise<void>;
  /** Callbacks for the pings that are in flight, by ID. */
  readonly #pings = new Map<number, (activities: readonly Activity[]) => void>();
  #lastPingId = 0;
  #started: Started | undefined;
  #dataDir: string | undefined;

  constructor(port: MessagePort, saveCodeCache: () => Promise<void>) {
    this.#port = port;
    this.#saveCodeCache = saveCodeCache;
  }

  listen(): void {
    this.#port.on('message', (message: ToNode) => {
      if (message.kind === 'pong') this.#pings.get(message.id)?.(message.activities);
      else void this.#respond(message.id, message.request);
    });
  }

  async #respond(id: number, request: Request): Promise<void> {
    try {
      this.#send({ kind: 'done', id, value: await this.#serve(request) });
    } catch (error) {
      this.#send({ kind: 'rejected', id, problem: problemOf(error, this.#dataDir) });
    }
  }

  async #serve(request: Request): Promise<number> {
    if (request.kind === 'start') return this.#start(request.options);
    assert(this.#started !== undefined, 'the first request must start the node');
    const { running, clock, travel } = this.#started;
    if (request.kind === 'advance') await travel.advance(request);
    else if (request.kind === 'idle') await travel.idle(request);
    else if (request.kind === 'close') {
      travel.stop();
      await running.stop();
      await this.#saveCodeCache();
      standardOutput.end();
    }
    return clock.wallMs();
  }

  async #start(options: NodeOptions): Promise<number> {
    this.#dataDir = options.dataDir;
    const clock = new QueueClock(options.frozenAtMs);
    const running = await startEmbeddedNode(options, clock, (error) =>
      this.#send({ kind: 'failed', problem: problemOf(error, this.#dataDir) }),
    );
    const travel = new TimeTravel(running, clock, (query) => this.#ping(query));
    this.#started = { running, clock, travel };
    return running.address.port;
  }

  async #ping(query: ClientQuery): Promise<readonly Activity[]> {
    const id = ++this.#lastPingId;
    this.#send({ kind: 'ping', id, query });
    const activities = await new Promise<readonly Activity[]>((resolve) =>
      this.#pings.set(id, resolve),
    );
    this.#pings.delete(id);
    return activities;
  }

  #send(message: FromNode): void {
    this.#port.postMessage(message, []);
  }
}
