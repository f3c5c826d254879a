// Tells whether the handler of a topic has recorded any call of a job that has changed topics.
import { has } from '@rrmq/contract/features';
import { OUTPUT_TOPICS_MAX } from '../../limits.ts';
import { CONFLICT_STEP_PREFIX } from '../../views/failure-view.ts';
import type { QueueState } from '../queue-state.ts';
import type { Topic } from '../topics/topic.ts';
import type { JobHome, StepRow } from './flow-rows.ts';
import { translateTopic } from './home-topic.ts';

/** The current message of a job. */
interface JobStay {
  readonly topic: string;
  /** When the message was published, redriven or moved. */
  readonly publishedAt: number;
}

/** Records that the handler of `topic` has listed `steps` for a job that has changed topics. */
export function noteCallingTopic(
  state: QueueState,
  flow: number,
  { number }: Topic,
  steps: readonly { readonly name: string }[],
): void {
  const row = state.flows.find(flow);
  if (row === undefined || !has(state, 'callingTopics') || row.calledIn?.includes(number)) return;
  if (steps.every(({ name }) => name.startsWith(CONFLICT_STEP_PREFIX))) return;
  const calledIn = [...(row.calledIn ?? []), number].slice(-OUTPUT_TOPICS_MAX);
  state.flows.update(flow, row, { ...row, calledIn });
}

/** Implements `RelationsView.hasStepsElsewhere` for the job that owns a flow. */
export function hasStepsElsewhere(
  { flows, topics }: QueueState,
  flow: number,
  stay: JobStay,
): boolean {
  const { home, calledIn, size = 0 } = flows.find(flow) ?? {};
  if (home === undefined || calledIn?.includes(topics.get(stay.topic)?.number ?? 0)) return false;
  // `calledIn` lacks the job's first topic, and the calls that earlier cluster versions recorded.
  for (let position = size - 1; position > 0; position -= 1) {
    const step = flows.step({ flow, position });
    if (step !== undefined && isHandlerCall(step) && wasCalledIn(step, home, stay)) return false;
  }
  return true;
}

/** Leaves out the signals that no handler has asked for, and the steps that record conflicts. */
function isHandlerCall({ name, durable }: StepRow): boolean {
  if (durable === undefined || durable.phase === 'kept' || durable.phase === 'forgotten')
    return false;
  if (durable.kind === 'signal') return durable.recordedIn !== undefined;
  return !name.startsWith(CONFLICT_STEP_PREFIX);
}

function wasCalledIn({ topic, durable }: StepRow, home: JobHome, stay: JobStay): boolean {
  const { kind, startedAt = 0, recordedIn = home.storedAs } = durable ?? {};
  if (translateTopic(home, recordedIn) !== stay.topic) return false;
  // All homes of a job share one `recordedIn`, but a dead-letter topic has its own.
  if (stay.topic !== home.topic || startedAt > stay.publishedAt) return true;
  // The row of a child has the child's topic, instead of that of the handler.
  return (kind === 'call' ? home.storedAs : topic) === stay.topic;
}
