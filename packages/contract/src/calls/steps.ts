import * as z from 'zod';
import type { V1Endpoint } from '../endpoint.ts';
import {
  anyBoolean,
  anyString,
  integer,
  nextCursor,
  object,
  oneOf,
  strictObject,
  timeSchema,
  wholeNumber,
} from '../fields.ts';
import {
  DELAY_MS_MAX,
  JOBS_PER_BATCH_MAX,
  JOB_STEPS_MAX,
  MESSAGES_PER_CALL_MAX,
  RECORDED_STEPS_MAX,
  RESULT_BYTES_MAX,
  STEP_ERROR_BYTES_MAX,
  STEP_NAME_BYTES_MAX,
} from '../limits.ts';
import { problemSchema } from '../problems.ts';
import { stepName, stepState } from './flows.ts';
import { checkMessage, newMessageFields, targetTopicField } from './publishing.ts';
import { singleToken } from './settling.ts';

const kinds = ['run', 'call', 'signal', 'sleep'] as const;
const durationMs = wholeNumber(0, DELAY_MS_MAX).exactOptional();
const text = z.string('must be a string');

const errorFields = {
  message: [text, 'Description of the error.'],
  name: [text.exactOptional(), 'Type of the error.'],
  stack: [text.exactOptional(), 'Stack trace.'],
  data: [
    z.unknown().exactOptional(),
    'Other properties that the handler needs to recognize the error.',
  ],
} as const;

/** The optional fields that each kind of step accepts. */
const FIELDS_BY_KIND: Readonly<Record<(typeof kinds)[number], readonly string[]>> = {
  run: ['result', 'error', 'caught', 'runMs'],
  call: ['message', 'error', 'caught'],
  signal: ['timeoutMs'],
  sleep: ['sleepMs'],
};

const stepUpdateSchema = strictObject({
  name: [stepName, `Step name of at most ${STEP_NAME_BYTES_MAX} bytes, unique within the job.`],
  kind: [
    oneOf(kinds),
    '`run` records the outcome of a function, `call` publishes a child job, `signal` waits for a signal, and `sleep` waits for a duration.',
  ],
  result: [
    z.unknown().exactOptional(),
    `Result of a \`run\`, of at most ${RESULT_BYTES_MAX} bytes.`,
  ],
  error: [
    strictObject(errorFields).exactOptional(),
    `Error of a failed \`run\` or \`call\`, of at most ${STEP_ERROR_BYTES_MAX} bytes.`,
  ],
  caught: [
    z.boolean('must be true or false').exactOptional(),
    'Whether the handler has continued after the `error`. A caught error is final. Otherwise, a `run` can be recorded again, and a `call` is redriven with its job. Default: `false`.',
  ],
  runMs: [durationMs, 'How long a `run` took.'],
  message: [
    strictObject({ topic: targetTopicField, ...newMessageFields })
      .superRefine(checkMessage)
      .exactOptional(),
    'The child of a new `call`. A client token needs the `publish` scope on its topic.',
  ],
  timeoutMs: [durationMs, 'How long to wait for a `signal`. By default, there is no limit.'],
  sleepMs: [durationMs, 'Duration of a `sleep`.'],
}).superRefine(({ name: _name, kind, ...fields }, context) => {
  const reject = (field: string, message: string): void =>
    context.addIssue({ code: 'custom', path: [field], message });
  for (const field of Object.keys(fields)) {
    if (!FIELDS_BY_KIND[kind].includes(field))
      reject(field, `is not allowed in a step of the kind "${kind}"`);
  }
  if (kind === 'sleep' && fields.sleepMs === undefined) reject('sleepMs', 'is required');
  if ('error' in fields && ('result' in fields || 'message' in fields))
    reject('error', 'cannot be combined with result or message');
  if ('caught' in fields && !('error' in fields)) reject('caught', 'requires error');
});
export type StepUpdateBody = z.infer<typeof stepUpdateSchema>;

