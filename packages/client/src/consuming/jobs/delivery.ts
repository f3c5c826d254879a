import { type Binding, createBoundFactory } from '../../common/bound-methods.ts';
import { checkTarget, selectOptions, wrongCall } from '../../common/call-shapes.ts';
import { invalidCall } from '../../common/error.ts';
import { checkOptions, isError, isObject, warnOnce } from '../../common/option-check.ts';
import { OPTIONS } from '../../common/option-names.ts';
import { type CallOptions, roundDelay } from '../../common/options.ts';
import { describeFailure } from '../../handlers/failure-text.ts';
import {
  type AckOptions,
  type DeliveryNackOptions,
  type JobParts,
  type JobUpdate,
  type ReleaseOptions,
  type Dependency,
  fetchDependencies,
  resultsOf,
  updateJob,
} from '../../handlers/job.ts';
import { type SettlementOf, checkScope, releaseOf } from '../../handlers/settlements.ts';
import type { Cost } from '../../messages/cost.ts';
import type { ReceivedMessage } from '../../messages/detached-bodies.ts';
import { encodeResult } from '../../messages/json-value.ts';
import type { MessageFields } from '../../messages/message-codec.ts';
import type { TypedJson } from '../../messages/result-types.ts';
import type { InputOf, TopicTarget } from '../../publishing/addressed-message.ts';
import { FollowUps } from '../../publishing/follow-ups.ts';
import type { CallManyOptions, ChildOptions } from '../../steps/child-options.ts';
import type { Ending } from '../../steps/execution-host.ts';
import type { Execution } from '../../steps/execution.ts';
import {
  type Operation,
  callOperation,
  fanOutOperation,
  runOperation,
  signalOperation,
  sleepOperation,
} from '../../steps/operations.ts';
import { type RaceOptions, type RaceResult, race } from '../../steps/race.ts';
import type { GuardOptions } from '../../steps/step-guards.ts';
import type {
  Recorded,
  ResultOf,
  StepContext,
  StepPolicy,
  WaitForSignalOptions,
} from '../../steps/step-types.ts';
import { noteWait } from './handler-context.ts';

/** The validated arguments of `ack`. */
export interface AckContent {
  readonly result: unknown;
  /** The serialized result, if the cluster keeps it. */
  readonly json: TypedJson | undefined;
  readonly followUps: FollowUps | undefined;
  readonly dropped: AckOptions['droppedResult'];
}

/** The part of a `JobRecord` that the public job uses. The job validates arguments, and the record holds all state. */
export interface DeliveryRecord {
  readonly parts: JobParts;
  readonly token: string;
  readonly keepsResult: boolean;
  readonly isSettled: boolean;
  /** Created by the first durable call. */
  readonly execution: Execution | undefined;
  /** The follow-up messages that the ack will publish. */
  staged: FollowUps | undefined;
  /** Called when a run with durable steps ends, or without an argument when its job is suspended. */
  onRunEnd: ((ending?: Ending) => void) | undefined;
  /** Returns `job.signal`, and notes that the application may react to it. */
  watchSignal(): AbortSignal;
  /** Returns `call`. If it tells the application that the lease is lost, it interrupts the job like an aborted `job.signal`. */
  watchLease(call: Promise<void>): Promise<void>;
  /** Returns `job.isLastAttempt`, and notes that the application may rely on it. */
  revealLastAttempt(): boolean | undefined;
  /** Runs code that validates arguments, and tells the consumer if it throws. */
  check<Value>(validate: () => Value): Value;
  requireExecution(): Execution;
  emit(value: unknown): void;
  progress(value: unknown): Promise<void>;
  reportCost(cost: Cost): void;
  ack(content?: AckContent): Promise<void>;
  /** Sends a settlement. A suspended job is resumed first, which gives it a new lease token. `isRetry` first reopens a failed step. */
  settle(create: (token: string) => SettlementOf<never>, isRetry?: boolean): Promise<void>;
}

