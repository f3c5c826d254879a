import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { startConnected } from '@rrmq/test-support/embedded';
import { until } from '@rrmq/test-support/until';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';

const CHILDREN = 30;
const DEAD_CHILDREN = 3;

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

withBrowser('The children of a job in a browser', () => {
  let browser: Browser;
  let embedded: Awaited<ReturnType<typeof startConnected>>;
  let tab: DashboardTab;

  beforeAll(async () => {
    [browser, embedded] = await Promise.all([startBrowser(executable ?? ''), startConnected()]);
    tab = await DashboardTab.open(browser, `${embedded.queue.url}/ui/#/workers`);
  });

  function expectNoErrors(): void {
    expect(tab.errors.splice(0)).toEqual([]);
  }

  afterEach(expectNoErrors);

  afterAll(() => Promise.all([browser.close(), embedded[Symbol.asyncDispose]()]));

  const getStats = async (topic: string) => (await embedded.client.topics.get(topic)).stats;
  const expectAccessible = async () => expect(await tab.accessibilityIssues()).toEqual([]);
  const dialogSays = (text: string) => tab.page.getByRole('dialog').getByText(text).waitFor();

  async function visit(view: string): Promise<void> {
    await tab.page.goto('about:blank');
    await tab.page.goto(`${embedded.queue.url}/ui/#/${view}`);
  }

  /** Starts a job and its worker. The children are ready in the topic `${topic}-pages`. */
  async function startFanOut(topic: string, { settle = false } = {}) {
    const { client } = embedded;
    const pages = `${topic}-pages`;
    await client.topics.create(topic, { retention: { maxMessages: 10 } });
    await client.topics.create(pages);
    const { id } = await client.topic(topic).publish('report.pdf');
    const bodies = Array.from({ length: CHILDREN }, (_, index) => index);
    const worker = client.topic(topic).consume(
      async (job) => {
        if (settle) await job.callMany('page', pages, bodies, { settle });
        else await job.callMany('page', pages, bodies);
      },
      { onError: () => undefined },
    );
    await until('the children are ready', async () => (await getStats(pages)).ready === CHILDREN);
    const view = `topics/${topic}/messages/${id}`;
    return { id, pages, view, [Symbol.asyncDispose]: () => worker.stop() };
  }

  /** Finishes the ready children, of which the last `failures` die, and returns their number. */
  async function finishChildren(pages: string, failures = 0): Promise<number> {
    const jobs = await embedded.client.topic(pages).receive({ max: CHILDREN });
    for (const [index, job] of jobs.entries())
      await (index < jobs.length - failures ? job.ack() : job.reject('Unreadable'));
    return jobs.length;
  }

  const untilParent = (topic: string, count: 'dead' | 'acked') =>
    until(`the parent is ${count}`, async () => (await getStats(topic))[count] === 1);

  it('says that a rerun repeats every child, and offers to repeat only the dead ones', async () => {
    await using job = await startFanOut('scans');
    await finishChildren(job.pages, DEAD_CHILDREN);
    await untilParent('scans', 'dead');
    await visit(job.view);
    await tab.press('Rerun from here: page');
    await dialogSays('This repeats 30 child jobs, including 27 that have already completed.');
    await expectAccessible();
    await tab.confirm('Cancel');
    await tab.press('Redrive dead children: page');
    await dialogSays('This also redrives 3 child jobs in "scans-pages".');
    await expectAccessible();
    await tab.confirm('Redrive');
    await tab.sees('Redrove 1 parent job. This also redrove 3 child jobs');
    expect(await finishChildren(job.pages)).toBe(DEAD_CHILDREN);
    await untilParent('scans', 'acked');
  });

  it('warns of the waiting parent in every dialog that removes its children', async () => {
    await using job = await startFanOut('books');
    const warning = '1 parent job in "books" will fail, unless';
    const [child] = await embedded.client.topic(job.pages).receive({ max: 1 });
    for (const [view, button] of [
      [`/messages/${child?.id}`, 'Delete'],
      ['', 'Delete'],
      ['', 'Reject'],
      ['', 'Delete topic'],
      ['', 'Purge'],
    ] as const) {
      await visit(`topics/${job.pages}${view}`);
      await tab.press(button);
      await dialogSays(warning);
    }
    await expectAccessible();
    await tab.confirm('Purge 30 jobs');
    await tab.sees(`Purged 30 jobs. ${warning}`);
    await untilParent('books', 'dead');
  });

  it('warns before a limit deletes dead children, and when their parent is redriven', async () => {
    await using job = await startFanOut('films');
    await finishChildren(job.pages, DEAD_CHILDREN);
    await untilParent('films', 'dead');
    await visit(`topics/${job.pages}`);
    await tab.press('Settings');
    await tab.page.locator('[name="deadRetention.maxMessages"]').fill('1');
    await tab.confirm('Preview');
    await dialogSays('Up to 1 parent job in "films" will fail again after a redrive');
    await tab.confirm('Apply');
    await until('one child is left', async () => (await getStats(job.pages)).dead === 1);
    await visit(job.view);
    await tab.sees('A redrive does not bring that child back.');
    await tab.press('Redrive');
    await dialogSays('1 parent job in "films" will fail again, unless the handler deals');
    await expectAccessible();
  });

  it('shows that children were redriven after their parent had completed', async () => {
    await using job = await startFanOut('albums', { settle: true });
    await finishChildren(job.pages, DEAD_CHILDREN);
    await untilParent('albums', 'acked');
    await visit(job.view);
    await tab.press('Show failed children');
    const steps = tab.page.getByRole('region', { name: 'Steps' });
    await steps.locator('.pill.dead').nth(2).waitFor();
    await tab.press('Redrive dead children: page');
    await dialogSays('This skips 3 child jobs whose failure a parent has already handled');
    await tab.page.getByLabel('Include jobs whose failure was handled').check();
    await dialogSays('A parent that has gone on does not receive their results.');
    await tab.confirm('Redrive');
    await tab.sees('Redrove 3 child jobs.');
    await finishChildren(job.pages);
    await tab.press('Refresh');
    await tab.sees('30 of 30 completed');
    await tab.sees('but the job has not received their results.');
    await tab.sees('Child 29 completed The job received its earlier failure: Unreadable');
    expect(await steps.locator('.pill.dead').count()).toBe(0);
    await expectAccessible();
  });

  it('refreshes an open list of failed children, even if their number stays the same', async () => {
    await using job = await startFanOut('maps', { settle: true });
    const pages = embedded.client.topic(job.pages);
    const [first, second] = await pages.receive({ max: 2 });
    await first?.reject('Unreadable');
    await visit(job.view);
    await tab.press('Show failed children');
    await tab.sees('Child 0 dead');
    await pages.deadLetters.redrive();
    await second?.reject('Too dark');
    await tab.press('Refresh');
    await tab.sees('Child 1 dead Too dark');
    expect(await tab.page.getByText('Child 0').count()).toBe(0);
  });

  it('shows a durable job under its own ID, with the failures of its children', async () => {
    await using job = await startFanOut('songs');
    await finishChildren(job.pages, DEAD_CHILDREN);
    await untilParent('songs', 'dead');
    await visit('flows?jobs=shown&search=songs');
    await tab.sees('0 of 1 step completed');
    await tab.sees('27 of 30 child jobs completed, 3 failed');
    await expectAccessible();
    await tab.follow(`songs job ${job.id}`);
    const bar = tab.page.getByRole('progressbar', { name: 'Finished children' });
    expect(await bar.getAttribute('style')).toContain('max(4px, 10%)');
    await tab.press('Cancel job');
    await dialogSays(`Cancel job ${job.id}?`);
    expect(await tab.page.locator('main').innerText()).not.toMatch(/flow-\d/);
  });

  it('says why nothing was deleted if the job has just completed', async () => {
    await embedded.client.topics.create('notes');
    const notes = embedded.client.topic('notes');
    const { id } = await notes.publish(1);
    const [job] = await notes.receive();
    await visit(`topics/notes/messages/${id}`);
    await tab.press('Delete');
    await dialogSays('This affects 1 job');
    await job?.ack();
    await tab.confirm('Delete');
    await tab.sees('Deleted 0 jobs. 1 job has completed, been removed or changed state');
    // The page then asks for the job, and the browser logs the 404 response.
    await tab.page.goto('about:blank');
    expect(tab.errors.splice(0).filter((text) => !text.includes('404'))).toEqual([]);
  });
});
