import * as fs from 'node:fs';
import { join, relative } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { DirectoryReplaced } from '../../src/log/errors.ts';
import { NodeDisk } from '../../src/log/node-disk.ts';

/** Locks the directory `first` through the symbolic link `data`. */
async function lockThroughLink(folder: TempFolder) {
  for (const name of ['first', 'second']) {
    fs.mkdirSync(folder.file(name));
    for (const file of ['old', 'lock-1']) fs.writeFileSync(join(folder.file(name), file), name);
  }
  const directory = relative('.', folder.file('data'));
  fs.symlinkSync('first', directory);
  const disk = new NodeDisk();
  const lock = await disk.lock(directory);
  const pointTo = (name: string): void => {
    fs.unlinkSync(directory);
    fs.symlinkSync(name, directory);
  };
  return { disk, directory, pointTo, release: async () => lock?.release() };
}

const changes: [string, (disk: NodeDisk, directory: string) => Promise<unknown>][] = [
  ['create a file', async (disk, at) => (await disk.open(join(at, 'new'), 'create')).close()],
  ['append to a file', async (disk, at) => (await disk.open(join(at, 'old'), 'append')).close()],
  ['rename a file', async (disk, at) => disk.rename(join(at, 'old'), join(at, 'new'))],
  ['delete a file', async (disk, at) => disk.unlink(join(at, 'old'))],
  ['create a directory', async (disk, at) => disk.makeDirectory(join(at, 'new'))],
];

describe('a disk whose locked directory is replaced', () => {
  it.each(changes)('refuses to %s until the original is back', async (_, change) => {
    using folder = new TempFolder();
    const { disk, directory, pointTo, release } = await lockThroughLink(folder);
    pointTo('second');
    await expect(change(disk, directory)).rejects.toThrow(DirectoryReplaced);
    expect(fs.readdirSync(directory)).toEqual(['lock-1', 'old']);
    await change(disk, folder.file('second'));
    pointTo('first');
    await change(disk, directory);
    await release();
  });

  it('leaves the lock file of the new directory alone', async () => {
    using folder = new TempFolder();
    const { directory, pointTo, release } = await lockThroughLink(folder);
    pointTo('second');
    fs.writeFileSync(join(directory, 'lock-2'), 'held');
    await expect(release()).rejects.toThrow(DirectoryReplaced);
    expect(fs.readFileSync(join(directory, 'lock-2'), 'utf8')).toBe('held');
  });

  it('treats a deleted directory as missing, even if its path exists again', async () => {
    using folder = new TempFolder();
    const { disk, directory, release } = await lockThroughLink(folder);
    fs.rmSync(folder.file('first'), { recursive: true });
    fs.mkdirSync(folder.file('first'));
    await expect(disk.open(join(directory, 'new'), 'create')).rejects.toThrow('ENOENT');
    await expect(release()).rejects.toThrow('ENOENT');
    expect(fs.readdirSync(directory)).toEqual([]);
  });
});
