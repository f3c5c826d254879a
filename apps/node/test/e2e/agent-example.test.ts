import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { findBrowser, startBrowser } from '../support/browser.ts';
import { startExample } from '../support/example-process.ts';
import { freePorts } from '../support/free-ports.ts';
import { TestCluster } from '../support/test-cluster.ts';
import { PATIENCE_MS, until } from '../support/until.ts';

/**
 * Replaces the model's delay. The model repeats each message, and stops before a word such as `#reload` until the test
 * writes that word to the worker's standard input. So every fault hits the middle of a reply, on any machine.
 */
const GATE = `
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';
const delay = timers.setTimeout;
let released = '';
process.stdin.on('data', (text) => (released += text)).unref?.();
timers.setTimeout = async (ms, token, options) => {
  if (typeof token !== 'string') return delay(ms, token, options);
  const word = /#[a-z]+/.exec(token)?.[0] ?? '';
  do await delay(5, undefined, options);
  while (!released.includes(word));
  return token;
};
syncBuiltinESMExports();
`;

const ENDING =
  'I only follow a script, but you can reload this page or kill my worker while I write. Ask about orders to see a tool call.';

const browserPath = findBrowser();
if (browserPath === undefined)
  process.stderr.write('The chat page is not tested without Chromium.\n');

(browserPath === undefined ? describe.skip : describe)('the agent in examples', () => {
  it('shows the exact text after a reload and after kills of the worker, the leader and the server', async () => {
    await using cluster = await TestCluster.start(3);
    await using client = connect(cluster.urls, { timeoutMs: PATIENCE_MS });
    const [port = 0] = await freePorts(1);
    const env = { RRMQ_URL: cluster.urls.join(','), PORT: String(port) };
    const start = (...args: string[]) =>
      startExample(process.execPath, ['--import', 'tsx', ...args], env);
    const startWorker = () =>
      start('--import', `data:text/javascript,${encodeURIComponent(GATE)}`, 'agent/worker.ts');
    using firstServer = start('agent/server.ts');
    using firstWorker = startWorker();
    await using browser = await startBrowser(browserPath ?? '');
    const page = await browser.newPage();
    page.setDefaultTimeout(PATIENCE_MS);
    const errors: Error[] = [];
    page.on('pageerror', (error) => errors.push(error));

    const chat: string[] = [];
    const showsChat = async (...unfinished: string[]) => {
      const expected = JSON.stringify([...chat, ...unfinished]);
      let shown = '';
      await until(
        () => `the page shows ${expected} instead of ${shown}`,
        async () => {
          shown = JSON.stringify(await page.locator('#chat p:visible').allTextContents());
          return shown === expected || undefined;
        },
      );
    };
    const send = async (text: string) => {
      await page.getByLabel('Message').fill(text);
      await page.getByRole('button', { name: 'Send' }).click();
    };
    /** Starts a reply that stops before `word`, and returns a function that checks the complete reply. */
    const startReply = async (count: number, word: string) => {
      const text = `<b>Grüße</b> 👋 ${word}`;
      await send(text);
      chat.push(text);
      await showsChat(`Message ${count} was “<b>Grüße</b> 👋`);
      return async () => {
        chat.push(`Message ${count} was “${text}”. ${ENDING}`);
        await showsChat();
      };
    };
    const decide = async (name: string, ...outcome: string[]) => {
      await send('Which orders are late?');
      await page.getByRole('button', { name }).click();
      chat.push('Which orders are late?', 'I need to export the orders.', ...outcome);
      await showsChat();
    };

    await firstServer.prints('Listening');
    await firstWorker.prints('running');
    await page.goto(`http://127.0.0.1:${port}/`);
    await send(' ');
    await page.getByText('The message is empty.').waitFor();

    await decide(
      'Deny',
      'exportOrders was not allowed.',
      'I cannot answer that without the export.',
    );
    await decide(
      'Allow',
      'exportOrders returned 153 KB.',
      'I have read all 5000 orders, and 125 of them are late.',
    );

    const afterReload = await startReply(3, '#reload');
    await page.reload();
    await page.getByText('Message 3 was').waitFor();
    firstWorker.write('#reload');
    await afterReload();

    const afterWorkerKill = await startReply(4, '#worker');
    await firstWorker.stop('SIGKILL');
    using worker = startWorker();
    worker.write('#worker');
    await afterWorkerKill();

    const afterLeaderKill = await startReply(5, '#leader');
    await cluster.node((await cluster.leader()).index).kill();
    worker.write('#leader');
    await afterLeaderKill();

    const afterServerKill = await startReply(6, '#server');
    await firstServer.stop('SIGKILL');
    worker.write('#server');
    using server = start('agent/server.ts');
    await afterServerKill();

    // A new reader also gets the superseded reply, and must discard it too.
    await page.reload();
    await showsChat();

    const dedupId = new URL(page.url()).searchParams.get('chat') ?? '';
    await client.topic('chats').cancel({ dedupId });
    await page.getByText('This conversation has ended.').waitFor();
    await send('Hello');
    chat.length = 0;
    await showsChat('Hello', `Message 1 was “Hello”. ${ENDING}`);

    expect(errors).toEqual([]);
    expect(await server.stop()).toEqual({ exit: 0, stderr: '' });
    expect(await worker.stop()).toMatchObject({ exit: 0 });
  });
});
