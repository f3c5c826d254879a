import { headers } from '@rrmq/contract';
import {
  type NewMessageBody,
  contentTypeSchema,
  newMessageSchema,
  parseBody,
  publishManySchema,
} from '@rrmq/contract/internal';
import type { Attributes, NewMessage } from '@rrmq/queue';
import {
  type Content,
  JSON_TYPE,
  OCTETS_TYPE,
  type SentBodies,
  takeBodies,
} from '../../json/content.ts';
import { JsonBytes, isJson, isObject, stripBom } from '../../json/parse-json.ts';
import { groupJobOptions } from '../../json/retry-fields.ts';
import { withTypedAttributes } from '../../json/typed-attributes.ts';
import { ErrorReply, invalidBody, invalidField, invalidParameter } from '../../replies/reply.ts';
import type { Call } from '../../request/call.ts';
import { findResult } from '../../request/repeats.ts';
import {
  SHARED_DEDUP_ID,
  fitsAttributeLimits,
  parseHeaderFields,
  withHeaderFields,
} from './header-fields.ts';
import { fastParseMessage, fastParseMessages } from './message-fast-path.ts';
import { checkTiming } from './message-timing.ts';
import { isRecovered, withRecovery } from './recovered-jobs.ts';

/** Parses the body of a publish request, which is either JSON messages or the raw bytes of one message. */
export function parseMessages(
  call: Call,
  topic: string,
  content: Content,
): readonly NewMessage[] | ErrorReply {
  const fields = parseHeaderFields(call, topic);
  if (fields instanceof ErrorReply) return fields;
  const parsed = parseContent(content);
  if (parsed instanceof ErrorReply) return parsed;
  const messages = parsed.some(isRecovered)
    ? collect(parsed.map((message) => withRecovery(call, topic, message)))
    : parsed;
  if (messages instanceof ErrorReply) return messages;
  if (fields === undefined)
    return messages.some(lacksDebounceKey) ? messages.map(withDebounceKey) : messages;
  if (fields.dedupId !== undefined && messages.length > 1) return SHARED_DEDUP_ID;
  const merged = collect(messages.map((message) => withHeaderFields(message, fields)));
  return merged instanceof ErrorReply ? merged : merged.map(withDebounceKey);
}

const lacksDebounceKey = ({ job, key }: NewMessage): boolean =>
  job?.onDuplicate === 'replace' && key === undefined;

/** Makes the dedup ID the default key of a debounced message, so that an old version never runs after a newer one. */
export const withDebounceKey = (message: NewMessage): NewMessage =>
  lacksDebounceKey(message) && message.dedupId !== undefined
    ? { ...message, key: message.dedupId }
    : message;

function parseContent(content: Content): readonly NewMessage[] | ErrorReply {
  if (content.kind === 'raw') return collect([parseRaw(content.bytes, content.contentType)]);
  const { value, bodies } = content;
  const isOnlyList = isList(value) && Object.keys(value).length === 1;
  const fast = isOnlyList ? fastParseMessages(value.messages, bodies) : undefined;
  if (fast !== undefined) return fast;
  if (bodies === undefined) return parseAll(value);
  const taken = takeBodies(value, bodies);
  return taken instanceof ErrorReply ? taken : parseAll(taken.body, taken.bodies);
}

/** Returns whether the body of a publish request is a list of messages rather than a single message. */
export const isList = (body: unknown): body is { readonly messages: unknown } =>
  isObject(body) && Object.hasOwn(body, 'messages');

function parseAll(
  body: unknown,
  bodies?: SentBodies['bodies'],
): readonly NewMessage[] | ErrorReply {
  if (!isList(body)) return collect([parseMessage(body, bodies?.get(0))]);
  const parsed = parseBody(publishManySchema, body);
  if (!parsed.ok) return invalidBody(parsed.text, parsed.field);
  const { messages } = parsed.value;
  return collect(messages.map((each, at) => newMessage(each, `messages.${at}.`, bodies?.get(at))));
}

/** Returns the first error, or all messages if there is none. */
const collect = (
  parsed: readonly (NewMessage | ErrorReply)[],
): readonly NewMessage[] | ErrorReply =>
  parsed.find((each) => each instanceof ErrorReply) ?? (parsed as readonly NewMessage[]);

/** Parses one JSON message. `sent` is the message body, if the client sent it as raw bytes after the JSON. */
export const parseMessage = (body: unknown, sent?: Buffer): NewMessage | ErrorReply =>
  fastParseMessage(body) ?? parseBySchema(body, sent);

