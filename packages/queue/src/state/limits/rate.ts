import { has } from '@rrmq/contract/features';
import { type Layout, listOf, u32Within } from '../../bytes/layout.ts';
import { SortedList } from '../../collections/sorted-list.ts';
import { RATE_LIMIT_MAX, RATE_PERIOD_MS_MAX } from '../../limits.ts';
import { PERIOD, type Rate } from '../../settings/limit-settings.ts';

/**
 * Returns whether no period may have more than `limit` deliveries. A plain token bucket allows a burst in addition to
 * the limit, which is right only if the burst is larger than the default of `defaultBurst` in the contract package. A
 * bucket with a burst of 1 cannot exceed the limit, so it needs no further rule.
 */
const needsStrictRule = ({ limit, periodMs, burst }: Rate): boolean =>
  burst > 1 && burst <= Math.min(Math.ceil((limit * 100) / periodMs), limit);

/**
 * A strict bucket with a period up to this length counts its deliveries in a sliding window. A strict bucket with a
 * longer period subtracts its burst from its refill rate instead, which needs no state and costs less than 2%.
 */
const WINDOW_MS_MAX = 5000;

/** A window records deliveries in this many slices of the period, which bounds its size and costs at most 3%. */
const WINDOW_SLICES = 32;

/** The deliveries in one slice of a window. They all count until the last of them is one period old. */
interface Slice {
  /** Time from the slice's last delivery to the bucket's `at`. */
  readonly ageMs: number;
  readonly count: number;
}

/**
 * The usage of a rate limit. To keep all arithmetic in integers, each delivery adds `periodMs` to `debt`, and each
 * elapsed millisecond subtracts the rate's `limit`.
 */
export interface Bucket {
  /** Log time at which `debt` was computed. */
  readonly at: number;
  readonly debt: number;
  /**
   * The rate's `periodMs` when `debt` was computed. This value differs from the current period if the period has
   * changed since then.
   */
  readonly periodMs: number;
  /** Whether the bucket keeps every period within the limit. Only a delivery at cluster version 6 or later sets this. */
  readonly isStrict: boolean;
  /** The deliveries of the last period, oldest first. Empty unless the bucket is strict and its period is short. */
  readonly window: readonly Slice[];
}

const NO_SLICES: readonly Slice[] = [];

/** The layout of a slice is hand-written for speed, because every delivery of a key copies the key's window. */
const WINDOW = listOf<Slice>(u32Within(0, WINDOW_SLICES + 1), {
  write: (to, { ageMs, count }) => to.u32(ageMs).u32(count),
  read: (from) => ({
    ageMs: from.u32Within(0, WINDOW_MS_MAX),
    count: from.u32Within(1, RATE_LIMIT_MAX),
  }),
});

/**
 * Encoded as `| u64 at | u64 debt | u64 period ms |`, or as `| u64 at | u64 debt | u64 0 | u64 period ms | window |` if
 * the bucket is strict.
 */
export const BUCKET: Layout<Bucket> = {
  write(to, { at, debt, periodMs, isStrict, window }) {
    to.u64(at).u64(debt);
    if (isStrict) WINDOW.write(to.u64(0).u64(periodMs), window);
    else to.u64(periodMs);
  },
  read(from) {
    const [at, debt, periodMs] = [from.u64(), from.u64(), from.u64Within(0, RATE_PERIOD_MS_MAX)];
    if (periodMs > 0) return { at, debt, periodMs, isStrict: false, window: NO_SLICES };
    return { at, debt, periodMs: PERIOD.read(from), isStrict: true, window: WINDOW.read(from) };
  },
};

/** Returns how much debt each millisecond pays off. */
const refillOf = (isStrict: boolean, { limit, periodMs, burst }: Rate): number =>
  isStrict && periodMs > WINDOW_MS_MAX ? limit - burst + 1 : limit;

/**
 * Returns a copy of the bucket that is up to date at log time `now`. The time since `bucket.at` pays off the debt at
 * the given rate, down to zero. If `bucket` is `undefined`, the result has no debt.
 *
 * The rate may have changed since `bucket.at`, so the debt is adjusted first. If the period has changed, the debt is
 * rounded up to whole deliveries and converted to the new period. The debt is also capped at one full burst.
 */
export function drained(bucket: Bucket | undefined, rate: Rate, now: number): Bucket {
  const { periodMs, burst } = rate;
  if (bucket === undefined)
    return { at: now, debt: 0, periodMs, isStrict: false, window: NO_SLICES };
  const isSame = bucket.periodMs === periodMs;
  const owed = isSame ? bucket.debt : Math.ceil(bucket.debt / bucket.periodMs) * periodMs;
  const isStrict = bucket.isStrict && needsStrictRule(rate);
  const elapsedMs = Math.max(now - bucket.at, 0);
  const debt = Math.max(Math.min(owed, burst * periodMs) - elapsedMs * refillOf(isStrict, rate), 0);
  const hasWindow = isStrict && periodMs <= WINDOW_MS_MAX;
  const window = hasWindow ? aged(bucket.window, elapsedMs, periodMs) : NO_SLICES;
  return { at: now, debt, periodMs, isStrict, window };
}

