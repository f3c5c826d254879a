import * as z from 'zod';
import { integer, object, partialObject, wholeNumber } from '../fields.ts';
import { TOPIC_SETTINGS } from '../topic-settings.ts';
import { settingFields } from './setting-fields.ts';

const { bounds } = TOPIC_SETTINGS.maxFailures;

/** A `maxFailures` value in a request. A merge patch needs `unlimited`, because its `null` restores the default. */
export const maxFailuresSchema = z
  .union(
    [wholeNumber(...bounds), z.literal('unlimited')],
    `must be an integer from ${bounds.join(' to ')}, or "unlimited"`,
  )
  .nullable();

export const maxCrashesSchema = wholeNumber(...TOPIC_SETTINGS.maxCrashes.bounds);

/** After its nth failure, a nacked message is delayed by `initialMs * 2 ** (n - 1)`, capped at `maxMs`. */
export const backoffFields = settingFields('backoff');

/** The fields of a new message that override the topic's retry settings. */
export const requestRetryFields = {
  maxFailures: [
    maxFailuresSchema.exactOptional(),
    "Overrides the topic's `maxFailures`. With `null` or `unlimited`, the message is retried forever.",
  ],
  maxCrashes: [maxCrashesSchema.exactOptional(), "Overrides the topic's `maxCrashes`."],
  backoff: [
    partialObject(backoffFields)
      .refine(({ initialMs = 0, maxMs = Infinity }) => initialMs <= maxMs, {
        path: ['initialMs'],
        error: 'must not exceed backoff.maxMs',
      })
      .exactOptional(),
    "Overrides individual fields of the topic's `backoff`.",
  ],
} as const;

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
