// Runs the recipes of the guide on output and conversations that guides.test.ts cannot run as plain programs.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import * as http from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { runInNewContext } from 'node:vm';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type PublishOptions, type RrmqClient, type Topic, connect } from '@rrmq/client';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import { startExample } from '../support/example-process.ts';

const guide = readFileSync(
  new URL('../../../../docs/guides/output-and-conversations.md', import.meta.url),
  'utf8',
);

const LOOP_TIMEOUT_MS = 20;
const SENDERS = 4;
const MESSAGES = 12;

let cluster: TestCluster;
let client: RrmqClient;
let site: Awaited<ReturnType<typeof serve>>;

beforeAll(async () => {
  const html = /^```html\n(.*?)^```$/ms.exec(guide)?.[1] ?? '';
  site = await serve((_request, response) => {
    response.setHeader('Content-Type', 'text/html');
    response.end(html.replace('http://127.0.0.1:7001', cluster.url(0)));
  });
  cluster = await TestCluster.start(1, [...STEADY_LEADER, '--allow-origin', site.url]);
  client = connect(cluster.urls, { timeoutMs: PATIENCE_MS });
});

afterAll(async () => {
  site[Symbol.dispose]();
  await client.close();
  await cluster[Symbol.asyncDispose]();
});

async function serve(listener: http.RequestListener) {
  const server = http.createServer(listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}

/** Calls one of the guide's functions for the chat with the ID `chat`. */
function callRecipe(name: string, chats: object, argument: string): unknown {
  const source = new RegExp(String.raw`^async function ${name}\(.*?^\}$`, 'ms').exec(guide)?.[0];
  return runInNewContext(`(${source})('chat', argument)`, { chats, argument, setTimeout });
}

/** Returns the ID of the job that accepted the message. */
const send = (chats: object, text: string) => callRecipe('send', chats, text) as Promise<string>;

const findNext = (chats: object, id: string) =>
  callRecipe('findNext', chats, id) as Promise<string | undefined>;

/** Starts a worker, and returns the list to which it adds each answer. */
function answerMessages(topic: Topic, idleMs = 1000): string[] {
  const answers: string[] = [];
  topic.consume(
    async (job) => {
      let turn = 0;
      for await (const text of job.signals('question', { timeoutMs: LOOP_TIMEOUT_MS }))
        await job.step(`answer-${turn++}`, () => answers.push(`${String(text)} in ${job.id}`));
    },
    { idleMs },
  );
  return answers;
}

const untilDrained = ({ name }: Topic) =>
  until(`${name} has no unfinished or dead job`, async () => {
    const { ready, leased, delayed, dead, waiting = 0 } = (await client.topics.get(name)).stats;
    return ready + leased + delayed + dead + waiting === 0;
  });

describe.each([
  ['with', { retention: { completedMs: 3_600_000 } }],
  ['without', {}],
])('starting or joining a conversation %s retention', (prefix, settings) => {
  async function createTopic(name: string): Promise<Topic> {
    await client.topics.create(`${prefix}-${name}`, settings);
    return client.topic(`${prefix}-${name}`);
  }

  it.each([0, 1000])(
    'answers each message of concurrent senders once and in order (idleMs: %i)',
    async (idleMs) => {
      const topic = await createTopic(`senders-${idleMs}`);
      const answers = answerMessages(topic, idleMs);
      const sendAll = async (sender: number) => {
        const accepted: string[] = [];
        for (let index = 0; index < MESSAGES; index++) {
          // Pauses around the loop's timeout make messages arrive while a job is ending.
          await sleep((((7 * index + 3 * sender) % 11) * LOOP_TIMEOUT_MS) / 2);
          const text = `${sender}:${index}`;
          await send(topic, text).then(
            (id) => accepted.push(`${text} in ${id}`),
            // On a very slow machine, every attempt can be too late. Such a message must not be answered.
            (error: { code: string }) =>
              expect(error.code).toMatch(/signal-too-late|unknown-message/),
          );
        }
        return accepted;
      };
      const accepted = await Promise.all(Array.from({ length: SENDERS }, (_, i) => sendAll(i)));
      await untilDrained(topic);
      expect(answers).not.toEqual([]);
      expect(accepted.map((_, i) => answers.filter((text) => text.startsWith(`${i}:`)))).toEqual(
        accepted,
      );
    },
  );

  it('starts a new job if the first one ends between the publish and the signal', async () => {
    const topic = await createTopic('ended');
    const ids: string[] = [];
    const publish = async (body: unknown, options: PublishOptions) => {
      const receipt = await topic.publish(body, options);
      if (ids.push(receipt.id) === 1) {
        await using worker = connect(cluster.urls);
        answerMessages(worker.topic(topic.name));
        await untilDrained(topic);
      }
      return receipt;
    };
    const id = await send({ publish, signal: topic.signal.bind(topic) }, 'hello');
    const answers = answerMessages(topic);
    await untilDrained(topic);
    expect(id).not.toBe(ids[0]);
    expect(answers).toEqual([`hello in ${id}`]);
  });

  it('answers once if the response to the signal is lost and the job ends before the retry', async () => {
    const topic = await createTopic('lost');
    let answers: string[] | undefined;
    using proxy = await serve((request, response) => {
      const { url = '', method, headers } = request;
      // Hide the member list, so that the client cannot bypass the proxy.
      if (url === '/v1/cluster') return void response.writeHead(404).end();
      const forwarded = http.request(cluster.url(0) + url, { method, headers }, (reply) => {
        if (answers === undefined && url.includes('/signals')) {
          answers = answerMessages(topic);
          reply.resume();
          void untilDrained(topic).then(() => response.destroy());
        } else reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers));
      });
      request.pipe(forwarded.on('error', () => response.destroy()));
    });
    await using sender = connect(proxy.url, { timeoutMs: PATIENCE_MS });
    const id = await send(sender.topic(topic.name), 'hello');
    await untilDrained(topic);
    expect(answers).toEqual([`hello in ${id}`]);
  });
});

