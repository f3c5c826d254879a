import * as z from 'zod';
import { integer, object, wholeNumber } from '../schemas/fields.ts';
import { settingFields } from '../topics/setting-fields.ts';
import { TOPIC_SETTINGS } from '../topics/topic-settings.ts';

const { bounds } = TOPIC_SETTINGS.maxFailures;

/** A `maxFailures` value in a request. A merge patch needs `unlimited`, because its `null` restores the default. */
export const maxFailuresSchema = z
  .union(
    [wholeNumber(...bounds), z.literal('unlimited')],
    `must be an integer from ${bounds.join(' to ')}, or "unlimited"`,
  )
  .nullable();

/** After its nth failure, a nacked message is delayed by `initialMs * 2 ** (n - 1)`, capped at `maxMs`. */
export const backoffFields = settingFields('backoff');

/** The retry overrides of a message in a response. */
export const responseRetryFields = {
  maxFailures: [
    integer.nullable().exactOptional(),
    "Present if the message overrides the topic's `maxFailures`. `null` means unlimited.",
  ],
  maxCrashes: [
    integer.exactOptional(),
    "Present if the message overrides the topic's `maxCrashes`.",
  ],
  backoff: [
    object({
      initialMs: integer.exactOptional(),
      maxMs: integer.exactOptional(),
      jitter: z.number().exactOptional(),
    }).exactOptional(),
    "The fields of the topic's `backoff` that the message overrides, if any.",
  ],
} as const;
