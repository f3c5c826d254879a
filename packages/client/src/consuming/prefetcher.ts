import { setTimeout as delay } from 'node:timers/promises';
import { MESSAGES_PER_CALL_MAX, headers } from '@rrmq/contract';
import { READS_BYTES, pathOf } from '../calls/api-caller.ts';
import type { ReplyBody } from '../calls/reply.ts';
import { RrmqError } from '../error.ts';
import { Fifo } from '../fifo.ts';
import { decodeReceived, encodeReceive } from '../messages/message-codec.ts';
import { Delivery, type DeliverySettler, type SettleItem, recallFrom } from './delivery.ts';
import { LeaseExtender } from './lease-extender.ts';
import { type LeaseThread, SharedLeaseTable } from './lease-thread.ts';
import { PrefetchSize, WAITING_MS_MAX } from './prefetch-size.ts';
import {
  type RefusalListener,
  type SettleBatch,
  type SettleWaiter,
  Settler,
  type SettlerOptions,
  lostError,
  settleError,
} from './settler.ts';

/** How long a node waits for a first message, in ms: a node that died without a word is noticed soon after. */
const WAIT_MS = 5000;

/**
 * Receives under way at once, at most: while one is on its way to the disks, nodes apply another and answer a third. More
 * bring nothing, and leave more leases to be stored by the nodes.
 */
const RECEIVES_MAX = 3;

/** Between a receive that failed for good and the next one, in ms. */
const FAILURE_PAUSE_MS = 200;

/** A message comes back once without a failure when its consumer is stopped; twice is rare enough to ask what it does. */
const UNEXPLAINED_MAX = 2;

/** A loop may hold any number of messages: so many are kept when it computes for long. */
const LEASE_TABLE_SIZE_MIN = 64;

/** For shorter leases, in ms, the thread must run first; it is begun within a second on a busy machine. */
const SHORT_LEASE_MS = 5000;

export interface PrefetcherOptions extends SettlerOptions {
  /** How long each lease lasts, in ms; asked before the first receive. */
  readonly leaseMs: () => Promise<number>;
  readonly extendForMs: number;
  /** How many messages wait here for their turn; `undefined`: as many as are needed to be never without one. */
  readonly prefetch: number | undefined;
  /** How many messages are handled at once. When they are more than a receive brings, several are under way. */
  readonly concurrency: number;
  /** See `LeaseThread`. */
  readonly thread: LeaseThread;
  /** Called with a settlement that did not count, and with a lease that was lost. */
  readonly onError: (error: unknown, delivery: Delivery) => void;
  /** Called when there may be something to take, and when it ends. */
  readonly onChange: () => void;
  /** Called when all is settled after the end. */
  readonly onEnd: () => void;
}

