import { has } from '@rrmq/contract/features';
import { stepOf } from './flow-steps.ts';
import type { ModelMessage } from './model-message.ts';
import type { ModelStep, ReferenceState } from './state.ts';

/** Returns the step that a message is in its parent, followed by those of its ancestors, as long as they are stored. */
export function listLineage(state: ReferenceState, held: ModelMessage): ModelStep[] {
  const step = stepOf(state, held);
  if (step === undefined) return [];
  const [own] = step.flow.job ? step.flow.steps : [];
  const isStored =
    own && state.topics.includes(own.topic) && own.topic.find(own.held.message.sequence);
  return isStored ? [step, ...listLineage(state, own.held)] : [step];
}

/** Returns whether a cancellation that has begun will reach a message. No history is deep enough for `ANCESTOR_READS_MAX`. */
export const awaitsCancellation = (state: ReferenceState, held: ModelMessage): boolean =>
  has(state, 'flowTurns') &&
  listLineage(state, held).some((step) => {
    const { job, steps, cancelsChildren = false } = step.flow;
    const [own] = steps;
    if (job === undefined || own === undefined) return false;
    if (own.status === 'completed') return cancelsChildren;
    if (own.status === 'removed' || !state.topics.includes(own.topic)) return true;
    return job.forgetting?.has(step.parent ?? step) === true;
  });
