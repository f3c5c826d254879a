/**
 * One call of a handler, from the moment that its jobs leave the prefetcher until they are settled.
 * A handler's return, a timeout, a stop and a suspension can race, so one object decides which of
 * them counts. A single job is a batch of one.
 *
 * - `created`: The run has no slot yet. → `running` for most runs, `queued`, `announcing`
 * - `queued`: It waits for its turn in `Isolation`. → `announcing`
 * - `announcing`: It waits for `JobStarter`. → `running`, or `ended` if no job may start
 * - `running`: The handler is working, and the job timeout counts. → `ended`, `idle`, `suspended`
 * - `idle`: A durable handler waits, with a lease but no slot. → `running`, `suspended`, `ended`
 * - `suspended`: The job has no lease. → `idle` if the handler takes the job back
 * - `ended`: The jobs are settled or released, so a later outcome of the handler is ignored.
 */
import { noteBigints } from '../../handlers/bigint-note.ts';
import { Snooze, isExpected, isSnooze, settlementOf } from '../../handlers/handler-errors.ts';
import { findReturnedError } from '../../handlers/returned-values.ts';
import type { Ending } from '../../steps/execution-host.ts';
import type { Clock } from '../clock.ts';
import type { Delivery } from '../jobs/delivery.ts';
import type { HandlerCall, HandlerContext } from '../jobs/handler-context.ts';
import { type Batch, type JobRecord, awaitsOutcome, isBatch } from '../jobs/job-record.ts';
import type { ConsumerLeases } from '../leases/consumer-leases.ts';
import type { JobStarter } from '../leases/job-starter.ts';
import type { BatchLimits } from '../receiving/batching.ts';
import type { ActiveRuns } from './active-runs.ts';
import type { CompletionHooks } from './completion-hooks.ts';
import type { Isolation, IsolationMember } from './isolation.ts';
import { JobTimeout } from './job-timeout.ts';
import { OrderedBatch } from './ordered-batch.ts';
import type { Slots } from './slots.ts';
import type { SuspendedRuns } from './suspended-runs.ts';

export type HandlerRunState =
  | 'created'
  | 'queued'
  | 'announcing'
  | 'running'
  | 'idle'
  | 'suspended'
  | 'ended';

const holdsSlot = (state: HandlerRunState): boolean =>
  state === 'running' || state === 'announcing' || state === 'queued';

const isActive = (state: HandlerRunState): boolean => holdsSlot(state) || state === 'idle';

type Outcome = Extract<Ending, { kind: 'returned' | 'threw' }>;

/** The application's handler, inside the wrappers that validate and trace its jobs. */
export interface Work<Body> {
  /** Set if the handler takes batches. */
  readonly batch: BatchLimits | undefined;
  handler(run: Pick<HandlerRun<Body>, 'records' | 'fail' | 'reject' | 'order'>): unknown;
}

/** The parts of a consumer that all of its runs share. */
export interface RunParts<Body> {
  readonly work: Work<Body>;
  readonly context: HandlerContext;
  readonly slots: Slots;
  readonly active: ActiveRuns<HandlerRun<Body>>;
  readonly suspended: SuspendedRuns;
  readonly starter: JobStarter;
  readonly leases: ConsumerLeases;
  readonly hooks: CompletionHooks;
  readonly isolation: Isolation;
  readonly member: IsolationMember;
  readonly clock: Clock;
  readonly jobTimeoutMs: number | undefined;
  onError(error: unknown, job: Delivery<Body>): void;
}

export class HandlerRun<Body = unknown> {
  /** The jobs. A run with durable steps has exactly one. */
  records: Batch<Body>;
  /** Identifies the handler's code in its async context. A synchronous handler may have none. */
  call: HandlerCall | undefined;
  /** Exists once the handler has started, if the consumer has a job timeout. */
  timeout: JobTimeout | undefined;
  listIndex = 0;
  /** Set if the jobs must be settled in the order of their key. */
  readonly order: OrderedBatch<Body> | undefined;
  readonly #parts: RunParts<Body>;
  #state: HandlerRunState = 'created';

  constructor(parts: RunParts<Body>, records: Batch<Body>) {
    this.#parts = parts;
    this.records = records;
    if (records.length > 1 && records[0].isOrdered)
      this.order = new OrderedBatch(records, parts.leases);
  }

  get state(): HandlerRunState {
    return this.#state;
  }

  get isSending(): boolean {
    return this.records[0].execution?.isSending === true;
  }

  /** Whether the calling code has the async context of this run's handler. */
  get isInHandler(): boolean {
    return this.#parts.context.current === this.call;
  }

