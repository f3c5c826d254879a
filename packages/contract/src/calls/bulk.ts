import * as z from 'zod';
import type { V1Endpoint } from '../http/endpoint.ts';
import { FILTER_PARAMETERS, v1Parameters } from '../http/parameters.ts';
import {
  anyString,
  integer,
  object,
  oneOf,
  partialObject,
  shortText,
  strictObject,
  wholeNumber,
} from '../schemas/fields.ts';
import { CONFLICT_GROUPS_MAX, MESSAGES_PER_CALL_MAX, REASON_BYTES_MAX } from '../schemas/limits.ts';
import { answeredField, includeAnsweredField } from './answered-jobs.ts';
import { cascadeFields } from './cascades.ts';
import { conflictsField } from './conflicts.ts';
import { messageIdsSchema } from './messages.ts';
import { forgottenStepsField, fromStepField } from './step-bodies.ts';

const { state, search, searchIn, since, until, reason, cause, messageKey, attribute, waitsFor } =
  v1Parameters;

const filterSchema = partialObject({
  since: [since.schema, since.summary],
  until: [until.schema, until.summary],
  reason: [reason.schema, reason.summary],
  cause: [cause.schema, cause.summary],
  key: [messageKey.schema, messageKey.summary],
  attribute: [attribute.schema, attribute.summary],
  waitsFor: [waitsFor.schema, waitsFor.summary],
});

/** Bounds each of the two lists in the cursor of a dry run. It is even, so that a full list of refusals ends its last range. */
export const CURSOR_ENTRIES_MAX = 1000;

const cursorList = (letter: string): string =>
  `(?:${letter}\\d{1,15}(?:_-?\\d{1,15}){2}){0,${CURSOR_ENTRIES_MAX}}`;
const CURSOR = new RegExp(`^\\d{1,15}(?:-\\d{1,15}){5,6}${cursorList('g')}${cursorList('t')}$`);

const bulkFields = {
  action: [
    oneOf(['delete', 'reject', 'redrive', 'replay', 'run-now', 'accept']),
    '`delete` discards messages, `reject` moves them to the dead-letter queue, `redrive` republishes dead letters, `replay` publishes copies of completed messages, `run-now` ends the delay of delayed messages or the backoff of retrying steps, and `accept` lets jobs continue although their handler no longer makes some recorded calls.',
  ],
  state: [
    state.schema,
    'Select only messages in this state. The state is checked again when each message is changed.',
  ],
  ids: [
    messageIdsSchema.exactOptional(),
    'Select only messages with these IDs or `dedup:` references. Without them, a client token needs the `manage` scope instead of `control`.',
  ],
  search: [
    search.schema.exactOptional(),
    'Select only messages that contain this text. The error of a retrying step counts only with `waitsFor` or the state `step-retrying`.',
  ],
  in: [searchIn.schema.exactOptional(), searchIn.summary],
  filter: [
    filterSchema.exactOptional(),
    'Further filters, which work like the query parameters of a message list. An empty object is rejected.',
  ],
  limit: [
    wholeNumber(1, MESSAGES_PER_CALL_MAX).exactOptional(),
    `Maximum number of messages that one step changes. Use it with a pause between steps to keep to a rate. Default: ${MESSAGES_PER_CALL_MAX}.`,
  ],
  to: [
    z.string('must be a topic name').min(1, 'must not be empty').exactOptional(),
    'Target topic for `redrive` and `replay`. Default: the same topic. A client token also needs the `receive` scope on this topic and the `publish` scope on the target.',
  ],
  fromStep: fromStepField,
  includeAnswered: includeAnsweredField,
  differences: [
    z
      .array(shortText(64), 'must be an array')
      .min(1, 'must not be empty')
      .max(CONFLICT_GROUPS_MAX, `must have at most ${CONFLICT_GROUPS_MAX} items`)
      .exactOptional(),
    'For the `accept` action, select only jobs whose difference has one of these IDs. A dry run returns them in `conflicts`.',
  ],
  matchByPosition: [
    z.boolean('must be true or false').exactOptional(),
    'For the `accept` action, also accept a `callMany` that gets an equal number of other bodies. Each body then gets the result of the child at its position, so use this only if a deploy has changed the form of the bodies but not their order. Default: `false`.',
  ],
  reason: [
    shortText(REASON_BYTES_MAX).exactOptional(),
    'For the `reject` action, the reason to record in the history of each message.',
  ],
  includeParked: [
    z.boolean('must be true or false').exactOptional(),
    'For the `redrive` and `reject` actions, `false` leaves out the jobs that wait in a dead-letter topic. Default: `true`.',
  ],
  parkedIn: [
    v1Parameters.ofTopic.schema.exactOptional(),
    'For the `redrive` action, select only the jobs that are ready in this dead-letter topic.',
  ],
  onlyReadable: [
    z.boolean('must be true or false').exactOptional(),
    'If `true`, select only jobs that your token may read, as a search does. Default: `false`.',
  ],
  freeDedupId: [
    z.boolean('must be true or false').exactOptional(),
    'For the `delete` action, whether the `dedupId` of each message can be published again immediately. By default it can, unless the message has completed or the outbox generated the ID.',
  ],
  cursor: [
    anyString.regex(CURSOR, 'must be the nextCursor of a previous step').exactOptional(),
    'The `nextCursor` of the previous step, or the `firstCursor` of a dry run.',
  ],
} as const;

