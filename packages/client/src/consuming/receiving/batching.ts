import { HOLD } from '@rrmq/contract/internal';
import type { Batch, JobRecord } from '../jobs/job-record.ts';
import type { PrefetchBuffer } from './prefetch-buffer.ts';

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

/**
 * Groups the buffered jobs into handler calls: one at a time, with `BatchCollector`, or with
 * `KeyBatches`. The rest of the consumer does not know which of the three it has.
 */
export interface Batching<Body = unknown> {
  /** Returns the jobs of the next handler call, if they may start. */
  take(nowMs: number): Batch<Body> | undefined;
  /**
   * Returns how many jobs to request. `Demand` allows up to `allowed`, of which `needed` could start
   * at once. `reserved` jobs are buffered or requested, and `requests` requests are in flight.
   */
  countWanted(allowed: number, needed: number, reserved: number, requests: number): number;
  /** Returns how many jobs may stay in the buffer, if `ahead` jobs hide the network. */
  countKept(freeSlots: number, ahead: number): number;
  /** How much older than usual a request may be before its leases must be confirmed. Default: 0. */
  readonly extraAgeMs?: number;
  /** Whether a backlog's next request is sent before the buffered jobs run. */
  readonly requestsAhead?: boolean;
  /** Whether the jobs that were requested for the free slots can need more handler calls than that. */
  readonly mayOverfill?: boolean;
  /** Exists if jobs wait in the buffer for others. */
  readonly wait?: BatchWait;
}

export interface BatchWait {
  /** Whether a partial batch waits for more jobs. */
  readonly isWaiting: boolean;
  /** Returns the time for which the next batch may still wait, or `Infinity` if it has no job. */
  countMsLeft(nowMs: number): number;
  /** Notes the jobs of a response, which are the last `count` ones in the buffer. */
  noteResponse(count: number): void;
  /** Continues the wait of the last batch, because none of its jobs could start after all. */
  continueWait(): void;
  cancelAlarm(): void;
  /** Ends the wait, and reports that the batch is due. */
  hurry(): void;
}

export const singleJobs = <Body>(buffer: PrefetchBuffer<Body>): Batching<Body> => ({
  take: (nowMs) => buffer.takeOne(nowMs),
  countWanted: (allowed) => allowed,
  countKept: (freeSlots, ahead) => freeSlots + ahead,
  // The age of a held request counts from the ping before the last one.
  extraAgeMs: 2 * HOLD.intervalMs,
});
