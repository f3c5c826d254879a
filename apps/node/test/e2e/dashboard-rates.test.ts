import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { receive, v1 } from '../support/v1-calls.ts';

const HOUR_MS = 3_600_000;
const RATES = [
  { limit: 1000, periodMs: HOUR_MS, burst: 100, unit: 'calls' },
  { limit: 400_000, periodMs: HOUR_MS, burst: 300_000, unit: 'tokens', defaultCost: 2000 },
];

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

withBrowser('Shared rates in a browser', () => {
  let browser: Browser;
  let cluster: TestCluster;
  let tab: DashboardTab;
  let url = '';

  const send = async (method: string, path: string, body?: object) =>
    (await v1(url, method, path, body)).body;
  const visit = (view: string) => tab.page.goto(`${url}/ui/#/${view}`);

  async function saveSettings(): Promise<void> {
    await tab.confirm('Preview');
    await tab.confirm('Apply');
    await tab.page.getByRole('dialog').waitFor({ state: 'detached' });
  }

  beforeAll(async () => {
    [browser, cluster] = await Promise.all([
      startBrowser(executable ?? ''),
      TestCluster.start(1, STEADY_LEADER),
    ]);
    url = cluster.url((await cluster.leader()).index);
    await send('PUT', 'topics/model', { rate: RATES });
    await send('PUT', 'topics/summaries', { rateFrom: 'model' });
    tab = await DashboardTab.open(browser, `${url}/ui/#/workers`);
  });

  afterAll(() => Promise.all([browser.close(), cluster[Symbol.asyncDispose]()]));

  it("shows the usage, the owner, a handler's pause and the cost of a job", async () => {
    await send('POST', 'topics/summaries/messages', { body: 1, cost: { tokens: 250_000 } });
    const tokens = (await receive(url, 'summaries', { waitMs: 10_000 })).map(({ token }) => token);
    await send('POST', 'topics/summaries/release', { tokens, delayMs: HOUR_MS, scope: 'topic' });
    await visit('topics/summaries');
    await tab.sees('250,000 of 400,000 tokens');
    await tab.sees(/^by a handler until/);
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.follow('model');
    await tab.sees(/rate 400,000 tokens per/);
    await visit('topics/summaries/messages/2-1');
    await tab.sees('tokens=250000');
    expect(tab.errors).toEqual([]);
  });

  it('keeps the rates and the owner when another setting is saved, and adds a rate', async () => {
    for (const topic of ['summaries', 'model']) {
      const { settings } = await send('GET', `topics/${topic}`);
      await visit(`topics/${topic}`);
      await tab.page.getByRole('heading', { name: topic }).waitFor();
      await tab.press('Settings');
      await tab.enter({ 'Lease duration': '5s' });
      await saveSettings();
      const saved = await send('GET', `topics/${topic}`);
      expect(saved['settings']).toEqual({ ...(settings as object), leaseMs: 5000 });
    }
    // The dialog refuses to save if the page has not yet loaded the previous change.
    await tab.page.reload();
    await tab.press('Settings');
    await tab.press('Add rate');
    await tab.enter({ 'Rate 3': '50 images/d', 'Default cost 3': '0' }, 'Topic limits');
    await saveSettings();
    const images = { limit: 50, periodMs: 24 * HOUR_MS, burst: 5, unit: 'images', defaultCost: 0 };
    expect(await send('GET', 'topics/model')).toMatchObject({
      settings: { rate: [...RATES, images] },
    });
  });
});
