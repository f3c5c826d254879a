// Reads the message options that a publish request sets with headers, such as `RRMQ-Delay-Ms`.
import { isUtf8 } from 'node:buffer';
import { ATTRIBUTES_BYTES_MAX, ATTRIBUTES_MAX, headers } from '@rrmq/contract';
import {
  buildFields,
  findDedupConflict,
  headerOptionsSchema,
  optionHeaders,
  readCost,
} from '@rrmq/contract/internal';
import type { Attributes, NewMessage } from '@rrmq/queue';
import { type ParsedMessage, groupJobOptions, isOrdered } from '../../json/retry-fields.ts';
import { quote } from '../../replies/error-text.ts';
import { ErrorReply, invalidParameter } from '../../replies/reply.ts';
import type { Call } from '../../request/call.ts';
import { filteredNames } from './fan-out.ts';

const NUMBER = /^-?\d{1,15}(?:\.\d+)?$/;
const ATTRIBUTE_PREFIX = headers.attributePrefix.toLowerCase();

const FIELD_HEADERS = new Set(optionHeaders.map(({ name }) => name.toLowerCase()));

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

const MALFORMED_COST = invalidParameter(
  `The ${headers.cost} header must list each unit once with a whole number, as in "tokens=5000, images=2".`,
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
  const parsed = headerOptionsSchema.safeParse(fields);
  if (!parsed.success) {
    const issue = parsed.error.issues[0];
    const header = optionHeaders.find(({ path }) =>
      `${issue?.path.join('.')}.`.startsWith(`${path}.`),
    );
    const name = header?.name ?? `${headers.attributePrefix}*`;
    return invalidParameter(`The ${name} header ${issue?.message ?? 'is invalid'}`);
  }
  const { attributes = {}, deliverAt: _time, ...options } = parsed.data;
  return {
    ...groupJobOptions(options),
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
  const conflict = job && findDedupConflict({ ...job, dedupId: message.dedupId ?? given.dedupId });
  if (conflict !== undefined) return conflict[0] === 'dedupUntil' ? NO_DEDUP_ID : NOT_REPLACEABLE;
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
  const values: [path: string, value: unknown][] = [];
  for (const { name, path, schema } of optionHeaders) {
    const given = call.headers[name.toLowerCase()]?.toString();
    if (given === undefined) continue;
    if (path === 'cost') {
      const cost = readCost(given);
      if (cost === undefined) return MALFORMED_COST;
      values.push([path, cost]);
      continue;
    }
    const value = schema.type === 'string' ? textOfHeader(given) : numberOrText(given);
    if (value === undefined) return invalidParameter(`The ${name} header must be valid UTF-8.`);
    values.push([path, value]);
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
  return { ...buildFields(values), attributes: Object.fromEntries(pairs) };
}

/** Converts a number. Any other text goes to the schema, which accepts it or reports the error. */
const numberOrText = (text: string): number | string => (NUMBER.test(text) ? Number(text) : text);

/**
 * Decodes a header value as UTF-8, since Node.js reads headers as Latin-1. Returns `undefined` if the value is not
 * valid UTF-8.
 */
function textOfHeader(value: string): string | undefined {
  const bytes = Buffer.from(value, 'latin1');
  return isUtf8(bytes) ? bytes.toString() : undefined;
}
