/** Validates the requests and responses of the HTTP API. The web build uses `api-schemas.web.ts` instead of this file. */
import {
  KEY_BYTES_MAX,
  type Problem,
  TOPIC_NAME_BYTES_MAX,
  type V1BodyOf,
  type V1EndpointName,
} from '@rrmq/contract';
import type { ParsedBody } from '@rrmq/contract/internal';
import { utf8Length } from '../platform/bytes.ts';
import { type RootCall, problemShape, rootRoutes, routes } from './api-summary.computed.ts';
import {
  newMessageSchema,
  parseBody,
  scheduleNameSchema,
  topicNameSchema,
  v1Endpoints,
} from './schemas.late.ts';
import { parseShape } from './shape.ts';

export { isProblemCode } from '@rrmq/contract';
export { rootRoutes, routes } from './api-summary.computed.ts';

/** Parses the JSON of a successful response. Returns `undefined` if the JSON is invalid. */
export type ReplyParser = (json: unknown) => unknown;

/** The responses that a client may edit and send back. They keep the settings that a later release adds. */
const DEFINITIONS = new Set<V1EndpointName>([
  'getTopic',
  'getSchedule',
  'listSchedules',
  'listSubscriptions',
]);

/** Returns the parser for a `/v1` response, or `undefined` if the endpoint has no JSON result with that status. */
export function replyParser(name: V1EndpointName, status: number): ReplyParser | undefined {
  const shape = routes[name].replies[status];
  return shape && ((json) => parseShape(shape, json, DEFINITIONS.has(name)));
}

/** Parses the JSON of a successful root API response. Returns `undefined` if the JSON is invalid. */
export function parseRootBody(name: RootCall, json: unknown): unknown {
  const shape = rootRoutes[name].replies[200];
  return shape && parseShape(shape, json);
}

export const parseProblem = (json: unknown): Problem | undefined =>
  parseShape(problemShape, json) as Problem | undefined;

/** Validates a request body before it is sent. */
export function parseRequest<
  Name extends
    | 'addMember'
    | 'createToken'
    | 'changeMessages'
    | 'purgeTopic'
    | 'redrive'
    | 'startMove',
>(name: Name, body: unknown): ParsedBody<V1BodyOf<Name>> {
  return parseBody(v1Endpoints[name].body, body) as ParsedBody<V1BodyOf<Name>>;
}

/** Returns what is wrong with the options of a serialized message, or `undefined` if they are valid. */
export function messageProblem(json: string): string | undefined {
  const parsed = parseBody(newMessageSchema, JSON.parse(json));
  return parsed.ok ? undefined : parsed.text;
}

/** Accepts a valid name without its schema, which then has to be loaded only to describe an invalid one. */
const isName = (name: unknown, bytesMax: number): boolean =>
  typeof name === 'string' && name !== '' && name.isWellFormed() && utf8Length(name) <= bytesMax;

/** Returns what is wrong with a topic name, such as "the topic name is empty", or `undefined` if the name is valid. */
export const topicNameProblem = (name: unknown): string | undefined =>
  isName(name, TOPIC_NAME_BYTES_MAX)
    ? undefined
    : topicNameSchema.safeParse(name).error?.issues[0]?.message;

/** Returns what is wrong with a schedule name, such as "must not be empty", or `undefined` if the name is valid. */
export const scheduleNameProblem = (name: unknown): string | undefined =>
  isName(name, KEY_BYTES_MAX)
    ? undefined
    : scheduleNameSchema.safeParse(name).error?.issues[0]?.message;
