import { connect } from 'node:net';
import type { NodeAddress } from '@rrmq/raft';
import {
  type Endpoint,
  INTERNAL_PORT_OFFSET,
  DEFAULT_PORT,
  listenAddresses,
} from '../network/endpoints.ts';
import { resolver } from '../network/name-resolver.ts';
import { type AddressOrigin, type HeldPort, holdPort } from '../network/ports.ts';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import { flagName } from '../settings/settings.ts';

/** Without `--port`, a joining node searches upward from this port for a free pair of client and peer ports. */
const FIRST_PORT = DEFAULT_PORT;
const PORTS_TRIED = 1_000;

const REACH_MS_MAX = 5_000;

/** The address given on the command line. Missing parts are chosen automatically. */
export interface WantedAddress {
  readonly ip: string | undefined;
  readonly port: number | undefined;
  readonly internalPort: number | undefined;
  /** Addresses to bind to, if they differ from the advertised address. */
  readonly listen?: readonly Endpoint[] | undefined;
}

/** An address whose ports this process has reserved. */
export interface HeldAddress {
  readonly address: NodeAddress;
  readonly ports: readonly HeldPort[];
}

/**
 * Chooses an address for a node that is joining the cluster at `url`. The IP address defaults to the local address of
 * the connection to the cluster, so that peers can reach the node. The ports default to the first free ports above
 * `after`. The chosen ports are reserved so that nodes joining at the same time do not conflict.
 */
export async function chooseAddress(
  wanted: WantedAddress,
  url: URL,
  after = FIRST_PORT - 1,
): Promise<HeldAddress> {
  const ip = wanted.ip ?? (await localAddressTowards(url));
  if (wanted.port === undefined) return chooseFreePorts(ip, wanted, after);
  const internalPort = wanted.internalPort ?? wanted.port + INTERNAL_PORT_OFFSET;
  return holdAddress({ ip, port: wanted.port, internalPort }, 'flags', wanted.listen);
}

/** Reserves the client and peer ports of an address. Rejects with a `NodeFailure` if either is unavailable. */
export async function holdAddress(
  address: NodeAddress,
  given: AddressOrigin,
  listen?: readonly Endpoint[],
): Promise<HeldAddress> {
  const [{ ip, port, internalPort } = address] = listenAddresses(address, listen);
  const origin = listen === undefined ? given : 'listen';
  const ports: HeldPort[] = [];
  try {
    for (const each of new Set([port, internalPort])) {
      ports.push(await holdPort({ ip, port: each, origin }));
    }
    return { address, ports };
  } catch (error) {
    await releaseAddress({ ports });
    throw error;
  }
}

export async function releaseAddress({ ports }: Pick<HeldAddress, 'ports'>): Promise<void> {
  for (const port of ports) await port.release();
}

async function chooseFreePorts(
  ip: string,
  { internalPort: internal, listen }: WantedAddress,
  after: number,
): Promise<HeldAddress> {
  for (let port = after + 1; port < FIRST_PORT + PORTS_TRIED; port += 1) {
    const internalPort = internal ?? port + INTERNAL_PORT_OFFSET;
    if (port === internalPort) continue;
    const held = await holdAddress({ ip, port, internalPort }, 'flags', listen).catch(
      undefinedWhenTaken,
    );
    if (held !== undefined) return held;
  }
  const message = `No port between ${FIRST_PORT} and ${FIRST_PORT + PORTS_TRIED - 1} is free on ${ip}.`;
  throw new NodeFailure(message, ExitCode.portTaken, 'Choose a port with --port.');
}

function undefinedWhenTaken(error: unknown): undefined {
  if (error instanceof NodeFailure && error.exitCode === ExitCode.portTaken) return undefined;
  throw error;
}

