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
        }),
      )
      .exactOptional(),
    'The other jobs that change with the selected messages, by topic, if there are any. The other counts do not include them.',
  ],
  cascadeIncomplete: [
    z.literal(true).exactOptional(),
    'Set if the leader ran out of time while counting, so that more jobs may change than `cascade` lists.',
  ],
} as const;
