import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { freePorts } from '@rrmq/test-support/free-ports';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import {
  FAST_KEEP_ALIVES,
  expectProxyableStream,
  preload,
  startExample,
} from '../support/example-process.ts';

/**
 * Replaces the model's delay. The model repeats each message, and stops before a word such as `#reload` until the test
 * writes that word to the worker's standard input. So every fault hits the middle of a reply, on any machine.
 * The word `#large` becomes an invisible value of 900 KB, so five of them make the job roll over.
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
  if (word === '#large') return { kind: 'padding', text: '', padding: 'x'.repeat(900_000) };
  do await delay(5, undefined, options);
  while (!released.includes(word));
  return token;
};
syncBuiltinESMExports();
`;

const ENDING =
  'I only follow a script, but you can reload this page or kill my worker while I write. Ask about orders to see a tool call.';

async function prepare(cluster: TestCluster) {
  const [port = 0] = await freePorts(1);
  const env = { RRMQ_URL: cluster.urls.join(','), PORT: String(port) };
  const start = (...args: string[]) =>
    startExample(process.execPath, ['--import', 'tsx', ...args], env);
  return {
    url: `http://127.0.0.1:${port}`,
    startServer: () => start(...FAST_KEEP_ALIVES, 'agent/server.ts'),
    startWorker: () => start(...preload(GATE), 'agent/worker.ts'),
  };
}

interface Relayed {
  readonly job: string;
  readonly section: number;
  readonly value?: string | { kind: string; text: string };
}

/** Reads a chat's events like a browser, but reconnects after every large value. */
async function* readChat(url: string): AsyncGenerator<Relayed | { signal: string }[]> {
  for (let lastId = ''; ;) {
    const headers = { 'Last-Event-ID': lastId };
    const { body } = await fetch(url, { headers, signal: AbortSignal.timeout(PATIENCE_MS) });
    const input = Readable.from(body ?? []);
    try {
      for await (const line of createInterface({ input })) {
        expect(line).not.toBe('event: done');
        if (line.startsWith('id: ')) lastId = line.slice('id: '.length);
        if (line.startsWith('data: ')) yield JSON.parse(line.slice('data: '.length)) as Relayed;
        if (line.length > 900_000) break;
      }
    } finally {
      input.on('error', () => undefined).destroy();
    }
  }
}

describe("the agent's server and worker in examples", () => {
  it('answer each message of concurrent senders once, through rollovers and a worker kill', async () => {
    await using cluster = await TestCluster.start(1);
    const { url, startServer, startWorker } = await prepare(cluster);
    using server = startServer();
    let worker = startWorker();
    using _ = { [Symbol.dispose]: () => worker[Symbol.dispose]() };
    await server.prints('Listening');
    const post = (path: string, body: unknown) =>
      fetch(`${url}/chats/ada/${path}`, {
        method: 'POST',
        headers: { 'Content-Type': 'application/json' },
        body: JSON.stringify(body),
      });
    // On a very slow machine, a rollover can outlast the server's retries. It then refuses the message.
    const send = (text: string) =>
      until(`"${text}" is accepted`, async () => (await post('messages', { text })).ok);
    const large = '#large #large #large';
    const senders = [
      [`a1 ${large}`, 'a2 #kill', `a3 ${large}`],
      [`b1 ${large}`, `b2 ${large}`, 'b3'],
    ];
    await send('Orders?');
    await expectProxyableStream(`${url}/chats/ada/output`);
    const sent = Promise.all(
      senders.map(async (texts) => {
        for (const text of texts) await send(text);
      }),
    ).then(() => send('More orders?'));

    const sections = new Map<string, string>();
    const jobs = new Set<string>();
    let questions: { key: string; text: string }[] = [];
    const calls: string[] = [];
    let isKilled = false;
    for await (const event of readChat(`${url}/chats/ada/output`)) {
      if (Array.isArray(event)) {
        for (const { signal } of event.filter((each) => !calls.includes(each.signal))) {
          // A late click on the first job's button must not decide the second call.
          for (const call of calls) await post('approvals', { signal: call, isAllowed: false });
          calls.push(signal);
          await post('approvals', { signal, isAllowed: true });
        }
        continue;
      }
      const { job, section, value } = event;
      const key = `${job} ${section}`;
      jobs.add(job);
      if (value === undefined) {
        sections.delete(key);
        questions = questions.filter((question) => question.key !== key);
      } else if (typeof value === 'string') sections.set(key, (sections.get(key) ?? '') + value);
      else if (value.kind === 'user') questions.push({ key, text: value.text });
      if (value === ' “a2' && !isKilled) {
        isKilled = true;
        await worker.stop('SIGKILL');
        worker = startWorker();
        worker.write('#kill');
      }
      if (calls.length === 2 && /(late|export)\.$/.test(sections.get(key) ?? '')) break;
    }
    await sent;

    expect(jobs.size).toBe(3);
    const middle = questions.slice(1, -1).map(({ text }) => text);
    expect(['a', 'b'].map((name) => middle.filter((text) => text.startsWith(name)))).toEqual(
      senders,
    );
    const toolReplies = [
      'I need to export the orders.',
      'I have read all 5000 orders, and 125 of them are late.',
    ];
    // The number of each message shows that the history has been passed on.
    const replies = middle.map((text, index) =>
      `Message ${index + 2} was “${text}”. ${ENDING}`.replace(` ${large}”.`, ''),
    );
    expect([...sections.values()]).toEqual([...toolReplies, ...replies, ...toolReplies]);
  });
});

const browserPath = findBrowser();
if (browserPath === undefined)
  process.stderr.write('The chat page is not tested without Chromium.\n');

(browserPath === undefined ? describe.skip : describe)('the agent in examples', () => {
  it('shows the exact text after a reload, a rollover and kills of the worker, the leader and the server', async () => {
    await using cluster = await TestCluster.start(3);
    await using client = connect(cluster.urls, { timeoutMs: PATIENCE_MS });
    const { url, startServer, startWorker } = await prepare(cluster);
    using firstServer = startServer();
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
          shown = JSON.stringify(
            await page.locator('#chat p:visible:not(.padding)').allTextContents(),
          );
          return shown === expected;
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
    await page.goto(url);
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

    const large = `Roll over${' #large'.repeat(5)}`;
    await send(large);
    chat.push(large, `Message 5 was “Roll over ${ENDING}`);
    await showsChat();

    const afterLeaderKill = await startReply(6, '#leader');
    await cluster.node((await cluster.leader()).index).kill();
    worker.write('#leader');
    await afterLeaderKill();

    const afterServerKill = await startReply(7, '#server');
    // A proxy responds with an error while the server is down.
    await page.route('**/output*', (route) => route.fulfill({ status: 502 }), { times: 1 });
    await firstServer.stop('SIGKILL');
    worker.write('#server');
    using server = startServer();
    await afterServerKill();

    // A new reader also gets the superseded reply, and must discard it too.
    await page.reload();
    await showsChat();

    const dedupId = new URL(page.url()).searchParams.get('chat') ?? '';
    expect((await client.topics.get('chats')).stats.completed).toBe(1);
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
