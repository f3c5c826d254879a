import { X509Certificate } from 'node:crypto';
import { isIPv6 } from 'node:net';
import tls from 'node:tls';
import { codeOf } from '../log/errors.ts';

/**
 * Works like `tls.checkServerIdentity`, which in Node.js 24.19 takes an IPv6 address for a host name
 * and rejects a correct certificate. To keep connections alive, pass this function to the agent.
 * Node.js does not reuse the connection of a request that has its own check.
 */
export function checkServerIdentity(host: string, cert: tls.PeerCertificate): Error | undefined {
  const error = tls.checkServerIdentity(host, cert);
  if (codeOf(error) !== 'ERR_TLS_CERT_ALTNAME_INVALID' || !isIPv6(host)) return error;
  const withoutZone = host.replace(/%.*/, '');
  return new X509Certificate(cert.raw).checkIP(withoutZone) === undefined ? error : undefined;
}
