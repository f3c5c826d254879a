import { formatReport } from '@rrmq/backups';
import { BackupDecoder } from '@rrmq/contract';
import { findRestoreProblem } from '@rrmq/queue/internal';
import { applyHeapSettings } from '../process/heap-settings.ts';
import { ExitCode } from '../process/node-failure.ts';
import { divideMemory, MEMORY_BYTES } from '../settings/memory-budget.ts';
import { claimScratchDirectory } from './scratch-directory.ts';

/** A server on the same machine may already use most of the memory, however large the machine is. */
const BUDGET_BYTES = MEMORY_BYTES.min;

/**
 * Restores the backup on standard input into a scratch directory, for `rrmq backup verify`. Reports
 * the reason for any failure. Exit code 5 means that a cluster would reject the backup.
 */
export async function trialRestoreCommand(directory: string): Promise<ExitCode> {
  applyHeapSettings(BUDGET_BYTES, []);
  try {
    claimScratchDirectory(directory);
    const memory = divideMemory(BUDGET_BYTES);
    const problem = await findRestoreProblem(readChunks(process.stdin), directory, memory);
    if (problem === undefined) return ExitCode.done;
    process.stdout.write(formatReport({ kind: 'failed', reason: problem }));
    return ExitCode.corruptLog;
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    process.stdout.write(formatReport({ kind: 'failed', reason }));
    return ExitCode.failure;
  }
}

async function* readChunks(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const decoder = new BackupDecoder();
  for await (const bytes of input)
    for (const part of decoder.push(bytes)) if (part.kind === 'chunk') yield part.bytes;
  decoder.end();
}
