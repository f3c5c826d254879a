import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { sum } from '../figures.ts';

/** Lists the files in a directory recursively, skipping any that are deleted during the scan. */
function listFiles(directory: string) {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' }).flatMap((name) => {
    const stats = statSync(join(directory, name), { throwIfNoEntry: false });
    return stats?.isFile() ? [{ name, stats }] : [];
  });
}

/** Matches the queue's store, a snapshot that is being received, and their lock files. */
const STORE_FILE = /^state-.*\.mdb(?:-lock)?$/;

const BLOCK_BYTES = 512;

/** Returns the size of a node's log and store. Store files are sparse, so their allocated size is less than their length. */
export function measureData(directory: string) {
  const files = listFiles(directory);
  const store = files.filter(({ name }) => STORE_FILE.test(name));
  const storeBytes = sum(store.map(({ stats }) => stats.size));
  return {
    logBytes: sum(files.map(({ stats }) => stats.size)) - storeBytes,
    storeBytes,
    storeAllocatedBytes: sum(store.map(({ stats }) => stats.blocks * BLOCK_BYTES)),
  };
}
