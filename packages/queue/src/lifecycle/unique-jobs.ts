// Decides whether a job holds its dedup ID against a new message, and applies what a duplicate does to that job.
import { has } from '@rrmq/contract/features';
import { type DeliveryHistory, hasFailed } from '../message/delivery-history.ts';
import { type IncomingMessage, decodedOf } from '../message/incoming-message.ts';
import { type JobFields, hasJobFields, needsJobRules } from '../message/job-fields.ts';
import { jobFieldsIn } from '../message/message-encoding.ts';
import { type Message, type MessageMeta, metaOf } from '../message/message.ts';
import { endRun } from '../observations/job-runs.ts';
import type { Holder } from '../state/jobs/dedup-holders.ts';
import { ensureJobCounters } from '../state/jobs/topic-jobs.ts';
import type { QueueState } from '../state/queue-state.ts';
import { type Topic, liveCount, stateOf } from '../state/topics/topic.ts';
import { awaitsPurge } from './cancellation.ts';
import { detach, reattach } from './edits.ts';
import { saveFirstDelivery } from './extend-lease.ts';
import { makeReadyAgain } from './retry.ts';
import { delayOf, lifetimeOf, rewriteMessage, timingOf } from './transitions.ts';

/** Returns whether a message is a duplicate only if the holder has not started. */
export const needsUnstarted = (holder: Holder, message: IncomingMessage): boolean =>
  holder.job?.dedupUntil === 'started' || message.job?.dedupUntil === 'started';

/** Returns whether a live job does the work that a new message with its dedup ID asks for. */
export function absorbs(
  state: QueueState,
  topic: Topic,
  holder: Holder,
  message: IncomingMessage,
): boolean {
  const meta = holder.run.readHead();
  const isRunning = topic.leases.get(meta.sequence)?.prefetched === false;
  if (!isRunning && (meta.expiresAt ?? Infinity) <= state.at) return false;
  if (awaitsPurge(topic, holder.run)) return false;
  if (!needsUnstarted(holder, message)) return true;
  // Other jobs depend on the result of a step, so its content must stay.
  if (isRunning || holder.job?.step !== undefined) return false;
  const changesKey = message.job?.onDuplicate === 'replace' && message.key !== meta.key;
  if (changesKey && namesRateTimer(topic, meta)) return false;
  return (
    !hasFailed(historyOf(topic, meta)) &&
    state.attempts.find(topic, meta.sequence)?.ownFlow === undefined
  );
}

/**
 * Returns whether a job may hold its dedup ID forever while subscribers miss the later jobs. That is the case if it is
 * ready in a topic that has never had a consumer, and a subscriber may lack a copy or may have run it.
 */
export function isStranded(state: QueueState, topic: Topic, { run }: Holder): boolean {
  if (topic.counters.delivered > 0 || stateOf(topic, run.sequence) !== 'ready') return false;
  return topic.subscribers.some(({ topic: name, copied }) => {
    const subscriber = state.topics.get(name);
    if (subscriber === undefined) return false;
    if (copied === 0 || subscriber.counters.delivered > 0) return true;
    if (!has(state, 'filteredFollowUps')) return false;
    // A copy does not record its original, so only a complete set of copies proves that it exists.
    const hasAllCopies =
      copied === topic.counters.published &&
      liveCount(subscriber) === subscriber.counters.published &&
      liveCount(subscriber) >= copied;
    return !hasAllCopies || subscriber.subscribers.length > 0;
  });
}

/** Returns whether the timer of a key's rate limit is stored under a message's sequence. Two keys cannot share a sequence. */
const namesRateTimer = ({ keyRates }: Topic, { key, sequence }: MessageMeta): boolean =>
  key !== undefined && keyRates.find(key)?.sequence === sequence;

const historyOf = ({ leases, delayed, ready }: Topic, meta: MessageMeta): DeliveryHistory =>
  (leases.get(meta.sequence) ?? delayed.find(meta.sequence))?.history ?? ready.historyOf(meta);

/**
 * Ensures that only a future delivery can complete a job. A consumer may have started a prefetched job without telling
 * the cluster, and that run would miss the latest request.
 */
export function revokeDeliveries(state: QueueState, topic: Topic, meta: MessageMeta): void {
  const { sequence } = meta;
  const { deliveries } = historyOf(topic, meta);
  const lease = topic.leases.get(sequence);
  if (lease !== undefined) {
    saveFirstDelivery(state, topic, lease);
    endRun(state, topic, lease, 'interrupted');
    topic.leases.delete(lease);
    makeReadyAgain(state, topic, lease);
  }
  if (deliveries > 0) state.attempts.update(topic, sequence, { revokedThrough: deliveries });
}

/** Gives a ready or delayed job the content and the options of a new message. */
export function replaceJob(
  state: QueueState,
  topic: Topic,
  meta: MessageMeta,
  message: IncomingMessage,
): void {
  const { sequence, dedupId } = meta;
  const before = topic.live.get(sequence);
  const { contentType, body, key, priority, attributes } = decodedOf(message);
  const job = mergeJobFields(jobFieldsIn(before.head()), message.job);
  const { expiresAt } = lifetimeOf(state, topic, message);
  const kept = { sequence, dedupId, publishedAt: before.publishedAt };
  const after: Message = { ...kept, contentType, body, key, priority, attributes, job, expiresAt };
  const { history, blocks } = detach(state, topic, meta);
  if (blocks) topic.ready.unblock(meta);
  if (needsJobRules(job)) ensureJobCounters(topic);
  rewriteMessage(state, topic, meta.bytes, after);
  const delay = delayOf(state, timingOf(topic, message));
  reattach(state, topic, metaOf(after), { history, blocks: false, delay });
}

/** Returns the job fields after a replacement. The fields that identify the job stay, because the job index has them. */
export function mergeJobFields(
  before: JobFields | undefined,
  given: JobFields | undefined,
): JobFields | undefined {
  const { dedupUntil, links, origin } = before ?? {};
  const {
    dedupUntil: _dedupUntil,
    onDuplicate: _onDuplicate,
    links: _links,
    ...options
  } = given ?? {};
  const job = {
    ...options,
    ...(dedupUntil && { dedupUntil }),
    ...(links && { links }),
    ...(origin && { origin }),
  };
  return hasJobFields(job) ? job : undefined;
}
