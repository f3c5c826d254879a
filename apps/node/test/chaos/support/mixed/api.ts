import { setTimeout as pause } from 'node:timers/promises';
import {
  type V1Endpoint,
  type V1EndpointName,
  type V1ReplyOf,
  problemSchema,
  v1Endpoints,
} from '@rrmq/contract';
import { problemCodesOf } from '@rrmq/contract/internal';
import type { SimRandom } from '@rrmq/raft/testing';
import { PATIENCE_MS } from '@rrmq/test-support/until';
import { type History, brief } from './history.ts';
import { ADMIN_TOKEN, type Nodes } from './nodes.ts';

export interface Request {
  readonly params?: Readonly<Record<string, string>>;
  readonly query?: Readonly<Record<string, string | number | boolean>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** A buffer is sent as it is, and any other object as JSON. */
  readonly body?: object;
  /** Defaults to the admin token. */
  readonly token?: string;
  /** The index of the node to ask. By default, each attempt goes to a random node. */
  readonly node?: number;
  /** Whether the request is safe to retry after an unknown outcome, even without an idempotency key. */
  readonly isRepeatable?: boolean;
  /** Whether the state of the topic can make the request invalid. */
  readonly mayBeInvalid?: true;
  /** How long a stream stays open. Defaults to `STREAM_MS`. */
  readonly streamMs?: number;
  /** Receives the data of each server-sent event, and returns whether the stream should stay open. */
  readonly onEvent?: (name: string, data: unknown, sentAt: number) => Promise<boolean> | boolean;
}

/** The outcome of a request, including its retries. */
export interface Outcome<Body> {
  /** The response body, if the request succeeded. JSON Lines become an array, and a backup becomes a buffer. */
  readonly body: Body | undefined;
  /** The error code, if the request failed. */
  readonly code: string | undefined;
  /** Whether an attempt may have taken effect without a response that says so. */
  readonly isUncertain: boolean;
  /** The logical time before the first attempt. */
  readonly sentAt: number;
  /** The `RRMQ-Index` header. */
  readonly index: number;
}

interface Attempt {
  readonly status: number;
  readonly body?: unknown;
  readonly code?: string;
  readonly isUncertain?: boolean;
  readonly index?: number;
}

const RETRY_MS = 50;

/** A stream that has no more events is closed after this time. */
const STREAM_MS = 1_000;

/** Sends `/v1` requests, retries them where the API allows it, and checks every response against the contract. */
export class Api {
  /** The endpoints that have responded with a success. */
  readonly exercised = new Set<V1EndpointName>();
  requests = 0;
  readonly #nodes: Nodes;
  readonly #history: History;
  readonly #random: SimRandom;

  constructor(nodes: Nodes, history: History, random: SimRandom) {
    this.#nodes = nodes;
    this.#history = history;
    this.#random = random;
  }

  async call<Name extends V1EndpointName, Body = V1ReplyOf<Name>>(
    name: Name,
    request: Request = {},
  ): Promise<Outcome<Body>> {
    const isRepeatable =
      request.isRepeatable ??
      (v1Endpoints[name].method === 'GET' || request.headers?.['idempotency-key'] !== undefined);
    const sentAt = this.#history.tick();
    const giveUpAtMs = performance.now() + 2 * PATIENCE_MS;
    for (let isUncertain = false; ; await pause(RETRY_MS)) {
      this.#history.signal.throwIfAborted();
      const attempt = await this.#attempt(name, request);
      const { status, code, index = 0 } = attempt;
      isUncertain ||= attempt.isUncertain === true;
      const isTransient = status === 0 || status === 503 || status === 504;
      if (!isTransient || (isUncertain && !isRepeatable)) {
        const body = code === undefined ? (attempt.body as Body) : undefined;
        return { body, code, isUncertain, sentAt, index };
      }
      if (performance.now() > giveUpAtMs)
        throw new Error(`The request ${name} still fails with ${code} after two minutes.`);
    }
  }

