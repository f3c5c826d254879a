// Runs the AWS SDK's commands on one bucket, and turns their errors into `LocationError`s.
import { addAbortListener } from 'node:events';
import type { S3Client } from '@aws-sdk/client-s3';
import type { HttpResponse } from '@smithy/core/protocols';
import { isThrottlingError, isTransientError } from '@smithy/core/retry';
import { LocationError, type LocationErrorOptions, STALL_MS } from './location.ts';
import { requireResults } from './s3-results.ts';
import { type S3Options, createClient } from './s3-settings.ts';
import { ConnectionError } from './s3-transport.ts';

const DETAIL_LENGTH_MAX = 300;

const NO_CREDENTIALS =
  'Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or check the profile or the role';

/** The SDK copies the elements of the store's error document to its error. */
interface SdkError extends Error {
  readonly Code?: string;
  readonly $response?: HttpResponse;
}

export class S3Bucket {
  readonly name: string;
  readonly signal: AbortSignal;
  readonly stallMs: number;
  readonly #client: S3Client;
  /** The parts of the latest credentials, which a store may repeat in an error. */
  #secrets: readonly (string | undefined)[] = [];
  #region: string | undefined;

  constructor(name: string, options: S3Options) {
    this.name = name;
    this.signal = options.signal;
    this.stallMs = options.stallMs ?? STALL_MS;
    this.#client = createClient(options);
    requireResults(this.#client);
  }

  /** Sends a command. `purpose`, such as `list the backups`, appears in the error message. */
  async call<Output>(
    purpose: string,
    send: (client: S3Client, options: { abortSignal: AbortSignal }) => Promise<Output>,
    signal = this.signal,
  ): Promise<Output> {
    signal.throwIfAborted();
    try {
      await this.#authenticate(purpose, signal);
      this.#region = await this.#client.config.region();
      return await send(this.#client, { abortSignal: signal });
    } catch (error) {
      signal.throwIfAborted();
      throw error instanceof LocationError ? error : this.explain(purpose, error);
    }
  }

  /** Converts an error of the SDK, which must not escape because it refers to the request. */
  explain(purpose: string, thrown: unknown): LocationError {
    const error = thrown as SdkError;
    const isTransient = canPass(error);
    if (error.$response === undefined)
      return this.createError(purpose, error.message, { isTransient });
    const { statusCode: status, headers } = error.$response;
    const region = headers['x-amz-bucket-region'] ?? this.#region;
    if (region !== this.#region && (status === 301 || status === 400))
      return this.createError(purpose, `it is in another region. Set AWS_REGION=${region}`);
    // A proxy sends this status without a code.
    const code = status === 412 ? 'PreconditionFailed' : (error.Code ?? '');
    // The SDK invents a message if the store has sent none.
    const message =
      error.Code === undefined || error.message === 'UnknownError' ? '' : error.message;
    const detail = `the store responded with ${error.Code ?? `status ${status}`}. ${message}`;
    return this.createError(purpose, detail, { isTransient, code });
  }

  createError(purpose: string, detail: string, options?: LocationErrorOptions): LocationError {
    let text = detail;
    for (const secret of this.#secrets) if (secret) text = text.replaceAll(secret, '[hidden]');
    text = text.slice(0, DETAIL_LENGTH_MAX).replaceAll(/[\s\p{C}]+/gu, ' ');
    const message = `Cannot ${purpose} in bucket "${this.name}": ${text.replace(/[. ]+$/, '')}.`;
    return new LocationError(message, options);
  }

  /** Has the SDK load or renew its credentials. It would wait forever for a `credential_process`. */
  async #authenticate(purpose: string, signal: AbortSignal): Promise<void> {
    const silence = `their source did not respond for ${this.stallMs / 1000} seconds`;
    let timer: NodeJS.Timeout | undefined;
    let listener: Disposable | undefined;
    const interrupted = new Promise<never>((_, reject) => {
      timer = setTimeout(() => reject(new ConnectionError(silence, 'stalled')), this.stallMs);
      listener = addAbortListener(signal, () => reject(new Error('the request was aborted')));
    });
    try {
      const found = await Promise.race([this.#client.config.credentials(), interrupted]);
      this.#secrets = [found.sessionToken, found.secretAccessKey, found.accessKeyId];
    } catch (error) {
      const reason = (error as Error).message.replace(/\.$/, '');
      const detail = `no credentials are available (${reason}). ${NO_CREDENTIALS}`;
      // The SDK hides why the endpoint of a container role has failed, so it may be an outage.
      const isTransient = canPass(error as Error) || hasContainerRole();
      throw this.createError(purpose, detail, { isTransient });
    } finally {
      clearTimeout(timer);
      listener?.[Symbol.dispose]();
    }
  }
}

function canPass(error: SdkError): boolean {
  if (error instanceof ConnectionError) return true;
  const status = error.$response?.statusCode ?? 0;
  const classified = error as Parameters<typeof isTransientError>[0];
  return (
    status >= 500 || status === 408 || isThrottlingError(classified) || isTransientError(classified)
  );
}

const hasContainerRole = (): boolean =>
  ['FULL', 'RELATIVE'].some((kind) => process.env[`AWS_CONTAINER_CREDENTIALS_${kind}_URI`]);
