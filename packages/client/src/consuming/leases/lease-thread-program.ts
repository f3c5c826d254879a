/**
 * The program of the lease thread, which extends leases while the main thread is blocked.
 *
 * Every consumer starts this program, so it uses `node:http` instead of the much larger `Transport`.
 * It cannot use `fetch`, which accepts no CA certificates and cannot address the topics `.` and `..`.
 */
import { writeSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import { adoptDefaultCertificates } from '../../platform/default-certificates.ts';
import { ProxyRouter } from '../../platform/proxy-router.ts';
import { checkServerIdentity } from '../../platform/server-identity.ts';
import {
  LeaseSlot,
  type SharedLeaseMemory,
  type ThreadData,
  type ThreadFailure,
  type ThreadMessage,
  type WatchedLeases,
  describeBlockTimeout,
} from './lease-thread-protocol.ts';

const REQUEST_TIMEOUT_MS = 2500;

/** Maximum number of tokens that the API accepts in one request. */
const TOKENS_MAX = 1000;

/** Maximum time to wait for one node before the next node is asked too. */
const PATIENCE_MS_MAX = 500;

/** Leases shorter than this leave no time for a slow first request. */
const SHORT_LEASE_MS = 5000;

/** The fraction of a lease after which a blocked main thread is relieved, and between two extensions. */
const EXTEND_SHARE = 0.3;

/** The fraction of a lease without an extension after which the thread warns. */
const ENDANGERED_SHARE = 0.6;

const { headers, logins, network, blocking, tokenLength } = workerData as ThreadData;
// Requests are rare, so each gets a new connection instead of one that a gateway may have forgotten.
const router = new ProxyRouter(network, { keepAlive: false });
const watched = new Map<number, LeaseWatch>();
let nodes: readonly string[] = [];
let hasShortLeases = false;

interface Request {
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

function startRequest(url: URL, options: http.RequestOptions): http.ClientRequest {
  const proxied = router.request(url, options);
  if (proxied !== undefined) return proxied;
  // The global agent may use a proxy, even if the client has `proxy: false`.
  if (url.protocol === 'http:') return http.request(url, { ...options, agent: new http.Agent() });
  const agent = new https.Agent({ ...network.tls, rejectUnauthorized: true, checkServerIdentity });
  return https.request(url, { ...options, agent });
}

/** Sends a request to one node. Rejects unless the response has status 200. */
function send(node: string, request: Request): Promise<void> {
  return new Promise((resolve, reject) => {
    const fail = ({ message, code }: NodeJS.ErrnoException): void =>
      reject(new Error(`The request to ${node} failed: ${message || code}`));
    const url = new URL(node);
    const login = logins.has(node) ? { authorization: logins.get(node) } : {};
    const outgoing = startRequest(url, {
      method: request.method,
      path: url.pathname.replace(/\/$/, '') + request.path,
      headers: { ...headers, ...login, ...request.headers },
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
    });
    outgoing.on('error', fail).on('response', (response) => {
      const { statusCode } = response;
      if (statusCode !== 200) reject(new Error(`${node} responded with status ${statusCode}.`));
      response.on('error', fail).on('end', resolve).resume();
    });
    outgoing.end(request.body);
  });
}

/**
 * Asks one node after another until one succeeds, and returns the reasons if none does. Extensions are
 * safe to repeat, so the next node is asked after `patienceMs`, while the earlier requests continue.
 */
async function sendToAny(request: Request, patienceMs: number): Promise<string | undefined> {
  const attempts: Promise<void>[] = [];
  let outcome = Promise.resolve<string | undefined>(undefined);
  for (const node of nodes) {
    const attempt = send(node, request);
    attempts.push(attempt);
    outcome = Promise.any(attempts).then(() => undefined, describeErrors);
    const success = outcome.then((reasons) => reasons === undefined);
    const end = attempt.then(
      () => true,
      () => false,
    );
    if (await Promise.race([end, success, sleep(patienceMs, false)])) return undefined;
  }
  return outcome;
}

const describeErrors = ({ errors }: { errors: Error[] }): string =>
  errors.map(({ message }) => message).join('\n');

function listTokens({ parts, spared, tokens }: SharedLeaseMemory, isSpared: boolean): string[] {
  const found: string[] = [];
  for (const [index, part] of parts.entries()) {
    if (part === LeaseSlot.free || (spared[index] === 1) !== isSpared) continue;
    const bytes = tokens.slice(index * tokenLength, (index + 1) * tokenLength);
    const text = Buffer.from(bytes).toString('latin1');
    found.push(part === LeaseSlot.alone ? text : `${text}.${part}`);
  }
  return found;
}

/** Measures for how long a counter in shared memory has kept its value. */
class CounterAge {
  readonly #counter: Int32Array;
  #value = 0;
  #changedMs = performance.now();

  constructor(counter: Int32Array) {
    this.#counter = counter;
  }

  measure(now: number): number {
    const value = Atomics.load(this.#counter, 0);
    if (value !== this.#value) this.#changedMs = now;
    this.#value = value;
    return now - this.#changedMs;
  }
}

/** Extends the leases of one consumer whenever its heartbeat stops. */
class LeaseWatch {
  readonly #leases: WatchedLeases;
  readonly #beatAge: CounterAge;
  readonly #callAge = new CounterAge(blocking.calls);
  readonly #timer: NodeJS.Timeout;
  #sentMs = -Infinity;
  #succeededMs = -Infinity;
  #hasReportedTimeout = false;

  constructor(leases: WatchedLeases) {
    this.#leases = leases;
    this.#beatAge = new CounterAge(leases.beats);
    this.#timer = setInterval(() => this.#check(), leases.leaseMs / 10);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #check(): void {
    const { leaseMs, extendForMs, blockedMsMax } = this.#leases;
    const now = performance.now();
    const blockedMs = this.#beatAge.measure(now);
    const frozenMs = Math.min(blockedMs, this.#callAge.measure(now));
    if (blockedMs < leaseMs * EXTEND_SHARE) this.#hasReportedTimeout = false;
    if (blockedMs < leaseMs * EXTEND_SHARE || blockedMs > extendForMs) return;
    // The timer of a job timeout cannot fire in a blocked process, so the lease must expire instead.
    if (frozenMs > Math.max(blockedMsMax, blocking.allowedMs[0] ?? 0))
      return this.#noteTimeout(Math.min(blockedMs, now - this.#sentMs));
    if (now - this.#sentMs < leaseMs * EXTEND_SHARE) return;
    this.#sentMs = now;
    // An earlier request may still be waiting for a stalled disk, which must not delay this one.
    for (const isSpared of [false, true]) void this.#extend(isSpared);
  }

  /** Marks the leases that are no longer extended, and reports them shortly before they expire. */
  #noteTimeout(unextendedMs: number): void {
    const { topic, leaseMs, jobTimeoutMs, parts, timedOut } = this.#leases;
    if (jobTimeoutMs === undefined || this.#hasReportedTimeout) return;
    const held = [...parts.keys()].filter((index) => parts[index] !== LeaseSlot.free);
    for (const index of held) timedOut[index] = 1;
    if (held.length === 0 || unextendedMs < leaseMs * ENDANGERED_SHARE) return;
    this.#hasReportedTimeout = true;
    const text = `The running jobs in topic ${JSON.stringify(topic)} are losing their leases, and may run again. ${describeBlockTimeout(jobTimeoutMs)}`;
    try {
      // An ordinary warning needs the main thread, which may never resume.
      writeSync(2, `[RRMQ_BLOCKED_TOO_LONG] RrmqWarning: ${text}\n`);
    } catch {
      // The standard error stream is closed or full.
    }
  }

  async #extend(isSpared: boolean): Promise<void> {
    const { path, leaseMs } = this.#leases;
    const tokens = listTokens(this.#leases, isSpared);
    const prefer = isSpared ? { prefer: 'fetch=ahead' } : {};
    for (let first = 0; first < tokens.length; first += TOKENS_MAX) {
      const body = JSON.stringify({ tokens: tokens.slice(first, first + TOKENS_MAX), leaseMs });
      const request = { method: 'POST', path, headers: prefer, body } as const;
      const reason = await sendToAny(request, Math.min(PATIENCE_MS_MAX, leaseMs / 10));
      if (reason === undefined) this.#succeededMs = performance.now();
      else this.#reportFailure(reason);
    }
  }

  /** Reports a failure only if no extension has succeeded for most of a lease. A single failure is harmless. */
  #reportFailure(reason: string): void {
    const now = performance.now();
    const unextendedMs = Math.min(this.#beatAge.measure(now), now - this.#succeededMs);
    if (unextendedMs >= this.#leases.leaseMs * ENDANGERED_SHARE)
      parentPort?.postMessage({ reason } satisfies ThreadFailure, []);
  }
}

function setNodes(urls: readonly string[]): void {
  const [first] = urls;
  // Warm up the HTTP stack now if the first extension has to be fast.
  if (hasShortLeases && nodes.length === 0 && first !== undefined)
    send(first, { method: 'GET', path: '/status' }).catch(() => undefined);
  nodes = urls;
}

parentPort?.on('message', (message: ThreadMessage) => {
  switch (message.kind) {
    case 'nodes':
      return setNodes(message.nodes);
    case 'trust':
      return adoptDefaultCertificates(message.certificates);
    case 'watch':
      hasShortLeases ||= message.leases.leaseMs < SHORT_LEASE_MS;
      return void watched.set(message.id, new LeaseWatch(message.leases));
    case 'forget':
      watched.get(message.id)?.stop();
      return void watched.delete(message.id);
    default:
      return message satisfies never;
  }
});
