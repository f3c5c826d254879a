import { createHmac } from 'node:crypto';
import { Agent } from 'node:https';
import { escape } from 'node:querystring';
import type { Delivery } from '@rrmq/client';
import { checkServerIdentity, createEnvProxyRequest } from '@rrmq/client/internal';
import type { Agents, PlainResponse, RequestError, RequestFunction } from 'got';
import { Failure, usageFailure } from '../../failure.ts';
import { codeOf, reasonOf, toBytes } from '../../io.ts';
import { formatDuration } from '../../units.ts';
import type { Attempt, Outcome, WorkerControl } from '../../worker.ts';
import type { Target } from './credentials.ts';
import { TimeoutError, got } from './got.late.ts';
import { OverloadDetector } from './overload.ts';
import { type WebhookResponse, outcomeOf } from './responses.ts';
import type { WebhookIds } from './webhook-ids.ts';

export interface EndpointOptions {
  /** Timeout for a whole request and its response, in milliseconds. */
  readonly jobTimeout: number;
  readonly rejectStatus: readonly number[];
}

/** Number of response bytes to read, which fit in a result even as base64. A longer response is cut off. */
const RESPONSE_BYTES_MAX = 32 * 1024;

/** The status with which an endpoint asks not to be called again. */
const GONE = 410;

/** Sends messages to one URL as Standard Webhooks. */
export class Endpoint {
  readonly #target: Target;
  readonly #options: EndpointOptions;
  readonly #ids: WebhookIds;
  readonly #overload = new OverloadDetector();
  readonly #request = createRequest();
  readonly #agents: Agents = {};

  constructor(target: Target, options: EndpointOptions, ids: WebhookIds) {
    this.#ids = ids;
    this.#target = target;
    this.#options = options;
    // Only an IPv6 address needs another check than that of the global agent.
    if (target.url.hostname.startsWith('['))
      this.#agents.https = new Agent({ keepAlive: true, timeout: 5000, checkServerIdentity });
  }

  get isDown(): boolean {
    return this.#overload.isDown;
  }

  start(delivery: Delivery, control: WorkerControl): Attempt {
    const stopped = new AbortController();
    const stop = (): void => stopped.abort();
    let hasEnded = false;
    const outcome = this.#deliver(delivery, control, stopped.signal).finally(() => {
      hasEnded = true;
    });
    return { outcome, hasEnded: () => hasEnded, stop, kill: stop };
  }

  async #deliver(delivery: Delivery, control: WorkerControl, stop: AbortSignal): Promise<Outcome> {
    const id = await this.#ids(delivery);
    if (id === undefined || control.ending.aborted) return { kind: 'skipped' };
    const { url, redact } = this.#target;
    const { jobTimeout, rejectStatus } = this.#options;
    try {
      const response = await this.#send(id, delivery, stop);
      control.pause(this.#overload.record(response, delivery));
      if (response.status === GONE && !rejectStatus.includes(GONE)) control.end(gone(url));
      return outcomeOf(response, this.#target, rejectStatus);
    } catch (error) {
      if (!stop.aborted) control.pause(this.#overload.recordError(codeOf(error), delivery));
      const summary =
        error instanceof TimeoutError
          ? `no response within ${formatDuration(jobTimeout)}`
          : redact(networkErrorText(error));
      return { kind: 'failed', summary, reason: `Request to ${url.origin} failed: ${summary}` };
    }
  }

  /** Repeats a request once if a reused connection was reset, because a server may close an idle connection at any time. */
  async #send(id: string, delivery: Delivery, signal: AbortSignal): Promise<WebhookResponse> {
    const { jobTimeout } = this.#options;
    const deadlineMs = performance.now() + jobTimeout;
    try {
      return await this.#post(id, delivery, { signal, timeoutMs: jobTimeout });
    } catch (error) {
      const { code, request } = error as RequestError;
      const isStale = request?.reusedSocket === true && (code === 'ECONNRESET' || code === 'EPIPE');
      if (!isStale) throw error;
      const timeoutMs = Math.max(1, deadlineMs - performance.now());
      return this.#post(id, delivery, { signal, timeoutMs });
    }
  }

  /** Sends one request. Rejects only if no status arrived, because the status alone decides the outcome. */
  async #post(
    id: string,
    delivery: Delivery,
    { signal, timeoutMs }: { readonly signal: AbortSignal; readonly timeoutMs: number },
  ): Promise<WebhookResponse> {
    const body = toBytes(delivery.body);
    const request = got.stream.post(this.#target.url, {
      body,
      headers: this.#headers(id, delivery, body),
      signal,
      agent: this.#agents,
      request: this.#request,
      timeout: { request: timeoutMs },
      retry: { limit: 0 },
      followRedirect: false,
      throwHttpErrors: false,
      decompress: false,
      enableUnixSockets: false,
    });
    const parts: Buffer[] = [];
    let bytes = 0;
    let isComplete = false;
    try {
      for await (const chunk of request) {
        parts.push(toBytes(chunk));
        bytes += parts.at(-1)?.length ?? 0;
        if (bytes > RESPONSE_BYTES_MAX) break;
      }
      isComplete = bytes <= RESPONSE_BYTES_MAX;
    } catch (error) {
      if (request.response === undefined) throw error;
    } finally {
      request.destroy();
    }
    const { statusCode: status, headers } = request.response as PlainResponse;
    const start = Buffer.concat(parts).subarray(0, RESPONSE_BYTES_MAX);
    return { status, headers, body: start, isComplete };
  }

  /** Builds the headers. The node restricts a content type to printable ASCII, and the key is percent-encoded. */
  #headers(id: string, delivery: Delivery, body: Buffer): Record<string, string | undefined> {
    const timestamp = String(Math.floor(Date.now() / 1000));
    const sign = (secret: Buffer): string =>
      `v1,${createHmac('sha256', secret).update(`${id}.${timestamp}.`).update(body).digest('base64')}`;
    return {
      'user-agent': 'rrmq-forward',
      ...this.#target.headers,
      'content-type': delivery.contentType,
      'webhook-id': id,
      'webhook-timestamp': timestamp,
      'webhook-signature': this.#target.secrets.map(sign).join(' '),
      'rrmq-attempt': String(delivery.attempt),
      'rrmq-key': delivery.key && escape(delivery.key),
    };
  }
}

function createRequest(): RequestFunction | undefined {
  try {
    return createEnvProxyRequest() as RequestFunction | undefined;
  } catch (error) {
    throw usageFailure(reasonOf(error), 'Correct the variable, or unset NODE_USE_ENV_PROXY.');
  }
}

/** Describes a network error on one line. A host with several addresses fails with a code but no message. */
function networkErrorText(error: unknown): string {
  const [line = ''] = reasonOf(error).split('\n');
  return line || ((error as NodeJS.ErrnoException).code ?? 'unknown network error');
}

function gone({ origin }: URL): Failure {
  return new Failure(
    `The endpoint at ${origin} responded with 410 Gone, so forwarding has stopped.`,
    'Check the URL. If the status applies only to single jobs, add 410 to --reject-status.',
  );
}
