import { describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { receive, v1 } from '../support/v1-calls.ts';

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

withBrowser('Cascades in a browser', () => {
  it('appear in each destructive dialog, and in the result', async () => {
    await using browser = await startBrowser(executable ?? '');
    await using cluster = await TestCluster.start(1);
    const url = cluster.url((await cluster.leader()).index);
    for (const topic of ['documents', 'pages'])
      await v1(url, 'PUT', `topics/${topic}`, { maxFailures: 'unlimited' });
    await v1(url, 'POST', 'flows', { messages: [{ name: 'a', topic: 'documents', body: 1 }] });
    const [job] = await receive(url, 'documents', { max: 1 });
    const steps = ['a', 'b'].map((name) => ({
      name,
      kind: 'call',
      message: { topic: 'pages', body: 1 },
    }));
    await v1(url, 'POST', 'topics/documents/steps', { token: job?.token, steps, suspend: true });
    const { page, errors } = await DashboardTab.open(browser, `${url}/ui/`);
    const dialog = page.getByRole('dialog');
    for (const [view, name] of [
      ['flows/flow-1', 'Cancel flow'],
      ['topics/documents/messages/1-1', 'Delete'],
      ['topics/documents', 'Delete topic'],
      ['topics/documents', 'Purge'],
    ] as const) {
      await page.keyboard.press('Escape');
      await page.goto(`${url}/ui/#/${view}`);
      await page.getByRole('button', { name, exact: true }).click();
      await dialog.getByText('This also deletes 2 child jobs in "pages".').waitFor();
    }
    await dialog.getByRole('button', { name: 'Purge 1 job' }).click();
    await page.getByText('Purged 1 job. This also deleted 2 child jobs in "pages".').waitFor();
    expect(errors).toEqual([]);
  });
});
