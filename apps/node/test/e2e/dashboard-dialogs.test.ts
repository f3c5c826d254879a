import { spawnSync } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { receive, v1 } from '../support/v1-calls.ts';

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

withBrowser("The dashboard's dialogs", () => {
  let browser: Browser;
  let cluster: TestCluster;
  let tab: DashboardTab;
  let url = '';

  beforeAll(async () => {
    [browser, cluster] = await Promise.all([startBrowser(executable ?? ''), TestCluster.start(1)]);
    url = cluster.url((await cluster.leader()).index);
    tab = await DashboardTab.open(browser, `${url}/ui/#/workers`);
  });

  afterAll(() => Promise.all([browser.close(), cluster[Symbol.asyncDispose]()]));

  async function send(method: string, path: string, body?: object) {
    const response = await v1(url, method, path, body);
    if (response.status >= 300) throw new Error(`${path} failed: ${JSON.stringify(response.body)}`);
    return response.body;
  }

  /** Creates a topic with some jobs, and returns the ID of the first. */
  async function fill(topic: string, count = 1, settings = {}, body: unknown = 'old') {
    await send('PUT', `topics/${topic}`, settings);
    const messages = Array.from({ length: count }, () => ({ body }));
    const published = await send('POST', `topics/${topic}/messages`, { messages });
    return (published['messages'] as { id: string }[])[0]?.id ?? '';
  }

  async function lease(topic: string, max = 1): Promise<string[]> {
    const jobs = await receive(url, topic, { max, waitMs: 10_000, leaseMs: 600_000 });
    return jobs.map(({ token }) => token);
  }

  const settle = async (topic: string, how: 'ack' | 'reject', max = 1) =>
    send('POST', `topics/${topic}/${how}`, { tokens: await lease(topic, max) });

  /** Starts a durable job that has completed two steps, and waits for two children in the topic `${topic}-parts`. */
  async function startDurable(topic: string) {
    await send('PUT', `topics/${topic}-parts`, {});
    const id = await fill(topic);
    const [token] = await lease(topic);
    const message = { topic: `${topic}-parts`, body: 1 };
    const steps = [
      ...['a', 'b'].map((name) => ({ name, kind: 'run', result: 1 })),
      ...['c', 'd'].map((name) => ({ name, kind: 'call', message })),
    ];
    await send('POST', `topics/${topic}/steps`, { token, steps, suspend: true });
    const { ownFlow } = await send('GET', `topics/${topic}/messages/${id}`);
    return { id, flow: String(ownFlow) };
  }

  async function visit(view: string): Promise<void> {
    await tab.page.goto('about:blank');
    await tab.page.goto(`${url}/ui/#/${view}`);
  }

  const getStats = async (topic: string) => (await send('GET', `topics/${topic}`))['stats'];
  const getButton = (name: string) => tab.page.getByRole('button', { name, exact: true }).last();
  const expectAccessible = async () => expect(await tab.accessibilityIssues()).toEqual([]);

  it('suggest no worker that would discard jobs, and list the workers of other topics', async () => {
    await fill('invoices');
    await fill('invoice');
    await fetch(`${url}/v1/topics/invoice/receive`, {
      method: 'POST',
      headers: { 'rrmq-worker': 'misspelled' },
    });
    await visit('workers?topic=invoices');
    await tab.sees('This topic has no workers.');
    await tab.sees('misspelled');
    const command = await tab.page.locator('.command code').innerText();
    expect(command).toBe(`rrmq work 'invoices' --url '${url}' -- <program>`);
    expect(spawnSync('sh', ['-n', '-c', command]).status).toBe(2);
    await expectAccessible();
  });

  it('say that cancelling a durable job deletes its steps, and show that it was cancelled', async () => {
    const { flow } = await startDurable('trips');
    await visit(`flows/${flow}`);
    await tab.press('Cancel job');
    await tab.sees(
      /the job and its 4 steps, including the results .* also discards 2 unfinished child jobs/,
    );
    await expectAccessible();
    await tab.confirm('Cancel job');
    await tab.sees('Cancelled 3 jobs.');
    await tab.sees('This job was cancelled.');
    await expectAccessible();
  });

  it('warn of the jobs that a limit dead-letters beyond the retention of dead letters', async () => {
    await fill('ticks', 200, { deadRetention: { maxMessages: 10 } });
    await visit('topics/ticks');
    await tab.press('Settings');
    await tab.page.locator('[name="limits.maxMessages"]').fill('50');
    await tab.page.locator('[name="limits.overflow"]').selectOption('dead-letter');
    await tab.confirm('Preview');
    await tab.page.locator('.banner.bad', { hasText: 'permanently deletes 141 jobs' }).waitFor();
    await expectAccessible();
    await tab.confirm('Apply');
    await tab.sees('Settings saved.');
    await send('POST', 'topics/ticks/messages', { body: 1 });
    await until('141 jobs are deleted', async () => {
      const { deadRemoved } = (await getStats('ticks')) as { deadRemoved?: number };
      return deadRemoved === 141;
    });
  });

  it('warn of the rejected jobs that the retention of dead letters deletes', async () => {
    await fill('tocks', 5, { deadRetention: { maxMessages: 2 } });
    await visit('topics/tocks');
    await tab.press('Reject');
    await tab.sees('keeps only 2 dead letters, so this permanently deletes 3 jobs.');
  });

  it.each(['click', 'Enter'])('do not apply a preview on a double %s', async (press) => {
    const topic = `history-${press}`;
    await fill(topic, 1, { retention: { completedMs: 3_600_000 } });
    await settle(topic, 'ack');
    await visit(`topics/${topic}`);
    await getButton('Settings').dblclick();
    await tab.page.getByLabel('Keep completed jobs').uncheck();
    const { mouse, keyboard } = tab.page;
    await (press === 'click' ? tab.confirm('Preview') : keyboard.down('Enter'));
    await tab.sees('permanently deletes 1 completed job');
    await getButton('Apply').click({ trial: true });
    await getButton('Apply').hover();
    const writes: string[] = [];
    await tab.page.route(`**/${topic}?dryRun=false`, (route) => {
      writes.push(route.request().url());
      return route.continue();
    });
    if (press === 'click') await mouse.down({ clickCount: 2 });
    else await keyboard.down('Enter');
    await (press === 'click' ? mouse.up({ clickCount: 2 }) : keyboard.up('Enter'));
    await tab.confirm('Cancel');
    expect([writes, await getStats(topic)]).toMatchObject([[], { completed: 1 }]);
  });

  it('pause a schedule once on a double click', async () => {
    await send('PUT', 'topics/reports', {});
    await send('PUT', 'schedules/yearly', { topic: 'reports', cron: '@yearly' });
    await visit('schedules/yearly');
    await tab.press('Pause');
    await getButton('Resume').hover();
    const sent: string[] = [];
    await tab.page.route('**/yearly/*', (route) => {
      sent.push(route.request().url());
      return route.continue();
    });
    await tab.page.mouse.down({ clickCount: 2 });
    await tab.page.mouse.up({ clickCount: 2 });
    await tab.press('Run now');
    await tab.confirm('Run');
    await tab.sees('Published job');
    expect(sent).toEqual([`${url}/v1/schedules/yearly/run`]);
  });

  it('preview again if the settings were edited while the preview loaded', async () => {
    await fill('edited', 1, { retention: { completedMs: 3_600_000 } });
    await settle('edited', 'ack');
    await visit('topics/edited');
    await tab.press('Settings');
    await tab.enter({ 'Max failures': '3' });
    await tab.page.route('**/edited?dryRun=true', async (route) => {
      await tab.page.getByLabel('Keep completed jobs').uncheck();
      await route.continue();
    });
    await tab.confirm('Preview');
    await tab.confirm('Apply');
    await tab.sees('permanently deletes 1 completed job');
    expect(await getStats('edited')).toMatchObject({ completed: 1 });
  });

  it('count the children that go with a republished original', async () => {
    const { id } = await startDurable('books');
    await visit(`topics/books/messages/${id}`);
    await tab.press('Republish');
    await tab.sees('so it runs every step again');
    await tab.page.getByLabel('Delete the original').check();
    await tab.sees('This also deletes 2 child jobs in "books-parts".');
    await expectAccessible();
    await tab.confirm('Publish');
    await tab.sees('The original was deleted. This also deleted 2 child jobs in "books-parts".');
  });

  it('warn that the copy of a dead child leaves its flow', async () => {
    const { flow } = await startDurable('films');
    const [child] = await receive(url, 'films-parts', {});
    await send('POST', 'topics/films-parts/reject', { tokens: [child?.token] });
    await visit(`topics/films-parts/messages/${child?.id}`);
    await tab.press('Republish');
    await tab.sees(new RegExp(`The copy is not part of ${flow}.* can never complete this step`));
  });

  it('correct a dead flow step within its flow, as the guide describes', async () => {
    await send('PUT', 'topics/labels', {});
    const messages = [{ name: 'a', topic: 'labels', body: 'typo' }];
    const flow = await send('POST', 'flows', { messages });
    const [step] = await receive(url, 'labels', {});
    await send('POST', 'topics/labels/reject', { tokens: [step?.token] });
    await visit(`topics/labels/messages/${step?.id}`);
    await tab.press('Redrive');
    await tab.confirm('Redrive');
    await tab.press('Edit');
    await tab.enter({ Body: '"fixed"' });
    await tab.confirm('Save');
    await tab.sees('Job updated.');
    expect(await receive(url, 'labels', {})).toMatchObject([
      { body: 'fixed', flow: { id: flow['id'] } },
    ]);
  });

  async function startReplacing(topic: string): Promise<void> {
    await visit(`topics/${topic}/messages/${await fill(topic)}`);
    await tab.press('Republish');
    await tab.page.getByLabel('Delete the original').check();
    await getButton('Publish').click({ trial: true });
  }

  it('publish no copy of an original that has run since the dialog opened', async () => {
    await startReplacing('early');
    await settle('early', 'ack');
    await tab.confirm('Publish');
    await tab.sees('The original is no longer ready, so it may have run in the meantime.');
    expect(await getStats('early')).toMatchObject({ published: 1 });
  });

  it('report an original that runs while its copy is published', async () => {
    await startReplacing('late');
    await tab.page.route('**/late/messages', async (route) => {
      await settle('late', 'ack');
      await route.continue();
    });
    await tab.confirm('Publish');
    await tab.sees(/Published job .* The original was not deleted, because it is no longer ready/);
  });

  it('start the pause dialog with the current state, and report the new one', async () => {
    await fill('held');
    await send('POST', 'topics/held/pause', { receiving: true });
    await visit('topics/held');
    await tab.press('Pause');
    expect(await tab.page.getByLabel('Pause publishing').isChecked()).toBe(true);
    expect(await tab.page.getByLabel('Pause receiving').count()).toBe(0);
    await expectAccessible();
    await tab.confirm('Pause');
    await tab.sees('Topic paused for publishing and receiving.');
    expect(await send('GET', 'topics/held')).toMatchObject({
      paused: { publishing: true, receiving: true },
    });
  });

  it.each([
    ['small', 'old', 'new'],
    ['large', 'x'.repeat(70_000), 'longer'.repeat(12_000)],
  ])('show the edit that another client makes to a %s body', async (topic, before, body) => {
    const path = `topics/${topic}/messages/${await fill(topic, 1, {}, before)}`;
    await visit(path);
    // An idle page polls less often.
    await tab.page.keyboard.press('Shift');
    await tab.sees(`"${before.slice(0, 3)}`);
    await send('PATCH', path, { body, priority: 7 });
    await tab.sees(`"${body.slice(0, 3)}`);
  });

  it('do not overwrite an edit that another client makes while the dialog is open', async () => {
    const path = `topics/drafts/messages/${await fill('drafts')}`;
    await visit(path);
    await tab.press('Edit');
    await send('PATCH', path, { body: 'new' });
    await tab.enter({ Body: '"older"' });
    await tab.confirm('Save');
    await tab.sees('has changed the body or the attributes of this job');
    await tab.confirm('Cancel');
    await tab.sees('"new"');
  });

  it('show that a redriven job has completed and left its topic', async () => {
    const id = await fill('mails');
    await settle('mails', 'reject');
    await visit(`topics/mails/messages/${id}`);
    await tab.press('Redrive');
    await tab.sees('This affects 1 job');
    await tab.page.route('**/mails/bulk', async (route) => {
      const response = await route.fetch();
      await settle('mails', 'ack');
      await route.fulfill({ response });
    });
    await tab.confirm('Redrive');
    await tab.sees('This job is no longer in its topic. It was redriven and has completed');
    expect(await tab.page.locator('main .pill').allTextContents()).toEqual([
      expect.stringMatching(/^(?:completed|gone)$/),
    ]);
    expect(await getButton('Republish').count()).toBe(0);
    await expectAccessible();
  });

  it('show how a job ended that another client has removed', async () => {
    const path = `topics/quotes/messages/${await fill('quotes')}`;
    await visit(path);
    await tab.sees('"old"');
    await send('DELETE', path);
    await tab.press('Refresh');
    await tab.sees('This job is no longer in its topic. The job was cancelled.');
  });

  it('preview the dead letters that the destination of a redrive skips', async () => {
    await fill('faxes', 19);
    await settle('faxes', 'reject', 19);
    await send('POST', 'topics/faxes/pause', { publishing: true });
    await send('PUT', 'topics/few-faxes', { limits: { maxMessages: 5 } });
    await visit('topics/faxes?state=dead');
    await tab.press('Redrive');
    await tab.sees('This skips 19 because publishing to the destination topic is paused.');
    await tab.sees('This affects 0 jobs');
    expect(await getButton('Redrive').isDisabled()).toBe(true);
    await expectAccessible();
    await tab.enter({ Destination: 'few-faxes ' });
    await tab.sees('Redrive 5 dead letters?');
    await tab.sees('This skips 14 because the destination topic is full.');
    await tab.confirm('Redrive');
    await tab.sees('Redrove 5 jobs. Skipped 14 because the destination topic is full.');
  });

  it('do not offer to redrive a flow step that its topic does not accept', async () => {
    await send('PUT', 'topics/steps', {});
    const { id } = await send('POST', 'flows', {
      messages: [{ name: 'a', topic: 'steps', body: 1 }],
    });
    await settle('steps', 'reject');
    await send('POST', 'topics/steps/pause', { publishing: true });
    await visit(`flows/${String(id)}`);
    await tab.press('Redrive 1 failed step');
    await tab.page.getByRole('dialog').getByText('paused').waitFor();
    expect(await getButton('Redrive').isDisabled()).toBe(true);
  });

  it('append a signal once, without pasted spaces, if the user repeats it after a lost response', async () => {
    const path = `topics/chats/messages/${await fill('chats')}`;
    await visit(path);
    await tab.page.route('**/signals', async (route) => {
      await route.fetch();
      await route.abort();
    });
    await tab.press('Send signal');
    await tab.enter({ Name: 'reply ' });
    await tab.page.getByLabel('Append to a queue').check();
    await tab.confirm('Send');
    await tab.sees('The outcome is unknown');
    await tab.page.unroute('**/signals');
    await tab.confirm('Send');
    await tab.sees('Appended the signal to the queue “reply”.');
    expect(await send('GET', `${path}/steps`)).toMatchObject({
      unreadSignals: [{ name: 'reply', count: 1 }],
    });
  });

  it('ignore the spaces around a pasted search', async () => {
    await fill('customers', 1, {}, 'cust-4713');
    await visit('topics/customers');
    await tab.page.getByLabel('Search jobs').fill('cust-4713 ');
    await tab.press('Search');
    await tab.page.waitForURL(/search=cust-4713$/);
    await tab.sees('Showing 1 job');
  });

  it('warn of a schedule in the past, explain an empty body, and trim the name', async () => {
    await send('PUT', 'topics/reminders', {});
    await visit('schedules?topic=reminders');
    await tab.press('Create schedule');
    await tab.choose('Schedule type', 'Once');
    await tab.enter({ Name: 'once ', 'Date and time': '2020-01-01T10:00' });
    await tab.sees('This time has passed, so the job is published as soon as you save');
    await tab.confirm('Create');
    await tab.sees('The body is empty. Enter a JSON value, such as {}.');
    await expectAccessible();
    await tab.enter({ Body: '{}' });
    await tab.confirm('Create');
    await tab.sees('Schedule “once” created.');
    await until('the job is published', async () => {
      return ((await getStats('reminders')) as { ready: number }).ready === 1;
    });
  });

  it('start no move that would stop at its first job', async () => {
    await fill('parcels', 2);
    await send('PUT', 'topics/depot', {});
    await send('POST', 'topics/depot/pause', { publishing: true });
    await visit('topics/parcels');
    await tab.press('Move');
    await tab.confirm('Move 2 jobs');
    await tab.sees('it has no topic to return to');
    await tab.enter({ Destination: 'depot ' });
    await tab.confirm('Move 2 jobs');
    await tab.sees('publishing to topic “depot” is paused');
    await expectAccessible();
    expect(await send('GET', 'topics/parcels/moves')).toEqual({ moves: [] });
  });

  it('warn that a forwarding topic discards the jobs of a removed subscription', async () => {
    await send('PUT', 'topics/events', { onCopied: 'remove-all' });
    await send('PUT', 'topics/audit', {});
    await send('PUT', 'topics/audit/subscriptions/events', {});
    await visit('topics/audit');
    await tab.press('Remove subscription from events to audit');
    await tab.sees('permanently discards every new job that no subscriber takes');
    await expectAccessible();
  });

  it.each([
    ['Purge', 'Purge 103 jobs'],
    ['Delete topic', 'deletes the topic and its 103 jobs'],
  ])('count the jobs that arrive while “%s” is open', async (button, text) => {
    const topic = `busy-${button.length}`;
    await fill(topic, 3);
    await visit(`topics/${topic}`);
    await tab.press(button);
    await tab.sees(text.replace('103', '3'));
    await fill(topic, 100);
    await tab.sees(text);
  });

  it('warn that a copy repeats a leased job, and evicts another job from a full topic', async () => {
    const id = await fill('full', 2, { limits: { maxMessages: 2, overflow: 'drop-oldest' } });
    await lease('full');
    await visit(`topics/full/messages/${id}`);
    await tab.press('Republish');
    await tab.sees('A worker has received the original');
    await tab.sees('This topic is full, so publishing permanently deletes at least one ready job');
    await expectAccessible();
  });

  it('turn one page for each quick click', async () => {
    await send('PUT', 'topics/pages', {});
    const messages = Array.from({ length: 100 }, (_, at) => ({
      name: `page-${at}`,
      topic: 'pages',
      body: at,
    }));
    const { id } = await send('POST', 'flows', { messages });
    await visit(`flows/${String(id)}`);
    await getButton('Next').click({ clickCount: 3, delay: 50 });
    await tab.sees('Showing 61 to 80 of 100 steps.');
  });

  it('count the dead jobs in a dead-letter topic beside the other dead letters', async () => {
    await send('PUT', 'topics/parked', {});
    await fill('moving', 4, { deadLetterTo: { topic: 'parked' } });
    await fill('staying');
    await settle('moving', 'reject', 4);
    await settle('staying', 'reject');
    await visit('');
    await tab.sees('and 4 in dead-letter topics');
    await expectAccessible();
  });

  it('count the completed jobs that are deleted with a topic', async () => {
    await fill('archive', 3, { retention: { completedMs: 3_600_000 } });
    await settle('archive', 'ack', 2);
    await visit('topics/archive');
    await tab.press('Delete topic');
    await tab.sees('deletes the topic and its 1 job, as well as 2 completed jobs.');
  });
});
