import { createHash } from 'node:crypto';
import { type Endpoint, type EndpointName, endpoints } from '@rrmq/contract';
import { forbidden } from '../access/guard.ts';
import { contentOf } from '../json/content.ts';
import { isObject, parseJson, stripBom } from '../json/parse-json.ts';
import { NOT_COMMITTED_IN_TIME } from '../replies/errors.ts';
import type { HttpLimits } from '../replies/limits.ts';
import { ErrorReply, type Reply, invalidBody } from '../replies/reply.ts';
import { rootError, toRootError } from '../replies/root-errors.ts';
import type { Call, ApiStyle, Route } from '../request/call.ts';
import type { RootHandlers, RootInput } from '../request/handler-types.ts';
import { PRODUCER_HEADERS, parseProducer, parseTopic } from '../request/parameters.ts';
import { whenAuthorized } from '../request/proposals.ts';
import { isArriving, tooLarge } from '../wire/request-body.ts';
import { respondEarly, send } from '../wire/send.ts';

/**
 * The root API, whose behavior must never change. An error has the body `{"success":false}` and gives the reason in the
 * `RRMQ-Error` header. Followers do not forward requests, and every request gets a response within a second.
 */
export const rootApi: ApiStyle = {
  forwards: false,
  // The client may retry after a timeout. See `TimedOutCalls`.
  outlivesClient: true,
  send(request, response, reply) {
    if (!(reply instanceof ErrorReply)) return send(response, reply);
    const isEarly = reply.cause === 'upload' || (reply.cause === 'access' && isArriving(request));
    if (isEarly) respondEarly(request, response, toRootError(reply));
    else send(response, toRootError(reply));
  },
};

export function rootRoutes(handlers: RootHandlers, limits: HttpLimits): Route[] {
  const { bodyBytesMax, commitTimeoutMs } = limits;
  return (Object.keys(endpoints) as EndpointName[]).map((name) => {
    const row: Endpoint = endpoints[name];
    const handler = handlers[name];
    const timedOut = new TimedOutCalls();
    return {
      // Route names are metric labels, so the `seed.` prefix must not change.
      name: `seed.${name}`,
      row,
      api: rootApi,
      // If the topic name is in the request body, the token's scopes can be checked only after the body is parsed.
      // Until then, any valid token is enough.
      access: row.body === undefined ? row.access : 'any-token',
      supportsHead: row.method === 'GET' && row.repeatable === 'yes',
      showsIndex: false,
      bodyBytesMax,
      readsBody: () => row.body !== undefined,
      isStreamed: () => false,
      checkHead: (request) =>
        row.body === undefined && Number(request.headers['content-length']) > bodyBytesMax
          ? tooLarge(bodyBytesMax)
          : undefined,
      decode: (_, bytes) => contentOf(parseJson(stripBom(bytes), 'last-wins')),
      handle(call) {
        const input = parseInput(call, row);
        if ('status' in input) return input;
        const earlier = timedOut.take(call);
        earlier?.reopen(call.response);
        (earlier ?? call).setDeadline(commitTimeoutMs, timedOut.expire);
        return earlier === undefined ? whenAuthorized(call, () => handler(call, input)) : undefined;
      },
    };
  });
}

const NO_INPUT: RootInput = { topic: '', message: '', producer: undefined };
const NO_TEXT = invalidBody('Field "message" is required and must be a string.');

function parseInput(call: Call, row: Endpoint): RootInput | Reply {
  if (row.body === undefined && row.params === undefined) return NO_INPUT;
  const fields = call.content?.kind === 'json' ? call.content.value : call.params;
  const { topic: name, message: text } = isObject(fields) ? fields : {};
  if (typeof name === 'string' && !call.grant.may(row.access, name)) {
    return toRootError(forbidden(row.access, name));
  }
  const isPublish = row === endpoints.publish;
  const message = isPublish ? text : '';
  if (typeof message !== 'string') return NO_TEXT;
  const producer = isPublish ? parseProducer(call) : undefined;
  if (producer instanceof ErrorReply) return rootError('invalid-producer', producer.detail);
  const topic = parseTopic(call, name);
  if (topic instanceof ErrorReply) return rootError('invalid-topic-name', topic.detail);
  return { topic, message, producer };
}

/**
 * How long after a timeout a retry is still matched to the original request. A later retry is treated as a new request.
 * A leader without a quorum steps down well within this time.
 */
const RETRY_WINDOW_MS = 10_000;

/**
 * Tracks the requests to one endpoint that got a 408 before their outcome was known. Many clients retry automatically
 * after a 408 (RFC 9110, §15.5.9). Such a retry waits for the outcome of the original request instead of running again.
 * Otherwise, each retry would publish or pop an extra message once a quorum is available again.
 */
class TimedOutCalls {
  readonly #calls = new Map<string, Set<Call>>();

  /** Returns the reply to send at the deadline, and remembers the request until the request's outcome is known. */
  readonly expire = (call: Call): Reply => {
    if (call.waitReason !== undefined) return call.waitReason;
    const key = keyOf(call);
    this.#calls.set(key, (this.#calls.get(key) ?? new Set<Call>()).add(call));
    call.onLateOutcome = () => this.#delete(key, call);
    return NOT_COMMITTED_IN_TIME;
  };

  /** Removes and returns the oldest timed-out request that is identical to `call`. */
  take(call: Call): Call | undefined {
    if (this.#calls.size === 0) return undefined;
    const key = keyOf(call);
    for (const earlier of this.#calls.get(key) ?? []) {
      this.#delete(key, earlier);
      if (performance.now() - (earlier.expiredMs ?? 0) < RETRY_WINDOW_MS) return earlier;
    }
    return undefined;
  }

  #delete(key: string, call: Call): void {
    const same = this.#calls.get(key);
    same?.delete(call);
    if (same?.size === 0) this.#calls.delete(key);
  }
}

/** Returns a hash of the request. Identical requests have the same hash. */
function keyOf(call: Call): string {
  const identity = [
    call.params.topic,
    call.content,
    PRODUCER_HEADERS.map((name) => call.headers[name]),
  ];
  return createHash('sha256').update(JSON.stringify(identity)).digest('base64');
}
