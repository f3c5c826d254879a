import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { receive, v1 } from '../support/v1-calls.ts';

const MARKUP = '<img src=x onerror=alert(1)>';
const HOUR_MS = 3_600_000;

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

withBrowser('The steps of a durable job in a browser', () => {
  let browser: Browser;
  let cluster: TestCluster;
  let tab: DashboardTab;
  let url = '';

  async function send(method: string, path: string, body?: object) {
    const response = await v1(url, method, `topics/${path}`, body);
    if (response.status >= 300) throw new Error(`${path} failed: ${JSON.stringify(response.body)}`);
    return response.body;
  }

  /** Leases the next job of a topic, and returns functions that act as its worker. */
  async function lease(topic: string) {
    const [job] = await receive(url, topic, { waitMs: 10_000, leaseMs: HOUR_MS });
    const { id, token } = job ?? { id: '', token: '' };
    return {
      id,
      record: (...steps: object[]) =>
        send('POST', `${topic}/steps`, { token, steps, ordered: true }),
      addChildren: (name: string, target: string, count: number) => {
        const messages = Array.from({ length: count }, (_, body) => ({ body }));
        const page = { token, name, topic: target, from: 0, messages };
        return send('POST', `${topic}/steps/children`, page);
      },
      differ: (...differences: object[]) =>
        send('POST', `${topic}/steps`, { token, steps: [], differences, ordered: true }),
      reject: () => send('POST', `${topic}/reject`, { tokens: [token], reason: 'Not shipped' }),
    };
  }

  async function start(topic: string, settings = {}) {
    await send('PUT', topic, settings);
    await send('POST', `${topic}/messages`, { body: 1 });
    return lease(topic);
  }

  const run = (name: string, fields: object = { result: 1 }) => ({ name, kind: 'run', ...fields });
  const visit = (topic: string, id: string) =>
    tab.page.goto(`${url}/ui/#/topics/${topic}/messages/${id}`);
  const rows = () => tab.page.getByRole('region', { name: 'Steps' }).getByRole('listitem');
  const forgotten = () =>
    tab.page.getByRole('list', { name: 'Steps to forget' }).getByRole('listitem');

  beforeAll(async () => {
    [browser, cluster] = await Promise.all([startBrowser(executable ?? ''), TestCluster.start(1)]);
    url = cluster.url((await cluster.leader()).index);
    tab = await DashboardTab.open(browser, `${url}/ui/#/workers`);
  });

  async function expectOnlyText(): Promise<void> {
    expect([await tab.page.locator('img').count(), tab.errors.splice(0)]).toEqual([0, []]);
  }

  afterEach(expectOnlyText);

  afterAll(() => Promise.all([browser.close(), cluster[Symbol.asyncDispose]()]));

  it('shows each attempt, the next retry and an invalid signal', async () => {
    const { id, record } = await start('documents');
    for (const name of ['approved', 'early'])
      await send('POST', `documents/messages/${id}/signals`, { name });
    const { lastOrder: order } = await record({ name: 'approved', kind: 'signal' });
    await record({ name: 'approved', kind: 'signal', invalid: { order, reason: MARKUP } });
    await record(run('scan', { error: { message: MARKUP }, attempt: 1, retryInMs: 0 }));
    await record(run('scan', { error: { message: 'Jam' }, attempt: 2, retryInMs: 3 * HOUR_MS }));
    await record(run('print', { started: true }));
    await visit('documents', id);
    await tab.sees('The next attempt starts');
    expect(await rows().allTextContents()).toEqual([
      expect.stringMatching(
        /^approved signalpending.*invalid signal was ignored.*<img.*is waiting for this/,
      ),
      expect.stringMatching(/^early signalkept/),
      expect.stringMatching(
        /^scan runretrying.*Attempt 1 .*<img.*Attempt 2 .*JamThe next attempt starts in 3 h/,
      ),
      expect.stringMatching(/^print runrunning[^R]*$/),
    ]);
    expect(await tab.accessibilityIssues()).toEqual([]);
  });

  it('counts the children of a wide job without listing them', async () => {
    await send('PUT', 'cells', {});
    const { id, record, addChildren } = await start('extracts');
    const children = { topic: 'cells', total: 2400, settle: true };
    await record({ name: 'cell', kind: 'calls', children });
    await addChildren('cell', 'cells', 1000);
    await (await lease('cells')).reject();
    await visit('extracts', id);
    await tab.sees('Child jobs in');
    const counts = '0 of 2,400 completed, 1 failed';
    expect(await tab.page.getByRole('region', { name: 'Children' }).textContent()).toContain(
      counts,
    );
    expect(await rows().allTextContents()).toEqual([
      expect.stringMatching(new RegExp(`^cell callspending.*Child jobs in cells${counts}`)),
    ]);
    expect(await tab.accessibilityIssues()).toEqual([]);
  });

  it('explains the steps at which the handler has changed, even in a long timeline', async () => {
    const { id, record, differ } = await start('deploys');
    const names = ['added', 'removed', 'moved'];
    await record(...names.map((name) => run(name)));
    await record(...Array.from({ length: 20 }, (_, index) => run(`page-${index}`)));
    await differ(...names.map((name) => ({ name, kind: 'run', difference: name })));
    await visit('deploys', id);
    await tab.sees('Show all 23 steps');
    expect(await rows().filter({ hasText: 'The handler' }).allTextContents()).toEqual([
      expect.stringMatching(/^added run.*Added The handler called this step where an earlier run/),
      expect.stringMatching(/^removed run.*Removed The handler no longer called this step/),
      expect.stringMatching(/^moved run.*Moved The handler called this step later than/),
    ]);
    expect(await tab.accessibilityIssues()).toEqual([]);
  });

  it('reruns a dead letter from a step, after it lists what the job forgets', async () => {
    await send('PUT', 'labels', {});
    const { id, record, reject } = await start('orders');
    await record(run('charge'));
    await record(run(MARKUP), {
      name: 'label',
      kind: 'call',
      message: { topic: 'labels', body: 1 },
    });
    await record(run('ship', { error: { message: 'Offline' }, attempt: 1, exhausted: true }));
    await reject();
    await visit('orders', id);
    await tab.sees('exhausted');
    await tab.press(`Rerun from here: ${MARKUP}`);
    await tab.sees('This also deletes 1 child job in "labels".');
    expect(await forgotten().allTextContents()).toEqual([
      `${MARKUP} run`,
      'label call',
      'ship run',
    ]);
    expect(await tab.accessibilityIssues()).toEqual([]);
    await tab.confirm('Rerun');
    await tab.sees(/^1 step in/);
    expect(await rows().allTextContents()).toEqual([
      expect.stringMatching(/^charge runcompleted[^R]*$/),
    ]);
  });

  it.each(['waits', 'has failed'])('reruns a job that %s in a dead-letter topic', async (state) => {
    const [topic, failed] = state === 'waits' ? ['mails', 'lost-mails'] : ['faxes', 'lost-faxes'];
    await send('PUT', failed, {});
    const { id, record, reject } = await start(topic, { deadLetterTo: { topic: failed } });
    await record(run('render'), run('notify'));
    await reject();
    if (state === 'has failed') {
      const handler = await lease(failed);
      await handler.record(run('notify'));
      await handler.reject();
    }
    await visit(topic, id);
    await tab.sees('Rerun from here');
    const { ownFlow } = await send('GET', `${topic}/messages/${id}`);
    if (state === 'waits') await tab.page.goto(`${url}/ui/#/flows/${String(ownFlow)}`);
    await tab.press(`Rerun from here: notify in ${topic}`);
    await tab.sees(`The job is redriven to ${topic}`);
    const later = state === 'waits' ? [] : [`notify run in ${failed}`];
    expect(await forgotten().allTextContents()).toEqual(['notify run', ...later]);
    await tab.confirm('Rerun');
    await tab.sees(/^1 step in/);
    expect(await send('GET', topic)).toMatchObject({ stats: { ready: 1 } });
  });

  it('reruns a job in the topic to which an operator has redriven it', async () => {
    await send('PUT', 'new-refunds', {});
    const { id, record, reject } = await start('refunds');
    await record(run('check'));
    await record(run('pay'));
    await reject();
    await send('POST', 'refunds/dead/redrive', { ids: [id], to: 'new-refunds' });
    await (await lease('new-refunds')).reject();
    await visit('refunds', id);
    await tab.press('Rerun from here: pay');
    await tab.sees('The job is redriven to new-refunds');
    expect(await forgotten().allTextContents()).toEqual(['pay run']);
    await tab.confirm('Rerun');
    await tab.sees(/^1 step in/);
    expect(await send('GET', 'new-refunds')).toMatchObject({ stats: { ready: 1 } });
  });

  it('says why a job cannot be rerun', async () => {
    const { id, record, reject } = await start('paused');
    await record(run('charge'));
    await reject();
    await send('POST', 'paused/pause', { publishing: true });
    await visit('paused', id);
    await tab.press('Rerun from here: charge');
    await tab.sees('Topic "paused" does not accept the job.');
    expect(await tab.page.getByRole('button', { name: 'Rerun', exact: true }).isDisabled()).toBe(
      true,
    );
  });
});
