// Interprets the durable steps of a job for the timelines of the CLI and the dashboard.
import type { JobStepBody } from '../calls/step-bodies.ts';

type Step = Omit<JobStepBody, 'result'>;

export type StepAttempt = NonNullable<Step['attempts']>[number] & { readonly number: number };

/** Returns the phase to show for a step. */
export const resolveStepPhase = ({ phase, closed }: Step): Step['phase'] | 'closed' =>
  closed ? 'closed' : phase;

/**
 * Numbers the failed attempts of a function, or the invalid payloads of a signal. The list is empty for a function that
 * has failed once and is not being retried, because its error says the same.
 */
export function listStepAttempts({
  state,
  phase,
  attempts = [],
  failures = 0,
}: Step): StepAttempt[] {
  const isRetried = phase === 'retrying' || phase === 'due';
  if (state === 'failed' && !isRetried && attempts.length === 1) return [];
  const omitted = Math.max(0, failures - attempts.length);
  return attempts.map((attempt, index) => ({ ...attempt, number: omitted + index + 1 }));
}

/** Returns when a step first started. The `startedAt` of a function belongs to its latest attempt. */
export function findStepStart({ kind, startedAt, attempts }: Step): string {
  const first = kind === 'run' ? attempts?.[0]?.startedAt : undefined;
  return first !== undefined && first < startedAt ? first : startedAt;
}

/** Returns whether a topic other than the job's current one recorded any step, so that names can repeat. */
export const hasForeignSteps = (steps: readonly Step[], topic: string): boolean =>
  steps.some(({ recordedIn = topic }) => recordedIn !== topic);
