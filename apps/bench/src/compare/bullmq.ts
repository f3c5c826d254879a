import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import type * as BullMq from 'bullmq';
import type * as IoRedis from 'ioredis';
import { times } from '../figures.ts';
import { fromJobData, type JobData, messagesOf, toJobData } from '../load/messages.ts';
import {
  bulkOf,
  type ClientTarget,
  PROGRESS,
  type QueueClient,
  resultOf,
} from '../load/queue-client.ts';
import { untilAborted } from '../waiting.ts';

// BullMQ cannot be bundled, because it loads optional drivers and a native MessagePack module at runtime.
const load = createRequire(import.meta.url);
const bullmq = load('bullmq') as typeof BullMq;
export const { FlowProducer, Queue, QueueEvents, Worker } = bullmq;
const { Redis } = load('ioredis') as typeof IoRedis;

/** Default number of jobs that a worker runs at once. BullMQ's guide suggests 100 to 300 for jobs that barely use the CPU. */
const CONCURRENCY = 300;

export const connectRedis = (port: number): IoRedis.Redis =>
  new Redis(port, '127.0.0.1', { maxRetriesPerRequest: null });

/** Opens a BullMQ queue that removes completed jobs, as RRMQ removes acked messages, unless the target keeps results. */
export async function openBullmq(target: ClientTarget): Promise<QueueClient> {
  const { ports, topic, concurrency = CONCURRENCY, jobName = topic } = target;
  const messages = messagesOf(target.messages);
  const connection = connectRedis(ports[0] ?? 0);
  const defaultJobOptions = { removeOnComplete: target.retained ?? !target.keepsResults };
  const queue = new Queue<JobData>(topic, { connection, defaultJobOptions });
  // Each waiting caller adds a listener.
  queue.setMaxListeners(0);
  await queue.waitUntilReady();
  const nextJob = () => ({ name: jobName, data: toJobData(messages.next()) });
  const add = () =>
    queue.add(jobName, toJobData(messages.next()), target.dedup ? { jobId: randomUUID() } : {});
  let events: BullMq.QueueEvents | undefined;
  return {
    bulk: bulkOf(messages, (count) => queue.addBulk(times(count, nextJob))),
    publish: add,
    publishAndWait: async (): Promise<unknown> => {
      // The default position, `$`, could miss a job that finishes before the first read of the event stream.
      events ??= new QueueEvents(topic, { connection, lastEventId: `${Date.now() - 1}-0` });
      return (await add()).waitUntilFinished(events);
    },
    consume: async (handled, signal) => {
      const handle = async (job: BullMq.Job<JobData>) => {
        fromJobData(job.data);
        if (target.reportsProgress) await job.updateProgress(PROGRESS);
        handled(1);
        return target.keepsResults ? resultOf(job.id) : undefined;
      };
      const worker = new Worker(topic, handle, { connection, concurrency });
      // `once` rejects if the worker emits an error.
      await Promise.race([untilAborted(signal), once(worker, 'closed')]);
      await worker.close();
    },
    close: () => Promise.all([events?.close(), queue.close()]).then(() => connection.quit()),
  };
}
