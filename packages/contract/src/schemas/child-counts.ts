// The counts that show the progress of a job's children.
import * as z from 'zod';
import { anyString, integer, object } from './fields.ts';

const counts = {
  total: [integer, 'Number of children, including those that are not published yet.'],
  completed: [integer, 'Number of children that have completed.'],
  failed: [integer, 'Number of children that are dead letters or were removed without completing.'],
  leftOut: [
    integer.exactOptional(),
    'Number of children that were not published, because their step has lost a race and was closed. It is omitted while it is 0.',
  ],
} as const;

/** The children of all `call` and `calls` steps of a job. */
export const childCountsSchema = object(counts);
export type ChildCounts = z.infer<typeof childCountsSchema>;

/** The field that describes the children of one `calls` step. */
export const callChildrenField = [
  object({
    topic: [anyString, 'Topic that the children are published to.'],
    ...counts,
    published: [integer, 'Number of children that have been published.'],
    settle: [z.literal(true).exactOptional(), 'Present if the step waits for every child.'],
    digests: [
      object({ ordered: anyString, unordered: anyString }).exactOptional(),
      'The digests with which a resumed worker compares its bodies. A step without them matches its children by position.',
    ],
    failedIndex: [integer.exactOptional(), 'Index of the child that the step has failed with.'],
    redrivenLater: [
      z.literal(true).exactOptional(),
      "Present if a child was redriven after the step's outcome had become final. The counts follow that child, but the handler does not receive its result.",
    ],
  }).exactOptional(),
  "The children of a `calls` step. The counts change without raising the job's `revision`.",
] as const;
