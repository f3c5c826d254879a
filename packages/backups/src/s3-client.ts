// Sends signed requests to one bucket. The AWS SDK would need three times as much memory.
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingHttpHeaders } from 'node:http';
import type { LookupFunction } from 'node:net';
import { Readable } from 'node:stream';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import type { checkServerIdentity } from 'node:tls';
import aws4 from 'aws4';
import { type PlainResponse, type Request, got } from 'got';
import { LocationError, STALL_MS } from './location.ts';
import { type BucketAccess, type Environment, resolveBucket } from './s3-address.ts';
import { parseRoot, readText } from './s3-xml.ts';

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
  readonly body?: Buffer;
  /** Replaces the client's signal. */
  readonly signal?: AbortSignal;
}

interface S3Response {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: AsyncIterable<Buffer>;
}

/** Amazon expects clients to retry its occasional status 500 or 503. */
const RETRY_DELAYS_MS = [200, 1000];

/** Hashing or encrypting this much delays other work by about a millisecond. */
const SLICE_BYTES = 262_144;

/** A page lists at most 1,000 keys of 1,024 bytes. */
const TEXT_BYTES_MAX = 8 * 2 ** 20;

const DETAIL_LENGTH_MAX = 300;

export class S3Client {
  readonly #bucket: string;
  readonly #access: BucketAccess;
  readonly #options: S3Options;
  readonly #stallMs: number;

  constructor(bucket: string, options: S3Options) {
    this.#bucket = bucket;
    this.#access = resolveBucket(bucket, options.environment);
    this.#options = options;
    this.#stallMs = options.stallMs ?? STALL_MS;
  }

  /** Sends a request, and reads its whole response. */
  call(request: S3Request): Promise<{ headers: IncomingHttpHeaders; text: string }> {
    return this.#retry(async () => {
      const response = await this.#send(request);
      const text = await this.#readText(request, response);
      // `CompleteMultipartUpload` can report an error after it has sent status 200.
      if (response.status >= 300 || text.includes('<Error>'))
        throw this.#describeRefusal(request, response, text);
      return { headers: response.headers, text };
    });
  }

  async *download(request: S3Request): AsyncGenerator<Buffer, void, undefined> {
    yield* await this.#retry(async () => {
      const response = await this.#send(request);
      if (response.status === 200) return response.body;
      throw this.#describeRefusal(request, response, await this.#readText(request, response));
    });
  }

  /** Creates the error for a request. `detail` can come from the store, which may repeat a key. */
  createError({ purpose }: S3Request, detail: string, isTransient = false): LocationError {
    let text = detail;
    for (const secret of Object.values(this.#access.credentials))
      text = text.replaceAll(secret, '[hidden]');
    text = text.slice(0, DETAIL_LENGTH_MAX).replaceAll(/[\s\p{C}]+/gu, ' ');
    const message = `Cannot ${purpose} in bucket "${this.#bucket}": ${text.replace(/[. ]+$/, '')}.`;
    return new LocationError(message, { isTransient });
  }

  async #retry<Result>(attempt: () => Promise<Result>): Promise<Result> {
    const giveUpAtMs = performance.now() + this.#stallMs / 2;
    for (const delayMs of RETRY_DELAYS_MS) {
      try {
        return await attempt();
      } catch (error) {
        const isTransient = error instanceof LocationError && error.isTransient;
        if (!isTransient || performance.now() > giveUpAtMs) throw error;
        await sleep(delayMs);
      }
    }
    return attempt();
  }

  async #send(request: S3Request): Promise<S3Response> {
    const { method, body, signal = this.#options.signal } = request;
    const { url, headers } = await this.#sign(request);
    signal.throwIfAborted();
    const { lookup, checkServerIdentity: checkIdentity } = this.#options;
    const stream = got.stream(url, {
      method,
      headers: { ...headers, 'user-agent': 'rrmq' },
      body: method === 'GET' ? undefined : body ? Readable.from(slice(body)) : '',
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
    const [response] = await this.#watch<unknown[]>(request, stream, once(stream, 'response'));
    const { statusCode: status, headers: received } = response as PlainResponse;
    return { status, headers: received, body: this.#readBody(request, stream) };
  }

  async #sign(request: S3Request): Promise<{ url: URL; headers: Record<string, string> }> {
    const { method, key, query = {}, body } = request;
    const { url: base, region, credentials } = this.#access;
    const url = new URL([base, ...(key?.split('/').map(encode) ?? [])].join('/'));
    url.search = Object.entries(query)
      .map(([name, value]) => `${name}=${encode(value)}`)
      .join('&');
    const headers = body === undefined ? {} : await describeBody(body);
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
    const silence = `the store did not respond for ${this.#stallMs / 1000} seconds`;
    const timer = setTimeout(() => stream.destroy(new Error(silence)), this.#stallMs);
    const refresh = (): void => void timer.refresh();
    stream.on('uploadProgress', refresh);
    try {
      return await wait;
    } catch (error) {
      (request.signal ?? this.#options.signal).throwIfAborted();
      // The error itself must not escape, because it refers to the request's headers.
      const { message, code = 'an unknown error' } = error as NodeJS.ErrnoException;
      throw this.createError(request, message || code, true);
    } finally {
      stream.off('uploadProgress', refresh);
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
    const error = parseRoot(text, 'Error') ?? {};
    const code = readText(error, 'Code') || `status ${status}`;
    const isTransient =
      status < 300 || status >= 500 || status === 429 || code === 'RequestTimeout';
    const detail = `the store responded with ${code}. ${readText(error, 'Message')}`;
    return this.createError(request, detail, isTransient);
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
