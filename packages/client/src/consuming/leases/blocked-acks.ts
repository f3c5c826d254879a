import { RrmqError } from '../../common/error.ts';
import { type Timer, clearTimeout, setTimeout } from '../../platform/timers.ts';
import type { SettleItem } from '../jobs/job-record.ts';
import type { SettleWaiter } from '../settling/settle-batch.ts';
import type { Settler } from '../settling/settler.ts';
import type { SharedLeaseTable } from './lease-thread.ts';

/** Number of blocked acks at which a consumer stops starting handlers. A crash would lose the work of all of them. */
export const BLOCKED_ACKS_MAX = 100;

/** The range of the delay between retries. The delay grows because every retry writes to the cluster's log. */
const RETRY_MS_MIN = 50;
const RETRY_MS_MAX = 2000;

/** If an extension fails because the lease is lost, the settlement that follows reports that. */
export const UNOBSERVED: SettleWaiter = { settled: () => undefined, failed: () => undefined };

type Ack = Extract<SettleItem, { readonly kind: 'ack' }>;

interface BlockedAcksOptions {
  readonly settler: Settler;
  readonly leaseTable: SharedLeaseTable;
  readonly leaseMs: () => number;
  /** Called once per ack, when it is first refused. */
  readonly onBlocked: (code: string, ack: Ack) => void;
  /** Called when `isFull` has become false. */
  readonly onDrained: () => void;
}

interface Blocked {
  readonly waiter: SettleWaiter;
  isInFlight: boolean;
}

/**
 * Retries the acks whose follow-up messages meet a paused topic, a full topic or a full disk, and extends their leases
 * in the meantime. The handlers have finished, so running them again would repeat their side effects.
 */
export class BlockedAcks {
  readonly #options: BlockedAcksOptions;
  readonly #acks = new Map<Ack, Blocked>();
  #timer: Timer | undefined;
  #retryMs = RETRY_MS_MIN;
  #isClosed = false;

  constructor(options: BlockedAcksOptions) {
    this.#options = options;
  }

  get isFull(): boolean {
    return this.#acks.size >= BLOCKED_ACKS_MAX;
  }

  /** Takes over a refused ack, whose final result goes to `waiter`. Returns `false` after `close`. */
  hold(ack: Ack, waiter: SettleWaiter, code: string): boolean {
    if (this.#isClosed) return false;
    const known = this.#acks.get(ack);
    if (known === undefined) {
      this.#acks.set(ack, this.#track(ack, waiter));
      this.#extend(ack);
      this.#schedule();
      this.#options.onBlocked(code, ack);
    } else known.isInFlight = false;
    return true;
  }

  /** Tries each ack one last time. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#retry();
  }

  #track(ack: Ack, waiter: SettleWaiter): Blocked {
    const { leaseTable, onDrained } = this.#options;
    // The rest of the table is reserved for running handlers.
    const slot = this.isFull ? -1 : leaseTable.add(ack.item, ack.at);
    const remove = (): void => {
      leaseTable.remove(slot);
      this.#acks.delete(ack);
      this.#retryMs = RETRY_MS_MIN;
      if (this.#acks.size === BLOCKED_ACKS_MAX - 1) onDrained();
    };
    const blocked: Blocked = {
      isInFlight: false,
      waiter: {
        settled: (settlement) => {
          remove();
          waiter.settled(settlement, ack);
        },
        failed: (error) => {
          blocked.isInFlight = false;
          if (error instanceof RrmqError && error.retryable && !this.#isClosed) return;
          remove();
          waiter.failed(error, ack);
        },
      },
    };
    return blocked;
  }

  #schedule(): void {
    if (this.#timer !== undefined || this.#acks.size === 0) return;
    const onTimer = (): void => {
      this.#timer = undefined;
      this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS_MAX);
      this.#retry();
      this.#schedule();
    };
    this.#timer = setTimeout(onTimer, Math.min(this.#retryMs, this.#options.leaseMs() / 4));
  }

  #retry(): void {
    for (const [ack, blocked] of this.#acks) {
      this.#extend(ack);
      if (blocked.isInFlight) continue;
      blocked.isInFlight = true;
      this.#options.settler.add(ack, blocked.waiter);
    }
  }

  #extend({ item: token }: Ack): void {
    const { settler, leaseMs } = this.#options;
    settler.add({ kind: 'extend', item: { token, leaseMs: leaseMs() } }, UNOBSERVED);
  }
}
