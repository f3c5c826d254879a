import { has } from '@rrmq/contract/features';
import {
  type Command,
  NodeStoreHost,
  QueueMachine,
  type QueueResult,
  VERSION_MAX,
  encodeCommand,
} from '@rrmq/queue';
import { logIndex, logTime } from '@rrmq/raft';
import { MIB, percentile, type Row } from '../figures.ts';
import { flag, namesOf, type OptionsOf } from '../flags.ts';
import type { Run } from '../run.ts';
import { COSTLY_ENTRIES, type CostlyEntry } from './costly-entries.ts';

const CASES = namesOf(COSTLY_ENTRIES);

export const ENTRIES_FLAGS = {
  cases: flag.names('Entries to measure', CASES).or(CASES),
  rounds: flag.count('Number of measurements per entry', 100).or(5),
  clusterVersion: flag.count('Cluster version whose rules apply', VERSION_MAX).or(VERSION_MAX),
};

const LOG_TIME = logTime(1_700_000_000_000);

export async function runEntries(
  run: Run,
  options: OptionsOf<typeof ENTRIES_FLAGS>,
): Promise<void> {
  const rows: Row[] = [];
  for (const [name, prepare] of Object.entries(COSTLY_ENTRIES)) {
    if (!options.cases.includes(name)) continue;
    run.progress(`Measuring ${name}`);
    const costs: EntryCost[] = [];
    for (let round = 0; round < options.rounds; round++) {
      const directory = run.folder(name);
      costs.push(await measureEntry(directory, prepare, options.clusterVersion));
    }
    const median = (of: (cost: EntryCost) => number): number => percentile(costs.map(of), 50);
    rows.push({
      case: name,
      result: costs[0]?.outcome,
      'entry ms': median(({ entryMs }) => entryMs),
      'dirty MiB': median(({ dirtyBytes }) => dirtyBytes / MIB),
      'later entries': median(({ laterMs }) => laterMs.length),
      'longest later ms': median(({ laterMs }) => Math.max(0, ...laterMs)),
    });
  }
  run.table(rows);
}

interface EntryCost {
  /** The kind of the result, or the error code. */
  readonly outcome: string;
  readonly entryMs: number;
  /** Estimated size of the changes that the entry left for the next flush. */
  readonly dirtyBytes: number;
  /** Duration of each `advance` entry that continued the work. */
  readonly laterMs: readonly number[];
}

/** Times one entry, and the entries that continue its work, on a new store in `directory`. */
export async function measureEntry(
  directory: string,
  prepare: CostlyEntry,
  version: number,
): Promise<EntryCost> {
  const machine = new QueueMachine({ host: new NodeStoreHost(directory) });
  await machine.open(1);
  let tookMs = 0;
  const apply = (command: Command): QueueResult => {
    const bytes = encodeCommand(command);
    const [startedMs, startedCpu] = [performance.now(), process.cpuUsage()];
    const result = machine.apply(bytes, LOG_TIME, logIndex(machine.appliedIndex + 1));
    const { user, system } = process.cpuUsage(startedCpu);
    // Elapsed time includes other processes, and CPU time includes other threads, so the lower one is more accurate.
    tookMs = Math.min(performance.now() - startedMs, (user + system) / 1000);
    return result;
  };
  if (has(version, 'recordedVersion')) apply({ kind: 'raise-version', version });
  apply({ kind: 'create-topic', topic: 't' });
  const command = prepare(apply);
  await machine.flush();
  const result = apply(command);
  const cost = { entryMs: tookMs, dirtyBytes: machine.dirtyBytes };
  const laterMs: number[] = [];
  while ((machine.nextDue() ?? Infinity) <= LOG_TIME) {
    if (machine.dirtyBytes >= 4 * MIB) await machine.flush();
    apply({ kind: 'advance' });
    laterMs.push(tookMs);
  }
  await machine.close();
  return { outcome: result.ok ? result.kind : result.code, ...cost, laterMs };
}