const findRecipe = (language: string): string =>
  guide
    .split(`\`\`\`${language}\n`)
    .map((text) => text.split('```')[0] ?? '')
    .find((code) => code.includes('job.signals(')) ?? '';

// Each answer emits 900 KB, so five of them fill a job. With CRASH, the worker dies between a rollover and its ack.
const WORKERS = {
  typescript: [
    process.execPath,
    '--input-type=module',
    '-e',
    `import { Reject, connect } from '@rrmq/client';
const DAY = 86_400_000;
function askModel(history, question, emit) {
  if (question === 'fail') throw new Reject('The model refused.');
  emit({ question, previous: history.at(-1)?.question ?? '', padding: 'x'.repeat(900_000) });
  return 'y'.repeat(120_000);
}
const chats = connect(process.env.RRMQ_URL).topic(process.env.TOPIC);
const consume = (handler) => chats.consume(async (job) => {
  await handler(job);
  if (!process.env.CRASH) return;
  console.log('Crashing');
  process.kill(process.pid, 'SIGKILL');
}, { idleMs: 0 });
${findRecipe('ts').replace('chats.consume', 'consume')}`,
  ],
  python: [
    'python3',
    '-c',
    `import itertools, json, os, signal, rrmq
from datetime import timedelta
def ask_model(history, question, emit):
    if question == "fail":
        raise rrmq.Reject("The model refused.")
    emit({"question": question, "previous": history[-1]["question"] if history else "", "padding": "x" * 900_000})
    return "y" * 120_000
chats = rrmq.connect(os.environ["RRMQ_URL"]).topic(os.environ["TOPIC"])
${findRecipe('py')}
def handle(job):
    chat(job)
    if os.environ["CRASH"]:
        print("Crashing", flush=True)
        os.kill(os.getpid(), signal.SIGKILL)
chats.consume(handle)`,
  ],
} as const;

type Answer = string | { question: string; previous: string };

/** Reads a chat's output as the guide describes, and reconnects with the cursor after each value. */
async function* readAnswers(chats: Topic, firstId: string) {
  let after: string | undefined;
  for (let id: string | undefined = firstId; id !== undefined;) {
    const output = chats.output<Answer>(id, { after, timeoutMs: PATIENCE_MS });
    const { value: event } = await output.next();
    await output.return?.();
    after = event?.cursor;
    if (event) yield { id, value: event.value };
    else id = await findNext(chats, id);
  }
}