const uncheckedBodySchema = strictObject(bulkFields);

export type BulkBody = z.infer<typeof uncheckedBodySchema>;

function checkBulkBody(body: BulkBody, context: z.RefinementCtx): void {
  const addIssue = (field: string, message: string) =>
    context.addIssue({ code: 'custom', path: [field], message });
  const { action } = body;
  if (action === 'redrive' && body.state !== 'dead')
    addIssue('state', 'must be dead when the action is redrive');
  if (action === 'replay' && body.state !== 'completed')
    addIssue('state', 'must be completed when the action is replay');
  if (
    action === 'run-now' &&
    !['delayed', 'retrying', 'scheduled', 'step-retrying'].includes(body.state)
  )
    addIssue(
      'state',
      'must be retrying, step-retrying, scheduled or delayed when the action is run-now',
    );
  if (action === 'accept' && body.state !== 'all' && body.state !== 'dead')
    addIssue('state', 'must be all or dead when the action is accept');
  for (const field of ['differences', 'matchByPosition'] as const)
    if (action !== 'accept' && body[field] !== undefined)
      addIssue(field, 'can only be used with the accept action');
  if (action === 'reject' && (body.state === 'dead' || body.state === 'completed'))
    addIssue('state', `cannot be ${body.state} when the action is reject`);
  if (action !== 'redrive' && action !== 'replay' && body.to !== undefined)
    addIssue('to', 'can only be used with the redrive or replay action');
  if (body.fromStep !== undefined && (action !== 'redrive' || body.ids === undefined))
    addIssue('fromStep', 'can only be used with the redrive action and ids');
  if (action !== 'redrive' && action !== 'accept' && body.includeAnswered !== undefined)
    addIssue('includeAnswered', 'can only be used with the redrive or accept action');
  if (action !== 'redrive' && action !== 'reject' && body.includeParked !== undefined)
    addIssue('includeParked', 'can only be used with the redrive or reject action');
  if (action !== 'redrive' && body.parkedIn !== undefined)
    addIssue('parkedIn', 'can only be used with the redrive action');
  if (body.includeParked === false && body.parkedIn !== undefined)
    addIssue('parkedIn', 'cannot be used when includeParked is false');
  if (action !== 'delete' && body.freeDedupId !== undefined)
    addIssue('freeDedupId', 'can only be used with the delete action');
  if (action !== 'reject' && body.reason !== undefined)
    addIssue(
      'reason',
      'can only be used with the reject action (use filter.reason to select by reason)',
    );
  // `JSON.stringify({ key: undefined })` is `{}`, so an empty filter is usually a missing value.
  if (body.filter !== undefined && Object.keys(body.filter).length === 0)
    addIssue('filter', 'must have at least one field (omit it to select without a filter)');
  if (body.in !== undefined && body.search === undefined)
    addIssue('in', 'can only be used with search');
  if (Date.parse(body.filter?.since ?? '') > Date.parse(body.filter?.until ?? ''))
    addIssue('filter.since', 'must not be later than filter.until');
}

