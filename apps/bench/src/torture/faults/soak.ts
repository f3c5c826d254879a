import { setTimeout as delay } from 'node:timers/promises';
import { formatCell, mean, MIB, type Row } from '../../figures.ts';
import { measureData } from '../../machine/disk.ts';
import { mappedMib, privateMib, watchUsage } from '../../machine/usage.ts';
import type { Ledger } from '../ledger.ts';
import { startFlood } from '../loads/flood.ts';
import type { Trial } from '../trial.ts';

/** Maximum relative growth in disk or memory usage from the middle third of the run to the last third. */
const CHANGE_MAX = 0.15;

/** Growth below this amount is ignored, because small files and heaps grow in steps. */
const SLACK_MIB = 2;
/** Minimum number of samples for splitting a run into thirds. */
const SAMPLES_MIN = 6;

/** The disk and memory measurements that must stop growing under constant load. */
const BOUNDED = ['log MiB', 'store on disk MiB', 'private MiB'] as const;

/** Publish throughput since the previous sample, and each node's disk and memory usage. */
type Sample = Record<(typeof BOUNDED)[number], number[]> & { 'acks/s': number };

/** Runs full-speed load for `--minutes` and samples each node's disk and memory usage. */
export async function soak(trial: Trial): Promise<void> {
  const { run, cluster, ledger } = trial;
  const { minutes, sampleSeconds } = trial.options;
  const flood = await startFlood(trial);
  const count = Math.max(SAMPLES_MIN, Math.round((60 * minutes) / sampleSeconds));
  const samples = [];
  for (let taken = 1; taken <= count; taken++) {
    run.progress(`Sample ${taken} of ${count}`);
    const [acks, pops] = [flood.watchRate(), flood.watchRate('consumed')];
    const read = watchUsage(cluster.pids());
    await delay(sampleSeconds * 1000);
    const { processes, othersCpuPercent } = read();
    const data = cluster.nodes.map((node) => measureData(cluster.dataDirectory(node)));
    samples.push({
      seconds: taken * sampleSeconds,
      'acks/s': acks(),
      'pops/s': pops(),
      backlog: flood.total('confirmed') - flood.total('consumed'),
      failed: flood.failures,
      'other CPU %': othersCpuPercent,
      'log MiB': data.map(({ logBytes }) => logBytes / MIB),
      'store MiB': data.map(({ storeBytes }) => storeBytes / MIB),
      'store on disk MiB': data.map(({ storeAllocatedBytes }) => storeAllocatedBytes / MIB),
      'private MiB': processes.map(privateMib),
      'mapped MiB': processes.map(mappedMib),
    });
  }
  run.table(samples);
  run.table(checkGrowth(ledger, samples));
  await flood.finish();
}

/**
 * Compares the last third of the samples with the middle third, treating the first third as warm-up. A drop in
 * throughput is reported but is not a violation, because other processes on the machine can cause the drop.
 */
export function checkGrowth(ledger: Ledger, samples: readonly Sample[]): Row[] {
  if (samples.length < SAMPLES_MIN)
    throw new RangeError(`The growth check requires at least ${SAMPLES_MIN} samples.`);
  const third = Math.floor(samples.length / 3);
  const trend = (name: string, of: (sample: Sample) => number) => {
    const middle = mean(samples.slice(-2 * third, -third).map(of));
    const last = mean(samples.slice(-third).map(of));
    return {
      'mean per third of the run': name,
      middle,
      last,
      'change %': 100 * (last / middle - 1),
    };
  };
  const sizes = BOUNDED.flatMap((size) =>
    (samples[0]?.[size] ?? []).map((_, node) =>
      trend(`${size} of node ${node}`, (sample) => sample[size][node] ?? NaN),
    ),
  );
  for (const { 'mean per third of the run': name, middle, last } of sizes) {
    if (last - middle > Math.max(SLACK_MIB, middle * CHANGE_MAX)) {
      ledger.note('unbounded growth', `${name}, from ${formatCell(middle)} to ${formatCell(last)}`);
    }
  }
  return [trend('acks/s', (sample) => sample['acks/s']), ...sizes];
}
