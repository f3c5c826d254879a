import { randomUUID } from 'node:crypto';
import { type BossSide, type Data, HOUR_MS, type Scenarios, waitUntil } from './sides.ts';
import { addAtEachStage, addDuringRun, retryDelays, runAll } from './stories.ts';

/** Rounds delays down to whole hours, which hides the time that the attempts took. */
const toHours = (delaysMs: number[]): number[] => delaysMs.map((ms) => Math.floor(ms / HOUR_MS));

/** Maps each delay to the start of its expected range: 1 to 2 hours, 2 to 4 hours, and so on. Other delays stay as they are. */
const toRanges = (delaysMs: number[]): number[] =>
  // The minute allows for an attempt's duration, which pg-boss's figure includes.
  delaysMs.map((ms, index) => {
    const shortestMs = 2 ** index * HOUR_MS;
    return ms >= shortestMs && ms <= 2 * shortestMs + 60_000 ? 2 ** index : ms / HOUR_MS;
  });

export const PG_BOSS: Scenarios<BossSide> = {
  'Add and process a job': {
    expected: ['good', 'bad', 'bad', 'bad'],
    async peer(side) {
      await side.boss.send(side.name, { label: 'good' });
      await side.boss.send(side.name, { label: 'bad' });
      await side.work();
      return side.finish();
    },
    async rrmq(side) {
      await side.topic.publish({ label: 'good' });
      await side.topic.publish({ label: 'bad' });
      const consumer = side.topic.consume(({ body }) => side.run(body), {
        onError: () => undefined,
      });
      side.defer(() => consumer.stop());
      return side.finish();
    },
  },
  'Add many jobs': {
    expected: ['a', 'b'],
    async peer(side) {
      await side.boss.insert(['a', 'b'].map((label) => ({ name: side.name, data: { label } })));
      return (await runAll(side, {})).toSorted();
    },
    async rrmq(side) {
      await side.topic.publishMany(['a', 'b'].map((label) => ({ body: { label } })));
      return runAll(side, {});
    },
  },
  'Delay a job': {
    expected: ['now', 'soon'],
    peer: (side) =>
      runAll(
        side,
        { later: { startAfter: new Date(Date.now() + HOUR_MS) }, now: {}, soon: { startAfter: 1 } },
        1,
      ),
    rrmq: (side) =>
      runAll(
        side,
        { later: { deliverAt: new Date(Date.now() + HOUR_MS) }, now: {}, soon: { delayMs: 1000 } },
        1,
      ),
  },
  'Prioritize a job': {
    expected: ['high', 'none', 'low'],
    peer: (side) => runAll(side, { low: { priority: -1 }, none: {}, high: { priority: 1 } }),
    rrmq: (side) => runAll(side, { low: { priority: 4 - 1 }, none: {}, high: { priority: 4 + 1 } }),
  },
  'Cancel a job': {
    expected: ['kept'],
    async peer(side) {
      await side.boss.cancel(side.name, await side.add('canceled'));
      return runAll(side, { kept: {} });
    },
    async rrmq(side) {
      await side.topic.cancel(await side.add('canceled'));
      return runAll(side, { kept: {} });
    },
  },
  'Look up a job': {
    expected: ['completed', { label: 'a' }],
    async peer(side) {
      const id = await side.add('a');
      await runAll(side, {});
      const job = await side.boss.getJobById(side.name, id);
      return [job?.state, job?.data];
    },
    async rrmq(side) {
      const id = await side.add('a');
      await runAll(side, {});
      const job = await side.topic.message(id);
      return [job.state, job.body];
    },
  },
  'Limit attempts': {
    expected: ['bad', 'bad'],
    peer: (side) => runAll(side, { bad: { retryLimit: 1 } }),
    rrmq: (side) => runAll(side, { bad: { maxFailures: 1 + 1 } }),
  },
  'Retry after a fixed delay': {
    expected: [1, 1],
    async peer(side) {
      await side.work();
      return toHours(await retryDelays(side, 2, { retryDelay: 3600 }));
    },
    async rrmq(side) {
      side.work();
      return toHours(
        await retryDelays(side, 2, { backoff: { initialMs: HOUR_MS, maxMs: HOUR_MS } }),
      );
    },
  },
  'Retry with exponential backoff': {
    expected: [1, 2, 4],
    async peer(side) {
      await side.work();
      return toRanges(
        await retryDelays(side, 3, { retryLimit: 3, retryDelay: 3600, retryBackoff: true }),
      );
    },
    async rrmq(side) {
      side.work();
      const backoff = { initialMs: 3600 * 2000, jitter: 0.5 };
      return toRanges(await retryDelays(side, 3, { maxFailures: 4, backoff }));
    },
  },
  'Time out an attempt': {
    expected: ['stuck', 'stuck'],
    peer(side) {
      side.hold();
      return runAll(side, { stuck: { expireInSeconds: 1, retryLimit: 1 } });
    },
    async rrmq(side) {
      side.hold();
      await side.add('stuck', { maxFailures: 2 });
      side.work({ jobTimeoutMs: 1000 });
      return side.finish();
    },
  },
  'Send failed jobs to another queue': {
    expected: { copy: { label: 'bad' }, isOriginalKept: true },
    async peer(side) {
      const deadLetter = `${side.name}-other`;
      const id = await side.add('bad', { retryLimit: 0, deadLetter });
      await runAll(side, {});
      const [copy] = await side.boss.fetch<Data>(deadLetter);
      const original = await side.boss.getJobById(side.name, id);
      return { copy: copy?.data, isOriginalKept: original?.state === 'failed' };
    },
    async rrmq(side) {
      const topic = `${side.name}-dead`;
      await side.client.topics.ensure(topic);
      await side.configure({ copyDeadTo: { topic } });
      const id = await side.add('bad', { maxFailures: 1 });
      await runAll(side, {});
      const [copy] = await side.client.topic(topic).receive();
      const original = await side.topic.message(id);
      return { copy: copy?.body, isOriginalKept: original.state === 'dead' };
    },
  },
  'Run an ID only once': {
    expected: ['first'],
    peer: (side) => addAtEachStage(side, { id: randomUUID() }),
    async rrmq(side) {
      await side.configure({ dedupMs: 12 * HOUR_MS });
      return addAtEachStage(side, { dedupId: randomUUID() });
    },
  },
  'Label jobs without a limit': {
    expected: ['a', 'b'],
    async peer(side) {
      await side.configure({ policy: 'standard' });
      return runAll(side, { a: { singletonKey: 'report-7' }, b: { singletonKey: 'report-7' } });
    },
    rrmq: (side) =>
      runAll(side, {
        a: { attributes: { id: 'report-7' } },
        b: { attributes: { id: 'report-7' } },
      }),
  },
  'Keep one waiting job': {
    expected: ['first', 'while running', 'after completion', 'bad', 'after failure'],
    async peer(side) {
      await side.configure({ policy: 'short' });
      return addAtEachStage(side, { singletonKey: 'report-7', retryLimit: 0 });
    },
    rrmq: (side) =>
      addAtEachStage(side, { dedupId: 'report-7', dedupUntil: 'started', maxFailures: 1 }),
  },
  'Run one job at a time': {
    expected: { ran: ['first', 'second', 'third'], peak: 1 },
    async peer(side) {
      await side.configure({ policy: 'singleton' });
      const { ran, peak } = await addDuringRun(side, { singletonKey: 'report-7' });
      // Two workers that poll at the same moment can take the jobs in either order.
      return { ran: ran.toSorted(), peak };
    },
    rrmq: (side) => addDuringRun(side, { key: 'report-7' }),
  },
  'Keep one waiting and one running job': {
    expected: { ran: ['first', 'second'], peak: 1 },
    async peer(side) {
      await side.configure({ policy: 'stately' });
      return addDuringRun(side, { singletonKey: 'report-7' });
    },
    rrmq: (side) =>
      addDuringRun(side, { dedupId: 'report-7', dedupUntil: 'started', key: 'report-7' }),
  },
  Throttle: {
    expected: ['first'],
    async peer(side) {
      // The windows of pg-boss are aligned with the clock, and the scenario must stay within one of them.
      await waitUntil('the window has time left', () => Date.now() % HOUR_MS < HOUR_MS - 30_000);
      return addAtEachStage(side, { singletonKey: 'report-7', singletonSeconds: 3600 });
    },
    async rrmq(side) {
      await side.configure({ dedupMs: 3600 * 1000, dedupStrict: true });
      return addAtEachStage(side, { dedupId: 'report-7' });
    },
  },
  'Repeat on a cron schedule': {
    expected: ['tick'],
    async peer(side) {
      await side.boss.schedule(side.name, '* * * * *', { label: 'tick' }, { tz: 'Asia/Tokyo' });
      side.defer(() => side.boss.unschedule(side.name));
      await side.work();
      await side.started(1);
      return side.ran.slice(0, 1);
    },
    async rrmq(side) {
      const { name, client } = side;
      // pg-boss runs the current minute at once. A seconds field spares RRMQ the wait for the next minute.
      const schedule = { topic: name, cron: '* * * * * *', timeZone: 'Asia/Tokyo' };
      await client.schedules.put(name, { ...schedule, message: { body: { label: 'tick' } } });
      side.defer(() => client.schedules.delete(name));
      side.work();
      await side.started(1);
      return side.ran.slice(0, 1);
    },
  },
  'Send an event to several queues': {
    expected: { ran: ['event'], other: { label: 'event' } },
    async peer(side) {
      const [event, other] = [`${side.name}-event`, `${side.name}-other`];
      for (const name of [side.name, other]) await side.boss.subscribe(event, name);
      await side.boss.publish(event, { label: 'event' });
      return { ran: await runAll(side, {}), other: (await side.boss.fetch(other))[0]?.data };
    },
    async rrmq(side) {
      const { client } = side;
      const [event, other] = [`${side.name}-event`, `${side.name}-other`];
      await client.topics.create(event, { onCopied: 'remove-all' });
      await client.topics.create(other);
      for (const name of [side.name, other]) await client.topics.subscribe(name, event);
      await client.topic(event).publish({ label: 'event' });
      return { ran: await runAll(side, {}), other: (await client.topic(other).receive())[0]?.body };
    },
  },
};
