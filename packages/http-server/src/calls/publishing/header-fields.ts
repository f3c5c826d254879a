// Reads the message options that a publish request sets with headers, such as `RRMQ-Delay-Ms`.
import { isUtf8 } from 'node:buffer';
import { ATTRIBUTES_BYTES_MAX, ATTRIBUTES_MAX, headers, newMessageSchema } from '@rrmq/contract';
import type { Attributes, NewMessage } from '@rrmq/queue';
import type { Call } from '../../request/call.ts';
import { quote } from '../../replies/error-text.ts';
import { readParameter } from '../../request/parameters.ts';
import { ErrorReply, invalidParameter } from '../../replies/reply.ts';
import { filteredNames } from './fan-out.ts';
import { type ParsedMessage, groupJobOptions, isOrdered } from '../../json/retry-fields.ts';

const numbers = ['priority', 'delayMs', 'ttlMs', 'maxFailures', 'maxCrashes'] as const;
const texts = ['key', 'dedupId'] as const;
/** These options depend on others that the messages may set, so they cannot be validated as one message. */
const uniqueOptions = ['dedupUntil', 'onDuplicate'] as const;
const BACKOFF_HEADERS = new Map([
  ['initialMs', headers.backoffInitialMs],
  ['maxMs', headers.backoffMaxMs],
  ['jitter', headers.backoffJitter],
]);
const NUMBER = /^-?\d{1,15}(?:\.\d+)?$/;
const ATTRIBUTE_PREFIX = headers.attributePrefix.toLowerCase();

const FIELD_HEADERS: ReadonlySet<string> = new Set(
  [
    ...[...numbers, ...texts, ...uniqueOptions].map((field) => headers[field]),
    ...BACKOFF_HEADERS.values(),
  ].map((name) => name.toLowerCase()),
);

export type HeaderFields = Omit<NewMessage, 'body' | 'contentType' | 'deliverAt'>;

export const SHARED_DEDUP_ID = invalidParameter(
  `The ${headers.dedupId} header would make every message after the first a duplicate. Give each message its own dedupId instead.`,
);

const TOO_MANY_ATTRIBUTES = invalidParameter(
  `Together with the ${headers.attributePrefix}* headers, a message can have at most ${ATTRIBUTES_MAX} attributes and ${ATTRIBUTES_BYTES_MAX} bytes of names and values.`,
);

const BACKOFF_CONFLICT = invalidParameter(
  'Together with the RRMQ-Backoff-* headers, the backoff.initialMs of a message exceeds its backoff.maxMs. Set both fields on the message.',
);

const NO_DEDUP_ID = invalidParameter(
  `The ${headers.dedupUntil} header applies to every message, and dedupUntil requires dedupId. Give each message its own dedupId.`,
);

const NOT_REPLACEABLE = invalidParameter(
  `The ${headers.onDuplicate} header can only be "replace" if dedupUntil is "started". Set that option on each message, or with the ${headers.dedupUntil} header.`,
);

/** Returns the options that the headers set, or `undefined` if the request has no such headers. */
export function parseHeaderFields(
  call: Call,
  topic: string,
): HeaderFields | ErrorReply | undefined {
  if (!hasFieldHeaders(call)) return undefined;
  const fields = readFields(call);
  if (fields instanceof ErrorReply) return fields;
  // Use the schema to validate the header fields. The empty body is only a placeholder.
  const parsed = newMessageSchema.safeParse({ ...fields, bodyBase64: '' });
  if (!parsed.success) {
    const issue = parsed.error.issues[0];
    const name = nameOf(issue?.path.map(String) ?? []);
    return invalidParameter(`The ${name} header ${issue?.message ?? 'is invalid'}`);
  }
  const { attributes = {}, bodyBase64: _body, deliverAt: _time, ...rest } = parsed.data;
  const dedupUntil = readParameter(call, 'dedupUntil');
  if (dedupUntil instanceof ErrorReply) return dedupUntil;
  const onDuplicate = readParameter(call, 'onDuplicate');
  if (onDuplicate instanceof ErrorReply) return onDuplicate;
  return {
    ...groupJobOptions({
      ...rest,
      ...(dedupUntil && { dedupUntil }),
      ...(onDuplicate && { onDuplicate }),
    }),
    attributes: withFilterSpellings(call, topic, Object.entries(attributes)),
  };
}

