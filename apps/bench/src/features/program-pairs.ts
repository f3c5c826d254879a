// The features that need a process of their own: the CLI, the embedded queue and the Python SDK.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import { NODE_ENV } from '../cluster/cluster.ts';
import { PACKAGE_DIRECTORY } from '../run.ts';
import { WAIT_MS_MAX } from '../waiting.ts';
import {
  checkCount,
  type Cost,
  fillTopic,
  measureCost,
  measureTotalCost,
  type Pair,
  type Setting,
  type Side,
} from './pair.ts';

/** Runs a program in the measured checkout. Its output goes to a file, so that reading it is not part of its cost. */
async function runProgram(
  { checkout, url, outputFile }: Setting,
  program: string,
  args: readonly string[],
): Promise<void> {
  await using output = await open(outputFile, 'w');
  const child = spawn(program, args, {
    cwd: join(checkout, 'apps/bench'),
    env: { ...NODE_ENV, RRMQ_URL: url, PYTHONPATH: join(checkout, 'packages/python/src') },
    stdio: ['ignore', output.fd, 'pipe'],
    timeout: WAIT_MS_MAX,
  });
  const [errors] = await Promise.all([child.stderr && text(child.stderr), once(child, 'close')]);
  if (child.exitCode !== 0) throw new Error(`The program "${program}" failed.\n${errors}`);
}

const runCli = (setting: Setting, ...args: string[]): Promise<void> =>
  runProgram(setting, process.execPath, [join(setting.checkout, 'apps/cli/bin/rrmq.js'), ...args]);

const runScript = (setting: Setting, code: string): Promise<void> =>
  runProgram(setting, process.execPath, ['--input-type=module', '--eval', code]);

/** Runs a Python program, whose first arguments are the URL and the topic, and returns its output. */
export async function runPython(
  setting: Setting,
  file: string,
  ...args: readonly (string | number)[]
): Promise<string> {
  const path = join(PACKAGE_DIRECTORY, 'python', file);
  await runProgram(setting, setting.python, [
    path,
    setting.url,
    setting.topic,
    ...args.map(String),
  ]);
  return readFile(setting.outputFile, 'utf8');
}

const embeddedUrlOf = ({ checkout }: Setting): URL =>
  pathToFileURL(join(checkout, 'apps/node/dist/embedded.js'));

/** Runs small tests, each with a new client, a topic, a worker and three jobs. */
const embeddedTests =
  (sharesQueue: boolean): Side =>
  (setting, size) =>
    measureCost(setting, () =>
      runScript(
        setting,
        `import { connect } from '@rrmq/client';
        const { startEmbedded } = await import(${JSON.stringify(embeddedUrlOf(setting))});
        const shared = ${sharesQueue} ? await startEmbedded() : undefined;
        for (let test = 0; test < ${size}; test++) {
          const queue = shared ?? (await startEmbedded());
          const client = connect(queue.url);
          await client.topics.ensure('test-' + test);
          const topic = client.topic('test-' + test);
          let handled = 0;
          topic.consume(() => void handled++);
          for (const body of [1, 2, 3]) await topic.publish(body);
          await queue.idle();
          if (handled !== 3) throw new Error('The worker did not get every job.');
          await client.close();
          if (!shared) await queue.close();
        }
        await shared?.close();`,
      ),
    );

/** Measures a program that prints one line for each job of a backlog. */
const printBacklog =
  (print: (setting: Setting, size: number) => Promise<void>): Side =>
  async (setting, size) => {
    await fillTopic(setting, size);
    const cost = await measureCost(setting, () => print(setting, size));
    const output = await readFile(setting.outputFile, 'latin1');
    checkCount('lines', output.split('\n').length - 1, size);
    return cost;
  };

const consumeWithCli = printBacklog((setting) =>
  runCli(setting, 'consume', setting.topic, '--until-empty', '-o', 'jsonl'),
);

/** The SDK's handler only counts, and the program prints its empty lines at the end. */
const consumeWithSdk = printBacklog((setting, size) =>
  runScript(
    setting,
    `import { connect } from '@rrmq/client';
    const client = connect('${setting.url}');
    let handled = 0;
    const consumer = client.topic('${setting.topic}').consume(() => {
      if (++handled === ${size}) void consumer.stop();
    });
    await consumer.done;
    await client.close();
    process.stdout.write('\\n'.repeat(handled));`,
  ),
);

const showTopic: Side = async (setting, size) => {
  await fillTopic(setting, size);
  return measureCost(setting, () => runCli(setting, 'topic', 'show', setting.topic));
};

/** The Python program times its own phases, so that the start of the interpreter does not count. */
const pythonWorkers =
  (phase: 'start' | 'stop'): Side =>
  async (setting, size) => {
    await fillTopic(setting, 0);
    const output = await runPython(setting, 'stop.py', size);
    return { time: (JSON.parse(output) as Record<typeof phase, number>)[phase] };
  };

/** The Python program measures its own CPU time, for the same reason. */
const publishInPython =
  (method: string): Side =>
  async (setting, size) => {
    await fillTopic(setting, 0);
    let output = '';
    const whole = await measureTotalCost(setting, setting.nodePid, async () => {
      output = await runPython(setting, 'publishing.py', method, size);
    });
    checkCount('jobs', (await setting.client.topics.get(setting.topic)).stats.ready, size);
    const own = JSON.parse(output) as Required<Pick<Cost, 'time' | 'client CPU'>>;
    const serverMs = (whole['total CPU'] ?? NaN) - (whole['client CPU'] ?? NaN);
    return { ...own, 'total CPU': own['client CPU'] + serverMs };
  };

const callMany = (method: string): Pair => ({
  sizes: [5000, 20_000],
  unit: 'children',
  metric: 'client CPU',
  target: 1.2,
  feature: publishInPython(method),
  baseline: publishInPython('enqueue-many'),
  against: 'enqueue_many',
});

export const PROGRAM_PAIRS = {
  'embedded-tests': {
    sizes: [30, 150],
    unit: 'tests',
    metric: 'client CPU',
    target: 1.5,
    feature: embeddedTests(false),
    baseline: embeddedTests(true),
    against: 'tests that share a queue',
  },
  'until-empty': {
    sizes: [0, 10],
    unit: 'jobs',
    metric: 'time',
    target: 1.5,
    feature: consumeWithCli,
    baseline: showTopic,
    against: 'rrmq topic show',
  },
  'cli-consume': {
    sizes: [10_000, 100_000],
    unit: 'jobs',
    metric: 'client CPU',
    target: 3,
    feature: consumeWithCli,
    baseline: consumeWithSdk,
    against: 'the SDK',
  },
  'python-stop': {
    sizes: [1, 10],
    unit: 'workers',
    metric: 'time',
    target: 1,
    feature: pythonWorkers('stop'),
    baseline: pythonWorkers('start'),
    against: 'a start with one job',
  },
  'call-many-tasks': callMany('call-tasks'),
  'call-many-django': callMany('call-django-tasks'),
  'call-many-topic': callMany('call-topic'),
  'django-commit': {
    sizes: [1000, 5000],
    unit: 'tasks',
    metric: 'total CPU',
    target: 3,
    feature: publishInPython('django-commit'),
    baseline: publishInPython('enqueue-many'),
    against: 'enqueue_many',
  },
} satisfies Record<string, Pair>;
