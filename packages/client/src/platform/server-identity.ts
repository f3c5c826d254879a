import { X509Certificate } from 'node:crypto';
import { isIPv6 } from 'node:net';
import tls from 'node:tls';

/**
 * Works like `tls.checkServerIdentity`, which in Node.js 24.19 takes an IPv6 address for a host name
 * and rejects a correct certificate. To keep connections alive, pass this function to the agent.
 * Node.js does not reuse the connection of a request that has its own check.
 *
 * The type of `cert` is loose because the SDK's declarations must compile without those of Node.js.
 */
export function checkServerIdentity(host: string, cert: { raw: Uint8Array }): Error | undefined {
  const error: NodeJS.ErrnoException | undefined = tls.checkServerIdentity(
    host,
    cert as tls.PeerCertificate,
  );
  if (error?.code !== 'ERR_TLS_CERT_ALTNAME_INVALID' || !isIPv6(host)) return error;
  return new X509Certificate(cert.raw).checkIP(host) === undefined ? error : undefined;
}
