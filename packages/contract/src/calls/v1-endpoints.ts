import * as z from 'zod';
import { type ProblemCode, problemCodes } from '../errors/problems.ts';
import { type V1Endpoint, repeatRuleOf } from '../http/endpoint.ts';
import { anyBoolean, anyString, integer, object } from '../schemas/fields.ts';
import { bulkEndpoints } from './bulk.ts';
import { childEndpoints } from './children.ts';
import { clusterEndpoints } from './cluster.ts';
import { flowEndpoints } from './flows.ts';
import { incidentEndpoints } from './incidents.ts';
import { jobEndpoints } from './jobs.ts';
import { messageEndpoints } from './messages.ts';
import { monitoringEndpoints } from './monitoring.ts';
import { moveEndpoints } from './moves.ts';
import { observationEndpoints } from './observations.ts';
import { outputEndpoints } from './output.ts';
import { publishingEndpoints } from './publishing.ts';
import { receivingEndpoints } from './receiving.ts';
import { scheduleEndpoints } from './schedules.ts';
import { settlingEndpoints } from './settling.ts';
import { stepEndpoints } from './steps.ts';
import { subscriptionEndpoints } from './subscriptions.ts';
import { tokenEndpoints } from './tokens.ts';
import { topicEndpoints } from './topics.ts';
import { watchingEndpoints } from './watching.ts';

/** The response to a successful restore. */
export const restoredSchema = object({
  topics: [integer, 'Number of topics in the cluster after the restore.'],
  messages: [integer, 'Total number of messages in those topics.'],
  paused: [
    object({ topics: integer, schedules: integer }).exactOptional(),
    'Number of topics and schedules that `POST /v1/backup/resume` would resume. Omitted if there are none and the restore was not paused.',
  ],
  tokens: [
    object({
      restored: [
        z.array(object({ id: anyString, name: anyString, scopes: z.array(anyString) })),
        'Tokens that the restore made valid. They include tokens that were revoked after the backup was saved.',
      ],
      nowRequired: [anyBoolean, 'Whether the restore made the cluster require tokens.'],
      warning: [anyString, 'Describes these changes and how to undo them.'],
    }).exactOptional(),
    'How the restore changed access to the cluster. Omitted if it changed nothing.',
  ],
});

export type Restored = z.infer<typeof restoredSchema>;

const resumedSchema = object({
  topics: [integer, 'Number of topics that this request resumed.'],
  schedules: [integer, 'Number of schedules that this request resumed.'],
  skipped: [
    z.array(anyString),
    'Names of the one-time schedules among them whose overdue run was not published, for example because of `catchUp: false` or a full topic. They run only if you run them manually.',
  ],
});

/** This schema is minimal, because the OpenAPI specification already defines the document's structure. */
const openApiSchema = z.looseObject({ openapi: z.string() });

/**
 * All `/v1` endpoints by name. Cluster changes are idempotent, so requesting a change that is already in effect
 * succeeds. See "Retries and idempotency" in docs/reference/http-api.md for the other endpoints.
 */
export const v1Endpoints = {
  ...topicEndpoints,
  ...publishingEndpoints,
  ...receivingEndpoints,
  ...settlingEndpoints,
  ...jobEndpoints,
  ...messageEndpoints,
  ...bulkEndpoints,
  ...moveEndpoints,
  ...flowEndpoints,
  ...stepEndpoints,
  ...childEndpoints,
  ...watchingEndpoints,
  ...outputEndpoints,
  ...subscriptionEndpoints,
  ...scheduleEndpoints,
  ...tokenEndpoints,
  ...clusterEndpoints,
  ...monitoringEndpoints,
  ...observationEndpoints,
  ...incidentEndpoints,
  saveBackup: {
    method: 'GET',
    path: '/v1/backup',
    title: 'Save a backup',
    summary: 'Streams a backup that contains every change committed before the request.',
    notes:
      'Any node can serve a backup. The cluster stays available during the backup. A truncated backup has no trailer and cannot be restored. Check a backup file with `rrmq backup verify`.',
    access: 'admin',
    answeredBy: 'any-node',
    body: undefined,
    replies: { 200: 'backup' },
    errors: ['backup-unavailable', 'overloaded'],
    examples: [{}],
  },
  restoreBackup: {
    method: 'POST',
    path: '/v1/backup',
    title: 'Restore a backup',
    summary: 'Restores a backup into an empty cluster.',
    notes:
      'The cluster must have no topics or schedules. The restored schedules and receiving from all topics stay paused until you [resume them](#resume-after-a-paused-restore), unless you send `paused=false`. Other writes are rejected until the restore finishes. If the leader changes, the request can fail with a retryable error. Send the same backup again, and the restore continues where it stopped. After other failures, the partly restored data is discarded. The tokens in the backup become valid, even if they were revoked later, and the response lists them in `tokens`.',
    access: 'admin',
    answeredBy: 'leader',
    safeToRepeat: true,
    parameters: ['restorePaused'],
    body: 'backup',
    replies: { 200: restoredSchema },
    errors: [
      'backup-malformed',
      'not-empty',
      'member-outdated',
      'restore-conflict',
      'unconfirmed',
      'transferring',
      'overloaded',
      'not-committed-in-time',
      'disk-full',
    ],
    examples: [
      {
        headers: { 'Content-Type': 'application/vnd.rrmq.backup' },
        answer: { topics: 1, messages: 3, paused: { topics: 1, schedules: 0 } },
      },
    ],
  },
  resumeRestored: {
    method: 'POST',
    path: '/v1/backup/resume',
    title: 'Resume after a paused restore',
    summary: 'Resumes the topics and schedules that a restore has paused.',
    notes:
      'Topics and schedules stay paused if they were already paused in the backup, or if you have paused them explicitly since the restore. A schedule that fell due during the pause makes one catch-up run, or counts a missed run with `catchUp: false`. If the request fails, part of the work may be done, and you can safely repeat the request.',
    access: 'admin',
    answeredBy: 'leader',
    parameters: ['idempotencyKey', 'timeoutMs'],
    body: undefined,
    replies: { 200: resumedSchema },
    errors: ['restoring'],
    examples: [{ answer: { topics: 1, schedules: 0, skipped: [] } }],
  },
  getOpenApi: {
    method: 'GET',
    path: '/v1/openapi.json',
    title: 'Get the OpenAPI document',
    summary: 'Returns the OpenAPI 3.1 description of every endpoint.',
    access: 'any-token',
    answeredBy: 'any-node',
    parameters: ['ifDocumentChanged'],
    body: undefined,
    replies: { 200: openApiSchema, 304: 'nothing' },
    errors: [],
  },
} as const satisfies Record<string, V1Endpoint>;

