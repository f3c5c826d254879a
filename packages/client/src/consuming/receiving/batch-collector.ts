/**
 * Decides when prefetched jobs form a batch. The jobs stay in the prefetch buffer until then, so
 * they are extended, checked and released like any other job that has not started.
 *
 * - `empty`: The buffer has no job. → `waiting` or `due` when jobs arrive
 * - `waiting`: An alarm is set for a partial batch. → `due` when the batch is full, the alarm
 *   rings or the consumer stops, or `empty` if its jobs end or are released
 * - `due`: `take` returns the batch once its leases are confirmed. The next batch then begins.
 */
import type { Alarm, Clock } from '../clock.ts';
import { type Batch, type JobRecord, isLeased } from '../jobs/job-record.ts';
import type { BatchRules, BatchWait, Batching } from './batching.ts';
import type { PrefetchBuffer } from './prefetch-buffer.ts';

/** A batch is full at this size, which bounds a worker's memory. It fits 1,000 bodies of 16 KiB. */
const BATCH_BYTES_MAX = 16 * 1024 * 1024;

/**
 * How long before a job's expiry its batch is due. The leases must still be confirmed, which can
 * take several round trips or a failover.
 */
const EXPIRY_MARGIN_MS = 2000;

interface Rules extends BatchRules {
  readonly clock: Clock;
  readonly freeSlots: () => number;
  readonly onDue: () => void;
}

/** What the prefetcher knows about further jobs. */
export type Supply = 'backlog' | 'empty' | 'ending';

/** The jobs at the front of the buffer. */
interface Candidate {
  readonly count: number;
  /** Whether no later job can join the batch. */
  readonly isFull: boolean;
  /** The job that expires first, if any has a TTL. */
  readonly expiring: JobRecord | undefined;
}

export class BatchCollector<Body> implements Batching<Body>, BatchWait {
  readonly requestsAhead = true;
  /** A job that runs alone takes the slots of a whole batch. */
  readonly mayOverfill = true;
  readonly wait: BatchWait = this;
  readonly #rules: Rules;
  readonly #buffer: PrefetchBuffer<Body>;
  readonly #getSupply: () => Supply;
  /**
   * When the first job of the next batch arrived. It stays if that job leaves, or else jobs that
   * keep replacing each other would never start.
   */
  #sinceMs: number | undefined;
  /** The value of `#sinceMs` for the batch that was taken last. */
  #takenSinceMs: number | undefined;
  /** How long the next batch may wait, counted from `#sinceMs`. */
  #limitMs: number;
  /** Exists while a partial batch waits for more jobs. */
  #alarm: Alarm | undefined;
  /** Whether the next batch has waited on an empty topic since its leases were confirmed. */
  #hasWaited = false;
  /** Whether most jobs of the last response must run alone. */
  #hasLoneJobs = false;

  constructor(rules: Rules, buffer: PrefetchBuffer<Body>, getSupply: () => Supply) {
    this.#rules = rules;
    this.#limitMs = rules.maxWaitMs;
    this.#buffer = buffer;
    this.#getSupply = getSupply;
  }

  get isWaiting(): boolean {
    return this.#alarm !== undefined;
  }

  countMsLeft(nowMs: number): number {
    return this.#buffer.size === 0 ? Infinity : this.#limitMs - this.#countWaitedMs(nowMs);
  }

  /** Returns the next batch. If there is none yet, `onDue` or the buffer reports when to ask again. */
  take(nowMs: number): Batch<Body> | undefined {
    const supply = this.#getSupply();
    const buffer = this.#buffer;
    this.#sinceMs ??= buffer.oldestMs;
    const { count, isFull, expiring } = this.#measure(nowMs);
    if (count > 0 && !isFull && supply !== 'ending' && this.#keepWaiting(nowMs, expiring)) {
      this.#hasWaited ||= supply === 'empty';
      // This batch needs more jobs, whatever came before it.
      this.#hasLoneJobs = false;
      return undefined;
    }
    this.cancelAlarm();
    if (count === 0 || buffer.isConfirming) return undefined;
    // A job may have been canceled during the wait, however short that was.
    const mustConfirm = this.#hasWaited;
    this.#hasWaited = false;
    const batch = buffer.takeMany(count, nowMs, mustConfirm);
    if (batch === undefined) return undefined;
    this.#takenSinceMs = this.#sinceMs;
    this.#sinceMs = undefined;
    this.#limitMs = this.#rules.maxWaitMs;
    return batch;
  }

