// Consistency rules for one flow, shared by store verification and restores.
import { NO_CHILDREN, addChildCounts } from '../state/jobs/children.ts';
import type { DurableRow, StoredPhase } from '../state/jobs/durable-rows.ts';
import {
  type FlowRow,
  NO_PHASES,
  type StepRow,
  type StepStatus,
  failuresOf,
  countLeftOut,
  flowStateOf,
  isDeadChild,
  isUnrelatedCall,
  isOpenStep,
} from '../state/jobs/flow-rows.ts';
import { addPhase } from '../state/jobs/step-revisions.ts';
import { ensure } from '../store/store-map.ts';
import type { StepKind } from '../views/job-view.ts';
import { isCallValid } from './child-rules.ts';

export const isFlowValid = (flow: FlowRow): boolean =>
  failuresOf(flow).cancelled + (flow.phases?.forgotten ?? 0) <= flow.failed &&
  (flow.awaitedRoom === undefined || flow.job?.isSuspended === true) &&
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
      (flow.reservedUntil !== undefined || flow.name === steps.at(-1)?.name) &&
      areDurableStepsValid(flow, steps) &&
      areResultSizesValid(flow, steps) &&
      areChildCountsValid(flow, steps) &&
      flow.completed === count('completed') &&
      flow.failed === count('dead', 'skipped', 'removed') &&
      flow.open ===
        steps.filter(isOpenStep).length +
          Number(flow.job?.isRetained === true) +
          Number((flow.children?.open ?? 0) > 0),
    `flow ${number} contradicts its steps`,
  );
  ensure(isGraphValid(steps), `flow ${number} has inconsistent dependencies`);
}

function areChildCountsValid(
  { children, leftOutChildren = 0 }: FlowRow,
  steps: readonly StepRow[],
): boolean {
  const isStep = ({ awaitsKey, deadLinks, settledAs }: StepRow): boolean =>
    (awaitsKey ?? deadLinks ?? settledAs) === undefined;
  if (!steps.every((step) => isStep(step) && isCallValid(step))) return false;
  if (leftOutChildren !== steps.reduce((sum, step) => sum + countLeftOut(step), 0)) return false;
  if (children === undefined) return steps.every(({ call }) => call === undefined);
  const counted = steps.reduce((sum, step) => addChildCounts(sum, step), NO_CHILDREN);
  const names = ['total', 'completed', 'failed', 'open'] as const;
  return names.every((name) => children[name] === counted[name]);
}

function areResultSizesValid(flow: FlowRow, steps: readonly StepRow[]): boolean {
  const total = steps.reduce((sum, { largeResultBytes = 0 }) => sum + largeResultBytes, 0);
  return (
    (flow.largeResultBytes ?? 0) === (flow.job === undefined ? 0 : total) &&
    steps.every(({ hasResult, largeResultBytes }) => hasResult || largeResultBytes === undefined)
  );
}

const FAILED: readonly StepStatus[] = ['dead', 'skipped', 'removed'];

/** The statuses and the kinds of step that each phase allows. Without `kinds`, it allows all of them. */
const PHASE_RULES: Record<
  StoredPhase,
  { readonly statuses: readonly StepStatus[]; readonly kinds?: readonly StepKind[] }
> = {
  pending: { statuses: ['live'], kinds: ['job', 'call', 'calls', 'signal', 'sleep'] },
  running: { statuses: ['live'], kinds: ['run', 'calls'] },
  retrying: { statuses: ['live'], kinds: ['run'] },
  due: { statuses: ['live'], kinds: ['run'] },
  kept: { statuses: ['completed'], kinds: ['signal'] },
  completed: { statuses: ['completed'] },
  'timed-out': { statuses: ['completed'], kinds: ['signal'] },
  failed: { statuses: FAILED },
  exhausted: { statuses: ['removed'], kinds: ['run'] },
  caught: { statuses: ['live', 'completed', ...FAILED], kinds: ['run', 'call', 'calls'] },
  forgotten: { statuses: ['removed'], kinds: ['run', 'call', 'calls', 'signal', 'sleep'] },
};

function isPhaseValid({ status, hasResult }: StepRow, durable: DurableRow): boolean {
  const { kind, phase, until, hasSpares } = durable;
  const { statuses, kinds = [kind] } = PHASE_RULES[phase];
  const hasPayload = kind === 'signal' && (phase === 'kept' || phase === 'completed');
  return (
    statuses.includes(status) &&
    kinds.includes(kind) &&
    (hasPayload ? hasResult : hasSpares === undefined) &&
    (phase !== 'retrying' || until !== undefined)
  );
}

/** Checks the counts of phases, and that the list of recent changes leads to every step that changed recently. */
function areRevisionsValid(flow: FlowRow, steps: readonly StepRow[]): boolean {
  const { phases = NO_PHASES, revisions } = flow;
  const counted = steps.reduce((counts, step) => addPhase(counts, step, 1), NO_PHASES);
  const [last, recent] = [revisions?.last ?? 0, revisions?.recent.toArray() ?? []];
  const isListed = ({ durable }: StepRow, position: number): boolean => {
    const { revision = 0, firstRevision = 0 } = durable ?? {};
    const age = last - revision;
    if (age < 0 || firstRevision > revision) return false;
    return age >= recent.length || recent.at(-1 - age) === position;
  };
  return (
    counted.runnable === phases.runnable &&
    counted.kept === phases.kept &&
    counted.forgotten === phases.forgotten &&
    recent.length <= last &&
    recent.every((position) => position > 0 && position < steps.length) &&
    steps.every(isListed)
  );
}

function areDurableStepsValid(flow: FlowRow, steps: readonly StepRow[]): boolean {
  const { job, revisions, resumedDelivery, rerunFrom } = flow;
  if (job === undefined) {
    const isPlain = (revisions ?? resumedDelivery ?? rerunFrom) === undefined;
    return isPlain && steps.every(({ durable, timer }) => (durable ?? timer) === undefined);
  }
  const isValid = (step: StepRow, position: number): boolean =>
    step.durable !== undefined &&
    isPhaseValid(step, step.durable) &&
    (step.durable.kind === 'job') === (position === 0) &&
    step.durable.order <= job.lastOrder &&
    (step.timer === undefined || (step.status === 'live' && step.timer.at === step.durable.until));
  const status = steps[0]?.status;
  return (
    steps.every(isValid) &&
    areRevisionsValid(flow, steps) &&
    job.deadChildren === steps.filter(isDeadChild).length &&
    (flow.unrelatedCalls ?? 0) === steps.filter(isUnrelatedCall).length &&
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
