import * as fs from 'node:fs/promises';
import { setImmediate } from 'node:timers/promises';
import { LogCorrupt, type LoggedCommands, NotInLog } from '@rrmq/raft';
import { EMPTY_REPORT, type StoreReport, walkStore } from '../verify/store-walk.ts';
import { openLmdb } from './node-lmdb-file.ts';
import { LmdbStore } from './node-lmdb-store.ts';
import { stateFile } from './node-store-host.ts';
import { PagedStore } from './paged-store.ts';
import { StoreCorrupt } from './store-map.ts';

/**
 * Reads all of the store of a generation, which nobody may have open, and changes no record. `undefined` when there is
 * no such file. What is wrong comes in the report.
 */
export async function verifyStore(
  directory: string,
  generation: number,
  log?: LoggedCommands,
): Promise<StoreReport | undefined> {
  const file = stateFile(directory, generation);
  try {
    await fs.access(file);
  } catch {
    return undefined;
  }
  let store: PagedStore | undefined;
  try {
    store = new PagedStore(new LmdbStore(file, await openLmdb(file, { readOnly: true })), {
      log,
      rest: async () => undefined,
      turn: async () => setImmediate(),
    });
    return await walkStore(store, async () => setImmediate());
  } catch (error) {
    const isDamage = [StoreCorrupt, LogCorrupt, NotInLog].some((kind) => error instanceof kind);
    if (!isDamage || !(error instanceof Error)) throw error;
    return { ...EMPTY_REPORT, problem: error.message };
  } finally {
    await store?.close();
  }
}
