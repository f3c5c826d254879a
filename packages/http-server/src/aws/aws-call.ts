import { createHash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { V1_TIMEOUT_MS } from '@rrmq/contract';
import { REPEAT_AGE_MS_MAX } from '@rrmq/contract/internal';
import type { Command, Delivery, QueueResult, QueueView, Refused } from '@rrmq/queue';
import type { LeasedNow, PlainCommand, ReceiveRequest } from '@rrmq/queue/internal';
import type { AccessGuard } from '../access/guard.ts';
import type { Grant } from '../access/tokens.ts';
import { explainTimeout, receiveError } from '../calls/consuming/receive.ts';
import { type NodeInfo, type Scheme, logTimeOf } from '../node/serving-node.ts';
import { type ErrorReply, type Reply, lengthOf } from '../replies/reply.ts';
import type { Call } from '../request/call.ts';
import { findFirstReply, storeOnlyReply, storeReply } from '../request/first-responses.ts';
import { leadershipMoved } from '../request/leader-errors.ts';
import { confirm, propose, retrySoon, withIdempotencyKey } from '../request/proposals.ts';
import { type ErrorSubject, commandError } from '../request/queue-errors.ts';
import { findResult } from '../request/repeats.ts';
import { toStoredKey } from '../request/request-hash.ts';
import { FORGOTTEN } from '../request/retry-age.ts';
import { isSdkRetry, readInvocationId } from './sdk-attempts.ts';

/** How long a receive command may take after the long poll has ended. */
const GRACE_MS = 10_000;

/** The result of a command, and the log time at which the command was applied. */
export interface Applied {
  readonly result: QueueResult;
  readonly at: number;
}

/** The messages that a receive request has leased. */
export interface LeasedBatch {
  readonly topicNumber: number;
  readonly deliveries: readonly Delivery[];
  readonly leased?: LeasedNow | undefined;
}

/** How a long poll ended. */
export type Polled<Value> =
  | { readonly kind: 'received'; readonly value: Value }
  | { readonly kind: 'empty' }
  | { readonly kind: 'unknown-topic' };

const subjectOf = (command: Command): ErrorSubject => ({
  ...('topic' in command && { kind: command.kind, topic: command.topic }),
  ...('source' in command && { source: command.source }),
  ...('to' in command && { to: command.to }),
});

const EMPTY = { kind: 'empty' } as const;

/**
 * The steps of the request path that an AWS action can use. If a step fails for a reason that is outside the queue,
 * such as a timeout or lost leadership, the request path responds or forwards the request, and the step's promise never
 * settles.
 */
export class AwsCall {
  readonly request: IncomingMessage;
  readonly body: Buffer;
  readonly #call: Call;
  /** Starts renewing the leases in a response that has just been written. */
  #leased:
    | { readonly request: ReceiveRequest; readonly deliveries: LeasedBatch['deliveries'] }
    | undefined;
  #freeRoom: (() => void) | undefined;
  #hasTakenEffect = false;

  constructor(call: Call, body: Buffer) {
    this.#call = call;
    this.request = call.request;
    this.body = body;
  }

  /** The path and query, exactly as the client sent them. */
  get target(): string {
    return this.#call.target;
  }

  get queue(): QueueView {
    return this.#call.node.queue;
  }

  get guard(): AccessGuard {
    return this.#call.node.guard;
  }

  get info(): NodeInfo {
    return this.#call.node.info;
  }

  get scheme(): Scheme {
    return this.#call.node.scheme;
  }

  /** Resolves after a linearizable read barrier. */
  confirm(): Promise<void> {
    return new Promise((resolve) =>
      confirm(this.#call, (): undefined => {
        resolve();
      }),
    );
  }

  /** Resolves after a short delay, unless the request has ended by then. */
  pause(): Promise<void> {
    return new Promise((resolve) =>
      retrySoon(this.#call, (): undefined => {
        resolve();
      }),
    );
  }

  /** Proposes a command, and resolves even if the queue rejects the command. */
  propose(command: Command): Promise<Applied> {
    const call = this.#call;
    return new Promise((resolve) =>
      propose(call, command, (result, at): undefined => {
        if (command.kind === 'settle' && result.ok && result.kind === 'settled')
          call.node.workers.settled(call, command.topic, command.settle, result.settled);
        resolve({ result, at });
      }),
    );
  }

  /**
   * Makes the SDK's invocation ID, which all attempts of one call share, the request's idempotency
   * key. Resolves to whether an earlier attempt has taken effect. If that attempt has stored its
   * response, that response is sent and the promise never settles.
   */
  async useInvocationId({ identity }: Grant): Promise<boolean> {
    const call = this.#call;
    const id = readInvocationId(this.request.headers);
    if (id === undefined) return false;
    const action = this.request.headers['x-amz-target'];
    // AWS has no error for a reused ID, so a different request gets a different key.
    call.idempotencyKey = createHash('sha256')
      .update(JSON.stringify([identity, id, action, this.target]))
      .update(this.body)
      .digest('base64url');
    await this.confirm();
    await this.#unlessAnswered();
    return findResult(call) !== undefined;
  }

  /**
   * Returns an error if the SDK has marked this attempt as a retry, and the cluster may have forgotten
   * the first one. The AWS SDKs send no age, so the retry counts as being as old as any other can be.
   */
  checkRetry(): ErrorReply | undefined {
    const call = this.#call;
    if (call.idempotencyKey === undefined || !isSdkRetry(this.request.headers)) return undefined;
    const now = logTimeOf(call.node);
    const isForgotten = call.node.queue.mayHaveForgotten({
      key: toStoredKey(call, call.idempotencyKey),
      isTraffic: false,
      sentAt: now - REPEAT_AGE_MS_MAX,
      now,
      appliedBy: now + V1_TIMEOUT_MS,
    });
    return isForgotten ? FORGOTTEN : undefined;
  }

  /** Whether this attempt has stored a command under the request's idempotency key. */
  get hasTakenEffect(): boolean {
    return this.#hasTakenEffect;
  }

  /** Works like `propose`, but the first command of a request that succeeds is stored under its idempotency key. */
  async proposeOnce(command: PlainCommand): Promise<Applied> {
    if (this.#hasTakenEffect || this.#call.idempotencyKey === undefined)
      return this.propose(command);
    const applied = await this.propose(withIdempotencyKey(this.#call, command));
    this.#hasTakenEffect = applied.result.ok;
    await this.#unlessAnswered();
    return applied;
  }

  /** Sends the stored response of an earlier attempt instead of resolving, if there is one. */
  #unlessAnswered(): Promise<void> {
    const first = findFirstReply(this.#call);
    return new Promise((resolve) => (first === undefined ? resolve() : this.#call.respond(first)));
  }

  /** Stores a response under the request's idempotency key, if it has one, and sends it. */
  respondOnce(reply: Reply): undefined {
    const call = this.#call;
    const store = () => storeReply(call, reply);
    call.respond(findResult(call) === undefined ? storeOnlyReply(call, reply, store) : store());
  }

  /** Returns the error that `/v1` gives for a rejected command. */
  problemOf(refused: Refused, command: Command): ErrorReply {
    if (command.kind !== 'once') return commandError(refused, subjectOf(command));
    return commandError(refused, { ...subjectOf(command.command), idempotencyKey: command.key });
  }

  /**
   * Waits for messages, and passes them to `present` before any later entry is applied. The wait ends as empty if the
   * topic is paused, the client loses access or this node stops being the leader.
   */
  async receive<Value>(
    request: ReceiveRequest,
    present: (batch: LeasedBatch) => Value,
  ): Promise<Polled<Value>> {
    const call = this.#call;
    const { node } = call;
    const { topic, waitMs } = request;
    return new Promise((resolve, reject) => {
      if (call.isDone) return;
      node.workers.opened(call, topic);
      call.setDeadline(waitMs + GRACE_MS, () => explainTimeout(call, request));
      const cancelWait = node.receives.receive(request, (outcome) => {
        if (outcome.kind === 'received') {
          try {
            this.#track(request, outcome);
            resolve({ kind: 'received', value: present(outcome) });
          } catch (error) {
            reject(new Error('Failed to encode the received messages.', { cause: error }));
          }
        } else if (outcome.kind === 'moved' && waitMs === 0)
          call.respond(leadershipMoved(node, 'leadership'));
        else if (outcome.kind === 'empty' || outcome.kind === 'moved' || outcome.kind === 'unknown')
          resolve(EMPTY);
        else if (outcome.kind === 'refused' && outcome.code === 'unknown-topic')
          resolve({ kind: 'unknown-topic' });
        else if (outcome.kind === 'refused' && outcome.code === 'paused') resolve(EMPTY);
        else if (outcome.kind === 'group-refused' && outcome.reason === 'stopping') resolve(EMPTY);
        else call.respond(receiveError(call, topic, outcome));
      });
      // If the client loses access, its next request gets the exact error.
      const unwatch = node.openCalls.add(call.request, () => {
        cancelWait();
        resolve(EMPTY);
      });
      call.onDone(() => {
        unwatch();
        cancelWait();
      });
    });
  }

  /** Builds a response in the node's time slices for reads. The request has taken effect, so it no longer times out. */
  paced<Value>(work: () => Value): Promise<Value> {
    this.#call.clearDeadline();
    return new Promise((resolve) =>
      // The inner promise turns an exception into a rejection.
      this.#call.node.readPacer.run(() => resolve(new Promise((done) => done(work())))),
    );
  }

  /** Sends the response, and renews the leases of any received messages until the response has reached the client. */
  respond(reply: Reply): undefined {
    const { isDone, node } = this.#call;
    this.#call.respond(reply);
    this.#freeRoom?.();
    if (this.#leased === undefined) return;
    const { request, deliveries } = this.#leased;
    const { topic, leaseMs } = request;
    const bytes = lengthOf(reply.body);
    const messages = { topic, leaseMs, handles: () => deliveries, endsAt: () => bytes };
    if (isDone) node.leaseRenewer.unsent(topic, deliveries);
    else node.leaseRenewer.sent(this.request, bytes, messages);
  }

  #track(request: ReceiveRequest, { deliveries }: LeasedBatch): void {
    const { topic } = request;
    const { node } = this.#call;
    node.workers.delivered(this.#call, topic, deliveries);
    this.#call.deliveredTopic = topic;
    // The messages stay in memory until their response has been built, which happens in a later turn.
    const bodyBytes = deliveries.reduce((sum, { message }) => sum + message.body.length, 0);
    this.#freeRoom = this.#call.isDone
      ? undefined
      : node.deliveryRoom.reserveBytes(topic, bodyBytes);
    if (this.#freeRoom !== undefined) this.#call.onDone(this.#freeRoom);
    this.#leased = { request, deliveries };
  }
}
