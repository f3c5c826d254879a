import {
  type ReplyOf,
  type V1BodyOf,
  type V1EndpointName,
  type V1ReplyOf,
  V1_TIMEOUT_MS,
  headers,
} from '@rrmq/contract';
import { BYTES_CODING, HOLD, listsBytesCoding } from '@rrmq/contract/internal';
import { rootRoutes, routes, topicNameProblem } from '../common/api-schemas.ts';
import { hasCode, invalidTopicName, type RrmqError } from '../common/error.ts';
import { ValueParser } from '../common/exact-json.ts';
import type { CallOptions, Settings } from '../common/options.ts';
import type { ServerAttributes } from '../common/tracing.ts';
import { performance } from '../platform/timers.ts';
import { encodeOptions } from './body-json.ts';
import type { CallScope } from './call-scope.ts';
import type { Hold } from './connection.ts';
import { sendHeldBack } from './held-back.ts';
import { PendingCalls } from './pending-calls.ts';
import { type ReceiveLane, ReceiveLanes } from './receive-lane.ts';
import { type RepeatHeaders, RepeatGuard, describeSubject } from './repeat-guard.ts';
import {
  type ReplyBody,
  type AttemptResult,
  type V1Success,
  failed,
  parseRootReply,
  parseV1Reply,
  unexpected,
  v1Failure,
} from './reply.ts';
import type { LeaderRequest, RetryingCaller, Operation } from './retrying-caller.ts';
import type { RawRequest, RequestBody } from './transport.ts';

/**
 * The node's timeout as a fraction of the client's timeout. The fraction is below 1 so that the node can report a
 * timeout before the client gives up.
 */
const NODE_SHARE = 0.9;

/** These requests count the cascade of a whole topic within their timeout, so one attempt gets half of the call's time. */
const SCANS_TOPIC: ReadonlySet<V1EndpointName> = new Set(['purgeTopic', 'deleteTopic', 'redrive']);

/** The previews of these requests get the same time, because one job can have 100,000 children. */
const COUNTS_CHILDREN: ReadonlySet<V1EndpointName> = new Set([
  'cancelMessage',
  'cancelFlow',
  'changeMessages',
  'changeAllTopics',
]);

/**
 * The longest time for which one request should ask a node to wait. A dead connection looks like a long poll until the
 * response is overdue, so this time plus `answerTimeoutMs` is how long a dead connection can hold up work.
 */
export const POLL_MS_MAX = 1000;

/** How long the client sends ordinary polls after the first timeout of a request that asked to be held. */
const HOLD_PAUSE_MS = 60_000;
const HOLD_PAUSE_MS_MAX = 3_600_000;

/** A `/v1` request with a JSON body and response. */
export interface V1Request<Name extends V1EndpointName> extends Pick<
  Operation<unknown>,
  'shouldRetry' | 'earlierError'
> {
  readonly name: Name;
  /** Values of path parameters such as `:topic` and `:id`. */
  readonly params?: Readonly<Record<string, string>>;
  readonly query?: Readonly<Record<string, string | number | boolean | undefined>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: V1BodyOf<Name>;
  /** A JSON body that is already serialized. Use instead of `body`. */
  readonly text?: string;
  /** How long the node may wait before it responds, if the request is a long poll. */
  readonly waitMs?: number;
}

/** A request that carries messages. The caller encodes and decodes the bodies. */
export interface DataRequest<Value> {
  readonly name: V1EndpointName;
  readonly topic: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Encodes the body for one attempt. `acceptsBytes` is true if the node accepts the binary format (`BYTES_CODING`). */
  encode(acceptsBytes: boolean): {
    /** A JSON string, or bytes in the binary format (`BYTES_CODING`). */
    readonly text: RequestBody;
    /** How long the node may wait for messages before responding. */
    readonly waitMs: number;
  };
  /** Called when the response headers arrive. */
  readonly onHeaders?: () => void;
  /** Asks the node to hold a receive request. */
  readonly onInterim?: Hold['onInterim'] | undefined;
  /** Decodes a successful response. Returns `undefined` if the body is not valid for this request. */
  decode(body: ReplyBody): Value | undefined;
  /** Called with each error response, before `shouldRetry`. */
  readonly onErrorReply?: (body: ReplyBody) => void;
  /** The error of an earlier attempt of this request, which counts toward the outcome of a failure. */
  readonly earlierError?: RrmqError | undefined;
  /** Decides whether to retry after an error. By default, `retryable` errors are retried. */
  readonly shouldRetry?: (error: RrmqError) => boolean;
  /** The lane of a receive request, from `lanes`. */
  readonly lane?: ReceiveLane;
}

