/** Compares the bodies of a repeated `job.callMany` with the children that its step has recorded. */
import type { ChildList } from './child-list.ts';
import type { Difference, StepConflicts } from './step-conflicts.ts';
import { type RecordedStep, hasUnpublished } from './step-journal.ts';
import type { StepRecorder } from './step-recorder.ts';

interface Run {
  readonly conflicts: StepConflicts;
  readonly recorder: StepRecorder;
}

/** Returns the conflict of a repeated call, or else prepares `children` for the recorded order. */
export function matchChildren(
  { conflicts, recorder }: Run,
  step: RecordedStep,
  children: ChildList,
): [problem: string, difference: Difference] | undefined {
  const { key, name, kind } = step;
  const { total, topic, digests: recorded } = step.children ?? {};
  if (total !== children.total)
    return [
      `The job recorded ${key} with ${total} children, but the handler now passes ${children.total} bodies. Compute the bodies in a step.`,
      { kind: 'children' },
    ];
  if (hasUnpublished(step) && topic !== children.topic)
    return [
      `The job has begun to publish the children of ${key} to topic "${topic}", but the handler now passes another topic.`,
      { kind: 'children' },
    ];
  const { digests } = children;
  // The steps of release 0.1.0 have no digests, and match by position.
  if (recorded === undefined || recorded.ordered === digests.ordered) return undefined;
  children.isReordered = recorded.unordered === digests.digestUnordered();
  if (children.isReordered) return undefined;
  const difference: Difference = {
    kind: 'other-bodies',
    calls: [{ name, kind }],
    recorded: recorded.ordered,
    given: digests.ordered,
  };
  if (!conflicts.areBodiesAccepted(difference))
    return [`The job recorded ${key} with other bodies than the handler now passes.`, difference];
  // Later runs then match the new bodies in any order.
  const plan = { topic, total, digests: { ...digests.describe(), replace: true } };
  recorder.add({ name, kind, members: `,"children":${JSON.stringify(plan)}`, isBarrier: true });
  return undefined;
}
