// Sequences of calls that several scenarios share. Each one works with any system.
import { setTimeout as sleep } from 'node:timers/promises';
import type { Side } from './sides.ts';

/** Gives a job that must not start the time to start. On a slow machine, this can hide a bug but never fails a test. */
export function observe(): Promise<void> {
  return sleep(750);
}

/** Adds the jobs in order, and then runs them until at most `left` remain. */
export async function runAll<Options>(
  side: Side<Options>,
  jobs: Record<string, NoInfer<Options>>,
  left = 0,
): Promise<string[]> {
  for (const [label, options] of Object.entries(jobs)) await side.add(label, options);
  await side.work();
  return side.finish(left);
}

/** Adds a job with the same options at each stage of an earlier job's life. */
export async function addAtEachStage<Options>(
  side: Side<Options>,
  options: NoInfer<Options>,
): Promise<string[]> {
  side.hold();
  await side.add('first', options);
  await side.add('while waiting', options);
  await side.work();
  await side.started(1);
  await side.add('while running', options);
  side.release();
  for (const label of ['after completion', 'bad', 'after failure']) {
    await side.finish();
    await side.add(label, options);
  }
  return [...new Set(await side.finish())];
}

/** Adds two jobs while a first one runs and a second worker is idle. */
export async function addDuringRun<Options>(
  side: Side<Options>,
  options: NoInfer<Options>,
): Promise<{ ran: string[]; peak: number }> {
  side.hold();
  await side.work();
  await side.work();
  await side.add('first', options);
  await side.started(1);
  await side.add('second', options);
  await side.add('third', options);
  await observe();
  side.release();
  return { ran: await side.finish(), peak: side.peak };
}

/** Returns the first `count` retry delays of a failing job in milliseconds, without waiting for them. */
export async function retryDelays<Options>(
  side: Side<Options>,
  count: number,
  options: NoInfer<Options>,
): Promise<number[]> {
  const id = await side.add('bad', options);
  const delays: number[] = [];
  while (delays.length < count) delays.push(await side.skipBackoff(id));
  await side.finish();
  return delays;
}
