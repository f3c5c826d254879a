// The forms of the `rate` setting, and the notation of rates and costs. This file must not import Zod, because the
// dashboard and the SDK bundle it.
import { UNIT_LENGTH_MAX } from '../schemas/limits.ts';
import { durationText, readRate } from '../text/durations.ts';
import { defaultBurst } from './delivery-limits.ts';
import type { TopicRateBody } from './rate-schemas.ts';

/** The unit that counts a job, or a whole batch by key, once. */
export const CALLS_UNIT = 'calls';

export const UNIT_RULE = `1 to ${UNIT_LENGTH_MAX} lowercase letters, digits, hyphens or underscores, starting with a letter`;

export const isUnit = (text: string): boolean =>
  text.length <= UNIT_LENGTH_MAX && /^[a-z][a-z\d_-]*$/.test(text);

/** Returns the rates of a `rate` setting, which is `null`, one rate or an array. */
export const listRates = <Rate extends object>(
  setting: Rate | readonly Rate[] | null | undefined,
): readonly Rate[] =>
  setting === null || setting === undefined ? [] : ([setting].flat() as Rate[]);

/** Returns whether these rates have the form that is an object instead of an array: one rate without a unit. */
export const isPlainRate = (rates: readonly { readonly unit?: string | undefined }[]): boolean =>
  rates.length === 1 && rates[0]?.unit === undefined;

/** Omits `burst` if it has the default value, so that a change of `limit` also recomputes the burst size. */
export const withoutDefaultBurst = ({ burst, ...rate }: TopicRateBody): TopicRateBody =>
  burst === undefined || burst === defaultBurst(rate) ? rate : { ...rate, burst };

/**
 * Parses a rate of a topic, such as `100/min` or `400000 tokens/min, default cost 2000, burst 50000`. Returns
 * `undefined` if the text has another form. The schema checks the values.
 */
export function readTopicRate(text: string): TopicRateBody | undefined {
  const [head = '', ...options] = text.split(',').map((part) => part.trim());
  const [, limit, unit, period] = /^(\d+)(?: +([^\s/]+))? *\/(.*)$/.exec(head) ?? [];
  const plain = readRate(`${limit}/${period}`);
  if (plain === undefined) return undefined;
  const rate: TopicRateBody = { ...plain, ...(unit !== undefined && { unit }) };
  for (const option of options) {
    const [, name, value] = /^(burst|default cost) +(\d+)$/.exec(option) ?? [];
    const field = name === 'burst' ? name : 'defaultCost';
    if (name === undefined || field in rate) return undefined;
    rate[field] = Number(value);
  }
  return rate;
}

/** Formats a rate in the form that `readTopicRate` accepts. */
export function topicRateText(rate: TopicRateBody): string {
  const { limit, periodMs, unit, defaultCost, burst } = rate;
  return [
    `${limit}${unit === undefined ? '' : ` ${unit}`}/${durationText(periodMs)}`,
    ...(defaultCost === undefined ? [] : [`default cost ${defaultCost}`]),
    ...(burst === undefined ? [] : [`burst ${burst}`]),
  ].join(', ');
}

/**
 * Parses a cost such as `tokens=5000, images=2`. Returns `undefined` if the text has another form or repeats a unit. The
 * schema checks the units and the amounts.
 */
export function readCost(text: string): Record<string, number> | undefined {
  const cost = new Map<string, number>();
  for (const part of text.split(',')) {
    const [, unit, amount] = /^([^=\s]+) *= *(\d+)$/.exec(part.trim()) ?? [];
    if (unit === undefined || cost.has(unit)) return undefined;
    cost.set(unit, Number(amount));
  }
  return Object.fromEntries(cost);
}

/** Formats a cost in the form that `readCost` accepts. */
export const costText = (cost: Readonly<Record<string, number>>): string =>
  Object.entries(cost)
    .map(([unit, amount]) => `${unit}=${amount}`)
    .join(', ');
