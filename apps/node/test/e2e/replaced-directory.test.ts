import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { mkdirSync, readFileSync, readdirSync, renameSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { v1 } from '../support/v1-calls.ts';

const describeFiles = (directory: string): string[] =>
  readdirSync(directory, { withFileTypes: true }).map((entry) =>
    entry.isFile()
      ? `${entry.name} ${hash('sha1', readFileSync(join(directory, entry.name)))}`
      : entry.name,
  );

/** Publishes enough for a new log file, and stops early if the node exits. */
async function fillLog(cluster: TestCluster): Promise<void> {
  const message = { body: 'x'.repeat(500_000) };
  for (let count = 0; count < 80 && cluster.node(0).isRunning; count += 1)
    await v1(cluster.url(0), 'POST', 'topics/t/messages', message).catch(() => undefined);
}

describe('a node whose data directory is replaced by a copy', () => {
  it.each<[string, (cluster: TestCluster) => unknown]>([
    ['fills a log file', fillLog],
    ['shuts down', (cluster) => cluster.node(0).signal('SIGTERM')],
    ['is idle', () => undefined],
  ])('exits and leaves the copy unchanged when it %s', async (_, act) => {
    await using cluster = await TestCluster.plan(1, ['--disposable', '--data-dir', 'data']);
    const { folder } = cluster;
    mkdirSync(folder.file('original'));
    symlinkSync('original', folder.file('data'));
    await cluster.startAll();
    expect(await v1(cluster.url(0), 'PUT', 'topics/t', {})).toMatchObject({ status: 201 });
    execFileSync('cp', ['-a', folder.file('original'), folder.file('copy')]);
    const before = describeFiles(folder.file('copy'));
    symlinkSync('copy', folder.file('next'));
    renameSync(folder.file('next'), folder.file('data'));

    await act(cluster);
    expect(await cluster.node(0).exited).toMatchObject({ code: 4 });
    expect((await cluster.node(0).logged('failed')).msg).toContain('was replaced');
    expect(describeFiles(folder.file('copy'))).toEqual(before);
  });
});
