import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import type { Browser } from 'playwright-core';
import { DashboardTab } from '../support/dashboard-tab.ts';
import { v1 } from '../support/v1-calls.ts';

const executable = findBrowser();
const withBrowser = executable === undefined ? describe.skip : describe;

withBrowser("The dashboard's requests to a node without an admin token", () => {
  let browser: Browser;
  let cluster: TestCluster;
  let url: string;

  beforeAll(async () => {
    [browser, cluster] = await Promise.all([startBrowser(executable ?? ''), TestCluster.start(1)]);
    url = cluster.url(0);
  });

  afterAll(() => Promise.all([browser.close(), cluster[Symbol.asyncDispose]()]));

  async function createToken(scope: string): Promise<string> {
    const created = await v1(url, 'POST', 'tokens', { name: scope, scopes: [scope] });
    return String(created.body['token']);
  }

  it('need a client token through a proxy, and one with more than the metrics scope', async () => {
    await using tab = await DashboardTab.open(browser, url);
    await tab.sees('Create a topic');
    await tab.page.setExtraHTTPHeaders({ 'X-Forwarded-For': '192.0.2.1' });
    await tab.page.reload();
    await tab.sees('This node has no admin token.');
    await tab.logIn(await createToken('metrics'));
    await tab.sees('This token has only the metrics scope');
    await tab.logIn(await createToken('admin'));
    await tab.sees('Create a topic');
  });

  it.each([
    ['is repeated without a second effect', 0, 'Purged 1 job.', 2],
    ['has an unknown outcome after the computer has slept', 3_600_000, 'outcome is unknown', 1],
  ])('lose the response to a purge, which %s', async (_title, sleptMs, text, sent) => {
    const topic = `topics/slept-${sleptMs}`;
    await v1(url, 'PUT', topic, {});
    await v1(url, 'POST', `${topic}/messages`, { body: 'old' });
    await using tab = await DashboardTab.open(browser, `${url}/ui/#/${topic}`);
    const attempts: Record<string, string>[] = [];
    await tab.page.route(/\/purge$/, async (route) => {
      if (attempts.push(route.request().headers()) > 1) return route.continue();
      await route.fetch();
      await v1(url, 'POST', `${topic}/messages`, { messages: [{ body: 'new' }, { body: 'new' }] });
      await tab.page.evaluate(`{ const now = Date.now; Date.now = () => now() + ${sleptMs}; }`);
      return route.abort();
    });
    await tab.press('Purge');
    await tab.confirm('Purge 1 job');
    await tab.sees(text);
    expect(attempts.map((headers) => 'idempotency-age-ms' in headers)).toEqual(
      [false, true].slice(0, sent),
    );
    expect((await v1(url, 'GET', topic)).body).toMatchObject({ stats: { ready: 2 } });
  });
});
