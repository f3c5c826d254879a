import { get } from 'node:http';
import { get as getTls } from 'node:https';
import { type LookupFunction, isIP } from 'node:net';
import { json } from 'node:stream/consumers';
import type { NodeAddress } from '@rrmq/raft';
import { checkServerIdentity } from '@rrmq/raft/internal';
import { endpointText } from '../network/endpoints.ts';
import { resolver } from '../network/name-resolver.ts';
import type { Secrets } from '../settings/secrets.ts';

/**
 * Timeout for querying a peer. A readiness probe may be waiting for the result, and Kubernetes probes time out after
 * one second by default.
 */
const RESPONSE_MS_MAX = 900;

/**
 * The node to query. `at` selects one IP address of the host name, while the certificate is still verified against the
 * name.
 */
export interface PeerTarget extends Pick<NodeAddress, 'ip' | 'port'> {
  readonly at?: string;
}

interface QueryOptions {
  readonly method?: 'GET' | 'POST';
  readonly timeoutMs?: number;
}

export function urlOf({ ip, port }: PeerTarget, { tls }: Pick<Secrets, 'tls'>): string {
  return `${tls === undefined ? 'http' : 'https'}://${endpointText({ ip, port })}`;
}

/**
 * Sends a request to another node's client port. If the request fails, returns status 0 with the error message as
 * the body.
 */
export async function queryPeer(
  target: PeerTarget,
  path: string,
  secrets: Pick<Secrets, 'tls'> & { readonly adminToken?: string | undefined },
  { method = 'GET', timeoutMs = RESPONSE_MS_MAX }: QueryOptions = {},
): Promise<{ readonly status: number; readonly body: unknown }> {
  const { got } = await import('got');
  const { tls, adminToken } = secrets;
  try {
    const { statusCode, body } = await got(urlOf(target, secrets) + path, {
      method,
      headers: adminToken === undefined ? {} : { authorization: `Bearer ${adminToken}` },
      ...(tls === undefined
        ? {}
        : { https: { certificateAuthority: tls.ca, checkServerIdentity } }),
      // Disable keep-alive, because a pooled connection could go to a different IP address of the same name.
      agent: { http: false, https: false },
      dnsLookup: target.at === undefined ? resolver.lookup : fixedLookup(target.at),
      retry: { limit: 0 },
      timeout: { request: timeoutMs },
      throwHttpErrors: false,
      followRedirect: false,
      responseType: 'json',
    });
    return { status: statusCode, body };
  } catch (error) {
    return { status: 0, body: error instanceof Error ? error.message : String(error) };
  }
}

/** Allows for a standby at a distant site. */
const READINESS_MS_MAX = 3000;

/** Implements `NodeInfo.askReadiness`. Every leader sends this request, so it does without the time that `got` takes to load. */
export function askReadiness(
  { ip, internalPort: port }: NodeAddress,
  tls: Secrets['tls'],
): Promise<unknown> {
  const url = `${urlOf({ ip, port }, { tls })}/readyz?verbose`;
  const options = {
    agent: false,
    lookup: resolver.lookup,
    signal: AbortSignal.timeout(READINESS_MS_MAX),
  };
  return new Promise((resolve, reject) => {
    const request =
      tls === undefined
        ? get(url, options)
        : getTls(url, { ...options, ca: tls.ca, checkServerIdentity });
    request.on('error', reject).on('response', (response) => resolve(json(response)));
  }).catch(() => undefined);
}

const fixedLookup =
  (address: string): LookupFunction =>
  (_, { all = false }, callback) => {
    const family = isIP(address);
    queueMicrotask(() =>
      all ? callback(null, [{ address, family }]) : callback(null, address, family),
    );
  };
