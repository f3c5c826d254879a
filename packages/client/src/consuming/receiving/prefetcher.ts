import { MESSAGES_PER_CALL_MAX, headers } from '@rrmq/contract';
import { HOLD, hasDeliveryLimits } from '@rrmq/contract/internal';
import { RrmqError, hasCode } from '../../common/error.ts';
import { isBodyRefusal } from '../../handlers/settle-errors.ts';
import type { ReceivedMessage } from '../../messages/detached-bodies.ts';
import { decodeReceived } from '../../messages/message-codec.ts';
import { coalesce, delay } from '../../platform/delay.ts';
import { randomUUID } from '../../platform/runtime.ts';
import { type Timer, clearTimeout, performance, setTimeout } from '../../platform/timers.ts';
import { POLL_MS_MAX } from '../../transport/api-caller.ts';
import type { ReplyBody } from '../../transport/reply.ts';
import type { Clock } from '../clock.ts';
import { type Batch, JobRecord, type Lease, type Origin, isLeased } from '../jobs/job-record.ts';
import { ConsumerLeases, type ConsumerLeasesOptions } from '../leases/consumer-leases.ts';
import type { Lifecycle } from '../lifecycle.ts';
import type { SettlerHooks } from '../settling/settler.ts';
import type { Share } from '../shared-slots.ts';
import { BatchCollector, type BatchRules, type Supply } from './batch-collector.ts';
import { KeyBatches } from './key-batches.ts';
import { PrefetchBuffer } from './prefetch-buffer.ts';
import { PrefetchSize, WAITING_MS_MAX } from './prefetch-size.ts';
import { ReceiveWindow, countSlotReceives } from './receive-window.ts';
import { type Receive, type Received, Receiver, type ReceiverOptions } from './receiver.ts';

/**
 * Duration of a long poll on a topic with limits. Canceling a poll could discard a message that has already counted
 * toward a limit, so a consumer that is stopping waits for its poll to end.
 */
const LIMITED_WAIT_MS = 500;

/** The usual limit for the age of a held request, which counts from the ping before the last one. */
const HELD_AGE_MS_MAX = 2 * HOLD.intervalMs;

/** How often the topic's settings are fetched if responses lack them, because a proxy removes the `Prefer` header. */
const SETTINGS_REFRESH_MS = 30_000;

/** Delay before the next receive request when the previous request has exhausted its retries. */
const FAILURE_PAUSE_MS = 200;

/** Settlements stop waiting for a receive request that is this old, for example because its topic is paused. */
const CARRY_WAIT_MS_MAX = 250;

/** The shortest time between two checks for messages that have been buffered too long. */
const SURPLUS_CHECK_MS_MIN = 50;

/** How long a message may wait for a shared slot that another consumer took while it was on its way. */
const SHARED_WAITING_MS_MAX = 100;

/** Connects a prefetcher to the consumer that takes its messages. */
export interface PrefetcherHooks
  extends
    Pick<SettlerHooks, 'onFailed'>,
    Pick<ConsumerLeasesOptions, 'createExecution' | 'onAcked'> {
  readonly lifecycle: Lifecycle;
  readonly clock: Clock;
  /** Called when a message may be available, and when the prefetcher stops. */
  readonly onChange: () => void;
  /** Returns the number of messages that the consumer can start immediately. */
  readonly freeSlots: () => number;
  /** Must succeed before the first message is received. It is retried after a transient error. */
  readonly prepare?: (() => Promise<void>) | undefined;
  /** Set for a batch handler. Each of its calls has `maxSize` slots. */
  readonly batch?: BatchRules | undefined;
  /** Set if the consumer shares its slots, in which case `prefetch` is 0. */
  readonly share?: Share | undefined;
}

export interface PrefetcherOptions
  extends PrefetcherHooks, Omit<ReceiverOptions, 'batch'>, ConsumerLeasesOptions {
  /** Number of messages to buffer, or `undefined` to adapt the size automatically. */
  readonly prefetch: number | undefined;
  /** Called when the prefetcher has stopped and all settlements have completed. */
  readonly onEnd: () => void;
}

