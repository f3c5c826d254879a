/**
 * Decides when a consumer sends a receive request, and handles its response. A backlog or a distant
 * node can have several requests in flight, so each request has its own state:
 *
 * - `starting`: The consumer fetches the topic's settings instead. → `ended`, `failed`
 * - `sent`: The node answers at once. → `waiting` if the node holds the request, `ended`, `failed`
 * - `waiting`: The node waits for jobs. A long poll begins in this state. → `ended`, `failed`
 * - `failed`: The retries are used up. → `ended`, after a pause if the error is temporary. A
 *   permanent error also aborts the consumer.
 * - `ended`: Any jobs are in the buffer, and the poller considers the next request.
 *
 * The poller sends a request only while the `Lifecycle` is `running`, `Demand` wants jobs, and no
 * release that keeps the order of the jobs is in flight.
 */
import { hasDeliveryLimits } from '@rrmq/contract/internal';
import { RrmqError, hasCode } from '../../common/error.ts';
import { isBodyRefusal } from '../../handlers/settle-errors.ts';
import { coalesce, delay } from '../../platform/delay.ts';
import { randomUUID } from '../../platform/runtime.ts';
import { performance } from '../../platform/timers.ts';
import { POLL_MS_MAX } from '../../transport/api-caller.ts';
import type { JobRecord } from '../jobs/job-record.ts';
import type { ConsumerLeasesOptions } from '../leases/consumer-leases.ts';
import { CARRY_WAIT_MS_MAX } from './ack-carrier.ts';
import type { Demand, DemandOptions, Stock } from './demand.ts';
import { countSlotReceives } from './receive-window.ts';
import { type Receive, type Received, Receiver, type ReceiverOptions } from './receiver.ts';

/**
 * Duration of a long poll on a topic with limits. Canceling a poll could discard a message that has already counted
 * toward a limit, so a consumer that is stopping waits for its poll to end.
 */
const LIMITED_WAIT_MS = 500;

/** How often the topic's settings are fetched if responses lack them, because a proxy removes the `Prefer` header. */
const SETTINGS_REFRESH_MS = 30_000;

/** Delay before the next receive request when the previous request has exhausted its retries. */
const FAILURE_PAUSE_MS = 200;

/** Coordinates a consumer's requests with those of other consumers. */
export interface RequestGate {
  /** Called before requests are sent. Returns how long they may wait for jobs. */
  beforeRequests(): number;
  /** Called when a request has failed, or is being retried because its topic is paused. */
  onRefused(): void;
  /** Called when a request has ended. `received` is `undefined` if it has failed. */
  onEnded(received: Received | undefined, roundTripMs: number): void;
}

export interface PollerOptions extends ReceiverOptions, DemandOptions, ConsumerLeasesOptions {
  /** Called when a message may be available, and when the prefetcher stops. */
  readonly onChange: () => void;
  /** Must succeed before the first message is received. It is retried after a transient error. */
  readonly prepare?: (() => Promise<void>) | undefined;
  /** Set if the consumer shares its slots, in which case `prefetch` is 0. */
  readonly gate?: RequestGate | undefined;
}

interface PollerParts extends Stock {
  readonly demand: Demand;
  /** Buffers the messages of a response. They were leased for `leaseMs`, or for the topic's default. */
  keep(receive: Receive, received: Received, leaseMs: number | undefined): void;
}

export class Poller {
  readonly receiver: Receiver;
  /** The refill is deferred, so that the receive request can carry more settlements. */
  readonly scheduleRefill = coalesce(() => this.refill());
  readonly #options: PollerOptions;
  readonly #parts: PollerParts;
  /** Number of releases that must take effect before the next receive request. */
  #releasing = 0;
  #wasEmpty = false;
  /** Whether the last response had the topic's `leaseMs`, so that the node can choose the duration of new leases. */
  #isLeaseReported = false;
  #settingsFetchedMs = performance.now();

  constructor(options: PollerOptions, parts: PollerParts) {
    this.#options = options;
    this.#parts = parts;
    this.receiver = new Receiver(options, {
      onPaused: () => {
        // A partial batch could otherwise keep its jobs for the whole wait.
        if (parts.batching.wait?.isWaiting === true) this.releaseAll();
        options.gate?.onRefused();
      },
      onWaiting: () => this.#resumeSettling(),
      isWanted: (receive) => this.#isCurrent(receive),
    });
  }

