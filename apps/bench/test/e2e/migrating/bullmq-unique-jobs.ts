import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type BullSide, HOUR_MS, type Scenarios, type Side } from './sides.ts';
import { addAtEachStage, addDuringRun, runAll } from './stories.ts';

const WINDOW_MS = 2000;

/** Adds two jobs together, and a third after the window, while the first is still waiting. */
async function addAcrossWindow<Options>(
  side: Side<Options>,
  options: NoInfer<Options>,
): Promise<string[]> {
  await Promise.all([side.add('first', options), side.add('in the window', options)]);
  await sleep(WINDOW_MS + 100);
  return runAll(side, { 'after the window': options });
}

export const UNIQUE_JOBS: Scenarios<BullSide> = {
  'Reuse an ID after the job ends': {
    expected: ['first', 'after completion', 'bad', 'after failure'],
    async peer(side) {
      const options = { jobId: 'report-7', removeOnComplete: true, removeOnFail: true };
      await side.queue.remove(await side.add('removed', options));
      return addAtEachStage(side, options);
    },
    async rrmq(side) {
      const options = { dedupId: 'report-7', dedupUntil: 'finished' } as const;
      await side.topic.cancel(await side.add('removed', options));
      return addAtEachStage(side, options);
    },
  },
  'Reuse an ID unless the job failed': {
    expected: ['first', 'after completion', 'bad'],
    async peer(side) {
      const options = { jobId: 'report-7', removeOnComplete: true };
      await side.queue.remove(await side.add('removed', options));
      return addAtEachStage(side, options);
    },
    async rrmq(side) {
      await side.configure({ dedupMs: 0 });
      await side.topic.cancel(await side.add('removed', { dedupId: 'report-7' }));
      // BullMQ drops the job that follows the failure, whereas RRMQ refuses it.
      await assert.rejects(addAtEachStage(side, { dedupId: 'report-7' }), {
        code: 'duplicate-of-dead-letter',
      });
      return [...new Set(await side.finish())];
    },
  },
  'Run an ID only once': {
    expected: ['first'],
    async peer(side) {
      await side.queue.remove(await side.add('removed', { jobId: 'report-7' }));
      return addAtEachStage(side, { jobId: 'report-7' });
    },
    async rrmq(side) {
      await side.configure({ dedupMs: 7 * 24 * HOUR_MS });
      await side.add('removed', { dedupId: 'report-7' });
      await side.topic.cancel({ dedupId: 'report-7' });
      return addAtEachStage(side, { dedupId: 'report-7' });
    },
  },
  'Deduplicate unfinished jobs': {
    expected: ['first', 'after completion', 'bad', 'after failure'],
    peer: (side) => addAtEachStage(side, { deduplication: { id: 'report-7' } }),
    rrmq: (side) => addAtEachStage(side, { dedupId: 'report-7', dedupUntil: 'finished' }),
  },
  Throttle: {
    expected: ['first', 'after the window'],
    peer: (side) => addAcrossWindow(side, { deduplication: { id: 'report-7', ttl: WINDOW_MS } }),
    async rrmq(side) {
      await side.configure({ dedupMs: WINDOW_MS, dedupStrict: true });
      return addAcrossWindow(side, { dedupId: 'report-7' });
    },
  },
  Debounce: {
    expected: ['last'],
    peer(side) {
      const after = (delay: number) => ({
        delay,
        deduplication: { id: 'report-7', ttl: delay, extend: true, replace: true },
      });
      return runAll(side, { first: after(HOUR_MS), second: after(HOUR_MS), last: after(100) });
    },
    rrmq(side) {
      const after = (delayMs: number) =>
        ({
          dedupId: 'report-7',
          dedupUntil: 'started',
          onDuplicate: 'replace',
          delayMs,
        }) as const;
      return runAll(side, { first: after(HOUR_MS), second: after(HOUR_MS), last: after(100) });
    },
  },
  'Replace a delayed job': {
    expected: ['second', 'after completion'],
    async peer(side) {
      side.work();
      for (const [label, delay] of Object.entries({
        first: HOUR_MS,
        second: 50,
        'after completion': 50,
      })) {
        await side.queue.remove('report-7');
        await side.add(label, { jobId: 'report-7', delay });
        if (delay < HOUR_MS) await side.finish();
      }
      return side.ran;
    },
    async rrmq(side) {
      side.work();
      for (const [label, delayMs] of Object.entries({
        first: HOUR_MS,
        second: 50,
        'after completion': 50,
      })) {
        await side.add(label, {
          dedupId: 'report-7',
          dedupUntil: 'started',
          onDuplicate: 'replace',
          delayMs,
        });
        if (delayMs < HOUR_MS) await side.finish();
      }
      return side.ran;
    },
  },
  'Run once more after the current run': {
    expected: { ran: ['first', 'third'], peak: 1 },
    peer: (side) =>
      addDuringRun(side, { deduplication: { id: 'report-7', keepLastIfActive: true } }),
    rrmq: (side) =>
      addDuringRun(side, {
        dedupId: 'report-7',
        dedupUntil: 'started',
        onDuplicate: 'replace',
      }),
  },
};
