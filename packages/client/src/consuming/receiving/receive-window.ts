import { MESSAGES_PER_CALL_MAX } from '@rrmq/contract';
import { WAITING_MS_MAX } from './prefetch-size.ts';

/**
 * Maximum number of concurrent receive requests for a backlog. With three, one can be written to disk while another is
 * applied and a third is returned. More add no throughput and make the nodes store more leases. Requests for free slots
 * can exceed this number (see `countSlotReceives`).
 */
const RECEIVES_MAX = 3;

/** Target size of a response. It is below a node's limit of 4 MiB, so a backlog fills every request. */
const RESPONSE_BYTES = 2 * 1024 * 1024;

/** A download that takes longer than this measures the connection, and not only a busy process. */
const SLOW_DOWNLOAD_MS = 100;

/** Requests for free slots overlap so that a slot waits about this long for the next request. */
const SLOT_WAIT_MS = 4;

/** Below this round trip, the larger batches of a single request are worth the wait. */
const OVERLAP_MS_MIN = 12;

/** Each overlapping request needs a connection. */
const SLOT_RECEIVES_MAX = 20;

/** Returns how many requests may be in flight if each one asks for other free slots. */
export function countSlotReceives(roundTripMs: number, concurrency: number): number {
  if (roundTripMs < OVERLAP_MS_MIN) return 1;
  return Math.min(Math.floor(roundTripMs / SLOT_WAIT_MS), concurrency, SLOT_RECEIVES_MAX);
}

/** The facts about a receive response that determine the next requests. */
export interface ResponseSize {
  readonly requested: number;
  readonly received: number;
  readonly bytes: number;
  /** The time from the response's headers to its end. */
  readonly downloadMs: number;
  /** Whether the handlers had taken all earlier messages when the response arrived. */
  readonly wasAwaited: boolean;
}

/**
 * Decides how many messages a receive request asks for, and how many requests are in flight. Requests overlap while the
 * topic has a backlog and the handlers are faster than the cluster. With a concurrency of 1, requests never overlap,
 * because their responses could arrive out of order.
 */
export class ReceiveWindow {
  /** Number of concurrent requests that it takes to give every handler a message. */
  #receivesNeeded = 1;
  #receivesMax = 1;
  #receives = 1;
  #wasFull = false;
  /** Maximum number of messages per request. */
  batchMax = MESSAGES_PER_CALL_MAX;

  constructor(concurrency: number) {
    this.setConcurrency(concurrency);
  }

  setConcurrency(concurrency: number): void {
    this.#receivesNeeded = Math.min(Math.ceil(concurrency / MESSAGES_PER_CALL_MAX), RECEIVES_MAX);
    this.#receivesMax = concurrency > 1 ? RECEIVES_MAX : 1;
    this.#receives = this.#receivesNeeded;
  }

  /** Whether the last response had as many messages as its request asked for. */
  get wasFull(): boolean {
    return this.#wasFull;
  }

  /** Number of requests that may be in flight. */
  get receives(): number {
    return this.#wasFull ? this.#receives : 1;
  }

  /** Number of messages that may currently be buffered or requested. It also bounds the size of the buffer in bytes. */
  get messages(): number {
    return this.#receives * this.batchMax;
  }

  responded({ requested, received, bytes, downloadMs, wasAwaited }: ResponseSize): void {
    this.#wasFull = received === requested;
    if (received === 0) return;
    const fitting = Math.ceil((RESPONSE_BYTES * received) / bytes);
    const isSlow = downloadMs > SLOW_DOWNLOAD_MS;
    const timely = isSlow ? Math.ceil((WAITING_MS_MAX * received) / downloadMs) : Infinity;
    this.batchMax = Math.min(fitting, timely, MESSAGES_PER_CALL_MAX);
    // Larger requests are cheaper than more requests, so requests overlap only when they cannot grow much further.
    const overlaps = wasAwaited && timely > this.batchMax && 2 * received >= this.batchMax;
    this.#receives = overlaps ? this.#receivesMax : this.#receivesNeeded;
  }

  failed(): void {
    this.#wasFull = false;
  }
}
