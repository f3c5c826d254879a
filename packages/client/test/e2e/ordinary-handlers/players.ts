/** Runs one job of an ordinary handler in either SDK. */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { JobFailed } from '@rrmq/client';
import { startConnected } from '@rrmq/test-support/embedded';
import { createLimiter } from '@rrmq/test-support/handler-rules/limiter';
import type { Shop } from '@rrmq/test-support/handler-rules/shop';
import { THIS_RELEASE } from '@rrmq/test-support/program';
import { PATIENCE_MS } from '@rrmq/test-support/until';
import { HANDLERS, type Task, runTask } from './handlers.ts';
import type { Scenario, Stopped } from './scenarios.ts';

interface Play {
  readonly handler: string;
  readonly scenario: Scenario;
  readonly resume: boolean;
  readonly shop: Shop;
  /** Redrives the stopped job to the fixed handler. `run_handler` cannot do that. */
  readonly redrive?: Stopped['redrive'];
}

/** The result of a job that has completed, or else the reason why it has stopped. */
type Ending = { readonly result: unknown } | { readonly reason: string };

export interface Player extends AsyncDisposable {
  play(play: Play): Promise<Ending>;
}

const SETTINGS = { maxFailures: 3, backoff: { initialMs: 10 }, retention: { maxMessages: 10 } };

export async function startTypeScript(): Promise<Player> {
  const straight = await startConnected();
  const resuming = await startConnected({ resume: true });
  return {
    async play({ handler, scenario, resume, shop, redrive }) {
      const { client } = resume ? resuming : straight;
      await Promise.all(
        [shop.name, shop.tasks].map((name) => client.topics.ensure(name, SETTINGS)),
      );
      const topic = client.topic<{ dueAt: number }>(shop.name);
      const { id } = await topic.publish({ dueAt: Date.now() + (scenario.dueInMs ?? 0) });
      if (scenario.signal) await topic.signal(id, scenario.signal.name, scenario.signal.payload);
      client.topic<Task>(shop.tasks).consume((job) => runTask(job, shop));
      const run = async (name: string): Promise<Ending> => {
        const handle = HANDLERS[name];
        if (handle === undefined) throw new Error(`The handler ${name} does not exist.`);
        const options = { idleMs: resume ? 0 : PATIENCE_MS, onError() {} };
        await using _ = topic.consume((job) => handle(job, shop), options);
        try {
          return { result: (await topic.waitFor(id, { timeoutMs: PATIENCE_MS })) ?? null };
        } catch (error) {
          if (error instanceof JobFailed) return { reason: error.reason };
          throw error;
        }
      };
      const ending = await run(handler);
      if (redrive === undefined) return ending;
      const { fromStep } = redrive;
      await client.jobs.redrive({ topic: shop.name, ids: [id], fromStep });
      return run(`${handler}Fixed`);
    },
    async [Symbol.asyncDispose]() {
      await straight[Symbol.asyncDispose]();
      // The queue repeats the first conflict, which a scenario has already checked.
      await resuming.queue.idle({ topics: [] }).catch(() => undefined);
      await resuming[Symbol.asyncDispose]();
    },
  };
}

/** `run_handler` watches the threads of its process, so each process runs one job at a time. */
const PYTHON_PROCESSES = 3;

export async function startPython(): Promise<Player> {
  const { queue, client, [Symbol.asyncDispose]: close } = await startConnected();
  const folder = join(THIS_RELEASE, 'packages/python');
  const workers = Array.from({ length: PYTHON_PROCESSES }, () => {
    const child = spawn('python3', [join(folder, 'tests/ordinary_worker.py'), queue.url], {
      env: { ...process.env, PYTHONPATH: join(folder, 'src') },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    return { child, lines: createInterface(child.stdout)[Symbol.asyncIterator]() };
  });
  const free = [...workers];
  const limit = createLimiter(PYTHON_PROCESSES);
  const play = async ({ handler, scenario, resume, shop }: Play): Promise<Ending> => {
    const { name, tasks, api, databaseUrl } = shop;
    const { signal, dueInMs } = scenario;
    const worker = free.pop() as (typeof workers)[number];
    try {
      if (!resume)
        await Promise.all([name, tasks].map((each) => client.topics.ensure(each, SETTINGS)));
      const request = { handler, resume, name, tasks, api, databaseUrl, signal, dueInMs };
      worker.child.stdin.write(`${JSON.stringify(request)}\n`);
      const line = await worker.lines.next();
      if (line.done === true) throw new Error('The Python worker has exited.');
      return JSON.parse(line.value) as Ending;
    } finally {
      free.push(worker);
    }
  };
  return {
    play: (each) => limit(() => play(each)),
    async [Symbol.asyncDispose]() {
      for (const { child } of workers) child.kill();
      await close();
    },
  };
}
