// Reads the recent failures of a topic from the replicated state, so that a new leader sees an outage at once.
import { type PeekRange, type PeekedMessage, messageId } from '@rrmq/queue';
import { nameOf } from '../../observations/workers.ts';
import { idText, parseMessageId } from '../selecting/job-lookup.ts';
import { asParked, findDeadLetterTopics, parkedFrom } from '../selecting/parked-jobs.ts';
import { type Cause, findCause } from '../../reasons/reason-groups.ts';
import type { Examined } from './finding.ts';

/** The size of each part of a sample. */
export const SAMPLE = { after: 0, limit: 25, bytesMax: 262_144 } as const;

/** Older dead letters need a redrive, but do not show that jobs are still failing. */
export const DEAD_MS = 15 * 60_000;

/** Number of a durable job's latest steps that are checked for retries. */
const STEPS_MAX = 4;

/** More consecutive expiries of one job would change no finding. */
const EXPIRIES_MAX = 16;

/** Each subscription can have its own dead-letter topic. */
const HOLDERS_MAX = 4;

/** An unfinished or dead job that has failed. */
export interface FailedJob {
  readonly id: string;
  readonly name: string;
  /** A job in a dead-letter topic is `dead`. */
  readonly state: PeekedMessage['state'];
  /** The topic that holds the job. */
  readonly holder: string;
  /** The log times of the failed attempts, oldest first. */
  readonly times: readonly number[];
  /** Number of consecutive expired leases at the end of those attempts. */
  readonly expiries: number;
  readonly cause: Cause;
  /** For the copy of a dead letter, the topic that the job died in. */
  readonly copiedFrom: string | undefined;
}

/** Returns the failed jobs among the first and the last few of each state. */
export function sampleFailures(examined: Examined, previous: readonly FailedJob[]): FailedJob[] {
  const { node, topic, stats, now } = examined;
  const read = (name: string, state: PeekRange['state'], order: 'oldest' | 'newest') =>
    node.queue.peek(name, { ...SAMPLE, state, order })?.messages ?? [];
  const retrying = node.queue.countRetrying(topic.name) ?? stats.delayed;
  const { waiting = 0, dead, leased, ready, failed, deadLettered } = stats;
  const parts = [
    [retrying > SAMPLE.limit, 'retrying', 'oldest'],
    [retrying > 0, 'retrying', 'newest'],
    [dead > 0, 'dead', 'newest'],
    [leased > 0, 'leased', 'oldest'],
    [ready > 0 && failed > 0, 'ready', 'oldest'],
    [waiting > 0, 'waiting', 'newest'],
  ] as const;
  const jobs = parts.flatMap(([isUsed, state, order]) =>
    isUsed
      ? read(topic.name, state, order).flatMap((each) => toFailedJob(examined, each) ?? [])
      : [],
  );
  const holders = deadLettered > 0 ? findDeadLetterTopics(node.queue, topic) : [];
  for (const { name, number } of holders.slice(0, HOLDERS_MAX)) {
    for (const peeked of read(name, 'ready', 'newest')) {
      const { message } = peeked;
      if (parkedFrom(peeked, number) !== topic.name) continue;
      jobs.push({
        id: idText(message.job?.links?.original ?? { topicNumber: number, ...message }),
        name: nameOf(message),
        state: 'dead',
        holder: name,
        times: [message.publishedAt],
        expiries: 0,
        cause: findCause(asParked(peeked), node.queue),
        copiedFrom: undefined,
      });
    }
  }
  const recent = jobs.filter((job) => job.state !== 'dead' || lastTimeOf(job) > now - DEAD_MS);
  // The expiry of a prefetched lease shows only while the job is leased again.
  const returned = previous.filter(({ id, expiries }) => {
    const { sequence = 0 } = parseMessageId(id) ?? {};
    return expiries > 0 && node.queue.message(topic.name, sequence)?.state === 'ready';
  });
  const all = [...returned.slice(0, SAMPLE.limit), ...recent];
  return [...new Map(all.map((job) => [job.id, job])).values()];
}

export const lastTimeOf = ({ times }: FailedJob): number => times.at(-1) ?? 0;

function toFailedJob(examined: Examined, stored: PeekedMessage): FailedJob | undefined {
  const { node, topic } = examined;
  const peeked = withStepRetries(examined, withExpiries(examined, stored));
  const { message, state, history, deliveries, failures, crashes = 0, death } = peeked;
  const last = history.at(-1);
  if (last === undefined || death?.reason === 'expired' || death?.reason === 'overflow')
    return undefined;
  // A rejection without a delivery of its own comes from an operator or from a failed dependency.
  if (last.kind === 'rejected' && deliveries <= failures + crashes) return undefined;
  // A durable job that waits has got past its earlier failures.
  if (state === 'waiting' && peeked === stored) return undefined;
  if (state === 'dead' && node.queue.obstacles.isConsequence(peeked)) return undefined;
  return {
    id: messageId(topic.number, message.sequence),
    name: nameOf(message),
    state,
    holder: topic.name,
    times: history.map(({ at }) => at),
    expiries: countExpiries(history),
    cause: findCause(peeked, node.queue),
    copiedFrom: message.job?.deadCopy?.topic,
  };
}

/**
 * Adds the expired leases that a history omits because the job was only prefetched. The SDKs receive most jobs that way,
 * so the first crash of a worker leaves no other trace. The times are estimates.
 */
function withExpiries({ node, topic, now }: Examined, peeked: PeekedMessage): PeekedMessage {
  const { message, history, until = now } = peeked;
  const { sequence } = message;
  const count = Math.min(node.queue.countExpiredLeases(topic.name, sequence), EXPIRIES_MAX);
  if (count <= countExpiries(history)) return peeked;
  const { leaseMs } = topic.settings;
  const startedAt = node.queue.attemptStart({ topicNumber: topic.number, sequence });
  const lastAt = Math.min(startedAt ?? until - leaseMs, now);
  const expiries = Array.from({ length: count }, (_, index) => {
    const at = Math.max(lastAt - (count - 1 - index) * leaseMs, message.publishedAt);
    return { at, kind: 'lease-expired', reason: '' } as const;
  });
  const earlier = history.slice(0, history.length - countExpiries(history));
  return { ...peeked, history: [...earlier, ...expiries] };
}

const countExpiries = (history: PeekedMessage['history']): number =>
  history.length - 1 - history.findLastIndex(({ kind }) => kind !== 'lease-expired');

/** Replaces the history of a durable job with that of a step that is being retried, whose failures the job does not count. */
function withStepRetries({ node }: Examined, peeked: PeekedMessage): PeekedMessage {
  const { ownFlow, state } = peeked;
  if (ownFlow === undefined || state === 'dead') return peeked;
  const { flows } = node.queue;
  for (const position of flows.positions(ownFlow).slice(-STEPS_MAX)) {
    const { phase, attempts = [] } = flows.step(ownFlow, position)?.durable ?? {};
    if (attempts.length === 0 || (phase !== 'retrying' && phase !== 'due' && phase !== 'running'))
      continue;
    const history = attempts.map(
      ({ finishedAt, reason }) => ({ at: finishedAt, kind: 'nack', reason }) as const,
    );
    return { ...peeked, history };
  }
  return peeked;
}
