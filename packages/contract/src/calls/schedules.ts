import * as z from 'zod';
import type { V1Endpoint } from '../http/endpoint.ts';
import { costField } from '../messages/costs.ts';
import { responseRetryFields } from '../messages/retries.ts';
import { typedAttributesField } from '../messages/typed-attributes.ts';
import {
  anyBoolean,
  anyString,
  attributesSchema,
  integer,
  nextCursor,
  object,
  oneOf,
  shortText,
  strictObject,
  timeSchema,
  topicNameSchema,
  utf8Bytes,
  wholeNumber,
} from '../schemas/fields.ts';
import {
  ATTRIBUTES_BYTES_MAX,
  ATTRIBUTES_MAX,
  CRON_LENGTH_MAX,
  DELAY_MS_MAX,
  EVERY_MS_MIN,
  KEY_BYTES_MAX,
  SCHEDULED_BYTES_MAX,
  SCHEDULES_MAX,
} from '../schemas/limits.ts';
import { checkMessage, requestFields } from './publishing.ts';

/** A schedule name can contain any characters. The name is percent-encoded in URL paths. */
export const scheduleNameSchema = shortText(KEY_BYTES_MAX);

/** Limits on the user's attributes. They leave space for the two attributes that each schedule run adds to its message. */
export const [OWN_ATTRIBUTES_MAX, OWN_BYTES_MAX] = [ATTRIBUTES_MAX - 2, ATTRIBUTES_BYTES_MAX - 512];

/** The message that a schedule publishes. It must have exactly one of `body` and `bodyBase64`. */
const scheduledMessageSchema = strictObject(requestFields('schedule'))
  .superRefine(checkMessage)
  .refine(
    ({ attributes = {} }) => {
      const all = Object.entries(attributes);
      return all.length <= OWN_ATTRIBUTES_MAX && utf8Bytes(all.flat().join('')) <= OWN_BYTES_MAX;
    },
    {
      path: ['attributes'],
      error: `must have at most ${OWN_ATTRIBUTES_MAX} entries and ${OWN_BYTES_MAX} bytes of names and values`,
    },
  );

const CATCH_UP =
  'Whether to make up for missed runs with a single late run after an outage of more than five seconds. If `false`, the schedule waits for its next run time. Default: `true`.';

/** `PUT /v1/schedules/{name}`. The body must have exactly one of `cron`, `everyMs` and `at`. */
const putScheduleBodySchema = strictObject({
  topic: [topicNameSchema, 'Topic to publish to.'],
  message: [
    scheduledMessageSchema.exactOptional(),
    `Message to publish on each run. Its body can be at most ${SCHEDULED_BYTES_MAX} bytes. Default: a message with the body \`null\`.`,
  ],
  cron: [
    shortText(CRON_LENGTH_MAX).exactOptional(),
    'Cron expression with minute, hour, day of month, month and day of week, such as `30 2 * * MON-FRI`, or a shortcut such as `@daily`. With six fields, the first one is the second.',
  ],
  timeZone: [
    shortText(CRON_LENGTH_MAX).exactOptional(),
    'IANA time zone for `cron`, such as `Europe/Berlin`. Abbreviations such as `BST` are rejected. Default: `UTC`.',
  ],
  everyMs: [
    wholeNumber(EVERY_MS_MIN, DELAY_MS_MAX).exactOptional(),
    'Interval between runs. The first run is one interval from now. Use instead of `cron`.',
  ],
  at: [
    timeSchema.exactOptional(),
    'Time at which to run the schedule once. If the time has passed, the schedule runs immediately. Use instead of `cron`.',
  ],
  catchUp: [z.boolean('must be true or false').exactOptional(), CATCH_UP],
  overlap: [
    oneOf(['allow', 'skip']).exactOptional(),
    'With `skip`, a run is skipped while any job that the schedule has caused is unfinished. Manual runs are never skipped. Default: `allow`.',
  ],
  managed: [
    z.boolean('must be true or false').exactOptional(),
    'Whether a configuration file manages the schedule, so that `rrmq apply --prune` may delete it. Default: the current value, or `false` for a new schedule.',
  ],
}).superRefine(({ cron, timeZone, everyMs, at }, context) => {
  const add = (field: string, message: string) =>
    context.addIssue({ code: 'custom', path: [field], message });
  if ([cron, everyMs, at].filter((each) => each !== undefined).length !== 1) {
    add('cron', 'the schedule must have exactly one of cron, everyMs and at');
  } else if (timeZone !== undefined && cron === undefined)
    add('timeZone', 'can only be used with cron');
});

export type PutScheduleBody = z.infer<typeof putScheduleBodySchema>;

const runJobSchema = object({
  state: [
    z.enum([
      'ready',
      'delayed',
      'retrying',
      'leased',
      'waiting',
      'completed',
      'dead',
      'removed',
      'unknown',
    ]),
    '`dead` includes a job that expired, was evicted or was moved to a dead-letter topic. `removed` means that the job was cancelled or purged. `unknown` means that the job is gone, and that the node does not know how it ended.',
  ],
  error: [
    anyString.exactOptional(),
    'Root cause of the last failure of a job that has not completed, on one line. It needs the `read` scope.',
  ],
});