describe('the handler that rolls over', () => {
  it('lets a reader find each job after the conversation has ended', async () => {
    await client.topics.create('ended', { dedupMs: 1, retention: { completedMs: 3_600_000 } });
    const chats = client.topic('ended');
    const ids: (string | undefined)[] = [];
    for (let count = 0; count < 3; count++) {
      const unique = { dedupId: 'chat', dedupUntil: 'finished' } as const;
      ids.push((await chats.publish({ previous: ids.at(-1) }, unique)).id);
      await (await chats.receive())[0]?.ack();
    }
    const found = await Promise.all(ids.map((id = '') => findNext(chats, id)));
    expect(found).toEqual([ids[1], ids[2], undefined]);
  });

  const hasPython = process.env['RRMQ_TEST_PYTHON'] === '1';

  it.each(hasPython ? (['typescript', 'python'] as const) : (['typescript'] as const))(
    'answers each message once and in order, through a crash before the ack, in %s',
    async (language) => {
      await client.topics.create(language, {
        leaseMs: 1500,
        retention: { completedMs: 3_600_000 },
      });
      const chats = client.topic(language);
      const [command, ...args] = WORKERS[language];
      const env = {
        RRMQ_URL: cluster.url(0),
        TOPIC: language,
        PYTHONPATH: '../packages/python/src',
      };
      // On a very slow machine, a rollover can outlast the retries of `send`, which has then sent nothing.
      const insist = (text: string) =>
        until(`"${text}" is accepted`, () =>
          send(chats, text).catch((error: Error & { code: string }) => {
            if (error.code !== 'signal-too-late') throw error;
            return undefined;
          }),
        );
      // This backlog is too long for the second job too.
      const backlog = ['fail', ...Array.from({ length: 11 }, (_, index) => `a${index}`)];
      let firstId = '';
      for (const text of backlog) firstId = await insist(text);
      using crashing = startExample(command, args, { ...env, CRASH: '1' });
      await crashing.prints('Crashing');
      using _ = startExample(command, args, { ...env, CRASH: '' });
      const senders = [
        ['b0', 'b1'],
        ['c0', 'c1'],
      ];
      await Promise.all(
        senders.map(async (texts) => {
          for (const text of texts) await insist(text);
        }),
      );
      await insist('last');

      const answers: Answer[] = [];
      const ids = new Set<string>();
      for await (const { id, value } of readAnswers(chats, firstId)) {
        ids.add(id);
        answers.push(value);
        if (typeof value !== 'string' && value.question === 'last') break;
      }
      const replies = answers.filter((answer) => typeof answer !== 'string');
      const questions = replies.map(({ question }) => question);
      expect(answers.filter((answer) => typeof answer === 'string')).toEqual([
        'Sorry, I could not answer that.',
      ]);
      expect(questions.slice(0, 11)).toEqual(backlog.slice(1));
      expect(['b', 'c'].map((name) => questions.filter((text) => text.startsWith(name)))).toEqual(
        senders,
      );
      expect(replies.map(({ previous }) => previous)).toEqual(['', ...questions.slice(0, -1)]);
      expect([questions.length, ids.size]).toEqual([16, 4]);

      // A reader that was away finds each job in turn.
      expect(await Promise.all([...ids].map((id) => findNext(chats, id)))).toEqual([
        ...[...ids].slice(1),
        undefined,
      ]);
      const { body } = await chats.message({ dedupId: 'chat' });
      expect(JSON.stringify(body).length).toBeLessThan(1_001_000);
    },
  );
});

const browserPath = findBrowser();

(browserPath === undefined ? describe.skip : describe)('the page that reads from a node', () => {
  it('replaces the output of a failed attempt', async () => {
    await client.topics.create('answers');
    const topic = client.topic('answers');
    const { id } = await topic.publish({});
    await using browser = await startBrowser(browserPath ?? '');
    const page = await browser.newPage();
    page.setDefaultTimeout(PATIENCE_MS);
    await page.goto(`${site.url}/?id=${id}`);
    topic.consume(
      async (job) => {
        job.emit('The answer');
        await page.getByText('The answer').first().waitFor();
        if (job.attempt === 1) throw new Error('The model is overloaded');
        job.emit(' is 42.');
      },
      { onError: () => undefined },
    );
    await page.getByText('is 42.').waitFor();
    expect(await page.locator('#answer').textContent()).toBe('The answer is 42.');
  });
});
