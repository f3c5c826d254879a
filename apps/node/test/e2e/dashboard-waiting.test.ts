import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type Delivery, type RrmqClient, connect } from '@rrmq/client';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';

const HOUR_MS = 3_600_000;
const POLICY = { maxFailures: 2, backoff: { initialMs: HOUR_MS, maxMs: HOUR_MS } };
const ERROR = 'The provider is <b>unavailable</b>';
const REQUEST = 'Ship <b>order 7</b>?';
const WIDTHS = [1280, 360];

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

withBrowser('A payment outage in a browser', () => {
  let browser: Browser;
  let cluster: TestCluster;
  let client: RrmqClient;
  const broken = new Set(WIDTHS.map((width) => `orders-${width}`));

  async function fulfill(topic: string, job: Delivery<{ readonly step: string }>): Promise<void> {
    if (job.body.step === 'delivery') return job.sleep('delivery', HOUR_MS);
    const charge = (): void => {
      if (broken.has(topic)) throw new Error(ERROR);
    };
    if (job.body.step === 'charge') await job.step('charge', charge, POLICY);
    await job.waitForSignal('approved', { description: REQUEST });
    return undefined;
  }

  beforeAll(async () => {
    [browser, cluster] = await Promise.all([startBrowser(executable ?? ''), TestCluster.start(1)]);
    client = connect(cluster.urls);
    for (const name of broken) {
      await client.topics.create(name);
      const topic = client.topic<{ readonly step: string }>(name);
      topic.consume((job) => fulfill(name, job), { concurrency: 6, onError: () => undefined });
      const steps = ['charge', 'approval', 'charge', 'delivery', 'approval', 'charge'];
      await topic.publishMany(steps.map((step) => ({ body: { step } })));
    }
  });

  afterAll(async () => {
    await client.close();
    await Promise.all([browser.close(), cluster[Symbol.asyncDispose]()]);
  });

  it.each(WIDTHS)('leads to its orders and runs them now, at a width of %i', async (width) => {
    const topic = `orders-${width}`;
    const hasCount = (waitsFor: string, wanted: number) => async () =>
      (await client.jobs.count({ topic, waitsFor })).count === wanted;
    await until('three failed charges', hasCount('charge', 3));
    await using tab = await DashboardTab.open(browser, `${cluster.url(0)}/ui/`);
    const { page } = tab;
    async function checkPage(): Promise<void> {
      expect(await tab.accessibilityIssues()).toEqual([]);
      await page.setViewportSize({ width, height: 720 });
    }
    const problem = page
      .getByRole('listitem')
      .filter({ has: page.getByRole('heading', { name: topic }) })
      .filter({ hasText: 'at step "charge"' });
    await problem.waitFor();
    await page.getByRole('region', { name: 'Retrying steps' }).getByText(ERROR).first().waitFor();
    await checkPage();

    await problem.getByRole('link', { name: 'View retrying jobs' }).click();
    await tab.sees('Showing 3 jobs.');
    await checkPage();
    broken.delete(topic);
    await tab.press('Run matching now');
    await tab.confirm('Run 3 jobs now');
    await until('five orders that await approval', hasCount('approved', 5));
    await until('no problem', async () => (await client.problems({ topic })).total === 0);

    await page.goto(`${cluster.url(0)}/ui/#/topics/${topic}?state=waiting`);
    await tab.sees('Showing 6 jobs');
    await checkPage();
    await tab.follow('approved');
    await tab.sees('Showing 5 jobs.');
    await checkPage();

    const { value: job } = await client.topic(topic).peek({ waitsFor: 'approved' }).next();
    await page.goto(`${cluster.url(0)}/ui/#/topics/${topic}/messages/${job?.id}`);
    await tab.sees(REQUEST);
    await checkPage();
    await page.getByRole('button', { name: 'Send signal approved' }).click();
    await page.getByRole('dialog').getByText(REQUEST).waitFor();
    expect(tab.errors).toEqual([]);
  });
});
