/**
 * The web build's routes and validation. A response only needs to have its required fields, and the node validates
 * requests.
 */
import {
  KEY_BYTES_MAX,
  type Problem,
  type ProblemCode,
  TOPIC_NAME_BYTES_MAX,
  type V1BodyOf,
  type V1EndpointName,
} from '@rrmq/contract';
import type { ParsedBody } from '@rrmq/contract/internal';
import { utf8Length } from '../platform/bytes.ts';
import type { ReplyParser } from './api-schemas.ts';
import {
  type RootCall,
  problemCodes,
  problemFields,
  webRootRoutes,
  webRoutes,
} from './api-summary.computed.ts';

export { webRootRoutes as rootRoutes, webRoutes as routes };

function withFields(json: unknown, fields: readonly string[]): unknown {
  const isObject = typeof json === 'object' && json !== null;
  return isObject && fields.every((field) => field in json) ? json : undefined;
}

export function replyParser(name: V1EndpointName, status: number): ReplyParser | undefined {
  const fields = webRoutes[name].replies[status];
  return fields && ((json) => withFields(json, fields));
}

export const parseRootBody = (name: RootCall, json: unknown): unknown =>
  withFields(json, webRootRoutes[name].replies[200] ?? []);

export const isProblemCode = (code: string): code is ProblemCode => problemCodes.includes(code);

export const parseProblem = (json: unknown): Problem | undefined =>
  withFields(json, problemFields) as Problem | undefined;

export function parseRequest<
  Name extends
    | 'addMember'
    | 'createToken'
    | 'changeMessages'
    | 'purgeTopic'
    | 'redrive'
    | 'startMove',
>(_name: Name, body: unknown): ParsedBody<V1BodyOf<Name>> {
  return { ok: true, value: body as V1BodyOf<Name> };
}

export const messageProblem = (_json: string): string | undefined => undefined;

function nameProblem(name: unknown, bytesMax: number): string | undefined {
  const isText = typeof name === 'string' && name !== '' && !/\p{Surrogate}/u.test(name);
  if (isText && utf8Length(name) <= bytesMax) return undefined;
  return `must be 1 to ${bytesMax} bytes of well-formed Unicode`;
}

export function topicNameProblem(name: unknown): string | undefined {
  const problem = nameProblem(name, TOPIC_NAME_BYTES_MAX);
  return problem && `the topic name ${problem}`;
}

export const scheduleNameProblem = (name: unknown): string | undefined =>
  nameProblem(name, KEY_BYTES_MAX);
