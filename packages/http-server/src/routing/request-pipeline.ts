import type { ServerResponse } from 'node:http';
import { UNIDENTIFIED, UNKNOWN_TOKEN, type Verdict } from '../access/guard.ts';
import { NO_ACCESS } from '../access/tokens.ts';
import type { Forwarder } from '../forwarding/forwarder.ts';
import type { Content } from '../json/content.ts';
import { checkEpoch } from '../node/cluster-epoch.ts';
import { checkFounding } from '../node/founding.ts';
import type { ServingNode } from '../node/serving-node.ts';
import { INTERNAL_ERROR } from '../replies/errors.ts';
import { ErrorReply } from '../replies/reply.ts';
import { Call, type PathParams, type Route } from '../request/call.ts';
import { notLeader } from '../request/leader-errors.ts';
import { bodyHashOf } from '../request/request-hash.ts';
import { nameTrafficGroup } from '../request/traffic-group.ts';
import { allowsForwarding } from '../wire/hop-headers.ts';
import { hasBody, limited, readBody } from '../wire/request-body.ts';

/** Raw bodies up to this size are kept after parsing, so that the request can be forwarded if this node loses leadership. */
const REFORWARDED_BYTES_MAX = 64 * 1024;

/** This error is not a redirect, because the leader may run an older release that would ignore the request's options. */
const VERSION_UNCONFIRMED = new ErrorReply(
  'no-leader',
  'This node cannot confirm the cluster version with a leader. Retry shortly, or send the request to another node.',
);

/**
 * Prepares each routed request for its handler. The pipeline authorizes the request, forwards it to the leader if
 * necessary, and reads its body.
 */
export class RequestPipeline {
  readonly #node: ServingNode;
  readonly #forwarder: Forwarder;

  constructor(node: ServingNode, forwarder: Forwarder) {
    this.#node = node;
    this.#forwarder = forwarder;
  }

