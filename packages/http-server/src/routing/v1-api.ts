import type { IncomingMessage } from 'node:http';
import {
  BACKUP_MEDIA_TYPE,
  type V1Endpoint,
  type V1EndpointName,
  type V1ParameterName,
  V1_BODY_BYTES_MAX,
  V1_TIMEOUT_MS,
  v1Endpoints,
  v1Parameters,
} from '@rrmq/contract';
import { type ParsedBody, repeatRuleOf } from '@rrmq/contract/internal';
import { parseReceiveBody, parseSettleBody } from '../calls/consuming/ack-fast-path.ts';
import { parseFlowBody } from '../calls/flows/flow-fast-path.ts';
import {
  type Content,
  JSON_TYPE,
  LINES_TYPE,
  carriesBodies,
  checkContent,
  decodeContent,
  hasLines,
  parserOf,
} from '../json/content.ts';
import { checkOversized, encodedBytesMax } from '../json/oversized.ts';
import { workerOf } from '../observations/worker-name.ts';
import { NOT_COMMITTED_IN_TIME } from '../replies/errors.ts';
import type { HttpLimits } from '../replies/limits.ts';
import { ErrorReply, invalidBody } from '../replies/reply.ts';
import type { MaybeReply, Call, ApiStyle, Route } from '../request/call.ts';
import type { Handlers, Input } from '../request/handler-types.ts';
import { accepts, readParameter, parseTopic } from '../request/parameters.ts';
import { whenAuthorized } from '../request/proposals.ts';
import { unlessForgotten } from '../request/retry-age.ts';
import { supportChecks } from '../request/supported-options.ts';
import {
  checkQuery,
  decodeEmptyBody,
  parseKnownFields,
  headerCheckOf,
} from '../request/unused-input.ts';
import { EVENTS_TYPE, forEventSource } from '../wire/event-stream.ts';
import { hasBody, isArriving, tooLarge } from '../wire/request-body.ts';
import { respondEarly, send } from '../wire/send.ts';

/**
 * The `/v1` API. Errors are problem details (RFC 9457), any node accepts any request, and the client chooses the
 * timeout.
 */
export const v1Api: ApiStyle = {
  forwards: true,
  outlivesClient: false,
  send(request, response, reply) {
    if (isArriving(request)) respondEarly(request, response, reply);
    else send(response, forEventSource(request, reply));
  },
};

export function v1Routes(handlers: Handlers, limits: HttpLimits): Route[] {
  const names = Object.keys(v1Endpoints) as V1EndpointName[];
  return names.map((name) => v1Route(name, handlers, limits));
}

/** Returns whether a handler checks scopes itself, because the topic is not in the path or the body decides the scope. */
const checksOwnScopes = (name: V1EndpointName, path: string): boolean =>
  name === 'redrive' ||
  name === 'changeMessages' ||
  /^\/v1\/(?:schedules|flows|waits|ready|search|count|export|bulk|dead)/.test(path);