/** `POST /v1/topics/{topic}/steps` */
const recordStepsBodySchema = strictObject({
  token: [singleToken, 'Lease token of the job.'],
  steps: [
    z
      .array(stepUpdateSchema, 'must be an array of steps')
      .max(RECORDED_STEPS_MAX, `must have at most ${RECORDED_STEPS_MAX} steps`)
      .refine(
        (steps) => new Set(steps.map(({ name }) => name)).size === steps.length,
        'must not use a name twice',
      ),
    'Steps to record, in order.',
  ],
  suspend: [
    z.boolean('must be true or false').exactOptional(),
    'If `true`, the lease ends and the job waits until one of its steps finishes. The job keeps its lease if it has nothing to wait for, or if a listed call, signal or sleep has already finished.',
  ],
  lastOrder: [
    wholeNumber(0).exactOptional(),
    'The `lastOrder` that the worker has seen. If another step has finished since, the job is not suspended.',
  ],
});

const jobStepSchema = object({
  name: [anyString, 'Name of the step.'],
  kind: [z.enum(kinds), 'Kind of the step.'],
  state: [z.enum(['pending', 'completed', 'failed']), 'State of the step, as its job sees it.'],
  order: [
    integer.exactOptional(),
    'Position of a finished step in the order of finishing, starting at 1.',
  ],
  startedAt: timeSchema,
  finishedAt: timeSchema.exactOptional(),
  until: [timeSchema.exactOptional(), 'Time a sleep ends or a wait for a signal times out.'],
  timedOut: [z.literal(true).exactOptional(), 'Present if a wait completed without its signal.'],
  child: [
    object({ topic: anyString, id: anyString, state: stepState[0] }).exactOptional(),
    'The current message of a `call`.',
  ],
  reason: [anyString.exactOptional(), 'Why the step failed.'],
  error: [
    object(errorFields).exactOptional(),
    'The error that the worker recorded. Only the list of steps includes it.',
  ],
  caught: [
    z.literal(true).exactOptional(),
    'Present if the handler has continued after the error.',
  ],
  result: [
    z.unknown().exactOptional(),
    'Result of the step, or payload of the signal. Only the list of steps includes it.',
  ],
});
export type JobStepBody = z.infer<typeof jobStepSchema>;

const lastOrder = [integer, "Highest `order` among the job's steps, or 0."] as const;

export const DOCUMENT_TOKEN = 'AAAAAAAAAAMAAAAAAAAABQAAAAFk3n0bY2QmWw';
const params = { topic: 'invoices', id: 'dedup:order-4713' };
const startedAt = '2026-12-18T04:57:12.602Z';
const total = {
  name: 'total',
  kind: 'run',
  state: 'completed',
  order: 1,
  startedAt,
  finishedAt: startedAt,
};
const approved = { name: 'approved', kind: 'signal', state: 'pending', startedAt };

const recordedSchema = object({
  suspended: [anyBoolean, 'Whether the job is suspended. If so, do not settle the delivery.'],
  lastOrder,
  steps: [
    z.array(jobStepSchema),
    'One item per step, in request order. The list is empty if the job is suspended.',
  ],
});

/** `POST /v1/topics/{topic}/steps/batch` */
const stepBatchSchema = strictObject({
  jobs: [
    z
      .array(recordStepsBodySchema, 'must be an array')
      .min(1, 'must not be empty')
      .max(JOBS_PER_BATCH_MAX, `must have at most ${JOBS_PER_BATCH_MAX} items`)
      .refine(
        (jobs) => jobs.reduce((sum, { steps }) => sum + steps.length, 0) <= MESSAGES_PER_CALL_MAX,
        `must have at most ${MESSAGES_PER_CALL_MAX} steps in total`,
      ),
    `The steps of each job, with at most ${MESSAGES_PER_CALL_MAX} steps in total.`,
  ],
});

