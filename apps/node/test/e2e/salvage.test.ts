import { copyFileSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findText, flipBit, listDataFiles, overwrite, zeroBlock } from '@rrmq/test-support/damage';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { ExitCode } from '../../src/process/node-failure.ts';
import { DamagedServer, hashFiles, runTool } from '../support/damaged-server.ts';
import { v1 } from '../support/v1-calls.ts';

describe('salvaging a single server', () => {
  let server: DamagedServer;
  let orders: { id: string; body: string }[];

  const find = (target: 'log' | 'store', text: string) =>
    findText(listDataFiles(server.directory, target), text);

  function garble(target: 'log' | 'store', text: string): void {
    for (const { file, offset } of find(target, text)) overwrite(file, offset, Buffer.from('????'));
  }

  /** Salvages the directory, starts the server and returns the report. */
  async function salvage(): Promise<string> {
    const ran = await server.run('salvage');
    expect(ran).toMatchObject({ code: ExitCode.done, stderr: '' });
    await server.start();
    return ran.stdout;
  }

  const parseLostJobs = (report: string): unknown[] =>
    Array.from(
      report.matchAll(/^lost job +(.*)$/gm),
      ([, json = '']) => JSON.parse(json) as unknown,
    );

  beforeAll(async () => {
    server = await DamagedServer.create();
    await server.call('PUT', 'mails');
    await server.publish('mails', [{ body: 'welcome'.padEnd(5000, '.') }]);
    await server.settle('mails', 'ack', 1);
    await server.call('PUT', 'orders', { retention: { maxMessages: 10 } });
    const messages = Array.from({ length: 80 }, (_, at) => ({
      body: `order-${at}-`.padEnd(at === 70 ? 5000 : 20, '.'),
      dedupId: `o${at}`,
    }));
    orders = await server.publish('orders', messages);
    await server.stop();
    server.save('in-log');
    await server.dropHistory();
    await server.start();
    await server.settle('orders', 'ack', 1);
    await server.settle('orders', 'reject', 1);
    await server.stop();
    server.save('in-store');
  });

  afterAll(async () => server[Symbol.asyncDispose]());

  it('leaves an intact directory unchanged, and refuses one that is in use', async () => {
    await server.load('in-log');
    const before = hashFiles(server.directory);
    expect((await server.run('salvage')).stdout).toContain('intact');
    expect(hashFiles(server.directory)).toEqual(before);
    await server.start();
    expect((await server.run('salvage')).code).toBe(ExitCode.dataDirectory);
  });

  it('loses nothing with the segment header and entries that nothing needs', async () => {
    await server.load('in-log');
    for (const { file } of find('log', 'welcome')) zeroBlock(file, 0);
    const node = server.cluster.spawn(0);
    expect((await node.exited).code).toBe(ExitCode.corruptLog);
    expect(node.stderr).toContain(`"rrmq-node salvage ${server.directory}"`);
    expect(await salvage()).toContain('lost        nothing');
    expect(await server.list('orders', 'ready')).toEqual(orders);
  });

  it('corrects a flipped bit in the log, and reports it', async () => {
    await server.load('in-log');
    for (const { file, offset } of find('log', 'order-7-')) flipBit(file, offset);
    expect(await salvage()).toMatch(/^corrected .* log entry \d+ .*"orders"/m);
    expect(await server.list('orders', 'ready')).toEqual(orders);
  });

  it('drops only the job whose body is damaged, and lets it be published again', async () => {
    await server.load('in-log');
    garble('log', 'order-7-');
    expect(parseLostJobs(await salvage())).toEqual([
      { id: orders[7]?.id, topic: 'orders', state: 'unfinished', dedupId: 'o7' },
    ]);
    const again = await server.publish('orders', [{ body: 'again', dedupId: 'o7' }]);
    expect(await server.list('orders', 'ready')).toEqual([...orders.toSpliced(7, 1), ...again]);
  });

  it('follows a damaged job through the entries that were not flushed', async () => {
    await server.load('in-log');
    await server.start();
    await server.settle('orders', 'reject', 1);
    await server.call('POST', 'orders/dead/redrive');
    const late = await server.publish('orders', [{ body: 'late' }]);
    await server.stop('SIGKILL');
    // Going back to the earlier store undoes any flush that a slow machine had time for.
    copyFileSync(
      server.cluster.folder.file('in-log/state-1.mdb'),
      `${server.directory}/state-1.mdb`,
    );
    garble('log', 'order-0-');
    expect(parseLostJobs(await salvage())).toMatchObject([{ id: orders[0]?.id }]);
    expect(await server.list('orders', 'ready')).toEqual([...orders.slice(1), ...late]);
  });

  it('drops the jobs of damaged records in the store, and corrects a flipped bit', async () => {
    await server.load('in-store');
    for (const at of [0, 1, 70]) garble('store', `order-${at}-`);
    for (const { file, offset } of find('store', 'order-75-')) flipBit(file, offset, 3);
    const report = await salvage();
    expect(report).toMatch(/^corrected .* messages 2-64 to 2-127 of topic "orders"$/m);
    const lost = parseLostJobs(report) as { id: string }[];
    // The first 63 jobs share one checksum.
    const expected = orders.filter((_, at) => at < 63 || at === 70);
    expect(lost.map(({ id }) => id).toSorted()).toEqual(expected.map(({ id }) => id).toSorted());
    expect(await server.list('orders', 'ready')).toEqual(
      orders.filter((job) => !expected.includes(job)),
    );
    expect(await server.list('orders', 'dead')).toEqual([]);
    expect(await server.list('orders', 'completed')).toEqual([]);
  });

  it.each([0, 4096])('loses nothing with the header at byte %i of the store', async (offset) => {
    await server.load('in-store');
    for (const file of listDataFiles(server.directory, 'store')) zeroBlock(file, offset);
    expect(await salvage()).toContain('lost        nothing');
    expect(await server.list('orders', 'ready')).toEqual(orders.slice(2));
  });

  it('points to the backups if the store is missing and the log is compacted', async () => {
    await server.load('in-store');
    for (const file of listDataFiles(server.directory, 'store')) rmSync(file);
    const before = hashFiles(server.directory);
    expect(await server.run('salvage')).toMatchObject({
      code: ExitCode.corruptLog,
      stderr: expect.stringContaining('rrmq backup restore'),
    });
    expect(hashFiles(server.directory)).toEqual(before);
  });
});

it('salvages a member of a larger cluster only once the others are declared lost', async () => {
  await using cluster = await TestCluster.start(3, ['--disposable']);
  const { index } = await cluster.leader();
  await v1(cluster.url(index), 'PUT', 'topics/orders', {});
  await v1(cluster.url(index), 'POST', 'topics/orders/messages', { body: 'order' });
  await Promise.all(cluster.indexes.map(async (each) => cluster.node(each).kill()));
  const directory = cluster.dataDirectory(index);
  for (const file of listDataFiles(directory, 'store')) zeroBlock(file, 0);
  const before = hashFiles(directory);
  const refused = await runTool('salvage', directory, '--confirm', 'yes');
  expect(refused.code).toBe(ExitCode.usage);
  expect(hashFiles(directory)).toEqual(before);

  const phrase = /--confirm "(.+)"/.exec(refused.stderr)?.[1] ?? '';
  expect((await runTool('salvage', directory, '--confirm', phrase)).code).toBe(ExitCode.done);
  await cluster.startAll([index]);
  await cluster.leader();
  const { body } = await v1(cluster.url(index), 'POST', 'topics/orders/receive', {});
  expect(body['messages']).toMatchObject([{ body: 'order' }]);
});
