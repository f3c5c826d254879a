import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import { type Endpoint, type V1Endpoint, headers } from '@rrmq/contract';
import type { Access } from '@rrmq/contract/internal';
import type { AccessRequest } from '../access/guard.ts';
import { NO_ACCESS } from '../access/tokens.ts';
import type { Content } from '../json/content.ts';
import { withEpoch } from '../node/cluster-epoch.ts';
import { Deadlines, type DeadlineEntry } from '../node/deadlines.ts';
import { withFounding } from '../node/founding.ts';
import type { ServingNode } from '../node/serving-node.ts';
import { ErrorReply, type Reply } from '../replies/reply.ts';
import { FastHttpResponse } from '../wire/fast-http/response.ts';
import { LARGE_RESPONSE_BYTES_MIN, endWhenIdle } from '../wire/slow-clients/send-queues.ts';

/** The result of a handler step: a reply, or `undefined` if the response will be sent later. */
export type MaybeReply = Reply | undefined;

/** Decoded path parameters. */
export type PathParams = Readonly<
  Partial<Record<'ids' | 'topic' | 'id' | 'source' | 'name' | 'step', string>>
>;

/** The behavior that differs between the root API, `/v1` and the AWS protocols. */
export interface ApiStyle {
  /** Whether a follower forwards requests to the leader. */
  readonly forwards: boolean;
  /** Whether a request keeps running after its client disconnects. */
  readonly outlivesClient: boolean;
  /** Set for the AWS protocols, in which the method and path do not show what a request does. */
  readonly aws?: {
    isReceive(request: IncomingMessage, body: Buffer): boolean;
    emptyReceive(request: IncomingMessage): Reply;
  };
  send(request: IncomingMessage, response: ServerResponse, reply: Reply): void;
}

/** The endpoint of all AWS actions. */
interface AwsEndpoint extends Pick<V1Endpoint, 'method' | 'path' | 'access' | 'answeredBy'> {
  readonly body: 'bytes';
}

/** An endpoint together with its handler. `RequestPipeline` calls the methods in the order they are declared. */
export interface Route {
  /** Unique route name, used as a label in metrics. */
  readonly name: string;
  readonly row: Endpoint | V1Endpoint | AwsEndpoint;
  readonly api: ApiStyle;
  /** The access that a client needs before the body is read. */
  readonly access: Access;
  readonly supportsHead: boolean;
  /** Whether responses include the applied log index in the `RRMQ-Index` header. */
  readonly showsIndex: boolean;
  readonly bodyBytesMax: number;
  /** The higher limit of a request that can contain encoded messages. `decode` then enforces `bodyBytesMax`. */
  readonly encodedBytesMax?: number;
  /** Returns whether the request has a body to decode. The root API ignores the body of a GET request. */
  readsBody(request: IncomingMessage): boolean;
  /** Returns whether the handler reads the body itself. */
  isStreamed(request: IncomingMessage): boolean;
  /** Rejects an option that the endpoint or the cluster version does not support. Runs before forwarding, because the leader may run an older release. */
  readonly checkSupport?: ((call: Call) => ErrorReply | undefined) | undefined;
  checkHead(request: IncomingMessage): ErrorReply | undefined;
  decode(
    request: IncomingMessage,
    bytes: Buffer,
  ): Content | ErrorReply | Promise<Content | ErrorReply>;
  /** Parses the input, sets the deadline and calls the handler. An exception is treated as an internal error. */
  handle(call: Call): MaybeReply | Promise<MaybeReply>;
}

/**
 * Links a response to its `Call`, so that one `close` listener can serve the whole port. A listener per request would
 * be slower.
 */
const CALL = Symbol('call');

type LinkedResponse = ServerResponse & { [CALL]?: Call | undefined };

/**
 * Unlinks a finished response from its `Call`, so that neither the deadline timer nor the idle connection keeps the
 * `Call` in memory.
 */
export function releaseCall(response: LinkedResponse): void {
  response[CALL]?.clearDeadline();
  response[CALL] = undefined;
}

