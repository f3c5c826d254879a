import { has } from '@rrmq/contract/features';
import type { QueueState } from '../queue-state.ts';
import type { DurableRow } from './durable-rows.ts';
import { NO_PHASES } from './flow-rows.ts';

/**
 * Returns whether the job that owns a flow has completed a step, or begun a child, a sleep or a wait. Such a job never
 * expires, because that would leave its work half done.
 */
export function hasBegun(state: QueueState, flow: number | undefined): boolean {
  if (flow === undefined || !has(state, 'dueTtls')) return false;
  const { size = 0, phases = NO_PHASES } = state.flows.find(flow) ?? {};
  // A sender can give a job thousands of early signals, which need not be read.
  if (size - 1 === phases.kept + phases.forgotten) return false;
  for (let position = 1; position < size; position += 1) {
    const durable = state.flows.step({ flow, position })?.durable;
    if (durable !== undefined && isBeginning(durable)) return true;
  }
  return false;
}

function isBeginning({ kind, phase, optional, recordedIn }: DurableRow): boolean {
  if (kind === 'run') return phase === 'completed';
  const isEarlySignal =
    phase === 'kept' || (kind === 'signal' && optional && recordedIn === undefined);
  return phase !== 'forgotten' && !isEarlySignal;
}
