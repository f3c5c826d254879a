// Sends signed requests to one bucket. The AWS SDK would need three times as much memory.
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingHttpHeaders } from 'node:http';
import type { LookupFunction, Socket } from 'node:net';
import { Readable } from 'node:stream';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import type { checkServerIdentity } from 'node:tls';
import aws4 from 'aws4';
import { type PlainResponse, type Request, got } from 'got';
import { LocationError, type LocationErrorOptions, STALL_MS } from './location.ts';
import { type BucketAccess, type Environment, resolveBucket } from './s3-address.ts';
import { parseRoot, readElements, readText } from './s3-xml.ts';

export interface S3Options {
  readonly environment: Environment;
  /** Ends all requests, which then reject with the signal's reason. */
  readonly signal: AbortSignal;
  readonly stallMs?: number;
  readonly lookup?: LookupFunction;
  readonly checkServerIdentity?: typeof checkServerIdentity;
}

export interface S3Request {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  /** What the request does, such as `list the backups`, for error messages. */
  readonly purpose: string;
  readonly key?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Buffer;
  /** Whether the store may work in silence for minutes once it has received the request. */
  readonly isSlow?: boolean;
  /** Replaces the client's signal. */
  readonly signal?: AbortSignal;
}

export interface S3Response {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: AsyncIterable<Buffer>;
  /** Closes the connection, even if the body has not been read. */
  close(): void;
}

/** Amazon expects clients to retry its occasional status 500 or 503. */
const RETRY_DELAYS_MS = [200, 1000];

/** A slow request may be silent for this many stall timeouts, which is 10 minutes by default. */
const SLOW_FACTOR = 20;

/** How long a request with `Expect` leaves the store to refuse it, before it sends its body. */
const REFUSAL_WAIT_MS = 1000;

/** Routers forget a silent connection, and a dead store must not hold a slow request for minutes. */
const KEEPALIVE_MS = 15_000;

/** These errors can pass although their status is below 500. */
const TRANSIENT_CODES = new Set(['RequestTimeout', 'SlowDown', 'Throttling']);
const TRANSIENT_STATUSES = new Set([408, 417, 429]);

/** A proxy sends these statuses without a code. */
const CODES_BY_STATUS: Readonly<Record<number, string>> = {
  412: 'PreconditionFailed',
  417: 'ExpectationFailed',
};

const ERROR_ELEMENT = /<(?:[\w.-]+:)?Error[\s/>]/;

/** Hashing or encrypting this much delays other work by about a millisecond. */
const SLICE_BYTES = 262_144;

/** A page lists at most 1,000 keys of 1,024 bytes. */
const TEXT_BYTES_MAX = 8 * 2 ** 20;

const DETAIL_LENGTH_MAX = 300;

export class S3Client {
  readonly stallMs: number;
  readonly #bucket: string;
  readonly #access: BucketAccess;
  readonly #options: S3Options;

  constructor(bucket: string, options: S3Options) {
    this.#bucket = bucket;
    this.#access = resolveBucket(bucket, options.environment);
    this.#options = options;
    this.stallMs = options.stallMs ?? STALL_MS;
  }

  /** Sends a request, and reads its whole response. Retries it after a transient error. */
  call(request: S3Request): Promise<{ headers: IncomingHttpHeaders; text: string }> {
    return this.retry(request, (attempt) => this.callOnce(attempt));
  }

  async callOnce(request: S3Request): Promise<{ headers: IncomingHttpHeaders; text: string }> {
    const response = await this.open(request);
    const text = await this.#readText(request, response);
    // `CompleteMultipartUpload` can report an error after it has sent status 200.
    if (ERROR_ELEMENT.test(text)) throw this.#describeRefusal(request, response, text);
    return { headers: response.headers, text };
  }

  /** Sends a request once, and resolves when a successful response starts. */
  async open(request: S3Request): Promise<S3Response> {
    const response = await this.#send(request);
    if (response.status < 300) return response;
    // The status is still a reason if the connection breaks before the body arrives.
    const text = await this.#readText(request, response).catch(() => '');
    this.#signalOf(request).throwIfAborted();
    throw this.#describeRefusal(request, response, text);
  }

