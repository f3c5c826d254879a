// Chooses the data directory of a node that is started without `--data-dir`. Each way of starting a node has its own
// default, so a different command would otherwise start an empty cluster next to the node's data.
import { isIP } from 'node:net';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { type NodeAddress, clusterIdOf } from '@rrmq/raft';
import { isSameAddress, membersOf } from '@rrmq/raft/internal';
import {
  type Endpoint,
  endpointText,
  matchesAddress,
  withDefaultPorts,
} from '../network/endpoints.ts';
import { advertised } from '../network/own-address.ts';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import { holdsLog, ifReadable } from './data-directory.ts';
import { type StoredNode, findStoredNodes, lastWrittenAtMs } from './stored-nodes.ts';

/** Default parent of all data directories, relative to the working directory. */
const DATA_ROOT = 'rrmq-data';

/** Length of the cluster ID prefix used as a directory name. The ID is a hash of the address list. */
const FOLDER_NAME_LENGTH = 12;

export interface DirectoryChoice {
  readonly directory: string;
  /** Other directories that contain data for the node's address. */
  readonly unused: readonly string[];
}

/** Returns the default directory of a node that is started with `--join`, which never starts a cluster. */
export function directoryForJoin(workingDirectory: string): DirectoryChoice {
  return { directory: join(workingDirectory, DATA_ROOT, 'joined'), unused: [] };
}

/**
 * Returns the directory of a node that is started with `--peers`. A node that has joined with `--join` keeps its
 * directory, because `--peers` can restart any joined node.
 * @throws {NodeFailure} if the node's data is in a directory that this command cannot use.
 */
export function directoryForPeers(
  workingDirectory: string,
  peers: readonly Endpoint[],
  advertise: Endpoint | undefined,
): DirectoryChoice {
  const directory = join(workingDirectory, DATA_ROOT, 'node');
  const stored = findNewestFirst(workingDirectory);
  const resident = stored.find((node) => node.directory === directory)?.address;
  const candidates = ownCandidates(peers.map(withDefaultPorts), advertise ?? resident);
  const isOwn = (address: NodeAddress): boolean =>
    candidates.some((candidate) => mayBeSameNode(candidate, address));
  const own = stored.filter((node) => node.directory !== directory && isOwn(node.address));
  if (mayHoldLog(directory) && (resident === undefined || isOwn(resident)))
    return keepUnlessOutdated(directory, own);
  const [newest, ...older] = own;
  if (newest === undefined) return { directory, unused: [] };
  const isOnlyNode = older.every(({ address }) => isSameAddress(address, newest.address));
  const isAdvertised = advertise === undefined || matchesAddress(advertise, newest.address);
  if (newest.kind !== 'joined' || !isOnlyNode || !isAdvertised)
    throw dataElsewhere(directory, newest);
  return { directory: newest.directory, unused: older.map((node) => node.directory) };
}

/**
 * Returns the directory of a node that is started with a config file. The path depends on the address list.
 * @throws {NodeFailure} if the node's data is in another directory, or the list has been edited.
 */
export function directoryForConfigFile(
  workingDirectory: string,
  addresses: readonly NodeAddress[],
  index: number,
): DirectoryChoice {
  const folder = clusterIdOf(membersOf(addresses)).slice(0, FOLDER_NAME_LENGTH);
  const directory = join(workingDirectory, DATA_ROOT, folder, `node-${index}`);
  const others = findNewestFirst(workingDirectory).filter((node) => node.directory !== directory);
  const own = others.filter(({ address }) =>
    addresses.some((listed, position) => position === index && mayBeSameNode(listed, address)),
  );
  if (mayHoldLog(directory)) return keepUnlessOutdated(directory, own);
  // The data of any listed node counts for an edited list, because the added nodes could form a majority by themselves.
  const obstacle = [...own, ...others].find((node) =>
    node.kind === 'config-file' && !isDeepStrictEqual(node.first, addresses)
      ? isEditOf(node.first, addresses)
      : own.includes(node),
  );
  if (obstacle !== undefined) throw dataElsewhere(directory, obstacle);
  return { directory, unused: own.map((node) => node.directory) };
}