/**
 * Receives messages ahead of the handlers and buffers them. If the topic has a rate or concurrency limit, the
 * prefetcher receives messages only for idle handlers, because every lease counts toward the limit.
 */
export class Prefetcher<Body> {
  readonly #options: PrefetcherOptions;
  readonly leases: ConsumerLeases;
  readonly #receiver: Receiver;
  readonly #buffer: PrefetchBuffer<Body>;
  readonly #collector: BatchCollector<Body> | undefined;
  readonly #keyBatches: KeyBatches<Body> | undefined;
  readonly #slotsPerCall: number;
  readonly #lifecycle: Lifecycle;
  /** Resolves when a stopping consumer has no receive request and no buffered message left. */
  readonly closed: Promise<void>;
  /** Number of batches whose start is being announced. */
  #announcing = 0;
  /** Whether the latest announced job needed that. The next start then waits too, so that a crash cannot lose its outcome. */
  #followsAnnounced = false;
  /** Number of releases that must take effect before the next receive request. */
  #releasing = 0;
  /** The receive requests in flight, each with a promise for its completion. */
  readonly #receives = new Map<Receive, Promise<void>>();
  readonly #window: ReceiveWindow;
  /** The refill is deferred, so that the receive request can carry more settlements. */
  readonly #scheduleRefill = coalesce(() => this.#refill());
  readonly #prefetch: PrefetchSize;
  #surplusTimer: Timer | undefined;
  #carryTimer: Timer | undefined;
  #isLimited = false;
  #wasEmpty = false;
  /** Whether the last request had to wait for its messages, so that prefetching would gain nothing. */
  #isQuiet = false;
  /** Whether the last response had the topic's `leaseMs`, so that the node can choose the duration of new leases. */
  #isLeaseReported = false;
  #settingsFetchedMs = performance.now();
  /** Time of the last `take`, cached to avoid extra clock reads. */
  nowMs = 0;

