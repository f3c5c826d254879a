import { writeFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { BACKUP_MEDIA_TYPE } from '@rrmq/contract';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { v1 } from '../support/v1-calls.ts';

const ADMIN = 'an-admin-token-of-some-length';

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

withBrowser('An unfinished restore in a browser', () => {
  it('ends when its topic and its schedule are paused explicitly', async () => {
    using keys = new TempFolder();
    writeFileSync(keys.file('admin'), ADMIN, { mode: 0o600 });
    await using browser = await startBrowser(executable ?? '');
    await using cluster = await TestCluster.start(1, [
      '--admin-token-file',
      keys.file('admin'),
      '--no-require-tokens',
    ]);
    const url = cluster.url((await cluster.leader()).index);
    const headers = { authorization: `Bearer ${ADMIN}`, 'content-type': BACKUP_MEDIA_TYPE };
    const get = (path: string) => fetch(`${url}/v1/${path}`, { headers });
    await v1(url, 'PUT', 'topics/reports', {});
    await v1(url, 'PUT', 'schedules/daily', { topic: 'reports', everyMs: 86_400_000 });
    const body = await (await get('backup')).arrayBuffer();
    for (const path of ['schedules/daily', 'topics/reports'])
      await fetch(`${url}/v1/${path}`, { method: 'DELETE' });
    const restored = await fetch(`${url}/v1/backup?paused=true`, { method: 'POST', headers, body });
    expect(await restored.json()).toMatchObject({ paused: { topics: 1, schedules: 1 } });

    await using tab = await DashboardTab.open(browser, `${url}/ui/#/topics/reports`, ADMIN);
    await tab.sees('A restore is unfinished');
    await tab.press('Resume');
    await tab.sees('send lost signals first');
    await tab.confirm('Cancel');
    await tab.press('Pause');
    await tab.confirm('Pause');
    await tab.sees('still pauses 1 schedule');
    await tab.follow('View schedules');
    await tab.follow('daily');
    await tab.press('Keep paused');

    await until('the problem has ended', async () =>
      (await (await get('problems')).text()).includes('"total":0'),
    );
    expect(await (await get('topics/reports')).json()).toMatchObject({
      paused: { receiving: true },
    });
    expect(await (await get('schedules/daily')).json()).toMatchObject({ paused: true });
    expect(tab.errors).toEqual([]);
  });
});
