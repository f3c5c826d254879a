import { mkdtemp } from 'node:fs/promises';
import { join } from 'node:path';
import { VERSION_MAX } from '@rrmq/contract/features';
import { logIndex, logTime } from '@rrmq/raft';
import { encodeCommand } from '../commands/command.ts';
import { QueueMachine, type QueueMachineOptions } from '../queue-machine.ts';
import { readRecord } from '../state/persistence/records.ts';
import { NodeStoreHost } from '../store/node-store-host.ts';
import { STREAM_START, decodeChunk, readRecords } from '../store/snapshot-format.ts';
import { VersionUnsupported } from '../store/store-map.ts';

/** The shares of a memory budget that a restore uses. */
interface TrialMemory {
  readonly store: ConstructorParameters<typeof NodeStoreHost>[1];
  readonly queue: Pick<QueueMachineOptions, 'keyCacheBytes'>;
  /** Without a size, every chunk is flushed. */
  readonly flush: { readonly flushBytes?: number };
}

/**
 * Restores a backup into a new subdirectory with the commands that a cluster uses, and returns why
 * it was rejected. Throws `VersionUnsupported` if only a newer release can judge the backup.
 */
export async function findRestoreProblem(
  chunks: AsyncIterable<Uint8Array>,
  directory: string,
  { store, queue, flush }: TrialMemory,
): Promise<string | undefined> {
  const host = new NodeStoreHost(await mkdtemp(join(directory, 'store-')), store);
  const machine = new QueueMachine({ ...queue, host });
  const apply = (command: Parameters<typeof encodeCommand>[0]): boolean =>
    machine.apply(encodeCommand(command), logTime(0), logIndex(machine.appliedIndex + 1)).ok;
  await machine.open(1);
  try {
    apply({ kind: 'raise-version', version: VERSION_MAX });
    apply({ kind: 'restore-begin', backupId: 'trial', text: '' });
    let number = 0;
    for await (const chunk of chunks) {
      if (number === 0) requireSupported(chunk);
      if (!apply({ kind: 'restore-chunk', number, chunk }))
        return `chunk ${number} has a damaged record, or contradicts the earlier records`;
      if (machine.dirtyBytes >= (flush.flushBytes ?? 0)) await machine.flush();
      number += 1;
    }
    return apply({ kind: 'restore-end' }) ? undefined : 'some of its records are missing';
  } finally {
    await machine.close();
  }
}

/** Decodes the first record, which has the version. The restore reports any other problem in it. */
function requireSupported(firstChunk: Uint8Array): void {
  const chunk = decodeChunk(Buffer.from(firstChunk));
  const meta = chunk && readRecords(STREAM_START, chunk.payload)?.entries[0];
  try {
    if (meta !== undefined) readRecord(meta);
  } catch (error) {
    if (error instanceof VersionUnsupported) throw error;
  }
}
