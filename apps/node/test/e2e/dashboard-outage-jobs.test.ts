import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { v1Endpoints } from '@rrmq/contract';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { startConnected } from '@rrmq/test-support/embedded';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { receive, v1 } from '../support/v1-calls.ts';

const MINUTE = 60_000;
const CARD = 'Card number is invalid';
const REFUSED = 'connect ECONNREFUSED 10.0.0.7:443';
const TIMEOUT = 'The request timed out';
const RESOLVED = 'Resolved in the last day';

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

const listEntries = ({ page }: DashboardTab, name = 'Problems') =>
  page.getByRole('region', { name, exact: true }).getByRole('listitem');

/** Checks the accessibility of a view. Saves a screenshot if `RRMQ_SCREENSHOTS` names a folder. */
async function checkView(tab: DashboardTab, name: string): Promise<void> {
  const folder = process.env['RRMQ_SCREENSHOTS'];
  if (folder !== undefined) {
    mkdirSync(folder, { recursive: true });
    await tab.page.screenshot({ path: join(folder, `${name}.png`) });
  }
  expect(await tab.accessibilityIssues()).toEqual([]);
}

/** Settles up to `max` ready payments. They die of `reason`, or else succeed. */
async function settle(url: string, max: number, reason?: string): Promise<void> {
  const tokens = (await receive(url, 'payments', { max })).map(({ token }) => token);
  await v1(url, 'POST', `topics/payments/${reason ? 'reject' : 'ack'}`, { tokens, reason });
}

async function run(url: string, count: number, reason?: string): Promise<void> {
  const messages = Array.from({ length: count }, () => ({ body: 1 }));
  await v1(url, 'POST', 'topics/payments/messages', { messages });
  await settle(url, count, reason);
}

