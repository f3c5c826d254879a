import * as z from 'zod';
import type { V1Endpoint } from '../http/endpoint.ts';
import { FILTER_PARAMETERS } from '../http/parameters.ts';
import {
  anyBoolean,
  anyString,
  integer,
  nextCursor,
  object,
  timeSchema,
} from '../schemas/fields.ts';
import { flowPageSchema } from './flows.ts';
import { peekedSchema } from './messages.ts';
import { deadReasonFields } from './observations.ts';

/** `GET /v1/search` */
const searchPageSchema = object({
  messages: [
    z.array(peekedSchema),
    'Matching messages. Each has the field `topic`, and some have `parkedFrom`.',
  ],
  flows: [flowPageSchema.shape.flows, 'Matching flows.'],
  nextCursor,
});

/** `GET /v1/count` */
const countSchema = object({
  count: [integer, 'Number of matching messages.'],
  complete: [anyBoolean, 'False if the scan stopped early, so that `count` is a lower bound.'],
});

const retryCauseSchema = object({
  topic: anyString,
  reason: deadReasonFields.reason,
  count: integer,
  firstAt: [timeSchema, 'Earliest time at which one of these messages last failed.'],
  lastAt: [timeSchema, 'Time of the latest failure.'],
  exampleId: deadReasonFields.exampleId,
  names: deadReasonFields.names,
});

const retryCausesSchema = object({
  causes: [z.array(retryCauseSchema), 'The 100 most frequent causes, most frequent first.'],
  scanned: [integer, 'Number of retrying messages examined.'],
  complete: [anyBoolean, 'False if the counts cover only some of the retrying messages.'],
}).exactOptional();

/** `GET /v1/dead/causes` */
const rootCausesSchema = object({
  causes: [
    z.array(
      object({
        topic: anyString,
        ...deadReasonFields,
        firstAt: [timeSchema, 'Time the earliest of these messages became a dead letter.'],
        blocked: [integer, 'Number of other dead letters that wait for these messages.'],
      }),
    ),
    'The 100 causes with the highest sum of `count` and `blocked`, highest first.',
  ],
  consequences: [
    integer,
    'Number of matching dead letters that are omitted because another job caused their failure.',
  ],
  scanned: [integer, 'Number of dead letters examined.'],
  complete: [anyBoolean, 'False if the counts cover only some of the dead letters.'],
  retrying: [
    retryCausesSchema,
    'The last errors of the messages that wait for a retry. Omitted if no message does.',
  ],
  stepRetrying: [retryCausesSchema, 'The same for the jobs in the state `step-retrying`.'],
});

const diagnosisSchema = object({
  cause: [
    z.enum([
      'none',
      'paused',
      'key-paused',
      'no-consumer',
      'workers-busy',
      'rate-limit',
      'rate-paused',
      'concurrency-limit',
      'blocked-key',
      'dominant-key',
      'key-rate-limit',
      'key-concurrency-limit',
      'retry-backoff',
      'full-subscriber',
      'paused-subscriber',
      'scheduled',
      'waiting-for-steps',
      'failed',
      'blocked-by-failure',
    ]),
    'What holds the messages back, or `none`. The last four values apply only to a single message.',
  ],
  summary: [anyString, 'One sentence that describes the cause.'],
  advice: [anyString.exactOptional(), 'One sentence that says what would help.'],
  command: [
    anyString.exactOptional(),
    'CLI command for that advice, quoted for a POSIX shell. Words in angle brackets are placeholders.',
  ],
  setting: [
    anyString.exactOptional(),
    'Path of the responsible topic setting, such as `keys.rate`.',
  ],
  key: [anyString.exactOptional(), 'Key that is paused or at its limit.'],
  messageId: [
    anyString.exactOptional(),
    'ID of a message that occupies the key or waits for a retry.',
  ],
  subscriber: [anyString.exactOptional(), 'Subscriber that is full or paused.'],
  owner: [anyString.exactOptional(), 'Topic that owns the shared rate, if your token can see it.'],
  unit: [anyString.exactOptional(), 'Unit of the rate that holds the message back.'],
  until: [
    timeSchema.exactOptional(),
    'Time at which the delay, the retry backoff or the pause ends, or at which a rate is expected to let the message start.',
  ],
});

export type Diagnosis = z.infer<typeof diagnosisSchema>;

const at = '2026-12-18T04:57:11.402Z';

