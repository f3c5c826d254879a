import { errorCodes, isErrorCode } from '../../packages/contract/src/errors/error-codes.ts';
import {
  type ProblemCode,
  isProblemCode,
  problemCodes,
} from '../../packages/contract/src/errors/problems.ts';
import { nameOfRef } from '../../packages/contract/src/openapi/components.ts';
import {
  type Example,
  capitalized,
  examplesOf,
  endpointsById,
} from '../../packages/contract/src/openapi/examples.ts';
import {
  type JsonSchema,
  type OpenApiDocument,
  type Operation,
  type Place,
  placesOf,
} from '../../packages/contract/src/openapi/specification.ts';
import { headers } from '../../packages/contract/src/schemas/headers.ts';

/** Renders the OpenAPI document as Markdown, with endpoints grouped by tag and followed by the error codes. */
export function markdownReference(document: OpenApiDocument): string {
  const places = placesOf(document);
  const { schemas } = document.components;
  const chapters = document.tags.flatMap(({ name, description }) => [
    `## ${headings[name] ?? name}`,
    ...wrapped(description),
    ...places
      .filter(({ operation }) => operation.tags[0] === name)
      .flatMap((place) => sectionOf(place, schemas, '###')),
  ]);
  return [...chapters, '## Error codes', ...errorTables()].join('\n\n');
}

/**
 * Headings that differ from their OpenAPI tag. The tags must not change, because client generators use them as class
 * names.
 */
const headings: Readonly<Record<string, string>> = { Seed: 'Root API', Documents: 'OpenAPI' };

type Schemas = OpenApiDocument['components']['schemas'];

/** Parameters that the introduction explains once for all endpoints. Each maps to the anchor of its explanation. */
const common: Readonly<Record<string, string>> = {
  'Idempotency-Key': 'retries-and-idempotency',
  timeoutMs: 'timeouts',
};
const COMMON_PARAMETERS = [...Object.keys(common), headers.timeoutMs];

/** A parameter, body field or option in a table. */
export interface Row {
  readonly name: string;
  /** The cells that follow the name. */
  readonly cells: readonly string[];
  readonly isRequired?: boolean;
}

export const PARAMETER_HEAD = ['Parameter', 'In', 'Type', 'Description'];
const BODY_HEAD = ['Body field', 'Type', 'Description'];

/** Renders a table, or nothing if there are no rows. */
export function rowTable(head: readonly string[], rows: readonly Row[]): string[] {
  const lines = rows.map(({ name, cells }) => [quoted(name)].concat(cells));
  return rows.length === 0 ? [] : [table(head, lines)];
}

/** Renders the section for one endpoint. */
export function sectionOf(
  place: Place,
  schemas: Schemas,
  level: '##' | '###',
  renderRows = rowTable,
): string[] {
  const { method, path, operation } = place;
  const { operationId, summary, description = '' } = operation;
  return [
    `${level} ${titleOf(operationId)}`,
    `\`${method} ${path}\``,
    ...wrapped([summary, description].join(' ').trim()),
    ...renderRows(PARAMETER_HEAD, parameterRows(operation, schemas)),
    ...renderRows(BODY_HEAD, bodyRows(operation, schemas)),
    ...commonParameters(operation),
    ...examplesOf(operationId).flatMap((example) => exampleOf(place, example)),
    ...errorList(operation),
  ];
}

export function parameterRows({ parameters = [] }: Operation, schemas: Schemas): Row[] {
  return parameters
    .filter(({ name, in: where }) => where !== 'path' && !COMMON_PARAMETERS.includes(name))
    .map((parameter) => ({
      name: parameter.name,
      cells: [parameter.in, describeType(parameter.schema, schemas), parameter.description],
      isRequired: parameter.required === true,
    }));
}

/**
 * Returns the rows of the request body's fields. If the body is a union, they show only the last variant. For a
 * publish request, that is the single message rather than the batch.
 */
function bodyRows({ requestBody }: Operation, schemas: Schemas): Row[] {
  const schema = requestBody?.content['application/json']?.schema;
  if (schema === undefined) return [];
  const one = resolved(schema, schemas).anyOf?.at(-1) ?? schema;
  return fieldRows(one, schemas);
}

function commonParameters({ parameters = [] }: Operation): string[] {
  const names = new Set(parameters.map(({ name }) => name));
  const supported = Object.entries(common).filter(([name]) => names.has(name));
  if (supported.length === 0) return [];
  return [
    `Supports ${supported.map(([name, anchor]) => `[\`${name}\`](#${anchor})`).join(' and ')}.`,
  ];
}

function exampleOf(place: Place, example: Example): string[] {
  const { title = '', answer, like, status } = example;
  const head = title === '' ? [] : [title];
  const call = ['```sh', curlOf(place, example), '```'].join('\n');
  if (like !== undefined) {
    const other = titleOf(like);
    return [
      ...head,
      call,
      `Returns ${status} with the same body as [${other}](#${anchorOf(other)}).`,
    ];
  }
  if (answer === undefined) return [...head, call];
  return [...head, call, ['```json', JSON.stringify(answer), '```'].join('\n')];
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
    return [{ name: place, cells: [describeType(field, schemas), words], isRequired }, ...inner];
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

