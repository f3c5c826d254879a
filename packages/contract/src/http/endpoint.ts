import type * as z from 'zod';
import type { ProblemCode } from '../errors/problems.ts';
import type { V1ParameterName } from './parameters.ts';

/**
 * The token scope that an endpoint needs when the cluster requires tokens. `admin` endpoints are restricted even when
 * tokens are optional.
 */
export type Access =
  /** Never needs a token. */
  | 'open'
  /** Any valid token. If the path names a topic, the token must have some scope on that topic. */
  | 'any-token'
  | 'publish'
  /** Looks at jobs without leasing or changing them. The `receive` scope includes this access. */
  | 'read'
  | 'receive'
  /** Changes schedules, and jobs that the request names by ID. The `manage` scope includes this access. */
  | 'control'
  | 'manage'
  /** Needs admin access. If no admin token is configured, clients on the same machine as the node have admin access. */
  | 'admin';

/** Describes one `/v1` endpoint. All error responses match `problemSchema`. */
export interface V1Endpoint extends CallDocs {
  readonly method: 'GET' | 'PUT' | 'PATCH' | 'POST' | 'DELETE';
  /** Express-style path, where `:name` matches one percent-encoded segment. */
  readonly path: string;
  readonly access: Access;
  /**
   * Which node serves the request. With `leader`, a follower forwards the request, or redirects it with 307 if it has
   * `RRMQ-Forward: never`.
   */
  readonly answeredBy: 'leader' | 'any-node';
  /** Set on a write that cannot take effect twice, even without an idempotency key. See `repeatRuleOf`. */
  readonly safeToRepeat?: true;
  /** Query and header parameters. Path parameters are derived from `path`. */
  readonly parameters?: readonly V1ParameterName[];
  /** Schema of the JSON request body, `backup` for a backup stream, or `undefined` to reject any body except `{}`. An empty body is parsed as `{}`. */
  readonly body: z.ZodType | 'backup' | undefined;
  /** Whether a non-JSON request body is accepted as the content of a single message. */
  readonly rawBody?: true;
  /** Whether the request's `body` or `message.body` field is message content that must be stored byte for byte. */
  readonly keepsBody?: true;
  /** Response schema for `application/x-ndjson` requests. Present only if the endpoint accepts such requests. */
  readonly linesReply?: z.ZodType;
  /** Response schema for requests with `Prefer: return=minimal`. */
  readonly minimalReply?: z.ZodType;
  /** Success response by HTTP status. `events` means server-sent events, and `lines` means JSON Lines. */
  readonly replies: Readonly<Record<number, z.ZodType | 'backup' | 'events' | 'lines' | 'nothing'>>;
  /** Error codes specific to this endpoint. `problemCodesOf` adds the codes implied by the other fields. */
  readonly errors: readonly ProblemCode[];
}

/**
 * How a client may repeat a request after an attempt that may have taken effect:
 * - `safe`: at any time.
 * - `keyed`: with the `Idempotency-Key` of the first attempt and with `Idempotency-Age-Ms`, until that age reaches
 *   `REPEAT_AGE_MS_MAX`. A dry run and a publish with producer numbers are safe instead.
 * - `never`: not at all.
 */
export type RepeatRule = 'safe' | 'keyed' | 'never';

/** A client stops repeating a keyed request at this age, which is one minute before the cluster forgets the key. */
export const REPEAT_AGE_MS_MAX = 240_000;

/** Returns how a client may repeat a request to an endpoint. Only the leader serves writes. */
export function repeatRuleOf(
  endpoint: Pick<V1Endpoint, 'method' | 'answeredBy' | 'safeToRepeat' | 'parameters'>,
): RepeatRule {
  const isRead = endpoint.method === 'GET' || endpoint.answeredBy === 'any-node';
  if (isRead || endpoint.safeToRepeat) return 'safe';
  return endpoint.parameters?.includes('idempotencyKey') === true ? 'keyed' : 'never';
}

/** Documentation of an endpoint, used in the OpenAPI document and the API reference. */
export interface CallDocs {
  /** Section heading. By default, it is derived from the endpoint's name. */
  readonly title?: string;
  /** One-line description. */
  readonly summary: string;
  /** Further details in Markdown. */
  readonly notes?: string;
  readonly examples?: readonly CallExample[];
}

/** An example request and its response. A test runs every example in the order given in `openapi/examples.ts`. */
export interface CallExample {
  /** Caption shown above the example. */
  readonly title?: string;
  /** Path parameters. The topic defaults to `orders`. */
  readonly params?: Readonly<Record<string, string>>;
  readonly query?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** JSON request body. Use `text` for other content types. */
  readonly body?: unknown;
  readonly text?: string;
  /** Response status. Default: 200. */
  readonly status?: number;
  /** JSON response body. */
  readonly answer?: unknown;
  /**
   * ID of another operation whose example response has the same shape. The API reference links to that example instead
   * of repeating it.
   */
  readonly like?: string;
}