function v1Route<Name extends V1EndpointName>(
  name: Name,
  handlers: Pick<Handlers, Name>,
  limits: HttpLimits,
): Route {
  const row: V1Endpoint = v1Endpoints[name];
  const handler = handlers[name] as (
    call: Call,
    input: Input<Name>,
  ) => MaybeReply | Promise<MaybeReply>;
  const { method, path, access, parameters = [], body, replies } = row;
  const parse = parserOf(name, row);
  const validate = validatorOf(name, row);
  const bytesMax =
    access === 'admin' || body === undefined ? V1_BODY_BYTES_MAX : limits.bodyBytesMax;
  const decodeOversized = async (request: IncomingMessage, bytes: Buffer) => {
    const content = await decodeContent(row, parse, request, bytes);
    if (content instanceof ErrorReply) return tooLarge(bytesMax);
    return checkOversized(content, bytes.length, bytesMax) ?? content;
  };
  const checkHeaders = headerCheckOf(row);
  const checkVersion = supportChecks[name];
  const inQuery = parameters.filter((each) => v1Parameters[each].in === 'query');
  const supportsTimeout = parameters.includes('timeoutMs');
  const supportsKey = parameters.includes('idempotencyKey');
  const isKeyed = repeatRuleOf(row) === 'keyed';
  const namesWorker = parameters.includes('worker');
  // Endpoints that operate on the queue reject a malformed idempotency key even if they do not use the key.
  const checksKey = supportsTimeout && !path.startsWith('/v1/cluster');
  return {
    name,
    row,
    api: v1Api,
    access: checksOwnScopes(name, path) ? 'any-token' : access,
    supportsHead: method === 'GET' && typeof replies[200] !== 'string',
    showsIndex: /^\/v1\/(?:topics|schedules|flows|search|count|bulk|dead)/.test(path),
    bodyBytesMax: bytesMax,
    ...(carriesBodies(name, row) && { encodedBytesMax: encodedBytesMax(bytesMax) }),
    readsBody: (request) => body !== undefined || hasBody(request),
    isStreamed: (request) => body === 'backup' || hasLines(row, request),
    checkSupport: (call) => checkHeaders(call.request) ?? checkVersion?.(call),
    checkHead: (request) =>
      checkAccept(row, request) ?? checkQuery(row, request) ?? checkContent(row, request),
    decode(request, bytes) {
      if (body === undefined) return decodeEmptyBody(row, bytes);
      return bytes.length > bytesMax
        ? decodeOversized(request, bytes)
        : decodeContent(row, parse, request, bytes);
    },
    handle(call) {
      const topic = call.params.topic === undefined ? '' : parseTopic(call, call.params.topic);
      if (topic instanceof ErrorReply) return topic;
      const query = parseQuery(call, inQuery);
      if (query instanceof ErrorReply) return query;
      const parsed = body === undefined ? undefined : parseContent(validate, call.content);
      if (parsed instanceof ErrorReply) return parsed;
      const timeoutMs =
        (supportsTimeout ? readParameter(call, 'timeoutMs') : undefined) ?? Infinity;
      if (timeoutMs instanceof ErrorReply) return timeoutMs;
      const key = checksKey ? readParameter(call, 'idempotencyKey') : undefined;
      if (key instanceof ErrorReply) return key;
      if (supportsKey) call.idempotencyKey = key;
      const worker =
        namesWorker && workerOf(call) === undefined ? readParameter(call, 'worker') : undefined;
      if (worker instanceof ErrorReply) return worker;
      const waitMs = Math.min(timeoutMs, V1_TIMEOUT_MS);
      if (supportsTimeout) call.setDeadline(waitMs, NOT_COMMITTED_IN_TIME);
      const input = { topic, query, body: parsed, timeoutMs, waitMs } as Input<Name>;
      const serve = () => whenAuthorized(call, () => handler(call, input));
      return isKeyed ? unlessForgotten(call, waitMs, serve) : serve();
    },
  };
}

const REPLY_TYPES = {
  events: EVENTS_TYPE,
  lines: LINES_TYPE,
  backup: BACKUP_MEDIA_TYPE,
  nothing: JSON_TYPE,
};

/** Checks that `Accept` allows the type of a successful response. Errors are always sent as problem details. */
function checkAccept({ replies }: V1Endpoint, request: IncomingMessage): ErrorReply | undefined {
  const type = typeof replies[200] === 'string' ? REPLY_TYPES[replies[200]] : JSON_TYPE;
  if (accepts(request.headers.accept, type)) return undefined;
  return new ErrorReply(
    'not-acceptable',
    `This endpoint responds with ${type}. Allow that type in the Accept header.`,
  );
}

function parseQuery(call: Call, names: readonly V1ParameterName[]): object | ErrorReply {
  const query: Record<string, unknown> = {};
  for (const name of names) {
    if (name === 'timeoutMs') continue;
    const value = readParameter(call, name);
    if (value instanceof ErrorReply) return value;
    if (value !== undefined) query[name] = value;
  }
  return query;
}

type Validator = (body: unknown) => ParsedBody<unknown>;

/** Returns the validator for an endpoint's JSON, or `undefined` if the handler gets the content as it is. */
function validatorOf(name: V1EndpointName, { body, rawBody }: V1Endpoint): Validator | undefined {
  if (name === 'receive') return parseReceiveBody;
  if (name === 'settle') return parseSettleBody;
  if (name === 'publishFlow') return parseFlowBody;
  if (typeof body !== 'object' || rawBody) return undefined;
  return (value) => parseKnownFields(body, value);
}

function parseContent(validate: Validator | undefined, content: Content | undefined): unknown {
  if (validate === undefined || content?.kind !== 'json') return content;
  const parsed = validate(content.value);
  return parsed.ok ? parsed.value : invalidBody(parsed.text, parsed.field);
}