  /** Whether the consumer would request jobs for a free slot. */
  get canRequest(): boolean {
    return this.#maySend && !this.#parts.leases.isBacklogged;
  }

  /** Returns the number of handler calls that the requests in flight are for. Each request counts at least once. */
  countRequestedCalls(): number {
    const { receives, slotsPerCall } = this.#parts;
    let calls = 0;
    for (const { max } of receives.keys()) calls += Math.ceil(max / slotsPerCall) || 1;
    return calls;
  }

  /** Sends receive requests while the buffer has space, or a free slot has no request yet. */
  refill(): void {
    const { lifecycle, gate } = this.#options;
    const { leases, receives, demand } = this.#parts;
    const turnWaitMs = gate?.beforeRequests();
    // Fetching the settings needs no shared slot.
    const needsRoom = leases.isStarted || gate === undefined;
    while (this.#maySend) {
      const isExtra = receives.size >= demand.window.receives;
      if (isExtra && !this.#mayOverlap()) return;
      const { max, slots } = demand.count();
      if ((max < 1 && needsRoom) || (isExtra && slots < 1)) return;
      const pollMs = this.#choosePollMs();
      // The start of the batch that is due causes the next refill.
      if (pollMs <= 0) return;
      // A long poll would delay the results of the settlements.
      const settlements = turnWaitMs ? undefined : leases.settler.take();
      const waitMs = turnWaitMs ?? (settlements === undefined && this.#wasEmpty ? pollMs : 0);
      const receive = {
        pollId: randomUUID(),
        max,
        slots,
        firstSlots: slots,
        settlements,
        startedMs: performance.now(),
        waitMs: Math.min(waitMs, pollMs),
        isWaiting: waitMs > 0,
        // On a busy topic, a held request would return the first job alone, and smaller batches cost more than a request.
        mayHold: !gate && !demand.isLimited && !isExtra && (settlements?.size ?? 0) <= 1,
        signal: demand.isLimited ? lifecycle.untilAborted : lifecycle.whileRunning,
      };
      receives.set(receive, this.#receive(receive));
    }
  }

  /** Releases messages that have not started. With a concurrency of 1, no later one overtakes them. */
  release(records: readonly JobRecord[]): void {
    const { leases, receives, demand } = this.#parts;
    if (demand.concurrency > 1) {
      for (const record of records) leases.release(record);
      return;
    }
    const onEnd = (): void => {
      if (--this.#releasing === 0) this.scheduleRefill();
    };
    const released = records.filter((record) => leases.release(record, onEnd));
    const [first] = released;
    if (first === undefined) return;
    this.#releasing += released.length;
    for (const receive of receives.keys()) receive.releasedId = first.job.id;
  }

  /** Releases the buffered messages, and ends the wait of their batch. */
  releaseAll(): void {
    this.#parts.batching.wait?.cancelAlarm();
    this.#parts.buffer.releaseLast();
  }

  get #maySend(): boolean {
    return this.#options.lifecycle.state === 'running' && this.#releasing === 0;
  }

  /**
   * Returns how long a request may wait for messages. Under a limit, it ends when a partial batch is
   * due. Otherwise, it would lease jobs for the slots that this batch has taken in the meantime.
   */
  #choosePollMs(): number {
    if (!this.#parts.demand.isLimited) return POLL_MS_MAX;
    const leftMs = this.#parts.batching.wait?.countMsLeft(performance.now()) ?? Infinity;
    // A gate bounds the wait itself.
    return Math.min(Math.ceil(leftMs), this.#options.gate ? POLL_MS_MAX : LIMITED_WAIT_MS);
  }

  /** Returns whether free slots may get their own request, instead of waiting for a distant node. */
  #mayOverlap(): boolean {
    const { leases, receives, demand } = this.#parts;
    const { roundTripMs } = demand.size;
    if (receives.size >= countSlotReceives(roundTripMs, demand.concurrency)) return false;
    // A waiting request shows that no message is available, but an ack makes room under a limit.
    const makesRoom = demand.isLimited && leases.settler.hasBatch;
    // More requests would not help during an outage.
    const overdueMs = performance.now() - roundTripMs - CARRY_WAIT_MS_MAX;
    return [...receives.keys()].every(
      ({ isWaiting, startedMs, waitMs }) =>
        (makesRoom || !isWaiting) && startedMs + waitMs > overdueMs,
    );
  }

  /** Returns whether a held request may go on. The leader can miss a report of free slots. */
  #isCurrent(receive: Receive): boolean {
    if (receive.releasedId !== undefined) return false;
    const { max, slots } = this.#parts.demand.count(receive);
    return max > 0 && slots >= receive.slots && slots <= 2 * receive.firstSlots;
  }

  async #receive(receive: Receive): Promise<void> {
    const { gate, freeSlots } = this.#options;
    const { leases, buffer, batching, receives, demand } = this.#parts;
    const { isStarted } = leases;
    let received: Received | undefined;
    try {
      // The topic's settings can change the size of the first request, so the next refill sends that request.
      if (isStarted) received = await this.#fetch(receive);
      else await this.#start();
    } catch (error) {
      gate?.onRefused();
      await this.#recover(receive, error);
    }
    receives.delete(receive);
    if (isStarted) gate?.onEnded(received, demand.size.roundTripMs);
    // The cluster then works while the handler does. Unlike overlapping requests, this keeps the order.
    if (batching.requestsAhead === true && demand.window.wasFull && buffer.size >= freeSlots())
      this.refill();
    this.#resumeSettling();
    this.scheduleRefill();
  }

  /** Sends the settlements that were waiting for a receive request, which has now ended or is waiting for messages. */
  #resumeSettling(): void {
    this.#parts.leases.settler.flush();
    this.#options.onChange();
  }