  /** Sends a repeatable request that must succeed, or fail with one of the given codes. */
  async ensure(name: V1EndpointName, request: Request, ...codes: string[]): Promise<void> {
    const { code } = await this.call(name, { isRepeatable: true, ...request });
    if (code !== undefined && !codes.includes(code))
      throw new Error(`The request ${name} failed with ${code}.`);
  }

  /** Returns the response to a read that must succeed. */
  async read<Name extends V1EndpointName>(
    name: Name,
    request: Request = {},
  ): Promise<Outcome<V1ReplyOf<Name>> & { readonly body: V1ReplyOf<Name> }> {
    const outcome = await this.call(name, request);
    const { body, code } = outcome;
    if (body === undefined) throw new Error(`The request ${name} failed with ${code}.`);
    return { ...outcome, body };
  }

  async #attempt(name: V1EndpointName, request: Request): Promise<Attempt> {
    const { method, path } = v1Endpoints[name];
    const { params = {}, query = {}, headers, body, token = ADMIN_TOKEN } = request;
    const node = request.node ?? this.#random.between(0, 2);
    const search = Object.entries(query).map(
      ([key, value]) => `${key}=${encodeURIComponent(value)}`,
    );
    const target =
      path.replace(/:(\w+)/g, (_, key: string) => encodeURIComponent(params[key] ?? '')) +
      (search.length === 0 ? '' : `?${search.join('&')}`);
    const sentAt = this.#history.tick();
    const stop = new AbortController();
    const timer = setTimeout(() => stop.abort(), PATIENCE_MS);
    this.requests += 1;
    let attempt: Attempt;
    try {
      const response = await fetch(this.#nodes.cluster.url(node) + target, {
        method,
        signal: stop.signal,
        headers: {
          authorization: `Bearer ${token}`,
          ...(body && { 'content-type': 'application/json' }),
          ...headers,
        },
        ...(body && { body: Buffer.isBuffer(body) ? body : JSON.stringify(body) }),
      });
      const { status } = response;
      const index = Number(response.headers.get('rrmq-index'));
      attempt = { status, index, body: await readBody(response, request, { sentAt, stop }) };
    } catch (error) {
      if (!isConnectionError(error)) throw error;
      const isRefused = (error.cause as { code?: string } | undefined)?.code === 'ECONNREFUSED';
      attempt = { status: 0, code: 'no-response', isUncertain: !isRefused };
    } finally {
      clearTimeout(timer);
    }
    const caller = token === ADMIN_TOKEN ? '' : ` as ${token.slice(0, 17)}`;
    const sent = `${method} ${target}${caller} ${brief(headers)} ${describe(body)}`.slice(0, 900);
    const received = `${attempt.status} @${attempt.index ?? ''} ${describe(attempt.body)}`;
    this.#history.add(`(sent #${sentAt}) node ${node} ${sent} -> ${received}`);
    return attempt.status === 0 ? attempt : this.#check(name, request, attempt);
  }

  #check(name: V1EndpointName, { headers = {}, mayBeInvalid }: Request, attempt: Attempt): Attempt {
    const { status, body } = attempt;
    const violate = (check: string, detail = ''): void =>
      this.#history.violate(check, `${name} returned ${status} ${describe(body)} ${detail}`);
    if (status >= 400) {
      const {
        code = 'malformed-error',
        outcome = 'unknown',
        detail = '',
      } = problemSchema.safeParse(body).data ?? {};
      // Other actors can add subscribers at any time, and a topic with subscribers may refuse unique jobs.
      // They can also change the delay of a topic or a job, or let a job begin, which decides whether a TTL is valid.
      const hasBadTtl = /expire before it is due|^ttlMs cannot be set/.test(detail);
      const isValid =
        mayBeInvalid === undefined &&
        !hasBadTtl &&
        !/^dedupUntil (?:has no effect|would keep)/.test(detail);
      if (status === 500) violate('no response is a 500');
      else if (status === 400 && isValid) violate('valid requests are accepted');
      else if (!problemCodesOf(name).some((each) => each === code))
        violate(`${name} returns only the errors of its contract`);
      return {
        ...attempt,
        code,
        isUncertain: outcome === 'unknown' || code === 'partly-published',
      };
    }
    this.exercised.add(name);
    const endpoint: V1Endpoint = v1Endpoints[name];
    const schemas = [
      endpoint.replies[status],
      headers['prefer']?.includes('return=minimal') === true ? endpoint.minimalReply : undefined,
      headers['content-type'] === 'application/x-ndjson' ? endpoint.linesReply : undefined,
    ];
    if (!schemas.some((each) => typeof each === 'string' || each?.safeParse(body).success === true))
      violate('responses match the contract');
    return attempt;
  }
}

