// Checks the times of messages that depend on the log time or on a topic's settings, which the schema does not know.
import { DELAY_MS_MAX } from '@rrmq/contract';
import { describeShortTtl } from '@rrmq/contract/internal';
import type { NewMessage } from '@rrmq/queue';
import type { ServingNode } from '../../node/serving-node.ts';
import { type ErrorReply, invalidField } from '../../replies/reply.ts';

type Timing = Pick<NewMessage, 'delayMs' | 'deliverAt' | 'ttlMs'>;

/** Allowed clock skew between clients and nodes. */
const CLOCK_SLACK_MS = 60_000;

/** Returns the delay that a message asks for, if it has one. Only the leader can convert a `deliverAt`. */
export function findDelayMs(
  { group, queue }: ServingNode,
  { delayMs, deliverAt }: Timing,
): number | undefined {
  if (deliverAt === undefined) return delayMs;
  const now = group.logTime();
  return now === undefined ? 0 : deliverAt - (now - queue.aheadMs);
}

/**
 * Returns an error if a message is due too far in the future, or would expire before it is due. `topicAt` names the topic
 * whose default delay applies to a message. `list` is the location of the messages in the request body, if they are a list.
 */
export function checkTiming(
  node: ServingNode,
  messages: readonly Timing[],
  topicAt: (position: number) => string | undefined,
  list?: string,
): ErrorReply | undefined {
  if (messages.every(({ deliverAt, ttlMs }) => (deliverAt ?? ttlMs) === undefined))
    return undefined;
  for (const [position, message] of messages.entries()) {
    const { ttlMs = Infinity } = message;
    const path = list === undefined ? '' : `${list}.${position}.`;
    const delayMs =
      findDelayMs(node, message) ??
      node.queue.topic(topicAt(position) ?? '')?.settings.delayMs ??
      0;
    if (delayMs > DELAY_MS_MAX + CLOCK_SLACK_MS)
      return invalidField(`${path}deliverAt`, `must be at most ${DELAY_MS_MAX} ms in the future.`);
    if (ttlMs <= delayMs) return invalidField(`${path}ttlMs`, `${describeShortTtl(delayMs)}.`);
  }
  return undefined;
}
