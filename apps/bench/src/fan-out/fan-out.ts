import { Cluster } from '../cluster/cluster.ts';
import { urlOf } from '../cluster/server-process.ts';
import { startRedis } from '../compare/redis.ts';
import { median, type Row, sum } from '../figures.ts';
import { flag, namesOf, type OptionsOf } from '../flags.ts';
import { orderRound } from '../load/measurement.ts';
import { privateMib, readFamilyUsage, untilQuiet } from '../machine/usage.ts';
import type { Run } from '../run.ts';
import { within } from '../waiting.ts';
import { type Library, TOPICS } from './application.ts';
import { startProgram } from './programs.ts';

const TITLES = {
  javascript: 'RRMQ, JavaScript',
  python: 'RRMQ, Python',
  bullmq: 'BullMQ flow',
  celery: 'Celery chord',
} satisfies Record<Library, string>;

const CHILDREN_MAX = 100_000;

export const FAN_OUT_FLAGS = {
  children: flag.counts('Numbers of children', CHILDREN_MAX).or([1000, 10_000, 100_000]),
  systems: flag.names('Systems to measure', namesOf(TITLES)).or(namesOf(TITLES)),
  rounds: flag.count('Number of rounds, each of which measures every system', 100).or(2),
  warmUpChildren: flag
    .count('Number of children in the fan-out that precedes each measurement', CHILDREN_MAX)
    .or(2000),
  python: flag.path(
    'Python interpreter that has the dependencies of packages/python and apps/bench/python/requirements.txt installed (default: python3)',
  ),
  quietSeconds: flag
    .count('Maximum wait for an idle machine before each measurement, in seconds', 600, 0)
    .or(10),
};
type FanOutOptions = OptionsOf<typeof FAN_OUT_FLAGS>;

/** Time limit for one measurement. The largest Celery chord takes minutes on a slow disk. */
const MEASUREMENT_MS_MAX = 1_800_000;
const MEMORY_SAMPLE_MS = 50;

interface Measurement {
  readonly ms: number;
  /** The peak private memory of the server. */
  readonly serverMib: number;
  /** The peak private memory of the worker and the caller together. */
  readonly clientsMib: number;
}

/** Measures how long a parent with many children takes on one server, and how much memory it needs. */
export async function runFanOut(run: Run, options: FanOutOptions): Promise<void> {
  const libraries = [...new Set(options.systems)];
  run.print('RRMQ runs on one node. BullMQ and Celery use one Redis that syncs every write.');
  for (const children of options.children) {
    const results = new Map(libraries.map((library) => [library, [] as Measurement[]]));
    for (let round = 1; round <= options.rounds; round++) {
      for (const library of orderRound(libraries, round - 1)) {
        run.progress(`Round ${round}: ${TITLES[library]}, ${children} children`);
        await untilQuiet(options.quietSeconds * 1000);
        const result = await run.withChildRun((child) =>
          measure(child, library, children, options),
        );
        results.get(library)?.push(result);
      }
    }
    run.table(tabulate(children, results));
  }
}

/** A ratio is the figure of its row divided by that of the first system in the same round. */
function tabulate(children: number, results: ReadonlyMap<Library, Measurement[]>): Row[] {
  const [first = []] = results.values();
  return Array.from(results, ([library, rounds]) => {
    const computeRatio = (read: (each: Measurement) => number): number =>
      median(rounds.map((each, round) => read(each) / read(first[round] ?? each)));
    return {
      [`${children.toLocaleString('en-US')} children`]: TITLES[library],
      ms: median(rounds.map(({ ms }) => ms)),
      'time ratio': computeRatio(({ ms }) => ms),
      'server MiB': median(rounds.map(({ serverMib }) => serverMib)),
      'server ratio': computeRatio(({ serverMib }) => serverMib),
      'clients MiB': median(rounds.map(({ clientsMib }) => clientsMib)),
      'clients ratio': computeRatio(({ clientsMib }) => clientsMib),
    };
  });
}

/** Runs one fan-out on new processes, because a process keeps the memory of an earlier fan-out. */
async function measure(
  run: Run,
  library: Library,
  children: number,
  { python = 'python3', warmUpChildren }: FanOutOptions,
): Promise<Measurement> {
  const usesRedis = library === 'bullmq' || library === 'celery';
  const server = usesRedis ? (await (await startRedis(run)).members(''))[0] : await startNode(run);
  const settings = { library, url: urlOf(server.port), sizes: [warmUpChildren, children] };
  const worker = startProgram(run, { ...settings, role: 'worker' }, python);
  const caller = startProgram(run, { ...settings, role: 'caller' }, python);
  const readServerPeak = watchPeakMib(run, [server.pid]);
  const readClientsPeak = watchPeakMib(run, [worker.pid, caller.pid]);
  const failed = worker.output.then(() => {
    throw new Error(`The worker of ${TITLES[library]} has exited.`);
  });
  const output = await within(
    MEASUREMENT_MS_MAX,
    `${children} children of ${TITLES[library]}`,
    Promise.race([caller.output, failed]),
  );
  const ms = Number(output.trim().split('\n').at(-1));
  return { ms, serverMib: readServerPeak(), clientsMib: readClientsPeak() };
}

async function startNode(run: Run): Promise<{ pid: number; port: number }> {
  const cluster = await Cluster.start(run, { nodes: 1 }, [TOPICS.children]);
  await cluster.createTopics([TOPICS.parents], { retention: { completedMs: 3_600_000 } });
  return cluster.leader();
}

/** Samples the private memory of processes and their children. Returns a function that reports the peak of its sum. */
function watchPeakMib(run: Run, pids: readonly number[]): () => number {
  let peakMib = 0;
  const sample = (): number => {
    const mib = sum(pids.map((pid) => privateMib(readFamilyUsage(pid)) || 0));
    return (peakMib = Math.max(peakMib, mib));
  };
  const timer = setInterval(sample, MEMORY_SAMPLE_MS);
  run.defer(() => clearInterval(timer));
  return sample;
}
