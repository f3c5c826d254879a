// Decides when the `rates` of a topic's owner let a job start. Nothing here changes the state.
import { CALLS, type Cost, findAmount } from '../../message/cost.ts';
import { jobFieldsIn } from '../../message/message-encoding.ts';
import type { TopicRate } from '../../settings/limit-settings.ts';
import type { MessageRun } from '../../store/message-run.ts';
import {
  type Meter,
  capDebt,
  countFitting,
  findBucketTime,
  findWindowTime,
  updateMeter,
} from './meter.ts';

/** The part of a topic that holds rates and their usage. */
export interface MeteredOwner {
  readonly settings: { readonly rates?: readonly TopicRate[] | undefined };
  /** One meter for each of `settings.rates`. */
  readonly meters: readonly Meter[] | undefined;
}

/** A rate with its up-to-date meter. */
export interface MeteredRate {
  readonly rate: TopicRate;
  readonly meter: Meter;
}

/** The properties of a job that decide what its start pays. */
export interface PricedJob {
  readonly cost: Cost | undefined;
  /** Whether the start is a free resume, which no rate with a unit counts or holds. */
  readonly isFree: boolean;
}

export function readMeters({ settings, meters }: MeteredOwner, now: number): MeteredRate[] {
  return (settings.rates ?? []).flatMap((rate, i) => {
    const meter = meters?.[i];
    return meter === undefined ? [] : { rate, meter: updateMeter(meter, rate, now) };
  });
}

export const priceJob = (
  topic: { resumesFree(sequence: number): boolean },
  message: MessageRun,
): PricedJob => ({
  cost: jobFieldsIn(message.head())?.cost,
  isFree: topic.resumesFree(message.sequence),
});

/** Returns what the start of a job pays to a rate, or `undefined` if the rate ignores that start. */
export function findPrice({ unit, defaultCost }: TopicRate, job: PricedJob): number | undefined {
  if (unit === undefined) return 1;
  if (job.isFree) return undefined;
  return findAmount(job.cost, unit) ?? (unit === CALLS ? 1 : defaultCost);
}

/** Returns when a rate lets a job start, or 0 if it does now. */
export function findStartTime({ rate, meter }: MeteredRate, job: PricedJob): number {
  const price = findPrice(rate, job);
  if (price === undefined) return 0;
  return Math.max(findBucketTime(meter, rate), findWindowTime(meter, rate, price));
}

/** Returns how many jobs like this one the rates let start now. */
export function countStartable(rates: readonly MeteredRate[], job: PricedJob): number {
  if (rates.some((each) => findStartTime(each, job) > 0)) return 0;
  return Math.min(
    ...rates.map(({ rate, meter }) => countFitting(meter, rate, findPrice(rate, job) ?? 0)),
  );
}

/**
 * Returns the meters for new rates. A rate keeps the usage of its unit, so that changing a limit or a period does not
 * grant a second quota. `version` is the version of the new settings.
 */
export function carryMeters(
  before: readonly MeteredRate[],
  rates: readonly TopicRate[] | undefined,
  { at, version }: Pick<Meter, 'at' | 'version'>,
): Meter[] | undefined {
  return rates?.map((rate) => {
    const ofUnit = before.filter((each) => each.rate.unit === rate.unit);
    const same = ofUnit.find((each) => each.rate.periodMs === rate.periodMs)?.meter;
    if (same !== undefined) return capDebt(same, rate);
    const longest = ofUnit.toSorted((a, b) => b.rate.periodMs - a.rate.periodMs)[0]?.meter;
    const window = longest?.window.filter((slice) => slice.at + rate.periodMs > at) ?? [];
    return { version, at: longest?.at ?? at, debt: 0, refilled: 0, window };
  });
}