/**
 * Request header that lets the node respond in the binary format (`BYTES_CODING`). When a publish request has this
 * header, the response also shows whether the node accepts requests in that format.
 */
export const ACCEPT_BYTES = { [headers.acceptEncoding]: BYTES_CODING };

/** Header that marks leases as prefetched. If a proxy removes it, nodes grant ordinary leases. */
export const FETCH_AHEAD = { [headers.prefer]: 'fetch=ahead' };

/** One attempt of a request. */
interface Attempt<Name extends V1EndpointName> {
  readonly request: V1Request<Name>;
  readonly scope: CallScope;
  /** Response timeout for a request that can be retried. */
  readonly answerTimeoutMs: number;
  readonly repeatHeaders?: RepeatHeaders;
}

/** One attempt of a `DataRequest`. */
interface DataAttempt {
  readonly waitMs: number;
  /** The longest time that an earlier attempt has waited in vain. */
  readonly silenceMs: number;
  readonly lane: ReceiveLane | undefined;
  readonly hold: Hold | undefined;
  readonly repeatHeaders: RepeatHeaders;
}

/** An operation whose attempts take the headers of the rule for repeats. */
interface GuardedOperation<Value> extends Omit<Operation<Value>, 'attempt'> {
  attempt(url: string, repeatHeaders?: RepeatHeaders): Promise<AttemptResult<Value>>;
}

/** Sends HTTP API requests, using the endpoint definitions in `@rrmq/contract`. */
export class ApiCaller {
  readonly pending: PendingCalls;
  readonly server: ServerAttributes;
  readonly values: ValueParser;
  readonly #caller: RetryingCaller;
  readonly #settings: Settings;
  readonly #responseTimeout: AdaptiveTimeout;
  /** URLs of the nodes that have advertised support for the binary format (`BYTES_CODING`). */
  readonly #bytesNodes = new Set<string>();
  readonly lanes = new ReceiveLanes();
  /** Set while calls wait to share a request. */
  heldBack: Set<() => void> | undefined;
  /** Number of requests in `call` that are not long polls. */
  #calls = 0;
  /**
   * The longest time that `send` has waited in vain since its last response. The next response shows whether the node is
   * slow or a connection was dead, so this time affects the timeout only until then.
   */
  #silenceMs = 0;
  /** The time until which receive requests do not ask to be held, and the length of the next such pause. */
  #holdsResumeMs = 0;
  #holdPauseMs = HOLD_PAUSE_MS;

  constructor(caller: RetryingCaller, settings: Settings, server: ServerAttributes) {
    this.server = server;
    this.values = new ValueParser(settings.bigints);
    this.pending = new PendingCalls(settings);
    this.#caller = caller;
    this.#settings = settings;
    this.#responseTimeout = new AdaptiveTimeout(settings.answerTimeoutMs);
  }

  /** Whether responses hold the application's JSON values as source text. */
  get isRawJson(): boolean {
    return this.#settings.rawJson;
  }

  /** Whether a publish or another request is under way. Receives, settlements and long polls do not count. */
  get isSending(): boolean {
    return this.#calls > 0 || this.pending.hasPublishes || this.heldBack !== undefined;
  }

  /** Sends a request and returns the response body. Used by public methods that make a single request. */
  async request<Name extends V1EndpointName>(
    request: V1Request<Name>,
    options: CallOptions,
  ): Promise<V1ReplyOf<Name>> {
    const { body } = await this.pending.run(options, (scope) => this.call(request, scope));
    return body;
  }

  /**
   * Repeats a request that waits for its own background task until `isFinal` accepts a response. Returns the last
   * response if the call times out first, or if a repeat could start the task again.
   */
  async follow<Name extends V1EndpointName>(
    request: V1Request<Name>,
    scope: CallScope,
    isFinal: (body: V1ReplyOf<Name>) => boolean,
  ): Promise<V1ReplyOf<Name>> {
    const guard = createGuard(request);
    let last = await this.call(request, scope, guard);
    try {
      while (!isFinal(last.body)) last = await this.call(request, scope, guard);
    } catch (error) {
      const isLate = guard?.isOver === true || hasCode(error, 'request-forgotten');
      if (scope.end === 'aborted' || (scope.end === undefined && !isLate)) throw error;
    }
    return last.body;
  }

