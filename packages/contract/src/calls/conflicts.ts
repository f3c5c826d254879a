// The difference that a worker reports with a conflict, and how a dry run of `accept` describes it.
import * as z from 'zod';
import { anyString, integer, object, strictObject } from '../schemas/fields.ts';
import { CONFLICT_GROUPS_MAX, CONFLICT_WAIT_HOURS } from '../schemas/limits.ts';

const FINAL_KINDS = ['step-kind', 'race-winner', 'children'] as const;

const callsSchema = z.array(
  strictObject({
    name: [anyString, 'Name of the recorded call.'],
    kind: [anyString, 'Kind of its step.'],
  }),
);

/** The `error.data.difference` of a conflict step. An unknown field could change its meaning. */
export const differenceReportSchema = z.union([
  strictObject({
    kind: z.literal('missing-calls'),
    position: z.int(),
    total: z.int().min(1),
    calls: callsSchema.min(1),
    added: callsSchema.min(1).exactOptional(),
  }),
  strictObject({
    kind: z.literal('other-bodies'),
    calls: callsSchema.length(1),
    recorded: anyString,
    given: anyString,
  }),
  strictObject({ kind: z.enum(FINAL_KINDS) }),
]);

export type StepDifferenceReport = z.infer<typeof differenceReportSchema>;

/** The paragraphs about the report in the description of the endpoint that records steps. */
export const REPORT_NOTES = [
  'The `error.data.difference` of such a step says how the handler differs. It is either `{ "kind": "missing-calls", "position", "total", "calls", "added" }` or `{ "kind": "other-bodies", "calls", "recorded", "given" }`, or has only a `kind`, which is `step-kind` for another kind of step under a recorded name, `race-winner` for a missing winner of a race, or `children` for another number of bodies or another topic in a `callMany`. `position` is an integer that only workers interpret, and `total` is the number of recorded calls that the handler has not repeated. `calls` has the `name` and `kind` of the earliest of them, as many as fit in about 3,000 bytes. The job expects the first one next. `added` has up to three new calls that the handler has made instead, and is omitted if there are none. For `other-bodies`, `calls` has the one `calls` step that got an equal number of other bodies, and `recorded` and `given` are the `ordered` digests of the step and of those bodies.',
  `The bulk action \`accept\` completes that step with the result \`{ "accepted": difference }\`, but only for \`missing-calls\`, or for \`other-bodies\` with \`matchByPosition\`, and only without further fields. If its own difference equals the accepted one, a worker then skips the missing calls, or replaces the digests of the step. From its second report on, a worker sets \`error.data.since\` to the \`startedAt\` of the first. A dead job has died of its conflict if its last report since the latest redrive has \`error.data.final\` set to \`true\`, or is at least ${CONFLICT_WAIT_HOURS} hours later than \`since\`.`,
].join('\n\n');

const conflictGroupSchema = object({
  id: [anyString, 'Identifies the difference in `differences`.'],
  kind: [
    z.enum([
      'missing-calls',
      'other-bodies',
      ...FINAL_KINDS,
      'unreported',
      'unknown',
      'other-failure',
    ]),
    '`missing-calls` can be accepted. So can `other-bodies`, an equal number of other bodies in a `callMany`, but only with `matchByPosition`. The remaining kinds cannot. The handler has another kind of step under a recorded name (`step-kind`), lacks the recorded winner of a race (`race-winner`), or passes another number of bodies or another topic to `callMany` (`children`). The worker has reported no difference (`unreported`), or one that this node does not know (`unknown`). `other-failure` is a job from `ids` that had a conflict but died of something else.',
  ],
  jobs: [integer, 'Number of jobs with this difference.'],
  topic: [anyString, 'Topic of one of these jobs.'],
  messageId: [anyString, 'ID of that job.'],
  total: [
    integer.exactOptional(),
    'For `missing-calls`, the number of recorded calls that the handler has not repeated.',
  ],
  calls: [
    callsSchema.exactOptional(),
    'The earliest of those calls. The job expects the first one next. Each call is skipped unless the handler still makes it, in which case it gets its recorded result. For `other-bodies` with `matchByPosition`, the call whose children are matched by position.',
  ],
  added: [
    callsSchema.exactOptional(),
    'Some new calls that the handler has made instead, which will run. A renamed step is one of them.',
  ],
});

export type ConflictGroup = z.infer<typeof conflictGroupSchema>;

export const conflictsField = [
  z.array(conflictGroupSchema).exactOptional(),
  `Returned by a dry run of \`accept\`. The jobs that it would change and those that it cannot accept, grouped by their difference. At most ${CONFLICT_GROUPS_MAX} groups that can be accepted are listed.`,
] as const;
