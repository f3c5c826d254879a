import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Cluster } from '../cluster/cluster.ts';
import { FAN_OUT_FLAGS } from '../fan-out/fan-out.ts';
import { PYTHON_ENV } from '../fan-out/programs.ts';
import { median, Samples, sum } from '../figures.ts';
import { flag, namesOf, NODES_FLAG, type OptionsOf } from '../flags.ts';
import { orderRound } from '../load/measurement.ts';
import { readFamilyUsage } from '../machine/usage.ts';
import { PACKAGE_DIRECTORY, type Run } from '../run.ts';
import { startPostgres } from './postgres.ts';

const TITLES = { plain: 'No durability', rrmq: 'RRMQ', dbos: 'DBOS' };
type System = keyof typeof TITLES;

export const AGENTS_FLAGS = {
  nodes: NODES_FLAG,
  runs: flag.count('Number of agent runs of each system in a round', 10_000).or(30),
  rounds: flag.count('Number of rounds', 100).or(6),
  warmUpRuns: flag.count('Number of agent runs that warm up each system', 10_000).or(200),
  python: FAN_OUT_FLAGS.python,
};
type Options = OptionsOf<typeof AGENTS_FLAGS>;

const FOLDER = join(PACKAGE_DIRECTORY, 'python/agents');

/** Time limits for the start of a program, and for one agent run. */
const START_MS_MAX = 300_000;
const RUN_MS_MAX = 10_000;

/** Runs the agent several times, and returns the CPU time of one model call and one tool call. */
type Measure = (runs: number) => Promise<{ workerMs: number; serverMs: number }>;

/** Compares the CPU time and the code that make a Pydantic AI agent durable on RRMQ and on DBOS. */
export async function runAgents(run: Run, options: Options): Promise<void> {
  const { python = 'python3', nodes } = options;
  const postgres = await startPostgres(run);
  const cluster = await Cluster.start(run, { nodes });
  run.print(
    `RRMQ runs as a ${nodes}-node cluster. DBOS runs on one PostgreSQL ${postgres.version} server, which syncs every commit.`,
  );
  const measures: Record<System, Measure> = {
    plain: startAgent(run, python, 'plain', { url: '', pids: [] }),
    rrmq: startAgent(run, python, 'rrmq', { url: cluster.urls.join(), pids: cluster.pids() }),
    dbos: startAgent(run, python, 'dbos', postgres),
  };
  run.progress('Warming up');
  for (const system of namesOf(TITLES)) await measures[system](options.warmUpRuns);

  const [workers, servers, totals] = [new Samples(), new Samples(), new Samples()];
  for (let round = 0; round < options.rounds; round++) {
    for (const system of orderRound(namesOf(TITLES), round)) {
      run.progress(`Round ${round + 1}: ${TITLES[system]}`);
      const { workerMs, serverMs } = await measures[system](options.runs);
      workers.add(system, workerMs);
      servers.add(system, serverMs);
      totals.add(system, workerMs + serverMs);
    }
  }
  const compare = (samples: Samples, system: System): number =>
    median(samples.of(system).map((ms, round) => ms / (samples.of('dbos')[round] ?? NaN)));
  run.table(
    namesOf(TITLES).map((system) => ({
      'one model call and one tool call': TITLES[system],
      'worker CPU ms': median(workers.of(system)),
      'server CPU ms': median(servers.of(system)),
      'worker × DBOS': compare(workers, system),
      'total × DBOS': compare(totals, system),
      'changed lines': countChangedLines(system),
    })),
  );
}

/** Counts the lines of a system's program that the program without durability does not have. */
function countChangedLines(system: System): number {
  const readLines = (name: System) =>
    readFileSync(join(FOLDER, `on_${name}.py`), 'utf8').split('\n');
  const plain = new Set(readLines('plain'));
  return readLines(system).filter((line) => !plain.has(line)).length;
}

function startAgent(
  run: Run,
  python: string,
  system: System,
  server: { readonly url: string; readonly pids: readonly number[] },
): Measure {
  // These variables could point DBOS at another database or turn on its cloud services.
  const variables = Object.entries(PYTHON_ENV).filter(([name]) => !name.startsWith('DBOS'));
  const child = spawn(python, [join(FOLDER, 'main.py'), system, server.url], {
    env: Object.fromEntries(variables),
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const ended = once(child, 'close').catch(() => undefined);
  run.defer(() => child.kill('SIGKILL') && ended);
  // A program that has failed ends its output, which reports the failure below.
  child.stdin.on('error', () => {});
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const readCpuMs = (pids: readonly number[]) => sum(pids.map((pid) => readFamilyUsage(pid).cpuMs));
  const worker = [child.pid ?? NaN];
  return async (runs) => {
    const before = { workerMs: readCpuMs(worker), serverMs: readCpuMs(server.pids) };
    const timer = setTimeout(() => child.kill('SIGKILL'), START_MS_MAX + runs * RUN_MS_MAX);
    child.stdin.write(`${runs}\n`);
    const calls = Number((await lines.next()).value);
    clearTimeout(timer);
    if (!(calls > 0))
      throw new Error(
        `The agent of "${TITLES[system]}" failed. Set --python to an interpreter with Pydantic AI, DBOS and the SDK's dependencies.`,
      );
    return {
      workerMs: (readCpuMs(worker) - before.workerMs) / calls,
      serverMs: (readCpuMs(server.pids) - before.serverMs) / calls,
    };
  };
}
