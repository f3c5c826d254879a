import * as z from 'zod';
import { byName, integer, object, partialObject, strictObject, wholeNumber } from '../fields.ts';
import {
  BURST_MAX,
  IN_FLIGHT_MAX,
  KEY_BYTES_MAX,
  KEY_EXCEPTIONS_MAX,
  RATE_LIMIT_MAX,
  RATE_PERIOD_MS_MAX,
} from '../limits.ts';

/** The settings that limit how many messages of a topic, or of each of its keys, are handled at once and in a time. */

export const rateSchema = strictObject({
  limit: [wholeNumber(1, RATE_LIMIT_MAX), 'So many deliveries in each period.'],
  periodMs: [wholeNumber(1, RATE_PERIOD_MS_MAX), 'The period.'],
  burst: [
    wholeNumber(1, BURST_MAX).exactOptional(),
    'So many may go at once after a rest. Unless it is given, those of a tenth of a second, and 1 at least.',
  ],
});

export type RateBody = z.infer<typeof rateSchema>;

/** The burst of a rate that names none: deliveries are spread evenly, in steps that a timer can keep. */
export const defaultBurst = ({ limit, periodMs }: RateBody): number =>
  Math.min(Math.ceil((limit * 100) / periodMs), BURST_MAX);

const concurrency = wholeNumber(1, IN_FLIGHT_MAX).nullable();

const keyLimitFields = {
  concurrency: [
    concurrency,
    'Messages of one key that are leased at one time; `null`: no limit. Only with 1, the default, do they keep their order.',
  ],
  rate: [rateSchema.nullable(), 'Deliveries of each key; `null`: no limit.'],
} as const;

/** As a request has them. */
export const givenLimitFields = {
  concurrency: [
    concurrency,
    'Messages of the topic that are leased at one time; `null`: up to `limits.maxInFlight`.',
  ],
  rate: [rateSchema.nullable(), 'Deliveries of the whole topic; `null`: no limit.'],
  keys: [
    partialObject({
      ...keyLimitFields,
      exceptions: [
        byName(partialObject(keyLimitFields), KEY_EXCEPTIONS_MAX, KEY_BYTES_MAX),
        `Other limits for up to ${KEY_EXCEPTIONS_MAX} keys, like \`{"acme":{"concurrency":10}}\`.`,
      ],
    }),
    'The limits of each key. What is above a limit waits, and other keys go on.',
  ],
} as const;

const shownRate = object({ limit: integer, periodMs: integer, burst: integer }).nullable();
const shownLimits = { concurrency: integer.nullable(), rate: shownRate };

/** As an answer has them; nodes of the first release have none. */
export const shownLimitFields = {
  concurrency: [shownLimits.concurrency.exactOptional(), givenLimitFields.concurrency[1]],
  rate: [shownRate.exactOptional(), givenLimitFields.rate[1]],
  keys: [
    object({
      ...shownLimits,
      exceptions: byName(z.object(shownLimits).exactPartial(), Infinity, Infinity),
    }).exactOptional(),
    givenLimitFields.keys[1],
  ],
} as const;
