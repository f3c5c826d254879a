import { DELAY_MS_MAX, PRIORITY_MAX, TTL_MS_MAX } from '@rrmq/contract';
import type { NewMessage } from '@rrmq/queue';
import { JSON_TYPE } from '../json/content.ts';
import { JsonBytes, isObject } from '../json/parse-json.ts';

/** Far below `KEY_BYTES_MAX`; longer ones are left to the schema. */
const USUAL_TEXT = /^[\x20-\x7e]{1,64}$/;

/** Far below `ATTRIBUTES_MAX`, and below `ATTRIBUTES_BYTES_MAX` whatever they hold. */
const USUAL_ATTRIBUTES = 8;

/** A message as `NewMessage` wants it, while it is made. */
type Draft = { -readonly [Field in keyof NewMessage]: NewMessage[Field] };

/**
 * The messages of a publish whose fields are all usual ones; `undefined`: the schema must say. A schema takes 4 µs for
 * each message, which is half of all that a node does for one that comes among a thousand. What is taken here the schema
 * takes, too, and makes the same of it.
 */
export function usualMessages(messages: unknown): readonly NewMessage[] | undefined {
  if (!Array.isArray(messages) || messages.length === 0) return undefined;
  const usual: NewMessage[] = [];
  for (const message of messages as readonly unknown[]) {
    const parsed = usualMessage(message);
    if (parsed === undefined) return undefined;
    usual.push(parsed);
  }
  return usual;
}

/** One message whose fields are all usual ones; `undefined`: the schema must say. */
export function usualMessage(message: unknown): NewMessage | undefined {
  if (!isObject(message)) return undefined;
  const { body } = message;
  if (!(body instanceof JsonBytes)) return undefined;
  const draft: Draft = { contentType: JSON_TYPE, body };
  for (const name in message) {
    if (name !== 'body' && !takeField(draft, name, message[name])) return undefined;
  }
  return draft;
}

/** Whether the field is a usual one. */
function takeField(draft: Draft, name: string, value: unknown): boolean {
  switch (name) {
    case 'key':
    case 'dedupId':
      if (typeof value !== 'string' || !USUAL_TEXT.test(value)) return false;
      draft[name] = value;
      return true;
    case 'priority':
      return takeNumber(draft, name, value, [0, PRIORITY_MAX]);
    case 'delayMs':
      return takeNumber(draft, name, value, [0, DELAY_MS_MAX]);
    case 'ttlMs':
      return takeNumber(draft, name, value, [1, TTL_MS_MAX]);
    case 'attributes':
      return takeAttributes(draft, value);
    default:
      return false;
  }
}

function takeAttributes(draft: Draft, value: unknown): boolean {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false;
  const pairs: (readonly [string, string])[] = Object.entries(value);
  if (pairs.length > USUAL_ATTRIBUTES) return false;
  for (const [name, text] of pairs) {
    if (typeof text !== 'string' || !USUAL_TEXT.test(text) || !USUAL_TEXT.test(name)) return false;
  }
  if (pairs.length > 0) draft.attributes = pairs;
  return true;
}

function takeNumber(
  draft: Draft,
  name: 'priority' | 'delayMs' | 'ttlMs',
  value: unknown,
  [min, max]: readonly [number, number],
): boolean {
  if (typeof value !== 'number' || !Number.isInteger(value) || value < min || value > max) {
    return false;
  }
  draft[name] = value;
  return true;
}
