import { bufferOf } from '@rrmq/queue/internal';
import { checkTransfer } from '../../access/transfers.ts';
import { ErrorReply, jsonReply } from '../../replies/reply.ts';
import type { Handlers } from '../../request/handler-types.ts';
import { commit, withTopic } from '../../request/proposals.ts';
import { newMessage } from '../publishing/new-messages.ts';
import { parseLeaseToken } from './settlements.ts';

/** Changes the body or the priority of a message under its lease. */
export const updateJob: Handlers['updateJob'] = (call, { topic, body }) => {
  const { token: text, ...fields } = body;
  const hasContent = Object.hasOwn(fields, 'body') || fields.bodyBase64 !== undefined;
  const denied = hasContent ? checkTransfer(call.grant, { to: topic }) : undefined;
  const message = denied ?? newMessage(fields, '');
  if (message instanceof ErrorReply) return message;
  const { contentType, priority } = message;
  const { token, part } = parseLeaseToken(text);
  const command = {
    kind: 'change-leased',
    topic,
    token: Buffer.from(token),
    ...(part && { part: part.first }),
    ...(hasContent && { content: { contentType, body: bufferOf(message.body) } }),
    ...(priority !== undefined && { priority }),
  } as const;
  return withTopic(call, topic, () => commit(call, command, 'changed', () => jsonReply(200, {})));
};
