import * as z from 'zod';
import type { Problem } from '../errors/problems.ts';
import type { V1Endpoint } from '../http/endpoint.ts';
import type { ChildCounts } from '../schemas/child-counts.ts';
import {
  anyString,
  object,
  shortText,
  strictObject,
  topicNameSchema,
  wholeNumber,
} from '../schemas/fields.ts';
import {
  JOBS_PER_BATCH_MAX,
  KEY_BYTES_MAX,
  RECEIVE_WAIT_MS_MAX,
  WAITS_PER_CALL_MAX,
} from '../schemas/limits.ts';
import type { FailureDetails } from './failure-details.ts';
import type { FlowBody } from './flows.ts';
import type { PeekedBody } from './messages.ts';
import { resultDetailFields } from './result-fields.ts';
import type { JobStepBody } from './step-bodies.ts';

/** The data of an event about a watched job. */
export interface JobStatusBody {
  /** The ID that the job was published with. */
  readonly id: string;
  /** The topic that holds the job now. */
  readonly topic: string;
  /** `removed` means that the job was discarded before it completed. */
  readonly state: PeekedBody['state'] | 'removed';
  readonly failures: number;
  /** Why the job is dead or removed. */
  readonly reason?: string;
  /** The `reason`, split into a `message` that you can show to a user and a `stack`. */
  readonly failure?: FailureDetails;
  readonly progress?: unknown;
  readonly result?: unknown;
  readonly resultTypes?: unknown;
  /** Replaces `result` if the job completed with a result that could not be stored. */
  readonly droppedResult?: PeekedBody['droppedResult'];
  /** Counts the children of the job, once it has called any. */
  readonly children?: ChildCounts;
  /** The durable steps, without their results. The list is empty if the request leaves them out. */
  readonly steps: readonly JobStepBody[];
  /** Set if the steps exceed 1 MiB. Their reasons are then shortened, and the last steps may be missing. */
  readonly truncated?: boolean;
  /** Set if the job is gone and the node knows only how it ended, not its failures, progress, steps or result. */
  readonly partial?: boolean;
}

/** The data of an `outcome` event. `index` is the position of the wait in the request. */
export type WaitOutcomeBody = { readonly index: number } & (
  | { readonly job: PeekedBody }
  | { readonly flow: FlowBody }
  | { readonly error: Problem }
);

const waitSchema = strictObject({
  topic: [
    topicNameSchema.exactOptional(),
    'Topic that the job was published to. Omit it to wait for a flow.',
  ],
  id: [
    shortText(2 * KEY_BYTES_MAX),
    'ID of the job or the flow, or `dedup:` followed by its dedup ID.',
  ],
});

export const ENDING =
  'A stream that ends early sends an `end` event whose data is an error object. If that error is `retryable`, or the connection breaks, send the request again to any node. A comment arrives at least every two seconds, so a longer silence indicates a broken connection. The first comment gives the interval in milliseconds, as in `:keep-alive 500`.';

const WATCHING = `The first event has the current state, and changes that follow each other closely are combined. A \`done\` event follows the last change. Close an \`EventSource\` when it arrives.\n\nIf the steps exceed 1 MiB, the event has \`truncated: true\`. The steps then have shortened reasons and no progress, attempts or descriptions, and any that still do not fit are left out.\n\n${ENDING}`;

const stream = {
  access: 'read',
  answeredBy: 'any-node',
  parameters: ['consistency', 'minIndex', 'timeoutMs'],
  replies: { 200: 'events' },
} as const;

