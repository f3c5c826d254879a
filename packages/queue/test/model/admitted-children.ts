// Decides which children of a `calls` step wait, because their key tracks too many jobs.
import { ADMITTED_JOBS_MAX, ADMITTED_JOBS_RESERVE_MAX } from '../../src/limits.ts';
import type { Delay, MessageStatus } from './model-message.ts';
import { limitsOf } from './rate-limits.ts';
import type { CallStep, ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

export const waitForKey = (delay: Delay): MessageStatus => ({
  state: 'waiting',
  awaited: { size: 0 },
  delay,
  isUntracked: true,
});

export function hasRoom(
  state: ReferenceState,
  { call }: CallStep,
  topic: ReferenceTopic,
  key: string | undefined,
): boolean {
  const admitted = call.children.filter(({ status, awaitsKey }) => status === 'live' && !awaitsKey);
  if (key === undefined || admitted.length === 0) return true;
  const isBusy = admitted.length >= (limitsOf(topic.settings, key).concurrency ?? Infinity);
  const limits = [state.limits.steps, isBusy ? ADMITTED_JOBS_MAX : ADMITTED_JOBS_RESERVE_MAX];
  return limits.every((limit) => topic.heldKeys.tracked(key).length < limit);
}

export function mustAwaitKey(
  state: ReferenceState,
  step: CallStep,
  topic: ReferenceTopic,
  key: string | undefined,
): boolean {
  if (!step.flow.claims?.some((claim) => claim.topic === topic && claim.key === key)) return false;
  return step.call.children.some(({ awaitsKey }) => awaitsKey) || !hasRoom(state, step, topic, key);
}
