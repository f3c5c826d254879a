import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { receive, v1 } from '../support/v1-calls.ts';

const MARKUP = '<img src=x onerror=alert(1)>';
const JOBS = 100_000;
const HOUR_MS = 3_600_000;
const SETTINGS = {
  retention: { completedMs: HOUR_MS },
  backoff: { initialMs: HOUR_MS, maxMs: HOUR_MS },
};

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

// The tests run in order, and share one cluster and one tab.
withBrowser('Incidents among 100,000 jobs in a browser', () => {
  let browser: Browser;
  let cluster: TestCluster;
  let tab: DashboardTab;
  let url = '';

  async function send(method: string, path: string, body?: object) {
    const response = await v1(url, method, path, body);
    if (response.status >= 300) throw new Error(`${path} failed: ${JSON.stringify(response.body)}`);
    return response.body;
  }

  const create = (topic: string, settings = {}) =>
    send('PUT', `topics/${topic}`, { ...SETTINGS, ...settings });
  const post = (topic: string, action: string, body: object) =>
    send('POST', `topics/${topic}/${action}`, body);
  const lease = async (topic: string, max = 1) =>
    (await receive(url, topic, { max, waitMs: 10_000, leaseMs: HOUR_MS })).map(
      ({ token }) => token,
    );
  const settle = async (topic: string, action: string, fields = {}, max = 1) =>
    post(topic, action, { tokens: await lease(topic, max), ...fields });
  const fill = (topic: string, length: number) =>
    post(topic, 'messages', {
      messages: Array.from({ length }, (_, order) => ({ body: { order } })),
    });
  const countDead = async (topic: string) =>
    ((await send('GET', `topics/${topic}`))['stats'] as { dead: number }).dead;

  async function publish(topic: string, message: object): Promise<string> {
    const { messages } = await post(topic, 'messages', { body: 1, ...message });
    return (messages as { id: string }[])[0]?.id ?? '';
  }

  async function fail(topic: string, count: number, reason: string): Promise<void> {
    await fill(topic, count);
    await settle(topic, 'reject', { reason }, count);
  }

  const region = (name: string) => tab.page.getByRole('region', { name });
  const visit = (view: string) => tab.page.goto(`${url}/ui/#/${view}`);

  /** Starts on the overview, and checks that `answer` needs at most three clicks. */
  async function withinThreeClicks(answer: () => Promise<void>): Promise<void> {
    await visit('');
    await tab.page.evaluate('window.clicks = 0; void (onpointerdown = () => { clicks += 1; })');
    await answer();
    expect(await tab.page.evaluate('clicks')).toBeLessThanOrEqual(3);
  }

  async function search(text: string): Promise<void> {
    const box = tab.page.getByLabel('Search all topics');
    await box.click();
    await box.fill(text);
    await box.press('Enter');
  }

  beforeAll(async () => {
    [browser, cluster] = await Promise.all([
      startBrowser(executable ?? ''),
      TestCluster.start(3, STEADY_LEADER),
    ]);
    url = cluster.url((await cluster.leader()).index);
    for (const topic of ['documents', 'ocr', 'index', 'mails', 'orders']) await create(topic);
    for (let count = 0; count < JOBS; count += 1000) await fill('orders', 1000);
    tab = await DashboardTab.open(browser, `${url}/ui/#/workers`);
  });

  async function expectOnlyText(): Promise<void> {
    expect([await tab.page.locator('img').count(), tab.errors.splice(0)]).toEqual([0, []]);
  }

  afterEach(expectOnlyText);

  afterAll(() => Promise.all([browser.close(), cluster[Symbol.asyncDispose]()]));

  it("finds a customer's document, shows its steps, and sends the signal that it waits for", async () => {
    const id = await publish('documents', { key: 'customer-9', dedupId: 'doc-17' });
    const [token] = await lease('documents');
    const steps = [
      { name: 'split', kind: 'run', result: { pages: MARKUP }, runMs: 0 },
      { name: MARKUP, kind: 'run', error: { message: 'No thumbnail' }, caught: true },
      { name: 'cooling-off', kind: 'sleep', sleepMs: 24 * HOUR_MS },
      { name: 'approved', kind: 'signal', timeoutMs: 72 * HOUR_MS },
    ];
    await post('documents', 'steps', { token, steps, suspend: true });
    await withinThreeClicks(async () => {
      await search('customer-9');
      await tab.follow(`documents ${id}`);
      await tab.sees('The job is waiting for the signal "approved"');
    });
    expect(await region('Steps').getByRole('listitem').allTextContents()).toEqual([
      `split runcompleted0 ms{"pages":"${MARKUP}"}`,
      `${MARKUP} runerror caught0 msNo thumbnail`,
      expect.stringMatching(/^cooling-off sleeppending.*The sleep ends in (24 h|1 d)/),
      expect.stringMatching(/^approved signalpending.*times out in 3 d/),
    ]);
    expect(await tab.accessibilityIssues()).toEqual([]);

    await tab.follow('Flows');
    await tab.follow('Show durable jobs');
    await tab.sees(/^durable job/);
    await tab.follow(/^documents job /);
    await tab.press('Send signal approved');
    await tab.enter({ Payload: '{by' });
    await tab.confirm('Send');
    await tab.sees('The payload is not valid JSON');
    await tab.enter({ Payload: '{"by":"legal"}' });
    await tab.confirm('Send');
    await region('Steps').locator('code', { hasText: '{"by":"legal"}' }).waitFor();
    await settle('documents', 'ack');
  });

  it('continues a long search on request, and keeps its filters in the link', async () => {
    await search('order');
    await tab.sees('Showing 50 jobs. There may be more.');
    await tab.press('Find more');
    await tab.sees('Showing 100 jobs.');
    await tab.page.getByLabel('ID or text').fill('doc-17');
    await tab.page.getByRole('combobox', { name: 'State' }).selectOption('completed');
    await tab.page.getByLabel('Since').fill('2h');
    await tab.press('Search');
    await tab.sees('Showing 1 job.');
    expect(tab.page.url()).toMatch(/search\?search=doc-17&state=completed&since=\d{4}-.*Z$/);
    await tab.page.reload();
    await tab.page.getByRole('row', { name: /^documents .* completed .* doc-17/ }).waitFor();
    expect(await tab.accessibilityIssues()).toEqual([]);
  });

  it('lists a root cause with the jobs that it blocks, and finds its flow by an attribute', async () => {
    for (const page of [3, 41]) {
      const messages = [
        { name: 'read', topic: 'ocr', body: 1 },
        { name: 'index', topic: 'index', body: 1, after: ['read'] },
        { name: 'mail', topic: 'mails', body: 1, after: ['index'] },
      ];
      const identity = {
        key: `customer-${page}`,
        dedupId: `scan-${page}`,
        attributes: { page: String(page) },
      };
      await send('POST', 'flows', { name: 'import', ...identity, messages });
      await settle('ocr', 'reject', { reason: `Page ${page} is unreadable` });
    }
    await until('the failures have spread', async () => (await countDead('mails')) === 2);
    await withinThreeClicks(async () => {
      await tab.sees('blocks 4 other jobs');
      expect(await region('Dead letters by root cause').getByRole('listitem').count()).toBe(1);
      await tab.follow('Page * is unreadable');
      await tab.sees('Showing 2 jobs.');
    });
    await tab.press('Redrive matching');
    await tab.sees('Redrive 2 jobs');
    await tab.confirm('Cancel');
    await visit('search?attribute=page%3D41&only=flows');
    await tab.follow(/^import flow-/);
    expect(await region('Details').textContent()).toBe(
      'Keycustomer-41Deduplication IDscan-41Attributespage=41',
    );
  });

  it('redrives everything that failed since a time, after a preview by topic', async () => {
    await visit('workers');
    // The cluster's clock can lag behind this one, so the time comes from the cluster.
    const [first] = (await fill('mails', 30))['messages'] as { publishedAt: string }[];
    const since = first?.publishedAt ?? '';
    await settle('mails', 'reject', { reason: 'SMTP 421' }, 30);
    await fail('documents', 20, 'Timeout');
    await fail('index', 5, 'Timeout');
    await post('index', 'pause', { publishing: true });
    await withinThreeClicks(async () => {
      await tab.press('Redrive dead letters');
      await tab.page.getByLabel('Failed since').click();
      await tab.enter({ 'Failed since': since });
      await tab.sees('Redrive 50 jobs');
      const cells = await tab.page.locator('.plan tbody :is(th, td)').allTextContents();
      expect(cells.join('|')).toBe('mails |30|0|documents |20|0|index 5 skipped: topic paused|0|0');
      await tab.confirm('Redrive 50 jobs');
      await tab.sees('Redrove 50 jobs in 2 topics. Skipped 5.');
    });
    expect(await Promise.all(['mails', 'documents', 'ocr'].map(countDead))).toEqual([2, 0, 2]);
  });

  it('stops a slow redrive, and reports exactly what it has moved', async () => {
    await create('hooks');
    await fail('hooks', 100, 'HTTP 503');
    await visit('search?state=dead&reason=503');
    await tab.press('Redrive matching');
    await tab.enter({ 'Jobs per second': '1' });
    await tab.confirm('Redrive 100 jobs');
    await tab.sees('in 1 topic. Keep this dialog open');
    await tab.confirm('Stop');
    const notice = await tab.page.getByText('Stopped.').textContent();
    expect(notice).toContain(`Redrove ${100 - (await countDead('hooks'))} job`);
  });

  it('redrives a failed child that was found by its ID, and explains its parent', async () => {
    await Promise.all([create('albums'), create('photos')]);
    const id = await publish('albums', {});
    const [token] = await lease('albums');
    const call = { name: 'resize', kind: 'call', message: { topic: 'photos', body: 1 } };
    await post('albums', 'steps', { token, steps: [call], suspend: true });
    await settle('photos', 'reject', { reason: 'Not an image' });
    await settle('albums', 'reject', { reason: 'The child failed' });
    await visit(`topics/albums/messages/${id}`);
    await tab.sees('a job that it depends on failed');
    await region('Steps').getByText('Not an image').waitFor();
    await search((await region('Steps').getByRole('link').innerText()).replace('photos / ', ''));
    await tab.press('Redrive matching');
    await tab.confirm('Redrive 1 job');
    await tab.page.getByRole('row', { name: /^photos \d+-1 ready/ }).waitFor();
  });

  it('follows a job into a dead-letter topic', async () => {
    await create('parked');
    await create('payments', { deadLetterTo: { topic: 'parked' } });
    const id = await publish('payments', {});
    await settle('payments', 'reject', { reason: 'Card declined' });
    await visit(`topics/payments/messages/${id}`);
    await tab.sees(/waits in the dead-letter topic parked/);
    await region('Origin').getByText('Card declined').waitFor();
  });

  const nack = (topic: string) => settle(topic, 'nack');
  const ack = (topic: string) => settle(topic, 'ack');
  const pause = (topic: string) => post(topic, 'pause', { receiving: true });
  const rate = { limit: 1, periodMs: HOUR_MS };

  async function fillSubscriber(topic: string): Promise<void> {
    await create('audit', { limits: { maxMessages: 1 } });
    await send('PUT', `topics/audit/subscriptions/${topic}`, {});
    await publish(topic, {});
  }

  it.each<[string, object, string[], (topic: string) => Promise<unknown>, RegExp]>([
    ['healthy', {}, ['a'], lease, /has no backlog/],
    ['no-consumer', {}, [], (topic) => fill(topic, 2), /No consumer.*rrmq work/],
    ['workers-busy', {}, ['a', 'b'], lease, /All workers are busy.*rrmq work/],
    ['paused', {}, ['a'], pause, /paused.*rrmq topic resume/],
    ['rate-limit', { rate }, ['a', 'b'], ack, /rate limit.*--rate 2/],
    ['concurrency-limit', { concurrency: 1 }, ['a', 'b'], lease, /in flight.*--concurrency 2/],
    ['blocked-key', {}, ['a', 'a'], nack, /Key "a" is waiting to retry.*--delay 0s/],
    ['dominant-key', {}, [MARKUP, MARKUP], lease, /Key "<img.*--key-concurrency 2/],
    ['retry-backoff', {}, ['a'], nack, /next attempt.*rrmq /],
    ['full-subscriber', {}, [], fillSubscriber, /"audit" is full.*rrmq /],
  ])('diagnoses the topic %s', async (...row) => {
    const [topic, settings, keys, stage, expected] = row;
    await create(topic, settings);
    for (const key of keys) await publish(topic, { key });
    await stage(topic);
    // On a slow machine, the cause can last long enough to become a problem, which replaces the diagnosis.
    await tab.page.route('**/v1/problems?topic=*', (route) =>
      route.fulfill({ json: { problems: [], total: 0 } }),
    );
    await withinThreeClicks(async () => {
      await tab.follow('Topics');
      await tab.follow(topic);
      expect(await region('Diagnosis').textContent()).toMatch(expected);
    });
  });

  it('says why one job has not started', async () => {
    const id = await publish('blocked-key', { key: 'a' });
    await withinThreeClicks(async () => {
      await search(id);
      await tab.follow(`blocked-key ${id}`);
      expect(await region('Diagnosis').textContent()).toContain('Key "a" is waiting to retry');
    });
  });

  it("shows a topic's data before its actions on a phone", async () => {
    await tab.page.setViewportSize({ width: 360, height: 720 });
    await visit('topics/orders');
    await region('Statistics').getByText('100,000').first().waitFor();
    const purge = tab.page.getByRole('button', { name: 'Purge' });
    expect(await purge.count()).toBe(0);
    await tab.press('Actions');
    await purge.waitFor();
  });

  it('finishes a redrive although the leader is killed', async () => {
    await create('invoices');
    await fail('invoices', 40, 'Printer offline');
    const { index } = await cluster.leader();
    await visit('search?state=dead&reason=printer');
    await tab.press('Redrive matching');
    await tab.enter({ 'Jobs per second': '30' });
    await tab.confirm('Redrive 40 jobs');
    await tab.sees('in 1 topic.');
    await cluster.node(index).kill();
    await tab.sees('No jobs or flows match.');
    url = cluster.url((await cluster.leader()).index);
    expect(await send('GET', 'topics/invoices')).toMatchObject({ stats: { ready: 40, dead: 0 } });
    expect(tab.errors.splice(0).filter((text) => !text.startsWith('Failed to load'))).toEqual([]);
  });
});
