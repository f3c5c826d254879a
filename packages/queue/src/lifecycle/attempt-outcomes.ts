// Passes the outcomes of attempts and steps to `AttemptCounts`. Nothing here changes the replicated state or the budget.
import { ByteReader } from '../bytes/byte-reader.ts';
import { hasFailed } from '../message/delivery-history.ts';
import { readStored } from '../message/message-encoding.ts';
import type { Lease } from '../state/leases/lease-run.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';
import type { FailedAttempt } from '../views/failure-view.ts';
import { hasDeadChildren } from './job-outcomes.ts';

/**
 * Reading a name can cost a page from the disk. While nothing fails, a topic reads this many per second, and then only a
 * sample. The interval of the sample is prime, so that names that take turns are all seen.
 */
const NAMES_PER_SECOND = 100;
const SAMPLE_INTERVAL = 31;

/** The later steps of a long job share one count. */
const POSITION_MAX = 16;

const UNNAMED = { name: '', copiedFrom: undefined };

function identify({ live }: Topic, sequence: number): Pick<FailedAttempt, 'name' | 'copiedFrom'> {
  const run = live.find(sequence);
  if (run === undefined || run.isPlain) return UNNAMED;
  const { attributes, job } = readStored(new ByteReader(run.head()), sequence);
  const [, name = ''] = attributes.find(([attribute]) => attribute === 'name') ?? [];
  return { name, copiedFrom: job?.deadCopy?.topic };
}

type Failure = Omit<FailedAttempt, 'at' | 'name' | 'copiedFrom' | 'totals'>;

function describe({ at }: QueueState, topic: Topic, failure: Failure): FailedAttempt {
  const { deadLettered, discardedPurged: purged } = topic.counters;
  return { at, totals: { deadLettered, purged }, ...identify(topic, failure.sequence), ...failure };
}

/** Counts consecutive messages as successes. Call this before the messages are removed. */
export function countSuccesses({ at }: QueueState, topic: Topic, first: number, count = 1): void {
  const counts = topic.attemptCounts;
  counts.succeed('topic', '', at, count);
  counts.succeed('expiries', '', at, count);
  const isExact = counts.hasStreaks || counts.countNames(at, count) <= NAMES_PER_SECOND;
  const interval = isExact ? 1 : SAMPLE_INTERVAL;
  for (let each = Math.ceil(first / interval) * interval; each < first + count; each += interval)
    counts.succeed('name', identify(topic, each).name, at, interval);
}

/** Counts an attempt that has ended with an ack or a suspension. */
export function countSuccess(state: QueueState, topic: Topic, lease: Lease): void {
  const { deliveries } = lease.history;
  countSuccesses(state, topic, lease.sequence);
  if (deliveries > 1) topic.attemptCounts.succeed('resumed', '', state.at);
  if (deliveries > 2 && state.allLeases.expiries.count(lease) > 1)
    topic.attemptCounts.succeed('repeated-expiries', '', state.at);
}

/** Counts a nack or a rejection. A parent that fails because of its child is counted only in the child's topic. */
export function countFailure(state: QueueState, topic: Topic, lease: Lease, reason: string): void {
  const { sequence, history } = lease;
  const stored = topic.jobs && state.attempts.find(topic, sequence);
  if (hasDeadChildren(state, stored)) return;
  const startedAt = findStart(state, lease);
  const attempt = describe(state, topic, {
    sequence,
    startedAt,
    reason,
    isRepeat: hasFailed(history),
  });
  topic.attemptCounts.fail('topic', '', attempt);
  topic.attemptCounts.fail('name', attempt.name, attempt);
  // The suspensions of the same jobs would otherwise hide that they all fail in the end.
  if (stored?.ownFlow !== undefined && history.deliveries > history.events.length + 1)
    topic.attemptCounts.fail('resumed', '', attempt);
}

/** Counts a lease that is about to expire. The SDKs start most jobs while they are prefetched, so those count too. */
export function countExpiry(state: QueueState, topic: Topic, lease: Lease): void {
  const { sequence, lengthMs: leaseMs } = lease;
  const isRepeat = state.allLeases.expiries.count(lease) > 0;
  const startedAt = findStart(state, lease);
  const attempt = describe(state, topic, { sequence, startedAt, reason: '', isRepeat, leaseMs });
  topic.attemptCounts.fail('expiries', '', attempt);
  if (isRepeat) topic.attemptCounts.fail('repeated-expiries', '', attempt);
}

const findStart = ({ attemptStarts, at }: QueueState, { slot, sequence }: Lease): number =>
  Math.min(attemptStarts.find(slot, sequence)?.at ?? at, at);

/** Counts one run of a step function. Without `failure`, the run has succeeded. */
export function countStep(
  state: QueueState,
  topic: Topic,
  { sequence, step, position }: { sequence: number; step: string; position: number },
  failure?: Omit<Failure, 'sequence'>,
): void {
  const attempt = failure && describe(state, topic, { sequence, step, ...failure });
  const { name } = attempt ?? identify(topic, sequence);
  for (const [scope, key] of [
    ['step', step],
    ['position', `${Math.min(position, POSITION_MAX)}\n${name}`],
  ] as const) {
    if (attempt === undefined) topic.attemptCounts.succeed(scope, key, state.at);
    else topic.attemptCounts.fail(scope, key, attempt);
  }
}