const describe = (body: unknown): string =>
  Buffer.isBuffer(body)
    ? `${body.length} bytes: ${brief(body.toString('latin1', 0, 150))}`
    : brief(body);

/** Recognizes the errors of `fetch` by their text, because they come from outside the test's realm. */
export function isConnectionError(error: unknown): error is Error {
  return /^(?:TypeError: (?:fetch failed|terminated)|AbortError)/.test(String(error));
}

interface Reading {
  readonly sentAt: number;
  readonly stop: AbortController;
}

async function readBody(response: Response, request: Request, reading: Reading): Promise<unknown> {
  const type = response.headers.get('content-type') ?? '';
  if (type.startsWith('text/event-stream')) return readEvents(response, request, reading);
  const bytes = Buffer.from(await response.arrayBuffer());
  if (response.headers.get('content-encoding') === 'rrmq-bytes') return decodeBytes(bytes);
  if (/ndjson|jsonl/.test(type))
    return bytes
      .toString()
      .split('\n')
      .filter((line) => line !== '')
      .map((line): unknown => JSON.parse(line));
  return type.includes('json') ? JSON.parse(bytes.toString()) : bytes;
}

/** Passes events to the request's callback until the stream ends or breaks, and returns them. */
async function readEvents(
  response: Response,
  { onEvent, streamMs = STREAM_MS }: Request,
  { sentAt, stop }: Reading,
): Promise<unknown[]> {
  const events: unknown[] = [];
  const timer = setTimeout(() => stop.abort(), streamMs);
  let text = '';
  try {
    // In Node.js 20, aborting a `fetch` whose response has fully arrived leaves the next read pending forever.
    const chunks = response.body?.pipeThrough(new TextDecoderStream(), { signal: stop.signal });
    for await (const chunk of chunks ?? []) {
      const blocks = (text + chunk).split('\n\n');
      text = blocks.pop() ?? '';
      for (const block of blocks) {
        const json = /^data: ?(.*)$/m.exec(block)?.[1];
        if (json === undefined) continue;
        events.push(JSON.parse(json));
        const name = /^event: ?(.*)$/m.exec(block)?.[1] ?? 'message';
        if ((await onEvent?.(name, events.at(-1), sentAt)) !== true) return events;
      }
    }
  } catch (error) {
    if (!isConnectionError(error)) throw error;
  } finally {
    clearTimeout(timer);
    stop.abort();
  }
  return events;
}

/** Converts a receive response in the binary encoding to its JSON form. Runs of binary bodies are not requested. */
function decodeBytes(bytes: Buffer): unknown {
  const start = bytes.indexOf('\n') + 1;
  let offset = start + Number(bytes.toString('utf8', 0, start));
  const { messages, ...rest } = JSON.parse(bytes.toString('utf8', start, offset)) as {
    messages: { bodyBytes?: number | number[]; contentType?: string }[];
  };
  const take = (length: number): Buffer => bytes.subarray(offset, (offset += length));
  const takeJson = (length: number): unknown => JSON.parse(take(length).toString());
  const decoded = messages.map(({ bodyBytes, ...message }) => {
    if (bodyBytes === undefined) return message;
    if (Array.isArray(bodyBytes)) return { ...message, bodies: bodyBytes.map(takeJson) };
    return message.contentType === 'application/json'
      ? { ...message, body: takeJson(bodyBytes) }
      : { ...message, bodyBase64: take(bodyBytes).toString('base64') };
  });
  return { ...rest, messages: decoded };
}
