// The endpoints for the children of a `calls` step.
import * as z from 'zod';
import type { V1Endpoint } from '../http/endpoint.ts';
import { anyString, integer, nextCursor, object, strictObject } from '../schemas/fields.ts';
import { CHILD_RESULTS_BYTES_MAX, MESSAGES_PER_CALL_MAX } from '../schemas/limits.ts';
import { listedFailureField } from './failure-details.ts';
import { stepState } from './flows.ts';
import { resultDetailFields } from './result-fields.ts';
import { singleToken } from './settling.ts';
import { childPageFields, onlyTrue } from './step-bodies.ts';
import { RESUMED_TOKEN } from './steps.ts';

const childSchema = object({
  index: [integer, 'Position of the child in its step, starting at 0.'],
  topic: [anyString, 'Topic that holds the child now.'],
  id: [anyString, 'ID of the child.'],
  state: stepState,
  currentState: [
    stepState[0].exactOptional(),
    'Present if a step with `settle` has reported the child as dead, and the child has been redriven or removed since.',
  ],
  result: [z.unknown().exactOptional(), 'Result of a completed child, if it has one.'],
  ...resultDetailFields,
  resultDropped: [
    onlyTrue,
    `Present if the child has completed, but the results of its step would have exceeded ${CHILD_RESULTS_BYTES_MAX} bytes. It then counts as failed.`,
  ],
  reason: [anyString.exactOptional(), 'Why the child failed.'],
  failure: listedFailureField,
});

export const childEndpoints = {
  addChildren: {
    method: 'POST',
    path: '/v1/topics/:topic/steps/children',
    title: 'Publish children',
    summary: 'Publishes the next children of a `calls` step of a leased job.',
    notes:
      'First [record the step](#record-steps), and then send its children in order until `published` equals its `total`. Children that have been published are skipped, so you can safely repeat the request, also in a later delivery of the job. Nothing is published if `from` exceeds `published`. If the topic has room for only some of the children, the request publishes those.\n\nThe step has no outcome until all of its children are published. Until then, the job can wait for the step only while a published child is unfinished, and is woken when the last one finishes.',
    access: 'receive',
    answeredBy: 'leader',
    safeToRepeat: true,
    parameters: ['worker', 'timeoutMs'],
    body: strictObject({
      token: [singleToken, 'Lease token of the job.'],
      ...childPageFields,
    }),
    keepsBody: true,
    replies: {
      200: object({ published: [integer, "Number of the step's children that are published."] }),
    },
    errors: [
      'unknown-topic',
      'unknown-target',
      'lease-lost',
      'cancelled',
      'step-conflict',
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
          token: RESUMED_TOKEN,
          name: 'pages',
          topic: 'invoices',
          from: 0,
          messages: [{ body: { page: 1 } }, { body: { page: 2 } }],
        },
        answer: { published: 2 },
      },
    ],
  },
  listChildren: {
    method: 'GET',
    path: '/v1/topics/:topic/messages/:id/children',
    title: 'List the children of a step',
    summary: 'Returns the published children of a `calls` step with their results, in order.',
    notes: `A page has up to ${MESSAGES_PER_CALL_MAX} children, and ends after about 4 MiB. The cursor is the index of the first child, so you can request several pages at once. Once a step with \`settle\` has its outcome, a later redrive or purge of a dead child changes only its \`currentState\`. The scopes are the same as for the [list of steps](#list-the-steps-of-a-job).`,
    access: 'read',
    answeredBy: 'any-node',
    parameters: [
      'stepName',
      'onlyFailed',
      'withDigests',
      'pageCursor',
      'consistency',
      'minIndex',
      'timeoutMs',
    ],
    body: undefined,
    replies: {
      200: object({
        children: z.array(childSchema),
        digests: [
          anyString.exactOptional(),
          'With `digests=true`, the digests that the worker has recorded for all children, including the unpublished ones.',
        ],
        nextCursor,
      }),
    },
    errors: ['unknown-topic', 'unknown-message', 'unknown-step', 'not-committed-in-time'],
    examples: [
      {
        params: { topic: 'invoices', id: 'dedup:order-4713' },
        query: 'step=pages',
        answer: {
          children: [
            { index: 0, topic: 'invoices', id: '3-6', state: 'ready' },
            { index: 1, topic: 'invoices', id: '3-7', state: 'ready' },
          ],
          nextCursor: null,
        },
      },
    ],
  },
} as const satisfies Record<string, V1Endpoint>;
