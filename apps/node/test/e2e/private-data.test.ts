import { execFileSync } from 'node:child_process';
import { lstatSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { TestCluster } from '@rrmq/test-support/test-cluster';

const readMode = (path: string): number => lstatSync(path).mode & 0o777;

/** Lists the entries that other users have access to. The lock's socket holds no data. */
const listOpen = (directory: string): string[] =>
  ['.', ...readdirSync(directory, { recursive: true, encoding: 'utf8' })].filter(
    (name) => !name.endsWith('.sock') && (readMode(join(directory, name)) & 0o077) !== 0,
  );

(process.platform === 'win32' ? describe.skip : describe)('a data directory', () => {
  it('is private when it is new, and becomes private at a restart without changing other files', async () => {
    await using cluster = await TestCluster.start(1);
    const directory = cluster.dataDirectory(0);
    expect(listOpen(directory)).toEqual([]);
    const restartOpened = async (): Promise<void> => {
      await cluster.node(0).kill();
      execFileSync('chmod', ['-R', 'go+rX', cluster.folder.path]);
      await cluster.startAll();
    };

    mkdirSync(join(directory, 'lost+found'));
    mkdirSync(join(directory, 'former-2'));
    writeFileSync(join(directory, 'former-2', 'state-1.mdb'), 'jobs');
    await restartOpened();
    expect(listOpen(directory)).toEqual(['lost+found']);
    expect(readMode(cluster.folder.path)).toBe(0o755);

    writeFileSync(join(directory, 'notes.txt'), '');
    await restartOpened();
    expect(listOpen(directory).toSorted()).toEqual(['.', 'lost+found', 'notes.txt']);
  });
});
