// Debian and Ubuntu map a machine's own name to 127.0.1.1 in /etc/hosts, where no other machine can reach it.
import { BlockList, isIP, isIPv6 } from 'node:net';
import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import { setTimeout } from 'node:timers/promises';
import type { Logger } from 'pino';
import { warnOperator } from '../process/logger.ts';
import { isAnyAddress } from './endpoints.ts';
import { addressesOf } from './own-address.ts';

/** Delay between lookups of peer names that do not resolve yet, such as those of machines that are still booting. */
const RETRY_MS = 1_000;

interface Listener {
  /** The advertised host, which the node is already listening on. */
  readonly host: string;
  /** The hosts of all members, which may include this node. */
  readonly peers: readonly string[];
  /** Opens the node's ports on one more address. Resolves to `false` if the address is unavailable. */
  readonly listenAlso: (ip: string) => Promise<boolean>;
  readonly logger: Logger;
  readonly signal?: AbortSignal;
}

type Interface = Pick<NetworkInterfaceInfo, 'address' | 'cidr'>;

/** The warnings logged so far. A node listens twice: first while it looks for its cluster, and then as a member. */
const warnings = new Set<string>();

/**
 * Makes a node reachable if its own name resolves to a loopback address and a peer's name does not. A node that
 * advertises `localhost` or a loopback IP address stays on loopback. Do not call this function if `--listen` is set.
 */
export async function listenForRemotePeers(listener: Listener): Promise<void> {
  const { host, signal } = listener;
  const [bound] = await addressesOf(host);
  const peers = listener.peers.filter((peer) => peer !== host);
  // Several members that all use one name run on one machine.
  const isOneMachine = peers.length === 0 && listener.peers.length > 1;
  if (bound === undefined || !isLoopback(bound) || isOneMachine) return;
  const isExplicit = isIP(host) !== 0 || /(?:^|\.)localhost\.?$/i.test(host);
  const resolves = `This node's name "${host}" resolves to the loopback address ${bound}`;
  for (;;) {
    const found = await Promise.all(peers.map(addressesOf));
    const remote = found.flat().filter((ip) => !isLoopback(ip) && !isAnyAddress(ip));
    if (signal?.aborted === true) return;
    if (isExplicit) {
      const text = `This node advertises the loopback address ${host}, which the peer at ${remote[0]} cannot reach from another machine. Advertise an address that all peers can reach.`;
      if (remote.length > 0) warn(listener, text);
      return;
    }
    const interfaces = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
    const addresses = addressesFacing(remote, interfaces);
    if (addresses.length > 0) return listenOn(addresses, listener, resolves);
    const text = `${resolves}. The node listens only on loopback until a peer's name resolves to a network address. If the peers run on other machines, check their names or set --listen.`;
    warn(listener, text);
    if (remote.length === 0 && found.every((each) => each.length > 0)) return;
    await setTimeout(RETRY_MS, undefined, { ref: false });
  }
}

/**
 * Returns the machine's addresses that share a subnet with a peer, so that a cluster on a private network is not
 * exposed on a public interface. If every peer is behind a router, any address may be the right one, so all are returned.
 */
export function addressesFacing(
  peers: readonly string[],
  interfaces: readonly Interface[],
): string[] {
  if (peers.length === 0) return [];
  const usable = interfaces.filter(({ address }) => !isLoopback(address) && !isLinkLocal(address));
  const near = usable.filter((each) => peers.some((peer) => isInSubnet(peer, each)));
  return [...new Set((near.length > 0 ? near : usable).map(({ address }) => address))];
}

async function listenOn(ips: string[], listener: Listener, reason: string): Promise<void> {
  const results = await Promise.all(ips.map(listener.listenAlso));
  if (listener.signal?.aborted === true) return;
  const opened = ips.filter((_, index) => results[index]).join(', ');
  const failed = ips.filter((_, index) => !results[index]).join(', ');
  if (opened !== '') {
    const text = `${reason}, so the node also listens on ${opened} for its peers and clients. Set --listen to choose the addresses yourself.`;
    warn(listener, text);
  }
  if (failed !== '') {
    const text = `${reason}, and the node cannot listen on ${failed}. Check whether another process uses the node's ports, or set --listen.`;
    warn(listener, text);
  }
}

function warn({ logger }: Listener, text: string): void {
  if (!warnings.has(text)) warnOperator(logger, { event: 'loopback-name' }, text);
  warnings.add(text);
}

function isInSubnet(ip: string, { address, cidr }: Interface): boolean {
  if (cidr === null) return false;
  const subnet = new BlockList();
  subnet.addSubnet(address, Number(cidr.split('/')[1]), familyOf(address));
  return subnet.check(ip, familyOf(ip));
}

const familyOf = (ip: string): 'ipv4' | 'ipv6' => (isIPv6(ip) ? 'ipv6' : 'ipv4');

const isLoopback = (ip: string): boolean => /^(?:::ffff:)?127\./i.test(ip) || ip === '::1';

/** An IPv6 link-local address needs an interface name, so a host name cannot refer to it. */
const isLinkLocal = (ip: string): boolean => /^fe80:/i.test(ip);
