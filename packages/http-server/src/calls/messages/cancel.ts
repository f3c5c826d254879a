import type { Remove } from '@rrmq/queue';
import type { MaybeReply, Call } from '../../call.ts';
import { quote, topicPath } from '../../error-text.ts';
import { unknownMessage, unknownTopic } from '../../queue-errors.ts';
import { ErrorReply, jsonReply } from '../../reply.ts';
import type { Handlers } from '../../v1-api.ts';
import { parseMessageId } from './peek.ts';
import { findRepeated } from '../shared/repeats.ts';
import { commit, confirm } from '../shared/proposals.ts';

export const cancelMessage: Handlers['cancelMessage'] = (call, { topic, query }) => {
  const { queue } = call.node;
  const { id = '' } = call.params;
  const named = parseMessageId(id);
  if (named === undefined || named.topicNumber === 0 || named.sequence === 0)
    return unknownMessage(topic, id);
  const { topicNumber, sequence } = named;
  return confirm(call, () => {
    if (findRepeated(call, 'purged')?.purged === 1) return jsonReply(200, { id });
    // With an idempotency key, a stored result may exist even though the topic has been deleted.
    if (call.idempotencyKey === undefined && !queue.has(topic)) return unknownTopic(topic);
    if ((queue.topic(topic)?.number ?? topicNumber) !== topicNumber)
      return unknownMessage(topic, id);
    const command = {
      kind: 'remove',
      topic,
      topicNumber,
      sequences: [sequence],
      state: 'all',
      ...(query.freeDedupId === 'true' && { freeDedupId: true as const }),
    } as const;
    return commitRemoval(call, command, (count) =>
      count === 0 ? notCancelled(call, command, id) : jsonReply(200, { id }),
    );
  });
};

function notCancelled({ node }: Call, { topic, sequences }: Remove, id: string): ErrorReply {
  if (node.queue.message(topic, sequences[0] ?? 0)?.state !== 'completed')
    return unknownMessage(topic, id);
  return new ErrorReply(
    'unknown-message',
    `Message ${quote(id)} has already completed, so it cannot be cancelled. To delete it from the history, use POST ${topicPath(topic)}/bulk with the state "completed".`,
  );
}

/**
 * Proposes a `remove` command if every member supports that command. `then` receives the number of affected messages.
 */
export function commitRemoval(
  call: Call,
  command: Remove,
  then: (count: number) => MaybeReply,
): MaybeReply {
  return commit(call, command, 'purged', ({ purged }) => then(purged));
}
