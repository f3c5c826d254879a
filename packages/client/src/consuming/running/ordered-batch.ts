/**
 * Sends the outcomes of a batch in the order of its key. If a job ran again after a later job had
 * completed, it would overwrite newer work. So an outcome waits for those of the earlier jobs, and
 * once a job must run again, all later ones are released.
 */
import { hasCode } from '../../common/error.ts';
import { lostError } from '../../handlers/settle-errors.ts';
import { isRisky } from '../../handlers/settlements.ts';
import {
  type Batch,
  type JobRecord,
  type SettleItem,
  type SettlementOrder,
  awaitsOutcome,
  isLeased,
} from '../jobs/job-record.ts';
import type { ConsumerLeases } from '../leases/consumer-leases.ts';

/** The outcome of one job, before it is sent. */
export interface PendingOutcome {
  /** The settlement, if the handler has made it. */
  readonly item?: SettleItem;
  /** Sends the outcome. If that returns a promise, the promise says whether the job is gone for good. */
  send(): Promise<boolean> | void;
}

/** What happens once the handler has ended. */
interface Ending<Body> {
  /** Sends the outcome of a job that has none of its own. */
  conclude(record: JobRecord<Body>): Promise<boolean> | void;
  onSent(): void;
}

export class OrderedBatch<Body> implements SettlementOrder {
  readonly #records: Batch<Body>;
  readonly #leases: ConsumerLeases;
  readonly #held = new Map<JobRecord, PendingOutcome>();
  /** The jobs that must run again, whatever the handler does with them. */
  readonly #released = new Set<JobRecord>();
  /** The position from which the handler got no jobs. */
  #startableEnd = Infinity;
  /** The position of the first job whose outcome has not been sent. */
  #next = 0;
  /** Number of outcomes that the cluster has yet to confirm. */
  #unconfirmed = 0;
  /** Whether one of the jobs before `#next` will run again. */
  #isBroken = false;
  #isAdvancing = false;
  #ending: Ending<Body> | undefined;

  constructor(records: Batch<Body>, leases: ConsumerLeases) {
    this.#records = records;
    this.#leases = leases;
    for (const record of records) record.order = this;
  }

  get hasEnded(): boolean {
    return this.#ending !== undefined;
  }

  /** Lists the jobs that the handler may get, which end before the first job that will run again. */
  listStartable(): JobRecord<Body>[] {
    const mayStart = (record: JobRecord): boolean => isLeased(record) && !this.#held.has(record);
    const end = this.#records.findIndex((record) => !mayStart(record) && !isGone(record));
    if (end >= 0) this.#startableEnd = end;
    return this.#records.slice(0, this.#startableEnd).filter(mayStart);
  }

  /** Lists the jobs before the first one that will run again. Only these can still complete. */
  listBeforeBreak(): JobRecord<Body>[] {
    const end = this.#records.findIndex((record) => {
      const kind = record.settledAs ?? this.#held.get(record)?.item?.kind;
      return kind === 'nack' || kind === 'release';
    });
    return this.#records.slice(0, end < 0 ? undefined : end);
  }

  /** Resolves at once if the settlement must wait, because the handler may settle the earlier jobs next. */
  settle(record: JobRecord, item: SettleItem, onConfirmed?: () => void): Promise<void> {
    if (item.kind === 'extend' || record.wasCanceled) return this.#leases.settle(item, record);
    // An ack could overtake the job's release, and complete it before the earlier jobs.
    if (this.#released.has(record)) return refuse(item);
    let settled: Promise<void> | undefined;
    const send = (): Promise<boolean> => {
      settled = this.#leases.settle(item, record);
      return settled.then(onConfirmed).then(
        () => true,
        (error: unknown) => hasCode(error, 'cancelled'),
      );
    };
    this.hold(record, { item, send });
    return settled ?? Promise.resolve();
  }

  /** Sends an outcome when it is the job's turn. The first outcome of a job counts. */
  hold(record: JobRecord, outcome: PendingOutcome): void {
    if (this.#held.has(record)) return;
    this.#held.set(record, outcome);
    record.isSettled = true;
    this.#advance();
  }

  /** Sends the remaining outcomes. Call this when the handler has ended. */
  end(ending: Ending<Body>): void {
    this.#ending = ending;
    this.#advance();
  }

  /** Discards the outcomes that have not been sent. The caller must release their jobs. */
  abandon(): void {
    for (const record of this.#records.slice(this.#next)) this.#released.add(record);
    this.#next = this.#records.length;
    this.#ending = undefined;
  }

  #advance(): void {
    // Sending can call `onError`, which may settle further jobs.
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    const isComplete = this.#sendDue();
    this.#isAdvancing = false;
    if (!isComplete) return;
    const ending = this.#ending;
    this.#ending = undefined;
    ending?.onSent();
  }

  /** Sends the outcomes whose turn it is, and returns whether all have been sent. */
  #sendDue(): boolean {
    // Plain acks can share a request. Any other outcome waits for the earlier ones.
    let isSharing = this.#unconfirmed === 0;
    for (; this.#next < this.#records.length; this.#next++) {
      const record = this.#records[this.#next] as JobRecord<Body>;
      const held = this.#held.get(record);
      const isPlain = isPlainAck(record, held);
      if (this.#unconfirmed > 0 && !(isSharing && isPlain)) return false;
      isSharing &&= isPlain;
      if (!this.#send(record, held)) return false;
      if (!this.#released.has(record)) record.order = undefined;
    }
    return true;
  }

  /** Sends the outcome of a job. Returns `false` if that has to wait for the end of the handler. */
  #send(record: JobRecord<Body>, held: PendingOutcome | undefined): boolean {
    if (isGone(record)) return true;
    const ending = this.#ending;
    let sent: Promise<boolean> | void = undefined;
    if (held !== undefined && !this.#isBroken) sent = held.send();
    // A release can unblock the key, and the next batch must not overlap this one.
    else if (ending === undefined) return false;
    else if (this.#isBroken || this.#next >= this.#startableEnd || !awaitsOutcome(record)) {
      this.#released.add(record);
      this.#leases.release(record);
    } else sent = ending.conclude(record);
    this.#isBroken ||= record.settledAs !== 'ack' && record.settledAs !== 'reject';
    if (sent instanceof Promise) void this.#confirm(sent);
    return true;
  }

  async #confirm(sent: Promise<boolean>): Promise<void> {
    this.#unconfirmed++;
    if (!(await sent)) this.#isBroken = true;
    if (--this.#unconfirmed === 0) this.#advance();
  }
}

function refuse(item: SettleItem): Promise<void> {
  const refused = Promise.reject(lostError('lease-lost', item));
  // Callers need not await a settlement, so prevent an unhandled rejection.
  refused.catch(() => undefined);
  return refused;
}

/** Returns whether a job has left its key without waiting for its turn. */
const isGone = (record: JobRecord): boolean => record.settledAs === 'reject' || record.wasCanceled;

/** Returns whether nothing can delay or refuse a job's ack. */
function isPlainAck(record: JobRecord, held: PendingOutcome | undefined): boolean {
  if (!isLeased(record) || record.output !== undefined || record.hasReports) return false;
  if (held === undefined) return record.staged === undefined;
  const { item } = held;
  return item?.kind === 'ack' && !isRisky(item) && item.payload?.validation === undefined;
}
