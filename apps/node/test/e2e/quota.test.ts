import { rmSync, writeFileSync } from 'node:fs';
import { afterAll, describe, expect, it } from '@jest/globals';
import { Program } from '@rrmq/test-support/program';
import { createTopic, pop, publish } from '@rrmq/test-support/root-api-calls';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { ExitCode } from '../../src/process/node-failure.ts';
import { preload } from '../support/preload.ts';

/** While the file named by `TEST_QUOTA` exists, writes to the store's first two pages fail with EDQUOT. */
const SOURCE = `
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
ssize_t pwrite64(int file, const void *bytes, size_t count, off_t start) {
  ssize_t (*system)(int, const void *, size_t, off_t) = dlsym(RTLD_NEXT, "pwrite64");
  char link[64], path[1024] = "";
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  int isMeta = start + count <= 8192 && readlink(link, path, sizeof path - 1) > 0 && strstr(path, ".mdb") != NULL;
  if (!isMeta || access(getenv("TEST_QUOTA"), F_OK) != 0) return system(file, bytes, count, start);
  errno = EDQUOT;
  return -1;
}
`;

const folder = new TempFolder();
afterAll(() => folder[Symbol.dispose]());
const library = preload(folder, SOURCE);
if (library === undefined) process.stderr.write('no gcc, or no Linux: quotas are not tested\n');
const quota = folder.file('quota');

/** Starts a single node with a simulated disk quota. */
async function start(cluster: TestCluster): Promise<Program> {
  const args = [cluster.configFile, '0', '--data-dir', cluster.dataDirectory(0)];
  const env = { LD_PRELOAD: library ?? '', TEST_QUOTA: quota };
  const node = new Program(args, { cwd: cluster.folder.path, env });
  await node.logged('listening');
  await createTopic(cluster.url(0), 't');
  return node;
}

(library === undefined ? describe.skip : describe)('an exhausted disk quota', () => {
  it('exits the node when the store cannot be written, with the cause and a hint', async () => {
    await using cluster = await TestCluster.plan(1);
    await using node = await start(cluster);
    writeFileSync(quota, '');
    await publish(cluster.url(0), 't', 'flushed soon');
    expect(await node.exited).toEqual({ code: ExitCode.diskFailure, signal: null });
    // A read can meet LMDB's panic before the failed write has reported its cause.
    expect(node.stderr).toMatch(
      /state-1.mdb was not written \(.*quota exceeded|was not written \(.*MDB_PANIC/i,
    );
    expect(node.stderr).toContain('then restart the node');
    expect(node.stderr).not.toContain('bug');

    // Free up the quota and restart the node, as a supervisor would.
    rmSync(quota);
    await cluster.startAll();
    await cluster.leader();
    const { body } = await pop(cluster.url(0), 't');
    expect(body['message']).toBe('flushed soon');
  });
});
