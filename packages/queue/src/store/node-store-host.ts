import * as fs from 'node:fs/promises';
import * as path from 'node:path';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { LogCorrupt, type LoggedCommands, NodeDisk, NotInLog } from '@rrmq/raft';
import { EMPTY_REPORT, type StoreReport, walkStore } from '../verify/store-walk.ts';
import { LmdbStore, openLmdb } from './node-lmdb-store.ts';
import { PagedStore } from './paged-store.ts';
import { StoreCorrupt } from './store-map.ts';
import type { ReceivingStore, Store, StoreHost } from './store.ts';

/** A state that is whole. */
const STATE = /^state-\d+\.mdb$/;
/** A state, whole or being received, with the lock file that LMDB puts beside it, and a trial of its room. */
const OURS = /^state-\d+(?:\.receiving)?\.mdb(?:-lock|-trial)?$/;

/** Much longer than a transaction of what nobody waits for: the log's writes come first. */
const REST_MS = 50;

const disk = new NodeDisk();

const rest = async (): Promise<void> => setTimeout(REST_MS);

const turn = async (): Promise<void> => setImmediate();

/** The LMDB files of a data directory, which must exist and be locked by this process. */
export class NodeStoreHost implements StoreHost {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async open(generation: number, log?: LoggedCommands): Promise<Store> {
    const file = stateFile(this.#directory, generation);
    const isNew = generation === 1 && !(await this.#hasState());
    if (!isNew && !(await exists(file))) throw new StoreCorrupt(`${file} is missing`);
    const lmdb = await openLmdb(file);
    await this.#removeAllBut(path.basename(file));
    // A process that was killed may have left what is seen and not on disk yet.
    await syncFile(file);
    await disk.syncDirectory(this.#directory);
    return new PagedStore(new LmdbStore(file, lmdb), { log, rest, turn });
  }

  async receive(generation: number): Promise<ReceivingStore> {
    const kept = stateFile(this.#directory, generation);
    const file = kept.replace(/\.mdb$/, '.receiving.mdb');
    await remove(kept);
    await remove(file);
    const map = new LmdbStore(file, await openLmdb(file));
    const store = new PagedStore(map, { log: undefined, rest, turn });
    return {
      store,
      keep: async () => {
        await store.close();
        await syncFile(file);
        await fs.rename(file, kept);
        await remove(file);
        await disk.syncDirectory(this.#directory);
      },
      discard: async () => {
        await store.close();
        await remove(file);
      },
    };
  }

  async turn(): Promise<void> {
    await turn();
  }

  async rest(): Promise<void> {
    await rest();
  }

  async #hasState(): Promise<boolean> {
    return (await fs.readdir(this.#directory)).some((name) => STATE.test(name));
  }

  async #removeAllBut(kept: string): Promise<void> {
    for (const name of await fs.readdir(this.#directory)) {
      const isKept = name === kept || name === `${kept}-lock`;
      if (OURS.test(name) && !isKept) await fs.unlink(path.join(this.#directory, name));
    }
  }
}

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
  if (!(await exists(file))) return undefined;
  let store: PagedStore | undefined;
  try {
    const map = new LmdbStore(file, await openLmdb(file, { readOnly: true }));
    store = new PagedStore(map, { log, rest, turn });
    return await walkStore(store, turn);
  } catch (error) {
    const isDamage = [StoreCorrupt, LogCorrupt, NotInLog].some((kind) => error instanceof kind);
    if (!isDamage || !(error instanceof Error)) throw error;
    return { ...EMPTY_REPORT, problem: error.message };
  } finally {
    await store?.close();
  }
}

function stateFile(directory: string, generation: number): string {
  return path.join(directory, `state-${generation}.mdb`);
}

async function remove(file: string): Promise<void> {
  await fs.rm(file, { force: true });
  await fs.rm(`${file}-lock`, { force: true });
}

async function syncFile(file: string): Promise<void> {
  const handle = await fs.open(file, 'r+');
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

async function exists(file: string): Promise<boolean> {
  try {
    await fs.access(file);
    return true;
  } catch {
    return false;
  }
}
