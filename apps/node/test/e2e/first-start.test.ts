import { readFileSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, describe, expect, it } from '@jest/globals';
import { Program } from '@rrmq/test-support/program';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { preload } from '../support/preload.ts';

/** A preload library that records the path of every fsynced file. */
const SOURCE = `
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
int fsync(int file) {
  int (*system)(int) = dlsym(RTLD_NEXT, "fsync");
  char link[64], path[1024] = "";
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  if (readlink(link, path, sizeof path - 1) > 0) {
    FILE *list = fopen(getenv("TEST_SYNCED"), "a");
    fprintf(list, "%s\\n", path);
    fclose(list);
  }
  return system(file);
}
`;

const folder = new TempFolder();
afterAll(() => folder[Symbol.dispose]());
const library = preload(folder, SOURCE);
if (library === undefined) process.stderr.write('no gcc, or no Linux: syncs are not tested\n');

(library === undefined ? describe.skip : describe)('the first start of a node', () => {
  it('syncs every parent of the data directory before it listens', async () => {
    await using cluster = await TestCluster.plan(1);
    const root = realpathSync(cluster.folder.path);
    const synced = folder.file('synced');
    // Without --data-dir, two directories are created before the log is opened.
    await using node = new Program([cluster.configFile, '0'], {
      cwd: root,
      env: { LD_PRELOAD: library ?? '', TEST_SYNCED: synced },
    });
    const { directory } = await node.logged('listening');
    const paths = new Set(readFileSync(synced, 'utf8').split('\n'));
    const above: string[] = [];
    for (let path = String(directory); path !== root; path = dirname(path)) above.push(path);
    expect(above).toHaveLength(3);
    expect([...above, root].filter((path) => !paths.has(path))).toEqual([]);
    expect(paths).toContain(join(String(directory), 'state-1.mdb'));
  });
});
