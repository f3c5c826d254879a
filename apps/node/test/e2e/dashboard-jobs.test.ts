import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { type Delivered, v1 } from '../support/v1-calls.ts';

const MARKUP = '<img src=x onerror=alert(1)>';
const TRACE = `TypeError: ${MARKUP}\n    at render (<script>alert(1)</script>)\n    at run (node:internal/timers:1:1)`;

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

withBrowser('Jobs and flows in a browser', () => {
  let browser: Browser;
  let cluster: TestCluster;
  let url = '';

  beforeAll(async () => {
    [browser, cluster] = await Promise.all([startBrowser(executable ?? ''), TestCluster.start(1)]);
    url = cluster.url((await cluster.leader()).index);
  });

  afterAll(() => Promise.all([browser.close(), cluster[Symbol.asyncDispose]()]));

  const open = (view: string) => DashboardTab.open(browser, `${url}/ui/#/${view}`);

  /** Sends a request as a named worker. A string body is sent as is. */
  async function post(path: string, body: object | string) {
    const response = await fetch(`${url}/v1/${path}`, {
      method: 'POST',
      headers: {
        'content-type': 'application/json',
        'rrmq-worker': encodeURIComponent(`pod ${MARKUP}`),
      },
      body: typeof body === 'string' ? body : JSON.stringify(body),
    });
    expect(response.status).toBeLessThan(300);
    return (await response.json()) as { id: string; messages: Delivered[] };
  }

  async function lease(topic: string, max = 1): Promise<string[]> {
    const { messages } = await post(`topics/${topic}/receive`, {
      max,
      waitMs: 5000,
      leaseMs: 600_000,
    });
    return messages.map(({ token }) => token);
  }

  const seesRow = ({ page }: DashboardTab, name: RegExp) =>
    page.getByRole('row', { name }).first().waitFor();

  async function expectOnlyText({ page, errors }: DashboardTab): Promise<void> {
    expect({ images: await page.locator('img').count(), errors }).toEqual({
      images: 0,
      errors: [],
    });
  }

  it('sets a dead-letter topic, shows the origin of a message, and moves messages', async () => {
    await v1(url, 'PUT', 'topics/payments', {});
    await v1(url, 'PUT', 'topics/failed-payments', {});
    await using tab = await open('topics/payments');
    await tab.press('Settings');
    const tags = { team: MARKUP };
    await tab.enter({ 'Dead-letter topic': 'failed-payments', Tags: JSON.stringify(tags) });
    await tab.page.getByLabel('Late acks').check();
    await tab.confirm('Preview');
    await tab.sees('Dead-letter topic: none → failed-payments');
    await tab.sees('Late acks: off → on');
    await tab.confirm('Apply');
    await tab.follow(/^failed-payments$/);
    expect((await v1(url, 'GET', 'topics/payments')).body['settings']).toMatchObject({
      deadLetterTo: { topic: 'failed-payments', restartTtl: false },
      lateAcks: true,
      tags,
    });

    const typedAttributes = { card: { type: 'String', value: `visa ${MARKUP}` } };
    const messages = Array.from({ length: 100 }, (_, body) => ({ body, typedAttributes }));
    await post('topics/payments/messages', { messages });
    await post('topics/payments/reject', { tokens: await lease('payments', 100), reason: TRACE });
    await tab.follow(/^\d+-1$/);
    await tab.sees(`visa ${MARKUP}`);
    await tab.sees(`TypeError: ${MARKUP}`);
    await tab.follow(/^failed-payments$/);
    await tab.press('Move');
    await tab.enter({ 'Jobs per second': '1' });
    await tab.confirm('Move 100 jobs');
    await tab.press('Stop move');
    await tab.sees('The move was stopped after');
    const { body } = await v1(url, 'GET', 'topics/failed-payments/moves');
    expect(body).toMatchObject({ moves: [{ state: 'cancelled', total: 100, ratePerSecond: 1 }] });
    await expectOnlyText(tab);
  });

  it('replaces a named job, shows the copy of its dead letter, and warns before a limit deletes it', async () => {
    await v1(url, 'PUT', 'topics/pages.dead', {});
    await v1(url, 'PUT', 'topics/pages', { copyDeadTo: { topic: 'pages.dead' } });
    await post('topics/pages/messages', { body: 1, dedupId: 'page-7', dedupUntil: 'started' });
    await using tab = await open('topics/pages');
    await tab.press('Publish');
    await tab.page.getByText('Deduplication', { exact: true }).click();
    const attributes = JSON.stringify({ name: `reindex ${MARKUP}` });
    await tab.enter({ Body: '2', Attributes: attributes, 'Deduplication ID': 'page-7' });
    await tab.choose('Duplicates', 'Replace the job until it starts');
    await tab.confirm('Publish');
    await tab.sees('Replaced job');
    await seesRow(tab, /reindex <img/);

    await post('topics/pages/reject', { tokens: await lease('pages'), reason: 'no such page' });
    await tab.follow('Overview');
    await tab.follow(`reindex ${MARKUP}`);
    await seesRow(tab, /reindex <img.*no such page/);
    await tab.page.goto(`${url}/ui/#/topics/pages.dead`);
    await tab.follow(/^\d+-1$/);
    await tab.sees('Copy of a dead letter in');
    await tab.follow(/^pages$/);
    await tab.press('Settings');
    await tab.enter({ 'Max dead letters': '0', 'Max crashes': '2' });
    await tab.confirm('Preview');
    await tab.sees('Max crashes: count as failures → 2');
    await tab.sees('The new limit permanently deletes 1 dead letter.');
    await tab.confirm('Apply');
    await tab.sees('Dead letters removed');
    await expectOnlyText(tab);
    await v1(url, 'DELETE', 'topics/pages.dead');
    await tab.sees('Dead letters are not being copied');
  });

  it('says where the jobs of an emptied topic have gone, and offers to keep them', async () => {
    await v1(url, 'PUT', 'topics/emptied', {});
    await v1(url, 'POST', 'topics/emptied/messages', { body: 'hello' });
    await fetch(`${url}/message/emptied`);
    await using tab = await open('topics/emptied');
    await tab.sees('Workers have completed 1 job. This topic does not keep completed jobs.');
    await tab.press('Turn on retention');
    await tab.confirm('Preview');
    await tab.confirm('Apply');
    await tab.sees('Show the retained jobs');
  });

  it('turns on retention, follows a job to its result, and replays it', async () => {
    await v1(url, 'PUT', 'topics/reports', { limits: { maxBytes: 1_048_577 } });
    await using tab = await open('topics/reports?state=completed');
    await tab.press('Turn on retention');
    await tab.enter({
      'Max retained size': '1.5 GiB',
      'Max failures': 'unlimited',
      Jitter: '12.5',
      'Initial backoff': '2m',
    });
    await tab.confirm('Preview');
    await tab.sees('The initial backoff (2m) must not exceed the max backoff (1m).');
    await tab.enter({ 'Max backoff': '1h' });
    await tab.confirm('Preview');
    await tab.sees('Retention period: off → 7d');
    await tab.confirm('Apply');
    await tab.sees('No completed jobs.');
    expect((await v1(url, 'GET', 'topics/reports')).body['settings']).toMatchObject({
      retention: { completedMs: 604_800_000, maxMessages: null, maxBytes: 1_610_612_736 },
      maxFailures: null,
      backoff: { initialMs: 120_000, maxMs: 3_600_000, jitter: 0.125 },
      limits: { maxBytes: 1_048_577 },
    });

    await tab.press('Publish');
    await tab.page.getByText('Retry overrides').click();
    await tab.enter({ Body: '"march"', 'Max failures': '3', Jitter: '0' });
    await tab.confirm('Publish');
    const tokens = await lease('reports');
    await post('topics/reports/progress', { tokens, progress: { stage: MARKUP } });
    await tab.follow(/^leased/);
    await seesRow(tab, /"march" \{"stage":"<img .* pod <img /);
    await tab.follow(/^\d+-1$/);
    await tab.sees(`stage: "${MARKUP}"`);
    await tab.sees('max failures 3, jitter 0%');
    await post('topics/reports/progress', { tokens, progress: 40 });
    await tab.page.locator('progress[value="40"]').waitFor();
    const result = `{"total":9007199254740993,"note":"${MARKUP}"}`;
    await post(
      'topics/reports/ack',
      `{"tokens":${JSON.stringify(tokens)},"runMs":1,"result":${result}}`,
    );
    await tab.sees('This job was completed in 1 ms.');
    await tab.sees('total: 9007199254740993');
    expect(await tab.accessibilityIssues()).toEqual([]);

    await tab.page.goto(`${url}/ui/#/topics/reports?state=completed&search=onerror`);
    await seesRow(tab, /"march" \{"total":9007199254740993,"note":"<img .* 1 ms pod <img /);
    await tab.press('Replay');
    await tab.confirm('Replay');
    await tab.sees('Replayed 1 job.');
    await tab.press('Settings');
    await tab.page.getByLabel('Keep completed jobs').uncheck();
    await tab.confirm('Preview');
    await tab.sees('permanently deletes 1 completed job');
    expect(await tab.page.getByRole('dialog').getByText('→').count()).toBe(2);
    await expectOnlyText(tab);
  });

  it('shows when a delayed message is due, and frees its deduplication ID', async () => {
    await v1(url, 'PUT', 'topics/reminders', {});
    const message = { body: 1, dedupId: 'once', delayMs: 30 * 86_400_000 };
    await post('topics/reminders/messages', message);
    await using tab = await open('topics/reminders?state=delayed');
    await seesRow(tab, /in 30 d \d{4}-\d\d-\d\d \d\d:\d\d$/);
    await tab.press('Delete');
    await tab.confirm('Delete');
    await tab.sees('Deleted 1 job.');
    const { messages } = await post('topics/reminders/messages', message);
    expect(messages[0]?.id).toMatch(/-2$/);
  });

  it('explains a failed fan-out of 50, redrives the cause, and follows the flow to its end', async () => {
    await Promise.all(['scans', 'totals'].map((topic) => v1(url, 'PUT', `topics/${topic}`, {})));
    const names = Array.from({ length: 50 }, (_, index) =>
      index === 0 ? MARKUP : `page-${index}`,
    );
    const { id } = await post('flows', {
      messages: [
        ...names.map((name) => ({ name, topic: 'scans', body: 1 })),
        { name: 'sum', topic: 'totals', body: 1, after: names },
      ],
    });
    const [first, ...rest] = await lease('scans', 50);
    for (const token of rest) await post('topics/scans/ack', { tokens: [token], result: MARKUP });
    await using tab = await open('topics/totals?state=waiting');
    await seesRow(tab, /<img .* sum/);
    await post('topics/scans/reject', { tokens: [first], reason: TRACE });
    await tab.follow('Flows');
    await seesRow(tab, /sum flow-\d+ failed 49 of 51 completed, 2 failed/);
    await tab.follow(`sum ${id}`);
    await tab.sees(`${MARKUP} failed: TypeError: ${MARKUP}`);
    await tab.sees('As a result, 1 dependent step cannot run.');

    const panel = tab.page.getByRole('region', { name: 'Selected step' });
    await tab.press(`${MARKUP}: dead`);
    await panel.getByText('at run (node:internal').waitFor();
    expect(await panel.locator('.reason').innerText()).toBe(TRACE);
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.page.keyboard.press('ArrowRight');
    await panel.getByRole('heading', { name: 'page-1' }).waitFor();
    await panel.getByText(`"${MARKUP}"`).waitFor();

    await tab.press('Redrive 1 failed step');
    await tab.confirm('Redrive');
    await tab.sees('Redrove 1 step.');
    await post('topics/scans/ack', { tokens: await lease('scans') });
    const tokens = await lease('totals');
    await post('topics/totals/progress', { tokens, progress: 75 });
    await tab.press('sum 75% totals');
    await panel.getByRole('link', { name: /^\d+-\d+$/ }).click();
    await tab.follow(`${id} / sum`);
    await post('topics/totals/ack', { tokens, result: { cents: 1250 } });
    await panel.getByText('cents: 1250').waitFor();
    await tab.sees('51 of 51 completed');
    await expectOnlyText(tab);
  });

  it('fits 1,000 steps on a phone, finds one by name, and cancels the flow', async () => {
    await v1(url, 'PUT', 'topics/tiles', {});
    const names = Array.from({ length: 999 }, (_, index) => `tile-${index}`);
    const steps = [...names.map((name) => ({ name })), { name: 'map', after: names }];
    const { id } = await post('flows', {
      messages: steps.map((step) => ({ ...step, topic: 'tiles', body: 1 })),
    });
    await using tab = await open(`flows/${id}`);
    await tab.page.setViewportSize({ width: 360, height: 720 });
    await tab.sees('999 ready');
    await until('the graph fits the screen', async () => {
      return (await tab.page.evaluate<number>('document.documentElement.scrollWidth')) <= 360;
    });
    expect(await tab.page.locator('.flow-graph button').count()).toBe(1000);
    expect(await tab.page.locator('.flow-graph button[tabindex="0"]').count()).toBe(1);
    await tab.page.getByLabel('Search steps').fill('TILE-998');
    await tab.page.locator('.step-table').getByText('tile-998').click();
    await tab.page.locator('.step-panel').getByText('Needed by').waitFor();
    await tab.page.getByText('Cancel flow').click();
    await tab.confirm('Cancel flow');
    await tab.sees('999 removed');
    await tab.sees('This flow was cancelled.');
    await tab.sees('0 of 1,000 completed, 1,000 cancelled');
    expect(await tab.page.locator('.banner.bad, .flow-bar .dead').count()).toBe(0);
    await tab.follow('Flows');
    await tab.follow(/^cancelled$/i);
    await seesRow(tab, /^map flow-\d+ cancelled/);
    await expectOnlyText(tab);
  });

  it('fits a time with both a local date and a UTC date on a phone', async () => {
    // The day has two digits, and the browser's time zone is already in the next day.
    const day = `${new Date(Date.now() + 40 * 86_400_000).toISOString().slice(0, 7)}-20`;
    const at = `${day}T20:30:00Z`;
    await v1(url, 'PUT', 'topics/renewals', {});
    const { messages } = await post('topics/renewals/messages', { body: 1, deliverAt: at });
    await v1(url, 'PUT', 'schedules/renewal', { topic: 'renewals', at, message: { body: 1 } });
    for (const view of [`topics/renewals/messages/${messages[0]?.id}`, 'schedules/renewal']) {
      await using tab = await open(view);
      await tab.sees(`${day} 20:`);
      expect(await tab.accessibilityIssues()).toEqual([]);
    }
  });

  it('skips overlapping runs of a schedule, and keeps its retry overrides through an edit', async () => {
    await v1(url, 'PUT', 'topics/syncs', {});
    const message = { body: 1, maxFailures: null, backoff: { maxMs: 5000 } };
    await v1(url, 'PUT', 'schedules/sync', { topic: 'syncs', everyMs: 1000, message });
    await using tab = await open('schedules/sync');
    await tab.press('Edit');
    await tab.page.getByLabel('Skip a run').check();
    await tab.confirm('Save');
    await tab.sees('skip while the previous run is unfinished');
    await tab.sees('max failures unlimited, max backoff 5 s');
    await seesRow(tab, /skipped \d+-\d+ was unfinished/);
    await expectOnlyText(tab);
  });
});
