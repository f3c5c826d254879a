import { type BackupLocation, LocationError, type StoredFile } from './location.ts';
import { S3Client, type S3Options, type S3Request } from './s3-client.ts';
import { S3Download } from './s3-download.ts';
import { type XmlElement, formatPartList, parseRoot, readElements, readText } from './s3-xml.ts';

/** S3 needs at least 5 MiB in each part but the last, and Cloudflare R2 needs equal sizes. */
const PART_BYTES = 8 * 2 ** 20;
const PARTS_MAX = 10_000;

/** A failed upload gets only a brief cleanup, because its program may be shutting down. */
const ABORT_MS_MAX = 1000;

const NOT_S3 = 'the response is not that of an S3 store. Check AWS_ENDPOINT_URL';

/**
 * How to tell a result from the page of a proxy. Amazon's clients ignore the name of the root, and
 * some stores use another, so one of the children is enough.
 */
interface ResultShape {
  readonly root: string;
  readonly children: readonly string[];
}

const RESULTS = {
  objects: { root: 'ListBucket', children: ['Contents', 'IsTruncated', 'KeyCount', 'Name'] },
  uploads: { root: 'ListMultipartUploads', children: ['Upload', 'IsTruncated', 'Bucket'] },
  started: { root: 'InitiateMultipartUpload', children: ['UploadId'] },
  completed: { root: 'CompleteMultipartUpload', children: ['ETag', 'Key', 'Location', 'Bucket'] },
} satisfies Record<string, ResultShape>;

/** The objects directly below one prefix of a bucket. */
export class S3Folder implements BackupLocation {
  readonly #client: S3Client;
  readonly #prefix: string;

  /** `prefix` is empty, or ends with a slash. */
  constructor(bucket: string, prefix: string, options: S3Options) {
    this.#client = new S3Client(bucket, options);
    this.#prefix = prefix;
  }

