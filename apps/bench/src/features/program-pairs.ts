// The features that need a process of their own: the CLI, the embedded queue and the Python SDK.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import { NODE_ENV } from '../cluster/cluster.ts';
import { PACKAGE_DIRECTORY } from '../run.ts';
import { WAIT_MS_MAX } from '../waiting.ts';
import { checkCount, fillTopic, measureCost, type Pair, type Setting, type Side } from './pair.ts';

/** Runs a program in the measured checkout, and returns its standard output. */
async function runProgram(
  { checkout, url }: Setting,
  program: string,
  args: readonly string[],
): Promise<string> {
  const child = spawn(program, args, {
    cwd: join(checkout, 'apps/bench'),
    env: { ...NODE_ENV, RRMQ_URL: url, PYTHONPATH: join(checkout, 'packages/python/src') },
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: WAIT_MS_MAX,
  });
  const [output, errors] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
  ]);
  if (child.exitCode !== 0) throw new Error(`The program "${program}" failed.\n${errors}`);
  return output;
}

const runCli = (setting: Setting, ...args: string[]): Promise<string> =>
  runProgram(setting, process.execPath, [join(setting.checkout, 'apps/cli/bin/rrmq.js'), ...args]);

const runScript = (setting: Setting, code: string): Promise<string> =>
  runProgram(setting, process.execPath, ['--input-type=module', '--eval', code]);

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
  (print: (setting: Setting, size: number) => Promise<string>): Side =>
  async (setting, size) => {
    await fillTopic(setting, size);
    let output = '';
    const cost = await measureCost(setting, async () => (output = await print(setting, size)));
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
    const args = [join(PACKAGE_DIRECTORY, 'python/stop.py'), setting.url, setting.topic, `${size}`];
    const output = await runProgram(setting, setting.python, args);
    const time = (JSON.parse(output) as Record<typeof phase, number>)[phase];
    return { time, 'client CPU': NaN, 'total CPU': NaN };
  };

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
} satisfies Record<string, Pair>;
