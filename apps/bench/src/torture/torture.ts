import { setTimeout as delay } from 'node:timers/promises';
import { Cluster } from '../cluster/cluster.ts';
import { Links } from '../cluster/links.ts';
import { median, percentile, type Row, Samples } from '../figures.ts';
import { flag, namesOf, type OptionsOf } from '../flags.ts';
import { type Calls, CallTracker } from '../load/call-tracker.ts';
import type { Run } from '../run.ts';
import { stopwatch, within } from '../waiting.ts';
import { auditCounts, auditStates } from './audit.ts';
import {
  CLIENT_FAULTS,
  type ClientFaultName,
  isClientFault,
  runClientFault,
} from './faults/clients.ts';
import { fillDisk, mountDisk } from './faults/disk.ts';
import {
  bounceLeader,
  changeMembers,
  isolateLeader,
  killAll,
  killAny,
  killLeader,
  restartEach,
  stopLeader,
  terminateLeader,
} from './faults/nodes.ts';
import { backUpAndRestore, catchUpBySnapshot } from './faults/snapshot-and-backup.ts';
import { soak } from './faults/soak.ts';
import { takeOverOnStandby } from './faults/standby.ts';
import { Ledger, VIOLATIONS } from './ledger.ts';
import { Application } from './loads/application.ts';
import { startFlood } from './loads/flood.ts';
import { startMixed } from './loads/mixed.ts';
import { startConsumers, startOrdered } from './loads/sdk-clients.ts';
import { ADMIN, type Load, PROBE_TOPIC, type Trial, TRIAL_FLAGS } from './trial.ts';

const LOADS = {
  ordered: (trial) => startOrdered(trial, { pops: false }),
  popped: (trial) => startOrdered(trial, { pops: true }),
  consumers: startConsumers,
  mixed: startMixed,
  flood: async (trial) => {
    const flood = await startFlood(trial);
    return { finish: () => flood.finish() };
  },
  none: async () => ({ finish: async () => undefined }),
} satisfies Record<string, (trial: Trial) => Promise<Load>>;

/** Each function injects a fault, undoes it, and resolves once all nodes are running again. */
const FAULTS = {
  kill: killLeader,
  stop: stopLeader,
  term: terminateLeader,
  partition: isolateLeader,
  bounce: bounceLeader,
  'kill-any': killAny,
  'kill-all': killAll,
  rolling: restartEach,
  disk: fillDisk,
  members: changeMembers,
  snapshot: catchUpBySnapshot,
  backup: backUpAndRestore,
  standby: takeOverOnStandby,
  soak,
} satisfies Record<string, (trial: Trial) => Promise<void>>;
type FaultName = keyof typeof FAULTS | ClientFaultName;

/** Faults in which the leader transfers leadership before it exits. No SDK call may fail during these faults. */
const GRACEFUL: readonly FaultName[] = ['term', 'rolling'];
/** Faults that are injected without waiting for the previously restarted node to catch up. */
const SKIPS_CATCH_UP: readonly FaultName[] = ['bounce', 'kill-any'];
const SDK_LOADS: readonly (keyof typeof LOADS)[] = ['ordered', 'popped', 'consumers'];

/**
 * Performance targets, as [measurement, percentile, maximum]. Missing a target does not fail the run, because timings
 * depend on the machine.
 */
const TARGETS = [
  ['kill: ms until an ack', 50, 200],
  ['kill: ms until an ack', 99, 1000],
  ['stop: ms until an ack', 99, 1500],
  ['partition: ms until an ack', 99, 1500],
  ['term: longest publish, ms above the median', 100, 100],
  ['client faults: stall, ms', 100, 3000],
] as const;

export const TORTURE_FLAGS = {
  fault: flag
    .names('Faults to inject, in order', namesOf({ ...FAULTS, ...CLIENT_FAULTS }))
    .or(['kill', 'stop', 'term', 'partition']),
  load: flag.names('Workloads to run concurrently', namesOf(LOADS)).or(['ordered', 'consumers']),
  rounds: flag.count('Number of times to inject each fault', 1000).or(1),
  seconds: flag.duration('Keep adding rounds until this many seconds have passed', 86_400).or(0),
  calmSeconds: flag.duration('Mean pause before each fault, in seconds', 3600).or(2),
  timeoutSeconds: flag.duration('Abort the run after this many seconds', 172_800).or(172_800),
  from: flag.path(
    'Start the nodes from this built checkout of another release, and upgrade them at random as they restart',
  ),
  verify: flag.switch("Compare the nodes' state hashes at the end, which takes up to 6 minutes"),
  ...TRIAL_FLAGS,
};
type TortureOptions = OptionsOf<typeof TORTURE_FLAGS>;

