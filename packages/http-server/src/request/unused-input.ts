// Rejects the parts of a `/v1` request that its endpoint would ignore. Each check follows from the endpoint table, so it
// also covers a new endpoint.
import type { IncomingMessage } from 'node:http';
import {
  type V1Endpoint,
  type V1Parameter,
  type V1ParameterName,
  headers,
  v1Parameters,
} from '@rrmq/contract';
import { parseBody } from '@rrmq/contract/internal';
import type { Content } from '../json/content.ts';
import { isObject, parseJson, stripBom } from '../json/parse-json.ts';
import { quote } from '../replies/error-text.ts';
import { type ErrorReply, invalidBody, invalidParameter } from '../replies/reply.ts';
import { queryOf } from './parameters.ts';

const queryNamesOf = ({ parameters = [] }: V1Endpoint): string[] =>
  parameters.flatMap((each) => (v1Parameters[each].in === 'query' ? v1Parameters[each].name : []));

/**
 * Rejects duplicate and unknown query parameters. Ignoring a misspelled `state`, for example, would return the wrong
 * messages.
 */
export function checkQuery(row: V1Endpoint, request: IncomingMessage): ErrorReply | undefined {
  const query = queryOf(request);
  if (query === undefined) return undefined;
  const names = queryNamesOf(row);
  const seen = new Set<string>();
  for (const given of query.keys()) {
    if (!names.includes(given)) {
      const all = names.length === 0 ? 'no query parameters' : names.join(', ');
      const detail = `Unknown query parameter ${quote(given)}. This endpoint accepts ${all}.`;
      return invalidParameter(detail);
    }
    if (seen.has(given))
      return invalidParameter(
        `Query parameter ${quote(given)} appears more than once. Send it only once.`,
      );
    seen.add(given);
  }
  return undefined;
}

const NO_FIELDS: Content = { kind: 'json', value: {} };

/** Decodes the body of an endpoint that takes none. It must be empty or `{}`, with any content type. */
export function decodeEmptyBody(row: V1Endpoint, bytes: Buffer): Content | ErrorReply {
  const json = stripBom(bytes);
  if (/^[ \t\r\n]*(?:\{[ \t\r\n]*\}[ \t\r\n]*)?$/.test(json.toString('latin1'))) return NO_FIELDS;
  const parsed = parseJson(json);
  const [field] = parsed.kind === 'json' && isObject(parsed.value) ? Object.keys(parsed.value) : [];
  const names = queryNamesOf(row);
  // The body may have been meant to narrow a destructive request, so simply dropping it is not safe advice.
  const options =
    names.length === 0
      ? 'It has no options'
      : `Its options are the query parameters ${names.join(', ')}`;
  const advice =
    field !== undefined && names.includes(field)
      ? `Send ${quote(field)} as a query parameter instead.`
      : `${options}. Remove the body only if the request should run without the restrictions that the body describes.`;
  const found = field === undefined ? '' : `, but the request has the field ${quote(field)}`;
  return invalidBody(`This endpoint does not accept a request body${found}. ${advice}`);
}

/** Validates JSON like `parseBody`, and also rejects any field that the schema would drop. */
export const parseKnownFields: typeof parseBody = (schema, value) => {
  const parsed = parseBody(schema, value);
  const dropped = parsed.ok ? findDroppedField(value, parsed.value) : undefined;
  return dropped === undefined
    ? parsed
    : { ok: false, text: `the body has an unknown field: ${quote(dropped)}` };
};

/** Returns the path of a field that a schema dropped from `given` while it produced `parsed`. */
function findDroppedField(given: unknown, parsed: unknown): string | undefined {
  if (given === parsed || !isObject(given) || !isObject(parsed)) return undefined;
  for (const name of Object.keys(given)) {
    if (!Object.hasOwn(parsed, name)) return name;
    const inner = findDroppedField(given[name], parsed[name]);
    if (inner !== undefined) return `${name}.${inner}`;
  }
  return undefined;
}

/** Headers that only describe the client or state a preference. Ignoring them cannot change what a request does. */
const ADVISORY: readonly V1ParameterName[] = ['worker', 'traceParent', 'traceState', 'prefer'];

const ATTRIBUTE_PREFIX = headers.attributePrefix.toLowerCase();

/** Returns the header parameters that a write endpoint honors or can safely ignore. */
function acceptedHeadersOf({ parameters = [] }: V1Endpoint): V1ParameterName[] {
  // Some HTTP clients add an idempotency key to every write. Each write that is not safe to repeat honors the key, except
  // for creating a token, where a repetition only creates another token.
  const accepted: V1ParameterName[] = [
    ...parameters,
    ...ADVISORY,
    'idempotencyKey',
    'idempotencyAgeMs',
  ];
  // One function evaluates both preconditions.
  if (parameters.includes('ifMatch')) accepted.push('ifNoneMatch');
  return accepted;
}

const DRY_RUN_HEADER = /^(?:x-|rrmq-)?dry[-_]?run$/;

const MISPLACED_DRY_RUN = invalidParameter(
  'A header cannot request a dry run, so the request was not executed. Use the query parameter "dryRun" instead.',
);

const unsupportedHeader = (name: string): ErrorReply =>
  invalidParameter(
    `This endpoint does not support the ${quote(name)} header, so the request was not executed. Remove the header only if the request is safe without its effect.`,
  );

/**
 * Creates a check that rejects a write with a precondition, a producer header or a message option that the endpoint
 * would not honor. Reads are not checked, because browsers and caches add preconditions to them.
 */
export function headerCheckOf(
  row: V1Endpoint,
): (request: IncomingMessage) => ErrorReply | undefined {
  if (row.method === 'GET') return () => undefined;
  const accepted = new Set<string>(acceptedHeadersOf(row).map((each) => v1Parameters[each].name));
  const known = Object.values<V1Parameter>(v1Parameters).flatMap((each) =>
    each.in === 'header' ? each.name : [],
  );
  const rejected = new Map(
    [...known, 'If-Unmodified-Since']
      .filter((each) => !accepted.has(each))
      .map((each) => [each.toLowerCase(), each]),
  );
  const takesAttributes = accepted.has(headers.key);
  return (request) => {
    for (const given in request.headers) {
      if (DRY_RUN_HEADER.test(given)) return MISPLACED_DRY_RUN;
      if (rejected.has(given) || (!takesAttributes && given.startsWith(ATTRIBUTE_PREFIX)))
        return unsupportedHeader(rejected.get(given) ?? given);
    }
    return undefined;
  };
}
