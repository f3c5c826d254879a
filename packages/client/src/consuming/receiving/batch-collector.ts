/**
 * Decides when prefetched jobs form a batch. The jobs stay in the prefetch buffer until then, so
 * they are extended, checked and released like any other job that has not started.
 */
import { type Timer, clearTimeout, setTimeout } from '../../platform/timers.ts';
import type { JobRecord } from '../jobs/job-record.ts';
import type { PrefetchBuffer } from './prefetch-buffer.ts';

/** A batch is full at this size, which bounds a worker's memory. It fits 1,000 bodies of 16 KiB. */
const BATCH_BYTES_MAX = 16 * 1024 * 1024;

export interface BatchRules {
  readonly maxSize: number;
  readonly maxWaitMs: number;
  /** Returns whether a job must be the only one in its batch. */
  readonly runsAlone: (record: JobRecord) => boolean;
}

/** What the prefetcher knows about further jobs. */
export type Supply = 'backlog' | 'empty' | 'ending';

export class BatchCollector<Body> {
  readonly #rules: BatchRules;
  readonly #buffer: PrefetchBuffer<Body>;
  readonly #onDue: () => void;
  /** Exists while a partial batch waits for more jobs. */
  #wait: { readonly first: JobRecord; readonly timer: Timer } | undefined;
  /** Whether the next batch has waited on an empty topic since its leases were confirmed. */
  #hasWaited = false;
  /** Whether most jobs of the last response must run alone. */
  #hasLoneJobs = false;
  /** How far an embedded queue has advanced its clock since each job arrived. */
  readonly #advancedMs = new WeakMap<JobRecord, number>();

  constructor(rules: BatchRules, buffer: PrefetchBuffer<Body>, onDue: () => void) {
    this.#rules = rules;
    this.#buffer = buffer;
    this.#onDue = onDue;
  }

  /** The time on an embedded queue's clock until a partial batch starts, if there is one. */
  get dueInMs(): number | undefined {
    return this.#wait && this.#countClockMsLeft(this.#wait.first);
  }

  /** Returns the real time for which the next batch may still wait, or `Infinity` if it has no job. */
  countMsLeft(nowMs: number): number {
    return (this.#buffer.oldestMs ?? Infinity) + this.#rules.maxWaitMs - nowMs;
  }

  /** Returns the next batch. If there is none yet, `onDue` or the buffer reports when to ask again. */
  take(nowMs: number, supply: Supply): JobRecord<Body>[] | undefined {
    const buffer = this.#buffer;
    const { first, count, isFull } = this.#measure(nowMs);
    if (first !== undefined && !isFull && supply !== 'ending') {
      const realMsLeft = this.countMsLeft(nowMs);
      if (realMsLeft > 0 && this.#countClockMsLeft(first) > 0) {
        this.#hasWaited ||= supply === 'empty';
        // This batch needs more jobs, whatever came before it.
        this.#hasLoneJobs = false;
        this.#startWait(first, realMsLeft);
        return undefined;
      }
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
    clearTimeout(this.#wait?.timer);
    this.#wait = undefined;
  }

  /** Returns a function that counts a jump of an embedded queue's clock for the buffered jobs. */
  prepareJump(): (ms: number) => void {
    const records = [...this.#buffer.records];
    const { clockOffsetMs } = this.#buffer;
    return (ms) => {
      // TTLs are checked with this offset. If a response has replaced it, it may include the jump.
      if (this.#buffer.clockOffsetMs === clockOffsetMs) this.#buffer.clockOffsetMs += ms;
      for (const record of records)
        this.#advancedMs.set(record, (this.#advancedMs.get(record) ?? 0) + ms);
      this.#review();
    };
  }

  #review(): void {
    this.endWait();
    this.#onDue();
  }

  #countClockMsLeft(record: JobRecord): number {
    return this.#rules.maxWaitMs - (this.#advancedMs.get(record) ?? 0);
  }

  #startWait(first: JobRecord, delayMs: number): void {
    if (this.#wait?.first === first) return;
    this.endWait();
    // The timer keeps the process alive, because the last poll under a limit can end just before it.
    this.#wait = { first, timer: setTimeout(() => this.#review(), Math.ceil(delayMs)) };
  }

  /** Describes the batch at the front of the buffer. A batch is full if no later job can join it. */
  #measure(nowMs: number): { first: JobRecord | undefined; count: number; isFull: boolean } {
    const { maxSize, runsAlone } = this.#rules;
    let first: JobRecord | undefined;
    let count = 0;
    let bytes = 0;
    for (const record of this.#buffer.records) {
      if (this.#buffer.hasEnded(record, nowMs)) {
        this.#buffer.removeEnded(nowMs);
        return this.#measure(nowMs);
      }
      first ??= record;
      if (runsAlone(record)) return { first, count: Math.max(count, 1), isFull: true };
      count++;
      bytes += record.bytes;
      if (count === maxSize || bytes >= BATCH_BYTES_MAX) return { first, count, isFull: true };
    }
    return { first, count, isFull: false };
  }
}
