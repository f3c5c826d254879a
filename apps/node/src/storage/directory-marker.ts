import { existsSync } from 'node:fs';
import { join } from 'node:path';
import {
  type JoiningNode,
  type NewNode,
  type NodeAddress,
  NodeDisk,
  NodeRandom,
  moveSoleMember,
} from '@rrmq/raft';
import { holdsLog } from './data-directory.ts';

/**
 * Marks a data directory that `startEmbedded` created. Such a node has no fixed address while it is the only member. For
 * any other directory, a different address means that the operator has picked the wrong directory.
 */
export const MARKER_FILE = 'embedded.json';

/** Returns whether `startEmbedded` created the directory. */
export const isEmbedded = (directory: string): boolean => existsSync(join(directory, MARKER_FILE));

interface StartingNode {
  readonly directory: string;
  readonly address: NodeAddress;
  readonly create: NewNode | JoiningNode;
}

/** Stores the node's current address if a single-node cluster is starting from an embedded queue's directory. */
export async function updateEmbeddedAddress(node: StartingNode): Promise<void> {
  const { directory, address, create } = node;
  const isAlone = 'members' in create && create.members.length === 1 && create.storedWins;
  if (!isAlone || !isEmbedded(directory) || !holdsLog(directory)) return;
  await moveSoleMember({ disk: new NodeDisk(), random: new NodeRandom(), directory }, address);
}
