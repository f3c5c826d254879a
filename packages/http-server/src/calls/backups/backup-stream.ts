// Turns a snapshot into the bytes of a backup, for a client or for the node's own schedule.
import { createHash } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { BACKUP_FORMAT, type BackupHeader } from '@rrmq/contract';
import { encodeBackupStart, encodeBackupTrailer, encodeChunkHead } from '@rrmq/contract/internal';
import { SnapshotDamaged } from '@rrmq/queue/internal';
import type { MachineSnapshot } from '@rrmq/raft';
import type { ServingNode } from '../../node/serving-node.ts';
import { describeDamage } from '../../observations/data-reports.ts';
import { withPeriod } from '../../replies/error-text.ts';

/**
 * Maximum pause between chunks. If a chunk took longer than this to read, most of that time was spent waiting rather
 * than working.
 */
const PAUSE_MS_MAX = 50;

/** See `HttpServer.createBackup`. */
export async function* createBackup(
  node: ServingNode,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  let view: MachineSnapshot | undefined;
  const close = (): void => {
    view?.close();
    view = undefined;
  };
  signal.addEventListener('abort', close);
  try {
    signal.throwIfAborted();
    view = await node.admin.openBackup();
    signal.throwIfAborted();
    for await (const bytes of await encodeSnapshot(node, view)) {
      yield bytes;
      signal.throwIfAborted();
    }
  } catch (error) {
    signal.throwIfAborted();
    const reason = `Cannot read the node's data: ${withPeriod((error as Error).message)}`;
    throw new Error(explainDamage(node, error) ?? reason, { cause: error });
  } finally {
    signal.removeEventListener('abort', close);
    close();
  }
}

/** Resolves after the first chunk. The check of a small store ends before that, in time for an error response. */
export async function encodeSnapshot(
  { info: { clusterId, version } }: ServingNode,
  view: MachineSnapshot,
): Promise<AsyncIterable<Uint8Array>> {
  const { index, at } = view;
  const createdAt = new Date().toISOString();
  const header: BackupHeader = { format: BACKUP_FORMAT, clusterId, index, at, createdAt, version };
  const chunks = paced(view.chunks());
  return encodeBackup(header, prepend(await chunks.next(), chunks));
}

/** Describes the damage that has caused `error`, if any, without quoting stored data. */
export function explainDamage({ group, info }: ServingNode, error: unknown): string | undefined {
  if (!(error instanceof SnapshotDamaged)) return undefined;
  const damage = describeDamage(group.status().id, info.data?.());
  return damage && `${damage.summary} ${damage.advice}`;
}

async function* prepend(
  first: IteratorResult<Buffer, void>,
  rest: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer, void, undefined> {
  if (first.done !== true) yield first.value;
  yield* rest;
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
    const head = encodeChunkHead(chunk, crc32(chunk));
    hash.update(head).update(chunk);
    chunks++;
    bytes += chunk.length;
    yield head;
    yield chunk;
  }
  yield encodeBackupTrailer({ chunks, bytes, sha256: hash.digest('hex') });
}
