import { type StoreReport, verifyStore } from '@rrmq/queue';
import { NodeDisk, verifyDirectory } from '@rrmq/raft';
import { ExitCode } from '../process/node-failure.ts';
import { explainFailure } from '../storage/explain-failure.ts';
import { exitWith } from './run-node.ts';

/**
 * Hint for a directory that is in use. The lock file must be deleted from the copy, or the copy would appear to be in
 * use too.
 */
const WHEN_LOCKED =
  'Stop that process, or copy the directory, delete the lock-* files from the copy, and verify the copy.';

type LogReport = Awaited<ReturnType<typeof verifyDirectory>>;

/** The result of verifying the store that the log refers to. */
interface StoreVerdict {
  readonly report: StoreReport | undefined;
  readonly problem: string | undefined;
}

/** Verifies a stopped node's data directory, prints a report and resolves to the exit code. */
export async function verifyCommand(directory: string): Promise<ExitCode> {
  try {
    const log = await verifyDirectory(new NodeDisk(), directory);
    const store = await verifyItsStore(directory, log);
    process.stdout.write(`${[...logLines(log), ...storeLines(store)].join('\n')}\n`);
    const isIntact = log.problem === undefined && store.problem === undefined;
    return isIntact ? ExitCode.done : ExitCode.corruptLog;
  } catch (error) {
    return exitWith(explainFailure(error, { directory, whenLocked: WHEN_LOCKED }));
  }
}

/**
 * Verifies the store, which must include every entry compacted out of the log, and no entry beyond the end of the log.
 */
async function verifyItsStore(
  directory: string,
  { mark, last, commands }: LogReport,
): Promise<StoreVerdict> {
  const generation = mark?.generation ?? 1;
  const report = await verifyStore(directory, generation, commands);
  if (report === undefined) {
    const isNeeded = mark !== undefined && mark.index > 0;
    const problem = isNeeded ? `store generation ${generation} is missing` : undefined;
    return { report, problem };
  }
  const { index, problem } = report;
  if (problem !== undefined) return { report, problem };
  if (mark !== undefined && index < mark.index) {
    return {
      report,
      problem: `the store ends at entry ${index}, but the log expects it to include entry ${mark.index}`,
    };
  }
  if (last !== undefined && index > last) {
    return {
      report,
      problem: `the store includes entry ${index}, but the log ends at entry ${last}`,
    };
  }
  return { report, problem: undefined };
}

function logLines(report: LogReport): string[] {
  const { directory, segments, frames, entries, last, termRuns, compacted, mark, problem } = report;
  const spares = [
    ...(report.spare ? ['spare segment'] : []),
    ...(report.ballast ? ['ballast'] : []),
  ];
  return [
    directory,
    `segments    ${segments.length} (first: ${report.firstSegment ?? 'unknown'})`,
    `frames      ${frames}`,
    `entries     ${entries} written, last index ${last ?? 'unknown'}, compacted through index ${compacted ?? 0}`,
    `last term   ${termRuns.at(-1)?.term ?? 'none'}`,
    `snapshot    ${mark === undefined ? 'none yet' : `entry ${mark.index}, term ${mark.term}, store generation ${mark.generation}`}`,
    `reserved    ${spares.length === 0 ? 'none' : spares.join(', ')}`,
    `shutdown    ${report.clean ? 'clean' : 'unclean'}`,
    ...(report.tornBytes > 0
      ? [`torn write  ${report.tornBytes} unacknowledged bytes will be truncated on the next start`]
      : []),
    problem === undefined
      ? 'log         OK'
      : `log         CORRUPT: ${problem.file}, byte ${problem.offset}${problem.index === undefined ? '' : `, entry ${problem.index}`}: ${problem.why}`,
  ];
}

function storeLines({ report, problem }: StoreVerdict): string[] {
  const verdict = problem === undefined ? 'store       OK' : `store       CORRUPT: ${problem}`;
  if (report === undefined)
    return [problem === undefined ? 'store       not created yet' : verdict];
  const { index, hash, topics, messages, bytes, producers } = report;
  return [
    `state       at entry ${index}: hash ${hash.toString(16)}, ${topics} topics, ${messages} messages, ${bytes} bytes, ${producers} producers`,
    verdict,
  ];
}
