// A missing sync has no effect until the power fails, so these tests observe the calls themselves.
import fs, { fstatSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { AtomicFile } from '../src/atomic-file.ts';

/**
 * Records each sync, with the names that the folder has then. The sync of `failing` fails with an
 * I/O error.
 */
function recordSyncs(folder: TempFolder, failing?: string): string[] {
  const { fsync } = fs;
  const syncs: string[] = [];
  jest.spyOn(fs, 'fsync').mockImplementation((fd, done) => {
    const stats = fstatSync(fd);
    const subject = stats.isDirectory() ? 'directory' : `${stats.size} bytes`;
    if (subject === failing) return done(Object.assign(new Error('I/O error'), { code: 'EIO' }));
    fsync(fd, (error) => {
      syncs.push(`${subject} [${readdirSync(folder.path).join()}]`);
      done(error);
    });
  });
  return syncs;
}

async function save(path: string, force: boolean): Promise<void> {
  await using file = await AtomicFile.create(path, force);
  await file.write(Buffer.from('jobs'));
  await file.finish();
}

describe('the file of a backup or an export', () => {
  afterEach(() => void jest.restoreAllMocks());

  it.each([
    ['without', false],
    ['with', true],
  ])('is synced, renamed and then synced into its directory %s --force', async (_, force) => {
    using folder = new TempFolder();
    const syncs = recordSyncs(folder);
    await save(folder.file('a.backup'), force);
    expect(syncs).toEqual([`4 bytes [a.backup.${process.pid}.partial]`, 'directory [a.backup]']);
  });

  it.each([
    ['its content', '4 bytes', 'older jobs'],
    ['its directory', 'directory', 'jobs'],
  ])('is reported as failed if the sync of %s fails', async (_, failing, content) => {
    using folder = new TempFolder();
    const path = folder.file('a.backup');
    writeFileSync(path, 'older jobs');
    recordSyncs(folder, failing);
    await expect(save(path, true)).rejects.toThrow(`Cannot write "${path}"`);
    expect(readdirSync(folder.path)).toEqual(['a.backup']);
    expect(readFileSync(path, 'utf8')).toBe(content);
  });

  it('does not replace a file that has appeared in the meantime', async () => {
    using folder = new TempFolder();
    const path = folder.file('a.backup');
    await using file = await AtomicFile.create(path, false);
    writeFileSync(path, 'other jobs');
    await expect(file.finish()).rejects.toThrow('already exists');
    expect(readFileSync(path, 'utf8')).toBe('other jobs');
  });
});
