// Times the runs of jobs with `RunClocks`, and reports their outcomes to the `JobWatcher`. Nothing
// here changes the replicated state or the budget.
import type { Lease, LeaseRun } from '../state/leases/lease-run.ts';
import { type QueueState, findGrantTime } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';
import { findJobName } from './attempt-outcomes.ts';
import { DurableRun, type EndedRuns } from './run-clocks.ts';
import { readable } from './write-only.ts';

/** The parts of an ack that matter for its run time. Only jobs without a name share a token. */
interface TimedAck {
  readonly runMs: number | undefined;
  readonly part: unknown;
}

interface ReportedStep {
  readonly kind: string;
  /** Set if an earlier request has recorded the step. */
  readonly known?: unknown;
  readonly started?: unknown;
  readonly durationMs?: number | undefined;
}

/** Returns whether a step is new, or whether its function has just started or ended. */
const isNews = ({ kind, known, started, durationMs }: ReportedStep): boolean =>
  known === undefined || (kind === 'run' && (started ?? durationMs) !== undefined);

/** How a run has ended without an ack. An `unused` lease may only have been prefetched. */
type RunEnd = 'failed' | 'interrupted' | 'unused' | 'expired';

/** Returns when a delivery started, or when it was last known to be in a prefetch buffer. */
function findRunStart(state: QueueState, lease: Lease): number {
  const noted = readable(state.attemptStarts).find(lease.slot, lease.sequence);
  return noted?.delivery === lease.history.deliveries ? noted.at : findGrantTime(state, lease);
}

function takeDurableRun(state: QueueState, topic: Topic, lease: Lease): DurableRun | undefined {
  const flow = topic.jobs?.hasSteps ? state.attempts.find(topic, lease.sequence)?.ownFlow : 0;
  const run = flow ? readable(state.runClocks).takeDurableRun(flow) : undefined;
  return run?.delivery === lease.history.deliveries ? run : undefined;
}

/** Returns the time of the runs before a delivery, or `undefined` if this node has missed one. */
function sumEarlierRuns(runs: EndedRuns | undefined, delivery: number): number | undefined {
  if (runs?.delivery === delivery) return runs.earlierMs;
  if (runs?.delivery === delivery - 1) return runs.earlierMs + runs.latestMs;
  return delivery === 1 ? 0 : undefined;
}

/** Notes a request with durable steps. Call this before the steps change. */
export function noteSteps(
  state: QueueState,
  lease: Lease,
  flow: number,
  { steps, suspends }: { readonly steps: readonly ReportedStep[]; readonly suspends: boolean },
): void {
  const clocks = readable(state.runClocks);
  let run = clocks.findDurableRun(flow);
  if (run?.delivery !== lease.history.deliveries) {
    run = new DurableRun(lease.history.deliveries, findRunStart(state, lease));
    clocks.keepDurableRun(flow, run);
  }
  run.hasWaited ||= steps.some(({ kind }) => kind !== 'run');
  if (steps.some(isNews)) run.quietSince = state.at;
  else if (suspends) run.endWait(state.at);
}

/** Adds a run to the time of a job that has not completed. Call this before its lease ends. */
export function endRun(state: QueueState, topic: Topic, lease: Lease, end: RunEnd): void {
  const { slot, sequence, prefetched } = lease;
  const delivery = lease.history.deliveries;
  if (end === 'failed' || (end === 'expired' && !prefetched))
    state.jobWatcher?.failed(topic, findJobName(state, topic, sequence), sequence);
  const durable = takeDurableRun(state, topic, lease);
  const clocks = readable(state.runClocks);
  const earlierMs = sumEarlierRuns(clocks.takeRuns(slot, sequence), delivery);
  if (earlierMs === undefined) return;
  // A worker that has let its lease expire may have died just after its last request.
  const heardAt = Math.max(findGrantTime(state, lease), durable?.quietSince ?? 0);
  const spanMs = (end === 'expired' ? heardAt : state.at) - findRunStart(state, lease);
  const isUnused = end === 'unused' && durable === undefined;
  const latestMs = isUnused ? 0 : Math.max(spanMs - (durable?.waitedMs ?? 0), 0);
  clocks.keepRuns(slot, sequence, { delivery, latestMs, earlierMs });
}

/** Counts an acked job. Call this before its lease ends. */
export function completeRun(state: QueueState, topic: Topic, lease: Lease, ack: TimedAck): void {
  const { jobWatcher, at } = state;
  const { slot, sequence } = lease;
  const delivery = lease.history.deliveries;
  const hasSteps = topic.jobs?.hasSteps === true;
  if (jobWatcher === undefined && delivery === 1 && !hasSteps) return;
  const clocks = readable(state.runClocks);
  const durable = takeDurableRun(state, topic, lease);
  const earlierMs = sumEarlierRuns(clocks.takeRuns(slot, sequence), delivery);
  let runMs = durable?.hasWaited ? undefined : ack.runMs;
  // A handler that has continued after a suspension reports the time since its first run.
  if (runMs === undefined || (hasSteps && delivery > 1)) {
    const spanMs = at - findRunStart(state, lease) - (durable?.waitedMs ?? 0);
    runMs = Math.min(runMs ?? Infinity, Math.max(spanMs, 0));
  }
  const totalMs = earlierMs === undefined ? undefined : earlierMs + runMs;
  if (totalMs !== undefined && topic.settings.retention && (delivery > 1 || durable))
    clocks.keepTotal(slot, sequence, totalMs);
  if (jobWatcher === undefined) return;
  const name = ack.part === undefined ? findJobName(state, topic, sequence) : '';
  jobWatcher.completed(topic, name, sequence, 1);
  if (totalMs !== undefined) jobWatcher.timed(topic, name, totalMs, 1);
}

/** Counts consecutive jobs of a topic without durable steps, whose first leases are unchanged. */
export function completeFirstRuns(
  state: QueueState,
  topic: Topic,
  { run, first, count }: { readonly run: LeaseRun; readonly first: number; readonly count: number },
  ack: TimedAck,
): void {
  const { jobWatcher, at } = state;
  if (jobWatcher === undefined) return;
  const name = ack.part === undefined ? findJobName(state, topic, first) : '';
  jobWatcher.completed(topic, name, first, count);
  jobWatcher.timed(topic, name, ack.runMs ?? at - findGrantTime(state, run.grant), count);
}

/** Counts a job that was popped, which is a completion without a run of its own. */
export function countPop(state: QueueState, topic: Topic, sequence: number): void {
  state.jobWatcher?.completed(topic, findJobName(state, topic, sequence), sequence, 1);
  closeRuns(state, topic, sequence);
}

/** Reports the runs of a job that ends without an ack. Call this before its message is removed. */
export function closeRuns(state: QueueState, topic: Topic, sequence: number): void {
  const runs = readable(state.runClocks).takeRuns(topic.slot, sequence);
  const totalMs = runs === undefined ? 0 : runs.earlierMs + runs.latestMs;
  if (totalMs === 0) return;
  state.jobWatcher?.timed(topic, findJobName(state, topic, sequence), totalMs, 1);
}
