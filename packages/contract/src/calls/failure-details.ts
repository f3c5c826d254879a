import type * as z from 'zod';
import { anyString, object } from '../schemas/fields.ts';

export const failureFields = {
  message: [
    anyString,
    'The part of the reason that you can show to a user, without stack frames, causes or source paths. A list has its first 256 bytes.',
  ],
  stack: [anyString.exactOptional(), 'The rest of the reason, if there is any. A list omits it.'],
} as const;

export const failureSchema = object(failureFields);

/** The reason for a failure, split into a `message` that you can show to a user and a `stack` for developers. */
export type FailureDetails = z.infer<typeof failureSchema>;

/** The field that accompanies the `reason` of a step or a child. */
export const listedFailureField = [
  object({ message: anyString }).exactOptional(),
  'Has the `message` of the `reason`, which is at most 256 bytes without stack frames, causes or source paths.',
] as const;
