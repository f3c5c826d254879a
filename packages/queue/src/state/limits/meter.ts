/*
 * Counts the usage of one of a topic's `rates`. A sliding window enforces the limit, and a token bucket spreads the
 * starts over the period. See `docs/internals/queue-rules.md#shared-rates-and-costs`.
 */
import { U32, U64, listOf, struct, u32Within, u64From, u64Within } from '../../bytes/layout.ts';
import { COST_MAX } from '../../limits.ts';
import type { Rate } from '../../settings/limit-settings.ts';

/** A window records its charges in this many slices of the period, which bounds its size and costs less than 1%. */
const SLICES = 128;

/** The most that a slice counts. This exceeds every limit, and keeps the sum of a window below 2^53. */
const SLICE_AMOUNT_MAX = 10 * COST_MAX;

/** The charges in one slice of a window. They all count until the last of them is one period old. */
interface Slice {
  /** Log time of the slice's last charge. */
  readonly at: number;
  readonly amount: number;
}

/** The charges of the last period, oldest first. */
export type Window = readonly Slice[];

/** The usage of a rate. Immutable. */
export interface Meter {
  /** The version of the topic's settings from which the slices have their current length. */
  readonly version: number;
  /** Log time at which the meter was brought up to date. */
  readonly at: number;
  /** The units that the bucket lacks, rounded up. */
  readonly debt: number;
  /** The part of the next unit that the bucket has regained, in fractions of `1 / periodMs`. */
  readonly refilled: number;
  readonly window: Window;
}

export const METER = struct<Meter>({
  version: u64From(1),
  at: U64,
  debt: u64Within(0, 2 * COST_MAX),
  refilled: U32,
  window: listOf(
    u32Within(0, SLICES + 1),
    struct<Slice>({ at: U64, amount: u64Within(1, SLICE_AMOUNT_MAX) }),
  ),
});

export const sumWindow = (window: Window): number =>
  window.reduce((sum, { amount }) => sum + amount, 0);

/** Removes the slices that are one period old. */
export function ageWindow(window: Window, periodMs: number, now: number): Window {
  const isRecent = ({ at }: Slice): boolean => at + periodMs > now;
  return window[0] === undefined || isRecent(window[0]) ? window : window.filter(isRecent);
}

const findSliceNumber = (at: number, periodMs: number): number =>
  Math.floor(at / Math.ceil(periodMs / SLICES));

/** Adds a positive amount to a window that has been aged to `now`. */
export function addToWindow(window: Window, periodMs: number, now: number, added: number): Window {
  const last = window.at(-1);
  // A window can be full before its period has passed only if the period has changed.
  const isMerged =
    last !== undefined &&
    (window.length > SLICES ||
      findSliceNumber(last.at, periodMs) === findSliceNumber(now, periodMs));
  if (!isMerged) return [...window, { at: now, amount: added }];
  const amount = Math.min(last.amount + added, SLICE_AMOUNT_MAX);
  return window.with(window.length - 1, { at: now, amount });
}

/**
 * Returns the least that a bucket lacks while its window holds `used`. A bucket that refilled beside a full window would
 * repeat its burst exactly one period later, and a provider would count both bursts in one period if the first was slower.
 * A burst above the default is exempt, because its user wants jobs to start together.
 */
function findLeastDebt({ limit, burst }: Rate, used: number): number {
  if (burst > Math.ceil(limit / 10)) return 0;
  return Math.max(burst - Math.max(limit - used, 1), 0);
}

/** Refills the bucket until `at`, while the window holds `used`. The products can exceed 2^53, so they use `BigInt`. */
function refill(meter: Meter, rate: Rate, at: number, used: number): Meter {
  const gained = BigInt(at - meter.at) * BigInt(rate.limit) + BigInt(meter.refilled);
  const least = findLeastDebt(rate, used);
  const debt = Math.max(meter.debt - Number(gained / BigInt(rate.periodMs)), least);
  const refilled = debt === least ? 0 : Number(gained % BigInt(rate.periodMs));
  return { version: meter.version, at, debt, refilled, window: meter.window };
}

/** Returns a meter that is up to date at log time `now`. */
export function updateMeter(meter: Meter, rate: Rate, now: number): Meter {
  if (now <= meter.at) return meter;
  let updated = meter;
  let used = sumWindow(meter.window);
  for (const { at, amount } of meter.window) {
    if (at + rate.periodMs > now) break;
    updated = refill(updated, rate, at + rate.periodMs, used);
    used -= amount;
  }
  const window = ageWindow(meter.window, rate.periodMs, now);
  return { ...refill(updated, rate, now, used), window };
}

/** Limits the debt, so that no charge keeps the bucket empty for longer than one period. */
export function capDebt(meter: Meter, { limit, burst }: Rate): Meter {
  const debt = burst - 1 + limit;
  return meter.debt > debt ? { ...meter, debt, refilled: 0 } : meter;
}

/** Adds an amount to an up-to-date meter. */
export function chargeMeter(meter: Meter, rate: Rate, amount: number): Meter {
  if (amount === 0) return meter;
  const window = addToWindow(meter.window, rate.periodMs, meter.at, amount);
  return capDebt({ ...meter, debt: meter.debt + amount, window }, rate);
}

/** Returns an amount to the slice that was charged at `paidAt`. If that slice has expired, nothing changes. */
export function refundMeter(meter: Meter, rate: Rate, paidAt: number, amount: number): Meter {
  const paid = findSliceNumber(paidAt, rate.periodMs);
  const index = meter.window.findLastIndex(({ at }) => findSliceNumber(at, rate.periodMs) === paid);
  const slice = meter.window[index];
  if (slice === undefined || amount === 0) return meter;
  const left = slice.amount - amount;
  const window =
    left > 0
      ? meter.window.with(index, { at: slice.at, amount: left })
      : meter.window.toSpliced(index, 1);
  const debt = Math.max(meter.debt - amount, 0);
  return { ...meter, debt, refilled: debt === 0 ? 0 : meter.refilled, window };
}

/** Returns when the bucket of an up-to-date meter holds a whole unit, or 0 if it does now. */
export function findBucketTime({ at, debt, refilled }: Meter, rate: Rate): number {
  if (debt < rate.burst) return 0;
  const missing = BigInt(debt - rate.burst + 1) * BigInt(rate.periodMs) - BigInt(refilled);
  const limit = BigInt(rate.limit);
  return at + Number((missing + limit - 1n) / limit);
}

/**
 * Returns when an amount fits the window of an up-to-date meter, or 0 if it does now. An amount above the limit fits
 * an empty window.
 */
export function findWindowTime({ window }: Meter, rate: Rate, amount: number): number {
  let excess = sumWindow(window) + amount - rate.limit;
  let fitsAt = 0;
  for (const slice of window) {
    if (excess <= 0) break;
    fitsAt = slice.at + rate.periodMs;
    excess -= slice.amount;
  }
  return fitsAt;
}

/** Returns how many jobs of one amount an up-to-date meter allows now, given that it allows the first. */
export function countFitting({ debt, window }: Meter, rate: Rate, amount: number): number {
  if (amount === 0) return Infinity;
  const inWindow = Math.floor((rate.limit - sumWindow(window)) / amount);
  return Math.max(Math.min(inWindow, Math.ceil((rate.burst - debt) / amount)), 1);
}
