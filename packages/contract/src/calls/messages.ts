import * as z from 'zod';
import type { V1Endpoint } from '../http/endpoint.ts';
import { FILTER_PARAMETERS, idempotencyKeySchema } from '../http/parameters.ts';
import { costField } from '../messages/costs.ts';
import { MESSAGE_OPTIONS } from '../messages/message-options.ts';
import { responseRetryFields } from '../messages/retries.ts';
import { typedAttributesField } from '../messages/typed-attributes.ts';
import { callChildrenField, childCountsSchema } from '../schemas/child-counts.ts';
import {
  allMessageStates,
  anyBoolean,
  anyString,
  attributesSchema,
  integer,
  nextCursor,
  object,
  strictObject,
  timeSchema,
  wholeNumber,
} from '../schemas/fields.ts';
import { JOBS_PER_BATCH_MAX, MESSAGES_PER_CALL_MAX } from '../schemas/limits.ts';
import { answeredField, includeAnsweredField } from './answered-jobs.ts';
import { cascadeFields } from './cascades.ts';
import { failureFields, failureSchema } from './failure-details.ts';
import { checkMessage, requestFields } from './publishing.ts';
import { resultDetailFields } from './result-fields.ts';
import { forgottenStepsField, fromStepField } from './step-bodies.ts';

const deathReason = z.enum(['failures', 'rejected', 'expired', 'overflow']);

export const crashesField = [
  integer.exactOptional(),
  'Number of expired leases that counted toward `maxCrashes` instead of `failures`. With a limit of 3 or more, the job may only have been prefetched when the first one expired. Omitted if it is 0.',
] as const;

/** Fields shared by peeked and delivered messages. */
export const messageFields = {
  id: [
    anyString,
    'ID that the job was published with. It stays the same through redrives and moves, and is never reused.',
  ],
  originalId: [
    anyString.exactOptional(),
    'Equals `id`. Present if the job has been redriven or moved.',
  ],
  redrives: [
    integer.exactOptional(),
    'Number of times that the job has been redriven or moved, except by `deadLetterTo`. Omitted if it is 0.',
  ],
  originalPublishedAt: [
    timeSchema.exactOptional(),
    'Time at which the job was first published, if it has been redriven or moved since.',
  ],
  sequence: [
    integer,
    "Position in the topic's publish order, starting at 1. A redrive or a move changes it.",
  ],
  body: [z.unknown().exactOptional(), 'Message body, if `contentType` is `application/json`.'],
  bodyBase64: [
    anyString.exactOptional(),
    'Base64-encoded message body, if `contentType` is not `application/json`.',
  ],
  contentType: [anyString, 'Media type of the body.'],
  key: [
    anyString.exactOptional(),
    'Ordering key. By default, messages with the same key are delivered one at a time, in order.',
  ],
  priority: [integer, 'Messages with a higher priority are delivered first.'],
  attributes: [attributesSchema, 'Name-value metadata set by the producer.'],
  typedAttributes: typedAttributesField,
  publishedAt: [timeSchema, 'Time the message was published.'],
  expiresAt: [timeSchema.exactOptional(), "Time the message's TTL expires."],
  dedupId: [anyString.exactOptional(), 'Deduplication ID set by the producer.'],
  dedupUntil: [
    z.enum(MESSAGE_OPTIONS.dedupUntil.schema.options).exactOptional(),
    'When the `dedupId` becomes free again, if the producer set that.',
  ],
  ...responseRetryFields,
  cost: costField,
  flow: [
    object({
      id: anyString,
      step: anyString,
      index: integer.exactOptional(),
      replay: z.literal(true).exactOptional(),
    }).exactOptional(),
    'The flow ID and the step name, if the message is a step of a flow. A child of a `calls` step also has its `index`. With `replay`, the message is a replay of that step, and does not affect the flow.',
  ],
  origin: [
    object({
      topic: [anyString, 'Topic that the message came from last.'],
      id: [anyString, 'ID of the job or, for a copy, of its original.'],
      publishedAt: [timeSchema, 'Time the message was first published.'],
      deliveries: [integer, 'Number of deliveries in all earlier topics.'],
      firstDeliveredAt: [timeSchema.exactOptional(), 'Time of the first of those deliveries.'],
      reason: [
        anyString,
        'Reason for the last failure. If the consumer gave none, the cause of death.',
      ],
      failure: [
        failureSchema.exactOptional(),
        'The `reason`, split into a message and a stack trace. An export omits this field.',
      ],
      copy: [
        z.literal(true).exactOptional(),
        'Present if the message is a copy that `copyDeadTo` made of a dead letter.',
      ],
      death: [deathReason.exactOptional(), 'Why the original of a copy became a dead letter.'],
      dedupId: [anyString.exactOptional(), 'Deduplication ID of the original of a copy.'],
    }).exactOptional(),
    "Present if another topic's `deadLetterTo` moved the message here, or its `copyDeadTo` copied the message.",
  ],
} as const;