/** Runs the fault test. Fails if the ledger records a violation or the cluster does not recover. */
export async function runTorture(run: Run, options: TortureOptions): Promise<void> {
  const mountPoint = options.fault.includes('disk') ? await mountDisk(run) : undefined;
  const faults = options.fault.filter((name) => name !== 'disk' || mountPoint !== undefined);
  if (faults.length === 0) return;
  const links = faults.includes('partition') ? new Links(run) : undefined;
  const settings = { ...options, ...ADMIN, links, dataParent: mountPoint };
  const events = new Map<string, number>();
  const trial: Trial = {
    run,
    options,
    cluster: await Cluster.start(run, settings, [PROBE_TOPIC]),
    ledger: new Ledger(),
    calls: new CallTracker(),
    hasCallers: options.load.some((name) => SDK_LOADS.includes(name)),
    samples: new Samples(),
    count: (event) => events.set(event, (events.get(event) ?? 0) + 1),
    links,
    mountPoint,
  };
  const { ledger, samples } = trial;
  try {
    await within(
      options.timeoutSeconds * 1000,
      'the run to finish',
      torture(trial, faults, options),
    );
  } finally {
    // Print partial results even if the run was aborted, because the results help to explain the abort.
    run.table(samples.rows('measurement'));
    run.table(targetRows(samples));
    run.table([...events.keys()].toSorted().map((event) => ({ event, count: events.get(event) })));
    run.table(ledger.accounts.map(({ topic, totals }) => ({ topic, ...totals })));
    for (const example of ledger.examples) run.fail(example);
  }
  run.table(
    VIOLATIONS.map((kind) => ({ violation: kind, count: ledger.violations.get(kind) ?? 0 })),
  );
  if (ledger.violations.size === 0) run.print('No violations found.');
}

async function torture(trial: Trial, faults: readonly FaultName[], options: TortureOptions) {
  const { run, cluster, calls, ledger } = trial;
  const loads: Load[] = [];
  for (const name of options.load) loads.push(await LOADS[name](trial));
  const application = faults.some(isClientFault) ? await Application.start(trial) : undefined;
  if (application !== undefined) loads.push(application);

  const elapsedMs = stopwatch();
  let injected = 0;
  for (let round = 1; round <= options.rounds || elapsedMs() < options.seconds * 1000; round++) {
    for (const fault of faults) {
      run.progress(`Round ${round}: ${fault}`);
      injected++;
      for (const load of loads) await load.readyFor?.(injected, options.rounds * faults.length);
      if (!SKIPS_CATCH_UP.includes(fault)) await cluster.untilCaughtUp();
      await delay(options.calmSeconds * 1000 * (0.5 + Math.random()));
      cluster.pids(); // Throws if a node has crashed, which the fault could otherwise hide.
      const before = checkCalls(trial, calls.take(), faults);
      if (!isClientFault(fault)) await FAULTS[fault](trial);
      else if (application !== undefined) await runClientFault(trial, application, fault);
      sampleCalls(trial.samples, fault, before, checkCalls(trial, calls.take(), [fault]));
      trial.count(`fault ${fault}`);
    }
  }

  run.progress('Draining the topics');
  await cluster.untilCaughtUp();
  await Promise.all(loads.map((load) => load.finish()));
  trial.samples.add('seconds under load', elapsedMs() / 1000);
  checkCalls(trial, calls.take(), faults);
  for (const account of ledger.accounts) account.close();
  await auditCounts(trial);
  if (options.verify) await auditStates(trial);
}

/** Records failed SDK calls. A failed call counts as a violation if the only possible causes are graceful shutdowns. */
export function checkCalls(
  { ledger, count }: Pick<Trial, 'ledger' | 'count'>,
  calls: Calls,
  causes: readonly FaultName[],
): Calls {
  for (const failure of calls.failures) {
    if (causes.every((fault) => GRACEFUL.includes(fault))) ledger.note('failed call', failure);
    else count(`failed ${failure.slice(0, 100)}`);
  }
  return calls;
}

export function sampleCalls(samples: Samples, fault: FaultName, before: Calls, during: Calls) {
  for (const kind of ['publish', 'pop'] as const) {
    const medianMs = median(before.tookMs[kind]);
    const longestMs = percentile(during.tookMs[kind], 100);
    samples.add(
      `${fault}: longest ${kind}, ms above the median`,
      Math.max(0, longestMs - medianMs),
    );
    samples.add(`median ${kind}, ms`, medianMs);
  }
}

export function targetRows(samples: Samples): Row[] {
  return TARGETS.flatMap(([name, percent, max]) => {
    const measured = percentile(samples.of(name), percent);
    const verdict = measured <= max ? 'reached' : 'missed';
    return Number.isNaN(measured)
      ? []
      : [{ target: `${name}, p${percent}`, measured, max, verdict }];
  });
}
