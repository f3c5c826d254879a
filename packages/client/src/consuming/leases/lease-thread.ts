import type { Agent, ClientRequest, RequestOptions } from 'node:http';
import { Worker } from 'node:worker_threads';
import { TOKEN_LENGTH } from '@rrmq/contract';
import { reasonOf } from '../../common/error.ts';
import type { RunPosition } from '../../messages/detached-bodies.ts';
import type { Network } from '../../platform/network.ts';
import { createProxyRouter } from '../../platform/proxy-router.ts';
import { emitWarning } from '../../platform/runtime.ts';
import { checkServerIdentity } from '../../platform/server-identity.ts';

/**
 * Special values in `SharedLeaseMemory.parts`. `free` marks an unused slot, and `alone` marks a delivery that has its
 * own lease token. Any other value is the delivery's index in a batch that shares a token.
 */
const LeaseSlot = { free: -2, alone: -1 } as const;

/** The shared memory of a `SharedLeaseTable`, which the worker thread reads. */
interface SharedLeaseMemory {
  /** Heartbeat counter, which keeps changing unless the main thread is blocked. */
  readonly beats: Int32Array;
  /** Counts the handlers of announced jobs, which can start one after another without a heartbeat. */
  readonly starts: Int32Array;
  readonly parts: Int32Array;
  /** Has 1 for each slot whose lease must stay marked as prefetched. */
  readonly spared: Uint8Array;
  /** Lease tokens, `TOKEN_LENGTH` bytes per slot. */
  readonly tokens: Uint8Array;
}

/**
 * A table in shared memory that lists the deliveries being handled. The worker thread can read the table while a
 * handler blocks the main thread. Updates are on the hot path, so a slot's token is rewritten only if the new token is
 * different.
 */
export class SharedLeaseTable {
  shared: SharedLeaseMemory = {
    beats: new Int32Array(new SharedArrayBuffer(4)),
    starts: new Int32Array(new SharedArrayBuffer(4)),
    parts: new Int32Array(),
    spared: new Uint8Array(),
    tokens: new Uint8Array(),
  };
  readonly #free: number[] = [];
  /** The token currently stored in each slot. */
  readonly #written: (string | undefined)[] = [];

  /** Creates a table with `size` slots. Deliveries that do not fit are not tracked. */
  constructor(size: number) {
    this.grow(size);
  }

  /** Enlarges the table to `size` slots. This replaces `shared`, so the thread must watch the table again. */
  grow(size: number): void {
    const { beats, starts, parts, spared, tokens } = this.shared;
    if (size <= parts.length) return;
    this.shared = {
      beats,
      starts,
      parts: new Int32Array(new SharedArrayBuffer(4 * size)).fill(LeaseSlot.free),
      spared: new Uint8Array(new SharedArrayBuffer(size)),
      tokens: new Uint8Array(new SharedArrayBuffer(size * TOKEN_LENGTH)),
    };
    this.shared.parts.set(parts);
    this.shared.spared.set(spared);
    this.shared.tokens.set(tokens);
    for (let index = size - 1; index >= parts.length; index--) {
      this.#free.push(index);
      this.#written.push(undefined);
    }
  }

  beat(): void {
    Atomics.add(this.shared.beats, 0, 1);
  }

  noteStart(): void {
    Atomics.add(this.shared.starts, 0, 1);
  }

  /** Adds a delivery and returns its slot index, or -1 if the table is full. */
  add(token: string, at: RunPosition | undefined): number {
    this.beat();
    const index = this.#free.pop() ?? -1;
    if (index < 0) return index;
    const text = at?.run ?? token;
    if (this.#written[index] !== text) {
      this.#written[index] = text;
      const { tokens } = this.shared;
      const start = index * TOKEN_LENGTH;
      for (let offset = 0; offset < TOKEN_LENGTH; offset++)
        tokens[start + offset] = text.charCodeAt(offset);
    }
    this.shared.parts[index] = at?.position ?? LeaseSlot.alone;
    return index;
  }

