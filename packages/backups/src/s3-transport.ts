// Wraps the AWS SDK's HTTP handler. Its socket timeout would count the time that a slow reader
// takes, and it would encrypt a whole part in one turn of the event loop.
import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import type { LookupFunction } from 'node:net';
import { Readable } from 'node:stream';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import type { checkServerIdentity } from 'node:tls';
import { HttpRequest, HttpResponse } from '@smithy/core/protocols';
import { NodeHttpHandler } from '@smithy/node-http-handler';
import { STALL_MS } from './location.ts';

/** Completing an upload may take this many stall timeouts, which is 10 minutes by default. */
const SLOW_FACTOR = 20;

/** How long a request with `Expect` leaves the store to refuse it, before it sends its body. */
const REFUSAL_WAIT_MS = 1000;

/** Routers forget a silent connection, and a dead store must not hold a slow request for minutes. */
const KEEPALIVE_MS = 15_000;

/** Hashing or encrypting this much delays other work by about a millisecond. */
const SLICE_BYTES = 262_144;

/** A page lists at most 1,000 keys of 1,024 bytes. */
const TEXT_BYTES_MAX = 8 * 2 ** 20;

/** The SDK misses an error with status 200 if anything follows it, even a line break. */
const ERROR_ELEMENT = /<Error[\s/>]/;

/** A request that got no complete response. */
export class ConnectionError extends Error {
  /** Tells the SDK to retry. A stall is not retried, so that it shows within a minute. */
  readonly $retryable: object | undefined;

  constructor(message: string, kind: 'broken' | 'stalled') {
    super(message);
    this.$retryable = kind === 'broken' ? {} : undefined;
  }
}

export interface TransportOptions {
  readonly stallMs?: number;
  readonly lookup?: LookupFunction;
  readonly checkServerIdentity?: typeof checkServerIdentity;
}

type Handle = NodeHttpHandler['handle'];

export class S3Transport extends NodeHttpHandler {
  readonly #stallMs: number;

  constructor({ stallMs = STALL_MS, lookup, checkServerIdentity }: TransportOptions) {
    const agent = { keepAlive: true, keepAliveMsecs: KEEPALIVE_MS, ...(lookup && { lookup }) };
    super({
      httpAgent: new HttpAgent(agent),
      httpsAgent: new HttpsAgent({ ...agent, ...(checkServerIdentity && { checkServerIdentity }) }),
      socketTimeout: 0,
    });
    this.#stallMs = stallMs;
  }

  override async handle(request: HttpRequest, options?: Parameters<Handle>[1]): ReturnType<Handle> {
    const signal = options?.abortSignal as AbortSignal | undefined;
    const send = (headers: HttpRequest['headers']): Promise<HttpResponse> =>
      new Exchange(request, this.#stallMs, signal).send(super.handle.bind(this), headers);
    try {
      return { response: await send({}) };
    } catch (error) {
      const isBroken = error instanceof ConnectionError && error.$retryable !== undefined;
      if (request.method !== 'PUT' || !isBroken) throw error;
      // A store that refuses a part early closes the connection, and the failed write can hide its
      // response. The second request therefore asks first, which a proxy may reject.
      const response = await send({ expect: '100-continue' });
      if (response.statusCode === 417) throw error;
      return { response };
    }
  }
}

/** Every other GET, such as a listing, names its operation in the query. */
const isDownload = ({ method, query }: HttpRequest): boolean =>
  method === 'GET' && Object.keys(query).length === 0;

/** One request and its response, which fail if the store makes no progress. */
class Exchange {
  readonly #request: HttpRequest;
  readonly #stallMs: number;
  /** How long the store may be silent. */
  readonly #silenceMs: number;
  readonly #ending = new AbortController();
  readonly #signal: AbortSignal | undefined;
  readonly #end = (): void => this.#ending.abort();
  #timer: NodeJS.Timeout | undefined;
  #isRefused = false;

