// Moves messages into and out of the dead letters of a topic, and expires them. `state/dead-letter-table.ts` stores them.
import { RECEIVE_BYTES_MAX } from '../limits.ts';
import type { MessageMeta } from '../message/message.ts';
import type { DeathReason } from '../queue-view.ts';
import type { Lease } from '../state/lease-run.ts';
import { SETTLED } from '../state/leases.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { Topic } from '../state/topic.ts';
import { removeBodies, removeMessage } from './transitions.ts';

/** A message that has left its state, and its history. */
type DetachedMessage = Pick<Lease, 'meta' | 'history'>;

/** Makes a dead letter of a message whose lease is over: at once, or with the next `advance`. */
export function deadLetter(
  state: QueueState,
  topic: Topic,
  lease: Lease,
  reason: DeathReason,
): void {
  if (!mayDeadLetter(state)) {
    const { gapMs: gapMsBefore } = state;
    topic.leases.set({ ...lease, deadline: SETTLED, lengthMs: 0, gapMsBefore });
    return;
  }
  addDeadLetter(state, topic, lease, reason);
  topic.ready.unblock(lease.meta);
}

/** Dead letters are copies, and wait for the next flush: a thousand of 8 MiB would be more than memory takes. */
export const mayDeadLetter = ({ deadLetteredBytes }: QueueState): boolean =>
  deadLetteredBytes < RECEIVE_BYTES_MAX;

export function addDeadLetter(
  state: QueueState,
  topic: Topic,
  { meta, history }: DetachedMessage,
  reason: DeathReason,
): void {
  const message = topic.live.get(meta.sequence).read();
  topic.dead.add({ message, history, death: { at: state.at, reason } });
  topic.counters.deadLettered += 1;
  state.deadLetteredBytes += meta.bytes;
  removeBodies(state, topic, meta.sequence, [meta.bytes]);
}

/** Discards an expired message or makes a dead letter of it, as the topic says. */
export function expire(state: QueueState, topic: Topic, message: DetachedMessage): void {
  if (topic.settings.onExpiry === 'dead-letter')
    return addDeadLetter(state, topic, message, 'expired');
  topic.counters.discardedExpired += 1;
  return removeMessage(state, topic, message.meta);
}

/** Takes a dead letter out of its topic. A redrive may have been waiting to move it. */
export function removeDeadLetter(state: QueueState, topic: Topic, meta: MessageMeta): void {
  const { redrive, dead } = topic;
  dead.remove(meta);
  state.dedup.left(topic.slot, meta, state.at);
  if (redrive === undefined) return;
  topic.redrive = { ...redrive, waitsFor: undefined, unmet: Math.min(redrive.unmet, dead.count) };
}
