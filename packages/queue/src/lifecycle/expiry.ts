// Ends the time to live of a job that has begun its durable work.
import type { MessageMeta } from '../message/message.ts';
import { hasBegun } from '../state/jobs/begun-jobs.ts';
import type { Lease } from '../state/leases/lease-run.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';
import { setExpiry, unwatchExpiry } from './transitions.ts';

const isExempt = (state: QueueState, topic: Topic, { sequence }: MessageMeta): boolean =>
  hasBegun(state, state.attempts.find(topic, sequence)?.ownFlow);

/** Returns whether the time to live of a live message has passed, and still applies to it. */
export const mustExpire = (state: QueueState, topic: Topic, meta: MessageMeta): boolean =>
  (meta.expiresAt ?? Infinity) <= state.at && !isExempt(state, topic, meta);

/** Removes the expiry of a leased job if it has begun, and returns its current lease. */
export function endTtlOfLease(state: QueueState, topic: Topic, lease: Lease): Lease {
  if (lease.meta.expiresAt === undefined || !isExempt(state, topic, lease.meta)) return lease;
  const changed = { ...lease, meta: setExpiry(state, topic, lease.sequence, undefined) };
  topic.leases.set(changed);
  return changed;
}

/**
 * Removes the expiry of a job that is not leased if it has begun, and returns whether it did. Such a job has an expiry if it
 * began before `dueTtls`, or if a change has given it one.
 */
export function endTtl(state: QueueState, topic: Topic, meta: MessageMeta): boolean {
  if (!isExempt(state, topic, meta)) return false;
  unwatchExpiry(state, topic, meta);
  setExpiry(state, topic, meta.sequence, undefined);
  return true;
}
