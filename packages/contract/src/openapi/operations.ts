import * as z from 'zod';
import { BACKUP_MEDIA_TYPE } from '../backups/backup-format.ts';
import { type Endpoint, endpoints, refusalSchema } from '../calls/root-api.ts';
import { type V1EndpointName, problemCodesOf } from '../calls/v1-endpoints.ts';
import { type ErrorCode, errorCodes } from '../errors/error-codes.ts';
import {
  PROBLEM_MEDIA_TYPE,
  type ProblemCode,
  problemCodes,
  problemSchema,
} from '../errors/problems.ts';
import { type V1Endpoint, repeatRuleOf } from '../http/endpoint.ts';
import { type V1Parameter, v1Parameters } from '../http/parameters.ts';
import { topicNameSchema } from '../schemas/fields.ts';
import { headers } from '../schemas/headers.ts';
import { refTo, schemaOf } from './components.ts';
import { type Example, capitalized, examplesOf } from './examples.ts';
import type { ContentByType, JsonSchema, Operation, Parameter, Response } from './specification.ts';

/** The request and response body fields of an endpoint definition. */
type Bodies = Pick<V1Endpoint, 'body' | 'rawBody' | 'replies' | 'linesReply' | 'minimalReply'>;

const PRODUCER = ['producerId', 'producerEpoch', 'producerSequence'] as const;

/** Converts an endpoint definition to an OpenAPI operation, including the endpoint's first example. */
export function operationOf(id: string, row: V1Endpoint | Endpoint): Operation {
  const isRoot = 'repeatable' in row;
  const names = isRoot
    ? row.repeatable === 'with-producer'
      ? PRODUCER
      : []
    : (row.parameters ?? []).flatMap((name) =>
        name === 'idempotencyKey' && repeatRuleOf(row) === 'keyed'
          ? ([name, 'idempotencyAgeMs'] as const)
          : [name],
      );
  const parameters = [...pathParameters(row.path), ...names.flatMap(parameterOf)];
  const [example] = examplesOf(id);
  const errorResponses = isRoot ? rootErrors(row) : v1Errors(id as V1EndpointName);
  return {
    operationId: id,
    tags: [isRoot ? 'Seed' : tagOf(row.path)],
    summary: row.summary,
    ...(row.notes === undefined ? {} : { description: row.notes }),
    ...(parameters.length === 0 ? {} : { parameters }),
    ...requestOf(row, example),
    responses: { ...successes(row, example), ...errorResponses },
    // The empty object makes the token optional, because a cluster may not require tokens.
    ...(row.access === 'open' && !('401' in errorResponses)
      ? {}
      : { security: [{ token: [] }, {}] }),
  };
}

/** Descriptions of the path parameters. */
const pathDescriptions: Readonly<Record<string, string>> = {
  topic: 'Topic name, percent-encoded.',
  source: 'Name of the source topic, percent-encoded.',
  name: 'Schedule name, percent-encoded.',
  id: 'ID of the message (such as `1-3`), flow or client token. A message or a flow can also be named by its dedup ID, as in `dedup:order-7`, percent-encoded.',
  step: 'Step name, percent-encoded.',
  ids: 'Comma-separated member IDs.',
};

function pathParameters(path: string): Parameter[] {
  return [...path.matchAll(/:(\w+)/g)].map(([, name = '']) => ({
    name,
    in: 'path',
    required: true,
    description: pathDescriptions[name] ?? '',
    schema: schemaOf(name === 'topic' ? topicNameSchema : z.string().min(1)),
  }));
}

function parameterOf(name: keyof typeof v1Parameters): Parameter[] {
  const row: V1Parameter = v1Parameters[name];
  const common = describeParameter(row);
  const parameter = { name: row.name, in: row.in, ...common };
  if (row.orHeader === undefined) return [parameter];
  const description = `Alternative to the \`${row.name}\` query parameter, which takes precedence.`;
  return [parameter, { ...common, name: row.orHeader, in: 'header', description }];
}

/** Describes a union as a string, because client generators drop an operation that has a union-typed parameter. */
function describeParameter(row: V1Parameter): Pick<Parameter, 'description' | 'schema'> {
  const schema = schemaOf(row.schema);
  if (schema.anyOf === undefined) return { description: row.summary, schema };
  const choices = schema.anyOf.map(describeChoice).join(', or ');
  return { description: `${row.summary} The value is ${choices}.`, schema: { type: 'string' } };
}

function describeChoice({ const: only, type, minimum, maximum }: JsonSchema): string {
  if (typeof only === 'string') return `\`${only}\``;
  const hasRange = minimum !== undefined && maximum !== undefined;
  return `any ${String(type)}${hasRange ? ` from ${minimum} to ${maximum}` : ''}`;
}

const tags: Readonly<Record<string, string>> = {
  backup: 'Backups',
  access: 'Tokens',
  caller: 'Tokens',
  node: 'Cluster',
  waits: 'Messages',
  ready: 'Messages',
  search: 'Messages',
  count: 'Messages',
  export: 'Messages',
  bulk: 'Messages',
  dead: 'Messages',
  problems: 'Activity',
  workers: 'Activity',
  history: 'Activity',
  'openapi.json': 'Documents',
};

