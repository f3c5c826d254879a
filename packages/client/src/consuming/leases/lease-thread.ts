import { Worker } from 'node:worker_threads';
import { TOKEN_LENGTH } from '@rrmq/contract';
import { reasonOf } from '../../common/error.ts';
import type { RunPosition } from '../../messages/detached-bodies.ts';
import {
  areSameCertificates,
  getDefaultCertificates,
} from '../../platform/default-certificates.ts';
import { emitWarning } from '../../platform/runtime.ts';
import { BlockingMember, getBlockingMemory } from './blocking.ts';
import { readSource } from './lease-thread-program.source.ts';
import {
  LeaseSlot,
  type SharedLeaseMemory,
  type ThreadData,
  type ThreadFailure,
  type ThreadMessage,
  type WatchedLeases,
} from './lease-thread-protocol.ts';

/**
 * A table in shared memory that lists the deliveries being handled. The worker thread can read the table while a
 * handler blocks the main thread. Updates are on the hot path, so a slot's token is rewritten only if the new token is
 * different.
 */
export class SharedLeaseTable {
  shared: SharedLeaseMemory = {
    beats: new Int32Array(new SharedArrayBuffer(4)),
    parts: new Int32Array(),
    spared: new Uint8Array(),
    timedOut: new Uint8Array(),
    tokens: new Uint8Array(),
  };
  readonly #blocking: Pick<BlockingPort, 'setBusy'>;
  readonly #free: number[] = [];
  /** The token currently stored in each slot. */
  readonly #written: (string | undefined)[] = [];

  /** Creates a table with `size` slots. Deliveries that do not fit are not tracked. */
  constructor(size: number, blocking: Pick<BlockingPort, 'setBusy'>) {
    this.#blocking = blocking;
    this.grow(size);
  }

  /** Enlarges the table to `size` slots. This replaces `shared`, so the thread must watch the table again. */
  grow(size: number): void {
    const { beats, parts, spared, timedOut, tokens } = this.shared;
    if (size <= parts.length) return;
    this.shared = {
      beats,
      parts: new Int32Array(new SharedArrayBuffer(4 * size)).fill(LeaseSlot.free),
      spared: new Uint8Array(new SharedArrayBuffer(size)),
      timedOut: new Uint8Array(new SharedArrayBuffer(size)),
      tokens: new Uint8Array(new SharedArrayBuffer(size * TOKEN_LENGTH)),
    };
    this.shared.parts.set(parts);
    this.shared.spared.set(spared);
    this.shared.timedOut.set(timedOut);
    this.shared.tokens.set(tokens);
    for (let index = size - 1; index >= parts.length; index--) {
      this.#free.push(index);
      this.#written.push(undefined);
    }
  }

  beat(): void {
    Atomics.add(this.shared.beats, 0, 1);
  }

  /** Adds a delivery and returns its slot index, or -1 if the table is full. */
  add(token: string, at: RunPosition | undefined): number {
    this.beat();
    const index = this.#free.pop() ?? -1;
    if (index < 0) return index;
    this.#blocking.setBusy(true);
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

  /** Frees a slot. Returns whether the thread had stopped extending its lease because of a job timeout. */
  remove(index: number): boolean {
    if (index < 0) return false;
    const { parts, spared, timedOut } = this.shared;
    const hasTimedOut = timedOut[index] === 1;
    parts[index] = LeaseSlot.free;
    spared[index] = 0;
    timedOut[index] = 0;
    if (this.#free.push(index) === parts.length) this.#blocking.setBusy(false);
    return hasTimedOut;
  }
}

interface LeaseThreadOptions extends Omit<ThreadData, 'blocking' | 'tokenLength'> {
  /** Returns the known node URLs, leader first. Any node can forward an extend request to the leader. */
  readonly nodes: () => readonly string[];
}

/** What a consumer needs from the thread. A simulator has no thread, because its handlers never block. */
export type LeaseThreadPort = Pick<LeaseThread, keyof LeaseThread>;

export type BlockingPort = Pick<BlockingMember, keyof BlockingMember>;

/** The codes of the warnings that the process has emitted. Every client would fail alike. */
const warned = new Set<string>();

function warnOnce(text: string, code: string, detail: string): void {
  if (!warned.has(code)) emitWarning(text, code, detail);
  warned.add(code);
}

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
  #certificates: readonly string[] = [];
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

  /** Creates the record of a consumer's use of the event loop. `limitMs` is how long its handlers may block. */
  trackBlocking(limitMs: number, isTimed: boolean): BlockingPort {
    return new BlockingMember(limitMs, isTimed);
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

  /** Sends the node URLs and the trusted CAs to the thread if they have changed. Call this periodically. */
  updateNodes(): void {
    if (this.#worker === undefined) return;
    const nodes = this.#options.nodes();
    if (this.#usesTls(nodes)) this.#updateCertificates();
    const text = nodes.join();
    if (text === this.#nodes) return;
    this.#nodes = text;
    this.#post({ kind: 'nodes', nodes });
  }

  /** Returns whether a request needs certificates, which take several milliseconds to load. */
  #usesTls(nodes: readonly string[]): boolean {
    const proxy = this.#options.network.proxies?.http?.origin ?? '';
    return proxy.startsWith('https:') || nodes.some((url) => url.startsWith('https:'));
  }

  #updateCertificates(): void {
    const certificates = getDefaultCertificates();
    if (certificates === undefined || areSameCertificates(certificates, this.#certificates)) return;
    this.#certificates = certificates;
    this.#post({ kind: 'trust', certificates });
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
      // A separate file might be missing from a bundled application, and no compiler changes a string.
      // The thread has no `require` of its own if the runtime evaluates the string as an ES module.
      const code = `((require) => {${readSource()}\n})(process.getBuiltinModule);`;
      const workerData: ThreadData = {
        headers,
        logins,
        network,
        blocking: getBlockingMemory(),
        tokenLength: TOKEN_LENGTH,
      };
      // The application's preloaded modules must not run in the thread. Deno needs a permission to read the variables.
      const env = 'Deno' in globalThis ? {} : { ...process.env, NODE_OPTIONS: '' };
      this.#worker = new Worker(code, { eval: true, execArgv: [], env, workerData });
    } catch (error) {
      this.#fail(error);
      return;
    }
    const worker = this.#worker;
    worker.on('message', ({ reason }: ThreadFailure) => {
      const text =
        'The SDK could not extend its leases while the event loop was blocked, so the running jobs may run again. Correct the error below, or increase leaseMs.';
      warnOnce(text, 'RRMQ_LEASE_THREAD_FAILED', reason);
    });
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
    const isDenied = (error as NodeJS.ErrnoException | undefined)?.code === 'ERR_ACCESS_DENIED';
    const advice = isDenied
      ? 'Start Node.js with --allow-worker, or increase leaseMs.'
      : 'Correct the error below, or increase leaseMs.';
    const text = `The SDK cannot run the worker thread that extends leases. If a handler blocks the event loop for longer than its lease, its job runs again. ${advice}`;
    warnOnce(text, 'RRMQ_NO_LEASE_THREAD', reasonOf(error));
  }

  #post(message: ThreadMessage): void {
    this.#worker?.postMessage(message);
  }
}
