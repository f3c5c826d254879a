import { once } from 'node:events';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { receive, v1 } from '../support/v1-calls.ts';

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

withBrowser('What the dashboard says about an action', () => {
  let browser: Browser;
  let cluster: TestCluster;
  let tab: DashboardTab;
  let url = '';

  beforeAll(async () => {
    [browser, cluster] = await Promise.all([
      startBrowser(executable ?? ''),
      TestCluster.start(1, STEADY_LEADER),
    ]);
    url = cluster.url((await cluster.leader()).index);
  });
  beforeEach(async () => {
    tab = await DashboardTab.open(browser, 'about:blank');
  });
  afterEach(() => tab[Symbol.asyncDispose]());
  afterAll(() => Promise.all([browser.close(), cluster[Symbol.asyncDispose]()]));

  async function send(method: string, path: string, body?: object) {
    const response = await v1(url, method, path, body);
    if (response.status >= 300) throw new Error(`${path} failed: ${JSON.stringify(response.body)}`);
    return response.body;
  }

  /** Creates a topic with these jobs, and returns their IDs. */
  async function fill(topic: string, ...messages: object[]): Promise<string[]> {
    await send('PUT', `topics/${topic}`, {});
    if (messages.length === 0) return [];
    const published = await send('POST', `topics/${topic}/messages`, { messages });
    return (published['messages'] as { id: string }[]).map(({ id }) => id);
  }

  /** Holds back the page's requests to a URL until the returned function is called. */
  async function hold(pattern: RegExp): Promise<() => void> {
    const release = new AbortController();
    const released = once(release.signal, 'abort');
    await tab.page.route(pattern, (route) => released.then(() => route.continue()));
    return () => release.abort();
  }

  const visit = (view: string) => tab.page.goto(`${url}/ui/#/${view}`);
  const getStats = async (topic: string) => (await send('GET', `topics/${topic}`))['stats'];
  const getDialog = () => tab.page.getByRole('dialog');
  const getNotice = (text: string | RegExp) =>
    tab.page.getByLabel('Notifications').getByRole('paragraph').filter({ hasText: text });
  const expectAccessible = async () => expect(await tab.accessibilityIssues()).toEqual([]);

  describe.each([
    ['button', () => tab.confirm('Close')],
    ['escape', () => tab.page.keyboard.press('Escape')],
    ['navigation', () => visit('schedules')],
  ])('a dialog that is closed by %s during its request', (way, close) => {
    it('reports that the purge has happened', async () => {
      const topic = `purged-${way}`;
      await fill(topic, { body: 1 });
      await visit(`topics/${topic}`);
      const release = await hold(/\/purge$/);
      await tab.press('Purge');
      await tab.confirm('Purge 1 job');
      await tab.sees('the request can still take effect');
      expect(await getDialog().getByRole('button', { name: 'Cancel' }).count()).toBe(0);
      await close();
      await getNotice(`Purge ${topic}: Waiting for the outcome`).waitFor();
      release();
      await getNotice(`Purge ${topic}: Purged 1 job.`).waitFor();
      expect(await getNotice(topic).count()).toBe(1);
      expect([await getStats(topic), tab.errors]).toMatchObject([{ ready: 0 }, []]);
    });

    it('reports that the publish was refused', async () => {
      const topic = `refused-${way}`;
      await fill(topic);
      await visit(`topics/${topic}`);
      const release = await hold(/\/messages$/);
      await tab.press('Publish');
      await tab.enter({ Body: '1' });
      await tab.confirm('Publish');
      await tab.sees('the request can still take effect');
      await close();
      await send('POST', `topics/${topic}/pause`, { publishing: true });
      release();
      await getNotice(new RegExp(`^Publish to ${topic}: .*paused`)).waitFor();
      expect(await getStats(topic)).toMatchObject({ published: 0 });
    });
  });

  it('keeps a late error beside later notifications until it is dismissed', async () => {
    await fill('taken');
    await visit('topics');
    const release = await hold(/\/topics\/taken$/);
    await tab.press('Create topic');
    await tab.enter({ Name: 'taken' });
    await tab.confirm('Create');
    await tab.sees('the request can still take effect');
    await expectAccessible();
    await tab.confirm('Close');
    await tab.press('Create topic');
    release();
    await tab.enter({ Name: 'free' });
    await tab.confirm('Create');
    await getNotice('Topic “free” created.').waitFor();
    const error = getNotice('Create topic: A topic with this name already exists.');
    await error.waitFor();
    await expectAccessible();
    await error.getByRole('button', { name: 'Close' }).click();
    await error.waitFor({ state: 'detached' });
  });

  it('stays on the page to which the user has gone when a late request succeeds', async () => {
    await visit('topics');
    const release = await hold(/\/topics\/late$/);
    await tab.press('Create topic');
    await tab.enter({ Name: 'late' });
    await tab.confirm('Create');
    await visit('workers');
    await getNotice('Waiting for the outcome').waitFor();
    release();
    await getNotice('Topic “late” created.').waitFor();
    expect(await tab.page.evaluate('location.hash')).toBe('#/workers');
  });

  it('says that nothing was changed if a dialog is closed before it sends its change', async () => {
    const [id] = await fill('edited', { body: 'old' });
    await visit(`topics/edited/messages/${id}`);
    await tab.press('Republish');
    await tab.page.getByLabel('Delete the original').check();
    await getDialog().getByRole('button', { name: 'Publish', disabled: false }).waitFor();
    await hold(/\/bulk\?dryRun/);
    await tab.confirm('Publish');
    await tab.confirm('Close');
    await getNotice('Nothing was changed').waitFor();
    expect(await getStats('edited')).toMatchObject({ published: 1, ready: 1 });
  });

  it('asks before a reload only while a request is in flight', async () => {
    await fill('reloaded', { body: 1 });
    await visit('topics/reloaded');
    const questions: string[] = [];
    tab.page.on('dialog', (dialog) => questions.push(dialog.type()));
    await tab.press('Pause');
    await tab.confirm('Pause');
    await tab.sees('Topic paused for receiving.');
    await tab.page.reload();
    expect(questions).toEqual([]);
    await hold(/\/purge$/);
    await tab.press('Purge');
    await tab.confirm('Purge 1 job');
    await tab.page.reload();
    expect(questions).toEqual(['beforeunload']);
  });

  it('says that a paused one-time schedule loses its run, and how to make up for it', async () => {
    await fill('launches');
    await send('PUT', 'schedules/launch', { topic: 'launches', at: '2999-01-01T00:00:00Z' });
    await send('POST', 'schedules/launch/pause');
    await visit('schedules/launch');
    await tab.sees('It skips the runs that fall due before you resume it.');
    await tab.press('Edit');
    await tab.enter({ 'Date and time': '2020-01-01T10:00' });
    await tab.sees('resuming the schedule does not publish the job');
    await tab.confirm('Save');
    await tab.sees('This schedule is paused, and resuming it does not run it.');
    await tab.press('Resume');
    await getNotice('Schedule resumed. Its only run was skipped').waitFor();
    await tab.sees('This schedule did not run.');
    await expectAccessible();
    await tab.follow('Schedules');
    await tab.page.getByRole('row', { name: /launch ?did not run/ }).waitFor();
    expect(await getStats('launches')).toMatchObject({ published: 0 });
    await tab.follow('launch');
    await tab.press('Run now');
    await tab.confirm('Run');
    await tab.page.getByText('This schedule did not run.').waitFor({ state: 'detached' });
    expect(await getStats('launches')).toMatchObject({ published: 1 });
  });

  it.each([
    ['none', undefined, [/^This topic has no subscribers, so .* discards every new job/]],
    ['some', { filter: { country: ['de'] } }, [/discards every new job that no subscriber takes/]],
    ['all', {}, []],
  ])(
    'previews “Remove every job” if subscribers take %s',
    async (share, subscription, warnings) => {
      const topic = `taking-${share}`;
      await Promise.all([fill(topic), fill(`${topic}-copies`)]);
      if (subscription)
        await send('PUT', `topics/${topic}-copies/subscriptions/${topic}`, subscription);
      await visit(`topics/${topic}`);
      await tab.press('Settings');
      await tab.choose('After fan-out', 'Remove every job');
      await tab.confirm('Preview');
      await getDialog().getByRole('button', { name: 'Apply' }).waitFor();
      expect(await getDialog().locator('.banner.bad').allInnerTexts()).toEqual(
        warnings.map((warning) => expect.stringMatching(warning)),
      );
    },
  );

  it('warns on the page and before a publish if a topic discards every job', async () => {
    await send('PUT', 'topics/sink', { onCopied: 'remove-all' });
    await visit('topics/sink');
    await tab.sees('permanently discards every new job');
    await tab.press('Publish');
    await getDialog().getByText('permanently discards every new job').waitFor();
    await expectAccessible();
  });

  it.each([[['receiving']], [['publishing']], [['publishing', 'receiving']]])(
    'resumes a topic that is paused for %j without a further choice',
    async (sides) => {
      const topic = sides.join('-');
      await fill(topic);
      await send('POST', `topics/${topic}/pause`, Object.fromEntries(sides.map((s) => [s, true])));
      await visit(`topics/${topic}`);
      await tab.page.locator('.heading').getByRole('button', { name: 'Resume' }).click();
      await tab.confirm('Resume');
      await tab.sees('Topic resumed.');
      const { paused } = await send('GET', `topics/${topic}`);
      expect(paused).toEqual({ publishing: false, receiving: false });
    },
  );

  it('resumes one side of a topic, and says that the other is still paused', async () => {
    await fill('drained');
    await send('POST', 'topics/drained/pause', { publishing: true, receiving: true });
    await visit('topics/drained');
    await tab.press('Resume');
    await tab.page.getByLabel('Resume publishing').uncheck();
    await expectAccessible();
    await tab.confirm('Resume');
    await tab.sees('Topic resumed, but still paused for publishing.');
  });

  it("offers the start command once a topic's only worker has gone", async () => {
    await fill('deserted');
    const connection = new AbortController();
    const waiting = fetch(`${url}/v1/topics/deserted/receive`, {
      method: 'POST',
      headers: { 'rrmq-worker': 'mortal', 'content-type': 'application/json' },
      body: JSON.stringify({ waitMs: 20_000 }),
      signal: connection.signal,
    });
    await visit('workers?topic=deserted');
    await tab.sees('1 worker holding 0 jobs');
    expect(await tab.page.locator('.command').count()).toBe(0);
    connection.abort();
    await expect(waiting).rejects.toThrow('aborted');
    await tab.sees('No worker is asking for jobs.');
    await tab.sees("rrmq work 'deserted'");
    await tab.sees('1 inactive worker.');
    await expectAccessible();
    await tab.follow('deserted');
    await tab.page.locator('.topic-workers').getByText('1 inactive worker').waitFor();
  });

  it('marks the jobs of a paused key in the lists of a topic and of a search', async () => {
    const jobs = ['held', 'held', 'open'].map((key) => ({ body: 'parcel', key }));
    const [, held] = await fill('keyed', ...jobs);
    // A pause does not affect a job that is running.
    await receive(url, 'keyed', { max: 1, leaseMs: 600_000 });
    await send('POST', 'topics/keyed/pause', { key: 'held' });
    const marked = tab.page.getByRole('row').filter({ hasText: 'paused' });
    for (const view of ['search?search=parcel', 'topics/keyed']) {
      await visit(view);
      await tab.page.getByRole('heading', { level: 1, name: /Search|keyed/ }).waitFor();
      await marked.waitFor();
      expect(await marked.getByRole('rowheader').innerText()).toContain(held);
      await expectAccessible();
    }
    await tab.press('Resume key');
    await marked.waitFor({ state: 'detached' });
  });

  it('says that a configuration file can undo a change to a schedule or a subscription', async () => {
    await Promise.all([fill('declared'), fill('declared-source')]);
    await send('PUT', 'schedules/filed', { topic: 'declared', cron: '@yearly', managed: true });
    await send('PUT', 'topics/declared/subscriptions/declared-source', { managed: true });
    const link = 'subscription from declared-source to declared';
    for (const [view, mark, buttons] of [
      ['schedules/filed', 'a configuration file', ['Edit', 'Delete']],
      ['topics/declared', 'managed by a file', [`Edit ${link}`, `Remove ${link}`]],
    ] as const) {
      await visit(view);
      await tab.sees(mark);
      for (const button of buttons) {
        await tab.press(button);
        await getDialog().getByText('A configuration file manages this').waitFor();
        await tab.confirm('Cancel');
      }
    }
    await expectAccessible();
  });

  it('lists what a job asks for, and explains the single attempt of a task', async () => {
    await fill('refunds', { body: 1 });
    const [job] = await receive(url, 'refunds', { tasks: true });
    const steps = [{ name: 'approved', kind: 'signal', description: 'Refund <b>90 EUR</b>?' }];
    await send('POST', 'topics/refunds/steps', { token: job?.token, steps, suspend: true });
    await visit('topics/refunds?state=waiting');
    await tab.sees('signal approved (Refund <b>90 EUR</b>?)');
    await tab.press('Settings');
    await tab.sees('so a job has one attempt by default');
  });
});
