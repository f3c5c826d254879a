import { byName, wholeNumber } from '../schemas/fields.ts';
import { COST_MAX, RATES_MAX, UNIT_LENGTH_MAX } from '../schemas/limits.ts';
import { UNIT_RULE, isUnit } from '../topics/rates.ts';

/** The amount of each unit that a job uses, such as `{"tokens":5000}`. */
export const costSchema = byName(wholeNumber(0, COST_MAX), RATES_MAX, UNIT_LENGTH_MAX).refine(
  (cost) => Object.keys(cost).every(isUnit),
  `must have units of ${UNIT_RULE}`,
);

/** The cost of a message in a response. */
export const costField = [
  costSchema.exactOptional(),
  'Estimated cost by unit, if the producer set one.',
] as const;