/** Endpoints for the durable steps of a job. */
export const stepEndpoints = {
  recordSteps: {
    method: 'POST',
    path: '/v1/topics/:topic/steps',
    title: 'Record steps',
    summary: 'Atomically records durable steps of a leased job, and can suspend the job.',
    notes: `Steps are matched by name. A step that is already recorded is left unchanged, so you can safely repeat the request. A job can have up to ${JOB_STEPS_MAX} steps, including its signals. Recording a new step resets the job's failure count.\n\nA suspended job is delivered again when one of its steps finishes. The worker then [lists the steps](#list-the-steps-of-a-job) and runs the handler from the beginning with the recorded results.`,
    access: 'receive',
    answeredBy: 'leader',
    parameters: ['worker', 'timeoutMs'],
    body: recordStepsBodySchema,
    replies: { 200: recordedSchema },
    errors: [
      'unknown-topic',
      'unknown-target',
      'lease-lost',
      'cancelled',
      'step-conflict',
      'too-many-steps',
      'paused',
      'topic-full',
      'message-too-large',
      'member-outdated',
      'restoring',
      'disk-full',
    ],
    examples: [
      {
        params: { topic: 'invoices' },
        body: {
          token: DOCUMENT_TOKEN,
          steps: [
            { name: 'total', kind: 'run', result: { cents: 1250 } },
            { name: 'approved', kind: 'signal' },
          ],
          suspend: true,
        },
        answer: { suspended: true, lastOrder: 1, steps: [] },
      },
    ],
  },
  recordStepBatch: {
    method: 'POST',
    path: '/v1/topics/:topic/steps/batch',
    title: 'Record the steps of several jobs',
    summary: 'Combines several requests to [record steps](#record-steps) into one.',
    notes:
      'Each job succeeds or fails independently. If one item is malformed or needs a scope that the client lacks, the whole request fails and records nothing. You can safely repeat the request or any of its items.',
    access: 'receive',
    answeredBy: 'leader',
    parameters: ['worker', 'timeoutMs'],
    body: stepBatchSchema,
    replies: {
      200: object({
        jobs: [
          z.array(
            object({
              recorded: [recordedSchema.exactOptional(), 'The response, if the job succeeded.'],
              error: [problemSchema.exactOptional(), 'The error, if the job failed.'],
            }),
          ),
          'One item per job, in request order.',
        ],
      }),
    },
    errors: ['unknown-topic', 'member-outdated', 'disk-full'],
    examples: [
      {
        params: { topic: 'invoices' },
        body: {
          jobs: [
            {
              token: DOCUMENT_TOKEN,
              steps: [{ name: 'total', kind: 'run', result: { cents: 1250 } }],
            },
          ],
        },
        answer: { jobs: [{ recorded: { suspended: false, lastOrder: 1, steps: [total] } }] },
      },
    ],
  },
  listSteps: {
    method: 'GET',
    path: '/v1/topics/:topic/messages/:id/steps',
    title: 'List the steps of a job',
    summary:
      'Returns the durable steps of a job with their results, in the order in which they were recorded.',
    notes:
      "The steps are kept for as long as the job. A client token can read the results of the job's children, but needs the `receive` scope on any other topic that a child was moved to. Steps can finish between two pages, so use the `lastOrder` of the first page.",
    access: 'receive',
    answeredBy: 'any-node',
    parameters: ['afterOrder', 'pageCursor', 'consistency', 'minIndex', 'timeoutMs'],
    body: undefined,
    replies: { 200: object({ steps: z.array(jobStepSchema), lastOrder, nextCursor }) },
    errors: ['unknown-topic', 'unknown-message', 'not-committed-in-time'],
    examples: [
      {
        params,
        answer: {
          steps: [{ ...total, result: { cents: 1250 } }, approved],
          lastOrder: 1,
          nextCursor: null,
        },
      },
    ],
  },
  sendSignal: {
    method: 'POST',
    path: '/v1/topics/:topic/messages/:id/signals',
    title: 'Send a signal',
    summary: 'Sends a named signal to a job, which resumes if it is waiting.',
    notes:
      'A signal that arrives before the job waits for it is kept, even by a dead letter. The first signal of a name wins, so you can safely repeat the request. A client token needs the `publish` scope on the topic that holds the job now.',
    access: 'publish',
    answeredBy: 'leader',
    parameters: ['idempotencyKey', 'timeoutMs'],
    body: strictObject({
      name: [stepName, `Signal name of at most ${STEP_NAME_BYTES_MAX} bytes.`],
      payload: [
        z.unknown().exactOptional(),
        `JSON value of at most ${RESULT_BYTES_MAX} bytes. Default: \`null\`.`,
      ],
    }),
    replies: {
      200: object({
        duplicate: [
          anyBoolean,
          'Whether the job already had this signal, so that the payload was ignored.',
        ],
      }),
    },
    errors: [
      'unknown-topic',
      'unknown-message',
      'signal-too-late',
      'too-many-steps',
      'member-outdated',
      'key-reused',
      'restoring',
      'disk-full',
    ],
    examples: [
      {
        params,
        body: { name: 'approved', payload: { by: 'accounting' } },
        answer: { duplicate: false },
      },
    ],
  },
} as const satisfies Record<string, V1Endpoint>;