export type V1EndpointName = keyof typeof v1Endpoints;

/** The type of an endpoint's JSON request body, or `undefined` if it has none. */
export type V1BodyOf<Name extends V1EndpointName> =
  (typeof v1Endpoints)[Name]['body'] extends infer Body extends z.ZodType
    ? z.infer<Body>
    : undefined;

/** The type of an endpoint's successful JSON response. */
export type V1ReplyOf<Name extends V1EndpointName> = ReplyIn<(typeof v1Endpoints)[Name]['replies']>;

/** The type of the 200 response, or of the 201 response for endpoints that never return 200. */
type ReplyIn<Replies> =
  Replies extends Readonly<Record<200, infer Body extends z.ZodType>>
    ? z.infer<Body>
    : Replies extends Readonly<Record<201, infer Body extends z.ZodType>>
      ? z.infer<Body>
      : undefined;

/**
 * Returns every error code that an endpoint can produce, in the order of `problemCodes`. The routing errors
 * `unknown-path` and `method-not-allowed` belong to no endpoint and are not included.
 */
export function problemCodesOf(name: V1EndpointName): readonly ProblemCode[] {
  const endpoint: V1Endpoint = v1Endpoints[name];
  const codes = new Set([...implied(endpoint), ...endpoint.errors]);
  return (Object.keys(problemCodes) as ProblemCode[]).filter((code) => codes.has(code));
}

/** Returns the error codes implied by an endpoint's path, access level, parameters and body. */
function implied(endpoint: V1Endpoint): ProblemCode[] {
  const { method, path, access, answeredBy, parameters, body } = endpoint;
  const isRead = parameters?.includes('consistency') === true;
  return [
    'invalid-parameter',
    'internal-error',
    'not-acceptable',
    ...when(path.includes(':'), 'malformed-path'),
    // Before a node rejects an unknown token, it confirms that its token list is up to date. That requires a leader.
    ...when(access !== 'open', 'unauthorized', 'no-leader'),
    // Any token is sufficient if the path names no topic or schedule.
    ...when(access === 'admin' || /:(?:topic|name)\b/.test(path), 'forbidden'),
    ...when(access === 'admin', 'admin-token-required'),
    ...when(
      ['publish', 'read', 'receive', 'control', 'manage'].includes(access),
      'page-not-allowed',
    ),
    ...when(
      answeredBy === 'leader' || isRead,
      'not-leader',
      'no-leader',
      'leader-unreachable',
      'shutting-down',
      'overloaded',
    ),
    ...when(isRead, 'index-not-reached'),
    // The leader's response to a forwarded request can be lost.
    ...when(answeredBy === 'leader' && method !== 'GET', 'not-committed-in-time'),
    ...when((access === 'control' || access === 'manage') && method !== 'GET', 'restoring'),
    ...when(parameters?.includes('idempotencyKey') === true, 'key-reused'),
    ...when(repeatRuleOf(endpoint) === 'keyed', 'request-forgotten'),
    ...when(body !== undefined, 'unsupported-media-type'),
    // An endpoint without a body rejects any body other than `{}`.
    ...when(body !== 'backup', 'invalid-body', 'body-too-large'),
    ...when(typeof body === 'object', 'malformed-json', 'overloaded'),
  ];
}

const when = (condition: boolean, ...codes: readonly ProblemCode[]): readonly ProblemCode[] =>
  condition ? codes : [];
