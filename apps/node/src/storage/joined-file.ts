import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { configurationSchema, nodeAddressSchema } from '@rrmq/contract/internal';
import type { NodeAddress } from '@rrmq/raft';
import { requireSameDirectory } from '@rrmq/raft/internal';
import * as z from 'zod';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import { isMissing, readJsonFile, writeJsonAtomically } from './data-directory.ts';

/**
 * File in the data directory that records a joined node's identity, so that the node can restart without joining again.
 */
const JOINED_FILE = 'joined.json';

/** The fields of the join response that a new member needs. */
export const membershipSchema = z.object({
  id: z.int().min(1),
  clusterId: z.string().regex(/^[0-9a-f]{32}$/),
  clusterEpoch: z.int().min(1),
  configuration: configurationSchema,
});

export type Membership = z.infer<typeof membershipSchema>;

const fileSchema = z.object({
  address: nodeAddressSchema,
  instanceId: z.string().regex(/^[0-9a-f]{32}$/),
  membership: membershipSchema.nullable(),
});

/** The saved state of a node that has joined, or is still waiting for the response to its join request. */
export interface Joined {
  readonly address: NodeAddress;
  /** 32 random hex digits that make the join request idempotent. */
  readonly instanceId: string;
  /** The cluster's response to the join request, or `null` if no response has arrived yet. */
  readonly membership: Membership | null;
}

/** Reads the saved join state. Returns `undefined` if the directory has none. */
export function readJoined(directory: string): Joined | undefined {
  const file = join(directory, JOINED_FILE);
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw error;
  }
  return parseJoined(text, file);
}

/** Returns the address of the node that joined from a directory. Unlike `readJoined`, it ignores an invalid file. */
export function readJoinedAddress(directory: string): NodeAddress | undefined {
  return readJsonFile(join(directory, JOINED_FILE), fileSchema)?.address;
}

/** Saves the join state atomically and durably. */
export async function writeJoined(directory: string, joined: Joined): Promise<void> {
  await writeJsonAtomically(join(directory, JOINED_FILE), joined);
}

/** Deletes the saved join state. */
export function forgetJoined(directory: string): void {
  requireSameDirectory(directory);
  rmSync(join(directory, JOINED_FILE), { force: true });
}

function parseJoined(text: string, file: string): Joined {
  const parsed = fileSchema.safeParse(parseJson(text));
  if (parsed.success) return parsed.data;
  const message = `Cannot parse ${file}. It was modified, or written by an incompatible version.`;
  const hint =
    'Restore the file from a backup, or move the directory aside and replace the node with "rrmq-node --join <url> --replaces <id>".';
  throw new NodeFailure(message, ExitCode.dataDirectory, hint);
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch {
    return undefined;
  }
}
