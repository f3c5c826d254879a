// Consistency rules for one flow, shared by store verification and restores.
import {
  type FlowRow,
  type StepRow,
  type StepStatus,
  failuresOf,
  flowStateOf,
  isDeadChild,
  isOpenStep,
} from '../state/jobs/flow-rows.ts';
import { ensure } from '../store/store-map.ts';

export const isFlowValid = (flow: FlowRow): boolean =>
  failuresOf(flow).cancelled <= flow.failed &&
  (flowStateOf(flow) === 'running') === (flow.finishedAt === undefined);

export const isStepValid = ({ status, hasFinished, hasResult, waitingFor }: StepRow): boolean =>
  status === 'completed'
    ? hasFinished && waitingFor === 0
    : !hasResult && (hasFinished || status === 'live');

/** Checks the counters and the graph of a flow against all of its steps. Throws `StoreCorrupt`. */
export function checkSteps(number: number, flow: FlowRow, steps: readonly StepRow[]): void {
  const count = (...statuses: StepStatus[]): number =>
    steps.filter(({ status }) => statuses.includes(status)).length;
  ensure(
    flow.size === steps.length &&
      (flow.dedupUntil !== undefined || flow.name === steps.at(-1)?.name) &&
      areDurableStepsValid(flow, steps) &&
      flow.completed === count('completed') &&
      flow.failed === count('dead', 'skipped', 'removed') &&
      flow.open === steps.filter(isOpenStep).length + Number(flow.job?.isRetained === true),
    `flow ${number} contradicts its steps`,
  );
  ensure(isGraphValid(steps), `flow ${number} has inconsistent dependencies`);
}

function areDurableStepsValid({ job }: FlowRow, steps: readonly StepRow[]): boolean {
  if (job === undefined)
    return steps.every(({ durable, timer }) => (durable ?? timer) === undefined);
  const isValid = ({ durable, timer, status }: StepRow, position: number): boolean =>
    durable !== undefined &&
    (durable.kind === 'job') === (position === 0) &&
    durable.order <= job.lastOrder &&
    (timer === undefined || (status === 'live' && timer.at === durable.until));
  const status = steps[0]?.status;
  return (
    steps.every(isValid) &&
    job.deadChildren === steps.filter(isDeadChild).length &&
    (job.isSuspended ? status === 'live' : job.wake === undefined) &&
    (!job.isRetained || status === 'completed')
  );
}

/** Returns whether the lists of dependents mirror the lists of dependencies, and whether no step has stopped waiting early. */
function isGraphValid(steps: readonly StepRow[]): boolean {
  const mirrored = steps.map(() => 0);
  for (const [position, step] of steps.entries()) {
    for (const dependency of step.after.toArray()) {
      const [dependents, next = 0] = [steps[dependency]?.dependents, mirrored[dependency]];
      if (next >= (dependents?.length ?? 0) || dependents?.at(next) !== position) return false;
      mirrored[dependency] = next + 1;
    }
    const { waitingFor, after } = step;
    if (waitingFor > after.length || waitingFor < awaitedBy(step, steps).length) return false;
  }
  return steps.every(({ dependents }, position) => dependents.length === mirrored[position]);
}

/** Returns the dependencies that a step has to wait for. */
const awaitedBy = ({ after, runAnyway }: StepRow, steps: readonly StepRow[]): StepRow[] =>
  after
    .toArray()
    .flatMap((position) => steps[position] ?? [])
    .filter(({ status, hasFinished }) => (runAnyway ? !hasFinished : status !== 'completed'));

/**
 * Returns whether a step has yet to learn that one of its dependencies has finished. A notification cannot fail a step
 * whose topic was deleted, so such an orphan stays live until another task ends it.
 */
export const needsNotification = (
  steps: readonly StepRow[],
  isOrphan: (step: StepRow) => boolean,
): boolean =>
  steps.some((step) => {
    const awaited = awaitedBy(step, steps);
    const mustFail = step.status === 'live' && awaited.some(({ hasFinished }) => hasFinished);
    return (mustFail && !isOrphan(step)) || step.waitingFor > awaited.length;
  });