/** Adds the options from the headers to a message. The message's own options take precedence. */
export function withHeaderFields(
  message: ParsedMessage,
  given: HeaderFields,
): NewMessage | ErrorReply {
  const { attributes: own = [] } = message;
  const added = given.attributes?.filter(([name]) => !own.some(([other]) => other === name)) ?? [];
  const attributes = [...own, ...added];
  if (!fitsAttributeLimits(attributes)) return TOO_MANY_ATTRIBUTES;
  const job = given.job && { ...given.job, ...message.job };
  if (message.dropsDuplicate) delete job?.onDuplicate;
  if (!isOrdered(job)) return BACKOFF_CONFLICT;
  if (job?.dedupUntil !== undefined && (message.dedupId ?? given.dedupId) === undefined)
    return NO_DEDUP_ID;
  if (job?.onDuplicate !== undefined && job.dedupUntil !== 'started') return NOT_REPLACEABLE;
  const { attributes: _, delayMs, ...options } = given;
  return {
    ...options,
    ...(delayMs === undefined || message.deliverAt !== undefined ? {} : { delayMs }),
    ...message,
    ...(job && { job }),
    ...(attributes.length === 0 ? {} : { attributes }),
  };
}

export function fitsAttributeLimits(attributes: Attributes): boolean {
  if (attributes.length > ATTRIBUTES_MAX) return false;
  let bytes = 0;
  for (const [name, value] of attributes) bytes += Buffer.byteLength(name + value);
  return bytes <= ATTRIBUTES_BYTES_MAX;
}

function hasFieldHeaders({ headers: given }: Call): boolean {
  for (const name in given) {
    if (FIELD_HEADERS.has(name) || name.startsWith(ATTRIBUTE_PREFIX)) return true;
  }
  return false;
}

/**
 * Repeats each attribute under the spellings that subscription filters use for its name. Filters are case-sensitive, but
 * HTTP/2, `fetch` and proxies change the case of header names, so a header cannot carry that information.
 */
function withFilterSpellings({ node }: Call, topic: string, pairs: Attributes): Attributes {
  if (pairs.length === 0) return pairs;
  const values = new Map(pairs);
  const respelled = [...filteredNames(node.queue, topic)].flatMap((name): Attributes => {
    const value = values.has(name) ? undefined : values.get(name.toLowerCase());
    return value === undefined ? [] : [[name, value]];
  });
  return [...pairs, ...respelled];
}

function readFields(call: Call): Record<string, unknown> | ErrorReply {
  const fields: Record<string, unknown> = {};
  for (const field of numbers) {
    const given = call.headers[headers[field].toLowerCase()]?.toString();
    // Pass anything that is not a number to the schema, which reports the error.
    if (given !== undefined) fields[field] = NUMBER.test(given) ? Number(given) : given;
  }
  const backoff: Record<string, unknown> = {};
  for (const [field, name] of BACKOFF_HEADERS) {
    const given = call.headers[name.toLowerCase()]?.toString();
    if (given !== undefined) backoff[field] = NUMBER.test(given) ? Number(given) : given;
  }
  if (Object.keys(backoff).length > 0) fields['backoff'] = backoff;
  for (const field of texts) {
    const given = call.headers[headers[field].toLowerCase()];
    if (given === undefined) continue;
    const text = textOfHeader(String(given));
    if (text === undefined)
      return invalidParameter(`The ${headers[field]} header must be valid UTF-8.`);
    fields[field] = text;
  }
  // Header names are case-insensitive, so attribute names end up in lowercase.
  const pairs: [string, string][] = [];
  for (const [name, given] of Object.entries(call.headers)) {
    if (!name.startsWith(ATTRIBUTE_PREFIX)) continue;
    const text = textOfHeader(String(given));
    if (text === undefined)
      return invalidParameter(`The ${quote(name)} header must be valid UTF-8.`);
    pairs.push([name.slice(ATTRIBUTE_PREFIX.length), text]);
  }
  return { ...fields, attributes: Object.fromEntries(pairs) };
}

function nameOf([field, inner = '']: readonly string[]): string {
  if (field === 'backoff') return BACKOFF_HEADERS.get(inner) ?? 'RRMQ-Backoff-*';
  const name = [...numbers, ...texts].find((each) => each === field);
  return name === undefined ? `${headers.attributePrefix}*` : headers[name];
}

/**
 * Decodes a header value as UTF-8, since Node.js reads headers as Latin-1. Returns `undefined` if the value is not
 * valid UTF-8.
 */
function textOfHeader(value: string): string | undefined {
  const bytes = Buffer.from(value, 'latin1');
  return isUtf8(bytes) ? bytes.toString() : undefined;
}
