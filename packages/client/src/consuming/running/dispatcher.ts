/**
 * Turns prefetched jobs into handler runs whenever a slot is free. It assembles the parts of a
 * consumer, so that `HandlerConsumer` is left with the public methods for pausing and stopping.
 */
import { RrmqError } from '../../common/error.ts';
import { coalesce } from '../../platform/delay.ts';
import type { DurableOptions } from '../../steps/execution-host.ts';
import type { ApiCaller } from '../../transport/api-caller.ts';
import { EmbeddedClock, REAL_CLOCK } from '../clock.ts';
import type { Delivery } from '../jobs/delivery.ts';
import type { HandlerContext } from '../jobs/handler-context.ts';
import { type JobRecord, isLeased } from '../jobs/job-record.ts';
import type { ConsumerLeases } from '../leases/consumer-leases.ts';
import type { Lifecycle } from '../lifecycle.ts';
import type { MakePrefetcher } from '../receiving/consumer.ts';
import type { Prefetcher } from '../receiving/prefetcher.ts';
import type { SharedSlots } from '../shared-slots.ts';
import { ActiveRuns } from './active-runs.ts';
import type { CompletionHooks } from './completion-hooks.ts';
import { DurableRuns } from './durable-runs.ts';
import { type Activity, isEmbeddedQueue, joinEmbeddedQueue } from './embedded-link.ts';
import { HandlerRun, type RunParts, type Work } from './handler-run.ts';
import type { Isolation, IsolationMember } from './isolation.ts';
import { Slots } from './slots.ts';

/** How long synchronous handlers may run back to back before the event loop gets a turn. */
const TIME_SLICE_MS = 10;

export interface DispatchOptions<Body> {
  readonly api: ApiCaller;
  readonly topic: string;
  readonly work: Work<Body>;
  /** Maximum number of concurrent handler calls. */
  readonly concurrency: number;
  readonly slots: SharedSlots | undefined;
  readonly jobTimeoutMs: number | undefined;
  readonly durable: DurableOptions;
  readonly isolation: Isolation;
  /** The URLs of the nodes, one of which may be an embedded queue. */
  readonly urls: readonly string[];
  /** Reports a timeout, or an error other than `RetryLater`, `Reject` or `Snooze`. Never throws. */
  onError(this: void, error: unknown, job: Delivery): void;
}

/** The parts that a dispatcher shares with its consumer. */
interface SharedParts {
  readonly lifecycle: Lifecycle;
  readonly context: HandlerContext;
  readonly hooks: CompletionHooks;
  /** Must succeed before the first job is received. */
  readonly prepare: (() => Promise<void>) | undefined;
}

export class Dispatcher<Body> {
  readonly #lifecycle: Lifecycle;
  readonly #prefetcher: Prefetcher<Body>;
  readonly #leases: ConsumerLeases;
  readonly #slots: Slots;
  readonly #active = new ActiveRuns<HandlerRun<Body>>();
  readonly #durable: DurableRuns;
  readonly #runParts: RunParts<Body>;
  readonly #leaveEmbeddedQueue: (() => void) | undefined;
  readonly #dispatchSoon = coalesce(() => this.dispatch());
  #isDispatching = false;

