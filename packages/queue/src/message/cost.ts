import { type Layout, U8, listOf, struct, textWithin, u64Within, where } from '../bytes/layout.ts';
import { COST_MAX, RATES_MAX, UNIT_BYTES_MAX } from '../limits.ts';

/** The amount of each unit that a job uses, from 0 to `COST_MAX`. It has at most `RATES_MAX` units. */
export type Cost = Readonly<Record<string, number>>;

/** The unit that counts a job or a whole batch once, unless a job's cost has another amount. */
export const CALLS = 'calls';

export const UNIT = textWithin(1, UNIT_BYTES_MAX);
export const AMOUNT = u64Within(0, COST_MAX);

const ENTRIES = where(
  listOf(U8, struct({ unit: UNIT, amount: AMOUNT })),
  (all) => all.length <= RATES_MAX && all.every(({ unit }, i) => unit > (all[i - 1]?.unit ?? '')),
);

/** Encoded as `| u8 count | count × (field unit | u64 amount) |`, sorted by unit. */
export const COST: Layout<Cost> = {
  write(to, cost) {
    const entries = Object.entries(cost).map(([unit, amount]) => ({ unit, amount }));
    entries.sort((a, b) => (a.unit < b.unit ? -1 : 1));
    ENTRIES.write(to, entries);
  },
  read: (from) => Object.fromEntries(ENTRIES.read(from).map(({ unit, amount }) => [unit, amount])),
};

/** Returns the amount of a unit. A unit can have the name of an inherited property, such as `constructor`. */
export const findAmount = (cost: Cost | undefined, unit: string): number | undefined =>
  cost !== undefined && Object.hasOwn(cost, unit) ? cost[unit] : undefined;
