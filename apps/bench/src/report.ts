// Runs the benchmarks behind every figure in docs/reference/performance.md.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { flag, namesOf, type OptionsOf } from './flags.ts';
import type { Run } from './run.ts';

const BULLMQ = 'compare --peers bullmq --quiet-seconds 2';
/**
 * The leader removes expired dedup IDs once a second, so a round lasts long enough to include most of that work. Each of
 * the two variants has its own warm-up.
 */
const REAL = '--work real --seconds 3.5 --warm-up-seconds 6';
const LIGHT = `${BULLMQ} --work light --rounds 4 --seconds 8`;
const LIGHT_NEW = `${BULLMQ} --work light-new --rounds 4 --seconds 5`;
const IDLE = `${BULLMQ} --work idle --rounds 2 --seconds 8 --warm-up-seconds 2`;

/** The command line for each table of the page. */
const SECTIONS = {
  real: `${BULLMQ} --peers bullmq-replicas ${REAL} --rounds 6`,
  'real-one-node': `${BULLMQ} ${REAL} --rounds 4 --nodes 1`,
  'real-long-window': `${BULLMQ} ${REAL} --rounds 4 --nodes 1 --dedup-ms 300000`,
  light: `${LIGHT} --peers bullmq-replicas`,
  'light-one-node': `${LIGHT} --nodes 1`,
  'light-new': LIGHT_NEW,
  idle: IDLE,
  'idle-one-node': `${IDLE} --nodes 1`,
  memory: 'memory --nodes 1',
  backup: 'backup --rounds 1',
  year: 'year',
  import: 'import',
  calls: `${BULLMQ} --work awaited round-trip workers --rounds 4 --seconds 1 --warm-up-seconds 3`,
  fleet: 'fleet',
  steps: 'steps --rounds 4',
  agents: 'agents --nodes 1 --warm-up-runs 100 --rounds 4',
  quota: 'quota --period-seconds 20',
  'fan-out': 'fan-out --children 1000,10000 --rounds 1 --quiet-seconds 2',
  // Celery's chord would take far longer than all other systems together.
  'widest-fan-out': 'fan-out --children 100000 --systems javascript python bullmq --rounds 1',
  neighbors: 'neighbors --samples 150',
  output: 'output',
  features: 'features --rounds 2',
  python: 'python --rounds 2',
  'python-rows': 'python-rows --rows 10000 --rounds 2',
  bulk: 'compare --peers nats --quiet-seconds 2 --work flow --messages orders 10k bytes --seconds 0.7 --warm-up-seconds 3 --rounds 4',
  keys: 'keys',
  failover:
    'torture --fault kill --load ordered --rounds 20 --calm-seconds 2 --rate 100 --producers 2',
  // Three nodes on one machine would take half an hour to fill.
  scale: 'scale --nodes 1',
};

export const REPORT_FLAGS = {
  sections: flag.names('Sections to measure', namesOf(SECTIONS)).or(namesOf(SECTIONS)),
  from: flag.path(
    'Path to a built checkout of another RRMQ commit, which compare, fleet, import, keys and steps also measure',
  ),
};

/** Runs each section in a new process, so that one section's load and memory do not affect the next. */
export async function runReport(
  run: Run,
  { sections, from }: OptionsOf<typeof REPORT_FLAGS>,
): Promise<void> {
  for (const section of sections) {
    const line = SECTIONS[section];
    run.print(`## ${section}: pnpm bench ${line}`);
    const before =
      from !== undefined && /^(?:compare|fleet|import|keys|steps)\b/.test(line)
        ? ['--from', from]
        : [];
    const args = [
      process.argv[1] ?? '',
      ...line.split(' '),
      ...before,
      '--directory',
      run.directory,
    ];
    const child = spawn(process.execPath, args, { stdio: 'inherit' });
    const exited = once(child, 'exit');
    run.defer(() => child.kill() && exited);
    await exited;
    if (child.exitCode !== 0) run.fail(`The section "${section}" failed.`);
  }
}
