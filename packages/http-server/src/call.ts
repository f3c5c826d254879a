import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import { type Access, type Endpoint, type V1Endpoint, headers } from '@rrmq/contract';
import { NOBODY } from './access/tokens.ts';
import { Deadlines, type Waiting } from './deadlines.ts';
import type { Content } from './json/content.ts';
import { Refusal, type Reply } from './reply.ts';
import type { ServingNode } from './serving-node.ts';

/** What a step of a call comes to: the reply, or `undefined` when the call goes on and is answered later. */
export type Answer = Reply | undefined;

/** The parameters of a path, decoded. */
export type PathParams = Readonly<
  Partial<Record<'ids' | 'topic' | 'id' | 'source' | 'name', string>>
>;

/** How one of the two APIs behaves as a whole. */
export interface Dialect {
  /** Whether a node that does not lead asks the leader on behalf of its client. */
  readonly forwards: boolean;
  /** Whether a call goes on when its client has hung up. */
  readonly outlivesClient: boolean;
  send(request: IncomingMessage, response: ServerResponse, reply: Reply): void;
}

/** A row of an endpoint table with its handler, as its dialect reads it. `CallPath` calls the methods in this order. */
export interface Route {
  /** Unique among all routes; the label in metrics. */
  readonly name: string;
  readonly row: Endpoint | V1Endpoint;
  readonly dialect: Dialect;
  /** What a caller must be allowed before the body is read. */
  readonly access: Access;
  readonly answersHead: boolean;
  /** Whether answers say how much of the log they show. */
  readonly showsIndex: boolean;
  readonly bodyBytesMax: number;
  /** Whether the handler reads the body itself. */
  isStreamed(request: IncomingMessage): boolean;
  checkHead(request: IncomingMessage): Refusal | undefined;
  decode(request: IncomingMessage, bytes: Buffer): Content | Refusal | Promise<Content | Refusal>;
  /** Parses the input, sets the deadline and calls the handler. What it throws is a fault of the node. */
  handle(call: Call): Answer | Promise<Answer>;
}

/** Links a response to its call for the port's one listener: a listener for each call costs more than its deadline. */
const CALL = Symbol('call');

type LinkedResponse = ServerResponse & { [CALL]?: Call | undefined };

/** For each response that is over: neither its deadline nor its idle connection must keep the call in memory. */
export function releaseCall(response: LinkedResponse): void {
  response[CALL]?.clearDeadline();
  response[CALL] = undefined;
}

/** A request and its response. It is answered at most once: by its handler, by the leader, or at its deadline. */
export class Call implements Waiting {
  readonly node: ServingNode;
  readonly route: Route;
  readonly request: IncomingMessage;
  response: LinkedResponse;
  readonly params: PathParams;
  /** What the client may do. */
  grant = NOBODY;
  /** The decoded body; `undefined` when the call takes none, or streams it. */
  content: Content | undefined;
  /** The body as it came, when it is small enough to be kept for the next leader. */
  bytes: Buffer | undefined;
  /** The `Idempotency-Key`, where the endpoint takes one. */
  key: string | undefined;
  /** Why the call waits, while it has neither a proposal nor a read under way. */
  heldBy: Answer;
  /** Has another node answer instead, once; `false`: that is not possible. */
  passOn: ((call: Call) => boolean) | undefined;
  /** Called when the outcome comes after the call was answered. */
  onLateOutcome: (() => void) | undefined;
  /** When its deadline first passed, by `performance.now()`. */
  expiredMs: number | undefined;
  dueAtMs = 0;
  previous: Waiting | undefined;
  next: Waiting | undefined;
  #deadline: Deadlines | NodeJS.Timeout | undefined;
  #late: Answer | ((call: Call) => Reply);
  #isAnswered = false;
  #wasPassedOn = false;

  constructor(node: ServingNode, route: Route, response: LinkedResponse, params: PathParams) {
    this.node = node;
    this.route = route;
    this.request = response.req;
    this.response = response;
    this.params = params;
    if (!route.dialect.outlivesClient) response[CALL] = this;
  }

  get headers(): IncomingHttpHeaders {
    return this.request.headers;
  }

  /** Path and query. A request may name a whole URL: no foreign host must get into a `Location`. */
  get target(): string {
    const { url = '' } = this.request;
    return url.startsWith('/') ? url : url.replace(/^[a-z]+:\/\/[^/?]*/i, '');
  }

  get isAnswered(): boolean {
    return this.#isAnswered;
  }

  /** Nobody waits for an answer any more. */
  get isOver(): boolean {
    if (this.#isAnswered || this.route.dialect.outlivesClient) return this.#isAnswered;
    return this.response.headersSent || this.response.destroyed;
  }

  /** The first reply is sent, later ones are ignored. */
  answer(reply: Answer): void {
    if (reply === undefined) return;
    if (reply instanceof Refusal && reply.cause === 'leadership' && this.#tryElsewhere()) return;
    // The index may not yet cover what becomes of a call that failed.
    if (!this.route.showsIndex || reply.status >= 500) return this.relay(reply);
    const head = [...reply.head, headers.index, String(this.node.queue.appliedIndex)];
    this.relay({ status: reply.status, head, body: reply.body });
  }

  /** Answers without adding anything. */
  relay(reply: Reply): void {
    if (this.isOver) return this.onLateOutcome?.();
    this.route.dialect.send(this.request, this.response, reply);
    this.#isAnswered = true;
    this.clearDeadline();
  }

  /** Lets a call that was answered at its deadline be answered once more, to a client that has repeated it. */
  reopen(response: ServerResponse): void {
    this.response = response;
    this.#isAnswered = false;
  }

  /** Calls back once when the call was answered or its client has gone, whichever comes first. */
  onOver(callback: () => void): void {
    this.response.once('close', callback);
  }

  /** Answers with `late` after `delayMs`, unless the call is over by then. Replaces the deadline before. */
  setDeadline(delayMs: number, late: Reply | ((call: Call) => Reply)): void {
    // Other nodes have used some of the time already.
    if (this.#wasPassedOn && this.#deadline !== undefined) return;
    this.clearDeadline();
    this.#late = late;
    const shared = this.node.deadlines.get(delayMs);
    shared?.enter(this);
    // The timer need not keep the process alive: the client's connection does.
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
    this.answer(typeof this.#late === 'function' ? this.#late(this) : this.#late);
  }

  #tryElsewhere(): boolean {
    const { passOn } = this;
    this.passOn = undefined;
    if (this.isOver || passOn?.(this) !== true) return false;
    this.#wasPassedOn = true;
    return true;
  }
}
