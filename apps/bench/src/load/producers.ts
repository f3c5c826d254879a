// Fills and uses the table in which a cluster remembers its producers.
import { createHash } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { connect } from '@rrmq/client';
import { Cluster } from '../cluster/cluster.ts';
import { times } from '../figures.ts';
import type { Run } from '../run.ts';
import { poll } from '../waiting.ts';
import { Connection, encodeRequest, isSuccess, NO_RESPONSE } from './connection.ts';
import { copyProducer } from './copied-producers.ts';

const TOPIC = 'topic-of-ended-producers';
const CALLERS = 32;
/** The number of requests that each producer in the backup has sent. */
const LAST_SEQUENCE = 64;

/** Returns an ID of the greatest length that the API accepts. The IDs sort in a random order. */
const formatId = (number: number): string =>
  createHash('sha256').update(String(number)).digest('hex');

const encodePublish = (producer: number, sequence: number): Buffer =>
  encodeRequest(`POST /v1/topics/${TOPIC}/messages`, '{"body":1}', {
    'Producer-Id': formatId(producer),
    'Producer-Epoch': '0',
    'Producer-Sequence': String(sequence),
  });

/** Writes a backup that has `count` copies of a real producer. */
export async function writeProducerBackup(run: Run, file: string, count: number): Promise<void> {
  const cluster = await Cluster.start(run, { nodes: 1 }, [TOPIC]);
  await sendAll(
    cluster,
    times(LAST_SEQUENCE, (at) => encodePublish(0, at + 1)),
  );
  await using client = connect(cluster.urls);
  const backup = await buffer(client.backup.save());
  await cluster.kill();
  await writeFile(file, copyProducer(backup, times(count, formatId)));
}

/**
 * Publishes once from each of a tenth as many producers as the backup has. Half of them continue
 * where the backup ends. The others are new, and each evicts a producer from a full table.
 */
export async function publishAsProducers(cluster: Cluster, count: number): Promise<void> {
  const requests = times(Math.ceil(count / 10), (at) => {
    const isNew = at % 2 === 0;
    return isNew ? encodePublish(count + at, 1) : encodePublish(count - at, LAST_SEQUENCE + 1);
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