  constructor(options: PrefetcherOptions) {
    this.#options = options;
    this.#lifecycle = options.lifecycle;
    this.closed = options.lifecycle.stopping.then(() => this.#close());
    this.#slotsPerCall = options.batch?.maxSize ?? 1;
    const slots = options.concurrency * this.#slotsPerCall;
    this.leases = new ConsumerLeases(
      { ...options, concurrency: slots, isBatched: options.batch !== undefined },
      {
        isTaken: () => this.#takesSettlements(),
        reportSlots: () => this.#reportSlots(),
        onDrained: options.onChange,
        onFailed: options.onFailed,
        onKeyPause: (key) => {
          // The buffer skips the released jobs when it reaches them.
          for (const record of this.#buffer.records)
            if (record.job.key === key) this.leases.release(record);
        },
      },
    );
    this.#receiver = new Receiver(options, {
      onPaused: () => {
        this.#releaseWaitingBatch();
        options.share?.endTurn(true);
      },
      onWaiting: () => this.#resumeSettling(),
      isWanted: (receive) => this.#isCurrent(receive),
    });
    this.#buffer = new PrefetchBuffer({
      extender: this.leases.extender,
      clock: options.clock,
      freeSlots: options.freeSlots,
      release: (records) => this.#release(records),
      releaseExpired: (record) => void this.leases.release(record),
      onConfirmed: options.onChange,
    });
    const { batch } = options;
    if (batch?.byKey === true)
      this.#keyBatches = new KeyBatches(batch, this.#buffer, (each) => this.leases.release(each));
    else if (batch !== undefined)
      this.#collector = new BatchCollector(batch, this.#buffer, options.clock, options.onChange);
    this.#window = new ReceiveWindow(options.concurrency === 1 ? 1 : slots);
    this.#prefetch = new PrefetchSize(slots);
  }

  /** Whether a message may start. */
  get isOpen(): boolean {
    const { state } = this.#lifecycle;
    return state === 'running' || (state === 'draining' && this.#isLimited);
  }

  /** Whether the topic has a rate or concurrency limit. */
  get isLimited(): boolean {
    return this.#isLimited;
  }

  /** Number of prefetched messages. */
  get buffered(): number {
    return this.#buffer.size;
  }

  /** Whether a partial batch waits for more jobs. */
  get isCollecting(): boolean {
    return this.#collector?.isWaiting === true;
  }

  /** Whether the next request could be sent now, and would be the only one. */
  get canRequest(): boolean {
    const isIdle = this.#receives.size === 0 && this.#releasing === 0;
    return this.#lifecycle.state === 'running' && isIdle && !this.leases.isBacklogged;
  }

  /** Returns the number of handler calls whose jobs are buffered and need not wait for others. */
  countReadyCalls(): number {
    if (!this.isOpen || this.leases.isBacklogged || this.isCollecting) return 0;
    return Math.ceil(this.#buffer.size / this.#slotsPerCall);
  }

  /** Whether a settlement is queued or in flight. */
  get isSettling(): boolean {
    return (
      !this.leases.settler.isIdle ||
      [...this.#receives.keys()].some(({ settlements }) => settlements !== undefined)
    );
  }

  /**
   * Returns the jobs for the next handler call. Returns `undefined` if there are none, or if `untilMs`
   * has passed and the caller should yield to the event loop. `onChange` says when to ask again.
   */
  take(untilMs = Infinity): Batch<Body> | undefined {
    if (!this.isOpen) return undefined;
    this.nowMs = performance.now();
    // The caller has a free slot, even if it is a loop that does not count as waiting yet.
    const free = Math.max(1, this.#options.freeSlots());
    const running = Math.max(0, this.#prefetch.concurrency - free);
    this.#prefetch.noteRunning(running, this.nowMs);
    if (this.nowMs > untilMs || this.leases.isBacklogged) return undefined;
    const records = this.#takeBuffered();
    this.#scheduleRefill();
    if (records !== undefined) this.#prefetch.noteRunning(running + this.#slotsPerCall, this.nowMs);
    return records;
  }

  #takeBuffered(): Batch<Body> | undefined {
    if (this.#collector !== undefined) return this.#collector.take(this.nowMs, this.#supply);
    if (this.#keyBatches !== undefined) return this.#keyBatches.take(this.nowMs);
    return this.#buffer.takeOne(this.nowMs);
  }

  get #supply(): Supply {
    if (this.#lifecycle.isStopping) return 'ending';
    const isWaiting = [...this.#receives.keys()].some((receive) => receive.isWaiting);
    return this.#window.wasFull && !isWaiting ? 'backlog' : 'empty';
  }

  /**
   * Marks jobs as started. Normally returns `undefined`, and the handler can run immediately. If the
   * cluster must be told first, returns a promise for the jobs that may still run.
   */
  begin(records: Batch<Body>): Promise<JobRecord<Body>[]> | undefined {
    let announced: JobRecord<Body>[] | undefined;
    for (const record of records) {
      const mustWait = this.#followsAnnounced && record.hasCrashLimit;
      if (mustWait || record.mustReportStart) (announced ??= []).push(record);
      else {
        this.leases.extender.begin(record);
        record.start(this.nowMs);
      }
    }
    return announced && this.announce(records, announced);
  }

  /** Tells the cluster that the `announced` jobs of a batch start. Resolves to those that may run. */
  async announce(
    records: Batch<Body>,
    announced: readonly JobRecord<Body>[] = records,
  ): Promise<JobRecord<Body>[]> {
    this.#announcing++;
    await Promise.all(announced.map((record) => this.#announceJob(record)));
    this.#announcing--;
    this.#followsAnnounced = announced.some((record) => record.mustReportStart);
    if (!this.isOpen) for (const record of records) this.leases.release(record);
    const starting = records.filter(isLeased);
    if (starting.length === 0) this.#collector?.continueWait();
    return starting;
  }

  /** Releases the buffered messages of a consumer that has paused. Resolves when the requests in flight have ended. */
  async flush(): Promise<void> {
    this.#collector?.cancelAlarm();
    this.#buffer.releaseLast(this.#buffer.size);
    await Promise.all(this.#receives.values());
  }

  setConcurrency(concurrency: number): void {
    const slots = concurrency * this.#slotsPerCall;
    this.#prefetch.concurrency = slots;
    this.#window.setConcurrency(concurrency === 1 ? 1 : slots);
    this.leases.setConcurrency(slots);
  }

  /** Waits until the prefetcher has closed, stops extending leases, and waits for pending settlements. */
  async end(): Promise<void> {
    await this.closed;
    await this.leases.end();
    this.#options.onEnd();
  }

  /** Tells the cluster that a job starts. If the job may not run, it loses its lease. */
  async #announceJob(record: JobRecord): Promise<void> {
    const mayRun = (await this.leases.extender.announce(record)) && this.isOpen;
    // A request that has failed may still mark the message as started, in which case an expiry would count as a failure.
    if (mayRun) record.start(performance.now());
    else if (record.lease !== undefined) {
      if (this.#keepsOrder) this.#buffer.releaseLast(this.#buffer.size);
      this.#release([record]);
    }
  }

  /** Returns the jobs of a paused topic, which could otherwise stay leased for the whole wait. */
  #releaseWaitingBatch(): void {
    if (!this.isCollecting) return;
    this.#collector?.cancelAlarm();
    this.#buffer.releaseLast(this.#buffer.size);
  }

  get #keepsOrder(): boolean {
    return this.#prefetch.concurrency === this.#slotsPerCall;
  }

  /** Releases messages that have not started, and keeps later ones from overtaking them. */
  #release(records: readonly JobRecord[]): void {
    if (!this.#keepsOrder) {
      for (const record of records) this.leases.release(record);
      return;
    }
    const onEnd = (): void => {
      if (--this.#releasing === 0) this.#scheduleRefill();
    };
    const released = records.filter((record) => this.leases.release(record, onEnd));
    const [first] = released;
    if (first === undefined) return;
    this.#releasing += released.length;
    for (const receive of this.#receives.keys()) receive.releasedId = first.job.id;
  }

  async #close(): Promise<void> {
    // A handler may be awaiting a blocked ack, which would keep the consumer from stopping.
    this.leases.blockedAcks.close();
    if (this.#collector !== undefined) {
      // On a topic with limits, a partial batch starts now.
      this.#collector.cancelAlarm();
      this.#options.onChange();
    }
    await Promise.all(this.#receives.values());
    // The consumer may be yielding to the event loop or waiting for the cluster before it starts these messages.
    const hasStartable = (): boolean => this.#buffer.size > 0 && this.#options.freeSlots() > 0;
    while (this.isOpen && (hasStartable() || this.#announcing > 0)) await delay(1);
    this.#lifecycle.send('drained');
    // Wake any caller that is waiting for a message.
    this.#options.onChange();
    this.#buffer.releaseLast(this.#buffer.size);
  }

  /** Under a limit, jobs are requested only for free slots. But a job that runs alone takes a whole batch's. */
  get #mayHaveSurplus(): boolean {
    return !this.#isLimited || this.#collector !== undefined;
  }

  /** Shrinks the buffer to its useful size if a message has waited too long. */
  async #releaseSurplus(): Promise<void> {
    const mustKeep =
      this.#isLimited && this.#countSurplus(performance.now()) > 0 && (await this.#mayHaveRate());
    this.#surplusTimer = undefined;
    if (mustKeep) return;
    const nowMs = performance.now();
    const surplus = this.#countSurplus(nowMs);
    if (surplus > 0) {
      this.#buffer.releaseLast(surplus);
      this.#prefetch.noteSurplus(nowMs);
    }
    this.#scheduleSurplusCheck();
  }

  #countSurplus(nowMs: number): number {
    const { size, oldestMs = Infinity } = this.#buffer;
    const free = Math.max(0, this.#options.freeSlots());
    const keepsNone = this.#isLimited || this.#keyBatches !== undefined;
    const useful = free + (keepsNone ? 0 : this.#prefetch.estimateWhileBuffered(nowMs));
    const surplus = size - (this.#collector?.roundDown(useful) ?? useful);
    return this.#mayHaveSurplus && nowMs - oldestMs >= WAITING_MS_MAX ? surplus : 0;
  }

  /** A rate counts every delivery, so a released job would have to wait for another turn. */
  async #mayHaveRate(): Promise<boolean> {
    // The receive requests report any lasting failure.
    const settings = await this.#receiver.fetchSettings().catch(() => undefined);
    if (settings === undefined) return true;
    const { keys } = settings;
    return [settings, keys, ...Object.values(keys?.exceptions ?? {})].some((each) => each?.rate);
  }

  /** Releases the messages that have found no shared slot, so that another worker can run them. */
  #releaseBlocked(): void {
    this.#surplusTimer = undefined;
    if (this.#options.freeSlots() <= 0 && !this.isCollecting)
      this.#buffer.releaseLast(this.#buffer.size);
    this.#scheduleSurplusCheck();
  }

  #scheduleSurplusCheck(): void {
    if (this.#options.share !== undefined) {
      clearTimeout(this.#surplusTimer);
      if (this.#buffer.size > 0)
        this.#surplusTimer = setTimeout(
          () => this.#releaseBlocked(),
          SHARED_WAITING_MS_MAX,
        ).unref();
      return;
    }
    if (!this.#mayHaveSurplus || this.#options.prefetch !== undefined) return;
    const { oldestMs } = this.#buffer;
    if (this.#surplusTimer !== undefined || oldestMs === undefined) return;
    const dueInMs = Math.ceil(oldestMs + WAITING_MS_MAX - performance.now());
    const delayMs = Math.max(dueInMs, SURPLUS_CHECK_MS_MIN);
    this.#surplusTimer = setTimeout(() => void this.#releaseSurplus(), delayMs).unref();
  }

  /** Sends receive requests while the buffer has space, or a free slot has no request yet. */
  #refill(): void {
    const { share } = this.#options;
    share?.assign();
    const mayWait = share?.hasTurn !== true;
    while (this.#lifecycle.state === 'running' && this.#releasing === 0) {
      const isExtra = this.#receives.size >= this.#window.receives;
      if (isExtra && !this.#mayOverlap()) return;
      const { max, slots } = this.#countWanted();
      if (max < 1 || (isExtra && slots < 1)) return;
      const pollMs = this.#choosePollMs();
      // The start of the batch that is due causes the next refill.
      if (pollMs <= 0) return;
      const settlements = this.leases.settler.take();
      // A long poll would delay the results of the settlements.
      const isLongPoll = mayWait && settlements === undefined && this.#wasEmpty;
      const receive = {
        pollId: randomUUID(),
        max,
        slots,
        firstSlots: slots,
        settlements,
        startedMs: performance.now(),
        waitMs: isLongPoll ? pollMs : 0,
        isWaiting: isLongPoll,
        // On a busy topic, a held request would return the first job alone, and smaller batches cost more than a request.
        mayHold: mayWait && !this.#isLimited && !isExtra && (settlements?.size ?? 0) <= 1,
        signal: this.#isLimited ? this.#lifecycle.untilAborted : this.#lifecycle.whileRunning,
      };
      this.#receives.set(receive, this.#receive(receive));
    }
  }

  /**
   * Returns how long a request may wait for messages. Under a limit, it ends when a partial batch is
   * due. Otherwise, it would lease jobs for the slots that this batch has taken in the meantime.
   */
  #choosePollMs(): number {
    if (!this.#isLimited) return POLL_MS_MAX;
    const leftMs = this.#collector?.countMsLeft(performance.now()) ?? Infinity;
    return Math.min(Math.ceil(leftMs), LIMITED_WAIT_MS);
  }

  /** Returns whether free slots may get their own request, instead of waiting for a distant node. */
  #mayOverlap(): boolean {
    const { roundTripMs, concurrency } = this.#prefetch;
    const calls = concurrency / this.#slotsPerCall;
    if (this.#receives.size >= countSlotReceives(roundTripMs, calls)) return false;
    // A waiting request shows that no message is available, but an ack makes room under a limit.
    const makesRoom = this.#isLimited && this.leases.settler.hasBatch;
    // More requests would not help during an outage.
    const overdueMs = performance.now() - roundTripMs - CARRY_WAIT_MS_MAX;
    return [...this.#receives.keys()].every(
      ({ isWaiting, startedMs, waitMs }) =>
        (makesRoom || !isWaiting) && startedMs + waitMs > overdueMs,
    );
  }

  /** Adds the newly freed slots to a waiting request, and returns the header that tells the leader. */
  #reportSlots(): Record<string, string> | undefined {
    const receive = [...this.#receives.keys()].find(({ isWaiting }) => isWaiting);
    if (receive === undefined || this.#lifecycle.state !== 'running') return undefined;
    const { slots } = this.#countWanted(receive);
    if (slots <= receive.slots) return undefined;
    receive.slots = slots;
    receive.max = Math.max(receive.max, slots);
    return { [headers.prefer]: `slots=${slots}, poll=${receive.pollId}` };
  }

  /** Returns whether a held request may go on. The leader can miss a report of free slots. */
  #isCurrent(receive: Receive): boolean {
    if (receive.releasedId !== undefined) return false;
    const { max, slots } = this.#countWanted(receive);
    return max > 0 && slots >= receive.slots && slots <= 2 * receive.firstSlots;
  }

  /** Returns the size of the next request, or of the one that would follow `ending`. */
  #countWanted(ending?: Receive): Pick<Receive, 'max' | 'slots'> {
    if (this.#keyBatches !== undefined) {
      const requests = this.#receives.size - (ending === undefined ? 0 : 1);
      const max = this.#keyBatches.countWanted(this.#options.freeSlots(), requests);
      return { max, slots: max };
    }
    let reserved = this.#buffer.size - (ending?.max ?? 0);
    for (const { max } of this.#receives.keys()) reserved += max;
    const loneCalls = this.#collector?.countLoneCalls(this.#options.freeSlots());
    const slots = Math.max(0, (loneCalls ?? this.#options.freeSlots()) - reserved);
    if (loneCalls !== undefined) return { max: slots, slots };
    const isOnDemand = this.#isLimited || this.#options.prefetch === 0;
    // On a quiet topic, a busy consumer lets its next ack carry the request.
    const isEarly = this.#isQuiet && slots === 0 && this.#options.prefetch === undefined;
    const wanted = isOnDemand || isEarly ? slots : this.#space(reserved, slots);
    const { batchMax } = this.#window;
    const allowed = Math.min(wanted, batchMax);
    const max =
      this.#collector?.countWanted(reserved, Math.min(slots, batchMax), allowed) ?? allowed;
    return { max, slots: Math.min(slots, max) };
  }

  /** Returns the free space in the buffer, or 0 if there is too little to justify a request. */
  #space(reserved: number, slots: number): number {
    const { messages, batchMax } = this.#window;
    const { prefetch, freeSlots } = this.#options;
    const useful = Math.max(0, freeSlots()) + this.#prefetch.estimate(performance.now());
    // Batches keep room for the request that `#requestAhead` sends.
    const room = this.#collector === undefined ? messages : Math.max(messages, 2 * batchMax);
    const size = prefetch ?? Math.min(useful, room);
    // Messages with queued settlements are still leased. Those messages use up space unless this request carries
    // their settlements.
    const space =
      size - reserved - (this.#receives.size > 0 ? this.leases.settler.waitingBehind : 0);
    const hasIdleSlot = slots > 0 && this.#buffer.size === 0 && size < batchMax;
    return space < (hasIdleSlot ? 1 : Math.min(size, batchMax) / 2) ? 0 : space;
  }

  /**
   * Returns whether queued settlements should wait to be sent with the next receive request. Returns `false` if only
   * long polls or slow requests are in flight, or if too many settlements are queued.
   */
  #takesSettlements(): boolean {
    this.#refill();
    const isTooMuch = this.leases.settler.waitingBehind >= MESSAGES_PER_CALL_MAX;
    const sinceMs = performance.now() - CARRY_WAIT_MS_MAX;
    const endsSoon = ({ isWaiting, startedMs }: Receive): boolean =>
      !isWaiting && startedMs > sinceMs;
    if (!isTooMuch && [...this.#receives.keys()].some(endsSoon)) {
      this.#scheduleCarryCheck();
      return true;
    }
    // Sending the settlements may free enough space for another receive request.
    this.#scheduleRefill();
    return false;
  }

  /** Looks at the waiting settlements again, in case the receive request that they wait for does not end. */
  #scheduleCarryCheck(): void {
    if (this.#carryTimer !== undefined) return;
    this.#carryTimer = setTimeout(() => {
      this.#carryTimer = undefined;
      this.leases.settler.flush();
    }, CARRY_WAIT_MS_MAX).unref();
  }

  async #receive(receive: Receive): Promise<void> {
    const { isStarted } = this.leases;
    try {
      // The topic's settings can change the size of the first request, so the next refill sends that request.
      await (isStarted ? this.#fetch(receive) : this.#start());
    } catch (error) {
      this.#options.share?.endTurn(true);
      await this.#recover(receive, error);
    }
    const { share } = this.#options;
    if (share !== undefined && isStarted) {
      // The new jobs start first, so that the consumer keeps no slot for a batch that must still wait.
      this.#options.onChange();
      share.endTurn(!this.#window.wasFull);
    }
    this.#receives.delete(receive);
    if (this.#collector !== undefined) this.#requestAhead();
    this.#resumeSettling();
    this.#scheduleRefill();
  }

  /**
   * Sends the next request for a backlog before its batches run, so that the cluster works while the
   * handler does. Unlike overlapping requests, this keeps the jobs in order.
   */
  #requestAhead(): void {
    if (this.#window.wasFull && this.#buffer.size >= this.#options.freeSlots()) this.#refill();
  }

  /** Sends the settlements that were waiting for a receive request, which has now ended or is waiting for messages. */
  #resumeSettling(): void {
    this.leases.settler.flush();
    this.#options.onChange();
  }

  async #recover({ settlements }: Receive, error: unknown): Promise<void> {
    this.#window.failed();
    // One settlement may be the cause. If the receive request itself is invalid, the next one fails too.
    if (settlements !== undefined && isBodyRefusal(error))
      return this.leases.settler.resend(settlements);
    settlements?.fail(error);
    // A pause or a stop has canceled the request.
    if (hasCode(error, 'aborted')) return undefined;
    if (!(error instanceof RrmqError) || !error.retryable) return this.#lifecycle.fail(error);
    return delay(FAILURE_PAUSE_MS, { signal: this.#lifecycle.whileRunning });
  }

  /** Determines the lease duration and starts extending leases. */
  async #start(): Promise<void> {
    const { leaseMs, prepare } = this.#options;
    // Fetching the settings first reports an outage.
    if (prepare !== undefined) await this.#receiver.fetchSettings().then(prepare);
    if (leaseMs !== undefined) return this.leases.start(leaseMs, undefined);
    const settings = await this.#receiver.fetchSettings();
    // The first request must already respect the limits. Each response then updates this value.
    this.#isLimited = hasDeliveryLimits(settings);
    return this.leases.start(settings.leaseMs, settings.leaseMs);
  }

  async #fetch(receive: Receive): Promise<void> {
    const leaseMs = this.#isLeaseReported ? this.#options.leaseMs : this.leases.extender.leaseMs;
    const received = await this.#receiver.receive(receive, leaseMs);
    const { settled, messages, limited = this.#isLimited, respondedMs } = received;
    // Messages that were prefetched before a limit was added must now wait for their turn.
    if (limited && !this.#isLimited) this.#buffer.releaseLast(this.#buffer.size);
    this.#isLimited = limited;
    this.#options.thread.updateNodes();
    receive.settlements?.settle(settled);
    this.#window.responded({
      requested: receive.max,
      received: messages.length,
      bytes: countBytes(received.reply),
      downloadMs: performance.now() - respondedMs,
      wasAwaited: this.#buffer.size === 0,
    });
    this.#isLeaseReported = received.leaseMs !== undefined;
    if (this.#isLeaseReported) this.leases.followTopic(received.leaseMs);
    else void this.#refreshSettings();
    this.#keep(received, leaseMs);
    this.#collector?.noteResponse(messages.length);
    const overtakes = receive.releasedId !== undefined && receive.releasedId !== messages[0]?.id;
    if (!this.isOpen) this.#buffer.releaseLast(this.#buffer.size);
    else if (overtakes) this.#buffer.releaseLast(messages.length);
    this.#wasEmpty = messages.length === 0;
    this.#isQuiet = receive.isWaiting && messages.length <= receive.slots;
    if (!receive.isWaiting) this.#prefetch.noteRoundTrip(performance.now() - received.sentMs);
    this.#prefetch.noteResponse(receive.isWaiting ? respondedMs - receive.startedMs : 0);
    this.#scheduleSurplusCheck();
  }

  async #refreshSettings(): Promise<void> {
    const isFresh = performance.now() - this.#settingsFetchedMs < SETTINGS_REFRESH_MS;
    if (isFresh || this.#options.leaseMs !== undefined) return;
    this.#settingsFetchedMs = performance.now();
    // The receive requests report any lasting failure.
    const settings = await this.#receiver.fetchSettings().catch(() => undefined);
    if (!this.#lifecycle.isStopping) this.leases.followTopic(settings?.leaseMs);
  }

  /** Adds the received messages, which were leased for `leaseMs`, to the buffer. */
  #keep(received: Received, leaseMs = this.leases.extender.leaseMs): void {
    const { messages, settled, reply, sentMs, respondedMs, maxFailures, maxCrashes, retains } =
      received;
    const [first] = messages;
    if (first === undefined) return;
    const { extender } = this.leases;
    this.#buffer.noteLeaderTime(Date.parse(first.leaseExpiresAt) - leaseMs, respondedMs);
    const bytesEach = Math.ceil(countBytes(reply) / messages.length);
    const { backoff, ordered } = received;
    const settler = this.leases;
    const origin = {
      settler,
      maxFailures,
      maxCrashes,
      backoff,
      retains,
      ordered,
      bytesEach,
    };
    const recall = recallFrom(reply, settled.length, origin);
    const lease = extender.grant(messages.length, sentMs, recall, leaseMs);
    const nowMs = performance.now();
    // The response may have gone unread while a handler blocked the process, and a pause or a cancellation may have followed it.
    const usualMs = this.#options.batch === undefined ? HELD_AGE_MS_MAX : 0;
    if (nowMs - sentMs > usualMs + WAITING_MS_MAX) lease.confirmedMs = sentMs;
    // Avoid an intermediate array. An array that reached V8's old generation would delay garbage collection of the
    // bodies.
    for (const message of messages) {
      const record = new JobRecord<Body>(message, origin);
      extender.keep(record, lease);
      this.#buffer.push(record, nowMs);
      if (leaseMs !== extender.leaseMs) extender.extendNow([record]);
    }
  }
}

const countBytes = ({ body, bodies }: ReplyBody): number => body.length + (bodies?.length ?? 0);

/**
 * Returns a function that recreates deliveries by decoding `reply` again. `settled` is the number of settlement results
 * in the reply.
 */
function recallFrom(reply: ReplyBody, settled: number, origin: Origin): Lease['recall'] {
  let messages: ReadonlyMap<string, ReceivedMessage> | undefined;
  return (token) => {
    const { parse } = origin.settler.parts.api.values;
    const again =
      messages === undefined ? decodeReceived(reply, settled, parse)?.messages : undefined;
    messages ??= new Map(again?.map((each) => [each.token, each]));
    const message = messages.get(token);
    return message && new JobRecord(message, origin);
  };
}