/** Parses one message using the schema, which handles every field and produces the validation errors. */
export function parseBySchema(body: unknown, sent?: Buffer): NewMessage | ErrorReply {
  // If a client sends bare content, explain how to wrap it instead of reporting unknown fields.
  if (isObject(body) && !Object.hasOwn(body, 'body') && !Object.hasOwn(body, 'bodyBase64')) {
    return invalidBody(
      'A message must have either "body" or "bodyBase64". Wrap the content like this: {"body": ...}.',
    );
  }
  const parsed = parseBody(newMessageSchema, body);
  return parsed.ok ? newMessage(parsed.value, '', sent) : invalidBody(parsed.text, parsed.field);
}

/** Converts validated JSON into a message. `path` is the message's location in the request body, for use in errors. */
export function newMessage(
  message: NewMessageBody,
  path: string,
  sent?: Buffer,
): NewMessage | ErrorReply {
  const { body, bodyBase64, contentType, deliverAt, attributes, typedAttributes, ...rest } =
    message;
  const isSentAsJson = body instanceof JsonBytes;
  const type = contentType ?? (isSentAsJson ? JSON_TYPE : OCTETS_TYPE);
  const decoded = sent ?? Buffer.from(bodyBase64 ?? '', 'base64');
  const bytes = isSentAsJson ? body : type === JSON_TYPE ? stripBom(decoded) : decoded;
  // Consumers receive these bytes as JSON, so the bytes must be valid JSON. If `sent` is set and the content type is
  // JSON, `takeBodies` has already found that `sent` is not valid JSON.
  const declaresJson = type === JSON_TYPE && !(bytes instanceof JsonBytes);
  if (declaresJson && (sent !== undefined || !isJson(bytes))) {
    const field = sent === undefined ? 'bodyBase64' : 'bodyBytes';
    return invalidField(
      `${path}${field}`,
      `must contain valid UTF-8 JSON when contentType is "${JSON_TYPE}".`,
    );
  }
  const pairs = Object.entries(attributes ?? {});
  const parsed = {
    ...groupJobOptions(rest),
    contentType: type,
    body: bytes,
    ...(deliverAt === undefined ? {} : { deliverAt: Math.max(0, Date.parse(deliverAt)) }),
    ...(pairs.length === 0 ? {} : { attributes: pairs }),
  };
  return typedAttributes === undefined ? parsed : withTypedAttributes(parsed, typedAttributes);
}

/** Converts and checks the validated messages of a flow or an ack. `list` is their location in the request body. */
export function parseMessagesAt(
  call: Call,
  given: readonly NewMessageBody[],
  topicAt: (position: number) => string | undefined,
  list: string,
): readonly NewMessage[] | ErrorReply {
  const messages = collect(given.map((each, at) => newMessage(each, `${list}.${at}.`)));
  if (messages instanceof ErrorReply) return messages;
  const timingError = checkTiming(call.node, messages, topicAt, list);
  // A topic's delay may have changed since the first attempt of a repeated request.
  if (timingError !== undefined && findResult(call) === undefined) return timingError;
  return messages.map(withDebounceKey);
}

/** Parses a publish request whose body is the body of one message. */
function parseRaw(body: Buffer, contentType: string): NewMessage | ErrorReply {
  if (contentTypeSchema.safeParse(contentType).success)
    return newMessage({ bodyBase64: '', contentType }, '', body);
  return invalidParameter(
    'The Content-Type header must be a media type of at most 256 characters.',
  );
}

/**
 * Matches a `traceparent` header: the version, trace ID, parent ID and flags, all in hexadecimal. Later versions of the
 * format may append fields.
 */
const TRACE_PARENT =
  /^(?!ff)[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}(?:-|$)/;

/** The W3C standard requires propagating a `tracestate` of up to this length. A longer value may be dropped. */
const TRACE_STATE_LENGTH_MAX = 512;

/**
 * Adds the request's trace context (https://www.w3.org/TR/trace-context/) to the attributes of each message that has
 * none. A malformed context is ignored, as the standard requires. Nothing is added if the request has an idempotency
 * key, because each retry has a different parent ID but must produce the same command.
 */
export function withTraceContext(
  { headers: given }: Call,
  messages: readonly NewMessage[],
): readonly NewMessage[] {
  const { [headers.traceParent]: parent, [headers.traceState]: state } = given;
  if (typeof parent !== 'string' || !TRACE_PARENT.test(parent)) return messages;
  if (given[headers.idempotencyKey.toLowerCase()] !== undefined) return messages;
  const context: [string, string][] = [[headers.traceParent, parent]];
  if (typeof state === 'string' && state !== '' && state.length <= TRACE_STATE_LENGTH_MAX) {
    context.push([headers.traceState, state]);
  }
  return messages.map((message) => withContext(message, context));
}

function withContext(message: NewMessage, context: Attributes): NewMessage {
  const { attributes = [] } = message;
  if (attributes.some(([name]) => name === headers.traceParent)) return message;
  const others = attributes.filter(([name]) => name !== headers.traceState);
  const all = [...others, ...context];
  return fitsAttributeLimits(all) ? { ...message, attributes: all } : message;
}
