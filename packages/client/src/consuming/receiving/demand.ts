/**
 * Decides how many jobs a consumer requests. Too few leave its handlers waiting for the network,
 * and too many keep jobs from idle workers. This is the whole policy:
 *
 * 1. Jobs that are buffered or requested are *reserved*. The free slots beyond them are *idle*.
 * 2. A consumer requests jobs only for its idle slots if `prefetch` is 0, or if the topic has a
 *    limit, toward which every lease counts. With the default `prefetch`, a busy consumer on a
 *    quiet topic requests nothing, and lets its next ack carry the request.
 * 3. Otherwise, it fills its buffer. That holds `prefetch` jobs, or by default one for each free
 *    slot plus three round trips of work (`PrefetchSize`). The consumer waits until half of the
 *    buffer or half of a request is free, unless a slot is idle and a small buffer is empty.
 * 4. `ReceiveWindow` caps each request, and the default buffer, by the size of recent responses.
 * 5. `Batching` has the last word. `BatchCollector` rounds to whole batches, and requests one job
 *    per free call while jobs must run alone. `KeyBatches` requests one batch per free call.
 *
 * `Poller` decides when requests are sent, and `Surplus` releases jobs if the estimate was too high.
 */
import { performance } from '../../platform/timers.ts';
import type { ConsumerLeases } from '../leases/consumer-leases.ts';
import type { Batching } from './batching.ts';
import type { PrefetchBuffer } from './prefetch-buffer.ts';
import { PrefetchSize } from './prefetch-size.ts';
import { ReceiveWindow } from './receive-window.ts';
import type { Receive, Received } from './receiver.ts';

export interface DemandOptions {
  /** Maximum number of concurrent handler calls. */
  readonly concurrency: number;
  /** Number of messages to buffer, or `undefined` to adapt the size automatically. */
  readonly prefetch: number | undefined;
  /** Returns the number of messages that the consumer can start immediately. */
  readonly freeSlots: () => number;
}

/** The parts of a prefetcher that hold its jobs and requests. */
export interface Stock {
  readonly leases: ConsumerLeases;
  readonly buffer: PrefetchBuffer<unknown>;
  readonly batching: Batching;
  /** The receive requests in flight, each with a promise for its completion. Only `Poller` changes them. */
  readonly receives: Map<Receive, Promise<void>>;
  /** The number of slots that one handler call takes. */
  readonly slotsPerCall: number;
}

export class Demand {
  readonly window: ReceiveWindow;
  readonly size: PrefetchSize;
  /** Whether the topic has a rate or concurrency limit. */
  isLimited = false;
  readonly #options: DemandOptions;
  readonly #stock: Stock;
  /** Whether the last request had to wait for its messages, so that prefetching would gain nothing. */
  #isQuiet = false;

  constructor(options: DemandOptions, stock: Stock) {
    const slots = options.concurrency * stock.slotsPerCall;
    this.#options = options;
    this.#stock = stock;
    this.window = new ReceiveWindow(options.concurrency === 1 ? 1 : slots);
    this.size = new PrefetchSize(slots);
  }

  /** The maximum number of concurrent handler calls. */
  get concurrency(): number {
    return this.size.concurrency / this.#stock.slotsPerCall;
  }

  set concurrency(calls: number) {
    this.size.concurrency = calls * this.#stock.slotsPerCall;
    this.window.setConcurrency(calls === 1 ? 1 : this.size.concurrency);
  }

  /** Returns the size of the next request, or of the one that would follow `ending`. */
  count(ending?: Receive): Pick<Receive, 'max' | 'slots'> {
    const { prefetch, freeSlots } = this.#options;
    const { buffer, batching, receives } = this.#stock;
    const { batchMax } = this.window;
    let reserved = buffer.size - (ending?.max ?? 0);
    for (const { max } of receives.keys()) reserved += max;
    const idle = Math.max(0, freeSlots() - reserved);
    const isEarly = this.#isQuiet && idle === 0 && prefetch === undefined;
    const wanted = this.isLimited || prefetch === 0 || isEarly ? idle : this.#space(reserved, idle);
    const allowed = Math.min(wanted, batchMax);
    const requests = receives.size - (ending === undefined ? 0 : 1);
    const max = batching.countWanted(allowed, Math.min(idle, batchMax), reserved, requests);
    return { max, slots: Math.min(idle, max) };
  }

  noteResponse({ isWaiting, slots, startedMs }: Receive, received: Received): void {
    this.#isQuiet = isWaiting && received.messages.length <= slots;
    if (!isWaiting) this.size.noteRoundTrip(performance.now() - received.sentMs);
    this.size.noteResponse(isWaiting ? received.respondedMs - startedMs : 0);
  }

  /** Returns the free space in the buffer, or 0 if there is too little to justify a request. */
  #space(reserved: number, idle: number): number {
    const { prefetch, freeSlots } = this.#options;
    const { leases, buffer, batching, receives } = this.#stock;
    const { messages, batchMax } = this.window;
    const useful = Math.max(0, freeSlots()) + this.size.estimate(performance.now());
    const room = batching.requestsAhead === true ? Math.max(messages, 2 * batchMax) : messages;
    const size = prefetch ?? Math.min(useful, room);
    // Messages with queued settlements are still leased, unless this request carries those settlements.
    const space = size - reserved - (receives.size > 0 ? leases.settler.waitingBehind : 0);
    const hasIdleSlot = idle > 0 && buffer.size === 0 && size < batchMax;
    return space < (hasIdleSlot ? 1 : Math.min(size, batchMax) / 2) ? 0 : space;
  }
}
