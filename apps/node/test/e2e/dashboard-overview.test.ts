import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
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
      TestCluster.start(1, ['--admin-token-file', keys.file('admin'), '--no-require-tokens']),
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

  /** Leaves 60 jobs waiting for a retry, and one that was published with a delay. */
  async function failPayments(): Promise<void> {
    const backoff = { initialMs: 3_600_000, maxMs: 3_600_000 };
    await v1(url, 'PUT', 'topics/payments', { backoff });
    const messages = Array.from({ length: 60 }, (_, body) => ({ body }));
    await v1(url, 'POST', 'topics/payments/messages', { messages });
    await v1(url, 'POST', 'topics/payments/messages', { body: 'later', delayMs: 3_600_000 });
    const tokens = (await receive(url, 'payments', { max: 60 })).map(({ token }) => token);
    await v1(url, 'POST', 'topics/payments/nack', { tokens: tokens.slice(2), reason: MARKUP });
    await v1(url, 'POST', 'topics/payments/nack', { tokens: tokens.slice(0, 2), reason: 'fraud' });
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
    await tab.sees('No jobs to process.');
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
    const entry = region(tab, 'Problems').getByRole('listitem').filter({ hasText: MARKUP });
    await entry.getByRole('link', { name: 'Schedule' }).waitFor();
    // On a slow machine, the rejected jobs are listed by now too.
    const failing = entry.filter({ hasText: 'schedule failing' });
    expect(await failing.textContent()).toMatch(
      /^reports.*Schedule failing .*Publishing is paused/,
    );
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
    await tab.sees('1 worker holding 6 jobs');
    await tab.press('Show 3 more jobs');
    const links = page.getByRole('row', { name: MARKUP }).getByRole('link');
    expect(await links.allTextContents()).toEqual(['orders', ...ids]);
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.follow(ids[5] ?? '');
    await page.getByRole('heading', { name: ids[5] ?? '' }).waitFor();

    await page.setViewportSize({ width: 1440, height: 900 });
    await tab.follow('orders');
    await page.getByRole('figure', { name: 'Failures' }).waitFor();
    await region(tab, 'Job table').waitFor();
    // The rejected messages become a problem after a while, which moves the table down.
    const top = await page.evaluate<number>(
      `document.querySelector('.messages tbody').getBoundingClientRect().y - (document.querySelector('.problems')?.offsetHeight ?? 0)`,
    );
    expect(top).toBeLessThan(650);
    await page.getByText('holding 6 jobs').click();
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

  it('shows a token only its own topics, and no reasons without the read scope', async () => {
    await failPayments();
    const { token } = await post<{ token: string }>(
      'tokens',
      { name: 'producer', scopes: ['publish:orders'] },
      { authorization: `Bearer ${ADMIN}` },
    );
    await using tab = await open('', token);
    await tab.sees('Reasons need the read scope');
    await tab.sees('4 in 1 topic');
    expect(await figures(tab, 'Backlog')).toEqual(['19', '6', '0']);
    expect(await tab.page.getByRole('main').innerText()).not.toMatch(
      /emails|reports|declined|payments/,
    );
    await tab.follow('Workers');
    await tab.sees('holding 6 jobs');
    expect(await tab.page.locator('.held .id').count()).toBe(0);
    expect(tab.errors).toEqual([]);
  });

  it('lists the worst of many problems, and marks their topics', async () => {
    const schedule = { topic: 'reports', at: '2020-01-01T00:00:00Z', message: { body: 1 } };
    await Promise.all(
      Array.from({ length: 9 }, (_, index) => v1(url, 'PUT', `schedules/s${index}`, schedule)),
    );
    await using tab = await open('');
    const failing = region(tab, 'Problems').getByText('schedule failing');
    await tab.page.getByRole('button', { name: /^Show \d+ more problems/ }).click();
    await failing.nth(9).waitFor();
    await tab.follow('Topics');
    await tab.page.getByRole('rowheader', { name: /^reports.*schedule failing/ }).waitFor();
    await tab.follow('reports');
    await region(tab, 'Problems').getByRole('link', { name: 'Schedule' }).first().click();
    await tab.sees('This schedule is failing.');
    expect(tab.errors).toEqual([]);
  });

  it('tells retrying jobs from scheduled ones, and runs or rejects those that match', async () => {
    await using tab = await open('topics/payments?state=retrying');
    await tab.sees('Showing 50 of 60 jobs, oldest first');
    await tab.follow('Show newest first');
    await tab.sees('Showing 50 of 60 jobs, newest first');
    const firstId = region(tab, 'Job table').getByRole('link').first();
    expect(await firstId.textContent()).toMatch(/-60$/);

    await tab.follow('Overview');
    await region(tab, 'Retrying jobs').getByRole('link', { name: 'fraud' }).click();
    await tab.press('Reject matching');
    await tab.enter({ Reason: 'Confirmed fraud' });
    await tab.confirm('Reject 2 jobs');
    await tab.sees('Rejected 2 jobs in 1 topic.');

    await tab.follow('Overview');
    await tab.sees('Confirmed fraud');
    await tab.follow('Topics');
    await tab.follow('58 retrying');
    await region(tab, 'Problems').getByText(MARKUP).waitFor();
    await tab.press('Run retrying jobs now');
    await tab.confirm('Run 58 jobs now');
    await tab.sees('Queued 58 jobs in 1 topic.');
    expect(await receive(url, 'payments', { max: 100 })).toHaveLength(58);
    expect(await tab.page.locator('img').count()).toBe(0);
    expect(tab.errors).toEqual([]);
  });

  it("shows how a schedule's job ended", async () => {
    await v1(url, 'PUT', 'topics/nightly', {});
    const schedule = { topic: 'nightly', cron: '0 3 1 1 *', message: { body: 1 } };
    await v1(url, 'PUT', 'schedules/nightly', schedule);
    await v1(url, 'POST', 'schedules/nightly/run');
    await reject('nightly', 1, MARKUP);
    await using tab = await open('schedules/nightly');
    await region(tab, 'Run table')
      .getByRole('row', { name: /^dead .*<img src=x/ })
      .waitFor();
    expect(tab.errors).toEqual([]);
  });
});
