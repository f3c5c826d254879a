import { type Published, type Replay, messageId } from '@rrmq/queue';
import { checkRepublish } from '../../access/transfers.ts';
import type { Call, MaybeReply } from '../../call.ts';
import { quote } from '../../error-text.ts';
import { queueError, unknownMessage } from '../../queue-errors.ts';
import { ErrorReply, jsonReply } from '../../reply.ts';
import type { Handlers } from '../../v1-api.ts';
import { parseMessageId } from './peek.ts';
import { propose, withIdempotencyKey, withTopic } from '../shared/proposals.ts';

export const replayMessage: Handlers['replayMessage'] = (call, { topic, body }) => {
  const { queue } = call.node;
  const denied = checkRepublish(call.grant, topic, body.to);
  if (denied !== undefined) return denied;
  const { id = '' } = call.params;
  const { topicNumber = 0, sequence = 0 } = parseMessageId(id) ?? {};
  if (topicNumber === 0 || sequence === 0) return unknownMessage(topic, id);
  const notCompleted = (): ErrorReply => {
    const isOwn = queue.topic(topic)?.number === topicNumber;
    const state = isOwn ? queue.message(topic, sequence)?.state : undefined;
    if (state === undefined) return unknownMessage(topic, id);
    const advice = state === 'dead' ? 'Redrive it instead.' : 'Wait until it has been acked.';
    const detail = `Message ${quote(id)} in topic ${quote(topic)} is ${state}, and only completed messages can be replayed.`;
    return new ErrorReply('not-completed', `${detail} ${advice}`);
  };
  const command = { kind: 'replay', topic, topicNumber, sequences: [sequence], ...body } as const;
  return withTopic(call, topic, () =>
    commitReplay(call, command, (copy) =>
      copy === undefined
        ? notCompleted()
        : jsonReply(200, { id: messageId(copy.topicNumber, copy.firstSequence) }),
    ),
  );
};

/** Proposes a replay. `then` receives the copies, or `undefined` if none of the messages is completed. */
export function commitReplay(
  call: Call,
  command: Replay,
  then: (copies: Published | undefined) => MaybeReply,
): undefined {
  const { topic, to = topic } = command;
  propose(call, withIdempotencyKey(call, command), (result) => {
    if (result.ok && result.kind === 'published') return then(result);
    if (result.ok) throw new TypeError(`Unexpected result "${result.kind}" for a replay.`);
    const { code } = result;
    if (code === 'unknown-message') return then(undefined);
    // Errors about pauses and limits refer to the target.
    const subject = { kind: command.kind, topic: code === 'unknown-topic' ? topic : to, to };
    return queueError(code, { ...subject, idempotencyKey: call.idempotencyKey });
  });
}
