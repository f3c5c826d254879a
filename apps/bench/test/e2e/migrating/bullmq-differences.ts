// Differences that the guide lists below its tables.
import type { BullSide, RrmqSide } from './sides.ts';

interface Difference {
  readonly expected: { readonly peer: unknown; readonly rrmq: unknown };
  readonly peer: (side: BullSide) => Promise<unknown>;
  readonly rrmq: (side: RrmqSide) => Promise<unknown>;
}

const DAY = 86_400_000;
const LONG_ID = 'x'.repeat(257);
const LARGE_RESULT = 'x'.repeat(9_000_000);

const readCode = (error: { code: string }): string => error.code;

/** Starts a job that keeps running, and returns its ID. */
async function startJob(side: BullSide | RrmqSide): Promise<string> {
  side.hold();
  side.work();
  const id = await side.add('running');
  await side.started(1);
  return id;
}

export const DIFFERENCES: Record<string, Difference> = {
  'a canceled job leaves no record': {
    expected: { peer: 'active', rrmq: 'unknown-message' },
    async peer(side) {
      const id = await startJob(side);
      await side.queue.remove(id);
      return side.queue.getJobState(id);
    },
    async rrmq(side) {
      const id = await startJob(side);
      await side.topic.cancel(id);
      return side.topic.message(id).catch(readCode);
    },
  },
  'only a filter protects a running job from removal': {
    expected: { peer: [0, 1, 'active'], rrmq: [0, 1, 'leased'] },
    async peer(side) {
      const [running, delayed] = [await startJob(side), await side.add('a', { delay: DAY })];
      const removed = [await side.queue.remove(running), await side.queue.remove(delayed)];
      return [...removed, await side.queue.getJobState(running)];
    },
    async rrmq(side) {
      const [running, delayed] = [await startJob(side), await side.add('a', { delayMs: DAY })];
      const remove = async (id: string): Promise<number> =>
        (await side.client.jobs.delete({ topic: side.name, state: 'delayed', ids: [id] })).changed;
      const removed = [await remove(running), await remove(delayed)];
      return [...removed, (await side.topic.message(running)).state];
    },
  },
  'a delay of more than a year fails its batch': {
    expected: { peer: 2, rrmq: ['invalid-body', 0] },
    async peer(side) {
      const job = { name: 'job', data: { label: 'a' } };
      await side.queue.addBulk([job, { ...job, opts: { delay: 400 * DAY } }]);
      return side.pending();
    },
    async rrmq(side) {
      const job = { body: { label: 'a' } };
      const published = side.topic.publishMany([job, { ...job, delayMs: 400 * DAY }]);
      return [await published.catch(readCode), await side.pending()];
    },
  },
  'a job without data has a null body': {
    expected: { peer: {}, rrmq: null },
    async peer(side) {
      const { id = '' } = await side.queue.add('job', undefined as never);
      return (await side.job(id)).data;
    },
    async rrmq(side) {
      const { id } = await side.topic.publish(undefined as never, { name: 'job' });
      return (await side.topic.message(id)).body;
    },
  },
  'a long ID is refused': {
    expected: { peer: LONG_ID, rrmq: 'invalid-body' },
    peer: (side) => side.add('a', { jobId: LONG_ID }),
    rrmq: (side) => side.add('a', { dedupId: LONG_ID }).catch(readCode),
  },
  'a large result is dropped': {
    expected: { peer: LARGE_RESULT.length, rrmq: ['result-dropped', ['a']] },
    async peer(side) {
      const id = await side.add('a');
      side.work({}, async () => LARGE_RESULT);
      await side.finish();
      return (await side.job(id)).returnvalue.length;
    },
    async rrmq(side) {
      side.work({}, () => LARGE_RESULT);
      const code = await side.topic.publishAndWait({ label: 'a' }).catch(readCode);
      return [code, await side.labels('completed')];
    },
  },
};