  continueWait(): void {
    this.cancelAlarm();
    this.#sinceMs = this.#takenSinceMs;
  }

  /** Jobs beyond the `needed` ones come in whole batches, because a remainder would start as a small one. */
  countWanted(allowed: number, needed: number, reserved: number): number {
    const { maxSize, freeSlots } = this.#rules;
    // A whole batch of lone jobs would wait for one call after another, although other workers may be idle.
    if (this.#hasLoneJobs) return Math.max(0, freeSlots() / maxSize - reserved);
    if (this.#buffer.bytes >= BATCH_BYTES_MAX) return 0;
    const whole = this.#roundDown(reserved + Math.max(needed, allowed)) - reserved;
    return whole > 0 ? whole : needed;
  }

  countKept(freeSlots: number, ahead: number): number {
    return this.#roundDown(freeSlots + ahead);
  }

  noteResponse(count: number): void {
    let before = this.#buffer.size - count;
    let lone = 0;
    for (const record of this.#buffer.records)
      if (before-- <= 0 && this.#rules.runsAlone(record)) lone++;
    this.#hasLoneJobs = 2 * lone > count;
  }

  cancelAlarm(): void {
    this.#alarm?.cancel();
    this.#alarm = undefined;
  }

  hurry(): void {
    this.cancelAlarm();
    this.#rules.onDue();
  }

  #roundDown(count: number): number {
    return count - (count % this.#rules.maxSize);
  }

  #countWaitedMs(nowMs: number): number {
    const sinceMs = this.#sinceMs ?? this.#buffer.oldestMs ?? nowMs;
    return Math.max(nowMs - sinceMs, this.#rules.clock.countSkippedMs(sinceMs));
  }

  /** Returns whether a partial batch may still wait, and if so, sets the alarm that ends the wait. */
  #keepWaiting(nowMs: number, expiring: JobRecord | undefined): boolean {
    const waitedMs = this.#countWaitedMs(nowMs);
    const safeMs = expiring === undefined ? Infinity : this.#countSafeMs(expiring, nowMs);
    const limitMs = Math.min(this.#rules.maxWaitMs, Math.floor(waitedMs + safeMs));
    if (limitMs !== this.#limitMs) this.cancelAlarm();
    this.#limitMs = limitMs;
    if (waitedMs >= limitMs) return false;
    // The alarm keeps the process alive, because the last poll under a limit can end just before it.
    this.#alarm ??= this.#rules.clock.setAlarm(this.#sinceMs ?? nowMs, limitMs, () => {
      this.#alarm = undefined;
      this.#rules.onDue();
    });
    return true;
  }

  /** Returns how long a job with a TTL can still wait. With a short TTL, it may wait for half of it. */
  #countSafeMs(record: JobRecord, nowMs: number): number {
    const lifetimeMs = Date.parse(record.expiresAt ?? '') - Date.parse(record.publishedAt);
    return this.#buffer.countTtlMs(record, nowMs) - Math.min(EXPIRY_MARGIN_MS, lifetimeMs / 2);
  }

  /** Describes the next batch, and removes the jobs that have ended. */
  #measure(nowMs: number): Candidate {
    const { maxSize, runsAlone } = this.#rules;
    let count = 0;
    let bytes = 0;
    let expiring: JobRecord | undefined;
    let leftMsMin = Infinity;
    for (const record of this.#buffer.records) {
      const leftMs = this.#buffer.countTtlMs(record, nowMs);
      if (!isLeased(record) || leftMs <= 0) {
        this.#buffer.removeEnded(nowMs);
        return this.#measure(nowMs);
      }
      if (runsAlone(record)) return { count: Math.max(count, 1), isFull: true, expiring };
      count++;
      bytes += record.bytes;
      if (leftMs < leftMsMin) {
        expiring = record;
        leftMsMin = leftMs;
      }
      if (count === maxSize || bytes >= BATCH_BYTES_MAX) return { count, isFull: true, expiring };
    }
    return { count, isFull: false, expiring };
  }
}