/** `POST /v1/topics/{topic}/bulk` */
const bulkBodySchema = uncheckedBodySchema.superRefine(checkBulkBody);

const { ids: _ids, to: _to, fromStep: _fromStep, ...allTopicsFields } = bulkFields;

/** `POST /v1/bulk` */
const allTopicsBodySchema = strictObject(allTopicsFields).superRefine(checkBulkBody);

const countFields = {
  matched: [integer, 'Number of messages selected in this step.'],
  changed: [
    integer,
    'Number of selected messages that were changed. A message is skipped if its state changed in the meantime or the target topic could not accept the message.',
  ],
  wouldChange: [
    integer.exactOptional(),
    'Returned by a dry run. Number of selected messages that the real request would change.',
  ],
  blocked: [
    integer.exactOptional(),
    'Number of selected dead letters that a redrive skips because they wait for another job, if there are any.',
  ],
  stranded: [
    integer.exactOptional(),
    'Number of the blocked dead letters that stay dead, because they depend on a job that was deleted or is not selected, if there are any.',
  ],
  answered: answeredField,
  refusal: [
    z.enum(['paused', 'topic-full', 'message-too-large']).exactOptional(),
    'Why the target topic does not accept some of the messages.',
  ],
} as const;

const stepFields = {
  ...countFields,
  ...cascadeFields,
  conflicts: conflictsField,
  wouldRedrive: [
    integer.exactOptional(),
    'Returned with `conflicts`. Number of the jobs in `wouldChange` that are dead, and would be redriven.',
  ],
  progress: [z.number(), 'Estimated fraction scanned so far, from 0 to 1.'],
  nextCursor: [
    anyString.nullable(),
    'Pass this as `cursor` to run the next step. `null` after the last step.',
  ],
  firstCursor: [
    anyString.exactOptional(),
    'Returned by a dry run. Pass this as `cursor` in the first real step to leave out messages that were published, or that failed or completed, after the dry run started.',
  ],
} as const;

const bulkStepSchema = object({ ...stepFields, forgottenSteps: forgottenStepsField });

const allTopicsStepSchema = object({
  ...stepFields,
  topics: [
    z.array(object({ topic: anyString, ...countFields })),
    'The counts of this step for each topic that has matches.',
  ],
});

export type BulkStep = z.infer<typeof bulkStepSchema>;

/** A node asks the leader whether its state is current, and passes the request on if the leader changes meanwhile. */
const exportErrors = [
  'not-leader',
  'leader-unreachable',
  'overloaded',
  'shutting-down',
  'not-committed-in-time',
] as const;

