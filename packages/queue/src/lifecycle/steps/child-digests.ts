// Stores the digests with which a worker matches its bodies to the children of a `calls` step.
import type { StepRow } from '../../state/jobs/flow-rows.ts';
import type { StepId } from '../../state/jobs/flows.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { CallDigests } from '../../views/job-view.ts';
import { changeStep } from './step-changes.ts';

/** Returns whether a step has digests, and they are not the given ones. */
export const hasOtherDigests = ({ digests }: StepRow, given: CallDigests): boolean =>
  digests !== undefined &&
  (digests.ordered !== given.ordered || digests.unordered !== given.unordered);

/** Gives a step its first or its new digests. This raises the revision, so workers see them. */
export function storeDigests(
  state: QueueState,
  id: StepId,
  before: StepRow,
  { each, ordered, unordered }: CallDigests & { readonly each: Buffer },
): StepRow {
  state.flows.setChildDigests(id, each, before.digests === undefined);
  return changeStep(state, id, { before, after: { ...before, digests: { ordered, unordered } } });
}
