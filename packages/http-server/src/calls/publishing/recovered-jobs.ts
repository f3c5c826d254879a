// Converts the field `recovered` of a message, and checks that the client may restore its origin.
import type { NewMessageBody } from '@rrmq/contract/internal';
import type { NewMessage } from '@rrmq/queue';
import type { Recovery } from '@rrmq/queue/internal';
import { forbidden } from '../../access/guard.ts';
import type { ParsedMessage } from '../../json/retry-fields.ts';
import { ErrorReply, invalidField } from '../../replies/reply.ts';
import type { Call } from '../../request/call.ts';
import { parseMessageId } from '../../selecting/job-lookup.ts';

type Recovered = NonNullable<NewMessageBody['recovered']>;

const toTime = (text: string): number => Math.max(0, Date.parse(text));

export const isRecovered = ({ recovered }: ParsedMessage): boolean => recovered !== undefined;

/** Replaces the field `recovered` of a parsed message with what it means for `topic`. */
export function withRecovery(
  { grant }: Call,
  topic: string,
  { recovered, ...fields }: ParsedMessage,
): ParsedMessage | ErrorReply {
  // A job that was accepted once must not be lost to a limit that has been lowered since.
  const message = recovered === undefined ? fields : { checkCost: false, ...fields };
  const { from, origin, sharesDedupId } = recovered ?? {};
  // A job that returns to the topic in which it failed loses its origin, as in a move.
  const returns = origin?.topic === topic && origin.copy === undefined;
  const source = origin === undefined || returns ? undefined : toSource(origin);
  if (source instanceof ErrorReply) return source;
  // A move sends the job to its origin, so naming an origin is as good as publishing there.
  if (source && origin && !grant.may('publish', origin.topic))
    return forbidden('publish', origin.topic);
  const recovery: Recovery = {
    ...((from === topic || returns) && { isOwnTopic: true }),
    ...(sharesDedupId === true && { sharesDedupId }),
    ...source,
  };
  return Object.keys(recovery).length === 0 ? message : { ...message, recovery };
}

function toSource(origin: NonNullable<Recovered['origin']>): Recovery | ErrorReply {
  const { topic, deliveries, reason, firstDeliveredAt, death = 'failures', dedupId } = origin;
  const id = parseMessageId(origin.id);
  if (id === undefined || id.topicNumber === 0 || id.sequence === 0)
    return invalidField('recovered.origin.id', 'must be a job ID such as "7-1041".');
  const past = { ...id, topic, publishedAt: toTime(origin.publishedAt), deliveries, reason };
  if (origin.copy) return { deadCopy: { ...past, death, dedupId } };
  const firstAt = firstDeliveredAt === undefined ? undefined : toTime(firstDeliveredAt);
  return { origin: { ...past, firstDeliveredAt: firstAt } };
}
