import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { startConnected } from '@rrmq/test-support/embedded';
import { until } from '@rrmq/test-support/until';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { receive, v1 } from '../support/v1-calls.ts';

const HOUR_MS = 3_600_000;
const MARKUP = '<img src=x onerror=alert(1)>';

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

withBrowser('Step conflicts and failing steps in a browser', () => {
  let browser: Browser;
  beforeAll(async () => void (browser = await startBrowser(executable ?? '')));
  afterAll(() => browser.close());

  async function start() {
    const embedded = await startConnected({ frozenAt: Date.now() - 2 * HOUR_MS });
    const { client, queue } = embedded;
    await client.topics.ensure('orders');
    const topic = client.topic('orders');
    const publish = (count: number) =>
      topic.publishMany(Array.from({ length: count }, (_, body) => ({ body })));
    const lease = () => receive(queue.url, 'orders', { max: 100, leaseMs: HOUR_MS });
    const advance = (ms: number) => queue.advance(ms, { waitForConsumers: false });
    /** Suspends the ready jobs with the steps that a worker would record. */
    async function suspendAll(...steps: object[]): Promise<void> {
      for (const { token } of await lease())
        await v1(queue.url, 'POST', 'topics/orders/steps', { token, steps, suspend: true });
    }
    async function open(): Promise<DashboardTab> {
      await until('a problem', async () => {
        await advance(11_000);
        return (await client.problems()).problems.some(({ kind }) => kind === 'jobs-failing');
      });
      return DashboardTab.open(browser, `${queue.url}/ui/`);
    }
    return { ...embedded, topic, publish, lease, advance, suspendAll, open };
  }

  const conflict = (difference: object) => ({
    name: 'rrmq:conflict:1',
    kind: 'run',
    error: { name: 'StepConflict', message: 'The steps differ.', data: { difference } },
    retryInMs: HOUR_MS,
  });

  it('counts and lists the jobs while they are leased, and accepts a renamed step', async () => {
    await using t = await start();
    const ran: string[] = [];
    const deploy = (name: string) =>
      t.topic.consume(
        async (job) => {
          await job.step(name, () => void ran.push(name));
          await job.sleep('pause', HOUR_MS);
        },
        { concurrency: 30, onError: () => {} },
      );
    const count = async (state: 'waiting' | 'step-retrying' | 'leased' | 'all') =>
      (await v1(t.queue.url, 'GET', `count?topic=orders&state=${state}`)).body['count'];
    await t.publish(30);
    const before = deploy('charge');
    await until('the jobs sleep', async () => (await count('waiting')) === 30);
    await before.stop();
    await t.advance(HOUR_MS);
    const after = deploy(MARKUP);
    await until('the jobs have conflicts', async () => (await count('step-retrying')) === 30);
    await after.stop();
    await using tab = await t.open();
    await t.advance(60_000);
    const leased = await t.lease();
    expect(leased).toHaveLength(30);
    await t.advance(120_000);
    await tab.page.reload();

    await tab.sees('30 affected jobs');
    await tab.sees('Dead letters by root cause');
    const text = await tab.page.getByRole('main').textContent();
    expect(text).not.toMatch(/No job is waiting for a retry|Job stuck/);
    expect(text).toContain('After 24 hours, the jobs become dead letters');
    await tab.press('Show details');
    await tab.sees(/more time in its next run\. See "Change the steps in a deploy".*\.$/);
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.follow('View affected jobs');
    await tab.sees('Showing 30 jobs.');
    await tab.page.goBack();

    await v1(t.queue.url, 'POST', 'topics/orders/release', {
      tokens: leased.map(({ token }) => token),
    });
    await tab.press('Accept the change');
    await tab.sees('A renamed step will run again under its new name');
    const calls = await tab.page.getByRole('dialog').getByRole('listitem').allTextContents();
    expect(calls).toEqual(['charge run', `${MARKUP} run`]);
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.confirm('Accept for 30 jobs');
    await tab.sees('Accepted the change for 30 jobs.');
    await using _worker = deploy(MARKUP);
    await until('the jobs have completed', async () => (await count('all')) === 0);
    expect([ran.length, await tab.page.locator('img').count(), tab.errors]).toEqual([60, 0, []]);
  });

  it('explains what it cannot accept, and matches bodies by position only on request', async () => {
    await using t = await start();
    await t.publish(2);
    await t.suspendAll(conflict({ kind: 'step-kind' }));
    await t.publish(3);
    const calls = [{ name: 'pages', kind: 'calls' }];
    await t.suspendAll(conflict({ kind: 'other-bodies', calls, recorded: 'a', given: 'b' }));
    await using tab = await t.open();
    await tab.press('Accept the change');
    await tab.sees(/2 jobs, such as 1-\d, cannot be accepted, because the handler uses/);
    await tab.sees(
      /3 jobs, such as 1-\d, cannot be accepted, .* select “Match bodies by position”/,
    );
    expect(await tab.page.getByRole('button', { name: 'Accept', exact: true }).isDisabled()).toBe(
      true,
    );
    await tab.page.getByLabel('Match bodies by position').check();
    await tab.sees('it gets wrong results');
    await tab.confirm('Accept for 3 jobs');
    await tab.sees('Accepted the change for 3 jobs.');
    await tab.sees('2 affected jobs');
  });

  it('counts the jobs of a failing step', async () => {
    await using t = await start();
    await t.publish(25);
    await t.suspendAll({
      name: 'ship',
      kind: 'run',
      error: { message: 'Jam' },
      retryInMs: HOUR_MS,
    });
    await using tab = await t.open();
    await tab.sees('25 affected jobs');
  });
});
