// Runs the AWS SDK's commands on one bucket, and turns their errors into `LocationError`s.
import { addAbortListener } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { S3Client } from '@aws-sdk/client-s3';
import type { HttpResponse } from '@smithy/core/protocols';
import { isThrottlingError, isTransientError } from '@smithy/core/retry';
import { LocationError, type LocationErrorOptions, STALL_MS } from './location.ts';
import { requireResults } from './s3-results.ts';
import { type S3Options, createClient, hasContainerRole } from './s3-settings.ts';
import { ConnectionError } from './s3-transport.ts';

const DETAIL_LENGTH_MAX = 300;

const NO_CREDENTIALS =
  'Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or check the profile or the role';

const NO_ROLE =
  'The instance role is missing or did not respond. Without a role, set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or check the profile';

/** The first delay before the instance role is asked again, which then doubles. */
const ROLE_DELAY_MS = 250;

/** The share of the stall timeout in which the instance role is asked again, which is 7.5 seconds by default. */
const ROLE_RETRY_SHARE = 0.25;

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
      const found = await Promise.race([this.#loadCredentials(signal), interrupted]);
      this.#secrets = [found.sessionToken, found.secretAccessKey, found.accessKeyId];
    } catch (error) {
      const reason = (error as Error).message.replace(/\.$/, '');
      const isRoleLate = mayBeLateInstanceRole(error as Error);
      const detail = `no credentials are available (${reason}). ${isRoleLate ? NO_ROLE : NO_CREDENTIALS}`;
      // The SDK hides why the endpoint of a role has failed, so it may be an outage.
      const isTransient = canPass(error as Error) || hasContainerRole() || isRoleLate;
      throw this.createError(purpose, detail, { isTransient });
    } finally {
      clearTimeout(timer);
      listener?.[Symbol.dispose]();
    }
  }

  /** Asks a late instance role again. The SDK's own retries have no delay, and omit the request for a session token. */
  async #loadCredentials(signal: AbortSignal): ReturnType<S3Client['config']['credentials']> {
    const giveUpAtMs = performance.now() + ROLE_RETRY_SHARE * this.stallMs;
    for (let delayMs = ROLE_DELAY_MS; ; delayMs *= 2) {
      try {
        return await this.#client.config.credentials();
      } catch (error) {
        if (!mayBeLateInstanceRole(error as Error) || performance.now() >= giveUpAtMs) throw error;
      }
      await sleep(delayMs, undefined, { signal });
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

/**
 * Returns whether the metadata service may have caused an error. That service is the SDK's last source of credentials,
 * and the SDK reports all of its failures with one general error, except for a response that is not JSON.
 */
function mayBeLateInstanceRole({ name, message }: Error): boolean {
  const isEnabled = (process.env['AWS_EC2_METADATA_DISABLED'] || 'false') === 'false';
  const isLastSource = name === 'SyntaxError' || message.includes('from any providers');
  return isEnabled && !hasContainerRole() && isLastSource;
}
