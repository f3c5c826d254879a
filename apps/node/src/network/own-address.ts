import { networkInterfaces } from 'node:os';
import { setTimeout } from 'node:timers/promises';
import type { NodeAddress } from '@rrmq/raft';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import { type Endpoint, withDefaultPorts, endpointText, matchesAddress } from './endpoints.ts';
import { resolver } from './name-resolver.ts';

/** A lookup that takes longer than this is treated as having no results. */
const LOOKUP_MS_MAX = 3_000;

/** Resolves a name to its addresses. Returns an empty array if the lookup fails or times out. */
export async function addressesOf(name: string): Promise<string[]> {
  const none = setTimeout(LOOKUP_MS_MAX, [], { ref: false });
  return Promise.race([resolver.addressesOf(name).catch(() => []), none]);
}

export function isOfThisMachine(ip: string): boolean {
  const own = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  return ip.startsWith('127.') || own.some(({ address }) => address === ip);
}

/**
 * Returns this node's entry in `list`. If `advertise` is set, the entry must match that address. Otherwise, the entry
 * must resolve to this machine. Returns `undefined` if no entry matches.
 * @throws {NodeFailure} if more than one entry matches.
 */
export async function ownEntry(
  list: readonly NodeAddress[],
  advertise: Endpoint | undefined,
): Promise<NodeAddress | undefined> {
  const isOwn = await Promise.all(
    list.map(async (entry) =>
      advertise === undefined
        ? (await addressesOf(entry.ip)).some(isOfThisMachine)
        : matchesAddress(advertise, entry),
    ),
  );
  const own = list.filter((_, index) => isOwn[index]);
  if (own.length <= 1) return own[0];
  const message = `More than one address matches this node: ${own.map(endpointText).join(', ')}.`;
  throw new NodeFailure(message, ExitCode.usage, 'Choose one with --advertise <host:port>.');
}

/**
 * Completes the advertised address. If `advertise` has no port, the ports of `template` are used, since nodes on
 * separate machines normally use the same ports.
 */
export function advertised(advertise: Endpoint, template: NodeAddress): NodeAddress {
  return advertise.port === undefined
    ? { ...template, ip: advertise.ip }
    : withDefaultPorts(advertise);
}

/** Throws a `NodeFailure` if `advertise` differs from the address that the cluster has for this member. */
export function requireSameAddress(advertise: Endpoint | undefined, known: NodeAddress): void {
  if (advertise === undefined || matchesAddress(advertise, known)) return;
  const message = `The cluster knows this node as ${endpointText(known)}, but --advertise is ${endpointText(advertise)}.`;
  const hint =
    'A member cannot change its address. Advertise the address that the cluster knows. If that address is gone and a majority of the other members are running, run "rrmq-node --join <url> --replaces <id>" with an empty data directory.';
  throw new NodeFailure(message, ExitCode.usage, hint);
}