  async #recover({ settlements }: Receive, error: unknown): Promise<void> {
    const { lifecycle } = this.#options;
    this.#parts.demand.window.failed();
    // One settlement may be the cause. If the receive request itself is invalid, the next one fails too.
    if (settlements !== undefined && isBodyRefusal(error))
      return this.#parts.leases.settler.resend(settlements);
    settlements?.fail(error);
    // A pause or a stop has canceled the request.
    if (hasCode(error, 'aborted')) return undefined;
    if (!(error instanceof RrmqError) || !error.retryable) return lifecycle.fail(error);
    return delay(FAILURE_PAUSE_MS, { signal: lifecycle.whileRunning });
  }

  /** Determines the lease duration and starts extending leases. */
  async #start(): Promise<void> {
    const { leaseMs, prepare } = this.#options;
    const { leases, demand } = this.#parts;
    // Fetching the settings first reports an outage.
    if (prepare !== undefined) await this.receiver.fetchSettings().then(prepare);
    if (leaseMs !== undefined) return leases.start(leaseMs, undefined);
    const settings = await this.receiver.fetchSettings();
    // The first request must already respect the limits. Each response then updates this value.
    demand.isLimited = hasDeliveryLimits(settings);
    return leases.start(settings.leaseMs, settings.leaseMs);
  }

  async #fetch(receive: Receive): Promise<Received> {
    const { leases, buffer, demand } = this.#parts;
    const leaseMs = this.#isLeaseReported ? this.#options.leaseMs : leases.extender.leaseMs;
    const received = await this.receiver.receive(receive, leaseMs);
    const { settled, messages, limited = demand.isLimited } = received;
    // Messages that were prefetched before a limit was added must now wait for their turn.
    if (limited && !demand.isLimited) buffer.releaseLast();
    demand.isLimited = limited;
    this.#options.thread.updateNodes();
    receive.settlements?.settle(settled);
    demand.window.responded({
      requested: receive.max,
      received: messages.length,
      bytes: received.bytes,
      downloadMs: performance.now() - received.respondedMs,
      wasAwaited: buffer.size === 0,
    });
    this.#isLeaseReported = received.leaseMs !== undefined;
    if (this.#isLeaseReported) leases.followTopic(received.leaseMs);
    else void this.#refreshSettings();
    this.#wasEmpty = messages.length === 0;
    this.#parts.keep(receive, received, leaseMs);
    demand.noteResponse(receive, received);
    return received;
  }

  async #refreshSettings(): Promise<void> {
    const isFresh = performance.now() - this.#settingsFetchedMs < SETTINGS_REFRESH_MS;
    if (isFresh || this.#options.leaseMs !== undefined) return;
    this.#settingsFetchedMs = performance.now();
    // The receive requests report any lasting failure.
    const settings = await this.receiver.fetchSettings().catch(() => undefined);
    if (!this.#options.lifecycle.isStopping) this.#parts.leases.followTopic(settings?.leaseMs);
  }
}
