// A worker whose handler does not match the steps of a job records a step with a reserved name.
import { CONFLICT_STEP_PREFIX } from '../../views/failure-view.ts';
import type { StepRow } from './flow-rows.ts';
import type { Flows, StepId } from './flows.ts';
import { translateTopic } from './home-topic.ts';

/**
 * Returns the conflict that the handler of `topic` has left open. Workers number the conflicts of a
 * job from 1, and a job has at most `JOB_STEPS_MAX` of them.
 */
export function findOpenConflict(
  flows: Flows,
  flow: number | undefined,
  topic: string,
): { readonly id: StepId; readonly step: StepRow } | undefined {
  if (flow === undefined) return undefined;
  const recordedIn = translateTopic(flows.find(flow)?.home, topic);
  for (let number = 1; ; number += 1) {
    const name = `${CONFLICT_STEP_PREFIX}${number}`;
    const found = flows.findStep(flow, { kind: 'run', name, topic: recordedIn });
    if (found === undefined) return undefined;
    const { kind, phase } = found.step.durable ?? {};
    if (kind === 'run' && (phase === 'retrying' || phase === 'due')) return found;
  }
}
