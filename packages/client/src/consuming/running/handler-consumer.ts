import { RrmqError } from '../../common/error.ts';
import { checkOptions } from '../../common/option-check.ts';
import { OPTIONS } from '../../common/option-names.ts';
import { TIMER_MS_MAX, wholeNumber } from '../../common/options.ts';
import { noteBigints } from '../../handlers/bigint-note.ts';
import {
  Reject,
  type RetryLater,
  Snooze,
  isExpected,
  isSnooze,
  settlementOf,
} from '../../handlers/handler-errors.ts';
import { findReturnedError } from '../../handlers/returned-values.ts';
import type { RawJson } from '../../messages/json-value.ts';
import { coalesce, keepProcessAlive } from '../../platform/delay.ts';
import { type Timer, clearTimeout, performance, setTimeout } from '../../platform/timers.ts';
import type { DurableOptions, Ending } from '../../steps/execution-host.ts';
import type { Execution } from '../../steps/execution.ts';
import type { Delivery } from '../jobs/delivery.ts';
import { type HandlerCall, HandlerContext } from '../jobs/handler-context.ts';
import { type JobRecord, awaitsOutcome, isLeased } from '../jobs/job-record.ts';
import { Lifecycle } from '../lifecycle.ts';
import type { MakePrefetcher } from '../receiving/consumer.ts';
import type { Prefetcher } from '../receiving/prefetcher.ts';
import type { Failure } from '../settling/settler.ts';
import type { RunBatch } from './batch-handler.ts';
import { CompletionHooks, type Hook } from './completion-hooks.ts';
import { DurableRuns, type Place } from './durable-runs.ts';
import { type Activity, joinEmbeddedQueue } from './embedded-link.ts';
import type { Isolation, IsolationMember } from './isolation.ts';

export { Reject, RetryLater, Snooze } from '../../handlers/handler-errors.ts';

/**
 * Processes one message, and may be async. The return value becomes the message's result if the topic has retention or
 * the message is a flow step. Returning an error, such as `Snooze`, has the same effect as throwing it. Returning a
 * lazy value, such as a generator or an Observable, fails the attempt.
 */
export type Handler<Body, Result = unknown> = (
  delivery: Delivery<Body, Result>,
) => Returned<Result> | PromiseLike<Returned<Result>>;

type Returned<Result> = Result | RawJson | Reject | RetryLater | Snooze;

/** Upper limit for `concurrency`. More handlers than this would only slow each other down. */
const CONCURRENCY_MAX = 10_000;

/** Work that starts, pauses and stops with a consumer. */
export interface Companion {
  /** Must succeed before the consumer receives a message. */
  prepare(): Promise<void>;
  pause(): Promise<void>;
  resume(): void;
  stop(options?: StopOptions): Promise<void>;
}

/** Returns a valid `concurrency`. With batches, its upper limit applies to their jobs. */
export function parseConcurrency(concurrency: number, maxSize = 1): number {
  const name = maxSize === 1 ? 'concurrency' : `With a maxSize of ${maxSize}, concurrency`;
  return wholeNumber(name, concurrency, Math.floor(CONCURRENCY_MAX / maxSize));
}

/** A handler for single jobs. */
interface JobWork<Body> {
  handler(delivery: Delivery<Body>): unknown;
}

/** A handler for batches, and their limits. */
interface BatchWork<Body> {
  readonly maxSize: number;
  readonly maxWaitMs: number;
  run(...args: Parameters<RunBatch<Body>>): Promise<void>;
}

export type Work<Body> = JobWork<Body> | BatchWork<Body>;

interface HandlingOptions<Body> {
  readonly work: Work<Body>;
  /** Maximum number of concurrent handler calls. */
  readonly concurrency: number;
  readonly jobTimeoutMs: number | undefined;
  readonly durable: DurableOptions;
  readonly isolation: Isolation;
  /** The URLs of the nodes. If one is an embedded queue, its clock also triggers job timeouts. */
  readonly urls: readonly string[];
  /** Called when the handler times out or throws anything other than `RetryLater`, `Reject` or `Snooze`. Never throws. */
  onError(error: unknown, delivery: Delivery<Body>): void;
  readonly onCompleted: Hook | undefined;
  readonly onFailed?: Hook | undefined;
  /** `fail` stops the consumer with a permanent error. */
  readonly createCompanion: ((fail: (error: unknown) => void) => Companion) | undefined;
}