  /** Calls `attempt` again after a transient error. It must send the request that it receives. */
  async retry<Result>(
    request: S3Request,
    attempt: (request: S3Request) => Promise<Result>,
  ): Promise<Result> {
    const giveUpAtMs = performance.now() + this.#silenceMsOf(request) / 2;
    let next = request;
    for (const delayMs of RETRY_DELAYS_MS) {
      try {
        return await attempt(next);
      } catch (error) {
        const isTransient = error instanceof LocationError && error.isTransient;
        if (!isTransient || performance.now() > giveUpAtMs) throw error;
        // A store that refuses a part early closes the connection, and the failed write can hide
        // its response. A retry therefore asks first, unless a proxy has rejected that question.
        const asksFirst = request.method === 'PUT' && error.code !== 'ExpectationFailed';
        next = asksFirst ? { ...request, headers: { Expect: '100-continue' } } : request;
        await this.sleep(request, delayMs);
      }
    }
    return attempt(next);
  }

  /** Waits between two attempts. Rejects with the signal's reason as soon as the request ends. */
  async sleep(request: S3Request, ms: number): Promise<void> {
    const signal = this.#signalOf(request);
    await sleep(ms, undefined, { signal }).catch(() => signal.throwIfAborted());
  }

  /** Creates the error for a request. `detail` can come from the store, which may repeat a key. */
  createError(
    { purpose }: S3Request,
    detail: string,
    options?: LocationErrorOptions,
  ): LocationError {
    let text = detail;
    for (const secret of Object.values(this.#access.credentials))
      text = text.replaceAll(secret, '[hidden]');
    text = text.slice(0, DETAIL_LENGTH_MAX).replaceAll(/[\s\p{C}]+/gu, ' ');
    const message = `Cannot ${purpose} in bucket "${this.#bucket}": ${text.replace(/[. ]+$/, '')}.`;
    return new LocationError(message, options);
  }

  #signalOf(request: S3Request): AbortSignal {
    return request.signal ?? this.#options.signal;
  }

  #silenceMsOf(request: S3Request): number {
    return request.isSlow === true ? SLOW_FACTOR * this.stallMs : this.stallMs;
  }

  async #send(request: S3Request): Promise<S3Response> {
    const { method, body } = request;
    const signal = this.#signalOf(request);
    const { url, headers } = await this.#sign(request);
    signal.throwIfAborted();
    const { lookup, checkServerIdentity: checkIdentity } = this.#options;
    const waitMs = 'Expect' in headers ? Math.min(REFUSAL_WAIT_MS, this.stallMs / 2) : 0;
    const isRefused = (): boolean => (stream.response?.statusCode ?? 0) >= 300;
    const stream: Request = got.stream(url, {
      method,
      headers: { ...headers, 'user-agent': 'rrmq' },
      body: method === 'GET' ? undefined : body ? Readable.from(pace(body, waitMs, isRefused)) : '',
      signal,
      // Requests are rare or large, so an idle connection would only go stale.
      agent: { http: false, https: false },
      dnsLookup: lookup,
      https: checkIdentity === undefined ? {} : { checkServerIdentity: checkIdentity },
      followRedirect: false,
      throwHttpErrors: false,
      decompress: false,
    });
    // The next read reports an error that occurs while nothing is reading.
    stream.on('error', () => undefined);
    stream.once('socket', (socket: Socket) => socket.setKeepAlive(true, KEEPALIVE_MS));
    const [response] = await this.#watch<unknown[]>(request, stream, once(stream, 'response'));
    const { statusCode: status, headers: received } = response as PlainResponse;
    const close = (): void => void stream.destroy();
    return { status, headers: received, body: this.#readBody(request, stream), close };
  }

