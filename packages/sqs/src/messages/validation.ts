// Validates parameters. The error messages are those of AWS, because applications and test suites match them.
import { type AwsError, awsError, sqsErrors, shown } from '../errors.ts';
import {
  type AttributeValue,
  type Content,
  FORBIDDEN_CHARACTER,
  type MessageAttributes,
  forbiddenCharacterIn,
  isBinary,
} from './content.ts';

/** Maximum size of a message with its attributes, and of a whole batch. */
export const MESSAGE_BYTES_MAX = 1_048_576;
export const VISIBILITY_SECONDS_MAX = 43_200;
export const DELAY_SECONDS_MAX = 900;
export const WAIT_SECONDS_MAX = 20;

const ATTRIBUTES_MAX = 10;
/** Maximum length of an attribute's name and of its type. */
const NAME_LENGTH_MAX = 256;

const ALLOWED_CHARACTERS =
  '#x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF';
const ATTRIBUTE_NAME = /^[\p{L}\p{N}_-]+(?:\.[\p{L}\p{N}_-]+)*$/u;
const RESERVED_NAME = /^(?:aws|amazon)\./i;
const DATA_TYPE = /^(?:String|Number|Binary)(?:\.|$)/;
const NUMBER = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;

export const invalid = (message: string): AwsError => sqsErrors.invalid(message);

export const invalidValue = (name: string, value: string | number, reason: string): AwsError =>
  invalid(`Value ${shown(value)} for parameter ${name} is invalid. Reason: ${reason}`);

/** Throws if a number is set and is outside an inclusive range. */
export function checkRange(
  name: string,
  value: number | undefined,
  [min, max]: readonly [number, number],
  reason = `Must be between ${min} and ${max}, if provided.`,
): void {
  if (value !== undefined && (value < min || value > max)) throw invalidValue(name, value, reason);
}

/** Throws if a group ID, deduplication ID or receive attempt ID is set and is malformed. */
export function checkIdentifier(name: string, value: string | undefined): void {
  if (value === undefined || /^[!-~]{1,128}$/.test(value)) return;
  const reason = `${name} can only include alphanumeric and punctuation characters. 1 to 128 in length.`;
  throw invalidValue(name, value, reason);
}

/** Returns the size that counts toward the limits, in bytes. */
export function sizeOf({ body, attributes }: Content): number {
  let bytes = Buffer.byteLength(body);
  for (const [name, { DataType = '', StringValue = '', BinaryValue }] of attributes)
    bytes += Buffer.byteLength(name + DataType + StringValue) + (BinaryValue?.length ?? 0);
  return bytes;
}

/** Throws if SQS forbids the body or the attributes. The caller checks the size. */
export function checkContent({ body, attributes }: Content): void {
  if (body === '') throw sqsErrors.missing('MessageBody');
  const problem = characterProblem(body, 'message body');
  if (problem !== undefined) throw awsError('InvalidMessageContents', problem);
  checkAttributes(attributes, ATTRIBUTES_MAX);
}

/** Applies the rules for attributes that SQS and SNS share. `allows` selects the reserved names that are valid. */
export function checkAttributes(
  attributes: MessageAttributes,
  attributesMax: number,
  allows?: (name: string) => boolean,
): void {
  if (attributes.size > attributesMax) {
    throw invalid(
      `Number of message attributes [${attributes.size}] exceeds the allowed maximum [${attributesMax}].`,
    );
  }
  for (const [name, value] of attributes) {
    checkName(name, allows?.(name) === true);
    checkValue(name, value);
  }
}

/** Maximum length of an X-Ray trace header, which does not count toward the size of its message. */
const TRACE_HEADER_LENGTH_MAX = 4096;

/**
 * Validates system attributes, and returns the trace header, which is the only one that a sender can set. The default
 * is `inRequest`, the value of the `X-Amzn-Trace-Id` header.
 */
export function traceHeaderOf(attributes: MessageAttributes, inRequest = ''): string | undefined {
  for (const [name, value] of attributes) {
    if (name !== 'AWSTraceHeader')
      throw invalid(`Message system attribute name '${shown(name)}' is invalid.`);
    if (value.DataType !== 'String')
      throw invalid(`Message system attribute '${name}' must be of type 'String'.`);
    checkValue(name, value);
    if ((value.StringValue ?? '').length > TRACE_HEADER_LENGTH_MAX) {
      throw invalid(
        `Message system attribute '${name}' must be at most ${TRACE_HEADER_LENGTH_MAX} characters long.`,
      );
    }
  }
  const isUsable = inRequest !== '' && inRequest.length <= TRACE_HEADER_LENGTH_MAX;
  return attributes.get('AWSTraceHeader')?.StringValue ?? (isUsable ? inRequest : undefined);
}

function characterProblem(text: string, place: string): string | undefined {
  const code = forbiddenCharacterIn(text)?.charCodeAt(0).toString(16).toUpperCase();
  if (code === undefined) return undefined;
  return `Invalid binary character '#x${code}' was found in the ${place}, the set of allowed characters is ${ALLOWED_CHARACTERS}`;
}

function checkName(name: string, mayBeReserved: boolean): void {
  if (name.length > NAME_LENGTH_MAX)
    throw invalid(
      `Message (user) attribute name must be at most ${NAME_LENGTH_MAX} characters long.`,
    );
  if (!mayBeReserved && RESERVED_NAME.test(name)) {
    throw invalid(
      "You can't use message attribute names beginning with 'AWS.' or 'Amazon.'. These strings are reserved for internal use.",
    );
  }
  if (!ATTRIBUTE_NAME.test(name)) {
    throw invalid(
      `The message attribute name '${name}' is invalid. Attribute name can contain A-Z, a-z, 0-9, underscore (_), hyphen (-), and period (.) characters.`,
    );
  }
}

function checkValue(name: string, value: AttributeValue): void {
  const { DataType: type = '', StringValue: text = '', BinaryValue: bytes } = value;
  const subject = `Message (user) attribute '${name}'`;
  if (type === '') throw invalid(`${subject} must contain a non-empty attribute type.`);
  if (!DATA_TYPE.test(type) || type.length > NAME_LENGTH_MAX || FORBIDDEN_CHARACTER.test(type)) {
    throw invalid(
      `The message attribute '${name}' has an invalid message attribute type, the set of supported type prefixes is Binary, Number, and String.`,
    );
  }
  const base = type.split('.', 1)[0];
  if (((isBinary(value) ? bytes : text)?.length ?? 0) === 0)
    throw invalid(`${subject} must contain a non-empty value of type '${base}'.`);
  if (text !== '' && (bytes?.length ?? 0) > 0) throw invalid(`${subject} has multiple values.`);
  const problem = characterProblem(text, `message attribute '${name}' value`);
  if (problem !== undefined) throw invalid(problem);
  if (base === 'Number' && !NUMBER.test(text))
    throw invalid(`Can't cast the value of message (user) attribute '${name}' to a number.`);
}
