// Swaps the files of a data directory. After a crash, it has either the old data or the new data.
import * as fs from 'node:fs/promises';
import { join } from 'node:path';
import type { SalvagedStore } from '@rrmq/queue/internal';
import { NodeDisk, NodeRandom, logIndex, logTime } from '@rrmq/raft';
import {
  type DamagedLog,
  type DirectoryOwner,
  PRIVATE_DIRECTORY_MODE,
  PRIVATE_FILE_MODE,
  replaceLog,
  requireSameDirectory,
} from '@rrmq/raft/internal';
import { DATA_FILE, findNewestGeneration, toStoreFile } from '../storage/directory-check.ts';

const disk = new NodeDisk();

/** Saves the log, the store and `report` in a new subdirectory, and returns its path. */
export async function keepOriginals(directory: string, report: string): Promise<string> {
  const names = await fs.readdir(directory);
  const numbers = names.map((name) => Number(/^damaged-(\d+)$/.exec(name)?.[1] ?? 0));
  const aside = join(directory, `damaged-${Math.max(0, ...numbers) + 1}`);
  requireSameDirectory(aside);
  await fs.mkdir(aside, PRIVATE_DIRECTORY_MODE);
  requireSameDirectory(aside);
  await fs.writeFile(join(aside, '.gitignore'), '*\n', { mode: PRIVATE_FILE_MODE });
  for (const name of names.filter((each) => DATA_FILE.test(each))) {
    const from = join(directory, name);
    const to = join(aside, name);
    requireSameDirectory(to);
    // A hard link needs neither disk space nor readable blocks, but some file systems have none.
    await fs.link(from, to).catch(async () => copyDurably(from, to));
  }
  requireSameDirectory(aside);
  await fs.writeFile(join(aside, 'report.txt'), report, { flush: true, mode: PRIVATE_FILE_MODE });
  await disk.syncDirectory(aside);
  await disk.syncDirectory(directory);
  return aside;
}

async function copyDurably(from: string, to: string): Promise<void> {
  requireSameDirectory(to);
  await fs.copyFile(from, to);
  await disk.syncFile(to);
}

/** Switches to the salvaged store and an empty log, and then removes the old files. */
export async function installStore(
  directory: string,
  log: DamagedLog,
  owner: DirectoryOwner,
  { file, report }: SalvagedStore,
): Promise<void> {
  const old = (await fs.readdir(directory)).filter((name) => DATA_FILE.test(name));
  const generation = Math.max(findNewestGeneration(directory), log.mark?.generation ?? 1) + 1;
  await disk.rename(file, toStoreFile(directory, generation));
  await disk.syncDirectory(directory);
  const store = { index: logIndex(report.index), at: logTime(report.at), generation };
  await replaceLog(log, { disk, random: new NodeRandom(), directory, owner, store });
  for (const name of [...old, 'spare']) {
    requireSameDirectory(directory);
    await fs.rm(join(directory, name), { force: true });
  }
}
