/** The rules that handlers follow in every SDK. Each rule runs against a real worker process of each kind. */
import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { RrmqClient, Topic, TopicSettings } from '@rrmq/client';
import { transform } from 'esbuild';
import { startConnected } from '../../../../apps/node/test/support/embedded.ts';
import { PATIENCE_MS, until } from '../../../../apps/node/test/support/until.ts';

const KINDS = [
  'typescript',
  ...(process.env['RRMQ_TEST_PYTHON'] === '1' ? ['threads', 'asyncio'] : []),
];
const CRASH_CODE = 9;
const HOUR_MS = 3_600_000;
const PATIENT = { timeoutMs: PATIENCE_MS };

const toPath = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));

let connected: Awaited<ReturnType<typeof startConnected>>;
let client: RrmqClient;
let program: string;
let topics = 0;

beforeAll(async () => {
  connected = await startConnected();
  ({ client } = connected);
  const source = readFileSync(toPath('clients/rules-worker.ts'));
  program = (await transform(source, { loader: 'ts', format: 'cjs' })).code;
});
afterAll(async () => connected[Symbol.asyncDispose]());

/** Creates a topic whose leases are so long that no test sees a periodic extension. */
async function createTopic(settings: TopicSettings = {}): Promise<Topic> {
  const defaults = { maxFailures: 1, leaseMs: HOUR_MS, retention: { completedMs: HOUR_MS } };
  const { name } = await client.topics.create(`t${++topics}`, { ...defaults, ...settings });
  return client.topic(name);
}

/** Starts a worker process, and restarts it after each crash. `next` waits for its next line of output. */
function startWorker(kind: string, ...consumed: Topic[]): Disposable & { next(): Promise<string> } {
  const [command, ...args] =
    kind === 'typescript'
      ? ([process.execPath, '--input-type=commonjs', '--eval', program] as const)
      : (['python3', toPath('../../../python/tests/rules_worker.py'), kind] as const);
  const lines: string[] = [];
  let current: ChildProcess;
  const start = (): void => {
    const child = spawn(
      command,
      [...args, connected.queue.url, ...consumed.map(({ name }) => name)],
      {
        cwd: toPath('clients'),
        env: { ...process.env, PYTHONPATH: toPath('../../../python/src') },
        stdio: ['ignore', 'pipe', 'inherit'],
      },
    );
    createInterface(child.stdout).on('line', (line) => lines.push(line));
    current = child.on('exit', (code) => code === CRASH_CODE && start());
  };
  start();
  return {
    next: () => until('the worker prints a line', () => lines.shift()),
    [Symbol.dispose]: () => void current.removeAllListeners('exit').kill('SIGKILL'),
  };
}

describe('a handler', () => {
  it.concurrent.each(KINDS)('that crashes its worker fails no other job (%s)', async (kind) => {
    const settings = { maxFailures: 2, leaseMs: 2000 };
    const [videos, mails, children] = [
      await createTopic(settings),
      await createTopic(settings),
      await createTopic({ ...settings, maxFailures: 9 }),
    ];
    const bad = await videos.publish(['crash', '']);
    const good = [
      videos.publishAndWait(['work', ''], PATIENT),
      mails.publishAndWait(['work', ''], PATIENT),
      mails.publishAndWait(['wait', children.name], PATIENT),
    ];
    using _ = startWorker(kind, videos, mails, children);
    expect(await Promise.all(good)).toEqual(['ran', 'ran', 'ran']);
    await expect(videos.waitFor(bad.id, PATIENT)).rejects.toThrow('crashes');
    expect((await videos.message(bad.id)).history.at(-1)?.reason).toContain('crashes');
  });

  it.concurrent.each(KINDS)(
    'that runs alone can wait for another job in its process (%s)',
    async (kind) => {
      const [parents, children] = [await createTopic({ maxFailures: 2 }), await createTopic()];
      const { id } = await parents.publish(['wait', children.name]);
      await parents.receive({ leaseMs: 1000 });
      using _ = startWorker(kind, parents, children);
      expect(await parents.waitFor(id, PATIENT)).toBe('ran');
    },
  );

  it.concurrent.each(KINDS)('is acked only if its work ran (%s)', async (kind) => {
    const refused = expect.stringContaining('returned before its work was done');
    const outcomes = {
      'a generator': refused,
      'an async generator': refused,
      'a lazy iterator': refused,
      'a function': refused,
      'a list of unawaited calls': refused,
      'an unawaited call': kind === 'threads' ? refused : 'ran',
      'plain data': { next: 1, subscribe: true },
    };
    const topic = await createTopic();
    using _ = startWorker(kind, topic);
    for (const [value, expected] of Object.entries(outcomes)) {
      for (const action of ['return', 'step']) {
        const outcome = await topic.publishAndWait([action, value], PATIENT).catch(String);
        expect([action, value, outcome]).toEqual([action, value, expected]);
      }
    }
  });

  it.concurrent.each(KINDS)("follows changes of the topic's leaseMs (%s)", async (kind) => {
    const topic = await createTopic();
    using worker = startWorker(kind, topic);
    const readLeaseHours = async (id: string): Promise<number> =>
      Math.round((Date.parse((await topic.message(id)).until ?? '') - Date.now()) / HOUR_MS);
    const running = await topic.publish(['hang', '']);
    await worker.next();
    for (const hours of [9, 3]) {
      await client.topics.update(topic.name, { leaseMs: hours * HOUR_MS });
      await until(
        'the lease changes',
        async () => (await readLeaseHours(running.id)) === hours || undefined,
      );
      const { id } = await topic.publish(['hang', '']);
      await worker.next();
      expect(await readLeaseHours(id)).toBe(hours);
    }
  });

  it.concurrent.each(KINDS)(
    'is aborted long before its next lease extension (%s)',
    async (kind) => {
      const [topic, parents] = [await createTopic({ maxFailures: 3 }), await createTopic()];
      using worker = startWorker(kind, topic, parents);
      const cancellations: [Topic, string, (id: string) => Promise<unknown>][] = [
        [topic, 'hang', (id) => topic.cancel(id)],
        [topic, 'hang', () => topic.cancelKey('k')],
        [parents, 'call', (id) => parents.cancel(id)],
        [topic, 'hang', () => client.topics.purge(topic.name, { state: 'all' })],
        [topic, 'hang', () => client.topics.delete(topic.name)],
      ];
      for (const [target, action, cancel] of cancellations) {
        const { id } = await target.publish([action, topic.name], { key: 'k' });
        expect(await worker.next()).toBe('started');
        await cancel(id);
        expect(await worker.next()).toBe('aborted');
      }
    },
  );
});
