// Decides which resumes the rates of keys and units ignore, so that their usage does not depend on the number of a job's waits.
import { has } from '@rrmq/contract/features';
import type { FlowRow } from '../../state/jobs/flow-rows.ts';
import { listWaits } from '../../state/jobs/open-steps.ts';
import type { Lease } from '../../state/leases/lease-run.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { Topic } from '../../state/topics/topic.ts';

/**
 * Marks the next delivery of a suspended job as free. Call this before the job becomes ready. The delivery counts if it
 * may retry a step, or if it is the first one after a redrive.
 */
export function noteResume(
  state: QueueState,
  topic: Topic,
  sequence: number,
  { flow, row }: { readonly flow: number; readonly row: FlowRow },
): void {
  const { keys } = topic.settings;
  const hasKeyRates = keys !== undefined && [keys, ...keys.exceptions].some(({ rate }) => rate);
  const hasRates = hasKeyRates || topic.findRateOwner().meters !== undefined;
  if (!hasRates || !has(state, 'freeResumes')) return;
  if ((topic.delayed.find(sequence)?.history.deliveries ?? 0) === 0) return;
  if (hasRunnableFunction(state, flow, row) || listWaits(state.flows, flow, row).hasRetry) return;
  state.attempts.update(topic, sequence, { resumesFree: true });
}

/**
 * Keeps a resume free if its worker has taken the job back only to release it, which is how a stopping worker wakes its
 * suspended jobs. Call this before the job becomes ready.
 */
export function noteHandBack(state: QueueState, topic: Topic, { sequence, history }: Lease): void {
  if (topic.findRateOwner().meters === undefined) return;
  const { ownFlow, payment } = state.attempts.find(topic, sequence) ?? {};
  if (ownFlow === undefined || payment?.delivery === history.deliveries) return;
  if (state.flows.find(ownFlow)?.resumedDelivery === history.deliveries)
    state.attempts.update(topic, sequence, { resumesFree: true });
}

/** A `calls` step with children to publish is runnable too, but continuing it retries nothing. */
function hasRunnableFunction({ flows }: QueueState, flow: number, row: FlowRow): boolean {
  const { runnable = 0 } = row.phases ?? {};
  if (runnable === 0 || row.children === undefined) return runnable > 0;
  const calls = flows
    .steps(flow, row)
    .filter(({ call, durable }) => call && durable?.phase === 'running');
  return runnable > calls.length;
}
