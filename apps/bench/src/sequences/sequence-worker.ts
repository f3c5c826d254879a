// The part of the `sequences` benchmark that runs in each worker process.
import { subscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { connect } from '@rrmq/client';
import { sum } from '../figures.ts';
import { WAIT_MS_MAX } from '../waiting.ts';

export const PARENTS = 'sequences';
export const CHILDREN = 'sequences.children';

/** A job that awaits `length` things, one after another. `publishAndWait` runs the same children without durable steps. */
export interface Sequence {
  readonly kind: 'children' | 'sleeps' | 'publishAndWait';
  readonly length: number;
}

interface WorkerSettings {
  readonly urls: readonly string[];
  readonly sleepMs: number;
  readonly idleMs: number | undefined;
}

const RESULT_CHARS = 1000;
const resultOf = (index: number): string => String(index).padEnd(RESULT_CHARS, 'x');

const sockets: Socket[] = [];

/** Consumes parents and children until the process is killed. A parent returns the number of correct results. */
export async function startSequenceWorker({
  urls,
  sleepMs,
  idleMs,
}: WorkerSettings): Promise<void> {
  subscribe('net.client.socket', (event) => sockets.push((event as { socket: Socket }).socket));
  const client = connect(urls);
  await client.topics.get(PARENTS);
  const children = client.topic<number, string>(CHILDREN);
  children.consume(({ body }) => resultOf(body));
  client.topic<Sequence, number>(PARENTS).consume(
    async (job) => {
      const { kind, length } = job.body;
      const isCorrect = async (index: number): Promise<boolean> => {
        if (kind === 'sleeps') return job.sleep(`sleep-${index}`, sleepMs).then(() => true);
        const result = await (kind === 'children'
          ? job.call(`child-${index}`, children, index)
          : children.publishAndWait(index, { timeoutMs: WAIT_MS_MAX }));
        return result === resultOf(index);
      };
      let correct = 0;
      for (let index = 0; index < length; index++) correct += Number(await isCorrect(index));
      return correct;
    },
    { ...(idleMs !== undefined && { idleMs }) },
  );
}

/** Returns the number of bytes that the SDK has sent and received in this process, including HTTP headers. */
export const countSequenceBytes = async (): Promise<number> =>
  sum(sockets.map(({ bytesRead, bytesWritten }) => bytesRead + bytesWritten));
