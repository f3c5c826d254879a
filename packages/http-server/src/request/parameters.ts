import type { IncomingMessage } from 'node:http';
import {
  type V1Parameter,
  type V1ParameterName,
  type V1ParameterValue,
  headers,
  v1Parameters,
} from '@rrmq/contract';
import { parseParameter, parseProducerHeaders, topicNameSchema } from '@rrmq/contract/internal';
import type { ProducerStep } from '@rrmq/queue/internal';
import { type ErrorReply, invalidParameter } from '../replies/reply.ts';
import { preference } from '../wire/preference.ts';
import type { Call } from './call.ts';

/** Validates a topic name from the request. */

export function parseTopic({ node }: Call, name: unknown): string | ErrorReply {
  // The name of an existing topic is known to be valid.
  if (typeof name === 'string' && node.queue.has(name)) return name;
  const { data, error } = topicNameSchema.safeParse(name);
  return data ?? invalidParameter(error?.issues[0]?.message ?? 'The topic name is invalid.');
}

/** Parses the query string. Returns `undefined` without allocating if there is none, which is the common case. */
export function queryOf({ url = '' }: IncomingMessage): URLSearchParams | undefined {
  const mark = url.indexOf('?');
  return mark === -1 ? undefined : new URLSearchParams(url.slice(mark));
}

/** The header name of each parameter, in lowercase as Node.js reports it. */
const headerNames = Object.fromEntries(
  Object.entries(v1Parameters).map(([name, row]: [string, V1Parameter]) => [
    name,
    (row.in === 'header' ? row.name : row.orHeader)?.toLowerCase(),
  ]),
);

/** Parses a query or header parameter as defined in `v1Parameters`. Returns `undefined` if the parameter is absent. */
export function readParameter<Name extends V1ParameterName>(
  { request }: Call,
  name: Name,
): V1ParameterValue<Name> | ErrorReply | undefined {
  const row = v1Parameters[name];
  const inQuery = row.in === 'query' ? queryOf(request)?.get(row.name) : undefined;
  const given = inQuery ?? request.headers[headerNames[name] ?? ''];
  if (given === undefined) return undefined;
  const parsed = parseParameter(name, String(given));
  return parsed.ok ? parsed.value : invalidParameter(parsed.text, row.name);
}

export const PRODUCER_HEADERS = [
  headers.producerId,
  headers.producerEpoch,
  headers.producerSequence,
].map((name) => name.toLowerCase());

export function parseProducer(call: Call): ProducerStep | ErrorReply | undefined {
  const parsed = parseProducerHeaders(call.headers);
  if (parsed.kind === 'absent') return undefined;
  if (parsed.kind === 'invalid') return invalidParameter(parsed.reason);
  const { producerId: id, epoch, sequence } = parsed.producer;
  return { id, epoch, sequence };
}

/**
 * Returns whether an `Accept` header allows a media type (RFC 9110, §12.5.1). The most specific matching range wins. A
 * missing header allows every type.
 */
export function accepts(accept: string | undefined, type: string): boolean {
  // Fast path for the values that nearly all clients send.
  if (accept === undefined || accept === '*/*' || accept === type) return true;
  const ranges = [type, `${type.slice(0, type.indexOf('/'))}/*`, '*/*'];
  let closest = ranges.length;
  let isAccepted = accept.trim() === '';
  for (const part of accept.split(',')) {
    const [range = '', ...parameters] = part.split(';').map((each) => each.trim().toLowerCase());
    const index = ranges.indexOf(range);
    if (index === -1 || index >= closest) continue;
    closest = index;
    isAccepted = !parameters.some((parameter) => /^q *= *0(?:\.0*)?$/.test(parameter));
  }
  return isAccepted;
}

const TAG = /(W\/)?("[^"]*")/g;

/**
 * Returns whether an `If-Match` or `If-None-Match` value is `*` or lists `etag` (RFC 9110, §13.1). `If-Match` requires
 * a strong tag. `If-None-Match` also accepts the weak tags that compressing proxies produce.
 */
export function matchesEtag(value: string, etag: string, header: 'If-Match' | 'If-None-Match') {
  if (value === '*') return true;
  return [...value.matchAll(TAG)].some(
    ([, weak, tag]) => tag === etag && (weak === undefined || header === 'If-None-Match'),
  );
}

/** Creates a function that tests whether a preference has the given value. */
function prefers(name: string, value: string): (call: Call) => boolean {
  const valueOf = preference(name);
  return (call) => valueOf(call) === value;
}

/** Returns whether the client prefers the compact response format. */
export const wantsMinimal = prefers('return', 'minimal');

/** The header that marks a compact response. */
export const MINIMAL_APPLIED = [headers.preferenceApplied, 'return=minimal'];

/** Returns whether the client is prefetching messages to process later. */
export const isPrefetching = prefers('fetch', 'ahead');

/** Returns whether the client prefers to get all bodies as raw bytes, in batches of any content type. */
export const wantsRawBodies = prefers('bodies', 'raw');

/** Returns whether a receive request only reports a lost response in its lane. */
export const wantsNoLease = prefers('lease', 'none');

/** Returns whether the client wants to know when the topic can deliver its next message. */
export const wantsNextDelivery = prefers('next', 'report');

/** Returns the position of a receive request in its lane. See `ReceiveLanes`. */
export const readLane = preference('lane');

/** Returns the ID of a receive request, with which a settle request can report more free slots. */
export const readPollId = preference('poll');

const slotsText = preference('slots');

/**
 * Returns how many messages the client can start immediately, or `undefined` if the client does not say. An invalid
 * preference is ignored, as RFC 7240 requires.
 */
export function slotsOf(call: Call): number | undefined {
  const text = slotsText(call);
  return text !== undefined && /^\d+$/.test(text) ? Number(text) : undefined;
}
