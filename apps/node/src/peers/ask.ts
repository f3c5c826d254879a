import { type LookupFunction, isIP } from 'node:net';
import type { NodeAddress } from '@rrmq/raft';
import { endpointText } from '../endpoints.ts';
import { names } from '../names.ts';
import type { Secrets } from '../secrets.ts';

/** A readiness probe waits for this, and has a second unless it is given more. */
const ANSWER_MS_MAX = 900;

/** Whom to ask. With `at`, that one of the addresses of the name: a certificate is still checked for the name. */
export interface Asked extends Pick<NodeAddress, 'ip' | 'port'> {
  readonly at?: string;
}

export function urlOf({ ip, port }: Asked, { tls }: Pick<Secrets, 'tls'>): string {
  return `${tls === undefined ? 'http' : 'https'}://${endpointText({ ip, port })}`;
}

/** What another node answers on its port for clients; status 0 and the reason when it does not. */
export async function ask(
  asked: Asked,
  path: string,
  secrets: Pick<Secrets, 'tls'> & { readonly adminToken?: string | undefined },
): Promise<{ readonly status: number; readonly body: unknown }> {
  const { got } = await import('got');
  const { tls, adminToken } = secrets;
  try {
    const { statusCode, body } = await got(urlOf(asked, secrets) + path, {
      headers: adminToken === undefined ? {} : { authorization: `Bearer ${adminToken}` },
      ...(tls === undefined ? {} : { https: { certificateAuthority: tls.ca } }),
      // A connection that is kept would answer for another address of the name.
      agent: { http: false, https: false },
      dnsLookup: asked.at === undefined ? names.lookup : always(asked.at),
      retry: { limit: 0 },
      timeout: { request: ANSWER_MS_MAX },
      throwHttpErrors: false,
      followRedirect: false,
      responseType: 'json',
    });
    return { status: statusCode, body };
  } catch (error) {
    return { status: 0, body: error instanceof Error ? error.message : String(error) };
  }
}

const always =
  (address: string): LookupFunction =>
  (_, { all = false }, back) => {
    const family = isIP(address);
    queueMicrotask(() => (all ? back(null, [{ address, family }]) : back(null, address, family)));
  };
