/**
 * Decides when prefetched jobs form a batch. The jobs stay in the prefetch buffer until then, so
 * they are extended, checked and released like any other job that has not started.
 */
import type { Alarm, Clock } from '../clock.ts';
import { type Batch, type JobRecord, isLeased } from '../jobs/job-record.ts';
import type { PrefetchBuffer } from './prefetch-buffer.ts';

/** A batch is full at this size, which bounds a worker's memory. It fits 1,000 bodies of 16 KiB. */
const BATCH_BYTES_MAX = 16 * 1024 * 1024;

/**
 * How long before a job's expiry its batch is due. The leases must still be confirmed, which can
 * take several round trips or a failover.
 */
const EXPIRY_MARGIN_MS = 2000;

export interface BatchLimits {
  readonly maxSize: number;
  readonly maxWaitMs: number;
  /** Whether the leader forms the batches, each from the jobs of one key. See `KeyBatches`. */
  readonly byKey: boolean;
}

export interface BatchRules extends BatchLimits {
  /** Returns whether a job must be the only one in its batch. */
  readonly runsAlone: (record: JobRecord) => boolean;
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

export class BatchCollector<Body> {
  readonly #rules: BatchRules;
  readonly #buffer: PrefetchBuffer<Body>;
  readonly #clock: Clock;
  readonly #onDue: () => void;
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

  constructor(rules: BatchRules, buffer: PrefetchBuffer<Body>, clock: Clock, onDue: () => void) {
    this.#rules = rules;
    this.#limitMs = rules.maxWaitMs;
    this.#buffer = buffer;
    this.#clock = clock;
    this.#onDue = onDue;
  }

  /** Whether a partial batch waits for more jobs. */
  get isWaiting(): boolean {
    return this.#alarm !== undefined;
  }

  /** Returns the time for which the next batch may still wait, or `Infinity` if it has no job. */
  countMsLeft(nowMs: number): number {
    return this.#buffer.size === 0 ? Infinity : this.#limitMs - this.#countWaitedMs(nowMs);
  }

  /** Returns the next batch. If there is none yet, `onDue` or the buffer reports when to ask again. */
  take(nowMs: number, supply: Supply): Batch<Body> | undefined {
    const buffer = this.#buffer;
    this.#sinceMs ??= buffer.oldestMs;
    const { count, isFull, expiring } = this.#measure(nowMs);
    if (count > 0 && !isFull && supply !== 'ending' && this.#wait(nowMs, expiring)) {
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

  /** Continues the wait of the last batch, because none of its jobs could start after all. */
  continueWait(): void {
    this.cancelAlarm();
    this.#sinceMs = this.#takenSinceMs;
  }

  /**
   * Returns how many jobs to request, given `reserved` jobs that are buffered or on their way. Jobs
   * beyond the `needed` ones come in whole batches, because a remainder would start as a small one.
   */
  countWanted(reserved: number, needed: number, allowed: number): number {
    if (this.#buffer.bytes >= BATCH_BYTES_MAX) return 0;
    const whole = this.roundDown(reserved + Math.max(needed, allowed)) - reserved;
    return whole > 0 ? whole : needed;
  }

  /** Notes the jobs of a response, which are the last `count` ones in the buffer. */
  noteResponse(count: number): void {
    let before = this.#buffer.size - count;
    let lone = 0;
    for (const record of this.#buffer.records)
      if (before-- <= 0 && this.#rules.runsAlone(record)) lone++;
    this.#hasLoneJobs = 2 * lone > count;
  }

  /**
   * Returns how many handler calls are free while jobs run alone, and otherwise `undefined`. A whole
   * batch of those jobs would wait for one call after another, although other workers may be idle.
   */
  countLoneCalls(freeSlots: number): number | undefined {
    return this.#hasLoneJobs ? freeSlots / this.#rules.maxSize : undefined;
  }

  /** Rounds a number of jobs down to whole batches. */
  roundDown(count: number): number {
    return count - (count % this.#rules.maxSize);
  }

  cancelAlarm(): void {
    this.#alarm?.cancel();
    this.#alarm = undefined;
  }

  #countWaitedMs(nowMs: number): number {
    const sinceMs = this.#sinceMs ?? this.#buffer.oldestMs ?? nowMs;
    return Math.max(nowMs - sinceMs, this.#clock.countSkippedMs(sinceMs));
  }

  /** Returns whether a partial batch may still wait, and if so, sets the alarm that ends the wait. */
  #wait(nowMs: number, expiring: JobRecord | undefined): boolean {
    const waitedMs = this.#countWaitedMs(nowMs);
    const safeMs = expiring === undefined ? Infinity : this.#countSafeMs(expiring, nowMs);
    const limitMs = Math.min(this.#rules.maxWaitMs, Math.floor(waitedMs + safeMs));
    if (limitMs !== this.#limitMs) this.cancelAlarm();
    this.#limitMs = limitMs;
    if (waitedMs >= limitMs) return false;
    // The alarm keeps the process alive, because the last poll under a limit can end just before it.
    this.#alarm ??= this.#clock.setAlarm(this.#sinceMs ?? nowMs, limitMs, () => {
      this.#alarm = undefined;
      this.#onDue();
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
