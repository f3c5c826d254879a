import { LEASE_MS_MIN } from '@rrmq/contract';
import { type RrmqError, amended } from '../../common/error.ts';
import { settleError } from '../../handlers/settle-errors.ts';
import type { Settlement } from '../../messages/message-codec.ts';
import { delay } from '../../platform/delay.ts';
import {
  type Timer,
  clearInterval,
  performance,
  setInterval,
  setTimeout,
} from '../../platform/timers.ts';
import type { JobRecord, Lease } from '../jobs/job-record.ts';
import type { SettleWaiter } from '../settling/settle-batch.ts';
import type { Settler } from '../settling/settler.ts';
import { UNOBSERVED } from './blocked-acks.ts';
import type { SharedLeaseTable } from './lease-thread.ts';

/**
 * A lease is extended when less than this fraction of its duration remains. The check interval is half the time that a
 * new lease takes to reach this threshold.
 */
const EXTEND_SHARE = 0.6;

const CHECK_SHARE = (1 - EXTEND_SHARE) / 2;

/** If no check has run for this fraction of a lease, the event loop was blocked and the lease thread has taken over. */
const BLOCKED_SHARE = 0.3;

/** Fraction of a lease that is assumed to remain after the lease thread has taken over. The thread leaves at least 0.6. */
const THREAD_SHARE = 0.5;

/** Maximum fraction of a lease that is assumed to have elapsed by the time the delivery arrives. */
const LATE_SHARE = 0.2;

/** Fraction of a job's last lease that is left for the requests that suspend the job. */
const RESERVE_SHARE = 0.4;

/**
 * In batches of at least this size, a delivery is discarded as soon as it is acked, and recreated from the receive
 * response if the ack fails. Keeping deliveries until their acks complete adds about 50% to garbage collection work. In
 * smaller batches, keeping the deliveries is cheaper than keeping the response.
 */
const RECALL_MIN = 64;

/** The pause after a failed request to verify a lease, because the caller then asks again. */
const VERIFY_PAUSE_MS = 200;

export interface LeaseExtenderOptions {
  /** How long to keep extending the lease of a message that is being handled. */
  readonly extendForMs: number;
  readonly settler: Settler;
  /** Extends the leases of prefetched messages. */
  readonly prefetchSettler: Settler;
  readonly leaseTable: SharedLeaseTable;
  /** Called when the lease of a message that is being handled is lost. */
  readonly onLost: (error: RrmqError, record: JobRecord) => void;
}

/**
 * Extends each delivery's lease until the delivery is settled. Each delivery references its lease directly, because a
 * map lookup would cost as much as the rest of the per-message work.
 */
export class LeaseExtender {
  readonly #options: LeaseExtenderOptions;
  readonly #leases = new Set<Lease>();
  readonly #spared = new WeakSet<JobRecord>();
  readonly #timedOut = new WeakSet<JobRecord>();
  /** Resolves when the background extensions that mark a delivery as prefetched have ended. */
  readonly #marking = new WeakMap<JobRecord, Promise<void>>();
  #timer: Timer | undefined;
  #leaseMs = 0;
  #isStopped = false;
  /** Time of the last periodic check. */
  #checkedMs = 0;
  /** Time at which the event loop last resumed after being blocked. */
  #resumedMs = -Infinity;

  constructor(options: LeaseExtenderOptions) {
    this.#options = options;
  }

  /** Duration of each lease. */
  get leaseMs(): number {
    return this.#leaseMs;
  }