/**
 * A request and its response. At most one response is sent. It comes from the handler, from the leader if the request
 * was forwarded, or from the deadline timer.
 */
export class Call implements DeadlineEntry {
  readonly node: ServingNode;
  readonly route: Route;
  readonly request: IncomingMessage;
  response: LinkedResponse;
  readonly params: PathParams;
  /** The client's permissions. */
  grant = NO_ACCESS;
  /** The decoded body, or `undefined` if the request has no body or streams it. */
  content: Content | undefined;
  /** The raw body, if it is small enough to keep for forwarding to a new leader. */
  bytes: Buffer | undefined;
  /** A hash of the raw body, if the request has an `Idempotency-Key` header. */
  bodyHash: string | undefined;
  /** The `Idempotency-Key` header, if the endpoint supports it. */
  idempotencyKey: string | undefined;
  /** The client's own name for its idempotency key, and the text that it is a hash of. A request needs it several times. */
  ownKey: { readonly text: string; readonly name: string } | undefined;
  /** The topic whose messages the response delivers. */
  deliveredTopic: string | undefined;
  /**
   * The error that caused this request to wait for a retry. If the deadline passes during the wait, the root API sends
   * this error instead of a 408.
   */
  waitReason: MaybeReply;
  /**
   * Forwards the request after this node has lost leadership, and returns `false` if that is not possible. The field is
   * cleared after one use.
   */
  reforward: ((call: Call) => boolean) | undefined;
  /** Called if the command's outcome arrives after a response has already been sent. */
  onLateOutcome: (() => void) | undefined;
  /** When the deadline first passed, as a `performance.now()` timestamp. */
  expiredMs: number | undefined;
  /** The length of the latest deadline. */
  timeoutMs = 0;
  dueAtMs = 0;
  previous: DeadlineEntry | undefined;
  next: DeadlineEntry | undefined;
  #deadline: Deadlines | NodeJS.Timeout | undefined;
  #late: MaybeReply | ((call: Call) => Reply);
  #hasResponded = false;
  #wasReforwarded = false;
  /** Identifies the tokens that this node knew when the request arrived. */
  readonly #tokensVersion: object;

  constructor(node: ServingNode, route: Route, response: LinkedResponse, params: PathParams) {
    this.node = node;
    this.route = route;
    this.request = response.req;
    this.response = response;
    this.params = params;
    this.#tokensVersion = node.queue.tokens.version;
    if (!route.api.outlivesClient) response[CALL] = this;
  }

  get headers(): IncomingHttpHeaders {
    return this.request.headers;
  }

  /**
   * The path and query of the request. If the request URL is absolute, the host is removed so that it never ends
   * up in a `Location` header.
   */
  get target(): string {
    const { url = '' } = this.request;
    return url.startsWith('/') ? url : url.replace(/^[a-z]+:\/\/[^/?]*/i, '');
  }

  get accessRequest(): AccessRequest {
    const { request, route, params } = this;
    // A handler that checks scopes itself also names the one that is missing.
    const topic = route.access === route.row.access ? params.topic : undefined;
    return { request, access: route.access, topic, fullAccess: route.row.access };
  }

