import { type Methods, bindMethodsLazily } from '../common/bound-methods.ts';
import {
  checkBodyFirst,
  checkTarget,
  isIteration,
  isObject,
  wrongCall,
} from '../common/call-shapes.ts';
import { invalidCall } from '../common/error.ts';
import { JSON_TYPE, type ReceivedMessage, type RunPosition } from '../messages/detached-bodies.ts';
import { encodeResult } from '../messages/json-value.ts';
import { type MessageFields, type ReceivedText, bodyOf } from '../messages/message-codec.ts';
import { checkOptions, describeType } from '../common/option-check.ts';
import { OPTIONS } from '../common/option-names.ts';
import { type CallOptions, roundDelay } from '../common/options.ts';
import { OutputWriter } from '../output/output-writer.ts';
import { copyBytes } from '../platform/bytes.ts';
import { performance } from '../platform/timers.ts';
import type { InputOf, TopicTarget } from '../publishing/addressed-message.ts';
import { FollowUps, resultPayload } from '../publishing/follow-ups.ts';
import type { Ending } from '../steps/execution-host.ts';
import type { Execution } from '../steps/execution.ts';
import {
  type Operation,
  callOperation,
  runOperation,
  signalOperation,
  sleepOperation,
} from '../steps/operations.ts';
import type {
  Recorded,
  ResultOf,
  StepContext,
  StepPolicy,
  WaitForSignalOptions,
} from '../steps/step-types.ts';
import { LARGE_RESULTS, checkFeature } from '../transport/feature-support.ts';
import { describeFailure } from '../handlers/failure-text.ts';
import type {
  AckOptions,
  DeliveryNackOptions,
  JobParts,
  JobUpdate,
  ReleaseOptions,
} from '../handlers/job.ts';
import { type Dependency, fetchDependencies, resultsOf, updateJob } from '../handlers/job.ts';
import { withDroppedResult } from './dropped-result.ts';
import { noteWait } from './handler-context.ts';
import type { ProgressReporter } from './progress-reporter.ts';
import { type LeaseOf, type SettlementOf, releaseOf } from '../handlers/settlements.ts';

export type SettleItem = SettlementOf<Delivery>;
export type Lease = LeaseOf<Delivery>;

export interface DeliverySettler {
  readonly parts: JobParts;
  /** Resolves when the cluster has committed the settlement. */
  settle(item: SettleItem, delivery: Delivery): Promise<void>;
  progressOf(delivery: Delivery): ProgressReporter;
  /** Reports progress or output that could not be stored. Never throws. */
  onValueError(error: unknown, delivery: Delivery): void;
  /** Set only for a consumer with a handler, because a loop cannot be suspended. */
  readonly createExecution?: ((delivery: Delivery) => Execution) | undefined;
  /** Called when the cluster has confirmed an ack. */
  readonly onAcked?: ((delivery: Delivery, result: unknown) => void) | undefined;
  /** Called before a method of the delivery throws because of an invalid argument. */
  onInvalidCall?(error: unknown, delivery: Delivery): void;
}

/** Works like `Promise.all`, but rejects only after all promises have settled, so that a nack cannot overtake them. */
async function waitForAll(promises: readonly (Promise<unknown> | undefined)[]): Promise<void> {
  for (const each of await Promise.allSettled(promises.filter((promise) => promise !== undefined)))
    if (each.status === 'rejected') throw each.reason;
}

/** Unlike `instanceof` alone, this also recognizes an error from another realm. */
const isError = (value: unknown): boolean =>
  value instanceof Error || describeType(value) === 'error';

/** What the deliveries of one receive response share. */
export interface Origin extends Pick<ReceivedText, 'maxFailures' | 'maxCrashes' | 'retains'> {
  readonly settler: DeliverySettler;
}

/**
 * A message leased to this consumer. No other consumer receives the message until the lease expires.
 *
 * Settle the delivery with `ack`, `nack`, `release` or `reject`. Each method resolves when the cluster has stored the
 * result, and is safe to call without `await`. The methods reject with `lease-lost` if the lease has expired, or with
 * `cancelled` if the message was canceled. You can destructure the methods, as in `({ body, step }) => …`.
 */