  /** Starts extending leases by `leaseMs` at a time. A later call also applies its duration to the current leases. */
  start(leaseMs: number): void {
    // A lease that lasts longer than this was extended by the application.
    const endsMsMax = performance.now() + Math.max(this.#leaseMs, leaseMs);
    clearInterval(this.#timer);
    this.#leaseMs = leaseMs;
    this.#checkedMs = performance.now();
    this.#timer = setInterval(() => this.#check(), leaseMs * CHECK_SHARE).unref();
    this.extendNow(
      [...this.#leases].filter(({ endsMs }) => endsMs <= endsMsMax).flatMap(holdersOf),
    );
  }

  /** Returns the deliveries that are being handled and whose lease has not been confirmed for `ageMs`. */
  listHandled(ageMs: number): JobRecord[] {
    const now = performance.now();
    return [...this.#leases]
      .filter(({ confirmedMs }) => now - confirmedMs >= ageMs)
      .flatMap(holdersOf)
      .filter(isHandled);
  }

  /** Extends leases ahead of their schedule, and reports the ones that are lost. */
  extendNow(records: readonly JobRecord[]): void {
    for (const record of records) {
      const { lease } = record;
      if (lease === undefined || this.#isStopped) continue;
      if (isHandled(record)) this.#extendAll([record], lease.sinceMs, this.#options.settler);
      else this.#extendPrefetched([record], lease.sinceMs);
    }
  }

  /** Stops extending a lease that has ended, and reports the loss if the delivery is being handled. */
  lose(record: JobRecord, code: string): void {
    const { extendForMs, onLost } = this.#options;
    const heldMs = performance.now() - (record.lease?.sinceMs ?? Infinity);
    if (!this.drop(record) || !isHandled(record)) return;
    const error = settleError(code);
    const text = `${error.reason} The job ran for longer than extendForMs (${extendForMs} ms), so the consumer stopped extending its lease. Increase or remove extendForMs to allow longer jobs.`;
    onLost(
      code === 'lease-lost' && heldMs > extendForMs ? amended(error, text, {}) : error,
      record,
    );
  }

  /**
   * Creates the lease for `count` deliveries that just arrived in response to a request sent at `sentMs`. The lease's
   * start time is an estimate, because the request may have waited for messages or the response may have been slow.
   */
  grant(count: number, sentMs: number, recall: Lease['recall'], leaseMs = this.#leaseMs): Lease {
    const sinceMs = Math.max(sentMs, this.#now() - this.#leaseMs * LATE_SHARE);
    const lease = newLease(sinceMs, sinceMs + this.#leaseMs, sentMs + leaseMs);
    // The response may have gone unread for longer than the lease while the event loop was blocked.
    if (sentMs < this.#resumedMs) lease.confirmedMs = sentMs;
    if (count >= RECALL_MIN) lease.recall = recall;
    return lease;
  }

  /** Adds a delivery to `lease`, so that the delivery's lease is extended automatically. */
  keep(record: JobRecord, lease: Lease): void {
    if (lease.held === 0) this.#leases.add(lease);
    record.lease = lease;
    record.leaseIndex = lease.records.push(record) - 1;
    lease.held += 1;
  }

  /** Marks a delivery as being handled. */
  begin(record: JobRecord): void {
    record.tableIndex = this.#options.leaseTable.add(record.token, record.at);
    // A resumed job has a new lease.
    if (this.#spared.has(record)) void this.spare(record);
  }

  /** Marks a lease as prefetched for as long as it lasts, so that its expiry is not counted. Resolves after one attempt. */
  spare(record: JobRecord): Promise<void> {
    this.#spared.add(record);
    if (record.lease !== undefined) this.#options.leaseTable.spare(record.tableIndex ?? -1);
    return this.verify(record);
  }

  /**
   * Marks a delivery as being handled and notifies the cluster by extending the delivery's lease. Returns `false` if
   * the lease is lost or could not be extended, or if the delivery is paused.
   */
  async announce(record: JobRecord): Promise<boolean> {
    this.begin(record);
    // An extension in flight could mark the job as prefetched again, and its crash would not count.
    await this.#marking.get(record);
    const failed = await this.#extendAndWait([record], this.#options.settler);
    return failed.length === 0 && record.lease !== undefined;
  }

  /**
   * Checks that prefetched messages are still leased by extending their leases, and drops the ones that are not.
   * Resolves to the deliveries that must not start, because they are paused or their request failed.
   */
  confirm(records: readonly JobRecord[]): Promise<JobRecord[]> {
    return this.#extendAndWait(records, this.#options.prefetchSettler);
  }

  /** Extends a lease that may have run out, and reports the loss if it has. Resolves after one attempt. */
  async verify(record: JobRecord): Promise<void> {
    const { lease } = record;
    if (lease === undefined) return;
    if (performance.now() - lease.sinceMs > this.#options.extendForMs)
      return this.lose(record, 'lease-lost');
    const result = await new Promise<Settlement | undefined>((resolve) =>
      this.#extendAll([record], lease.sinceMs, this.#options.settler, (_, each) => resolve(each)),
    );
    return result === undefined
      ? delay(VERIFY_PAUSE_MS)
      : this.#onPeriodicExtension(record, result);
  }

  /** Returns the time after which a delivery's lease is about to expire, and is no longer extended. */
  findLimit({ lease }: JobRecord): number {
    if (lease === undefined) return Infinity;
    const reserveMs = this.#leaseMs * RESERVE_SHARE;
    return Math.max(lease.sinceMs + this.#options.extendForMs, lease.endsMs - reserveMs);
  }

  /** Counts `extendForMs` from now. */
  restart(record: JobRecord): void {
    const { lease } = record;
    if (lease !== undefined && this.#leave(record))
      this.keep(record, newLease(performance.now(), lease.endsMs, lease.certainMs));
  }

  /** Extends every lease now, because the clock of an embedded queue is about to jump. */
  async renew(): Promise<void> {
    const { settler, prefetchSettler } = this.#options;
    const extend = (record: JobRecord): Promise<void> =>
      (isHandled(record) && !this.#spared.has(record) ? settler : prefetchSettler).settle({
        kind: 'extend',
        item: { token: record.token, leaseMs: this.#leaseMs },
      });
    // The next periodic check reports a lost lease.
    await Promise.allSettled([...this.#leases].flatMap(holdersOf).map(extend));
  }

  /** Records that the application has extended a lease itself. */
  extended(record: JobRecord, endsMs: number): void {
    const sinceMs = record.lease?.sinceMs;
    if (sinceMs === undefined || !this.#leave(record)) return;
    this.keep(record, newLease(sinceMs, endsMs));
    if (!this.#spared.has(record)) return;
    // That extension has marked the lease as started.
    const leaseMs = Math.max(Math.floor(endsMs - performance.now()), LEASE_MS_MIN);
    const item = { token: record.token, leaseMs };
    this.#options.prefetchSettler.add({ kind: 'extend', item }, UNOBSERVED);
  }

  /** Stops extending a delivery's lease. Returns whether the lease was still held. */
  drop(record: JobRecord): boolean {
    if (!this.#leave(record)) return false;
    const index = record.tableIndex;
    if (index !== undefined && this.#options.leaseTable.remove(index)) this.#timedOut.add(record);
    return true;
  }

  /** Returns whether the lease thread had stopped extending a dropped delivery's lease because of a job timeout. */
  hasTimedOut(record: JobRecord): boolean {
    return this.#timedOut.has(record);
  }

  /** Stops extending leases. The signal of an unsettled delivery is still aborted when its lease expires. */
  stop(): void {
    this.#isStopped = true;
    if (this.#leases.size === 0) clearInterval(this.#timer);
  }

  /** Returns the current time, and notes whether the event loop was blocked. */
  #now(): number {
    const now = performance.now();
    if (now - this.#checkedMs > this.#leaseMs * BLOCKED_SHARE) {
      this.#resumedMs = now;
      this.#checkedMs = now;
    }
    return now;
  }

  #check(): void {
    const { extendForMs, settler, leaseTable } = this.#options;
    leaseTable.beat();
    const now = this.#now();
    this.#checkedMs = now;
    if (this.#isStopped && this.#leases.size === 0) clearInterval(this.#timer);
    for (const lease of this.#leases) {
      if (lease.endsMs - now > this.#leaseMs * EXTEND_SHARE) continue;
      const leftMs = this.#endOf(lease) - now;
      if (leftMs < this.#leaseMs * CHECK_SHARE) {
        setTimeout(() => this.#expire(lease), Math.max(0, leftMs)).unref();
      }
      if (this.#isStopped) continue;
      const held = holdersOf(lease);
      const waiting = held.filter((each) => !isHandled(each));
      this.#extendPrefetched(waiting, now);
      if (now - lease.sinceMs <= extendForMs) {
        this.#extendAll(held.filter(isHandled), lease.sinceMs, settler);
      }
    }
  }

  /** Returns the time until which a lease is expected to last. */
  #endOf({ endsMs }: Lease): number {
    return Math.max(endsMs, this.#resumedMs + this.#leaseMs * THREAD_SHARE);
  }

  /** Aborts the signals of the handlers whose lease was not extended in time, because their messages may run elsewhere. */
  #expire(lease: Lease): void {
    const now = this.#now();
    // Timers can fire up to a millisecond early.
    if (this.#endOf(lease) > now + 2) return;
    const isAbandoned = now - lease.sinceMs > this.#options.extendForMs;
    for (const record of holdersOf(lease).filter(isHandled)) {
      if (isAbandoned && !this.#isStopped) this.lose(record, 'lease-lost');
      else record.abort(settleError('lease-lost'));
      // A running consumer keeps the delivery, because the cluster prolongs leases while it has no leader.
      if (this.#isStopped) this.drop(record);
    }
  }

  /** Extends the leases of deliveries that may start before the response arrives. */
  #extendPrefetched(records: readonly JobRecord[], sinceMs: number): void {
    let left = records.length;
    const ended = new Promise<void>((resolve) => {
      this.#extendAll(records, sinceMs, this.#options.prefetchSettler, (record, result) => {
        this.#onPeriodicExtension(record, result);
        if (--left === 0) resolve();
      });
    });
    for (const record of records)
      this.#marking.set(record, this.#marking.get(record)?.then(() => ended) ?? ended);
  }

  /** Extends leases, drops the lost ones, and resolves to the deliveries that are paused or whose request failed. */
  #extendAndWait(records: readonly JobRecord[], settler: Settler): Promise<JobRecord[]> {
    return new Promise((resolve) => {
      const failed: JobRecord[] = [];
      let left = records.length;
      this.#extendAll(records, performance.now(), settler, (record, result) => {
        if (result === undefined || isPaused(result)) failed.push(record);
        else if (!result.ok) this.drop(record);
        if (--left === 0) resolve(failed);
      });
    });
  }

  #extendAll(
    records: readonly JobRecord[],
    sinceMs: number,
    settler: Settler,
    done: OnExtension = this.#onPeriodicExtension,
  ): void {
    const endsMs = performance.now() + this.#leaseMs;
    let extended: Lease | undefined;
    for (const record of records) {
      const item = { token: record.token, leaseMs: this.#leaseMs };
      const isSpared = this.#spared.has(record);
      const waiter: SettleWaiter = {
        settled: (settlement) => {
          // The job has been suspended and resumed since, so this result concerns an earlier lease.
          if (item.token !== record.token) return done(record, undefined);
          if (settlement.ok && this.#leave(record)) {
            this.keep(record, (extended ??= newLease(sinceMs, endsMs)));
            // The job must be confirmed again before it starts if a pause may last, or if the response outlived the lease.
            const isInDoubt = isPaused(settlement) || performance.now() >= endsMs;
            if (isInDoubt && !isHandled(record)) extended.confirmedMs = -Infinity;
            // The duration changed while this request was in flight, so the next periodic check could be too late.
            const isTooShort = item.leaseMs < this.#leaseMs;
            if (isTooShort || isSpared !== this.#spared.has(record)) this.extendNow([record]);
          }
          return done(record, settlement);
        },
        failed: () => done(record, undefined),
      };
      (isSpared ? this.#options.prefetchSettler : settler).add({ kind: 'extend', item }, waiter);
    }
  }

  /** Reports a lost lease. If the request failed, the next periodic check tries again. */
  readonly #onPeriodicExtension: OnExtension = (record, result) => {
    if (result?.ok === false) this.lose(record, result.code);
  };

  #leave(record: JobRecord): boolean {
    const { lease } = record;
    if (lease === undefined) return false;
    lease.records[record.leaseIndex] = undefined;
    record.lease = undefined;
    lease.held -= 1;
    if (lease.held === 0) this.#leases.delete(lease);
    // Let the response be garbage collected, so that a few slow messages do not keep the whole response in memory.
    else if (lease.held < RECALL_MIN && lease.held * 2 < lease.records.length) {
      lease.recall = undefined;
    }
    return true;
  }
}

/** Receives the result of an extension. The result is `undefined` if the request failed. */
type OnExtension = (record: JobRecord, result: Settlement | undefined) => void;

/** Returns whether an extension reports that the job's topic or key is paused. */
const isPaused = (result: Settlement): boolean => result.ok && result.paused === true;

const isHandled = (record: JobRecord): boolean => record.tableIndex !== undefined;

const holdersOf = ({ records }: Lease): JobRecord[] =>
  records.filter((record) => record !== undefined);

const newLease = (sinceMs: number, endsMs: number, certainMs = endsMs): Lease => ({
  sinceMs,
  endsMs,
  certainMs,
  confirmedMs: performance.now(),
  records: [],
  held: 0,
  recall: undefined,
});
