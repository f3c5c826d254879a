import type { NodeStatus } from '@rrmq/contract';
import { BackupClient } from './backup.ts';
import { ApiCaller } from './calls/api-caller.ts';
import type { CallScope } from './calls/call-scope.ts';
import { LeaderLocator } from './calls/leader-locator.ts';
import { RetryingCaller } from './calls/retrying-caller.ts';
import { StreamTransport } from './calls/stream-transport.ts';
import { explainHangUp } from './calls/tls-errors.ts';
import { Transport } from './calls/transport.ts';
import { ClusterClient } from './cluster.ts';
import { LeaseThread } from './consuming/lease-thread.ts';
import { RrmqError } from './error.ts';
import {
  type CallOptions,
  type ConnectOptions,
  type Settings,
  parseOptions,
  parseUrls,
} from './options.ts';
import { Publishing } from './publishing/publishing.ts';
import { SchedulesClient } from './schedules.ts';
import { TokensClient } from './tokens.ts';
import { Topic, type TopicParts } from './topic.ts';
import { TopicsClient } from './topics.ts';

/** What one node said of itself, or why it said nothing. */
export type NodeReport =
  | ({ readonly url: string; readonly reachable: true; readonly latencyMs: number } & NodeStatus)
  | { readonly url: string; readonly reachable: false; readonly error: RrmqError };

/**
 * A client of one cluster. It finds the leader, follows it when it changes, and repeats what failed as long
 * as that is safe and the call's time lasts. Every method rejects with an `RrmqError` (or a `RangeError` for a
 * `timeoutMs` out of range). To be made by `connect`.
 */
export class RrmqClient {
  /** Creates, shows and changes topics. */
  readonly topics: TopicsClient;
  /** Messages that are published at times to come. */
  readonly schedules: SchedulesClient;
  /** Client tokens, which say who may call. */
  readonly tokens: TokensClient;
  /** The cluster's members and its leader. */
  readonly cluster: ClusterClient;
  /** All topics and messages as one stream. */
  readonly backup: BackupClient;
  readonly #urls: readonly string[];
  readonly #transport: Transport;
  readonly #api: ApiCaller;
  readonly #parts: TopicParts;
  #hasMet = false;

  constructor(urls: readonly string[], settings: Settings) {
    this.#urls = urls;
    this.#transport = new Transport(settings);
    const leaders = new LeaderLocator(urls, (url, timeoutMs) => this.#probe(url, timeoutMs));
    const caller = new RetryingCaller(this.#transport, leaders, settings);
    const api = new ApiCaller(caller, settings);
    this.#api = api;
    const requestsMax = settings.ordered ? 1 : settings.maxConcurrentPublishes;
    const publishing = new Publishing({ api, requestsMax, traceContext: settings.traceContext });
    const thread = new LeaseThread({
      nodes: () => leaders.nodes,
      headers: { 'content-type': 'application/json', ...api.credentialsFor('extend') },
      logins: settings.logins,
      ca: settings.ca?.toString(),
    });
    const consumers = new Set<AsyncDisposable>();
    const meetMembers = (): void => void this.#meetMembers(leaders);
    this.#parts = { api, publishing, consumers, thread, meetMembers };
    this.topics = new TopicsClient(api);
    this.schedules = new SchedulesClient(api);
    this.tokens = new TokensClient(api);
    const streams = new StreamTransport(settings);
    this.cluster = new ClusterClient({ api, leaders, streams });
    this.backup = new BackupClient({ api, caller, streams });
  }

  /** The messages of one topic, which need not exist yet. Handles are cheap, and share all that is under way. */
  topic<Body = unknown>(name: string): Topic<Body> {
    return new Topic<Body>(name, this.#parts);
  }

  /**
   * Takes a topic's first message, or `undefined` when it has none. At most once: a try with an unknown
   * outcome is never repeated, the call rejects with outcome `unknown`, and the message may be gone.
   */
  async pop<Body = unknown>(topic: string, options: CallOptions = {}): Promise<Body | undefined> {
    try {
      const body = await this.#api.pop(topic, options);
      // The caller named the type, and vouches for it.
      return body.message as Body;
    } catch (error) {
      if (error instanceof RrmqError && error.code === 'no-message') return undefined;
      throw error;
    }
  }

  /** Asks every URL given to `connect` once; a node that does not answer is part of the result. */
  async status(options: CallOptions = {}): Promise<NodeReport[]> {
    return this.#api.pending.run(options, (scope) =>
      Promise.all(this.#urls.map((url) => this.#report(url, scope))),
    );
  }

  /** Stops all consumers, takes no more calls, waits until those under way are settled, and closes the connections. */
  async close(): Promise<void> {
    await Promise.all(
      [...this.#parts.consumers].map((consumer) => consumer[Symbol.asyncDispose]()),
    );
    await this.#api.pending.close();
    this.#transport.destroy();
    this.#parts.thread.stop();
  }

  /** Calls `close`, for `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** A client that knows one node only asks it for the others, once: it cannot when that node is gone. Never rejects. */
  async #meetMembers(leaders: LeaderLocator): Promise<void> {
    const [url, ...others] = leaders.known;
    if (url === undefined || others.length > 0 || this.#hasMet) return;
    this.#hasMet = true;
    const asked = await this.#api.pending.runUncounted({}, (scope) =>
      this.#api.ask(url, { name: 'getCluster' }, scope),
    );
    if (asked.kind === 'success') leaders.meet(url, asked.value.body);
    else this.#hasMet = !asked.error.retryable;
  }

  async #report(url: string, scope: CallScope): Promise<NodeReport> {
    const startedMs = performance.now();
    const attempt = await this.#api.askStatus(url, scope);
    if (attempt.kind === 'failure') {
      return { url, reachable: false, error: explainHangUp(attempt.error) };
    }
    return { url, reachable: true, latencyMs: performance.now() - startedMs, ...attempt.value };
  }

  async #probe(url: string, timeoutMs: number): Promise<NodeStatus> {
    const report = await this.#api.pending.runUncounted({ timeoutMs }, (scope) =>
      this.#report(url, scope),
    );
    if (!report.reachable) throw report.error;
    return report;
  }
}

/**
 * A client of the cluster whose nodes answer at `urls` (one, several, or one string with commas); not all
 * nodes need to be named. Opens no connection yet.
 * @throws {RrmqError} `invalid-parameter` when a URL is none. @throws {RangeError} when an option is out of range.
 */
export function connect(
  urls: string | readonly string[],
  options: ConnectOptions = {},
): RrmqClient {
  const { urls: nodes, logins } = parseUrls(urls);
  return new RrmqClient(nodes, { ...parseOptions(options), logins });
}
