import { JobFailed } from '@rrmq/client';
import { bullmq, type BullSide, type Data, HOUR_MS, type Scenarios, waitUntil } from './sides.ts';
import { observe, runAll } from './stories.ts';

export const JOBS: Scenarios<BullSide> = {
  'Add a job': {
    expected: ['welcome ada', 'bad once'],
    async peer(side) {
      await side.queue.add('welcome', { label: 'ada' });
      await side.queue.add('bad', { label: 'once' });
      side.work({}, ({ name, data }) => side.run({ label: `${name} ${data.label}` }));
      return side.finish();
    },
    async rrmq(side) {
      await side.topic.publish({ label: 'ada' }, { name: 'welcome' });
      await side.topic.publish({ label: 'once' }, { name: 'bad' });
      side.work({}, ({ name, body }) => side.run({ label: `${name} ${body.label}` }));
      return side.finish();
    },
  },
  'Add many jobs': {
    expected: ['a', 'b', 'c'],
    async peer(side) {
      await side.queue.addBulk(['a', 'b', 'c'].map((label) => ({ name: 'job', data: { label } })));
      return runAll(side, {});
    },
    async rrmq(side) {
      await side.topic.publishMany(['a', 'b', 'c'].map((label) => ({ body: { label } })));
      return runAll(side, {});
    },
  },
  'Delay a job': {
    expected: ['past', 'soon'],
    peer: (side) =>
      runAll(side, { later: { delay: HOUR_MS }, past: { delay: -5 }, soon: { delay: 300.5 } }, 1),
    rrmq: (side) =>
      runAll(
        side,
        { later: { delayMs: HOUR_MS }, past: { delayMs: -5 }, soon: { delayMs: 300.5 } },
        1,
      ),
  },
  'Prioritize a job': {
    expected: ['none', 'high', 'low'],
    peer: (side) => runAll(side, { low: { priority: 4 }, high: { priority: 1 }, none: {} }),
    rrmq: (side) => runAll(side, { low: { priority: 4 - 4 }, high: { priority: 4 - 1 }, none: {} }),
  },
  'Change a delayed job': {
    expected: ['new'],
    async peer(side) {
      const job = await side.job(await side.add('old', { delay: HOUR_MS }));
      await job.updateData({ label: 'new' });
      await job.changeDelay(10);
      return runAll(side, {});
    },
    async rrmq(side) {
      const id = await side.add('old', { delayMs: HOUR_MS });
      await side.topic.change(id, { body: { label: 'new' }, delayMs: 10 });
      return runAll(side, {});
    },
  },
  'Remove a job': {
    expected: ['kept'],
    async peer(side) {
      await side.queue.remove(await side.add('removed'));
      return runAll(side, { kept: {} });
    },
    async rrmq(side) {
      await side.topic.cancel(await side.add('removed'));
      return runAll(side, { kept: {} });
    },
  },
  'Remove the waiting jobs': {
    expected: { ran: ['new'], left: 1 },
    async peer(side) {
      await side.add('waiting');
      await side.add('delayed', { delay: HOUR_MS });
      await side.queue.drain();
      return { ran: await runAll(side, { new: {} }, 1), left: await side.pending() };
    },
    async rrmq(side) {
      await side.add('waiting');
      await side.add('delayed', { delayMs: HOUR_MS });
      await side.client.topics.purge(side.name, { state: 'ready' });
      return { ran: await runAll(side, { new: {} }, 1), left: await side.pending() };
    },
  },
  'Pause a queue': {
    expected: ['resumed', 'added while paused'],
    async peer(side) {
      await side.queue.pause();
      side.work();
      await side.add('added while paused');
      await observe();
      side.ran.push('resumed');
      await side.queue.resume();
      return side.finish();
    },
    async rrmq(side) {
      await side.client.topics.pause(side.name, { only: 'receiving' });
      side.work({ onReceiveError: () => undefined });
      await side.add('added while paused');
      await observe();
      side.ran.push('resumed');
      await side.client.topics.resume(side.name);
      return side.finish();
    },
  },
  'Look up a job': {
    expected: [{ label: 'a' }, 'A'],
    async peer(side) {
      const id = await side.add('a');
      await runAll(side, {});
      const job = await side.queue.getJob(id);
      return [job?.data, job?.returnvalue];
    },
    async rrmq(side) {
      const id = await side.add('a');
      await runAll(side, {});
      const job = await side.topic.message(id);
      return [job.body, job.result];
    },
  },
  'Count and list jobs': {
    expected: { delayed: 1, failed: 1, listed: [{ label: 'bad' }] },
    async peer(side) {
      await runAll(side, { good: {}, bad: {}, later: { delay: HOUR_MS } }, 1);
      const { delayed, failed } = await side.queue.getJobCounts();
      return {
        delayed,
        failed,
        listed: (await side.queue.getJobs('failed')).map(({ data }) => data),
      };
    },
    async rrmq(side) {
      await runAll(side, { good: {}, bad: {}, later: { delayMs: HOUR_MS } }, 1);
      const delayed = await side.client.jobs.count({ topic: side.name, state: 'delayed' });
      const dead = await side.client.jobs.count({ topic: side.name, state: 'dead' });
      const listed: Data[] = [];
      for await (const { body } of side.topic.peek({ state: 'dead', order: 'newest', limit: 25 }))
        listed.push(body);
      return { delayed: delayed.count, failed: dead.count, listed };
    },
  },
  'Promote delayed jobs': {
    expected: ['later'],
    async peer(side) {
      await side.queue.add('job', { label: 'later' }, { delay: HOUR_MS });
      await side.queue.promoteJobs();
      return runAll(side, {});
    },
    async rrmq(side) {
      await side.topic.publish({ label: 'later' }, { delayMs: HOUR_MS });
      await side.client.jobs.runNow({ topic: side.name, state: 'delayed' });
      return runAll(side, {});
    },
  },
  'Limit completed jobs': {
    expected: ['b', 'c'],
    async peer(side) {
      const options = { removeOnComplete: { count: 2, age: 3600 } };
      await runAll(side, { a: options, b: options, c: options });
      return side.labels('completed');
    },
    async rrmq(side) {
      await side.configure({ retention: { maxMessages: 2, completedMs: 3600 * 1000 } });
      await runAll(side, { a: {}, b: {}, c: {} });
      await waitUntil(
        'the history shrinks',
        async () => (await side.labels('completed')).length < 3,
      );
      return side.labels('completed');
    },
  },
  'Keep no completed jobs': {
    expected: { ran: ['a'], kept: [] },
    async peer(side) {
      const ran = await runAll(side, { a: { removeOnComplete: true } });
      return { ran, kept: await side.labels('completed') };
    },
    async rrmq(side) {
      await side.configure({ retention: null });
      return { ran: await runAll(side, { a: {} }), kept: await side.labels('completed') };
    },
  },
  'Wait for a result': {
    expected: ['GOOD', 'bad failed'],
    async peer(side) {
      const events = new bullmq.QueueEvents(side.name, {
        connection: side.connection,
        lastEventId: '0',
      });
      side.defer(() => events.close());
      side.work();
      const wait = async (label: string) =>
        (await side.queue.add('job', { label })).waitUntilFinished(events);
      return [await wait('good'), await wait('bad').catch((error: Error) => error.message)];
    },
    async rrmq(side) {
      side.work();
      const wait = (label: string) => side.topic.publishAndWait({ label });
      const reason = (error: unknown) =>
        error instanceof JobFailed && /bad failed/.exec(error.message)?.[0];
      return [await wait('good'), await wait('bad').catch(reason)];
    },
  },
  'Keep a job log': {
    expected: ['Attempt 1', 'Attempt 2'],
    async peer(side) {
      const id = await side.add('bad', { attempts: 2 });
      side.work({}, async (job) => {
        const line = `Attempt ${job.attemptsMade + 1}`;
        await job.log(line);
        return side.run(job.data);
      });
      await side.finish();
      return (await side.queue.getJobLogs(id)).logs;
    },
    async rrmq(side) {
      const id = await side.add('bad', { maxFailures: 2 });
      side.work({}, (job) => {
        const line = `Attempt ${job.attempt}`;
        job.emit(`${line}\n`);
        return side.run(job.body);
      });
      await side.finish();
      let log = '';
      const options = { follow: false, onSuperseded() {} };
      for await (const { value } of side.topic.output(id, options)) log += String(value);
      return log.trimEnd().split('\n');
    },
  },
  'Report progress': {
    expected: { percent: 50 },
    async peer(side) {
      side.hold();
      const id = await side.add('a');
      side.work({}, async (job) =>
        job.updateProgress({ percent: 50 }).then(() => side.run(job.data)),
      );
      await side.started(1);
      return (await side.job(id)).progress;
    },
    async rrmq(side) {
      side.hold();
      const id = await side.add('a');
      side.work({}, async (job) => job.progress({ percent: 50 }).then(() => side.run(job.body)));
      await side.started(1);
      return (await side.topic.message(id)).progress;
    },
  },
};
