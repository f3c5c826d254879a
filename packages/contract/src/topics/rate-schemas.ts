// The schemas of rates in requests and responses.
import * as z from 'zod';
import { unitSchema } from '../messages/costs.ts';
import {
  anyString,
  integer,
  object,
  strictObject,
  timeSchema,
  wholeNumber,
} from '../schemas/fields.ts';
import {
  BURST_MAX,
  COST_MAX,
  RATES_MAX,
  RATE_LIMIT_MAX,
  RATE_PERIOD_MS_MAX,
} from '../schemas/limits.ts';
import { CALLS_UNIT } from './rates.ts';

const periodMs = [wholeNumber(1, RATE_PERIOD_MS_MAX), 'Length of the period.'] as const;

const BURST =
  'Maximum number of back-to-back deliveries after an idle period. Default: the number of deliveries that the rate allows in 100 ms, but at least 1 and at most `limit`. Only a burst above the default lets a period have more than `limit` deliveries.';

/** A delivery rate limit for each key of a topic. */
export const rateSchema = strictObject({
  limit: [wholeNumber(1, RATE_LIMIT_MAX), 'Maximum number of deliveries per period.'],
  periodMs,
  burst: [wholeNumber(1, BURST_MAX).exactOptional(), BURST],
});

export type RateBody = z.infer<typeof rateSchema>;

export const topicRateFields = strictObject({
  limit: [
    wholeNumber(1, COST_MAX),
    `Maximum cost of the jobs that start within a period. Without a unit, the maximum number of deliveries, which is at most ${RATE_LIMIT_MAX}.`,
  ],
  periodMs,
  burst: [
    wholeNumber(1, COST_MAX).exactOptional(),
    `${BURST} With a unit, the default is a tenth of \`limit\`, and no burst lets a period exceed the limit.`,
  ],
  unit: [
    unitSchema.exactOptional(),
    'What the rate counts, such as `tokens`. The unit `calls` counts a job or a whole batch by key once.',
  ],
  defaultCost: [
    wholeNumber(0, COST_MAX).exactOptional(),
    'Cost of a job whose `cost` lacks the unit. Every unit except `calls` requires it.',
  ],
});

export type TopicRateBody = z.infer<typeof topicRateFields>;

type Conflict = readonly [field: string, message: string];

function findRateConflict(rate: TopicRateBody): Conflict | undefined {
  const { limit, burst = 1, unit, defaultCost } = rate;
  if (unit === undefined) {
    if (defaultCost !== undefined) return ['defaultCost', 'requires a unit'];
    if (limit > RATE_LIMIT_MAX)
      return ['limit', `must be at most ${RATE_LIMIT_MAX} without a unit`];
    if (burst > BURST_MAX) return ['burst', `must be at most ${BURST_MAX} without a unit`];
    return undefined;
  }
  if (burst > limit) return ['burst', 'must not exceed the limit if the rate has a unit'];
  if (unit === CALLS_UNIT) {
    if (defaultCost === undefined) return undefined;
    return ['defaultCost', `cannot be set for the unit "${CALLS_UNIT}", whose default cost is 1`];
  }
  if (defaultCost === undefined)
    return [
      'defaultCost',
      `is required for the unit "${unit}", so that no job is accidentally free`,
    ];
  return defaultCost > limit ? ['defaultCost', 'must not exceed the limit'] : undefined;
}

/** One of the rates of a topic. */
export const topicRateSchema = topicRateFields.superRefine((rate, context) => {
  const [field, message] = findRateConflict(rate) ?? [];
  if (field !== undefined) context.addIssue({ code: 'custom', path: [field], message });
});

const rateListSchema = z
  .array(topicRateSchema)
  .min(1, 'must not be empty. To remove the limit, set it to null')
  .max(RATES_MAX, `must have at most ${RATES_MAX} rates`)
  .superRefine((rates, context) => {
    for (const [index, rate] of rates.entries()) {
      const add = (field: string, message: string) =>
        context.addIssue({ code: 'custom', path: [index, field], message });
      const earlier = rates.slice(0, index).filter(({ unit }) => unit === rate.unit);
      if (earlier.some((other) => other.periodMs === rate.periodMs))
        add('periodMs', 'must differ from the period of the other rate with the same unit');
      else if (earlier.some((other) => other.defaultCost !== rate.defaultCost))
        add('defaultCost', 'must equal the defaultCost of the other rate with the same unit');
    }
  });

/** The `rate` setting of a topic in a request. */
export const topicRatesSchema = z
  .union(
    [topicRateSchema, rateListSchema],
    `must be an object with a limit and a periodMs, an array of up to ${RATES_MAX} of them, or null`,
  )
  .nullable();

const shownRateFields = { limit: integer, periodMs: integer, burst: integer };

export const shownRateSchema = object(shownRateFields);

/** The `rate` setting of a topic in a response. Only a single rate without a unit is not an array. */
export const shownRatesSchema = z.union([
  shownRateSchema,
  z.array(
    object({
      ...shownRateFields,
      unit: anyString.exactOptional(),
      defaultCost: integer.exactOptional(),
    }),
  ),
]);

export const rateUsageSchema = object({
  owner: [
    anyString.exactOptional(),
    'Topic whose rates this topic uses. Omitted if the rates are its own, or if your token cannot see that topic.',
  ],
  pausedUntil: [
    timeSchema.exactOptional(),
    'End of a pause that a handler has asked for. It applies to every topic that shares the rates.',
  ],
  rates: [
    z.array(
      object({
        unit: anyString.exactOptional(),
        limit: integer,
        periodMs: integer,
        used: [integer, 'Amount that all sharing topics have used within the last period.'],
      }),
    ),
    'Usage of each rate, in the order of the setting.',
  ],
});

export type RateUsageBody = z.infer<typeof rateUsageSchema>;
