// Tells a worker which of its new jobs have durable steps, so that it lists the steps of only those jobs.
import type { Delivery, QueueView } from '@rrmq/queue';
import type { DeliveryRun } from '@rrmq/queue/internal';

/** Returns the sequences of the delivered messages that have steps or signals. Topics without any pay nothing. */
export function findJobsWithSteps(
  queue: QueueView,
  topic: string,
  topicNumber: number,
  deliveries: readonly (Delivery | DeliveryRun)[],
): ReadonlySet<number> | undefined {
  if (deliveries.length === 0 || !queue.relations.hasSteps(topic)) return undefined;
  const { jobs } = queue;
  const found = new Set<number>();
  for (const each of deliveries) {
    const first = 'bodies' in each ? each.sequence : each.message.sequence;
    const count = 'bodies' in each ? each.bodies.length : 1;
    for (let sequence = first; sequence < first + count; sequence += 1)
      if (jobs.ownFlowOf({ topicNumber, sequence }) !== undefined) found.add(sequence);
  }
  return found.size === 0 ? undefined : found;
}

/** Returns whether a batch hides one of these messages, which happens if a signal arrives before the first delivery. */
export const hidesSteps = (each: Delivery | DeliveryRun, withSteps: ReadonlySet<number>): boolean =>
  'bodies' in each && each.bodies.some((_, offset) => withSteps.has(each.sequence + offset));
