import type { ErrorCode, Outcome, ProblemCode } from '@rrmq/contract';

/**
 * Why a call failed: a code of the server (`errorCodes` and `problemCodes` of `@rrmq/contract`), or one of the client's own.
 * - `unreachable`: no node could be connected to; nothing was sent.
 * - `untrusted-certificate`: no node could be connected to, and one showed a certificate that is not trusted; nothing was sent.
 * - `wrong-scheme`: no node could be connected to, and one with an https URL speaks no TLS; nothing was sent.
 * - `connection-lost`: the connection broke after the request may have been sent.
 * - `timeout`: no answer in time.
 * - `aborted`: the caller's `AbortSignal` ended the call.
 * - `closed`: the client is closed.
 * - `too-many-pending`: more calls, or more bytes, are under way than the client may hold.
 * - `unexpected-reply`: the answer is not one of RRMQ's; perhaps another service listens there.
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
  | 'timeout'
  | 'aborted'
  | 'closed'
  | 'too-many-pending'
  | 'unexpected-reply';

/** Everything about a failure besides its message. */
export interface RrmqErrorDetails {
  readonly code: RrmqErrorCode;
  readonly outcome: Outcome;
  readonly retryable: boolean;
  readonly status?: number;
  readonly url?: string;
  readonly published?: number;
  /** Never an error of a library as it is: see `plainCause`. */
  readonly cause?: Error;
}

/** The only error a call rejects with; `connect` throws it when the URLs are wrong (`invalid-parameter`). */
export class RrmqError extends Error {
  override readonly name = 'RrmqError';
  readonly code: RrmqErrorCode;
  /** `none`: the call certainly had no effect and will have none. `unknown`: it may have, or may still. */
  readonly outcome: Outcome;
  /** Whether calling again later may succeed with nothing changed by a human; read `outcome` first. */
  readonly retryable: boolean;
  /** The HTTP status of the refusal, or `undefined` when no answer came. */
  declare readonly status: number | undefined;
  /** The node that was asked last; of several asked at once, the one that the message is about. `undefined`: none. */
  declare readonly url: string | undefined;

  /** How many messages a `publishMany` that did not go as one had published before it failed. */
  declare readonly published: number | undefined;

  /** What went wrong; `message` says in addition what can be done about it in code. */
  readonly reason: string;

  constructor(reason: string, details: RrmqErrorDetails) {
    const { code, cause } = details;
    super(withHint(reason, code), cause === undefined ? undefined : { cause });
    this.reason = reason;
    this.code = details.code;
    this.outcome = details.outcome;
    this.retryable = details.retryable;
    // Printed are only those that say something.
    if (details.status !== undefined) this.status = details.status;
    if (details.url !== undefined) this.url = details.url;
    if (details.published !== undefined) this.published = details.published;
  }
}

/** The error of a call that is refused before anything is sent, and would be again. */
export function refused(code: RrmqErrorCode, reason: string): RrmqError {
  return new RrmqError(reason, { code, outcome: 'none', retryable: false });
}

/** Whether a call was refused with this code after a try that may have taken effect. */
export function isRepeated(error: unknown, code: RrmqErrorCode): boolean {
  return error instanceof RrmqError && error.code === code && error.outcome === 'unknown';
}

/** What the caller can do about an error, by its code. The messages of other codes need no hint. */
const hints: Readonly<Partial<Record<RrmqErrorCode, string>>> = {
  'unknown-topic': 'create it first, with client.topics.create(name)',
  'unknown-target': 'create it first, with client.topics.create(name)',
  'topic-exists': 'pass { ifNotExists: true } if that is fine',
  'version-mismatch': 'get the topic again, and decide anew',
  'topic-full': 'consume faster, or raise the limits with client.topics.update(name, { limits })',
  'message-too-large':
    'send a reference in its place, or raise limits.maxMessageBytes with client.topics.update',
  paused: 'client.topics.resume(name) ends that',
  unauthorized: 'pass connect(urls, { token }), or { adminToken } for the cluster and backups',
  forbidden: 'use a token with that scope: client.tokens.create makes one',
  'would-lock-out': 'make a token that allows admin, and connect with it: client.tokens.create',
  'admin-token-required':
    'start the nodes with an admin token, and pass connect(urls, { adminToken })',
  timeout: 'see whether the nodes run, and are not overloaded; or give the call a longer timeoutMs',
  'connection-lost': 'see whether the node has ended, or something between it and you',
  'untrusted-certificate':
    'pass connect(urls, { ca }), the certificate of the authority that signed it, and use the name in it',
  unreachable: 'check that the cluster runs, and that the URLs are those of its nodes',
  'no-leader': 'most of the nodes must run, and reach each other',
  'disk-full': 'give the nodes more disk, or consume what they hold',
  'lease-lost':
    'the message is delivered again; ask for a longer leaseMs, or extend leases in time',
  cancelled: 'it is not delivered again: stop working on it',
  'too-many-pending':
    'await calls before you make more, or raise maxPendingCalls and maxPendingBytes',
  closed: 'make calls before client.close()',
};

/** What went wrong, and what can be done about it. */
function withHint(reason: string, code: RrmqErrorCode): string {
  const hint = hints[code];
  return hint === undefined ? reason : `${reason}. What helps: ${hint}`;
}

/** What an error says, in one line, without a hint; of OpenSSL's errors only their reason, without places in its source. */
export function reasonOf(error: unknown): string {
  if (error instanceof RrmqError) return error.reason;
  const text = (error instanceof Error ? error.message : String(error)).trim();
  if (text === '') return wordlessReason(error);
  return /:SSL routines:[^:]*:([^:]+):/.exec(text)?.[1] ?? text;
}

/** Node.js says nothing itself when a name has several addresses and none of them answers: each has its own error. */
function wordlessReason(error: unknown): string {
  if (!(error instanceof Error)) return 'no reason was given';
  if (error instanceof AggregateError) {
    const reasons = error.errors.map((each) => reasonOf(each));
    if (reasons.length > 0) return reasons.join(', ');
  }
  return error.cause === undefined ? (codeOf(error) ?? error.name) : reasonOf(error.cause);
}

/**
 * What is kept of an error from below: its words and its code. The error itself refers to the whole request, so that
 * whoever prints it would print the token, too.
 */
export function plainCause(error: unknown): Error {
  if (error instanceof RrmqError && error.cause instanceof Error) return error.cause;
  const code = codeOf(error);
  const cause = Object.assign(new Error(reasonOf(error)), code === undefined ? {} : { code });
  // Where the client or a library noticed it helps nobody: the stack of the error above leads to the call.
  cause.stack = `Error: ${cause.message}`;
  return cause;
}

function codeOf(error: unknown): string | undefined {
  const isCoded = error instanceof Error && 'code' in error && typeof error.code === 'string';
  return isCoded ? (error.code as string) : undefined;
}