/**
 * Returns the OpenAPI tag for a path. Message and subscription endpoints have their own tags. For all others, the tag
 * comes from the first path segment after `/v1`.
 */
function tagOf(path: string): string {
  if (path.includes('/subscriptions')) return 'Subscriptions';
  if (/\/(?:steps|signals)$/.test(path)) return 'Steps';
  if (path.endsWith('/dependencies')) return 'Flows';
  if (/:topic\/(?!pause|resume|purge)/.test(path)) return 'Messages';
  const [, , first = ''] = path.split('/');
  return tags[first] ?? capitalized(first);
}

const jsonContent = (schema: JsonSchema, example?: unknown): ContentByType => ({
  'application/json': example === undefined ? { schema } : { schema, example },
});

/** Client generators omit a body that has no schema, so binary bodies need a schema. */
const BYTES = { schema: { type: 'string', format: 'binary' } };

const otherContent = {
  nothing: {},
  backup: { content: { [BACKUP_MEDIA_TYPE]: BYTES } },
  lines: { content: { 'application/x-ndjson': { schema: { type: 'string' } } } },
  events: { content: { 'text/event-stream': { schema: { type: 'string' } } } },
};

/** Describes the request body. An empty body is parsed as `{}`, so the body is required only if `{}` is invalid. */
function requestOf(row: Bodies, example?: Example): Pick<Operation, 'requestBody'> {
  const { body, rawBody, linesReply } = row;
  if (body === undefined) return {};
  if (body === 'backup') return { requestBody: { required: true, ...otherContent.backup } };
  const content = {
    ...jsonContent(refTo(body), example?.body),
    ...(linesReply && { 'application/x-ndjson': BYTES }),
    ...(rawBody && { '*/*': BYTES }),
  };
  return { requestBody: body.safeParse({}).success ? { content } : { required: true, content } };
}

const successDescriptions: Readonly<Record<string, string>> = {
  201: 'Created.',
  304: 'Not modified.',
};

function successes(row: Bodies, example?: Example): Record<string, Response> {
  const others = [row.linesReply, row.minimalReply].filter((reply) => reply !== undefined);
  const answer = example?.answer ?? examplesOf(example?.like ?? '')[0]?.answer;
  const replies = Object.entries(row.replies).filter(([status]) => Number(status) < 400);
  return Object.fromEntries(
    replies.map(([status, reply]) => {
      const description = successDescriptions[status] ?? 'Success.';
      if (typeof reply === 'string') return [status, { description, ...otherContent[reply] }];
      const schema = others.length === 0 ? refTo(reply) : { anyOf: [reply, ...others].map(refTo) };
      const shown = Number(status) === example?.status ? answer : undefined;
      return [status, { description, content: jsonContent(schema, shown) }];
    }),
  );
}

/** Groups error codes by HTTP status and builds one response per status. */
function byStatus<Code>(
  all: readonly Code[],
  statusOf: (code: Code) => number,
  responseOf: (codes: Code[], status: number) => Response,
): Record<string, Response> {
  const codesOf = (status: number) => all.filter((code) => statusOf(code) === status);
  const statuses = [...new Set(all.map(statusOf))];
  return Object.fromEntries(statuses.map((each) => [each, responseOf(codesOf(each), each)]));
}

const header = (description: string) => ({ description, schema: { type: 'string' } });
const RETRY = { 'Retry-After': header('Number of seconds to wait before retrying.') };
const REDIRECT = {
  Location: header('URL of the same request on the leader.'),
  [headers.leader]: header('Base URL of the leader.'),
};

function v1Errors(name: V1EndpointName): Record<string, Response> {
  const statusOf = (code: ProblemCode) => problemCodes[code].status;
  return byStatus(problemCodesOf(name), statusOf, (codes, status) => {
    const schema = { ...refTo(problemSchema), properties: { code: { enum: codes } } };
    return {
      description: codes.map((code) => `\`${code}\`: ${problemCodes[code].title}.`).join(' '),
      ...(status === 307 ? { headers: REDIRECT } : {}),
      ...(status === 429 || status === 503 ? { headers: RETRY } : {}),
      content: { [PROBLEM_MEDIA_TYPE]: { schema } },
    };
  });
}

function rootErrors(row: Endpoint): Record<string, Response> {
  // The pop endpoint treats a paused topic as having no messages, so it returns 404.
  const statusOf = (code: ErrorCode) =>
    row === endpoints.pop && code === 'paused' ? 404 : errorCodes[code].status;
  return byStatus([...accessCodes(row.access), ...row.errors], statusOf, (codes) => ({
    description: codes.map((code) => `\`${code}\``).join(', '),
    headers: { [headers.error]: header('The error code and a human-readable explanation.') },
    content: jsonContent(refTo(refusalSchema)),
  }));
}

/** Returns the authentication and authorization errors for an access level. */
function accessCodes(access: Endpoint['access']): ErrorCode[] {
  if (access === 'open') return [];
  return access === 'any-token'
    ? ['unauthorized']
    : ['unauthorized', 'forbidden', 'page-not-allowed'];
}