  spare(index: number): void {
    if (index >= 0) this.shared.spared[index] = 1;
  }

  remove(index: number): void {
    if (index < 0) return;
    this.shared.parts[index] = LeaseSlot.free;
    this.shared.spared[index] = 0;
    this.#free.push(index);
  }
}

/** One consumer's lease table and the settings for extending that consumer's leases. */
interface WatchedLeases extends SharedLeaseMemory {
  /** Percent-encoded path of the topic's extend endpoint. */
  readonly path: string;
  readonly leaseMs: number;
  /** How long the main thread may be blocked before the extensions stop. */
  readonly blockedMsMax: number;
  /** A similar limit, which counts again from the start of each handler. */
  readonly jobTimeoutMs?: number | undefined;
}

interface LeaseThreadOptions {
  /** Returns the known node URLs, leader first. Any node can forward an extend request to the leader. */
  readonly nodes: () => readonly string[];
  readonly headers: Readonly<Record<string, string>>;
  /** Basic `Authorization` header for each URL that has credentials. */
  readonly logins: ReadonlyMap<string, string>;
  readonly network: Network;
}

/** What a consumer needs from the thread. A simulator has no thread, because its handlers never block. */
export type LeaseThreadPort = Pick<LeaseThread, keyof LeaseThread>;

/** The `workerData` passed to the worker thread. */
interface ThreadData extends Pick<LeaseThreadOptions, 'headers' | 'logins' | 'network'> {
  readonly tokenLength: number;
  readonly part: typeof LeaseSlot;
}

/** A message from the main thread to the worker thread. */
type ThreadMessage =
  | { readonly kind: 'nodes'; readonly nodes: readonly string[] }
  | { readonly kind: 'watch'; readonly id: number; readonly leases: WatchedLeases }
  | { readonly kind: 'forget'; readonly id: number };

/** Whether the process has warned that the thread is unavailable. Every client would fail alike. */
let hasWarned = false;

/**
 * A worker thread that extends leases while a CPU-bound handler blocks the event loop. The thread starts when the first
 * consumer starts. If worker threads are unavailable, handlers must yield often enough for the main thread to extend
 * leases.
 */
export class LeaseThread {
  readonly #options: LeaseThreadOptions;
  /** Resolves when the thread is running or has failed to start. */
  #started = Promise.resolve();
  #worker: Worker | undefined;
  #isStopped = false;
  #nodes = '';
  #lastId = 0;
  #watched = 0;

  constructor(options: LeaseThreadOptions) {
    this.#options = options;
  }

  /**
   * Resolves when the thread is running or has failed to start. On a busy machine, starting the thread can take longer
   * than a short lease lasts.
   */
  get started(): Promise<void> {
    return this.#started;
  }

  /** The URLs of the nodes that the client knows. */
  get urls(): readonly string[] {
    return this.#options.nodes();
  }

  /** Extends the given leases whenever the main thread is blocked. Returns a function that stops the extensions. */
  watch(leases: WatchedLeases): () => void {
    this.#start();
    const id = ++this.#lastId;
    this.#watched++;
    this.#post({ kind: 'watch', id, leases });
    this.updateNodes();
    return () => {
      this.#watched--;
      this.#post({ kind: 'forget', id });
      this.#maybeEnd();
    };
  }

