import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { PATIENCE_MS } from '@rrmq/test-support/until';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { receive, v1 } from '../support/v1-calls.ts';

const ADMIN = 'an-admin-token-of-some-length';
const ERROR = 'Card number is invalid';
const CHARGE = { name: 'charge', kind: 'run', result: 'paid' };

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

const results = (tab: DashboardTab) => tab.page.getByRole('region', { name: 'Results' });
const jobs = (tab: DashboardTab) => tab.page.getByRole('region', { name: 'Jobs', exact: true });
const countButtons = (tab: DashboardTab, name: RegExp) =>
  tab.page.getByRole('button', { name }).count();

async function select(tab: DashboardTab, ids: readonly string[]): Promise<void> {
  for (const id of ids) await tab.page.getByLabel(`Select job ${id}`, { exact: true }).check();
}

withBrowser('Dead-letter topics in a browser', () => {
  let browser: Browser;
  let cluster: TestCluster;
  let client: RrmqClient;
  let keys: TempFolder;
  let url: string;

  beforeAll(async () => {
    keys = new TempFolder();
    writeFileSync(keys.file('admin'), ADMIN, { mode: 0o600 });
    [browser, cluster] = await Promise.all([
      startBrowser(executable ?? ''),
      TestCluster.start(1, ['--admin-token-file', keys.file('admin'), '--no-require-tokens']),
    ]);
    url = cluster.url(0);
    client = connect(url, { token: ADMIN, timeoutMs: PATIENCE_MS });
  });

  afterAll(async () => {
    await Promise.all([client.close(), browser.close(), cluster[Symbol.asyncDispose]()]);
    keys[Symbol.dispose]();
  });

  const open = (view: string, token = ADMIN) =>
    DashboardTab.open(browser, `${url}/ui/#/${view}`, token);
  const visit = (tab: DashboardTab, view: string) => tab.page.goto(`${url}/ui/#/${view}`);
  const createToken = async (...scopes: string[]) =>
    (await client.tokens.create({ name: scopes.join(' '), scopes })).token;

  async function listReady(topic: string): Promise<string[]> {
    const ids = [];
    for await (const { id } of client.topic(topic).peek()) ids.push(id);
    return ids;
  }

  /** Creates topics that share the dead-letter topic `holder`. */
  async function create(holder: string, ...topics: string[]): Promise<void> {
    await client.topics.create(holder);
    for (const topic of topics)
      await client.topics.create(topic, { deadLetterTo: { topic: holder } });
  }

  /** Lets jobs fail one after the other, which moves them to the dead-letter topic. */
  async function park(topic: string, count: number, key?: string): Promise<string[]> {
    const ids = [];
    while (ids.length < count) {
      ids.push((await client.topic(topic).publish(`${topic} of ${key}`, { key })).id);
      const tokens = (await receive(url, topic, {})).map(({ token }) => token);
      await v1(url, 'POST', `topics/${topic}/reject`, { tokens, reason: ERROR });
    }
    return ids;
  }

  /** Adds jobs that an operator has rejected, which stay in their own topic. */
  async function addDeadLetters(topic: string, count: number, key: string): Promise<void> {
    await client.topic(topic).publishMany(Array.from({ length: count }, () => ({ body: 1, key })));
    await client.jobs.reject({ topic, state: 'ready', key });
  }

  it('finds their jobs under the original topic and as dead, and redrives what it lists', async () => {
    await create('orders.failed', 'orders');
    await park('orders', 5, 'ada');
    await park('orders', 2, 'bob');
    await addDeadLetters('orders', 3, 'ada');
    await using tab = await open('search?key=bob&state=dead');
    await tab.sees(/^Showing 2 jobs\.$/);
    await visit(tab, 'search?key=ada&topic=orders');
    await tab.sees(/^Showing 8 jobs\.$/);
    await tab.sees('This includes 5 dead jobs in the dead-letter topic orders.failed.');
    const rows = results(tab).getByRole('row', { name: /^orders \S+ dead/ });
    expect(await rows.count()).toBe(8);
    expect(await countButtons(tab, /Reject/)).toBe(0);
    expect(await tab.accessibilityIssues()).toEqual([]);

    await park('orders', 1, 'ada');
    await tab.press('Redrive matching');
    await tab.confirm('Redrive 8 jobs');
    await tab.sees('Redrove 8 jobs in 1 topic.');
    expect(await listReady('orders.failed')).toHaveLength(3);

    await visit(tab, 'search?key=bob&topic=orders.failed&state=dead');
    await tab.sees(/^Showing 2 jobs\.$/);
    await tab.press('Redrive matching');
    await tab.confirm('Redrive 2 jobs');
    await tab.sees('Redrove 2 jobs in 1 topic.');
    expect(await listReady('orders')).toHaveLength(10);

    await visit(tab, 'search?key=ada');
    await tab.sees('This includes 1 dead job');
    await tab.press('Reject matching');
    await tab.page.getByRole('button', { name: 'Reject 8 jobs' }).waitFor();
    expect(tab.errors).toEqual([]);
  });

  it("points to them from the original topic's list, whose redrive covers only its own rows", async () => {
    await create('mails.failed', 'mails');
    await park('mails', 5, 'cy');
    await addDeadLetters('mails', 3, 'di');
    await using tab = await open('topics/mails?search=cy&in=key');
    await tab.sees('Jobs that die here are moved to mails.failed.');
    await tab.sees('5 moved to another topic or redriven.');
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.follow('Search all dead jobs of this topic');
    await tab.sees(/^Showing 5 jobs\.$/);

    await visit(tab, 'topics/mails?state=dead');
    await tab.sees('Showing 3 jobs');
    await jobs(tab).getByRole('button', { name: 'Redrive' }).click();
    await tab.sees('This affects 3 jobs');
    await tab.confirm('Redrive');
    await tab.sees('Redrove 3 jobs.');
    expect(await listReady('mails.failed')).toHaveLength(5);
    expect(tab.errors).toEqual([]);
  });

  it('lists both topics under the filter "With dead letters"', async () => {
    await create('bills.failed', 'bills', 'bills.healthy');
    await park('bills', 2);
    await using tab = await open('topics?search=bills');
    await tab.sees('3 topics.');
    await tab.page.getByLabel('Filter topics').selectOption('With dead letters');
    await tab.sees('2 topics.');
    await tab.page.getByRole('row', { name: /^bills\. ?failed.*dead-letter topic/ }).waitFor();
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.follow('all moved');
    await tab.sees(/^Showing 2 jobs\.$/);
  });

  it('hides their jobs from a token that reads only the original topic, and leaves them alone', async () => {
    await create('loans.failed', 'loans');
    await park('loans', 5, 'eve');
    await addDeadLetters('loans', 3, 'eve');
    const token = await createToken('read:loans', 'manage:loans*');
    await using tab = await open('topics/loans?state=dead', token);
    await tab.sees('Viewing them requires a token with the read scope for loans.failed.');
    expect(await tab.page.getByRole('link', { name: /all dead jobs/ }).count()).toBe(0);
    expect(await tab.accessibilityIssues()).toEqual([]);
    await visit(tab, 'search?key=eve&state=dead');
    await tab.sees(/^Showing 3 jobs\.$/);
    await tab.press('Redrive matching');
    await tab.confirm('Redrive 3 jobs');
    await tab.sees('Redrove 3 jobs in 1 topic.');
    expect(await listReady('loans.failed')).toHaveLength(5);
    await visit(tab, 'topics?filter=dead');
    await tab.sees('No topics match your search.');
  });

  it('shows their jobs as ready to a token that reads only the dead-letter topic, without a redrive', async () => {
    await create('rents.failed', 'rents');
    const [id = ''] = await park('rents', 2, 'fay');
    const token = await createToken('read:rents.failed', 'manage:rents.failed');
    await using tab = await open('search?key=fay&state=dead', token);
    await tab.sees('as a dead letter only if you can read both topics');
    await visit(tab, 'search?key=fay');
    await tab.sees(/^Showing 2 jobs\.$/);
    expect(await results(tab).getByRole('row', { name: /ready/ }).count()).toBe(2);
    expect(await countButtons(tab, /Redrive/)).toBe(0);
    await visit(tab, 'topics/rents.failed');
    await select(tab, [id]);
    expect(await countButtons(tab, /Redrive/)).toBe(0);
    await tab.follow(id);
    await tab.sees('waits in the dead-letter topic');
    expect(await countButtons(tab, /Redrive|Republish/)).toBe(0);
    expect(tab.errors).toEqual([]);
  });

  it('corrects a job with Edit and Redrive, which keeps its ID and its steps', async () => {
    await create('cards.failed', 'cards');
    const { id } = await client.topic('cards').publish({ address: 'nowhere' });
    const [{ token } = { token: '' }] = await receive(url, 'cards', {});
    await v1(url, 'POST', 'topics/cards/steps', { token, steps: [CHARGE] });
    await v1(url, 'POST', 'topics/cards/reject', { tokens: [token], reason: ERROR });
    await using tab = await open(`topics/cards.failed/messages/${id}`);
    await tab.sees('To correct it, select Edit and then Redrive.');
    expect(await countButtons(tab, /Republish/)).toBe(0);
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.press('Edit');
    await tab.sees('Its completed steps do not run again');
    await tab.enter({ Body: '{"address":"Main Street"}' });
    await tab.confirm('Save');
    await tab.sees('Job updated. Redrive it to run it again.');
    await tab.press('Redrive');
    await tab.confirm('Redrive');
    await tab.sees('Redrove 1 job.');
    expect(await receive(url, 'cards', {})).toMatchObject([
      { id, body: { address: 'Main Street' } },
    ]);
    const { body } = await v1(url, 'GET', `topics/cards/messages/${id}/steps`);
    expect(body['steps']).toMatchObject([{ name: 'charge', result: 'paid' }]);
    expect(await listReady('cards.failed')).toEqual([]);
  });

  it('redrives a selection, a search or all of their jobs to the topics that they failed in', async () => {
    await create('shop.failed', 'carts', 'refunds');
    const [cart = '', ...carts] = await park('carts', 4, 'gus');
    const [refund = ''] = await park('refunds', 3, 'hal');
    const { id: stranger } = await client.topic('shop.failed').publish('published here');
    await addDeadLetters('carts', 1, 'hal');
    await using tab = await open('topics/shop.failed');
    await select(tab, [cart, refund, stranger]);
    await tab.press('Redrive');
    await tab.page.getByRole('button', { name: 'Redrive 2 jobs' }).waitFor();
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.confirm('Redrive 2 jobs');
    await tab.sees('Redrove 2 jobs in 2 topics.');
    expect([await listReady('carts'), await listReady('refunds')]).toEqual([[cart], [refund]]);

    await visit(tab, 'topics/shop.failed?search=hal&in=key');
    await tab.sees('Showing 2 jobs');
    await tab.press('Redrive');
    await tab.confirm('Redrive 2 jobs');
    await tab.sees('Redrove 2 jobs in 1 topic.');
    expect(await listReady('shop.failed')).toEqual([...carts, stranger]);

    await visit(tab, 'topics/shop.failed');
    await tab.sees('Showing 4 jobs');
    await tab.press('Redrive');
    await tab.confirm('Redrive 3 jobs');
    await tab.sees('Redrove 3 jobs in 1 topic.');
    expect(await listReady('shop.failed')).toEqual([stranger]);
    expect((await client.topics.get('carts')).stats.dead).toBe(1);
    expect(tab.errors).toEqual([]);
  });

  it('moves only the selected jobs', async () => {
    await create('fees.failed', 'fees');
    const ids = await park('fees', 7);
    const { id: stranger } = await client.topic('fees.failed').publish('published here');
    await using tab = await open('topics/fees.failed');
    await select(tab, ids.slice(0, 5));
    await jobs(tab).getByRole('button', { name: 'Redrive' }).waitFor();
    await tab.press('Move');
    await tab.sees('Redrive 5 selected jobs?');
    await tab.confirm('Redrive');
    await tab.sees('Redrove 5 jobs.');
    expect(await listReady('fees')).toEqual(ids.slice(0, 5));

    await tab.sees('Showing 3 jobs');
    await select(tab, [stranger]);
    await tab.press('Move');
    await tab.sees('The selection has 1 job that cannot be moved.');
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.confirm('Close');
    await tab.page.getByLabel(`Select job ${stranger}`).uncheck();
    await tab.press('Move');
    await tab.page.getByRole('button', { name: 'Move 3 jobs' }).waitFor();
  });

  it('says how a durable job without retention has ended', async () => {
    await client.topics.create('trips');
    const { id } = await client.topic('trips').publish('trip');
    const [{ token } = { token: '' }] = await receive(url, 'trips', {});
    await v1(url, 'POST', 'topics/trips/steps', { token, steps: [CHARGE] });
    await using tab = await open(`topics/trips/messages/${id}`);
    await tab.sees('This job is leased');
    const { ownFlow } = (await v1(url, 'GET', `topics/trips/messages/${id}`)).body;
    await using flow = await open(`flows/${String(ownFlow)}`);
    await flow.sees('charge');
    await v1(url, 'POST', 'topics/trips/ack', { tokens: [token], result: 'booked' });
    await tab.sees('This job is no longer in its topic. It has completed.');
    await flow.sees('This job has completed.');

    await using later = await open(`topics/trips/messages/${id}`);
    await later.sees('This job has completed.');
    expect(await later.accessibilityIssues()).toEqual([]);
  });
});