  constructor(
    makePrefetcher: MakePrefetcher<Body>,
    options: DispatchOptions<Body>,
    { lifecycle, context, hooks, prepare }: SharedParts,
  ) {
    const { work, jobTimeoutMs, isolation, urls, onError } = options;
    const { batch } = work;
    const isTimed = [jobTimeoutMs, batch, options.slots].some((each) => each !== undefined);
    const embeddedClock = isTimed && isEmbeddedQueue(urls) ? new EmbeddedClock() : undefined;
    const clock = embeddedClock ?? REAL_CLOCK;
    const slots = new Slots(options.concurrency, () => this.dispatch());
    if (options.slots !== undefined)
      slots.join(options.slots, {
        api: options.api,
        terms: {
          topic: options.topic,
          ...(batch?.byKey === true && { max: batch.maxSize, fillMs: batch.maxWaitMs }),
        },
        countRequested: () => this.#prefetcher.poller.countRequestedCalls(),
        countReady: () => this.#durable.queued + this.#prefetcher.countReadyCalls(),
        canRequest: () => this.#prefetcher.poller.canRequest,
        wake: this.#dispatchSoon,
      });
    const jobsPerSlot = batch?.maxSize ?? 1;
    const prefetcher = makePrefetcher({
      lifecycle,
      clock,
      prepare,
      onChange: () => this.dispatch(),
      freeSlots: () => slots.offered * jobsPerSlot,
      gate: slots.gate,
      batch: batch && {
        ...batch,
        runsAlone: (record) => isLastRetry(record) || isolation.applies(record),
      },
      createExecution:
        batch === undefined
          ? (record) => this.#durable.createExecution(record, this.#findRun(record))
          : undefined,
      onAcked: hooks.onAcked,
      onFailed: (failure) => hooks.reportFailure(failure),
    });
    this.#lifecycle = lifecycle;
    this.#slots = slots;
    this.#prefetcher = prefetcher;
    this.#leases = prefetcher.leases;
    this.#durable = new DurableRuns({
      prefetcher,
      options: options.durable,
      lifecycle,
      slots,
      onError,
    });
    this.#runParts = {
      work,
      context,
      slots,
      active: this.#active,
      suspended: this.#durable.suspended,
      starter: prefetcher.starter,
      leases: this.#leases,
      hooks,
      isolation,
      member: this.#joinIsolation(isolation),
      clock,
      jobTimeoutMs,
      onError,
    };
    // The consumer starts even if others have all shared slots.
    if (slots.gate) prefetcher.poller.scheduleRefill();
    this.#leaveEmbeddedQueue = embeddedClock && this.#joinEmbeddedQueue(urls, embeddedClock);
  }

  /** Starts runs until the slots or the prefetched jobs are used up. */
  dispatch(): void {
    // A synchronous handler frees its slot inside the loop, which then continues by itself.
    if (this.#isDispatching) return;
    this.#isDispatching = true;
    try {
      this.#fillSlots();
    } finally {
      this.#isDispatching = false;
    }
  }

  setConcurrency(concurrency: number): void {
    this.#slots.limit = concurrency;
    if (this.#lifecycle.isStopping) return;
    this.#prefetcher.setConcurrency(concurrency);
    this.dispatch();
  }

  /** Releases the prefetched jobs of a paused consumer. Resolves when its requests have ended. */
  flush(): Promise<void> {
    const flushed = this.#prefetcher.flush();
    this.#slots.share?.endTurn();
    return flushed;
  }

  /** Resolves when the running handlers have finished. */
  waitForHandlers(): Promise<void> {
    return this.#active.waitForAll();
  }

  /** Resolves when the outcomes so far have reached the cluster. */
  waitForSettlements(): Promise<void> {
    return this.#leases.settled();
  }

  /** Resolves when a stopping consumer has finished everything but the handlers that called `stop`. */
  async drainOthers(): Promise<void> {
    await this.#prefetcher.closed;
    await this.#active.waitForOthers();
    await this.#leases.settled();
  }

  /** Resolves when a stopping consumer has finished its runs and settled their jobs. */
  async drain(): Promise<void> {
    for (const { records } of this.#active.all) records[0].execution?.wake();
    this.#durable.wakeAll();
    await this.#prefetcher.closed;
    this.#slots.share?.endTurn();
    await this.#active.waitForAll();
    await this.#durable.suspended.close();
    // A suspended handler can react to the abort of its signal by taking its job back.
    await this.#active.waitForAll();
    await this.#prefetcher.end();
  }

  /** Aborts the handlers and releases their jobs. `sparesStopping` exempts those that called `stop`. */
  interrupt(sparesStopping: boolean): void {
    this.#durable.suspended.hurry();
    const text = 'The consumer stopped before the handler finished, so the job was released.';
    for (const run of this.#active.all.slice()) {
      if (sparesStopping && run.call?.isStopping === true) continue;
      run.interrupt(new RrmqError(text, { code: 'aborted', outcome: 'none', retryable: false }));
    }
  }

  /** Unregisters a consumer that has stopped. */
  close(): void {
    const { isolation, member } = this.#runParts;
    isolation.leave(member);
    this.#slots.share?.leave();
    this.#leaveEmbeddedQueue?.();
  }

  #fillSlots(): void {
    const prefetcher = this.#prefetcher;
    let untilMs = Infinity;
    this.#slots.share?.assign();
    for (;;) {
      this.#durable.assignSlots();
      const records = this.#slots.free > 0 ? prefetcher.take(untilMs) : undefined;
      if (records === undefined) break;
      if (untilMs === Infinity) untilMs = prefetcher.nowMs + TIME_SLICE_MS;
      new HandlerRun(this.#runParts, records).start();
    }
    if (prefetcher.nowMs > untilMs) this.#dispatchSoon();
  }

  #findRun(record: JobRecord): HandlerRun<Body> | undefined {
    return this.#active.all.findLast(({ records }) => records[0] === record);
  }

  #joinIsolation(isolation: Isolation): IsolationMember {
    const member: IsolationMember = {
      topic: this.#leases.parts.topic,
      listJobs: () =>
        this.#active.all
          .filter(({ state }) => state !== 'queued')
          .flatMap(({ records, call }) => records.map((record) => ({ record, call }))),
      isSettling: () => this.#prefetcher.isSettling,
      isStopping: () => this.#lifecycle.state !== 'running',
      spare: (record) => this.#leases.extender.spare(record),
    };
    isolation.join(member);
    return member;
  }

  #joinEmbeddedQueue(urls: readonly string[], clock: EmbeddedClock): () => void {
    const { parts, extender } = this.#leases;
    /** Counts the leases that only a job timeout or the end of a batch's wait can free. */
    const describeHung = (hangMs: number): NonNullable<Activity['hung']> => {
      const { buffered, isCollecting } = this.#prefetcher;
      const hung = this.#active.all.filter(
        ({ state, timeout }) => state === 'running' && timeout?.hasCounted(hangMs) === true,
      );
      const held = hung.flatMap(({ records }) => records).filter(isLeased).length;
      const stuck = hung.length >= this.#slots.limit || isCollecting ? buffered : 0;
      return { topic: parts.topic, leases: held + stuck, leaseMs: extender.leaseMs };
    };
    return joinEmbeddedQueue(urls, {
      inspect: (hangMs) => ({
        isSending: this.#prefetcher.isSettling || this.#slots.share?.isHeldUp === true,
        timeoutInMs: clock.nextAlarmInMs,
        hung: describeHung(hangMs),
      }),
      prepareJump: async (keepsLeases) => {
        if (keepsLeases) await extender.renew();
        return clock.startJump();
      },
    });
  }
}

/** Returns whether a job has failed before and cannot afford to fail for another job. */
const isLastRetry = (record: JobRecord): boolean =>
  record.failures > 0 && record.isLastAttempt() === true;
