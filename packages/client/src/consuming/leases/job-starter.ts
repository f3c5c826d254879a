/**
 * Marks jobs as started, on their way from the prefetcher to the application. Most jobs start at
 * once, and the cluster learns of that only when their lease is extended. If a delivery has
 * `reportStart`, the starter first *announces* it, and waits for the cluster's response.
 */
import { performance } from '../../platform/timers.ts';
import { type Batch, type JobRecord, isLeased } from '../jobs/job-record.ts';
import type { ConsumerLeases } from './consumer-leases.ts';

interface JobSource {
  readonly leases: ConsumerLeases;
  /** Whether a job may start. */
  readonly isOpen: boolean;
  /** The time at which the latest jobs were taken. */
  readonly nowMs: number;
  /** Takes back a job whose announcement has failed. */
  giveBack(record: JobRecord): void;
  /** Called when none of the jobs of a batch could start. */
  onNoStart(): void;
}

export class JobStarter {
  /** Number of batches whose start is being announced. */
  announcing = 0;
  readonly #source: JobSource;
  /** Whether the latest announced job needed that. A crash of the next job must not lose its outcome. */
  #followsAnnounced = false;

  constructor(source: JobSource) {
    this.#source = source;
  }

  /**
   * Normally returns `undefined`, and the handler can run immediately. If the cluster must be told
   * first, returns a promise for the jobs that may still run.
   */
  begin<Body>(records: Batch<Body>): Promise<JobRecord<Body>[]> | undefined {
    let announced: JobRecord<Body>[] | undefined;
    for (const record of records) {
      const mustWait = record.mustReportStart || (this.#followsAnnounced && record.hasCrashLimit);
      if (mustWait) (announced ??= []).push(record);
      else {
        this.#source.leases.extender.begin(record);
        record.start(this.#source.nowMs);
      }
    }
    return announced && this.announce(records, announced);
  }

  /** Tells the cluster that the `announced` jobs of a batch start. Resolves to those that may run. */
  async announce<Body>(
    records: Batch<Body>,
    announced: readonly JobRecord<Body>[] = records,
  ): Promise<JobRecord<Body>[]> {
    const source = this.#source;
    this.announcing++;
    await Promise.all(announced.map((record) => this.#announceJob(record)));
    this.announcing--;
    this.#followsAnnounced = announced.some((record) => record.mustReportStart);
    if (!source.isOpen) for (const record of records) source.leases.release(record);
    const starting = records.filter(isLeased);
    if (starting.length === 0) source.onNoStart();
    return starting;
  }

  async #announceJob(record: JobRecord): Promise<void> {
    const source = this.#source;
    const mayRun = (await source.leases.extender.announce(record)) && source.isOpen;
    if (mayRun) record.start(performance.now());
    // A failed request may still have marked the job as started, so its expiry could count.
    else if (isLeased(record)) source.giveBack(record);
  }
}
