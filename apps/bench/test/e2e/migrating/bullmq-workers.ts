import { setTimeout as sleep } from 'node:timers/promises';
import { Reject, RetryLater } from '@rrmq/client';
import {
  bullmq,
  type BullSide,
  type Data,
  HOUR_MS,
  type Scenarios,
  type Side,
  waitUntil,
} from './sides.ts';
import { addDuringRun, observe } from './stories.ts';

/** A lease that a busy machine can still renew in time. */
const LEASE_MS = 4000;

/** Holds four jobs, and returns how many are running before and after `resize`. */
async function countRunning(side: Side, resize: () => void): Promise<number[]> {
  side.hold();
  for (const label of ['a', 'b', 'c', 'd']) await side.add(label);
  await side.started(2);
  await observe();
  const before = side.peak;
  resize();
  // BullMQ applies a new concurrency when the next job ends.
  side.release();
  side.hold();
  await side.add('e');
  await side.add('f');
  await side.started(5);
  await observe();
  return [before, side.peak];
}

/** Stops a worker during a job, and returns what had run and how many jobs were left when it had stopped. */
async function stopDuringJob(side: Side, stop: () => Promise<unknown>): Promise<unknown[]> {
  side.hold();
  await side.add('running');
  await side.started(1);
  const stopping = stop();
  await side.add('waiting');
  await observe();
  side.release();
  await stopping;
  await observe();
  return [await side.finish(1), await side.pending()];
}

/** Holds a job for longer than its lease while the worker has a free slot. */
async function outlastLease(side: Side): Promise<string[]> {
  side.hold();
  await side.add('long');
  await side.started(1);
  await sleep(1.5 * LEASE_MS);
  side.release();
  return side.finish();
}

/** Returns the jobs that start at once, out of five. */
async function firstBurst(side: Side): Promise<string[]> {
  for (const label of ['a', 'b', 'c', 'd', 'e']) await side.add(label);
  await side.started(3);
  await observe();
  return side.ran;
}

