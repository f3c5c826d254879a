// The part of the `scale` benchmark that runs in a worker process and fills a cluster with waiting durable jobs.
import { connect } from '@rrmq/client';
import { times } from '../figures.ts';
import { messagesOf } from '../load/messages.ts';
import { poll } from '../waiting.ts';

export const APPROVALS = 'approvals';

const BATCH_JOBS = 1000;
const CONCURRENCY = 400;
/** The backlog that keeps the worker busy. */
const BACKLOG_JOBS = 4 * BATCH_JOBS;

/**
 * Publishes durable jobs, and resolves when all of them are suspended in a wait for a signal. The caller must kill this
 * process, because a stopping consumer wakes the jobs that it has just suspended.
 */
export async function suspendJobs(job: { urls: readonly string[]; count: number }): Promise<void> {
  const client = connect(job.urls);
  const topic = client.topic(APPROVALS);
  const messages = messagesOf('orders');
  topic.consume((each) => each.waitForSignal('approved'), {
    concurrency: CONCURRENCY,
    prefetch: CONCURRENCY,
    idleMs: 0,
  });
  const untilWaiting = (count: number) =>
    poll(
      `${count} waiting jobs`,
      async () => ((await client.topics.get(APPROVALS)).stats.waitingMessages ?? 0) >= count,
      { everyMs: 100 },
    );
  for (let published = 0; published < job.count; published += BATCH_JOBS) {
    const length = Math.min(BATCH_JOBS, job.count - published);
    await topic.publishMany(times(length, () => ({ body: messages.next() })));
    await untilWaiting(published - BACKLOG_JOBS);
  }
  await untilWaiting(job.count);
}