  /** Sends a request and retries until the request succeeds or fails permanently. */
  call<Name extends V1EndpointName>(
    request: V1Request<Name>,
    scope: CallScope,
    guard: RepeatGuard | undefined = createGuard(request),
  ): Promise<V1Success<Name>> {
    const { name, params = {}, shouldRetry, earlierError } = request;
    fillPath(routes[name].path, params);
    // Use a separate timeout, because fast responses to other requests do not predict how long this request will take.
    const ownTimeout = new AdaptiveTimeout(this.#settings.answerTimeoutMs);
    const attempt: GuardedOperation<V1Success<Name>>['attempt'] = async (url, repeatHeaders) => {
      const sentMs = performance.now();
      const answerTimeoutMs = ownTimeout.ms();
      const tried = await this.#askLeader(url, { request, scope, answerTimeoutMs, repeatHeaders });
      ownTimeout.record(performance.now() - sentMs - (request.waitMs ?? 0));
      return tried;
    };
    const needsLeader = !routes[name].isLocal;
    const operation = { name, attempt, needsLeader, shouldRetry, earlierError };
    const called = this.#run(operation, scope, guard);
    if (request.waitMs !== undefined) return called;
    this.#calls++;
    return called.finally(() => this.#calls--);
  }

  /** Sends a request that carries messages, and retries until the request succeeds or fails permanently. */
  send<Value>(request: DataRequest<Value>, scope: CallScope): Promise<Value> {
    const path = pathOf(request.name, request.topic);
    // Fast responses to other requests must not keep a slow request from getting more time.
    let silenceMs = 0;
    const { lane } = request;
    const attempt: GuardedOperation<Value>['attempt'] = async (url, repeatHeaders) => {
      const { text, waitMs } = request.encode(this.#bytesNodes.has(url));
      let dueMs = performance.now() + waitMs;
      const mayHold = performance.now() >= this.#holdsResumeMs;
      const onInterim = mayHold ? request.onInterim : undefined;
      const hold: Hold | undefined = onInterim && {
        extraMs: Math.max(HOLD.intervalMs - waitMs, 0),
        onInterim: (fields) => {
          const nowMs = performance.now();
          if (nowMs >= dueMs) this.#responseTimeout.record(nowMs - dueMs);
          dueMs = nowMs + HOLD.intervalMs;
          this.#silenceMs = 0;
          scope.restart(HOLD.intervalMs);
          return onInterim(fields);
        },
      };
      const raw = this.#encodeData(request, path, text, {
        waitMs,
        silenceMs,
        lane,
        hold,
        repeatHeaders,
      });
      const asked = await this.#caller.askLeader(url, raw, scope);
      const lateMs = performance.now() - dueMs;
      if (asked.kind === 'failure') {
        if (asked.leaderHint === undefined) {
          if (hold !== undefined && asked.error.code === 'timeout') this.#pauseHolds();
          silenceMs = Math.max(silenceMs, lateMs);
          this.#silenceMs = Math.max(this.#silenceMs, lateMs);
        }
        return asked;
      }
      this.#silenceMs = 0;
      if (lateMs >= 0) this.#responseTimeout.record(lateMs);
      const reply = asked.value;
      if (reply.status === 415 && typeof text !== 'string') {
        // A proxy may refuse the content encoding of the binary format, so resend the request as JSON.
        this.#bytesNodes.delete(url);
        return attempt(url, repeatHeaders);
      }
      if (reply.status !== 200 && reply.status !== 201) {
        request.onErrorReply?.(reply);
        return v1Failure(reply);
      }
      if (listsBytesCoding(reply.headers['accept-encoding'])) this.#bytesNodes.add(url);
      lane?.confirm();
      const value = request.decode(reply);
      return value === undefined
        ? failed(unexpected(reply, 'unknown'))
        : { kind: 'success', value };
    };
    const { name, shouldRetry, earlierError } = request;
    const needsLeader = !routes[name].isLocal;
    // The cluster applies a producer's sequence number at most once, however late a retry is.
    const isNumbered = request.headers?.[headers.producerId] !== undefined;
    const guard = isNumbered ? undefined : createGuard({ name, params: { topic: request.topic } });
    return this.#run({ name, attempt, needsLeader, shouldRetry, earlierError }, scope, guard);
  }

  /** Returns to ordinary polls for a while, because a proxy that mishandles interim responses looks like a dead connection. */
  #pauseHolds(): void {
    // Concurrent requests time out together.
    if (performance.now() < this.#holdsResumeMs) return;
    this.#holdsResumeMs = performance.now() + this.#holdPauseMs;
    this.#holdPauseMs = Math.min(2 * this.#holdPauseMs, HOLD_PAUSE_MS_MAX);
  }

  /** Pops a message through the root API, because `/v1` has no equivalent. */
  pop(topic: string, options: CallOptions): Promise<ReplyOf<'pop'>> {
    const { answerTimeoutMs: dueMs, noRetryTimeoutMs } = this.#settings;
    const request = rootRequest('pop', { topic });
    return this.pending.run(options, (scope) => {
      const responseTimeoutMs = Math.min(noRetryTimeoutMs, scope.timeoutMs);
      const attempt = async (url: string): Promise<AttemptResult<ReplyOf<'pop'>>> => {
        const asked = await this.#caller.askLeader(
          url,
          { ...request, responseTimeoutMs, dueMs },
          scope,
        );
        return asked.kind === 'failure'
          ? asked
          : parseRootReply('pop', asked.value, this.values.parse);
      };
      // The root API removes a message with a GET.
      const guard = new RepeatGuard('never', describeSubject(request.path, { topic }));
      return this.#run({ name: 'pop', attempt, needsLeader: true }, scope, guard);
    });
  }