/** How long synchronous handlers may run back to back before the consumer yields to the event loop. */
const TIME_SLICE_MS = 10;

export interface StopOptions {
  /**
   * How long to wait for running handlers, in milliseconds. The consumer then aborts their signals and releases their
   * messages without counting a failure. Default: no limit.
   */
  readonly timeoutMs?: number | undefined;
}

/** An async handler invocation that has not finished. */
interface RunningJob<Body> {
  /** The job, or the first one of the batch. */
  readonly record: JobRecord<Body>;
  readonly batch: readonly JobRecord<Body>[] | undefined;
  readonly call: HandlerCall | undefined;
  /** The timer for `jobTimeoutMs`. */
  timer: Timer | undefined;
  /** Time the handler started. Set only if there is a job timeout. */
  startedMs: number;
  /** How far an embedded queue has advanced its clock since then. */
  advancedMs: number;
  /** Whether the job timeout became due while a request for the job's steps was in flight. */
  isOverdue: boolean;
  /** Index in the list of running jobs, or -1 if the job has finished or is suspended. */
  index: number;
  /** A durable job leaves its slot while it waits. */
  place: Place;
}

/**
 * Calls a handler for each message. The message is acked when the handler resolves. If the handler throws, the message
 * is retried and eventually becomes a dead letter. The handler can also settle the delivery itself.
 * A consumer from `consumeBatch` calls its handler once for each batch.
 */
export class HandlerConsumer<Body = unknown> implements AsyncDisposable {
  /**
   * Resolves when the consumer has stopped. Rejects on a permanent error such as `unknown-topic`, which terminates the
   * process unless you handle the rejection. Do not await this promise inside a handler.
   */
  readonly done: Promise<void>;
  readonly #options: HandlingOptions<Body>;
  readonly #batching: BatchWork<Body> | undefined;
  readonly #prefetcher: Prefetcher<Body>;
  readonly #lifecycle = new Lifecycle();
  readonly #context = new HandlerContext();
  /** The running jobs, in no particular order. A `Set` would cost a tenth of all the work per message. */
  readonly #jobs: RunningJob<Body>[] = [];
  /** The jobs whose start is being announced. */
  readonly #announcing = new Set<JobRecord>();
  readonly #member: IsolationMember;
  readonly #completions: CompletionHooks | undefined;
  /** What the handlers of failed attempts have thrown, for `onFailed`. */
  readonly #errors = new WeakMap<JobRecord, unknown>();
  readonly #companion: Companion | undefined;
  #concurrency: number;
  /** Exists from `pause` until `resume`. */
  #pause: { readonly ended: Promise<void>; readonly end: () => void } | undefined;
  /** Number of occupied concurrency slots. A message also occupies a slot while it waits for its turn or its announcement. */
  #running = 0;
  /** Number of durable jobs that hold a lease but no slot. */
  #idleCount = 0;
  readonly #runs: DurableRuns;
  /** Number of running handlers that have called `stop`. */
  #stopping = 0;
  readonly #workSoon = coalesce(() => this.#work());
  /** Callers waiting for the running handlers to finish. */
  readonly #waiting = new Set<{ readonly isFromHandler: boolean; readonly resolve: () => void }>();
  readonly #stopped: Promise<void>;
  readonly #leaveEmbeddedQueue: (() => void) | undefined;
  // The constructor assigns this method, because webpack cannot remove an unused class that has a computed key.
  declare [Symbol.asyncDispose]: () => Promise<void>;

