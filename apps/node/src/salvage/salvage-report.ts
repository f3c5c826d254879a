import { decodeCommand } from '@rrmq/queue';
import type { SalvagedStore } from '@rrmq/queue/internal';
import { LogCorrupt, NotInLog, logIndex } from '@rrmq/raft';
import type { DamagedLog } from '@rrmq/raft/internal';
import type { DirectoryCheck } from '../storage/directory-check.ts';
import { describeCommand } from '../storage/explain-failure.ts';

/** Returns the lines that say what was damaged, what was saved and what was lost. */
export function describeSalvage(
  check: DirectoryCheck,
  log: DamagedLog,
  salvaged: SalvagedStore,
): string[] {
  const { report, through, lostJobs } = salvaged;
  const time = report.at === 0 ? 'the first start' : new Date(report.at).toISOString();
  const losses = [...describeLostEntries(check, log, through), ...describeLostJobs(lostJobs)];
  return [
    `damage      ${check.log.problem ?? check.store.problem}`,
    `saved       ${report.topics} topics, ${report.messages} unfinished jobs and dead letters`,
    `last entry  ${through}, written at ${time}`,
    ...[...salvaged.corrected, ...listLogCorrections(log)].map(
      (place) => `corrected   one flipped bit in ${place}`,
    ),
    ...(losses.length === 0 ? ['lost        nothing'] : losses),
  ];
}

function describeLostEntries(check: DirectoryCheck, log: DamagedLog, through: number): string[] {
  const last = Math.max(log.last, check.store.report?.index ?? 0);
  if (through >= last) {
    const isEndKnown = through === log.last && (log.isEndKnown || check.log.problem === undefined);
    return isEndKnown
      ? []
      : [
          'lost        anything that the node accepted after that entry, because the end of the log may be missing',
        ];
  }
  const counts = new Map<string, number>();
  for (const index of log.listIndexesAfter(through)) {
    const command = readCommand(log, index);
    if (command === undefined || decodeCommand(command)?.kind === 'advance') continue;
    const text = describeCommand(command);
    counts.set(text, (counts.get(text) ?? 0) + 1);
  }
  return [
    `lost        everything that the node accepted after that entry (at least entries ${through + 1} to ${last})`,
    ...Array.from(counts, ([text, count]) => `            including ${count} × ${text}`),
  ];
}

function listLogCorrections(log: DamagedLog): string[] {
  const entries = Array.from(log.corrected.entries, (index) => {
    const command = readCommand(log, index);
    return `log entry ${index}${command === undefined ? '' : ` (${describeCommand(command)})`}`;
  });
  return [...entries, ...Array.from(log.corrected.metadata, (place) => `the metadata at ${place}`)];
}

function readCommand(log: DamagedLog, index: number): Buffer | undefined {
  try {
    return log.read(logIndex(index));
  } catch (error) {
    if (error instanceof LogCorrupt || error instanceof NotInLog) return undefined;
    throw error;
  }
}

function describeLostJobs(jobs: SalvagedStore['lostJobs']): string[] {
  if (jobs.length === 0) return [];
  return [
    `lost        ${jobs.length === 1 ? '1 job with an unreadable body' : `${jobs.length} jobs with unreadable bodies`}`,
    ...jobs.map((job) => `lost job    ${JSON.stringify(job)}`),
  ];
}
