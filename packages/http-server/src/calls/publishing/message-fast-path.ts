import {
  ATTRIBUTES_BYTES_MAX,
  ATTRIBUTES_MAX,
  CONTENT_TYPE_LENGTH_MAX,
  DELAY_MS_MAX,
  FAILURES_MAX,
  KEY_BYTES_MAX,
  PRIORITY_MAX,
  TTL_MS_MAX,
} from '@rrmq/contract';
import type { NewMessage } from '@rrmq/queue';
import { JSON_TYPE, OCTETS_TYPE, type TrailingBodies } from '../../json/content.ts';
import { JsonBytes, isJson, isObject, stripBom } from '../../json/parse-json.ts';
import { isOrdered, maxFailuresOf } from '../../json/retry-fields.ts';

/** A string without surrogates is well-formed. Other strings are validated by the schema. */
const SURROGATE = /[\ud800-\udfff]/;

/** A UTF-16 code unit takes at most this many bytes in UTF-8, so short strings need not be measured. */
const UTF8_BYTES_MAX = 3;

const MEDIA_TYPE = /^[\x21-\x7e][\x20-\x7e]*$/;

/** A mutable `NewMessage` under construction. */
type Draft = { -readonly [Field in keyof NewMessage]: NewMessage[Field] };

/**
 * Parses messages that have only common fields, without using the schema. Returns `undefined` if the caller must fall
 * back to the schema. Schema validation takes 4 µs per message, which is half the cost of publishing a message in a
 * large batch. For any input accepted here, the schema must produce the same result.
 */
export function fastParseMessages(
  messages: unknown,
  trailing?: TrailingBodies,
): readonly NewMessage[] | undefined {
  if (!Array.isArray(messages) || messages.length === 0) return undefined;
  const result: NewMessage[] = [];
  let taken = 0;
  for (const message of messages as readonly unknown[]) {
    const isTrailing = trailing !== undefined && isObject(message) && 'bodyBytes' in message;
    const parsed = isTrailing ? parseTrailing(message, trailing, taken) : fastParseMessage(message);
    if (parsed === undefined) return undefined;
    if (isTrailing) taken += parsed.body.length;
    result.push(parsed);
  }
  return taken === (trailing?.bytes.length ?? 0) ? result : undefined;
}

/** Parses one message on the fast path. Returns `undefined` to fall back to the schema. */
export function fastParseMessage(message: unknown): NewMessage | undefined {
  if (!isObject(message)) return undefined;
  const { body } = message;
  if (!(body instanceof JsonBytes)) return undefined;
  const draft: Draft = { contentType: JSON_TYPE, body };
  for (const name in message) {
    if (name !== 'body' && !copyField(draft, name, message[name])) return undefined;
  }
  return expiresTooEarly(draft) ? undefined : draft;
}

const expiresTooEarly = ({ ttlMs, delayMs = 0 }: Draft): boolean =>
  ttlMs !== undefined && ttlMs <= delayMs;

/** Parses a message whose body follows the JSON, at offset `start` of the trailing bodies. */
function parseTrailing(
  message: Readonly<Record<string, unknown>>,
  { bytes, json }: TrailingBodies,
  start: number,
): NewMessage | undefined {
  const { bodyBytes: size, contentType = OCTETS_TYPE } = message;
  if (!isWithin(size, 0, bytes.length - start) || !isMediaType(contentType)) return undefined;
  const body = bytes.subarray(start, start + size);
  const draft: Draft = { contentType, body };
  for (const name in message) {
    const isRead = name === 'bodyBytes' || name === 'contentType';
    if (!isRead && !copyField(draft, name, message[name])) return undefined;
  }
  if (expiresTooEarly(draft)) return undefined;
  if (contentType !== JSON_TYPE) return draft;
  return size > 0 && stripBom(body) === body && (json?.has(start) ?? isJson(body))
    ? draft
    : undefined;
}

const isMediaType = (value: unknown): value is string =>
  typeof value === 'string' && value.length <= CONTENT_TYPE_LENGTH_MAX && MEDIA_TYPE.test(value);

export const isWithin = (value: unknown, min: number, max: number): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max;

export const isShortText = (value: unknown, bytesMax = KEY_BYTES_MAX): value is string =>
  typeof value === 'string' &&
  isWithin(value.length * UTF8_BYTES_MAX, 1, bytesMax) &&
  !SURROGATE.test(value);

/** Copies a field into the draft. Returns `false` if the fast path cannot handle the field. */
function copyField(draft: Draft, name: string, value: unknown): boolean {
  switch (name) {
    case 'key':
      if (!isShortText(value)) return false;
      draft.key = value;
      return true;
    case 'dedupId':
      if (!isShortText(value)) return false;
      draft.dedupId = value;
      return true;
    case 'priority':
      if (!isWithin(value, 0, PRIORITY_MAX)) return false;
      draft.priority = value;
      return true;
    case 'delayMs':
      if (!isWithin(value, 0, DELAY_MS_MAX)) return false;
      draft.delayMs = value;
      return true;
    case 'ttlMs':
      if (!isWithin(value, 1, TTL_MS_MAX)) return false;
      draft.ttlMs = value;
      return true;
    case 'attributes':
      return copyAttributes(draft, value);
    case 'maxFailures':
      if (value !== null && value !== 'unlimited' && !isWithin(value, 1, FAILURES_MAX))
        return false;
      draft.job = { ...draft.job, maxFailures: maxFailuresOf(value) };
      return true;
    case 'maxCrashes':
      if (!isWithin(value, 1, FAILURES_MAX)) return false;
      draft.job = { ...draft.job, maxCrashes: value };
      return true;
    case 'backoff':
      return copyBackoff(draft, value);
    default:
      return false;
  }
}

function copyBackoff(draft: Draft, value: unknown): boolean {
  if (!isObject(value)) return false;
  for (const name in value) {
    const given = value[name];
    const isDelay = (name === 'initialMs' || name === 'maxMs') && isWithin(given, 0, DELAY_MS_MAX);
    if (!isDelay && !(name === 'jitter' && isJitter(given))) return false;
    draft.job = { ...draft.job, [name]: given };
  }
  return isOrdered(draft.job);
}

const isJitter = (value: unknown): boolean =>
  typeof value === 'number' &&
  value >= 0 &&
  value <= 1 &&
  Math.round(value * 1000) / 1000 === value;

function copyAttributes(draft: Draft, value: unknown): boolean {
  if (!isObject(value)) return false;
  const pairs: (readonly [string, string])[] = [];
  let length = 0;
  // `Object.entries` is several times slower than this loop.
  for (const name in value) {
    const text = value[name];
    if (typeof text !== 'string' || SURROGATE.test(text) || SURROGATE.test(name)) return false;
    if (pairs.push([name, text]) > ATTRIBUTES_MAX) return false;
    length += name.length + text.length;
  }
  if (pairs.length > 0) draft.attributes = pairs;
  return length * UTF8_BYTES_MAX <= ATTRIBUTES_BYTES_MAX;
}
