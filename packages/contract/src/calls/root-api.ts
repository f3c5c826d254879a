import * as z from 'zod';
import type { ErrorCode } from '../errors/error-codes.ts';
import type { Access, CallDocs } from '../http/endpoint.ts';
import { anyString, object, topicNameSchema } from '../schemas/fields.ts';

/**
 * Schemas and endpoints of the root API. Unknown request fields are ignored. A response contains exactly the fields in
 * its schema, in that order, without whitespace.
 */

/** A message can be any JSON string, including an empty one. The pop endpoint returns the string unchanged. */
const messageTextSchema = z.string('the message is missing or is not a string');

/** `{"topic":"orders"}` */
const createTopicBodySchema = object({ topic: [topicNameSchema, 'Name of the topic.'] });

/** `{"topic":"orders","message":"hello"}` */
const publishBodySchema = object({
  topic: [topicNameSchema, 'Name of the topic.'],
  message: [messageTextSchema, 'Message text.'],
});

/** The path parameters of `/message/:topic` after percent-decoding. */
const topicParamsSchema = object({ topic: topicNameSchema });

/** `{"success":true}` */
export const successSchema = object({ success: z.literal(true) });

/** `{"success":false}`. The `RRMQ-Error` header gives the reason. */
export const refusalSchema = object({ success: z.literal(false) });

/** `{"success":true,"topics":["orders"]}`, with the topics in creation order. */
const topicsSchema = object({ success: z.literal(true), topics: z.array(anyString) });

/** `{"success":true,"message":"hello"}`. A message published through `/v1` can be any JSON value. */
const poppedSchema = object({ success: z.literal(true), message: z.unknown() });

/** A node's role as reported by `GET /status`. A pre-candidate is reported as `Follower`. */
const roleSchema = z.enum(['Leader', 'Follower', 'Candidate']);

export type Role = z.infer<typeof roleSchema>;

/** `{"role":"Leader","term":3}` */
const statusSchema = object({ role: roleSchema, term: z.number().int().min(0) });

export type NodeStatus = z.infer<typeof statusSchema>;

/** Describes one endpoint of the root API. */
export interface Endpoint extends CallDocs {
  readonly method: 'GET' | 'PUT';
  /** Express-style path, where `:name` matches one percent-encoded segment. */
  readonly path: string;
  /** Schema of the path parameters, if any. */
  readonly params: z.ZodType | undefined;
  /** Schema of the JSON request body, if any. */
  readonly body: z.ZodType | undefined;
  /** Schema of the JSON response for each HTTP status. */
  readonly replies: Readonly<Record<number, z.ZodType>>;
  /** The scope needed when tokens are required. */
  readonly access: Access;
  /** Whether only the leader serves the endpoint, or any node serves it from local state. */
  readonly answeredBy: 'leader' | 'any-node';
  /**
   * Whether the request is safe to retry after an unknown outcome:
   * - `yes`: it changes nothing, or a retry fails with a recognizable error.
   * - `with-producer`: only with the same `Producer-*` headers.
   * - `no`: it could take effect twice.
   */
  readonly repeatable: 'yes' | 'with-producer' | 'no';
  /** Error codes that the endpoint can return. */
  readonly errors: readonly ErrorCode[];
}

const errorReplies = {
  400: refusalSchema,
  401: refusalSchema,
  403: refusalSchema,
  408: refusalSchema,
  413: refusalSchema,
  500: refusalSchema,
  503: refusalSchema,
} as const;

/** Errors that only the endpoints served by the leader can return. */
const leaderErrors = [
  'not-leader',
  'no-leader',
  'unconfirmed',
  'shutting-down',
  'not-committed-in-time',
  'overloaded',
] as const satisfies ErrorCode[];

/** Errors that any endpoint with a request body can return. */
const bodyErrors = [
  'malformed-json',
  'invalid-body',
  'invalid-topic-name',
] as const satisfies ErrorCode[];

/** Errors that any endpoint can return. */
const commonErrors = ['body-too-large', 'internal-error'] as const satisfies ErrorCode[];

