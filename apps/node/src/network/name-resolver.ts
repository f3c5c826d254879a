import { type ChildProcess, spawn } from 'node:child_process';
import { type LookupAddress, getDefaultResultOrder, lookup as lookUpHere } from 'node:dns';
import { type LookupFunction, isIP } from 'node:net';
import { DnsCache, type DnsResult, lookupError } from '@rrmq/contract/system';
import { findOwnExecutable } from '../process/own-executable.ts';

/** How long a cached result is fresh. A stale result is still used while a new lookup runs in the background. */
const FRESH_MS = 2_000;

/**
 * Idle time after which the resolver process is stopped. It is longer than the delay between attempts to reconnect to
 * an unreachable node, so the process is not restarted for each attempt.
 */
const IDLE_MS = 60_000;

/**
 * Maximum number of callers waiting for one name. Connection attempts can time out and retry long before a slow lookup
 * finishes, so callers would otherwise pile up.
 */
const WAITING_MAX = 1_000;

/**
 * Source code of the resolver process. It ignores signals sent to the process group and exits when its parent does. It
 * exits with SIGKILL because a pending lookup cannot be canceled.
 */
const PROGRAM = `
process.title = 'rrmq-node: DNS resolver';
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => {});
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
const dns = require('node:dns');
process.on('message', (name) =>
  dns.lookup(name, { all: true, hints: dns.ADDRCONFIG }, (error, addresses) =>
    process.send({ name, code: error?.code, errno: error?.errno, addresses })));
`;

/**
 * Thread pool size of the resolver process. Node.js uses at most half of the pool for lookups, so up to 32 lookups can
 * hang at the same time.
 */
const THREADS = '64';

interface LookupResult {
  readonly name: string;
  readonly code?: string | undefined;
  readonly errno?: number | undefined;
  readonly addresses?: LookupAddress[] | undefined;
}

/**
 * Resolves host names in a child process. In-process lookups would compete with file I/O for threads, queue behind
 * lookups that hang, and keep the process from exiting. Results are cached.
 */
export class NameResolver {
  /** A `lookup` function for `net.connect` and `http.request`. */
  readonly lookup: LookupFunction;
  /**
   * Works like `lookup`, but never uses the cache. It is for rare requests to other services, whose
   * last known address may belong to another host by now.
   */
  readonly lookupUncached: LookupFunction;
  readonly #cache: DnsCache;
  readonly #pending = new Map<string, (found: DnsResult) => void>();
  #process: ChildProcess | undefined;
  #idleTimer: NodeJS.Timeout | undefined;

  constructor({ freshMs = FRESH_MS } = {}) {
    this.#cache = new DnsCache({
      freshMs,
      waitingMax: WAITING_MAX,
      resolve: (name, done) => {
        this.#pending.set(name, done);
        this.#startLookup(name);
      },
      defer: queueMicrotask,
      now: () => performance.now(),
    });
    this.lookup = this.#cache.toLookup();
    this.lookupUncached = this.#cache.toLookup(false);
  }

  /** Resolves `name` to its first address. Rejects with the same errors as `dns.lookup`. */
  async addressOf(name: string): Promise<string> {
    const [first] = await this.addressesOf(name);
    if (first === undefined) throw lookupError(name);
    return first;
  }

  /** Resolves `name` to all of its addresses. Rejects with the same errors as `dns.lookup`. */
  async addressesOf(name: string): Promise<string[]> {
    if (isIP(name) !== 0) return [name];
    return new Promise((resolve, reject) => {
      this.#cache.find(name, (found) => {
        if (found instanceof Error) reject(found);
        else resolve(found.map(({ address }) => address));
      });
    });
  }

  /** Kills the resolver process, even if lookups are pending. */
  [Symbol.dispose](): void {
    clearTimeout(this.#idleTimer);
    this.#process?.kill('SIGKILL');
    this.#process = undefined;
  }

  #startLookup(name: string): void {
    // `localhost` comes from the hosts file, so this lookup cannot hang.
    if (name === 'localhost') return this.#lookUpInProcess(name);
    clearTimeout(this.#idleTimer);
    this.#process ??= this.#start();
    if (!this.#process.connected) return this.#lookUpInProcess(name);
    this.#process.ref();
    this.#process.channel?.ref();
    // Ignore send errors. When the child exits, pending lookups are retried in this process.
    this.#process.send(name, () => undefined);
    return undefined;
  }

  #start(): ChildProcess {
    const child = spawn(
      findOwnExecutable(),
      [`--dns-result-order=${getDefaultResultOrder()}`, '--eval', PROGRAM],
      {
        stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
        windowsHide: true, // A node without a console would otherwise open a window.
        env: {
          ...process.env,
          NODE_OPTIONS: '',
          NODE_EXTRA_CA_CERTS: '',
          UV_THREADPOOL_SIZE: THREADS,
        },
      },
    );
    const onExit = (): void => {
      if (this.#process !== child) return;
      this.#process = undefined;
      for (const name of this.#pending.keys()) this.#lookUpInProcess(name);
    };
    child.on('message', (result) => this.#handleResult(result as LookupResult));
    return child.on('error', onExit).on('exit', onExit);
  }

  /** Resolves a name in this process instead of the resolver process. */
  #lookUpInProcess(name: string): void {
    lookUpHere(name, { all: true }, (error, addresses) => {
      if (error === null) this.#handleResult({ name, addresses });
      else this.#handleResult({ name, code: error.code, errno: error.errno });
    });
  }

  #handleResult({ name, addresses, code, errno }: LookupResult): void {
    const done = this.#pending.get(name);
    this.#pending.delete(name);
    if (this.#pending.size === 0) this.#enterIdle();
    done?.(addresses ?? lookupError(name, code, errno));
  }

  #enterIdle(): void {
    this.#process?.unref();
    this.#process?.channel?.unref();
    this.#idleTimer = setTimeout(() => this[Symbol.dispose](), IDLE_MS).unref();
  }
}

/** The resolver shared by the whole process. */
export const resolver = new NameResolver();
