import { STEP_NAME_BYTES_MAX } from '@rrmq/contract';
import { explainOutdated } from '../transport/feature-support.ts';
import { withCauses } from '../handlers/failure-text.ts';
import { Reject, Snooze, isExpected, isSnooze } from '../handlers/handler-errors.ts';
import type { JobParts } from '../handlers/job.ts';
import { isBlockedCode, isLeaseCode } from '../handlers/settle-errors.ts';
import { RrmqError, invalidCall } from '../common/error.ts';
import { isShortText } from '../common/job-ref.ts';
import { createAsyncContext, emitWarning } from '../platform/runtime.ts';
import { type Timer, clearTimeout, setImmediate, setTimeout } from '../platform/timers.ts';
import { trackAwaits } from './awaited-promise.ts';
import type { Operation, Performed } from './operations.ts';
import { type StepError, recordChildError, restoreError } from './step-errors.ts';
import { type LeasedJob, StepJournal, type StepName, stepKey } from './step-journal.ts';
import { DURABLE_STEPS } from './step-requests.ts';
import type { JobStep } from './step-types.ts';

/** How long a job is postponed if the topic of a child is paused or full. */
const BLOCKED_DELAY_MS = 2000;

/** How often a job that cannot be suspended checks whether one of its waits has ended. */
const REFRESH_MS = 500;

/** How many wrapping errors are searched for a step's error. A getter could produce causes without end. */
const CAUSES_MAX = 100;

/** How one run of a handler ends. */
export type Ending =
  | { readonly kind: 'returned'; readonly value: unknown }
  | { readonly kind: 'threw'; readonly error: unknown }
  | { readonly kind: 'suspended' };

/** What an execution needs from its consumer. */
export interface ExecutionHost {
  readonly parts: JobParts;
  readonly job: LeasedJob;
  /** Returns whether the job must be handed back instead of starting another step function. */
  mustYield(): boolean;
  flushProgress(): Promise<void> | undefined;
  onLeaseLost(error: RrmqError): void;
  onEnd(ending: Ending): void;
}

/** A durable call whose promise is pending. */
interface OpenStep extends StepName {
  readonly key: string;
  readonly operation: Operation;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
  start: () => void;
  isAwaited: boolean;
  /** What the function threw, if it failed in this run. */
  thrown: unknown;
}

/** A step failure that has been passed to the handler. */
interface Failure {
  readonly open: OpenStep;
  readonly error: StepError;
  isCaught: boolean;
}

/** The execution whose step function the current code belongs to. */
const stepContext = createAsyncContext<Execution>();

let hasWarnedOfOverrun = false;

const perform = (operation: Operation): Performed | Promise<Performed> => operation.perform();

/**
 * Drives the durable steps of one run of a handler. All decisions are made in `#turn`, which runs after the handler's
 * microtasks. A turn resolves at most one step, in the recorded order, so that every run sees the same sequence.
 */
export class Execution {
  readonly #host: ExecutionHost;
  readonly #journal: StepJournal;
  readonly #usedKeys = new Set<string>();
  /** The calls that have not been compared with the journal yet. */
  readonly #called: OpenStep[] = [];
  readonly #open = new Set<OpenStep>();
  /** The failures by the error that the handler received. */
  readonly #failures = new Map<unknown, Failure>();
  /** The steps whose function is running or whose message is being encoded. */
  readonly #performing = new Set<OpenStep>();
  #request: 'none' | 'plain' | 'suspending' = 'none';
  #isValidating = false;
  #isScheduled = false;
  #isClosed = false;
  #isSuspended = false;
  #timer: Timer | undefined;
  /** Once this is set, no step starts or resolves, and the run ends when its finished work has been recorded. */
  #ending: Ending | undefined;

  constructor(host: ExecutionHost) {
    this.#host = host;
    this.#journal = new StepJournal(host.parts, host.job);
  }

  /** Whether a request that may end the lease is in flight. */
  get isSuspending(): boolean {
    return this.#request === 'suspending';
  }

  get isInStepFunction(): boolean {
    return stepContext.getStore() === this;
  }