/** Counts an unreadable directory as used, so that the node reports the error instead of moving on. */
const mayHoldLog = (directory: string): boolean => ifReadable(() => holdsLog(directory)) ?? true;

/** Returns the nodes that have data in the working directory, starting with the one that ran last. */
function findNewestFirst(workingDirectory: string): StoredNode[] {
  return findStoredNodes(join(workingDirectory, DATA_ROOT))
    .map((node) => ({ node, atMs: lastWrittenAtMs(node.directory) }))
    .toSorted((a, b) => b.atMs - a.atMs)
    .map(({ node }) => node);
}

/** Returns the addresses that this node may have. Without `advertise`, any listed address may be this machine's. */
function ownCandidates(peers: NodeAddress[], advertise: Endpoint | undefined): NodeAddress[] {
  if (advertise === undefined) return peers;
  const listed = peers.filter((peer) => matchesAddress(advertise, peer));
  return listed.length > 0 ? listed : peers.slice(0, 1).map((peer) => advertised(advertise, peer));
}

/** Checks whether two addresses on one machine can belong to one node. A host name may stand for any IP address. */
function mayBeSameNode(a: NodeAddress, b: NodeAddress): boolean {
  if (a.port !== b.port) return false;
  return a.ip.toLowerCase() === b.ip.toLowerCase() || (isIP(a.ip) === 0) !== (isIP(b.ip) === 0);
}

/**
 * Checks whether one address list is an edited version of the other. Lists that have little in common describe
 * different clusters, one of which happens to reuse a port.
 */
function isEditOf(before: readonly NodeAddress[], after: readonly NodeAddress[]): boolean {
  const count = (matches: typeof isSameAddress): number =>
    before.filter((old) => after.some((address) => matches(old, address))).length;
  return (
    2 * count(isSameAddress) >= Math.min(before.length, after.length) ||
    2 * count(mayBeSameNode) >= Math.max(before.length, after.length)
  );
}

/** Keeps a directory that has data, unless the node has since joined a cluster from another directory. */
function keepUnlessOutdated(directory: string, own: readonly StoredNode[]): DirectoryChoice {
  const joined = own.find(({ kind }) => kind === 'joined');
  if (joined === undefined || lastWrittenAtMs(joined.directory) <= lastWrittenAtMs(directory))
    return { directory, unused: own.map((node) => node.directory) };
  const message = `Both ${directory} and ${joined.directory} contain data for the node at ${endpointText(joined.address)}. This command would use the first directory, but the node last ran in the second.`;
  const hint = `${howToStart(joined)}\nMove the directory that you no longer need out of ${DATA_ROOT}.`;
  throw new NodeFailure(message, ExitCode.dataDirectory, hint);
}

function dataElsewhere(directory: string, node: StoredNode): NodeFailure {
  const message = `${node.directory} contains the data of the node at ${endpointText(node.address)}, but this command would start an empty node in ${directory}.`;
  const hint = `${howToStart(node)}\nTo start an empty node instead, move that directory out of ${DATA_ROOT}, or pass a new directory to --data-dir.`;
  return new NodeFailure(message, ExitCode.dataDirectory, hint);
}

function howToStart(node: StoredNode): string {
  const dataDir = `--data-dir ${shellWord(node.directory)}`;
  if (node.kind === 'joined') return `To use that data, run: rrmq-node ${dataDir}`;
  if (node.kind === 'config-file-and-data-dir')
    return `To use that data, start the node with its original config file and ${dataDir}`;
  const peers = shellWord(node.first.map(endpointText).join());
  const command = `rrmq-node --peers ${peers} --advertise ${shellWord(endpointText(node.address))} ${dataDir}`;
  return node.kind === 'peers'
    ? `To use that data, run: ${command}`
    : `To use that data, start the node with a config file that has the original address list, or run: ${command}\nEditing or reordering the list does not change the members. Add nodes with --join, and remove them with "rrmq cluster remove".`;
}

export const shellWord = (text: string): string =>
  /^[\w/\\.,:@-]+$/.test(text) ? text : `"${text}"`;
