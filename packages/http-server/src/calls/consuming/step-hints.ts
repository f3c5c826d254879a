// Tells a worker which of its new jobs have durable steps, so that it lists the steps of only those jobs.
import type { Delivery, QueueView } from '@rrmq/queue';
import type { DeliveryRun } from '@rrmq/queue/internal';

/** Whether the handler of the delivering topic has recorded calls of a job, or only other handlers have. */
export type StepHint = 'here' | 'elsewhere';

/** Returns the delivered messages that have steps or signals, by sequence. Topics without any pay nothing. */
export function findJobsWithSteps(
  queue: QueueView,
  topic: string,
  topicNumber: number,
  deliveries: readonly (Delivery | DeliveryRun)[],
): ReadonlyMap<number, StepHint> | undefined {
  if (deliveries.length === 0 || !queue.relations.hasSteps(topic)) return undefined;
  const { jobs, relations } = queue;
  const found = new Map<number, StepHint>();
  for (const each of deliveries) {
    const first = 'bodies' in each ? each.sequence : each.message.sequence;
    const count = 'bodies' in each ? each.bodies.length : 1;
    // Only a job that was redriven or moved has an original ID.
    const rerun = 'bodies' in each || !each.message.job?.links?.original ? undefined : each.message;
    for (let sequence = first; sequence < first + count; sequence += 1) {
      const flow = jobs.ownFlowOf({ topicNumber, sequence });
      if (flow === undefined) continue;
      const isElsewhere = rerun && relations.hasStepsElsewhere(flow, topic, rerun.publishedAt);
      found.set(sequence, isElsewhere ? 'elsewhere' : 'here');
    }
  }
  return found.size === 0 ? undefined : found;
}

/** Returns whether a batch hides one of these messages, which happens if a signal arrives before the first delivery. */
export const hidesSteps = (
  each: Delivery | DeliveryRun,
  withSteps: ReadonlyMap<number, StepHint>,
): boolean =>
  'bodies' in each && each.bodies.some((_, offset) => withSteps.has(each.sequence + offset));

/** Returns the fields of a delivery that describe its steps, each with a leading comma. */
export function stepHintText(hint: StepHint | undefined): string {
  if (hint === undefined) return '';
  return hint === 'here' ? ',"hasSteps":true' : ',"hasSteps":true,"stepsElsewhere":true';
}
