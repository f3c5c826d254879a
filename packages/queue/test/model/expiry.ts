// When a message expires. See `docs/reference/semantics/publishing.md#time-to-live`.
import { has } from '@rrmq/contract/features';
import type { NewMessage } from '../../src/message/message.ts';
import { charge } from './budget.ts';
import { ownStepOf } from './flow-steps.ts';
import type { Delay, ModelMessage } from './model-message.ts';
import { delayIn, statusOf } from './new-messages.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

/** Returns how long from now a message lives under the topic's time to live, if it has this delay. */
export function topicTtlOf(
  state: ReferenceState,
  { settings: { ttlMs } }: ReferenceTopic,
  delay: Delay,
): number | undefined {
  const status = statusOf(state, delay);
  if (ttlMs === undefined || status.state !== 'delayed' || !has(state, 'dueTtls')) return ttlMs;
  return ttlMs + status.until - (status.byClock ? state.at - state.aheadMs : state.at);
}

/** Returns how long from now a new message lives. */
export const ttlOf = (
  state: ReferenceState,
  topic: ReferenceTopic,
  message: NewMessage,
): number | undefined => message.ttlMs ?? topicTtlOf(state, topic, delayIn(topic, message));

export function setTtl(
  { at }: ReferenceState,
  held: ModelMessage,
  ttlMs: number | undefined,
): void {
  held.message = { ...held.message, expiresAt: ttlMs === undefined ? undefined : at + ttlMs };
}

export function hasBegun(state: ReferenceState, held: ModelMessage): boolean {
  const calls = (has(state, 'dueTtls') && ownStepOf(state, held)?.flow.job?.calls) || [];
  return calls.some(({ durable: { kind, phase, optional, recordedIn } }) => {
    if (kind !== 'signal') return kind !== 'run' || phase === 'completed';
    return phase !== 'kept' && (recordedIn !== undefined || !optional);
  });
}

/** Removes the expiry of a job that has begun, and returns whether it did. */
export function endTtl(state: ReferenceState, topic: ReferenceTopic, held: ModelMessage): boolean {
  if (held.message.expiresAt === undefined || !hasBegun(state, held)) return false;
  charge(state, topic, held);
  setTtl(state, held, undefined);
  return true;
}