const runSchema = object({
  scheduledAt: [timeSchema.nullable(), 'Time the run was due, or `null` for a manual run.'],
  at: [timeSchema, 'Time the run happened.'],
  outcome: [
    anyString,
    '`published`, `missed` (during an outage), `skipped` (the previous message was unfinished), or the error code with which the topic rejected the message.',
  ],
  messageId: [
    anyString.nullable(),
    'ID of the published message, or of the unfinished message for a skipped run.',
  ],
  job: [
    runJobSchema.exactOptional(),
    'What became of the published message. Omitted for other outcomes.',
  ],
});

const summaryFields = {
  name: anyString,
  topic: anyString,
  cron: anyString.exactOptional(),
  timeZone: anyString.exactOptional(),
  everyMs: integer.exactOptional(),
  at: timeSchema.exactOptional(),
  catchUp: anyBoolean,
  overlap: [z.enum(['allow', 'skip']).exactOptional(), 'Omitted if it is `allow`.'],
  managed: [
    anyBoolean.exactOptional(),
    'Present and `true` if a configuration file manages the schedule.',
  ],
  etag: [anyString, 'Identifies the definition, for `If-Match`. Runs and pauses do not change it.'],
  paused: anyBoolean,
  pausedByRestore: [
    anyBoolean.exactOptional(),
    'Present and `true` while the schedule is paused by a restore.',
  ],
  createdAt: timeSchema,
  nextAt: [
    timeSchema.nullable(),
    'Time of the next run, or `null` if the schedule is paused or has no more runs.',
  ],
  counts: [
    object({
      published: integer,
      missed: integer,
      refused: integer,
      skipped: integer.exactOptional(),
    }),
    'Number of runs by outcome. All the runs that are missed during one outage count as a single run. `skipped` is omitted if it is 0.',
  ],
  failing: [
    anyBoolean.exactOptional(),
    'Present and `true` if the schedule is not paused, and its last run was rejected or its latest finished job is dead.',
  ],
  runs: [
    z.array(runSchema),
    'The last ten runs, newest first. A list of schedules includes only the last run.',
  ],
} as const;

const messageSchema = object({
  hidden: [
    anyBoolean.exactOptional(),
    'Present and `true` if your token may not read the message. The other fields are then placeholders.',
  ],
  contentType: anyString,
  key: anyString.exactOptional(),
  priority: integer,
  delayMs: integer.exactOptional(),
  ttlMs: integer.exactOptional(),
  ...responseRetryFields,
  cost: costField,
  attributes: attributesSchema,
  typedAttributes: typedAttributesField,
  body: z.unknown().exactOptional(),
  bodyBase64: anyString.exactOptional(),
});

export const scheduleSchema = object({
  ...summaryFields,
  next: [z.array(timeSchema), 'The next ten run times.'],
  message: messageSchema,
});

export type ScheduleBody = z.infer<typeof scheduleSchema>;

export const schedulePageSchema = object({
  schedules: [
    z.array(
      object({
        ...summaryFields,
        message: [messageSchema.exactOptional(), 'Present only with `messages=true`.'],
      }),
    ),
    'Schedules sorted by name.',
  ],
  nextCursor,
});

export type SchedulePage = z.infer<typeof schedulePageSchema>;

const params = { name: 'nightly-report' };

const summary = {
  name: 'nightly-report',
  topic: 'orders',
  cron: '30 2 * * *',
  timeZone: 'Europe/Berlin',
  catchUp: true,
  etag: '"lQU8dBONdojQtEYu7ZQKdA"',
  paused: false,
  createdAt: '2026-12-18T04:57:12.311Z',
  nextAt: '2026-12-19T01:30:00.000Z',
  counts: { published: 0, missed: 0, refused: 0 },
  runs: [],
};

const example = {
  ...summary,
  next: Array.from({ length: 10 }, (_, day) => `2026-12-${19 + day}T01:30:00.000Z`),
  message: {
    contentType: 'application/json',
    priority: 4,
    attributes: {},
    body: { report: 'sales' },
  },
};

const CHANGE_ERRORS = ['unknown-schedule', 'version-mismatch', 'member-outdated'] as const;

const scheduleAction = { access: 'control', answeredBy: 'leader', body: undefined } as const;

