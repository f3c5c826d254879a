import * as z from 'zod';
import type { V1Endpoint } from '../http/endpoint.ts';
import { integer, object, strictObject, wholeNumber } from '../schemas/fields.ts';
import {
  OUTPUT_BYTES_MAX,
  OUTPUT_EVENTS_MAX,
  OUTPUT_EVENT_OVERHEAD_BYTES,
  OUTPUT_JOBS_MAX,
  OUTPUT_VALUE_BYTES_MAX,
} from '../schemas/limits.ts';
import { stepName } from './flows.ts';
import { singleToken } from './settling.ts';
import { COUNT_MAX, onlyTrue } from './step-bodies.ts';
import { DOCUMENT_TOKEN } from './steps.ts';
import { ENDING } from './watching.ts';

/** The data of a `superseded` event, which says that a later run replaces the values of a section. */
export interface SupersededBody {
  /** The position after this event, from which a reader can continue. */
  readonly cursor: string;
  /** The step whose function emitted the values. It is omitted for values that were emitted outside steps. */
  readonly step?: string;
  /** The attempt of the step or of the handler, starting at 1. */
  readonly attempt: number;
  /** Identifies the values that a retry supersedes together. */
  readonly section: number;
}

/** The data of an `output` event. */
export interface OutputEventBody extends SupersededBody {
  /** The time at which the cluster stored the value. */
  readonly at: string;
  readonly value: unknown;
}

const eventSchema = strictObject({
  value: [z.unknown().exactOptional(), `JSON value of at most ${OUTPUT_VALUE_BYTES_MAX} bytes.`],
  step: [
    stepName.exactOptional(),
    'Name of the step whose function is running. A new step is recorded as `running`.',
  ],
  restart: [
    onlyTrue,
    'Reports that the function of `step` starts again, which supersedes its output. This is needed only if neither a recorded failure nor a new delivery precedes the new run.',
  ],
  dropped: [
    onlyTrue,
    'Reports that the worker has dropped values. Readers get a `truncated` event.',
  ],
}).refine(
  ({ value, step, restart, dropped }) =>
    dropped
      ? value === undefined && (step ?? restart) === undefined
      : restart
        ? value === undefined && step !== undefined
        : value !== undefined,
  'must have a value, or restart with a step, or only dropped',
);

const jobOutputSchema = strictObject({
  token: [singleToken, 'Lease token of the job.'],
  offset: [
    wholeNumber(0, COUNT_MAX),
    'Number of events that earlier requests have sent with this token.',
  ],
  events: [
    z.array(eventSchema, 'must be an array').min(1, 'must not be empty'),
    'Events, in order.',
  ],
});

const EVENTS = `| Event | Data |
| --- | --- |
| \`job\` | The \`id\` of the job. This is the first event. |
| \`output\` | A \`value\`, with its \`step\`, \`attempt\`, \`section\`, \`cursor\` and the time \`at\` which it was stored. |
| \`superseded\` | The \`section\` whose values a later run replaces, with its \`step\` and \`attempt\`, and a \`cursor\`. |
| \`truncated\` | A \`cursor\`. Values were dropped at this point. |
| \`done\` | The \`state\` of a finished job: \`completed\`, \`dead\` or \`removed\`. Close an \`EventSource\` when this event arrives. |`;

/** Endpoints that write and read the output of jobs. */
export const outputEndpoints = {
  appendOutput: {
    method: 'POST',
    path: '/v1/topics/:topic/output',
    title: 'Append output',
    summary: 'Appends values to the output of one or more leased jobs.',
    notes: `Each job succeeds or fails independently. Events that the cluster already has are skipped, so you can safely repeat the request. Wait for the response before you record a step of the job or settle it.\n\nThe output of a job can have ${OUTPUT_BYTES_MAX} bytes. Each value counts with its JSON, its step name and ${OUTPUT_EVENT_OVERHEAD_BYTES} more bytes.`,
    access: 'receive',
    answeredBy: 'leader',
    safeToRepeat: true,
    parameters: ['worker', 'timeoutMs'],
    body: strictObject({
      jobs: [
        z
          .array(jobOutputSchema, 'must be an array')
          .min(1, 'must not be empty')
          .max(OUTPUT_JOBS_MAX, `must have at most ${OUTPUT_JOBS_MAX} items`)
          .refine(
            (jobs) => jobs.reduce((sum, { events }) => sum + events.length, 0) <= OUTPUT_EVENTS_MAX,
            `must have at most ${OUTPUT_EVENTS_MAX} events in total`,
          ),
        `The events of each job, with at most ${OUTPUT_EVENTS_MAX} events in total.`,
      ],
    }),
    replies: {
      200: object({
        jobs: [
          z.array(
            object({
              status: [
                z.enum(['stored', 'full', 'disk-full', 'lease-lost', 'cancelled', 'offset-gap']),
                '`full` means that the output has reached its limit, so further values are dropped. `disk-full` means that the events count toward `offset`, but their values were dropped, so that workers can still drain a full disk. With `lease-lost` and `cancelled`, nothing was stored after the lease ended. If it ended during a large request, the first events can remain. `offset-gap` means that earlier events are missing, and that nothing was stored.',
              ],
            }),
          ),
          'One item per job, in request order.',
        ],
      }),
    },
    errors: ['unknown-topic', 'member-outdated', 'restoring'],
    examples: [
      {
        params: { topic: 'invoices' },
        body: { jobs: [{ token: DOCUMENT_TOKEN, offset: 0, events: [{ value: 'Started.\n' }] }] },
        answer: { jobs: [{ status: 'stored' }] },
      },
    ],
  },
  readOutput: {
    method: 'GET',
    path: '/v1/topics/:topic/messages/:id/output',
    title: 'Read the output of a job',
    summary: 'Streams the output of a job as server-sent events, until the job finishes.',
    notes: `It sends these events:\n\n${EVENTS}\n\nA cursor is also the ID of its event, so an \`EventSource\` continues where it stopped. ${ENDING}`,
    access: 'read',
    answeredBy: 'any-node',
    parameters: ['afterCursor', 'lastEventId', 'follow', 'consistency', 'minIndex', 'timeoutMs'],
    body: undefined,
    replies: { 200: 'events' },
    errors: ['unknown-topic', 'unknown-message', 'stale-cursor', 'not-committed-in-time'],
  },
  getOutputChecksums: {
    method: 'GET',
    path: '/v1/topics/:topic/messages/:id/output/checksums',
    title: 'Get the checksums of output',
    summary: 'Identifies the values that a resumed handler must not emit again.',
    notes:
      'These are the values that the handler of this topic, or of a topic from which the job has brought its steps, has emitted outside steps, before its latest request to [record steps](#record-steps).',
    access: 'receive',
    answeredBy: 'any-node',
    parameters: ['consistency', 'minIndex', 'timeoutMs'],
    body: undefined,
    replies: {
      200: object({ checksums: [z.array(integer), 'The CRC-32 of the JSON of each value.'] }),
    },
    errors: ['unknown-topic', 'unknown-message', 'not-committed-in-time'],
    examples: [
      {
        params: { topic: 'invoices', id: 'dedup:order-4713' },
        answer: { checksums: [330_673_549] },
      },
    ],
  },
} as const satisfies Record<string, V1Endpoint>;