  /** If the node URLs have changed, sends the new URLs to the thread. Call this periodically. */
  updateNodes(): void {
    const nodes = this.#options.nodes();
    const text = nodes.join();
    if (text === this.#nodes || this.#worker === undefined) return;
    this.#nodes = text;
    this.#post({ kind: 'nodes', nodes });
  }

  /** Terminates the thread once no consumer is using it. */
  stop(): void {
    this.#isStopped = true;
    this.#maybeEnd();
  }

  #maybeEnd(): void {
    if (!this.#isStopped || this.#watched > 0) return;
    void this.#worker?.terminate();
    this.#worker = undefined;
  }

  #start(): void {
    if (this.#worker !== undefined || this.#isStopped) return;
    const { headers, logins, network } = this.#options;
    try {
      // Passing the code as a string works even if the application is bundled.
      const code = `(${keepLeases.toString()})(${createProxyRouter.toString()}, ${checkServerIdentity.toString()});`;
      const workerData: ThreadData = {
        headers,
        logins,
        network,
        tokenLength: TOKEN_LENGTH,
        part: LeaseSlot,
      };
      this.#worker = new Worker(code, { eval: true, execArgv: [], workerData });
    } catch (error) {
      this.#fail(error);
      return;
    }
    const worker = this.#worker;
    this.#started = new Promise((resolve) => {
      worker.on('online', () => {
        // The thread must not keep the process alive.
        worker.unref();
        resolve();
      });
      worker.on('exit', () => resolve());
    });
    worker.on('error', (error) => this.#fail(error));
  }

  #fail(error: unknown): void {
    this.#isStopped = true;
    this.#worker = undefined;
    if (hasWarned) return;
    hasWarned = true;
    const text =
      'The SDK cannot run the worker thread that extends leases. If a handler blocks the event loop for longer than its lease, its job runs again. Allow worker threads, for example with --allow-worker, or increase leaseMs.';
    emitWarning(text, 'RRMQ_NO_LEASE_THREAD', reasonOf(error));
  }

  #post(message: ThreadMessage): void {
    this.#worker?.postMessage(message);
  }
}

/**
 * The entry point of the worker thread. This function is serialized with `toString()`, so it can use only Node.js
 * built-in modules and nothing from this file. Its helpers are object methods rather than named functions. A bundler
 * would wrap named functions in calls to the bundler's runtime code, which does not exist in the thread.
 *
 * For the same reason, the thread cannot use `Transport`. It cannot use `fetch` either, which accepts no CA certificates
 * and cannot address the topics `.` and `..`.
 */
