// Converts between the content of an SQS message and a message in a topic.
import { isUtf8 } from 'node:buffer';
import { isJson } from '@rrmq/http-server/internal';
import type { Message, NewMessage } from '@rrmq/queue';
import { ATTRIBUTES_BYTES_MAX, SOURCE_ATTRIBUTE, type TypedAttribute } from '@rrmq/queue/internal';
import { type Shape, blob, map, string, structure } from '../protocol/shapes.ts';

export interface AttributeValue {
  readonly DataType?: string | undefined;
  readonly StringValue?: string | undefined;
  readonly BinaryValue?: Buffer | undefined;
}

export type MessageAttributes = ReadonlyMap<string, AttributeValue>;

export interface Content {
  readonly body: string;
  readonly attributes: MessageAttributes;
}

export const NO_ATTRIBUTES: MessageAttributes = new Map();

/** Describes message attributes. `flatName` is the name of each entry in the Query protocol. */
export const messageAttributes = (flatName: string): Shape<MessageAttributes> =>
  map<AttributeValue>(structure({ StringValue: string, BinaryValue: blob, DataType: string }), {
    flatName,
    key: 'Name',
    value: 'Value',
  });

/** Matches a character that SQS forbids in text, because XML 1.0 cannot represent that character. */
export const FORBIDDEN_CHARACTER: RegExp = /[^\t\n\r -\uD7FF\uE000-\uFFFD\u{10000}-\u{10FFFF}]/u;

/** Matches most allowed text. For text that is not ASCII, this check is several times faster than the complete one. */
const USUAL_TEXT = /^[\t\n\r -\uD7FF]*$/;

/** Returns the first character that SQS forbids in a text. */
export const forbiddenCharacterIn = (text: string): string | undefined =>
  USUAL_TEXT.test(text) ? undefined : FORBIDDEN_CHARACTER.exec(text)?.[0];

/** The attribute that marks a body that had to be encoded as base64. */
export const ENCODING_ATTRIBUTE = 'rrmq.bodyEncoding';

/** The prefix of the typed attributes that hold this package's data. SQS forbids the prefix in user attributes. */
const OWN_PREFIX = 'AWS.';

/** Matches the reserved attribute names that SNS lets a publisher set, for SMS and push notifications. */
export const isSnsOption = (name: string): boolean => /^AWS\.(?:SNS|MM)\./.test(name);

/** Matches the start of a JSON object, array or string. A bare number stays text, because parsing can lose digits. */
const JSON_START = /^\s*["[{]/;

export const isBinary = ({ DataType = '' }: AttributeValue): boolean =>
  DataType.startsWith('Binary');

export const bytesOf = (value: AttributeValue): Buffer =>
  (isBinary(value) ? value.BinaryValue : undefined) ?? Buffer.from(value.StringValue ?? '');

/**
 * Converts valid content. The body keeps its bytes, and `String` attributes become ordinary attributes while they fit.
 * `own` holds values that `ownValueOf` can read. Filters see them unless `ownType` is a custom type.
 */
export function toQueueMessage(
  { body: text, attributes }: Content,
  own: Readonly<Record<string, string | undefined>> = {},
  ownType = 'String',
): NewMessage & { readonly body: Buffer } {
  const body = Buffer.from(text);
  const plain: [string, string][] = [];
  const typed: TypedAttribute[] = [];
  let leftBytes = ATTRIBUTES_BYTES_MAX;
  for (const [name, value] of attributes) {
    const { DataType: type = 'String', StringValue = '' } = value;
    const bytes = type === 'String' ? Buffer.byteLength(name + StringValue) : Infinity;
    if (bytes <= leftBytes) {
      plain.push([name, StringValue]);
      leftBytes -= bytes;
    } else typed.push({ name, type, value: bytesOf(value) });
  }
  for (const [name, value] of Object.entries(own)) {
    if (value !== undefined)
      typed.push({ name: OWN_PREFIX + name, type: ownType, value: Buffer.from(value) });
  }
  return {
    contentType:
      JSON_START.test(text) && isJson(body) ? 'application/json' : 'text/plain; charset=utf-8',
    body,
    attributes: plain,
    job: typed.length === 0 ? undefined : { typedAttributes: typed },
  };
}

/** Returns a value that was passed to `toQueueMessage` in `own`. */
export const ownValueOf = ({ job }: Pick<Message, 'job'>, name: string): string | undefined =>
  job?.typedAttributes?.find((each) => each.name === OWN_PREFIX + name)?.value.toString();

/** Converts any message. If SQS forbids the bytes as text, a body becomes base64 and an attribute becomes binary. */
export function contentOf(
  message: Pick<Message, 'body' | 'attributes' | 'job'>,
  text: string | undefined = textOf(message.body),
): Content {
  const attributes = new Map<string, AttributeValue>();
  for (const [name, value] of message.attributes) {
    const isText = !FORBIDDEN_CHARACTER.test(value);
    attributes.set(
      name,
      isText ? { DataType: 'String', StringValue: value } : binary('Binary', Buffer.from(value)),
    );
  }
  for (const each of message.job?.typedAttributes ?? []) {
    const isSource = each.name === SOURCE_ATTRIBUTE && each.type === 'JSON';
    if (!isSource && (!each.name.startsWith(OWN_PREFIX) || isSnsOption(each.name)))
      attributes.set(each.name, typedValueOf(each));
  }
  for (const name of attributes.keys()) if (FORBIDDEN_CHARACTER.test(name)) attributes.delete(name);
  if (text === undefined)
    attributes.set(ENCODING_ATTRIBUTE, { DataType: 'String', StringValue: 'base64' });
  return { body: text ?? message.body.toString('base64'), attributes };
}

const binary = (DataType: string, BinaryValue: Buffer): AttributeValue => ({
  DataType,
  BinaryValue,
});

function typedValueOf({ type, value }: TypedAttribute): AttributeValue {
  const base = FORBIDDEN_CHARACTER.test(type) ? undefined : type.split('.', 1)[0];
  if (base === 'Binary') return binary(type, value);
  const text = textOf(value);
  if (text === undefined) return binary('Binary', value);
  return { DataType: base === 'String' || base === 'Number' ? type : 'String', StringValue: text };
}

function textOf(bytes: Buffer): string | undefined {
  const text = isUtf8(bytes) ? bytes.toString() : undefined;
  return text === undefined || forbiddenCharacterIn(text) !== undefined ? undefined : text;
}
