import * as z from 'zod';
import { anyString, integer, object } from '../schemas/fields.ts';

/** The fields in which a delete, a reject or a redrive counts the jobs that it takes with it. */
export const cascadeFields = {
  cascade: [
    z
      .array(
        object({
          topic: [
            anyString.nullable(),
            '`null` stands for all topics that the token has no scope for.',
          ],
          deleted: [
            integer,
            'Number of child jobs, at any depth, that are deleted with their parent.',
          ],
          failed: [integer, 'Number of dependent flow steps that become dead letters.'],
          redriven: [
            integer,
            'Number of dead child jobs, at any depth, that are redriven with their parent.',
          ],
          failingParents: [
            integer.exactOptional(),
            'Number of running ancestors of the deleted or rejected children, if there are any. Each one fails unless it handles the failure of its child.',
          ],
          strandedParents: [
            integer.exactOptional(),
            'Number of failed ancestors of the deleted children, if there are any. A redrive can no longer repair them.',
          ],
          failingAgain: [
            integer.exactOptional(),
            'Number of the redriven jobs and children that have lost a child, if there are any. Each one fails again unless it handles that failure.',
          ],
        }),
      )
      .exactOptional(),
    'The other jobs that change with the selected messages, by topic, if there are any. The other counts do not include them, except for `failingAgain`.',
  ],
  cascadeIncomplete: [
    z.literal(true).exactOptional(),
    'Set if the leader ran out of time while counting, so that more jobs may change than `cascade` lists.',
  ],
} as const;