  /** Takes a slot, which must be free, and calls the handler as soon as the jobs may start. */
  start(): void {
    const { isolation, starter } = this.#parts;
    // A job that the isolation applies to is alone in its batch.
    if (isolation.applies(this.records[0])) return this.#waitForTurn();
    const announced = starter.begin(this.records);
    return announced === undefined ? this.#callHandler() : void this.#callAfter(announced);
  }

  /** Moves a durable run. The job timeout starts again with each stay in a slot. */
  moveTo(state: 'running' | 'idle' | 'suspended'): void {
    if (this.#state === state || this.#state === 'ended') return;
    if (state === 'running') this.timeout?.restart();
    this.#enter(state);
  }

  /** Settles the job of a durable run, whose steps have been recorded. */
  finish(ending: Ending): void {
    if (ending.kind === 'returned') this.#settleAfterOutput(ending);
    else if (ending.kind === 'threw') this.#settle(ending);
    // A release has no effect if the lease is gone.
    else if (ending.kind === 'lost') this.#settle({ kind: 'threw', error: new Snooze(0) });
    else this.#settle({ kind: 'threw', error: new Snooze(ending.delayMs) });
  }

  /** Aborts the handler and fails its jobs. */
  timeOut(error: DOMException): void {
    const failed = this.#listAffected('threw');
    for (const record of this.records) record.abort(error);
    if (this.order !== undefined)
      return this.#settleInOrder(this.order, { kind: 'threw', error }, true);
    for (const record of failed) this.fail(error, record);
    this.#end(error);
  }

  /** Aborts the handler and releases its jobs. A run that has not called it yet ends by itself. */
  interrupt(error: Error): void {
    if (!this.#mayGetOutcome) return;
    this.order?.abandon();
    for (const record of this.records) {
      record.abort(error);
      this.#parts.leases.release(record);
    }
    this.#end();
  }

  /** Ends the attempt of one job as if its handler had thrown `error`. */
  fail(error: unknown, record: JobRecord<Body>): void {
    const { leases, hooks } = this.#parts;
    // If the handler has settled the job itself, its error may still be the reason.
    if (!isSnooze(error)) hooks.noteError(record, error);
    const note = noteBigints(record.parts.api.values, record.job.body, error);
    leases.conclude({ ...settlementOf(error, record.token, note), record }, record);
    if (!isExpected(error) && !leases.wasReported(error)) this.#parts.onError(error, record.job);
  }

  /** Rejects one job of a batch on behalf of its handler, and reports the handler's mistake. */
  reject(error: Error, record: JobRecord<Body>): void {
    void record.job.reject(error.message);
    this.#parts.onError(error, record.job);
  }

  get #mayGetOutcome(): boolean {
    return this.#state === 'running' || this.#state === 'idle';
  }

  /** Whether a return without any durable call must still be compared with the job's steps. */
  get #expectsCalls(): boolean {
    const [record] = this.records;
    return record.expectsCalls && this.#parts.work.batch === undefined && awaitsOutcome(record);
  }

