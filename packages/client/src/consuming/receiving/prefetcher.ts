/**
 * Holds received jobs until the consumer takes them, so that its handlers do not wait for the
 * network. It assembles the parts of this folder for a handler or a loop.
 */
import type { ReceivedMessage } from '../../messages/detached-bodies.ts';
import { decodeReceived } from '../../messages/message-codec.ts';
import { delay } from '../../platform/delay.ts';
import { performance } from '../../platform/timers.ts';
import type { ReplyBody } from '../../transport/reply.ts';
import type { Clock } from '../clock.ts';
import { type Batch, JobRecord, type Lease, type Origin } from '../jobs/job-record.ts';
import { ConsumerLeases } from '../leases/consumer-leases.ts';
import { JobStarter } from '../leases/job-starter.ts';
import type { SettlerHooks } from '../settling/settler.ts';
import { AckCarrier } from './ack-carrier.ts';
import { BatchCollector, type Supply } from './batch-collector.ts';
import { type BatchRules, type Batching, singleJobs } from './batching.ts';
import { Demand } from './demand.ts';
import { KeyBatches } from './key-batches.ts';
import { Poller, type PollerOptions } from './poller.ts';
import { PrefetchBuffer } from './prefetch-buffer.ts';
import { WAITING_MS_MAX } from './prefetch-size.ts';
import type { Receive, Received } from './receiver.ts';
import { Surplus } from './surplus.ts';

type ConsumerHook = 'lifecycle' | 'freeSlots' | 'onChange' | 'prepare' | 'gate';

/** Connects a prefetcher to the consumer that takes its messages. */
export interface PrefetcherHooks
  extends
    Pick<SettlerHooks, 'onFailed'>,
    Pick<PollerOptions, ConsumerHook | 'createExecution' | 'onAcked'> {
  readonly clock: Clock;
  /** Set for a batch handler. Each of its calls has `maxSize` slots. */
  readonly batch?: BatchRules | undefined;
}

interface PrefetcherOptions extends PrefetcherHooks, Omit<PollerOptions, 'batch'> {
  /** Called when the prefetcher has stopped and all settlements have completed. */
  readonly onEnd: () => void;
}

export class Prefetcher<Body> {
  readonly leases: ConsumerLeases;
  readonly poller: Poller;
  readonly starter: JobStarter = new JobStarter(this);
  /** Resolves when a stopping consumer has no receive request and no buffered message left. */
  readonly closed: Promise<void>;
  /** Time of the last `take`, cached to avoid extra clock reads. */
  nowMs = 0;
  readonly #options: PrefetcherOptions;
  readonly #slotsPerCall: number;
  readonly #receives = new Map<Receive, Promise<void>>();
  readonly #buffer: PrefetchBuffer<Body>;
  readonly #batching: Batching<Body>;
  readonly #demand: Demand;
  readonly #surplus: Surplus;

