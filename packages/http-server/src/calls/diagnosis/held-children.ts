// Explains a waiting job by the pause or the limit that holds its children or dependencies back.
import type { Diagnosis } from '@rrmq/contract/internal';
import type { QueueView } from '@rrmq/queue';
import { type FlowStep, type PeekedMessage, isChildPosition } from '@rrmq/queue/internal';
import { type Subject, explainObstacle } from '../../problems/backlog.ts';
import { quote } from '../../replies/error-text.ts';

/** Number of the children of a `calls` step that are examined. Children usually start in order, so these are the last ones. */
const CHILDREN_EXAMINED = 20;

/** Returns whether a job is a child that waits until its key admits it. */
export const awaitsAdmission = ({ state, waitingFor, message }: PeekedMessage): boolean =>
  state === 'waiting' && waitingFor === 0 && isChildPosition(message.job?.step?.position ?? 0);

/** Returns the open steps of a job of `topic`, with some children in place of each `calls` step. */
function listAwaited(queue: QueueView, topic: string, parent: PeekedMessage): FlowStep[] {
  const { ownFlow: flow = 0 } = parent;
  return queue.obstacles.openSteps(parent).flatMap((step) => {
    const position = step.children && queue.flows.findCall(flow, topic, step.name);
    if (step.children === undefined || position === undefined) return step;
    const { published } = step.children;
    const length = Math.min(published, CHILDREN_EXAMINED);
    return Array.from(
      { length },
      (_, at) => queue.flows.child(flow, position, published - 1 - at) ?? [],
    ).flat();
  });
}

/** `opening` is the sentence that says what is waiting. */
export function explainHeldChildren(
  { call, topic: own }: Subject,
  parent: PeekedMessage,
  opening: string,
): Diagnosis | undefined {
  const { queue } = call.node;
  for (const { state, topic: name, sequence } of listAwaited(queue, own.name, parent)) {
    if ((state !== 'ready' && state !== 'waiting') || !call.grant.may('any-token', name)) continue;
    const child = queue.message(name, sequence);
    if (child === undefined || (state === 'waiting' && !awaitsAdmission(child))) continue;
    const [topic, stats] = [queue.topic(name), queue.stats(name)];
    const obstacle = topic && stats && explainObstacle({ call, topic, stats }, child.message);
    if (obstacle === undefined) continue;
    const summary = `${opening} A step cannot start in topic ${quote(name)}. ${obstacle.summary}`;
    // Readers apply these two fields to the topic that they have asked about.
    const { setting: _setting, messageId: _messageId, ...portable } = obstacle;
    return { ...(name === own.name ? obstacle : portable), summary };
  }
  return undefined;
}
