import { expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';
import { Captured } from './support/shell.ts';

const STATUS = ['cluster', 'status'];

const onTerminal = async (real: RealNodes): Promise<string> =>
  (await real.run(STATUS, { isTerminal: true, env: { NO_COLOR: '1' } })).out;

const asJson = async (real: RealNodes) =>
  JSON.parse((await real.run([...STATUS, '-o', 'json'])).out) as { lastBackupAt?: string | null };

it('rrmq cluster status shows the last backup, except in piped lines', async () => {
  const startedAt = Date.now();
  await using real = await RealNodes.start(1, ['--backup-to', 'saved']);
  const savedAt = await until(
    'a backup',
    async () => (await asJson(real)).lastBackupAt ?? undefined,
  );
  expect(Date.parse(savedAt)).toBeGreaterThanOrEqual(startedAt);
  expect(await onTerminal(real)).toMatch(/^Last backup: \d{4}-.* \(.* ago\)$/m);
  expect((await real.run(STATUS)).out).toMatch(/^1(\t[^\t\n]+){6}\n$/);

  const stop = new AbortController();
  const stdout = new Captured();
  const watch = [...STATUS, '--watch', '--interval', '10ms', '-o', 'jsonl'];
  const watching = real.run(watch, { stop: stop.signal, stdout });
  await until('a refresh with the backup', () =>
    stdout.text.includes(`"lastBackupAt":"${savedAt}"`),
  );
  stop.abort();
  expect(await watching).toMatchObject({ code: 0, err: '' });
});

it('rrmq cluster status says so if no backup is known', async () => {
  // A directory cannot be created under a file.
  await using real = await RealNodes.start(1, ['--backup-to', `${process.execPath}/saved`]);
  await until('a report of no backup', async () => (await asJson(real)).lastBackupAt === null);
  expect(await onTerminal(real)).toContain('Last backup: none is known.');
});

it('rrmq cluster status does not mention backups if the leader saves none', async () => {
  await using real = await RealNodes.start();
  expect(await asJson(real)).not.toHaveProperty('lastBackupAt');
  expect(await onTerminal(real)).not.toMatch(/backup/i);
});