  async #sign(request: S3Request): Promise<{ url: URL; headers: Record<string, string> }> {
    const { method, key, query = {}, body } = request;
    const { url: base, region, credentials } = this.#access;
    const url = new URL([base, ...(key?.split('/').map(encode) ?? [])].join('/'));
    url.search = Object.entries(query)
      .map(([name, value]) => `${name}=${encode(value)}`)
      .join('&');
    const headers = { ...request.headers, ...(body && (await describeBody(body))) };
    const path = url.pathname + url.search;
    const unsigned = { service: 's3', region, method, host: url.host, path, headers };
    return { url, headers: aws4.sign(unsigned, credentials).headers as Record<string, string> };
  }

  async *#readBody(request: S3Request, stream: Request): AsyncGenerator<Buffer, void, undefined> {
    const chunks = (stream as AsyncIterable<Buffer>)[Symbol.asyncIterator]();
    try {
      for (;;) {
        const next = await this.#watch(request, stream, chunks.next());
        if (next.done === true) return;
        yield next.value;
      }
    } finally {
      stream.destroy();
    }
  }

  /** Waits for the store. A socket's timeout would also count the time that a slow reader takes. */
  async #watch<Result>(
    request: S3Request,
    stream: Request,
    wait: Promise<Result>,
  ): Promise<Result> {
    let timer: NodeJS.Timeout | undefined;
    const refresh = (): void => {
      const ms = stream.writableFinished ? this.#silenceMsOf(request) : this.stallMs;
      const silence = `the store did not respond for ${ms / 1000} seconds`;
      clearTimeout(timer);
      timer = setTimeout(() => stream.destroy(new Error(silence)), ms);
    };
    refresh();
    stream.on('uploadProgress', refresh).on('finish', refresh);
    try {
      return await wait;
    } catch (error) {
      this.#signalOf(request).throwIfAborted();
      // The error itself must not escape, because it refers to the request's headers.
      const { message, code = 'an unknown error' } = error as NodeJS.ErrnoException;
      throw this.createError(request, message || code, { isTransient: true });
    } finally {
      stream.off('uploadProgress', refresh).off('finish', refresh);
      clearTimeout(timer);
    }
  }

  async #readText(request: S3Request, { body }: S3Response): Promise<string> {
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of body) {
      bytes += chunk.length;
      if (bytes > TEXT_BYTES_MAX) throw this.createError(request, 'the response is too large');
      chunks.push(chunk);
    }
    return Buffer.concat(chunks).toString();
  }

  #describeRefusal(request: S3Request, response: S3Response, text: string): LocationError {
    const { status, headers } = response;
    const region = String(headers['x-amz-bucket-region'] ?? this.#access.region);
    if (region !== this.#access.region && (status === 301 || status === 400))
      return this.createError(request, `it is in another region. Set AWS_REGION=${region}`);
    const root = parseRoot(text)?.element ?? {};
    const [error = root] = readElements(root, 'Error');
    const named = readText(error, 'Code');
    const code = CODES_BY_STATUS[status] ?? named;
    const isTransient =
      status < 300 || status >= 500 || TRANSIENT_STATUSES.has(status) || TRANSIENT_CODES.has(code);
    const reason = named || `status ${status}`;
    const detail = `the store responded with ${reason}. ${readText(error, 'Message')}`;
    return this.createError(request, detail, { isTransient, code });
  }
}

/** Signature Version 4 also escapes the characters that `encodeURIComponent` keeps. */
const encode = (text: string): string =>
  encodeURIComponent(text).replaceAll(
    /[!'()*]/g,
    (each) => `%${Buffer.from(each).toString('hex').toUpperCase()}`,
  );

function* slice(body: Buffer): Generator<Buffer, void, undefined> {
  for (let at = 0; at < body.length; at += SLICE_BYTES) yield body.subarray(at, at + SLICE_BYTES);
}

/** Yields a body, and lets the socket read a refusal before each write that could fail. */
async function* pace(
  body: Buffer,
  waitMs: number,
  isRefused: () => boolean,
): AsyncGenerator<Buffer, void, undefined> {
  if (waitMs > 0) await sleep(waitMs, undefined, { ref: false });
  for (const bytes of slice(body)) {
    await setImmediate();
    if (isRefused()) return;
    yield bytes;
  }
}

/**
 * Returns the headers with which the store verifies a body. Buckets with Object Lock require a
 * checksum, and MD5 is the one that all stores support.
 */
async function describeBody(body: Buffer): Promise<Record<string, string>> {
  const md5 = createHash('md5');
  const sha256 = createHash('sha256');
  for (const bytes of slice(body)) {
    md5.update(bytes);
    sha256.update(bytes);
    await setImmediate();
  }
  return {
    'Content-Length': String(body.length),
    'Content-MD5': md5.digest('base64'),
    'X-Amz-Content-Sha256': sha256.digest('hex'),
  };
}
