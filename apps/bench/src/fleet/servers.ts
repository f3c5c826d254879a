// Gives RRMQ and BullMQ one interface for the producer of the fleet benchmark.
import { Cluster } from '../cluster/cluster.ts';
import { urlOf } from '../cluster/server-process.ts';
import { startRedis } from '../compare/redis.ts';
import { times } from '../figures.ts';
import { loadConnect } from '../load/queue-client.ts';
import { type Run, versionOf } from '../run.ts';
import type { FleetJob } from './fleet-worker.ts';

export interface FleetQueue {
  /** The servers' URLs, with the leader first. */
  readonly urls: readonly string[];
  /** Publishes `count` copies of a job in one batch. */
  readonly publish: (count: number, job: FleetJob) => Promise<unknown>;
  readonly pause: () => Promise<unknown>;
}

/** Creates a queue, in which at most `limit` jobs may run at once. */
export type CreateQueue = (run: Run, name: string, limit?: number) => Promise<FleetQueue>;

export async function startRrmq(parent: Run, nodes: number, from?: string): Promise<CreateQueue> {
  const cluster = await Cluster.start(parent, { nodes, from });
  parent.print(`RRMQ${from === undefined ? '' : ` from ${from}`} runs as a ${nodes}-node cluster.`);
  return async (run, name, limit) => {
    const urls = (await cluster.members()).map(({ url }) => url);
    const client = (await loadConnect(from))(urls);
    run.defer(() => client.close());
    await client.topics.create(name, limit === undefined ? {} : { concurrency: limit });
    // The leases of killed workers would otherwise expire during a later measurement.
    run.defer(() => client.topics.delete(name));
    const topic = client.topic<FleetJob>(name);
    return {
      urls,
      publish: (count, body) => {
        const options = body.label === 'urgent' ? { priority: 9 } : {};
        return topic.publishMany(times(count, () => ({ body, ...options })));
      },
      pause: () => client.topics.pause(name),
    };
  };
}

export async function startBullmq(parent: Run): Promise<CreateQueue> {
  const redis = await startRedis(parent);
  const { connectRedis, Queue } = await import('../compare/bullmq.ts');
  parent.print(
    `BullMQ ${versionOf('bullmq')} uses one Redis ${redis.version} server that syncs every write.`,
  );
  return async (run, name, limit) => {
    const [server] = await redis.members(name);
    const connection = connectRedis(server.port);
    const queue = new Queue<FleetJob>(name, { connection });
    run.defer(() => queue.close().then(() => connection.quit()));
    if (limit !== undefined) await queue.setGlobalConcurrency(limit);
    return {
      urls: [urlOf(server.port)],
      publish: (count, data) => {
        // In BullMQ, a job with a priority would wait for all jobs that have none.
        const opts = { removeOnComplete: true, lifo: data.label === 'urgent' };
        return queue.addBulk(times(count, () => ({ name, data, opts })));
      },
      pause: () => queue.pause(),
    };
  };
}
