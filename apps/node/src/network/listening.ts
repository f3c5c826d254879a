import type { HttpPort, HttpServer } from '@rrmq/http-server';
import type { Member, NodeAddress } from '@rrmq/raft';
import type { Logger } from 'pino';
import { type Endpoint, isAnyAddress } from './endpoints.ts';
import { listenForRemotePeers } from './loopback-name.ts';
import {
  type AddressOrigin,
  type HeldPort,
  listenFailure,
  requireFreePort,
  resolveListenHost,
} from './ports.ts';

export interface ListenPlan {
  /** Addresses to bind to. Never empty. */
  readonly addresses: readonly NodeAddress[];
  readonly origin: AddressOrigin;
  /** Ports on the first address that this process has already reserved. All other ports must be free. */
  readonly held: readonly HeldPort[];
  /** The `--peers` setting, which can name nodes that are not members yet. */
  readonly peers?: readonly Endpoint[] | undefined;
}

const LOCAL = '127.0.0.1';

/** Rejects with a `NodeFailure` if any port that is not already reserved is unavailable. */
export async function requireFreePorts({ addresses, origin, held }: ListenPlan): Promise<void> {
  for (const [index, { ip, port: external, internalPort }] of addresses.entries()) {
    for (const port of new Set([external, internalPort])) {
      const isHeld = index === 0 && holderOf(held, port) !== undefined;
      if (!isHeld) await requireFreePort({ ip, port, origin });
    }
  }
}

/** Opens the peer ports before the client ports, so any node that clients can reach is also reachable by its peers. */
export async function listen(
  http: HttpServer,
  plan: ListenPlan,
  members: readonly Member[],
  logger: Logger,
): Promise<void> {
  const [first] = plan.addresses;
  if (first === undefined) throw new RangeError('a listen plan must have at least one address');
  if (first.internalPort !== first.port) await open(http.internal, plan, 'internalPort');
  await open(http.external, plan, 'port');
  if (plan.origin !== 'listen') {
    const listenAlso = async (ip: string): Promise<boolean> =>
      (first.internalPort === first.port ||
        (await http.internal.listenAlso(first.internalPort, ip))) &&
      http.external.listenAlso(first.port, ip);
    const others = plan.peers?.filter(({ ip }) => ip !== first.ip) ?? [];
    const peers = [...members.map(({ address }) => address), ...others].map(({ ip }) => ip);
    void listenForRemotePeers({ host: first.ip, peers, listenAlso, logger });
  }
  // Also listen on 127.0.0.1 for operators, health checks and tunnels, unless this node, another member or another
  // process already uses that address.
  const isServed = [...plan.addresses, ...members.map(({ address }) => address)].some(
    ({ ip }) => ip === LOCAL || ip === 'localhost' || isAnyAddress(ip),
  );
  if (!isServed) await http.external.listenAlso(first.port, LOCAL);
}

/** Binds the port on each of the plan's addresses. */
async function open(
  httpPort: HttpPort,
  { addresses, origin, held }: ListenPlan,
  which: 'port' | 'internalPort',
): Promise<void> {
  for (const [index, { ip, [which]: port }] of addresses.entries()) {
    try {
      const host = await resolveListenHost(ip);
      if (index === 0) await httpPort.listen(port, host, holderOf(held, port));
      else if (!(await httpPort.listenAlso(port, host)))
        throw new Error('the address is unavailable');
    } catch (error) {
      throw listenFailure(error, { ip, port, origin });
    }
  }
}

const holderOf = (held: readonly HeldPort[], port: number) =>
  held.find((each) => each.port === port)?.holder;