  /** Returns an error if the client has lost access in the entries that were applied since the request arrived. */
  recheckAccess(): ErrorReply | undefined {
    const { queue, guard } = this.node;
    if (queue.tokens.version === this.#tokensVersion) return undefined;
    const verdict = guard.authorize(this.accessRequest);
    return verdict instanceof ErrorReply ? verdict : undefined;
  }

  get hasResponded(): boolean {
    return this.#hasResponded;
  }

  /** Whether the client has stopped waiting, because it has its response or has disconnected. */
  get isDone(): boolean {
    if (this.#hasResponded || this.route.api.outlivesClient) return this.#hasResponded;
    return this.response.headersSent || this.response.destroyed;
  }

  /** Sends the reply, unless one has already been sent. */
  respond(given: MaybeReply): void {
    if (given === undefined) return;
    const reply = withCommitMs(this.node, withEpoch(this.node, this.request, given));
    if (reply instanceof ErrorReply && reply.cause === 'leadership' && this.#tryReforward()) return;
    // After a 5xx error the request may still be applied at a later index, so omit the index header.
    if (!this.route.showsIndex || reply.status >= 500) return this.relay(reply);
    const head = [...reply.head, headers.index, String(this.node.queue.appliedIndex)];
    const indexed = { status: reply.status, head, body: reply.body };
    this.relay(withFounding(this.node, this.route.name, indexed));
  }

  /** Sends a reply without adding headers. */
  relay(reply: Reply): void {
    if (this.isDone) return this.onLateOutcome?.();
    const { api } = this.route;
    // The root API is exempt from the budget, because closing its connection would lose a popped message.
    if (reply.body.length < LARGE_RESPONSE_BYTES_MIN || api.outlivesClient)
      api.send(this.request, this.response, reply);
    else this.#sendLarge(reply);
    this.#hasResponded = true;
    this.clearDeadline();
  }

  /** Sends a body from outside the heap, and counts it until the client has read it. */
  #sendLarge({ status, head, body: given }: Reply): void {
    const { request, response, node } = this;
    const body = typeof given === 'string' ? Buffer.from(given) : given;
    this.route.api.send(request, response, { status, head, body });
    if (request.socket.writableLength === 0 && response.writableLength === 0) return;
    if (!node.sendBudget.canHold(body)) return node.responses.abort(request.socket);
    const release = node.sendBudget.hold(request.socket, body, this.deliveredTopic);
    if (release !== undefined) this.onDone(release);
    if (!(response instanceof FastHttpResponse)) endWhenIdle(response, node.limits.streamIdleMs);
  }

  /**
   * Reopens this timed-out request when the client retries it. The outcome of the original request is then sent on the
   * retry's `response`.
   */
  reopen(response: ServerResponse): void {
    this.response = response;
    this.#hasResponded = false;
  }

  /** Calls `callback` once, when the response has been sent or the client has disconnected. */
  onDone(callback: () => void): void {
    this.response.once('close', callback);
  }

  /**
   * Sets the deadline, replacing any previous deadline. If the request has not finished within `delayMs`, the client
   * gets the `late` reply.
   */
  setDeadline(delayMs: number, late: Reply | ((call: Call) => Reply)): void {
    // A request that was forwarded after a leader change keeps its original deadline, so that it does not get extra
    // time.
    if (this.#wasReforwarded && this.#deadline !== undefined) return;
    this.clearDeadline();
    this.#late = late;
    this.timeoutMs = delayMs;
    const shared = this.node.deadlines.get(delayMs);
    shared?.enter(this);
    // The client's connection keeps the process alive, so the timer does not need to.
    this.#deadline = shared ?? setTimeout(() => this.expire(), delayMs).unref();
  }

  clearDeadline(): void {
    if (this.#deadline instanceof Deadlines) this.#deadline.leave(this);
    else if (this.#deadline !== undefined) clearTimeout(this.#deadline);
    this.#deadline = undefined;
  }

  expire(): void {
    this.#deadline = undefined;
    this.expiredMs ??= performance.now();
    this.respond(typeof this.#late === 'function' ? this.#late(this) : this.#late);
  }

  #tryReforward(): boolean {
    const { reforward } = this;
    this.reforward = undefined;
    if (this.isDone || reforward?.(this) !== true) return false;
    this.#wasReforwarded = true;
    return true;
  }
}

/** Commits count as slow when they take half of the time that the SDKs wait for a response by default. */
const SLOW_COMMIT_MS = 750;

/** Adds the current commit time to a successful response while commits are slow. */
function withCommitMs({ group: { commitMs = 0 } }: ServingNode, reply: Reply): Reply {
  if (commitMs < SLOW_COMMIT_MS || reply instanceof ErrorReply) return reply;
  const head = [...reply.head, headers.commitMs, String(Math.ceil(commitMs))];
  return { status: reply.status, head, body: reply.body };
}
