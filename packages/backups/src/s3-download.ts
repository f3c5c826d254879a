// Reads one object over as many connections as it takes. A store may ignore `Range` or `If-Match`,
// so every response must itself show which object it holds, and from which byte.
import type { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { GetObjectCommand, type GetObjectCommandOutput } from '@aws-sdk/client-s3';
import { LocationError } from './location.ts';
import type { S3Bucket } from './s3-bucket.ts';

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

type Response = GetObjectCommandOutput & { readonly Body: Readable };

export class S3Download {
  readonly #bucket: S3Bucket;
  readonly #key: string;
  readonly #purpose: string;
  /** The number of bytes that the reader has received. */
  #offset = 0;
  /** The ETag and the size of the object to which those bytes belong, if the store has sent them. */
  #etag: string | undefined;
  #size: number | undefined;

  constructor(bucket: S3Bucket, key: string) {
    this.#bucket = bucket;
    this.#key = key;
    this.#purpose = `read "${key}"`;
  }

  /** Yields the bytes of one object. After a transient error, a new download can succeed. */
  async *read(): AsyncGenerator<Buffer, void, undefined> {
    const { signal, stallMs } = this.#bucket;
    let response: Response | undefined = await this.#request();
    this.#etag = readStrongEtag(response);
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
          const endsAtMs = performance.now() + stallMs;
          outage = { offset: this.#offset, endsAtMs, delayMs: RESUME_DELAY_MS.first };
        }
        if (performance.now() >= outage.endsAtMs) throw error;
      } finally {
        response?.Body.destroy();
        response = undefined;
      }
      await sleep(outage.delayMs, undefined, { signal }).catch(() => signal.throwIfAborted());
      outage.delayMs = Math.min(2 * outage.delayMs, RESUME_DELAY_MS.max);
    }
  }

  async #request(conditions?: { Range: string; IfMatch: string }): Promise<Response> {
    const command = new GetObjectCommand({
      Bucket: this.#bucket.name,
      Key: this.#key,
      ...conditions,
    });
    const response = await this.#bucket.call(this.#purpose, (client, options) =>
      client.send(command, options),
    );
    return response as Response;
  }

  async #requestRest(): Promise<Response> {
    const conditions = { Range: `bytes=${this.#offset}-`, IfMatch: this.#etag ?? '' };
    const response = await this.#request(conditions).catch((error: unknown) => {
      throw error instanceof LocationError && error.code === 'PreconditionFailed'
        ? this.#createError(CHANGED)
        : error;
    });
    const etag = readStrongEtag(response);
    if (etag === this.#etag) return response;
    response.Body.destroy();
    throw this.#createError(
      etag === undefined ? 'the store did not confirm that the object is unchanged' : CHANGED,
    );
  }

  async *#readNewBytes(response: Response): AsyncGenerator<Buffer, void, undefined> {
    const extent = readExtent(response, this.#offset);
    if (extent === undefined || extent.start > this.#offset) throw this.#createError(WRONG_RANGE);
    this.#size ??= extent.size;
    if (extent.size !== undefined && extent.size !== this.#size) throw this.#createError(CHANGED);
    let position = extent.start;
    for await (const chunk of this.#readBody(response)) {
      const fresh = chunk.subarray(this.#offset - position);
      position += chunk.length;
      if (position > (this.#size ?? Infinity)) throw this.#createError(WRONG_RANGE);
      this.#offset += fresh.length;
      if (fresh.length > 0) yield fresh;
    }
    if (position < (this.#size ?? this.#offset))
      throw this.#bucket.createError(this.#purpose, 'the response ended too early', {
        isTransient: true,
      });
  }

  async *#readBody({ Body }: Response): AsyncGenerator<Buffer, void, undefined> {
    try {
      yield* Body as AsyncIterable<Buffer>;
    } catch (error) {
      this.#bucket.signal.throwIfAborted();
      throw this.#bucket.explain(this.#purpose, error);
    }
  }

  #createError(detail: string): LocationError {
    return this.#bucket.createError(this.#purpose, detail);
  }
}

/** Returns `undefined` for a missing, empty or weak ETag, which does not identify the bytes. */
const readStrongEtag = ({ ETag: etag = '' }: Response): string | undefined =>
  etag === '' || etag === '""' || etag.startsWith('W/') ? undefined : etag;

/** Returns `undefined` if the headers lack the position of the body, or contradict each other. */
function readExtent(response: Response, offset: number): Extent | undefined {
  const { ContentRange: range, ContentLength: length } = response;
  // rclone sends a requested range with status 200, so that status alone proves nothing.
  const isWhole =
    response.$metadata.httpStatusCode === 200 && (offset === 0 || range === undefined);
  if (isWhole) return { start: 0, size: length };
  const [, first, last, size] = /^bytes (\d+)-(\d+)\/(\d+|\*)$/i.exec(range ?? '') ?? [];
  if (first === undefined) return undefined;
  if (length !== undefined && length !== Number(last) - Number(first) + 1) return undefined;
  return { start: Number(first), size: size === '*' ? undefined : Number(size) };
}
