// The fields that accompany or replace the result of a job or a step.
import * as z from 'zod';
import { anyString, object, strictObject } from '../schemas/fields.ts';
import { TYPED_RESULT_BYTES_MAX } from '../schemas/limits.ts';

const droppedResultFields = {
  reason: [anyString, 'Why the result could not be stored.'],
  incidental: [
    z.boolean().exactOptional(),
    'Whether the value was not data, like a logger or a connection. The SDKs then warn a waiting caller instead of failing it.',
  ],
} as const;

/** The `droppedResult` of an ack or a step update. */
export const newDroppedResultSchema = strictObject(droppedResultFields);

/** The types in an ack or a step update. */
export const newResultTypeFields = {
  resultTypes: [
    z.unknown().exactOptional(),
    `Tells an SDK how to restore the types of \`result\`, such as dates. It is any JSON value, and is ignored without a \`result\`. To leave room for base64, the two fields then share a limit of ${TYPED_RESULT_BYTES_MAX} bytes.`,
  ],
  typesRequired: [
    z.literal(true, 'must be true').exactOptional(),
    'Has no effect. The SDKs of release 0.2.0 send it.',
  ],
} as const;

/** The fields that follow `result` in a response. */
export const resultDetailFields = {
  resultTypes: [
    z.unknown().exactOptional(),
    'Tells an SDK how to restore the types of `result`, such as dates.',
  ],
  droppedResult: [
    object(droppedResultFields).exactOptional(),
    'Replaces a result that could not be stored.',
  ],
} as const;
