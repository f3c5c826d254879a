/** The program that runs a campaign. It starts copies of itself, which simulate one seed at a time. */
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { replaceGlobals } from '../../e2e/simulator/globals.ts';
import type { Task } from './campaign.ts';
import { runCampaign } from './pool.ts';

const USAGE = `Usage: pnpm test:long handlers [options]

  --seed N       The first seed (default: the current time)
  --handlers N   The minimum number of handlers that run with random faults (default: 200000)
  --swept N      The number of further handlers that are interrupted at each point in turn (default: 20)
  --shrunk N     The number of failures that are shrunk and shown in full (default: 5)
  --processes N  The number of processes (default: one for each core)
  --also N       A further seed to run at the end. Repeat the option for several seeds.
  --changed      Skip the seeds that have neither a deploy nor slow work
  --cluster      Skip the seeds that have no stalled disk, failover, deleted topic or revoked token
  --hashes       Print the trace hash of each simulation`;

async function serveTasks(): Promise<void> {
  replaceGlobals();
  const { runTask } = await import('./campaign.ts');
  process.on('message', (task: Task) => void runTask(task, (event) => void process.send?.(event)));
  process.on('disconnect', () => process.exit());
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      seed: { type: 'string', default: String(Math.floor(Date.now() / 1000)) },
      handlers: { type: 'string', default: '200000' },
      swept: { type: 'string', default: '20' },
      shrunk: { type: 'string', default: '5' },
      processes: { type: 'string', default: String(availableParallelism()) },
      also: { type: 'string', multiple: true, default: [] },
      changed: { type: 'boolean', default: false },
      cluster: { type: 'boolean', default: false },
      hashes: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return void process.stdout.write(`${USAGE}\n`);
  const parse = (
    name: Exclude<keyof typeof values, 'also' | 'changed' | 'cluster' | 'hashes' | 'help'>,
    min = 0,
  ): number => {
    const text = values[name];
    if (/^\d+$/.test(text) && Number(text) >= min) return Number(text);
    throw new Error(`--${name} must be a whole number of at least ${min}, but it is "${text}".`);
  };
  const hasPassed = await runCampaign({
    seed: parse('seed'),
    handlers: parse('handlers'),
    swept: parse('swept'),
    shrunk: parse('shrunk'),
    processes: parse('processes', 1),
    extraSeeds: values.also.map(Number),
    isChangedOnly: values.changed,
    isClusterOnly: values.cluster,
    showsHashes: values.hashes,
  });
  process.exitCode = hasPassed ? 0 : 1;
}

(process.argv[2] === 'serve' ? serveTasks() : main()).catch((error: unknown) => {
  process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n`);
  process.exit(2);
});
