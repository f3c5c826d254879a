import * as z from 'zod';
import {
  ATTRIBUTES_BYTES_MAX,
  ATTRIBUTES_MAX,
  DELAY_MS_MAX,
  TOPIC_NAME_BYTES_MAX,
} from './limits.ts';

/**
 * Schema builders for request and response fields. `parseBody` prefixes the schemas' error messages with the field
 * name.
 */

/** The fields of an object. Each is a schema, optionally paired with its description for the API reference. */
type Fields = Readonly<Record<string, z.ZodType | readonly [schema: z.ZodType, meaning: string]>>;

type ShapeOf<Given extends Fields> = {
  -readonly [Name in keyof Given]: Given[Name] extends readonly [
    infer Schema extends z.ZodType,
    string,
  ]
    ? Schema
    : Extract<Given[Name], z.ZodType>;
};

/**
 * Field descriptions for each object schema. The descriptions are stored here because Zod's `describe` would copy the
 * schema of every field, which slows startup.
 */
export const fieldDescriptions = z.registry<Record<string, string>>();

function withFields<Given extends Fields, Schema extends z.ZodType>(
  fields: Given,
  make: (shape: ShapeOf<Given>) => Schema,
): Schema {
  const shape: Record<string, z.ZodType> = {};
  const meanings: Record<string, string> = {};
  for (const [name, field] of Object.entries(fields)) {
    if (0 in field) [shape[name], meanings[name]] = field;
    else shape[name] = field;
  }
  const schema = make(shape as ShapeOf<Given>);
  fieldDescriptions.add<z.ZodType>(schema, meanings);
  return schema;
}

/** Creates an object schema that ignores unknown fields. */
export const object = <const Given extends Fields>(fields: Given, error?: string) =>
  withFields(fields, (shape) => z.object(shape, error));

/** Creates an object schema that rejects unknown fields. */
export const strictObject = <const Given extends Fields>(fields: Given) =>
  withFields(fields, (shape) => z.strictObject(shape, { error: strictError }));

/** Creates an object schema whose fields are all optional. Unknown fields are rejected. */
export const partialObject = <const Given extends Fields>(fields: Given) =>
  withFields(fields, (shape) => z.strictObject(shape, { error: strictError }).exactPartial());

const strictError = (issue: z.core.$ZodRawIssue): string =>
  issue.code === 'unrecognized_keys'
    ? `has ${issue.keys.length === 1 ? 'an unknown field' : 'unknown fields'}: ${issue.keys.map((key) => JSON.stringify(key)).join(', ')}`
    : 'must be an object';

/**
 * Maps each `byName` schema to the schema of its values. Unlike a `Map`, a Zod registry also finds the copies that
 * `refine` makes of a schema.
 */
export const valuesByName = z.registry<{ readonly values: unknown }>();

/** Creates a schema for an object with user-defined keys. Zod's `record` would silently drop a key named `__proto__`. */
export function byName<Value extends z.ZodType>(
  value: Value,
  entriesMax: number,
  nameBytesMax: number,
) {
  const isObject = (given: unknown) =>
    typeof given === 'object' && given !== null && !Array.isArray(given);
  const schema = z.custom<Readonly<Record<string, z.infer<Value>>>>(isObject, 'must be an object');
  valuesByName.add(schema, { values: value });
  return schema.superRefine((given, context) => {
    const add = (message: string, ...path: PropertyKey[]) =>
      context.addIssue({ code: 'custom', message, path, continue: false });
    const names = Object.keys(given);
    if (names.length > entriesMax) return add(`must have at most ${entriesMax} entries`);
    for (const name of names) {
      if (name === '' || !isWellFormed(name) || !fitsBytes(name, nameBytesMax)) {
        return add(`must have names that are 1 to ${nameBytesMax} bytes of valid UTF-8`);
      }
      const [issue] = value.safeParse(given[name]).error?.issues ?? [];
      if (issue !== undefined) return add(issue.message, name, ...issue.path);
    }
    return undefined;
  });
}