  /** Requests one node's role and term, without retries. Never rejects. */
  async askStatus(url: string, scope: CallScope): Promise<AttemptResult<ReplyOf<'status'>>> {
    const request = rootRequest('status', {});
    const isAnonymous = !this.#caller.trust.isConfigured(url);
    let asked = await this.#caller.ask(url, { ...request, isAnonymous }, scope);
    // A node needs no token for this request, but a gateway in front of it may.
    if (isAnonymous && asked.kind === 'success' && [401, 403].includes(asked.value.status))
      asked = await this.#caller.ask(url, request, scope);
    return asked.kind === 'failure' ? asked : parseRootReply('status', asked.value);
  }

  /** Returns a node's status. Rejects if the node does not respond, or is in another cluster. */
  async probe(url: string, scope: CallScope): Promise<ReplyOf<'status'>> {
    const status = await this.askStatus(url, scope);
    if (status.kind === 'failure') throw status.error;
    await this.#caller.trust.verify(url, (node) => this.ask(node, { name: 'getCluster' }, scope));
    return status.value;
  }

  /** Sends a request to one node, without retries. Never rejects. */
  async ask<Name extends V1EndpointName>(
    url: string,
    request: V1Request<Name>,
    scope: CallScope,
  ): Promise<AttemptResult<V1Success<Name>>> {
    const { answerTimeoutMs } = this.#settings;
    const raw = this.#encode({ request, scope, answerTimeoutMs });
    const asked = await this.#caller.ask(url, raw, scope);
    return asked.kind === 'failure'
      ? asked
      : parseV1Reply(request.name, asked.value, this.values.parse);
  }