/** Connects to the cluster and returns the local address of that connection. */
function localAddressTowards(url: URL): Promise<string> {
  const port = Number(url.port) || (url.protocol === 'https:' ? 443 : 80);
  return new Promise((resolve, reject) => {
    const socket = connect({
      host: hostOf(url),
      port,
      timeout: REACH_MS_MAX,
      lookup: resolver.lookup,
    });
    const fail = (why: string): void => {
      socket.destroy();
      const message = `Cannot reach the cluster at ${url.origin}: ${why}.`;
      reject(
        new NodeFailure(message, ExitCode.notJoined, 'Set --join to the URL of a running node.'),
      );
    };
    socket.once('connect', () => {
      const { localAddress } = socket;
      socket.destroy();
      if (localAddress === undefined) fail('the connection closed immediately');
      else resolve(localAddress.replace(/^::ffff:/, ''));
    });
    socket.once('timeout', () => fail(`the connection timed out after ${REACH_MS_MAX} ms`));
    socket.once('error', (error) => fail(error.message));
  });
}

export const hostOf = ({ hostname }: URL): string => hostname.replace(/^\[(.*)\]$/, '$1');

/** The unparsed command-line arguments. */
interface CommandLine {
  readonly config: string | undefined;
  readonly flags: Readonly<Record<string, string | undefined>>;
}

/** The parsed flags of a node started without a config file. */
interface JoinFlags {
  readonly url: string | undefined;
  readonly wanted: WantedAddress;
  readonly as: 'voter' | 'learner';
  /** ID of the member that this node replaces. */
  readonly replaces: number | undefined;
  /** The join flags that were passed on the command line. */
  readonly typed: readonly string[];
}

/** Flags that only apply when joining a cluster. */
const JOIN_FLAGS = ['join', 'ip', 'port', 'internalPort', 'as', 'replaces'] as const;

/** Member IDs are assigned sequentially from 1, so no real ID has more digits than this. */
const ID_DIGITS_MAX = 15;

/**
 * Parses the join flags, or returns `undefined` if a config file was given.
 * @throws {NodeFailure} if a flag is invalid or is combined with a config file.
 */
export function parseJoinFlags({ config, flags }: CommandLine): JoinFlags | undefined {
  const { join: url, ip, port, internalPort, as, replaces } = flags;
  const typed = JOIN_FLAGS.filter((name) => flags[name] !== undefined).map(flagName);
  if (config !== undefined) {
    if (url !== undefined) {
      throw usageError('A config file cannot be combined with --join.');
    }
    if (typed.length > 0) {
      const verb = typed.length === 1 ? 'is' : 'are';
      throw usageError(
        `${typed.join(', ')} ${verb} only valid when joining a cluster, not with a config file.`,
      );
    }
    return undefined;
  }
  const wanted = {
    ip,
    port: parsePort('--port', port),
    internalPort: parsePort('--internal-port', internalPort),
  };
  return {
    url,
    wanted,
    as: as === 'learner' ? 'learner' : 'voter',
    replaces: parseId('--replaces', replaces),
    typed,
  };
}

/**
 * Completes the address flags with `--advertise`, which applies unless `--ip` is set.
 * @throws {NodeFailure} if both name a port and the ports differ.
 */
export function withAdvertised(
  wanted: WantedAddress,
  advertise: Endpoint | undefined,
): WantedAddress {
  if (wanted.ip !== undefined || advertise === undefined) return wanted;
  const choose = (name: 'port' | 'internalPort'): number | undefined => {
    const [own, advertised] = [wanted[name], advertise[name]];
    if (own === undefined || (advertised ?? own) === own) return own ?? advertised;
    throw usageError(
      `${flagName(name)} is ${own}, but --advertise has the port ${advertised}. Set the port only once.`,
    );
  };
  return { ip: advertise.ip, port: choose('port'), internalPort: choose('internalPort') };
}

function parsePort(flag: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const port = /^\d{1,5}$/.test(text) ? Number(text) : 0;
  if (port >= 1 && port <= 65_535) return port;
  throw usageError(
    `Invalid value ${JSON.stringify(text)} for ${flag}: expected a port from 1 to 65535.`,
  );
}

function parseId(flag: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (/^[1-9]\d*$/.test(text) && text.length <= ID_DIGITS_MAX) return Number(text);
  throw usageError(`Invalid value ${JSON.stringify(text)} for ${flag}: expected a member ID.`);
}

function usageError(message: string): NodeFailure {
  return new NodeFailure(message, ExitCode.usage, 'Run "rrmq-node --help" for usage.');
}
