import { COST_MAX, RATES_MAX } from '@rrmq/contract';
import { UNIT_RULE, isUnit } from '@rrmq/contract/internal';
import { invalidCall } from '../common/error.ts';
import { isObject } from '../common/option-check.ts';

/** The amount of each unit that a job uses, such as `{ tokens: 5000 }`. Amounts are whole numbers. */
export type Cost = Readonly<Record<string, number>>;

/**
 * Validates and serializes a cost whose refusal by a node would affect other jobs too.
 * @throws {RrmqError} `invalid-body`
 */
export function encodeCost(cost: unknown, name = 'The cost'): string {
  const entries = isObject(cost) ? Object.entries(cost) : undefined;
  const isValid = entries?.every(
    ([unit, amount]) =>
      isUnit(unit) && Number.isInteger(amount) && amount >= 0 && amount <= COST_MAX,
  );
  if (entries && isValid && entries.length <= RATES_MAX)
    return JSON.stringify(Object.fromEntries(entries));
  throw invalidCall(
    'invalid-body',
    `${name} must map up to ${RATES_MAX} units to whole numbers from 0 to ${COST_MAX}, as in { tokens: 712 }. A unit has ${UNIT_RULE}.`,
  );
}
