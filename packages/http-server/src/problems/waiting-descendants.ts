// A job cannot free its key inside a step function, so the server can only report that its descendant may be waiting for the key's next job.
import type { QueueView } from '@rrmq/queue';
import { isChildPosition, toCallPosition } from '@rrmq/queue/internal';

/** Maximum number of steps that one check reads. It blocks the event loop meanwhile. */
const READS_MAX = 2000;

export const CALL_OUTSIDE_STEPS =
  'If a later job with the same key is meant to send that signal, neither job can finish. Cancel the running job, and make its handler call the child outside a step function, so that the job frees its key while it waits.';

/** Returns whether a running job keeps ready jobs of its key waiting, while one of its step functions depends on a descendant's signal. */
export function mayBlockSender(queue: QueueView, topic: string, sequence: number): boolean {
  const { message, ownFlow } = queue.message(topic, sequence) ?? {};
  if (message?.key === undefined || ownFlow === undefined) return false;
  const { by, ready = 0 } = queue.obstacles.blockedKey(topic, message.key, undefined) ?? {};
  return by === 'concurrency' && ready > 0 && hasWaitingDescendant(queue, ownFlow);
}

function hasWaitingDescendant(queue: QueueView, root: number): boolean {
  const flows = [root];
  let readsLeft = READS_MAX;
  for (const flow of flows) {
    for (let position = 1; readsLeft > 0; readsLeft -= 1) {
      const step = queue.relations.step({ flow, position });
      if (step === undefined && !isChildPosition(position)) break;
      const isLive = step?.status === 'live';
      const isOwnStep = isLive && !isChildPosition(position);
      const durable = isOwnStep ? queue.flows.step(flow, position)?.durable : undefined;
      // A call outside step functions lets the job be suspended, which frees its key.
      if (flow === root && !isChildPosition(position) && durable?.within === undefined) {
        position += 1;
        continue;
      }
      if (flow !== root && durable?.kind === 'signal') return true;
      if (isLive && step.isChild && step.ownFlow !== undefined) flows.push(step.ownFlow);
      position = step?.nextPosition ?? toCallPosition(position) + 1;
    }
  }
  return false;
}