/** A stored message with its current state and failure history. */
export const peekedSchema = object({
  ...messageFields,
  state: [z.enum(allMessageStates), 'Current state of the message.'],
  retrying: [
    z.literal(true).exactOptional(),
    'Present if the message is `delayed` and has failed before, so that it waits for a retry.',
  ],
  cursor: [
    anyString.exactOptional(),
    'Present in a list that was requested with `order`. Pass it as `cursor` to continue after this message.',
  ],
  topic: [
    anyString.exactOptional(),
    'Topic that holds the job now, if it differs from the topic in the request.',
  ],
  parkedFrom: [
    anyString.exactOptional(),
    'Returned by a search with `includeParked` for a job that it counts as dead. Topic that the job failed in, and whose redrive returns it.',
  ],
  removed: [
    z.literal(true).exactOptional(),
    'Present if the response has only the outcome of the job, without its body.',
  ],
  ownFlow: [
    anyString.exactOptional(),
    "ID of the flow that holds the job's durable steps and output, if it has any.",
  ],
  children: [
    childCountsSchema.exactOptional(),
    'Counts the children of all `call` and `calls` steps of the job. Present once the job has recorded such a step.',
  ],
  output: [
    object({
      bytes: [integer, 'Size that counts toward the limit.'],
      truncated: [z.literal(true).exactOptional(), 'Present if values were dropped.'],
    }).exactOptional(),
    'Present if the job has [output](#read-the-output-of-a-job).',
  ],
  deliveries: [integer, 'Number of times the message has been delivered.'],
  failures: [integer, 'Number of failed attempts so far.'],
  crashes: crashesField,
  history: [
    z.array(
      object({
        at: timeSchema,
        kind: z.enum(['nack', 'lease-expired', 'rejected']),
        /** The reason given by the consumer, or an empty string. The failure that a job died of always has a reason. */
        reason: anyString,
        message: [anyString.exactOptional(), failureFields.message[1]],
        stack: failureFields.stack,
      }),
    ),
    'Most recent failures, oldest first. Each `reason` is also split into `message` and `stack`, except in an export.',
  ],
  failure: [
    failureSchema.exactOptional(),
    'Why the job is dead, split into a message and a stack trace. An export omits this field.',
  ],
  firstDeliveredAt: [
    timeSchema.exactOptional(),
    'Time of the first delivery, once it has been extended or has ended without an ack. Only topics with settings such as `retention`, `lateAcks` or `deadLetterTo` record it.',
  ],
  until: [timeSchema.exactOptional(), 'Time the current lease or delay ends.'],
  death: [
    object({
      at: timeSchema,
      reason: deathReason,
    }).exactOptional(),
    'When and why the message became a dead letter. The reason `failures` includes reaching `maxCrashes`.',
  ],
  waitingFor: [
    integer.exactOptional(),
    'Number of unfinished dependencies or durable steps of a waiting message.',
  ],
  waitsFor: [
    z
      .array(
        object({
          name: [anyString, 'Name of the step or the signal.'],
          kind: [
            z.enum(['run', 'call', 'calls', 'signal', 'sleep', 'dependency']),
            'A `run` waits for its retry, a `call` for a child, a `calls` for many children, and a `dependency` for an earlier step of the flow.',
          ],
          description: [z.unknown().exactOptional(), 'What the wait for a signal asks for.'],
          children: callChildrenField,
          until: [timeSchema.exactOptional(), 'Time the backoff, the sleep or the timeout ends.'],
          error: [
            anyString.exactOptional(),
            'Last error of the step, or the reason why the last signal was invalid.',
          ],
        }),
      )
      .exactOptional(),
    'Up to 20 of the open steps of a waiting job, from among its first and last 100 steps. An export omits this field.',
  ],
  progress: [z.unknown().exactOptional(), 'Latest progress that a consumer reported.'],
  startedAt: [
    timeSchema.exactOptional(),
    'Time the latest attempt started. For a message that has not completed, this is when the worker received it. A node keeps that time in memory for recent attempts, so it can be missing or too late after a restart.',
  ],
  completedAt: [timeSchema.exactOptional(), 'Time the message was acked.'],
  runMs: [
    integer.exactOptional(),
    'Total time of all runs of a completed job that was durable or redelivered, without its waits. A node keeps it in memory for recent jobs, so it can be missing. The run time of any other job is the time from `startedAt` to `completedAt`.',
  ],
  worker: [
    anyString.exactOptional(),
    'Name of the worker that acked the message or that holds its lease. Only the leader knows who holds a lease, so use `consistency=leader`.',
  ],
  result: [z.unknown().exactOptional(), 'Result that the message was acked with.'],
  ...resultDetailFields,
  resultBytes: [
    integer.exactOptional(),
    'Size of the result. Replaces `result` if the result is longer than the requested `preview`.',
  ],
  resultPreview: [anyString.exactOptional(), 'Start of the JSON text of such a result.'],
  sizeBytes: [integer.exactOptional(), 'Size of the body. Present when `preview` is requested.'],
  preview: [anyString.exactOptional(), 'Start of the body, if the body is UTF-8 text.'],
});

