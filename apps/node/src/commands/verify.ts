import type { StoreReport } from '@rrmq/queue';
import { DirectoryLocked } from '@rrmq/raft';
import { type DamagedLog, isDirectoryLocked } from '@rrmq/raft/internal';
import { ExitCode } from '../process/node-failure.ts';
import {
  type LogReport,
  type Verdict,
  checkDirectory,
  requireDataDirectory,
} from '../storage/directory-check.ts';
import { explainFailure, quoteCommand, suggestSalvage } from '../storage/explain-failure.ts';
import { exitWith } from './run-node.ts';

/**
 * Hint for a directory that is in use. The lock file must be deleted from the copy, or the copy would appear to be in
 * use too.
 */
const WHEN_LOCKED =
  'Stop that process, or copy the directory, delete the lock-* files from the copy, and verify the copy.';

/** Verifies a stopped node's data directory, prints a report and resolves to the exit code. */
export async function verifyCommand(directory: string): Promise<ExitCode> {
  try {
    requireDataDirectory(directory);
    // Taking the lock would write to the directory, which may be full or read-only.
    await requireUnlocked(directory);
    const { log, store, remains } = await checkDirectory(directory);
    await requireUnlocked(directory);
    const lines = [
      directory,
      ...(log.report === undefined ? [] : logLines(log.report)),
      log.problem === undefined ? 'log         OK' : `log         CORRUPT: ${log.problem}`,
      ...storeLines(store),
      ...(remains === undefined ? [] : [`next step   ${describeNextStep(directory, remains)}`]),
    ];
    process.stdout.write(`${lines.join('\n')}\n`);
    return remains === undefined ? ExitCode.done : ExitCode.corruptLog;
  } catch (error) {
    return exitWith(explainFailure(error, { directory, whenLocked: WHEN_LOCKED }));
  }
}

async function requireUnlocked(directory: string): Promise<void> {
  if (await isDirectoryLocked(directory)) throw new DirectoryLocked(directory);
}

function describeNextStep(directory: string, log: DamagedLog): string {
  if (log.unsupported !== undefined) return 'Use the release that wrote this directory.';
  if (log.configuration?.members.length !== 1) return suggestSalvage(directory);
  return `Rescue the readable data with ${quoteCommand('salvage', directory)}. Restore a backup only if that fails.`;
}

function logLines(report: LogReport): string[] {
  const { segments, frames, entries, last, termRuns, compacted, mark } = report;
  const spares = [
    ...(report.spare ? ['spare segment'] : []),
    ...(report.ballast ? ['ballast'] : []),
  ];
  return [
    `segments    ${segments.length} (first: ${report.firstSegment ?? 'unknown'})`,
    `frames      ${frames}`,
    `entries     ${entries} written, last index ${last ?? 'unknown'}, compacted through index ${compacted ?? 0}`,
    `last term   ${termRuns.at(-1)?.term ?? 'none'}`,
    `snapshot    ${mark === undefined ? 'none yet' : `entry ${mark.index}, term ${mark.term}, store generation ${mark.generation}`}`,
    `reserved    ${spares.length === 0 ? 'none' : spares.join(', ')}`,
    `shutdown    ${report.clean ? 'clean' : 'unclean'}`,
    ...(report.tornBytes > 0
      ? [
          `torn write  ${report.tornBytes} bytes of an incomplete or damaged last write will be discarded on the next start`,
        ]
      : []),
  ];
}

function storeLines({ report, problem }: Verdict<StoreReport>): string[] {
  const verdict = problem === undefined ? 'store       OK' : `store       CORRUPT: ${problem}`;
  if (report === undefined)
    return [problem === undefined ? 'store       not created yet' : verdict];
  const { index, hash, topics, messages, bytes, producers } = report;
  return [
    `state       at entry ${index}: hash ${hash.toString(16)}, ${topics} topics, ${messages} messages, ${bytes} bytes, ${producers} producers`,
    verdict,
  ];
}
