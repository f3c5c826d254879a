import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { PATIENCE_MS } from '@rrmq/test-support/until';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { receive, v1 } from '../support/v1-calls.ts';

const ADMIN = 'an-admin-token-of-some-length';
const MARKUP = '<img src=x onerror=alert(1)>';
const ACTIONS =
  /redrive|threshold|publish|delete|settings|purge|pause|move|edit|signal|reject|run/i;

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

// The tests run in order, and share a topic in which three of ten jobs have died.
withBrowser('Alerts in a browser', () => {
  let browser: Browser;
  let cluster: TestCluster;
  let client: RrmqClient;
  // The node lists a problem if its token file disappears.
  let keys: TempFolder;

  const open = (view: string, token = ADMIN) =>
    DashboardTab.open(browser, `${cluster.url(0)}/ui/#/${view}`, token);
  const readAlerts = async () => (await client.topics.get('orders')).settings.alerts;

  beforeAll(async () => {
    keys = new TempFolder();
    writeFileSync(keys.file('admin'), ADMIN, { mode: 0o600 });
    [browser, cluster] = await Promise.all([
      startBrowser(executable ?? ''),
      TestCluster.start(1, ['--admin-token-file', keys.file('admin'), '--no-require-tokens']),
    ]);
    const url = cluster.url(0);
    const post = (path: string, body: object) => v1(url, 'POST', `topics/orders/${path}`, body);
    await v1(url, 'PUT', 'topics/orders', {});
    await post('messages', { messages: Array.from({ length: 10 }, () => ({ body: 'invoice' })) });
    const tokens = (await receive(url, 'orders', { max: 10 })).map(({ token }) => token);
    const step = { name: 'preview', kind: 'run', error: { message: 'No font' }, caught: true };
    await post('steps', { token: tokens[0], steps: [step] });
    await post('ack', { tokens: tokens.slice(3) });
    await post('reject', { tokens: tokens.slice(0, 3), reason: MARKUP });
    client = connect(url, { token: ADMIN, timeoutMs: PATIENCE_MS });
  });

  afterAll(async () => {
    await Promise.all([client.close(), browser.close(), cluster[Symbol.asyncDispose]()]);
    keys[Symbol.dispose]();
  });

  it('shows a reader the problem, the failed step and the job, but no actions', async () => {
    const { token } = await client.tokens.create({ name: 'support', scopes: ['read:orders'] });
    await using tab = await open('', token);
    const listActions = () => tab.page.getByRole('button', { name: ACTIONS }).allInnerTexts();
    await tab.sees('jobs dying');
    await tab.sees(MARKUP);
    const chart = tab.page.getByRole('figure', { name: 'Failures' });
    expect(await chart.innerText()).toMatch(/Failed steps\s+1\s/);
    expect(await listActions()).toEqual([]);
    await tab.follow('orders');
    await tab.page.getByRole('heading', { name: 'orders', level: 1 }).waitFor();
    await tab.sees('jobs dying');
    expect(await listActions()).toEqual([]);
    await tab.press('Show details');
    await tab.follow(/^Job 1-/);
    await tab.sees('invoice');
    expect([await listActions(), tab.errors]).toEqual([[], []]);
  });

  it("changes a threshold from the problem's entry, which then moves to the history", async () => {
    await using tab = await open('');
    await tab.press('Change threshold');
    await tab.enter({ 'Max share': '101' });
    await tab.sees('a share from 0% to 100%');
    await tab.enter({ 'Max share': '40%' });
    await tab.confirm('Save');
    await tab.sees('No problems.');
    const ended = tab.page.getByRole('region', { name: 'Resolved in the last day' });
    expect(await ended.innerText()).toContain(MARKUP);
    expect(await readAlerts()).toMatchObject({ maxDeadShare: 0.4, maxWaitMs: 600_000 });
    expect([await tab.accessibilityIssues(), tab.errors]).toEqual([[], []]);
  });

  it('turns rules off and restores their defaults in the settings', async () => {
    await using tab = await open('');
    await tab.follow('orders');
    const save = async (values: Record<string, string>) => {
      await tab.press('Settings');
      await tab.enter(values, 'Alerts');
      await tab.confirm('Preview');
      await tab.confirm('Apply');
      await tab.page.getByRole('dialog').waitFor({ state: 'detached' });
    };
    await save({ 'Max wait': 'off', 'Max share of failed': '0' });
    expect(await readAlerts()).toMatchObject({
      maxDeadShare: 0.4,
      maxFailedShare: 0,
      maxWaitMs: null,
    });
    await tab.sees('Max wait of a ready job');
    await save({ 'Max wait': '', 'Max share of failed': '', 'Max share of dead': '' });
    expect(await readAlerts()).toBeUndefined();
  });
});