export type PeekedBody = z.infer<typeof peekedSchema>;

/** `GET /v1/topics/{topic}/messages`: one page of messages. */
export const messagePageSchema = object({
  messages: [z.array(peekedSchema), 'Messages in the requested `order`.'],
  /** A page can be short or empty even if more pages follow. */
  nextCursor,
});

export const messageIdsSchema = z
  .array(z.string('must be a message ID'), 'must be an array of message IDs')
  .min(1, 'must not be empty')
  .max(MESSAGES_PER_CALL_MAX, `must have at most ${MESSAGES_PER_CALL_MAX} IDs`);

/** `POST /v1/topics/{topic}/dead/redrive`: selects dead letters by ID, or the oldest ones up to `max`. */
export const redriveBodySchema = strictObject({
  ids: [
    messageIdsSchema.exactOptional(),
    'IDs or `dedup:` references of the dead letters to redrive. Default: all dead letters, oldest first, for which a client token needs the `manage` scope instead of `control`.',
  ],
  max: [wholeNumber(1).exactOptional(), 'Maximum number of dead letters to redrive.'],
  to: [
    z.string('must be a topic name').min(1, 'must not be empty').exactOptional(),
    'Topic to publish the messages to. Default: the same topic. A client token also needs the `receive` scope on this topic and the `publish` scope on the target.',
  ],
  ratePerSecond: [
    wholeNumber(1).exactOptional(),
    'Maximum number of messages to redrive per second.',
  ],
  fromStep: fromStepField,
  includeAnswered: includeAnsweredField,
}).superRefine(({ ids, max, ratePerSecond, fromStep }, context) => {
  if (ids === undefined && fromStep !== undefined)
    context.addIssue({ code: 'custom', path: ['fromStep'], message: 'requires ids' });
  if (ids === undefined) return;
  const message = 'cannot be combined with ids';
  if (max !== undefined) context.addIssue({ code: 'custom', path: ['max'], message });
  if (ratePerSecond === undefined) return;
  context.addIssue({ code: 'custom', path: ['ratePerSecond'], message });
});

