// Checks the log and the store of a stopped node, without changing any file.
import { basename, join } from 'node:path';
import { type StoreReport, verifyStore } from '@rrmq/queue';
import { isUnfinishedStore } from '@rrmq/queue/internal';
import { NoLog, NodeDisk } from '@rrmq/raft';
import { DamagedLog, verifyLog } from '@rrmq/raft/internal';
import { systemErrorCode } from '../process/node-failure.ts';
import { namesIn } from './data-directory.ts';

export type LogReport = Awaited<ReturnType<typeof verifyLog>>;

export interface Verdict<Report> {
  readonly report: Report | undefined;
  readonly problem: string | undefined;
}

export interface DirectoryCheck {
  readonly log: Verdict<LogReport>;
  readonly store: Verdict<StoreReport>;
  /** What is left of the log, or `undefined` if both the log and the store are intact. */
  readonly remains: DamagedLog | undefined;
}

/** Matches the files of the log and the store. */
export const DATA_FILE = /^(?:\d{12}\.log|state-\d+\.mdb)$/;

export const toStoreFile = (directory: string, generation: number): string =>
  join(directory, `state-${generation}.mdb`);

export const findNewestGeneration = (directory: string): number =>
  Math.max(
    1,
    ...namesIn(directory).map((name) => Number(/^state-(\d+)\.mdb$/.exec(name)?.[1] ?? 0)),
  );

/** Returns the generation that a log refers to, or the newest one if that does not exist. */
export function findGeneration(directory: string, { mark }: Pick<LogReport, 'mark'>): number {
  const generation = mark?.generation ?? 1;
  return namesIn(directory).includes(`state-${generation}.mdb`)
    ? generation
    : findNewestGeneration(directory);
}

/** Throws `NoLog` unless the directory has files of a node. */
export function requireDataDirectory(directory: string): void {
  const names = namesIn(directory);
  if (names.some((name) => DATA_FILE.test(name) || name === 'spare' || name === 'ballast')) return;
  throw new NoLog(directory);
}

export async function checkDirectory(directory: string): Promise<DirectoryCheck> {
  const scan = async () => DamagedLog.scan(new NodeDisk(), directory);
  const log = await checkLog(directory);
  if (log.problem === undefined && log.report !== undefined) {
    const { mark, commands, last = 0, segments } = log.report;
    // The node creates such a store again when it starts.
    if (
      mark === undefined &&
      findNewestGeneration(directory) === 1 &&
      isUnfinishedStore(toStoreFile(directory, 1))
    )
      return { log, store: { report: undefined, problem: undefined }, remains: undefined };
    const store = await checkStore(directory, { mark, commands });
    const index = store.report?.index ?? 0;
    if (index <= last)
      return { log, store, remains: store.problem === undefined ? undefined : await scan() };
    const problem = `the store includes entry ${index}, but the log ends at entry ${last}, so ${segments.at(-1)?.file} has lost its end or a later log file is missing`;
    return { log: { ...log, problem }, store, remains: await scan() };
  }
  // Recovery stops at the first damage, but the store also refers to the entries after it.
  const remains = await scan();
  const store = await checkStore(directory, { mark: remains.mark, commands: remains });
  remains.close();
  return { log, store, remains };
}

async function checkLog(directory: string): Promise<Verdict<LogReport>> {
  try {
    const report = await verifyLog(new NodeDisk(), directory);
    if (report.problem === undefined) return { report, problem: undefined };
    const { file, offset, index, why } = report.problem;
    const entry = index === undefined ? '' : `, entry ${index}`;
    return { report, problem: `${file}, byte ${offset}${entry}: ${why}` };
  } catch (error) {
    if (error instanceof NoLog) return { report: undefined, problem: 'all log files are missing' };
    if (systemErrorCode(error) !== 'EIO') throw error;
    const { path = directory } = error as NodeJS.ErrnoException;
    return { report: undefined, problem: `${basename(path)} cannot be read (EIO)` };
  }
}

/** Checks the store, which must include every entry that the log has recorded as flushed. */
async function checkStore(
  directory: string,
  { mark, commands }: Pick<LogReport, 'mark' | 'commands'>,
): Promise<Verdict<StoreReport>> {
  const expected = mark ?? { generation: 1, index: 0 };
  const generation = findGeneration(directory, { mark });
  const report = await verifyStore(directory, generation, commands);
  const isMissing = report === undefined ? expected.index > 0 : generation !== expected.generation;
  if (isMissing) return { report, problem: `store generation ${expected.generation} is missing` };
  if (report === undefined || report.index >= expected.index)
    return { report, problem: report?.problem };
  const outdated = `the store ends at entry ${report.index}, but the log expects it to include entry ${expected.index}`;
  return { report, problem: report.problem ?? outdated };
}
