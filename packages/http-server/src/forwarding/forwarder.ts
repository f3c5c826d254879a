import type { IncomingMessage } from 'node:http';
import { RECEIVE_WAIT_MS_MAX, V1_TIMEOUT_MS, headers, v1Endpoints } from '@rrmq/contract';
import type { ServingNode } from '../node/serving-node.ts';
import { INTERNAL_ERROR, NO_LEADER, groupErrors } from '../replies/errors.ts';
import { ErrorReply, type Reply } from '../replies/reply.ts';
import type { Call } from '../request/call.ts';
import { readParameter } from '../request/parameters.ts';
import { HOPS_MAX, forwardedRequestHead, hopsOf } from '../wire/hop-headers.ts';
import { hasBody, readBody } from '../wire/request-body.ts';
import {
  CurrentLeader,
  type LeaderLink,
  type LeaderRequest,
  type LinkOptions,
  type SendResult,
} from './leader-link.ts';
import {
  type AttemptResult,
  relayReply,
  isSmall,
  isTransient,
  relayStream,
  bufferResponse,
} from './leader-responses.ts';
import { Relay, Relays } from './relays.ts';

/** Maximum time that a request waits for a leader. This is ten times the duration of an election on a busy machine. */
const LEADER_WAIT_MS_MAX = 10_000;

/**
 * Request bodies up to this size are buffered so that they can be resent. A batch of messages from the SDK fits within
 * this size. Beyond a total of `heldBytesMax`, further bodies are streamed and cannot be resent.
 */
const BUFFERED_BYTES_MAX = 1024 * 1024;

const PROGRESS = headers.progress.toLowerCase();

/** Grace period after a request's deadline. A healthy leader responds within this period. */
const SLACK_MS = 1_000;

const LOOP = new ErrorReply(
  'no-leader',
  'The nodes do not yet agree on which node is the leader. Retry shortly.',
);
const TOO_MANY = new ErrorReply(
  'overloaded',
  'This node is forwarding too many requests to the leader. Retry shortly, or send the request directly to the leader.',
);
const NO_LEADER_KNOWN: AttemptResult = { kind: 'refused', reply: NO_LEADER };
const LOST: AttemptResult = {
  kind: 'final',
  reply: new ErrorReply(
    'not-committed-in-time',
    'The request was forwarded to the leader, which did not respond. The request may have been applied, or may still be applied later. Retry only if the request is safe to repeat.',
  ),
};

/**
 * Serves a request locally because this node has become the leader. `buffered` is the request body, if the body has
 * been read.
 */
type LocalHandler = (buffered: Buffer | undefined) => void;

/** A request that is being forwarded. */
interface ForwardedCall {
  readonly call: Call;
  /** The buffered body, or the client's request stream if the body has not been read. */
  readonly body: Buffer | IncomingMessage | undefined;
  readonly clientWaitMs: number;
  /** Reports delivery progress to the leader. Set only if the response may contain leased messages. */
  readonly relay: Relay | undefined;
  /** Aborts the current attempt. Called when the client disconnects. */
  abort: () => void;
}

/**
 * Forwards requests to the leader over HTTP and relays the leader's responses. A write is retried only if it certainly
 * had no effect.
 */
export class Forwarder {
  readonly #node: ServingNode;
  readonly #leader: CurrentLeader;
  readonly #relays: Relays;
  #inFlight = 0;
  #bufferedBytes = 0;
  #stopping = false;

  constructor(node: ServingNode, options: LinkOptions) {
    this.#node = node;
    this.#leader = new CurrentLeader(node, options);
    this.#relays = new Relays(node.responses);
  }

