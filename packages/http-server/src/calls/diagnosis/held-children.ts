// Explains a waiting job by the pause or the limit that holds its children or dependencies back.
import type { Diagnosis } from '@rrmq/contract/internal';
import type { PeekedMessage } from '@rrmq/queue/internal';
import { type Subject, explainObstacle } from '../../problems/backlog.ts';
import { quote } from '../../replies/error-text.ts';

/** `opening` is the sentence that says what is waiting. */
export function explainHeldChildren(
  { call, topic: own }: Subject,
  parent: PeekedMessage,
  opening: string,
): Diagnosis | undefined {
  const { queue } = call.node;
  for (const { state, topic: name, sequence } of queue.obstacles.openSteps(parent)) {
    if (state !== 'ready' || !call.grant.may('any-token', name)) continue;
    const [topic, stats] = [queue.topic(name), queue.stats(name)];
    const key = queue.message(name, sequence)?.message.key;
    const obstacle = topic && stats && explainObstacle({ call, topic, stats }, key);
    if (obstacle === undefined) continue;
    const summary = `${opening} A step cannot start in topic ${quote(name)}. ${obstacle.summary}`;
    // Readers apply these two fields to the topic that they have asked about.
    const { setting: _setting, messageId: _messageId, ...portable } = obstacle;
    return { ...(name === own.name ? obstacle : portable), summary };
  }
  return undefined;
}