/** The progress of a redrive. */
const redrivenFields = {
  /**
   * The number of messages that this request moved. In the response to a cancellation, it is the number that the
   * canceled redrive moved. A redrive by `ids` stops when the target topic is full or 4 MiB have been moved.
   */
  moved: [integer, 'Number of messages republished so far.'],
  /** For a canceled redrive, this is the number of messages that the redrive left in the dead-letter queue. */
  remaining: [integer, 'Number of messages not yet moved.'],
} as const;

export const redrivenSchema = object(redrivenFields);

const redriveStartedSchema = object({
  ...redrivenFields,
  ...cascadeFields,
  answered: answeredField,
  forgottenSteps: forgottenStepsField,
  parkedCursor: [
    anyString.exactOptional(),
    'Set if a dead-letter topic may hold failed jobs of this topic, which this endpoint does not move. To move them, pass this as the `cursor` of a bulk redrive.',
  ],
});

export const exampleMessage = {
  id: '1-1',
  sequence: 1,
  contentType: 'application/json',
  key: 'customer-7',
  priority: 4,
  attributes: {},
  publishedAt: '2026-12-18T04:57:11.900Z',
  expiresAt: '2026-12-19T04:57:11.900Z',
};

const { body, bodyBase64, contentType, priority, delayMs, deliverAt, ttlMs, attributes } =
  requestFields('change');

/** `PATCH /v1/topics/{topic}/messages/{id}` */
const patchMessageBodySchema = strictObject({
  body: [
    body[0],
    'New message body. To change the body or the attributes, a client token also needs the `publish` scope.',
  ],
  bodyBase64,
  contentType,
  priority: [priority[0], 'Messages with a higher priority are delivered first.'],
  delayMs: [
    delayMs[0],
    'New delay, counted from now. A value of 0 makes the message ready immediately.',
  ],
  deliverAt,
  ttlMs: [
    ttlMs[0].unwrap().nullable().exactOptional(),
    'New time to live, counted from now. `null` means the message never expires.',
  ],
  attributes: [attributes[0], 'Replaces all attributes of the message.'],
}).superRefine((patch, context) => {
  const hasContent = ['body', 'bodyBase64', 'contentType'].some((name) => name in patch);
  checkMessage(hasContent ? patch : { ...patch, bodyBase64: '' }, context);
  if (Object.keys(patch).length > 0) return;
  context.addIssue({ code: 'custom', message: 'must contain at least one field to change' });
});

const cancelItemSchema = strictObject({
  id: [anyString.regex(/^\d{1,15}-\d{1,15}$/, 'must be a message ID'), 'ID of the message.'],
  idempotencyKey: [idempotencyKeySchema, 'The `Idempotency-Key` of the request for this message.'],
});

/** `POST /v1/topics/{topic}/cancellations` */
const cancelBatchSchema = strictObject({
  jobs: [
    z
      .array(cancelItemSchema, 'must be an array')
      .min(1, 'must not be empty')
      .max(JOBS_PER_BATCH_MAX, `must have at most ${JOBS_PER_BATCH_MAX} items`),
    'The messages to cancel.',
  ],
});