export const WORKERS: Scenarios<BullSide> = {
  'Process jobs by name': {
    expected: ['welcome ada', 'reset bob'],
    async peer(side) {
      await side.queue.add('welcome', { label: 'ada' });
      await side.queue.add('reset', { label: 'bob' });
      const handle = ({ name, data }: { name: string; data: Data }) =>
        side.run({ label: `${name} ${data.label}` });
      const worker = new bullmq.Worker(side.name, handle, { connection: side.connection });
      side.defer(() => worker.close());
      return side.finish();
    },
    async rrmq(side) {
      await side.topic.publish({ label: 'ada' }, { name: 'welcome' });
      await side.topic.publish({ label: 'bob' }, { name: 'reset' });
      const consumer = side.topic.consume({
        welcome: ({ body }) => side.run({ label: `welcome ${body.label}` }),
        reset: ({ body }) => side.run({ label: `reset ${body.label}` }),
      });
      side.defer(() => consumer.stop());
      return side.finish();
    },
  },
  "Set a worker's concurrency": {
    expected: [2, 3],
    peer(side) {
      const worker = side.work({ concurrency: 2 });
      return countRunning(side, () => (worker.concurrency = 3));
    },
    rrmq(side) {
      const consumer = side.work({ concurrency: 2 });
      return countRunning(side, () => consumer.setConcurrency(3));
    },
  },
  'Limit the concurrency of all workers': {
    expected: { ran: ['first', 'second', 'third'], peak: 1 },
    async peer(side) {
      await side.queue.setGlobalConcurrency(1);
      return addDuringRun(side, {});
    },
    async rrmq(side) {
      await side.configure({ concurrency: 1 });
      return addDuringRun(side, {});
    },
  },
  'Limit the rate': {
    expected: ['a', 'b', 'c'],
    peer(side) {
      side.work({ limiter: { max: 3, duration: HOUR_MS } });
      return firstBurst(side);
    },
    async rrmq(side) {
      await side.configure({ rate: { limit: 3, periodMs: HOUR_MS, burst: 3 } });
      side.work();
      return firstBurst(side);
    },
  },
  'Pause a worker': {
    expected: [
      [['running'], 1],
      ['running', 'waiting'],
    ],
    async peer(side) {
      const worker = side.work();
      const paused = await stopDuringJob(side, () => worker.pause());
      await worker.resume();
      return [paused, await side.finish()];
    },
    async rrmq(side) {
      const consumer = side.work();
      const paused = await stopDuringJob(side, () => consumer.pause());
      consumer.resume();
      return [paused, await side.finish()];
    },
  },
  'Stop a worker': {
    expected: [['running'], 1],
    peer(side) {
      const worker = side.work();
      return stopDuringJob(side, () => worker.close());
    },
    rrmq(side) {
      const consumer = side.work();
      return stopDuringJob(side, () => consumer.stop());
    },
  },
  'Run a long job': {
    expected: ['long'],
    peer(side) {
      side.work({ concurrency: 2, lockDuration: LEASE_MS, stalledInterval: 500 });
      return outlastLease(side);
    },
    rrmq(side) {
      side.work({ concurrency: 2, leaseMs: LEASE_MS });
      return outlastLease(side);
    },
  },
  'Save data for the next attempt': {
    expected: ['bad', 'fixed'],
    async peer(side) {
      await side.add('bad', { attempts: 2 });
      side.work({}, async (job) => {
        const { data } = job;
        await job.updateData({ label: 'fixed' });
        return side.run(data);
      });
      return side.finish();
    },
    async rrmq(side) {
      await side.add('bad', { maxFailures: 2 });
      side.work({}, async (job) => {
        await job.update({ body: { label: 'fixed' } });
        return side.run(job.body);
      });
      return side.finish();
    },
  },
  'Run code before each job': {
    expected: ['before a', 'a', 'before b', 'b'],
    async peer(side) {
      side.work().on('active', ({ data }) => side.ran.push(`before ${data.label}`));
      await side.add('a');
      await side.finish();
      await side.add('b');
      return side.finish();
    },
    async rrmq(side) {
      side.work({
        middleware: [
          ({ body }, next) => {
            side.ran.push(`before ${(body as Data).label}`);
            return next();
          },
        ],
      });
      await side.add('a');
      await side.add('b');
      return side.finish();
    },
  },
  'React to a completed job': {
    expected: [['good', 'GOOD']],
    async peer(side) {
      const seen: unknown[] = [];
      side.work().on('completed', ({ data }, result) => seen.push([data.label, result]));
      await side.add('bad');
      await side.add('good');
      await waitUntil('the event', () => seen.length > 0);
      return seen;
    },
    async rrmq(side) {
      const seen: unknown[] = [];
      side.work({ onCompleted: ({ body }, result) => void seen.push([body.label, result]) });
      await side.add('bad');
      await side.add('good');
      await waitUntil('the hook', () => seen.length > 0);
      return seen;
    },
  },
  'React to a failed attempt': {
    expected: ['bad failed', 'bad failed', 'busy', 'busy', 'invalid'],
    async peer(side) {
      const seen: string[] = [];
      const worker = side.work({ settings: { backoffStrategy: () => 10 } }, async ({ data }) => {
        if (data.label === 'invalid') throw new bullmq.UnrecoverableError('invalid');
        if (data.label === 'busy') throw new Error('busy');
        return side.run(data);
      });
      worker.on('failed', (_job, error) => seen.push(error.message));
      for (const label of ['bad', 'busy', 'invalid'])
        await side.add(label, { attempts: 2, backoff: { type: 'custom' } });
      await waitUntil('all events', () => seen.length >= 5);
      return seen.toSorted();
    },
    async rrmq(side) {
      const seen: string[] = [];
      side.work({ onFailed: (_job, error) => seen.push((error as Error).message) }, ({ body }) => {
        if (body.label === 'invalid') throw new Reject('invalid');
        if (body.label === 'busy') throw new RetryLater(10, 'busy');
        return side.run(body);
      });
      for (const label of ['bad', 'busy', 'invalid']) await side.add(label, { maxFailures: 2 });
      await waitUntil('all calls', () => seen.length >= 5);
      return seen.toSorted();
    },
  },
};
