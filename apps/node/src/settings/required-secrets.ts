// Nodes on different machines refuse each other without secrets, so such a node would wait forever.
import { isAnyAddress } from '../network/endpoints.ts';
import { addressesOf, isOfThisMachine } from '../network/own-address.ts';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import type { Secrets } from './secrets.ts';
import { type SecretName, explainSecrets } from './settings.ts';

const DESCRIPTIONS: Readonly<Record<SecretName, string>> = {
  clusterSecret: 'a cluster secret',
  adminToken: 'an admin token',
};

interface PeerHosts {
  readonly hosts: readonly string[];
  /** The host that this node advertises. Behind NAT, it is not an address of this machine. */
  readonly ownHost: string | undefined;
  readonly secrets: Pick<Secrets, SecretName>;
  /** Whether this node makes requests to the hosts that a remote client needs a token for. */
  readonly needsAdminToken: boolean;
}

/**
 * Rejects with a `NodeFailure` if a host is another machine, and this node lacks a secret that it
 * needs there. A name that does not resolve proves nothing, and passes.
 */
export async function requireSecrets(peers: PeerHosts): Promise<void> {
  const needed: SecretName[] = peers.needsAdminToken
    ? ['clusterSecret', 'adminToken']
    : ['clusterSecret'];
  const missing = needed.filter((name) => peers.secrets[name] === undefined);
  if (missing.length === 0) return;
  const remote = await findRemoteHost(peers);
  if (remote === undefined) return;
  const what = missing.map((name) => DESCRIPTIONS[name]).join(' and ');
  const message = `The peer ${remote} is on another machine, so this node needs ${what}.`;
  throw new NodeFailure(message, ExitCode.usage, explainSecrets(missing));
}

async function findRemoteHost({ hosts, ownHost }: PeerHosts): Promise<string | undefined> {
  const others = hosts.filter((host) => host !== ownHost);
  if (others.length === 0) return undefined;
  const [own, found] = await Promise.all([
    ownHost === undefined ? [] : addressesOf(ownHost),
    Promise.all(others.map(addressesOf)),
  ]);
  const local = new Set(own);
  const isLocal = (ip: string): boolean => isOfThisMachine(ip) || isAnyAddress(ip) || local.has(ip);
  const index = found.findIndex((ips) => ips.length > 0 && !ips.some(isLocal));
  return others[index];
}
