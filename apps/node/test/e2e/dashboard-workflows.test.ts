import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { receive, v1 } from '../support/v1-calls.ts';

const ADMIN = 'an-admin-token-of-some-length';
const MARKUP = '<img src=x onerror=alert(1)>';

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

withBrowser('Schedules, changes, limits and subscriptions in a browser', () => {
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
  const textAt = async (path: string) => (await fetch(`${url}/v1/${path}`)).text();

  it('previews, creates, runs, pauses and deletes a schedule', async () => {
    await v1(url, 'PUT', 'topics/reports', {});
    await using tab = await open('topics/reports');
    await tab.follow('View schedules');
    await tab.press('Create schedule');
    await tab.enter({ Name: MARKUP, Cron: '30 2 1 1 *', 'Time zone': 'Europe/Berlin' });
    await tab.enter({ Body: '{"account": 9007199254740993}' });
    await tab.sees('01:30:00 UTC');
    await tab.sees('02:30 in Europe/Berlin');
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.confirm('Create');
    await tab.sees('account: 9007199254740993');
    expect(await tab.page.getByRole('listitem').count()).toBe(10);

    await tab.press('Pause');
    await tab.sees('This schedule is paused');
    await tab.press('Run now');
    await tab.confirm('Run');
    await tab.follow(/^\d+-1$/);
    await tab.sees('rrmq-schedule');
    await tab.follow('Schedules');
    await tab.page.getByRole('row', { name: /paused reports 30 2 1 1 .* ready/ }).waitFor();
    await tab.follow(MARKUP);
    await tab.press('Resume');
    await tab.sees('02:30 in Europe/Berlin');
    await tab.press('Delete');
    await tab.confirm('Delete');
    await tab.sees('No schedules.');
    expect(tab.errors).toEqual([]);
  });

  it('pauses a key, shows it in the topic and the list, and resumes it', async () => {
    await v1(url, 'PUT', 'topics/tenants', {});
    await v1(url, 'POST', 'topics/tenants/messages', { body: 1, key: MARKUP });
    await using tab = await open('topics/tenants');
    await tab.press('Pause a key');
    await tab.page.getByRole('dialog').getByLabel('Key').fill(MARKUP);
    await tab.confirm('Pause key');
    await tab.sees('This topic has 1 paused key.');
    await tab.sees('is paused, which holds back 1 ready job.');
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.follow('Topics');
    await tab.sees('1 key paused');
    await tab.follow('tenants');
    await tab.press('Resume key');
    await tab.sees('resumed.');
    expect(await textAt('topics/tenants')).not.toContain('keyCount');
    expect(tab.errors).toEqual([]);
  });

  it("preserves a schedule's message bytes through an edit, and does not overwrite a schedule on create", async () => {
    const at = '2099-01-01T00:00:00.123Z';
    const fields = { key: 'a\nb', priority: 0, ttlMs: 5, attributes: { body: '1' } };
    const contents = {
      json: { bodyBase64: btoa('{"2":1.0,\r\n"1":1e400} '), contentType: 'application/json' },
      bytes: { bodyBase64: btoa('\0\u00ff\r\n'), contentType: 'image/x-raw' },
    };
    await v1(url, 'PUT', 'topics/kept', {});
    await using tab = await open('schedules');
    for (const [name, content] of Object.entries(contents)) {
      await v1(url, 'PUT', `schedules/${name}`, {
        topic: 'kept',
        at,
        message: { ...fields, ...content },
      });
      const definition = async () =>
        (await textAt(`schedules/${name}`)).replace(/"etag":[^,]*/, '');
      const before = await definition();
      await tab.page.goto(`${url}/ui/#/schedules/${name}`);
      await tab.sees(content.contentType);
      await tab.press('Edit');
      await tab.page.getByLabel('Run once to catch up').uncheck();
      await tab.confirm('Save');
      await tab.sees(`Schedule “${name}” updated.`);
      expect(await definition()).toBe(before.replace('"catchUp":true', '"catchUp":false'));
    }
    await tab.press('Edit');
    await v1(url, 'PUT', 'schedules/bytes', { topic: 'kept', at, message: { body: 'newer' } });
    await tab.confirm('Save');
    await tab.sees('has made a change in the meantime');
    await tab.page.keyboard.press('Escape');
    await tab.follow('Schedules');
    await tab.press('Create schedule');
    await tab.enter({ Name: 'json', Topic: 'kept', Cron: '@daily', Body: '1' });
    await tab.confirm('Create');
    await tab.sees('A schedule with this name already exists');
  });

  it('sends only the edited fields of a message', async () => {
    await v1(url, 'PUT', 'topics/orders', {});
    const message = {
      body: { order: 1 },
      delayMs: 600_000,
      ttlMs: 900_000,
      attributes: { a: 'b' },
    };
    const { body: published } = await v1(url, 'POST', 'topics/orders/messages', message);
    await using tab = await open(
      `topics/orders/messages/${(published['messages'] as { id: string }[])[0]?.id}`,
    );
    const sent: unknown[] = [];
    tab.page.on('request', (each) => each.method() === 'PATCH' && sent.push(each.postData()));
    await tab.press('Edit');
    await tab.enter({ Priority: '9' });
    await tab.choose('Expiry', 'Never');
    await tab.confirm('Save');
    await tab.page.getByText('Will expire').waitFor({ state: 'detached' });
    await tab.press('Run now');
    await tab.confirm('Run now');
    await tab.sees('This job is ready to be delivered.');
    await tab.press('Edit');
    await tab.enter({ Body: '{"order": 9007199254740993}', Attributes: '' });
    await tab.confirm('Save');
    await tab.sees('order: 9007199254740993');
    await tab.press('Raw');
    await tab.sees('{"order": 9007199254740993}');

    await tab.press('Edit');
    await tab.choose('Delivery', 'At a set time');
    await tab.enter({ 'Delivery time': '2020-01-01T05:45' });
    await receive(url, 'orders', {});
    await tab.confirm('Save');
    await tab.sees('is leased, dead-lettered or expired');
    expect(sent).toEqual([
      '{"priority":9,"ttlMs":null}',
      '{"body":{"order": 9007199254740993},"attributes":{}}',
      '{"deliverAt":"2020-01-01T00:00:00.000Z"}',
    ]);
  });

  it('changes limits and exceptions, keeps the other settings, and shows what is held back', async () => {
    const rate = { limit: 5, periodMs: 1000, burst: 3 };
    const exceptions = {
      [MARKUP]: { rate: null },
      acme: { concurrency: 9, rate },
      old: { concurrency: 2 },
    };
    const given = { leaseMs: 5000, rate: { limit: 1, periodMs: 1000 }, keys: { exceptions } };
    const { body: before } = await v1(url, 'PUT', 'topics/calls', given);
    await v1(url, 'POST', 'topics/calls/messages', {
      messages: [{ body: 1 }, { body: 2 }, { body: 3 }],
    });
    await receive(url, 'calls', { leaseMs: 60_000 });
    await using tab = await open('topics/calls');
    await tab.press('Settings');
    await tab.press('Remove exception for old');
    await tab.press('Edit exception for acme');
    await tab.choose('Concurrency limit', 'Same as other keys');
    await tab.press('Add exception');
    await tab.page.keyboard.type('new');
    await tab.choose('Concurrency limit', 'No limit');
    await tab.enter({ Concurrency: '1', Rate: '100/s' }, 'Topic limits');
    await tab.enter({ Concurrency: '' }, 'Per-key limits');
    await tab.choose('After fan-out', 'Remove the original');
    await tab.confirm('Preview');
    await tab.sees(
      'Per key: concurrency 1, rate unlimited → concurrency unlimited, rate unlimited',
    );
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.confirm('Apply');
    await tab.page
      .getByRole('region', { name: 'Limits' })
      .getByText('concurrency 1, rate 100 per 1 s (burst 10)')
      .waitFor();
    await tab.sees(/Held back\s*2/);
    expect((await v1(url, 'GET', 'topics/calls')).body['settings']).toEqual({
      ...(before['settings'] as object),
      concurrency: 1,
      rate: { limit: 100, periodMs: 1000, burst: 10 },
      keys: {
        concurrency: null,
        rate: null,
        exceptions: { [MARKUP]: { rate: null }, acme: { rate }, new: { concurrency: null } },
      },
      onCopied: 'remove',
    });
    expect(tab.errors).toEqual([]);
  });

  it('removes the options of a subscription whose fields are cleared, and keeps the others', async () => {
    for (const topic of ['news', 'feed', 'parked']) await v1(url, 'PUT', `topics/${topic}`, {});
    const kept = { whenFull: 'dead-letter', recordSource: true, managed: true };
    const cleared = { filter: { a: '1' }, match: { body: { id: [1] } }, deadLetterTo: 'parked' };
    await v1(url, 'PUT', 'topics/feed/subscriptions/news', { ...kept, ...cleared });
    await using tab = await open('topics/feed');
    await tab.press('Edit subscription from news to feed');
    await tab.enter({ Filter: '', Patterns: '', 'Dead-letter topic': '' });
    await tab.confirm('Save');
    await tab.sees('Subscription updated.');
    const identity = { topic: 'feed', source: 'news', etag: expect.any(String), copied: 0 };
    expect(JSON.parse(await textAt('topics/feed/subscriptions'))).toEqual({
      sources: [{ ...identity, ...kept, filter: {} }],
      subscribers: [],
    });
  });

  it('adds a subscription, edits it from the source topic, and removes it', async () => {
    await Promise.all(['sales', 'mails'].map((topic) => v1(url, 'PUT', `topics/${topic}`, {})));
    await using tab = await open('topics/mails');
    await tab.press('Subscribe to a topic');
    await tab.enter({ Source: 'sales', Filter: JSON.stringify({ country: ['de', MARKUP] }) });
    await tab.confirm('Subscribe');
    await tab.sees(`country = "de" or "${MARKUP}"`);
    await v1(url, 'POST', 'topics/sales/messages', { body: 1, attributes: { country: 'de' } });
    await tab.follow('sales');
    await tab.press('Edit subscription from sales to mails');
    await tab.choose('When the subscriber', 'Dead-letter the copy');
    await tab.confirm('Save');
    await tab.page
      .getByRole('row', { name: /^to mails country = "de" or .* dead-letter 1/ })
      .waitFor();
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.press('Remove subscription from sales to mails');
    await tab.confirm('Remove');
    await tab.sees('No subscriptions.');
    expect(tab.errors).toEqual([]);
  });

  async function publish(topic: string, message: object): Promise<string> {
    const { body } = await v1(url, 'POST', `topics/${topic}/messages`, message);
    return (body['messages'] as { id: string }[])[0]?.id ?? '';
  }

  it('shows, downloads and republishes a body byte for byte, and shows a stack trace', async () => {
    const text = '{"2":1.0,\r\n"1":1234567890123456789,"2":"\\u00e9"}\n';
    await v1(url, 'PUT', 'topics/exact', {});
    const id = await publish('exact', { bodyBase64: btoa(text), contentType: 'application/json' });
    const tokens = (await receive(url, 'exact', {})).map(({ token }) => token);
    const reason = `Error: ${MARKUP}\n    at render \u202e(pdf.js:1)`;
    await v1(url, 'POST', 'topics/exact/reject', { tokens, reason });
    await using tab = await open(`topics/exact/messages/${id}`);
    const downloaded = async (button: string) => {
      const [file] = await Promise.all([tab.page.waitForEvent('download'), tab.press(button)]);
      return readFileSync(await file.path(), 'utf8');
    };
    await tab.sees('1: 1234567890123456789');
    expect(await tab.page.locator('.tree details > div').allTextContents()).toEqual([
      '2: 1.0',
      '1: 1234567890123456789',
      '2: "\\u00e9"',
    ]);
    expect(await tab.page.locator('.reason').innerText()).toBe(reason.replace('\u202e', '\\u202e'));
    expect(await downloaded('Save body')).toBe(text);
    expect(await downloaded('Download')).toBe(await textAt('topics/exact/export?state=dead'));
    await tab.press('Republish');
    await tab.enter({ Delay: '90' });
    await tab.sees('Enter a duration such as');
    await tab.enter({ Delay: '1h30m', 'Time to live': '1w' });
    await tab.confirm('Publish');
    await tab.sees('Published job');
    const copy = JSON.parse(await textAt('topics/exact/export?state=delayed')) as Record<
      string,
      string
    >;
    const msAfter = (name: string) =>
      Date.parse(copy[name] ?? '') - Date.parse(copy['publishedAt'] ?? '');
    expect([copy['bodyText'], msAfter('until'), msAfter('expiresAt')]).toEqual([
      text,
      5_400_000,
      604_800_000,
    ]);
    expect(tab.errors).toEqual([]);
  });

  it('deletes only the messages that it counted, and never ignores a typed search', async () => {
    await v1(url, 'PUT', 'topics/fruit', {});
    for (const body of ['apple', 'apple pie', 'pear']) await publish('fruit', { body });
    await using tab = await open('topics/fruit');
    const remove = tab.page.getByRole('button', { name: 'Delete', exact: true });
    const search = tab.page.getByLabel('Search jobs');
    await tab.sees('Showing 3 jobs');
    await search.fill('apple');
    await tab.sees('Submit the search to use these actions');
    expect(await remove.isDisabled()).toBe(true);
    await tab.press('Search');
    await tab.sees('Showing 2 jobs');
    await remove.click();
    await tab.sees('Delete 2 jobs matching “apple”?');
    expect(await tab.accessibilityIssues()).toEqual([]);
    await publish('fruit', { body: 'late apple' });
    await tab.confirm('Delete');
    await tab.sees('Deleted 2 jobs.');
    expect((await textAt('topics/fruit/export')).match(/pear|[a-z ]*apple/g)).toEqual([
      'pear',
      'late apple',
    ]);
  });

  it('names the schedules and subscriptions that depend on a topic before deleting it', async () => {
    await Promise.all(['hub', 'spoke'].map((topic) => v1(url, 'PUT', `topics/${topic}`, {})));
    await v1(url, 'PUT', 'topics/spoke/subscriptions/hub', {});
    const schedule = { topic: 'hub', cron: '@yearly', message: { body: 1 } };
    await v1(url, 'PUT', 'schedules/new-year', schedule);
    await using tab = await open('topics/hub');
    await tab.press('Delete topic');
    await tab.sees('1 subscription will also be deleted');
    const items = tab.page.getByRole('dialog').getByRole('listitem');
    expect(await items.allTextContents()).toEqual(['new-year', 'from “hub” to “spoke”']);
    await tab.enter({ Type: 'hub' });
    await tab.confirm('Delete');
    await tab.sees('Deleted topic “hub”');
  });

  async function createToken(...scopes: string[]): Promise<string> {
    const created = await fetch(`${url}/v1/tokens`, {
      method: 'POST',
      headers: { authorization: `Bearer ${ADMIN}`, 'content-type': 'application/json' },
      body: JSON.stringify({ name: 'support', scopes }),
    });
    return ((await created.json()) as { token: string }).token;
  }

  it("cancels a job with its child, without a scope on the child's topic", async () => {
    await Promise.all(['tours', 'seats'].map((topic) => v1(url, 'PUT', `topics/${topic}`, {})));
    const id = await publish('tours', { body: 1 });
    const [job] = await receive(url, 'tours', { waitMs: 0 });
    const steps = [{ name: 'seat', kind: 'call', message: { topic: 'seats', body: 1 } }];
    await v1(url, 'POST', 'topics/tours/steps', { token: job?.token, steps, suspend: true });
    const token = await createToken('control:tours', 'read:tours');
    await using tab = await open(`topics/tours/messages/${id}`, token);
    await tab.press('Cancel job');
    await tab.sees('This also deletes 1 child job in topics that your token cannot see.');
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.confirm('Cancel job');
    await tab.sees('This job is no longer in its topic.');
    expect((await v1(url, 'GET', 'topics/seats')).body['stats']).toMatchObject({ ready: 0 });
  });

  it('offers a token with the control scope the actions for one job, but none for the topic', async () => {
    await v1(url, 'PUT', 'topics/controlled', {});
    const id = await publish('controlled', { body: 1 });
    const token = await createToken('control:controlled', 'read:controlled');
    await using tab = await open('topics/controlled', token);
    await tab.sees(id);
    const offers = tab.page.getByRole('button', { name: /^(Purge|Delete|Reject|Pause|Settings)/ });
    expect(await offers.allTextContents()).toEqual([]);
    await tab.follow(id);
    await tab.press('Reject');
    await tab.confirm('Reject');
    await tab.press('Redrive');
    await tab.confirm('Redrive');
    await tab.sees('Redrove 1 job.');
    expect(tab.errors).toEqual([]);
  });

  it('offers only what the scopes on each topic allow', async () => {
    await Promise.all(['own', 'read'].map((topic) => v1(url, 'PUT', `topics/${topic}`, {})));
    await v1(url, 'PUT', 'topics/read/subscriptions/own', {});
    for (const topic of ['own', 'read'])
      await v1(url, 'PUT', `schedules/of-${topic}`, {
        topic,
        cron: '@yearly',
        message: { body: 1 },
      });
    const created = await fetch(`${url}/v1/tokens`, {
      method: 'POST',
      headers: { authorization: `Bearer ${ADMIN}`, 'content-type': 'application/json' },
      body: JSON.stringify({ name: 'narrow', scopes: ['manage:own', 'receive:read'] }),
    });
    await using tab = await open('schedules', ((await created.json()) as { token: string }).token);
    const main = tab.page.getByRole('main');
    await tab.sees('Showing 2 schedules.');
    expect(await main.locator('a, button').allTextContents()).toEqual([
      'Pause',
      'Delete',
      'own',
      'read',
    ]);
    await main.getByRole('button', { name: 'Pause' }).click();
    await tab.sees('Schedule paused.');
    await tab.follow('own');
    await tab.sees('all jobs');
    expect(await main.getByRole('table').getByRole('button').count()).toBe(0);
    expect(tab.errors).toEqual([]);
  });
});