function keepLeases(
  createRouter: typeof createProxyRouter,
  checkIdentity: typeof checkServerIdentity,
): void {
  const threads = process.getBuiltinModule('node:worker_threads');
  const { headers, logins, network, tokenLength, part: kind } = threads.workerData as ThreadData;
  // Requests are rare, so each gets a new connection instead of one that a gateway may have forgotten.
  const router = network.proxies && createRouter(network, false, checkIdentity);
  const tls = { ...network.tls, checkServerIdentity: checkIdentity };
  const agents = new Map<object, Agent>();
  const watched = new Map<number, NodeJS.Timeout>();
  const [timeoutMs, tokensMax, shortMs, staggerMs] = [2500, 1000, 5000, 500];
  const extender = {
    nodes: [] as readonly string[],
    hasShort: false,

    requestDirectly(url: string, options: RequestOptions): ClientRequest {
      // Load the HTTP modules lazily, because they are rarely needed.
      const client = url.startsWith('https:')
        ? process.getBuiltinModule('node:https')
        : process.getBuiltinModule('node:http');
      // The global agent may use a proxy, even if the client has `proxy: false`.
      const agent = agents.get(client) ?? new client.Agent({ keepAlive: false, ...tls });
      agents.set(client, agent);
      return client.request(url, { ...options, agent });
    },

    /** Sends a POST, or a GET if there is no body. Returns whether the status was 200. */
    ask(url: string, path: string, body?: string, prefer?: object): Promise<boolean> {
      return new Promise((resolve) => {
        const method = body === undefined ? 'GET' : 'POST';
        const prefix = new URL(url).pathname.replace(/\/$/, '');
        const login = logins.has(url) ? { authorization: logins.get(url) } : {};
        const signal = AbortSignal.timeout(timeoutMs);
        const options = {
          method,
          path: prefix + path,
          headers: { ...headers, ...login, ...prefer },
          signal,
        };
        const request =
          router?.request(new URL(url), options) ?? extender.requestDirectly(url, options);
        request.on('error', () => resolve(false));
        request.on('response', (response) => {
          response.on('error', () => resolve(false));
          response.on('end', () => resolve(response.statusCode === 200)).resume();
        });
        request.end(body);
      });
    },

    /**
     * Asks one node after another until one succeeds. Extensions are safe to repeat, so the next node is asked after
     * `patienceMs`, while the earlier requests continue.
     */
    async askAny(path: string, body: string, patienceMs: number, prefer: object): Promise<void> {
      const timers = process.getBuiltinModule('node:timers/promises');
      const successes: Promise<boolean>[] = [];
      let succeeded = Promise.resolve(false);
      for (const url of extender.nodes) {
        const asked = extender.ask(url, path, body, prefer);
        successes.push(asked.then((isOk) => isOk || Promise.reject(new Error(`${url} failed.`))));
        succeeded = Promise.any(successes).catch(() => false);
        if (await Promise.race([asked, succeeded, timers.setTimeout(patienceMs, false)])) return;
      }
      await succeeded;
    },

    tokensOf({ parts, spared, tokens }: SharedLeaseMemory, isSpared: boolean): string[] {
      const found: string[] = [];
      for (const [index, part] of parts.entries()) {
        if (part === kind.free || (spared[index] === 1) !== isSpared) continue;
        const bytes = tokens.slice(index * tokenLength, (index + 1) * tokenLength);
        const text = Buffer.from(bytes).toString('latin1');
        found.push(part === kind.alone ? text : `${text}.${part}`);
      }
      return found;
    },

    async extend(leases: WatchedLeases, isSpared: boolean): Promise<void> {
      const { path, leaseMs } = leases;
      const tokens = extender.tokensOf(leases, isSpared);
      const prefer = isSpared ? { prefer: 'fetch=ahead' } : {};
      for (let first = 0; first < tokens.length; first += tokensMax) {
        const body = JSON.stringify({ tokens: tokens.slice(first, first + tokensMax), leaseMs });
        await extender.askAny(path, body, Math.min(staggerMs, leaseMs / 10), prefer);
      }
    },

    watch(leases: WatchedLeases): NodeJS.Timeout {
      const { beats, starts, leaseMs, blockedMsMax, jobTimeoutMs = Infinity } = leases;
      extender.hasShort ||= leaseMs < shortMs;
      let [beat, blockedSinceMs, extendedMs] = [0, performance.now(), -Infinity];
      let [start, startedMs] = [0, -Infinity];
      return setInterval(() => {
        const now = performance.now();
        const last = Atomics.load(beats, 0);
        if (last !== beat) [beat, blockedSinceMs] = [last, now];
        const lastStart = Atomics.load(starts, 0);
        if (lastStart !== start) [start, startedMs] = [lastStart, now];
        const blockedMs = now - blockedSinceMs;
        // The timer of a job timeout cannot fire in a blocked process, so the lease must expire instead.
        if (Math.min(blockedMs, now - startedMs) > jobTimeoutMs) return;
        if (blockedMs < leaseMs * 0.3 || blockedMs > blockedMsMax) return;
        if (now - extendedMs < leaseMs * 0.3) return;
        extendedMs = now;
        // An earlier request may still be waiting for a stalled disk, which must not delay this one.
        for (const isSpared of [false, true]) void extender.extend(leases, isSpared);
      }, leaseMs / 10);
    },
  };

  threads.parentPort?.on('message', (message: ThreadMessage) => {
    if (message.kind === 'nodes') {
      const [first] = message.nodes;
      // Short leases leave no time for a slow first request, so warm up the HTTP stack now.
      const isFirst = extender.nodes.length === 0 && first !== undefined;
      if (isFirst && extender.hasShort) void extender.ask(first, '/status');
      extender.nodes = message.nodes;
    } else if (message.kind === 'watch') watched.set(message.id, extender.watch(message.leases));
    else clearInterval(watched.get(message.id));
  });
}
