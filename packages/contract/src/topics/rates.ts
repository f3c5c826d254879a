// The forms of the `rate` setting, and the notation of rates and costs. This file must not import Zod, because the
// dashboard and the SDK bundle it.
import { UNIT_LENGTH_MAX } from '../schemas/limits.ts';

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