  forward(call: Call, serveHere: LocalHandler): void {
    if (hopsOf(call.request) >= HOPS_MAX) call.respond(LOOP);
    else if (this.#inFlight >= this.#node.limits.forwardsMax) call.respond(TOO_MANY);
    else void this.#forward(call, serveHere);
  }

  /**
   * Starts shutting down. Forwarded requests can finish during the grace period and are aborted when that period ends.
   */
  stop(): void {
    this.#stopping = true;
    this.#leader.stop(this.#node.limits.farewellMs);
  }

  async #forward(call: Call, serveHere: LocalHandler): Promise<void> {
    const { request, route, bytes } = call;
    const length = hasBody(request) ? Number(request.headers['content-length']) : 0;
    const fits =
      length <= BUFFERED_BYTES_MAX &&
      this.#bufferedBytes + length <= this.#node.limits.heldBytesMax;
    const isBuffered = bytes === undefined && fits && !route.isStreamed(request);
    this.#inFlight += 1;
    if (isBuffered) this.#bufferedBytes += length;
    try {
      const buffered = isBuffered && length > 0 ? await this.#collect(call) : undefined;
      await this.#forwardUntilDisconnect(
        call,
        isBuffered ? buffered : (bytes ?? request),
        serveHere,
      );
    } catch (error) {
      this.#node.log.error({ err: error }, 'failed to forward a request to the leader');
      call.respond(INTERNAL_ERROR);
    } finally {
      this.#inFlight -= 1;
      if (isBuffered) this.#bufferedBytes -= length;
    }
  }

  /**
   * Buffers the request body. Resolves to `undefined` if the client disconnects first, or if the node's memory limit
   * for request bodies is exceeded.
   */
  #collect(call: Call): Promise<Buffer | undefined> {
    return new Promise((resolve) => {
      call.onDone(() => resolve(undefined));
      readBody(
        call.request,
        this.#node.bodyBudget,
        { bodyBytesMax: BUFFERED_BYTES_MAX },
        (body) => {
          if (body instanceof ErrorReply) call.respond(TOO_MANY);
          resolve(body instanceof ErrorReply ? undefined : body);
        },
      );
    });
  }

  /**
   * Forwards the request. The request is aborted as soon as the client disconnects. A disconnect is detected from the
   * socket's `end` event, because the response's `close` event fires later. A message published between the two events
   * could otherwise be leased to a disconnected client.
   */
  async #forwardUntilDisconnect(
    call: Call,
    body: ForwardedCall['body'],
    serveHere: LocalHandler,
  ): Promise<void> {
    const { socket } = call.request;
    // An invalid timeout is ignored here and rejected by the leader.
    const given = readParameter(call, 'timeoutMs');
    const clientWaitMs = Math.min(
      typeof given === 'number' ? given : Infinity,
      RECEIVE_WAIT_MS_MAX,
    );
    const relay = mayLease(call, body) ? new Relay(this.#relays, socket) : undefined;
    const forwarded: ForwardedCall = { call, body, clientWaitMs, relay, abort: () => undefined };
    const abort = (): void => {
      if (relay?.isComplete !== true) forwarded.abort();
    };
    call.onDone(() => {
      abort();
      relay?.onRequestEnd();
    });
    socket.once('end', abort);
    try {
      await this.#tryLeaders(forwarded, serveHere);
    } finally {
      socket.off('end', abort);
    }
  }

  /**
   * Retries until there is a final response or time runs out. If the request was forwarded by another node, retrying is
   * left to that node.
   */
  async #tryLeaders(forwarded: ForwardedCall, serveHere: LocalHandler): Promise<void> {
    const { call, body, clientWaitMs, relay } = forwarded;
    const { request } = call;
    const waitMs = hopsOf(request) > 0 ? 0 : Math.min(clientWaitMs, LEADER_WAIT_MS_MAX);
    const giveUpAtMs = performance.now() + waitMs;
    let reply: Reply = NO_LEADER;
    while (!call.isDone) {
      if (this.#node.group.status().role === 'leader') {
        return serveHere(Buffer.isBuffer(body) ? body : undefined);
      }
      const link = this.#leader.link();
      const tried = link === undefined ? NO_LEADER_KNOWN : await attempt(link, forwarded);
      if (tried.kind === 'streamed') return;
      ({ reply } = tried);
      const isBodyConsumed = body === request && request.readableDidRead;
      if (tried.kind === 'final' || isBodyConsumed || performance.now() >= giveUpAtMs) break;
      if (this.#stopping) return call.respond(groupErrors.stopping);
      await this.#leader.next(link?.url);
    }
    relayReply(call, reply, relay);
  }
}