  /** Returns the promise for a durable call. It stays pending if the run ends first, so `catch` cannot see a suspension. */
  add(name: string, operation: Operation): Promise<unknown> {
    this.#warnIfOverrun();
    const { kind } = operation;
    const key = this.#claim({ name, kind });
    let open: OpenStep;
    const promise = new Promise((resolve, reject) => {
      open = {
        name,
        kind,
        key,
        operation,
        resolve,
        reject,
        start: () => undefined,
        isAwaited: false,
        thrown: undefined,
      };
      // Chaining the work here gives it the caller's async context, such as the active span.
      void new Promise<void>((start) => {
        open.start = start;
      }).then(() => this.#perform(open));
      if (this.#ending === undefined) this.#called.push(open);
    });
    // A step can fail before the handler awaits it, which must not end the process.
    promise.catch(() => undefined);
    this.#schedule();
    return trackAwaits(promise, (isAwaited) => {
      open.isAwaited = isAwaited;
      this.#schedule();
    });
  }

  /** Ends the run, unless it is already ending. */
  end(ending: Ending): void {
    this.#warnIfOverrun();
    this.#ending ??=
      ending.kind === 'threw' ? { kind: 'threw', error: this.#escape(ending.error) } : ending;
    this.#schedule();
  }

  /** Stops all activity, because the consumer is done with the job. */
  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  /** Warns once if a handler continues after its job was suspended, because that progress is discarded. */
  #warnIfOverrun(): void {
    if (!this.#isSuspended || hasWarnedOfOverrun) return;
    hasWarnedOfOverrun = true;
    const { job, parts } = this.#host;
    emitWarning(
      `Job ${job.id} in topic ${JSON.stringify(parts.topic)} was suspended while its handler was doing asynchronous work outside a step. The job continues only when one of its waits ends. Move that work into job.step().`,
      'RRMQ_WORK_OUTSIDE_STEP',
    );
  }

  #claim(step: StepName): string {
    if (!isShortText(step.name, STEP_NAME_BYTES_MAX))
      throw invalidCall(
        'invalid-parameter',
        `The first argument must be a step name of 1 to ${STEP_NAME_BYTES_MAX} bytes.`,
      );
    const key = stepKey(step);
    if (this.#usedKeys.has(key))
      throw invalidCall(
        'step-conflict',
        `The handler used ${key} twice. Make each name unique, for example by adding a loop index.`,
      );
    this.#usedKeys.add(key);
    return key;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      if (!this.#isClosed && !this.isSuspending && !this.#isValidating) this.#turn();
    });
  }

  #turn(): void {
    if (this.#ending !== undefined) return this.#drain(this.#ending);
    if (this.#startCalled() || this.#resolveNext()) return this.#schedule();
    if (this.#request !== 'none') return undefined;
    const journal = this.#journal;
    if (journal.state !== 'current') return void this.#send('plain', () => journal.refresh());
    const open = [...this.#open];
    const isBusy =
      this.#performing.size + this.#called.length > 0 || open.some(({ kind }) => kind === 'run');
    if (!isBusy && open.some(({ isAwaited }) => isAwaited))
      return void this.#send('suspending', () => this.#suspend());
    if (journal.updates.length > 0) return void this.#send('plain', () => journal.flush(false));
    return open.some(({ kind }) => kind !== 'run') ? this.#refreshLater() : undefined;
  }

  /** Matches new calls with recorded steps, and starts the others. Returns whether it started any. */
  #startCalled(): boolean {
    const journal = this.#journal;
    if (this.#called.length === 0 || journal.state === 'unloaded') return false;
    // The branch that a `catch` block takes must be final before that branch has any effect.
    this.#markCaught();
    if (journal.updates.some(({ isMark }) => isMark)) return false;
    const before = this.#performing.size;
    for (const open of this.#called.splice(0)) {
      const step = journal.steps.get(open.key);
      if (step !== undefined && step.kind !== open.kind) {
        const text = `The job recorded ${open.key} as a "${step.kind}" step, but the handler now uses it as a "${open.kind}" step. Give the new step another name.`;
        this.#interrupt(invalidCall('step-conflict', text));
        return true;
      }
      this.#open.add(open);
      const runsAgain = step?.kind === 'run' && step.state === 'failed' && step.caught !== true;
      if (step !== undefined && !runsAgain) continue;
      if (open.kind === 'run' && this.#host.mustYield()) {
        this.#interrupt(new Snooze(0));
        return true;
      }
      journal.steps.delete(open.key);
      this.#performing.add(open);
      open.start();
    }
    return this.#performing.size > before;
  }

  async #perform(open: OpenStep): Promise<void> {
    try {
      const performed = await stepContext.run(this, perform, open.operation);
      open.thrown = performed.thrown;
      this.#journal.updates.push({ name: open.name, kind: open.kind, ...performed });
    } catch (error) {
      this.#open.delete(open);
      if (isSnooze(error) || this.#ending !== undefined) this.#interrupt(error);
      else open.reject(error);
    }
    this.#performing.delete(open);
    this.#schedule();
  }

  /** Passes the earliest finished step to the handler. Returns whether there was one. */
  #resolveNext(): boolean {
    // A call that has not been matched yet may have finished even earlier.
    if (this.#called.length > 0) return false;
    let next: readonly [OpenStep, JobStep] | undefined;
    let orderMax = this.#journal.lastOrder;
    for (const open of this.#open) {
      const step = this.#journal.steps.get(open.key);
      if (step?.order === undefined || step.order > orderMax) continue;
      orderMax = step.order;
      next = [open, step];
    }
    if (next !== undefined) this.#resolve(...next);
    return next !== undefined;
  }

  #resolve(open: OpenStep, step: JobStep): void {
    const { validate, toError } = open.operation;
    this.#open.delete(open);
    if (step.state === 'failed') {
      const error = step.error ?? recordChildError(step);
      const restored = toError?.(step, error) ?? restoreError(error);
      this.#failures.set(restored, { open, error, isCaught: step.caught === true });
      open.reject(restored);
    } else if (validate === undefined || step.timedOut === true) open.resolve(step.result);
    else {
      this.#isValidating = true;
      void validate(step.result)
        .then(open.resolve, open.reject)
        .finally(() => {
          this.#isValidating = false;
          this.#schedule();
        });
    }
  }

  #markCaught(): void {
    for (const failure of this.#failures.values()) this.#mark(failure, true);
  }

  #mark(failure: Failure, isCaught: boolean): void {
    if (failure.isCaught === isCaught) return;
    failure.isCaught = isCaught;
    const { name, kind } = failure.open;
    const members = `,"error":${JSON.stringify(failure.error)},"caught":${isCaught}`;
    this.#journal.updates.push({ name, kind, members, isMark: true });
  }

  /** Lets the steps that caused the handler's error run again. Returns the error to settle the job with. */
  #escape(error: unknown): unknown {
    const causes = withCauses(error, this.#failures.size + CAUSES_MAX).flatMap(
      (each) => this.#failures.get(each) ?? [],
    );
    for (const failure of causes) this.#mark(failure, false);
    const call = causes.find(({ open }) => open.kind === 'call');
    // The child has used up its own attempts, so a retry of the parent would fail in the same way.
    if (call !== undefined && !isExpected(error))
      return new Reject(
        `The child of ${call.open.key} failed: ${call.error.message.split('\n', 1).join('')}`,
        { cause: error },
      );
    return this.#failures.get(error)?.open.thrown ?? error;
  }

  async #suspend(): Promise<void> {
    const reported = this.#host.flushProgress();
    // The handler may be awaiting this report, so the next turn decides again.
    if (reported !== undefined) return reported;
    this.#markCaught();
    this.#isSuspended = await this.#journal.flush(true);
    if (this.#ending !== undefined || this.#called.length > 0) this.#warnIfOverrun();
    if (this.#isSuspended) this.#finish({ kind: 'suspended' });
    return undefined;
  }

  #refreshLater(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#journal.state = 'behind';
      this.#schedule();
    }, REFRESH_MS);
  }

