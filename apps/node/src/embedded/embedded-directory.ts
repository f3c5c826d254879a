import { join } from 'node:path';
import { holdsLog, writeJsonAtomically } from '../storage/data-directory.ts';
import { MARKER_FILE, isEmbedded } from '../storage/directory-marker.ts';
import { EmbeddedError } from './protocol.ts';

/** Marks a new data directory as belonging to an embedded queue. Rejects if `rrmq-node` created the directory. */
export async function claimDirectory(directory: string): Promise<void> {
  if (isEmbedded(directory)) return;
  if (holdsLog(directory)) {
    const message = `Data directory ${directory} was created by rrmq-node. Start it with rrmq-node, or use a different dataDir.`;
    throw new EmbeddedError({ code: 'data-directory', message });
  }
  await writeJsonAtomically(join(directory, MARKER_FILE), { createdBy: 'startEmbedded' });
}
