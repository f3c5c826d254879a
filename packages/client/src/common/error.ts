import type { ErrorCode, Outcome, ProblemCode } from '@rrmq/contract';
import { codeOf, withPeriod } from '@rrmq/contract/internal';
import { findCertificateHint } from './certificate-hints.ts';

export { withPeriod as asSentence };

/**
 * Identifies why a call failed. Most codes come from the server (see `problemCodes` and `errorCodes` in
 * `@rrmq/contract`).
 *
 * Settling a delivery adds these codes:
 * - `lease-lost`: the lease has expired. An ack still counts until the message is delivered again, changed, removed or dead.
 * - `cancelled`: the message was canceled while it was leased.
 * - `settled-otherwise`: the delivery was already settled in a different way.
 * - `invalid-token`: the lease token is not valid for the topic.
 *
 * The client adds these codes:
 * - `unreachable`: the client could not connect to any node.
 * - `untrusted-certificate`: a node's TLS certificate failed verification.
 * - `wrong-scheme`: an `https` URL points to a port that does not use TLS.
 * - `connection-lost`: the connection broke after the request may have been sent.
 * - `other-cluster`: a server has refused a worker's request, but is not the cluster that the worker has received jobs from.
 * - `timeout`: no response arrived in time.
 * - `aborted`: the caller's `AbortSignal` was aborted.
 * - `suspended`: a suspended job has ended, or continues in another run. Only `job.signal` has this reason.
 * - `closed`: the client is closed.
 * - `too-many-pending`: the call would exceed `maxPendingCalls` or `maxPendingBytes`.
 * - `unexpected-reply`: the response was not recognized. The URL may point to another service.
 * - `output-superseded`: a retry has replaced output that the reader may already have. Read it again from the start.
 * - `result-dropped`: an awaited job has completed, but its result could not be stored. Do not publish the job again.
 */
export type RrmqErrorCode =
  | ErrorCode
  | ProblemCode
  | 'lease-lost'
  | 'cancelled'
  | 'settled-otherwise'
  | 'invalid-token'
  | 'unreachable'
  | 'untrusted-certificate'
  | 'wrong-scheme'
  | 'connection-lost'
  | 'other-cluster'
  | 'timeout'
  | 'aborted'
  | 'suspended'
  | 'closed'
  | 'too-many-pending'
  | 'unexpected-reply'
  | 'output-superseded'
  | 'result-dropped';

/** The properties used to construct an {@link RrmqError}. */
export interface RrmqErrorDetails {
  readonly code: RrmqErrorCode;
  readonly outcome: Outcome;
  readonly retryable: boolean;
  readonly status?: number;
  readonly url?: string;
  readonly published?: number;
  readonly messageId?: string;
  readonly rejectedBy?: string | undefined;
  readonly field?: string | undefined;
  /** Must not be a raw HTTP library error, which can contain credentials. See `plainCause`. */
  readonly cause?: Error;
}

/** Tells the SDK's errors apart in every copy of the SDK. Bundlers such as Next.js load several. */
export const ERROR_KIND: unique symbol = Symbol.for('rrmq.error');

/**
 * Implements `instanceof` across copies of the SDK, for a class whose prototype has the property
 * `brand`. An application's subclass only inherits that property, and keeps the usual test.
 */
export function isInstance(value: unknown, prototype: object, brand: symbol): boolean {
  if (typeof value !== 'object' || value === null) return false;
  if (Object.prototype.isPrototypeOf.call(prototype, value)) return true;
  const inherited = Reflect.getPrototypeOf(value);
  if (inherited === null || !Object.hasOwn(prototype, brand)) return false;
  return Reflect.get(inherited, brand) === Reflect.get(prototype, brand);
}

/** The error that client methods reject with. `code` identifies the cause. Check `outcome` before retrying. */
export class RrmqError extends Error {
  override readonly name = 'RrmqError';
  readonly code: RrmqErrorCode;
  /**
   * `none` if the call had no effect and never will. `unknown` if the call may have taken effect or may still take
   * effect.
   */
  readonly outcome: Outcome;
  /** Whether the call may succeed later without manual intervention. Check `outcome` before retrying. */
  readonly retryable: boolean;
  /** HTTP status of the error response, or `undefined` if there was no response. */
  declare readonly status: number | undefined;
  /** URL of the node that the error refers to, usually the last one contacted. */
  declare readonly url: string | undefined;

  /** For a failed `publishMany` call, the number of messages that earlier batches published before the failure. */
  declare readonly published: number | undefined;

  /** For a failed `publishAndWait` or `waitFor` call, the ID of the message. It is unset if no message was published. */
  declare readonly messageId: string | undefined;

  /** The subscriber, or the topic of a flow's step, that rejected a publish. */
  declare readonly rejectedBy: string | undefined;

  /** The invalid field or parameter of the request, such as `backoff.maxMs`. Some validation errors do not report it. */
  declare readonly field: string | undefined;

  /** Description of the failure. `message` is this text followed by an SDK-specific hint, if there is one. */
  readonly reason: string;

  constructor(reason: string, details: RrmqErrorDetails) {
    const { cause } = details;
    super(withHint(reason, details), cause === undefined ? undefined : { cause });
    this.reason = reason;
    this.code = details.code;
    this.outcome = details.outcome;
    this.retryable = details.retryable;
    // Set these properties only if they have values, so that logged errors do not list undefined properties.
    if (details.status !== undefined) this.status = details.status;
    if (details.url !== undefined) this.url = details.url;
    if (details.published !== undefined) this.published = details.published;
    if (details.messageId !== undefined) this.messageId = details.messageId;
    if (details.rejectedBy !== undefined) this.rejectedBy = details.rejectedBy;
    if (details.field !== undefined && details.field !== '') this.field = details.field;
  }