/** Assigned on first use, so that bundlers can omit this module from a program that only publishes. */
let createBound: ((...args: ConstructorParameters<typeof Delivery>) => Delivery) | undefined;

/**
 * A message leased to this consumer. No other consumer receives the message until the lease expires.
 *
 * Settle the delivery with `ack`, `nack`, `release` or `reject`. Each method resolves when the cluster has stored the
 * result, and is safe to call without `await`. The methods reject with `lease-lost` if the lease has expired, or with
 * `cancelled` if the message was canceled. An ack still counts after the expiry, until the next delivery.
 * You can destructure the methods, as in `({ body, step }) => …`.
 */
export class Delivery<Body = unknown, Result = unknown> {
  /** The ID that `publish` returned. It stays the same through retries, redrives and moves, so it suits idempotency keys. */
  readonly id: string;
  /** The same as `id`. */
  readonly originalId: string;
  /** Number of times that the job has been redriven or moved, except by `deadLetterTo`. */
  readonly redrives: number;
  /** Position in the topic's publish order, starting at 1. A redrive or a move changes it. */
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
  /**
   * Number of earlier crashes that counted toward `maxCrashes` instead of `failures`. With a limit of 3 or more, the job
   * may only have been prefetched during the first one.
   */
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
  /** The estimated cost that the job was published with, if any. */
  readonly cost: Cost | undefined;
  readonly #record: DeliveryRecord;
  #binding: Binding | undefined;

  /** Used internally by the wrappers of a handler, which receive only the public job. */
  static recordOf(delivery: Delivery): DeliveryRecord {
    return delivery.#record;
  }

  /** Used internally in place of the constructor, to create a job whose methods are bound. */
  static create<Body>(
    message: ReceivedMessage,
    body: Body,
    record: DeliveryRecord,
  ): Delivery<Body> {
    createBound ??= createBoundFactory(Delivery, (job) =>
      #binding in job ? (job.#binding ??= [job, new Map()]) : undefined,
    );
    return createBound(message, body, record) as Delivery<Body>;
  }

