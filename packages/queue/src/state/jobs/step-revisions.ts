// Numbers the changes to the steps of a durable job, so that a worker can fetch only the steps that it lacks.
import { patch } from '../../collections/patch.ts';
import { type FlowRow, NO_PHASES, type PhaseCounts, Positions, type StepRow } from './flow-rows.ts';
import type { Flows } from './flows.ts';

export interface Revised {
  readonly row: FlowRow;
  readonly step: StepRow;
}

interface Revision {
  readonly position: number;
  readonly before: StepRow;
  /** Whether the handler has made this call for the first time. */
  readonly isFirstCall: boolean;
}

const NO_REVISIONS = { last: 0, recent: Positions.of([]) };

/** Gives a changed step the next revision of its job, and updates the counts of phases. */
export function revise({ row, step }: Revised, change: Revision): Revised {
  const { durable } = step;
  if (durable === undefined || durable.kind === 'job') return { row, step };
  const { last, recent } = row.revisions ?? NO_REVISIONS;
  const revision = last + 1;
  const revisions = { last: revision, recent: recent.withRecent(change.position) };
  const phases = addPhase(addPhase(row.phases ?? NO_PHASES, change.before, -1), step, 1);
  const { generation } = row;
  const changes = change.isFirstCall
    ? { revision, firstRevision: revision, ...(generation !== undefined && { generation }) }
    : { revision };
  return {
    row: patch(row, { revisions, phases }),
    step: patch(step, { durable: patch(durable, changes) }),
  };
}

/** Adds `count` to the counter that covers the phase of a step, if there is one. */
export function addPhase(counts: PhaseCounts, { durable }: StepRow, count: number): PhaseCounts {
  const phase = durable?.phase;
  if (phase === 'running' || phase === 'due')
    return { ...counts, runnable: counts.runnable + count };
  if (phase === 'kept') return { ...counts, kept: counts.kept + count };
  return phase === 'forgotten' ? { ...counts, forgotten: counts.forgotten + count } : counts;
}

/** Implements `FlowsView.positions`. */
export function findPositions(flows: Flows, flow: number, afterRevision?: number): number[] {
  const row = flows.find(flow);
  if (row === undefined) return [];
  const all = (): number[] => Array.from({ length: row.size }, (_, position) => position);
  const hasGaps = (row.phases?.forgotten ?? 0) > 0;
  const isWanted = (position: number): boolean => {
    const { phase, revision = 0 } = flows.step({ flow, position })?.durable ?? {};
    return phase !== 'forgotten' && revision > (afterRevision ?? -1);
  };
  if (afterRevision === undefined) return hasGaps ? all().filter(isWanted) : all();
  if (row.revisions === undefined || row.revisions.last <= afterRevision) return [];
  const { last, recent } = row.revisions;
  if (last - afterRevision > recent.length) return all().filter(isWanted);
  const changed = [...new Set(recent.toArray().slice(afterRevision - last))];
  return (hasGaps ? changed.filter(isWanted) : changed).toSorted((a, b) => a - b);
}
