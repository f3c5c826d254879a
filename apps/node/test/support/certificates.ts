import { isIPv6 } from 'node:net';
import { generate } from 'selfsigned';

export const DAY_MS = 86_400_000;

export interface Issued {
  readonly key: string;
  readonly cert: string;
}

/**
 * Issues a certificate that can also act as a CA. It covers `name` if that is an IPv6 address, and
 * otherwise 127.0.0.1. Its validity is given in days from now. Without `ca`, it is self-signed.
 */
export async function issue(
  name: string,
  fromDays: number,
  toDays: number,
  ca?: Issued,
): Promise<Issued> {
  const { private: key, cert } = await generate([{ name: 'commonName', value: name }], {
    algorithm: 'sha256',
    keyType: 'ec',
    notBeforeDate: new Date(Date.now() + fromDays * DAY_MS),
    notAfterDate: new Date(Date.now() + toDays * DAY_MS),
    extensions: [
      { name: 'basicConstraints', cA: true },
      { name: 'subjectAltName', altNames: [{ type: 7, ip: isIPv6(name) ? name : '127.0.0.1' }] },
    ],
    ...(ca && { ca }),
  });
  return { key, cert };
}
