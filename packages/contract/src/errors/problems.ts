import * as z from 'zod';
import { anyBoolean, anyString, integer, object } from '../schemas/fields.ts';
import { PROBLEM_DETAIL_LENGTH_MAX } from '../schemas/limits.ts';
import type { ErrorCodeInfo } from './error-codes.ts';

/** How a `/v1` error code maps to HTTP and what it means for retries. */
export interface ProblemCodeInfo extends ErrorCodeInfo {
  /** Short human-readable summary, the same for every error with this code. */
  readonly title: string;
}

const none = (status: number, retryable: boolean, title: string) =>
  ({ status, outcome: 'none', retryable, title }) as const satisfies ProblemCodeInfo;

const unknown = (status: number, retryable: boolean, title: string) =>
  ({ status, outcome: 'unknown', retryable, title }) as const satisfies ProblemCodeInfo;

/**
 * All error codes under `/v1`, and the only place that maps these codes to HTTP statuses. The root API uses
 * `errorCodes`, where the same code can have a different status. Codes may be added but are never renamed. Clients must
 * handle an unknown code by its HTTP status (see `outcomeOfStatus`).
 */
export const problemCodes = {
  /** The `Location` and `RRMQ-Leader` headers point to the leader. */
  'not-leader': none(307, true, 'This node is not the leader'),
  'malformed-json': none(400, false, 'Request body is not valid JSON'),
  /** The body is valid JSON but fails validation. `detail` names the field. */
  'invalid-body': none(400, false, 'Invalid request body'),
  /** A path, query or header parameter is malformed. `detail` names it. */
  'invalid-parameter': none(400, false, 'Invalid parameter'),
  'malformed-path': none(400, false, 'Path is not valid percent-encoded UTF-8'),
  /** The requested change is not possible with the current members. */
  'invalid-change': none(400, false, 'Invalid membership change'),
  /** Any data already restored from the upload is discarded. */
  'backup-malformed': none(400, false, 'Backup is corrupt or incomplete'),
  /** The token is missing, unknown, deleted or expired. */
  unauthorized: none(401, false, 'A valid token is required'),
  forbidden: none(403, false, 'Token lacks the required scope'),
  /** A browser sent a cross-origin request without a token, and the node does not allow that origin. */
  'page-not-allowed': none(403, false, 'Cross-origin request not allowed'),
  /** The node has no admin token, so only clients on the same machine can use this endpoint. */
  'admin-token-required': none(403, false, 'Admin token required'),
  'unknown-path': none(404, false, 'Endpoint not found'),
  'unknown-topic': none(404, false, 'Topic not found'),
  'unknown-message': none(404, false, 'Message not found'),
  /** The destination topic of a redrive, replay, move task, `deadLetterTo` or `copyDeadTo`, or the topic in `rateFrom`, does not exist. */
  'unknown-target': none(404, false, 'Target topic not found'),
  'unknown-source': none(404, false, 'Source topic not found'),
  'unknown-subscription': none(404, false, 'Subscription not found'),
  'unknown-schedule': none(404, false, 'Schedule not found'),
  'unknown-flow': none(404, false, 'Flow not found'),
  /** The flow, or a job that is redriven with `fromStep`, has no step with this name. */
  'unknown-step': none(404, false, 'Step not found'),
  'unknown-token': none(404, false, 'Token not found'),
  'no-redrive': none(404, false, 'No redrive is running'),
  'no-move': none(404, false, 'No move task is running'),
  'unknown-member': none(404, false, 'Cluster member not found'),
  /** The `Allow` header lists the methods that the path supports. */
  'method-not-allowed': none(405, false, 'Method not allowed'),
  'not-acceptable': none(406, false, 'Accept header excludes the response type'),
  'address-taken': none(409, false, 'Address is used by another member'),
  /** The cluster has `CLIENT_TOKENS_MAX` tokens, and none of them has expired. */
  'too-many-tokens': none(409, false, 'Token limit reached'),
  'too-many-schedules': none(409, false, 'Schedule limit reached'),
  /** A topic would have more than `SUBSCRIPTIONS_MAX` subscribers or sources. */
  'too-many-subscriptions': none(409, false, 'Subscription limit reached'),
  'subscription-loop': none(409, false, 'Subscription would create a loop'),
  /** `keys.byPriority` cannot be turned on or off until no ready job has a key. */
  'keyed-backlog': none(409, false, 'Topic has ready jobs with keys'),
  /** The topic in `rateFrom` has no `rate` of its own. */
  'invalid-rate-owner': none(409, false, 'Topic in rateFrom has no rate of its own'),
  /** A topic cannot be deleted, lose its `rate` or gain a `rateFrom` while other topics share its rates. */
  'rate-in-use': none(409, false, 'Other topics share the rates of this topic'),
  'too-many-paused-keys': none(409, false, 'Too many paused keys'),
  /** A dead letter has the `dedupId`. Redrive or delete that job. */
  'duplicate-of-dead-letter': none(409, false, 'Deduplication ID belongs to a dead letter'),
  /** The message is leased, is a dead letter, or has expired. */
  'not-waiting': none(409, false, 'Message is not ready or delayed'),
  /** Only a completed message can be replayed. */
  'not-completed': none(409, false, 'Message is not completed'),
  /** The topic does not keep completed messages, so a request cannot wait for the outcome of a message. */
  'no-retention': none(409, false, 'Topic has no retention'),
  /** The lease has ended, so its former holder cannot record steps or update the job. */
  'lease-lost': none(409, false, 'Lease has ended'),
  /** Another client cancelled the job while it was leased. */
  cancelled: none(409, false, 'Job was cancelled'),
  /** The job has a step of another kind with the same name, or a new call has no message. */
  'step-conflict': none(409, false, 'Step contradicts the recorded steps'),
  'too-many-steps': none(409, false, 'Step limit reached'),
  /** The large results of a job's steps and children would exceed their total limit. */
  'results-too-large': none(409, false, 'Results of the job are too large'),
  /** The cursor belongs to the output of another job, or was issued before a restore. */
  'stale-cursor': none(409, false, 'Cursor does not belong to this output'),
  /** The job's wait for the signal has timed out, the job has completed, or its output has no room for an answer. */
  'signal-too-late': none(409, false, 'Job no longer accepts this signal'),
  /** A request that makes tokens mandatory must itself include a token. */
  'change-in-progress': none(409, true, 'Another membership change is in progress'),
  /** Too few voters of the new configuration are reachable and up to date. */
  'would-lose-quorum': none(409, false, 'Change would leave the cluster without a quorum'),
  /** The member is lagging or is receiving a snapshot. */
  'not-caught-up': none(409, true, 'Member has not caught up with the leader'),
  /** The member is a learner or is being removed, so it cannot become the leader. */
  'not-voter': none(409, false, 'Member is not a voter'),
  /** The leader cannot reach the member. */
  'member-unreachable': none(409, true, 'Member is unreachable'),
  /** The request needs a newer cluster version, and an upgrade is incomplete or held. */
  'member-outdated': none(409, false, 'Cluster version is too old'),
  /** A backup can only be restored into an empty cluster. */
  'not-empty': none(409, false, 'Cluster is not empty'),
  /** Either publishing or receiving is paused. */
  paused: none(409, true, 'Topic is paused'),
  'in-progress': none(409, true, 'A purge, redrive or move task is already running'),
  /**
   * The producer skipped a sequence number, or a new producer did not start at 1. This error does not reveal whether
   * earlier attempts of the same request were applied.
   */
  'producer-sequence-gap': none(409, false, 'Producer skipped a sequence number'),
  /**
   * The producer has published with a higher epoch, or the result for this sequence number is too old and is no longer
   * stored.
   */
  'producer-fenced': none(409, false, 'Producer fenced'),
  /** All of a stream's leases expired, so its client is gone or is not settling messages. */
  'nothing-settled': none(409, true, 'Stream closed because its leases kept expiring'),
  /** Another restore is running or has replaced this one. */
  'restore-conflict': none(409, false, 'Another restore is in progress'),
  /** The request has `If-None-Match: *`, but the topic exists. */
  'topic-exists': none(412, false, 'Topic already exists'),
  /** The request has `If-None-Match: *`, but the schedule exists. */
  'schedule-exists': none(412, false, 'Schedule already exists'),
  /** The request has `If-None-Match: *`, but the subscription exists. */
  'subscription-exists': none(412, false, 'Subscription already exists'),
  /** The ETag of the topic, schedule or subscription does not satisfy the request's precondition. */
  'version-mismatch': none(412, false, 'Version does not match'),
  'message-too-large': none(413, false, 'Message is too large for the topic'),
  /** The request would create more than `COPIES_MAX` message copies across all subscribers. */
  'too-many-copies': none(413, false, 'Publish exceeds the fan-out limit'),
  'body-too-large': none(413, false, 'Request body is too large'),
  /** The endpoint does not accept the request's content type or encoding. */
  'unsupported-media-type': none(415, false, 'Unsupported media type'),
  /** An NDJSON upload failed partway through. See `partlyPublishedSchema`. */
  'partly-published': none(422, false, 'Only some lines were published'),
  /** The `cost` of a published message exceeds the limit of one of the topic's rates. */
  'cost-above-limit': none(422, false, 'Cost exceeds a rate limit of the topic'),
  'key-reused': none(422, false, 'Idempotency key was used for a different request'),
  /** The producer already used this sequence number for a different number of messages. */
  'producer-step-reused': none(
    422,
    false,
    'Producer sequence number was used for a different publish',
  ),
  /** The new messages would exceed the topic's limits. The `overflow` policy may still have removed older messages. */
  'topic-full': none(429, true, 'Topic is full'),
  'internal-error': unknown(500, true, 'Internal server error'),
  /** This node is not the leader and does not know of one. */
  'no-leader': none(503, true, 'Cluster has no leader'),
  /** This node knows which node is the leader but cannot connect to the leader. */
  'leader-unreachable': none(503, true, 'Leader is unreachable'),
  /** This node is the leader, but a quorum has not yet confirmed its leadership or has stopped responding. */
  unconfirmed: none(503, true, 'Leader is not confirmed by a quorum'),
  /** The node has not yet applied the log up to `minIndex`. */
  'index-not-reached': none(503, true, 'Node has not reached the requested log index'),
  /** The `RRMQ-Leader` header has the new leader's URL, if it is known. */
  'leadership-moved': none(503, true, 'Leader changed during the request'),
  transferring: none(503, true, 'Leadership transfer is in progress'),
  'shutting-down': none(503, true, 'Node is shutting down'),
  /** The node cannot start a backup now. Retry later or on another node. */
  'backup-unavailable': none(503, true, 'Backup is temporarily unavailable'),
  /** The cluster rejects other commands until the restore finishes. */
  restoring: none(503, true, 'Cluster is restoring a backup'),
  /** The node has too many uncommitted commands, is receiving too much data, or has too many receive requests waiting. */
  overloaded: none(503, true, 'Node is overloaded'),
  /** The list of problems has an entry with the severity in `check`, or a worse one. */
  'check-failed': none(503, true, 'Cluster has a problem'),
  /** The command was proposed, but this node does not know whether it was committed. */
  'not-committed-in-time': unknown(504, true, 'Request was not committed in time'),
  /**
   * The request repeats an attempt that the cluster may have forgotten, so it was not executed. Check whether that
   * attempt took effect.
   */
  'request-forgotten': unknown(504, false, 'Outcome of the first attempt is unknown'),
  /** The target did not become the leader in time. This node is still the leader, or a third node took over. */
  'transfer-timeout': unknown(504, true, 'Leadership transfer timed out'),
  /** Too few nodes have free disk space to accept commands that add data. */
  'disk-full': none(507, false, 'Cluster is out of disk space'),
} as const satisfies Record<string, ProblemCodeInfo>;