const quoted = (value: unknown): string => `\`${String(value)}\``;
const plural = (word: string): string => (word.startsWith('`') ? word : `${word}s`);

/** Resolves a `$ref`, or returns the schema unchanged. */
function resolved(schema: JsonSchema, schemas: Schemas): JsonSchema {
  return schema.$ref === undefined ? schema : (schemas[nameOfRef(schema.$ref)] ?? schema);
}

/** Base URL used in the examples. It is the address of the first node that `rrmq dev` starts. */
const BASE = 'http://127.0.0.1:7001';
/** Wider examples would scroll sideways. */
const LINE_MAX = 80;

/** Formats an example as a curl command. */
function curlOf({ method, path }: Place, example: Example): string {
  const { params = {}, query, body, text } = example;
  const url = BASE + path.replaceAll(/\{(\w+)\}/g, (_, name: string) => params[name] ?? '');
  const data = body === undefined ? text : formatBody(body);
  const isImplied = method === (data === undefined ? 'GET' : 'POST');
  const type = body === undefined ? {} : { 'Content-Type': 'application/json' };
  const target = query === undefined ? url : `'${url}?${query}'`;
  const parts = [
    `curl ${isImplied ? '' : `-X ${method} `}${target}`,
    ...Object.entries({ ...type, ...example.headers }).map(
      ([name, value]) => `-H '${name}: ${value}'`,
    ),
    ...(data === undefined ? [] : [`-d '${data}'`]),
    ...(example.operation === 'saveBackup' ? ['-o rrmq.backup'] : []),
    ...(example.operation === 'restoreBackup' ? ['-T rrmq.backup -X POST'] : []),
  ];
  const line = parts.join(' ');
  return line.length <= LINE_MAX ? line : parts.join(' \\\n  ');
}

/** Formats a request body on one line, unless that would make its `-d` option too wide. */
function formatBody(body: unknown): string {
  const line = JSON.stringify(body);
  if (`  -d '${line}'`.length <= LINE_MAX) return line;
  return JSON.stringify(body, undefined, 2).replaceAll('\n', '\n  ');
}

/** Errors that many endpoints share. They are listed once instead of under each endpoint. */
const COMMON_ERRORS: ReadonlySet<string> = new Set<ProblemCode>([
  'not-leader',
  'malformed-json',
  'invalid-body',
  'invalid-parameter',
  'malformed-path',
  'unauthorized',
  'forbidden',
  'page-not-allowed',
  'unknown-path',
  'method-not-allowed',
  'not-acceptable',
  'body-too-large',
  'unsupported-media-type',
  'internal-error',
  'no-leader',
  'leader-unreachable',
  'index-not-reached',
  'key-reused',
  'request-forgotten',
  'member-outdated',
  'restoring',
  'shutting-down',
  'overloaded',
  'not-committed-in-time',
]);

/** Descriptions of the error codes that exist only in the root API. */
const rootDescriptions: Readonly<Record<string, string>> = {
  'invalid-topic-name': 'Topic name is empty, too long or not valid Unicode',
  'invalid-producer': 'A `Producer-*` header is missing or invalid',
  'no-message': 'No message is available to pop',
};

/** Renders the list of errors specific to one endpoint. */
function errorList({ responses }: Operation): string[] {
  const own = Object.entries(responses).flatMap(([status, { description }]) =>
    [...description.matchAll(/`([a-z-]+)`/g)]
      .filter(([, code = '']) => !COMMON_ERRORS.has(code))
      .map(([code]) => `${code} (${status})`),
  );
  const commonLink = '[common errors](#error-codes)';
  if (own.length === 0) return [`Can return the ${commonLink}.`];
  return wrapped(`Can return ${own.join(', ')} and the ${commonLink}.`);
}

/** Renders the tables of all error codes, for both `/v1` and the root API. */
export function errorTables(): string[] {
  const rows = Object.entries({ ...errorCodes, ...problemCodes }).toSorted(
    ([, a], [, b]) => a.status - b.status,
  );
  const any = rows.filter(([code]) => COMMON_ERRORS.has(code));
  const some = rows.filter(([code]) => !COMMON_ERRORS.has(code));
  return [
    ...wrapped(
      'Many endpoints share the following common errors, so the endpoint sections do not repeat them. The OpenAPI document lists the exact codes of each endpoint. Some codes have a different HTTP status in the root API than in `/v1`.',
    ),
    codeTable(any),
    'The errors in the next table are specific to certain endpoints. The section for each endpoint names the errors that apply.',
    codeTable(some),
  ];
}

function codeTable(
  codes: readonly (readonly [string, { retryable: boolean; outcome: string }])[],
): string {
  const rows = codes.map(([code, { retryable, outcome }]) => [
    `\`${code}\``,
    isProblemCode(code) ? String(problemCodes[code].status) : '',
    isErrorCode(code) ? String(errorCodes[code].status) : '',
    retryable ? 'yes' : 'no',
    `\`${outcome}\``,
    isProblemCode(code) ? problemCodes[code].title : (rootDescriptions[code] ?? ''),
  ]);
  return table(
    ['Code', '`/v1` status', 'Root API status', 'Retryable', 'Outcome', 'Description'],
    rows,
  );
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