/** Endpoints that operate on all messages matching a search. */
export const bulkEndpoints = {
  exportMessages: {
    method: 'GET',
    path: '/v1/topics/:topic/export',
    title: 'Export messages',
    summary: 'Streams all matching messages as JSON Lines without leasing or changing them.',
    notes:
      'Each line is a message in the format described under [Get a message](#get-a-message), and its additional field `exportedFrom` names the topic. If a JSON body has line breaks or surrounding whitespace, `body` omits them, and the additional field `bodyText` holds the exact body as a string. Messages published after the export starts are not included. If an error occurs partway through, the node aborts the connection, so a response that ends normally is complete.',
    access: 'read',
    answeredBy: 'any-node',
    parameters: ['state', ...FILTER_PARAMETERS, 'timeoutMs'],
    body: undefined,
    replies: { 200: 'lines' },
    errors: ['unknown-topic', ...exportErrors],
  },
  changeMessages: {
    method: 'POST',
    path: '/v1/topics/:topic/bulk',
    title: 'Delete, reject or redrive messages in bulk',
    summary:
      'Deletes, rejects, redrives, replays, runs or accepts all matching messages in steps. Each request runs one step.',
    notes:
      'A step scans the topic for at most half a second and changes up to 1,000 messages. Repeat the request with `cursor` set to the `nextCursor` from the previous response, until `nextCursor` is `null`. To end the operation early, stop sending requests. Messages published after the first step are not affected. A step is safe to retry, except that a `replay` step that is repeated without an `Idempotency-Key` publishes its copies again.\n\nA redrive also selects the jobs that `deadLetterTo` has moved out of the topic, if they are ready in the dead-letter topic and your token has the same scope on that topic. A delete selects those jobs only if it has the state `dead` and `filter.cause`.\n\n`run-now` makes messages ready and keeps their failure counts. Pauses, limits and key order still apply. It leaves out the messages that have failed since the first step, so that no job is run twice. It never ends the sleep of a durable job, and ends the backoff of a step only with the state `step-retrying`.\n\n`accept` selects the jobs that have a [conflict](../reference/semantics/durable-steps.md#changed-steps) or have died of one, and changes up to 100 of them in a step. Each job skips the recorded calls that its worker has reported as missing, unless the handler still makes them. A renamed step therefore runs again, and the winner of a native race can change. A dead job is also redriven, even out of a dead-letter topic, and stays unchanged if its topic refuses it. Jobs with another kind of conflict count only as `matched`. To accept only what a dry run has shown, pass its `firstCursor` and the IDs of its `conflicts`. For this action, a client token also needs the `read` scope.\n\nIf an affected message is leased, the consumer gets the code `cancelled` when trying to settle the message. Deleted messages are counted as `purged` in the topic statistics. To select by anything other than ID, key, state or time, a client token also needs the `read` scope.',
    access: 'control',
    answeredBy: 'leader',
    parameters: ['dryRun', 'idempotencyKey', 'timeoutMs'],
    body: bulkBodySchema,
    replies: { 200: bulkStepSchema },
    errors: [
      'unknown-topic',
      'unknown-target',
      'unknown-step',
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
  exportAllTopics: {
    method: 'GET',
    path: '/v1/export',
    title: 'Export messages from all topics',
    summary: 'Streams the matching messages of every topic that your token can read.',
    notes:
      'This works like [Export messages](#export-messages) for one topic after another. Each line also has the field `topic`.',
    access: 'read',
    answeredBy: 'any-node',
    parameters: ['state', ...FILTER_PARAMETERS, 'timeoutMs'],
    body: undefined,
    replies: { 200: 'lines' },
    errors: exportErrors,
  },
  changeAllTopics: {
    method: 'POST',
    path: '/v1/bulk',
    title: 'Change messages in all topics',
    summary:
      'Runs one step of a bulk operation on every topic for which your token has the required scopes.',
    notes:
      'This works like the [bulk endpoint of a topic](#delete-reject-or-redrive-messages-in-bulk). A step changes one topic, and a step of a dry run counts as many messages as it can in half a second. A cursor stays valid after a leader change.\n\nA redrive selects only the jobs that failed before its first step, so a job that fails again is not retried twice. It skips the jobs that failed because of a dependency or a child, because they continue when that job completes. If a dead child is not selected, its selected parent is redriven together with that child. Messages that a paused or full topic does not accept are skipped too, and so is a topic that is deleted during the operation.',
    access: 'manage',
    answeredBy: 'leader',
    parameters: ['dryRun', 'idempotencyKey', 'timeoutMs'],
    body: allTopicsBodySchema,
    replies: { 200: allTopicsStepSchema },
    errors: ['member-outdated', 'disk-full'],
    examples: [
      {
        body: {
          action: 'redrive',
          state: 'dead',
          filter: { since: '2026-12-18T15:00:00Z', reason: 'timeout' },
        },
        answer: { matched: 0, changed: 0, topics: [], progress: 1, nextCursor: null },
      },
    ],
  },
} as const satisfies Record<string, V1Endpoint>;
