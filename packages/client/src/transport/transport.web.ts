import { headers as names } from '@rrmq/contract';
import { asSentence, RrmqError, invalidCall, plainCause, reasonOf } from '../common/error.ts';
import type { Settings } from '../common/options.ts';
import { concatBytes } from '../platform/bytes.ts';
import { type Timer, clearTimeout, setTimeout } from '../platform/timers.ts';
import { CallScope } from './call-scope.ts';
import { type RawReply, readText } from './reply.ts';
import type { RawRequest, StreamRequest, StreamResponse } from './transport.ts';

/** Idle timeout while a response body is being transferred. TCP retransmits lost packets well within this time. */
const IDLE_TIMEOUT_MS = 5000;

/** Minimum length of a request body whose upload may outlast a soft deadline. */
const LARGE_LENGTH_MIN = 64 * 1024;

/**
 * The slowest upload that succeeds, in characters per millisecond (about 250 kbit/s). `fetch` does not report upload
 * progress, so the response timeout grows with the size of the request instead.
 */
const UPLOAD_RATE_MIN = 32;

/**
 * Request headers that the web build omits. Without the first, a follower forwards the request, which is necessary
 * because browsers hide the target of a redirect. Without the second, which browsers forbid, bodies are always JSON.
 */
const OMITTED_HEADERS: readonly string[] = [names.forward, names.acceptEncoding];

/** Maximum number of connections per node that `discardIdle` tests. A browser has only six. */
const TESTED_MAX = 64;

/** How long a connection has to pass that test. In a browser, a retry may have to queue for this long. */
const TEST_MS = 300;

type TransportSettings = Pick<Settings, 'answerTimeoutMs' | 'token' | 'logins'>;

/**
 * Sends individual HTTP requests with `fetch`, without retries. There is no `upload`, because only
 * restores need it. A request's `hold` is ignored, because `fetch` hides interim responses.
 */
export class Transport {
  readonly getsRedirects: boolean = false;
  readonly #settings: TransportSettings;
  readonly #requests = new Set<AbortController>();
  /** The current and peak number of concurrent requests by node URL. The peak estimates the number of connections. */
  readonly #loads = new Map<string, { active: number; peak: number; tests: number }>();

  constructor(settings: TransportSettings) {
    this.#settings = settings;
  }

