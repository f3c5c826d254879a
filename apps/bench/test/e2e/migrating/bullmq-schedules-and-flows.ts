import { setTimeout as sleep } from 'node:timers/promises';
import { bullmq, type BullSide, type Scenarios, waitUntil } from './sides.ts';

const DAY_MS = 86_400_000;

/** Checks that the runs fall on every Monday and every odd date, and on no other day. */
function describeDays(times: readonly number[]): { runs: number; isEveryMatch: boolean } {
  const matches = (time: number) =>
    new Date(time).getUTCDay() === 1 || new Date(time).getUTCDate() % 2 === 1;
  const wanted: number[] = [];
  for (let time = times[0] ?? 0; wanted.length < times.length; time += DAY_MS)
    if (matches(time)) wanted.push(time);
  return { runs: times.length, isEveryMatch: String(wanted) === String(times) };
}

export const SCHEDULES_AND_FLOWS: Scenarios<BullSide> = {
  // Without a worker, runs must not pile up.
  'Repeat at an interval': {
    expected: { waiting: 1, ran: ['tick', 'tick'] },
    async peer(side) {
      await side.queue.upsertJobScheduler('ticks', { every: 1000 }, { data: { label: 'tick' } });
      await sleep(2500);
      const waiting = await side.pending();
      side.work();
      await side.started(2);
      return { waiting, ran: side.ran.slice(0, 2) };
    },
    async rrmq(side) {
      const { name, client } = side;
      const message = { body: { label: 'tick' } };
      await client.schedules.put(name, { topic: name, everyMs: 1000, overlap: 'skip', message });
      side.defer(() => client.schedules.delete(name));
      await waitUntil(
        'three runs are due',
        async () => (await client.schedules.get(name)).runs.length >= 3,
      );
      const waiting = await side.pending();
      side.work();
      await side.started(2);
      return { waiting, ran: side.ran.slice(0, 2) };
    },
  },
  'Repeat on a cron schedule': {
    expected: { ran: ['tick', 'tick'], daily: '00:30:15' },
    async peer(side) {
      const { queue } = side;
      await queue.upsertJobScheduler(
        'daily',
        { pattern: '15 30 9 * * *', tz: 'Asia/Tokyo' },
        { data: { label: 'tick' } },
      );
      await queue.upsertJobScheduler(
        'ticks',
        { pattern: '* * * * * *' },
        { data: { label: 'tick' } },
      );
      side.work();
      await side.started(2);
      const next = new Date((await queue.getJobScheduler('daily'))?.next ?? 0);
      return { ran: side.ran.slice(0, 2), daily: next.toISOString().slice(11, 19) };
    },
    async rrmq(side) {
      const { name, client } = side;
      const common = {
        topic: name,
        overlap: 'skip',
        message: { body: { label: 'tick' } },
      } as const;
      const daily = { ...common, cron: '15 30 9 * * *', timeZone: 'Asia/Tokyo' };
      const { next } = await client.schedules.put(`${name}-daily`, daily);
      await client.schedules.put(name, { ...common, cron: '* * * * * *' });
      side.defer(() => client.schedules.delete(name));
      side.work();
      await side.started(2);
      return { ran: side.ran.slice(0, 2), daily: next[0]?.slice(11, 19) };
    },
  },
  'Match either day field': {
    expected: { runs: 10, isEveryMatch: true },
    async peer() {
      const options = { pattern: '0 9 */2 * MON', tz: 'UTC' };
      const times: number[] = [];
      while (times.length < 10)
        times.push(bullmq.defaultRepeatStrategy(times.at(-1) ?? Date.now(), options) ?? 0);
      return describeDays(times);
    },
    async rrmq({ name, client }) {
      const schedule = { topic: name, cron: '0 9 1-31/2 * MON', message: { body: {} } };
      const { next } = await client.schedules.put(name, schedule, { dryRun: true });
      return describeDays(next.map((time) => Date.parse(time)));
    },
  },
  'Run a job after others': {
    expected: ['a', 'b', 'parent of A,B'],
    async peer(side) {
      const flows = new bullmq.FlowProducer({ connection: side.connection });
      side.defer(() => flows.close());
      const step = (label: string) => ({ name: label, queueName: side.name, data: { label } });
      await flows.add({ ...step('parent'), children: [step('a'), step('b')] });
      side.work({}, async (job) => {
        if (job.data.label !== 'parent') return side.run(job.data);
        const results = Object.values(await job.getChildrenValues<string>());
        return side.run({ label: `parent of ${results.toSorted().join()}` });
      });
      return side.finish();
    },
    async rrmq(side) {
      const step = (label: string) => ({ name: label, topic: side.name, body: { label } });
      await side.client.flows.publish([
        { ...step('parent'), after: ['a', 'b'] },
        step('a'),
        step('b'),
      ]);
      side.work({}, async (job) => {
        if (job.body.label !== 'parent') return side.run(job.body);
        const results = Object.values(await job.results<string>());
        return side.run({ label: `parent of ${results.toSorted().join()}` });
      });
      return side.finish();
    },
  },
  'Add a child job and wait for it': {
    expected: ['child', 'parent of CHILD'],
    async peer(side) {
      await side.add('parent');
      side.work({}, async (job, token = '') => {
        if (job.data.label === 'child') return side.run(job.data);
        const [result] = Object.values(await job.getChildrenValues<string>());
        if (result !== undefined) return side.run({ label: `parent of ${result}` });
        await side.add('child', { parent: { id: job.id ?? '', queue: job.queueQualifiedName } });
        await job.moveToWaitingChildren(token);
        throw new bullmq.WaitingChildrenError();
      });
      return side.finish();
    },
    async rrmq(side) {
      await side.add('parent');
      side.work({}, async (job) => {
        if (job.body.label === 'child') return side.run(job.body);
        const result = await job.call('child', side.topic, { label: 'child' });
        return side.run({ label: `parent of ${result}` });
      });
      return side.finish();
    },
  },
};
