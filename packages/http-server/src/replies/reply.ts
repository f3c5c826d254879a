import type { Writable } from 'node:stream';
import { PROBLEM_MEDIA_TYPE, type Problem, type ProblemCode } from '@rrmq/contract';
import { problemOf } from '@rrmq/contract/internal';
import { asSentence, withPeriod } from './error-text.ts';

/** A complete response, which can be sent any number of times. */
export interface Reply {
  readonly status: number;
  readonly head: Head;
  readonly body: ReplyBody;
}

/** Alternating header names and values, as `writeHead` accepts them. */
export type Head = readonly string[];

const JSON_IN_UTF8 = 'application/json; charset=utf-8';
const CACHE_CONTROL = 'Cache-Control';
/**
 * Responses must not be cached, because the cluster's state keeps changing and a popped message is meant for only one
 * client.
 */
const NO_STORE = [CACHE_CONTROL, 'no-store'];
/** The `Retry-After` header for transient errors. One second is the shortest nonzero delay that the header can express. */
export const RETRY_SOON = ['Retry-After', '1'];

/** The header for replies sent with `respondEarly`. */
export const CLOSE = ['Connection', 'close'];

/** Creates a response by serializing `body` as JSON. */
export const jsonReply = (status: number, body: object, extra?: Head): Reply =>
  jsonTextReply(status, JSON.stringify(body), extra);

/** Creates a response from a body that is already JSON text. */
export function jsonTextReply(status: number, body: ReplyBody, extra?: Head): Reply {
  return { status, head: headOf(JSON_IN_UTF8, body, extra), body };
}

/** Builds the headers for a body. Caching is disabled unless `extra` contains `Cache-Control`. */
export function headOf(type: string, body: ReplyBody, extra: Head = []): Head {
  const length = String(lengthOf(body));
  const caching = extra.includes(CACHE_CONTROL) ? [] : NO_STORE;
  return ['Content-Type', type, 'Content-Length', length, ...caching, ...extra];
}

/** Error causes that affect how the response is delivered. */
type ErrorCause =
  /** This node is not the leader. The request had no effect, so it can be forwarded. */
  | 'leadership'
  /** The client is not authorized. */
  | 'access'
  /** The rest of the request body will not be read. */
  | 'upload';

type ErrorFields = Pick<Problem, 'field' | 'topic' | 'deadLetter' | 'subscriber' | 'blocked'>;

/**
 * An error response in the problem details format (RFC 9457). `root-api.ts` converts this response to the root API's
 * format.
 */
export class ErrorReply implements Reply {
  readonly status: number;
  readonly head: Head;
  readonly body: string;
  readonly code: ProblemCode;
  /** Human-readable explanation of this error. */
  readonly detail: string;
  readonly extra: Head;
  readonly cause: ErrorCause | undefined;

  constructor(code: ProblemCode, detail: string, extra: Head = [], cause?: ErrorCause) {
    const problem = problemOf(code, detail);
    this.status = problem.status;
    this.body = JSON.stringify(problem);
    this.head = problemHead(this.status, this.body, extra);
    this.code = code;
    this.detail = detail;
    this.extra = extra;
    this.cause = cause;
  }

  /** Returns a copy whose body has exactly these optional fields. */
  withFields(fields: ErrorFields): ErrorReply {
    const { code, detail, extra, cause, status } = this;
    const body = JSON.stringify({ ...problemOf(code, detail), ...fields });
    const head = problemHead(status, body, extra);
    return Object.assign(new ErrorReply(code, detail, extra, cause), { body, head });
  }
}

function problemHead(status: number, body: string, extra: Head): Reply['head'] {
  const retry = status === 503 || status === 429 ? RETRY_SOON : [];
  return headOf(PROBLEM_MEDIA_TYPE, body, [...retry, ...extra]);
}

/**
 * Formats a validation message as a sentence. A message that starts with an article is capitalized, but a message that
 * starts with a field name keeps its case.
 */
const validationDetail = (text: string): string =>
  /^(?:the|a) /.test(text) ? asSentence(text) : withPeriod(text);

/** Creates a validation error. An empty `field` means that no single field is invalid. */
function invalidInput(code: ProblemCode, detail: string, field = ''): ErrorReply {
  const error = new ErrorReply(code, validationDetail(detail));
  return field === '' ? error : error.withFields({ field });
}

export const invalidBody = (detail: string, field?: string): ErrorReply =>
  invalidInput('invalid-body', detail, field);

export const invalidParameter = (detail: string, name?: string): ErrorReply =>
  invalidInput('invalid-parameter', detail, name);

/** Creates the error for one field of the body. `problem` continues a sentence that starts with the field's path. */
export const invalidField = (field: string, problem: string): ErrorReply =>
  invalidBody(`${field} ${problem}`, field);

/** A body made of several buffers, which are written without being concatenated. */
export class BodyPieces {
  readonly pieces: readonly Buffer[];
  /** Total length in bytes. */
  readonly length: number;

  constructor(pieces: readonly Buffer[], length: number) {
    this.pieces = pieces;
    this.length = length;
  }

  toString(): string {
    return joinBody(this).toString();
  }
}

export type ReplyBody = Buffer | string | BodyPieces;

/** Returns the length of a body in bytes. */
export const lengthOf = (body: ReplyBody): number =>
  typeof body === 'string' ? Buffer.byteLength(body) : body.length;

/** Returns the body as one buffer or string. Multiple pieces are copied into a new buffer, which the caller may modify. */
export const joinBody = (body: ReplyBody): Buffer | string =>
  body instanceof BodyPieces ? Buffer.concat(body.pieces, body.length) : body;

/** Writes a body to a stream. Cork the stream first to send the body together with the headers. */
export function writeBody(stream: Writable, body: ReplyBody): void {
  if (!(body instanceof BodyPieces)) stream.write(body);
  else for (const piece of body.pieces) stream.write(piece);
}
