import { once } from 'node:events';
import * as http from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { problemOf } from '@rrmq/contract';
import { SimRandom } from '@rrmq/raft/testing';

export interface ProxyOptions {
  /** The proxy sends each request to a random one of these nodes, so followers forward some of them. */
  readonly urls: readonly string[];
  readonly seed: number;
  /** Probability that a publish request meets a fault. */
  readonly faultRate: number;
  /**
   * Whether to remove `sequence=wait`, which older nodes ignore. The first request then waits until a node has rejected a
   * later one, because random delays reorder nothing when a slow machine sends the requests far apart.
   */
  readonly dropsPreference?: boolean;
}

/** A lost response is listed twice, because it is the fault that can cause a duplicate. */
const FAULTS = [
  'lose-request',
  'lose-response',
  'lose-response',
  'deliver-late',
  'overloaded',
] as const;
const DELAY_MS_MAX = 12;
const LATE_MS_MAX = 150;
/** Ends the wait of the first request if the client does not pipeline. */
const HOLD_MS_MAX = 10_000;

interface Answer {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Buffer;
}

/** An HTTP proxy that delays each publish request by a random time, which reorders them, and injects faults. */
export class ReorderingProxy implements AsyncDisposable {
  readonly counts = { early: 0, overtaken: 0, gaps: 0, inFlightMax: 0 };
  readonly #options: ProxyOptions;
  readonly #random: SimRandom;
  readonly #agent = new http.Agent({ keepAlive: true });
  readonly #server: http.Server;
  readonly #serving = new Set<Promise<unknown>>();
  #arrivals = 0;
  #latestPassed = 0;
  #inFlight = 0;

  private constructor(options: ProxyOptions) {
    this.#options = options;
    this.#random = new SimRandom(options.seed);
    this.#server = http.createServer((request, response) => {
      const served = this.#serve(request, response)
        .catch(() => response.destroy())
        .finally(() => this.#serving.delete(served));
      this.#serving.add(served);
    });
  }

  static async start(options: ProxyOptions): Promise<ReorderingProxy> {
    const proxy = new ReorderingProxy(options);
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening');
    return proxy;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Resolves when every request has ended, including those that are delivered after the client gave up. */
  async drain(): Promise<void> {
    await Promise.all(this.#serving);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.close();
    this.#server.closeAllConnections();
    await this.drain();
    this.#agent.destroy();
  }

  async #serve(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const body = await buffer(request);
    const answer =
      request.method === 'POST'
        ? await this.#disturb(request, body, response)
        : await this.#pass(request, body);
    if (answer === undefined) response.destroy();
    else response.writeHead(answer.status, answer.headers).end(answer.body);
  }

  async #disturb(
    request: http.IncomingMessage,
    body: Buffer,
    response: http.ServerResponse,
  ): Promise<Answer | undefined> {
    const { counts } = this;
    const random = this.#random;
    const arrival = ++this.#arrivals;
    const isFaulty = random.chance(this.#options.faultRate);
    const fault = isFaulty ? FAULTS[random.between(0, FAULTS.length - 1)] : undefined;
    if (request.headers['prefer']?.includes('sequence=wait') === true) counts.early++;
    counts.inFlightMax = Math.max(counts.inFlightMax, ++this.#inFlight);
    response.once('close', () => this.#inFlight--);
    if (fault === 'deliver-late') response.destroy();
    await pause(random.between(0, fault === 'deliver-late' ? LATE_MS_MAX : DELAY_MS_MAX));
    if (arrival === 1 && this.#options.dropsPreference === true) {
      const deadline = performance.now() + HOLD_MS_MAX;
      while (counts.gaps === 0 && performance.now() < deadline) await pause(DELAY_MS_MAX);
    }
    if (fault === 'lose-request') return undefined;
    if (fault === 'overloaded') {
      const problem = problemOf(fault, 'The proxy is overloaded.');
      return { status: problem.status, headers: {}, body: Buffer.from(JSON.stringify(problem)) };
    }
    if (arrival < this.#latestPassed) counts.overtaken++;
    this.#latestPassed = Math.max(this.#latestPassed, arrival);
    const answer = await this.#pass(request, body);
    if (answer.body.includes('producer-sequence-gap')) counts.gaps++;
    return fault === undefined ? answer : undefined;
  }

  async #pass(
    { method, url: path, headers: given }: http.IncomingMessage,
    body: Buffer,
  ): Promise<Answer> {
    const { urls, dropsPreference } = this.#options;
    // Without this header, a follower forwards the request instead of redirecting the client past the proxy.
    const { 'rrmq-forward': _, ...headers } = given;
    if (dropsPreference === true) headers['prefer'] = 'return=minimal';
    const url = urls[this.#random.between(0, urls.length - 1)] ?? '';
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      const options = { method, path, headers, agent: this.#agent };
      http.request(url, options, resolve).on('error', reject).end(body);
    });
    const { 'rrmq-leader': __, ...kept } = response.headers;
    return { status: response.statusCode ?? 502, headers: kept, body: await buffer(response) };
  }
}