/** An error code under `/v1`. */
export type ProblemCode = keyof typeof problemCodes;

export function isProblemCode(text: string): text is ProblemCode {
  return Object.hasOwn(problemCodes, text);
}

/** Media type of error responses under `/v1` (RFC 9457). */
export const PROBLEM_MEDIA_TYPE = 'application/problem+json';

// The annotation lets the SDK's web build use the rest of this file without bundling Zod.
/** The body of every error response under `/v1`. A newer node may send a `code` that this version does not know. */
export const problemSchema = /* @__PURE__ */ (() =>
  object({
    type: [anyString, 'The error code, prefixed with `urn:rrmq:problem:`.'],
    title: [anyString, 'Short summary, the same for every error with this code.'],
    status: [integer, 'HTTP status of the response.'],
    code: [anyString, 'Stable error code. Use it to handle errors in your program.'],
    retryable: [
      anyBoolean,
      'Whether the same request may succeed later without manual intervention.',
    ],
    outcome: [
      z.enum(['none', 'unknown']),
      '`none` if the request had no effect and never will. `unknown` if it may have taken effect.',
    ],
    detail: [anyString, 'Human-readable explanation of this particular error.'],
    field: [
      anyString.exactOptional(),
      'The path of an invalid field, such as `backoff.maxMs`, or the name of an invalid parameter. Some validation errors omit it.',
    ],
    topic: [anyString.exactOptional(), 'The topic that rejected a step of a new flow, if one did.'],
    deadLetter: [
      anyString.exactOptional(),
      'For `duplicate-of-dead-letter`, the ID of the job that has the `dedupId`.',
    ],
    subscriber: [anyString.exactOptional(), 'The subscriber that rejected a publish, if one did.'],
    blocked: [
      z.array(integer).exactOptional(),
      'Zero-based positions of the messages in the request that are routed to `subscriber`.',
    ],
  }))();

export type Problem = z.infer<typeof problemSchema>;

/** Builds the error body for `code`. `detail` is truncated to `PROBLEM_DETAIL_LENGTH_MAX` characters. */
export function problemOf(code: ProblemCode, detail: string): Problem {
  const { title, status, retryable, outcome } = problemCodes[code];
  const type = `urn:rrmq:problem:${code}`;
  return { type, title, status, code, retryable, outcome, detail: shortened(detail) };
}

function shortened(text: string): string {
  if (text.length <= PROBLEM_DETAIL_LENGTH_MAX) return text;
  // Avoid splitting a surrogate pair.
  return `${text.slice(0, PROBLEM_DETAIL_LENGTH_MAX - 1).replace(/[\uD800-\uDBFF]$/, '')}…`;
}
