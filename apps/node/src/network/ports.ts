import { once } from 'node:events';
import { type Server, createServer } from 'node:net';
import type { Logger } from 'pino';
import { warnOperator } from '../process/logger.ts';
import { ExitCode, NodeFailure, systemErrorCode } from '../process/node-failure.ts';
import { isAnyAddress } from './endpoints.ts';
import { resolver } from './name-resolver.ts';

/**
 * Where a listen address was configured, so that hints can name the right setting. `flags` means the join flags, and
 * `joined` means the address that the node saved when it joined.
 */
export type AddressOrigin = 'config-file' | 'flags' | 'joined' | 'peers' | 'listen';

interface ListenAddress {
  readonly ip: string;
  readonly port: number;
  readonly origin: AddressOrigin;
}

/** Hints to show when the node cannot listen on an address, keyed by where the address was configured and by cause. */
const HINTS: Readonly<
  Record<
    AddressOrigin,
    { readonly taken: string; readonly denied: string; readonly foreign: string }
  >
> = {
  'config-file': {
    taken:
      "Stop the other process. If the cluster has never run, you can instead change this node's port in the config file.",
    denied:
      "Allow this user to bind to the port. If the cluster has never run, you can instead set this node's port to 1024 or higher in the config file.",
    foreign:
      "Check the node index and this node's address in the config file. If the node is behind NAT, add --listen.",
  },
  flags: {
    taken: 'Stop the other process, or choose different ports with --port and --internal-port.',
    denied: 'Set --port and --internal-port to 1024 or higher.',
    foreign: "Set --ip to one of this machine's addresses.",
  },
  peers: {
    taken:
      "Stop the other process. If the cluster has never run, you can instead change this node's ports in --peers or --advertise.",
    denied:
      'Allow this user to bind to the port, or bind to different ports with --listen. A cluster that has never run can instead use ports 1024 or higher.',
    foreign: 'If this node is reached through NAT or a proxy, add --listen 0.0.0.0.',
  },
  listen: {
    taken: 'Stop the other process, or choose different ports with --listen.',
    denied: 'Use ports 1024 or higher in --listen.',
    foreign: "Set --listen to one of this machine's addresses, or to 0.0.0.0 for all interfaces.",
  },
  joined: {
    taken:
      'This node may already be running. Stop the other process or, to add another node, use a different --data-dir and --port.',
    denied:
      'A node keeps the ports it joined with. Allow this user to bind to those ports, or join as a new node with --replaces, a different --data-dir and --port.',
    foreign:
      'A node keeps the address it joined with. Start the node on the machine that has this address, or join as a new node with --replaces, a different --data-dir and --ip.',
  },
};

const NO_IPV6_CODES = new Set(['EAFNOSUPPORT', 'EPROTONOSUPPORT', 'EADDRNOTAVAIL']);

/** A reserved port. A placeholder server keeps other processes from taking the port. */
export class HeldPort {
  readonly port: number;
  /** The placeholder server. The real server takes over its handle, so the port is never free in between. */
  readonly holder: Server;

  constructor(port: number, holder: Server) {
    this.port = port;
    this.holder = holder;
  }

  async release(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.holder.close(() => resolve());
    });
  }
}

/**
 * Checks that a port is free by briefly listening on it. Rejects with a `NodeFailure` if the port is unavailable.
 * Another process can still take the port before the node starts listening.
 */
export async function requireFreePort(address: ListenAddress): Promise<void> {
  const held = await holdPort(address);
  await held.release();
}

/** Reserves a port. Rejects with a `NodeFailure` if the port is unavailable. */
export async function holdPort(address: ListenAddress): Promise<HeldPort> {
  const ip = await resolveListenHost(address.ip).catch((error: unknown) => {
    throw listenFailure(error, address);
  });
  const holder = createServer((socket) => socket.destroy());
  return new Promise((resolve, reject) => {
    holder.once('error', (error) => reject(listenFailure(error, address)));
    holder.listen(address.port, ip, () => resolve(new HeldPort(address.port, holder)));
  });
}

/**
 * Returns the IP address to bind to for a host. `::` accepts both IPv6 and IPv4 connections, and
 * falls back to `0.0.0.0` on a machine without IPv6.
 */
export async function resolveListenHost(host: string): Promise<string> {
  if (host !== '::') return resolver.addressOf(host);
  const probe = createServer((socket) => socket.destroy());
  try {
    await once(probe.listen(0, host), 'listening');
    return host;
  } catch (error) {
    return NO_IPV6_CODES.has(systemErrorCode(error) ?? '') ? '0.0.0.0' : host;
  } finally {
    probe.close();
  }
}

/** Converts a listen error to a `NodeFailure` with a suitable hint. */
export function listenFailure(error: unknown, { ip, port, origin }: ListenAddress): NodeFailure {
  const code = systemErrorCode(error);
  switch (code) {
    case 'EADDRINUSE': {
      const message = `Port ${port} is already in use: another process is listening on ${ip}:${port}.`;
      return new NodeFailure(message, ExitCode.portTaken, HINTS[origin].taken, error);
    }
    case 'EACCES': {
      const message = `The current user does not have permission to listen on port ${port}.`;
      return new NodeFailure(message, ExitCode.portTaken, HINTS[origin].denied, error);
    }
    case 'EADDRNOTAVAIL':
    case 'EAFNOSUPPORT':
    case 'ENOTFOUND':
    case 'EAI_AGAIN': {
      const isDnsFailure = code === 'ENOTFOUND' || code === 'EAI_AGAIN';
      const cause = isDnsFailure
        ? 'the name could not be resolved'
        : 'it is not an address of this machine';
      const message = `Cannot listen on ${ip} because ${cause} (${code}).`;
      return new NodeFailure(message, ExitCode.usage, HINTS[origin].foreign, error);
    }
    default: {
      const message = `Cannot listen on ${ip}:${port}: ${String(error)}.`;
      return new NodeFailure(message, ExitCode.failure, 'Check the address and port.', error);
    }
  }
}

/**
 * Logs a single warning if any of `ips` is a wildcard address. `source` names the file or flag that set the addresses.
 */
export function warnOfAnyAddress(logger: Logger, ips: readonly string[], source: string): void {
  const ip = ips.find(isAnyAddress);
  if (ip === undefined) return;
  const text = `${source} contains the wildcard address ${ip}, which other machines cannot connect to. Use an address at which clients and peers can reach this node.`;
  warnOperator(logger, { event: 'any-address' }, text);
}
