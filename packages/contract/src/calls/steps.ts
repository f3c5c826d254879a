import * as z from 'zod';
import { problemSchema } from '../errors/problems.ts';
import type { V1Endpoint } from '../http/endpoint.ts';
import {
  anyBoolean,
  anyString,
  integer,
  nextCursor,
  object,
  shortText,
  strictObject,
  wholeNumber,
} from '../schemas/fields.ts';
import {
  BODY_BYTES_MAX,
  CONFLICT_STEP_PREFIX,
  JOBS_PER_BATCH_MAX,
  JOB_STEPS_MAX,
  KEY_BYTES_MAX,
  LEASE_MS_MAX,
  LEASE_MS_MIN,
  MESSAGES_PER_CALL_MAX,
  RECEIVE_WAIT_MS_MAX,
  RECORDED_STEPS_MAX,
  RESULT_BYTES_MAX,
  SIGNAL_QUEUE_NAME_BYTES_MAX,
  STEP_NAME_BYTES_MAX,
} from '../schemas/limits.ts';
import { REPORT_NOTES } from './conflicts.ts';
import { stepName } from './flows.ts';
import { targetTopicField } from './publishing.ts';
import { singleToken } from './settling.ts';
import {
  HISTORY,
  REVISION,
  childPageFields,
  jobStepSchema,
  lastOrder,
  onlyTrue,
  queueName,
  stepChangesSchema,
  stepDifferenceSchema,
  stepReferenceSchema,
  stepUpdateSchema,
} from './step-bodies.ts';

const flag = z.boolean('must be true or false').exactOptional();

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
  addChildren: [
    strictObject(childPageFields).exactOptional(),
    'Children to [publish](#publish-children) once the steps are recorded, which saves a request. The steps stay recorded if that fails. Check `published` in the response, and publish the remaining children with a separate request, which reports any error.',
  ],
  suspend: [
    flag,
    'If `true`, the lease ends and the job waits until one of its steps finishes. The job keeps its lease if it has nothing to wait for, or if a listed call, signal or sleep has already finished.',
  ],
  awaitRoom: [
    z
      .array(
        strictObject({
          topic: [targetTopicField[0], 'A full or paused topic that has refused a child.'],
          bytes: [wholeNumber(0, BODY_BYTES_MAX), "Size of that child's body, or an upper bound."],
        }),
      )
      .max(JOB_STEPS_MAX)
      .exactOptional(),
    'With `suspend`, the job also wakes when one of the first 16 of these topics has room. It is then suspended even if it has no step to wait for. A client token needs the `publish` scope for the topics.',
  ],
  lastOrder: [
    wholeNumber(0).exactOptional(),
    'The `lastOrder` that the worker has seen. If another step has finished since, the job is not suspended.',
  ],
  afterRevision: [
    wholeNumber(0).exactOptional(),
    'The `revision` that the worker has seen. The response then has `changes` instead of `steps`.',
  ],
  ordered: [
    flag,
    'Whether the worker passes results to the handler strictly by `order`. A listed signal that is `kept` then becomes `completed` with a new `order`. A request without this flag makes all `kept` signals `completed` and `optional`.',
  ],
  resetFailures: [
    flag,
    "Whether to reset the job's failure count. By default, recording a new step resets it.",
  ],
  optional: [
    z
      .array(stepReferenceSchema, 'must be an array')
      .max(RECORDED_STEPS_MAX, `must have at most ${RECORDED_STEPS_MAX} steps`)
      .exactOptional(),
    'Recorded steps to mark as `optional`. Unknown steps are ignored.',
  ],
  differences: [
    z
      .array(stepDifferenceSchema, 'must be an array')
      .max(RECORDED_STEPS_MAX, `must have at most ${RECORDED_STEPS_MAX} steps`)
      .exactOptional(),
    'Recorded steps to mark with a `difference`, which affects nothing else. Unknown steps are ignored.',
  ],
});

