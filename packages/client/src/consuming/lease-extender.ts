import type { RrmqError } from '../error.ts';
import { Delivery, type Lease, type Recall } from './delivery.ts';
import type { SharedLeaseTable } from './lease-thread.ts';
import { type Settler, settleError } from './settler.ts';

/** A lease is extended once less than this part of it is left; it is looked at twice as often. */
const EXTEND_SHARE = 0.6;

/** So much of a lease must be left for a delivery to be handed out. */
const USABLE_SHARE = 0.1;

/** So much of a lease is taken to be over when its delivery comes, at most. */
const LATE_SHARE = 0.2;

/**
 * Until an ack is answered its delivery can be made again from the text that brought it: to keep all of them that long is
 * half as much work for the garbage collector again. Of so few they are kept, and not the text of all others.
 */
const RECALL_MIN = 64;

export interface LeaseExtenderOptions {
  /** How long each lease lasts, in ms. */
  readonly leaseMs: number;
  /** For how long a delivery that is handled is extended at most, in ms. */
  readonly extendForMs: number;
  readonly settler: Settler;
  /** Extends leases of what nobody handles yet. */
  readonly aheadSettler: Settler;
  readonly leaseTable: SharedLeaseTable;
  /** The lease of a message that is being handled is over: somebody else gets it. */
  readonly onLost: (error: RrmqError, delivery: Delivery) => void;
}

/**
 * Extends the leases of deliveries until they are settled. Each delivery knows its own: to look them up in a map would cost
 * as much as to handle a message.
 */
export class LeaseExtender {
  readonly #options: LeaseExtenderOptions;
  readonly #leases = new Set<Lease>();
  readonly #timer: NodeJS.Timeout;

  constructor(options: LeaseExtenderOptions) {
    this.#options = options;
    const lookMs = (options.leaseMs * (1 - EXTEND_SHARE)) / 2;
    this.#timer = setInterval(() => this.#extend(), lookMs);
    this.#timer.unref();
  }

  /** How long each lease lasts, in ms. */
  get leaseMs(): number {
    return this.#options.leaseMs;
  }

  /**
   * The lease of so many deliveries that came now, as the answer to what was asked at `askedMs`: it may have waited for
   * them, or been slow to come back.
   */
  grant(count: number, askedMs: number, recall: Recall): Lease {
    const { leaseMs } = this.#options;
    const sinceMs = Math.max(askedMs, performance.now() - leaseMs * LATE_SHARE);
    const lease = newLease(sinceMs, sinceMs + leaseMs);
    if (count >= RECALL_MIN) lease.recall = recall;
    return lease;
  }

  /** Extends the lease of the delivery from now on. */
  keep(delivery: Delivery, lease: Lease): void {
    if (lease.held === 0) this.#leases.add(lease);
    Delivery.setLease(delivery, lease, lease.deliveries.length);
    lease.deliveries.push(delivery);
    lease.held += 1;
  }

  /** Notes that a handler has the delivery. */
  begin(delivery: Delivery): void {
    const index = this.#options.leaseTable.add(delivery.token, Delivery.runOf(delivery));
    Delivery.setTableIndex(delivery, index);
  }

  /** Begins to handle the delivery, and resolves once the cluster knows. `false`: it is somebody else's by now. */
  async announce(delivery: Delivery): Promise<boolean> {
    const { settler, leaseMs } = this.#options;
    const askedMs = performance.now();
    this.begin(delivery);
    const isOurs = await new Promise<boolean>((resolve) => {
      settler.add(extensionOf(delivery, leaseMs), {
        settled: ({ ok }) => resolve(ok),
        failed: () => resolve(false),
      });
    });
    if (isOurs && this.#leave(delivery)) {
      this.keep(delivery, newLease(askedMs, askedMs + leaseMs));
      return true;
    }
    this.drop(delivery);
    return false;
  }

  /** Extends it no more. Returns whether it was still held. */
  drop(delivery: Delivery): boolean {
    if (!this.#leave(delivery)) return false;
    const index = Delivery.tableIndexOf(delivery);
    if (index !== undefined) this.#options.leaseTable.remove(index);
    return true;
  }

  /** Whether there is enough of its lease to begin to handle it. */
  isUsable(delivery: Delivery, nowMs: number): boolean {
    const lease = Delivery.leaseOf(delivery);
    if (lease === undefined) return false;
    return lease.endsMs - nowMs > this.#options.leaseMs * USABLE_SHARE;
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #extend(): void {
    const { leaseMs, extendForMs, settler, aheadSettler, leaseTable } = this.#options;
    leaseTable.beat();
    const now = performance.now();
    for (const lease of this.#leases) {
      if (lease.endsMs - now > leaseMs * EXTEND_SHARE) continue;
      const held = holdersOf(lease);
      const isHandled = (each: Delivery): boolean => Delivery.tableIndexOf(each) !== undefined;
      const waiting = held.filter((each) => !isHandled(each));
      const handled = held.filter(isHandled);
      const until = { sinceMs: now, endsMs: now + leaseMs };
      this.#extendAll(waiting, until, aheadSettler);
      const { sinceMs } = lease;
      if (now - sinceMs <= extendForMs) {
        this.#extendAll(handled, { ...until, sinceMs }, settler);
      } else if (now - sinceMs > extendForMs + leaseMs) {
        // The last one that was granted is over, too.
        for (const delivery of handled) this.#lose(delivery, 'lease-lost');
      }
    }
  }

  #extendAll(
    deliveries: readonly Delivery[],
    { sinceMs, endsMs }: Pick<Lease, 'sinceMs' | 'endsMs'>,
    settler: Settler,
  ): void {
    const { leaseMs } = this.#options;
    let extended: Lease | undefined;
    for (const delivery of deliveries) {
      settler.add(extensionOf(delivery, leaseMs), {
        settled: (settlement) => {
          if (!settlement.ok) return this.#lose(delivery, settlement.code);
          if (!this.#leave(delivery)) return undefined;
          extended ??= newLease(sinceMs, endsMs);
          return this.keep(delivery, extended);
        },
        // The next look tries again, as long as the lease lasts.
        failed: () => undefined,
      });
    }
  }

  #lose(delivery: Delivery, code: string): void {
    const isHandled = Delivery.tableIndexOf(delivery) !== undefined;
    if (this.drop(delivery) && isHandled) this.#options.onLost(settleError(code), delivery);
  }

  #leave(delivery: Delivery): boolean {
    const lease = Delivery.leaseOf(delivery);
    if (lease === undefined) return false;
    lease.deliveries[Delivery.leaseIndexOf(delivery)] = undefined;
    Delivery.setLease(delivery, undefined);
    lease.held -= 1;
    if (lease.held === 0) this.#leases.delete(lease);
    // The text of all does not stay for the sake of a few that take long.
    else if (lease.held < RECALL_MIN && lease.held * 2 < lease.deliveries.length) {
      lease.recall = undefined;
    }
    return true;
  }
}

const extensionOf = ({ token }: Delivery, leaseMs: number) =>
  ({ kind: 'extend', item: { token, leaseMs } }) as const;

const holdersOf = ({ deliveries }: Lease): Delivery[] =>
  deliveries.filter((delivery) => delivery !== undefined);

const newLease = (sinceMs: number, endsMs: number): Lease => ({
  sinceMs,
  endsMs,
  deliveries: [],
  held: 0,
  recall: undefined,
});
