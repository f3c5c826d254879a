/**
 * The web build's routes and validation. A response only needs to have its required fields, and the node validates
 * requests.
 */
import {
  type EndpointName,
  type FieldFeature,
  KEY_BYTES_MAX,
  type ParsedBody,
  type Problem,
  type ProblemCode,
  TOPIC_NAME_BYTES_MAX,
  type V1BodyOf,
  type V1EndpointName,
} from '@rrmq/contract';
import { utf8Length } from '../platform/bytes.ts';
import type { ReplyParser, RootRoute, Route } from './api-schemas.ts';

/** The required fields of each successful JSON response, by HTTP status. */
interface Replies {
  readonly replies: Readonly<Record<number, readonly string[]>>;
}

/** A summary of `@rrmq/contract`, which `tsup.config.ts` computes and inserts. */
declare const API_SUMMARY: {
  readonly routes: Readonly<Record<V1EndpointName, Route & Replies>>;
  readonly rootRoutes: Readonly<Record<EndpointName, RootRoute & Replies>>;
  readonly settingFeatures: readonly FieldFeature[];
  readonly problemCodes: readonly string[];
  readonly problemFields: readonly string[];
};

export const { routes, rootRoutes, settingFeatures } = API_SUMMARY;

function withFields(json: unknown, fields: readonly string[]): unknown {
  const isObject = typeof json === 'object' && json !== null;
  return isObject && fields.every((field) => field in json) ? json : undefined;
}

export function replyParser(name: V1EndpointName, status: number): ReplyParser | undefined {
  const fields = routes[name].replies[status];
  return fields && ((json) => withFields(json, fields));
}

export const parseRootBody = (name: EndpointName, json: unknown): unknown =>
  withFields(json, rootRoutes[name].replies[200] ?? []);

export const isProblemCode = (code: string): code is ProblemCode =>
  API_SUMMARY.problemCodes.includes(code);

export const parseProblem = (json: unknown): Problem | undefined =>
  withFields(json, API_SUMMARY.problemFields) as Problem | undefined;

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
