import type { Activity } from '../cluster/activity.ts';
import { median, type Row, sum } from '../figures.ts';
import { mappedMib, privateMib, type UsageReport, untilQuiet } from '../machine/usage.ts';
import type { Run } from '../run.ts';
import { type LoadResult, perSecond } from './load-loop.ts';

/** The result and resource usage of one period of load. */
export interface Measurement extends UsageReport {
  readonly load: LoadResult;
  /** The activity of each RRMQ node, if the workload counts it. */
  readonly activity?: readonly Activity[] | undefined;
  /** Explains why the round did not measure the intended workload. */
  readonly rejection?: string;
}

/** The measurements of one system or operation, one per round. */
export interface Rounds {
  readonly title: string;
  readonly measurements: readonly Measurement[];
}

/** A system or operation that is measured once per round. */
export interface Contender extends Rounds {
  readonly measurements: Measurement[];
  readonly measure: (seconds: number) => Promise<Measurement>;
}

export function contender(title: string, measure: Contender['measure']): Contender {
  return { title, measure, measurements: [] };
}

interface Schedule {
  readonly rounds: number;
  readonly seconds: number;
  /** Maximum time to wait for an idle machine before each measurement. */
  readonly quietSeconds?: number;
  /** Warm-ups have negative numbers, so that the rounds continue their sequence of orders. */
  readonly firstRound?: number;
}

/**
 * Returns the order of a round. Every second round reverses the one before it, so that each system
 * runs as often before another as after it. More than two systems also take turns in the middle.
 */
export function orderRound<Each>(group: readonly Each[], round: number): Each[] {
  const first = group.length > 2 ? Math.floor(round / 2) % group.length : 0;
  const order = [...group.slice(first), ...group.slice(0, first)];
  return round % 2 === 0 ? order : order.toReversed();
}

/** With an odd number of rounds, the median would come from the order that has one round more. */
export const countFairRounds = (rounds: number, systems: number): number =>
  systems > 1 ? rounds + (rounds % 2) : rounds;

/**
 * Discards earlier measurements, then measures each system or operation once per round, one group at a time. The order
 * within each group changes every round, because the machine's background load varies over time.
 */
export async function runRounds(
  run: Run,
  groups: readonly (readonly Contender[])[],
  { rounds, seconds, quietSeconds = 0, firstRound = 0 }: Schedule,
): Promise<void> {
  for (const { measurements } of groups.flat()) measurements.length = 0;
  for (let round = 0; round < rounds; round++) {
    for (const group of groups) {
      for (const each of orderRound(group, firstRound + round)) {
        run.progress(`Round ${round + 1} of ${rounds}: ${each.title}`);
        await untilQuiet(quietSeconds * 1000);
        each.measurements.push(await each.measure(seconds));
      }
    }
  }
}

/** A lone job takes one synced write for its publish, and one for its ack. */
const WRITES_PER_LONE_JOB = 2;

/** Rejects a round of light traffic in which jobs shared the leader's writes, because sharing makes jobs look cheaper. */
export function rejectSharedWrites(measured: Measurement): Measurement {
  const syncs = measured.activity?.[0]?.syncs ?? Infinity;
  if (syncs >= WRITES_PER_LONE_JOB * measured.load.requests) return measured;
  const rejection = `The leader synced only ${syncs} writes, so some jobs shared a write. The machine may be too busy.`;
  return { ...measured, rejection };
}

/** Returns whether there was at least one response, every request succeeded, and the round was not rejected. */
function isValid({ load, rejection }: Measurement): boolean {
  return load.requests > 0 && load.errors === 0 && rejection === undefined;
}

export const formatValidRounds = (measurements: readonly Measurement[]): string =>
  `${measurements.filter(isValid).length}/${measurements.length}`;

/** Prints a warning for each invalid round. Fails the run if a system or operation has no valid round. */
export function checkRounds(run: Pick<Run, 'print' | 'fail'>, all: readonly Rounds[]): void {
  for (const { title, measurements } of all) {
    for (const { load, rejection = '' } of measurements.filter((each) => !isValid(each))) {
      const { requests, errors, firstError = rejection } = load;
      const counts = `${requests} responses, ${errors} errors`;
      run.print(`! Ignoring a round of "${title}" (${counts}). ${firstError}`.trimEnd());
    }
    if (!measurements.some(isValid)) run.fail(`No round of "${title}" was valid.`);
  }
}

export const rateOf = ({ load }: Measurement): number => perSecond(load);

/** Returns the CPU time of all servers per message, in microseconds. */
export const serversUsOf = ({ processes, load }: Measurement): number =>
  (sum(processes.map(({ cpuMs }) => cpuMs)) * 1000) / load.requests;

/** Returns the CPU time of the load generator per message, in microseconds. */
export const clientUsOf = (each: Measurement): number =>
  (each.loaderCpuPercent * 1e4) / rateOf(each);

/** Returns the median CPU time of each server per message, in microseconds. */
export function usByNodeOf(measurements: readonly Measurement[]): number[] {
  const usOf = ({ processes, load }: Measurement, node: number) =>
    ((processes[node]?.cpuMs ?? NaN) * 1000) / load.requests;
  const nodes = measurements.at(-1)?.processes ?? [];
  return nodes.map((_, node) => medianOf(measurements, (each) => usOf(each, node)));
}

/** Returns the median of a metric across the valid rounds. */
export function medianOf<Each extends Measurement>(
  measurements: readonly Each[],
  metric: (measurement: Each) => number | undefined,
): number {
  return median(measurements.filter(isValid).map((each) => metric(each) ?? NaN));
}

/**
 * Divides the metric of `one` by the metric of `other` in each round that is valid for both, and returns the median
 * ratio.
 */
export function ratioOf(one: Rounds, other: Rounds, metric = rateOf): number {
  const ratios = one.measurements.map((own, round) => {
    const theirs = other.measurements[round];
    return theirs && isValid(own) && isValid(theirs) ? metric(own) / metric(theirs) : NaN;
  });
  return median(ratios);
}

export function latencyCells(measurements: readonly Measurement[]): Row {
  return {
    'p50 ms': medianOf(measurements, ({ load }) => load.p50Ms),
    p99: medianOf(measurements, ({ load }) => load.p99Ms),
    'p99.9': medianOf(measurements, ({ load }) => load.p999Ms),
    max: medianOf(measurements, ({ load }) => load.maxMs),
  };
}

/** Returns the resource columns of a throughput table: CPU time per message, CPU utilization and final memory usage. */
export function costCells(measurements: readonly Measurement[]): Row {
  const medianBy = (metric: (each: Measurement) => number) => medianOf(measurements, metric);
  const last = measurements.at(-1)?.processes ?? [];
  return {
    'CPU µs/msg': medianBy(serversUsOf),
    'per node': usByNodeOf(measurements),
    'server CPU %': medianBy(({ processes }) => sum(processes.map(({ cpuPercent }) => cpuPercent))),
    'client CPU %': medianBy((each) => each.loaderCpuPercent),
    'other CPU %': medianBy((each) => each.othersCpuPercent),
    'private MiB': last.map(privateMib).map(Math.round),
    'mapped MiB': sum(last.map(mappedMib)),
    'valid rounds': formatValidRounds(measurements),
  };
}

/** Throws if any call failed. Use this for SDK load, where a failed call has already exhausted its retries. */
export function assertNoErrors<Each extends { readonly load: LoadResult }>(measured: Each): Each {
  const { errors, firstError } = measured.load;
  if (errors > 0) throw new Error(`${errors} SDK calls failed. The first error was: ${firstError}`);
  return measured;
}