/** Schedule endpoints. A token's scopes are checked against the schedule's topic. */
export const scheduleEndpoints = {
  putSchedule: {
    method: 'PUT',
    path: '/v1/schedules/:name',
    title: 'Create or replace a schedule',
    summary: 'Creates or replaces a schedule. A schedule publishes one message each time it runs.',
    notes: `Repeating the request changes nothing, so an application can send it on every startup. Replacing a schedule preserves its run history, its paused state and, unless you set it, \`managed\`. The next run time is also preserved unless the timing fields change.\n\nIf a schedule with this name publishes to another topic, the request fails with \`schedule-exists\`, unless it has \`If-Match\`. Send \`If-Match\` to replace only the definition that you read, or \`If-None-Match: *\` to only create the schedule.\n\nEach message gets the attributes \`rrmq-schedule\` and \`rrmq-scheduled-at\`. A cluster can have up to ${SCHEDULES_MAX} schedules. A client token needs the \`control\` and \`publish\` scopes on the topic.`,
    access: 'control',
    answeredBy: 'leader',
    parameters: ['dryRun', 'ifMatch', 'ifNoneMatch', 'idempotencyKey', 'timeoutMs'],
    body: putScheduleBodySchema,
    keepsBody: true,
    replies: { 200: scheduleSchema, 201: scheduleSchema },
    errors: [
      'unknown-topic',
      'schedule-exists',
      'version-mismatch',
      'too-many-schedules',
      'member-outdated',
      'disk-full',
    ],
    examples: [
      {
        params,
        body: {
          topic: 'orders',
          cron: '30 2 * * *',
          timeZone: 'Europe/Berlin',
          message: { body: { report: 'sales' } },
        },
        status: 201,
        like: 'getSchedule',
      },
    ],
  },
  getSchedule: {
    method: 'GET',
    path: '/v1/schedules/:name',
    title: 'Get a schedule',
    summary: 'Returns a schedule with its upcoming run times and recent runs.',
    notes:
      'The `ETag` response header has the same value as the `etag` field. The response contains the message, so a client token also needs the `read` or the `publish` scope on the topic.',
    access: 'control',
    answeredBy: 'any-node',
    parameters: ['consistency', 'minIndex', 'timeoutMs'],
    body: undefined,
    replies: { 200: scheduleSchema },
    errors: ['unknown-schedule', 'overloaded', 'not-committed-in-time'],
    examples: [{ params, answer: example }],
  },
  listSchedules: {
    method: 'GET',
    path: '/v1/schedules',
    summary: 'Lists schedules, sorted by name.',
    notes: 'Schedules are omitted if your token has no scope on their topic.',
    access: 'any-token',
    answeredBy: 'any-node',
    parameters: [
      'limit',
      'nameCursor',
      'ofTopic',
      'scheduleFilter',
      'withMessages',
      'consistency',
      'minIndex',
      'timeoutMs',
    ],
    body: undefined,
    replies: { 200: schedulePageSchema },
    errors: ['overloaded', 'not-committed-in-time'],
    examples: [{ query: 'topic=orders', answer: { schedules: [summary], nextCursor: null } }],
  },
  pauseSchedule: {
    ...scheduleAction,
    method: 'POST',
    path: '/v1/schedules/:name/pause',
    title: 'Pause a schedule',
    summary: 'Skips all runs of a schedule until it is resumed.',
    parameters: ['ifMatch', 'idempotencyKey', 'timeoutMs'],
    replies: { 200: scheduleSchema },
    errors: CHANGE_ERRORS,
    examples: [{ params, answer: { ...example, paused: true, nextAt: null, next: [] } }],
  },
  resumeSchedule: {
    ...scheduleAction,
    method: 'POST',
    path: '/v1/schedules/:name/resume',
    title: 'Resume a schedule',
    summary:
      'Resumes a paused schedule. Runs that were due while it was paused are skipped, and later runs keep their times.',
    parameters: ['ifMatch', 'idempotencyKey', 'timeoutMs'],
    replies: { 200: scheduleSchema },
    errors: CHANGE_ERRORS,
    examples: [{ params, like: 'getSchedule' }],
  },
  runSchedule: {
    ...scheduleAction,
    method: 'POST',
    path: '/v1/schedules/:name/run',
    title: 'Run a schedule now',
    summary: "Publishes a schedule's message immediately, even if the schedule is paused.",
    notes:
      'The next run time does not change. A client token also needs the `publish` scope on the topic.',
    parameters: ['idempotencyKey', 'timeoutMs'],
    replies: { 200: object({ id: [anyString, 'ID of the published message.'] }) },
    errors: [
      'unknown-schedule',
      'unknown-topic',
      'paused',
      'topic-full',
      'message-too-large',
      'disk-full',
    ],
    examples: [{ params, answer: { id: '1-8' } }],
  },
  deleteSchedule: {
    ...scheduleAction,
    method: 'DELETE',
    path: '/v1/schedules/:name',
    title: 'Delete a schedule',
    summary: 'Deletes a schedule. Messages that it already published are kept.',
    parameters: ['ifMatch', 'idempotencyKey', 'timeoutMs'],
    replies: { 200: object({ name: [anyString, 'Name of the deleted schedule.'] }) },
    errors: CHANGE_ERRORS,
    examples: [{ params, answer: params }],
  },
} as const satisfies Record<string, V1Endpoint>;
