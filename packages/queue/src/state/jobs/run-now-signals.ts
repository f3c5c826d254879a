/*
 * An operator ends the backoff of a job's steps by sending the job a signal with a reserved name. The signal wakes the job
 * like any other. Readers then see each step that failed before the signal as `due`, so a worker runs the step. No rule
 * reads these signals: the step's timer keeps running until the worker reports an outcome.
 */
import type { Flows } from './flows.ts';

export const RUN_NOW_PREFIX = 'rrmq:run-now:';

/** Returns the job's revision at its latest run-now signal, or 0, and the name of the next such signal. */
export function findRunNowSignals(flows: Flows, flow: number): { revision: number; next: string } {
  // A job has at most `JOB_STEPS_MAX` signals.
  for (let [number, revision] = [1, 0]; ; number += 1) {
    const name = `${RUN_NOW_PREFIX}${number}`;
    const found = flows.findStep(flow, { kind: 'signal', name, topic: undefined });
    if (found === undefined) return { revision, next: name };
    revision = Math.max(revision, found.step.durable?.revision ?? 0);
  }
}