  /** Sends one attempt. For leader-only endpoints, the attempt is abandoned if another node becomes the leader. */
  async #askLeader<Name extends V1EndpointName>(
    url: string,
    asked: Attempt<Name>,
  ): Promise<AttemptResult<V1Success<Name>>> {
    const { request, scope } = asked;
    const raw = this.#encode(asked);
    // Two kinds of request keep waiting when the leader changes: reads that any node can serve, and cluster changes,
    // which may themselves have caused the leader change. A long poll moves on, because its node may have stalled.
    const { waitMs } = request;
    const isLeaderOnly =
      waitMs !== undefined || (!routes[request.name].isLocal && !changesCluster(request.name));
    const dueMs = hasOneAttempt(request.name) ? asked.answerTimeoutMs : (waitMs ?? 0);
    const tried = isLeaderOnly
      ? await this.#caller.askLeader(url, { ...raw, dueMs }, scope)
      : await this.#caller.ask(url, raw, scope);
    return tried.kind === 'failure'
      ? tried
      : parseV1Reply(request.name, tried.value, this.values.parse);
  }

  /** Returns the authorization and forwarding headers for an endpoint. */
  headersFor(name: V1EndpointName): Record<string, string> {
    const fields = this.credentialsFor(name);
    if (this.#caller.isDirect) fields[headers.forward] = 'never';
    return fields;
  }

  /** Adds the worker name to the headers of a request that receives or settles messages. */
  withWorker(fields: Record<string, string>): Record<string, string> {
    const { worker } = this.#settings;
    if (worker !== undefined) fields[headers.worker] = worker;
    return fields;
  }

  /** Returns the `Authorization` header for an endpoint, if the client has a suitable token. */
  credentialsFor(name: V1EndpointName): Record<string, string> {
    const { token, adminToken } = this.#settings;
    const chosen = routes[name].needsAdmin ? (adminToken ?? token) : token;
    return chosen === undefined ? {} : { authorization: `Bearer ${chosen}` };
  }

  /** Runs the retry loop. Without a guard, an attempt is retried even if it may have taken effect. */
  #run<Value>(
    operation: GuardedOperation<Value>,
    scope: CallScope,
    guard: RepeatGuard | undefined,
  ): Promise<Value> {
    sendHeldBack(this);
    if (guard === undefined) return this.#caller.run(operation, scope);
    const guarded: Operation<Value> = {
      ...operation,
      attempt: (url) => guard.attempt((fields) => operation.attempt(url, fields)),
      shouldRetry: (error) => (operation.shouldRetry?.(error) ?? error.retryable) && !guard.isOver,
    };
    return this.#caller
      .run(guarded, scope)
      .catch((error: unknown) => Promise.reject(guard.explain(error)));
  }

  /** Builds one attempt. This is the hot path, so it avoids object spread, which is several times slower. */
  #encodeData<Value>(
    request: DataRequest<Value>,
    path: string,
    body: RequestBody,
    { waitMs, silenceMs, lane, hold, repeatHeaders }: DataAttempt,
  ): LeaderRequest {
    const { name, onHeaders } = request;
    const answerTimeoutMs = this.#responseTimeout.ms(Math.max(silenceMs, this.#silenceMs));
    const fields = this.headersFor(name);
    if (name !== 'publishMessages') this.withWorker(fields);
    fields[headers.timeoutMs] = String(waitMs + Math.ceil(answerTimeoutMs * NODE_SHARE));
    fields['content-type'] = 'application/json';
    if (typeof body !== 'string') fields[headers.contentEncoding] = BYTES_CODING;
    Object.assign(fields, repeatHeaders, request.headers);
    if (lane !== undefined) fields[headers.prefer] = lane.next(fields[headers.prefer]);
    return {
      name,
      method: routes[name].method,
      path,
      headers: fields,
      body,
      onHeaders,
      hold,
      responseTimeoutMs: waitMs + answerTimeoutMs,
      dueMs: waitMs,
      isLongPoll: waitMs > 0 || hold !== undefined,
    };
  }

  #encode<Name extends V1EndpointName>({
    request,
    scope,
    answerTimeoutMs,
    repeatHeaders,
  }: Attempt<Name>): RawRequest {
    const { name, params = {}, query, body, waitMs = 0 } = request;
    const text = body === undefined ? request.text : encodeOptions(body);
    const { method, path } = routes[name];
    const noRetryMs = Math.min(this.#settings.noRetryTimeoutMs, scope.timeoutMs);
    const isLongCount =
      SCANS_TOPIC.has(name) || (query?.['dryRun'] === 'true' && COUNTS_CHILDREN.has(name));
    const defaultMs = hasOneAttempt(name)
      ? noRetryMs
      : Math.max(answerTimeoutMs, isLongCount ? noRetryMs / 2 : 0);
    const responseTimeoutMs = changesCluster(name) ? scope.timeoutMs : defaultMs + waitMs;
    const clientWaitMs = Math.min(V1_TIMEOUT_MS, Math.ceil(responseTimeoutMs * NODE_SHARE));
    return {
      name,
      method,
      path: fillPath(path, params) + queryOf(query),
      headers: {
        ...this.headersFor(name),
        ...(method === 'GET' ? {} : { [headers.timeoutMs]: String(clientWaitMs) }),
        ...(text === undefined ? {} : { 'content-type': 'application/json' }),
        ...repeatHeaders,
        // The application can choose the idempotency key of a flow.
        ...request.headers,
      },
      body: text,
      responseTimeoutMs,
      isLongPoll: waitMs > 0,
      // These requests are rare, and get no second attempt after a silent one.
      needsNewConnection: hasOneAttempt(name) || changesCluster(name),
    };
  }
}

