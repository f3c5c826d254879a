// Records when deliveries start.
import { has } from '@rrmq/contract/features';
import type { Lease, ModelMessage } from './model-message.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

export interface HeldInTopic {
  readonly topic: ReferenceTopic;
  readonly held: ModelMessage;
}

export interface Leased extends HeldInTopic {
  readonly lease: Lease;
}

/**
 * Returns when a delivery started. Unless the time was saved, it is the deadline of the lease minus the length by which
 * time without a leader can still extend the lease.
 */
export function startOf({ at }: ReferenceState, { held, lease }: Leased): number {
  const { endsAt, leaseMs, registeredAt } = lease;
  return held.startedAt ?? Math.min(registeredAt - (leaseMs - (registeredAt - endsAt)), at);
}

/** Saves the start of a delivery whose lease is being extended. A prefetched message starts with its extension. */
export function saveStart(state: ReferenceState, target: Leased): void {
  const { topic, held, lease } = target;
  if (topic.settings.retention === undefined) return;
  held.startedAt ??= lease.prefetched ? state.at : startOf(state, target);
}

/** Saves the start of a first delivery whose lease is being extended or ends without an ack. */
export function saveFirstDelivery(state: ReferenceState, target: Leased): void {
  const { topic, held } = target;
  if (topic.usesJobs && held.deliveries === 1 && has(state, 'firstDeliveryTimes'))
    held.firstDeliveredAt ??= startOf(state, target);
}