export const DOCUMENT_TOKEN = 'AAAAAAAAAAMAAAAAAAAABQAAAAFk3n0bY2QmWw';
export const RESUMED_TOKEN = 'AAAAAAAAAAMAAAAAAAAABQAAAAJx0Vq3mJ8hZA';
const params = { topic: 'invoices', id: 'dedup:order-4713' };
const startedAt = '2026-12-18T04:57:12.602Z';
const total = {
  name: 'total',
  kind: 'run',
  phase: 'completed',
  state: 'completed',
  order: 1,
  recordedIn: 'invoices',
  startedAt,
  finishedAt: startedAt,
};
const approved = {
  name: 'approved',
  kind: 'signal',
  phase: 'pending',
  state: 'pending',
  recordedIn: 'invoices',
  startedAt,
};
const history = 'c6f44f8b0c424d5b';

const PHASES = `| Phase | Meaning | \`state\` |
| --- | --- | --- |
| \`pending\` | A call, sleep or wait is unfinished. | \`pending\` |
| \`running\` | A function has started, and has no outcome yet. | \`failed\` |
| \`retrying\` | A function has failed, and its backoff ends at \`until\`. | \`failed\` |
| \`due\` | The backoff has ended, so the function can run again. | \`failed\` |
| \`kept\` | A signal has arrived before its wait. | \`completed\` |
| \`completed\` | The step has succeeded. | \`completed\` |
| \`timed-out\` | A wait has ended without its signal. | \`completed\` |
| \`failed\` | A function can run again, or a child can be redriven. | \`failed\` |
| \`exhausted\` | A function has used up its retry policy. | \`failed\` |
| \`caught\` | The handler has continued after the failure. | \`failed\` |`;

const recordedSchema = object({
  suspended: [anyBoolean, 'Whether the job is suspended. If so, do not settle the delivery.'],
  lastOrder,
  steps: [
    z.array(jobStepSchema),
    'One item per step, in request order. The list is empty if the job is suspended or the request has `afterRevision`.',
  ],
  changes: [
    stepChangesSchema.exactOptional(),
    'Present if the request has `afterRevision`. The results that this request sent are left out.',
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
      )
      .refine(
        (jobs) =>
          jobs.reduce((sum, job) => sum + (job.addChildren?.messages.length ?? 0), 0) <=
          MESSAGES_PER_CALL_MAX,
        `must have at most ${MESSAGES_PER_CALL_MAX} messages in addChildren in total`,
      ),
    `The steps of each job, with at most ${MESSAGES_PER_CALL_MAX} steps and as many messages in \`addChildren\` in total.`,
  ],
});

