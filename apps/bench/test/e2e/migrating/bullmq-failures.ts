import { Reject, RetryLater, Snooze } from '@rrmq/client';
import { bullmq, type BullSide, type Scenarios, waitUntil } from './sides.ts';
import { retryDelays, runAll } from './stories.ts';

/** Makes BullMQ notice a killed worker within seconds. */
const QUICK_STALLS = { lockDuration: 1000, stalledInterval: 250 };

export const FAILURES: Scenarios<BullSide> = {
  'Limit attempts': {
    expected: ['bad', 'bad', 'bad'],
    peer: (side) => runAll(side, { bad: { attempts: 3 } }),
    rrmq: (side) => runAll(side, { bad: { maxFailures: 3 } }),
  },
  'Retry after a fixed delay': {
    expected: [90_000, 90_000, 90_000],
    peer(side) {
      side.work();
      return retryDelays(side, 3, { attempts: 4, backoff: { type: 'fixed', delay: 90_000 } });
    },
    rrmq(side) {
      side.work();
      return retryDelays(side, 3, {
        maxFailures: 4,
        backoff: { initialMs: 90_000, maxMs: 90_000 },
      });
    },
  },
  'Retry with exponential backoff': {
    expected: [60_000, 40_000].map((firstMs) => [1, 2, 4, 8].map((factor) => factor * firstMs)),
    async peer(side) {
      side.work();
      const from = (delay: number) =>
        retryDelays(side, 4, { attempts: 5, backoff: { type: 'exponential', delay } });
      return [await from(60_000), await from(40_000)];
    },
    async rrmq(side) {
      side.work();
      const from = (initialMs: number) =>
        retryDelays(side, 4, { maxFailures: 5, backoff: { initialMs } });
      return [await from(60_000), await from(40_000)];
    },
  },
  'Compute the retry delay': {
    expected: [70_000, 140_000, 210_000],
    peer(side) {
      side.work({ settings: { backoffStrategy: (attemptsMade) => attemptsMade * 70_000 } });
      return retryDelays(side, 3, { attempts: 4, backoff: { type: 'custom' } });
    },
    rrmq(side) {
      side.work({}, ({ attempt }) => Promise.reject(new RetryLater(attempt * 70_000)));
      return retryDelays(side, 3, { maxFailures: 4 });
    },
  },
  'Fail without a retry': {
    expected: { ran: ['a'], failed: ['a'] },
    async peer(side) {
      await side.add('a', { attempts: 3 });
      side.work({}, async (job) => {
        throw new bullmq.UnrecoverableError(await side.run(job.data));
      });
      return { ran: await side.finish(), failed: await side.labels('failed') };
    },
    async rrmq(side) {
      await side.add('a', { maxFailures: 3 });
      side.work({}, async (job) => {
        throw new Reject(await side.run(job.body));
      });
      return { ran: await side.finish(), failed: await side.labels('dead') };
    },
  },
  'Wait without failing': {
    expected: { ran: ['a', 'a'], completed: ['a'] },
    async peer(side) {
      await side.add('a');
      side.work({}, async (job, token) => {
        const result = await side.run(job.data);
        if (side.ran.length > 1) return result;
        await job.moveToDelayed(Date.now() + 50, token);
        throw new bullmq.DelayedError();
      });
      return { ran: await side.finish(), completed: await side.labels('completed') };
    },
    async rrmq(side) {
      await side.add('a');
      side.work({}, async (job) => {
        const result = await side.run(job.body);
        if (side.ran.length > 1) return result;
        throw new Snooze(50);
      });
      return { ran: await side.finish(), completed: await side.labels('completed') };
    },
  },
  // The peer sets no limit, so this also checks that `maxCrashes: 2` matches BullMQ's default, as the guide says.
  'Recover from a crash': {
    expected: { ran: ['crash', 'once', 'crash', 'crash'], failed: ['twice'] },
    async peer(side) {
      const crash = () => side.crash({ lockDuration: 1000, stalledInterval: 250 });
      for (const [label, crashes] of Object.entries({ once: 1, twice: 2 })) {
        await side.add(label);
        for (let count = 0; count < crashes; count += 1) await crash();
        const worker = side.work({ stalledInterval: 250 });
        await side.finish();
        await worker.close();
      }
      return { ran: side.ran, failed: await side.labels('failed') };
    },
    async rrmq(side) {
      await side.configure({ maxCrashes: 2 });
      for (const [label, crashes] of Object.entries({ once: 1, twice: 2 })) {
        await side.add(label);
        for (let count = 0; count < crashes; count += 1) await side.crash({ leaseMs: 1000 });
        const consumer = side.work();
        await side.finish();
        await consumer.stop();
      }
      return { ran: side.ran, failed: await side.labels('dead') };
    },
  },
  'Limit crashes': {
    expected: { ran: ['crash', 'crash', 'crash'], failed: ['a'] },
    async peer(side) {
      await side.add('a', { attempts: 5 });
      for (const _ of [1, 2, 3]) await side.crash({ ...QUICK_STALLS, maxStalledCount: 2 });
      side.work({ stalledInterval: 250, maxStalledCount: 2 });
      return { ran: await side.finish(), failed: await side.labels('failed') };
    },
    async rrmq(side) {
      await side.add('a', { maxFailures: 5, maxCrashes: 2 + 1 });
      for (const _ of [1, 2, 3]) await side.crash({ leaseMs: 1000 });
      side.work();
      return { ran: await side.finish(), failed: await side.labels('dead') };
    },
  },
  'React to a final failure': {
    expected: ['bad', 'crashing'],
    async peer(side) {
      const failed: string[] = [];
      await side.add('crashing');
      await side.crash({ ...QUICK_STALLS, maxStalledCount: 0 });
      await side.add('bad', { attempts: 2 });
      side.work({ stalledInterval: 250, maxStalledCount: 0 }).on('failed', (job) => {
        if (job?.finishedOn) failed.push(job.data.label);
      });
      await side.finish();
      await waitUntil('both failures are reported', () => failed.length >= 2);
      return failed.toSorted();
    },
    async rrmq(side) {
      const failed: unknown[] = [];
      const onDead = ({ body }: { body: unknown }) => void failed.push(body);
      // The hook covers the jobs that die after a worker with `onDead` has first started.
      const first = side.work({ onDead });
      await side.add('bad', { maxFailures: 2 });
      await waitUntil('the failure is reported', () => failed.length >= 1);
      await first.stop();
      await side.add('crashing', { maxCrashes: 1 });
      await side.crash({ leaseMs: 1000 });
      side.work({ onDead });
      await waitUntil('the crash is reported', () => failed.length >= 2);
      return failed.map((body) => (body as { label: string }).label);
    },
  },
  'Limit failed jobs': {
    expected: ['bad 2', 'bad 3'],
    async peer(side) {
      const options = { removeOnFail: { count: 2, age: 3600 } };
      await runAll(side, { 'bad 1': options, 'bad 2': options, 'bad 3': options });
      return side.labels('failed');
    },
    async rrmq(side) {
      await side.configure({ deadRetention: { maxMessages: 2, maxAgeMs: 3600 * 1000 } });
      await runAll(side, { 'bad 1': {}, 'bad 2': {}, 'bad 3': {} });
      await waitUntil(
        'a dead letter is removed',
        async () => (await side.labels('dead')).length < 3,
      );
      return side.labels('dead');
    },
  },
  'Keep no failed jobs': {
    expected: { ran: ['bad'], kept: [] },
    async peer(side) {
      const ran = await runAll(side, { bad: { removeOnFail: true } });
      return { ran, kept: await side.labels('failed') };
    },
    async rrmq(side) {
      await side.configure({ deadRetention: { maxMessages: 0 } });
      return { ran: await runAll(side, { bad: {} }), kept: await side.labels('dead') };
    },
  },
  'Retry failed jobs': {
    expected: ['bad', 'good', 'bad'],
    async peer(side) {
      await runAll(side, { bad: {}, good: {} });
      await side.queue.retryJobs();
      await side.started(3);
      return side.finish();
    },
    async rrmq(side) {
      await runAll(side, { bad: {}, good: {} });
      await side.client.jobs.redrive({ topic: side.topic });
      await side.started(3);
      return side.finish();
    },
  },
};
