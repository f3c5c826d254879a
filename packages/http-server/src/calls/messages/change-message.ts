import { type ChangeMessage, bufferOf } from '@rrmq/queue';
import { checkTransfer } from '../../access/transfers.ts';
import { unknownMessage, unknownTopic } from '../../queue-errors.ts';
import { ErrorReply, jsonReply } from '../../reply.ts';
import type { Handlers } from '../../v1-api.ts';
import { checkDeliverAt, newMessage } from '../publishing/new-messages.ts';
import { parseMessageId } from './peek.ts';
import { commit, confirm } from '../shared/proposals.ts';

export const patchMessage: Handlers['patchMessage'] = (call, { topic, body }) => {
  const { node } = call;
  const hasContent = Object.hasOwn(body, 'body') || body.bodyBase64 !== undefined;
  const writesContent = hasContent || body.attributes !== undefined;
  const denied = writesContent ? checkTransfer(call.grant, { to: topic }) : undefined;
  if (denied !== undefined) return denied;
  const { id = '' } = call.params;
  const named = parseMessageId(id);
  if (named === undefined || named.topicNumber === 0 || named.sequence === 0)
    return unknownMessage(topic, id);
  const { ttlMs, ...fields } = body;
  const message = newMessage(fields, '');
  if (message instanceof ErrorReply) return message;
  const { contentType, body: bytes, ...rest } = message;
  const command: ChangeMessage = {
    kind: 'change-message',
    topic,
    ...named,
    ...rest,
    ...(hasContent && { content: { contentType, body: bufferOf(bytes) } }),
    ...(ttlMs !== undefined && { ttlMs: ttlMs ?? 0 }),
    ...(body.attributes !== undefined && { attributes: rest.attributes ?? [] }),
  };
  return confirm(call, () => {
    // With an idempotency key, a stored result may exist even though the topic has been deleted.
    if (call.idempotencyKey === undefined && !node.queue.has(topic)) return unknownTopic(topic);
    return (
      checkDeliverAt(node, [message]) ??
      commit(call, command, 'changed', () => jsonReply(200, { id }))
    );
  });
};
