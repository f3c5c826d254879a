// Fills and uses the table in which a cluster remembers its producers.
import { createHash } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import {
  BACKUP_FORMAT,
  encodeBackupChunkHead,
  encodeBackupStart,
  encodeBackupTrailer,
  formatProducerHeaders,
} from '@rrmq/contract';
import type { Cluster } from '../cluster/cluster.ts';
import { times } from '../figures.ts';
import { poll } from '../waiting.ts';
import { Connection, encodeRequest, isSuccess, NO_RESPONSE } from './connection.ts';

const TOPIC = 'topic-of-ended-producers';
const CALLERS = 32;
/** The number of requests that each producer in the backup has sent. */
const LAST_SEQUENCE = 64;

/** Returns an ID of the greatest length that the API accepts. The IDs sort in a random order. */
const formatId = (number: number): string =>
  createHash('sha256').update(String(number)).digest('hex');

/** Writes a backup that has `count` producers and no jobs. */
export async function writeProducerBackup(job: { file: string; count: number }): Promise<void> {
  // The other benchmarks must not pay for loading the queue.
  const { backUpEndedProducers } = await import('@rrmq/queue/testing');
  const chunks = [...(await backUpEndedProducers(TOPIC, times(job.count, formatId)))];
  const createdAt = new Date().toISOString();
  const parts = [
    encodeBackupStart({
      format: BACKUP_FORMAT,
      clusterId: 'bench',
      index: 0,
      at: 0,
      createdAt,
      version: 'bench',
    }),
    ...chunks.flatMap((chunk) => [encodeBackupChunkHead(chunk), chunk]),
  ];
  const hash = createHash('sha256');
  for (const part of parts) hash.update(part);
  const bytes = chunks.reduce((total, { length }) => total + length, 0);
  const trailer = encodeBackupTrailer({ chunks: chunks.length, bytes, sha256: hash.digest('hex') });
  await writeFile(job.file, [...parts, trailer]);
}

/**
 * Publishes once from each of a tenth as many producers as the backup has. Half of them continue
 * where the backup ends. The others are new, and each evicts a producer from a full table.
 */
export async function publishAsProducers(cluster: Cluster, count: number): Promise<void> {
  const requests = times(Math.ceil(count / 10), (at) => {
    const isNew = at % 2 === 0;
    const producerId = formatId(isNew ? count + at : count - at);
    const headers = formatProducerHeaders({
      producerId,
      epoch: 0,
      sequence: isNew ? 1 : LAST_SEQUENCE + 1,
    });
    return encodeRequest(`POST /v1/topics/${TOPIC}/messages`, '{"body":1}', headers);
  }).values();
  await Promise.all(times(CALLERS, () => sendAll(cluster, requests)));
}

/** Repeats a request if the leader changes, which can happen on a busy machine. */
async function sendAll(cluster: Cluster, requests: Iterable<Buffer>): Promise<void> {
  let connection: Connection | undefined;
  async function send(request: Buffer): Promise<boolean> {
    if (connection?.isOpen !== true)
      connection = await Connection.open((await cluster.leader()).port);
    const status = await connection.send(request);
    if (isSuccess(status)) return true;
    connection.close();
    const { body, leaderPort } = connection.response;
    if (status === NO_RESPONSE || status >= 500 || leaderPort !== undefined) return false;
    throw new Error(`A publish failed with status ${status}: ${body}`);
  }
  for (const request of requests) await poll('a publish to succeed', () => send(request));
  connection?.close();
}