/** Receives messages ahead of their handlers, and keeps their leases. */
export class Prefetcher<Body> implements DeliverySettler {
  readonly #options: PrefetcherOptions;
  readonly #settler: Settler;
  #extender: LeaseExtender | undefined;
  readonly #waiting = new Fifo<Delivery<Body>>();
  readonly #stop = new AbortController();
  /** Whether `#stop` is aborted: its signal is slow to ask. */
  #isOver = false;
  /** Receives under way, and when they have ended. */
  readonly #receives = new Map<Receive, Promise<void>>();
  readonly #receivesMax: number;
  #isPlanned = false;
  readonly #prefetch: PrefetchSize;
  #lookTimer: NodeJS.Timeout | undefined;
  /** See `ReceivedText`. */
  #maxFailures: number | undefined;
  /** Errors that were already reported. */
  readonly #reported = new WeakSet<object>();
  /** What the last receive brought: all that it asked for, or nothing. */
  #isPlenty = false;
  #isQuiet = false;
  /** When a message was last asked for. */
  nowMs = 0;
  /** Why it cannot go on. */
  error: unknown;
  readonly #leaseTable: SharedLeaseTable;
  #unwatch: (() => void) | undefined;
  /** Until when settlements for which nobody waits are tried again; bounded by the end, which waits for them. */
  #retryUntilMs = Infinity;
  readonly #retrying: SettleWaiter = {
    settled: (settlement, item) => {
      if (!settlement.ok) this.#report(lostError(settlement.code), item);
    },
    failed: (error, item) => {
      const mayHelp = error instanceof RrmqError && error.retryable;
      if (mayHelp && performance.now() < this.#retryUntilMs) {
        this.#settler.add(item, this.#retrying);
      } else this.#report(error, item);
    },
  };

  readonly #ofHeld: RefusalListener = {
    errorOf: lostError,
    failed: (error, item) => this.#report(error, item),
  };
  readonly #ofOthers: RefusalListener = { ...this.#ofHeld, errorOf: settleError };

  constructor(options: PrefetcherOptions) {
    this.#options = options;
    this.#settler = new Settler(options, () => this.#takesSettlements());
    this.#leaseTable = new SharedLeaseTable(Math.max(options.concurrency, LEASE_TABLE_SIZE_MIN));
    const enough = Math.ceil(options.concurrency / MESSAGES_PER_CALL_MAX);
    this.#receivesMax = Math.min(enough, RECEIVES_MAX);
    const most = this.#receivesMax * MESSAGES_PER_CALL_MAX;
    this.#prefetch = new PrefetchSize(options.prefetch, most, options.concurrency);
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /**
   * The next message; `undefined`: there is none now, and `onChange` is called when that may be otherwise. Or `untilMs` is
   * over, as `nowMs` says: others shall have their turn.
   */
  take(untilMs = Infinity): Delivery<Body> | undefined {
    while (!this.#isOver) {
      this.nowMs = performance.now();
      if (this.nowMs > untilMs) return undefined;
      const delivery = this.#waiting.shift();
      this.#planRefill();
      if (delivery === undefined) {
        this.#prefetch.starve();
        return undefined;
      }
      this.#prefetch.took();
      if (this.#extender?.isUsable(delivery, this.nowMs) === true) return Delivery.open(delivery);
      // Its lease was lost while it waited: somebody else gets it, or got it.
      this.#extender?.drop(delivery);
    }
    return undefined;
  }

  /**
   * To be called before a handler gets the delivery. `undefined`: it can have it at once. Else whether it can, once the
   * cluster knows that this message is begun: one that came back again and again without a failure may have ended its
   * consumers, and the next failure may be the last one.
   */
  begin(delivery: Delivery): Promise<boolean> | undefined {
    const { deliveries, failures } = delivery;
    const maxFailures = this.#maxFailures ?? Infinity;
    const isToldApart = this.#maxFailures !== undefined;
    const unexplained = deliveries - 1 - failures;
    if (isToldApart && (unexplained >= UNEXPLAINED_MAX || failures + 1 >= maxFailures)) {
      return this.#extender?.announce(delivery);
    }
    this.#extender?.begin(delivery);
    return undefined;
  }

  settle(item: SettleItem, delivery: Delivery): Promise<void> {
    const isEnd = item.kind !== 'extend';
    const wasHeld = isEnd && this.#extender?.drop(delivery) === true;
    const told = item.kind === 'ack' ? item : { ...item, delivery };
    return this.#settler.settleFor(wasHeld ? this.#ofHeld : this.#ofOthers, told);
  }

  /**
   * Settles what was handled, unless that was done already. Nobody waits for it: it is tried again as long as that may help.
   */
  conclude(item: SettleItem, delivery: Delivery): void {
    if (this.#extender?.drop(delivery) === true) this.#settler.add(item, this.#retrying);
  }

  /** Whether `onError` was called with it. */
  hasTold(error: unknown): boolean {
    return error instanceof Object && this.#reported.has(error);
  }

  /** Receives no more, and gives back what nobody has begun to handle. */
  async close(): Promise<void> {
    this.#end();
    await Promise.all(this.#receives.values());
    // Somebody may wait for a receive that is not begun any more.
    this.#options.onChange();
    this.#giveBack(this.#waiting.size);
  }

  /** Resolves when all is settled that was settled until now. */
  async settled(): Promise<void> {
    this.#settler.flush();
    await this.#settler.idle();
  }

  /**
   * Receives no more, gives back what nobody has begun to handle, and resolves when all is settled, or could not be for
   * as long as calls are tried: then its lease ends by itself. What is not settled by then is not extended.
   */
  async end(): Promise<void> {
    await this.close();
    this.#retryUntilMs = performance.now() + this.#options.api.pending.timeoutMs;
    this.#extender?.stop();
    await this.settled();
    this.#unwatch?.();
    this.#options.onEnd();
  }

  /** Releases the last of the deliveries that wait. */
  #giveBack(count: number): void {
    for (const delivery of this.#waiting.cut(count)) {
      this.conclude({ kind: 'release', item: delivery.token }, delivery);
    }
  }

  /** Gives back messages that would wait here for long, so that others can have them. Repeated as long as messages wait. */
  #look(): void {
    this.#lookTimer = undefined;
    this.#giveBack(this.#prefetch.surplusOf(this.#waiting.size));
    this.#planLook();
  }

  #planLook(): void {
    if (this.#lookTimer !== undefined || this.#isOver || this.#waiting.size === 0) return;
    this.#prefetch.look(this.#waiting.size);
    this.#lookTimer = setTimeout(() => this.#look(), WAITING_MS_MAX).unref();
  }

  #report(error: unknown, settled: SettleItem): void {
    const { kind, item, recall } = settled;
    // What is given back, or was to be extended, is not lost work.
    if (kind === 'release' || kind === 'extend') return;
    const delivery = kind === 'ack' && recall !== undefined ? recall(item) : settled.delivery;
    if (delivery !== undefined) this.#lost(error, delivery);
  }

  #lost(error: unknown, delivery: Delivery): void {
    if (error instanceof Object) this.#reported.add(error);
    Delivery.lose(delivery, error);
    this.#options.onError(error, Delivery.open(delivery));
  }

  /** Refills at the end of this turn of the event loop: what is settled until then goes along. */
  #planRefill(): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    setImmediate(() => {
      this.#isPlanned = false;
      this.#refill();
    });
  }

  /** Begins receives while there is room for enough messages; one at a time when there are few. */
  #refill(): void {
    while (!this.#isOver && this.#receives.size < (this.#isPlenty ? this.#receivesMax : 1)) {
      const { size } = this.#prefetch;
      let room = size - this.#waiting.size;
      for (const { max } of this.#receives.keys()) room -= max;
      // What is handled and not settled is leased, too, but for what this receive would settle.
      if (this.#receives.size > 0) room -= this.#settler.waitingBehind;
      if (room < 1 || room < Math.min(size, MESSAGES_PER_CALL_MAX) / 2) return;
      this.#begin(room);
    }
  }

  #begin(room: number): void {
    const settlements = this.#settler.take();
    const max = Math.min(room, MESSAGES_PER_CALL_MAX);
    // A long poll would delay the outcome of the settlements.
    const isLongPoll = settlements === undefined && this.#isQuiet;
    const receive = { max, settlements, isLongPoll, answeredMs: Infinity };
    this.#receives.set(receive, this.#receive(receive));
  }

  /**
   * What is settled rides on the next receive, or waits for the end of one that comes back at once: unless so much waits that
   * receives, which bring as much as they take along, would never catch up.
   */
  #takesSettlements(): boolean {
    this.#refill();
    const isTooMuch = this.#settler.waitingBehind >= MESSAGES_PER_CALL_MAX;
    if (!isTooMuch && [...this.#receives.keys()].some(({ isLongPoll }) => !isLongPoll)) return true;
    // Once they are on their way there may be room for a further receive.
    this.#planRefill();
    return false;
  }

  async #receive(receive: Receive): Promise<void> {
    const { max, settlements } = receive;
    try {
      const count = await this.#ask(receive);
      this.#isQuiet = count === 0;
      this.#isPlenty = count === max;
      const tookMs = performance.now() - receive.answeredMs;
      this.#prefetch.filled(this.#isPlenty, tookMs, count);
      this.#planLook();
    } catch (error) {
      this.#isPlenty = false;
      settlements?.fail(error);
      if (!(error instanceof RrmqError) || !error.retryable) this.#fail(error);
      else await this.#pause();
    }
    this.#receives.delete(receive);
    this.#settler.flush();
    this.#options.onChange();
    this.#planRefill();
  }

  /** Resolves to how many messages came and wait; nobody else holds them. */
  async #ask(receive: Receive): Promise<number> {
    const { max, settlements, isLongPoll } = receive;
    const { topic, api } = this.#options;
    this.#extender ??= await this.#beginExtending();
    const extender = this.#extender;
    const { leaseMs } = extender;
    const waitMs = isLongPoll ? WAIT_MS : 0;
    const text = encodeReceive({ max, waitMs, leaseMs }, settlements?.body);
    let sentMs = 0;
    let received: ReplyBody = { body: '' };
    const request = {
      name: 'receive',
      topic,
      headers: { [headers.prefer]: 'return=minimal, fetch=ahead', ...READS_BYTES },
      encode: () => {
        sentMs = performance.now();
        return { text, waitMs };
      },
      onAnswer: () => {
        receive.answeredMs = performance.now();
      },
      decode: (reply: ReplyBody) => {
        received = reply;
        return decodeReceived(reply, settlements?.size ?? 0);
      },
    } as const;
    const timeoutMs = api.pending.timeoutMs + waitMs;
    const signal = isLongPoll ? this.#stop.signal : undefined;
    const limits = { timeoutMs, signal, isSoftDeadline: true };
    const { settled, messages, maxFailures } = await api.pending.runUncounted(limits, (scope) =>
      api.send(request, scope),
    );
    if (messages.length > 0) this.#maxFailures = maxFailures;
    this.#options.thread.learn();
    settlements?.settle(settled);
    const lease = extender.grant(
      messages.length,
      sentMs,
      recallFrom(received, settled.length, this),
    );
    // A list of them that has grown old would keep all of their bodies from quick garbage collections.
    for (const message of messages) {
      const delivery = new Delivery<Body>(message, this);
      extender.keep(delivery, lease);
      this.#waiting.push(delivery);
    }
    return messages.length;
  }

  async #beginExtending(): Promise<LeaseExtender> {
    const { extendForMs, thread, topic } = this.#options;
    const leaseMs = await this.#options.leaseMs();
    const path = pathOf('extend', topic);
    this.#unwatch = thread.watch({ ...this.#leaseTable.shared, path, leaseMs, extendForMs });
    if (leaseMs < SHORT_LEASE_MS) await thread.begun;
    return new LeaseExtender({
      leaseMs,
      extendForMs,
      leaseTable: this.#leaseTable,
      settler: this.#settler,
      aheadSettler: new Settler({ ...this.#options, isAhead: true }),
      onLost: (error, delivery) => this.#lost(error, delivery),
    });
  }

  /** After all tries of a call have failed: others may fail at once. */
  async #pause(): Promise<void> {
    await delay(FAILURE_PAUSE_MS, undefined, { signal: this.#stop.signal }).catch(() => undefined);
  }

  #fail(error: unknown): void {
    if (!this.#isOver) this.error = error;
    this.#end();
  }

  #end(): void {
    this.#isOver = true;
    this.#stop.abort();
  }
}

interface Receive {
  readonly max: number;
  readonly settlements: SettleBatch | undefined;
  readonly isLongPoll: boolean;
  /** When the head of the answer came. */
  answeredMs: number;
}
