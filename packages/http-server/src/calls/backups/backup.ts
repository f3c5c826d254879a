import { createHash } from 'node:crypto';
import { pipeline } from 'node:stream/promises';
import { setTimeout as pause } from 'node:timers/promises';
import {
  BACKUP_FORMAT,
  BACKUP_MEDIA_TYPE,
  type BackupHeader,
  encodeBackupChunkHead,
  encodeBackupStart,
  encodeBackupTrailer,
} from '@rrmq/contract';
import { SnapshotDamaged } from '@rrmq/queue/internal';
import type { MachineSnapshot } from '@rrmq/raft';
import { describeDamage } from '../../observations/data-reports.ts';
import type { Call } from '../../request/call.ts';
import { withPeriod } from '../../replies/error-text.ts';
import { ErrorReply } from '../../replies/reply.ts';
import { endWhenIdle } from '../../wire/slow-clients/send-queues.ts';
import type { Handlers } from '../../request/handler-types.ts';

/**
 * Maximum number of concurrent backups per node. Each backup keeps a snapshot of the store open, and there is rarely a
 * need for more than one backup at a time.
 */
export const BACKUPS_MAX = 4;

/**
 * Maximum pause between chunks. If a chunk took longer than this to read, most of that time was spent waiting rather
 * than working.
 */
const PAUSE_MS_MAX = 50;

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
  const { index, at } = view;
  const { clusterId, version } = node.info;
  const createdAt = new Date().toISOString();
  const header: BackupHeader = { format: BACKUP_FORMAT, clusterId, index, at, createdAt, version };
  try {
    // The check of a small store ends before the first chunk, in time for an error response.
    const chunks = paced(view.chunks());
    const first = await chunks.next();
    endWhenIdle(response, node.limits.streamIdleMs);
    response.writeHead(200, {
      'Content-Type': BACKUP_MEDIA_TYPE,
      'Content-Disposition': `attachment; filename="rrmq-${index}.backup"`,
      'Cache-Control': 'no-store',
    });
    await pipeline(encodeBackup(header, prepend(first, chunks)), response);
  } catch (error) {
    const damage = describeDamage(node.group.status().id, node.info.data?.());
    if (error instanceof SnapshotDamaged && damage !== undefined && !response.headersSent)
      return new ErrorReply('backup-unavailable', `${damage.summary} ${damage.advice}`);
    // The client detects the failure from the missing trailer.
    response.destroy();
    node.log.warn({ err: error, index }, 'backup download was interrupted');
  } finally {
    view.close();
  }
  return undefined;
}

async function* prepend(
  first: IteratorResult<Buffer, void>,
  rest: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer, void, undefined> {
  if (first.done !== true) yield first.value;
  yield* rest;
}

/** Returns whether the error is the Raft library's `BackupRefused`, which is transient. */
function isBackupRefused(error: unknown): error is Error {
  return error instanceof Error && error.name === 'BackupRefused';
}

/**
 * Yields the chunks, pausing after each chunk for as long as that chunk took to read. This leaves time for other
 * requests.
 */
async function* paced(content: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, undefined> {
  let startedMs = performance.now();
  for await (const chunk of content) {
    const tookMs = performance.now() - startedMs;
    yield chunk;
    await pause(Math.min(tookMs, PAUSE_MS_MAX));
    startedMs = performance.now();
  }
}

/** Encodes a backup incrementally as its chunks are read. */
async function* encodeBackup(
  header: BackupHeader,
  content: AsyncIterable<Buffer>,
): AsyncGenerator<Uint8Array, void, undefined> {
  const hash = createHash('sha256');
  const start = encodeBackupStart(header);
  hash.update(start);
  yield start;
  let chunks = 0;
  let bytes = 0;
  for await (const chunk of content) {
    const head = encodeBackupChunkHead(chunk);
    hash.update(head).update(chunk);
    chunks++;
    bytes += chunk.length;
    yield head;
    yield chunk;
  }
  yield encodeBackupTrailer({ chunks, bytes, sha256: hash.digest('hex') });
}
