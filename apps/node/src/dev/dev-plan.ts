import { join, relative } from 'node:path';
import type { NodeAddress } from '@rrmq/raft';
import { requireFreePort } from '../network/ports.ts';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import { SMALL_BUDGET_BYTES } from '../settings/memory-budget.ts';
import { findSetting } from '../settings/settings.ts';
import { type DevVariables, classifyVariables } from './dev-variables.ts';

/**
 * Maximum size of a local cluster. More nodes are not useful on one machine. The count must also stay below
 * `INTERNAL_PORT_OFFSET` so that client and peer ports don't overlap.
 */
const NODES_MAX = 19;
const INTERNAL_PORT_OFFSET = 100;
const LOOPBACK = '127.0.0.1';

/** The unparsed flags of `rrmq-node dev`. */
export interface DevFlags {
  readonly nodes: string;
  readonly basePort: string;
  readonly dataDir: string;
  readonly memoryBytes?: string;
}

/** The addresses and directories of a local cluster. */
export interface DevPlan {
  readonly addresses: readonly NodeAddress[];
  /** The value of `--data-dir`, which may also contain the user's own files. */
  readonly dataDir: string;
  /**
   * This cluster's subdirectory of `dataDir`. Each combination of node count and base port has its own subdirectory.
   */
  readonly folder: string;
  /** The memory budget of each node. */
  readonly memoryBytes: number;
  readonly variables: DevVariables;
}

/**
 * Builds the cluster plan from the flags.
 * @throws {NodeFailure} if a flag is invalid.
 */
export function planDevCluster(flags: DevFlags): DevPlan {
  const count = parseInteger('--nodes', flags.nodes, { min: 1, max: NODES_MAX });
  const maxPort = 65_535 - INTERNAL_PORT_OFFSET - NODES_MAX;
  const basePort = parseInteger('--base-port', flags.basePort, { min: 1, max: maxPort });
  const folder = join(flags.dataDir, `${count}-nodes-from-${basePort}`);
  const sources = { environment: process.env, file: {}, filePath: 'no file', isTerminal: false };
  const memoryBytes =
    findSetting('memoryBytes', { ...sources, flags: { ...flags } }) ?? SMALL_BUDGET_BYTES;
  const hasMemoryFlag = flags.memoryBytes !== undefined;
  const addresses = addressesFrom(basePort, count);
  const listen = findSetting('listen', { ...sources, flags: {} });
  const variables = classifyVariables(process.env, { addresses, listen, hasMemoryFlag });
  return { addresses, dataDir: flags.dataDir, folder, memoryBytes, variables };
}

/** Returns the addresses of `count` local nodes on consecutive ports, starting at `basePort`. */
function addressesFrom(basePort: number, count: number): NodeAddress[] {
  return Array.from({ length: count }, (_, index) => ({
    ip: LOOPBACK,
    port: basePort + index,
    internalPort: basePort + INTERNAL_PORT_OFFSET + index,
  }));
}

/** Returns the contents of the config file for the cluster's nodes. */
export function configText({ addresses }: DevPlan): string {
  const listed = addresses.map(({ ip, port, internalPort }) => ({
    ip,
    port,
    internal_port: internalPort,
  }));
  return `${JSON.stringify({ addresses: listed }, undefined, 2)}\n`;
}

/** Makes `path` relative to the working directory. A path outside that directory is returned unchanged. */
export function shortPath(path: string): string {
  const short = relative(process.cwd(), path);
  return short === '' || short.startsWith('..') ? path : short;
}

function parseInteger(flag: string, text: string, range: { min: number; max: number }): number {
  const value = /^\d{1,6}$/.test(text) ? Number(text) : -1;
  if (value >= range.min && value <= range.max) return value;
  const message = `Invalid value ${JSON.stringify(text)} for ${flag}: expected an integer from ${range.min} to ${range.max}.`;
  throw new NodeFailure(message, ExitCode.usage, 'Run "rrmq-node dev --help" for usage.');
}

/**
 * Base ports to suggest when the requested ports are in use: 7001, 7201 and so on, all below the ephemeral port range.
 */
const BASE_PORTS = Array.from({ length: 100 }, (_, index) => 7_001 + 200 * index);

/** Checks all ports before any process starts, so that a conflict leaves nothing to clean up. */
export async function requireFreePorts({ addresses }: DevPlan): Promise<void> {
  try {
    for (const address of addresses) await requireFree(address);
  } catch (error) {
    if (!isTaken(error)) throw error;
    const hint = `A cluster may already be running. Stop that cluster, or use different ports${await example(addresses.length)}.`;
    throw new NodeFailure(error.message, error.exitCode, hint, error);
  }
}

async function example(count: number): Promise<string> {
  const base = await freeBasePort(async (port) => isFree(addressesFrom(port, count)));
  if (base === undefined) return ' with --base-port';
  return `, for example: rrmq-node dev --base-port ${base} (or npm start -- --base-port ${base})`;
}

/** Returns the first candidate base port that passes the given check, or `undefined` if none does. */
export async function freeBasePort(
  isAvailable: (basePort: number) => Promise<boolean>,
): Promise<number | undefined> {
  for (const port of BASE_PORTS) {
    if (await isAvailable(port)) return port;
  }
  return undefined;
}

async function isFree(addresses: readonly NodeAddress[]): Promise<boolean> {
  try {
    for (const address of addresses) await requireFree(address);
    return true;
  } catch {
    return false;
  }
}

async function requireFree({ ip, port, internalPort }: NodeAddress): Promise<void> {
  for (const each of [port, internalPort]) {
    await requireFreePort({ ip, port: each, origin: 'config-file' });
  }
}

const isTaken = (error: unknown): error is NodeFailure =>
  error instanceof NodeFailure && error.exitCode === ExitCode.portTaken;
