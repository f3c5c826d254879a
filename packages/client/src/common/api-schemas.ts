/**
 * The routes and validation of the HTTP API, taken from the Zod schemas in `@rrmq/contract`. The web build uses
 * `api-schemas.web.ts` instead of this file, because Zod and the schemas alone would exceed its size limit.
 */
import {
  type Endpoint,
  type EndpointName,
  type FieldFeature,
  type ParsedBody,
  type Problem,
  type V1BodyOf,
  type V1Endpoint,
  type V1EndpointName,
  endpoints,
  listSettingFeatures,
  newMessageSchema,
  parseBody,
  problemSchema,
  scheduleNameSchema,
  topicNameSchema,
  v1Endpoints,
} from '@rrmq/contract';

export type Route = Pick<V1Endpoint, 'method' | 'path' | 'access' | 'answeredBy'>;
export type RootRoute = Pick<Endpoint, 'method' | 'path'>;

export { isProblemCode } from '@rrmq/contract';

export const routes: Readonly<Record<V1EndpointName, Route>> = v1Endpoints;
export const rootRoutes: Readonly<Record<EndpointName, RootRoute>> = endpoints;
export const settingFeatures: readonly FieldFeature[] = listSettingFeatures();

/** Parses the JSON of a successful response. Returns `undefined` if the JSON is invalid. */
export type ReplyParser = (json: unknown) => unknown;

/** Returns the parser for a `/v1` response, or `undefined` if the endpoint has no JSON result with that status. */
export function replyParser(name: V1EndpointName, status: number): ReplyParser | undefined {
  const endpoint: V1Endpoint = v1Endpoints[name];
  const schema = endpoint.replies[status];
  if (typeof schema !== 'object') return undefined;
  const parse: ReplyParser = (json) => schema.safeParse(json).data;
  return DEFINITIONS.has(name) ? (json) => withUnknownFields(parse(json), json) : parse;
}

/** The responses that a client may edit and send back. They keep the settings that a later release adds. */
const DEFINITIONS = new Set<V1EndpointName>(['getTopic', 'getSchedule', 'listSubscriptions']);

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null;

/** Restores the fields of `json` that parsing has removed. */
function withUnknownFields(parsed: unknown, json: unknown): unknown {
  if (parsed === json || !isObject(parsed) || !isObject(json)) return parsed;
  if (Array.isArray(parsed)) return parsed.map((item, at) => withUnknownFields(item, json[at]));
  return Object.fromEntries([
    ...Object.entries(parsed).map(([name, value]) => [name, withUnknownFields(value, json[name])]),
    ...Object.entries(json).filter(([name]) => !Object.hasOwn(parsed, name)),
  ]);
}

/** Parses the JSON of a successful root API response. Returns `undefined` if the JSON is invalid. */
export function parseRootBody(name: EndpointName, json: unknown): unknown {
  const endpoint: Endpoint = endpoints[name];
  return endpoint.replies[200]?.safeParse(json).data;
}

export const parseProblem = (json: unknown): Problem | undefined =>
  problemSchema.safeParse(json).data;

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

/** Returns what is wrong with a topic name, such as "the topic name is empty", or `undefined` if the name is valid. */
export const topicNameProblem = (name: unknown): string | undefined =>
  topicNameSchema.safeParse(name).error?.issues[0]?.message;

/** Returns what is wrong with a schedule name, such as "must not be empty", or `undefined` if the name is valid. */
export const scheduleNameProblem = (name: unknown): string | undefined =>
  scheduleNameSchema.safeParse(name).error?.issues[0]?.message;