  /**
   * Sends one request to one node. Returns the response regardless of its status code, or an error if no response
   * arrived. Never rejects.
   */
  async exchange(
    url: string,
    request: RawRequest,
    scope: CallScope,
  ): Promise<RawReply | RrmqError> {
    if (hasDotSegment(request.path)) return dotSegment();
    if (scope.end !== undefined) return scope.endedUnsent();
    const { method, body: given, responseTimeoutMs = this.#settings.answerTimeoutMs } = request;
    const body = typeof given !== 'object' || 'buffer' in given ? given : concatBytes(given);
    const controller = new AbortController();
    let timer: Timer | undefined;
    const abortAfter = (ms: number): void => {
      clearTimeout(timer);
      timer = setTimeout(() => controller.abort(), Math.min(ms, 2 ** 31 - 1));
    };
    const { length = 0 } = body ?? {};
    abortAfter(responseTimeoutMs + length / UPLOAD_RATE_MIN);
    const forget = scope.onEnd(() => controller.abort());
    const transfer = scope.transfer(length >= LARGE_LENGTH_MIN);
    this.#requests.add(controller);
    const load = this.#loads.get(url) ?? { active: 0, peak: 0, tests: 0 };
    this.#loads.set(url, load);
    load.active++;
    if (request.name !== 'status') load.peak = Math.max(load.peak, load.active - load.tests);
    try {
      const response = await fetchResponse(url + request.path, {
        method,
        headers: this.#headersFor(url, request),
        body: body ?? null,
        signal: controller.signal,
      });
      transfer.begin();
      request.onHeaders?.();
      const onProgress = (): void => abortAfter(IDLE_TIMEOUT_MS);
      onProgress();
      const text = await readText(response.body, Infinity, onProgress);
      return { status: response.status, headers: response.headers, body: text, url };
    } catch (error) {
      return fetchError(error, { url, request, scope, isAborted: controller.signal.aborted });
    } finally {
      this.#requests.delete(controller);
      load.active--;
      clearTimeout(timer);
      forget();
      transfer.end();
    }
  }

  /** Sends a request and resolves when the response headers arrive. */
  download(url: string, request: StreamRequest): Promise<StreamResponse> {
    const { method, path, body = null, signal = null } = request;
    if (hasDotSegment(path)) return Promise.reject(dotSegment());
    return fetchResponse(url + path, {
      method,
      headers: this.#headersFor(url, request),
      body,
      signal,
    });
  }

  /**
   * Gets rid of dead idle connections. `fetch` hides its pool, so this method occupies each idle connection with a status
   * request. Aborting a request that gets no response closes its connection.
   */
  discardIdle(only?: string): void {
    for (const [url, load] of this.#loads) {
      if ((only ?? url) !== url) continue;
      // Some runtimes open a second connection for a request that closely follows another. Probes need connections too.
      const count = Math.min(2 * load.peak + 2 - (load.active - load.tests), TESTED_MAX);
      while (load.tests < count) {
        const scope = new CallScope({ timeoutMs: TEST_MS });
        // A browser's cache would send requests for the same URL one after another.
        const path = `/status?${++load.tests}`;
        const request = {
          name: 'status',
          method: 'GET',
          path,
          headers: {},
          body: undefined,
          // An address that has only been probed may lead to another cluster.
          isAnonymous: load.peak === 0,
        } as const;
        void this.exchange(url, request, scope).finally(() => {
          load.tests--;
          scope.dispose();
        });
      }
    }
  }

  /** Aborts the remaining requests, such as probes of nodes that do not respond. */
  destroy(): void {
    this.#loads.clear();
    for (const request of this.#requests) request.abort();
  }

  #headersFor(
    url: string,
    { headers, isAnonymous }: Pick<RawRequest, 'headers' | 'isAnonymous'>,
  ): Record<string, string> {
    const { token, logins } = this.#settings;
    const login = logins.get(url);
    return {
      ...(token === undefined || isAnonymous ? {} : { authorization: `Bearer ${token}` }),
      ...Object.fromEntries(
        Object.entries(headers).filter(([name]) => !OMITTED_HEADERS.includes(name)),
      ),
      ...(login === undefined ? {} : { authorization: login }),
    };
  }
}

/** Calls `fetch` without following redirects, and resolves when the response headers arrive. */
async function fetchResponse(url: string, init: RequestInit): Promise<StreamResponse> {
  const { status, headers, body } = await fetch(url, { ...init, redirect: 'manual' });
  return { status, headers: Object.fromEntries(headers), body: readChunks(body) };
}

/** Iterates over a stream, which Safari cannot do by itself. Ending the iteration cancels the stream. */
async function* readChunks(body: ReadableStream<Uint8Array> | null): AsyncGenerator<Uint8Array> {
  if (body === null) return;
  const reader = body.getReader();
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) yield next.value;
  } finally {
    reader.cancel().catch(() => undefined);
  }
}

const hasDotSegment = (path: string): boolean => /\/\.\.?(?:[/?]|$)/.test(path.replace(/\?.*/, ''));

/** Creates the error for a path that `fetch` would shorten, which would send the request to another endpoint. */
const dotSegment = (): RrmqError =>
  invalidCall(
    'invalid-parameter',
    'The names "." and ".." cannot be used in browsers and edge runtimes. Use another name, or use the SDK on Node.js.',
  );

interface FailedRequest {
  readonly url: string;
  readonly request: RawRequest;
  readonly scope: CallScope;
  readonly isAborted: boolean;
}

/** Converts a `fetch` error. `fetch` does not reveal whether anything was sent, so the outcome is usually `unknown`. */
function fetchError(error: unknown, { url, request, scope, isAborted }: FailedRequest): RrmqError {
  const details = { outcome: 'unknown', retryable: true, url, cause: plainCause(error) } as const;
  if (scope.end !== undefined) {
    const silence = scope.end === 'timeout' ? `No response from ${url}. ` : '';
    return new RrmqError(silence + scope.describeEnd(), { ...details, code: scope.end });
  }
  if (isAborted) return new RrmqError(`No response from ${url}.`, { ...details, code: 'timeout' });
  const reason = asSentence(reasonOf(error));
  if (request.name === 'status') {
    const text = `Cannot connect to ${url}: ${reason} In a browser, this also happens if the nodes were not started with --allow-origin for this page's origin.`;
    return new RrmqError(text, { ...details, code: 'unreachable', outcome: 'none' });
  }
  const text = `The request to ${url} failed: ${reason}`;
  return new RrmqError(text, { ...details, code: 'connection-lost' });
}