/** Endpoints for the durable steps of a job. */
export const stepEndpoints = {
  recordSteps: {
    method: 'POST',
    path: '/v1/topics/:topic/steps',
    title: 'Record steps',
    summary: 'Atomically records durable steps of a leased job, and can suspend the job.',
    notes: `Steps are matched by name. A \`run\`, \`call\`, \`calls\` or \`sleep\` follows the job when an operator redrives or moves it, but the handler of a dead-letter topic has its own names. A signal belongs to the job in every topic. A completed step is left unchanged, and you can safely repeat the request. A job can have up to ${JOB_STEPS_MAX} steps, including its signals. A \`calls\` step counts as one step, however many children it has.\n\nA suspended job is delivered again when one of its steps finishes. The worker then [lists the steps](#list-the-steps-of-a-job) and runs the handler from the beginning with the recorded results.\n\nA retrying \`run\` whose name starts with \`${CONFLICT_STEP_PREFIX}\` says that the job waits for a worker whose handler matches its steps. The cluster lists that as a problem.\n\n${REPORT_NOTES}\n\nEach step is in one of these phases. Steps that are \`pending\`, \`running\` or \`retrying\` have no \`order\`.\n\n${PHASES}`,
    access: 'receive',
    answeredBy: 'leader',
    safeToRepeat: true,
    parameters: ['worker', 'prefer', 'timeoutMs'],
    body: recordStepsBodySchema,
    replies: { 200: recordedSchema },
    errors: [
      'unknown-topic',
      'unknown-target',
      'lease-lost',
      'cancelled',
      'step-conflict',
      'too-many-steps',
      'results-too-large',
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
    safeToRepeat: true,
    parameters: ['worker', 'prefer', 'timeoutMs'],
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
  getStepChanges: {
    method: 'POST',
    path: '/v1/topics/:topic/steps/changes',
    title: 'Wait for changes of steps',
    summary:
      'Returns the steps of several jobs that changed after a revision, and can wait for the first change.',
    notes:
      'A worker uses this endpoint to continue a handler in place when a child, sleep, signal or backoff finishes. The scopes are the same as for the [list of steps](#list-the-steps-of-a-job).',
    access: 'receive',
    answeredBy: 'any-node',
    parameters: ['minIndex', 'timeoutMs'],
    body: strictObject({
      jobs: [
        z
          .array(
            strictObject({
              id: [
                shortText(2 * KEY_BYTES_MAX),
                'ID of the job, or `dedup:` followed by its dedup ID.',
              ],
              afterRevision: [wholeNumber(0), 'The `revision` that the worker has seen.'],
            }),
            'must be an array',
          )
          .min(1, 'must not be empty')
          .max(JOBS_PER_BATCH_MAX, `must have at most ${JOBS_PER_BATCH_MAX} items`),
        'The jobs to check.',
      ],
      waitMs: [
        wholeNumber(0, RECEIVE_WAIT_MS_MAX).exactOptional(),
        'How long to wait while none of the jobs has changed. By default, the request does not wait.',
      ],
      withChildren: [flag, 'Whether to include `childLists`, which saves requests.'],
    }),
    replies: {
      200: object({
        jobs: [
          z.array(
            object({
              id: [anyString, 'The ID as it was given in the request.'],
              changes: [
                stepChangesSchema.exactOptional(),
                'Omitted if the job is gone or has moved to a topic that the client may not read.',
              ],
              stopped: [
                onlyTrue,
                'Present if the job has completed, is a dead letter or is in a dead-letter topic. A request without `waitMs` lists such a job even if no step has changed.',
              ],
            }),
          ),
          'The jobs that have changed or are gone.',
        ],
      }),
    },
    errors: [
      'unknown-topic',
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
        body: { jobs: [{ id: params.id, afterRevision: 1 }], waitMs: 1000 },
        answer: {
          jobs: [
            { id: params.id, changes: { history, revision: 2, lastOrder: 1, steps: [approved] } },
          ],
        },
      },
    ],
  },
  resumeJob: {
    method: 'POST',
    path: '/v1/topics/:topic/steps/resume',
    title: 'Resume a suspended job',
    summary: 'Leases a suspended job again to the worker that suspended it.',
    notes:
      'Use this endpoint if a handler continues after its job was suspended. The request succeeds only if the job has not been delivered since. If its key, a delivery limit or a pause prevents a lease, the job becomes ready instead. Repeating the request returns the same token.',
    access: 'receive',
    answeredBy: 'leader',
    safeToRepeat: true,
    parameters: ['worker', 'prefer', 'timeoutMs'],
    body: strictObject({
      token: [singleToken, 'Lease token with which the job was suspended.'],
      leaseMs: [
        wholeNumber(LEASE_MS_MIN, LEASE_MS_MAX).exactOptional(),
        "Duration of the new lease. Default: the topic's `leaseMs`.",
      ],
    }),
    replies: {
      200: object({
        resumed: [anyBoolean, 'Whether the worker holds the job again.'],
        token: [anyString.exactOptional(), 'The new lease token, if the job was resumed.'],
      }),
    },
    errors: ['unknown-topic', 'member-outdated', 'restoring'],
    examples: [
      {
        params: { topic: 'invoices' },
        body: { token: DOCUMENT_TOKEN },
        answer: { resumed: true, token: RESUMED_TOKEN },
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
      "The steps are kept for as long as the job. A step that is recorded again after a redrive with `fromStep` keeps its place in the list. A client token can read the results of the job's children, but needs the `read` scope on any other topic that a child was moved to. Steps can finish between two pages, so use the `lastOrder`, `revision` and `history` of the first page.",
    access: 'read',
    answeredBy: 'any-node',
    parameters: [
      'afterOrder',
      'afterRevision',
      'maxResultBytes',
      'pageCursor',
      'consistency',
      'minIndex',
      'timeoutMs',
    ],
    body: undefined,
    replies: {
      200: object({
        steps: z.array(jobStepSchema),
        lastOrder,
        revision: [integer, REVISION],
        history: [anyString, HISTORY],
        generation: [
          integer.exactOptional(),
          'Number of redrives with `fromStep` that the job has had. Omitted if it is 0.',
        ],
        deadLetterTopic: [
          anyString.exactOptional(),
          "The job's current topic, if that is a dead-letter topic whose handler has its own step names.",
        ],
        unreadSignals: [
          z.array(object({ name: anyString, count: integer })).exactOptional(),
          'The queues with appended signals that no wait has taken yet. Omitted if there are none.',
        ],
        nextCursor,
      }),
    },
    errors: ['unknown-topic', 'unknown-message', 'not-committed-in-time'],
    examples: [
      {
        params,
        answer: {
          steps: [{ ...total, result: { cents: 1250 } }, approved],
          lastOrder: 1,
          revision: 2,
          history,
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
      'A signal that arrives before the job waits for it is kept, even by a dead letter. The first valid signal of a name wins, so you can safely repeat the request. Up to four later payloads are kept as spares, in case the worker finds the first one invalid. A completed job confirms only a repetition of the payload that won. A client token needs the `publish` scope on the topic that holds the job now. A name that starts with `rrmq:run-now:` is reserved, and also needs the `control` scope.\n\nWith `append`, every signal is queued, and each wait with that `queue` takes one. Send a `dedupId` or an `Idempotency-Key` to make such a request safe to repeat. Once a wait has timed out, the queue refuses signals until the job waits again. A job that has finished or failed for good refuses them too, and so does a job with too little output or too few steps left for an answer.',
    access: 'publish',
    answeredBy: 'leader',
    parameters: ['idempotencyKey', 'timeoutMs'],
    body: strictObject({
      name: [stepName, `Signal name of at most ${STEP_NAME_BYTES_MAX} bytes.`],
      payload: [
        z.unknown().exactOptional(),
        `JSON value of at most ${RESULT_BYTES_MAX} bytes. Default: \`null\`.`,
      ],
      append: [
        flag,
        `Whether to add the signal to the queue of its name, which can have at most ${SIGNAL_QUEUE_NAME_BYTES_MAX} bytes. Default: \`false\`.`,
      ],
      dedupId: [
        shortText(KEY_BYTES_MAX).exactOptional(),
        'Identifies an appended signal within its queue. A later signal with the same ID is a duplicate.',
      ],
    })
      .refine(({ append, dedupId }) => append === true || dedupId === undefined, {
        path: ['dedupId'],
        error: 'requires append',
      })
      .refine(({ append, name }) => append !== true || queueName.safeParse(name).success, {
        path: ['name'],
        error: `must have at most ${SIGNAL_QUEUE_NAME_BYTES_MAX} bytes with append`,
      }),
    replies: {
      200: object({
        duplicate: [
          anyBoolean,
          'Whether the job already had this signal. Without `append`, the payload is then used only if the earlier ones are invalid.',
        ],
      }),
    },
    errors: [
      'unknown-topic',
      'unknown-message',
      'signal-too-late',
      'step-conflict',
      'too-many-steps',
      'member-outdated',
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