/** The states that have a count of the same name in the statistics of every topic. */
export const messageStates = ['ready', 'leased', 'delayed', 'dead'] as const;

/** Every state of a message, including those that only flows and retention produce. */
export const allMessageStates = [...messageStates, 'waiting', 'completed'] as const;

/** The states that select messages. `retrying` and `scheduled` are the two parts of `delayed`. */
export const selectableStates = [
  ...allMessageStates,
  'all',
  'retrying',
  'scheduled',
  'step-retrying',
] as const;

export const flowStates = ['running', 'completed', 'failed', 'cancelled'] as const;

export function wholeNumber(min: number, max: number = Number.MAX_SAFE_INTEGER) {
  const text =
    max === Number.MAX_SAFE_INTEGER
      ? `must be an integer of at least ${min}`
      : `must be an integer from ${min} to ${max}`;
  return z.number(text).check(z.int(text), z.gte(min, text), z.lte(max, text));
}

const DELAY = `must be a number of at most ${DELAY_MS_MAX} (one year)`;

/** A delay in milliseconds. Applications compute delays, so a fraction is rounded up and a negative value means 0. */
export const delaySchema = z
  .number(DELAY)
  .check(z.lte(DELAY_MS_MAX, DELAY))
  .overwrite((ms) => Math.max(0, Math.ceil(ms)));

export const oneOf = <const Values extends readonly [string, ...string[]]>(values: Values) =>
  z.enum(values, `must be one of ${values.join(', ')}`);

/**
 * Fields without constraints share these three schemas, because creating a schema for each field would slow startup.
 */
export const integer = z.number().int();
export const anyString = z.string();
export const anyBoolean = z.boolean();

/** The field that links a page of a list to the next page. */
export const nextCursor = [
  anyString.nullable(),
  'Pass this as `cursor` to get the next page. `null` on the last page.',
] as const;

/** Creates a schema for a non-empty, well-formed Unicode string of at most `bytesMax` UTF-8 bytes. */
export function shortText(bytesMax: number) {
  const tooLong = `must be at most ${bytesMax} bytes in UTF-8`;
  return z.string('must be a string').check(
    z.minLength(1, 'must not be empty'),
    z.maxLength(bytesMax, tooLong),
    z.refine(isWellFormed, 'must be well-formed Unicode'),
    z.refine((text) => fitsBytes(text, bytesMax), tooLong),
  );
}

export const wellFormedText = z
  .string('must be a string')
  .refine(isWellFormed, 'must be well-formed Unicode');

/** Checks the padding separately, because V8 is several times slower on random data if the character class lacks `=`. */
const isBase64 = (text: string): boolean =>
  text.length % 4 === 0 &&
  !/[^A-Za-z0-9+/=]/.test(text) &&
  !text.slice(0, text.endsWith('==') ? -2 : -1).includes('=');

export const base64Schema = z
  .string('must be base64')
  .refine(isBase64, 'must be base64 with padding');

/** Name-value metadata on a message, visible to consumers and subscription filters. */
export const attributesSchema = z.custom<Readonly<Record<string, string>>>(
  isAttributes,
  `must be an object with at most ${ATTRIBUTES_MAX} string values and at most ${ATTRIBUTES_BYTES_MAX} bytes of names and values`,
);

function isAttributes(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false;
  const entries = Object.entries(value);
  if (entries.length > ATTRIBUTES_MAX) return false;
  let bytes = 0;
  for (const [name, text] of entries) {
    if (typeof text !== 'string' || !isWellFormed(name) || !isWellFormed(text)) return false;
    bytes += utf8Bytes(name) + utf8Bytes(text);
  }
  return bytes <= ATTRIBUTES_BYTES_MAX;
}

