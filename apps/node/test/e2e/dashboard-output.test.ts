import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { receive, v1 } from '../support/v1-calls.ts';

const ADMIN = 'an-admin-token-of-some-length';
const MARKUP = '<img src=x onerror=alert(1)>';

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

withBrowser('Output and conversations in a browser', () => {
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
    url = cluster.url((await cluster.leader()).index);
  });

  afterAll(async () => {
    await Promise.all([browser.close(), cluster[Symbol.asyncDispose]()]);
    keys[Symbol.dispose]();
  });

  async function send(method: string, path: string, body?: object) {
    const response = await v1(url, method, `topics/${path}`, body);
    if (response.status >= 300) throw new Error(`${path} failed: ${JSON.stringify(response.body)}`);
    return response.body;
  }

  /** Leases the next job of a topic, and returns functions that act as its worker. */
  async function lease(topic: string) {
    const [job] = await receive(url, topic, { waitMs: 10_000, leaseMs: 3_600_000 });
    const { id, token } = job ?? { id: '', token: '' };
    let offset = 0;
    return {
      open: () => DashboardTab.open(browser, `${url}/ui/#/topics/${topic}/messages/${id}`, ADMIN),
      emit: async (values: readonly unknown[], step?: string) => {
        const events = values.map((value) => ({ value, step }));
        await send('POST', `${topic}/output`, { jobs: [{ token, offset, events }] });
        offset += events.length;
      },
      record: (...steps: object[]) =>
        send('POST', `${topic}/steps`, { token, steps, ordered: true }),
      settle: (how: string) => send('POST', `${topic}/${how}`, { tokens: [token] }),
    };
  }

  async function start(topic: string) {
    await send('PUT', topic, {});
    await send('POST', `${topic}/messages`, { body: 1 });
    return lease(topic);
  }

  const readSections = ({ page }: DashboardTab) =>
    page.locator('.job-output pre').allTextContents();

  async function download(tab: DashboardTab, button: string): Promise<string> {
    const [file] = await Promise.all([tab.page.waitForEvent('download'), tab.press(button)]);
    return readFileSync(await file.path(), 'utf8');
  }

  it('shows output as text through a redrive, and keeps it after the job is gone', async () => {
    const first = await start('builds');
    await using tab = await first.open();
    await tab.sees('is leased');
    expect(await tab.page.getByRole('region', { name: 'Output' }).count()).toBe(0);
    await first.emit(['Hel', 'lo', { level: 'warn' }, MARKUP]);
    await first.settle('reject');
    await tab.sees('it was rejected');
    await send('POST', 'builds/dead/redrive', {});
    const second = await lease('builds');
    await second.emit(['Compiling\n']);
    await tab.sees('superseded');
    await second.emit(['Linked\n']);
    await second.settle('ack');
    await tab.sees('no longer in its topic');
    await tab.sees('Linked');
    expect(await readSections(tab)).toEqual([
      `Hello\n{"level":"warn"}\n${MARKUP}`,
      'Compiling\nLinked\n',
    ]);
    expect(await tab.page.locator('img, [aria-label=Steps], [role=alert]').count()).toBe(0);
    expect(await download(tab, 'Save output')).toMatch(
      /^--- Handler, attempt 1 \(superseded\)\nHello\n/,
    );
    expect(await tab.accessibilityIssues()).toEqual([]);
  });

  it('pages through output at the size limit, and stays where the user is reading', async () => {
    const job = await start('floods');
    const lines = `${'x'.repeat(62)}\n`.repeat(16_000);
    await job.emit(['The start\n', lines, 'The middle\n']);
    await using tab = await job.open();
    await tab.sees('The middle');
    await tab.press('Start');
    for (let n = 0; n < 8; n++) await job.emit([lines]);
    await tab.sees('truncated');
    await tab.sees('The start');
    await tab.press('End');
    await tab.sees('Output was dropped here');
    expect((await readSections(tab)).join('').length).toBeLessThan(110_000);
    expect((await download(tab, 'Save output')).split('x\n')).toHaveLength(8 * 16_000 + 1);
    expect(tab.errors).toEqual([]);
  });

  it('appends signals to the queue of a wait, and counts the unread ones', async () => {
    const job = await start('chats');
    await job.record({ kind: 'signal', name: 'message#1', queue: 'message' });
    await using tab = await job.open();
    await tab.press('Send signal message#1');
    await tab.enter({ Payload: '"Hello"', Deduplication: 'turn-1' });
    await tab.confirm('Send');
    await tab.page.getByRole('region', { name: 'Steps' }).getByText('"Hello"').waitFor();
    await tab.press('Send signal');
    await tab.page.getByLabel('Append to a queue').check();
    await tab.enter({ Name: 'message', Deduplication: 'turn-1' });
    await tab.confirm('Send');
    await tab.sees('already has a signal with the deduplication ID');
    await tab.enter({ Deduplication: 'turn-2' });
    await tab.confirm('Send');
    await tab.sees('Unread signals: message (1)');
    expect(tab.errors).toEqual([]);
  });

  it('loads a large step result when the user opens it', async () => {
    const job = await start('tools');
    for (const name of ['a', 'b'])
      await job.record({ kind: 'run', name, result: name.repeat(512 * 1024) });
    await using tab = await job.open();
    await tab.page.getByText('Result (512.0 KiB)').last().click();
    expect(await download(tab, 'Save result')).toBe(`"${'b'.repeat(512 * 1024)}"`);
  });

  it('turns keys.holdWhileWaiting on and off', async () => {
    await send('PUT', 'held', {});
    await using tab = await DashboardTab.open(browser, `${url}/ui/#/topics/held`, ADMIN);
    const limit = tab.page
      .getByRole('region', { name: 'Limits' })
      .getByText('held while a job waits');
    for (const isOn of [true, false]) {
      await tab.press('Settings');
      await tab.page.getByLabel(/Hold.*wait/).setChecked(isOn);
      await tab.confirm('Preview');
      await tab.confirm('Apply');
      await limit.waitFor({ state: isOn ? 'visible' : 'detached' });
    }
    expect(tab.errors).toEqual([]);
  });

  it('continues an answer with its token after the leader that served the page is killed', async () => {
    const job = await start('answers');
    await job.emit(['One', ' two'], 'answer');
    await using tab = await job.open();
    await tab.sees('One two');
    const reconnect = tab.page.waitForRequest(/\/output\?after=/);
    const { index } = await cluster.leader();
    await cluster.node(index).kill();
    url = cluster.url((await cluster.leader(undefined, index)).index);
    await job.emit([' three'], 'answer');
    await tab.sees('two three');
    expect(await readSections(tab)).toEqual(['One two three']);
    expect((await reconnect).headers()['authorization']).toBe(`Bearer ${ADMIN}`);
  });
});
