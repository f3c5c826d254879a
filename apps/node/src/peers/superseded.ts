// Handles a data directory that belongs to a second cluster, which gave way to an older cluster at the same addresses.
import { join } from 'node:path';
import { nodeAddressSchema } from '@rrmq/contract/internal';
import { SUPERSEDED_FILE } from '@rrmq/raft/internal';
import * as z from 'zod';
import { readJsonFile, writeJsonAtomically } from '../storage/data-directory.ts';

/**
 * File that names the older cluster after the marker has been moved aside with the data. Without it, a node whose
 * `--peers` lists only itself would have no member to join, and would found another cluster.
 */
const REJOIN_FILE = 'rejoin.json';

const olderClusterSchema = z.object({
  founding: z.object({ id: z.string(), atMs: z.number() }).optional(),
  seenAt: z.object({ ip: z.string(), port: z.number() }),
  members: z.array(nodeAddressSchema),
});

type OlderCluster = z.infer<typeof olderClusterSchema>;

const markerSchema = z.object({ older: olderClusterSchema });

/** Returns the cluster that superseded the data in the directory, or `undefined` if there is no valid marker. */
export const readSuperseded = (directory: string): OlderCluster | undefined =>
  readJsonFile(join(directory, SUPERSEDED_FILE), markerSchema)?.older;

/** Returns the only cluster that a node may join after it has been superseded. */
export const readRejoin = (directory: string): OlderCluster | undefined =>
  readJsonFile(join(directory, REJOIN_FILE), olderClusterSchema);

export const writeRejoin = (directory: string, older: OlderCluster): Promise<void> =>
  writeJsonAtomically(join(directory, REJOIN_FILE), older);