/** Returns whether the response to a request may contain leased messages. */
function mayLease({ route: { row, api }, request }: Call, body: ForwardedCall['body']): boolean {
  if (api.aws === undefined)
    return row === v1Endpoints.receive || row === v1Endpoints.streamMessages;
  return api.aws.isReceive(request, Buffer.isBuffer(body) ? body : Buffer.alloc(0));
}

/** Makes one attempt to forward the request. */
async function attempt(link: LeaderLink, forwarded: ForwardedCall): Promise<AttemptResult> {
  const { call, body, clientWaitMs, relay } = forwarded;
  const { request, response } = call;
  const { method = '' } = request;
  const isSigned = call.route.api.aws !== undefined;
  if (relay !== undefined) relay.link = link;
  const wantsProgress = request.headers[PROGRESS] !== undefined;
  const asksProgress = !wantsProgress && hasBody(request);
  const leaderRequest: LeaderRequest = {
    method,
    path: call.target,
    host: isSigned ? request.headers.host : undefined,
    head: [
      ...forwardedRequestHead(request, isSigned),
      ...call.node.guard.restrictionsFor(request),
      ...(asksProgress ? [headers.progress, 'yes'] : []),
      ...(relay === undefined ? [] : [headers.relay, relay.id]),
      ...headOfBody(forwarded),
    ],
    body,
    silenceMsMax: responseMsMax(clientWaitMs),
    isBackpressured: () => response.writableNeedDrain,
    onProgress: () => {
      if (wantsProgress && !call.isDone) response.writeProcessing();
    },
  };
  const sent = await link.send(leaderRequest, (abort) => {
    forwarded.abort = abort;
  });
  if (sent.kind !== 'responded') return noResponse(sent, link, forwarded);
  const upstream = sent.response;
  if (!isSmall(upstream, method)) return relayStream(upstream, call, relay);
  try {
    const reply = await bufferResponse(upstream);
    return { kind: isTransient(reply) ? 'refused' : 'final', reply };
  } catch (error) {
    return noResponse({ kind: 'lost', why: String(error) }, link, forwarded);
  }
}

/**
 * Classifies an attempt that got no response. Reads have no side effects, so they can always be retried. In the AWS
 * protocols, a `GET` request can be a write, and a receive request that loses its leader gets an empty response.
 */
function noResponse(
  { kind, why }: Exclude<SendResult, { kind: 'responded' }>,
  { url }: LeaderLink,
  { call: { request, route }, relay }: ForwardedCall,
): AttemptResult {
  const { aws } = route.api;
  if (kind === 'lost' && aws !== undefined)
    return relay === undefined ? LOST : { kind: 'final', reply: aws.emptyReceive(request) };
  if (kind === 'lost' && request.method !== 'GET' && request.method !== 'HEAD') return LOST;
  const text = `This node cannot reach the leader at ${url} (${why}). Retry shortly, or send the request to another node.`;
  return { kind: 'refused', reply: new ErrorReply('leader-unreachable', text) };
}

function headOfBody({ body, call }: ForwardedCall): string[] {
  if (Buffer.isBuffer(body)) return ['Content-Length', String(body.length)];
  const { method } = call.request;
  const { 'content-length': length } = call.headers;
  if (body !== undefined) {
    return length === undefined ? ['Transfer-Encoding', 'chunked'] : ['Content-Length', length];
  }
  return method === 'GET' || method === 'HEAD' ? [] : ['Content-Length', '0'];
}

/** Returns the longest time that a healthy leader can take to respond: a full long poll, plus the time to commit. */
function responseMsMax(clientWaitMs: number): number {
  return clientWaitMs + Math.max(Math.min(clientWaitMs, V1_TIMEOUT_MS), SLACK_MS) + SLACK_MS;
}