export class Delivery<Body = unknown, Result = unknown> {
  /** Message ID, unique within the cluster. */
  readonly id: string;
  /** The ID that `publish` returned. It equals `id` until the job is redriven or moved, so it suits idempotency keys. */
  readonly originalId: string;
  /** Position in the topic's publish order, starting at 1. */
  readonly sequence: number;
  /** The published body. Binary data is returned as a `Buffer`. */
  readonly body: Body;
  readonly contentType: string;
  readonly key: string | undefined;
  readonly priority: number;
  readonly attributes: Readonly<Record<string, string>>;
  /** Metadata with a `type` and either a `value` or a `valueBase64`, if the message has any. */
  readonly typedAttributes: ReceivedMessage['typedAttributes'];
  /** Where the message came from, if another topic's `deadLetterTo` moved it here. */
  readonly origin: ReceivedMessage['origin'];
  /** Time the message was published, as an RFC 3339 string. */
  readonly publishedAt: string;
  /** Time the message's TTL expires, as an RFC 3339 string. */
  readonly expiresAt: string | undefined;
  readonly dedupId: string | undefined;
  readonly dedupUntil: ReceivedMessage['dedupUntil'];
  /** Attempt number, starting at 1. It is `failures` + 1, so prefetching and releasing do not increase it. */
  readonly attempt: number;
  /** Number of times the message has been leased, including this lease and leases that were only prefetched. */
  readonly deliveries: number;
  /** Number of earlier failed attempts. */
  readonly failures: number;
  /** Number of earlier crashes that counted toward `maxCrashes` instead of `failures`. */
  readonly crashes: number;
  /** Time the initial lease expires, as an RFC 3339 string. Extending the lease does not update this value. */
  readonly leaseExpiresAt: string;
  /** Lease token. Pass it to `Topic.settle` or the HTTP API to settle the delivery from another process. */
  readonly token: string;
  /** The flow ID and the step name, if the message is a step of a flow. */
  readonly flow: ReceivedMessage['flow'];
  /** The message's own `maxFailures`, if it overrides the topic's setting. `null` means unlimited. */
  readonly maxFailures: ReceivedMessage['maxFailures'];
  /** The message's own `maxCrashes`, if it overrides the topic's setting. */
  readonly maxCrashes: number | undefined;
  /** The fields of the topic's `backoff` that the message overrides, if any. */
  readonly backoff: ReceivedMessage['backoff'];
  #at: RunPosition | undefined;
  readonly #origin: Origin;
  readonly #expiredLeases: number;
  readonly #hasSteps: boolean;
  /** Whether the application has read `isLastAttempt` as `true`. No step resets the failure count after that. */
  #hasPromisedLastAttempt = false;
  /**
   * The message as received. This field is set only if the body was sent as raw bytes after the JSON. Such a body is
   * decoded lazily. After that, the field remains set only if `ackOf` needs the bytes in place of a parsed body.
   */
  #detached: ReceivedMessage | undefined;
  /** The lease, while it is being extended automatically. */
  #lease: Lease | undefined;
  #leaseIndex = -1;
  /** Index in the `SharedLeaseTable`, or `undefined` until the delivery is handed to user code. */
  #tableIndex: number | undefined;
  #lost: AbortController | undefined;
  /** Whether the application has read `signal`. */
  #isWatched = false;
  #isSettled = false;
  /** Time the handler started. Set only if the topic has retention. */
  #startedMs: number | undefined;
  #progress: ProgressReporter | undefined;
  #output: OutputWriter | undefined;
  #staged: FollowUps | undefined;
  /** Created by the first durable call. */
  #execution: Execution | undefined;
  #onRunEnd: ((ending?: Ending) => void) | undefined;
  #bound: Methods | undefined;