  /** Records the remaining work and then ends the run. A job that has completed does not wait for step functions. */
  #drain(ending: Ending): void {
    if (this.#request !== 'none') return undefined;
    const journal = this.#journal;
    const hasReturned = ending.kind === 'returned';
    if (hasReturned && this.#startCalled()) return this.#schedule();
    if (hasReturned && journal.state === 'unloaded')
      void this.#send('plain', () => journal.refresh());
    else if (journal.updates.length > 0) void this.#send('plain', () => journal.flush(false));
    else if ([...this.#performing].every(({ kind }) => hasReturned && kind === 'run'))
      this.#finish(ending);
    return undefined;
  }

  #finish(ending: Ending): void {
    if (this.#isClosed) return;
    this.close();
    this.#host.onEnd(ending);
  }

  async #send(kind: 'plain' | 'suspending', request: () => Promise<unknown>): Promise<void> {
    this.#request = kind;
    try {
      await request();
    } catch (error) {
      this.#request = 'plain';
      const explained = await explainOutdated(this.#host.parts.api, DURABLE_STEPS, error);
      if (!this.#isClosed) this.#onRequestError(explained);
    }
    this.#request = 'none';
    this.#schedule();
  }

  /** Ends the run without involving the handler, whose `catch` block would take a branch that is not recorded. */
  #onRequestError(error: unknown): void {
    const known = error instanceof RrmqError ? error : undefined;
    const isBlocked = known !== undefined && isBlockedCode(known.code);
    const isOutage = known?.retryable === true && !isBlocked;
    // Each request has retried for the client's whole timeout. The next turn repeats it, to keep the finished work.
    if (isOutage && !this.#host.mustYield()) return;
    if (known !== undefined && isLeaseCode(known.code)) this.#host.onLeaseLost(known);
    // A request is atomic, so the results that were refused together with a child are sent again without it.
    const { updates } = this.#journal;
    const kept = updates.filter(({ kind, isMark }) => kind === 'run' || isMark);
    this.#journal.updates = kept.length < updates.length && !isOutage ? kept : [];
    this.#interrupt(isBlocked || isOutage ? new Snooze(isBlocked ? BLOCKED_DELAY_MS : 0) : error);
  }

  /** Ends the run with an error, even if the handler has returned. */
  #interrupt(error: unknown): void {
    if (this.#ending?.kind !== 'threw') this.#ending = { kind: 'threw', error };
    this.#schedule();
  }
}
