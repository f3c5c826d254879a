import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { startConnected } from '@rrmq/test-support/embedded';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { receive, v1 } from '../support/v1-calls.ts';

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
const ERROR = 'The provider is unavailable';
const TIMESTAMP = /\d{4}-\d\d-\d\dT\d\d/;

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

/** Checks the accessibility and the times of a view. Saves screenshots if `RRMQ_SCREENSHOTS` names a folder. */
async function checkView(tab: DashboardTab, name: string): Promise<void> {
  const { page } = tab;
  const folder = process.env['RRMQ_SCREENSHOTS'];
  for (const width of folder === undefined ? [] : [390, 1280]) {
    mkdirSync(folder ?? '', { recursive: true });
    await page.setViewportSize({ width, height: 1000 });
    await page.screenshot({ path: join(folder ?? '', `${name}-${width}.png`) });
  }
  expect(await tab.accessibilityIssues()).toEqual([]);
  expect(await page.locator('body').innerText()).not.toMatch(TIMESTAMP);
  const tooltips = `[...document.querySelectorAll('[title]')].map(({ title }) => title).join()`;
  expect(await page.evaluate(tooltips)).not.toMatch(TIMESTAMP);
}

const listEntries = ({ page }: DashboardTab, name: string) =>
  page.getByRole('region', { name, exact: true }).getByRole('listitem');

