import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { startConnected } from '@rrmq/test-support/embedded';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { receive, v1 } from '../support/v1-calls.ts';

const ERROR = 'The provider is unavailable';

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

withBrowser('Finding a failed job in a browser', () => {
  let browser: Browser;
  beforeAll(async () => void (browser = await startBrowser(executable ?? '')));
  afterAll(() => browser.close());

  it('leads from the Dead tab to a job in a dead-letter topic, and redrives it', async () => {
    await using embedded = await startConnected();
    const { client, queue } = embedded;
    await client.topics.create('failed');
    await client.topics.create('orders', { deadLetterTo: { topic: 'failed' } });
    await client.topic('orders').publish('order');
    const tokens = (await receive(queue.url, 'orders', {})).map(({ token }) => token);
    await v1(queue.url, 'POST', 'topics/orders/reject', { tokens, reason: ERROR });

    await using tab = await DashboardTab.open(
      browser,
      `${queue.url}/ui/#/topics/orders?state=dead`,
    );
    await tab.sees('Jobs that die here are moved to failed.');
    expect(await tab.page.getByText('No dead jobs').count()).toBe(0);
    await tab.follow('View all dead jobs of this topic');
    const results = tab.page.getByRole('region', { name: 'Results' });
    await results.getByRole('row').filter({ hasText: ERROR }).getByRole('link').click();
    await tab.press('Redrive');
    await tab.confirm('Redrive');
    await tab.sees('Redrove 1 job.');
    await tab.page.waitForURL(/topics\/orders\/messages/);
    expect((await client.topics.get('orders')).stats.ready).toBe(1);
    expect(tab.errors).toEqual([]);
  });

  it('skips a child whose failure its parent has handled, until the operator includes it', async () => {
    await using embedded = await startConnected();
    const { client, queue } = embedded;
    const { url } = queue;
    for (const topic of ['orders', 'shipments']) await client.topics.create(topic);
    await client.topic('orders').publish('order');
    const [{ token } = { token: '' }] = await receive(url, 'orders', {});
    const steps = [{ name: 'ship', kind: 'call', message: { topic: 'shipments', body: 1 } }];
    await v1(url, 'POST', 'topics/orders/steps', { token, steps });
    const [child] = await receive(url, 'shipments', {});
    await v1(url, 'POST', 'topics/shipments/reject', { tokens: [child?.token], reason: ERROR });
    await v1(url, 'POST', 'topics/orders/ack', { tokens: [token] });

    const page = `${url}/ui/#/topics/shipments/messages/${child?.id}`;
    await using tab = await DashboardTab.open(browser, page);
    await tab.press('Redrive');
    await tab.sees('This skips 1 child job whose failure a parent has already handled');
    await tab.page.getByLabel('Include jobs whose failure was handled').check();
    await tab.confirm('Redrive');
    await tab.sees('Redrove 1 job.');
    expect((await client.topics.get('shipments')).stats.ready).toBe(1);
    expect(tab.errors).toEqual([]);
  });

  it('finds the failed child of a wide call, summarizes the steps and cancels the job', async () => {
    await using embedded = await startConnected();
    const { client, queue } = embedded;
    const { url } = queue;
    for (const topic of ['documents', 'pages']) await client.topics.create(topic);
    const { id } = await client.topic('documents').publish('report.pdf');
    const [{ token } = { token: '' }] = await receive(url, 'documents', {});
    const record = (steps: object[]) => v1(url, 'POST', 'topics/documents/steps', { token, steps });
    await record([
      { name: 'page', kind: 'calls', children: { topic: 'pages', total: 1500, settle: true } },
    ]);
    for (const from of [0, 750]) {
      const messages = Array.from({ length: 750 }, (_, n) => ({ body: from + n }));
      const body = { token, name: 'page', topic: 'pages', from, messages };
      await v1(url, 'POST', 'topics/documents/steps/children', body);
    }
    await record(
      Array.from({ length: 20 }, (_, n) => ({ name: `nap-${n}`, kind: 'sleep', sleepMs: 0 })),
    );
    await record([{ name: 'approved', kind: 'signal' }]);
    const take = async (max: number) =>
      (await receive(url, 'pages', { max })).map((job) => job.token);
    for (const max of [600, 600])
      await v1(url, 'POST', 'topics/pages/ack', { tokens: await take(max) });
    await v1(url, 'POST', 'topics/pages/reject', { tokens: await take(1), reason: ERROR });

    const page = `${url}/ui/#/topics/documents/messages/${id}`;
    await using tab = await DashboardTab.open(browser, page);
    await tab.sees(/^20 completed$/);
    await tab.sees('The job is waiting for the signal approved.');
    await tab.press('Show failed children');
    await tab.sees(ERROR);
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.follow('Child 1,200');
    await tab.press('Redrive');
    await tab.confirm('Redrive');
    await tab.sees('Redrove 1 job.');

    await tab.follow('Flows');
    await tab.sees('No flows.');
    await tab.follow('Show durable jobs');
    await tab.sees('Hide durable jobs');
    const filter = tab.page.getByLabel('Filter by name');
    await filter.fill('invoices');
    await tab.press('Filter');
    await tab.sees('No flows match this name.');
    await filter.fill('docu ');
    await tab.press('Filter');
    await tab.sees('Showing 1 flow');
    expect(await tab.accessibilityIssues()).toEqual([]);

    await tab.page.goto(page);
    await tab.page.getByRole('link', { name: /^flow-\d+$/ }).waitFor();
    await tab.press('Cancel job');
    await tab.confirm('Cancel job');
    await tab.sees('This job is no longer in its topic.');
  });

  it('starts the next page of a list at its top, and fits a long topic name on a phone', async () => {
    await using embedded = await startConnected();
    const { client, queue } = embedded;
    const topic = 'w'.repeat(80);
    await client.topics.create(topic);
    await client
      .topic(topic)
      .publishMany(Array.from({ length: 150 }, (_, n) => ({ body: `job ${n}` })));
    await using tab = await DashboardTab.open(browser, `${queue.url}/ui/#/topics/${topic}`);
    await tab.follow('Next');
    const first = tab.page.getByText('"job 50"');
    expect((await first.boundingBox())?.y).toBeGreaterThan(0);
    expect(await tab.accessibilityIssues()).toEqual([]);
    const views = {
      '': 'Busiest topics',
      topics: topic,
      [`topics/${topic}/messages/1-1`]: 'Deliveries',
      'search?search=job': 'Showing 50',
    };
    for (const [view, text] of Object.entries(views)) {
      await tab.page.goto(`${queue.url}/ui/#/${view}`);
      await tab.sees(text);
      expect(await tab.accessibilityIssues()).toEqual([]);
    }
  });
});