function aged(window: readonly Slice[], elapsedMs: number, periodMs: number): readonly Slice[] {
  const recent = window.filter(({ ageMs }) => ageMs + elapsedMs < periodMs);
  return elapsedMs === 0
    ? recent
    : recent.map(({ ageMs, count }) => ({ ageMs: ageMs + elapsedMs, count }));
}

const countOf = (window: readonly Slice[]): number =>
  window.reduce((sum, { count }) => sum + count, 0);

/** Returns how many deliveries an up-to-date bucket allows right now. */
export function allowanceOf({ debt, window }: Bucket, { limit, periodMs, burst }: Rate): number {
  const tokens = burst - Math.ceil(debt / periodMs);
  return window.length === 0 ? tokens : Math.max(Math.min(tokens, limit - countOf(window)), 0);
}

/** Adds deliveries to an up-to-date bucket, under the rules of the given cluster version. */
export function spent(bucket: Bucket, rate: Rate, deliveries: number, version: number): Bucket {
  if (deliveries === 0) return bucket;
  const { at, periodMs } = bucket;
  const isStrict = has(version, 'strictRates') && needsStrictRule(rate);
  const window = isStrict && periodMs <= WINDOW_MS_MAX ? windowWith(bucket, deliveries) : NO_SLICES;
  return { at, debt: bucket.debt + deliveries * periodMs, periodMs, isStrict, window };
}

function windowWith({ at, periodMs, window }: Bucket, count: number): readonly Slice[] {
  const sliceMs = Math.ceil(periodMs / WINDOW_SLICES);
  const last = window.at(-1);
  // A window can be full before its period has passed only if the period has changed.
  const isMerged =
    last !== undefined && (last.ageMs <= at % sliceMs || window.length > WINDOW_SLICES);
  return isMerged
    ? window.with(window.length - 1, { ageMs: 0, count: last.count + count })
    : [...window, { ageMs: 0, count }];
}

/** Returns the time at which an up-to-date bucket allows the next delivery. That time may be in the past. */
export function allowsAt({ at, debt, isStrict, window }: Bucket, rate: Rate): number {
  const { limit, periodMs, burst } = rate;
  let waitMs = Math.ceil((debt - (burst - 1) * periodMs) / refillOf(isStrict, rate));
  let counted = countOf(window);
  for (const { ageMs, count } of window) {
    if (counted < limit) break;
    waitMs = Math.max(waitMs, periodMs - ageMs);
    counted -= count;
  }
  return at + waitMs;
}

/** Returns the time from which an up-to-date bucket no longer limits anything and can be discarded. */
export function idleAt({ at, debt, isStrict, window }: Bucket, rate: Rate): number {
  const { ageMs = Infinity } = window.at(-1) ?? {};
  return at + Math.max(Math.ceil(debt / refillOf(isStrict, rate)), rate.periodMs - ageMs);
}

/** Limits the throughput that a rate limit loses to the leader's timer to about 5%. */
const CHECKS_PER_CYCLE = 20;

interface Refill {
  readonly at: number;
  readonly slot: number;
}

/**
 * Tracks when each rate-limited topic may deliver again. These times are derived from the token buckets and are not
 * stored.
 */
export class Refills {
  readonly #bySlot = new Map<number, Refill>();
  readonly #order = new SortedList<Refill>((a, b) => a.at - b.at || a.slot - b.slot);
  #tightest = { toleranceMs: Infinity, until: 0 };

  /** Returns how late a refill may be before it slows down a topic or key that recently had a delivery. */
  toleranceMs(now: number): number {
    return now <= this.#tightest.until ? this.#tightest.toleranceMs : Infinity;
  }

  /** Records that a topic's or key's rate limit counted a delivery. */
  noteDelivery({ limit, periodMs, burst }: Rate, now: number): void {
    // A bucket that holds one token cannot make up for a late refill. A window is refilled once per period.
    const cycleMs = Math.ceil(burst === 1 ? periodMs / limit : periodMs);
    const toleranceMs = Math.ceil(cycleMs / CHECKS_PER_CYCLE);
    if (toleranceMs <= this.toleranceMs(now))
      this.#tightest = { toleranceMs, until: now + cycleMs };
  }

  /** Sets the refill time of a topic, or removes the refill time if `at` is `undefined`. */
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

  /** Returns the slots of the topics whose refill time is later than `after` and no later than `through`. */
  *between(after: number, through: number): Generator<number> {
    for (const { at, slot } of this.#order.above({ at: after, slot: Infinity })) {
      if (at > through) return;
      yield slot;
    }
  }

  /** Returns the earliest refill time after `now`. */
  after(now: number): number | undefined {
    return this.#bySlot.size === 0 ? undefined : this.#order.after({ at: now, slot: Infinity })?.at;
  }
}