/** Endpoints that inspect, update and cancel messages, and redrive dead letters. */
export const messageEndpoints = {
  peekMessages: {
    method: 'GET',
    path: '/v1/topics/:topic/messages',
    title: 'List messages',
    summary: 'Lists or searches messages without leasing or changing them.',
    notes:
      'Use `state=dead` to list the dead-letter queue, and `state=completed` to list the history of a topic that has `retention`. A page can be short or even empty, so keep paging until `nextCursor` is `null`. Each request scans the topic for at most half a second. The keys of ready and completed messages are indexed. `since` and `until` shorten the scan, except that `since` does not shorten a scan of dead letters.',
    access: 'read',
    answeredBy: 'any-node',
    parameters: [
      'state',
      ...FILTER_PARAMETERS,
      'order',
      'preview',
      'limit',
      'cursor',
      'consistency',
      'minIndex',
      'timeoutMs',
    ],
    body: undefined,
    replies: { 200: messagePageSchema },
    errors: ['unknown-topic', 'overloaded', 'not-committed-in-time'],
    examples: [
      {
        query: 'state=ready&limit=1',
        answer: {
          messages: [
            {
              ...exampleMessage,
              state: 'ready',
              deliveries: 0,
              failures: 0,
              history: [],
              body: { item: 'tea', count: 2 },
            },
          ],
          nextCursor: '1',
        },
      },
    ],
  },
  getMessage: {
    method: 'GET',
    path: '/v1/topics/:topic/messages/:id',
    title: 'Get a message',
    summary: 'Returns a message in any state without leasing or changing it.',
    notes:
      'The request follows the job through redrives and moves. A job that has failed into a dead-letter topic is reported as `dead`. A client token needs the `read` scope on the topic that holds the job now, except to wait for such a failure.\n\nWith `waitMs`, the request waits until the message is `completed` or `dead`. If the time runs out first, the response shows the current state. Waiting requires a topic with `retention`. It also returns the outcome of a job that retention, expiry or eviction removed within the last minute. It fails with `unknown-message` if the job is cancelled or purged.',
    access: 'read',
    answeredBy: 'any-node',
    parameters: ['waitMs', 'consistency', 'minIndex', 'timeoutMs'],
    body: undefined,
    replies: { 200: peekedSchema },
    errors: [
      'unknown-topic',
      'unknown-message',
      'no-retention',
      'overloaded',
      'not-committed-in-time',
    ],
    examples: [
      {
        params: { id: '1-4' },
        answer: {
          id: '1-4',
          sequence: 4,
          contentType: 'text/plain',
          priority: 4,
          attributes: {},
          publishedAt: '2026-12-18T04:57:12.066Z',
          expiresAt: '2026-12-19T04:57:12.066Z',
          state: 'delayed',
          deliveries: 0,
          failures: 0,
          history: [],
          until: '2026-12-18T05:57:12.066Z',
          bodyBase64: 'Y2FsbCB0aGUgc2hvcA==',
        },
      },
      {
        title: 'Wait for the result of a job:',
        params: { topic: 'invoices', id: '3-1' },
        query: 'waitMs=20000',
        answer: {
          id: '3-1',
          sequence: 1,
          contentType: 'application/json',
          priority: 4,
          attributes: {},
          publishedAt: '2026-12-18T04:57:12.402Z',
          state: 'completed',
          deliveries: 1,
          failures: 0,
          history: [],
          startedAt: '2026-12-18T04:57:12.417Z',
          completedAt: '2026-12-18T04:57:12.460Z',
          progress: { pages: 3 },
          result: { url: '/invoices/4711.pdf' },
          body: { order: 4711 },
        },
      },
    ],
  },
  patchMessage: {
    method: 'PATCH',
    path: '/v1/topics/:topic/messages/:id',
    title: 'Update a message',
    summary: 'Updates a message that is ready, delayed or waiting.',
    notes:
      'Omitted fields are unchanged. The message keeps its ID, key, history and position in the topic, and copies in other topics are not affected. Updating a leased message or a dead letter fails with `not-waiting`.\n\n`delayMs` and `ttlMs` count from the time of the request, so repeating the request postpones the message again. Send an `Idempotency-Key` to retry safely.',
    access: 'control',
    answeredBy: 'leader',
    parameters: ['idempotencyKey', 'timeoutMs'],
    body: patchMessageBodySchema,
    keepsBody: true,
    replies: { 200: object({ id: [anyString, 'ID of the message.'] }) },
    errors: [
      'unknown-topic',
      'unknown-message',
      'not-waiting',
      'message-too-large',
      'topic-full',
      'member-outdated',
      'disk-full',
    ],
    examples: [
      { params: { id: '1-4' }, body: { delayMs: 7200000, priority: 9 }, answer: { id: '1-4' } },
    ],
  },
  cancelMessage: {
    method: 'DELETE',
    path: '/v1/topics/:topic/messages/:id',
    title: 'Cancel a message',
    summary: 'Deletes a message in any state except `completed`.',
    notes:
      'If the message is leased, the consumer gets the code `cancelled` when trying to settle the message or extend the lease. The message is counted as `purged` in the topic statistics. To cancel all messages with a given key, use the [bulk endpoint](#delete-reject-or-redrive-messages-in-bulk) with `"in":"key"`.',
    access: 'control',
    answeredBy: 'leader',
    parameters: ['dryRun', 'freeDedupId', 'idempotencyKey', 'timeoutMs'],
    body: undefined,
    replies: { 200: object({ id: [anyString, 'ID of the deleted message.'], ...cascadeFields }) },
    errors: ['unknown-topic', 'unknown-message', 'member-outdated'],
    examples: [{ params: { id: '1-4' }, answer: { id: '1-4' } }],
  },
  cancelBatch: {
    method: 'POST',
    path: '/v1/topics/:topic/cancellations',
    title: 'Cancel several messages',
    summary: 'Combines several requests to [cancel a message](#cancel-a-message) into one.',
    notes:
      'The request skips each message that it cannot cancel, and every message of a topic with steps. Cancel a skipped message alone, with the same idempotency key and no query, to get its result or error. You can safely repeat the request.',
    access: 'control',
    answeredBy: 'leader',
    safeToRepeat: true,
    parameters: ['timeoutMs'],
    body: cancelBatchSchema,
    replies: {
      200: object({
        cancelled: [z.array(anyBoolean), 'Whether each message was cancelled, in request order.'],
      }),
    },
    errors: ['unknown-topic'],
    examples: [
      {
        body: { jobs: [{ id: '1-4', idempotencyKey: 'cancel-1' }] },
        answer: { cancelled: [false] },
      },
    ],
  },
  redrive: {
    method: 'POST',
    path: '/v1/topics/:topic/dead/redrive',
    title: 'Redrive dead letters',
    summary: 'Republishes messages from the dead-letter queue.',
    notes:
      'The messages go to the end of the topic, and keep their IDs. A large redrive continues in the background, and the `redrive` field of the topic shows the progress of the redrive. A flow step is skipped while one of its dependencies has not completed. To redrive by time, reason, key or attribute, use the [bulk endpoint](#delete-reject-or-redrive-messages-in-bulk).\n\nIn a dry run, `moved` counts the messages that the whole redrive would move, and `remaining` counts those that would wait because the target is paused or full. A dry run examines dead letters for up to two seconds, and assumes that the rest are neither blocked nor too large.',
    access: 'control',
    answeredBy: 'leader',
    parameters: ['dryRun', 'idempotencyKey', 'timeoutMs'],
    body: redriveBodySchema,
    replies: { 200: redriveStartedSchema },
    errors: [
      'unknown-topic',
      'unknown-target',
      'unknown-step',
      'member-outdated',
      'in-progress',
      'not-committed-in-time',
      'disk-full',
    ],
    examples: [{ body: { max: 100 }, answer: { moved: 1, remaining: 0 } }],
  },
  cancelRedrive: {
    method: 'DELETE',
    path: '/v1/topics/:topic/dead/redrive',
    title: 'Cancel a redrive',
    summary: 'Stops the running redrive.',
    notes: 'Messages that were already moved are not moved back.',
    access: 'manage',
    answeredBy: 'leader',
    parameters: ['idempotencyKey', 'timeoutMs'],
    body: undefined,
    replies: { 200: redrivenSchema },
    errors: ['unknown-topic', 'no-redrive', 'overloaded', 'not-committed-in-time'],
    examples: [{ answer: { moved: 0, remaining: 1 } }],
  },
} as const satisfies Record<string, V1Endpoint>;
