import { U64, struct, u32Within, u64Within } from '../bytes/layout.ts';
import { SortedList } from '../collections/sorted-list.ts';
import { BURST_MAX, RATE_LIMIT_MAX, RATE_PERIOD_MS_MAX } from '../limits.ts';

/** A token bucket: any span of time has at most `burst` deliveries, and `limit` more for each `periodMs` of its length. */
export interface Rate {
  /** 1 … `RATE_LIMIT_MAX`. */
  readonly limit: number;
  /** 1 … `RATE_PERIOD_MS_MAX`. */
  readonly periodMs: number;
  /** 1 … `BURST_MAX`. */
  readonly burst: number;
}

const PERIOD = u64Within(1, RATE_PERIOD_MS_MAX);

export const RATE = struct<Rate>({
  limit: u32Within(1, RATE_LIMIT_MAX),
  periodMs: PERIOD,
  burst: u32Within(1, BURST_MAX),
});

/** What is used of a rate. A delivery adds `periodMs` to the debt and each ms takes `limit` off it, so all stays whole. */
export interface Bucket {
  /** The log's time at which the debt was so high. */
  readonly at: number;
  readonly debt: number;
  /** The period that the debt is counted in: the rate may have changed since. */
  readonly periodMs: number;
}

export const BUCKET = struct<Bucket>({ at: U64, debt: U64, periodMs: PERIOD });

/** The bucket as it is now, under this rate. Deliveries under an earlier rate count, up to the burst. */
export function drained(bucket: Bucket | undefined, rate: Rate, now: number): Bucket {
  const { limit, periodMs, burst } = rate;
  if (bucket === undefined) return { at: now, debt: 0, periodMs };
  const isSame = bucket.periodMs === periodMs;
  const owed = isSame ? bucket.debt : Math.ceil(bucket.debt / bucket.periodMs) * periodMs;
  const paid = Math.max(now - bucket.at, 0) * limit;
  return { at: now, debt: Math.max(Math.min(owed, burst * periodMs) - paid, 0), periodMs };
}

/** Deliveries that a drained bucket allows at once. */
export const allowanceOf = ({ debt }: Bucket, { periodMs, burst }: Rate): number =>
  burst - Math.ceil(debt / periodMs);

export const spent = (bucket: Bucket, deliveries: number): Bucket => ({
  ...bucket,
  debt: bucket.debt + deliveries * bucket.periodMs,
});

/** When a drained bucket allows so many deliveries; perhaps in the past. */
export const allowsAt = ({ at, debt }: Bucket, rate: Rate, deliveries: number): number =>
  at + Math.ceil((debt - (rate.burst - deliveries) * rate.periodMs) / rate.limit);

interface Refill {
  readonly at: number;
  readonly slot: number;
}

/** When the topics that have used up their rates may deliver again. It follows from their buckets, and is not stored. */
export class Refills {
  readonly #bySlot = new Map<number, Refill>();
  readonly #order = new SortedList<Refill>((a, b) => a.at - b.at || a.slot - b.slot);

  /** `undefined`: the topic does not wait. */
  note(slot: number, at: number | undefined): void {
    const before = this.#bySlot.get(slot);
    if (before !== undefined) this.#order.delete(before);
    if (at === undefined) {
      this.#bySlot.delete(slot);
      return;
    }
    this.#bySlot.set(slot, { at, slot });
    this.#order.add({ at, slot });
  }

  /** The first such time after `now`. */
  after(now: number): number | undefined {
    return this.#bySlot.size === 0 ? undefined : this.#order.after({ at: now, slot: Infinity })?.at;
  }
}