  async list(start: string): Promise<StoredFile[]> {
    const files: StoredFile[] = [];
    const filter = { 'list-type': '2', delimiter: '/', prefix: this.#prefix + start };
    for (let token = ''; ;) {
      const query = token === '' ? filter : { ...filter, 'continuation-token': token };
      const request = { method: 'GET', purpose: 'list the backups', query } as const;
      const page = await this.#callForXml(request, RESULTS.objects);
      for (const object of readElements(page, 'Contents')) {
        files.push({
          name: readText(object, 'Key').slice(this.#prefix.length),
          bytes: Number(readText(object, 'Size')),
          modifiedAtMs: Date.parse(readText(object, 'LastModified')) || 0,
        });
      }
      // A page can be short or empty without being the last.
      if (readText(page, 'IsTruncated').trim().toLowerCase() !== 'true') return files;
      const next = readText(page, 'NextContinuationToken');
      if (next === '' || next === token) throw this.#client.createError(request, NOT_S3);
      token = next;
    }
  }

  read(name: string): AsyncGenerator<Buffer, void, undefined> {
    return new S3Download(this.#client, this.#prefix + name).read();
  }

  async write(name: string, content: AsyncIterable<Uint8Array>): Promise<void> {
    const key = this.#prefix + name;
    const uploadId = await this.#startUpload(key);
    const upload = { purpose: 'upload a backup', key };
    try {
      const etags: string[] = [];
      let bytes = 0;
      for await (const body of cutIntoParts(content)) {
        if (etags.length === PARTS_MAX)
          throw new LocationError('A backup in S3 cannot exceed 78 GiB. Save it to a directory.');
        const query = { partNumber: String(etags.length + 1), uploadId };
        const { headers } = await this.#client.call({ ...upload, method: 'PUT', query, body });
        etags.push(headers.etag ?? '');
        bytes += body.length;
      }
      const body = Buffer.from(formatPartList(etags));
      const request = { ...upload, method: 'POST', query: { uploadId }, body } as const;
      await this.#complete({ ...request, isSlow: true }, { name, bytes });
    } catch (error) {
      await this.#tryAbort(key, uploadId);
      throw error;
    }
  }

  async checkWritable(name: string): Promise<void> {
    const key = this.#prefix + name;
    await this.#tryAbort(key, await this.#startUpload(key));
  }

  async remove(name: string): Promise<void> {
    const key = this.#prefix + name;
    const request = { method: 'DELETE', purpose: 'delete an old backup', key } as const;
    await this.#client.call(request).catch(ignore('NoSuchKey'));
  }

  /** Handles one page of 1,000 uploads. A later call finds the rest. */
  async removeUnfinished(isSelected: (name: string) => boolean): Promise<void> {
    const query = { uploads: '', prefix: this.#prefix };
    const request = { method: 'GET', purpose: 'list unfinished uploads', query } as const;
    // rclone responds with an error until the bucket has had an upload.
    const page = await this.#callForXml(request, RESULTS.uploads).catch(ignore('NoSuchUpload'));
    for (const upload of readElements(page ?? {}, 'Upload')) {
      const key = readText(upload, 'Key');
      const uploadId = readText(upload, 'UploadId');
      // Some stores ignore the prefix. Without an ID, the request would delete a complete backup.
      if (!key.startsWith(this.#prefix) || uploadId === '') continue;
      if (isSelected(key.slice(this.#prefix.length)))
        await this.#client.call(toAbortRequest(key, uploadId)).catch(ignore('NoSuchUpload'));
    }
  }

  async #startUpload(key: string): Promise<string> {
    const query = { uploads: '' };
    const request = { method: 'POST', purpose: 'create a backup', key, query } as const;
    const started = await this.#callForXml(request, RESULTS.started);
    const uploadId = readText(started, 'UploadId');
    if (uploadId === '') throw this.#client.createError(request, NOT_S3);
    return uploadId;
  }

  async #complete(request: S3Request, file: Pick<StoredFile, 'name' | 'bytes'>): Promise<void> {
    let attempts = 0;
    try {
      await this.#client.retry(request, async (attempt) => {
        attempts += 1;
        const { text } = await this.#client.callOnce(attempt);
        if (parseResult(text, RESULTS.completed) !== undefined) return;
        const detail = 'the store did not confirm that the upload is complete';
        throw this.#client.createError(request, detail, { isTransient: true });
      });
    } catch (error) {
      // An attempt whose response was lost may have completed the upload, which then is gone.
      if (attempts === 1 || !hasCode(error, 'NoSuchUpload')) throw error;
      const files = await this.list(file.name);
      if (!files.some(({ name, bytes }) => name === file.name && bytes === file.bytes)) throw error;
    }
  }

  async #tryAbort(key: string, uploadId: string): Promise<void> {
    const signal = AbortSignal.timeout(ABORT_MS_MAX);
    await this.#client.call({ ...toAbortRequest(key, uploadId), signal }).catch(() => undefined);
  }

  async #callForXml(request: S3Request, shape: ResultShape): Promise<XmlElement> {
    const root = parseResult((await this.#client.call(request)).text, shape);
    if (root === undefined) throw this.#client.createError(request, NOT_S3);
    return root;
  }
}

function parseResult(text: string, shape: ResultShape): XmlElement | undefined {
  const root = parseRoot(text);
  if (root === undefined) return undefined;
  const hasChild = shape.children.some((name) => name in root.element);
  return hasChild || root.name.startsWith(shape.root) ? root.element : undefined;
}

const hasCode = (error: unknown, code: string): boolean =>
  error instanceof LocationError && error.code === code;

/** Returns a handler that rethrows every error but the store's refusal with `code`. */
const ignore =
  (code: string) =>
  (error: unknown): undefined => {
    if (!hasCode(error, code)) throw error;
    return undefined;
  };

const toAbortRequest = (key: string, uploadId: string): S3Request => ({
  method: 'DELETE',
  purpose: 'discard an unfinished upload',
  key,
  query: { uploadId },
});

/** Yields every part in the same buffer, so a part is valid only until the next one is requested. */
async function* cutIntoParts(
  content: AsyncIterable<Uint8Array>,
): AsyncGenerator<Buffer, void, undefined> {
  const part = Buffer.allocUnsafeSlow(PART_BYTES);
  let length = 0;
  for await (const bytes of content) {
    for (let at = 0; at < bytes.length;) {
      if (length === PART_BYTES) {
        yield part;
        length = 0;
      }
      const piece = bytes.subarray(at, at + PART_BYTES - length);
      part.set(piece, length);
      length += piece.length;
      at += piece.length;
    }
  }
  yield part.subarray(0, length);
}
