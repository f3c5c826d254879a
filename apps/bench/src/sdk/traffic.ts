import { Cluster } from '../cluster/cluster.ts';
import { CPU_PROF_FLAG, showProfile } from '../cluster/profile.ts';
import { type Row, sum } from '../figures.ts';
import { flag, namesOf, NODES_FLAG, type OptionsOf } from '../flags.ts';
import type { ClientJob } from '../load/client-load.ts';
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
} from '../load/measurement.ts';
import { MESSAGE_KINDS } from '../load/messages.ts';
import { Worker } from '../load/worker.ts';
import type { Run } from '../run.ts';

/** The optional fields that the messages of each variant carry. */
const VARIANTS = {
  plain: { hasKey: false, attributes: false, dedup: false },
  attributes: { hasKey: false, attributes: true, dedup: false },
  keys: { hasKey: true, attributes: false, dedup: false },
  'unique-keys': { hasKey: true, attributes: false, dedup: false, uniqueKeys: true },
  'keys-attributes': { hasKey: true, attributes: true, dedup: false },
  'keys-attributes-dedup': { hasKey: true, attributes: true, dedup: true },
  dedup: { hasKey: false, attributes: false, dedup: true },
  results: { hasKey: false, attributes: false, dedup: false, keepsResults: true },
};
type Variant = keyof typeof VARIANTS;

/** The workloads that each mode runs, in order. */
const MODES = {
  backlog: ['bulk', 'consume'],
  steady: ['steady'],
} as const satisfies Record<string, readonly ClientJob['work'][]>;
type Mode = keyof typeof MODES;

export const TRAFFIC_FLAGS = {
  variants: flag
    .names('Message fields to test, with the baseline first', namesOf(VARIANTS))
    .or(namesOf(VARIANTS).filter((name) => name !== 'dedup')),
  modes: flag
    .names(
      'Workloads (backlog publishes and then consumes, steady does both at once)',
      namesOf(MODES),
    )
    .or(namesOf(MODES)),
  count: flag.count('Number of messages per measurement', 10_000_000).or(100_000),
  warmUpCount: flag.count('Number of messages per warm-up', 10_000_000).or(50_000),
  rounds: flag.count('Number of rounds, each of which measures every variant', 100).or(3),
  keys: flag.count('Number of distinct keys', 10_000_000).or(10_000),
  dedupMs: flag.count('Deduplication window, in milliseconds', 86_400_000).or(300_000),
  messages: flag.name('Message kind', MESSAGE_KINDS).or('orders'),
  nodes: NODES_FLAG,
  from: flag.path('Path to a built checkout of another RRMQ commit whose nodes are also measured'),
  cpuProf: CPU_PROF_FLAG,
};
type TrafficOptions = OptionsOf<typeof TRAFFIC_FLAGS>;

/** Time limit for one workload. A workload normally ends much earlier, after its last message. */
const SECONDS_MAX = 600;

/** One variant in one mode on one build. The contender's measurements are the sums of the `steps` of each round. */
interface Case extends Contender {
  readonly steps: readonly (readonly Measurement[])[];
}

/** Measures the nodes' CPU time per message for each variant, relative to the first variant. */
export async function runTraffic(run: Run, options: TrafficOptions): Promise<void> {
  const { nodes, cpuProf, from, variants, modes, dedupMs } = options;
  const cluster = await Cluster.start(run, { nodes, cpuProf });
  const clusters = [cluster];
  if (from !== undefined) clusters.push(await Cluster.start(run, { nodes, from }));
  for (const each of clusters) await each.createTopics(variants, { dedupMs });
  const worker = new Worker(run);

  const caseOf = (on: Cluster, variant: Variant, mode: Mode, messagesMax: number): Case => {
    const { hasKey, ...fields } = VARIANTS[variant];
    const target = { topic: variant, messages: options.messages, keys: hasKey ? options.keys : 0 };
    const steps: Measurement[][] = [];
    const measure = async (seconds: number) => {
      const job = { client: 'rrmq', ...target, ...fields, seconds, messagesMax } as const;
      const round: Measurement[] = [];
      for (const work of MODES[mode]) {
        const step = await worker.measureClient(await on.members(), { ...job, work });
        const { requests } = assertNoErrors(step).load;
        if (requests !== messagesMax)
          throw new Error(
            `Expected ${messagesMax} "${variant}" messages, but counted ${requests}.`,
          );
        round.push(step);
      }
      steps.push(round);
      return round.reduce(addSteps);
    };
    return { ...contender(on === cluster ? variant : `${variant}, before`, measure), steps };
  };
  const casesOf = (mode: Mode, count: number) =>
    clusters.map((each) => variants.map((variant) => caseOf(each, variant, mode, count)));

  const warmUps = casesOf(modes[0] ?? 'backlog', options.warmUpCount);
  await runRounds(run, warmUps, { rounds: 1, seconds: SECONDS_MAX });
  for (const mode of modes) {
    const builds = casesOf(mode, options.count);
    await runRounds(run, [builds.flat()], { rounds: options.rounds, seconds: SECONDS_MAX });
    run.table(builds.flatMap((cases) => cases.map((each) => rowOf(mode, each, cases[0] ?? each))));
  }
  if (cpuProf !== undefined) await showProfile(run, cluster, cpuProf);
}

/** Combines two consecutive measurements of the same messages. */
function addSteps(first: Measurement, second: Measurement): Measurement {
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

function rowOf(mode: Mode, each: Case, baseline: Rounds): Row {
  const { title, measurements, steps } = each;
  const medianOfStep = (step: number, metric: typeof rateOf) =>
    medianOf(
      steps.flatMap((round) => round[step] ?? []),
      metric,
    );
  const rates =
    mode === 'steady'
      ? { 'messages/s': medianOf(measurements, rateOf) }
      : {
          'publish µs': medianOfStep(0, serversUsOf),
          'consume µs': medianOfStep(1, serversUsOf),
          'published/s': medianOfStep(0, rateOf),
          'consumed/s': medianOfStep(1, rateOf),
        };
  return {
    [mode]: title,
    'CPU ratio': ratioOf(each, baseline, serversUsOf),
    'servers µs': medianOf(measurements, serversUsOf),
    'by node': usByNodeOf(measurements),
    ...rates,
    'client µs': medianOf(measurements, clientUsOf),
    'others %': medianOf(measurements, ({ othersCpuPercent }) => othersCpuPercent),
  };
}