  static {
    bindMethodsLazily(this.prototype, (job) => (#bound in job ? (job.#bound ??= {}) : undefined));
  }

  /** Used internally by the consumer. */
  static executionOf(delivery: Delivery): Execution | undefined {
    return delivery.#execution;
  }

  static outputOf(delivery: Delivery): OutputWriter | undefined {
    return delivery.#output;
  }

  /** Returns how many leases of the job have expired in a row, including those that were only prefetched. */
  static expiredLeasesOf(delivery: Delivery): number {
    return delivery.#expiredLeases;
  }

  /** Returns the `maxCrashes` that applies to the job, if any. */
  static crashLimitOf(delivery: Delivery): number | undefined {
    return delivery.maxCrashes ?? delivery.#origin.maxCrashes;
  }

  /** Returns whether one more crash makes the job a dead letter. */
  static diesOfCrash(delivery: Delivery): boolean {
    const limit = Delivery.crashLimitOf(delivery);
    return limit === undefined
      ? Delivery.isLastAttempt(delivery) === true
      : delivery.crashes + 1 >= limit;
  }

  /** Returns a function that drops the follow-up messages which are staged after this call. */
  static saveFollowUps(delivery: Delivery): () => void {
    const staged = delivery.#staged;
    const saved = staged && new FollowUps(delivery.#origin.settler.parts.publishing, staged);
    return () => void (delivery.#staged = saved);
  }

  /** Works like `isLastAttempt`, but for the SDK's own use, so it promises the handler nothing. */
  static isLastAttempt(delivery: Delivery, failures = delivery.failures): boolean | undefined {
    const { maxFailures: limit = delivery.#origin.maxFailures } = delivery;
    return limit === undefined ? undefined : limit !== null && failures + 1 >= limit;
  }

  static hasPromisedLastAttempt(delivery: Delivery): boolean {
    return delivery.#hasPromisedLastAttempt;
  }

  /** Returns whether the job had durable steps or signals when it was delivered. */
  static hasSteps(delivery: Delivery): boolean {
    return delivery.#hasSteps;
  }

  /** Gives the delivery the lease with which its suspended job was resumed. */
  static replaceToken(delivery: Delivery, token: string): void {
    Object.assign(delivery, { token });
    delivery.#at = undefined;
  }

  static noteSuspension(delivery: Delivery): void {
    delivery.#onRunEnd?.();
  }

  /** Sets the function that is called when a run with durable steps ends or is suspended. */
  static onRunEnd(delivery: Delivery, listener: (ending?: Ending) => void): void {
    delivery.#onRunEnd = listener;
  }

  /** Notes that a run with durable steps has ended, although its handler may never return. */
  static endRun(delivery: Delivery, ending: Ending): void {
    delivery.#isSettled = true;
    delivery.#onRunEnd?.(ending);
  }

  /** Returns a promise if the latest progress is not stored yet. */
  static flushProgress(delivery: Delivery): Promise<void> | undefined {
    return delivery.#progress?.flush();
  }

  /**
   * Builds the settlement for an ack. Call this before removing the delivery from its lease. The settlement can then
   * use the lease's `recall` function instead of keeping the body in memory while the ack is in flight.
   */
  static ackOf(delivery: Delivery, result?: string, followUps = delivery.#staged): SettleItem {
    const { token: item } = delivery;
    const at = delivery.#at;
    const startedMs = delivery.#startedMs;
    const runMs = startedMs === undefined ? undefined : Math.floor(performance.now() - startedMs);
    const payload = followUps === undefined ? resultPayload(result) : followUps.payload(result);
    // If `signal` was accessed, keep the delivery so that the signal can still be aborted. `prepareAck` also needs it.
    if (
      delivery.#lost !== undefined ||
      delivery.#output !== undefined ||
      payload?.hasLargeResult === true
    )
      return { kind: 'ack', item, at, runMs, payload, delivery, recall: undefined };
    const recall = delivery.#lease?.recall;
    const kept = recall === undefined ? delivery.#unopened() : undefined;
    return { kind: 'ack', item, at, runMs, payload, delivery: kept, recall };
  }

  /** Notes the time at which the delivery is handed to user code. */
  static start(delivery: Delivery, nowMs: number): void {
    if (delivery.#origin.retains) delivery.#startedMs = nowMs;
  }

  /** Notes that `item` is about to be sent. Returns a promise if it must wait for output, progress or a validator. */
  static prepare(delivery: Delivery, item: SettleItem): Promise<unknown> | undefined {
    if (item.kind === 'extend') return undefined;
    delivery.#isSettled = true;
    if (delivery.#execution === undefined) delivery.#output?.endEarly();
    const reported = delivery.#progress?.flush();
    // A failure is recorded even if its output cannot be stored.
    const ready =
      item.kind === 'ack'
        ? Delivery.prepareAck(delivery, item)
        : delivery.#output?.flush()?.catch(() => undefined);
    return ready === undefined ? reported : waitForAll([reported, ready]);
  }

  /** Returns a promise if an ack has conditions that are not met yet. Call this again before each retry of the ack. */
  static prepareAck(delivery: Delivery, item: SettleItem): Promise<unknown> | undefined {
    if (item.kind !== 'ack') return undefined;
    const { payload } = item;
    const stored = delivery.#output?.flush();
    if (stored === undefined && payload?.hasLargeResult !== true) return payload?.validation;
    const { api } = delivery.#origin.settler.parts;
    const supported = payload?.hasLargeResult ? checkFeature(api, LARGE_RESULTS) : undefined;
    return waitForAll([stored, payload?.validation, supported]);
  }

  /** Undoes `prepare` after a settlement had no effect, so that the application can continue with the delivery. */
  static reopen(delivery: Delivery): void {
    delivery.#isSettled = false;
  }

  /**
   * Decodes a body that arrived as raw bytes, just before the delivery is handed to user code. The body goes into a new
   * `Delivery`, because the buffered delivery may already be in V8's old generation. Attaching the body to that object
   * would delay the body's garbage collection.
   */
  static open<Body>(delivery: Delivery<Body>): Delivery<Body> {
    const message = delivery.#detached;
    if (message?.bytes === undefined || delivery.body !== undefined) return delivery;
    const lease = delivery.#lease;
    const isJson = message.contentType === JSON_TYPE;
    // Bytes are copied so that keeping one message does not retain the whole response. A copy is also aligned for typed
    // arrays, and the application can transfer it to a worker without affecting other messages.
    const body = isJson ? bodyOf(message) : copyBytes(message.bytes);
    const opened = new Delivery<Body>(message, delivery.#origin, body as Body);
    const keepsBytes = isJson && lease?.recall === undefined;
    opened.#detached = keepsBytes ? { ...message, bytes: copyBytes(message.bytes) } : undefined;
    opened.#lost = delivery.#lost;
    if (lease !== undefined) {
      lease.deliveries[delivery.#leaseIndex] = opened;
      Delivery.setLease(opened, lease, delivery.#leaseIndex);
      Delivery.setLease(delivery, undefined);
    }
    return opened;
  }

  /** Used internally by `LeaseExtender`. */
  static runOf(delivery: Delivery): RunPosition | undefined {
    return delivery.#at;
  }

  /** Used internally by `LeaseExtender`. */
  static tableIndexOf(delivery: Delivery): number | undefined {
    return delivery.#tableIndex;
  }

  /** Used internally by `LeaseExtender`. */
  static setTableIndex(delivery: Delivery, index: number): void {
    delivery.#tableIndex = index;
  }

  /** Aborts the delivery's `signal` to tell the handler to stop. */
  static abort(delivery: Delivery, error: unknown): void {
    delivery.#lost ??= new AbortController();
    delivery.#lost.abort(error);
  }

  /** Returns whether the handler may have stopped early because its signal was aborted. */
  static wasInterrupted(delivery: Delivery): boolean {
    return delivery.#isWatched && Delivery.wasAborted(delivery);
  }

  static wasAborted(delivery: Delivery): boolean {
    return delivery.#lost?.signal.aborted === true;
  }

  /** Used internally by `LeaseExtender`. */
  static leaseOf(delivery: Delivery): Lease | undefined {
    return delivery.#lease;
  }

  /** Used internally by `LeaseExtender`. */
  static setLease(delivery: Delivery, lease: Lease | undefined, index = -1): void {
    delivery.#lease = lease;
    delivery.#leaseIndex = index;
  }

  /** Returns the delivery's index in `Lease.deliveries`. Used internally by `LeaseExtender`. */
  static leaseIndexOf(delivery: Delivery): number {
    return delivery.#leaseIndex;
  }

  constructor(message: ReceivedMessage, origin: Origin, openedBody?: Body) {
    this.id = message.id;
    this.originalId = message.originalId ?? message.id;
    this.sequence = message.sequence;
    this.#detached = message.bytes === undefined ? undefined : message;
    // The body is not checked against the `Body` type at runtime.
    this.body = (this.#detached === undefined ? bodyOf(message) : openedBody) as Body;
    this.contentType = message.contentType;
    this.key = message.key;
    this.priority = message.priority;
    this.attributes = message.attributes;
    this.typedAttributes = message.typedAttributes;
    this.origin = message.origin;
    this.publishedAt = message.publishedAt;
    this.expiresAt = message.expiresAt;
    this.dedupId = message.dedupId;
    this.dedupUntil = message.dedupUntil;
    this.crashes = message.crashes ?? 0;
    this.maxCrashes = message.maxCrashes;
    this.attempt = message.failures + 1;
    this.deliveries = message.deliveries;
    this.failures = message.failures;
    this.leaseExpiresAt = message.leaseExpiresAt;
    this.token = message.token;
    this.flow = message.flow;
    this.maxFailures = message.maxFailures;
    this.backoff = message.backoff;
    this.#at = message.at;
    this.#origin = origin;
    this.#expiredLeases = message.expiredLeases ?? 0;
    this.#hasSteps = message.hasSteps === true;
  }

  /**
   * Returns a copy that holds only the raw bytes of the body. Returns this delivery if the body did not arrive as raw
   * bytes.
   */
  #unopened(): Delivery {
    return this.#detached === undefined ? this : new Delivery<Body>(this.#detached, this.#origin);
  }

  /** Runs code that validates arguments, and tells the settler if it throws. */
  #checked<Value>(check: () => Value): Value {
    try {
      return check();
    } catch (error) {
      this.#origin.settler.onInvalidCall?.(error, this);
      throw error;
    }
  }

  /** The job's name, which is its attribute `name`. */
  get name(): string | undefined {
    return this.attributes['name'];
  }

  /**
   * Aborted when the handler should stop. Pass this signal to long-running operations. The abort reason is one of these:
   * - An `RrmqError` with the code `lease-lost`, if the lease expired or could not be extended in time.
   * - An `RrmqError` with the code `cancelled`, if the message was canceled.
   * - An `RrmqError` with the code `aborted`, if the timeout of `consumer.stop()` elapsed, or if a handler with durable steps has thrown.
   * - A `DOMException` named `TimeoutError`, if the handler exceeded `jobTimeoutMs`.
   */
  get signal(): AbortSignal {
    this.#isWatched = true;
    this.#lost ??= new AbortController();
    return this.#lost.signal;
  }

  /**
   * Whether one more failure makes the message a dead letter. The value is `undefined` if the node did not report the
   * topic's `maxFailures`, which `Topic.receive` requests only with the `ahead` option. A new durable step resets the
   * failure count and can make the value `false`, but only until the handler has read it as `true`.
   */
  get isLastAttempt(): boolean | undefined {
    const isLast = Delivery.isLastAttempt(this, this.#execution?.failures);
    this.#hasPromisedLastAttempt ||= isLast === true;
    return this.#execution?.hasFatalFailure === true || isLast;
  }

  /** Whether a result is sent. It is if the topic has retention, or the job is a flow step, has moved or has durable steps. */
  get keepsResult(): boolean {
    return (
      this.#origin.retains ||
      this.flow !== undefined ||
      this.originalId !== this.id ||
      this.#execution !== undefined
    );
  }

  /**
   * Runs `work` and records its result, a JSON value of at most 1 MiB. When the job is retried or resumed, the call
   * returns the recorded result without running `work`. The name must be unique within the job.
   */
  step<Value>(name: string, work: () => Value): Promise<Recorded<Awaited<Value>>>;
  /**
   * Runs `work` like a step without a policy, but retries it according to `policy` before the handler sees its error.
   * That error is final. If it escapes the handler, the job becomes a dead letter without another attempt.
   */
  step<Value>(
    name: string,
    work: (context: StepContext) => Value,
    policy: StepPolicy,
  ): Promise<Recorded<Awaited<Value>>>;
  step(
    name: string,
    work: (context: StepContext) => unknown,
    policy?: StepPolicy,
  ): Promise<unknown> {
    return this.#addStep(name, (_, { options }) => runOperation(work, policy, options.policy));
  }

  /** Publishes a child job exactly once and returns its result. Rejects with `JobFailed` if the child fails. */
  call<Target extends TopicTarget>(
    name: string,
    topic: Target,
    body: InputOf<Target>,
    options?: Omit<MessageFields, 'dedupUntil' | 'onDuplicate'>,
  ): Promise<ResultOf<Target>>;
  call(
    name: string,
    topic: TopicTarget,
    ...[body = null, options = {}, extra]: [unknown?, MessageFields?, unknown?]
  ): Promise<unknown> {
    this.#checked(() => {
      checkTarget('job.call', 'stepName, ', topic, body);
      checkBodyFirst('job.call', 'stepName, topic, ', OPTIONS.child, [body, options, extra]);
    });
    // A job cannot be suspended inside a step function.
    if (this.#execution?.isInStepFunction === true) noteWait();
    return this.#addStep(name, (parts) => callOperation(parts, topic, body, options));
  }

  /** Suspends the job until `topic.signal` sends the signal with this name, and returns its payload. */
  waitForSignal<Payload = unknown>(
    name: string,
    options?: WaitForSignalOptions<Payload> & { readonly timeoutMs?: undefined },
  ): Promise<Payload>;
  /** Suspends the job until the signal arrives. Returns its payload, or `undefined` after `timeoutMs`. */
  waitForSignal<Payload = unknown>(
    name: string,
    options: WaitForSignalOptions<Payload>,
  ): Promise<Payload | undefined>;
  waitForSignal(name: string, options: WaitForSignalOptions = {}): Promise<unknown> {
    return this.#addStep(name, (parts) => signalOperation(parts, name, options));
  }

  /**
   * Iterates over the signals that `topic.signal` sends with this name and `append: true`, in order and each one once. The
   * job is suspended while it waits. The loop ends when one wait has lasted `timeoutMs`.
   */
  signals<Payload = unknown>(
    name: string,
    options: WaitForSignalOptions<Payload> = {},
  ): AsyncIterableIterator<Payload> {
    return this.#checked(() => this.#requireExecution().signals.iterate(name, options));
  }

  /** Suspends the job for `ms` milliseconds (at most one year), counted from the first time that it reaches this call. */
  sleep(name: string, ms: number): Promise<void> {
    return this.#addStep(name, () => {
      if (typeof name !== 'string') throw wrongCall('job.sleep', 'a name', "'cool-down', 5000");
      return sleepOperation(ms);
    });
  }

  #addStep<Value>(
    name: string,
    create: (parts: JobParts, execution: Execution) => Operation,
  ): Promise<Value> {
    return this.#checked(() => {
      const execution = this.#requireExecution();
      // A recorded value is checked at runtime only if it has a schema.
      return execution.add(name, create(this.#origin.settler.parts, execution)) as Promise<Value>;
    });
  }

  #requireExecution(): Execution {
    this.#execution ??= this.#origin.settler.createExecution?.(this);
    if (this.#execution !== undefined) return this.#execution;
    throw invalidCall(
      'invalid-parameter',
      'Durable steps need a handler, because a loop cannot be suspended. Use topic.consume(handler).',
    );
  }

  /**
   * Appends a JSON value of at most 1 MiB to the job's output, which `topic.output` reads. The value is stored before the
   * next step is recorded or the job is acked. `undefined` is ignored, and so is any value after the job is settled.
   * @throws {RrmqError} `invalid-body` if the value is not JSON. Other errors go to the consumer's `onError`.
   */
  emit(value: unknown): void;
  emit(value: unknown, second?: unknown, extra?: unknown): void {
    if (value === undefined || this.#isSettled) return;
    if (typeof value === 'string' && isObject(second) && extra === undefined)
      this.#checked(() => {
        throw wrongCall('job.emit', 'one value', '{ type, data }');
      });
    const { settler } = this.#origin;
    const isResumed = this.#hasSteps && settler.createExecution !== undefined;
    const emitter =
      this.#execution === undefined ? { isReplaying: isResumed } : this.#execution.emitter;
    if (emitter === undefined) return;
    const output = (this.#output ??= new OutputWriter({
      parts: settler.parts,
      job: this,
      isResumed,
      onError: (error) => settler.onValueError(error, this),
    }));
    if (this.#execution?.isAway === true) output.pause();
    this.#checked(() => output.emit(value, emitter));
  }

  /**
   * Stores a JSON value of at most 4 KiB with the message. Rapid calls are coalesced, and the last value is stored before
   * the message is settled. This method never throws or rejects. Its errors go to the consumer's `onError`.
   */
  progress(value: unknown): Promise<void> {
    if (this.#isSettled) return Promise.resolve();
    const { settler } = this.#origin;
    // An earlier run may have reported this value, even before its first durable call.
    if (this.#hasSteps) this.#execution ??= settler.createExecution?.(this);
    if (this.#execution?.holdProgress(() => void this.progress(value)) === true)
      return Promise.resolve();
    this.#progress ??= settler.progressOf(this);
    return this.#progress.set(value);
  }

  /**
   * Changes the stored body or priority for later attempts, and resolves when the change is on disk. This delivery keeps
   * its `body`. Rejects with `lease-lost` or `cancelled` if the lease is gone.
   */
  async update(changes: JobUpdate): Promise<void> {
    checkOptions('update()', changes, OPTIONS.updateJob);
    await updateJob(this.#origin.settler.parts, this.name, changes, async () => {
      await this.#execution?.reclaim();
      return this.token;
    });
  }

  /**
   * Stages a follow-up message, which is published atomically with the ack and dropped with any other outcome.
   * @throws {RrmqError} if the message is invalid or the delivery is already settled.
   */
  publish<Target extends TopicTarget>(
    topic: Target,
    body: InputOf<Target>,
    options?: MessageFields,
  ): void;
  publish(
    topic: TopicTarget,
    body: unknown = null,
    given: MessageFields = {},
    extra?: unknown,
  ): void {
    this.#checked(() => {
      checkTarget('job.publish', '', topic, body);
      const isCallback = isIteration(body, given, extra);
      if (!isCallback)
        checkBodyFirst('job.publish', 'topic, ', OPTIONS.stage, [body, given, extra]);
      const options = isCallback ? {} : given;
      checkOptions('job.publish()', options, OPTIONS.stage);
      const tooLate = 'A follow-up message must be staged before the delivery is settled.';
      if (this.#isSettled) throw invalidCall('settled-otherwise', tooLate);
      if (this.#execution?.isInStepFunction === true)
        throw invalidCall(
          'invalid-parameter',
          'A follow-up message that is staged inside a step would be lost when the job resumes. Call job.publish() outside the step, or use job.call().',
        );
      this.#staged ??= new FollowUps(this.#origin.settler.parts.publishing);
      this.#staged.add(topic, { ...options, body }, 'message');
    });
  }

  /** Returns the steps that this flow step depends on, including those that failed. */
  async dependencies<Value = unknown>(options: CallOptions = {}): Promise<Dependency<Value>[]> {
    checkOptions('dependencies()', options, OPTIONS.read);
    const { parts } = this.#origin.settler;
    return this.flow === undefined ? [] : fetchDependencies<Value>(parts, this.id, options);
  }

  /** Returns the results of this flow step's completed dependencies by step name. */
  async results<Value = unknown>(options: CallOptions = {}): Promise<Record<string, Value>> {
    return resultsOf(await this.dependencies<Value>(options));
  }

  /**
   * Acknowledges the message as processed, and publishes its follow-up messages.
   * @throws {RrmqError} synchronously if the result or a follow-up message is invalid.
   */
  ack(options?: AckOptions<Result>): Promise<void> {
    const { settler } = this.#origin;
    if (!options)
      return this.#noteAck(
        this.#settle(() => Delivery.ackOf(this)),
        undefined,
      );
    const [kept, followUps] = this.#checked(() => {
      checkOptions('ack()', options, OPTIONS.ack);
      const { result, publish } = options;
      const json = result === undefined ? undefined : encodeResult(result);
      // The staged list stays unchanged, so that repeating this call does not add the messages twice.
      const all = publish && new FollowUps(settler.parts.publishing, this.#staged).addAll(publish);
      return [this.keepsResult ? json : undefined, all] as const;
    });
    const dropped = kept === undefined && this.keepsResult ? options.droppedResult : undefined;
    const create = (): SettleItem =>
      withDroppedResult(Delivery.ackOf(this, kept, followUps), settler.parts.api, dropped);
    const acked = this.#settle(() => this.#checked(create));
    return this.#noteAck(acked, options.result);
  }

  #noteAck(acked: Promise<void>, result: unknown): Promise<void> {
    const { onAcked } = this.#origin.settler;
    // The settler reports a failed ack.
    if (onAcked !== undefined) acked.then(() => onAcked(this, result)).catch(() => undefined);
    return acked;
  }

  /**
   * Reports a failure. The message is retried later, or becomes a dead letter once it has failed as many times as
   * `maxFailures` allows.
   */
  nack(given: DeliveryNackOptions = {}): Promise<void> {
    // `nack(error)` and `work().catch(job.nack)` pass the reason itself.
    const isReason = typeof given === 'string' || isError(given);
    const options = isReason ? { reason: given, delayMs: given.delayMs } : given;
    // Throwing fails the attempt even if the call is not awaited. A rejected promise would let a handler ack the message.
    this.#checked(() => checkOptions('nack()', options, OPTIONS.nack));
    const { delayMs, reason } = options;
    const item = {
      ...(delayMs === undefined ? {} : { delayMs: roundDelay(delayMs) }),
      ...(reason === undefined ? {} : { reason: describeFailure(reason) }),
    };
    return this.#settle((token) => ({ kind: 'nack', item: { token, ...item } }));
  }

  /** Returns the message to the queue without counting a failure, immediately or after `delayMs`. */
  release(options?: ReleaseOptions): Promise<void> {
    if (options) this.#checked(() => checkOptions('release()', options, OPTIONS.release));
    return this.#settle((token) => releaseOf(token, options?.delayMs));
  }

  /** Moves the message to the dead-letter queue without retrying it. `reason` is a string or a caught error. */
  reject(reason?: unknown): Promise<void> {
    const item = reason === undefined ? {} : { reason: describeFailure(reason) };
    return this.#settle((token) => ({ kind: 'reject', item: { token, ...item } }));
  }

  /** Extends the lease to `leaseMs` milliseconds from now (1 second to 12 hours). Default: the topic's `leaseMs`. */
  extend(leaseMs?: number): Promise<void> {
    const item = leaseMs === undefined ? {} : { leaseMs };
    return this.#settle((token) => ({ kind: 'extend', item: { token, ...item } }));
  }

  /** Sends a settlement. A suspended job is resumed first, which gives it a new lease token. */
  #settle(create: (token: string) => SettleItem): Promise<void> {
    const { settler } = this.#origin;
    const reclaimed = this.#execution?.reclaim();
    if (reclaimed === undefined) return settler.settle(create(this.token), this);
    const settled = reclaimed.then(() => settler.settle(create(this.token), this));
    // Settlements are safe to call without `await`.
    settled.catch(() => undefined);
    return settled;
  }
}
