import type { Place } from '@rrmq/contract/internal';
import type { JsonSchema, OpenApiDocument } from '@rrmq/contract/openapi';
import * as fc from 'fast-check';

/** A request generated from the OpenAPI document, which may be invalid in any way. */
export interface FuzzedRequest {
  readonly operationId: string;
  readonly method: string;
  readonly target: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | undefined;
}

type Schemas = OpenApiDocument['components']['schemas'];

const methods = ['GET', 'HEAD', 'PUT', 'PATCH', 'POST', 'DELETE', 'OPTIONS', 'PROPFIND'];
const types = [
  'application/json',
  'application/merge-patch+json',
  'application/x-ndjson',
  'application/vnd.rrmq.backup',
  'text/plain',
  'application/x-www-form-urlencoded',
  'x',
  '',
];

/** Text that is allowed in a header. */
const headerText = fc.string({ unit: 'binary-ascii', maxLength: 300 });

const numbers = fc.constantFrom(-1, 0, 1, 0.5, 9, 10, 1000, 1001, 2 ** 31, 2 ** 53, 1e308, -0);

const strange: fc.Arbitrary<unknown> = fc.oneof(
  fc.constantFrom<unknown>(
    null,
    true,
    false,
    '',
    [],
    {},
    '\ud800',
    '\0',
    '__proto__',
    'x'.repeat(5000),
  ),
  numbers,
  fc.string({ unit: 'binary' }),
  fc.jsonValue({ maxDepth: 3 }),
);

/** Generates mostly valid values, often at the schema's bounds, and occasionally invalid ones. */
function valueOf(schema: JsonSchema, schemas: Schemas, depth = 0): fc.Arbitrary<unknown> {
  return fc.oneof(
    { weight: 12, arbitrary: rightValue(schema, schemas, depth) },
    { weight: 1, arbitrary: strange },
  );
}

function rightValue(schema: JsonSchema, schemas: Schemas, depth: number): fc.Arbitrary<unknown> {
  const { $ref, const: only, enum: choices, anyOf, type } = schema;
  if ($ref !== undefined) {
    const named = schemas[$ref.slice($ref.lastIndexOf('/') + 1)] ?? {};
    return rightValue(named, schemas, depth);
  }
  if (only !== undefined) return fc.constant(only);
  if (choices !== undefined) return fc.constantFrom(...choices);
  if (anyOf !== undefined) {
    return fc.oneof(...anyOf.map((each) => rightValue(each, schemas, depth)));
  }
  switch (type) {
    case 'object':
      return objectOf(schema, schemas, depth);
    case 'array':
      return fc.array(valueOf(schema.items ?? {}, schemas, depth + 1), { maxLength: 4 });
    case 'integer':
    case 'number':
      return numberOf(schema);
    case 'string':
      return textOf(schema);
    case 'boolean':
      return fc.boolean();
    default:
      return strange;
  }
}

function objectOf({ properties = {} }: JsonSchema, schemas: Schemas, depth: number) {
  const fields = Object.entries(properties).map(
    ([name, field]) => [name, valueOf(field, schemas, depth + 1)] as const,
  );
  return fc.record(Object.fromEntries(fields), { requiredKeys: [] });
}

function numberOf({ minimum = 0, maximum = Number.MAX_SAFE_INTEGER }: JsonSchema) {
  const edges = fc.constantFrom(minimum, maximum, minimum - 1, maximum + 1);
  return fc.oneof(edges, fc.integer({ min: minimum, max: Math.min(maximum, minimum + 100) }));
}

function textOf({ pattern, format, minLength = 0 }: JsonSchema): fc.Arbitrary<unknown> {
  if (pattern !== undefined) return fc.stringMatching(new RegExp(pattern));
  if (format === 'date-time') {
    return fc.date({ noInvalidDate: true }).map((date) => date.toISOString());
  }
  return fc.string({ minLength, maxLength: 300, unit: 'grapheme' });
}

/** Generates a path segment, usually the name of the existing topic. */
const segment = fc.oneof(
  { weight: 6, arbitrary: fc.constantFrom('orders', '1-1', '2', '2,3') },
  { weight: 1, arbitrary: fc.constantFrom('%ff', '%', '%2F', '..', '%00', '__proto__', '.') },
  {
    weight: 1,
    arbitrary: fc.string({ unit: 'binary-ascii', minLength: 1 }).map(encodeURIComponent),
  },
  { weight: 1, arbitrary: fc.constantFrom('é'.repeat(2100)).map(encodeURIComponent) },
);

const anyPath = fc.array(segment, { minLength: 2, maxLength: 2 });

/** The segments that name the job with output. */
const JOB_PATH = fc.constant(['orders', '1-1']);

/** Generates requests for one operation. */
export function fuzzed({ method, path, operation }: Place, schemas: Schemas) {
  const { operationId, parameters = [], requestBody } = operation;
  const schema = requestBody?.content['application/json']?.schema;
  const ofKind = (kind: 'query' | 'header') =>
    fc.record(
      Object.fromEntries(
        parameters
          .filter(({ in: where }) => where === kind)
          .map(({ name, schema: of }) => [name, fc.oneof(valueOf(of, schemas), headerText)]),
      ),
      { requiredKeys: [] },
    );
  const body = schema === undefined ? strange : valueOf(schema, schemas);
  return fc
    .record({
      method: fc.oneof({ weight: 9, arbitrary: fc.constant(method) }, fc.constantFrom(...methods)),
      segments: operationId.includes('Output') ? fc.oneof(anyPath, JOB_PATH) : anyPath,
      query: fc.oneof(
        { weight: 4, arbitrary: fc.constant({}) },
        ofKind('query'),
        fc.dictionary(fc.string(), fc.string(), { maxKeys: 2 }),
      ),
      headers: fc.oneof({ weight: 2, arbitrary: fc.constant({}) }, ofKind('header')),
      type: fc.oneof(
        { weight: 9, arbitrary: fc.constant('application/json') },
        fc.constantFrom(...types),
      ),
      text: fc.oneof(
        { weight: 9, arbitrary: body.map((value) => JSON.stringify(value)) },
        fc.string({ unit: 'binary' }),
      ),
      hasBody: fc.oneof({ weight: 9, arbitrary: fc.constant(schema !== undefined) }, fc.boolean()),
    })
    .map(({ segments, query, headers, type, text, hasBody, method: used }): FuzzedRequest => {
      let place = 0;
      const filled = path.replaceAll(/\{\w+\}/g, () => segments[place++] ?? 'orders');
      const search = new URLSearchParams(
        Object.entries(query).map(([name, value]): [string, string] => [name, asText(value)]),
      ).toString();
      return {
        operationId,
        method: used,
        target: search === '' ? filled : `${filled}?${search}`,
        headers: { ...headerLines(headers), ...(hasBody ? bodyLines(type, text) : {}) },
        body: hasBody ? text : undefined,
      };
    });
}

/** Only strings are used unchanged, because an object's `toString` may not be a function. */
const asText = (value: unknown): string =>
  typeof value === 'string' ? value : JSON.stringify(value);

/** The Node.js client sets `Content-Length` only for methods that normally have a body. */
const bodyLines = (type: string, text: string): Record<string, string> => ({
  'Content-Type': type,
  'Content-Length': String(Buffer.byteLength(text)),
});

/** The Node.js client rejects other characters in a header. */
function headerLines(headers: Readonly<Record<string, unknown>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(headers).map(([name, value]) => [
      name,
      asText(value)
        .replaceAll(/[^\x20-\x7e\xa0-\xff]/g, '?')
        .slice(0, 2000),
    ]),
  );
}