withBrowser('An outage in a browser', () => {
  let browser: Browser;
  beforeAll(async () => void (browser = await startBrowser(executable ?? '')));
  afterAll(() => browser.close());

  it('leads from the alarm to a redrive of exactly its jobs', async () => {
    await using embedded = await startConnected({ frozenAt: Date.now() - 200 * DAY - 3 * HOUR });
    const { client, queue } = embedded;
    const { url } = queue;
    const payments = client.topic('payments');
    await client.topics.create('payments');
    /** Runs 60 jobs that die of `reason` or else succeed. Then skips time, and returns the number of problems. */
    async function charge(label: string, reason: string | undefined, thenMs: number) {
      await payments.publishMany(Array.from({ length: 60 }, (_, n) => ({ body: `${label} ${n}` })));
      const tokens = (await receive(url, 'payments', { max: 60 })).map(({ token }) => token);
      await v1(url, 'POST', `topics/payments/${reason ? 'reject' : 'ack'}`, { tokens, reason });
      await queue.advance(thenMs);
      return (await client.problems()).total;
    }
    async function recover(): Promise<void> {
      for (let round = 0; round < 3; round += 1) await charge('paid', undefined, 3 * MINUTE);
      expect(await charge('paid', undefined, MINUTE)).toBe(0);
    }
    await charge('old', ERROR, 200 * DAY);
    await recover();
    await charge('outage', ERROR, MINUTE);
    expect(await charge('outage', ERROR, MINUTE)).toBe(2);

    await using tab = await DashboardTab.open(browser, `${url}/ui/`);
    const followClock = async () => tab.page.clock.setSystemTime(await queue.now());
    await followClock();
    await tab.page.reload();
    const alarm = listEntries(tab, 'Problems');
    await alarm.waitFor();
    expect(await alarm.locator('.kind').allInnerTexts()).toEqual(['Jobs failing', 'Jobs dying']);
    expect(await alarm.getByText(ERROR).count()).toBe(1);
    expect(await alarm.getByText('Fix the cause').count()).toBe(1);
    const buttons = await alarm.getByRole('button').allInnerTexts();
    expect(buttons).toEqual(['Show details', 'Redrive jobs', 'Change threshold']);
    await checkView(tab, 'alarm');
    const readFill = (selector: string) =>
      tab.page.evaluate(`getComputedStyle(document.querySelector('${selector}')).backgroundColor`);
    expect(await readFill('.entry .primary')).toBe(await readFill('.problems'));
    await tab.press('Redrive jobs');
    await tab.sees('This problem has not ended.');
    await tab.confirm('Cancel');
    await tab.press('Change threshold');
    expect(await tab.page.getByRole('dialog').getByRole('textbox').count()).toBe(2);
    await checkView(tab, 'thresholds');
    await tab.enter({ 'Max share of dead': '12%' });
    await tab.confirm('Save');
    await tab.sees('The threshold is now 12%.');
    const { alerts } = (await client.topics.get('payments')).settings;
    expect(alerts).toMatchObject({ maxDeadShare: 0.12, maxFailedShare: 0.667 });

    await recover();
    await queue.advance(2 * HOUR);
    await recover();
    await charge('later', ERROR, MINUTE);
    await recover();
    await followClock();
    await tab.page.reload();
    await tab.sees('No problems.');
    const ended = listEntries(tab, 'Resolved in the last day');
    await ended.nth(1).getByText('120 dead letters').waitFor();
    expect(await ended.nth(0).getByRole('button').allInnerTexts()).toEqual(['Redrive jobs']);
    await checkView(tab, 'recovery');
    expect(await readFill('.entry .primary')).not.toBe(await readFill('.problems'));
    await tab.sees('2 outages still need a redrive');
    await ended.nth(0).getByRole('button').click();
    await tab.page.getByRole('button', { name: 'Redrive 60 jobs' }).waitFor();
    await tab.confirm('Cancel');
    await ended.nth(1).getByRole('link', { name: 'View dead jobs' }).click();
    await tab.press('Redrive matching');
    await tab.page.getByRole('button', { name: 'Redrive 120 jobs' }).waitFor();
    await tab.confirm('Cancel');

    await tab.page.goto(`${url}/ui/#/topics/payments?state=dead`);
    await tab.sees('Showing 50 of 240 jobs, newest first');
    const firstRow = tab.page.getByRole('region', { name: 'Job table' }).getByRole('row').nth(1);
    expect(await firstRow.innerText()).toContain('later 59');
    await checkView(tab, 'topic');
    await tab.follow('Next');
    await firstRow.getByText('"later 9"').waitFor();
    await ended.nth(1).getByRole('button', { name: 'Redrive jobs' }).click();
    await tab.page.getByRole('button', { name: 'Redrive 120 jobs' }).waitFor();
    await checkView(tab, 'redrive');
    await tab.confirm('Redrive 120 jobs');
    await tab.sees('120 jobs in 1 topic.');
    const labels: unknown[] = [];
    for await (const { body } of payments.peek({ state: 'ready' }))
      labels.push(String(body).split(' ')[0]);
    expect(labels).toEqual(Array.from({ length: 120 }, () => 'outage'));
    expect(tab.errors).toEqual([]);
  });

  it('links to the jobs that have moved to a dead-letter topic, and to no others there', async () => {
    await using embedded = await startConnected({ frozenAt: Date.now() - MINUTE });
    const { client, queue } = embedded;
    await client.topics.create('failed');
    await client.topic('failed').publish('published here');
    for (const [topic, count] of [
      ['refunds', 2],
      ['orders', 60],
    ] as const) {
      await client.topics.create(topic, { deadLetterTo: { topic: 'failed' } });
      await client.topic(topic).publishMany(Array.from({ length: count }, () => ({ body: topic })));
    }
    for (const topic of ['orders', 'refunds']) {
      const tokens = (await receive(queue.url, topic, { max: 60 })).map(({ token }) => token);
      await v1(queue.url, 'POST', `topics/${topic}/reject`, { tokens, reason: ERROR });
    }
    await queue.advance(MINUTE);

    await using tab = await DashboardTab.open(browser, `${queue.url}/ui/#/topics/orders`);
    await listEntries(tab, 'Problems').getByRole('link', { name: /jobs$/i }).click();
    await tab.sees('Showing 50 jobs. There may be more.');
    await tab.press('Find more');
    await tab.sees(/^Showing 60 jobs\.$/);
    await tab.press('Redrive matching');
    await tab.page.getByRole('button', { name: 'Redrive 60 jobs' }).waitFor();
    expect(tab.errors).toEqual([]);
  });

  it('downloads selected dead letters in the order of their publication', async () => {
    await using embedded = await startConnected();
    const { client, queue } = embedded;
    await client.topics.create('ledger');
    const bodies = Array.from({ length: 12 }, (_, n) => n + 1);
    await client.topic('ledger').publishMany(bodies.map((body) => ({ body })));
    const tokens = (await receive(queue.url, 'ledger', { max: 12 })).map(({ token }) => token);
    await v1(queue.url, 'POST', 'topics/ledger/reject', { tokens });

    await using tab = await DashboardTab.open(
      browser,
      `${queue.url}/ui/#/topics/ledger?state=dead`,
    );
    async function download(): Promise<unknown[]> {
      const [file] = await Promise.all([tab.page.waitForEvent('download'), tab.press('Download')]);
      const lines = readFileSync(await file.path(), 'utf8')
        .trim()
        .split('\n');
      return lines.map((line) => (JSON.parse(line) as { body: unknown }).body);
    }
    const boxes = tab.page.locator('tbody').getByRole('checkbox');
    for (const row of [2, 10, 0]) await boxes.nth(row).check();
    expect(await download()).toEqual([2, 10, 12]);
    await tab.page.locator('thead').getByRole('checkbox').check();
    expect(await download()).toEqual(bodies);
  });

  it('shows failing backups on the Cluster page, where nothing is green and no node looks dead', async () => {
    using folder = new TempFolder();
    writeFileSync(folder.file('saved'), 'not a directory');
    const flags = ['--backup-to', folder.file('saved'), '--backup-interval-ms', '300'];
    await using cluster = await TestCluster.start(3, [...STEADY_LEADER, ...flags]);
    const url = cluster.url((await cluster.leader()).index);
    await v1(url, 'PUT', 'topics/reports', {});
    await v1(url, 'POST', 'topics/reports/pause', { publishing: true });
    await v1(url, 'PUT', 'schedules/once', { topic: 'reports', at: '2020-01-01T00:00:00Z' });

    await using tab = await DashboardTab.open(browser, `${url}/ui/`);
    await tab.sees('schedule failing');
    await tab.page.locator('a.pill.bad', { hasText: '1 cluster problem' }).click();
    await tab.sees('3 of 3 nodes online, 1 cluster problem.');
    const leader = tab.page.locator('.node', {
      has: tab.page.getByText('leader', { exact: true }),
    });
    expect(await leader.innerText()).toContain('Online for');
    expect(await tab.page.locator('.node.bad, .node.down, .node .pill.bad').count()).toBe(0);
    expect(await leader.getByRole('button', { name: 'Remove' }).getAttribute('class')).toBe(
      'quiet',
    );
    expect(await tab.page.locator('main .primary').allInnerTexts()).toEqual(['Download a backup']);
    expect(await listEntries(tab, 'Problems').allInnerTexts()).toEqual([
      expect.stringMatching(/Automatic backups are failing on node \d\./),
    ]);
    expect(await tab.page.locator('main .good').count()).toBe(0);
    await tab.page.locator('.pill.bad', { hasText: 'Last backup unknown' }).waitFor();
    await checkView(tab, 'cluster');
    const [file] = await Promise.all([
      tab.page.waitForEvent('download'),
      tab.press('Download a backup'),
    ]);
    expect(readFileSync(await file.path(), 'latin1')).toMatch(/^RRMQ/);
    // A poll can time out on a busy machine.
    expect(tab.errors.filter((text) => !text.includes('504'))).toEqual([]);
  });
});