/** Endpoints that wait for the changes and outcomes of jobs and flows. */
export const watchingEndpoints = {
  watchJob: {
    ...stream,
    method: 'GET',
    path: '/v1/topics/:topic/messages/:id/watch',
    title: 'Watch a job',
    parameters: ['withSteps', ...stream.parameters],
    summary:
      'Streams the state, progress and steps of a job as server-sent events, until the job finishes.',
    notes: `Each \`change\` event has the job's \`id\`, \`topic\`, \`state\`, \`failures\`, \`progress\`, the counts of its \`children\`, and its [\`steps\`](#list-the-steps-of-a-job). The last one has the state \`completed\` with the \`result\`, or the state \`dead\` or \`removed\` with a \`reason\`, which \`failure\` splits into \`message\` and \`stack\`. If the job is already gone and the node knows only how it ended, the event has \`partial: true\` and reports no failures, progress, steps or result. ${WATCHING}`,
    body: undefined,
    errors: ['unknown-topic', 'unknown-message', 'not-committed-in-time'],
  },
  watchFlow: {
    ...stream,
    method: 'GET',
    path: '/v1/flows/:id/watch',
    title: 'Watch a flow',
    summary:
      'Streams a flow and the state of each step as server-sent events, until the flow finishes.',
    notes: `Each \`change\` event has the format of [Get a flow](#get-a-flow). ${WATCHING}`,
    body: undefined,
    errors: ['forbidden', 'unknown-flow', 'not-committed-in-time'],
  },
  waitForMany: {
    ...stream,
    method: 'POST',
    path: '/v1/waits',
    title: 'Wait for many jobs',
    summary:
      'Streams the outcomes of many jobs and flows as server-sent events, on one connection.',
    notes: `Each wait gets one \`outcome\` event as soon as it ends. The event has the \`index\` of the wait, and the \`job\`, \`flow\` or \`error\` that a single request with \`waitMs\` would return. A \`done\` event follows the last outcome.\n\n${ENDING}`,
    body: strictObject({
      waits: [
        z
          .array(waitSchema, 'must be an array')
          .min(1, 'must not be empty')
          .max(WAITS_PER_CALL_MAX, `must have at most ${WAITS_PER_CALL_MAX} items`),
        'The jobs and flows to wait for.',
      ],
    }),
    errors: ['not-committed-in-time'],
  },
  getResults: {
    method: 'POST',
    path: '/v1/topics/:topic/results',
    title: 'Get the results of several jobs',
    summary:
      'Returns the results of completed jobs, and can wait until the first of the jobs has finished.',
    notes:
      'This is the cheapest way to wait for short jobs. The leader responds from its own state without contacting other nodes. A job appears in neither list if it has failed, is unknown or has moved to a topic that the client may not read. [Get the message](#get-a-message) to learn the reason.',
    access: 'read',
    answeredBy: 'any-node',
    parameters: ['minIndex', 'timeoutMs'],
    body: strictObject({
      ids: [
        z
          .array(shortText(2 * KEY_BYTES_MAX), 'must be an array')
          .min(1, 'must not be empty')
          .max(JOBS_PER_BATCH_MAX, `must have at most ${JOBS_PER_BATCH_MAX} items`),
        'The ID of each job, or `dedup:` followed by its dedup ID.',
      ],
      waitMs: [
        wholeNumber(0, RECEIVE_WAIT_MS_MAX).exactOptional(),
        'How long to wait while all of the jobs are unfinished. By default, the request does not wait.',
      ],
    }),
    replies: {
      200: object({
        completed: [
          z.array(
            object({
              id: [anyString, 'The ID as it was given in the request.'],
              result: [z.unknown().exactOptional(), 'The result, if the job has one.'],
              ...resultDetailFields,
            }),
          ),
          'The completed jobs.',
        ],
        unfinished: [
          z.array(anyString),
          'The IDs of the jobs that have not finished yet. Once a response has 4 MiB of results above 64 KiB, it lists all remaining jobs here, so request them again.',
        ],
      }),
    },
    errors: [
      'unknown-topic',
      'no-retention',
      'not-leader',
      'leader-unreachable',
      'index-not-reached',
      'overloaded',
      'shutting-down',
      'not-committed-in-time',
    ],
    examples: [
      {
        params: { topic: 'invoices' },
        body: { ids: ['3-1'], waitMs: 1000 },
        answer: {
          completed: [{ id: '3-1', result: { url: '/invoices/4711.pdf' } }],
          unfinished: [],
        },
      },
    ],
  },
} as const satisfies Record<string, V1Endpoint>;
