import type { V1Endpoint } from '../http/endpoint.ts';
import { anyString, object, strictObject } from '../schemas/fields.ts';
import { checkMessage, requestFields, targetTopicField } from './publishing.ts';
import { INVOICE, progressBodySchema, settlingEndpoints, singleToken } from './settling.ts';

/** `POST /v1/topics/{topic}/messages/{id}/replay` */
const replayBodySchema = strictObject({
  to: [targetTopicField[0].exactOptional(), 'Topic to publish to. Default: the same topic.'],
});

const { body, bodyBase64, contentType, priority } = requestFields('change');

/** `POST /v1/topics/{topic}/update` */
const updateJobBodySchema = strictObject({
  token: [singleToken, 'Lease token of the job.'],
  body: [
    body[0],
    'New message body. To change the body, a client token also needs the `publish` scope.',
  ],
  bodyBase64,
  contentType,
  priority: [priority[0], 'New priority.'],
}).superRefine((update, context) => {
  if (['body', 'bodyBase64', 'contentType'].some((name) => name in update))
    checkMessage(update, context);
  else if (update.priority === undefined)
    context.addIssue({ code: 'custom', message: 'must contain body, bodyBase64 or priority' });
});

/** Endpoints that change a running job or report its progress, and run a completed job again. */
export const jobEndpoints = {
  progress: {
    ...settlingEndpoints.nack,
    path: '/v1/topics/:topic/progress',
    title: 'Report progress',
    summary: 'Stores the progress of leased messages without extending their leases.',
    notes: 'Shorthand for [Settle](#settle) with only `progress`.',
    body: progressBodySchema,
    errors: [...settlingEndpoints.nack.errors, 'member-outdated'],
    examples: [
      {
        params: { topic: 'invoices' },
        body: { tokens: [INVOICE], progress: { pages: 3 } },
        answer: { settled: [{ token: INVOICE, ok: true }] },
      },
    ],
  },
  updateJob: {
    method: 'POST',
    path: '/v1/topics/:topic/update',
    title: 'Update a running job',
    summary: 'Changes the body or the priority of a leased message for its later attempts.',
    notes:
      'The change is stored immediately, so it survives a crash of the worker. The lease is neither extended nor ended, and you can safely repeat the request. To change a message that is not leased, use [Update a message](#update-a-message).',
    access: 'receive',
    answeredBy: 'leader',
    safeToRepeat: true,
    parameters: ['timeoutMs'],
    body: updateJobBodySchema,
    keepsBody: true,
    replies: { 200: object({}) },
    errors: [
      'unknown-topic',
      'lease-lost',
      'cancelled',
      'message-too-large',
      'topic-full',
      'member-outdated',
      'restoring',
      'disk-full',
    ],
    examples: [
      {
        params: { topic: 'invoices' },
        body: { token: INVOICE, body: { order: 4711 }, priority: 4 },
        answer: {},
      },
    ],
  },
  replayMessage: {
    method: 'POST',
    path: '/v1/topics/:topic/messages/:id/replay',
    title: 'Replay a message',
    summary: 'Publishes a copy of a completed message under a new ID.',
    notes:
      'The completed message is kept. The copy has no `dedupId` and no recorded steps, and is not sent to subscribers. The copy of a flow step can read the results of its dependencies for as long as the flow is kept, but does not affect the flow. With `to`, a client token also needs the `receive` scope on this topic and the `publish` scope on the target.',
    access: 'control',
    answeredBy: 'leader',
    parameters: ['idempotencyKey', 'timeoutMs'],
    body: replayBodySchema,
    replies: { 200: object({ id: [anyString, 'ID of the copy.'] }) },
    errors: [
      'unknown-topic',
      'unknown-message',
      'unknown-target',
      'not-completed',
      'paused',
      'member-outdated',
      'message-too-large',
      'topic-full',
      'disk-full',
    ],
    examples: [{ params: { topic: 'invoices', id: '3-1' }, body: {}, answer: { id: '3-2' } }],
  },
} as const satisfies Record<string, V1Endpoint>;