/** Endpoints that find jobs and explain failures and backlogs. */
export const incidentEndpoints = {
  searchCluster: {
    method: 'GET',
    path: '/v1/search',
    title: 'Search all topics',
    summary: 'Finds messages and flows in every topic that your token can read.',
    notes:
      'Results from the indexes of IDs, dedup IDs and keys come first, and a scan finds the rest. A page ends shortly after its first result, or after half a second, so keep paging with the same filters until `nextCursor` is `null`. A cursor works on every node. A job that changes its state during the search can be missed or appear twice.\n\nA flow matches by its ID, name, key, dedup ID, attributes and creation time. The state `dead` selects failed flows, `completed` selects completed flows, `all` selects the flows that have not completed, `retrying`, `step-retrying` and `scheduled` select no flows, and any other state selects running flows. A durable job is returned as a message.\n\nWith `cause`, the state `dead` selects the jobs that `deadLetterTo` has moved to a dead-letter topic even without `includeParked`.',
    access: 'read',
    answeredBy: 'any-node',
    parameters: [
      ...FILTER_PARAMETERS,
      'exact',
      'anyState',
      'includeParked',
      'only',
      'ofTopic',
      'preview',
      'limit',
      'searchCursor',
      'consistency',
      'minIndex',
      'timeoutMs',
    ],
    body: undefined,
    replies: { 200: searchPageSchema },
    errors: ['unknown-topic', 'forbidden', 'not-committed-in-time'],
    examples: [
      { query: 'key=customer-9&state=dead', answer: { messages: [], flows: [], nextCursor: null } },
    ],
  },
  countMessages: {
    method: 'GET',
    path: '/v1/count',
    title: 'Count messages',
    summary: 'Counts the matching messages in every topic that your token can read.',
    notes:
      'A count by `topic` and `state` alone reads no messages. With `includeParked` or any other filter, or with the state `step-retrying`, the request scans at most 200,000 messages for at most two seconds, and sets `complete` to `false` if that was not enough. With `cause`, the state `dead` counts the jobs that `deadLetterTo` has moved to a dead-letter topic even without `includeParked`.',
    access: 'read',
    answeredBy: 'any-node',
    parameters: [
      ...FILTER_PARAMETERS,
      'anyState',
      'includeParked',
      'ofTopic',
      'consistency',
      'minIndex',
      'timeoutMs',
    ],
    body: undefined,
    replies: { 200: countSchema },
    errors: ['unknown-topic', 'forbidden', 'not-committed-in-time'],
    examples: [{ query: 'topic=orders&state=dead', answer: { count: 1, complete: true } }],
  },
  listRootCauses: {
    method: 'GET',
    path: '/v1/dead/causes',
    title: 'List root causes',
    summary:
      'Groups the dead letters that failed by themselves by topic and reason, and counts the jobs that they block.',
    notes:
      'A flow step whose dependency failed, and a durable job whose child failed, are counted as `blocked`. They run again when their cause is redriven and completes. A job that is ready in a dead-letter topic is counted under the topic that it failed in. The response covers the topics that your token can read. The scan starts with the newest jobs, alternates between topics, and stops after 200,000 dead letters or two seconds. The errors of retrying messages are listed separately in `retrying` and `stepRetrying`, each from a scan of up to 10,000 messages.',
    access: 'read',
    answeredBy: 'any-node',
    parameters: [...FILTER_PARAMETERS, 'ofTopic', 'consistency', 'minIndex', 'timeoutMs'],
    body: undefined,
    replies: { 200: rootCausesSchema },
    errors: ['unknown-topic', 'forbidden', 'not-committed-in-time'],
    examples: [
      {
        answer: {
          causes: [
            {
              topic: 'orders',
              reason: 'no such customer',
              count: 1,
              lastAt: at,
              exampleId: '1-3',
              firstAt: at,
              blocked: 0,
            },
          ],
          consequences: 0,
          scanned: 1,
          complete: true,
        },
      },
    ],
  },
  diagnoseTopic: {
    method: 'GET',
    path: '/v1/topics/:topic/diagnosis',
    title: 'Diagnose a topic',
    summary: 'Says what holds the backlog of a topic back, and what would help.',
    notes:
      'The diagnosis describes the moment of the request. Keys and retries are found in a sample of the messages. The response names a key or a message only if your token has the `read` scope.',
    access: 'any-token',
    answeredBy: 'leader',
    parameters: ['timeoutMs'],
    body: undefined,
    replies: { 200: diagnosisSchema },
    errors: ['unknown-topic', 'not-committed-in-time'],
    examples: [
      {
        answer: {
          cause: 'none',
          summary: 'The topic has no backlog (1 in flight, 1 scheduled for later, 1 dead).',
        },
      },
    ],
  },
  diagnoseMessage: {
    method: 'GET',
    path: '/v1/topics/:topic/messages/:id/diagnosis',
    title: 'Diagnose a message',
    summary: 'Says why a job has not started, and what would help.',
    access: 'read',
    answeredBy: 'leader',
    parameters: ['timeoutMs'],
    body: undefined,
    replies: { 200: diagnosisSchema },
    errors: ['unknown-topic', 'unknown-message', 'not-committed-in-time'],
    examples: [
      {
        params: { id: '1-3' },
        answer: {
          cause: 'failed',
          summary: 'The job is a dead letter.',
          advice: 'Fix the cause of the failure, and then redrive the job.',
          command: 'rrmq dead redrive orders 1-3',
        },
      },
    ],
  },
} as const satisfies Record<string, V1Endpoint>;
