import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { Browser } from 'playwright-core';
import { findBrowser, startBrowser } from '../support/browser.ts';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { TempFolder } from '../support/temp-folder.ts';
import { TestCluster } from '../support/test-cluster.ts';
import { type Delivered, receive, v1 } from '../support/v1-calls.ts';

const ADMIN = 'an-admin-token-of-some-length';
const MARKUP = '<img src=x onerror=alert(1)>';
const EMAILS = 'notifications.emails.transactional.production';

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

const region = ({ page }: DashboardTab, name: string) => page.getByRole('region', { name });

const figures = ({ page }: DashboardTab, name: string) =>
  page.getByRole('figure', { name }).locator('dd').allTextContents();

// The tests run in order, and each one builds on the topics of those before it.
withBrowser('The overview, workers and charts in a browser', () => {
  let browser: Browser;
  let cluster: TestCluster;
  let keys: TempFolder;
  let url = '';

  beforeAll(async () => {
    keys = new TempFolder();
    writeFileSync(keys.file('admin'), ADMIN, { mode: 0o600 });
    [browser, cluster] = await Promise.all([
      startBrowser(executable ?? ''),
      TestCluster.start(1, ['--admin-token-file', keys.file('admin')]),
    ]);
    url = cluster.url((await cluster.leader()).index);
  });

  afterAll(async () => {
    await Promise.all([browser.close(), cluster[Symbol.asyncDispose]()]);
    keys[Symbol.dispose]();
  });

  const open = (view: string, token = ADMIN) =>
    DashboardTab.open(browser, `${url}/ui/#/${view}`, token);

  async function post<Body>(path: string, body: object, headers: object): Promise<Body> {
    const response = await fetch(`${url}/v1/${path}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify(body),
    });
    return (await response.json()) as Body;
  }

  async function fill(topic: string, count: number): Promise<void> {
    await v1(url, 'PUT', `topics/${topic}`, {});
    const messages = Array.from({ length: count }, (_, body) => ({ body }));
    await v1(url, 'POST', `topics/${topic}/messages`, { messages });
  }

  async function reject(topic: string, max: number, reason: string): Promise<void> {
    const tokens = (await receive(url, topic, { max })).map(({ token }) => token);
    await v1(url, 'POST', `topics/${topic}/reject`, { tokens, reason });
  }

  it('explains the first steps on an empty cluster', async () => {
    await using tab = await open('');
    await tab.sees(`curl -X PUT '${url}/v1/topics/orders'`);
    await tab.follow('Workers');
    await tab.sees('No workers are connected.');
    await tab.follow('Overview');
    await tab.press('Create topic');
    await tab.enter({ Name: 'orders' });
    await tab.confirm('Create');
    await tab.sees('No messages to process.');
    expect(await tab.page.getByRole('figure').count()).toBe(0);
    expect(tab.errors).toEqual([]);
  });

  it('opens on what happened earlier and what needs attention, and links each reason to its dead letters', async () => {
    await Promise.all([fill('orders', 30), fill(EMAILS, 7)]);
    await reject('orders', 3, `${MARKUP} & 100%\n    at charge (pay.js:1)`);
    await reject('orders', 1, 'card declined');
    const tokens = (await receive(url, 'orders', { max: 1 })).map(({ token }) => token);
    await v1(url, 'POST', 'topics/orders/ack', { tokens, runMs: 1500 });
    await v1(url, 'PUT', 'topics/reports', {});
    await v1(url, 'POST', 'topics/reports/pause', { publishing: true });
    const schedule = { topic: 'reports', at: '2020-01-01T00:00:00Z', message: { body: 1 } };
    await v1(url, 'PUT', `schedules/${encodeURIComponent(MARKUP)}`, schedule);

    await using tab = await open('');
    const items = (name: string) => region(tab, name).getByRole('listitem').allTextContents();
    await region(tab, 'Failing schedules').getByRole('link', { name: MARKUP }).waitFor();
    expect(await items('Failing schedules')).toEqual([expect.stringMatching(/topic paused$/)]);
    expect(await items('Topics with no consumer')).toEqual([
      expect.stringMatching(/^notifications.*7 ready$/),
    ]);
    expect(await items('Dead letters')).toEqual([
      expect.stringMatching(/^<img .*> & 100%orders · latest .* ago3$/),
      expect.stringMatching(/^card declinedorders · latest .* ago1$/),
    ]);
    expect(await figures(tab, 'Backlog')).toEqual(['32', '0', '0']);
    expect((await figures(tab, 'Failures'))[1]).toBe('4');
    expect((await figures(tab, 'Latency')).join(' ')).toMatch(/^[\d.]+ m?s [\d.]+ m?s$/);
    await tab.page.getByRole('img', { name: 'Backlog over time' }).hover();
    await tab.page
      .getByRole('figure', { name: 'Latency' })
      .getByText(/^\d\d:\d\d:\d\d$/)
      .waitFor();
    expect(await tab.page.locator('img').count()).toBe(0);
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.follow(`${MARKUP} & 100%`);
    await tab.sees('Showing 3 ');
    expect(tab.errors).toEqual([]);
  });

  it('lists what each worker holds, on its own page and above the messages of a topic', async () => {
    const { messages } = await post<{ messages: Delivered[] }>(
      'topics/orders/receive',
      { max: 6, leaseMs: 600_000 },
      { 'RRMQ-Worker': encodeURIComponent(MARKUP) },
    );
    const ids = messages.map(({ id }) => id);
    await using tab = await open('workers?search=onerror');
    const { page } = tab;
    await tab.sees('1 worker holding 6 messages');
    await tab.press('Show 3 more messages');
    const links = page.getByRole('row', { name: MARKUP }).getByRole('link');
    expect(await links.allTextContents()).toEqual(['orders', ...ids]);
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.follow(ids[5] ?? '');
    await page.getByRole('heading', { name: ids[5] ?? '' }).waitFor();

    await page.setViewportSize({ width: 1440, height: 900 });
    await tab.follow('orders');
    await page.getByRole('figure', { name: 'Failures' }).waitFor();
    const first = await region(tab, 'Message table').getByRole('row').nth(1).boundingBox();
    expect(first?.y).toBeLessThan(650);
    await page.getByText('holding 6 messages').click();
    await region(tab, 'Worker table').getByRole('rowheader', { name: MARKUP }).waitFor();
    expect(await page.locator('img').count()).toBe(0);
    expect(tab.errors).toEqual([]);
  });

  it('fits every table on a phone, and breaks names only after a separator', async () => {
    await using tab = await open('topics');
    await tab.page.setViewportSize({ width: 360, height: 740 });
    await tab.page.getByLabel('Sort topics').selectOption('dead');
    for (const view of ['Topics', 'Workers', 'Overview']) {
      await tab.follow(view);
      await tab.page.getByRole('heading', { name: view, level: 1 }).waitFor();
      await tab.page.getByRole('rowheader').first().waitFor();
      const scrolling = `[...document.querySelectorAll('html, .scrolls')].filter((box) => box.scrollWidth > box.clientWidth).length`;
      expect([view, await tab.page.evaluate(scrolling)]).toEqual([view, 0]);
    }
    // A word that is split across lines has more than one box.
    const boxes = await tab.page.evaluate<number[]>(
      `[...document.querySelectorAll('th .name-text')].flatMap((name) => [...name.childNodes])
        .filter((node) => node instanceof Text)
        .map((word) => { const range = new Range(); range.selectNode(word); return range.getClientRects().length; })`,
    );
    expect(boxes).toEqual([1, 1, 1, 1, 1, 1]);
  });

  it('shows a token only its own topics, and no reasons without the receive scope', async () => {
    const { token } = await post<{ token: string }>(
      'tokens',
      { name: 'producer', scopes: ['publish:orders'] },
      { authorization: `Bearer ${ADMIN}` },
    );
    await using tab = await open('', token);
    await tab.sees('Reasons need the receive scope');
    await tab.sees('4 in 1 topic');
    expect(await figures(tab, 'Backlog')).toEqual(['19', '6', '0']);
    expect(await tab.page.getByRole('main').innerText()).not.toMatch(/emails|reports|declined/);
    await tab.follow('Workers');
    await tab.sees('holding 6 messages');
    expect(await tab.page.locator('.held .id').count()).toBe(0);
    expect(tab.errors).toEqual([]);
  });

  it('lists the largest of many neglected topics, and links to the rest', async () => {
    await Promise.all(Array.from({ length: 60 }, (_, index) => fill(`tenant-${index}`, index + 1)));
    await using tab = await open('');
    const panel = region(tab, 'Topics with no consumer');
    await panel.getByRole('link', { name: 'tenant-59' }).waitFor();
    expect(await panel.getByRole('listitem').count()).toBe(6);
    await tab.follow('61 topics');
    await tab.sees('1–25 of 61 topics');
    expect(tab.errors).toEqual([]);
  });
});
