import { pipeline } from 'node:stream/promises';
import { BACKUP_MEDIA_TYPE } from '@rrmq/contract';
import type { MachineSnapshot } from '@rrmq/raft';
import { withPeriod } from '../../replies/error-text.ts';
import { ErrorReply } from '../../replies/reply.ts';
import type { Call } from '../../request/call.ts';
import type { Handlers } from '../../request/handler-types.ts';
import { endWhenIdle } from '../../wire/slow-clients/send-queues.ts';
import { encodeSnapshot, explainDamage } from './backup-stream.ts';

/**
 * Maximum number of concurrent backups per node. Each backup keeps a snapshot of the store open, and there is rarely a
 * need for more than one backup at a time.
 */
export const BACKUPS_MAX = 4;

const TOO_MANY = new ErrorReply(
  'overloaded',
  `This node is already streaming ${BACKUPS_MAX} backups. Wait for one to finish, or use another node.`,
);

/** Creates the backup handler for one node. */
export function backupSaver(): Handlers['saveBackup'] {
  let active = 0;
  return async (call) => {
    if (active >= BACKUPS_MAX) return TOO_MANY;
    active++;
    try {
      const view = await call.node.admin.openBackup();
      const denied = call.recheckAccess();
      if (denied !== undefined) view.close();
      return denied ?? (await streamBackup(call, view));
    } catch (error) {
      if (!isBackupRefused(error)) throw error;
      return new ErrorReply(
        'backup-unavailable',
        `Cannot start a backup: ${withPeriod(error.message)} Retry shortly, or use another node.`,
      );
    } finally {
      active--;
    }
  };
}

/** Streams a backup. Closes the connection if reading the state fails, or if the client stalls or disconnects. */
async function streamBackup(
  { node, response }: Call,
  view: MachineSnapshot,
): Promise<ErrorReply | undefined> {
  const { index } = view;
  try {
    const content = await encodeSnapshot(node, view);
    endWhenIdle(response, node.limits.streamIdleMs);
    response.writeHead(200, {
      'Content-Type': BACKUP_MEDIA_TYPE,
      'Content-Disposition': `attachment; filename="rrmq-${index}.backup"`,
      'Cache-Control': 'no-store',
      // Only a few bytes flow while the node checks its store, and nginx would hold them back.
      'X-Accel-Buffering': 'no',
    });
    await pipeline(content, response);
  } catch (error) {
    const damage = explainDamage(node, error);
    if (damage !== undefined && !response.headersSent)
      return new ErrorReply('backup-unavailable', damage);
    // The client detects the failure from the missing trailer.
    response.destroy();
    node.log.warn({ err: error, index }, 'backup download was interrupted');
  } finally {
    view.close();
  }
  return undefined;
}

/** Returns whether the error is the Raft library's `BackupRefused`, which is transient. */
function isBackupRefused(error: unknown): error is Error {
  return error instanceof Error && error.name === 'BackupRefused';
}
