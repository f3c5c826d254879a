import {
  ANY_TOPIC,
  type Applied,
  type AwsCall,
  type Grant,
  type LeasedBatch,
  type Transfer,
  findMissingScope,
} from '@rrmq/http-server/internal';
import type { Command, QueueResult, QueueView, Refused, TopicView } from '@rrmq/queue';
import type { PlainCommand, ReceiveRequest } from '@rrmq/queue/internal';
import { type AwsError, type ServiceErrors, fromProblem } from './errors.ts';

/** The account ID in queue URLs and ARNs. A cluster has one account. */
const ACCOUNT = '000000000000';

/** The result of authenticating a request. */
export interface Caller {
  readonly grant: Grant;
  /** The region that the request was signed for. */
  readonly region?: string | undefined;
  /** The access key, if the signature was verified. */
  readonly accessKeyId?: string | undefined;
}

type Access = Parameters<Grant['may']>[0];

type QueueCommand = PlainCommand | Extract<Command, { readonly kind: 'once' }>;

type Success<Kind> = Extract<QueueResult, { readonly ok: true; readonly kind: Kind }>;

/** Matches a host and port. A client chooses the `Host` header, and only this form is safe to put into a URL. */
const HOST = /^(?:[\w.-]{1,253}|\[[\da-f:.]{2,45}\])(?::\d{1,5})?$/i;

/**
 * The request and the node, as an action sees them. Actions run on the leader. If the node loses leadership or the
 * request times out, the pending promise never settles, and the whole action may run again on the next leader.
 */
export class Context {
  readonly account: string = ACCOUNT;
  readonly caller: Caller;
  /** The state that this node has applied. Call `confirm` before reporting what the state contains. */
  readonly queue: QueueView;
  readonly errors: ServiceErrors;
  readonly #call: AwsCall;

  constructor(call: AwsCall, caller: Caller, errors: ServiceErrors) {
    this.#call = call;
    this.caller = caller;
    this.queue = call.queue;
    this.errors = errors;
  }

  /** The region in ARNs. */
  get region(): string {
    return this.caller.region ?? 'us-east-1';
  }

  get clusterId(): string {
    return this.#call.info.clusterId;
  }

  /** The scheme, host and port that the client used, such as `http://127.0.0.1:7001`. */
  get origin(): string {
    const { scheme, request } = this.#call;
    const { host = '', 'x-forwarded-proto': proxied } = request.headers;
    return `${proxied === 'https' ? proxied : scheme}://${HOST.test(host) ? host : 'localhost'}`;
  }

  /** The queue name in the request's path, which applies if the request has no `QueueUrl`. */
  get queueInPath(): string | undefined {
    return /^[^?]*\/\d+\/([^/?]+)\/?(?:\?|$)/.exec(this.#call.target)?.[1];
  }

  /** Returns a request header. `name` must be in lowercase. */
  header(name: string): string | undefined {
    return this.#call.request.headers[name]?.toString();
  }

  queueUrl(name: string): string {
    return `${this.origin}/${this.account}/${name}`;
  }

  may(access: Access, topic?: string): boolean {
    return this.caller.grant.may(access, topic);
  }

  /** Throws unless the caller has a scope on the topic. With `any-token`, any scope on the topic is enough. */
  require(access: Access, topic: string): void {
    if (this.may(access, topic)) return;
    const scope = access === 'any-token' ? 'has no scope' : `lacks the "${access}" scope`;
    throw this.errors.denied(
      `Access to the resource is denied. The token ${scope} for ${JSON.stringify(topic.slice(0, 300))}.`,
    );
  }

  /** Throws unless the caller may carry messages from one topic to another. */
  requireTransfer(transfer: Transfer): void {
    const missing = findMissingScope(this.caller.grant, transfer);
    if (missing === undefined) return;
    if (missing.topic !== ANY_TOPIC) return this.require(missing.kind, missing.topic);
    throw this.errors.denied(
      'Returning messages to their source queues requires the scope "publish:*". Set DestinationArn, or use a token that has this scope.',
    );
  }

  /** Resolves once `queue` includes every write that was acknowledged before this call. */
  confirm(): Promise<void> {
    return this.#call.confirm();
  }

  /**
   * Returns a topic that a command is about to use, and throws if the topic does not exist. Only a missing topic costs
   * a read barrier.
   */
  async topic(name: string): Promise<TopicView> {
    if (!this.queue.has(name)) await this.confirm();
    const topic = this.queue.topic(name);
    if (topic === undefined) throw this.errors.notFound();
    return topic;
  }

  /** Proposes a command, and resolves even if the queue rejects the command. */
  propose(command: QueueCommand): Promise<Applied> {
    return command.kind === 'once' ? this.#call.propose(command) : this.#call.proposeOnce(command);
  }

  /** Proposes a command whose result must have the given kind. Throws if the queue rejects the command. */
  async commit<Kind extends Success<string>['kind']>(
    command: QueueCommand,
    kind: Kind,
  ): Promise<Success<Kind>> {
    const { result } = await this.propose(command);
    if (!result.ok) throw this.errorOf(result, command);
    if (result.kind !== kind)
      throw new TypeError(`Unexpected result "${result.kind}" for command "${command.kind}".`);
    return result as Success<Kind>;
  }

  /** Returns the default error for a command that the queue rejected. */
  errorOf(refused: Refused, command: Command): AwsError {
    return fromProblem(this.#call.problemOf(refused, command), this.errors);
  }

  /**
   * Leases messages, waiting up to `request.waitMs`, and resolves to the result of `present`. `present` runs before any
   * later entry is applied. Resolves to `undefined` if there are no messages, the topic is paused or the leader changes.
   */
  async receive<Value>(
    request: ReceiveRequest,
    present: (batch: LeasedBatch) => Value,
  ): Promise<Value | undefined> {
    const polled = await this.#call.receive(request, present);
    if (polled.kind === 'unknown-topic') throw this.errors.notFound();
    return polled.kind === 'received' ? polled.value : undefined;
  }

  /** Runs `work` at once, or in a later iteration of the event loop if other requests have used up this one. */
  paced<Value>(work: () => Value): Promise<Value> {
    return this.#call.paced(work);
  }

  /** Waits about 20 ms. A loop around this method ends when the request times out or the client disconnects. */
  pause(): Promise<void> {
    return this.#call.pause();
  }
}