  constructor(message: ReceivedMessage, body: Body, record: DeliveryRecord) {
    this.id = message.id;
    this.originalId = message.originalId ?? message.id;
    this.redrives = message.redrives ?? 0;
    this.sequence = message.sequence;
    this.body = body;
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
    this.cost = message.cost;
    this.#record = record;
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
   * - An `RrmqError` with the code `suspended`, if a suspended job has ended, or continues in another run of its handler.
   * - A `DOMException` named `TimeoutError`, if the handler exceeded `jobTimeoutMs`.
   */
  get signal(): AbortSignal {
    return this.#record.watchSignal();
  }

  /**
   * Whether one more failure makes the message a dead letter. The value is `undefined` if the node did not report the
   * topic's `maxFailures`, which `Topic.receive` requests only with the `ahead` option. A new durable step resets the
   * failure count and can make the value `false`, but only until the handler has read it as `true`. In a step
   * function, the value says whether this is the step's last attempt.
   */
  get isLastAttempt(): boolean | undefined {
    return this.#record.revealLastAttempt();
  }

  /**
   * How close a durable job is to its limits on steps, output and large results, from 0 to 1. It is the largest share that
   * was used when the handler's latest result was recorded. Every resume sees the same values, so it can decide a branch.
   */
  get usage(): number {
    return this.#record.execution?.usage ?? 0;
  }

  /** Whether a result is sent. It is if the topic has retention, or the job is a flow step, has moved or has durable steps. */
  get keepsResult(): boolean {
    return this.#record.keepsResult;
  }

  /**
   * Runs `work` and records its result. When the job is retried or resumed, the call returns the recorded result without
   * running `work`. The name must be unique within the job.
   *
   * The result can have JSON values, dates, maps, sets and bytes, of up to 8 MiB. With any other result, the step still
   * completes, but returns a placeholder whose use makes the job a dead letter.
   *
   * A failed function is retried with the job's `maxFailures` and `backoff` before the handler sees its error. That error
   * is final. If it escapes the handler, the job becomes a dead letter without another attempt.
   */
  step<Value>(name: string, work: () => Value): Promise<Recorded<Awaited<Value>>>;
  /** Runs `work` like a step without a policy, but retries it according to `policy`, and passes it a context. */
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
    return this.#addStep(name, 'run', (_, { options }) =>
      runOperation(work, policy, options.policy),
    );
  }

  /**
   * Publishes a child job exactly once and returns its result. Rejects with `JobFailed` if the child fails. The body
   * and the result are validated if `topic` has validators.
   */
  call<Target extends TopicTarget>(
    name: string,
    topic: Target,
    body: InputOf<Target>,
    options?: ChildOptions,
  ): Promise<ResultOf<Target>>;
  call(
    name: string,
    topic: TopicTarget,
    ...[body, given, extra]: [unknown?, ChildOptions?, unknown?]
  ): Promise<unknown> {
    // A job cannot be suspended inside a step function.
    if (this.#record.execution?.isInStepFunction === true) noteWait();
    return this.#addStep(name, 'call', (parts) => {
      checkTarget('job.call', 'stepName, ', topic, body);
      const options = selectOptions('job.call', 'stepName, topic, ', OPTIONS.child, [
        body,
        given,
        extra,
      ]);
      return callOperation({ parts, parent: this }, topic, body, options);
    });
  }

  /**
   * Publishes one child job for each of up to 100,000 bodies, exactly once, and returns their results in the same order.
   * The call counts as one step. Rejects with `JobFailed` as soon as a child fails. A resumed handler must pass the same
   * bodies, in any order. Compute them in a step, or set `identity` if they contain a timestamp.
   */
  callMany<Target extends TopicTarget>(
    name: string,
    topic: Target,
    bodies: readonly InputOf<Target>[],
    options?: CallManyOptions<InputOf<Target>> & { readonly settle?: false | undefined },
  ): Promise<ResultOf<Target>[]>;
  /** Waits for every child, and returns the outcomes in order. The `reason` of a failed child is a `JobFailed`. */
  callMany<Target extends TopicTarget>(
    name: string,
    topic: Target,
    bodies: readonly InputOf<Target>[],
    options: CallManyOptions<InputOf<Target>> & { readonly settle: true },
  ): Promise<PromiseSettledResult<ResultOf<Target>>[]>;
  /** Returns the outcomes of the children with `settle`, and otherwise their results. */
  callMany<Target extends TopicTarget>(
    name: string,
    topic: Target,
    bodies: readonly InputOf<Target>[],
    options: CallManyOptions<InputOf<Target>>,
  ): Promise<ResultOf<Target>[] | PromiseSettledResult<ResultOf<Target>>[]>;
  callMany(
    name: string,
    topic: TopicTarget,
    bodies: readonly unknown[],
    options: CallManyOptions = {},
  ): Promise<unknown[]> {
    if (this.#record.execution?.isInStepFunction === true) noteWait();
    return this.#addStep(name, 'calls', (parts) => {
      checkTarget('job.callMany', 'stepName, ', topic, bodies);
      return fanOutOperation({ parts, parent: this }, topic, bodies, options);
    });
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
    return this.#addStep(name, 'signal', (parts) => signalOperation(parts, name, options));
  }

  /**
   * Iterates over the signals that `topic.signal` sends with this name and `append: true`, in order and each one once. The
   * job is suspended while it waits. The loop ends when one wait has lasted `timeoutMs`.
   */
  signals<Payload = unknown>(
    name: string,
    options: WaitForSignalOptions<Payload> = {},
  ): AsyncIterableIterator<Payload> {
    return this.#record.check(() => this.#record.requireExecution().signals.iterate(name, options));
  }

  /** Suspends the job for `ms` milliseconds (at most one year), counted from the first time that it reaches this call. */
  sleep(name: string, ms: number): Promise<void> {
    return this.#addStep(name, 'sleep', () => {
      if (typeof name !== 'string') throw wrongCall('job.sleep', 'a name', "'cool-down', 5000");
      return sleepOperation(ms);
    });
  }

  /**
   * Works like `Promise.race`, but records the key of the first branch to settle in a step with this name, so that no delay
   * and no deploy can change the winner. Rejects if that branch does, and a retry decides the race again if that error
   * fails the attempt. The other branches keep running, unless `cancelLosers` closes them.
   */
  race<Branches extends object>(
    name: string,
    branches: Branches,
    options: RaceOptions = {},
  ): Promise<RaceResult<Branches>> {
    const execution = this.#record.check(() => this.#record.requireExecution());
    const raced = race(execution, name, branches, options) as Promise<RaceResult<Branches>>;
    // Like a step, a race can fail before the handler awaits it.
    raced.catch(() => undefined);
    return raced;
  }

  /**
   * Returns whether this job makes the call `name`, which a deploy adds or removes. Old and new workers can then
   * continue each other's jobs, also after a rollback.
   *
   * ```js
   * if (await job.guard('check', { before: 'paid' })) await job.step('check', check);
   * if (await job.guard('notify', { removed: true })) await job.step('notify', notify);
   * ```
   */
  guard(name: string, options: GuardOptions = {}): Promise<boolean> {
    const execution = this.#record.check(() => this.#record.requireExecution());
    return execution.guard(name, options) as Promise<boolean>;
  }

  #addStep<Value>(
    name: string,
    kind: Operation['kind'],
    create: (parts: JobParts, execution: Execution) => Operation,
  ): Promise<Value> {
    return this.#record.check(() => {
      const execution = this.#record.requireExecution();
      // A recorded value is checked at runtime only if it has a schema.
      return execution.add(name, kind, () =>
        create(this.#record.parts, execution),
      ) as Promise<Value>;
    });
  }

  /**
   * Appends a JSON value of at most 1 MiB to the job's output, which `topic.output` reads. The value is stored before the
   * next step is recorded or the job is acked. `undefined` is ignored, and so is any value after the job is settled.
   * @throws {RrmqError} `invalid-body` if the value is not JSON. Other errors go to the consumer's `onError`.
   */
  emit(value: unknown): void;
  emit(value: unknown, second?: unknown, extra?: unknown): void {
    if (value === undefined || this.#record.isSettled) return;
    if (typeof value === 'string' && isObject(second) && extra === undefined)
      warnOnce(
        'job.emit() ignores its second argument. Pass one value, as in job.emit({ type, data }).',
      );
    this.#record.emit(value);
  }

  /**
   * Stores a JSON value of at most 4 KiB with the message. Rapid calls are coalesced, and the last value is stored before
   * the message is settled. This method never throws or rejects. Its errors go to the consumer's `onError`.
   */
  progress(value: unknown): Promise<void> {
    return this.#record.progress(value);
  }

  /**
   * Replaces the estimate that this delivery was charged with its true total, such as `{ tokens: 712 }`. Omitted units stay
   * as they are. The report is stored before the job is settled or suspended, and a resumed handler does not repeat it.
   * This method never throws. Its errors go to the consumer's `onError`.
   */
  reportCost(cost: Cost): void {
    this.#record.reportCost(cost);
  }

  /**
   * Changes the stored body or priority for later attempts, and resolves when the change is on disk. This delivery
   * keeps its `body`. Rejects with `lease-lost` or `cancelled` if the lease is gone. A new body is validated with the
   * topic's schema, and needs a token that may publish.
   */
  async update(changes: JobUpdate): Promise<void> {
    checkOptions('update()', changes, OPTIONS.updateJob);
    const updated = updateJob(this.#record.parts, this.name, changes, async () => {
      await this.#record.execution?.reclaim();
      return this.#record.token;
    });
    await this.#record.watchLease(updated);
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
  publish(topic: TopicTarget, body: unknown, given?: MessageFields, extra?: unknown): void {
    this.#record.check(() => {
      checkTarget('job.publish', '', topic, body);
      const options = selectOptions('job.publish', 'topic, ', OPTIONS.stage, [body, given, extra]);
      checkOptions('job.publish()', options, OPTIONS.stage);
      const tooLate = 'A follow-up message must be staged before the delivery is settled.';
      if (this.#record.isSettled) throw invalidCall('settled-otherwise', tooLate);
      this.#record.execution?.checkFollowUp();
      this.#record.staged ??= new FollowUps(this.#record.parts.publishing);
      this.#record.staged.add(topic, { ...options, body }, 'message');
    });
  }

  /** Returns the steps that this flow step depends on, including those that failed. */
  async dependencies<Value = unknown>(options: CallOptions = {}): Promise<Dependency<Value>[]> {
    checkOptions('dependencies()', options, OPTIONS.read);
    const { parts } = this.#record;
    return this.flow === undefined ? [] : fetchDependencies<Value>(parts, this.id, options);
  }

  /**
   * Returns the results of this flow step's completed dependencies by step name. Rejects with `unknown-flow` in a
   * replayed step whose flow is gone.
   */
  async results<Value = unknown>(options: CallOptions = {}): Promise<Record<string, Value>> {
    return resultsOf(await this.dependencies<Value>(options));
  }

  /**
   * Acknowledges the message as processed, and publishes its follow-up messages.
   * @throws {RrmqError} synchronously if the result or a follow-up message is invalid.
   */
  ack(options?: AckOptions<Result>): Promise<void> {
    const record = this.#record;
    if (!options) return record.ack();
    return record.ack(
      record.check(() => {
        checkOptions('ack()', options, OPTIONS.ack);
        const { result, publish, droppedResult } = options;
        const json = result === undefined ? undefined : encodeResult(result);
        const { keepsResult, parts, staged } = record;
        return {
          result,
          json: keepsResult ? json : undefined,
          // The staged list stays unchanged, so that repeating this call does not add the messages twice.
          followUps: publish && new FollowUps(parts.publishing, staged).addAll(publish),
          dropped: keepsResult && json === undefined ? droppedResult : undefined,
        };
      }),
    );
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
    this.#record.check(() => checkOptions('nack()', options, OPTIONS.nack));
    const { delayMs, reason } = options;
    const item = {
      ...(delayMs === undefined ? {} : { delayMs: roundDelay(delayMs) }),
      ...(reason === undefined ? {} : { reason: describeFailure(reason) }),
    };
    return this.#record.settle((token) => ({ kind: 'nack', item: { token, ...item } }), true);
  }

  /** Returns the message to the queue without counting a failure, immediately or after `delayMs`. */
  release(options?: ReleaseOptions): Promise<void> {
    if (options)
      this.#record.check(() => {
        checkOptions('release()', options, OPTIONS.release);
        checkScope('release()', options.scope);
      });
    return this.#record.settle((token) => releaseOf(token, options?.delayMs, options?.scope), true);
  }

  /** Moves the message to the dead-letter queue without retrying it. `reason` is a string or a caught error. */
  reject(reason?: unknown): Promise<void> {
    const item = reason === undefined ? {} : { reason: describeFailure(reason) };
    return this.#record.settle((token) => ({ kind: 'reject', item: { token, ...item } }));
  }

  /** Extends the lease to `leaseMs` milliseconds from now (1 second to 12 hours). Default: the topic's `leaseMs`. */
  extend(leaseMs?: number): Promise<void> {
    const item = leaseMs === undefined ? {} : { leaseMs };
    const extended = this.#record.settle((token) => ({ kind: 'extend', item: { token, ...item } }));
    return this.#record.watchLease(extended);
  }
}
