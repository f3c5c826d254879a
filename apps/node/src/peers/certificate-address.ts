import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { GroupStatus } from '@rrmq/raft';
import { checkServerIdentity } from '@rrmq/raft/internal';

/**
 * Explains why peers reject this node's certificate, if it does not cover the node's address. The
 * node must check that itself, because a peer closes the connection without giving a reason.
 */
export function describeAddressMismatch(
  { id, members }: GroupStatus,
  pem: string | undefined,
): string | undefined {
  const host = members.find((member) => member.id === id)?.address.ip;
  // A single server needs only the names that its clients use.
  if (pem === undefined || host === undefined || members.length === 1) return undefined;
  const certificate = new X509Certificate(pem);
  if (checkServerIdentity(host, certificate.toLegacyObject()) === undefined) return undefined;
  const entry = `${isIP(host) === 0 ? 'DNS' : 'IP'}:${host}`;
  return (
    `The TLS certificate of this node does not cover its address ${host}, so its peers cannot connect to it. ` +
    `Issue a certificate with ${entry} in its subjectAltName, and overwrite the TLS files, which the node reloads.`
  );
}
