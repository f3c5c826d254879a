import { readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { freePorts } from '@rrmq/test-support/free-ports';
import { Program } from '@rrmq/test-support/program';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { receive, v1 } from '../support/v1-calls.ts';

const ADMIN = 'an-admin-token-of-some-length';
const MARKUP = '<img src=x onerror=alert(1)>';

it('the dashboard is under 200 KB compressed', () => {
  const folder = new URL('../../dist/ui/', import.meta.url);
  const names = readdirSync(folder).toSorted();
  expect(names).toEqual(['index.html', 'main.css', 'main.js', 'third-party-licenses.txt']);
  const sizes = names.map((name) => gzipSync(readFileSync(new URL(name, folder))).length);
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThan(200_000);
});

const executable = findBrowser();
if (executable === undefined)
  process.stderr.write(
    'dashboard.test: Chromium is not on the PATH, so the browser tests are skipped.\n',
  );
const withBrowser = executable === undefined ? describe.skip : describe;

withBrowser('The dashboard in a browser', () => {
  let browser: Browser;
  let cluster: TestCluster;
  let keys: TempFolder;
  let url = '';

  beforeAll(async () => {
    keys = new TempFolder();
    writeFileSync(keys.file('admin'), ADMIN, { mode: 0o600 });
    [browser, cluster] = await Promise.all([
      startBrowser(executable ?? ''),
      TestCluster.start(3, [
        ...STEADY_LEADER,
        '--admin-token-file',
        keys.file('admin'),
        '--no-require-tokens',
      ]),
    ]);
    url = cluster.url(((await cluster.leader()).index + 1) % 3);
  });

  afterAll(async () => {
    await Promise.all([browser.close(), cluster[Symbol.asyncDispose]()]);
    keys[Symbol.dispose]();
  });

  async function fail(topic: string, reason: string): Promise<void> {
    const [delivery] = await receive(url, topic, { waitMs: 5000 });
    await v1(url, 'POST', `topics/${topic}/nack`, { tokens: [delivery?.token], reason });
  }

  async function downloaded(tab: DashboardTab, button: string): Promise<string> {
    const [download] = await Promise.all([tab.page.waitForEvent('download'), tab.press(button)]);
    return readFileSync(await download.path(), 'latin1');
  }

  it('asks for a token, rejects a wrong one, and does not store it', async () => {
    await using tab = await DashboardTab.open(browser, url, 'wrong');
    await tab.sees('The token is not recognized.');
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.logIn(ADMIN);
    await tab.sees('3 of 3 nodes online');
    const stored = await tab.page.evaluate(
      'JSON.stringify([localStorage, sessionStorage, document.cookie, location.href])',
    );
    expect(stored).toBe(JSON.stringify([{}, {}, '', `${url}/ui/`]));
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.press('Log out');
    await tab.page.getByLabel('Token').waitFor();
  });

  it('keeps a token for the tab on request, until a logout or its rejection', async () => {
    const headers = { authorization: `Bearer ${ADMIN}`, 'content-type': 'application/json' };
    const body = JSON.stringify({ name: 'on-call', scopes: ['admin'] });
    const created = await fetch(`${url}/v1/tokens`, { method: 'POST', headers, body });
    const { id, token } = (await created.json()) as { id: string; token: string };
    await using tab = await DashboardTab.open(browser, url);
    const { page } = tab;
    const option = page.getByLabel('Stay logged in for this tab');
    const readStored = () => page.evaluate('JSON.stringify([localStorage, sessionStorage])');
    async function logInAndReload(): Promise<void> {
      expect(await option.isChecked()).toBe(false);
      await option.check();
      await tab.logIn(token);
      await tab.sees('nodes online');
      await page.reload();
      await tab.sees('nodes online');
    }
    await option.check();
    await tab.logIn('wrong');
    await tab.sees('The token is not recognized.');
    expect(await readStored()).toBe('[{},{}]');
    await page.reload();

    await logInAndReload();
    const other = await page.evaluate('JSON.stringify([localStorage, document.cookie])');
    expect(other).toBe('[{},""]');
    await tab.press('Log out');
    expect(await readStored()).toBe('[{},{}]');

    await logInAndReload();
    await page.route('**/v1/caller', (route) => route.abort());
    await page.reload();
    await tab.sees('The node could not be reached.');
    await page.unroute('**/v1/caller');
    await page.reload();
    await tab.sees('nodes online');

    await fetch(`${url}/v1/tokens/${id}`, { method: 'DELETE', headers });
    await option.waitFor();
    expect(await readStored()).toBe('[{},{}]');
  });

  it('follows an order from a new topic through the dead letters to a purge', async () => {
    await using tab = await DashboardTab.open(browser, url, ADMIN);
    const { page } = tab;
    await tab.follow('Topics');
    await tab.sees(`curl -X PUT '${url}/v1/topics/orders'`);
    await tab.press('Create topic');
    await page.getByRole('dialog').getByLabel('Name').fill('orders ');
    await tab.confirm('Create');

    await tab.press('Settings');
    await page.getByLabel('Max failures').fill('1');
    await tab.confirm('Preview');
    await tab.sees('Max failures: 10 → 1');
    expect(await tab.accessibilityIssues()).toEqual([]);
    expect((await v1(url, 'GET', 'topics/orders')).body).toMatchObject({ version: 1 });
    await tab.confirm('Apply');

    await tab.press('Publish');
    await page.getByRole('dialog').getByLabel('Body').fill('{"order": ');
    await tab.confirm('Publish');
    await tab.sees('The body is not valid JSON');
    expect(await tab.accessibilityIssues()).toEqual([]);
    await page
      .getByRole('dialog')
      .getByLabel('Body')
      .fill('{"order": "A-1042", "account": 9007199254740993}');
    await tab.confirm('Publish');
    await tab.sees('No consumer is receiving');
    await tab.sees('"order": "A-1042"');

    await v1(url, 'POST', 'topics/orders/messages', { body: { order: 'A-1043' } });
    await fail('orders', 'card declined');
    await tab.follow('dead 1');
    await page.getByLabel('Search jobs').fill('a-1042');
    await page.keyboard.press('Enter');
    await tab.sees('card declined');
    expect(await tab.accessibilityIssues()).toEqual([]);
    expect(await downloaded(tab, 'Download')).toMatch(
      /^\{"exportedFrom":"orders","id":"1-1",.*9007199254740993\}\}\n$/,
    );
    await tab.follow('1-1');
    await tab.sees("it reached the topic's failure limit. Last failure reason: card declined");
    await tab.sees('account: 9007199254740993');
    expect(await tab.accessibilityIssues()).toEqual([]);
    const { body: dead } = await v1(url, 'GET', 'topics/orders/messages/1-1');
    const publishedMs = Date.parse(String(dead['publishedAt']));
    const clock = (ms: number) => new Date(ms).toISOString().slice(11, 19);
    await tab.sees(new RegExp(`${clock(publishedMs + 345 * 60_000)} .*${clock(publishedMs)} UTC`));

    await tab.press('Redrive');
    await tab.confirm('Redrive');
    await tab.sees('Redrove 1 job.');
    await tab.sees('Redrives');
    await tab.press('Republish');
    const body = page.getByRole('dialog').getByLabel('Body');
    await body.fill((await body.inputValue()).replace('A-1042', 'A-1042b'));
    await page.getByLabel('Delete the original').check();
    await tab.confirm('Publish');
    await tab.sees('Published job 1-4. The original was deleted.');
    expect(await (await fetch(`${url}/v1/topics/orders/messages/1-4`)).text()).toMatch(
      /A-1042b",\s*"account": 9007199254740993/,
    );

    await tab.press('Purge');
    await page.keyboard.press('Escape');
    await tab.follow('ready 2');
    await tab.press('Purge');
    await tab.confirm('Purge 2 jobs');
    await tab.sees('No jobs to process.');
    await tab.follow('Topics');
    await page.getByRole('link', { name: 'orders' }).waitFor();
    expect(await tab.accessibilityIssues()).toEqual([]);
    expect({ errors: tab.errors, origins: [...tab.origins] }).toEqual({
      errors: [],
      origins: [url],
    });
  });

  it('renders user-supplied content as text everywhere', async () => {
    const topic = encodeURIComponent(MARKUP);
    const bytes = (text: string, contentType: string) => ({ bodyBase64: btoa(text), contentType });
    await v1(url, 'PUT', `topics/${topic}`, { maxFailures: 1 });
    const { body: published } = await v1(url, 'POST', `topics/${topic}/messages`, {
      messages: [
        {
          body: { [MARKUP]: [MARKUP] },
          key: MARKUP,
          dedupId: MARKUP,
          attributes: { [MARKUP]: MARKUP },
        },
        bytes(MARKUP, 'text/html'),
        bytes('\0\u0001', MARKUP),
        bytes(
          '<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9" onload="alert(1)"/>',
          'image/svg+xml',
        ),
      ],
    });
    await fail(topic, MARKUP);
    const ids = (published['messages'] as { id: string }[]).map(({ id }) => id);
    await using tab = await DashboardTab.open(browser, `${url}/ui/#/topics?search=${topic}`, ADMIN);
    const { page } = tab;
    const images = () => page.locator('img').count();
    await tab.follow(MARKUP);
    await page.getByRole('cell', { name: MARKUP, exact: true }).nth(2).waitFor();
    for (const [button, text] of [
      ['Delete topic', `Delete topic ${MARKUP}?`],
      ['Publish', `Publish to ${MARKUP}`],
    ] as const) {
      await tab.press(button);
      await tab.sees(text);
      expect(await images()).toBe(0);
      await page.keyboard.press('Escape');
    }
    for (const [index, text] of [
      `0: "${MARKUP}"`,
      MARKUP,
      '0000  00 01',
      'image/svg+xml',
    ].entries()) {
      await tab.follow(ids[index] ?? '');
      await page.getByRole('region', { name: 'Body' }).getByText(text).first().waitFor();
      expect(await images()).toBe(index === 3 ? 1 : 0);
      await page.goBack();
    }
    await page.getByLabel('Search jobs').fill(MARKUP);
    await page.keyboard.press('Enter');
    await tab.sees('Showing 2 jobs');
    await tab.press('Delete');
    await tab.sees(`Delete 2 jobs matching “${MARKUP}”?`);
    await tab.confirm('Delete');
    await tab.sees('Deleted 2 jobs.');
    expect({ images: await images(), errors: tab.errors, origins: [...tab.origins] }).toEqual({
      images: 0,
      errors: [],
      origins: [url],
    });
  });

  it('rejects selected messages, and redrives thousands to another topic', async () => {
    await Promise.all(['many', 'other'].map((topic) => v1(url, 'PUT', `topics/${topic}`, {})));
    const messages = Array.from({ length: 1000 }, (_, body) => ({ body }));
    for (let count = 0; count < 3; count += 1)
      await v1(url, 'POST', 'topics/many/messages', { messages });
    await using tab = await DashboardTab.open(browser, `${url}/ui/#/topics/many`, ADMIN);
    for (const row of [1, 2]) await tab.page.getByRole('checkbox').nth(row).check();
    for (const count of ['2', '2,998']) {
      await tab.press('Reject');
      await tab.sees(`This affects ${count} jobs in many.`);
      await tab.confirm('Reject');
      await tab.sees(`Rejected ${count} jobs.`);
      await tab.sees('All jobs, on all pages');
    }
    await tab.press('Redrive');
    await tab.page.getByLabel('Destination topic').fill('other');
    await tab.confirm('Redrive');
    await tab.sees('Redrove 3,000 jobs.');
    expect((await v1(url, 'GET', 'topics/other')).body).toMatchObject({ stats: { ready: 3000 } });
  });

  it('offers only what a token allows', async () => {
    await v1(url, 'PUT', 'topics/mails', {});
    await v1(url, 'POST', 'topics/mails/messages', { body: 'hello' });
    const created = await fetch(`${url}/v1/tokens`, {
      method: 'POST',
      headers: { authorization: `Bearer ${ADMIN}`, 'content-type': 'application/json' },
      body: JSON.stringify({ name: 'reader', scopes: ['receive:mail*'] }),
    });
    await using tab = await DashboardTab.open(
      browser,
      url,
      ((await created.json()) as { token: string }).token,
    );
    const buttons = () => tab.page.getByRole('main').getByRole('button').allTextContents();
    await tab.follow('3 of 3 nodes online');
    await tab.sees('is the leader');
    expect((await buttons()).join()).not.toMatch(/Remove|leader|Add node|backup/);
    await tab.follow('Topics');
    await tab.sees('1 topic.');
    expect(await buttons()).toEqual([]);
    await tab.follow('mails');
    await tab.sees('"hello"');
    // The diagnosis has a Copy button until a problem replaces it.
    expect((await buttons()).filter((each) => each !== 'Copy')).toEqual([
      'Search',
      'Download',
      'Refresh',
    ]);
    expect(tab.errors).toEqual([]);
  });

  it('switches to another node when the leader that served it is killed, and shows the failover', async () => {
    const { index } = await cluster.leader();
    await using tab = await DashboardTab.open(browser, `${cluster.url(index)}/ui/#/cluster`, ADMIN);
    await tab.sees('3 of 3 nodes online');
    await cluster.node(index).kill();
    await tab.sees(new RegExp(`node ${index + 1} went down, and node \\d took over in [\\d,]+ ms`));
    await tab.sees('Now connected to');
    await tab.sees(/^2 of 3 nodes online/);
    await tab.sees('enough nodes to serve jobs, but one more node failure would stop it.');
    await tab.page.getByRole('button', { name: 'Zoom in' }).first().click();
    await tab.page.getByText('Events in this time range').click();
    await tab.sees(/Node \d voted for node \d in term/);
    expect(await tab.accessibilityIssues()).toEqual([]);

    await tab.press('Make leader');
    await tab.confirm('Make leader');
    await tab.sees(/transferred leadership, and node \d took over/);
    expect(await downloaded(tab, 'Download backup')).toMatch(/^RRMQ/);
    // The browser logs every failed request, which is expected here.
    expect(tab.errors.filter((text) => !text.startsWith('Failed to load resource'))).toEqual([]);
    expect([...tab.origins].filter((origin) => !cluster.urls.includes(origin))).toEqual([]);
  });

  it('needs no login on a local node without an admin token, and changes the membership', async () => {
    await using open = await TestCluster.start(1);
    await using tab = await DashboardTab.open(browser, open.url(0));
    await tab.follow('Cluster');
    await tab.press('Add node');
    await tab.page.getByRole('dialog').getByLabel('Role').selectOption('learner');
    const [, ...args] = (await tab.page.locator('dialog .command code').innerText()).split(' ');
    await tab.confirm('Close');
    const [port, internalPort] = (await freePorts(2)).map(String);
    await using joined = new Program(
      [...args, '--port', port ?? '', '--internal-port', internalPort ?? ''],
      { cwd: open.folder.path },
    );
    await tab.sees('2 of 2 nodes online');
    await until('the learner has caught up', async () => {
      const { body } = await v1(open.url(0), 'GET', 'cluster');
      return (body['members'] as { state?: string }[])[1]?.state === 'replicate';
    });
    await tab.press('Promote');
    await tab.sees('Node 2 is now a voter.');
    await tab.page.getByRole('button', { name: 'Remove' }).nth(1).click();
    await tab.confirm('Remove');
    await tab.sees('1 of 1 node');
    await joined.kill();
    expect(tab.errors).toEqual([]);
  });
});
