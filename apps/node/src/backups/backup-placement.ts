// A backup directory works even if it is not where the operator meant it to be.
import { dirname, join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { BackupReport } from '@rrmq/http-server';
import * as z from 'zod';
import {
  ifReadable,
  isMissing,
  readJsonFile,
  writeJsonAtomically,
} from '../storage/data-directory.ts';
import { FileProcess } from './file-process.ts';

const RECORD_FILE = 'backup-disk.json';

/** Device numbers can change with every boot, so the record has only the results of comparing them. */
const recordSchema = z.object({
  path: z.string(),
  sharesData: z.boolean(),
  sharesRoot: z.boolean(),
});

type Placement = z.infer<typeof recordSchema>;

/** A shell would have removed or expanded these characters, but an env file keeps them. */
const SHELL_SYNTAX = /^[\s"'`“”‘’~$]/;

/** A stalled mount delays each backup by this long. */
const CHECK_MS_MAX = 5000;

/** Notices a backup directory whose disk is not mounted, or whose name was taken literally. */
export class BackupPlacement {
  readonly #target: string;
  readonly #path: string;
  readonly #directory: string;
  readonly #file: string;
  /** Which file systems the directory shared at the last check that found no problem. */
  #usual: Placement | undefined;
  #joined: 'data' | 'root' | undefined;

  constructor(target: string, directory: string) {
    this.#target = target;
    this.#path = resolve(target);
    this.#directory = directory;
    this.#file = join(directory, RECORD_FILE);
    const stored = ifReadable(() => readJsonFile(this.#file, recordSchema));
    this.#usual = stored?.path === this.#path ? stored : undefined;
  }

  report(): BackupReport['directory'] {
    return {
      path: this.#path,
      isUnexpanded: SHELL_SYNTAX.test(this.#target),
      joined: this.#joined,
    };
  }

  /** Never rejects. If the directory cannot be examined, the backup itself reports the reason. */
  async check(): Promise<void> {
    const current = await this.#measure().catch(() => undefined);
    if (current === undefined) return;
    const before = this.#usual;
    this.#joined = before && findJoined(before, current);
    if (this.#joined !== undefined || isDeepStrictEqual(before, current)) return;
    this.#usual = current;
    // Backups must continue while the data directory's disk is full.
    await writeJsonAtomically(this.#file, current).catch(() => undefined);
  }

  async #measure(): Promise<Placement> {
    using files = new FileProcess(CHECK_MS_MAX);
    const device = await findDevice(files, this.#path);
    return {
      path: this.#path,
      sharesData: device === (await findDevice(files, resolve(this.#directory))),
      sharesRoot: device === (await findDevice(files, resolve('/'))),
    };
  }
}

/** Returns the file system that the directory has fallen back to, if any. */
function findJoined(usual: Placement, current: Placement): 'data' | 'root' | undefined {
  // Leaving the root file system is a mount, even if that volume is on the same disk as the data.
  if (usual.sharesRoot && !current.sharesRoot) return undefined;
  if (current.sharesData && !usual.sharesData) return 'data';
  return current.sharesRoot && !usual.sharesRoot ? 'root' : undefined;
}

/** Returns the device of a directory, or the device on which a missing one would be created. */
async function findDevice(files: FileProcess, path: string): Promise<number> {
  try {
    return (await files.call('stat', path)).dev;
  } catch (error) {
    if (!isMissing(error) || dirname(path) === path) throw error;
    return findDevice(files, dirname(path));
  }
}
