import type { Place } from '@rrmq/contract/internal';
import type { JsonSchema } from '@rrmq/contract/openapi';
import type { Request } from './client.ts';
import { PLACES, SCHEMAS } from './scenario.ts';

/** The fields that a successful request does not have to use, with the reason. */
const EXCLUDED_FIELDS = { cursor: 'A bulk change has a second page only in a very large topic.' };

/** Tracks the write operations, fields and parameters that no successful request has used yet. */
export class Coverage {
  readonly missing = new Set(PLACES.filter(({ method }) => method !== 'GET').flatMap(partsOf));

  add({ operationId, query, headers, body }: Request): void {
    this.missing.delete(`operation ${operationId}`);
    for (const name of keysIn([query, headers, body])) this.missing.delete(`field ${name}`);
  }
}

function partsOf({ operation }: Place): string[] {
  const { operationId, parameters = [], requestBody } = operation;
  const fields = [
    ...parameters.filter((parameter) => parameter.in !== 'path').map(({ name }) => name),
    ...fieldsOf(requestBody?.content['application/json']?.schema),
  ];
  const required = fields.filter((name) => !(name in EXCLUDED_FIELDS));
  return [`operation ${operationId}`, ...required.map((name) => `field ${name}`)];
}

function fieldsOf(schema: JsonSchema | boolean | undefined): string[] {
  if (typeof schema !== 'object') return [];
  const { $ref, properties = {}, items, anyOf = [], additionalProperties } = schema;
  const named = SCHEMAS[$ref?.split('/').at(-1) ?? ''];
  const nested = [named, items, additionalProperties, ...anyOf, ...Object.values(properties)];
  return [...Object.keys(properties), ...nested.flatMap(fieldsOf)];
}

const keysIn = (value: unknown): string[] =>
  typeof value === 'object' && value !== null
    ? [...Object.keys(value), ...Object.values(value).flatMap(keysIn)]
    : [];
