// The fields with which a redrive skips or includes the jobs whose failure a handler has answered.
import * as z from 'zod';
import { integer, object } from '../schemas/fields.ts';

export const includeAnsweredField = [
  z.boolean('must be true or false').exactOptional(),
  'Whether to also redrive the children whose failure a handler has [answered](../reference/semantics/durable-steps.md#answered-failures), as with a refund, and the jobs that have died of them. Finished steps do not run again, and the answer is not undone. Default: `false`.',
] as const;

export const answeredField = [
  object({
    children: [
      integer,
      'Number of jobs whose failure a parent or another ancestor has answered, and their siblings.',
    ],
    parents: [
      integer,
      'Number of jobs that have died of such a child or descendant, or would redrive one.',
    ],
  }).exactOptional(),
  'The selected dead letters that are skipped unless the request has `includeAnswered`, if there are any. If the response has `cascadeIncomplete`, a redrive without `ids` may skip more jobs than it has counted.',
] as const;