  get [ERROR_KIND](): string {
    return 'rrmq-error';
  }

  static override [Symbol.hasInstance](value: unknown): boolean {
    return isInstance(value, this.prototype, ERROR_KIND);
  }
}

/** Returns a copy of an error with another reason and some other details. */
export function amended(
  { code, outcome, retryable, status, url, rejectedBy, field, cause }: RrmqError,
  reason: string,
  changes: Partial<RrmqErrorDetails>,
): RrmqError {
  return new RrmqError(reason, {
    code,
    outcome,
    retryable,
    rejectedBy,
    field,
    ...(status === undefined ? {} : { status }),
    ...(url === undefined ? {} : { url }),
    ...(cause instanceof Error ? { cause } : {}),
    ...changes,
  });
}

/** Creates a non-retryable error for a call that is rejected before anything is sent. */
export function invalidCall(code: RrmqErrorCode, reason: string, field?: string): RrmqError {
  return new RrmqError(reason, { code, outcome: 'none', retryable: false, field });
}

export const hasCode = (error: unknown, code: RrmqErrorCode): boolean =>
  error instanceof RrmqError && error.code === code;

/** Returns whether a call failed with `code` after an earlier attempt that may have taken effect. */
export function failedAfterRetry(error: unknown, code: RrmqErrorCode): boolean {
  return error instanceof RrmqError && error.code === code && error.outcome === 'unknown';
}

const ENSURE_HINT = 'In the SDK, use client.topics.ensure(name).';

/** Hints by error code. If the node's error already suggests an HTTP request, the hint gives the SDK equivalent. */
const hints: Readonly<Partial<Record<RrmqErrorCode, string>>> = {
  'unknown-topic': ENSURE_HINT,
  'unknown-target': ENSURE_HINT,
  'unknown-source': ENSURE_HINT,
  'topic-exists':
    'In the SDK, use client.topics.ensure(name, settings) to keep the topic as it is, or client.topics.update(name, changes) to change it.',
  'version-mismatch': 'In the SDK, read the resource again and pass the result as ifMatch.',
  'schedule-exists':
    "In the SDK, choose another name, or replace the existing schedule with one call that passes { ifMatch: '*' }.",
  'topic-full': 'In the SDK, change limits with client.topics.update(name, { limits }).',
  'message-too-large': 'In the SDK, change limits with client.topics.update(name, { limits }).',
  'no-retention':
    'In the SDK, use client.topics.update(name, { retention: { completedMs: 3_600_000 } }).',
  paused: 'In the SDK, use client.topics.resume(name).',
  unauthorized: 'In the SDK, pass a token to connect() as token or adminToken.',
  forbidden: 'In the SDK, an administrator can create a token with client.tokens.create().',
  'admin-token-required': 'In the SDK, pass the admin token to connect() as adminToken.',
  timeout: 'Check that the nodes are running and not overloaded, or increase timeoutMs.',
  'connection-lost': 'Check the node, the network and any proxy in between.',
  unreachable: 'Check that the cluster is running and that the URLs are correct.',
  'lease-lost':
    'The job may be delivered again. Use a longer leaseMs, or extend the lease before it expires.',
  cancelled: 'Stop processing the job. It will not be delivered again.',
  'too-many-pending':
    'Await earlier calls before making more, or raise maxPendingCalls and maxPendingBytes.',
  closed: 'Create a new client with connect().',
};

/** Matches the URLs at which a development cluster can listen. */
const LOCAL_URL = /^http:\/\/(?:localhost|127\.0\.0\.1|\[::1\]):/;

function withHint(reason: string, { code, cause, url = '' }: RrmqErrorDetails): string {
  if (code === 'unreachable' && LOCAL_URL.test(url))
    return `${withPeriod(reason)} Check the URLs, or start a local cluster with \`rrmq dev\`.`;
  const hint = findCertificateHint(code, cause) ?? hints[code];
  return hint === undefined ? reason : `${withPeriod(reason)} ${hint}`;
}

/** Creates the error for a topic name that failed validation with `problem`. */
export function invalidTopicName(problem: string): RrmqError {
  return invalidCall(
    'invalid-topic-name',
    `${problem.charAt(0).toUpperCase()}${problem.slice(1)}.`,
  );
}

export const firstLineOf = (text: string): string => text.split('\n', 1).join('');

/** Returns an error's message without any hint. OpenSSL errors are reduced to their reason, without source locations. */
export function reasonOf(error: unknown): string {
  if (error instanceof RrmqError) return error.reason;
  const text = (error instanceof Error ? error.message : String(error)).trim();
  if (text === '') return describeEmptyError(error);
  return /:SSL routines:[^:]*:([^:]+):/.exec(text)?.[1] ?? text;
}

/**
 * Describes an error that has an empty message. Node.js throws such an `AggregateError` when it cannot connect to any
 * of a host's addresses.
 */
function describeEmptyError(error: unknown): string {
  if (!(error instanceof Error)) return 'unknown error';
  if (error instanceof AggregateError) {
    const reasons = error.errors.map((each) => reasonOf(each));
    if (reasons.length > 0) return reasons.join(', ');
  }
  return error.cause === undefined ? (codeOf(error) ?? error.name) : reasonOf(error.cause);
}

/**
 * Copies only the message and code of a low-level error. The original error references the whole request, so logging
 * that error would leak the token.
 */
export function plainCause(error: unknown): Error {
  if (error instanceof RrmqError && error.cause instanceof Error) return error.cause;
  const code = codeOf(error);
  const cause = Object.assign(new Error(reasonOf(error)), code === undefined ? {} : { code });
  // The internal stack trace is not useful, and the wrapping error has its own stack trace.
  cause.stack = `Error: ${cause.message}`;
  return cause;
}