/** An RFC 3339 timestamp such as `2026-03-01T12:00:00.000Z`. */
export const timeSchema = z.iso.datetime({
  offset: true,
  // Later checks would parse invalid text of any length.
  abort: true,
  error: 'must be a timestamp such as 2026-03-01T12:00:00Z',
});

/**
 * A topic name is well-formed Unicode of 1 to `TOPIC_NAME_BYTES_MAX` UTF-8 bytes. Names are compared exactly, without
 * trimming, case folding or normalization. Slashes, control characters and `__proto__` are allowed. In a URL path, the
 * name is percent-encoded.
 */
export const topicNameSchema = z
  .string('the topic name is missing or is not a string')
  .min(1, 'the topic name is empty')
  .max(TOPIC_NAME_BYTES_MAX, `the topic name is longer than ${TOPIC_NAME_BYTES_MAX} bytes in UTF-8`)
  .refine(isWellFormed, 'the topic name is not well-formed Unicode')
  .refine(
    (name) => fitsBytes(name, TOPIC_NAME_BYTES_MAX),
    `the topic name is longer than ${TOPIC_NAME_BYTES_MAX} bytes in UTF-8`,
  );

/** The parsed value, or a description of why it is invalid with the path of the invalid field. */
export type ParsedBody<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly text: string; readonly field?: string };

/** Validates `body` against `schema`. On failure, the text describes the first invalid field. */
export function parseBody<Schema extends z.ZodType>(
  schema: Schema,
  body: unknown,
): ParsedBody<z.output<Schema>> {
  const parsed = schema.safeParse(body);
  if (parsed.success) return { ok: true, value: parsed.data };
  const issue = innermostIssue(parsed.error.issues[0]) ?? { path: [], message: 'is invalid' };
  return { ok: false, text: describeIssue(issue, 'the body'), field: issue.path.join('.') };
}

/** Returns the first invalid field of `body`, or `undefined` if `body` is valid. */
export const findIssue = (schema: z.ZodType, body: unknown): Issue | undefined =>
  innermostIssue(schema.safeParse(body).error?.issues[0]);

export type Issue = Pick<z.core.$ZodIssue, 'path' | 'message'>;

/** Describes an invalid field. `subject` names the whole value, which has an empty path. */
export function describeIssue({ path, message }: Issue, subject: string): string {
  // Some messages, such as those of `topicNameSchema`, have their own subject and do not need the field name.
  if (message.startsWith('the ')) return message;
  return `${path.length === 0 ? subject : path.join('.')} ${message}`;
}

/** Replaces the generic error of a union with the error of the option that found a problem inside the value. */
export function innermostIssue(issue: z.core.$ZodIssue | undefined): Issue | undefined {
  if (issue?.code !== 'invalid_union') return issue;
  const inner = innermostIssue(
    issue.errors.flat().find(({ code, path }) => path.length > 0 || code === 'unrecognized_keys'),
  );
  return inner === undefined ? issue : { ...inner, path: [...issue.path, ...inner.path] };
}

/**
 * Parses a string of decimal digits. Returns `undefined` for any other form, even if `Number` would accept that form.
 */
export function decimal(text: string): number | undefined {
  return /^\d{1,16}$/.test(text) ? Number(text) : undefined;
}

const utf8 = new TextEncoder();

/** Returns whether `text` has no lone surrogates. Only such text survives a round trip through UTF-8. */
export function isWellFormed(text: string): boolean {
  return text.isWellFormed();
}

/** Returns whether `text` is at most `bytesMax` bytes in UTF-8. */
export function fitsBytes(text: string, bytesMax: number): boolean {
  if (text.length > bytesMax) return false;
  // A UTF-16 code unit takes at most three bytes in UTF-8, so most strings can be accepted without encoding them.
  return text.length * 3 <= bytesMax || utf8Bytes(text) <= bytesMax;
}

export function utf8Bytes(text: string): number {
  return utf8.encode(text).length;
}