  constructor(makePrefetcher: MakePrefetcher<Body>, options: HandlingOptions<Body>) {
    this[Symbol.asyncDispose] = () => this.stop();
    this.#options = options;
    this.#concurrency = options.concurrency;
    const batching = 'run' in options.work ? options.work : undefined;
    this.#batching = batching;
    const slotsPerCall = batching?.maxSize ?? 1;
    const lifecycle = this.#lifecycle;
    const companion = options.createCompanion?.((error) => lifecycle.fail(error));
    this.#companion = companion;
    this.#stopped = lifecycle.stopping.then(() => this.#shutDown());
    this.done = this.#awaitEnd();
    this.#prefetcher = makePrefetcher({
      lifecycle,
      onChange: () => this.#work(),
      freeSlots: () => (this.#concurrency - this.#running) * slotsPerCall,
      batch: batching && {
        maxSize: batching.maxSize,
        maxWaitMs: batching.maxWaitMs,
        runsAlone: (record) => isLastRetry(record) || options.isolation.applies(record),
      },
      prepare: companion && (() => companion.prepare()),
      onFailed: (failure) => this.#reportFailure(failure),
    });
    this.#runs = new DurableRuns({
      prefetcher: this.#prefetcher,
      options: options.durable,
      lifecycle,
      hasFreeSlot: () => this.#running < this.#concurrency,
      // The cast is safe because all of this consumer's deliveries have the type `Delivery<Body>`.
      onError: (error, job) => options.onError(error, job as Delivery<Body>),
    });
    if (batching !== undefined) this.#prefetcher.leases.isBatched = true;
    else this.#prefetcher.leases.createExecution = (record) => this.#createExecution(record);
    const { onCompleted, onFailed } = options;
    if (onCompleted !== undefined || onFailed !== undefined)
      this.#completions = new CompletionHooks((error, job) =>
        options.onError(error, job as Delivery<Body>),
      );
    this.#prefetcher.leases.onAcked =
      onCompleted && ((job, result) => void this.#completions?.run(onCompleted, job, result));
    this.#member = {
      topic: this.#prefetcher.leases.parts.topic,
      listJobs: () => [
        ...this.#jobs.flatMap((job) =>
          listRecords(job).map((record) => ({ record, call: job.call })),
        ),
        ...Array.from(this.#announcing, (record) => ({ record })),
      ],
      isSettling: () => this.#prefetcher.isSettling,
      isStopping: () => lifecycle.state !== 'running',
      spare: (record) => this.#prefetcher.leases.extender.spare(record),
    };
    options.isolation.members.add(this.#member);
    const { jobTimeoutMs = Infinity } = options;
    if (jobTimeoutMs < Infinity || batching !== undefined) {
      this.#leaveEmbeddedQueue = joinEmbeddedQueue(options.urls, {
        inspect: (hangMs) => this.#inspect(jobTimeoutMs, hangMs),
        prepareJump: (keepsLeases) => this.#prepareJump(jobTimeoutMs, keepsLeases),
      });
    }
    // A paused or busy consumer has no request in flight, and a handler's promise alone lets the process exit.
    void this.#stopped.finally(keepProcessAlive());
    this.#work();
  }

  /** Whether `pause` has been called since the last `resume`. */
  get isPaused(): boolean {
    return this.#pause !== undefined;
  }

  /**
   * Stops starting jobs in this consumer, and releases its prefetched messages. Resolves when the running handlers have
   * finished or the consumer is resumed. When called from a handler, it does not wait for any handler. A running
   * durable job continues until it ends or is suspended.
   */
  async pause(): Promise<void> {
    if (this.#lifecycle.isStopping) return;
    this.#lifecycle.send('pause');
    if (this.#pause === undefined) {
      let end = (): void => undefined;
      const ended = new Promise<void>((resolve) => (end = resolve));
      this.#pause = { ended, end };
    }
    const { ended } = this.#pause;
    const waits = [this.#prefetcher.flush()];
    if (this.#companion !== undefined) waits.push(this.#companion.pause());
    if (this.#context.current === undefined) waits.push(this.#idle(false));
    await Promise.race([ended, Promise.all(waits).then(() => this.#prefetcher.leases.settled())]);
  }

  /** Starts taking jobs again after `pause`. */
  resume(): void {
    this.#pause?.end();
    this.#pause = undefined;
    this.#lifecycle.send('resume');
    this.#companion?.resume();
    this.#work();
  }

  /**
   * Changes the maximum number of concurrent handler calls. Lowering it does not interrupt running handlers.
   * @throws {RangeError} unless `concurrency` is an integer from 1 to 10,000, or to 10,000 divided by
   * the `maxSize` of a batch.
   */
  setConcurrency(concurrency: number): void {
    this.#concurrency = parseConcurrency(concurrency, this.#batching?.maxSize);
    if (this.#lifecycle.isStopping) return;
    this.#prefetcher.setConcurrency(concurrency);
    this.#work();
  }

  /**
   * Stops receiving, releases prefetched messages, and waits for running handlers to finish. A job with durable steps
   * is released before its next step. You can call `stop` again with a shorter timeout. On a topic with a rate or
   * concurrency limit, the consumer waits up to half a second for its pending receive, and runs the jobs that it returns.
   *
   * When called from a handler, `stop` does not wait for that handler or for any other handler that has called `stop`.
   * When those handlers finish, their messages are settled normally.
   */
  stop(options: StopOptions = {}): Promise<void> {
    checkOptions('stop()', options, OPTIONS.stop);
    const { timeoutMs } = options;
    const companion = this.#companion?.stop(options);
    this.#completions?.excuseCaller();
    this.#lifecycle.send('stop');
    const call = this.#context.current;
    if (timeoutMs !== undefined) {
      const interrupt = (): void => this.#interrupt(call !== undefined);
      const timer = setTimeout(interrupt, Math.min(Math.max(timeoutMs, 0), TIMER_MS_MAX));
      void this.#stopped.then(() => clearTimeout(timer));
    }
    const stopped = call === undefined ? this.#stopped : this.#stopFromHandler(call);
    return companion === undefined ? stopped : companion.then(() => stopped);
  }

  async #shutDown(): Promise<void> {
    void this.#companion?.stop();
    for (const { record } of this.#jobs) record.execution?.wake();
    this.#runs.wakeAll();
    await this.#prefetcher.closed;
    await this.#idle(false);
    await this.#runs.suspended.close();
    // A suspended handler can react to the abort of its signal by taking its job back.
    await this.#idle(false);
    await this.#prefetcher.end();
    await this.#completions?.end();
    this.#options.isolation.members.delete(this.#member);
    this.#context.end();
    this.#leaveEmbeddedQueue?.();
  }

  /** Waits for the companion separately, because its handler may be waiting for `stop`. */
  async #awaitEnd(): Promise<void> {
    await this.#stopped;
    await this.#companion?.stop();
    if (this.#lifecycle.error !== undefined) throw this.#lifecycle.error;
  }

  async #stopFromHandler(call: HandlerCall): Promise<void> {
    if (!call.isStopping) this.#stopping++;
    call.isStopping = true;
    this.#notifyIdle();
    await this.#prefetcher.closed;
    await this.#idle(true);
    await this.#prefetcher.leases.settled();
  }

  /** Aborts the running handlers and releases their messages. A handler's `stop` spares the handlers that called `stop`. */
  #interrupt(isFromHandler: boolean): void {
    this.#lifecycle.send('abort');
    this.#completions?.abandon();
    this.#runs.suspended.hurry();
    const text = 'The consumer stopped before the handler finished, so the job was released.';
    for (const job of this.#jobs.slice()) {
      if (isFromHandler && job.call?.isStopping === true) continue;
      const error = new RrmqError(text, { code: 'aborted', outcome: 'none', retryable: false });
      for (const record of listRecords(job)) {
        record.abort(error);
        this.#prefetcher.leases.release(record);
      }
      this.#free(job);
    }
  }

  /** Resolves when the running handlers finish. `isFromHandler` is true if the caller is itself a handler. */
  #idle(isFromHandler: boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.add({ isFromHandler, resolve });
      this.#notifyIdle();
    });
  }

  #notifyIdle(): void {
    const handlers = this.#running + this.#idleCount;
    if (handlers > this.#stopping || this.#waiting.size === 0) return;
    for (const waiter of this.#waiting) {
      if (handlers > 0 && !waiter.isFromHandler) continue;
      this.#waiting.delete(waiter);
      waiter.resolve();
    }
  }

  #work(): void {
    if (this.#batching === undefined) this.#startJobs();
    else this.#startBatches();
  }

  #startBatches(): void {
    while (this.#running < this.#concurrency) {
      const records = this.#prefetcher.takeBatch() ?? [];
      const [first] = records;
      if (first === undefined) return;
      // A job that the isolation applies to is alone in its batch.
      if (this.#options.isolation.applies(first)) {
        this.#handleInTurn(first);
        continue;
      }
      const announced = records.flatMap((record) => this.#prefetcher.begin(record) ?? []);
      if (announced.length === 0) this.#handleBatch(records);
      else void this.#handleBatchWhenAnnounced(announced, records);
    }
  }

  async #handleBatchWhenAnnounced(
    announced: readonly Promise<boolean>[],
    records: readonly JobRecord<Body>[],
  ): Promise<void> {
    this.#running++;
    for (const record of records) this.#announcing.add(record);
    await Promise.all(announced);
    for (const record of records) this.#announcing.delete(record);
    this.#running--;
    this.#prefetcher.leases.noteStart();
    // The prefetcher has dropped or released the jobs that may not run.
    if (this.#prefetcher.isOpen) this.#handleBatch(records.filter(isLeased));
    else for (const record of records) this.#prefetcher.leases.release(record);
    this.#notifyIdle();
    this.#work();
  }

  #handleBatch(records: readonly JobRecord<Body>[]): void {
    const [first] = records;
    if (first === undefined) return;
    const startedMs = performance.now();
    const handler = (): unknown =>
      this.#batching?.run(records, (error, record) => this.#failed(error, record));
    const handled = this.#context.run({ handler }, undefined);
    const call = this.#context.returned(true);
    this.#await(handled, createRunningJob(first, call, startedMs, records));
  }

  #startJobs(): void {
    let untilMs = Infinity;
    this.#runs.assignSlots();
    while (this.#running < this.#concurrency) {
      const record = this.#prefetcher.take(untilMs);
      if (record === undefined) break;
      if (untilMs === Infinity) untilMs = this.#prefetcher.nowMs + TIME_SLICE_MS;
      if (this.#options.isolation.applies(record)) {
        this.#handleInTurn(record);
        continue;
      }
      const announced = this.#prefetcher.begin(record);
      if (announced === undefined) this.#handle(record);
      else void this.#handleWhenAnnounced(announced, record);
    }
    if (this.#prefetcher.nowMs > untilMs) this.#workSoon();
  }

  #handleInTurn(record: JobRecord<Body>): void {
    this.#running++;
    this.#options.isolation.enqueue(this.#member, record, (mayStart) => {
      this.#running--;
      if (!mayStart) this.#prefetcher.leases.release(record);
      const announced = mayStart ? this.#prefetcher.announce(record) : Promise.resolve(false);
      void this.#handleWhenAnnounced(announced, record);
    });
  }

  async #handleWhenAnnounced(announced: Promise<boolean>, record: JobRecord<Body>): Promise<void> {
    this.#running++;
    this.#announcing.add(record);
    const mayRun = await announced;
    this.#announcing.delete(record);
    this.#running--;
    this.#prefetcher.leases.noteStart();
    if (mayRun) this.#handle(record);
    this.#notifyIdle();
    this.#work();
  }

  #handle(record: JobRecord<Body>): void {
    const { work, jobTimeoutMs } = this.#options;
    if ('run' in work) return this.#handleBatch([record]);
    const startedMs = jobTimeoutMs === undefined ? 0 : performance.now();
    let call: HandlerCall | undefined;
    this.#runs.suspended.end(record.job.id);
    try {
      const handled = this.#context.run(work, record.job);
      // Avoid creating a promise for synchronous handlers, because that would double the cost per message.
      const isPromise =
        isThenable(handled) ||
        record.execution !== undefined ||
        record.output?.isBacklogged === true;
      call = this.#context.returned(isPromise);
      if (isPromise) return this.#await(handled, createRunningJob(record, call, startedMs));
      this.#returned(handled, record);
    } catch (error) {
      call = this.#context.returned(false);
      record.execution?.close(error);
      this.#failed(error, record);
    }
    return this.#markFinished(call);
  }

  /**
   * Settles the delivery when an async handler finishes. This method uses `then` because an `async` method would
   * allocate an extra promise.
   */
  #await(handled: unknown, job: RunningJob<Body>): void {
    void Promise.resolve(handled).then(
      (value) => this.#ended(job, value),
      (error: unknown) => this.#ended(job, undefined, { error }),
    );
    this.#running++;
    job.index = this.#jobs.push(job) - 1;
    this.#startTimer(job);
  }

  #startTimer(job: RunningJob<Body>): void {
    const { jobTimeoutMs } = this.#options;
    if (jobTimeoutMs === undefined) return;
    const dueMs = job.startedMs + jobTimeoutMs;
    job.timer = setTimeout(() => this.#timeOut(job), Math.max(0, dueMs - performance.now()));
  }

  #createExecution(record: JobRecord): Execution {
    // A handler can make its first durable call before it is listed as a job.
    let job: RunningJob<Body> | undefined;
    const find = (): RunningJob<Body> | undefined =>
      (job ??= this.#jobs.findLast((each) => each.record === record));
    return this.#runs.createExecution(record, {
      place: () => find()?.place ?? 'slot',
      isInHandler: () => this.#context.current === find()?.call,
      moveTo: (place) => this.#move(find(), place),
      setTimed: (isTimed) => this.#setTimed(find(), isTimed),
      reviewTimeout: (stalledMs) => this.#reviewTimeout(find(), stalledMs),
      end: (ending) => this.#endExecution(find(), ending),
    });
  }

  #endExecution(job: RunningJob<Body> | undefined, ending: Ending): void {
    if (job === undefined) return;
    if (ending.kind === 'returned') this.#settleAfterOutput(job, ending.value);
    else if (ending.kind === 'threw') this.#settle(job, undefined, ending);
    // A release has no effect if the lease is gone.
    else if (ending.kind === 'lost') this.#settle(job, undefined, { error: new Snooze(0) });
    else this.#settle(job, undefined, { error: new Snooze(ending.delayMs) });
  }

  #ended(job: RunningJob<Body>, value: unknown, failure?: { readonly error: unknown }): void {
    const execution = job.record.execution;
    if (execution === undefined) this.#settleAfterOutput(job, value, failure);
    else if (failure !== undefined) execution.end({ kind: 'threw', error: failure.error });
    else {
      const error = findReturnedError(value);
      execution.end(error === undefined ? { kind: 'returned', value } : { kind: 'threw', error });
    }
  }

  /** Keeps the job's lease and slot while a backlog of output is stored, so that handlers cannot outrun the cluster. */
  #settleAfterOutput(
    job: RunningJob<Body>,
    value: unknown,
    failure?: { readonly error: unknown },
  ): void {
    const stored = job.batch === undefined ? flushBacklog(job.record) : flushBacklogs(job.batch);
    if (stored === undefined) return this.#settle(job, value, failure);
    clearTimeout(job.timer);
    // The settlement flushes again, and handles a failure.
    return void stored.catch(() => undefined).then(() => this.#settle(job, value, failure));
  }

  #settle(job: RunningJob<Body>, value: unknown, failure?: { readonly error: unknown }): void {
    // The outcome of a handler that timed out or was stopped is ignored, because its message is already settled.
    if (job.index < 0) return;
    if (job.batch === undefined) this.#conclude(job.record, value, failure);
    else for (const record of listAffected(job, failure)) this.#conclude(record, value, failure);
    this.#free(job);
  }

  #conclude(record: JobRecord<Body>, value: unknown, failure?: { readonly error: unknown }): void {
    // An interrupted handler may return without having done its work, so its message must not be acked.
    if (record.wasInterrupted && this.#prefetcher.leases.release(record)) {
      const hasOwnError = failure !== undefined && !isSnooze(failure.error);
      this.#options.onError(hasOwnError ? failure.error : record.job.signal.reason, record.job);
    } else if (failure === undefined) this.#returned(value, record);
    else this.#failed(failure.error, record);
  }

  #timeOut(job: RunningJob<Body>): void {
    // Only the end of a request shows whether the cluster has caused the delay.
    job.isOverdue = job.record.execution?.isSending === true;
    if (job.isOverdue) return;
    const text = `The handler did not finish within the job timeout of ${this.#options.jobTimeoutMs} ms.`;
    const error = new DOMException(text, 'TimeoutError');
    const affected = listAffected(job, { error });
    for (const record of listRecords(job)) record.abort(error);
    for (const record of affected) this.#failed(error, record);
    job.record.execution?.close(error);
    this.#free(job);
  }

  #reviewTimeout(job: RunningJob<Body> | undefined, stalledMs: number): void {
    if (job?.place !== 'slot') return;
    if (stalledMs > 0) {
      clearTimeout(job.timer);
      job.isOverdue = false;
      job.startedMs = Math.min(job.startedMs + stalledMs, performance.now());
      this.#startTimer(job);
    } else if (job.isOverdue) this.#timeOut(job);
  }

  #inspect(jobTimeoutMs: number, hangMs: number): Activity {
    const { leases, buffered, isSettling, collector } = this.#prefetcher;
    const nowMs = performance.now();
    const timed = this.#jobs.filter(({ place }) => place === 'slot' && jobTimeoutMs < Infinity);
    const hung = timed.filter(({ startedMs }) => nowMs - startedMs >= hangMs);
    const held = hung.flatMap(listRecords).filter(isLeased).length;
    const batchInMs = collector?.dueInMs ?? Infinity;
    const stuck = hung.length >= this.#concurrency || batchInMs < Infinity ? buffered : 0;
    return {
      isSending: isSettling,
      timeoutInMs: Math.min(batchInMs, ...timed.map(({ advancedMs }) => jobTimeoutMs - advancedMs)),
      hung: { topic: leases.parts.topic, leases: held + stuck, leaseMs: leases.extender.leaseMs },
    };
  }

  async #prepareJump(jobTimeoutMs: number, keepsLeases: boolean): Promise<(ms: number) => void> {
    if (keepsLeases) await this.#prefetcher.leases.extender.renew();
    // The jump does not count for the jobs that it causes to start.
    const jobs = this.#jobs.filter(({ place }) => place === 'slot');
    const advanceBatch = this.#prefetcher.collector?.prepareJump();
    return (ms) => {
      for (const job of jobs) {
        job.advancedMs += ms;
        if (job.place === 'slot' && job.advancedMs >= jobTimeoutMs) this.#timeOut(job);
      }
      advanceBatch?.(ms);
    };
  }

  /** Removes a job that has finished. */
  #free(job: RunningJob<Body>): void {
    if (job.index < 0) return;
    job.record.execution?.close();
    this.#markFinished(job.call);
    this.#move(job, 'away');
  }

  /** Moves a job into or out of its concurrency slot. The job timeout starts again with each stay in a slot. */
  #move(job: RunningJob<Body> | undefined, place: Place): void {
    if (job === undefined || job.place === place) return;
    this.#running += Number(place === 'slot') - Number(job.place === 'slot');
    this.#idleCount += Number(place === 'idle') - Number(job.place === 'idle');
    if (job.place === 'away') job.index = this.#jobs.push(job) - 1;
    else if (place === 'away') this.#unlist(job);
    job.place = place;
    this.#setTimed(job, true);
    if (place === 'slot') return;
    this.#notifyIdle();
    this.#work();
  }

  /** Stops the job timeout. With `isTimed`, it starts again if the job has a slot. */
  #setTimed(job: RunningJob<Body> | undefined, isTimed: boolean): void {
    if (job?.timer !== undefined) clearTimeout(job.timer);
    if (!isTimed || job?.place !== 'slot') return;
    job.startedMs = performance.now();
    job.advancedMs = 0;
    job.isOverdue = false;
    this.#startTimer(job);
  }

  #unlist(job: RunningJob<Body>): void {
    const last = this.#jobs.pop();
    if (last !== undefined && last !== job) {
      this.#jobs[job.index] = last;
      last.index = job.index;
    }
    job.index = -1;
  }

  #markFinished(call: HandlerCall | undefined): void {
    if (call === undefined) return;
    call.isFinished = true;
    if (call.isStopping) this.#stopping--;
  }

  #returned(value: unknown, record: JobRecord<Body>): void {
    const error = findReturnedError(value);
    if (error !== undefined) this.#failed(error, record);
    else this.#prefetcher.leases.complete(record, value);
  }

  #failed(error: unknown, record: JobRecord<Body>): void {
    const { leases } = this.#prefetcher;
    // If the handler has settled the delivery itself, its error may still be the reason.
    if (this.#options.onFailed !== undefined && !this.#errors.has(record) && !isSnooze(error))
      this.#errors.set(record, error);
    const note = noteBigints(leases.parts.api.values, record.job.body, error);
    leases.conclude({ ...settlementOf(error, record.token, note), record }, record);
    if (!isExpected(error) && !leases.wasReported(error)) this.#options.onError(error, record.job);
  }

  /** Calls `onFailed`. An attempt that failed without throwing, such as through `job.nack()`, gets an error with its reason. */
  #reportFailure({ kind, item, record }: Failure): void {
    const { onFailed } = this.#options;
    if (onFailed === undefined || record === undefined) return;
    const { reason = `The handler called ${kind}().` } = item;
    const error = this.#errors.has(record)
      ? this.#errors.get(record)
      : new (kind === 'reject' ? Reject : Error)(reason);
    void this.#completions?.run(onFailed, record.job, error);
  }
}