  /** Changes the state. This is the only code that takes or returns a slot. */
  #enter(next: HandlerRunState): void {
    const { slots, active } = this.#parts;
    const previous = this.#state;
    this.#state = next;
    if (previous === 'running') this.timeout?.stop();
    if (isActive(next) && !isActive(previous)) active.add(this);
    if (isActive(previous) && !isActive(next)) active.remove(this);
    if (holdsSlot(next) && !holdsSlot(previous)) slots.take();
    // This comes last, because it starts the next run.
    if (holdsSlot(previous) && !holdsSlot(next)) slots.giveBack();
  }

  #waitForTurn(): void {
    const { isolation, member, starter, leases } = this.#parts;
    const [record] = this.records;
    this.#enter('queued');
    isolation.enqueue(member, record, (mayStart) => {
      if (!mayStart) leases.release(record);
      void this.#callAfter(mayStart ? starter.announce(this.records) : Promise.resolve([]));
    });
  }

  /** Calls the handler with the jobs that may still start after their announcement. */
  async #callAfter(announced: Promise<readonly JobRecord<Body>[]>): Promise<void> {
    this.#enter('announcing');
    const records = await announced;
    if (!isBatch(records)) return this.#end();
    this.records = records;
    return this.#callHandler();
  }

  #callHandler(): void {
    const { work, context, suspended, leases, clock, jobTimeoutMs } = this.#parts;
    const [first] = this.records;
    if (jobTimeoutMs !== undefined)
      this.timeout = new JobTimeout(jobTimeoutMs, clock, leases.blocking, this);
    this.#enter('running');
    suspended.end(first.job.id);
    let returned: unknown;
    let isPending: boolean;
    leases.blocking.enterHandler();
    try {
      returned = context.run(work, this);
      leases.blocking.leaveHandler();
      const isDurable = first.execution !== undefined || this.#expectsCalls;
      isPending = isThenable(returned) || isDurable || hasOutputBacklog(first);
    } catch (error) {
      leases.blocking.leaveHandler();
      this.call = context.returned(false);
      first.execution?.close(error);
      return this.#settle({ kind: 'threw', error });
    }
    this.call = context.returned(isPending);
    // A promise for a synchronous handler would double the cost per job.
    return isPending ? this.#awaitOutcome(returned) : this.#settle(toOutcome(returned));
  }

  #awaitOutcome(returned: unknown): void {
    // An `async` method would allocate an extra promise.
    void Promise.resolve(returned).then(
      (value) => this.#onOutcome(toOutcome(value)),
      (error: unknown) => this.#onOutcome({ kind: 'threw', error }),
    );
    this.timeout?.start();
  }

  #onOutcome(outcome: Outcome): void {
    const [record] = this.records;
    const mustCompare = outcome.kind === 'returned' && this.#expectsCalls;
    const execution = mustCompare ? record.requireExecution() : record.execution;
    // The step engine first records the remaining steps, and then calls `finish`.
    if (execution === undefined) this.#settleAfterOutput(outcome);
    else execution.end(outcome);
  }

  /**
   * Keeps the leases and the slot while a backlog of output is stored, so that handlers cannot
   * outrun the cluster.
   */
  #settleAfterOutput(outcome: Outcome): void {
    if (!this.records.some(hasOutputBacklog)) return this.#settle(outcome);
    this.timeout?.stop();
    const stored = this.records.filter(hasOutputBacklog).flatMap((r) => r.output?.flush() ?? []);
    // The settlement flushes again, and handles a failure.
    return void Promise.allSettled(stored).then(() => this.#settle(outcome));
  }

  #settle(outcome: Outcome): void {
    if (!this.#mayGetOutcome) return;
    if (this.order !== undefined) return this.#settleInOrder(this.order, outcome);
    for (const record of this.#listAffected(outcome.kind)) this.#settleJob(record, outcome);
    this.#end();
  }

  /** Keeps the slot until all outcomes are sent, because some must wait for the cluster to confirm earlier ones. */
  #settleInOrder(order: OrderedBatch<Body>, outcome: Outcome, hasTimedOut = false): void {
    if (order.hasEnded) return;
    this.timeout?.stop();
    let isReported = false;
    order.end({
      conclude: (record) => {
        isReported = true;
        if (outcome.kind === 'threw' && hasTimedOut) return this.fail(outcome.error, record);
        if (outcome.kind === 'threw' || record.wasInterrupted)
          return this.#settleJob(record, outcome);
        return new Promise((resolve) => this.#parts.leases.complete(record, undefined, resolve));
      },
      onSent: () => {
        if (outcome.kind === 'threw' && !isReported) this.fail(outcome.error, this.records[0]);
        this.#end();
      },
    });
  }

  #settleJob(record: JobRecord<Body>, outcome: Outcome): void {
    const { leases } = this.#parts;
    // An interrupted handler may return without having done its work, so its job must not be acked.
    if (record.wasInterrupted && leases.release(record)) {
      const hasOwnError = outcome.kind === 'threw' && !isSnooze(outcome.error);
      this.#parts.onError(hasOwnError ? outcome.error : record.job.signal.reason, record.job);
    } else if (outcome.kind === 'threw') this.fail(outcome.error, record);
    else leases.complete(record, outcome.value);
  }

  /** Returns the jobs that an outcome applies to. An error needs a job to be reported with. */
  #listAffected(kind: Outcome['kind']): readonly JobRecord<Body>[] {
    const { records } = this;
    if (records.length === 1) return records;
    const unsettled = records.filter(awaitsOutcome);
    return unsettled.length === 0 && kind === 'threw' ? [records[0]] : unsettled;
  }

  /** Ends the run. With `error`, the pending durable calls of its handler reject. */
  #end(error?: unknown): void {
    this.records[0].execution?.close(error);
    if (this.call !== undefined) this.call.isFinished = true;
    this.#enter('ended');
  }
}

/** Interprets a returned value. Returning an error has the same effect as throwing it. */
function toOutcome(value: unknown): Outcome {
  try {
    const error = findReturnedError(value);
    return error === undefined ? { kind: 'returned', value } : { kind: 'threw', error };
  } catch (error) {
    // Inspecting a proxy runs the application's code.
    return { kind: 'threw', error };
  }
}

const hasOutputBacklog = ({ output }: JobRecord): boolean => output?.isBacklogged === true;

/** Returns whether `await` would wait for the value. `instanceof` misses promises of other realms. */
function isThenable(value: unknown): value is PromiseLike<unknown> {
  const isObject = typeof value === 'object' ? value !== null : typeof value === 'function';
  return isObject && typeof (value as { readonly then?: unknown }).then === 'function';
}
