// Measures what keys cost when a client publishes a backlog and then consumes it.
import { Cluster } from './cluster/cluster.ts';
import { type Row, sum } from './figures.ts';
import { flag, namesOf, NODES_FLAG, type OptionsOf } from './flags.ts';
import {
  assertNoErrors,
  clientUsOf,
  type Contender,
  contender,
  type Measurement,
  medianOf,
  rateOf,
  ratioOf,
  type Rounds,
  runRounds,
  serversUsOf,
  usByNodeOf,
} from './load/measurement.ts';
import { Worker } from './load/worker.ts';
import type { Run } from './run.ts';

export const KEYS_FLAGS = {
  count: flag.count('Number of messages per measurement and per warm-up', 10_000_000).or(50_000),
  rounds: flag.count('Number of rounds, each of which measures every variant', 100).or(3),
  keys: flag.count('Number of distinct keys', 10_000_000).or(7000),
  nodes: NODES_FLAG,
  from: flag.path('Path to a built checkout of another RRMQ commit whose nodes are also measured'),
};

/** Time limit for publishing or consuming, which normally ends much earlier, after the last message. */
const SECONDS_MAX = 600;

/** One variant on one build. Each of the contender's measurements is the sum of a round's two `phases`. */
interface Case extends Contender {
  readonly phases: Record<'bulk' | 'consume', Measurement[]>;
}

export async function runKeys(run: Run, options: OptionsOf<typeof KEYS_FLAGS>): Promise<void> {
  const { nodes, from, count, keys, rounds } = options;
  const variants = { plain: {}, keys: { keys }, 'unique-keys': { uniqueKeys: true } };
  const topics = namesOf(variants);
  const cluster = await Cluster.start(run, { nodes }, topics);
  const clusters = [cluster];
  if (from !== undefined) clusters.push(await Cluster.start(run, { nodes, from }, topics));
  const worker = new Worker(run);

  const caseOf = (on: Cluster, topic: keyof typeof variants): Case => {
    const phases: Case['phases'] = { bulk: [], consume: [] };
    const measurePhase = async (work: keyof Case['phases'], seconds: number) => {
      const job = { client: 'rrmq', messages: 'orders', topic, work, seconds } as const;
      const measured = await worker.measureClient(await on.members(), {
        ...job,
        ...variants[topic],
        messagesMax: count,
      });
      const { requests } = assertNoErrors(measured).load;
      if (requests !== count)
        throw new Error(`Expected ${count} "${topic}" messages, but counted ${requests}.`);
      phases[work].push(measured);
      return measured;
    };
    const measure = async (seconds: number) =>
      addPhases(await measurePhase('bulk', seconds), await measurePhase('consume', seconds));
    return { ...contender(on === cluster ? topic : `${topic}, before`, measure), phases };
  };
  const createCases = () => clusters.map((each) => topics.map((topic) => caseOf(each, topic)));

  await runRounds(run, createCases(), { rounds: 1, seconds: SECONDS_MAX });
  const builds = createCases();
  await runRounds(run, [builds.flat()], { rounds, seconds: SECONDS_MAX });
  run.table(builds.flatMap((cases) => cases.map((each) => rowOf(each, cases[0] ?? each))));
}

/** Combines two consecutive measurements of the same messages. */
function addPhases(first: Measurement, second: Measurement): Measurement {
  const seconds = first.load.seconds + second.load.seconds;
  const meanOf = (name: 'loaderCpuPercent' | 'othersCpuPercent') =>
    sum([first, second].map((each) => each[name] * each.load.seconds)) / seconds;
  return {
    load: { ...second.load, seconds },
    processes: second.processes.map((usage, node) => ({
      ...usage,
      cpuMs: usage.cpuMs + (first.processes[node]?.cpuMs ?? NaN),
    })),
    loaderCpuPercent: meanOf('loaderCpuPercent'),
    othersCpuPercent: meanOf('othersCpuPercent'),
  };
}

function rowOf(each: Case, baseline: Rounds): Row {
  const { title, measurements, phases } = each;
  return {
    backlog: title,
    'CPU ratio': ratioOf(each, baseline, serversUsOf),
    'CPU µs/msg': medianOf(measurements, serversUsOf),
    'per node': usByNodeOf(measurements),
    'publish µs': medianOf(phases.bulk, serversUsOf),
    'consume µs': medianOf(phases.consume, serversUsOf),
    'published/s': medianOf(phases.bulk, rateOf),
    'consumed/s': medianOf(phases.consume, rateOf),
    'client CPU µs/msg': medianOf(measurements, clientUsOf),
    'other CPU %': medianOf(measurements, ({ othersCpuPercent }) => othersCpuPercent),
  };
}
