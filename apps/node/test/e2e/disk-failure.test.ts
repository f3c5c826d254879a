import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { Program } from '@rrmq/test-support/program';
import { createTopic, pop, publish } from '@rrmq/test-support/root-api-calls';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { ExitCode } from '../../src/process/node-failure.ts';
import { accountFor } from '../support/accounting.ts';
import { Load } from '../support/load.ts';

/** Small log segments fit within this limit. The spare segment and a segment containing `TOO_BIG` do not. */
const FILE_BYTES_MAX = 2 * 1024 * 1024;
const TOO_BIG = 'x'.repeat(3 * 1024 * 1024);

describe('a failed disk write', () => {
  it('exits the node with code 6, and acknowledged data survives the restart', async () => {
    await using cluster = await TestCluster.plan(1);
    await using failing = new Program(
      [cluster.configFile, '0', '--data-dir', cluster.dataDirectory(0)],
      { cwd: cluster.folder.path, fileBytesMax: FILE_BYTES_MAX },
    );
    await failing.logged('listening');
    await using load = await Load.start(cluster.urls, ['a', 'b', 'c', 'd'], 'x'.repeat(20_000));
    // Fill more than one small segment. Failing to create the spare segment is not fatal.
    await load.ackedMore(100);
    await publish(cluster.url(0), 'a', TOO_BIG);

    expect(await failing.exited).toEqual({ code: ExitCode.diskFailure, signal: null });
    expect(failing.stderr).toMatch(/Cannot read or write data in .*: EFBIG/);
    expect(failing.log.at(-1)).toMatchObject({ level: 'fatal', event: 'failed', code: 6 });

    await cluster.startAll();
    await load.ackedMore(10);
    await load.stop();
    const accounts = await accountFor(load.client, load.sent);
    expect(accounts.flatMap(({ faults }) => faults)).toEqual([]);
  });
});

describe('a corrupt byte in the store', () => {
  it('makes the leader exit with an error message and code 5 when it is read', async () => {
    await using cluster = await TestCluster.start(1);
    const [url = ''] = cluster.urls;
    await createTopic(url, 't');
    await publish(url, 't', 'sound');
    cluster.node(0).signal('SIGTERM');
    await cluster.node(0).exited;
    const store = join(cluster.dataDirectory(0), 'state-1.mdb');
    const bytes = readFileSync(store);
    // Corrupt every copy, because old versions of a page stay in the file. The content type is the easiest part of a
    // message to find there.
    let found = 0;
    for (let at = -1; (at = bytes.indexOf('application/json', at + 1)) >= 0; found += 1)
      bytes[at + 1] = 0x52;
    expect(found).toBeGreaterThan(0);
    writeFileSync(store, bytes);

    await cluster.startAll();
    await cluster.leader();
    const node = cluster.node(0);
    await pop(url, 't');
    expect(await node.exited).toEqual({ code: ExitCode.corruptLog, signal: null });
    expect(node.stderr).toContain('Cannot use the store');
    expect(node.log.at(-1)).toMatchObject({ level: 'fatal', event: 'failed', code: 5 });
  });
});