  serve(route: Route, response: ServerResponse, params: PathParams): void {
    const { counts, guard } = this.#node;
    counts.begin(route.name, response);
    const call = new Call(this.#node, route, response, params);
    const misdirected =
      checkFounding(this.#node, call.request) ?? checkEpoch(this.#node, call.request);
    if (misdirected !== undefined) return call.respond(misdirected);
    const verdict = guard.authorize(call.accessRequest);
    if (verdict !== UNIDENTIFIED) this.#chooseNode(call, verdict);
    else
      void guard
        .identifyClient(call.request)
        .then(() => this.#chooseNode(call, guard.authorize(call.accessRequest)));
  }

  /**
   * Serves the request on this node or sends it to the leader. A token that this node does not recognize may be new, so
   * the node that serves the request decides whether the token is valid.
   */
  #chooseNode(call: Call, verdict: Verdict, isCurrent = false): void {
    if (!(verdict instanceof ErrorReply)) call.grant = verdict;
    else if (verdict !== UNKNOWN_TOKEN) return call.respond(verdict);
    const unsupported = call.route.checkSupport?.(call);
    if (unsupported?.code === 'member-outdated' && !isCurrent)
      return this.#confirmVersion(call, verdict);
    if (unsupported) return call.respond(verdict instanceof ErrorReply ? verdict : unsupported);
    call.reforward = this.#reforward;
    if (this.#canServe(call)) this.#admit(call);
    else this.#sendToLeader(call);
  }

  #canServe({ route: { api, row } }: Call): boolean {
    const needsLeader = api.forwards && row.answeredBy === 'leader';
    return !needsLeader || this.#node.group.status().role === 'leader';
  }

  #sendToLeader(call: Call): void {
    if (mayForward(call)) this.#forwarder.forward(call, (buffered) => this.#admit(call, buffered));
    else this.#redirectToLeader(call);
  }

  /** Chooses again after a linearizable read, because a restarted node may not have applied the latest version yet. */
  #confirmVersion(call: Call, verdict: Verdict): void {
    this.#node.group.read(({ kind }) => {
      if (call.isDone) return;
      if (kind === 'ready') this.#chooseNode(call, verdict, true);
      else call.respond(VERSION_UNCONFIRMED);
    });
  }

  /**
   * Redirects the client to the leader, for requests that disable forwarding. If an election is in progress, waits for
   * the election result first.
   */
  #redirectToLeader(call: Call): void {
    if (call.isDone) return;
    const { group, leaderChanges } = this.#node;
    if (group.status().role === 'leader') this.#admit(call);
    else if (leaderChanges.isElectionLikely) leaderChanges.next(() => this.#redirectToLeader(call));
    else call.respond(notLeader(call));
  }

  /**
   * Forwards a request if this node lost leadership while serving it. The request had no effect, so the next leader can
   * safely run the request.
   */
  readonly #reforward = (call: Call): boolean => {
    const isBodyLost = call.bytes === undefined && hasBody(call.request);
    if (isBodyLost || !mayForward(call)) return false;
    this.#forwarder.forward(call, (buffered) => this.#read(call, buffered));
    return true;
  };

  /** Serves a request on this node. `buffered` is the request body, if the forwarder has already read the body. */
  #admit(call: Call, buffered?: Buffer): void {
    if (call.grant !== NO_ACCESS) return this.#read(call, buffered);
    this.#node.guard.authorizeConfirmed(call.accessRequest, (verdict) => {
      if (verdict instanceof ErrorReply) return call.respond(verdict);
      call.grant = verdict;
      this.#read(call, buffered);
    });
  }

  #read(call: Call, buffered?: Buffer): void {
    const { route, request } = call;
    const error = route.checkHead(request);
    if (error !== undefined) call.respond(error);
    else if (!route.readsBody(request) || route.isStreamed(request)) handle(call);
    else if (buffered !== undefined) this.#decode(call, limited(buffered, route));
    else this.#upload(call);
  }

  /** Reads the body. A large body stays in the client's socket until it has its turn. */
  #upload(call: Call): void {
    const { route, request } = call;
    const { bodyBudget, largeUploads } = this.#node;
    const read = (): void =>
      readBody(request, bodyBudget, route, (body) => this.#decode(call, body));
    const bytes = request.complete ? 0 : Number(request.headers['content-length']);
    const isTooLarge = bytes > (route.encodedBytesMax ?? route.bodyBytesMax);
    if (isTooLarge || !largeUploads.needsTurn(bytes)) return read();
    request.pause();
    largeUploads.enqueue(nameTrafficGroup(call), bytes, call, () => {
      // This node may have lost its leadership during the wait.
      if (this.#canServe(call)) read();
      else this.#sendToLeader(call);
    });
  }

  #decode(call: Call, bytes: Buffer | ErrorReply): void {
    if (bytes instanceof ErrorReply) return call.respond(bytes);
    call.bytes = bytes.length <= REFORWARDED_BYTES_MAX ? bytes : undefined;
    call.bodyHash = bodyHashOf(call, bytes);
    // Allow forwarding again. The forwarder may have handed this request back when this node became the leader, and the
    // node can still lose leadership.
    call.reforward = this.#reforward;
    const content = call.route.decode(call.request, bytes);
    if (!(content instanceof Promise)) return handle(call, content);
    // A large body counts against the node's memory limit for request bodies until the body is decoded.
    const { bodyBudget } = this.#node;
    bodyBudget.bytes += bytes.length;
    content
      .then((decoded) => (call.isDone ? undefined : handle(call, decoded)))
      .finally(() => (bodyBudget.bytes -= bytes.length))
      .catch((error: unknown) => fail(call, error));
  }
}

function handle(call: Call, content?: Content | ErrorReply): void {
  if (content instanceof ErrorReply) return call.respond(content);
  call.content = content;
  if (call.route.name !== 'seed.pop') return runHandler(call);
  // A pop has no lease and a short timeout, so it waits before that timeout starts.
  const { largePops, deliveryRoom } = call.node;
  const bytes = deliveryRoom.estimate(call.params.topic ?? '', 1);
  if (largePops.needsTurn(bytes))
    largePops.enqueue(nameTrafficGroup(call), bytes, call, () => runHandler(call));
  else runHandler(call);
}

function runHandler(call: Call): void {
  try {
    const reply = call.route.handle(call);
    // Most handlers return synchronously or use callbacks. Awaiting those handlers would add a microtask to every
    // request.
    if (!(reply instanceof Promise)) call.respond(reply);
    else
      reply.then((resolved) => call.respond(resolved)).catch((error: unknown) => fail(call, error));
  } catch (error) {
    fail(call, error);
  }
}

function fail(call: Call, error: unknown): void {
  call.node.log.error(
    { err: error, call: call.route.name },
    'request failed with an unexpected error',
  );
  call.respond(INTERNAL_ERROR);
}

const mayForward = (call: Call): boolean =>
  call.route.api.forwards && allowsForwarding(call.request);