  constructor(request: HttpRequest, stallMs: number, signal: AbortSignal | undefined) {
    this.#request = request;
    this.#stallMs = stallMs;
    const completesUpload = request.method === 'POST' && 'uploadId' in request.query;
    this.#silenceMs = completesUpload ? SLOW_FACTOR * stallMs : stallMs;
    this.#signal = signal;
    signal?.throwIfAborted();
    signal?.addEventListener('abort', this.#end, { signal: this.#ending.signal });
  }

  /** Resolves to a response whose body is a stream for a download, and a buffer otherwise. */
  async send(handle: Handle, headers: HttpRequest['headers']): Promise<HttpResponse> {
    const response = await this.#open(handle, headers).catch((error: unknown) => {
      this.#end();
      throw error;
    });
    const chunks = this.#read(response.body as Readable);
    this.#isRefused = response.statusCode >= 300;
    if (!this.#isRefused && isDownload(this.#request)) {
      const body = new Readable({
        highWaterMark: 0,
        read: () =>
          void chunks.next().then(
            ({ value }) => body.push(value ?? null),
            (error: Error) => body.destroy(error),
          ),
      });
      body.on('close', this.#end);
      return Object.assign(response, { body });
    }
    const text = await readText(chunks).catch((error: unknown) => {
      // The status is still a reason if the connection breaks before the body arrives.
      if (this.#isRefused) return '';
      throw error;
    });
    const statusCode = !this.#isRefused && ERROR_ELEMENT.test(text) ? 503 : response.statusCode;
    return new HttpResponse({ statusCode, headers: response.headers, body: Buffer.from(text) });
  }

  async #open(handle: Handle, headers: HttpRequest['headers']): Promise<HttpResponse> {
    const request = HttpRequest.clone(this.#request);
    // Requests are rare or large, so an idle connection would only go stale.
    Object.assign(request.headers, headers, { connection: 'close' });
    const body: unknown = this.#request.body;
    const bytes = typeof body === 'string' ? Buffer.from(body) : body;
    if (bytes instanceof Uint8Array)
      request.body = Readable.from(this.#pace(bytes, 'expect' in headers), { highWaterMark: 0 });
    const sent = handle(request, { abortSignal: this.#ending.signal });
    return (await this.#watch(sent, this.#stallMs)).response;
  }

  /** Yields a body, and lets the socket read a refusal before each write that could fail. */
  async *#pace(body: Uint8Array, asksFirst: boolean): AsyncGenerator<Uint8Array, void, undefined> {
    if (asksFirst)
      await sleep(Math.min(REFUSAL_WAIT_MS, this.#stallMs / 2), undefined, { ref: false });
    for (const bytes of slice(body)) {
      await setImmediate();
      if (this.#isRefused || this.#ending.signal.aborted) return;
      yield bytes;
      this.#timer?.refresh();
    }
    if (this.#timer !== undefined) this.#limitSilence(this.#silenceMs);
  }

  async *#read(body: Readable): AsyncGenerator<Buffer, void, undefined> {
    const chunks = (body as AsyncIterable<Buffer>)[Symbol.asyncIterator]();
    try {
      for (;;) {
        const next = await this.#watch(chunks.next(), this.#silenceMs);
        if (next.done === true) return;
        yield next.value;
      }
    } finally {
      this.#end();
    }
  }

  async #watch<Result>(wait: Promise<Result>, ms: number): Promise<Result> {
    this.#limitSilence(ms);
    try {
      const result = await wait;
      // A body without a length seems complete when its connection is closed.
      this.#ending.signal.throwIfAborted();
      return result;
    } catch (error) {
      this.#signal?.throwIfAborted();
      this.#ending.signal.throwIfAborted();
      const { message, code = 'an unknown error' } = error as NodeJS.ErrnoException;
      throw new ConnectionError(message || code, 'broken');
    } finally {
      clearTimeout(this.#timer);
      this.#timer = undefined;
    }
  }

  #limitSilence(ms: number): void {
    const silence = `the store did not respond for ${ms / 1000} seconds`;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#ending.abort(new ConnectionError(silence, 'stalled')), ms);
  }
}

async function readText(body: AsyncIterable<Buffer>): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of body) {
    bytes += chunk.length;
    if (bytes > TEXT_BYTES_MAX) throw new Error('the response is too large');
    chunks.push(chunk);
  }
  // The SDK's parser handles neither a byte order mark, which trimming removes, nor namespace prefixes.
  return Buffer.concat(chunks)
    .toString()
    .trim()
    .replaceAll(/<(\/?)[\w.-]+:/g, '<$1');
}

export function* slice(body: Uint8Array): Generator<Uint8Array, void, undefined> {
  for (let at = 0; at < body.length; at += SLICE_BYTES) yield body.subarray(at, at + SLICE_BYTES);
}