withBrowser('The jobs of an outage in a browser', () => {
  let browser: Browser;
  beforeAll(async () => void (browser = await startBrowser(executable ?? '')));
  afterAll(() => browser.close());

  /** Starts a queue whose clock moves only on request. */
  async function start(settings: object = {}) {
    const embedded = await startConnected({ frozenAt: Date.now() - 600 * MINUTE });
    const { client, queue } = embedded;
    await client.topics.create('failed');
    await client.topics.create('payments', settings);
    async function pass(minutes: number): Promise<void> {
      await queue.advance(minutes * MINUTE);
      await client.problems();
    }
    async function recover(): Promise<void> {
      await pass(1);
      await pass(11);
      await run(queue.url, 200);
      await pass(1);
    }
    async function open(): Promise<DashboardTab> {
      const tab = await DashboardTab.open(browser, 'about:blank');
      await tab.page.clock.install({ time: await queue.now() });
      await tab.page.goto(`${queue.url}/ui/`);
      return tab;
    }
    return { ...embedded, url: queue.url, pass, recover, open };
  }

  describe.each([
    ['in their topic', {}],
    ['in a dead-letter topic', { deadLetterTo: { topic: 'failed' } }],
  ])('with dead letters %s', (_, settings) => {
    it('counts, lists and redrives the jobs with its errors, and no others', async () => {
      await using t = await start(settings);
      await run(t.url, 4, CARD);
      await run(t.url, 150);
      await t.pass(4.9);
      await run(t.url, 10, TIMEOUT);
      await run(t.url, 1, CARD);
      await run(t.url, 40, REFUSED);
      await t.pass(1);
      await using tab = await t.open();
      const entry = listEntries(tab);
      await entry.getByText('50 dead letters').waitFor();
      await entry.getByText('5 other dead letters').waitFor();
      await entry.getByText('that died of other errors').waitFor();
      await checkView(tab, 'outage-errors');
      await entry.getByRole('link', { name: 'View dead jobs' }).click();
      await tab.sees(/^Showing 50 jobs/);
      await tab.press('Search');
      await tab.press('Redrive matching');
      await tab.page.getByRole('button', { name: 'Redrive 50 jobs' }).waitFor();
      await checkView(tab, 'outage-errors-dialog');
      await tab.confirm('Cancel');

      await t.recover();
      await tab.page.goto(`${t.url}/ui/`);
      await listEntries(tab, RESOLVED).getByRole('button', { name: 'Redrive jobs' }).click();
      await tab.confirm('Redrive 50 jobs');
      await listEntries(tab, RESOLVED).getByText('Finished').waitFor();
      await tab.sees('5 other dead letters');
      expect((await t.client.topics.get('payments')).stats.ready).toBe(50);
      expect(tab.errors).toEqual([]);
    });

    it('keeps offering the redrive for the jobs that die again', async () => {
      await using t = await start(settings);
      await run(t.url, 35, REFUSED);
      await t.recover();
      await using tab = await t.open();
      const entry = listEntries(tab, RESOLVED);
      await entry.getByRole('button', { name: 'Redrive jobs' }).click();
      await tab.confirm('Redrive 35 jobs');
      await entry.getByText('Finished').waitFor();
      await settle(t.url, 5, REFUSED);
      await settle(t.url, 30);
      await t.pass(1);
      await entry.getByText('Needs a redrive').waitFor();
      expect(await entry.locator('.affected').innerText()).toBe('5 dead letters');
      await checkView(tab, 'outage-died-again');
      await entry.getByRole('button', { name: 'Redrive jobs' }).click();
      await tab.confirm('Redrive 5 jobs');
      await entry.getByText('Finished').waitFor();
    });
  });

  it('states each problem once after a redrive has failed', async () => {
    await using t = await start();
    await run(t.url, 35, 'Order 1 is locked');
    await t.recover();
    await v1(t.url, 'POST', 'topics/payments/dead/redrive', {});
    await settle(t.url, 35, 'Order 2 is locked');
    await t.pass(1);
    await using tab = await t.open();
    const expected = ['Jobs failing', 'Jobs dying'];
    await listEntries(tab).getByText('35 dead letters').waitFor();
    expect(await listEntries(tab).locator('.kind').allInnerTexts()).toEqual(expected);
    await t.recover();
    const ended = listEntries(tab, RESOLVED);
    await ended.getByText('35 dead letters').waitFor();
    expect((await ended.locator('.kind').allInnerTexts()).toSorted()).toEqual(expected.toSorted());
  });

  it('does not call the outage of a deleted topic finished', async () => {
    await using t = await start();
    await run(t.url, 35, REFUSED);
    await t.recover();
    await using tab = await t.open();
    const entry = listEntries(tab, RESOLVED);
    await entry.getByText('Needs a redrive').waitFor();
    await v1(t.url, 'DELETE', 'topics/payments');
    await entry.getByText('Topic deleted').waitFor();
    await tab.page.reload();
    await entry.getByText('Topic deleted').waitFor();
    expect(await entry.innerText()).not.toMatch(/Finished|redrive/i);
    await checkView(tab, 'outage-deleted');
  });

  it('still offers the redrive after the leader has been killed', async () => {
    await using cluster = await TestCluster.start(3, STEADY_LEADER);
    const { index } = await cluster.leader();
    const url = cluster.url(index);
    const countProblems = async (): Promise<number> => {
      const response = await fetch(`${url}/v1/problems`);
      return v1Endpoints.listProblems.replies[200].parse(await response.json()).total;
    };
    await v1(url, 'PUT', 'topics/payments', {});
    await run(url, 4, CARD);
    await run(url, 150);
    await run(url, 50, REFUSED);
    await until('the alarm', async () => (await countProblems()) === 2);
    await run(url, 500);
    await until('the recovery', async () => (await countProblems()) === 0);
    cluster.node(index).signal('SIGKILL');
    const next = await cluster.leader(undefined, index);

    await using tab = await DashboardTab.open(browser, `${cluster.url(next.index)}/ui/`);
    const entry = listEntries(tab, RESOLVED).filter({ hasText: 'Needs a redrive' });
    await entry.getByText('50 dead letters').waitFor();
    await checkView(tab, 'outage-failover');
    await entry.getByRole('button', { name: 'Redrive jobs' }).click();
    await tab.confirm('Redrive 50 jobs');
    await listEntries(tab, RESOLVED).getByText('Finished').waitFor();
    await tab.sees('4 other dead letters');
  }, 120_000);
});
