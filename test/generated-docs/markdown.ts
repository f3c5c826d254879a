import { nameOfRef } from '../../packages/contract/src/openapi/components.ts';
import { capitalized, endpointsById } from '../../packages/contract/src/openapi/examples.ts';
import type {
  JsonSchema,
  OpenApiDocument,
  Operation,
} from '../../packages/contract/src/openapi/specification.ts';
import { headers } from '../../packages/contract/src/schemas/headers.ts';

export type Schemas = OpenApiDocument['components']['schemas'];

/** The overview explains these parameters once for all endpoints. */
const COMMON_PARAMETERS = new Set([
  'Idempotency-Key',
  'Idempotency-Age-Ms',
  'timeoutMs',
  headers.timeoutMs,
]);

/** A parameter, body field or option in a table. */
export interface Row {
  /** The headings of the table's columns. */
  readonly head: readonly string[];
  readonly name: string;
  /** The cells that follow the name. */
  readonly cells: readonly string[];
  readonly isRequired?: boolean;
}

const QUERY_HEAD = ['Query parameter', 'Type', 'Description'];
const HEADER_HEAD = ['Header', 'Type', 'Description'];
const BODY_HEAD = ['Body field', 'Type', 'Description'];

/** Renders one table for each kind of row. */
export const rowTables = (rows: readonly Row[]): string[] =>
  Array.from(new Set(rows.map(({ head }) => head)), (head) =>
    table(
      head,
      rows
        .filter((row) => row.head === head)
        .map(({ name, cells }) => [quoted(name)].concat(cells)),
    ),
  );

/** Matches the description of a header for a message option. The endpoint's text says once which messages it affects. */
const OPTION_HEADER = /^Sets the (`\S+`) of each published message that has none\./;

export function parameterRows({ parameters = [] }: Operation, schemas: Schemas): Row[] {
  return parameters
    .filter(({ name, in: where }) => where !== 'path' && !COMMON_PARAMETERS.has(name))
    .map((parameter) => ({
      head: parameter.in === 'header' ? HEADER_HEAD : QUERY_HEAD,
      name: parameter.name,
      cells: [
        describeType(parameter.schema, schemas),
        parameter.description.replace(OPTION_HEADER, 'Sets $1.'),
      ],
      isRequired: parameter.required === true,
    }));
}

export const hasParameter = ({ parameters = [] }: Operation, name: string): boolean =>
  parameters.some((each) => each.name === name);

/**
 * Returns the rows of the request body's fields. If the body is a union, they show only the last variant. For a
 * publish request, that is the single message rather than the batch.
 */
export function bodyRows({ requestBody }: Operation, schemas: Schemas): Row[] {
  const schema = requestBody?.content['application/json']?.schema;
  if (schema === undefined) return [];
  const one = resolved(schema, schemas).anyOf?.at(-1) ?? schema;
  return fieldRows(one, schemas);
}

/** Returns a table row for each field. Nested fields are written `outer.inner`, and array item fields `list[].inner`. */
function fieldRows(schema: JsonSchema, schemas: Schemas, at = ''): Row[] {
  const { properties = {}, required = [] } = resolved(schema, schemas);
  return Object.entries(properties).flatMap(([name, field]) => {
    const place = at + name;
    const isRequired = required.includes(name) && at === '';
    const words = `${isRequired ? '**Required.** ' : ''}${field.description ?? ''}`;
    // A referenced schema has its own table elsewhere, so its fields are not repeated.
    const inner = field.$ref === undefined ? innerRows(field, schemas, place) : [];
    const cells = [describeType(field, schemas), words];
    return [{ head: BODY_HEAD, name: place, cells, isRequired }, ...inner];
  });
}

function innerRows(field: JsonSchema, schemas: Schemas, place: string): Row[] {
  const { items, properties } = field;
  if (properties !== undefined) return fieldRows(field, schemas, `${place}.`);
  if (items === undefined) return [];
  return fieldRows(items, schemas, `${place}[].`);
}

/** Describes the type of a value in a few words. */
function describeType(schema: JsonSchema, schemas: Schemas): string {
  const { enum: choices, anyOf, const: only, items } = schema;
  if (only !== undefined) return quoted(only);
  if (choices !== undefined) return choices.map(quoted).join(', ');
  if (anyOf !== undefined) return anyOf.map((each) => describeType(each, schemas)).join(' or ');
  const { type } = resolved(schema, schemas);
  if (Array.isArray(type)) return type.join(' or ');
  switch (type) {
    case 'null':
      return '`null`';
    case 'array':
      return `array of ${plural(items === undefined ? 'value' : describeType(items, schemas))}`;
    case 'integer':
      return `integer${describeRange(schema)}`;
    case 'string':
      return schema.format === 'date-time' ? 'timestamp' : 'string';
    case undefined:
      return 'any JSON';
    default:
      return String(type);
  }
}

function describeRange({ minimum, maximum }: JsonSchema): string {
  if (minimum === undefined) return '';
  const from = minimum.toLocaleString('en');
  return maximum === undefined
    ? ` (at least ${from})`
    : ` (${from} to ${maximum.toLocaleString('en')})`;
}

export const quoted = (value: unknown): string => `\`${String(value)}\``;
const plural = (word: string): string => (/^`|JSON$/.test(word) ? word : `${word}s`);

/** Resolves a `$ref`, or returns the schema unchanged. */
function resolved(schema: JsonSchema, schemas: Schemas): JsonSchema {
  return schema.$ref === undefined ? schema : (schemas[nameOfRef(schema.$ref)] ?? schema);
}

/** Returns an operation's section heading. Without an explicit title, `listTopics` becomes `List topics`. */
export function titleOf(operationId: string): string {
  const words = operationId.replaceAll(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
  return endpointsById.get(operationId)?.title ?? capitalized(words);
}

/** Returns the link anchor of a heading. */
export const anchorOf = (title: string): string =>
  title
    .toLowerCase()
    .replaceAll(/[^\w -]/g, '')
    .replaceAll(' ', '-');

/** Joins the items of a sentence, as in `a, b and c`. */
export const enumerate = (items: readonly string[]): string =>
  new Intl.ListFormat('en-GB').format(items);

/** Line width of prose, matching the other documentation pages. */
const PROSE_MAX = 120;

/** Splits text into paragraphs at blank lines and wraps each one to `PROSE_MAX` columns, except for tables and lists. */
export function wrapped(text: string): string[] {
  return text.split('\n\n').map((paragraph) => {
    if (/^[|-] /m.test(paragraph)) return paragraph;
    const lines = [''];
    for (const word of paragraph.split(/\s+/)) {
      const line = lines.at(-1) ?? '';
      if (line.length + word.length >= PROSE_MAX) lines.push(word);
      else lines[lines.length - 1] = line === '' ? word : `${line} ${word}`;
    }
    return lines.join('\n');
  });
}

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|').replaceAll('\n', ' ')).join(' | ')} |`;
  return [line(head), line(head.map(() => '---')), ...rows.map(line)].join('\n');
}

export const fenced = (language: string, code: string): string =>
  `\`\`\`${language}\n${code}\n\`\`\``;

/** Checks whether a field is nested in another one, as `backoff.maxMs` and `ack[].token` are. */
export const isInside = (name: string, outer: string): boolean =>
  name.startsWith(`${outer}.`) || name.startsWith(`${outer}[].`);
