import { describe, expect, it } from '@jest/globals';
import type { BackupReport, NodeInfo } from '@rrmq/http-server';
import { JobCalls } from './support/job-calls.ts';
import { startNode } from './support/node-under-test.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const PRIVATE = 'account-123456789012';

/** Starts a node that records its notices. `report` holds what its backups report. */
async function start(info: Partial<NodeInfo> = {}) {
  const texts: string[] = [];
  const report: { -readonly [Key in keyof BackupReport]: BackupReport[Key] } = {
    intervalMs: 365 * DAY_MS,
    expectedSinceMs: Date.now(),
  };
  const postNotice = async (notice: object) => void texts.push((notice as { text: string }).text);
  const node = { version: 'test', clusterId: 'c', clusterEpoch: 1, backups: () => report, ...info };
  const calls = new JobCalls(await startNode({}, { node, postNotice }));
  const list = async (head?: object) => {
    await calls.advance(10_000);
    return (await calls.get('problems', head))['problems'];
  };
  const pass = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 10_000) await list();
  };
  const startEmpty = () => {
    report.emptyStart = { atMs: calls.node.group.nowMs, location: `s3://${PRIVATE}` };
  };
  return Object.assign(calls, { texts, report, list, pass, startEmpty });
}

const directory = { path: `/${PRIVATE}`, isUnexpanded: false, joined: undefined };

describe.each<[string, string, (t: Awaited<ReturnType<typeof start>>) => unknown]>([
  ['a failed backup', 'backup-failing', (t) => (t.report.failure = PRIVATE)],
  ['a failed deletion', 'backup-failing', (t) => (t.report.deletionFailure = PRIVATE)],
  ['an empty start', 'started-empty', (t) => t.startEmpty()],
  [
    'an unmounted disk',
    'backup-misplaced',
    (t) => (t.report.directory = { ...directory, joined: 'root' }),
  ],
  [
    'a quoted directory',
    'backup-misplaced',
    (t) => (t.report.directory = { ...directory, isUnexpanded: true }),
  ],
])('%s', (_, kind, cause) => {
  it('names the location or its error only to administrators and in a complete notice', async () => {
    await using t = await start();
    const reader = await bearerOf(t.node, 'read:*');
    cause(t);
    await t.pass(2 * MINUTE_MS);
    expect(await t.list(reader)).toMatchObject([{ kind, severity: 'warning' }]);
    expect(JSON.stringify(await t.list())).toContain(PRIVATE);
    expect(t.texts).toEqual([expect.stringContaining(PRIVATE)]);
    expect(t.texts[0]).not.toContain('…');

    const readAll = async () => {
      const paths = ['/v1/problems?ended=10', '/v1/problems?check=warning', '/metrics'];
      const replies = paths.map((path) => t.node.call('GET', path, undefined, reader));
      return (await Promise.all(replies)).map(({ text }) => text).join('\n');
    };
    expect(await readAll()).not.toContain(PRIVATE);
    for (const key of ['failure', 'deletionFailure', 'emptyStart', 'directory'] as const)
      t.report[key] = undefined;
    expect(await t.list()).toEqual([]);
    expect(await readAll()).not.toContain(PRIVATE);
  });
});

describe('backups that cannot be deleted', () => {
  it('pile up without failing, and recover apart from a failure', async () => {
    await using t = await start();
    Object.assign(t.report, { deletionFailure: 'AccessDenied', failure: 'SlowDown' });
    await t.pass(2 * MINUTE_MS);
    t.report.failure = undefined;
    await t.pass(2 * MINUTE_MS);
    expect(await t.list()).toMatchObject([
      { summary: expect.stringMatching(/^Old backups are piling up/), error: 'AccessDenied' },
    ]);
    t.report.deletionFailure = undefined;
    await t.pass(2 * MINUTE_MS);
    expect(t.texts.slice(1).map((text) => text.split('\n')[0])).toEqual([
      'Resolved: Automatic backups work again.',
      'Resolved: Old backups no longer pile up.',
    ]);
  });
});

describe('an empty start', () => {
  it('ends after a week, without a notice of recovery', async () => {
    await using t = await start();
    t.startEmpty();
    await t.pass(2 * MINUTE_MS);
    await t.advance(7 * DAY_MS - 5 * MINUTE_MS);
    expect(await t.list()).toMatchObject([{ kind: 'started-empty' }]);
    await t.pass(10 * MINUTE_MS);
    expect(await t.list()).toEqual([]);
    expect(t.texts.join('\n')).not.toContain('Resolved');
  });

  it('ends with a notice of recovery after a restore', async () => {
    await using t = await start();
    t.startEmpty();
    await t.pass(2 * MINUTE_MS);
    t.report.emptyStart = undefined;
    await t.pass(2 * MINUTE_MS);
    expect(t.texts[1]).toMatch(/^Resolved: A backup has been restored/);
  });

  it('says how to mount the disk safely, and its notice keeps all of that advice', async () => {
    await using t = await start({ restoreFrom: 'ignored' });
    t.startEmpty();
    await t.pass(2 * MINUTE_MS);
    const steps = /stop the server and move its new files away\. Do not delete.*Rescue the jobs/;
    const problem = { advice: expect.stringMatching(steps) };
    expect(await t.list()).toMatchObject([problem, problem]);
    expect(t.texts).toEqual([expect.stringMatching(steps)]);
    expect(t.texts[0]).not.toContain('…');
  });

  it('is the only reason to advise a restore for an ignored --restore-from', async () => {
    await using t = await start({ restoreFrom: 'ignored' });
    const setting = (advice: RegExp) => ({
      kind: 'restore-from-set',
      advice: expect.stringMatching(advice),
    });
    expect(await t.list()).toMatchObject([setting(/^Remove .* restart the server\.$/)]);
    t.startEmpty();
    expect(await t.list()).toMatchObject([{ kind: 'started-empty' }, setting(/Restore a backup/)]);
    await t.advance(7 * DAY_MS);
    expect(await t.list()).toMatchObject([setting(/^Remove/)]);
  });
});
