// The result tables of `compare`. Each has one row per system, and the first column is named after the workload.
import type { Activity } from '../cluster/activity.ts';
import { mean, MIB, type Row, sum } from '../figures.ts';
import {
  clientUsOf,
  costCells,
  formatValidRounds,
  type Measurement,
  medianOf,
  rateOf,
  ratioOf,
  type Rounds,
  serversUsOf,
  usByNodeOf,
} from '../load/measurement.ts';
import { privateMib } from '../machine/usage.ts';

export type Tabulate = (work: string, all: readonly Rounds[], meanBytes: number) => Row[];

/** The `ratio` column is the first system's throughput divided by the throughput in that row. */
export const comparisonRows: Tabulate = (work, all, meanBytes) =>
  all.map((each) => ({
    [work]: each.title,
    ratio: ratioOf(all[0] ?? each, each),
    'messages/s': medianOf(each.measurements, rateOf),
    'MB/s': (medianOf(each.measurements, rateOf) * meanBytes) / 1e6,
    'p50 ms': medianOf(each.measurements, ({ load }) => load.p50Ms),
    'client CPU µs/msg': medianOf(each.measurements, clientUsOf),
    ...costCells(each.measurements),
  }));

/** All figures except the latencies and the memory are per job. A ratio is the first system's cost divided by that row's. */
export const lightRows: Tabulate = (work, all) =>
  all.map((each) => {
    const { measurements } = each;
    const cpuMsOf = (one: Measurement) => (serversUsOf(one) + clientUsOf(one)) / 1000;
    const backgroundMsOf = ({ processes, load }: Measurement) =>
      sum(processes.map(({ cpuMs, mainCpuMs }) => cpuMs - mainCpuMs)) / load.requests;
    const p99Of = ({ load }: Measurement) => load.p99Ms;
    return {
      [work]: each.title,
      'CPU ms': medianOf(measurements, cpuMsOf),
      'CPU ratio': ratioOf(all[0] ?? each, each, cpuMsOf),
      'per node': usByNodeOf(measurements).map((us) => us / 1000),
      'in background threads': medianOf(measurements, backgroundMsOf),
      client: medianOf(measurements, clientUsOf) / 1000,
      'p50 ms': medianOf(measurements, ({ load }) => load.p50Ms),
      p99: medianOf(measurements, p99Of),
      'p99 ratio': ratioOf(all[0] ?? each, each, p99Of),
      ...activityCells(measurements),
      ...memoryCells(measurements.at(-1)),
      'valid rounds': formatValidRounds(measurements),
    };
  });

function activityCells(measurements: readonly Measurement[]): Row {
  const nodes = measurements[0]?.activity;
  if (nodes === undefined) return {};
  const perJob = (name: keyof Activity) =>
    nodes.map((_, node) =>
      medianOf(
        measurements,
        ({ activity, load }) => (activity?.[node]?.[name] ?? NaN) / load.requests,
      ),
    );
  return {
    requests: sum(perJob('requests')),
    entries: perJob('entries')[0],
    'syncs per node': perJob('syncs'),
  };
}

/**
 * CPU usage is the mean of the rounds, because one round takes only a few clock ticks. Memory is from the first round,
 * because a server does not return the memory of earlier consumers at once.
 */
export const idleRows: Tabulate = (work, all) =>
  all.map(({ title, measurements }) => {
    const meanOf = (metric: (each: Measurement) => number) => mean(measurements.map(metric));
    const byNode = (measurements[0]?.processes ?? []).map((_, node) =>
      meanOf(({ processes }) => processes[node]?.cpuPercent ?? NaN),
    );
    return {
      [work]: title,
      'server CPU %': sum(byNode),
      'per node': byNode,
      'client CPU %': meanOf((each) => each.loaderCpuPercent),
      ...memoryCells(measurements[0]),
    };
  });

function memoryCells(measurement: Measurement | undefined): Row {
  const processes = measurement?.processes ?? [];
  return {
    'resident MiB': processes.map(({ residentBytes }) => Math.round(residentBytes / MIB)),
    'private MiB': processes.map(privateMib).map(Math.round),
  };
}
