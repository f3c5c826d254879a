import { statSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { LogCorrupt, type LoggedCommands, NotInLog } from '@rrmq/raft';
import { decodeMeta } from '../state/persistence/meta-record.ts';
import { META_KEY } from '../store/keys.ts';
import { LogReadCache } from '../store/log-read-cache.ts';
import { checkStoreFile } from '../store/node-file-check.ts';
import { StoreFileReader } from '../store/node-file-reader.ts';
import { PagedReader } from '../store/paged-reader.ts';
import { readWithJournal } from '../store/row-journal.ts';
import { StoreCorrupt } from '../store/store-map.ts';
import { EMPTY_REPORT, type StoreReport, walkStore } from './store-walk.ts';

const turn = async (): Promise<void> => setImmediate();

/**
 * Verifies the store of a generation without changing any file. No other process may write the
 * store. Returns a report that includes any corruption found, or `undefined` if the store file does
 * not exist.
 */
export async function verifyStore(
  directory: string,
  generation: number,
  log?: LoggedCommands,
): Promise<StoreReport | undefined> {
  const file = join(directory, `state-${generation}.mdb`);
  if (statSync(file, { throwIfNoEntry: false }) === undefined) return undefined;
  let reader: StoreFileReader | undefined;
  let report = EMPTY_REPORT;
  try {
    reader = new StoreFileReader(file);
    const meta = reader.get(META_KEY);
    // The caller compares the index with the log, even if the log has lost bodies of this store.
    if (meta !== undefined) report = { ...report, index: decodeMeta(meta).index };
    reader.checkSize();
    // The walk reads the log in order, so the cache only needs the latest command.
    report = await walkStore(
      new PagedReader(readWithJournal(reader), log && new LogReadCache(log, 0)),
      turn,
    );
    if (report.problem !== undefined) return report;
    await checkStoreFile({ file: () => file, pause: turn });
    reader.checkAllocation();
    return report;
  } catch (error) {
    const isDamage = [StoreCorrupt, LogCorrupt, NotInLog].some((kind) => error instanceof kind);
    if (!isDamage || !(error instanceof Error)) throw error;
    const context = error instanceof StoreCorrupt ? '' : 'a message body is unreadable. ';
    return { ...report, problem: context + error.message };
  } finally {
    reader?.close();
  }
}
