/**
 * Takes batches by key from the prefetch buffer. The leader forms these batches and lets them fill
 * up, so each response is one batch, and a consumer requests one only for a free handler call.
 */
import { type Batch, type JobRecord, isLeased } from '../jobs/job-record.ts';
import type { BatchRules, Batching } from './batching.ts';
import type { PrefetchBuffer } from './prefetch-buffer.ts';

type Rules = BatchRules & { readonly freeSlots: () => number };

export class KeyBatches<Body> implements Batching<Body> {
  readonly #rules: Rules;
  readonly #buffer: PrefetchBuffer<Body>;
  readonly #release: (record: JobRecord) => void;

  constructor(rules: Rules, buffer: PrefetchBuffer<Body>, release: (record: JobRecord) => void) {
    this.#rules = rules;
    this.#buffer = buffer;
    this.#release = release;
  }

  /** Returns the next batch, and releases the jobs of its response that cannot be part of it. */
  take(nowMs: number): Batch<Body> | undefined {
    const buffer = this.#buffer;
    while (buffer.size > 0 && !buffer.isConfirming) {
      const response = this.#listFirstResponse();
      const count = this.#countStartable(response, nowMs);
      const batch = count === 0 ? undefined : buffer.takeMany(count, nowMs, false);
      if (buffer.isConfirming) return undefined;
      for (const record of buffer.removeFirst(response.length - count)) this.#release(record);
      if (batch !== undefined) return batch;
    }
    return undefined;
  }

  /** Returns how many jobs to request: a whole batch if one of the free calls still needs one, or else none. */
  countWanted(_allowed: number, _needed: number, _reserved: number, requests: number): number {
    const { maxSize, freeSlots } = this.#rules;
    let batches = requests;
    let last: JobRecord | undefined;
    for (const record of this.#buffer.records) {
      if (last === undefined || !record.arrivedWith(last)) batches++;
      last = record;
    }
    return freeSlots() >= (batches + 1) * maxSize ? maxSize : 0;
  }

  countKept(freeSlots: number): number {
    return freeSlots;
  }

  #listFirstResponse(): JobRecord[] {
    const response: JobRecord[] = [];
    for (const record of this.#buffer.records) {
      if (!record.arrivedWith(response[0] ?? record)) break;
      response.push(record);
    }
    return response;
  }

  /** Counts the first jobs that can run together. A batch must not skip a job, because that job may run again. */
  #countStartable(response: readonly JobRecord[], nowMs: number): number {
    const sizeMax = limitRetry(response);
    for (const [index, record] of response.entries()) {
      if (index === sizeMax) return index;
      if (!isLeased(record) || this.#buffer.countTtlMs(record, nowMs) <= 0) return index;
      if (this.#rules.runsAlone(record)) return Math.max(index, 1);
    }
    return response.length;
  }
}

/**
 * Returns how many jobs of a response may run together. The first job of an ordered batch pays for any
 * bad job behind it, so each of its failures halves the batch until the bad job is left out. If that
 * would take more attempts than the job has, the batch shrinks evenly to one job on the last attempt.
 */
function limitRetry(response: readonly JobRecord[]): number {
  const [first] = response;
  if (first?.isOrdered !== true || first.failures === 0) return Infinity;
  const { failures, retries } = first;
  // A job that has arrived since the first failure has missed at least one delivery.
  const size = response.filter(({ deliveries }) => deliveries > failures).length;
  const evenSize = Math.round(size ** Math.max(1 - failures / (retries.maxFailures - 1), 0));
  return Math.max(Math.min(Math.ceil(size / 2 ** failures), evenSize), 1);
}