const createRunningJob = <Body>(
  record: JobRecord<Body>,
  call: HandlerCall | undefined,
  startedMs: number,
  batch?: readonly JobRecord<Body>[],
): RunningJob<Body> => ({
  record,
  batch,
  call,
  timer: undefined,
  startedMs,
  advancedMs: 0,
  isOverdue: false,
  index: -1,
  place: 'slot',
});

const listRecords = <Body>({ record, batch }: RunningJob<Body>): readonly JobRecord<Body>[] =>
  batch ?? [record];

/** Returns the jobs that a handler's outcome applies to. An error needs a job to be reported with. */
function listAffected<Body>(job: RunningJob<Body>, failure?: object): JobRecord<Body>[] {
  const unsettled = listRecords(job).filter(awaitsOutcome);
  return unsettled.length === 0 && failure !== undefined ? [job.record] : unsettled;
}

/** Returns whether a job has failed before and cannot afford to fail for another job. */
const isLastRetry = (record: JobRecord): boolean =>
  record.failures > 0 && record.isLastAttempt() === true;

const flushBacklog = ({ output }: JobRecord): Promise<unknown> | undefined =>
  output?.isBacklogged === true ? output.flush() : undefined;

function flushBacklogs(records: readonly JobRecord[]): Promise<unknown> | undefined {
  const flushed = records.flatMap((record) => flushBacklog(record) ?? []);
  return flushed.length === 0 ? undefined : Promise.allSettled(flushed);
}

/** Returns whether `await` would wait for the value. `instanceof` would miss promises from other realms. */
function isThenable(value: unknown): value is PromiseLike<unknown> {
  const isObject = typeof value === 'object' ? value !== null : typeof value === 'function';
  return isObject && typeof (value as { readonly then?: unknown }).then === 'function';
}