/** Returns the guard for a request, or `undefined` if the request is safe to repeat at any time. */
function createGuard({
  name,
  params = {},
  query,
}: Pick<V1Request<V1EndpointName>, 'name' | 'params' | 'query'>): RepeatGuard | undefined {
  const { repeatRule, path } = routes[name];
  if (repeatRule === undefined || query?.['dryRun'] === 'true') return undefined;
  return new RepeatGuard(repeatRule, describeSubject(path, params));
}

/** Returns whether a request ends with its first attempt that may have taken effect. */
const hasOneAttempt = (name: V1EndpointName): boolean => routes[name].repeatRule === 'never';

function rootRequest(name: 'pop' | 'status', params: Record<string, string>): RawRequest {
  const { method, path } = rootRoutes[name];
  return { name, method, path: fillPath(path, params), headers: {}, body: undefined };
}

/**
 * Returns whether an endpoint changes the cluster's membership or leader. Such requests wait for other nodes, so one
 * attempt may need the call's entire timeout.
 */
function changesCluster(name: V1EndpointName): boolean {
  const { method, path } = routes[name];
  return method !== 'GET' && path.startsWith('/v1/cluster');
}

/** Maximum number of cached topic names. An application that uses more validates each name again from time to time. */
const TOPICS_MAX = 1000;

/** The percent-encoded form of topic names that are known to be valid. */
const encodedTopics = new Map<string, string>();

/**
 * Returns the percent-encoded path of a topic endpoint.
 * @throws {RrmqError} `invalid-topic-name` if the name is invalid.
 */
export function pathOf(name: V1EndpointName, topic: string): string {
  let encoded = encodedTopics.get(topic);
  if (encoded === undefined) {
    encoded = fillPath(':topic', { topic });
    if (encodedTopics.size >= TOPICS_MAX) encodedTopics.clear();
    encodedTopics.set(topic, encoded);
  }
  // Percent-encoding leaves no `$`, which `replace` would interpret.
  return routes[name].path.replace(':topic', encoded);
}

/**
 * Substitutes percent-encoded parameters into a path. Commas separate IDs, so commas are not encoded.
 * @throws {RrmqError} `invalid-topic-name` if the topic name is invalid.
 */
export function fillPath(path: string, params: Readonly<Record<string, string>>): string {
  const problem = path.includes(':topic') ? topicNameProblem(params['topic']) : undefined;
  if (problem !== undefined) throw invalidTopicName(problem);
  return path.replace(/:(\w+)/g, (_match, name: string) =>
    encodeURIComponent(params[name] ?? '').replaceAll('%2C', ','),
  );
}

export function queryOf(query: V1Request<V1EndpointName>['query'] = {}): string {
  const given = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined) given.set(name, String(value));
  }
  return given.size === 0 ? '' : `?${given.toString()}`;
}

/** The response timeout is the recent response time multiplied by this factor. */
const TIMEOUT_FACTOR = 2;

/** The response timeout grows to at most this multiple of its initial value. A node that takes longer is presumed dead. */
const GROWTH_MAX = 4;

/** Decay factor applied to the recorded response time after each faster response, so the timeout shrinks gradually. */
const DECAY = 0.9;

/**
 * A response timeout that adapts to recent response times. If nodes are slow, timing out early would only add load by
 * making them process the same request again.
 */
class AdaptiveTimeout {
  readonly #minMs: number;
  #recentMs = 0;

  constructor(minMs: number) {
    this.#minMs = minMs;
  }

  /** Returns the timeout, given how long an earlier attempt has waited in vain. */
  ms(silenceMs = 0): number {
    const wantedMs = Math.max(this.#minMs, Math.max(this.#recentMs, silenceMs) * TIMEOUT_FACTOR);
    return Math.ceil(Math.min(wantedMs, this.#minMs * GROWTH_MAX));
  }

  /** Records how long an attempt took to get a response or time out. */
  record(tookMs: number): void {
    this.#recentMs = Math.max(tookMs, this.#recentMs * DECAY);
  }
}
