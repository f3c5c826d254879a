import {
  type ReplyOf,
  type V1EndpointName,
  type V1ReplyOf,
  errorCodes,
  headers,
  parseErrorHeader,
} from '@rrmq/contract';
import { outcomeOfStatus } from '@rrmq/contract/internal';
import { isProblemCode, parseProblem, parseRootBody, replyParser } from '../common/api-schemas.ts';
import type { RootCall } from '../common/api-summary.computed.ts';
import { asSentence, RrmqError } from '../common/error.ts';
import type { Parse } from '../common/exact-json.ts';
import { concatBytes, decodeUtf8 } from '../platform/bytes.ts';

export interface ReplyBody {
  readonly body: string;
  /** The message bodies that follow the JSON, if the response uses the binary format (`BYTES_CODING`). */
  readonly bodies?: Uint8Array | undefined;
}

/** An unparsed HTTP response. */
export interface RawReply extends ReplyBody {
  readonly status: number;
  /** Response headers with lowercase names. */
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  /** URL of the responding node. */
  readonly url: string;
}

/** A failed attempt, with the leader's URL if the node provided it. */
export interface Failure {
  readonly kind: 'failure';
  readonly error: RrmqError;
  readonly leaderHint: string | undefined;
}

/** The result of one attempt. */
export type AttemptResult<Value> = { readonly kind: 'success'; readonly value: Value } | Failure;

export function failed(error: RrmqError, leaderHint?: string): Failure {
  return { kind: 'failure', error, leaderHint };
}

/** Parses a root API response using the endpoint's schema. Never throws. */
export function parseRootReply<Name extends RootCall>(
  name: Name,
  reply: RawReply,
  parseText?: Parse,
): AttemptResult<ReplyOf<Name>> {
  if (reply.status !== 200) return failed(rootError(reply), header(reply, headers.leader));
  const body = parseRootBody(name, parseJson(reply.body, parseText));
  if (body === undefined) return failed(unexpected(reply, 'unknown'));
  return { kind: 'success', value: body as ReplyOf<Name> };
}

/** A parsed successful response. */
export interface V1Success<Name extends V1EndpointName> {
  readonly status: number;
  readonly body: V1ReplyOf<Name>;
  /** The JSON text of `body`. */
  readonly text: string;
  /** URL of the responding node. */
  readonly url: string;
}

/** Parses a `/v1` response using the endpoint's schema. Never throws. */
export function parseV1Reply<Name extends V1EndpointName>(
  name: Name,
  reply: RawReply,
  parseText?: Parse,
): AttemptResult<V1Success<Name>> {
  const parse = replyParser(name, reply.status);
  if (parse === undefined) return v1Failure(reply);
  const body = parse(parseJson(reply.body, parseText));
  if (body === undefined) return failed(unexpected(reply, 'unknown'));
  const { status, url } = reply;
  return {
    kind: 'success',
    value: { status, body: body as V1ReplyOf<Name>, url, text: reply.body },
  };
}

/** Converts a `/v1` error response to a failure, including any leader hint. */
export function v1Failure(reply: RawReply): Failure {
  const leaderHint = header(reply, headers.leader);
  const problem = parseProblem(parseJson(reply.body));
  if (problem === undefined) return failed(rootError(reply), leaderHint);
  const { code, outcome, retryable, detail, field } = problem;
  const { status, url } = reply;
  const known = isProblemCode(code) ? code : 'unexpected-reply';
  const text = known === code ? detail : `${asSentence(detail)} The error code is "${code}".`;
  const rejectedBy = problem.subscriber ?? problem.topic;
  const details = { code: known, outcome, retryable, status, url, rejectedBy, field } as const;
  return failed(new RrmqError(text, details), leaderHint);
}

/** Converts a root API error response to an `RrmqError`. */
function rootError(reply: RawReply): RrmqError {
  const { status, url } = reply;
  const errorHeader = parseErrorHeader(header(reply, headers.error));
  if (errorHeader === undefined) return unexpected(reply, outcomeOfStatus(status));
  const { outcome, retryable } = errorCodes[errorHeader.code];
  return new RrmqError(errorHeader.text, {
    code: errorHeader.code,
    outcome,
    retryable,
    status,
    url,
  });
}

/** Creates the error for an unrecognized response, which may come from a proxy, another service or another RRMQ version. */
export function unexpected(reply: RawReply, outcome: RrmqError['outcome']): RrmqError {
  const { status, url } = reply;
  const errorHeader = header(reply, headers.error);
  const text = `Unexpected response with status ${status} from ${url}${errorHeader ? `: ${errorHeader}` : ''}`;
  return new RrmqError(asSentence(text), {
    code: 'unexpected-reply',
    outcome,
    retryable: status === 408 || status === 429 || status >= 500,
    status,
    url,
  });
}

/** Returns the value of a single-valued header. */
function header(reply: RawReply, name: string): string | undefined {
  const value = reply.headers[name.toLowerCase()];
  return typeof value === 'string' ? value : undefined;
}

/** Returns `undefined` if the text is invalid. Pass the client's `parse` if the text can hold the application's values. */
export function parseJson(text: string, parse: Parse = JSON.parse): unknown {
  try {
    return parse(text);
  } catch {
    return undefined;
  }
}

/** Maximum size of a small response, such as an error or the result of an upload. */
const SMALL_BYTES_MAX = 64 * 1024;

/** Reads a response body as text, and calls `onChunk` as data arrives. Rejects if the body exceeds `bytesMax`. */
export async function readText(
  body: AsyncIterable<Uint8Array>,
  bytesMax = SMALL_BYTES_MAX,
  onChunk?: () => void,
): Promise<string> {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of body) {
    bytes += part.length;
    if (bytes > bytesMax) throw new Error('the response is too large');
    parts.push(part);
    onChunk?.();
  }
  return decodeUtf8(concatBytes(parts));
}
