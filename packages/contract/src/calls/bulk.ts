import * as z from 'zod';
import type { V1Endpoint } from '../endpoint.ts';
import { anyString, integer, object, oneOf, shortText, strictObject } from '../fields.ts';
import { REASON_BYTES_MAX } from '../limits.ts';
import { v1Parameters } from '../parameters.ts';
import { messageIdsSchema } from './messages.ts';

const { state, search, searchIn } = v1Parameters;

/** `POST /v1/topics/{topic}/bulk` */
const bulkBodySchema = strictObject({
  action: [
    oneOf(['delete', 'reject', 'redrive', 'replay']),
    '`delete` discards messages, `reject` moves them to the dead-letter queue, `redrive` republishes dead letters, and `replay` publishes copies of completed messages.',
  ],
  state: [
    state.schema,
    'Select only messages in this state. The state is checked again when each message is changed.',
  ],
  ids: [messageIdsSchema.exactOptional(), 'Select only messages with these IDs.'],
  search: [search.schema.exactOptional(), 'Select only messages that contain this text.'],
  in: [searchIn.schema.exactOptional(), searchIn.summary],
  to: [
    z.string('must be a topic name').min(1, 'must not be empty').exactOptional(),
    'Target topic for `redrive` and `replay`. Default: the same topic. A client token also needs the `receive` scope on this topic and the `publish` scope on the target.',
  ],
  reason: [
    shortText(REASON_BYTES_MAX).exactOptional(),
    'For the `reject` action, the reason to record in the history of each message.',
  ],
  freeDedupId: [
    z.boolean('must be true or false').exactOptional(),
    'For the `delete` action, whether the `dedupId` of each message can be published again immediately.',
  ],
  cursor: [
    anyString
      .regex(/^\d{1,15}-\d{1,15}-\d{1,15}$/, 'must be the nextCursor of a previous step')
      .exactOptional(),
    'The `nextCursor` of the previous step, or the `firstCursor` of a dry run.',
  ],
}).superRefine((body, context) => {
  const addIssue = (field: string, message: string) =>
    context.addIssue({ code: 'custom', path: [field], message });
  const { action } = body;
  if (action === 'redrive' && body.state !== 'dead')
    addIssue('state', 'must be dead when the action is redrive');
  if (action === 'replay' && body.state !== 'completed')
    addIssue('state', 'must be completed when the action is replay');
  if (action === 'reject' && (body.state === 'dead' || body.state === 'completed'))
    addIssue('state', `cannot be ${body.state} when the action is reject`);
  if (action !== 'redrive' && action !== 'replay' && body.to !== undefined)
    addIssue('to', 'can only be used with the redrive or replay action');
  if (action !== 'delete' && body.freeDedupId !== undefined)
    addIssue('freeDedupId', 'can only be used with the delete action');
  if (action !== 'reject' && body.reason !== undefined)
    addIssue('reason', 'can only be used with the reject action');
  if (body.in !== undefined && body.search === undefined)
    addIssue('in', 'can only be used with search');
});

export type BulkBody = z.infer<typeof bulkBodySchema>;

const bulkStepSchema = object({
  matched: [integer, 'Number of messages selected in this step.'],
  changed: [
    integer,
    'Number of selected messages that were changed. A message is skipped if its state changed in the meantime or the target topic could not accept the message.',
  ],
  progress: [z.number(), 'Fraction of the topic scanned so far, from 0 to 1.'],
  nextCursor: [
    anyString.nullable(),
    'Pass this as `cursor` to run the next step. `null` after the last step.',
  ],
  firstCursor: [
    anyString.exactOptional(),
    'Returned by a dry run. Pass this as `cursor` in the first real step to leave out messages that were published after the dry run started.',
  ],
});

export type BulkStep = z.infer<typeof bulkStepSchema>;

/** Endpoints that operate on all messages matching a search. */
export const bulkEndpoints = {
  exportMessages: {
    method: 'GET',
    path: '/v1/topics/:topic/export',
    title: 'Export messages',
    summary: 'Streams all matching messages as JSON Lines without leasing or changing them.',
    notes:
      'Each line is a message in the format described under [Get a message](#get-a-message). If a JSON body has line breaks or surrounding whitespace, `body` omits them, and the additional field `bodyText` holds the exact body as a string. Messages published after the export starts are not included. If an error occurs partway through, the node aborts the connection, so a response that ends normally is complete.',
    access: 'receive',
    answeredBy: 'any-node',
    parameters: ['state', 'search', 'searchIn', 'timeoutMs'],
    body: undefined,
    replies: { 200: 'lines' },
    errors: ['unknown-topic', 'overloaded', 'shutting-down', 'not-committed-in-time'],
  },
  changeMessages: {
    method: 'POST',
    path: '/v1/topics/:topic/bulk',
    title: 'Delete, reject or redrive messages in bulk',
    summary:
      'Deletes, rejects, redrives or replays all matching messages in steps. Each request runs one step.',
    notes:
      'A step scans the topic for at most half a second and changes up to 1,000 messages. Repeat the request with `cursor` set to the `nextCursor` from the previous response, until `nextCursor` is `null`. To end the operation early, stop sending requests. Messages published after the first step are not affected. A step is safe to retry, except that a repeated `replay` step publishes its copies again.\n\nIf an affected message is leased, the consumer gets the code `cancelled` when trying to settle the message. Deleted messages are counted as `purged` in the topic statistics. To search any part of a message other than its key, a client token also needs the `receive` scope.',
    access: 'manage',
    answeredBy: 'leader',
    parameters: ['dryRun', 'idempotencyKey', 'timeoutMs'],
    body: bulkBodySchema,
    replies: { 200: bulkStepSchema },
    errors: [
      'unknown-topic',
      'unknown-target',
      'paused',
      'message-too-large',
      'topic-full',
      'member-outdated',
      'disk-full',
    ],
    examples: [
      {
        body: { action: 'delete', state: 'dead', search: 'timeout', in: 'reason' },
        answer: { matched: 0, changed: 0, progress: 1, nextCursor: null },
      },
    ],
  },
} as const satisfies Record<string, V1Endpoint>;
