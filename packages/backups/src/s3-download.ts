// Reads one object over as many connections as it takes. A store may ignore `Range` or `If-Match`,
// so every response must itself show which object it holds, and from which byte.
import type { IncomingHttpHeaders } from 'node:http';
import { LocationError } from './location.ts';
import type { S3Client, S3Request, S3Response } from './s3-client.ts';

/** The delay doubles while the connections bring no new bytes. */
const RESUME_DELAY_MS = { first: 50, max: 2000 };

const CHANGED = 'the object changed during the download';
const WRONG_RANGE = 'the store sent other bytes than the requested range';

interface Extent {
  /** The position of a response's first byte. */
  readonly start: number;
  /** The size of the whole object, if the response states it. */
  readonly size: number | undefined;
}

export class S3Download {
  readonly #client: S3Client;
  readonly #request: S3Request;
  /** The number of bytes that the reader has received. */
  #offset = 0;
  /** The ETag and the size of the object to which those bytes belong, if the store has sent them. */
  #etag: string | undefined;
  #size: number | undefined;

  constructor(client: S3Client, key: string) {
    this.#client = client;
    this.#request = { method: 'GET', purpose: `read "${key}"`, key };
  }

  /** Yields the bytes of one object. After a transient error, a new download can succeed. */
  async *read(): AsyncGenerator<Buffer, void, undefined> {
    const client = this.#client;
    let response: S3Response | undefined = await client.retry(this.#request, (request) =>
      client.open(request),
    );
    this.#etag = readStrongEtag(response.headers);
    let outage = { offset: -1, endsAtMs: 0, delayMs: 0 };
    for (;;) {
      try {
        response ??= await this.#requestRest();
        yield* this.#readNewBytes(response);
        return;
      } catch (error) {
        if (!(error instanceof LocationError)) throw error;
        const canResume = error.isTransient && this.#etag !== undefined;
        // A new download reports a lasting cause, such as a deleted object, as permanent.
        if (!canResume) throw new LocationError(error.message, { isTransient: true });
        if (this.#offset === this.#size) return;
        if (this.#offset > outage.offset) {
          const endsAtMs = performance.now() + client.stallMs;
          outage = { offset: this.#offset, endsAtMs, delayMs: RESUME_DELAY_MS.first };
        }
        if (performance.now() >= outage.endsAtMs) throw error;
      } finally {
        response?.close();
        response = undefined;
      }
      await client.sleep(this.#request, outage.delayMs);
      outage.delayMs = Math.min(2 * outage.delayMs, RESUME_DELAY_MS.max);
    }
  }

  async #requestRest(): Promise<S3Response> {
    const headers = { Range: `bytes=${this.#offset}-`, 'If-Match': this.#etag ?? '' };
    const response = await this.#client
      .open({ ...this.#request, headers })
      .catch((error: unknown) => {
        throw error instanceof LocationError && error.code === 'PreconditionFailed'
          ? this.#createError(CHANGED)
          : error;
      });
    const etag = readStrongEtag(response.headers);
    if (etag === this.#etag) return response;
    response.close();
    throw this.#createError(
      etag === undefined ? 'the store did not confirm that the object is unchanged' : CHANGED,
    );
  }

  async *#readNewBytes(response: S3Response): AsyncGenerator<Buffer, void, undefined> {
    const extent = readExtent(response, this.#offset);
    if (extent === undefined || extent.start > this.#offset) throw this.#createError(WRONG_RANGE);
    this.#size ??= extent.size;
    if (extent.size !== undefined && extent.size !== this.#size) throw this.#createError(CHANGED);
    let position = extent.start;
    for await (const chunk of response.body) {
      const fresh = chunk.subarray(this.#offset - position);
      position += chunk.length;
      if (position > (this.#size ?? Infinity)) throw this.#createError(WRONG_RANGE);
      this.#offset += fresh.length;
      if (fresh.length > 0) yield fresh;
    }
    if (position < (this.#size ?? this.#offset))
      throw this.#client.createError(this.#request, 'the response ended too early', {
        isTransient: true,
      });
  }

  #createError(detail: string): LocationError {
    return this.#client.createError(this.#request, detail);
  }
}

/** Returns `undefined` for a missing, empty or weak ETag, which does not identify the bytes. */
const readStrongEtag = ({ etag = '' }: IncomingHttpHeaders): string | undefined =>
  etag === '' || etag === '""' || etag.startsWith('W/') ? undefined : etag;

/** Returns `undefined` if the headers lack the position of the body, or contradict each other. */
function readExtent(response: S3Response, offset: number): Extent | undefined {
  const { 'content-range': range, 'content-length': lengthText } = response.headers;
  const length = lengthText === undefined ? undefined : Number(lengthText);
  // rclone sends a requested range with status 200, so that status alone proves nothing.
  const isWhole = response.status === 200 && (offset === 0 || range === undefined);
  if (isWhole) return { start: 0, size: length };
  const [, first, last, size] = /^bytes (\d+)-(\d+)\/(\d+|\*)$/i.exec(range ?? '') ?? [];
  if (first === undefined) return undefined;
  if (length !== undefined && length !== Number(last) - Number(first) + 1) return undefined;
  return { start: Number(first), size: size === '*' ? undefined : Number(size) };
}