/** All root API endpoints by name. The server's routes, the client and the API reference are built from this table. */
export const endpoints = {
  createTopic: {
    method: 'PUT',
    path: '/topic',
    title: 'Create a topic (root API)',
    summary: 'Creates a topic.',
    notes: 'Fails with `topic-exists` if the topic already exists.',
    params: undefined,
    body: createTopicBodySchema,
    replies: { 200: successSchema, ...errorReplies, 507: refusalSchema },
    access: 'manage',
    answeredBy: 'leader',
    repeatable: 'yes',
    errors: [
      ...bodyErrors,
      'topic-exists',
      ...leaderErrors,
      ...commonErrors,
      'restoring',
      'disk-full',
    ],
    examples: [{ body: { topic: 'mails' }, answer: { success: true } }],
  },
  listTopics: {
    method: 'GET',
    path: '/topic',
    title: 'List topics (root API)',
    summary: 'Lists the names of all topics in creation order.',
    notes: 'Any node responds from its local state, which may lag behind the leader.',
    params: undefined,
    body: undefined,
    replies: {
      200: topicsSchema,
      400: refusalSchema,
      401: refusalSchema,
      413: refusalSchema,
      500: refusalSchema,
    },
    access: 'any-token',
    answeredBy: 'any-node',
    repeatable: 'yes',
    errors: ['unconfirmed', ...commonErrors],
    examples: [{ answer: { success: true, topics: ['orders', 'mails'] } }],
  },
  publish: {
    method: 'PUT',
    path: '/message',
    title: 'Publish a message (root API)',
    summary: 'Publishes a message.',
    notes:
      'To retry safely, send the `Producer-Id`, `Producer-Epoch` and `Producer-Sequence` headers. A repeated publish adds nothing, and its response has the header `RRMQ-Duplicate: true`.',
    params: undefined,
    body: publishBodySchema,
    replies: { 200: successSchema, 404: refusalSchema, ...errorReplies, 507: refusalSchema },
    access: 'publish',
    answeredBy: 'leader',
    repeatable: 'with-producer',
    errors: [
      ...bodyErrors,
      'invalid-producer',
      'producer-sequence-gap',
      'producer-fenced',
      'producer-step-reused',
      'unknown-topic',
      'message-too-large',
      'paused',
      'topic-full',
      ...leaderErrors,
      ...commonErrors,
      'disk-full',
    ],
    examples: [{ body: { topic: 'mails', message: 'hello' }, answer: { success: true } }],
  },
  pop: {
    method: 'GET',
    path: '/message/:topic',
    title: 'Pop a message (root API)',
    summary: 'Removes and returns the next message of a topic, with at-most-once delivery.',
    notes:
      'The message is deleted before the response is sent. After a 408, a 500 or a lost connection, the message may have been deleted without being delivered. The status is 404 if no message is available or receiving is paused.\n\nA JSON message published through `/v1` is returned as its JSON value. Other content is returned as text, or as base64 if the content is not valid UTF-8.',
    params: topicParamsSchema,
    body: undefined,
    replies: { 200: poppedSchema, 404: refusalSchema, ...errorReplies },
    access: 'receive',
    answeredBy: 'leader',
    repeatable: 'no',
    errors: [
      'malformed-path',
      'invalid-topic-name',
      'unknown-topic',
      'no-message',
      'paused',
      ...leaderErrors,
      ...commonErrors,
    ],
    examples: [{ params: { topic: 'mails' }, answer: { success: true, message: 'hello' } }],
  },
  status: {
    method: 'GET',
    path: '/status',
    title: 'Get node status (root API)',
    summary: "Returns this node's Raft role and term.",
    notes: 'The node responds immediately, without contacting its peers.',
    params: undefined,
    body: undefined,
    replies: { 200: statusSchema, 413: refusalSchema, 500: refusalSchema },
    access: 'open',
    answeredBy: 'any-node',
    repeatable: 'yes',
    errors: [...commonErrors],
    examples: [{ answer: { role: 'Leader', term: 3 } }],
  },
} as const satisfies Record<string, Endpoint>;

export type EndpointName = keyof typeof endpoints;

type Parsed<Schema> = Schema extends z.ZodType ? z.infer<Schema> : unknown;

/** An endpoint's path parameters and body fields merged into one type, or `unknown` if it has neither. */
export type RequestOf<Name extends EndpointName> = Parsed<(typeof endpoints)[Name]['params']> &
  Parsed<(typeof endpoints)[Name]['body']>;

/** The HTTP statuses that an endpoint can return. */
export type StatusOf<Name extends EndpointName> = keyof (typeof endpoints)[Name]['replies'];

/** The type of an endpoint's response body for the given status, which defaults to 200. */
export type ReplyOf<Name extends EndpointName, Status extends StatusOf<Name> = 200> = Parsed<
  (typeof endpoints)[Name]['replies'][Status]
>;
