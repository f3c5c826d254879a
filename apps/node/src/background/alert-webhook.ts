import { once } from 'node:events';
import { readRetryAfterMs } from '@rrmq/contract/internal';
import type { HttpServerOptions } from '@rrmq/http-server';
import { checkServerIdentity } from '@rrmq/raft/internal';
import type { PlainResponse } from 'got';
import { resolver } from '../network/name-resolver.ts';

/** A test notice must fail before its client gives up on the request. */
const TIMEOUT_MS = 5000;

/**
 * Returns the function that posts notices to `url`. The URL is a secret, so a failure is described
 * only by its status or code. An error's message or a response's body could repeat the URL.
 */
export function createAlertWebhook(
  given: string | undefined,
  format?: string,
): HttpServerOptions['postNotice'] {
  if (given === undefined) return undefined;
  const url = new URL(given);
  // Without this parameter, Discord responds before it has saved the message.
  if (format === 'discord') url.searchParams.set('wait', 'true');
  return async (notice, signal) => {
    try {
      const { statusCode: status, headers } = await post(url, notice, signal);
      if (status >= 200 && status < 300) return undefined;
      const retryAfterMs = readRetryAfterMs(headers, Date.now());
      return { error: `The webhook responded with status ${status}.`, retryAfterMs };
    } catch (error) {
      const { code = 'an unknown error' } = error as NodeJS.ErrnoException;
      return {
        error:
          code === 'ETIMEDOUT'
            ? `The webhook did not respond within ${TIMEOUT_MS / 1000} seconds.`
            : `The request to the webhook failed with ${code}.`,
      };
    }
  };
}

/** Resolves to the response, without reading its body. */
async function post(url: URL, json: object, signal: AbortSignal): Promise<PlainResponse> {
  const { got } = await import('got');
  const request = got.stream.post(url, {
    json,
    signal,
    headers: { 'user-agent': 'rrmq-node' },
    // Notices are rare, so an idle connection would only go stale.
    agent: { http: false, https: false },
    // A lookup in this process could occupy the threads that sync the log.
    dnsLookup: resolver.lookupUncached,
    https: { checkServerIdentity },
    timeout: { request: TIMEOUT_MS },
    followRedirect: false,
    throwHttpErrors: false,
    decompress: false,
  });
  // The status decides the outcome, so a later error must not crash the node.
  request.on('error', () => undefined);
  try {
    const [response] = (await once(request, 'response')) as [PlainResponse];
    return response;
  } finally {
    request.destroy();
  }
}