  constructor(options: PrefetcherOptions) {
    const { lifecycle, batch, clock, freeSlots, onChange } = options;
    const slotsPerCall = batch?.maxSize ?? 1;
    const slots = options.concurrency * slotsPerCall;
    this.#options = options;
    this.#slotsPerCall = slotsPerCall;
    this.closed = lifecycle.stopping.then(() => this.#close());
    const leases: ConsumerLeases = new ConsumerLeases(
      { ...options, concurrency: slots, isBatched: batch !== undefined },
      {
        isTaken: () => carrier.takesSettlements(),
        reportSlots: () => carrier.reportSlots(),
        onDrained: onChange,
        onFailed: options.onFailed,
        onPause: (key) => {
          // The buffer skips the released jobs when it reaches them.
          for (const record of buffer.records)
            if (key === undefined || record.job.key === key) leases.release(record);
        },
      },
    );
    const buffer = new PrefetchBuffer<Body>({
      extender: leases.extender,
      clock,
      freeSlots,
      release: (records) => this.poller.release(records),
      releaseExpired: (record) => void leases.release(record),
      onConfirmed: onChange,
    });
    this.leases = leases;
    this.#buffer = buffer;
    this.#batching = this.#chooseBatching();
    const receives = this.#receives;
    const stock = { leases, buffer, batching: this.#batching, receives, slotsPerCall };
    this.#demand = new Demand(options, stock);
    const parts = { ...stock, lifecycle, demand: this.#demand };
    this.poller = new Poller(options, { ...parts, keep: this.#keep.bind(this) });
    this.#surplus = new Surplus(options, { ...parts, poller: this.poller });
    const carrier = new AckCarrier({ ...parts, poller: this.poller });
  }

  /** Whether a message may start. */
  get isOpen(): boolean {
    const { state } = this.#options.lifecycle;
    return state === 'running' || (state === 'draining' && this.isLimited);
  }

  /** Whether the topic has a rate or concurrency limit. */
  get isLimited(): boolean {
    return this.#demand.isLimited;
  }

  /** Number of prefetched messages. */
  get buffered(): number {
    return this.#buffer.size;
  }

  /** Whether a partial batch waits for more jobs. */
  get isCollecting(): boolean {
    return this.#batching.wait?.isWaiting === true;
  }

  /** Whether a settlement is queued or in flight. */
  get isSettling(): boolean {
    return (
      !this.leases.settler.isIdle ||
      [...this.#receives.keys()].some(({ settlements }) => settlements !== undefined)
    );
  }

  /** Returns the number of handler calls whose jobs are buffered and need not wait for others. */
  countReadyCalls(): number {
    if (!this.isOpen || this.leases.isBacklogged || this.isCollecting) return 0;
    return Math.ceil(this.#buffer.size / this.#slotsPerCall);
  }

  /**
   * Returns the jobs for the next handler call. Returns `undefined` if there are none, or if `untilMs`
   * has passed and the caller should yield to the event loop. `onChange` says when to ask again.
   */
  take(untilMs = Infinity): Batch<Body> | undefined {
    if (!this.isOpen) return undefined;
    const { size } = this.#demand;
    this.nowMs = performance.now();
    // The caller has a free slot, even if it is a loop that does not count as waiting yet.
    const running = Math.max(0, size.concurrency - Math.max(1, this.#options.freeSlots()));
    size.noteRunning(running, this.nowMs);
    if (this.nowMs > untilMs || this.leases.isBacklogged) return undefined;
    const records = this.#batching.take(this.nowMs);
    this.poller.scheduleRefill();
    if (records !== undefined) size.noteRunning(running + this.#slotsPerCall, this.nowMs);
    return records;
  }

  /** Releases a job that was taken but may not start, together with those that must follow it. */
  giveBack(record: JobRecord): void {
    if (this.#demand.concurrency === 1) this.#buffer.releaseLast();
    this.poller.release([record]);
  }

  onNoStart(): void {
    this.#batching.wait?.continueWait();
  }

  /** Releases the buffered messages of a consumer that has paused. Resolves when the requests in flight have ended. */
  async flush(): Promise<void> {
    this.poller.releaseAll();
    await Promise.all(this.#receives.values());
  }

  setConcurrency(concurrency: number): void {
    this.#demand.concurrency = concurrency;
    this.leases.setConcurrency(concurrency * this.#slotsPerCall);
  }

  /** Waits until the prefetcher has closed, stops extending leases, and waits for pending settlements. */
  async end(): Promise<void> {
    await this.closed;
    await this.leases.end();
    this.#options.onEnd();
  }

  #chooseBatching(): Batching<Body> {
    const { batch, clock, freeSlots, onChange } = this.#options;
    const buffer = this.#buffer;
    if (batch === undefined) return singleJobs(buffer);
    const rules = { ...batch, freeSlots };
    if (batch.byKey) return new KeyBatches(rules, buffer, (each) => this.leases.release(each));
    return new BatchCollector({ ...rules, clock, onDue: onChange }, buffer, () => this.#supply);
  }

  get #supply(): Supply {
    if (this.#options.lifecycle.isStopping) return 'ending';
    const isWaiting = [...this.#receives.keys()].some((receive) => receive.isWaiting);
    return this.#demand.window.wasFull && !isWaiting ? 'backlog' : 'empty';
  }

  async #close(): Promise<void> {
    const { lifecycle, freeSlots, onChange } = this.#options;
    // A handler may be awaiting a blocked ack, which would keep the consumer from stopping.
    this.leases.blockedAcks.close();
    // On a topic with limits, a partial batch starts now.
    this.#batching.wait?.hurry();
    await Promise.all(this.#receives.values());
    // The consumer may be yielding to the event loop or waiting for the cluster before it starts these messages.
    const hasStartable = (): boolean => this.#buffer.size > 0 && freeSlots() > 0;
    while (this.isOpen && (hasStartable() || this.starter.announcing > 0)) await delay(1);
    lifecycle.send('drained');
    // Wake any caller that is waiting for a message.
    onChange();
    this.#buffer.releaseLast();
  }

  #keep({ releasedId }: Receive, received: Received, leaseMs: number | undefined): void {
    const { messages } = received;
    this.#push(received, leaseMs);
    this.#batching.wait?.noteResponse(messages.length);
    const overtakes = releasedId !== undefined && releasedId !== messages[0]?.id;
    if (!this.isOpen) this.#buffer.releaseLast();
    else if (overtakes) this.#buffer.releaseLast(messages.length);
    this.#surplus.scheduleCheck();
  }

  /** Adds the received messages, which were leased for `leaseMs`, to the buffer. */
  #push(received: Received, leaseMs = this.leases.extender.leaseMs): void {
    const { messages, sentMs, maxFailures, maxCrashes, backoff, retains, ordered } = received;
    const [first] = messages;
    if (first === undefined) return;
    const settler = this.leases;
    const { extender } = settler;
    this.#buffer.noteLeaderTime(Date.parse(first.leaseExpiresAt) - leaseMs, received.respondedMs);
    const bytesEach = Math.ceil(received.bytes / messages.length);
    const nowMs = performance.now();
    const origin: Origin = {
      settler,
      maxFailures,
      maxCrashes,
      backoff,
      retains,
      ordered,
      bytesEach,
      arrivedMs: nowMs,
    };
    const recall = recallFrom(received.reply, received.settled.length, origin);
    const lease = extender.grant(messages.length, sentMs, recall, leaseMs);
    // The response may have gone unread while a handler blocked the process, and a pause or a cancellation may have followed it.
    if (nowMs - sentMs > WAITING_MS_MAX + (this.#batching.extraAgeMs ?? 0))
      lease.confirmedMs = sentMs;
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
