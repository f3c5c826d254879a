import { createHash } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  type CompletedPart,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { HttpRequest } from '@smithy/core/protocols';
import { type BackupLocation, LocationError, type StoredFile } from './location.ts';
import { S3Bucket } from './s3-bucket.ts';
import { S3Download } from './s3-download.ts';
import { NOT_S3 } from './s3-results.ts';
import type { S3Options } from './s3-settings.ts';
import { slice } from './s3-transport.ts';

/** S3 needs at least 5 MiB in each part but the last, and Cloudflare R2 needs equal sizes. */
const PART_BYTES = 8 * 2 ** 20;
const PARTS_MAX = 10_000;

/** A failed upload gets only a brief cleanup, because its program may be shutting down. */
const ABORT_MS_MAX = 1000;

const UPLOADING = 'upload a backup';

interface Upload {
  readonly Bucket: string;
  readonly Key: string;
  readonly UploadId: string;
}

/** The objects directly below one prefix of a bucket. */
export class S3Folder implements BackupLocation {
  readonly #bucket: S3Bucket;
  readonly #prefix: string;

  /** `prefix` is empty, or ends with a slash. */
  constructor(bucket: string, prefix: string, options: S3Options) {
    this.#bucket = new S3Bucket(bucket, options);
    this.#prefix = prefix;
  }

  async list(start: string): Promise<StoredFile[]> {
    const purpose = 'list the backups';
    const files: StoredFile[] = [];
    const filter = { Bucket: this.#bucket.name, Delimiter: '/', Prefix: this.#prefix + start };
    // The SDK's paginator would take a truncated page without a token for the last one.
    for (let token: string | undefined; ;) {
      const command = new ListObjectsV2Command({ ...filter, ContinuationToken: token });
      const page = await this.#bucket.call(purpose, (client, options) =>
        client.send(command, options),
      );
      for (const { Key = '', Size = 0, LastModified } of page.Contents ?? []) {
        const modifiedAtMs = LastModified?.getTime() ?? 0;
        files.push({ name: Key.slice(this.#prefix.length), bytes: Size, modifiedAtMs });
      }
      // A page can be short or empty without being the last.
      if (page.IsTruncated !== true) return files;
      const next = page.NextContinuationToken;
      if (!next || next === token) throw this.#bucket.createError(purpose, NOT_S3);
      token = next;
    }
  }

  read(name: string): AsyncGenerator<Buffer, void, undefined> {
    return new S3Download(this.#bucket, this.#prefix + name).read();
  }

  async write(name: string, content: AsyncIterable<Uint8Array>): Promise<void> {
    const upload = await this.#startUpload(name);
    try {
      const parts: CompletedPart[] = [];
      let bytes = 0;
      for await (const body of cutIntoParts(content)) {
        if (parts.length === PARTS_MAX)
          throw new LocationError('A backup in S3 cannot exceed 78 GiB. Save it to a directory.');
        parts.push(await this.#uploadPart(upload, parts.length + 1, body));
        bytes += body.length;
      }
      await this.#complete(upload, parts, { name, bytes });
    } catch (error) {
      await this.#tryAbort(upload);
      throw error;
    }
  }

  async checkWritable(name: string): Promise<void> {
    await this.#tryAbort(await this.#startUpload(name));
  }

  async remove(name: string): Promise<void> {
    const command = new DeleteObjectCommand(this.#locate(name));
    await this.#bucket
      .call('delete an old backup', (client, options) => client.send(command, options))
      .catch(ignore('NoSuchKey'));
  }

  /** Handles one page of 1,000 uploads. A later call finds the rest. */
  async removeUnfinished(isSelected: (name: string) => boolean): Promise<void> {
    const Bucket = this.#bucket.name;
    const command = new ListMultipartUploadsCommand({ Bucket, Prefix: this.#prefix });
    // rclone responds with an error until the bucket has had an upload.
    const page = await this.#bucket
      .call('list unfinished uploads', (client, options) => client.send(command, options))
      .catch(ignore('NoSuchUpload'));
    for (const { Key = '', UploadId } of page?.Uploads ?? []) {
      // Some stores ignore the prefix. Without an ID, the request would delete a complete backup.
      if (!Key.startsWith(this.#prefix) || !UploadId) continue;
      if (isSelected(Key.slice(this.#prefix.length)))
        await this.#abort({ Bucket, Key, UploadId }).catch(ignore('NoSuchUpload'));
    }
  }

  #locate(name: string): Omit<Upload, 'UploadId'> {
    return { Bucket: this.#bucket.name, Key: this.#prefix + name };
  }

  async #startUpload(name: string): Promise<Upload> {
    const purpose = 'create a backup';
    const command = new CreateMultipartUploadCommand(this.#locate(name));
    const { UploadId } = await this.#bucket.call(purpose, (client, options) =>
      client.send(command, options),
    );
    if (!UploadId) throw this.#bucket.createError(purpose, NOT_S3);
    return { ...this.#locate(name), UploadId };
  }

  async #uploadPart(upload: Upload, PartNumber: number, Body: Buffer): Promise<CompletedPart> {
    const checksums = await computeChecksums(Body);
    const command = new UploadPartCommand({ ...upload, PartNumber, Body });
    command.middlewareStack.add(
      (next) => (args) => {
        if (HttpRequest.isInstance(args.request)) Object.assign(args.request.headers, checksums);
        return next(args);
      },
      { step: 'build' },
    );
    const { ETag = '' } = await this.#bucket.call(UPLOADING, (client, options) =>
      client.send(command, options),
    );
    return { PartNumber, ETag };
  }

  async #complete(
    upload: Upload,
    Parts: CompletedPart[],
    file: Pick<StoredFile, 'name' | 'bytes'>,
  ): Promise<void> {
    const command = new CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts } });
    let attempts = 0;
    command.middlewareStack.add(
      (next) => (args) => {
        attempts += 1;
        return next(args);
      },
      { step: 'deserialize' },
    );
    try {
      await this.#bucket.call(UPLOADING, (client, options) => client.send(command, options));
    } catch (error) {
      // An attempt whose response was lost may have completed the upload, which then is gone.
      if (attempts === 1 || !hasCode(error, 'NoSuchUpload')) throw error;
      const files = await this.list(file.name);
      if (!files.some(({ name, bytes }) => name === file.name && bytes === file.bytes)) throw error;
    }
  }

  async #abort(upload: Upload, signal?: AbortSignal): Promise<void> {
    const command = new AbortMultipartUploadCommand(upload);
    await this.#bucket.call(
      'discard an unfinished upload',
      (client, options) => client.send(command, options),
      signal,
    );
  }

  async #tryAbort(upload: Upload): Promise<void> {
    await this.#abort(upload, AbortSignal.timeout(ABORT_MS_MAX)).catch(() => undefined);
  }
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

/**
 * Returns the headers with which the store verifies a part. The SDK would block the event loop to
 * hash it. Buckets with Object Lock require a checksum, and MD5 is the one that all stores support.
 */
async function computeChecksums(body: Buffer): Promise<Record<string, string>> {
  const md5 = createHash('md5');
  const sha256 = createHash('sha256');
  for (const bytes of slice(body)) {
    md5.update(bytes);
    sha256.update(bytes);
    await setImmediate();
  }
  return { 'content-md5': md5.digest('base64'), 'x-amz-content-sha256': sha256.digest('hex') };
}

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
