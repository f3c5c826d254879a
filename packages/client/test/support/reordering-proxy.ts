import type { IncomingHttpHeaders } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { problemOf } from '@rrmq/contract/internal';
import { SimRandom } from '@rrmq/raft/testing';
import { type Exchange, TestProxy } from '@rrmq/test-support/test-proxy';

export interface ProxyOptions {
  /** The proxy sends each request to a random one of these nodes, so followers forward some of them. */
  readonly urls: readonly string[];
  readonly seed: number;
  /** Probability that a publish request meets a fault. */
  readonly faultRate: number;
  /** Whether to remove `sequence=wait`. Nodes then reject a request that arrives early. */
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
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

/** Delays each publish request by a random time, which reorders them, and injects faults. */
export class ReorderingProxy extends TestProxy {
  readonly counts = { early: 0, overtaken: 0, gaps: 0, inFlightMax: 0 };
  readonly #options: ProxyOptions;
  readonly #random: SimRandom;
  readonly #serving = new Set<Promise<unknown>>();
  #arrivals = 0;
  #latestPassed = 0;
  #inFlight = 0;

  constructor(options: ProxyOptions) {
    super(options.urls[0] ?? '');
    this.#options = options;
    this.#random = new SimRandom(options.seed);
    this.intercept = (exchange) => {
      const served = this.#serve(exchange).finally(() => this.#serving.delete(served));
      this.#serving.add(served);
      return served;
    };
  }

  /** Resolves when every request has ended, including those that are delivered after the client gave up. */
  async drain(): Promise<void> {
    await Promise.allSettled(this.#serving);
  }

  async #serve(exchange: Exchange): Promise<void> {
    const { method, response } = exchange;
    const answer = await (method === 'POST' ? this.#disturb(exchange) : this.#pass(exchange));
    if (answer === undefined) response.destroy();
    else response.writeHead(answer.status, answer.headers).end(answer.body);
  }

  async #disturb(exchange: Exchange): Promise<Answer | undefined> {
    const { headers, response } = exchange;
    const { counts } = this;
    const random = this.#random;
    const arrival = ++this.#arrivals;
    const isFaulty = random.chance(this.#options.faultRate);
    const fault = isFaulty ? FAULTS[random.between(0, FAULTS.length - 1)] : undefined;
    if (headers['prefer']?.includes('sequence=wait') === true) counts.early++;
    counts.inFlightMax = Math.max(counts.inFlightMax, ++this.#inFlight);
    response.once('close', () => this.#inFlight--);
    if (fault === 'deliver-late') response.destroy();
    await pause(random.between(0, fault === 'deliver-late' ? LATE_MS_MAX : DELAY_MS_MAX));
    if (arrival === 1) await this.#waitUntilOvertaken();
    if (fault === 'lose-request') return undefined;
    if (fault === 'overloaded') {
      const problem = problemOf(fault, 'The proxy is overloaded.');
      return { status: problem.status, headers: {}, body: Buffer.from(JSON.stringify(problem)) };
    }
    if (arrival < this.#latestPassed) counts.overtaken++;
    this.#latestPassed = Math.max(this.#latestPassed, arrival);
    const answer = await this.#pass(exchange);
    if (answer.body.includes('producer-sequence-gap')) counts.gaps++;
    return fault === undefined ? answer : undefined;
  }

  /** Holds the first request, because random delays reorder nothing when a slow machine sends requests far apart. */
  async #waitUntilOvertaken(): Promise<void> {
    const isOvertaken = (): boolean =>
      (this.#options.dropsPreference === true ? this.counts.gaps : this.#latestPassed) > 0;
    const deadline = performance.now() + HOLD_MS_MAX;
    while (!isOvertaken() && performance.now() < deadline) await pause(DELAY_MS_MAX);
  }

  async #pass({ headers: given, forward }: Exchange): Promise<Answer> {
    const { urls, dropsPreference } = this.#options;
    // Without this header, a follower forwards the request instead of redirecting the client past the proxy.
    const { 'rrmq-forward': _, ...headers } = given;
    if (dropsPreference === true) headers['prefer'] = 'return=minimal';
    const target = urls[this.#random.between(0, urls.length - 1)] ?? '';
    const response = await forward({ target, headers, outlivesClient: true });
    const { 'rrmq-leader': __, ...kept } = response.headers;
    return { status: response.statusCode ?? 502, headers: kept, body: await buffer(response) };
  }
}
