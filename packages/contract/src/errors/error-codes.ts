import { ERROR_TEXT_LENGTH_MAX } from '../schemas/limits.ts';

/**
 * Whether a failed request took effect:
 * - `none`: it was not applied and never will be.
 * - `unknown`: it may have been applied, or may still be applied later.
 */
export type Outcome = 'none' | 'unknown';

/** How an error code maps to HTTP and what it means for retries. */
export interface ErrorCodeInfo {
  /** HTTP status of the response. */
  readonly status: number;
  readonly outcome: Outcome;
  /**
   * Whether the same request may succeed later, on this or another node, without manual intervention. If `outcome` is
   * `unknown`, a retry is safe only if the endpoint allows it (see `Endpoint.repeatable`).
   */
  readonly retryable: boolean;
}

/**
 * All error codes of the root API, and the only place that maps these codes to HTTP statuses. Codes may be added but
 * are never renamed. Clients must handle an unknown code by its HTTP status (see `outcomeOfStatus`).
 */
export const errorCodes = {
  /** The request body is not valid JSON. */
  'malformed-json': { status: 400, outcome: 'none', retryable: false },
  /** A required field is missing, or a field has the wrong type or size. */
  'invalid-body': { status: 400, outcome: 'none', retryable: false },
  /** The path is not valid percent-encoded UTF-8. */
  'malformed-path': { status: 400, outcome: 'none', retryable: false },
  /** The topic name is empty, too long or not valid Unicode. */
  'invalid-topic-name': { status: 400, outcome: 'none', retryable: false },
  /** The `Producer-*` headers are incomplete or malformed. */
  'invalid-producer': { status: 400, outcome: 'none', retryable: false },
  /** The topic already exists. */
  'topic-exists': { status: 400, outcome: 'none', retryable: false },
  /** This node is a follower. The `RRMQ-Leader` header has the leader's URL. */
  'not-leader': { status: 400, outcome: 'none', retryable: true },
  /** This node is not the leader and does not know of one. */
  'no-leader': { status: 400, outcome: 'none', retryable: true },
  /** This node is the leader, but a quorum has not yet confirmed its leadership or has stopped responding. */
  unconfirmed: { status: 400, outcome: 'none', retryable: true },
  /** This node is shutting down and does not accept new requests. */
  'shutting-down': { status: 400, outcome: 'none', retryable: true },
  /**
   * The producer skipped a sequence number, or a new producer did not start at 1. This error does not reveal whether
   * earlier attempts of the same request were applied.
   */
  'producer-sequence-gap': { status: 400, outcome: 'none', retryable: false },
  /** The same producer has published with a higher epoch, so this epoch is no longer accepted. */
  'producer-fenced': { status: 400, outcome: 'none', retryable: false },
  /** The producer already used this sequence number for a batch of several messages. */
  'producer-step-reused': { status: 400, outcome: 'none', retryable: false },
  /** The token is missing, unknown, deleted or expired. */
  unauthorized: { status: 401, outcome: 'none', retryable: false },
  /** The token lacks the required scope. */
  forbidden: { status: 403, outcome: 'none', retryable: false },
  /** A browser sent a cross-origin request without a token, and the node does not allow that origin. */
  'page-not-allowed': { status: 403, outcome: 'none', retryable: false },
  /** The topic does not exist. */
  'unknown-topic': { status: 404, outcome: 'none', retryable: false },
  /** The topic has no message that can be popped now. */
  'no-message': { status: 404, outcome: 'none', retryable: false },
  /** No endpoint matches the path. */
  'unknown-path': { status: 404, outcome: 'none', retryable: false },
  /** The path exists but does not support this method. */
  'method-not-allowed': { status: 405, outcome: 'none', retryable: false },
  /** The command was proposed, but it did not commit within `ROOT_COMMIT_TIMEOUT_MS` or the leader stepped down. */
  'not-committed-in-time': { status: 408, outcome: 'unknown', retryable: true },
  /** The message exceeds the topic's size limit. */
  'message-too-large': { status: 413, outcome: 'none', retryable: false },
  /** The body is larger than `BODY_BYTES_MAX`. */
  'body-too-large': { status: 413, outcome: 'none', retryable: false },
  /** The node hit an unexpected error. */
  'internal-error': { status: 500, outcome: 'unknown', retryable: true },
  /** Too many commands are waiting to be committed. */
  overloaded: { status: 503, outcome: 'none', retryable: true },
  /** Publishing to the topic is paused. If receiving is paused, the pop endpoint returns this code with status 404. */
  paused: { status: 503, outcome: 'none', retryable: true },
  /** The message would exceed the topic's limits. */
  'topic-full': { status: 503, outcome: 'none', retryable: true },
  /** The cluster is restoring a backup and rejects other commands until the restore finishes. */
  restoring: { status: 503, outcome: 'none', retryable: true },
  /** Too few nodes have free disk space to accept new messages. Messages can still be popped. */
  'disk-full': { status: 507, outcome: 'none', retryable: false },
} as const satisfies Record<string, ErrorCodeInfo>;

/** An error code of the root API. */
export type ErrorCode = keyof typeof errorCodes;

export function isErrorCode(text: string): text is ErrorCode {
  return Object.hasOwn(errorCodes, text);
}

/**
 * Infers from the HTTP status whether a request took effect. Use this when the error code is unknown. The request may
 * have taken effect if the status is 408, or any 5xx except 503 and 507. Any other error status means that nothing was
 * changed.
 */
export function outcomeOfStatus(status: number): Outcome {
  if (status === 503 || status === 507) return 'none';
  return status === 408 || status >= 500 ? 'unknown' : 'none';
}

/** A parsed `RRMQ-Error` header. */
export interface ErrorHeader {
  readonly code: ErrorCode;
  readonly text: string;
}

/**
 * Formats an `RRMQ-Error` header as `<code>: <text>`. Characters that are not printable ASCII become `?`, and the text
 * is truncated to `ERROR_TEXT_LENGTH_MAX` characters.
 */
export function formatErrorHeader(code: ErrorCode, text: string): string {
  return `${code}: ${text.slice(0, ERROR_TEXT_LENGTH_MAX).replace(/[^\x20-\x7e]/g, '?')}`;
}

/** Parses an `RRMQ-Error` header. Returns `undefined` if the header is missing or its code is unknown. */
export function parseErrorHeader(value: string | undefined): ErrorHeader | undefined {
  const [, code, text] = /^([a-z-]+): (.*)$/.exec(value ?? '') ?? [];
  if (code === undefined || text === undefined || !isErrorCode(code)) return undefined;
  return { code, text };
}
