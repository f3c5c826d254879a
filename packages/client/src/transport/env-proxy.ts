import http from 'node:http';
import https from 'node:https';
import { parseNetwork } from '../platform/network.ts';
import { ProxyRouter } from '../platform/proxy-router.ts';
import { checkServerIdentity } from '../platform/server-identity.ts';

/**
 * Returns a replacement for `http.request` that follows the proxy variables, or `undefined` if they are not in use. The
 * types are loose because the SDK's declarations must compile without those of Node.js.
 * @throws {RangeError} if a proxy variable is invalid.
 */
export function createEnvProxyRequest(): ((url: URL, options: object) => unknown) | undefined {
  const network = parseNetwork({});
  if (network.proxies === undefined) return undefined;
  const router = new ProxyRouter(network, { keepAlive: true });
  // The global agents of recent Node.js versions would apply their own, narrower reading of `NO_PROXY`.
  const pooling = { keepAlive: true, timeout: 5000 };
  const plain = new http.Agent(pooling);
  const secure = new https.Agent({ ...pooling, checkServerIdentity });
  return (url, options) =>
    router.request(url, options) ??
    (url.protocol === 'https:'
      ? https.request(url, { ...options, agent: secure })
      : http.request(url, { ...options, agent: plain }));
}
