/**
 * Decides when prefetched jobs form a batch. The jobs stay in the prefetch buffer until then, so
 * they are extended, checked and released like any other job that has not started.
 */
import type { Alarm, Clock } from '../clock.ts';
import type { Batch, JobRecord } from '../jobs/job-record.ts';
import type { PrefetchBuffer } from './prefetch-buffer.ts';

/** A batch is full at this size, which bounds a worker's memory. It fits 1,000 bodies of 16 KiB. */
const BATCH_BYTES_MAX = 16 * 1024 * 1024;

export interface BatchLimits {
  readonly maxSize: number;
  readonly maxWaitMs: number;
}

export interface BatchRules extends BatchLimits {
  /** Returns whether a job must be the only one in its batch. */
  readonly runsAlone: (record: JobRecord) => boolean;
}

/** What the prefetcher knows about further jobs. */
export type Supply = 'backlog' | 'empty' | 'ending';

export class BatchCollector<Body> {
  readonly #rules: BatchRules;
  readonly #buffer: PrefetchBuffer<Body>;
  readonly #clock: Clock;
  readonly #onDue: () => void;
  /** Exists while a partial batch waits for more jobs. */
  #wait: { readonly sinceMs: number; readonly alarm: Alarm } | undefined;
  /** Whether the next batch has waited on an empty topic since its leases were confirmed. */
  #hasWaited = false;
  /** Whether most jobs of the last response must run alone. */
  #hasLoneJobs = false;

  constructor(rules: BatchRules, buffer: PrefetchBuffer<Body>, clock: Clock, onDue: () => void) {
    this.#rules = rules;
    this.#buffer = buffer;
    this.#clock = clock;
    this.#onDue = onDue;
  }

  /** Whether a partial batch waits for more jobs. */
  get isWaiting(): boolean {
    return this.#wait !== undefined;
  }

  /** Returns the time for which the next batch may still wait, or `Infinity` if it has no job. */
  countMsLeft(nowMs: number): number {
    const { oldestMs } = this.#buffer;
    if (oldestMs === undefined) return Infinity;
    const waitedMs = Math.max(nowMs - oldestMs, this.#clock.countSkippedMs(oldestMs));
    return this.#rules.maxWaitMs - waitedMs;
  }

  /** Returns the next batch. If there is none yet, `onDue` or the buffer reports when to ask again. */
  take(nowMs: number, supply: Supply): Batch<Body> | undefined {
    const buffer = this.#buffer;
    const { count, isFull } = this.#measure(nowMs);
    const { oldestMs } = buffer;
    if (oldestMs !== undefined && !isFull && supply !== 'ending' && this.countMsLeft(nowMs) > 0) {
      this.#hasWaited ||= supply === 'empty';
      // This batch needs more jobs, whatever came before it.
      this.#hasLoneJobs = false;
      this.#startWait(oldestMs);
      return undefined;
    }
    this.endWait();
    if (count === 0 || buffer.isConfirming) return undefined;
    // A job may have been canceled during the wait, however short that was.
    const mustConfirm = this.#hasWaited;
    this.#hasWaited = false;
    return buffer.takeMany(count, nowMs, mustConfirm);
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

  endWait(): void {
    this.#wait?.alarm.cancel();
    this.#wait = undefined;
  }

  #review(): void {
    this.endWait();
    this.#onDue();
  }

  #startWait(sinceMs: number): void {
    if (this.#wait?.sinceMs === sinceMs) return;
    this.endWait();
    // The alarm keeps the process alive, because the last poll under a limit can end just before it.
    const alarm = this.#clock.setAlarm(sinceMs, this.#rules.maxWaitMs, () => this.#review());
    this.#wait = { sinceMs, alarm };
  }

  /** Describes the batch at the front of the buffer. A batch is full if no later job can join it. */
  #measure(nowMs: number): { count: number; isFull: boolean } {
    const { maxSize, runsAlone } = this.#rules;
    let count = 0;
    let bytes = 0;
    for (const record of this.#buffer.records) {
      if (this.#buffer.hasEnded(record, nowMs)) {
        this.#buffer.removeEnded(nowMs);
        return this.#measure(nowMs);
      }
      if (runsAlone(record)) return { count: Math.max(count, 1), isFull: true };
      count++;
      bytes += record.bytes;
      if (count === maxSize || bytes >= BATCH_BYTES_MAX) return { count, isFull: true };
    }
    return { count, isFull: false };
  }
}
