import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { startConnected } from '@rrmq/test-support/embedded';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';
import type { Browser, Locator } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { receive, v1 } from '../support/v1-calls.ts';

const MINUTE = 60_000;
const ERROR = 'Error: 503 Service Unavailable from api.payments.example';
const RESOLVED = 'Resolved in the last day';

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

const listEntries = ({ page }: DashboardTab, name = 'Problems') =>
  page.getByRole('region', { name, exact: true }).getByRole('listitem');

const findBottom = async (locator: Locator): Promise<number> => {
  const { y = Infinity, height = 0 } = (await locator.boundingBox()) ?? {};
  return y + height;
};

withBrowser('The entries of problems in a browser', () => {
  let browser: Browser;
  beforeAll(async () => void (browser = await startBrowser(executable ?? '')));
  afterAll(() => browser.close());

  /** Starts a queue whose clock moves only on request. */
  async function start(options: { dataDir?: string; frozenAt?: number } = {}) {
    const embedded = await startConnected({ frozenAt: Date.now() - 600 * MINUTE, ...options });
    const { client, queue } = embedded;
    const publish = (topic: string, count: number, name = 'charge') =>
      client
        .topic(topic)
        .publishMany(Array.from({ length: count }, () => ({ body: 1, attributes: { name } })));
    /** Settles the ready jobs. They die of `reason`, or else succeed. */
    async function settle(topic: string, reason?: string): Promise<void> {
      const tokens = (await receive(queue.url, topic, { max: 500 })).map(({ token }) => token);
      await v1(queue.url, 'POST', `topics/${topic}/${reason ? 'reject' : 'ack'}`, {
        tokens,
        reason,
      });
    }
    async function run(topic: string, count: number, reason?: string, name?: string) {
      await publish(topic, count, name);
      await settle(topic, reason);
    }
    async function pass(minutes: number): Promise<void> {
      await queue.advance(minutes * MINUTE);
      await client.problems();
    }
    /** Plays an outage that ends after 13 minutes. */
    async function playOutage(topic: string, count: number): Promise<void> {
      await run(topic, count, ERROR);
      await pass(1);
      await pass(11);
      await run(topic, 200);
      await pass(1);
    }
    async function open(view = ''): Promise<DashboardTab> {
      const tab = await DashboardTab.open(browser, 'about:blank');
      await tab.page.clock.install({ time: await queue.now() });
      await tab.page.goto(`${queue.url}/ui/#/${view}`);
      return tab;
    }
    return { ...embedded, publish, settle, run, pass, playOutage, open };
  }

  describe('during three outages', () => {
    let t: Awaited<ReturnType<typeof start>>;
    let tab: DashboardTab;
    let payments: Locator;

    beforeAll(async () => {
      t = await start();
      for (const topic of ['payments', 'emails', 'login-codes'])
        await t.client.topics.create(topic);
      await t.run('payments', 228, ERROR);
      await t.run('emails', 60, undefined, 'welcome');
      await t.run('emails', 100, 'TypeError: Cannot read properties of undefined', 'receipt');
      await t.run('emails', 20, undefined, 'welcome');
      await t.run('login-codes', 2, 'expired');
      for (const topic of ['payments', 'emails', 'login-codes']) await t.publish(topic, 78);
      for (const minutes of [1, 6, 6.4]) await t.pass(minutes);
      for (const topic of ['payments', 'emails', 'login-codes'])
        await t.client.topics.update(topic, { alerts: { maxWaitMs: null } });
      await t.pass(0.05);
      tab = await t.open();
      payments = listEntries(tab).filter({ hasText: ERROR });
      await listEntries(tab).nth(2).locator('.figure').waitFor();
    });

    afterAll(async () => {
      await tab[Symbol.asyncDispose]();
      await t[Symbol.asyncDispose]();
    });

    it('heads an entry with its topic, and states each problem, error and advice once', async () => {
      expect(await payments.getByRole('heading').allInnerTexts()).toEqual(['payments']);
      expect(await payments.locator('.title .pill').innerText()).toBe('Critical');
      expect(await payments.locator('.line > span').allInnerTexts()).toEqual([
        '78 ready jobs are waiting.',
        '20 of the last 20 "charge" attempts failed.',
        '228 of the last 228 jobs died.',
      ]);
      expect(await payments.locator('.advice').innerText()).toMatch(
        /^Start a worker.* Fix the cause/,
      );
      await tab.sees(/^\d problems in 3 topics, worst first$/);
      expect(await payments.locator('.affected').innerText()).toMatch(
        /^228 dead letters\s+78 ready$/,
      );
      expect(await payments.innerText()).not.toMatch(/limit|alerts\./);

      await payments.getByRole('button', { name: 'Show details' }).click();
      const text = await payments.innerText();
      for (const once of [ERROR, 'Fix the cause', 'Start a worker', 'The limit is 10%.'])
        expect(text.split(once)).toHaveLength(2);
      expect(await tab.accessibilityIssues()).toEqual([]);
      await payments.getByRole('button', { name: 'Hide details' }).click();
    });

    it("fits all of them on a laptop's screen, and one on half of a phone's", async () => {
      await tab.page.setViewportSize({ width: 1280, height: 720 });
      expect(await listEntries(tab).count()).toBe(3);
      expect(await findBottom(listEntries(tab).last())).toBeLessThan(720);
      await tab.page.setViewportSize({ width: 390, height: 844 });
      for (const entry of await listEntries(tab).all())
        expect((await entry.boundingBox())?.height).toBeLessThan(844 / 2);
    });

    it('gives each entry one primary action, which is not a redrive without a worker', async () => {
      const byTopic: Record<string, string[]> = {};
      for (const entry of await listEntries(tab).all())
        byTopic[await entry.getByRole('heading').innerText()] = await entry
          .locator('.primary')
          .allInnerTexts();
      expect(byTopic).toEqual({
        payments: ['View workers'],
        emails: ['View workers'],
        'login-codes': ['View workers'],
      });
      const filled = await tab.page
        .evaluate(`[...document.querySelectorAll('.entry :is(a, button)')]
        .filter((each) => getComputedStyle(each).backgroundColor !== 'rgba(0, 0, 0, 0)' && !each.matches(':hover'))
        .map((each) => each.className)`);
      expect(filled).toEqual(['primary', 'primary', 'primary']);
    });

    it('writes times and labels as a person would', async () => {
      expect(await payments.locator('.title time').innerText()).toMatch(
        /^Started 1\d minutes ago$/,
      );
      const emails = listEntries(tab).filter({ hasText: 'TypeError' });
      await emails.getByRole('button', { name: 'Show details' }).click();
      await emails.getByRole('link', { name: 'View dead “receipt” jobs' }).first().waitFor();
      expect(await tab.page.locator('.problems').first().innerText()).not.toMatch(
        /\d\.\d+ (?:s|min|h)\b/,
      );
      expect(tab.errors).toEqual([]);
    });
  });

  it.each([
    ['in its topic', {}],
    ['in a dead-letter topic', { deadLetterTo: { topic: 'failed' } }],
  ])('puts a resolved outage first until its dead letters %s are redriven', async (_, settings) => {
    await using t = await start();
    await t.client.topics.create('failed');
    await t.client.topics.create('emails', settings);
    await t.run('emails', 200);
    await t.run('emails', 7, 'The address is invalid');
    await t.pass(6);
    await t.run('emails', 200);
    await t.pass(60);
    await t.playOutage('emails', 348);
    // More problems end after it than a poll loads.
    const idle = Array.from({ length: 51 }, (_unused, n) => `idle-${n}`);
    await Promise.all(idle.map((topic) => t.client.topics.create(topic)));
    await Promise.all(idle.map((topic) => t.publish(topic, 1)));
    for (const minutes of [1, 1]) await t.pass(minutes);
    await Promise.all(idle.map((topic) => t.settle(topic)));
    await t.pass(1);

    await using tab = await t.open();
    const first = listEntries(tab, RESOLVED).first();
    await first.getByText('348 dead letters').waitFor();
    await first.getByText('Needs a redrive').waitFor();
    expect(await first.locator('.title time').innerText()).toMatch(
      /^Ended \d minutes ago, after 13 minutes$/,
    );
    expect(await listEntries(tab, RESOLVED).count()).toBe(3);
    expect(await tab.accessibilityIssues()).toEqual([]);

    await first.getByRole('button', { name: 'Redrive jobs' }).click();
    await tab.sees("This selects 348 of the topic's 355 dead letters.");
    await tab.confirm('Redrive 348 jobs');
    await first.getByText('Finished').waitFor();
    expect(await first.getByRole('button').count()).toBe(0);
    expect(await tab.page.getByRole('heading', { name: RESOLVED }).innerText()).toBe(RESOLVED);
    expect(await tab.accessibilityIssues()).toEqual([]);
    await first.getByRole('link', { name: '7 other dead letters' }).click();
    await tab.sees('Showing 7 jobs.');
    expect(tab.errors).toEqual([]);
  });

  it('offers the earlier deaths of an outage whose start the leader may have missed', async () => {
    using folder = new TempFolder();
    const options = { dataDir: folder.path, frozenAt: Date.now() - 600 * MINUTE };
    {
      await using before = await start(options);
      await before.client.topics.create('payments');
      await before.run('payments', 45, ERROR);
    }
    await using t = await start({ ...options, frozenAt: options.frozenAt + MINUTE });
    await t.pass(1);
    await t.playOutage('payments', 25);
    await using tab = await t.open('topics/payments');
    const entry = listEntries(tab, RESOLVED);
    await entry.getByText('45 other dead letters').waitFor();
    await entry.getByText('may have begun before this leader').waitFor();
    await entry.getByRole('button', { name: 'Redrive jobs' }).click();
    await tab.sees('can flood a service that has just recovered');
    await tab.page.getByRole('dialog').getByRole('link', { name: 'Review those too' }).click();
    await tab.sees('Showing 45 jobs.');
    // The dialog opens before the page has counted the dead letters again.
    const opened = tab.page.getByRole('dialog').waitFor();
    await tab.page.route('**/v1/count?*', (route) => opened.then(() => route.continue()));
    await tab.page.goBack();
    await entry.getByRole('link', { name: 'Review those too' }).waitFor();
    await entry.getByRole('button', { name: 'Redrive jobs' }).click();
    await tab.sees("This selects 25 of the topic's 70 dead letters.");
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.confirm('Include all earlier dead letters');
    await tab.confirm('Redrive 70 jobs');
    await entry.getByText('Finished').waitFor();
    expect(await entry.innerText()).not.toMatch(/other dead|leader/);
  });

  it('leaves older, unrelated dead letters out of the redrive of an outage', async () => {
    await using t = await start();
    await t.client.topics.create('payments');
    await t.run('payments', 60);
    await t.run('payments', 3, 'The address is invalid');
    await t.pass(180);
    await t.run('payments', 30, ERROR);
    await t.pass(1);
    await using tab = await t.open();
    await listEntries(tab).getByText('30 dead letters').waitFor();
    await tab.sees('3 other dead letters');
    await tab.press('Redrive jobs');
    await tab.confirm('Redrive 30 jobs');
    await tab.sees('Redrove 30 jobs');
    expect((await t.client.topics.get('payments')).stats).toMatchObject({ ready: 30, dead: 3 });
  });

  it('shows an outage once while its deaths are still a problem, with a count that keeps up', async () => {
    await using t = await start();
    await t.client.topics.create('payments');
    await t.run('payments', 110, ERROR);
    await t.pass(1);
    await using tab = await t.open();
    await listEntries(tab).getByText('110 dead letters').waitFor();
    const readClock = () => tab.page.evaluate<number>('performance.now()');
    await tab.page.mouse.move(1, 1);
    await t.run('payments', 120, ERROR);
    await t.pass(1);
    await tab.sees('230 of the last 230 jobs died');
    const startedMs = await readClock();
    await listEntries(tab).getByText('230 dead letters').waitFor();
    expect((await readClock()) - startedMs).toBeLessThan(8000);

    await t.run('payments', 20);
    await t.pass(1);
    await listEntries(tab).getByText('This ended').waitFor();
    expect(await tab.page.getByRole('button', { name: 'Redrive jobs' }).count()).toBe(1);
    expect(await listEntries(tab, RESOLVED).count()).toBe(0);
    expect(await tab.accessibilityIssues()).toEqual([]);
  });

  it('points to waiting dead letters after a restart, and says when no node is left', async () => {
    using folder = new TempFolder();
    {
      await using before = await start({ dataDir: folder.path });
      await before.client.topics.create('payments');
      await before.run('payments', 25, ERROR);
    }
    await using t = await start({ dataDir: folder.path });
    await using tab = await t.open();
    await tab.sees('No problems. Dead letters are waiting: 25 in payments.');
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.follow('Cluster');
    await tab.sees('1 of 1 node online');
    await t[Symbol.asyncDispose]();
    await tab.sees('No node can be reached.');
    expect(await tab.page.locator('main').innerText()).not.toMatch(/online/i);
  });

  it('wraps a long topic name in the heading of its entry', async () => {
    await using t = await start();
    const topic = 'w'.repeat(80);
    await t.client.topics.create(topic);
    await t.playOutage(topic, 30);
    await using tab = await t.open();
    await listEntries(tab, RESOLVED).getByText('30 dead letters').waitFor();
    expect(await tab.accessibilityIssues()).toEqual([]);
  });

  it('counts again only after the dead letters have changed', async () => {
    await using t = await start();
    await t.client.topics.create('emails');
    await t.playOutage('emails', 30);
    await using tab = await t.open();
    const entry = listEntries(tab, RESOLVED);
    await entry.getByText('30 dead letters').waitFor();
    const paths: string[] = [];
    tab.page.on('request', (request) => paths.push(new URL(request.url()).pathname));
    const readClock = () => tab.page.evaluate<number>('performance.now()');
    const startedMs = await readClock();
    await until('four more checks', async () => {
      await tab.page.clock.fastForward(2000);
      return paths.filter((path) => path === '/v1/topics/emails').length >= 4;
    });
    // Nobody has touched the page, so the checks are 16 seconds apart.
    expect((await readClock()) - startedMs).toBeGreaterThan(45_000);
    expect(paths).not.toContain('/v1/count');

    await v1(t.queue.url, 'POST', 'topics/emails/dead/redrive', {});
    await entry.getByText('Finished').waitFor();
  });

  it.each([
    ['is incomplete', { json: { count: 0, complete: false } }],
    ['fails', { status: 500 }],
  ])('does not call an outage finished if its count %s', async (_, response) => {
    await using t = await start();
    await t.client.topics.create('emails');
    await t.playOutage('emails', 30);
    await using tab = await t.open();
    // A real count stops only after 200,000 dead letters.
    await tab.page.route('**/v1/count?*', (route) => route.fulfill(response));
    await tab.page.reload();
    const entry = listEntries(tab, RESOLVED);
    await entry.getByText('May need a redrive').waitFor();
    expect(await entry.innerText()).toContain('Not all dead letters could be counted');
    await entry.getByRole('button', { name: 'Redrive jobs' }).click();
    await tab.page.getByRole('button', { name: 'Redrive 30 jobs' }).waitFor();
    await tab.confirm('Cancel');
    await tab.page.unroute('**/v1/count?*');
    await until('a complete count', async () => {
      await tab.page.clock.fastForward(20_000);
      return entry.getByText('Needs a redrive').isVisible();
    });
  });
});
